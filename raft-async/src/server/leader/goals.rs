//! What a leader does for operators: changes of the members (§6), and leadership transfer (thesis, §3.10).
//!
//! An operator names the state that it wants, and asks again until it is reached. So a new leader needs no memory of the
//! request.
//!
//! Invariant: the answer `Reached` is a linearizable read. The leader has committed an entry of its term, and a quorum has
//! answered a round that began after the request arrived.
//! Not here: the steps of a change (`rules/members.rs`).

use super::{Follower, Leader};
use crate::entries::Entry;
use crate::membership::{Configuration, Members};
use crate::mutant::Mutant;
use crate::server::node::Role;
use crate::trace::SuccessorAsked;
use crate::types::{Command, Index, ServerId};
use crate::wire::{Goal, GoalState, Message, OperatorRequest, TimeoutNow};
use crate::{moments, rules};
use sim_runtime::probe::{self, WindowGuard};
use sim_runtime::time::Instant;
use std::net::SocketAddr;
use std::time::Duration;

/// After a handover has failed, the leader serves writes for so many election timeouts before it tries that server again.
const TIMEOUTS_BETWEEN_HANDOVERS: u32 = 3;

/// The transfer of the leadership to another server.
pub(super) struct Handover {
    to: ServerId,
    gives_up_at: Instant,
    /// The round that the server must answer first; `None` once it has.
    awaited_round: Option<u64>,
    /// When the server was last asked to campaign.
    asked_at: Option<Instant>,
}

impl Handover {
    /// From the answer of the server until the handover succeeds or is given up.
    pub(super) fn refuses_writes(&self) -> bool {
        self.awaited_round.is_none()
    }
}

/// A round that the new quorum must answer before a joint configuration makes the cluster depend on it.
#[derive(Copy, Clone)]
pub(super) struct RollCall {
    next: Members,
    round: u64,
    ends_at: Instant,
}

/// A goal that has failed, and is not tried again for a while.
#[derive(Copy, Clone)]
pub(super) struct Failed {
    goal: Goal,
    until: Instant,
}

/// A request whose goal is reached, unless this leader has been deposed.
#[derive(Copy, Clone)]
pub(super) struct Unconfirmed {
    /// The round that a quorum must answer.
    round: u64,
    pub(super) request: OperatorRequest,
    pub(super) operator: SocketAddr,
}

/// Open while a joint configuration is in force, so that faults can aim at it.
pub(super) fn joint_window(configuration: &Configuration) -> Option<WindowGuard> {
    configuration.is_joint().then(|| probe::window(moments::JOINT_CONFIGURATION, None))
}

