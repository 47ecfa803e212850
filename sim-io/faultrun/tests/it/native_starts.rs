//! A lint: the product starts programs outside the simulation only through `faultrun_common::native`.
//!
//! Clippy's `disallowed_methods` cannot do this. The modules that read real files switch it off as a whole.

use std::fs;
use std::path::Path;

use test_support::layers::Source;

const MAY_START: [&str; 6] = [
    "sim-io/faultrun/common/src/native.rs",
    // The process of a node, and the program that replaces it inside the simulation.
    "sim-io/process/src/native/start.rs",
    "sim-io/process/src/program/mod.rs",
    // These start the running executable again.
    "sim-runtime/calls/src/search/parent.rs",
    "sim-runtime/runner/src/alone.rs",
    "sim-runtime/runner/src/determinism/process.rs",
];

fn starts_program(text: &str) -> bool {
    let product = text.split("\nmod tests {").next().unwrap();
    let source = Source::new(Path::new(""), product);
    // That is the status of a simulated process.
    let code = source.code.replace("error.status()", "");

    let has_command = source.has_word("process") && source.has_word("Command");
    let is_called =
        |name: &&str| code.contains(&format!(".{name}()")) || code.contains(&format!("Command::{name}"));
    let starts_command = has_command && ["output", "status"].iter().any(is_called);
    let other_ways = [
        "signals::child",
        "CommandExt::exec",
        "libc::exec",
        "libc::posix_spawn",
        "libc::system(",
        "libc::popen",
        // These functions of `docker_credential` start a helper.
        "get_credential(",
        "get_podman_credential",
    ];

    starts_command
        || ["spawn", "exec"].iter().any(is_called)
        || other_ways.iter().any(|way| code.contains(way))
}

#[test]
fn only_one_function_starts_tools() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap();
    let escaped = glob::Pattern::escape(root.to_str().unwrap());
    let sources = |folder| glob::glob(&format!("{escaped}/{folder}/src/**/*.rs")).unwrap().flatten();

    let mut starting = Vec::new();
    for file in ["bin", "bin/*", "sim-*", "sim-*/*", "sim-io/faultrun/*"].into_iter().flat_map(sources) {
        let name = file.strip_prefix(root).unwrap().to_str().unwrap();
        // `load/tests` runs the tests of users.
        let is_test = name.replace("load/tests", "load").contains("/tests");
        if !is_test && starts_program(&fs::read_to_string(&file).unwrap()) {
            starting.push(name.to_owned());
        }
    }

    starting.sort();
    assert_eq!(starting, MAY_START, "start a program with `faultrun_common::native::Tool`");
}

#[test]
fn the_lint_tells_native_starts_from_simulated_ones() {
    assert!(starts_program("std::process::Command::new(name).output()"));
    assert!(starts_program("use std::process::{Command as Other}; Other::new(name).status()"));
    assert!(!starts_program("use std::process::Command; exec(&mut Command::new(name))"));
}
