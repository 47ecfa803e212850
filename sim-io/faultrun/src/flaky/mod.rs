//! `test`: a command of the user as a simulation of one node, whose threads are held.
//!
//! | module | contents |
//! |---|---|
//! | `variables` | the environment of the command, and how a timeline stores it |
//! | `recording` | all that a timeline needs from the shell that started the command |
//! | `go` | builds the present code of a Go test again |
//! | `checkout` | fits a recording to the checkout in which its timeline lies |
//! | `view` | the real files that the command sees |
//! | `simulation` | a run, and its verdict |
//! | `subject` | the flags, and the subject of the command line |
//!
//! Not here: counting and printing the failures (`sim_cli::app::Repetition`).
#![expect(clippy::disallowed_methods, reason = "the folder and the environment are real")]

mod variables;
mod recording;
mod go;
mod checkout;
mod view;
mod simulation;
mod subject;

pub(crate) use subject::subject;
