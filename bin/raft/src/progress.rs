//! The work that a leader and its sound followers must advance, also while faults strike other servers.
//!
//! | obligation | of | advances with |
//! |---|---|---|
//! | a follower catches up | a leader and one follower | the follower's log, commit index, syncs and parts of snapshots |
//! | entries are committed | a leader and a quorum | the commit index, or a server that lacks the next entry |
//! | writes are accepted | the same, while they have the leader's log and no other server can answer | nothing |
//! | idle sessions end | the same, while the leader has sessions and no backlog | the time in the log |
//! | a leader steps down | a leader that can hear no quorum, if it is configured to | nothing |
//! | a request is answered | a server that has read it, a patient client, and the quorum of a leader | the servers that lack what the leader's log had then |
//!
//! Each but the last ends with the leader's term. Not here: elections, and the end of a run (`oracles::liveness`).

use std::cell::RefCell;
use std::collections::VecDeque;
use std::time::Duration;

use oracles::internal::{Cluster, Quorums, Replica};
use raft_async::Transport;
use raft_async::membership::Members;
use raft_async::types::{RoleKind, ServerId};
use sim_io::simulation::{Health, Obligation, Run};
use sim_runtime::rng::mix;
use sim_runtime::{Handle, NodeId};

use super::compaction;
use super::model::Model;
use super::parameters::{self, Config, Parameters};
use super::patience::{Attempt, Requests};
use super::session_table::SessionTimes;

/// A refused write is remembered for so many samples, because some clients write rarely.
const SAMPLES: usize = 4;

/// How long sound servers may go without progress: several times the longest wait of the protocol, the links and the disks.
pub(super) fn patience(config: &Config) -> Duration {
    let (raft, network, disk) = (&config.parameters.raft, &config.network, &config.disk);
    let round_trip_ms = (2 * network.latency_max_us).div_ceil(1_000);
    let protocol_ms = 8 * raft.election_timeout_max_ms + 16 * raft.append_retransmit_ms;
    let delays_ms = 10 * round_trip_ms + 2 * round_trip_ms * network.tail_factor.max(network.slow_factor);
    let stalls_ms = if disk.stall_per_million > 0 { 2 * disk.stall_max_ms } else { 0 };
    let disk_ms = stalls_ms + (2 * disk.fsync_max_us * disk.slow_factor_max).div_ceil(1_000);
    let held_ms = if config.long_hold_per_million > 0 { 200 } else { 0 };
    // After its backoff, a stream first delivers all that was sent during the fault.
    let streams_ms = match raft.transport {
        Transport::Udp => 0,
        Transport::Tcp => parameters::longest_silence_ms(config, 4) + 60 * round_trip_ms,
    };
    let applier_ms = raft.apply_delay_us.div_ceil(1_000);
    Duration::from_millis(protocol_ms + delays_ms + disk_ms + held_ms + streams_ms + applier_ms)
}

/// [`obligations`] that suspend the faults when they lag. A lost message is sent again well within a timeout.
pub(super) fn watched_obligations(run: &Run<Parameters>, health: &Health) -> Vec<Obligation> {
    let time = Duration::from_millis(run.config().timeout_ms);
    obligations(run, health).into_iter().map(|owed| owed.suspicious_after(time)).collect()
}

pub(super) fn obligations(run: &Run<Parameters>, health: &Health) -> Vec<Obligation> {
    let (model, histories) = (run.shared::<Model>(), run.shared::<Histories>());
    let (cluster, within, before) = (model.cluster(), patience(run.config()), histories.0.take());
    let mut all = compaction::obligations(run, health, within);
    run.shared::<Requests>().for_each_owed(|attempt| {
        let server = cluster.servers().iter().find(|server| server.node() == attempt.server);
        let leader = server.expect("clients ask only servers");
        let owed = Leadership { model: &model, cluster: &cluster, health, leader, within }.answering(attempt);
        match owed {
            Some(owed) => all.push(owed),
            None => attempt.release(),
        }
    });

    let leads = |server: &&Replica| server.role == RoleKind::Leader && !server.log_unknown;
    for leader in cluster.servers().iter().filter(leads).filter(|leader| health.is_sound(&[leader.node()])) {
        let leadership = Leadership { model: &model, cluster: &cluster, health, leader, within };
        let mut history = History::new(leader, leadership.sound_part());
        // A change of the members that began before the last fault may still need a server that is gone.
        let longest_change = 3 * Duration::from_millis(run.parameters().raft.election_timeout_max_ms);
        let is_steady = health.unchanged_for() > longest_change && leadership.is_alone(&history.part);
        if let Some(known) = before.iter().find(|known| is_steady && known.is_of_same_part(&history)) {
            history = known.clone();
        }
        history.had_quorum |= leadership.is_quorum(&history.part);
        all.extend(leadership.catching_up());
        all.extend(leadership.stepping_down(run));
        if history.had_quorum {
            all.extend(leadership.ending_sessions(run, &history));
            all.extend(leadership.committing(&history.part));
            all.extend(leadership.accepting(run, &mut history));
        }
        if is_steady {
            histories.0.borrow_mut().push(history);
        }
    }
    all
}

