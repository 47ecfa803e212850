//! The command line for the protocols of this repository, Raft above all.
//!
//! The manual describes it in `sim-io/docs/guides/raft.md`.
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | [`cli`] | the protocols, and the commands that only this program has |
//! | `stored` | reads the Raft's timeline files of format 1 |
//! | `protocols` | the flags and defects of Paxos and HotStuff |
//! | `catalogue` | the defects of any protocol, for `mutants` |
//! | `mutants` | `mutants`: how much searching each planted defect takes |
//!
//! Not here: Raft as a program under test (`raft_simulation`); `campaign`, `replay` and all other commands (`sim_cli`).

pub mod cli;
#[doc(hidden)]
pub mod stored;
mod protocols;
mod catalogue;
mod mutants;
