//! What happens in one run of a cluster.
//!
//! ```text
//!   hosts start ──► set-up ──► every client is answered ──► faults and operations ──► a write, final reads ──► check
//!   └──────────────── start_timeout ─────────────────┘                               └──── recovery_timeout ────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `state` | what the nodes of a run know of each other |
//! | `launch` | a command as a process of a node |
//! | `host` | the life of a server: dependencies, health, its own exits |
//! | `session` | the lines to and from a client program |
//! | `client` | the life of a client node |
//! | `probes` | further operations of clients after outages |
//! | `operator` | commands and upgrades as faults |
//! | `devices` | links and disks, which are slow only while faults occur |
//! | `deadlines` | ends runs that do not start or recover, and marks those that tested nothing |
//! | `antithesis` | assertions of the Antithesis SDKs |

mod state;
mod launch;
pub(crate) mod host;
mod session;
pub(crate) mod client;
pub(crate) mod probes;
pub(crate) mod operator;
pub(crate) mod devices;
pub(crate) mod deadlines;
pub(crate) mod antithesis;

pub(crate) use launch::{base_process, error_text, explained, on_host};
pub(crate) use state::{Context, LastLines, Mode, Stage};
