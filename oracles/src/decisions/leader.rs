//! A leader's requests, commits, reads and changes of members, against the replies that it has read in its term.

use raft_async::membership::{Configuration, Members};
use raft_async::trace::inputs::{AppendReplyRead, ReadConfirmed, RoundSent};
use raft_async::trace::{AppendSent, Became, CommitAdvanced};
use raft_async::types::{RoleKind, ServerId};
use sim_runtime::NodeId;

use super::{Decisions, Step};
use crate::acknowledgements::{COMMIT, MatchIndexes};
use crate::checks::Topic;
use crate::cluster::Cluster;
use crate::match_index::MatchIndexFloors;
use crate::member_changes::Change;
use crate::quorum::Quorums;

pub(crate) const UNTRUE_REQUEST: &str = "AppendEntries not true";
pub(crate) const UNTRUE_ROUND: &str = "round answered but not received";
pub(crate) const READ_BY_FOLLOWER: &str = "read accepted by a server that does not lead";
pub(crate) const READ_INDEX: &str = "read index too low";
pub(crate) const UNCONFIRMED: &str = "read without a confirmation of the leadership";
pub(crate) const SUCCESSOR: &str = "successor asked before it has the log";

#[derive(Copy, Clone, Debug, Default)]
struct Follower {
    /// The latest round that it has read in this term, and the latest of which the leader knows that.
    read_round: u64,
    answered_round: u64,
}

/// The latest term that a server has led.
#[derive(Debug, Default)]
pub(super) struct Leadership {
    term: u64,
    first_index: u64,
    /// By place.
    followers: Vec<Follower>,
    matched: MatchIndexes,
    match_floors: MatchIndexFloors,
    pub rounds: Vec<RoundSent>,
    /// For the next read.
    pub uses_lease: bool,
    /// A lease from the quorum of an earlier configuration counts from here.
    earlier_lease_ns: Option<u64>,
}

impl Leadership {
    pub(super) fn new(became: &Became, cluster: &Cluster) -> Self {
        let followers = vec![Follower::default(); cluster.servers().len()];
        Self {
            term: became.term,
            first_index: became.last_index + 1,
            followers,
            matched: MatchIndexes::new(cluster),
            ..Self::default()
        }
    }

    #[inline]
    pub(super) fn is_followed(&mut self, by: usize, term: u64, round: u64) {
        if let Some(follower) = self.followers.get_mut(by).filter(|_| term == self.term) {
            follower.read_round = follower.read_round.max(round);
        }
    }

    fn those(&self, step: &Step<'_, '_>, fits: impl Fn(&Follower) -> bool) -> Members {
        let all = self.followers.iter().zip(step.cluster.servers());
        all.filter(|(follower, _)| fits(follower)).map(|(_, server)| ServerId(server.node().0)).collect()
    }

    /// The followers that have answered a request which was sent at this time or later.
    fn following_since(&self, time_ns: u64, step: &Step<'_, '_>) -> Members {
        let first = self.rounds.iter().rev().take_while(|sent| sent.at_ns >= time_ns).last();
        self.those(step, |follower| first.is_some_and(|first| follower.answered_round >= first.round))
    }
}

impl Decisions {
    #[inline]
    pub(super) fn reads_append_reply(&mut self, reply: &AppendReplyRead, step: &mut Step<'_, '_>) {
        let &AppendReplyRead { from, term, match_index, round } = reply;
        let leadership = &mut self.begin(term, step).leadership;
        let place = step.cluster.place(from).filter(|_| term == leadership.term);
        let Some(at) = place.filter(|at| *at < leadership.followers.len()) else { return };
        leadership.matched.raise(at, match_index);

        let follower = &mut leadership.followers[at];
        follower.answered_round = follower.answered_round.max(round);
        if round > follower.read_round {
            step.breaks(
                UNTRUE_ROUND,
                format_args!(
                    "reads an answer to round {round} from {from}, which has not got it in term {term}"
                ),
            );
        }
    }

    #[inline]
    pub(super) fn sends_append(&mut self, sent: &AppendSent, step: &mut Step<'_, '_>) {
        let leadership = &mut self.servers[step.at].leadership;
        if sent.term == leadership.term {
            leadership.match_floors.sends(sent, step);
        }

        let (&AppendSent { term, to, prev_index, prev_term, commit_count }, model) = (sent, step.server());
        let matched =
            || self.servers[step.at].leadership.matched.of(step.cluster.place(NodeId(to as u16))?);
        let claim = if (model.role, model.hard.term) != (RoleKind::Leader, term) {
            "a term that it does not lead"
        } else if step.term_at(prev_index) != Some(prev_term) {
            "a previous entry that it does not have"
        } else if commit_count >> 16 > step.commit() {
            "a commit index above its own"
        } else if commit_count & 0xffff == 0 && matched().is_some_and(|matched| prev_index > matched) {
            // The previous entry of a heartbeat is the match index.
            "a match index that this follower has not acknowledged"
        } else {
            return;
        };
        step.breaks(
            UNTRUE_REQUEST,
            format_args!("sends n{to} a request after entry {prev_index} with {claim}"),
        );
    }

