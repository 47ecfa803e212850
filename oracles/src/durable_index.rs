//! The part of its leader's log that a follower calls durable only grows (§5.3).
//!
//! Each successful reply shows that index. One leader never sends entries that conflict with its earlier ones, so nothing removes them.
//!
//! | exception | reason |
//! |---|---|
//! | another term | its leader may replace entries that are not committed |
//! | a restart | the follower no longer knows how far its log matches the leader's |
//! | a refusal | it shows no index |
//!
//! The durable part of a leader's own log only grows, too, since the leader counts it in every quorum. The disk shows that index.
//!
//! | exception | reason |
//! |---|---|
//! | it no longer leads, or has restarted | the next leader may replace entries that are not committed |
//! | a durable snapshot covers the entries | their files may be removed (§7) |
//!
//! Not here: a leader that cuts the log in its memory (`leader_append_only.rs`); whether acknowledged entries are durable
//! (`premises.rs`), also after a restart (`fidelity.rs`).

use raft_async::trace::AppendReplySent;
use raft_async::types::RoleKind;

use crate::decisions::Step;
use crate::property::Report;
use crate::replica::Replica;

pub(crate) const GOES_BACK: &str = "durable index goes back";

/// The highest acknowledgement of one incarnation, in its latest term.
#[derive(Debug, Default)]
pub(crate) struct DurableIndexFloor {
    term: u64,
    index: u64,
    record: u64,
}

impl DurableIndexFloor {
    #[inline]
    pub fn answers(&mut self, reply: &AppendReplySent, step: &mut Step<'_, '_>) {
        let &AppendReplySent { term, success, match_index: index, .. } = reply;
        if success == 0 {
            return;
        }

        if (term, index) >= (self.term, self.index) {
            *self = Self { term, index, record: step.report.record() };
        } else if term == self.term {
            step.report.because([self.record]);
            step.breaks(
                GOES_BACK,
                format_args!(
                    "acknowledges its log up to entry {index}, but had acknowledged entry {}",
                    self.index
                ),
            );
        }
    }
}

/// `server` has written, cut or removed a file. Its log was durable up to `before`.
#[inline]
pub(crate) fn changes_files(server: &Replica, before: u64, report: &mut Report<'_>) {
    let now = server.durable_index();
    if now < before && server.role == RoleKind::Leader && !server.log_unknown {
        report.broken(
            GOES_BACK,
            format_args!(
                "in term {}, {} leads and changes its files: its log was durable up to entry {before}, and now is up to entry {now}",
                server.hard.term,
                server.node()
            ),
        );
    }
}
