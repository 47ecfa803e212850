//! What the client needs from the cluster that it tests. faultrun has real servers behind this, and the tests have a fake one.
//!
//! | module | contents |
//! |---|---|
//! | `world` | what the simulated world itself knows |
//! | `study` | the results of a run that precedes a campaign |
//! | `database` | the rows behind a server |
//! | `testbed` | the state of the hosts, and the time limits of the run |
//! | `run` | that, with the settings of one run |
//! | `waiting` | growing pauses between attempts |

pub mod world;
pub mod study;
pub mod database;
pub mod testbed;
mod run;
pub(crate) mod waiting;

pub use run::{Context, Limits, Memory, Purpose};
