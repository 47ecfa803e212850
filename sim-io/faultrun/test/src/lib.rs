//! `test`: a command of the user as a simulation of one node, whose threads, time and chance differ from seed to seed.
//!
//! This crate is private to faultrun: any item may change in any release.
//!
//! | module | contents |
//! |---|---|
//! | `names` | the names that runs and the report share |
//! | `own_line` | finds the line of the user's code in the evidence of a failure |
//! | `variables` | the environment of the command, and how a timeline stores it |
//! | `placeholders` | keeps the secrets of the command out of a timeline |
//! | `file_times` | the times of the files in the checkout, and how a timeline stores them |
//! | `recording` | all that a timeline needs from the shell that started the command |
//! | `go` | builds the present code of a test from `go test -exec` again |
//! | `checkout` | fits a recording to the checkout in which its timeline lies |
//! | `builds` | builds the code of other commands once |
//! | `alias` | shows another checkout at the recorded path |
//! | `cargo_settings` | the paths that cargo's configuration needs |
//! | `view` | the real files that the command sees |
//! | `seeds` | what each seed contains |
//! | `order` | how a runner can vary the order of its tests |
//! | `harness` | how Rust's runners select tests |
//! | `shares` | the turns of slow tests |
//! | `suite` | the tests with tokio, and those that a run has |
//! | `tokio_tasks` | the words about tokio's tasks at the end of a search |
//! | `nextest` | starts its tests without it |
//! | `roster` | the tests that the runs of a search have named, and the programs that they have started |
//! | `verdict` | the failures that an exit and its output show |
//! | `statement` | the text at a line of the user's code |
//! | `helpers` | the calls of a helper that a known failure cannot tell apart |
//! | `signature` | how a file of known failures names the failure of a test |
//! | `known` | the failures that a project has accepted |
//! | `shell_code` | the commands in the text of a shell script |
//! | `scripts` | what a failed test can hide in the script that has started its runner |
//! | `rust_tests` | tests of Rust that hang, and panics of their tasks |
//! | `nodes` | the tests that try to start nodes of their own |
//! | `captured` | the messages of tests that have failed beside one that hangs |
//! | `busy` | the tests that use up their work before the search |
//! | `unjudged` | the failures of runs that have not ended |
//! | `waiting` | when a process is taken not to end |
//! | `simulation` | a run, and its verdict |
//! | `command` | makes a command ready for its runs |
//! | `subject` | the flags, and the subject of the command line |
//! | `repetition` | runs the seeds, and counts, saves and prints the failures |
#![expect(
    clippy::disallowed_methods,
    reason = "the folder, the environment and the time of a search are real"
)]

mod names;
mod own_line;
mod variables;
mod placeholders;
mod file_times;
mod recording;
mod go;
mod checkout;
mod builds;
mod alias;
mod cargo_settings;
mod view;
mod seeds;
mod order;
mod harness;
mod shares;
mod suite;
mod tokio_tasks;
mod nextest;
mod roster;
mod verdict;
mod statement;
mod helpers;
mod signature;
mod known;
mod shell_code;
mod scripts;
mod rust_tests;
mod nodes;
mod captured;
mod busy;
mod unjudged;
mod waiting;
mod simulation;
mod command;
mod subject;
mod repetition;

use sim_cli::internal::app::Subject;

/// Test commands and the command `test`, for the command line of faultrun.
pub fn subject() -> Subject {
    subject::of_tests().quick_command(repetition::definition(), repetition::run)
}
