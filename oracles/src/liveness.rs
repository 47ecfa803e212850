//! Liveness: once faults have ended, there is a leader, operations complete, and every server catches up (§5.6: "as
//! long as the system satisfies the timing requirement").
//!
//! ```text
//!   faults │ Healed ── grace ──│── no operation may end unanswered ──│ Quiesced ──│ Settled: judged
//! ```
//!
//! Operations that were pending when the cluster healed count as well: a lost wake-up blocks one operation while the
//! cluster serves all others.
//!
//! Not here: how long recovery may take (the harness sets it in `Healed`).

use raft_async::types::{RoleKind, ServerId};
use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::trace::Down;

use crate::cluster::Cluster;
use crate::config::JudgeConfig;
use crate::operation_names::operation;
use crate::property::{Property, Report};
use crate::records::Invoked;
use crate::replica::Replica;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
struct Call {
    session: u64,
    sequence: u64,
    since_ns: u64,
    record: u64,
}

#[derive(Debug, Default)]
struct Client {
    pending: Vec<Call>,
    served_since_healed: bool,
}

impl Client {
    fn ends(&mut self, session: u64, sequence: u64) -> Option<Call> {
        let is_it = |call: &Call| (call.session, call.sequence) == (session, sequence);
        let place = self.pending.iter().position(is_it)?;
        Some(self.pending.swap_remove(place))
    }
}

#[derive(Copy, Clone, Debug)]
struct Healed {
    at_ns: u64,
    grace_ns: u64,
}

/// Pending operations, and the progress of the cluster.
#[derive(Debug)]
pub(crate) struct Liveness {
    clients: OrderedMap<NodeId, Client>,
    healed: Option<Healed>,
    /// The highest commit index of any server so far.
    commit: u64,
    /// The index that every server must have applied in the end.
    target: u64,
    /// When the latest term lost its leader, if it has none.
    leaderless_since_ns: Option<u64>,
    /// Servers whose process ended by itself.
    exited: Vec<bool>,
    /// When clients began no more operations.
    quiet_since_ns: u64,
    /// Elections since then.
    elected_ns: Vec<u64>,
    /// Their records, where known.
    elections: Vec<u64>,
    halts_allowed: bool,
    leaders_stay: bool,
    cut_off: Option<(NodeId, NodeId)>,
}

impl Liveness {
    /// Before the first record.
    pub fn new(config: &JudgeConfig) -> Self {
        Self {
            clients: OrderedMap::new(),
            healed: None,
            commit: 0,
            target: 0,
            leaderless_since_ns: Some(0),
            exited: vec![false; config.servers.len()],
            quiet_since_ns: 0,
            elected_ns: Vec::new(),
            elections: Vec::new(),
            halts_allowed: config.halts_allowed,
            leaders_stay: config.leaders_stay,
            cut_off: config.cut_off,
        }
    }

    /// A server booted.
    pub fn booted(&mut self, at: usize) {
        self.exited[at] = false;
    }

    /// A server went down.
    pub fn went_down(&mut self, at: usize, how: Down) {
        self.exited[at] = how == Down::Exit;
    }

    /// A role, a term, or the set of running servers changed.
    pub fn leadership_changed(&mut self, cluster: &Cluster, now_ns: u64) {
        let members = cluster.members();
        let is_member = |server: &&Replica| members.contains(ServerId(server.node().0));
        let living = || cluster.servers().iter().filter(|server| server.up).filter(is_member);
        let follows = |server: &Replica, leader: &Replica| {
            server.hard.term <= leader.hard.term || self.are_cut_off(server, leader)
        };
        let mut leaders = living().filter(|server| server.role == RoleKind::Leader);
        let is_led = leaders.any(|leader| living().all(|server| follows(server, leader)));
        self.leaderless_since_ns = if is_led { None } else { self.leaderless_since_ns.or(Some(now_ns)) };
    }

    fn are_cut_off(&self, one: &Replica, other: &Replica) -> bool {
        let nodes = (one.node(), other.node());
        self.cut_off.is_some_and(|(a, b)| nodes == (a, b) || nodes == (b, a))
    }

    /// A leader was elected.
    pub fn elected(&mut self, now_ns: u64) {
        self.elected_ns.push(now_ns);
    }

    /// The same, with the ordinal of its record.
    pub(crate) fn elected_in(&mut self, record: u64, now_ns: u64) {
        self.elected(now_ns);
        self.elections.push(record);
    }

    /// A commit index moved.
    #[inline]
    pub fn commits(&mut self, index: u64) {
        self.commit = self.commit.max(index);
    }

    /// A client began an operation.
    pub fn invoked(&mut self, client: NodeId, since_ns: u64, invoked: &Invoked, record: u64) {
        let Invoked { session, sequence, .. } = *invoked;
        let call = Call { session, sequence, since_ns, record };
        self.clients.entry(client).or_default().pending.push(call);
    }

    /// A client got its reply.
    pub fn acknowledged(&mut self, client: NodeId, session: u64, sequence: u64) {
        let client = self.clients.entry(client).or_default();
        let call = client.ends(session, sequence);
        if let (Some(call), Some(healed)) = (call, self.healed) {
            client.served_since_healed |= call.since_ns >= healed.at_ns;
        }
    }

