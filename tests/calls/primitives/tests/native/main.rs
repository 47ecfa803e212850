//! Each fault on plain tokio, without `sim-calls`. Each test asserts the faulty behaviour.

mod async_weighted_semaphore;
mod deadpool;
mod eyeball;
mod futures_buffered;
mod lockable;
mod moka;
mod tokio_util;

use std::time::Duration;

use tokio::time::timeout;

/// The clock is paused, so an hour costs nothing.
async fn hangs(future: impl Future) -> bool {
    timeout(Duration::from_secs(3600), future).await.is_err()
}

/// Polls the future once, and returns it while it waits.
async fn waiting<F: Future>(future: F) -> std::pin::Pin<Box<F>> {
    let mut future = Box::pin(future);
    assert!(futures_util::poll!(&mut future).is_pending());
    future
}
