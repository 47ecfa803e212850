//! A leader's match index for a follower "increases monotonically" (Figure 2, volatile state on leaders).
//!
//! The previous entry of a heartbeat shows the match index. No later request may begin before it, since the next index is above it.
//!
//! | exception | reason |
//! |---|---|
//! | another term | the index is "reinitialized after election" |
//! | another configuration | a server that is removed and added again begins at 0 |
//! | a heartbeat after entry 0, once a snapshot covers the match index | the leader no longer knows the term of that entry |
//!
//! Not here: whether the follower has acknowledged that index (`decisions/leader.rs`).

use raft_async::trace::AppendSent;
use sim_runtime::NodeId;

use crate::decisions::Step;

pub(crate) const GOES_BACK: &str = "match index goes back";

/// The latest heartbeat to each follower, by place, in one term and one configuration.
#[derive(Debug, Default)]
pub(crate) struct MatchIndexFloors(Vec<Heartbeat>);

#[derive(Copy, Clone, Debug, Default)]
struct Heartbeat {
    prev_index: u64,
    record: u64,
}

impl MatchIndexFloors {
    #[inline]
    pub fn sends(&mut self, sent: &AppendSent, step: &mut Step<'_, '_>) {
        let &AppendSent { to, prev_index, commit_count, .. } = sent;
        let Some(follower) = step.cluster.place(NodeId(to as u16)) else { return };
        if self.0.len() <= follower {
            self.0.resize(step.cluster.servers().len(), Heartbeat::default());
        }

        let floor = &mut self.0[follower];
        let is_heartbeat = commit_count & 0xffff == 0;
        if prev_index >= floor.prev_index {
            if is_heartbeat {
                *floor = Heartbeat { prev_index, record: step.report.record() };
            }
            return;
        }

        let may_be_compacted = floor.prev_index < step.cluster.server(step.at).covered as u64;
        if !(is_heartbeat && prev_index == 0 && may_be_compacted) {
            step.report.because([floor.record]);
            step.breaks(
                GOES_BACK,
                format_args!(
                    "sends n{to} a request after entry {prev_index}, but knew that their logs match up to entry {}",
                    floor.prev_index
                ),
            );
        }
    }
}
