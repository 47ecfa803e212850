//! Tells the tasks that can explain a stall from those that only have no work.
//!
//! A server has dozens of tasks, and in a stall nearly all wait as they always do.

use super::site::Resource;
use super::tasks::{Located, Task};

/// A stall is seen at intervals, so it may have begun earlier than its report says: by up to this part of its length.
const EARLIER_BY_ONE_IN: u64 = 8;

const SHUTDOWN: &str = "shutdown request";

/// The reasons of the simulation's own waits that only a peer or an operator can end.
const FROM_OUTSIDE: [&str; 4] = ["a datagram", "bytes of a stream", SHUTDOWN, "the end of time"];

/// Who ends a wait.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Source {
    /// A peer, or the end of the program.
    Outside,
    /// A timer, or another task that has work for this one.
    Signal,
    /// Whoever holds or owes something that this task needs for the work in its hands.
    Debtor,
}

fn source_of(resource: Resource) -> Source {
    use Resource::*;
    match resource {
        Socket | Connection | Pipe | Task | AnyTask | Cancellation | Closing => Source::Outside,
        Other(reason) if FROM_OUTSIDE.contains(&reason) => Source::Outside,
        Notification | Message | Channel | Change | Timer | Unknown | Set => Source::Signal,
        _ => Source::Debtor,
    }
}

impl Located {
    /// Whether it is for something that another task or a device holds or owes.
    pub(super) fn has_debtor(&self) -> bool {
        source_of(self.resource) == Source::Debtor
    }

    /// Whether a task or a timer of its own node has to end it.
    pub(super) fn is_for_signal(&self) -> bool {
        source_of(self.resource) == Source::Signal
    }
}

impl Task {
    /// Whether it shows nothing of a stall that has lasted from `since_ns` to `now_ns`.
    pub(super) fn is_idle(&self, since_ns: u64, now_ns: u64) -> bool {
        let waits_for = |source| self.waits.iter().any(|wait| source_of(wait.resource) == source);
        if self.log.is_running || self.waits.iter().any(Located::has_debtor) {
            return false;
        }

        let is_of_service =
            |wait: &Located| matches!(wait.resource, Resource::Connection | Resource::Other(SHUTDOWN));
        let only_supervises = self.waits.iter().any(is_of_service) && !waits_for(Source::Signal);
        if only_supervises {
            return true;
        }

        let still_runs = self.log.polled_ns > since_ns.midpoint(now_ns);
        let has_never_worked = self.log.polls <= 1;
        let onset_ns = since_ns.saturating_sub(now_ns.saturating_sub(since_ns) / EARLIER_BY_ONE_IN);
        let has_stopped_with_stall = self.log.polled_ns >= onset_ns;

        // A task that only signals can wake may have missed one, however long ago it ran.
        still_runs || !has_stopped_with_stall && (has_never_worked || waits_for(Source::Outside))
    }
}
