//! Each fault on plain tokio, without `sim-calls`. A test asserts the faulty behaviour, mostly beside a control that behaves.

#[allow(dead_code, reason = "not each peer has met a fault")]
#[path = "../mocks/mod.rs"]
mod mocks;

mod flushes;
mod counts;
mod ends;
mod reads;
mod lazy;

use std::time::Duration;

async fn hangs(call: impl Future) -> bool {
    tokio::time::timeout(Duration::from_secs(3_600), call).await.is_err()
}
