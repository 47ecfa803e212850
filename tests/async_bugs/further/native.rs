//! The same tests on plain tokio, as a baseline.

use tokio::test;

mod bugs;

/// Runs the future to its end, as `sim_tokio::cancellable` does outside a simulation.
#[cfg(feature = "first")]
async fn cancellable<F: IntoFuture>(future: F) -> Option<F::Output> {
    Some(future.await)
}
