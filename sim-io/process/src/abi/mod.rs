//! The types of Linux's system call interface. They have no state and no effects.
//!
//! | module | contents |
//! |---|---|
//! | `errno` | error numbers |
//! | `ids` | descriptors, and the ids of processes, threads and users |
//! | `credentials`, `capability` | the users, groups and capabilities of a thread |
//! | `pointer` | typed addresses in a node process, and arguments from registers |
//! | `signal` | signals, their sets, actions and details |
//! | `time` | C's structures for times |

mod errno;
mod ids;
mod capability;
mod credentials;
mod pointer;
mod signal;
pub(crate) mod time;

pub(crate) use capability::{Capabilities, Capability};
pub(crate) use credentials::{Credentials, IdChange, Ids, SetIds, Ucred};
pub(crate) use errno::{Errno, Result, require};
pub(crate) use ids::{Fd, GROUP, NO_ID, Pid, ROOT, Tid, USER};
pub(crate) use pointer::{FromRegister, Ptr};
pub(crate) use signal::{Disposition, SigAction, SigInfo, SigSet, Signal};
