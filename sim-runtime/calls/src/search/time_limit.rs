//! The real time of a search outside the nodes of the simulator, whose own limit is one of work.
//!
//! Invariant: the limit decides only how many seeds run, and how short a story gets. No sequence fails or passes because of it.
#![expect(clippy::disallowed_methods, reason = "a user waits in real time")]

use std::time::{Duration, Instant};

/// What a kind of search gets, and what it must do in that time.
pub(super) struct Allowance {
    time: Duration,
    /// A search that the limit ends sooner is no pass.
    fewest_seeds: u64,
}

/// The 10,000 sequences of a usual object take a tenth of this in a debug build.
pub(super) const OF_OBJECT: Allowance = Allowance { time: Duration::from_secs(30), fewest_seeds: 100 };

/// A store's own limit of work ends its search after 10 to 25 s, and one seed has hundreds of crash points.
#[cfg(feature = "stores")]
pub(super) const OF_STORE: Allowance = Allowance { time: Duration::from_secs(120), fewest_seeds: 4 };

#[derive(Copy, Clone)]
pub(super) struct TimeLimit {
    pub(super) time: Duration,
    pub(super) fewest_seeds: u64,
    start: Instant,
    /// Otherwise it limits only shrinking.
    ends_search: bool,
}

impl TimeLimit {
    /// A user who `names_seeds` expects all of them to run, unless a time is `chosen` too.
    pub(super) fn begin(usual: Allowance, chosen: Option<Duration>, names_seeds: bool) -> Self {
        Self {
            time: chosen.unwrap_or(usual.time),
            fewest_seeds: usual.fewest_seeds,
            start: Instant::now(),
            ends_search: chosen.is_some() || !names_seeds,
        }
    }

    pub(super) fn is_reached(&self) -> bool {
        self.ends_search && self.start.elapsed() >= self.time
    }

    /// That of a shrinking which begins now. A failure that is found last gets the whole time, but all of them together get no more
    /// beyond the end of the search.
    pub(super) fn of_shrinking(&self) -> Self {
        let overdue =
            if self.ends_search { self.start.elapsed().saturating_sub(self.time) } else { Duration::ZERO };
        Self { time: self.time.saturating_sub(overdue), start: Instant::now(), ends_search: true, ..*self }
    }
}
