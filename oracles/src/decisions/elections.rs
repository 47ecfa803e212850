//! Terms, votes and pre-votes, and the moment of a candidacy.

use raft_async::membership::Members;
use raft_async::trace::inputs::{MessageRead, Subject};
use raft_async::trace::{Became, HardStateWritten, VoteCounted, VoteReplySent, VoteRequestSent};
use raft_async::types::{RoleKind, ServerId};

use super::{Decisions, Leadership, Reply, Step};

pub(crate) const TERM_UNFOUNDED: &str = "term taken without a reason";
pub(crate) const OWN_VOTE: &str = "term begun without a vote for itself";
pub(crate) const CANDIDACY: &str = "candidacy not permitted";
pub(crate) const UNTRUE_REQUEST: &str = "vote request not true";
pub(crate) const UNFOUNDED_VOTE: &str = "vote or pre-vote not permitted";
pub(crate) const VOTE_NOT_READ: &str = "vote counted but not received";
pub(crate) const TIMER: &str = "election timer reset without a reason";

impl Decisions {
    fn is_recent(&self, time_ns: Option<u64>, step: &Step<'_, '_>) -> bool {
        time_ns
            .is_some_and(|time_ns| step.now_ns() < time_ns + self.config.election_timeout_min_ms * 1_000_000)
    }

    pub(super) fn reads_vote_request(&mut self, request: &MessageRead, step: &mut Step<'_, '_>) {
        let (&MessageRead { from, term, subject, last_index, last_term }, model) = (request, step.server());
        if subject == Subject::SuccessorsRequest && !self.successors.contains(&(term, from)) {
            step.breaks(
                UNTRUE_REQUEST,
                format_args!("reads that a leader has asked {from} to campaign in term {term}; none has"),
            );
        }
        let server = &self.servers[step.at];
        let hears = self.is_recent(server.heard_ns, step);
        let may_hear = model.role == RoleKind::Leader || self.is_recent(server.believes_heard_ns, step);
        let is_current = term >= model.hard.term
            && (last_term, last_index) >= (step.cluster.tree.term(model.log()), model.last_index());
        let is_free = term > model.hard.term || [0, from.0.into()].contains(&model.hard.vote);
        let server = &mut self.servers[step.at];
        let is_protected = subject == Subject::VoteRequest && self.config.protect_leader;
        server.input.is_barred = is_protected && hears;
        if subject == Subject::PreVoteRequest {
            // A newer term is stored first, and a leader's timeout can pass meanwhile.
            server.input.may_grant =
                is_current && (!hears && model.role != RoleKind::Leader || term > model.hard.term);
            server.duties.reply = (is_current && !may_hear).then_some(Reply::PreVote);
            return;
        }
        server.input.may_grant = is_current && is_free && !server.input.is_barred;
        if is_protected && may_hear {
            server.duties.term = 0;
        } else {
            server.duties.reply = Some(if server.input.may_grant { Reply::Success } else { Reply::Refusal });
        }
    }

    pub(super) fn answers_vote(&mut self, reply: &VoteReplySent, step: &mut Step<'_, '_>) {
        let (server, is_granted) = (&mut self.servers[step.at], reply.granted != 0);
        server.has_replied(is_granted, reply.term, step);
        (server.input.has_got_vote, server.duties.reset_timer) = (is_granted, is_granted);
        if is_granted && !server.input.may_grant {
            step.breaks(
                UNFOUNDED_VOTE,
                format_args!("grants n{} a vote that it must refuse or ignore", reply.to),
            );
        }
    }

    pub(super) fn grants_pre_vote(&mut self, step: &mut Step<'_, '_>) {
        let server = &mut self.servers[step.at];
        server.duties.reply = None;
        if !server.input.may_grant {
            step.breaks(UNFOUNDED_VOTE, "grants a pre-vote despite a leader, or for an older term or log");
        }
    }

