//! The objects that descriptors refer to. They know nothing of processes and threads.
//!
//! | module | contents |
//! |---|---|
//! | `open_file` | the trait of objects, and the state that `dup` and `fork` share |
//! | `transfer` | the buffers of one read or write |
//! | `fs` | files, their mappings and locks |
//! | `readiness` | events, and the queue of those who wait for them |
//! | `blocking` | blocking calls from non-blocking attempts |
//! | `epoll`, `eventfd`, `pipe`, `socket` | the objects of these names |
//! | `aio` | the contexts of kernel AIO |
//! | `clock`, `timer_fd` | clocks, timers, and their descriptors |
//! | `refusal` | reports calls and options that are not simulated |
//! | `stdio` | the standard streams of a program |

mod open_file;
pub(crate) mod clock;
pub(crate) mod timer_fd;
mod transfer;
pub(crate) mod fs;
mod readiness;
pub(crate) mod blocking;
pub(crate) mod aio;
pub(crate) mod epoll;
pub(crate) mod eventfd;
pub(crate) mod pipe;
pub(crate) mod socket;
mod refusal;
pub(crate) mod stdio;

pub(crate) use open_file::{Object, OpenFile, Tapping, anonymous_status};
pub(crate) use readiness::{Events, WaitQueue, Watcher};
pub(crate) use refusal::{refuse, refuse_with};
pub(crate) use transfer::Transfer;
