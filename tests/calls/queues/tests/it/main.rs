//! One module for each crate. A test passes if its search reports the faults that it names, or none. `--nocapture` shows their stories.

#[path = "../../../finds.rs"]
mod finds;

mod bytes;

mod async_channel;
mod async_priority_channel;
mod async_ringbuf;
mod crossfire;
mod deadqueue;
mod embassy_sync;
mod futures_channel;
mod futures_intrusive;
mod local_channel;
mod loole;
mod oneshot;
mod piper;
mod postage;
mod sluice;
mod tachyonix;

use finds::finds;

/// A deadline that is too long to hide a lost wake-up.
fn deadline() -> tokio::time::Sleep {
    tokio::time::sleep(std::time::Duration::from_secs(5))
}
