//! raft-rs, as a task of `sim-io`. [`Server::process_ready`] has the steps of its documentation, in their order.
//!
//! A server that is to be no voter is demoted to a learner, so no id is added twice.

mod storage;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use oracles::facts::{self, Role};
use protobuf::Message as _;
use raft::prelude::*;
use raft::{StateRole, Storage as _};
use sim_tokio::net::UdpSocket;
use sim_tokio::runtime::rng::rng_named;
use sim_tokio::time::{Instant, timeout};

use super::{ELECTION_TICKS, HEARTBEAT_TICKS, all_servers, id, node, nodes, report_members, tick};
use crate::Node;
use crate::protocol::{Command, Incoming, Reply, Request, address, decode, encode, for_peer};
use crate::store::Store;
use storage::{Record, Storage};

/// About that of a write.
const ENTRY_BYTES: u64 = 64;

struct Server {
    me: Node,
    raft: RawNode<Storage>,
    socket: UdpSocket,
    store: Store,
    applied: u64,
    /// As of `applied`.
    members: ConfState,
    reads_begun: u64,
    /// By their contexts, which are unique among all servers and incarnations.
    unconfirmed_reads: BTreeMap<Vec<u8>, Command>,
    /// With the index that they wait for.
    confirmed_reads: Vec<(u64, Command)>,
}

pub async fn serve(me: Node) -> Result<()> {
    let (mut next_tick, period) = (Instant::now(), tick(&me));
    let mut server = Server::start(me).await?;
    loop {
        server.process_ready().await?;
        server.draw_election_timeout();
        if Instant::now() >= next_tick {
            next_tick = Instant::now() + period;
            server.raft.tick();
        } else if let Ok(received) = timeout(next_tick - Instant::now(), server.socket.recv()).await {
            server.receive(&received?.0)?;
        }
    }
}

