//! Channels and the like for tasks of one world: single-threaded, fair in order of arrival, deterministic.
//!
//! | module | for |
//! |---|---|
//! | [`mpsc`] | many senders, one receiver, bounded or not |
//! | [`oneshot`] | one value, once |
//! | [`watch`] | the latest value, to many |
//! | [`Notify`] | a wake with a stored permit |
//! | [`Mutex`] | exclusive access across awaits |
//! | [`race`], [`crate::select!`] | the first of several futures, tried in the order written |
//!
//! Every wait notes its reason, for the report of a stuck run.

pub mod mpsc;
mod mutex;
mod notify;
pub mod oneshot;
mod race;
pub mod watch;

pub use mutex::{Mutex, MutexGuard};
pub use notify::{Notified, Notify};
pub use race::{Either, Race, race};

use std::task::Waker;

use crate::context;
use crate::device::DeviceApi;
use crate::wait_reasons::wake;

/// Notes the reason of a wait. Outside a world nothing happens.
#[inline(always)]
fn waits_for(waker: &Waker, what: &'static str) {
    context::with(|handle| handle.note_wait(waker, what));
}
