//! A session that the cluster has opened ends only after it has been idle for its timeout (thesis, §6.3).
//!
//! The idle time counts from the moment when the client began the latest operation that took effect, until a server refuses the
//! next one. Before the first operation, it counts from the moment when a leader appended the entry that opens the session. The true
//! idle time is no longer than that.
//!
//! Not covered: a session that never ends.

use std::time::Duration;

use raft_async::trace::EntryAppended;
use raft_async::types::{Command, Index, SessionId};
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use crate::instrumented::FORGOTTEN;
use crate::property::{Property, Report};
use crate::records::{Applied, Invoked};

#[derive(Copy, Clone, Debug)]
struct Write {
    sequence: u64,
    began_ns: u64,
    record: u64,
}

#[derive(Debug, Default)]
struct Session {
    /// Writes after the latest one that took effect.
    begun: Vec<Write>,
    /// At first, the opening.
    latest: Option<Write>,
}

#[derive(Debug)]
pub(crate) struct SessionEnds {
    least_idle: Duration,
    sessions: OrderedMap<u64, Session>,
    /// The highest index that any server has applied.
    applied: u64,
    opening_digest: u64,
}

impl SessionEnds {
    pub fn new(least_idle: Duration) -> Self {
        Self {
            least_idle,
            sessions: OrderedMap::new(),
            applied: 0,
            opening_digest: Command::OpenSession.digest(),
        }
    }

    /// Of several entries at one index, the first counts.
    pub fn appended(&mut self, now_ns: u64, entry: &EntryAppended, record: u64) {
        if entry.digest == self.opening_digest {
            let session = self.sessions.entry(SessionId::opened_at(Index(entry.index)).0).or_default();
            session.latest.get_or_insert(Write { sequence: 0, began_ns: now_ns, record });
        }
    }

    pub fn invoked(&mut self, began_ns: u64, invoked: &Invoked, record: u64) {
        if invoked.write != 0 && SessionId(invoked.session).opened_by().is_some() {
            let write = Write { sequence: invoked.sequence, began_ns, record };
            self.sessions.entry(invoked.session).or_default().begun.push(write);
        }
    }

    pub fn applies(&mut self, node: NodeId, now_ns: u64, applied: &Applied, report: &mut Report<'_>) {
        if applied.index <= self.applied {
            return;
        }
        self.applied = applied.index;
        let Some(session) = self.sessions.get_mut(&applied.session) else { return };
        // An older write may be refused because the client has acknowledged it.
        let Some(at) = session.begun.iter().position(|write| write.sequence == applied.sequence) else {
            return;
        };
        if applied.reply != FORGOTTEN {
            session.latest = session.begun.drain(..=at).next_back();
            return;
        }
        let Some(latest) = session.latest else { return };
        let idle = Duration::from_nanos(now_ns - latest.began_ns);
        if idle < self.least_idle {
            let shape = "a session ends before its timeout";
            report.because([latest.record]).violation(Property::ExactlyOnce, shape, || {
                let (idle, least) = (idle.as_millis(), self.least_idle.as_millis());
                format!("{node} refuses a write {idle} ms after its session was used; a session lasts at least {least} ms")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::verdict::Findings;

    use super::*;
    use crate::property::Names;

    /// The session opens at 0 ms, and the writes 1 to 3 begin at 0, 50 and 60 ms.
    /// `applied` has the time in ms, the write, and whether it is refused.
    fn is_reported(applied: &[(u64, u64, bool)]) -> bool {
        let (mut ends, mut found) = (SessionEnds::new(Duration::from_millis(100)), Findings::default());
        let session = SessionId::opened_at(Index(1)).0;
        for ms in [0, 40] {
            ends.appended(
                ms * 1_000_000,
                &EntryAppended { index: 1, term: 1, digest: Command::OpenSession.digest() },
                0,
            );
        }
        for (sequence, ms) in [(1, 0), (2, 50), (3, 60)] {
            ends.invoked(ms * 1_000_000, &Invoked { session, sequence, key: 1, write: 1 }, sequence);
        }
        for (index, &(ms, sequence, is_refused)) in (2..).zip(applied) {
            let reply = FORGOTTEN + u32::from(!is_refused);
            let applied = Applied { index, term: 1, digest: 0, session, sequence, reply };
            ends.applies(NodeId(1), ms * 1_000_000, &applied, &mut Report::new(&mut found, Names::default()));
        }
        !found.failures.is_empty()
    }

    #[test]
    fn before_the_first_write_the_timeout_counts_from_the_opening() {
        assert!(is_reported(&[(99, 1, true)]));
        assert!(!is_reported(&[(100, 1, true)]));
    }

    #[test]
    fn the_timeout_counts_from_the_latest_write_that_took_effect() {
        assert!(is_reported(&[(70, 1, false), (99, 2, true)]));
        assert!(!is_reported(&[(70, 1, false), (100, 2, true)]));
        assert!(is_reported(&[(70, 1, false), (80, 2, false), (149, 3, true)]));
        assert!(!is_reported(&[(70, 2, false), (80, 1, true)]), "the client has given up the first write");
    }
}
