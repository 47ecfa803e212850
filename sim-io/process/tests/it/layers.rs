//! The folders of this crate import only those below them, and only `native` and tests have unsafe code.

use test_support::layers::{self, Source};

/// From the bottom.
const LAYERS: &[&str] = &[
    "child_end",
    "program_tree",
    "tokio_report",
    "signal_names",
    "watchpoint",
    "effect",
    "fork_hooks",
    "test_environment",
    "abi",
    "cause",
    "stored",
    "explanation",
    "tap",
    "engine",
    "consulted",
    "mounts",
    "copy_rules",
    "random",
    "native",
    "copied_values",
    "tokio_tasks",
    "time_shares",
    "input",
    "output",
    "objects",
    "machine",
    "faults",
    "vfs",
    "inspect",
    "syscalls",
    "run",
    "task",
    "program",
    "other_systems",
];

fn has_forbidden_unsafe(source: &Source) -> bool {
    source.has_word("unsafe") && !source.path.starts_with("native") && !source.code.contains("#![cfg(test)]")
}

#[test]
fn the_sources_keep_their_layers() {
    layers::assert_kept(env!("CARGO_MANIFEST_DIR"), LAYERS);
    for source in layers::sources(env!("CARGO_MANIFEST_DIR")) {
        assert!(!has_forbidden_unsafe(&source), "{} has unsafe code", source.path.display());
    }
}

#[test]
fn each_kind_of_violation_is_found() {
    let source = |code| Source::new("objects/pipe.rs".as_ref(), code);
    for code in ["crate::machine::f()", "use crate::{abi, run::Running};", "use super::super::vfs;"] {
        assert_eq!(source(code).upward_imports(LAYERS).len(), 1, "{code}");
    }
    assert!(has_forbidden_unsafe(&source("unsafe {}")));
}
