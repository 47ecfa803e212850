//! The same tests on plain tokio, as a baseline.

use tokio::test;

mod bugs;

/// Runs the future to its end, as `sim_tokio::cancellable` does outside a simulation.
///
/// That cannot show a bug of cancellation. So with `TIMEOUTS` set, one call in four has a short timeout, as in a stress test.
async fn cancellable<F: IntoFuture>(future: F) -> Option<F::Output> {
    if std::env::var_os("TIMEOUTS").is_some() && fastrand::u8(..4) == 0 {
        return tokio::time::timeout(fastrand::u32(..4) * bugs::MS, future).await.ok();
    }

    Some(future.await)
}
