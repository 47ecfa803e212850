//! Warns that the order of tokio's tasks was not varied. A pass would otherwise seem to cover races between tasks.
//!
//! Only real files are read, so an executable that was built inside the simulation causes no warning.

use std::collections::BTreeSet;
use std::ffi::CStr;
use std::fs::File;
use std::path::{Path, PathBuf};

use sim_cli::out::escaped;
use sim_process::elf::{self, Header};
use sim_runtime::marks::HELP;

/// Each `block_on` of tokio can panic with this message. Unlike tokio's symbols, the message is also in a stripped executable.
const TOKIO_MESSAGE: &str = "Cannot start a runtime from within a runtime.";

/// The crate's name in a symbol, in both of rustc's manglings.
const SIM_TOKIO_SYMBOL: &str = "9sim_tokio";

/// These tools can contain tokio, but only build or start the tests. `cargo`, `rustc` and `rustdoc` are often links to `rustup`.
const TOOLS: [&str; 8] = ["cargo", "cargo-nextest", "rustc", "rustdoc", "rustup", "sccache", "uv", "uvx"];

/// Names the first of `programs` that has a tokio runtime and does not use `sim-tokio`.
pub(super) fn warning(programs: &BTreeSet<PathBuf>) -> Option<String> {
    let is_tool = |program: &Path| TOOLS.iter().any(|tool| program.ends_with(tool));
    // These paths mean another file outside the node. The list also has each program under its resolved path.
    let is_indirect = |program: &Path| program.is_relative() || program.starts_with("/proc");
    let mut candidates = programs.iter().filter(|program| !is_tool(program) && !is_indirect(program));
    let program = candidates.find(|program| has_unordered_tasks(program))?;

    let name = escaped(&program.file_name()?.to_string_lossy());
    Some(format!(
        "warning: not covered: all orders of tokio's tasks: `{name}` contains tokio, and faultrun varies only the order of threads\
         {HELP}to vary the order of tasks, replace `#[tokio::test]` with `#[sim_tokio::test]`, and run `cargo test` without faultrun"
    ))
}

fn has_unordered_tasks(program: &Path) -> bool {
    let contains = |section: &CStr, text: &str| {
        read_section(program, section).is_some_and(|bytes| String::from_utf8_lossy(&bytes).contains(text))
    };

    // The list of compilers has a few bytes. Testing it first spares other languages the search of their constants.
    let is_rust = contains(c".comment", "rustc");
    is_rust && contains(c".rodata", TOKIO_MESSAGE) && !contains(c".strtab", SIM_TOKIO_SYMBOL)
}

fn read_section(program: &Path, name: &CStr) -> Option<Vec<u8>> {
    // Outside the node, the path could be that of a pipe, whose opening would block.
    let file = program.is_file().then(|| File::open(program).ok())??;
    let header = Header::of(&file).filter(|header| header.is_native)?;
    let sections = header.sections(&file);

    let contents = |section: &elf::Section| elf::read(&file, section.offset, section.len);
    let names = contents(sections.get(header.names_index)?)?;
    let name_at = |offset: u64| CStr::from_bytes_until_nul(names.get(offset as usize..)?).ok();
    contents(sections.iter().find(|section| name_at(section.name_offset) == Some(name))?)
}
