//! One module for each crate. A test passes if its search finds nothing, or reports the faults that it names.

#[path = "../../../finds.rs"]
mod finds;

mod jobs;

mod async_once_cell;
mod async_shutdown;
mod async_singleflight;
mod async_weighted_semaphore;
mod deadpool;
mod event_listener;
mod eyeball;
mod futures_buffered;
mod futures_util;
mod lockable;
mod maitake_sync;
mod mea;
mod moka;
mod quick_cache;
mod tokio_util;

use finds::finds;

/// The units of a writer, beside readers of one unit each.
const ALL: usize = 100;
