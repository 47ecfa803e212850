//! Stress tests of published async crates, most of whose bugs need threads. results/async_bugs.md lists them.
//!
//! One lock file cannot hold two compatible versions of a crate. So the feature `first` selects the tests of the workspaces `broken`
//! and `fixed`, and `second` those of `broken2` and `fixed2`.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;

mod read;
mod set_aside;

pub const MS: Duration = Duration::from_millis(1);

/// Spawns `count` tasks, each with its number.
fn tasks<F>(count: u32, task: impl FnMut(u32) -> F) -> JoinSet<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    (0..count).map(task).collect()
}

/// Fails if the future hangs. No test has more than a tenth of a second of work.
async fn finish<F: Future>(what: &str, future: F) -> F::Output {
    timeout(2_000 * MS, future).await.unwrap_or_else(|_| panic!("hang: {what}"))
}