    /// A client gave up.
    pub fn gave_up(
        &mut self,
        client: NodeId,
        now_ns: u64,
        session: u64,
        sequence: u64,
        report: &mut Report<'_>,
    ) {
        let call = self.clients.entry(client).or_default().ends(session, sequence);
        if let (Some(call), Some(healed)) = (call, self.healed)
            && now_ns > healed.at_ns + healed.grace_ns
        {
            let shape = if call.since_ns < healed.at_ns {
                "an operation from before the healing gets no answer"
            } else {
                "an operation begun after the healing gets no answer"
            };
            report.because([call.record]).violation(Property::Liveness, shape, || {
                let waited = (now_ns - call.since_ns) / 1_000_000;
                let past = (now_ns - healed.at_ns) / 1_000_000;
                format!(
                    "the client gives up {} after {waited} ms, {past} ms after faults ended",
                    operation(session, sequence)
                )
            });
        }
    }

    /// The faults are over.
    pub fn healed(&mut self, now_ns: u64, grace_ns: u64) {
        self.healed = Some(Healed { at_ns: now_ns, grace_ns });
        self.target = self.commit;
    }

    /// Clients begin no more operations.
    pub fn quiesced(&mut self, now_ns: u64) {
        self.target = self.commit;
        self.quiet_since_ns = now_ns;
        self.elected_ns.clear();
        self.elections.clear();
    }

    /// The time to recover is over.
    pub fn settled(&mut self, cluster: &Cluster, now_ns: u64, report: &mut Report<'_>) {
        // The leader may have become a member after its election.
        self.leadership_changed(cluster, now_ns);
        self.has_leader(cluster, now_ns, report);
        self.has_answered(now_ns, report);
        self.has_caught_up(cluster, report);
        if self.leaders_stay {
            self.keeps_its_leader(now_ns, report);
        }
    }

    /// A single election can be due to lost heartbeats. Leaders that keep changing are disturbed.
    fn keeps_its_leader(&self, now_ns: u64, report: &mut Report<'_>) {
        const PARTS: u64 = 4;
        let part_ns = (now_ns - self.quiet_since_ns).div_ceil(PARTS).max(1);
        let parts: OrderedSet<u64> =
            self.elected_ns.iter().map(|at_ns| (at_ns - self.quiet_since_ns) / part_ns).collect();
        if parts.len() as u64 >= PARTS {
            report.because(self.elections.iter().copied()).violation(Property::Liveness, "leaders keep changing", || {
                let (count, time) = (self.elected_ns.len(), (now_ns - self.quiet_since_ns) / 1_000_000);
                format!("{count} leaders were elected in {time} ms without operations, and with at most one link cut at a time")
            });
        }
    }

    /// An election may still be in progress, because slow disks and late timers outlast the faults. It must end in
    /// time, too.
    fn has_leader(&self, cluster: &Cluster, now_ns: u64, report: &mut Report<'_>) {
        let grace_ns = self.healed.map_or(0, |healed| healed.grace_ns);
        if let Some(since_ns) = self.leaderless_since_ns
            && now_ns > since_ns + grace_ns
        {
            report.violation(Property::Liveness, "there is no leader", || {
                let say = |s: &Replica| format!("{} {:?} in term {}", s.node(), s.role, s.hard.term);
                let living = cluster.servers().iter().filter(|server| server.up);
                let roles: Vec<String> = living.map(|s| say(s).to_lowercase()).collect();
                let past = (now_ns - since_ns) / 1_000_000;
                format!("the latest term has had no leader for {past} ms: {}", roles.join(", "))
            });
        }
    }

    fn has_answered(&self, now_ns: u64, report: &mut Report<'_>) {
        for (node, client) in &self.clients {
            if let Some(call) = client.pending.first() {
                report.because([call.record]).violation(
                    Property::Liveness,
                    "an operation is still pending",
                    || {
                        let Call { session, sequence, since_ns, .. } = *call;
                        let waited = (now_ns - since_ns) / 1_000_000;
                        format!("{} has waited for {waited} ms", operation(session, sequence))
                    },
                );
            }
            if self.healed.is_some() && !client.served_since_healed {
                report.violation(Property::Liveness, "a client is not served after the healing", || {
                    format!("no operation that {node} began after faults ended has completed")
                });
            }
        }
    }

    fn has_caught_up(&self, cluster: &Cluster, report: &mut Report<'_>) {
        let (target, members) = (self.target, cluster.members());
        for (server, exited) in cluster.servers().iter().zip(&self.exited) {
            let is_member = members.contains(ServerId(server.node().0));
            let mut leaders = cluster.servers().iter().filter(|other| other.role == RoleKind::Leader);
            let hears_leader = !leaders.any(|leader| self.are_cut_off(server, leader));
            if server.up && is_member && hears_leader && server.applied < target {
                report.violation(Property::Liveness, "a server does not apply what is committed", || {
                    let (node, applied) = (server.node(), server.applied);
                    format!("{node} has applied {applied} entries after settling; {target} are committed")
                });
            }
            if *exited && !self.halts_allowed {
                report.violation(Property::Liveness, "a server refuses to run", || {
                    format!("the process of {} ended by itself and is down after settling", server.node())
                });
            }
        }
    }
}
