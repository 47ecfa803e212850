//! Notices a call of `tokio::time::advance`.
//!
//! That function moves a paused clock and yields, and tokio fires the timers that are due before it polls the task again. It does not
//! promise so, but most tests with a paused clock rely on it, and no runtime polls a task spuriously at that moment.

use tokio::time::Instant;

/// Calls `poll`, and returns whether tokio's clock has meanwhile moved further than that of the system.
#[expect(clippy::disallowed_methods, reason = "the clock of a node is simulated")]
pub(super) fn is_advanced_by(poll: &mut dyn FnMut()) -> bool {
    let system_began = std::time::Instant::now();
    let tokio_began = Instant::now();
    poll();
    tokio_began.elapsed() > system_began.elapsed()
}
