//! What a watch of tokio's tasks has seen. These types exist on all systems.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_binary::Elf;

/// The programs and tests of one command.
#[derive(Default)]
pub struct Report {
    /// In the order of their starts.
    pub tests: Vec<Test>,
    /// The names of all tests of Rust, also in executables without tokio, and whether each still runs.
    pub all_tests: Vec<(String, bool)>,
    /// Whether `tests` lacks one, because the whole name of its thread was not found.
    pub has_unnamed_test: bool,
    /// The tests with the attribute that need a simulation of their own. Their harness reports a pass, but they have not run.
    pub left_out: Vec<String>,
    /// The other tests that have tried to start a node. `None` stands for code that belongs to no known test, or to one whose name another test has too.
    pub with_nodes: Vec<Option<String>>,
    /// Whether tokio has offered any task. That is seen only while their order is varied.
    pub has_tasks: bool,
    /// Whether it has begun a job of its blocking pool. The same holds for that.
    pub has_jobs: bool,
    /// The executables whose symbols show a known tokio, and whether their tasks have had the expected layout.
    pub programs: Vec<(PathBuf, bool)>,
}

/// A test of Rust's harness in such an executable.
#[derive(Clone)]
pub struct Test {
    /// As the harness prints it.
    pub name: String,
    /// The path of its executable in the node.
    pub program: PathBuf,
    /// Whether it has started a task, a thread or a process.
    pub is_concurrent: bool,
    /// Whether it has started a thread or a process.
    pub has_threads: bool,
    /// Whether tokio has offered one of its tasks. That is seen only while their order is varied.
    pub has_tasks: bool,
    /// Whether its thread has not ended yet.
    pub is_running: bool,
    /// The work that it may still do. Without any, its threads stand still.
    pub work_left: u64,
    /// Whether it has used up its work, and was then seen to return to the same state.
    pub is_endless: bool,
}

/// The tests of Rust that a run has begun and not ended, with or without tokio. Another thread can read them while the run is stuck.
#[derive(Clone, Default)]
pub struct RunningTests(Arc<Mutex<Vec<String>>>);

impl RunningTests {
    /// Their names, in the order of their starts.
    pub fn lock(&self) -> MutexGuard<'_, Vec<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the real file `program` is an executable with a runtime of tokio.
#[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
pub fn has_tokio(program: &Path) -> bool {
    /// Each `block_on` can panic with this message. Unlike tokio's symbols, the message is also in a stripped executable.
    const MESSAGE: &str = "Cannot start a runtime from within a runtime.";

    // The path could be that of a pipe, whose opening would block.
    let file = program.is_file().then(|| File::open(program).ok()).flatten();
    let Some(elf) = file.and_then(Elf::of) else { return false };
    let contains = |section: &str, text: &str| {
        elf.contents(section).is_some_and(|bytes| String::from_utf8_lossy(&bytes).contains(text))
    };

    // The list of compilers has a few bytes. Testing it first spares other languages the search of their constants.
    contains(".comment", "rustc") && contains(".rodata", MESSAGE)
}

/// Whether `program` only builds or starts tests, although it can contain tokio.
pub fn is_tool(program: &Path) -> bool {
    // `cargo`, `rustc` and `rustdoc` are often links to `rustup`.
    const TOOLS: [&str; 8] = ["cargo", "cargo-nextest", "rustc", "rustdoc", "rustup", "sccache", "uv", "uvx"];
    TOOLS.iter().any(|tool| program.ends_with(tool))
}
