//! What happens in one run of a cluster.
//!
//! ```text
//!   hosts start ──► set-up ──► every client is answered ──► faults and operations ──► a write, final reads, health ──► check
//!   └──────────────── start_timeout ─────────────────┘                               └────────── recovery_timeout ────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `state` | what the nodes of a run know of each other |
//! | `launch` | a command as a process of a node |
//! | `host` | the life of a server: dependencies, health, its own exits |
//! | `sparing` | the faults that have struck a host, as advice to spare it |
//! | `first_start` | whether a run makes first starts itself, and their interruption |
//! | `session` | the lines to and from a client program |
//! | `open_calls` | calls that go on after `operation_timeout`, and must return after the faults |
//! | `driver` | one operation, from its request to the history |
//! | `schedule` | when the planned operations are carried out |
//! | `latency` | the calls after the faults that `max_latency` bounds |
//! | `final_reads` | the state of each server after the faults |
//! | `client` | the life of a client node |
//! | `clientless` | the checks of a run without a client |
//! | `dead_calls` | a server that waits on a half-open connection |
//! | `tally` | how many operations were acknowledged; marks runs that tested little or nothing |
//! | `history` | the check of the history |
//! | `probes` | further operations of clients after outages |
//! | `operator` | commands and upgrades as faults |
//! | `losses` | a process, a disk or a host is lost |
//! | `client_pauses` | a client stands still during an operation |
//! | `early_answers` | power losses for a server that answers while it syncs |
//! | `early_kill` | the kill of the pilot run, if the cluster has not recovered from it |
//! | `devices` | links and disks, which are slow only while faults occur |
//! | `status` | what each node waits for, while a start is slow and when it has failed |
//! | `deadlines` | ends runs that do not start or recover |
//! | `antithesis` | assertions of the Antithesis SDKs, and the commands of test templates |
//! | `child_crashes` | notes on the child processes that crash |

mod state;
mod launch;
pub(crate) mod host;
mod sparing;
pub(crate) mod first_start;
mod session;
mod open_calls;
mod latency;
pub(crate) mod driver;
mod schedule;
mod final_reads;
pub(crate) mod client;
pub(crate) mod clientless;
mod dead_calls;
mod tally;
pub(crate) mod history;
pub(crate) mod probes;
pub(crate) mod operator;
pub(crate) mod losses;
pub(crate) mod client_pauses;
pub(crate) mod early_answers;
pub(crate) mod early_kill;
pub(crate) mod devices;
pub(crate) mod status;
pub(crate) mod deadlines;
pub(crate) mod antithesis;
mod child_crashes;

pub(crate) use launch::{base_process, error_text, explained, health_check, on_host, server};
pub(crate) use state::{Context, Mode, Stage};
