//! The folders of this crate import only those below them, and only `native` and tests have unsafe code.
#![expect(clippy::disallowed_methods, reason = "the sources are real files")]

use std::path::{Path, PathBuf};
use std::{env, fs};

/// From the bottom.
const LAYERS: &[&str] = &[
    "signal_names",
    "watchpoint",
    "effect",
    "abi",
    "cause",
    "frozen",
    "explanation",
    "tap",
    "consulted",
    "mounts",
    "native",
    "input",
    "output",
    "objects",
    "machine",
    "faults",
    "vfs",
    "syscalls",
    "inspect",
    "run",
    "program",
];

fn files(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| files(entry.unwrap().path())).collect(),
        Err(_) => vec![path],
    }
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
}

/// The forbidden names in the file with this path below `src`.
fn violations(path: &Path, text: &str) -> Vec<String> {
    let module = path.with_extension("");
    let own = LAYERS
        .iter()
        .position(|layer| module.starts_with(layer))
        .unwrap_or_else(|| panic!("{path:?} is in no layer"));
    let code: String = text.lines().flat_map(|line| [line.split("//").next().unwrap(), " "]).collect();
    let depth = module.iter().filter(|name| *name != "mod").count();
    let code = code.replace(&"super::".repeat(depth), "crate::");
    let imported = code.split("crate::").skip(1).flat_map(|rest| {
        words(rest.split(';').next().unwrap()).take(if rest.starts_with('{') { usize::MAX } else { 1 })
    });
    let upward = imported.filter(|name| LAYERS[own + 1..].contains(name));
    let may_be_unsafe = LAYERS[own] == "native" || code.contains("#![cfg(test)]");
    let unsafe_code = words(&code).filter(|word| *word == "unsafe" && !may_be_unsafe);
    upward.chain(unsafe_code).map(|name| format!("{}: {name}", path.display())).collect()
}

#[test]
fn the_sources_keep_their_layers() {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").to_owned()))
        .join("src");
    let mut files = files(root.clone());
    files.retain(|file| {
        file.extension().unwrap() == "rs" && !file.ends_with("lib.rs") && !file.ends_with("other_systems.rs")
    });
    assert!(files.len() > LAYERS.len());
    let check =
        |file: &PathBuf| violations(file.strip_prefix(&root).unwrap(), &fs::read_to_string(file).unwrap());
    assert_eq!(files.iter().flat_map(check).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn each_kind_of_violation_is_found() {
    for code in
        ["crate::machine::f()", "use crate::{abi, run::Running};", "use super::super::vfs;", "unsafe {}"]
    {
        assert_eq!(violations(Path::new("objects/pipe.rs"), code).len(), 1, "{code}");
    }
}
