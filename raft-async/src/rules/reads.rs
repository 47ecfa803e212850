//! Reads without an entry in the log (§8; thesis, §6.4).

use crate::entries::Entries;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::types::{Index, Term};
use std::time::Duration;

/// Whether the commit index may be used as a read index. Before a leader has committed an entry of its own term, it "may
/// not know which" entries "are committed" (§8).
pub(crate) fn may_take_read_index(log: &Entries, commit: Index, term: Term, planted: Planted) -> bool {
    log.term_at(commit) == Some(term) || planted.has(Mutant::ReadIndexNoNoop)
}

/// How long a leader may answer reads without asking, from the moment when it sent heartbeats that a majority answered:
/// "start + election timeout / clock drift bound, since the followers shouldn't time out before then" (thesis, §6.4.1).
///
/// A clock may be `drift_percent` fast or slow, and the clocks of leader and followers may err in opposite directions.
pub(crate) fn lease_length(shortest_timeout: Duration, drift_percent: u8, planted: Planted) -> Duration {
    if planted.has(Mutant::LeaseNoDriftMargin) {
        return shortest_timeout;
    }
    let drift = u32::from(drift_percent.min(99));
    shortest_timeout * (100 - drift) / (100 + drift)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::fixtures::log;

    const SOUND: Planted = Planted::NONE;

    /// "a leader must have the latest information on which entries are committed [...] it needs to commit an
    /// entry from its term" (§8).
    #[test]
    fn reads_wait_for_an_entry_of_the_leaders_own_term() {
        let log = log(&[1, 1, 3]);
        assert!(!may_take_read_index(&log, Index(2), Term(3), SOUND));
        assert!(may_take_read_index(&log, Index(3), Term(3), SOUND));
        assert!(!may_take_read_index(&log, Index(0), Term(3), SOUND));
    }

    /// A leader with a slow clock and a follower with a fast one agree on the order of "lease over" and "may vote".
    #[test]
    fn a_lease_ends_before_any_follower_votes() {
        let timeout = Duration::from_millis(150);
        for drift in 0..100 {
            let lease = lease_length(timeout, drift, SOUND).as_nanos() as f64;
            let (slow, fast) = (1.0 - f64::from(drift) / 100.0, 1.0 + f64::from(drift) / 100.0);
            assert!(lease / slow <= timeout.as_nanos() as f64 / fast + 1.0, "{drift} %");
        }
    }
}
