//! Finds the server that is stuck in a stall, by following an entry on its way.
//!
//! | the first of these that has lasted through the second half of the stall | is the fault of |
//! |---|---|
//! | an entry is in a log and not durable | that server's log writer |
//! | an entry is committed and not applied | that server's applier |
//! | a follower is behind, and is sent nothing, or nothing that it lacks | the leader |
//! | it gets the leader's messages, and does not answer them | the follower |
//! | it gets entries or a commit index that fit its log, and does not take them | the follower |
//! | it takes all that it gets, and refuses nothing | the leader |
//! | it is behind although both send | either |
//! | no server leads, and those with the newest log ask for no votes | these servers |
//! | none of these | the server that had to answer or commit |
//!
//! Not here: the code of that server (`hang` in crate `sim-runner`).

use oracles::internal::Replica;
use raft_async::types::{RoleKind, ServerId};
use raft_async::wire::{self, AppendOutcome, Message};
use sim_io::story::Seen;
use sim_runtime::NodeId;
use sim_runtime::words::{listed, millis};

use super::describer::Describer;
use super::stalled::{Finding, Stalled};

/// The names that the Raft gives its tasks.
const LOG_WRITER: &str = "log writer";
const APPLIER: &str = "applier";
const ROLE: &str = "role";

impl Describer {
    /// Must see every record.
    pub(super) fn note_traffic(&mut self, seen: &Seen<'_>) {
        let node = seen.record.node;
        let peer = seen.peer;
        let is_meant =
            |stall: &&mut Stalled| seen.record.time_ns >= stall.lasting_ns && !seen.messages.is_empty();
        let Some(stall) = self.stalled.as_mut().filter(is_meant) else { return };
        let Some(server) = self.cluster.place(node).map(|place| self.cluster.server(place)) else { return };

        let traffic =
            stall.traffic.entry(if seen.arrives { (peer, node) } else { (node, peer) }).or_default();
        traffic.is_used = true;
        traffic.has_arrivals |= seen.arrives;
        for message in seen.messages.iter().filter_map(|(frame, _)| wire::decode(frame).ok()) {
            match message {
                Message::Append(append) => {
                    let previous = server.log_to(append.prev.index.0).map(|log| self.cluster.tree.term(log));
                    if seen.arrives && previous == Some(append.prev.term.0) {
                        let last = append.prev.index.0 + append.entries.len() as u64;
                        traffic.fitting = traffic.fitting.max(last);
                        traffic.commit = traffic.commit.max(append.commit.0.min(last));
                    }
                    traffic.has_entries |= !append.entries.is_empty();
                }
                Message::AppendReply(reply) => match reply.outcome {
                    AppendOutcome::Matched(index) => traffic.matched = traffic.matched.max(Some(index.0)),
                    AppendOutcome::Conflict { .. } => traffic.has_refusals = true,
                },
                Message::Snapshot(_) => traffic.has_snapshot = true,
                Message::SnapshotReply(_) => traffic.has_snapshot_replies = true,
                Message::VoteRequest(_) => traffic.has_vote_requests = true,
                _ => {}
            }
        }
    }

    /// For the state of the cluster after the current record.
    pub(super) fn find_stuck(&self, stall: &Stalled) -> Option<Finding> {
        let servers = stall.servers.iter().map(|node| self.replica(node.0.into()));
        let servers = Vec::from_iter(servers.filter(|server| server.up));
        if let Some(found) = servers.iter().find_map(|server| self.lag_within(server, stall)) {
            return Some(found);
        }

        let leaders = servers.iter().filter(|server| server.role == RoleKind::Leader);
        let leader = leaders.max_by_key(|leader| leader.hard.term);
        let lags = servers.iter().filter_map(|follower| self.lag_behind(leader?, follower, stall));
        if let Some(found) = lags.min_by_key(|found| found.nodes.len()) {
            return Some(found);
        }

        let Some(node) = stall.driver.or(leader.map(|leader| leader.node())) else {
            return self.without_leader(&servers, stall);
        };
        let alone = || Finding::new(&[node], format!("The work has stopped on {node}."), []);
        self.own_work(self.replica(node.0.into()), stall).or_else(|| stall.driver.map(|_| alone()))
    }

    /// Nobody can refuse a vote to the servers with the newest log, so they should have won.
    fn without_leader(&self, servers: &[&Replica], stall: &Stalled) -> Option<Finding> {
        if self.leaders.iter().any(|it| Some(it.at) < self.failed_at && !self.is_old(Some(it.at), stall)) {
            return None;
        }

        let tree = &self.cluster.tree;
        let votes = |server: &&Replica| {
            tree.configuration(server.log()).all_voters().contains(ServerId(server.node().0))
        };
        let log_end = |server: &Replica| (tree.term(server.log()), server.last_index());
        let voters = Vec::from_iter(servers.iter().copied().filter(votes));
        let newest = voters.iter().copied().map(log_end).max()?;
        let eligible = Vec::from_iter(voters.iter().filter(|it| log_end(it) == newest).map(|it| it.node()));

        let no_leader = format!("No leader has been elected since {} ms", millis(stall.lasting_ns));
        let campaigns =
            |node: &NodeId| stall.servers.iter().any(|to| stall.traffic(*node, *to).has_vote_requests);
        if eligible.iter().any(campaigns) {
            let nodes = Vec::from_iter(servers.iter().map(|server| server.node()));
            return Some(Finding::new(&nodes, format!("{no_leader}."), []));
        }

        let names = listed(eligible.iter().map(ToString::to_string), eligible.len());
        let sentence = format!("{no_leader}. No server with the newest log ({names}) has asked for votes.");
        let found = Finding::new(&eligible, sentence, []);
        Some(Finding { cause: found.cause.in_task(ROLE), ..found })
    }

