//! How long a command waits for its runs after a [signal](status::interrupt), or after its [time](crate::overrun).
//!
//! Invariant: no run is cut short, so a signal causes no verdict. A run that takes too long is *abandoned*: nobody waits for it,
//! and it ends with the process, as do its node processes.
//! Not here: signal handlers (crate `sim-cli`).

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use sim_runtime::status;

use crate::overrun::{self, Cutoff};

/// Most runs of protocols end within it, and a user does not yet send a second signal.
const GRACE: Duration = Duration::from_secs(1);

static ON_OVERDUE: OnceLock<fn()> = OnceLock::new();

/// Whether it is time to abandon runs. The grace period begins with the first call after the signal.
#[expect(clippy::disallowed_methods, reason = "waiting is about real time")]
pub fn is_overdue() -> bool {
    static NOTICED: OnceLock<Instant> = OnceLock::new();
    let is_after_signal = status::is_interrupted() && NOTICED.get_or_init(Instant::now).elapsed() >= GRACE;
    is_after_signal || overrun::is_past(Cutoff::Saving)
}

/// The caller of an [isolated](crate::isolation::isolated) run cannot abandon it. It calls `action`, which may end the process.
pub fn on_overdue(action: fn()) {
    ON_OVERDUE.get_or_init(|| action);
}

pub(crate) fn act_if_overdue() {
    if let Some(action) = ON_OVERDUE.get().filter(|_| is_overdue()) {
        action();
    }
}
