//! Sessions that the cluster opens, and ends when they are idle (thesis, §6.3).
//!
//! ```text
//!   request ──► entry ──committed──► open ── used ── idle ──► entry with the time ──committed──► ended everywhere
//! ```
//!
//! The leader tells the time by its own clock, and continues from the latest time in the log. So the time never goes back, and
//! clocks need not agree. It stands still while there is no leader: nobody could use a session then.
//!
//! Not here: the table of sessions (`sessions.rs`).

use super::Leader;
use crate::entries::Entry;
use crate::server::applier::PendingSession;
use crate::types::{ClusterTime, Command, Index};
use crate::wire::SessionRequest;
use sim_runtime::time::Instant;
use std::net::SocketAddr;

/// How often the time is told during a session timeout.
const TIMES_PER_TIMEOUT: u64 = 4;

/// The clock by which sessions end.
pub(super) struct SessionClock {
    /// The first entry of this leader. When it is applied, all earlier times are known.
    first_entry: Index,
    /// The time that was told last, and when.
    told: Option<(ClusterTime, Instant)>,
}

impl SessionClock {
    pub(super) fn new(first_entry: Index) -> Self {
        Self { first_entry, told: None }
    }
}

impl Leader<'_> {
    /// "Append register command to log, replicate and commit it" (thesis, Figure 6.1). The applier replies.
    pub(super) fn open_session(&mut self, request: SessionRequest, client: SocketAddr) {
        let node = self.node;
        if self.handover.as_ref().is_some_and(super::Handover::refuses_writes) {
            return node.redirect_new_client(request, client);
        }
        if node.pending_replies.opens_session(request, client) {
            // A retry. If each had an entry, the log could grow faster than entries are committed.
            return;
        }
        let term = self.term();
        let index = node.log.append(Entry { term, command: Command::OpenSession });
        node.pending_replies.register_session(PendingSession { index, term, request, client });
        self.may_send = true;
    }

    /// Tells the time, so that idle sessions end.
    pub(super) fn end_idle_sessions(&mut self) {
        let node = self.node;
        let Some(idle_ms) = node.config.session_timeout_ms else { return };
        if self.handover.as_ref().is_some_and(super::Handover::refuses_writes)
            || node.pending_replies.applied() < self.clock.first_entry
        {
            return;
        }
        let Some(latest) = node.machine.borrow().session_time() else {
            // The log may hold later times that are not applied yet, so the clock stands still and does not begin again.
            self.clock.told = self.clock.told.map(|(time, _)| (time, Instant::now()));
            return;
        };
        let (told, at) = *self.clock.told.get_or_insert_with(|| (latest, Instant::now()));
        let since_ms = at.elapsed().as_millis() as u64;
        if since_ms >= idle_ms.div_ceil(TIMES_PER_TIMEOUT) {
            let now = ClusterTime(told.0 + since_ms);
            self.clock.told = Some((now, Instant::now()));
            node.log.append(Entry { term: self.term(), command: Command::EndSessions { now, idle_ms } });
            self.may_send = true;
        }
    }
}
