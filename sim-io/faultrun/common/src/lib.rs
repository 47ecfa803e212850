//! The code that both clusters and `faultrun test` need.
//!
//! This crate is private to faultrun: any item may change in any release.
//!
//! Each module imports only those above it.
//!
//! | module | contents |
//! |---|---|
//! | `command` | the words and the environment of a command |
//! | `secrets` | which values are masked, and never stored |
//! | `flags` | `NAME=VALUE`, and the flags of a timeline file |
//! | `native` | starts programs outside the simulation |
//! | `programs` | finds programs on this machine |
//! | `opened` | the real files that runs open |
//! | `devices` | the usual links and disks |
//! | `signals` | the signal behind an exit status |
//! | `status` | the last lines, refused calls and error of a program |
//! | `test_output` | the results in the output of a test runner |

mod command;
mod secrets;
mod flags;
pub mod native;
mod programs;
mod opened;
pub mod devices;
pub mod signals;
pub mod status;
pub mod test_output;

pub use command::{Environment, Words};
pub use flags::{
    MissingSecret, assignment, change_values, combine as combine_flags, resolve_set, without_secret_values,
};
pub use opened::opened_by;
pub use programs::{PATH, Programs, is_program};
pub use secrets::{
    Candidates, SEPARATOR, has_secret, secret_places, secrets_of, secrets_of_command, secrets_of_output,
};
