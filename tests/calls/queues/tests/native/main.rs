//! Each test runs on plain tokio, without `sim-calls`, and asserts the faulty behaviour. The clock is paused, so an hour costs nothing.

mod found;
mod missed;

use std::time::Duration;

use tokio::time::{sleep, timeout};

/// Pass the handle of a task if one more poll would end the call: the timeout polls its future again.
async fn hangs(future: impl Future) -> bool {
    timeout(Duration::from_secs(3600), future).await.is_err()
}

/// Returns when all other tasks wait.
async fn let_tasks_run() {
    sleep(Duration::from_millis(1)).await;
}
