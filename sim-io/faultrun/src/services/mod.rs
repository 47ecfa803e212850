//! The supervisor of the services. It treats them alike under every load.
//!
//! | module | contents |
//! |---|---|
//! | `shared`, `host`, `state` | what the engine knows of each host |
//! | `engine`, `resolver`, `dns`, `stop_faults` | what programs can ask of it: names, and a time without faults |
//! | `launch` | a command as a process of a node |
//! | `antithesis`, `child_crashes` | the assertions of programs, and the crashes of their children |
//! | `devices`, `first_start` | the links and disks that a run begins with |
//! | `supervisor` | the life of a host: dependencies, start, exit, restart |
//! | `health`, `ports` | whether a program is healthy |
//! | `peers`, `output`, `exit_rules`, `exits` | whether it has reached the others, what it has printed, and what its exit means |
//! | `exceptions` | the errors that it has printed lately |
//! | `requests`, `exit_report` | the requests that were under way at an exit, and its evidence |
//! | `restarts` | when it starts again |
//! | `deploy` | stopping hosts, and replacing their containers |
//! | `sparing`, `dead_calls`, `status`, `at_end` | notes and advice for failures |

mod shared;
pub(crate) mod host;
pub(crate) mod state;
pub(crate) mod engine;
mod dns;
pub(crate) mod resolver;
mod stop_faults;
pub(crate) mod launch;
pub(crate) mod antithesis;
pub(crate) mod child_crashes;
pub(crate) mod devices;
pub(crate) mod first_start;
pub(crate) mod supervisor;
mod health;
pub(crate) mod ports;
pub(crate) mod peers;
pub(crate) mod exceptions;
pub(crate) mod output;
pub(crate) mod requests;
mod exit_report;
mod exit_rules;
pub(crate) mod exits;
mod restarts;
pub(crate) mod deploy;
pub(crate) mod sparing;
pub(crate) mod dead_calls;
pub(crate) mod status;
pub(crate) mod at_end;

pub(crate) use faultrun_http::context::world::give_up;
pub(crate) use shared::Shared;
pub(crate) use state::Services;