    pub(super) fn leader_commits(&self, moved: &CommitAdvanced, step: &mut Step<'_, '_>) {
        let (leadership, index) = (&self.servers[step.at].leadership, moved.index);
        if index < leadership.first_index {
            step.breaks(COMMIT, format_args!("commits up to entry {index}, which is of an earlier term"));
        } else {
            leadership.matched.commits(step.cluster, step.at, index, step.report);
        }
    }

    pub(super) fn confirms_read(&mut self, read: &ReadConfirmed, step: &mut Step<'_, '_>) {
        // This is a rule of its own, so that a Raft that reads at followers keeps the others for its leaders.
        if step.server().role != RoleKind::Leader {
            return step.breaks(READ_BY_FOLLOWER, "accepts a read, but does not lead");
        }

        let leadership = &mut self.servers[step.at].leadership;
        let least = read.commit.max(leadership.first_index);
        if read.index < least {
            step.breaks(
                READ_INDEX,
                format_args!("takes the read index {}; it must be at least {least}", read.index),
            );
        }
        let (mut since_ns, mut since) = (read.arrived_ns, "since the read arrived");
        if let (true, Some(drift)) =
            (std::mem::take(&mut leadership.uses_lease), self.config.lease_drift_percent)
        {
            let (drift, timeout_ns) =
                (u64::from(drift.min(99)), self.config.election_timeout_min_ms * 1_000_000);
            (since_ns, since) = (
                since_ns.saturating_sub(timeout_ns * (100 - drift) / (100 + drift)),
                "within the length of a lease",
            );
            if leadership.earlier_lease_ns >= Some(since_ns) {
                return;
            }
        }
        let others = leadership.following_since(since_ns, step);
        if !step.is_quorum_with(others) {
            step.breaks(
                UNCONFIRMED,
                format_args!(
                    "accepts a read, but {since} only {} other servers have confirmed that it leads",
                    others.len()
                ),
            );
        }
    }

    /// The last entry of a leader's log is a new configuration (thesis, §4.1 to §4.3).
    pub(super) fn has_configured(&mut self, step: &mut Step<'_, '_>) {
        step.judged.add(Topic::Members, 1);
        let (leadership, model, tree) =
            (&mut self.servers[step.at].leadership, step.server(), &step.cluster.tree);
        let (new, old) = (tree.configuration(model.log()), tree.configuration(tree.parent(model.log())));
        leadership.match_floors = MatchIndexFloors::default();
        let me = super::member(model.node());
        let is_confirmed = |at_ns: &u64| old.is_quorum(leadership.following_since(*at_ns, step).or(me));
        let mut times_ns = leadership.rounds.iter().map(|sent| sent.at_ns).chain([step.now_ns()]);
        leadership.earlier_lease_ns = leadership.earlier_lease_ns.max(times_ns.rfind(is_confirmed));

        let change = Change {
            leader: model.node(),
            term: model.hard.term,
            index: model.last_index(),
            old: *old,
            new: *new,
            is_previous_pending: model.log_to(step.commit()).is_none_or(|log| tree.configuration(log) != old),
            lacks_own_commit: step.commit() < leadership.first_index,
        };
        let have_entries = leadership.matched.holders(step.cluster, 1);
        if let Some(fault) = change.fault().or_else(|| departure_from_design(old, new, have_entries)) {
            change.report(fault, step.report);
        }
    }

    pub(super) fn asks_successor(&self, step: &mut Step<'_, '_>) {
        let last = step.server().last_index();
        if self.servers[step.at].leadership.matched.holders(step.cluster, last).is_empty() {
            step.breaks(SUCCESSOR, format_args!("hands over, but no follower has acknowledged entry {last}"));
        }
    }
}

/// The included Raft makes every change through joint consensus, and a new voter is a learner first.
fn departure_from_design(
    old: &Configuration,
    new: &Configuration,
    have_entries: Members,
) -> Option<&'static str> {
    let skips_step =
        if old.is_joint() { *new != Configuration::of(old.next) } else { new.voters != old.voters };

    if skips_step {
        Some("skips a step of joint consensus")
    } else if !new.next.without(old.voters).without(have_entries).is_empty() {
        Some("has sent no entry to a new voter")
    } else {
        None
    }
}