impl Leader<'_> {
    pub(super) fn receive_goal(&mut self, request: &OperatorRequest, operator: SocketAddr) {
        let state = match request.goal {
            Goal::Leader(server) => self.wants_leader(server),
            Goal::Voters(voters) => self.wants_voters(voters, request),
        };
        if state != GoalState::Reached {
            return self.node.answer_operator(request, state, operator);
        }
        // A deposed leader never answers, so the operator tries another server.
        let round = self.next_round();
        self.unconfirmed.push_back(Unconfirmed { round, request: *request, operator });
        self.confirm_rounds();
    }

    fn next_round(&mut self) -> u64 {
        self.leadership.round.set(self.leadership.round.get() + 1);
        self.may_send = true;
        self.leadership.round.get()
    }

    /// This server, and the followers that have answered `round`.
    fn answered(&self, round: u64) -> Members {
        let followers = self.leadership.followers.borrow();
        let answered = followers.iter().filter(|f| f.progress.borrow().round() >= round);
        answered.map(|f| f.id).chain([self.node.me()]).collect()
    }

    fn has_failed(&self, goal: Goal) -> bool {
        self.failed.is_some_and(|failed| failed.goal == goal && Instant::now() < failed.until)
    }

    /// A quorum has answered the round `confirmed`.
    pub(super) fn confirm_goals(&mut self, confirmed: u64) {
        while let Some(&Unconfirmed { round, request, operator }) = self.unconfirmed.front()
            && round <= confirmed
        {
            self.unconfirmed.pop_front();
            let state = if self.still_holds(request.goal) { GoalState::Reached } else { GoalState::UnderWay };
            self.node.answer_operator(&request, state, operator);
        }
    }

    /// Whether a goal holds after its round, during which another change may have begun.
    fn still_holds(&self, goal: Goal) -> bool {
        let (index, current) = self.node.log.entries().configuration();
        let holds = match goal {
            Goal::Leader(_) => self.handover.is_none(),
            Goal::Voters(voters) => current == Configuration::of(voters) && index <= self.node.commit(),
        };
        // Until an entry of this term is committed, a configuration of an earlier leader can still win.
        holds && self.may_take_read_index()
    }

    fn wants_leader(&mut self, to: ServerId) -> GoalState {
        let node = self.node;
        if to == node.me() {
            return GoalState::Reached;
        }
        if !node.configuration().voters.contains(to) {
            return GoalState::Impossible;
        }
        if let Some(handover) = &self.handover {
            return if handover.to == to { GoalState::UnderWay } else { GoalState::Busy };
        }
        if self.has_failed(Goal::Leader(to)) {
            return GoalState::UnderWay;
        }
        // "If leadership transfer does not complete after about an election timeout, the prior leader aborts the transfer
        // and resumes accepting client requests."
        let gives_up_at = Instant::now() + node.config.shortest_election_timeout();
        let awaited_round = Some(self.next_round());
        self.handover = Some(Handover { to, gives_up_at, awaited_round, asked_at: None });
        GoalState::UnderWay
    }

    fn wants_voters(&mut self, voters: Members, request: &OperatorRequest) -> GoalState {
        let node = self.node;
        let (index, current) = node.log.entries().configuration();
        let is_known = |server: ServerId| node.config.servers.contains_key(&server);
        if voters.is_empty() || !voters.iter().all(is_known) {
            return GoalState::Impossible;
        }
        let is_committed = index <= node.commit();
        if current == Configuration::of(voters) && is_committed {
            self.wanted = None;
            if index >= request.reached_from {
                return GoalState::Reached;
            }
            if self.may_take_read_index() {
                self.configure(current);
            }
            return GoalState::UnderWay;
        }
        // Until its new servers have caught up, a change can be taken back.
        let takes_back = voters == current.voters && !current.is_joint();
        if self.wanted == Some(voters) || current.next == voters {
            return GoalState::UnderWay;
        }
        if self.has_failed(Goal::Voters(voters)) {
            return GoalState::Impossible;
        }
        if (self.wanted.is_some() || !is_committed || current.is_joint()) && !takes_back {
            return GoalState::Busy;
        }
        // A higher index can come from the discarded log of a deposed leader.
        if request.configuration != index {
            return GoalState::Outdated;
        }
        (self.wanted, self.roll_call) = (Some(voters), None);
        GoalState::UnderWay
    }

    /// Continues what is under way. Returns the next role of a leader that was removed.
    pub(super) fn pursue_goals(&mut self) -> Option<Role> {
        self.hand_over();
        self.change_members()
    }

    /// "The prior leader fully updates the target server's log to match its own [...]. The prior leader sends a TimeoutNow
    /// request to the target server" (thesis, §3.10).
    fn hand_over(&mut self) {
        let node = self.node;
        let Some(handover) = &mut self.handover else { return };
        let (now, timeout) = (Instant::now(), node.config.shortest_election_timeout());
        if now >= handover.gives_up_at {
            if handover.refuses_writes() {
                let until = now + TIMEOUTS_BETWEEN_HANDOVERS * timeout;
                self.failed = Some(Failed { goal: Goal::Leader(handover.to), until });
            }
            self.handover = None;
            node.world.count("leadership transfers given up", 1);
            return;
        }
        let followers = self.leadership.followers.borrow();
        let target = followers.iter().find(|follower| follower.id == handover.to);
        if let Some(round) = handover.awaited_round {
            if target.is_none_or(|f| f.progress.borrow().round() < round) {
                return;
            }
            (handover.awaited_round, handover.gives_up_at) = (None, now + timeout);
        }
        // The request may get lost.
        let is_due = handover.asked_at.is_none_or(|at| now >= at + node.config.heartbeat());
        let is_current = target.is_some_and(|f| f.progress.borrow().matched() == node.log.last().index);
        if is_due && (is_current || node.planted().has(Mutant::TimeoutNowUnchecked)) {
            handover.asked_at = Some(now);
            self.lease.give_up();
            let request = TimeoutNow { term: self.leadership.term.get(), leader: node.me() };
            node.world.emit(SuccessorAsked { term: request.term.0 });
            node.network.send(handover.to, &Message::TimeoutNow(request));
            probe::point(moments::SUCCESSOR_ASKED);
        }
    }

    fn change_members(&mut self) -> Option<Role> {
        let node = self.node;
        let (index, current) = node.log.entries().configuration();
        let votes = current.voters.contains(node.me());
        if self.wanted.is_none() && !current.is_joint() && votes {
            return None;
        }
        let is_committed = index <= node.commit();
        if !votes
            && !current.is_joint()
            && (is_committed || node.planted().has(Mutant::RemoveLeaderEarlyExit))
        {
            // "the leader steps down (returns to follower state) once it has committed the Cnew log entry" (§6).
            node.world.count("leaders removed", 1);
            return Some(Role::Follower);
        }
        if is_committed && self.wanted.is_some_and(|wanted| current == Configuration::of(wanted)) {
            self.wanted = None;
        }
        if !self.may_take_read_index() {
            return None;
        }
        let caught_up = self.caught_up(index);
        let next = rules::next_configuration(&current, is_committed, self.wanted, caught_up, node.planted())?;
        if !next.is_joint() || self.new_quorum_answers(next.next) {
            self.configure(next);
        }
        None
    }

    /// Whether a majority of the `next` voters has answered just now. The change is given up if they do not within an election
    /// timeout: a joint configuration that cannot be committed stops the cluster, and cannot be taken back.
    fn new_quorum_answers(&mut self, next: Members) -> bool {
        let (node, now) = (self.node, Instant::now());
        let timeout = Duration::from_millis(node.config.election_timeout_max_ms);
        let call = match self.roll_call.take() {
            Some(call) if call.next == next => call,
            _ => RollCall { next, round: self.next_round(), ends_at: now + timeout },
        };
        if now >= call.ends_at {
            self.wanted = None;
            self.failed = Some(Failed { goal: Goal::Voters(next), until: now + timeout });
            node.world.count("changes of voters refused", 1);
            return false;
        }
        let answers = Configuration::of(next).has_quorum(self.answered(call.round), node.planted());
        self.roll_call = (!answers).then_some(call);
        answers
    }

    /// The followers that have the log up to `index`.
    fn caught_up(&self, index: Index) -> Members {
        let followers = self.leadership.followers.borrow();
        followers.iter().filter(|f| f.progress.borrow().matched() >= index).map(|f| f.id).collect()
    }

    /// Appends a configuration, which is in force at once.
    fn configure(&mut self, configuration: Configuration) {
        let node = self.node;
        let command = Command::Configure(configuration);
        let index = node.log.append(Entry { term: self.term(), command });
        self.joint = joint_window(&configuration);
        node.world.count("configurations appended", 1);

        let members = configuration.members().without(Members::one(node.me()));
        let mut followers = self.leadership.followers.borrow_mut();
        followers.retain(|follower| members.contains(follower.id));
        let known: Members = followers.iter().map(|follower| follower.id).collect();
        let new = members.without(known);
        if !new.is_empty() {
            // Replies to earlier rounds may be those of an earlier membership.
            let round = self.leadership.round.get() + 1;
            self.leadership.round.set(round);
            followers.extend(new.iter().map(|id| Follower::new(node, id, index.prev(), round)));
        }
        drop(followers);
        self.may_send = true;
        // The new quorum may have answered a round that the old one has not.
        self.confirm_rounds();
    }
}