    /// An entry that a server has to commit, or a request that it has to answer.
    fn own_work(&self, server: &Replica, stall: &Stalled) -> Option<Finding> {
        let node = server.node();
        let uncommitted = self.appended_at(server, server.commit + 1);
        if server.role == RoleKind::Leader && self.is_old(uncommitted, stall) {
            let sentence = format!("{node} leads, and does not commit entry {}.", server.commit + 1);
            return Some(Finding::new(&[node], sentence, [uncommitted]));
        }

        let mut requests = self.open_requests(node.0.into()).into_iter();
        let (at, call) = requests.rfind(|(at, _)| stall.concerns_clients && self.is_old(Some(*at), stall))?;
        let request = self.operation(call);
        let sentence =
            format!("{node} has read {request} at {} ms (#{at}), and does not answer.", self.time(at));
        Some(Finding::new(&[node], sentence, [Some(at)]))
    }

    /// Work that a server needs no other for.
    fn lag_within(&self, server: &Replica, stall: &Stalled) -> Option<Finding> {
        let node = server.node();
        let history = self.nodes.get(&node.0.into())?;
        // Entries that a snapshot has covered before they were written have no sync of their own.
        let unwritten = history.durable().max(server.durable_index()) + 1;
        let unapplied = server.applied + 1;

        let lag = |at: Option<u64>, task, deed: String, omission: &str| {
            let at = at.filter(|_| self.is_old(at, stall))?;
            let sentence =
                format!("{node} has {deed} at {} ms (#{at}), and does not {omission}.", self.time(at));
            let chunk = history.life.chunk.map(|receipt| receipt.received).filter(|chunk| *chunk > at);
            let found = Finding::new(&[node], sentence, [chunk, Some(at)]);
            Some(Finding { cause: found.cause.in_task(task), ..found })
        };
        let appended = self.appended_at(server, unwritten);
        lag(appended, LOG_WRITER, format!("appended entry {unwritten}"), "make it durable").or_else(|| {
            lag(history.commit_of(unapplied), APPLIER, format!("committed entry {unapplied}"), "apply it")
        })
    }

    fn lag_behind(&self, leader: &Replica, follower: &Replica, stall: &Stalled) -> Option<Finding> {
        let from = leader.node();
        let to = follower.node();
        let is_member = self.cluster.tree.configuration(leader.log()).members().contains(ServerId(to.0));
        let is_missing = |index: &u64| follower.log_to(*index) != leader.log_to(*index);
        let missing = (follower.applied + 1..=leader.last_index()).find(is_missing);
        // A leader that has restarted has no record of the entries that it has found on its disk.
        let missing = missing
            .filter(|index| self.appended_at(leader, *index).is_none_or(|at| self.is_old(Some(at), stall)));
        let uncommitted =
            self.nodes.get(&from.0.into())?.commit_of(follower.commit.max(follower.applied) + 1);
        if from == to || !is_member || missing.is_none() && !self.is_old(uncommitted, stall) {
            return None;
        }

        let sent = stall.traffic(from, to);
        let answered = stall.traffic(to, from);
        let has_answers =
            answered.matched.is_some() || answered.has_refusals || answered.has_snapshot_replies;
        let (nodes, why): (&[NodeId], _) = if !sent.is_used {
            (&[from], format!("{from} has sent it nothing"))
        } else if !sent.has_arrivals {
            (&[from, to], format!("no message of {from} has reached it"))
        } else if !has_answers {
            (&[to], format!("{to} has answered none of its messages"))
        } else if sent.has_snapshot && !answered.has_snapshot_replies {
            (&[to], format!("{to} has answered no part of its snapshot"))
        } else if sent.fitting > answered.matched.unwrap_or(0) {
            (
                &[to],
                format!("{to} has not acknowledged the entries up to {}, which fit its log", sent.fitting),
            )
        } else if sent.commit > follower.commit.max(follower.applied) {
            (&[to], format!("{to} has not taken the commit index {}", sent.commit))
        } else if missing.is_some() && !sent.has_entries && !sent.has_snapshot {
            (&[from], format!("{from} has sent it neither entries nor a snapshot"))
        } else if !sent.has_snapshot && !answered.has_refusals {
            (&[from], format!("{from} has sent it only what it has"))
        } else {
            (&[from, to], "they have exchanged messages without progress".to_owned())
        };

        let lacks = missing.map_or("the commit index".to_owned(), |index| format!("entry {index}"));
        let since = millis(stall.lasting_ns);
        let sentence = format!("{to} lacks {lacks} of the leader {from}. Since {since} ms, {why}.");

        let life = &self.nodes.get(&to.0.into())?.life;
        let latest = life.append.iter().chain(&life.chunk).map(|receipt| receipt.received).max();
        let waiting = missing.map_or(uncommitted, |index| self.appended_at(leader, index));
        Some(Finding::new(nodes, sentence, [latest, waiting]))
    }

    /// The record at which a server has appended an entry of its log.
    fn appended_at(&self, server: &Replica, index: u64) -> Option<u64> {
        let history = self.nodes.get(&server.node().0.into())?;
        history.stored(index).appended.filter(|_| index <= server.last_index())
    }

    fn is_old(&self, record: Option<u64>, stall: &Stalled) -> bool {
        record.is_some_and(|at| self.times_ns[at as usize] < stall.lasting_ns)
    }
}