impl Server {
    async fn start(me: Node) -> Result<Self> {
        let storage = Storage::open(ConfState::from((all_servers(&me), []))).await?;
        let (applied, members) = (storage.base(), storage.snapshot.get_metadata().get_conf_state().clone());
        let mut store = Store::default();
        let (HardState { term, vote, .. }, last) = (storage.hard_state(), storage.last_index()?);
        facts::recover(*term, (*vote > 0).then(|| node(*vote)), last, storage.term(last)?);
        if applied > 0 {
            report_snapshot(&storage.snapshot);
            store.restore(&storage.snapshot.data);
        }
        let config = Config {
            id: id(&me),
            election_tick: ELECTION_TICKS as usize,
            heartbeat_tick: HEARTBEAT_TICKS as usize,
            applied,
            max_size_per_msg: me.parameters().entries_per_message * ENTRY_BYTES,
            pre_vote: me.parameters().pre_vote,
            ..Config::default()
        };
        Ok(Self {
            raft: RawNode::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))?,
            socket: UdpSocket::bind(address(id(&me))).await?,
            me,
            store,
            applied,
            members,
            reads_begun: 0,
            unconfirmed_reads: BTreeMap::new(),
            confirmed_reads: Vec::new(),
        })
    }

    /// Replaces the library's draw. Its generator makes a raw system call, which only a node process intercepts.
    fn draw_election_timeout(&mut self) {
        let ticks = u64::from(ELECTION_TICKS);
        let timeout = rng_named("election timeout", self.raft.raft.term).range(ticks, 2 * ticks - 1);
        self.raft.raft.set_randomized_election_timeout(timeout as usize);
    }

    fn receive(&mut self, datagram: &[u8]) -> Result<()> {
        match Incoming::of(datagram) {
            // An error means that the message was dropped.
            Incoming::Peer(message) => drop(self.raft.step(Message::parse_from_bytes(message)?)),
            Incoming::Client(Request::Execute(command)) => self.execute(command),
            Incoming::Client(Request::Voters(voters)) => self.change_voters(&voters),
        }
        Ok(())
    }

    /// A follower forwards both reads and writes.
    fn execute(&mut self, command: Command) {
        if command.write.is_none() {
            self.reads_begun += 1;
            let context = format!("{}.{}.{}", self.me.id, self.me.incarnation, self.reads_begun).into_bytes();
            self.unconfirmed_reads.insert(context.clone(), command);
            self.raft.read_index(context);
        } else if self.raft.propose(Vec::new(), encode(&command)).is_ok() {
            self.store.expect(command);
        } else {
            self.reply(command, Reply::Refused { sequence: command.sequence });
        }
    }

    fn change_voters(&mut self, wanted: &BTreeSet<u64>) {
        let voters = BTreeSet::from_iter(self.members.voters.iter().copied());
        let change = |&node_id, change_type| ConfChangeSingle { node_id, change_type, ..Default::default() };
        let promoted = wanted.difference(&voters).map(|node| change(node, ConfChangeType::AddNode));
        let demoted = voters.difference(wanted).map(|node| change(node, ConfChangeType::AddLearnerNode));
        let is_joint = !self.members.voters_outgoing.is_empty();
        // An empty change leaves a joint configuration.
        let changes = promoted.chain(demoted).filter(|_| !is_joint).collect();
        if self.raft.raft.state == StateRole::Leader && (is_joint || voters != *wanted) {
            let _ = self.raft.propose_conf_change(Vec::new(), ConfChangeV2 { changes, ..Default::default() });
        }
    }

    async fn process_ready(&mut self) -> Result<()> {
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            self.report(&ready);
            let mut snapshots_to = self.send(ready.take_messages())?;
            if !ready.snapshot().is_empty() {
                self.install(ready.snapshot().clone()).await?;
            }
            self.apply(ready.take_committed_entries())?;
            if !ready.entries().is_empty() {
                self.raft.mut_store().write(Record::Entries(ready.entries().clone())).await?;
            }
            if let Some(state) = ready.hs() {
                self.raft.mut_store().write(Record::HardState(state.clone())).await?;
            }
            if ready.must_sync() {
                self.raft.store().sync().await?;
                let (store, last) = (self.raft.store(), self.raft.store().last_index()?);
                let HardState { term, vote, .. } = *store.hard_state();
                facts::persist_vote(term, (vote > 0).then(|| node(vote)));
                facts::persist_log(last, store.term(last)?);
            }
            snapshots_to.extend(self.send(ready.take_persisted_messages())?);
            for read in ready.take_read_states() {
                let command = self.unconfirmed_reads.remove(&read.request_ctx);
                self.confirmed_reads.extend(command.map(|command| (read.index, command)));
            }

            let mut light = self.raft.advance(ready);
            if let Some(commit) = light.commit_index() {
                let state = HardState { commit, ..self.raft.store().hard_state().clone() };
                self.raft.mut_store().write(Record::HardState(state)).await?;
            }
            self.report_commit();
            snapshots_to.extend(self.send(light.take_messages())?);
            self.apply(light.take_committed_entries())?;
            self.raft.advance_apply();

            snapshots_to.into_iter().for_each(|to| self.raft.report_snapshot(to, SnapshotStatus::Finish));
            self.answer_reads();
            self.compact().await?;
        }
        Ok(())
    }

    fn report(&self, ready: &Ready) {
        let raft = &self.raft.raft;
        if ready.hs().is_some() || ready.ss().is_some() {
            facts::term(raft.term);
            if raft.vote > 0 {
                facts::vote(raft.term, node(raft.vote));
            }
            let role = match raft.state {
                StateRole::Leader => Role::Leader,
                StateRole::Candidate => Role::Candidate,
                StateRole::Follower | StateRole::PreCandidate => Role::Follower,
            };
            facts::role(raft.term, role);
        }
        if !ready.snapshot().is_empty() {
            report_snapshot(ready.snapshot());
        }
        ready.entries().iter().for_each(|entry| facts::append(entry.index, entry.term, &entry.data));
        self.report_commit();
    }

    fn report_commit(&self) {
        let raft = &self.raft.raft;
        if raft.state == StateRole::Leader {
            // The library keeps them in a hash map.
            let all: BTreeMap<_, _> = raft.prs().iter().filter(|(id, _)| **id != raft.id).collect();
            all.into_iter().for_each(|(id, progress)| facts::matched(node(*id), progress.matched));
        }
        facts::commit(raft.raft_log.committed);
    }

    /// Returns the receivers of snapshots.
    fn send(&self, messages: Vec<Message>) -> Result<Vec<u64>> {
        for message in &messages {
            if message.msg_type == MessageType::MsgAppendResponse && !message.reject {
                facts::acknowledge(message.term, message.index);
            }
            let _ = self.socket.try_send_to(&for_peer(&message.write_to_bytes()?), address(message.to));
        }
        let snapshots = messages.iter().filter(|message| message.msg_type == MessageType::MsgSnapshot);
        Ok(snapshots.map(|message| message.to).collect())
    }

    async fn install(&mut self, snapshot: Snapshot) -> Result<()> {
        self.store.restore(&snapshot.data);
        self.applied = snapshot.get_metadata().index;
        self.members = snapshot.get_metadata().get_conf_state().clone();
        self.raft.mut_store().write(Record::Installed(snapshot)).await
    }

    fn apply(&mut self, entries: Vec<Entry>) -> Result<()> {
        for entry in entries {
            self.applied = entry.index;
            facts::apply(entry.index, &entry.data);
            if entry.entry_type == EntryType::EntryConfChangeV2 {
                self.members = self.raft.apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data)?)?;
                let ConfState { voters, voters_outgoing, .. } = &self.members;
                facts::members_of_entry(entry.index, &nodes(voters), &nodes(voters_outgoing));
                self.report_commit();
            } else if !entry.data.is_empty() {
                let command = decode(&entry.data);
                if let Some(reply) = self.store.apply(command) {
                    self.reply(command, reply);
                }
            }
        }
        Ok(())
    }

    fn answer_reads(&mut self) {
        let due: Vec<_> = self.confirmed_reads.extract_if(.., |(index, _)| *index <= self.applied).collect();
        for (_, read) in due {
            self.reply(read, self.store.read(read));
        }
    }

    async fn compact(&mut self) -> Result<()> {
        let entries = self.applied - self.raft.store().base();
        if self.me.parameters().snapshot_every.is_none_or(|every| entries < every) {
            return Ok(());
        }
        let mut snapshot = Snapshot { data: self.store.snapshot().into(), ..Default::default() };
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (self.applied, self.raft.store().term(self.applied)?);
        metadata.set_conf_state(self.members.clone());
        self.raft.mut_store().write(Record::Taken(snapshot)).await?;
        Ok(self.raft.store().sync().await?)
    }

    fn reply(&self, to: Command, reply: Reply) {
        let _ = self.socket.try_send_to(&encode(&reply), address(to.client));
    }
}

fn report_snapshot(snapshot: &Snapshot) {
    let (metadata, members) = (snapshot.get_metadata(), snapshot.get_metadata().get_conf_state());
    facts::snapshot(metadata.index, metadata.term);
    report_members(&members.voters, &members.voters_outgoing);
}