/// Of the leaders that no server outside their sound part could answer at the previous call.
#[derive(Default)]
struct Histories(RefCell<Vec<History>>);

#[derive(Clone)]
struct History {
    term: u64,
    /// The leader, and then the others.
    part: Vec<NodeId>,
    /// A part that was a quorum must stay one: a change of the members needs the answers of its new quorum.
    had_quorum: bool,
    /// The length of the leader's log and the number of writes that it had refused, every two timeouts.
    samples: VecDeque<(u64, u64)>,
    next_sample_ns: u64,
}

impl History {
    fn new(leader: &Replica, part: Vec<NodeId>) -> Self {
        Self { term: leader.hard.term, part, had_quorum: false, samples: VecDeque::new(), next_sample_ns: 0 }
    }

    fn is_of_same_part(&self, other: &Self) -> bool {
        self.term == other.term && self.part == other.part
    }
}

struct Leadership<'a> {
    model: &'a Model,
    cluster: &'a Cluster,
    health: &'a Health,
    leader: &'a Replica,
    within: Duration,
}

impl Leadership<'_> {
    /// The leader, and servers that are sound together with it.
    fn sound_part(&self) -> Vec<NodeId> {
        let mut part = vec![self.leader.node()];
        for server in self.others().filter(|server| !server.log_unknown) {
            part.push(server.node());
            if !self.health.is_sound(&part) {
                part.pop();
            }
        }
        part
    }

    fn others(&self) -> impl Iterator<Item = &Replica> {
        self.cluster.servers().iter().filter(|server| server.node() != self.leader.node())
    }

    fn followers(&self) -> impl Iterator<Item = &Replica> {
        let members = self.cluster.tree.configuration(self.leader.log()).members();
        self.others().filter(move |server| members.contains(ServerId(server.node().0)) && !server.log_unknown)
    }

    /// Whether the leader can hear no server outside `part`.
    fn is_alone(&self, part: &[NodeId]) -> bool {
        let mut outside = self.others().map(Replica::node).filter(|node| !part.contains(node));
        outside.all(|node| self.health.are_separated(self.leader.node(), node))
    }

    fn is_quorum(&self, part: &[NodeId]) -> bool {
        let servers: Members = part.iter().map(|node| ServerId(node.0)).collect();
        self.cluster.tree.configuration(self.leader.log()).is_quorum(servers)
    }

    /// Whether the server has the leader's log up to `index`.
    fn holds(&self, server: &Replica, index: u64) -> bool {
        server.log_to(index) == self.leader.log_to(index)
    }

    fn mark_of(&self, server: &Replica) -> u64 {
        let steps = self.model.activity(server.node()).steps;
        [server.last_index(), server.commit, server.applied, steps]
            .into_iter()
            .fold(self.leader.hard.term, mix)
    }

    fn catching_up(&self) -> impl Iterator<Item = Obligation> {
        let is_behind = |server: &&Replica| {
            server.applied < self.leader.commit || !self.holds(server, self.leader.last_index())
        };
        self.followers().filter(is_behind).map(|follower| {
            let nodes = [self.leader.node(), follower.node()];
            Obligation::new("a follower does not catch up", &nodes, self.mark_of(follower), self.within)
        })
    }

    fn committing(&self, part: &[NodeId]) -> Option<Obligation> {
        let Replica { commit, hard, .. } = *self.leader;
        // "Only log entries from the leader's current term are committed by counting replicas" (§5.4.2).
        let is_own = |index: &u64| {
            self.leader.log_to(*index).is_some_and(|log| self.cluster.tree.term(log) == hard.term)
        };
        let next = (commit + 1..=self.leader.last_index()).find(is_own)?;
        let servers = self.followers().filter(|server| part.contains(&server.node())).chain([self.leader]);
        let lacking = servers.filter(|server| server.durable_index() < next || !self.holds(server, next));
        let mark = lacking.map(|server| self.mark_of(server)).fold(mix(hard.term, commit), mix);
        Some(Obligation::new("a leader with a quorum commits nothing", part, mark, self.within))
    }

    /// `None` if the server need not answer. It may have any role: one that does not lead needs nobody to redirect its client.
    fn answering(&self, attempt: &mut Attempt) -> Option<Obligation> {
        let needs_quorum = self.leader.role == RoleKind::Leader && !attempt.is_answered();
        let mut part = if needs_quorum { self.sound_part() } else { vec![attempt.server] };
        let is_connected = self.health.is_sound(&[attempt.server, attempt.client]);
        if !is_connected || self.leader.log_unknown || needs_quorum && !self.is_quorum(&part) {
            return None;
        }

        // The entries of later requests are no progress of this one.
        let needed = attempt.needed(self.leader.last_index());
        let servers = self.followers().filter(|server| part.contains(&server.node())).chain([self.leader]);
        let lacking = servers.filter(|server| server.applied < needed);
        let mark = lacking.map(|server| self.mark_of(server)).fold(attempt.number, mix);

        let complaint = match attempt.is_answered() {
            true => "a reply does not reach its client",
            false => "a server does not answer a request that it has read",
        };
        // Only the link to the server matters, but all nodes of an obligation must reach each other.
        part.push(attempt.client);
        self.health.is_sound(&part).then(|| Obligation::new(complaint, &part, mark, self.within))
    }

    fn stepping_down(&self, run: &Run<Parameters>) -> Option<Obligation> {
        let (leader, limit_ms) = (self.leader.node(), run.parameters().raft.step_down_after_ms?);
        let in_reach =
            self.others().map(Replica::node).filter(|node| !self.health.are_separated(leader, *node));
        let in_reach: Vec<_> = in_reach.chain([leader]).collect();
        // A link can be back for a moment between two calls.
        let changed_ns = Handle::current().now_ns() - self.health.unchanged_for().as_nanos() as u64;
        let within = self.within.max(Duration::from_millis(3 * limit_ms));
        (!self.is_quorum(&in_reach)).then(|| {
            Obligation::new("a leader without a quorum does not step down", &[leader], changed_ns, within)
        })
    }

    fn ending_sessions(&self, run: &Run<Parameters>, history: &History) -> Option<Obligation> {
        let timeout = Duration::from_millis(run.parameters().raft.session_timeout_ms?);
        let time = run.shared::<SessionTimes>().of(self.leader.node())?;
        let &(recent, _) = history.samples.back()?;
        // A leader without followers has no heartbeats, and reads its clock only when a request arrives.
        (self.leader.applied >= recent && self.followers().next().is_some()).then(|| {
            // A clock that crawls makes no progress. The leader tells the time four times in a timeout.
            let mark = mix(history.term, time.0 / (timeout.as_millis() as u64 / 8).max(1));
            Obligation::new("idle sessions do not end", &history.part, mark, self.within.max(timeout))
        })
    }

    fn accepting(&self, run: &Run<Parameters>, history: &mut History) -> Option<Obligation> {
        let (last, refused) =
            (self.leader.last_index(), self.model.activity(self.leader.node()).writes_refused);
        let (oldest, latest) = (history.samples.front().copied(), history.samples.back().copied());
        let now_ns = Handle::current().now_ns();
        if now_ns >= history.next_sample_ns {
            history.next_sample_ns = now_ns + 2 * run.config().timeout_ms * 1_000_000;
            if history.samples.len() == SAMPLES {
                history.samples.pop_front();
            }
            history.samples.push_back((last, refused));
        }
        let ((_, refused_then), (recent, _)) = (oldest?, latest?);
        // A handover to a follower with a backlog can fail again and again.
        let mut followers = self.followers().filter(|server| history.part.contains(&server.node()));
        let is_level = followers.all(|server| self.holds(server, recent));
        (is_level && refused > refused_then).then(|| {
            Obligation::new(
                "a leader with a quorum keeps refusing writes",
                &history.part,
                history.term,
                self.within,
            )
        })
    }
}
