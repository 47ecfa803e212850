//! Checks of Raft's properties, one property per file. For a Raft of your own, see [`facts`] and [`RaftOracles`].
//!
//! ```text
//!   state machine wrapper, clients ─┐
//!   Raft's trace records ───────────┼─► Event ─► Judge ─► model of each server ─► oracles ─► Findings
//!   disks ──────────────────────────┘                              │
//!                                                                  └─► protocol rules (reported apart)
//! ```
//!
//! | property | section of the paper | file |
//! |---|---|---|
//! | election safety: at most one leader per term | §5.2, Figure 3 | `election_safety` |
//! | leader append-only: a leader never removes entries | §5.3, Figure 3 | `leader_append_only` |
//! | log matching: equal entries have equal predecessors | §5.3, Figure 3 | `log_matching` |
//! | leader completeness: later leaders have all committed entries | §5.4, Figure 3 | `leader_completeness` |
//! | state machine safety: all servers apply the same entry at an index | §5.4.3, Figure 3 | `state_machine_safety` |
//! | monotonicity: terms, votes, commit and applied index never go back | §5.1, Figure 2 | `monotonicity` |
//! | durability: acknowledged operations survive | §8 | `durability` |
//! | exactly once: a command takes effect once | §8 | `exactly_once` |
//! | liveness: after the last fault, all operations complete | §5.6 | `liveness` |
//! | fidelity: server, model and disk agree | | `fidelity` |
//! | linearizability | §8 | `clients`, crate `linearizability` |
//! | premises: rules whose violation has done no harm yet | §5.2, §5.4, Figure 2 | `premises` |
//! | premises: configurations, leases and pre-votes that servers believe in | §6; thesis, §6.4.1, §9.6 | `beliefs` |
//! | premises: the guards of the specification, on states and on messages | thesis, Appendix B | `guards`, `decisions` |
//! | premises: a commit has the acknowledgements of a quorum | §5.3 | `acknowledgements` |
//! | premises: the voters change in safe steps | thesis, §4.1, §4.3 | `member_changes` |
//! | premise: a leader's match indexes only grow | Figure 2 | `match_index` |
//! | premise: the durable index of a follower or a leader only grows | §5.3 | `durable_index` |
//! | premise: the index of a server's snapshot only grows | §7 | `snapshot_index` |
//! | premise: what any Raft calls persisted is durable | Figure 2 | `writes` |
//! | a session lasts for its timeout | thesis, §6.3 | `session_ends` |
//!
//! `judge` calls all oracles, in one place. The clients' history is judged at the end of a run, by `Recorder::judge`.
//!
//! Oracles do not trust the reports of a server about itself. Durability is read from the simulated disk, application
//! from a wrapper around the state machine, and acknowledgement from the client. Everything else is compared with the
//! disk.
//!
//! An oracle checks only situations that occur. The coverage of a campaign shows which ones do.
//!
//! Supporting modules, in the order in which data passes through them:
//!
//! | module | contents |
//! |---|---|
//! | `records`, `instrumented`, `clients` | trace records of the harness, the state machine wrapper and the clients |
//! | `fact`, `any_raft` | the reports of any other Raft, and their way into the same model |
//! | `event` | decoded records |
//! | `judge`, `config`, `observer` | dispatch of events to the oracles |
//! | `disk_state` | contents of the disks |
//! | `replica`, `log_tree`, `chosen`, `cluster` | model of the servers and their logs; stories and the explorer read it, too |
//! | `snapshots` | snapshots in that model |
//! | `executions`, `states` | operations executed by each server |
//! | `dense` | list with integer keys |
//! | `property` | names of the properties |
//! | `checks` | the rows in the table of checks, and the design that each rule assumes |
//! | `operation_names` | names of sessions, operations and values |
//! | `quorum` | which servers are a quorum |

mod fact;
mod any_raft;
mod records;
mod instrumented;
mod clients;
mod event;
mod config;
mod observer;
mod judge;
mod disk_state;
mod dense;
mod log_tree;
mod chosen;
mod replica;
mod cluster;
mod snapshots;
mod executions;
mod states;
mod election_safety;
mod leader_append_only;
mod log_matching;
mod leader_completeness;
mod state_machine_safety;
mod monotonicity;
mod durability;
mod exactly_once;
mod liveness;
mod fidelity;
mod premises;
mod acknowledgements;
mod member_changes;
mod match_index;
mod durable_index;
mod snapshot_index;
mod beliefs;
mod guards;
mod decisions;
mod writes;
mod session_ends;
mod property;
mod checks;
mod operation_names;
mod quorum;
#[cfg(test)]
mod tests;

/// The simulator, so that the tests of a Raft need only this crate.
pub use sim_io;

#[doc(inline)]
pub use sim_hooks::facts;

pub use any_raft::RaftOracles;

/// The judge of `raft-async` and its model of the servers, for the crates of `raft-sim`. It is no stable API.
#[doc(hidden)]
pub mod internal {
    pub use crate::checks::assumptions;
    pub use crate::clients::{Call, Recorder};
    pub use crate::cluster::Cluster;
    pub use crate::config::JudgeConfig;
    pub use crate::event::{Event, decode};
    pub use crate::fidelity::Sweeps;
    pub use crate::instrumented::Instrumented;
    pub use crate::judge::Judge;
    pub use crate::log_tree::{LogTree, Prefix};
    pub use crate::observer::RecordObserver;
    pub use crate::property::{Premise, Property};
    pub use crate::quorum::Quorums;
    pub use crate::replica::{HardState, Replica};

    pub mod operation_names {
        pub use crate::operation_names::{FIRST_OF_PROBES, call, op, value};
    }

    pub mod records {
        pub use crate::records::*;
    }
}
