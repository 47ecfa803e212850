//! The server: one loop that handles an input, syncs, and then sends. Reads go through the log.
use crate::simulation::Bug;
use crate::storage::{Record, Storage};
use futures::FutureExt;
use oracles::facts::{self, Role};
use oracles::sim_io::net::{UdpSocket, addr_of};
use oracles::sim_io::time::{Instant, sleep_until};
use oracles::sim_io::{self, Node, NodeId};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::{io, net::SocketAddr, time::Duration};

pub const PORT: u16 = 7000;

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub struct Command {
    pub client: u64,
    pub seq: u64,
    pub key: String,
    pub put: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub command: Option<Command>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    Vote { term: u64, from: u16, last: usize, last_term: u64 },
    Voted { term: u64, from: u16, granted: bool },
    Append { term: u64, from: u16, prev: usize, prev_term: u64, commit: usize, entries: Vec<Entry> },
    Appended { term: u64, from: u16, ok: bool, index: usize },
    Request(Command),
    Reply { seq: u64, value: Option<u64> },
    Redirect { seq: u64, leader: Option<u16> },
}

struct Raft {
    bug: Bug,
    id: u16,
    peers: Vec<u16>,
    timeout_ms: u64,
    storage: Storage,
    term: u64,
    vote: Option<u16>,
    /// Entry 0 is a placeholder.
    log: Vec<Entry>,
    role: Role,
    leader: Option<u16>,
    deadline: Instant,
    votes: BTreeSet<u16>,
    next: BTreeMap<u16, usize>,
    matched: BTreeMap<u16, usize>,
    commit: usize,
    applied: usize,
    data: BTreeMap<String, u64>,
    sessions: BTreeMap<u64, (u64, Option<u64>)>,
    waiting: BTreeMap<u64, SocketAddr>,
    outbox: Vec<(SocketAddr, Message)>,
}

#[expect(clippy::disallowed_macros, reason = "one of the bugs")]
pub async fn server(me: Node, bug: Bug) -> io::Result<()> {
    let (storage, records) = Storage::open(bug).await?;
    let mut raft = Raft {
        bug,
        id: me.id.0,
        peers: me.processes().iter().map(|node| node.0).filter(|id| *id != me.id.0).collect(),
        timeout_ms: me.config().timeout_ms,
        storage,
        term: 0,
        vote: None,
        log: vec![Entry { term: 0, command: None }],
        role: Role::Follower,
        leader: None,
        deadline: Instant::now(),
        votes: BTreeSet::new(),
        next: BTreeMap::new(),
        matched: BTreeMap::new(),
        commit: 0,
        applied: 0,
        data: BTreeMap::new(),
        sessions: BTreeMap::new(),
        waiting: BTreeMap::new(),
        outbox: Vec::new(),
    };
    for record in records {
        match record {
            Record::Vote(term, vote) => (raft.term, raft.vote) = (term, vote),
            Record::Entry(index, entry) => {
                raft.log.truncate(index);
                raft.log.push(entry);
            }
        }
    }
    facts::recover(raft.term, raft.vote.map(NodeId), raft.last() as u64, raft.log[raft.last()].term);
    raft.reset_timer();
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    loop {
        let input = if bug == Bug::FuturesSelect {
            futures::select! {
                () = sleep_until(raft.deadline).fuse() => None,
                datagram = socket.recv().fuse() => Some(datagram?),
            }
        } else {
            sim_io::select! {
                () = sleep_until(raft.deadline) => None,
                datagram = socket.recv() => Some(datagram?),
            }
        };
        match input {
            Some((bytes, sender)) => raft.receive(serde_json::from_slice(&bytes)?, sender),
            None if raft.role == Role::Leader => raft.broadcast(),
            None => raft.campaign(),
        }
        raft.storage.flush().await?;
        facts::persist_vote(raft.term, raft.vote.map(NodeId));
        facts::persist_log(raft.last() as u64, raft.log[raft.last()].term);
        facts::commit(raft.commit as u64);
        raft.apply();
        for (to, message) in raft.outbox.drain(..) {
            if let Message::Appended { term, ok: true, index, .. } = message {
                facts::acknowledge(term, index as u64);
            }
            socket.send_to(&serde_json::to_vec(&message)?, to).await?;
        }
    }
}

impl Raft {
    fn last(&self) -> usize {
        self.log.len() - 1
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.peers.len() + 1
    }

    fn send(&mut self, to: u16, message: Message) {
        self.outbox.push((addr_of(NodeId(to), PORT), message));
    }

    fn reset_timer(&mut self) {
        let wait = sim_io::rng().random_range(self.timeout_ms..2 * self.timeout_ms);
        self.deadline = Instant::now() + Duration::from_millis(wait);
    }

    fn take_role(&mut self, role: Role, leader: Option<u16>) {
        facts::role(self.term, role);
        (self.role, self.leader) = (role, leader);
    }

    fn set_vote(&mut self, term: u64, vote: Option<u16>) {
        (self.term, self.vote) = (term, vote);
        facts::term(term);
        if let Some(candidate) = vote {
            facts::vote(term, NodeId(candidate));
        }
        self.storage.add(&Record::Vote(term, vote.filter(|_| self.bug != Bug::ForgetsVote)));
    }

    fn put_entry(&mut self, index: usize, entry: Entry) {
        facts::append(index as u64, entry.term, &entry.command);
        self.storage.add(&Record::Entry(index, entry.clone()));
        self.log.truncate(index);
        self.log.push(entry);
    }