    #[inline]
    pub(super) fn resets_timer(&mut self, step: &mut Step<'_, '_>) {
        let server = &mut self.servers[step.at];
        server.duties.reset_timer = false;
        if !server.input.is_from_leader && !server.input.has_got_vote {
            step.breaks(
                TIMER,
                "resets its election timer, but has neither heard the leader nor granted a vote",
            );
        }
    }

    pub(super) fn saves(&mut self, new: &HardStateWritten, step: &mut Step<'_, '_>) {
        let (input, model) = (self.servers[step.at].input, step.server());
        if new.term <= model.hard.term {
            return;
        }
        self.servers[step.at].votes = Members::NONE;
        let was_ignored = input.is_barred && !self.is_recent(self.servers[step.at].heard_ns, step);
        if new.vote == u64::from(model.node().0) {
            self.campaigns(new.term, step);
        } else if new.term == model.hard.term + 1 && (new.term != input.term || was_ignored) {
            step.breaks(OWN_VOTE, "begins the next term, as a candidate does, but writes no vote for itself");
        } else if input.is_barred {
            step.report.because([self.servers[step.at].heard_record]);
            step.breaks(
                TERM_UNFOUNDED,
                format_args!(
                    "takes term {} of a candidate, although it has just heard a leader or started",
                    new.term
                ),
            );
        } else if new.term != input.term {
            step.breaks(
                TERM_UNFOUNDED,
                format_args!("takes term {}, but its latest message has term {}", new.term, input.term),
            );
        }
    }

    fn campaigns(&mut self, term: u64, step: &mut Step<'_, '_>) {
        let (server, model, tree) = (&mut self.servers[step.at], step.server(), &step.cluster.tree);
        let (pre_votes, heard_ns) = (std::mem::take(&mut server.pre_votes), server.heard_ns);
        if std::mem::take(&mut server.input.is_timeout_now) && server.input.term + 1 == term {
            server.is_successor = true;
            self.successors.insert((term, model.node()));
            return;
        }
        // A server that is being removed takes part until that is committed (thesis, §4.2.2).
        let mut logs = (step.commit()..=model.last_index()).filter_map(|index| model.log_to(index));
        let reason = if !server.is_successor
            && !logs.any(|log| tree.configuration(log).all_voters().contains(ServerId(model.node().0)))
        {
            "is no voter"
        } else if self.is_recent(heard_ns, step) {
            "has heard a leader within the shortest election timeout"
        } else if self.config.pre_vote && !step.is_quorum_with(pre_votes) {
            "has not received the pre-votes of a quorum since it last heard a leader or campaigned"
        } else {
            return;
        };
        step.breaks(CANDIDACY, format_args!("campaigns, although it {reason}"));
    }

    pub(super) fn counts_vote(&self, vote: &VoteCounted, step: &mut Step<'_, '_>) {
        if !self.servers[step.at].votes.contains(ServerId(vote.from as u16)) {
            step.breaks(
                VOTE_NOT_READ,
                format_args!("counts a vote of n{}, but has read none of this term", vote.from),
            );
        }
    }

    pub(super) fn takes_role(&mut self, became: &Became, step: &mut Step<'_, '_>) {
        let server = &mut self.servers[step.at];
        if step.server().role == RoleKind::Leader {
            server.believes_heard_ns = Some(step.now_ns());
        }
        if became.role == RoleKind::Leader {
            (server.leadership, server.is_successor) = (Leadership::new(became, step.cluster), false);
            if !step.is_quorum_with(server.votes) {
                step.breaks(VOTE_NOT_READ, "leads before it has read the votes of a quorum");
            }
        }
    }
}

pub(super) fn asks(request: &VoteRequestSent, step: &mut Step<'_, '_>) {
    let (&VoteRequestSent { term, last_index, last_term, .. }, model) = (request, step.server());
    if (model.role, model.hard.term, model.last_index(), step.term_at(last_index))
        != (RoleKind::Candidate, term, last_index, Some(last_term))
    {
        let what = format!(
            "is no candidate of term {term} whose log ends with entry {last_index} of term {last_term}, but says so"
        );
        step.breaks(UNTRUE_REQUEST, what);
    }
}
