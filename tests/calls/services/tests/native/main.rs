//! Each fault on plain tokio. A test asserts the faulty behaviour, mostly beside a control that behaves.

#[path = "../mocks/mod.rs"]
mod mocks;

mod pools;
mod hyper;
mod multiplexers;
mod xtra;
mod remoc;

use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// Tells whether `call` still waits after an hour. Unlike `timeout`, this does not poll it once more at the end.
async fn hangs(call: impl Future) -> bool {
    tokio::select! {
        biased;
        () = tokio::time::sleep(3_600 * SECOND) => true,
        _ = call => false,
    }
}
