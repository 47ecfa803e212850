//! The modules of the other packages, with another `#[test]` and another `sim_calls`.
//!
//! Not here: local-channel, and embassy-sync, whose declarations use its mutex for one thread.

#[macro_use]
extern crate attribute;

#[path = "../../../services/tests/mocks/mod.rs"]
mod mocks;

#[path = "../../../known/tests/it"]
mod known {
    mod channels;
    mod locks;
    mod http2;
    mod actors;
}

#[path = "../../../queues/tests/it"]
mod queues {
    pub mod bytes;
    mod async_channel;
    mod async_priority_channel;
    mod async_ringbuf;
    mod crossfire;
    mod deadqueue;
    mod futures_channel;
    mod futures_intrusive;
    mod loole;
    mod oneshot;
    mod piper;
    mod postage;
    mod sluice;
    mod tachyonix;
}

#[path = "../../../primitives/tests/it"]
mod primitives {
    pub mod jobs;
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
}

#[path = "../../../services/tests/it"]
mod services {
    pub mod byte_streams;
    mod bb8;
    mod mobc;
    mod hyper;
    mod yamux;
    mod tokio_yamux;
    mod xtra;
    mod ultra_batch;
    mod remoc;
    mod jsonrpsee;
    mod redis;
}

mod last_message;

use primitives::jobs;
use queues::bytes;
use services::byte_streams;

const ALL: usize = 100;

fn deadline() -> tokio::time::Sleep {
    tokio::time::sleep(std::time::Duration::from_secs(5))
}

/// A race can be of the same kind as a bug on one thread. So `plan.txt` leaves out the operations of such a bug, where it can.
fn finds(search: sim_calls::Search, _kinds: &[&str]) {
    search.run();
}
