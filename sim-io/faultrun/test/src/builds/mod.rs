//! Builds the code of a test command once, so that no run has to.
//!
//! | command | before the runs | each run |
//! |---|---|---|
//! | `go test`, `cargo test` | the real tool builds the test executables | those executables |
//! | `cargo nextest run`, `uv run` | the real tool builds or installs | the command |
//! | another build tool, a script, Python | one simulated run, whose compiled files are kept in memory | the command |
//!
//! | module | contents |
//! |---|---|
//! | `arguments` | which commands may run outside the simulation |
//! | `native` | runs them there |
//! | `cargo` | asks cargo for its executables, its runners and its folders |
//! | `starts` | the runner that notes each start of a test in its place |
//! | `tool` | runs one tool |
//! | `progress` | shows that it goes on |
//! | `products` | which files of the simulated run are kept |
//!
//! Invariant: no test runs outside the simulation.

mod arguments;
mod progress;
mod tool;
mod starts;
mod cargo;
mod native;
mod products;

use std::path::PathBuf;

pub(super) use cargo::Executable;
pub(super) use native::{build, executables_of_nextest};
pub(super) use products::{Products, is_build_tool, may_compile, without_cached_results};

use faultrun_common::{Environment, Words};

/// One of the programs that a run starts in turn.
#[derive(Clone, Debug)]
pub(super) struct Step {
    /// The program and the arguments through which the project starts each test executable, if any.
    pub(super) runner: Words,
    pub(super) words: Words,
    pub(super) folder: PathBuf,
    pub(super) environment: Environment,
    /// Only the first seed and the timelines of its failures have it, since it compiles its tests each time.
    pub(super) is_doc_tests: bool,
}
