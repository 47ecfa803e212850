//! The Markdown files of the repository fit together: links lead somewhere, and the manual is one book.

use std::fs;
use std::path::{Path, PathBuf};

fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("this package is in the repository")
}

fn manual() -> PathBuf {
    repository().join("sim-io/docs")
}

/// The Markdown files in `folder` and below, without symbolic links and the output of builds.
fn documents(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let (path, kind) = (entry.path(), entry.file_type().unwrap());
        let name = entry.file_name().to_string_lossy().into_owned();
        if kind.is_dir() && name != "target" && !name.starts_with('.') {
            found.extend(documents(&path));
        } else if kind.is_file() && name.ends_with(".md") {
            found.push(path);
        }
    }
    found
}

/// The text of a document without its blocks of code.
fn prose(document: &Path) -> String {
    fs::read_to_string(document).unwrap().split("```").step_by(2).collect()
}

/// The targets of `[text](target)` and `[label]: target`, without those on the web.
fn links(document: &Path) -> Vec<String> {
    let text: String = prose(document).split('`').step_by(2).collect();
    let inline = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    let defined = text.lines().filter_map(|line| Some(line.strip_prefix('[')?.split_once("]: ")?.1));
    inline.chain(defined).filter(|target| !target.contains("://")).map(str::to_owned).collect()
}

/// The anchors that GitHub and mdBook give to the headings.
fn anchors(document: &Path) -> Vec<String> {
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|letter| letter.is_alphanumeric() || "-_".contains(*letter)).collect()
    };
    prose(document).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

/// The file that `link` leads to, if it exists and has the anchor.
fn resolve(document: &Path, link: &str) -> Option<PathBuf> {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let file = if path.is_empty() { document.to_owned() } else { document.with_file_name(path) };
    let file = file.canonicalize().ok()?;
    (anchor.is_empty() || anchors(&file).iter().any(|known| known == anchor)).then_some(file)
}

/// Fails with all `problems` of the documents in `folder`.
#[track_caller]
fn assert_none(folder: &Path, problems: impl Fn(&Path) -> Vec<String>) {
    let documents = documents(folder);
    assert!(!documents.is_empty(), "no documents in {}", folder.display());
    let mut report = String::new();
    for document in documents {
        report
            .extend(problems(&document).iter().map(|problem| format!("\n{}: {problem}", document.display())));
    }
    assert!(report.is_empty(), "{report}");
}

#[test]
fn links_and_anchors_exist() {
    assert_none(repository(), |document| {
        links(document).into_iter().filter(|link| resolve(document, link).is_none()).collect()
    });
}

#[test]
fn the_summary_lists_every_page() {
    let summary = manual().join("SUMMARY.md");
    let listed: Vec<_> = links(&summary).iter().filter_map(|link| resolve(&summary, link)).collect();
    assert_none(&manual(), |page| {
        let is_missing = page != summary && !listed.contains(&page.canonicalize().unwrap());
        is_missing.then(|| "not in SUMMARY.md".to_owned()).into_iter().collect()
    });
}

/// The built book has no other files, so its pages name those by their paths.
#[test]
fn links_of_the_manual_stay_in_the_manual() {
    let book = manual().canonicalize().unwrap();
    assert_none(&book, |page| {
        let leaves = |link: &String| resolve(page, link).is_some_and(|file| !file.starts_with(&book));
        links(page).into_iter().filter(leaves).collect()
    });
}

#[test]
fn paths_that_the_manual_names_exist() {
    // Not `tests/NAME.rs`, which is a file of the reader's package.
    let folders =
        ["bin/", "oracles/", "raft-async/", "results/", "sim-io/", "sim-runtime/", "tests/services"];
    assert_none(&manual(), |page| {
        let is_path =
            |code: &&str| folders.iter().any(|folder| code.starts_with(folder)) && !code.contains(' ');
        let text = prose(page);
        let paths = text.split('`').skip(1).step_by(2).filter(is_path);
        paths.filter(|path| !repository().join(path).exists()).map(str::to_owned).collect()
    });
}

/// The old and the new address of each redirect in `book.toml`, as links to Markdown files.
///
/// The old one is relative to the folder of the manual, and the new one to the old page.
fn redirects() -> Vec<(String, String)> {
    let settings = fs::read_to_string(manual().join("book.toml")).unwrap();
    let (_, table) = settings.split_once("[output.html.redirect]").expect("the book has redirects");
    let rows = table.lines().take_while(|line| !line.starts_with('['));
    let entries = rows.filter(|line| !line.is_empty() && !line.starts_with('#'));

    let as_link = |address: &str| address.trim_matches(['"', '/', ' ']).replace(".html", ".md");
    let addresses = entries.map(|entry| entry.split_once('=').expect("an entry has a key and a value"));
    addresses.map(|(old, new)| (as_link(old), as_link(new))).collect()
}

#[test]
fn redirects_lead_from_former_pages_to_present_ones() {
    let redirects = redirects();
    assert!(!redirects.is_empty());

    for (old, new) in redirects {
        let present = resolve(&manual().join("SUMMARY.md"), &old);
        assert!(present.is_none(), "{old} is redirected, but still exists");

        let (old_page, _anchor) = old.split_once('#').unwrap_or((&old, ""));
        let target = resolve(&manual().join(old_page), &new);
        assert!(target.is_some(), "{old} is redirected to {new}, which does not exist");
    }
}
