//! raft-io, as a task of `sim-io`, with its own encoding of messages.

mod log;

use std::collections::BTreeSet;

use anyhow::Result;
use oracles::facts::{self, Role};
use raft_io::{Action, Error, Event, RaftConfig, RaftLog, RaftNode, framing};
use sim_tokio::net::UdpSocket;
use sim_tokio::runtime::rng::rng_named;
use sim_tokio::time::{Instant, timeout};

use super::{ELECTION_TICKS, HEARTBEAT_TICKS, all_servers, id, report_members, tick};
use crate::Node;
use crate::protocol::{Command, Incoming, Reply, Request, address, decode, encode, for_peer};
use crate::store::Store;
use log::Log;

struct Server {
    raft: RaftNode<Log>,
    socket: UdpSocket,
    store: Store,
    /// By the id of the read.
    reads: Vec<Command>,
}

pub async fn serve(me: Node) -> Result<()> {
    let (mut server, mut next_tick) = (Server::start(&me).await?, Instant::now());
    loop {
        let mut next = if Instant::now() >= next_tick {
            next_tick = Instant::now() + tick(&me);
            Some(Event::Tick)
        } else {
            let received = timeout(next_tick - Instant::now(), server.socket.recv()).await;
            received.ok().map(|received| server.event_of(&received?.0)).transpose()?.flatten()
        };
        while let Some(event) = next {
            next = server.step(event).await?;
        }
    }
}

impl Server {
    async fn start(me: &Node) -> Result<Self> {
        let (log, mut store) = (Log::open().await?, Store::reporting());
        if let Some(snapshot) = log.snapshot() {
            store.restore(&snapshot.data);
        }
        let config = RaftConfig::new(id(me), all_servers(me).filter(|peer| *peer != id(me)))
            .with_election_timeout(ELECTION_TICKS, 2 * ELECTION_TICKS)
            .with_heartbeat_interval(HEARTBEAT_TICKS)
            .with_max_batch(me.parameters().entries_per_message as usize)
            .with_snapshot_threshold(me.parameters().snapshot_every.unwrap_or(0) as usize)
            .with_seed(rng_named("election timeouts", 0).below(u64::MAX));
        let (raft, socket) = (RaftNode::with_log(config, log), UdpSocket::bind(address(id(me))).await?);
        Ok(Self { raft, socket, store, reads: Vec::new() })
    }

    fn event_of(&mut self, datagram: &[u8]) -> Result<Option<Event>> {
        Ok(match Incoming::of(datagram) {
            Incoming::Peer(message) => Some(Event::Message(framing::decode(message)?)),
            Incoming::Client(Request::Execute(command)) => self.execution(command),
            Incoming::Client(Request::Voters(voters)) => self.change_towards(&voters),
        })
    }

    fn execution(&mut self, command: Command) -> Option<Event> {
        if !self.raft.is_leader() {
            self.reply(command, Reply::Refused { sequence: command.sequence });
            None
        } else if command.write.is_some() {
            self.store.expect(command);
            Some(Event::Propose(encode(&command)))
        } else {
            self.reads.push(command);
            Some(Event::Read { id: self.reads.len() as u64 - 1 })
        }
    }

    /// Adds or removes one voter.
    fn change_towards(&self, wanted: &BTreeSet<u64>) -> Option<Event> {
        let voters = BTreeSet::from_iter(self.raft.members().iter().copied());
        let added = wanted.difference(&voters).copied().map(Event::AddServer);
        added.chain(voters.difference(wanted).copied().map(Event::RemoveServer)).next()
    }

    /// Returns the snapshot that the library has asked for.
    async fn step(&mut self, event: Event) -> Result<Option<Event>> {
        let actions = match self.raft.step(event) {
            Err(Error::NotLeader { .. } | Error::ConfigInProgress) => Vec::new(),
            result => result?,
        };
        self.raft.log().flush().await?;
        if self.raft.is_leader() {
            facts::role(self.raft.term(), Role::Leader);
        }
        let mut snapshot = None;
        for action in actions {
            match action {
                Action::Send { to, message } => self.send(to, &for_peer(&framing::encode(&message)?)),
                Action::Apply { command, .. } => self.apply(decode(&command)),
                Action::Snapshot { index, .. } => {
                    snapshot = Some(Event::Snapshot { index, data: self.store.snapshot() });
                }
                Action::RestoreSnapshot { data, .. } => self.store.restore(&data),
                Action::MembershipChanged { members } => report_members(&members, &[]),
                Action::ReadReady { id, .. } => {
                    let read = self.reads[id as usize];
                    self.reply(read, self.store.read(read));
                }
                other => unreachable!("version 1.0.0 has no action {other:?}"),
            }
        }
        Ok(snapshot)
    }

    fn apply(&mut self, command: Command) {
        if let Some(reply) = self.store.apply(command) {
            self.reply(command, reply);
        }
    }

    fn reply(&self, to: Command, reply: Reply) {
        self.send(to.client, &encode(&reply));
    }

    /// An error is a lost message.
    fn send(&self, to: u64, datagram: &[u8]) {
        let _ = self.socket.try_send_to(datagram, address(to));
    }
}
