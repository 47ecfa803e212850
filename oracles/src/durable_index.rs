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
//! Not here: whether those entries are durable (`premises.rs`), also after a restart (`fidelity.rs`).

use raft_async::trace::AppendReplySent;

use crate::decisions::Step;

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
