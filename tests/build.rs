//! Applies the edits of the upgrade page to the unmodified program of release 97254d4 in `upgrade/`, for `src/upgrade.rs`.

#![expect(clippy::disallowed_methods, reason = "the files are real")]

use std::path::PathBuf;
use std::{env, fs};

/// A link to the page, so that the package contains it.
const PAGE: &str = "upgrade/upgrading.md";
/// Stands for any argument in an edit.
const PLACEHOLDER: &str = "TIMELINE";

/// The files of the program, each with a function that makes its private entry points callable.
const FILES: [(&str, &str); 5] = [
    ("src/lib.rs", ""),
    ("src/simulation.rs", ""),
    ("examples/hunt.rs", "pub fn start() { main() }"),
    ("examples/vacuous.rs", "pub fn start() { main() }"),
    ("tests/lock.rs", "pub fn tests() -> [fn(); 2] { [the_lock_is_safe, reply_before_fsync] }"),
];

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed={PAGE}\ncargo::rerun-if-changed=upgrade");
    let page = fs::read_to_string(PAGE)?;
    let diff = page.split("```").find(|block| block.starts_with("diff")).expect("the page has edits");
    let lines = |sign| diff.lines().filter_map(move |line| line.strip_prefix(sign));
    let mut sources = FILES.map(|(name, _)| fs::read_to_string(format!("upgrade/{name}")).expect(name));
    for (old, new) in lines("- ").zip(lines("+ ")) {
        let edited = sources.each_ref().map(|source| edit(source, old, new));
        assert!(edited != sources, "the program does not contain `{old}`");
        sources = edited;
    }

    let folder = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets it"));
    let paths = FILES.map(|(name, _)| folder.join(name.rsplit('/').next().unwrap_or(name)));
    for ((path, source), (_, entry)) in paths.iter().zip(sources).zip(FILES) {
        fs::write(path, source + entry)?;
    }
    // Some of the program's tests are meant to fail. The harness does not collect tests inside a function.
    let [library, _, hunt, vacuous, lock] = paths;
    let modules = format!(
        "#[path = {library:?}] pub mod library;
         #[path = {hunt:?}] pub mod hunt;
         #[path = {vacuous:?}] pub mod vacuous;
         pub fn tests() -> [fn(); 2] {{ #[path = {lock:?}] mod lock; lock::tests() }}"
    );
    fs::write(folder.join("program.rs"), modules)
}

fn edit(source: &str, old: &str, new: &str) -> String {
    let Some((before, after)) = old.split_once(PLACEHOLDER) else { return source.replace(old, new) };
    let arguments = source.split(before).skip(1).filter_map(|rest| Some(rest.split_once(after)?.0));
    arguments.fold(source.to_owned(), |source, argument| {
        source.replace(&old.replace(PLACEHOLDER, argument), &new.replace(PLACEHOLDER, argument))
    })
}