    fn campaign(&mut self) {
        self.set_vote(self.term + 1, Some(self.id));
        self.take_role(Role::Candidate, None);
        self.votes = [self.id].into();
        self.reset_timer();
        let (term, from, last) = (self.term, self.id, self.last());
        for peer in self.peers.clone() {
            self.send(peer, Message::Vote { term, from, last, last_term: self.log[last].term });
        }
    }

    fn lead(&mut self) {
        self.take_role(Role::Leader, Some(self.id));
        self.next = self.peers.iter().map(|peer| (*peer, self.log.len())).collect();
        self.matched = self.peers.iter().map(|peer| (*peer, 0)).collect();
        if self.bug != Bug::Figure8 {
            self.put_entry(self.log.len(), Entry { term: self.term, command: None });
        }
        self.broadcast();
    }

    fn broadcast(&mut self) {
        let mut peers = self.peers.clone();
        if self.bug == Bug::HashOrder {
            #[expect(clippy::disallowed_types, reason = "this is the bug")]
            let next: std::collections::HashMap<u16, usize> = self.next.clone().into_iter().collect();
            peers = next.into_keys().collect();
        }
        for peer in peers {
            self.replicate(peer);
        }
        self.deadline = Instant::now() + Duration::from_millis(self.timeout_ms / 3);
    }

    fn replicate(&mut self, peer: u16) {
        let prev = self.next[&peer] - 1;
        let entries = self.log[prev + 1..].iter().take(8).cloned().collect();
        let (term, from, commit) = (self.term, self.id, self.commit);
        self.send(
            peer,
            Message::Append { term, from, prev, prev_term: self.log[prev].term, commit, entries },
        );
    }

    fn receive(&mut self, message: Message, sender: SocketAddr) {
        use Message::*;
        if let Vote { term, .. } | Voted { term, .. } | Append { term, .. } | Appended { term, .. } = message
            && term > self.term
        {
            self.set_vote(term, None);
            self.take_role(Role::Follower, None);
        }
        match message {
            Vote { term, from, last, last_term } => {
                let is_current = (last_term, last) >= (self.log[self.last()].term, self.last())
                    || self.bug == Bug::LongerLogWins && last >= self.last();
                let granted = term == self.term && is_current && self.vote.is_none_or(|vote| vote == from);
                if granted {
                    self.set_vote(term, Some(from));
                    self.reset_timer();
                }
                self.send(from, Voted { term: self.term, from: self.id, granted });
            }
            Voted { term, from, granted } if granted && term == self.term && self.role == Role::Candidate => {
                self.votes.insert(from);
                if self.is_majority(self.votes.len()) {
                    self.lead();
                }
            }
            Append { term, from, prev, prev_term, commit, entries } => {
                if term == self.term {
                    self.take_role(Role::Follower, Some(from));
                    self.reset_timer();
                }
                let ok = term == self.term && self.log.get(prev).is_some_and(|entry| entry.term == prev_term);
                let index = if ok { prev + entries.len() } else { prev.saturating_sub(1).min(self.last()) };
                if ok {
                    for (at, entry) in (prev + 1..).zip(entries) {
                        if self.log.get(at).is_none_or(|own| own.term != entry.term) {
                            self.put_entry(at, entry);
                        }
                    }
                    self.commit = self.commit.max(commit.min(index));
                }
                self.send(from, Appended { term: self.term, from: self.id, ok, index });
            }
            Appended { term, from, ok, index } if term == self.term && self.role == Role::Leader => {
                let before = self.next[&from];
                if ok {
                    let matched = self.matched[&from].max(index);
                    facts::matched(NodeId(from), matched as u64);
                    self.matched.insert(from, matched);
                    self.next.insert(from, matched + 1);
                    let copies = 1 + self.matched.values().filter(|other| **other >= matched).count();
                    if self.is_majority(copies)
                        && (self.log[matched].term == self.term || self.bug == Bug::Figure8)
                    {
                        self.commit = self.commit.max(matched);
                    }
                } else {
                    let next =
                        (index + 1).clamp(self.matched[&from] + 1, before.max(self.matched[&from] + 1));
                    self.next.insert(from, if self.bug == Bug::Storm { index + 1 } else { next });
                }
                if self.next[&from] <= self.last() && (self.next[&from] != before || self.bug == Bug::Storm) {
                    self.replicate(from);
                }
            }
            Request(Command { seq, key, put: None, .. })
                if self.role == Role::Leader && self.bug == Bug::LocalRead =>
            {
                self.outbox.push((sender, Reply { seq, value: self.data.get(&key).copied() }))
            }
            Request(command) if self.role == Role::Leader => {
                self.waiting.insert(command.client, sender);
                // With a sync for every repeated request, a leader on a slow disk would never catch up.
                let entry = Entry { term: self.term, command: Some(command) };
                if !self.log[self.applied + 1..].contains(&entry) {
                    self.put_entry(self.log.len(), entry);
                    self.broadcast();
                }
            }
            Request(command) => {
                self.outbox.push((sender, Redirect { seq: command.seq, leader: self.leader }))
            }
            _ => {}
        }
    }

    fn apply(&mut self) {
        while self.applied < self.commit {
            self.applied += 1;
            let entry = self.log[self.applied].clone();
            facts::apply(self.applied as u64, &entry.command);
            let Some(Command { client, seq, key, put }) = entry.command else { continue };
            let session = self.sessions.entry(client).or_default();
            if seq > session.0 || self.bug == Bug::NoDedup {
                if let Some(value) = put {
                    facts::execute(client, seq);
                    self.data.insert(key.clone(), value);
                }
                *session = (seq, self.data.get(&key).copied());
            }
            if let Some(to) = self.waiting.remove(&client) {
                self.outbox.push((to, Message::Reply { seq, value: session.1 }));
            }
        }
    }
}
