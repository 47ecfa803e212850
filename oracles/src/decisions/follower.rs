//! The receiver's side of AppendEntries and InstallSnapshot (Figures 2 and 13).

use raft_async::membership::Members;
use raft_async::trace::inputs::AppendRead;
use raft_async::trace::{AppendReplySent, CommitAdvanced, SnapshotInstalled};
use raft_async::types::RoleKind;

use super::{Decisions, Reply, Server, Step};
use crate::acknowledgements::NOT_VERIFIED;

pub(crate) const COMMIT: &str = "follower commits more than its leader has shown";
pub(crate) const LOG_CHANGED: &str = "log changed by a request that must be refused";
pub(crate) const SNAPSHOT: &str = "snapshot replaces more than it may";

impl Server {
    #[inline]
    pub(super) fn hears_leader(&mut self, step: &Step<'_, '_>) {
        (self.heard_ns, self.pre_votes, self.is_successor) = (Some(step.now_ns()), Members::NONE, false);
        self.heard_record = step.report.record();
        (self.input.is_from_leader, self.duties.reset_timer) = (true, true);
    }

    pub(super) fn verifies(&mut self, index: u64, commit: u64) {
        self.verified = self.verified.max((self.input.term, index));
        self.input.commit = Some(commit);
    }

    #[inline]
    pub(super) fn has_replied(&mut self, is_success: bool, term: u64, step: &Step<'_, '_>) {
        let reply = if is_success { Reply::Success } else { Reply::Refusal };
        self.duties.reply.take_if(|due| *due == reply && term == step.server().hard.term);
    }
}

impl Decisions {
    #[inline]
    pub(super) fn reads_append(&mut self, append: &AppendRead, step: &mut Step<'_, '_>) {
        let &AppendRead { from, term, prev_index, prev_term, commit_count, round } = append;
        let server = self.begin(term, step);
        server.duties.reply = Some(Reply::Refusal);
        if term < step.server().hard.term {
            return;
        }
        server.hears_leader(step);
        if step.term_at(prev_index) == Some(prev_term) {
            let last_index = prev_index + (commit_count & 0xffff);
            let commit = last_index.min(commit_count >> 16);
            server.verifies(last_index, commit);
            // Entries are acknowledged when they are durable, which can be later.
            server.duties.reply = (last_index == prev_index).then_some(Reply::Success);
            (server.duties.last_index, server.duties.commit) = (last_index, commit);
        }
        if let Some(leader) = step.cluster.place(from) {
            self.servers[leader].leadership.is_followed(step.at, term, round);
        }
    }

    #[inline]
    pub(super) fn answers_append(&mut self, reply: &AppendReplySent, step: &mut Step<'_, '_>) {
        let (server, index) = (&mut self.servers[step.at], reply.match_index);
        server.has_replied(reply.success != 0, reply.term, step);
        server.durable_floor.answers(reply, step);
        if index > 0 && (reply.term, index) > server.verified {
            step.breaks(
                NOT_VERIFIED,
                format_args!(
                    "acknowledges entry {index}, up to which no request of the term has matched its log"
                ),
            );
        }
    }

    #[inline]
    pub(super) fn follower_commits(&self, moved: &CommitAdvanced, step: &mut Step<'_, '_>) {
        let (index, most) = (moved.index, self.servers[step.at].input.commit.unwrap_or(0));
        let last = step.server().last_index();
        if index > most.min(last) {
            step.breaks(
                COMMIT,
                format_args!("commits up to index {index}, but the message of its leader allows at most {most}, and its log ends at {last}"),
            );
        }
    }

    #[inline]
    pub(super) fn changes_log(&self, step: &mut Step<'_, '_>) {
        if self.servers[step.at].input.commit.is_none() && step.server().role != RoleKind::Leader {
            step.breaks(
                LOG_CHANGED,
                "changes its log, but its latest message is no matching request of the leader",
            );
        }
    }

    pub(super) fn installs(&mut self, snapshot: &SnapshotInstalled, step: &mut Step<'_, '_>) {
        self.changes_log(step);
        self.servers[step.at].duties.reply = Some(Reply::Success);
        let (index, last) = (snapshot.index, step.server().last_index());
        if index < step.commit() {
            step.breaks(SNAPSHOT, format_args!("installs a snapshot up to {index}, but has committed more"));
        } else if step.term_at(index) == Some(snapshot.term) && snapshot.last_index < last {
            step.breaks(
                SNAPSHOT,
                format_args!("drops its entries up to {last}, which continue the snapshot up to {index}"),
            );
        }
    }
}
