//! Finds the real folders from which a test may read its fixtures: those of its workspace, of its path dependencies with their
//! workspaces, and of cargo's build.
//!
//! `cargo metadata` would know them, but takes longer than all seeds of a short test, and an archived test runs without cargo.

use std::path::{Component, Path, PathBuf};
use std::{env, fs};

use super::{BuildFolders, Settings};

const MANIFEST: &str = "Cargo.toml";

pub(super) fn of_test(settings: &Settings, working_folder: &Path) -> Vec<PathBuf> {
    let mut folders = packages_from(Path::new(settings.package_folder));
    folders.extend(settings.build_folders.into_iter().flatten().map(PathBuf::from));
    folders.push(working_folder.to_owned());

    // The executables of the package are in `target/debug`.
    folders.extend(of_test_executables().as_deref().and_then(Path::parent).map(PathBuf::from));

    // A copy of the root would hide the node's `/dev` and `/proc`.
    folders.retain(|folder| folder.parent().is_some());
    folders.sort();
    folders.dedup();
    folders
}

/// The folders in which cargo has built this test.
pub(super) fn of_build(named_by_cargo: BuildFolders) -> Vec<PathBuf> {
    let executables = of_test_executables();
    let of_profile = executables.as_deref().and_then(Path::parent);
    // Cargo marks a folder only if it has created it. Any other, as with `CARGO_TARGET_DIR=.`, has files of the user too.
    let is_of_cargo = |folder: &&Path| folder.join("CACHEDIR.TAG").exists();
    let target = of_profile.and_then(Path::parent).filter(is_of_cargo);

    let named = named_by_cargo.into_iter().flatten().map(Path::new);
    Vec::from_iter(named.chain(target.or(of_profile)).map(PathBuf::from))
}

/// A folder such as `target/debug/build`, unless this executable has been moved.
pub(super) fn of_test_executables() -> Option<PathBuf> {
    sim_io::runtime::cargo::folder_of_tests(&env::current_exe().ok()?).map(PathBuf::from)
}

/// The folder of `package`, and those of all packages and workspaces that its manifest leads to.
fn packages_from(package: &Path) -> Vec<PathBuf> {
    let mut found = vec![package.to_owned()];
    let mut next = 0;
    while let Some(folder) = found.get(next).cloned() {
        let manifest = manifest_in(&folder);
        let named = paths_in(&manifest).map(|path| without_dots(&folder.join(path)));
        for other in named.chain(workspace_of(&folder)) {
            if !found.contains(&other) && other.join(MANIFEST).is_file() {
                found.push(other);
            }
        }
        next += 1;
    }
    found
}

fn manifest_in(folder: &Path) -> String {
    fs::read_to_string(folder.join(MANIFEST)).unwrap_or_default()
}

fn workspace_of(package: &Path) -> Option<PathBuf> {
    let is_root = |manifest: String| manifest.lines().any(|line| line.trim_start().starts_with("[workspace"));
    package.ancestors().find(|folder| is_root(manifest_in(folder))).map(PathBuf::from)
}

/// The strings of all keys `path` and `workspace`, in any table.
fn paths_in(manifest: &str) -> impl Iterator<Item = &str> {
    let lines = manifest.lines().filter(|line| !line.trim_start().starts_with('#'));
    let assignments = lines.flat_map(|line| line.match_indices('=').map(|(at, _)| line.split_at(at)));

    assignments.filter_map(|(before, after)| {
        let key = before.trim_end().trim_end_matches(['"', '\'']);
        let value = after[1..].trim_start();
        let quote = value.chars().next().filter(|quote| ['"', '\''].contains(quote))?;
        (key.ends_with("path") || key.ends_with("workspace")).then(|| value[1..].split(quote).next())?
    })
}

/// Cargo, too, resolves `..` without regard to links.
fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = plain.pop(),
            _ => plain.push(component),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST_OF_APP: &str = "[package]\r\nworkspace = '../rôot'\r\nedition.workspace = true\r\n\
        [dependencies]\r\none = { version = \"=1\", path=\"../one\" }\r\ntwo.path = \"../two\" # why\r\n\
        # old = { path = \"../old\" }\r\n[dev-dependencies.three]\r\n  \"path\" = '/three'\r\n";

    #[test]
    fn paths_are_found_in_each_spelling() {
        assert_eq!(Vec::from_iter(paths_in(MANIFEST_OF_APP)), ["../rôot", "../one", "../two", "/three"]);
    }

    #[test]
    fn any_part_of_a_manifest_gives_paths_within_one_line() {
        let bounds = Vec::from_iter(MANIFEST_OF_APP.char_indices().map(|(at, _)| at));
        for (number, start) in bounds.iter().enumerate() {
            for end in &bounds[number..] {
                let damaged = MANIFEST_OF_APP.replacen(&MANIFEST_OF_APP[*start..*end], "", 1);
                assert!(paths_in(&damaged).all(|path| !path.contains('\n')), "{damaged}");
            }
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "manifests are real files")]
    fn a_dependency_brings_its_workspace_and_its_own_dependencies() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path();
        for (folder, manifest) in [
            ("ours", "[workspace]\n[workspace.dependencies]\nlib = { path = \"../theirs/lib\" }"),
            ("ours/app", "[lib]\npath = \"src/lib.rs\""),
            ("theirs", "[workspace.package]"),
            ("theirs/lib", "[dependencies]\nbase.path = \"../../base\""),
            ("base", "[dev-dependencies]\nlib.path = \"../theirs/lib\""),
            ("unrelated", ""),
        ] {
            fs::create_dir_all(root.join(folder)).unwrap();
            fs::write(root.join(folder).join(MANIFEST), manifest).unwrap();
        }

        let expected = ["ours/app", "ours", "theirs/lib", "base", "theirs"].map(|folder| root.join(folder));
        assert_eq!(packages_from(&root.join("ours/app")), expected);
    }
}
