//! A scripted cluster: sends the judge the records of servers, clients and disks.
//!
//! It keeps log, term and vote of each server, to emit the same records and digests as a real one.
//!
//! Not here: contents of disks (`fake_disks.rs`), expected violations (`scenes.rs`).

use std::collections::{BTreeMap, BTreeSet};

use crate::clients::Recorder;
use crate::config::JudgeConfig;
use crate::fidelity::Sweeps;
use crate::judge::Judge;
use crate::records::{
    Acknowledged, Applied, Executed, Healed, Invoked, Quiesced, Restored, Saved, Settled, Unknown,
};
use raft_async::disk::hard_state;
use raft_async::entries::{Entries, Entry};
use raft_async::trace::{
    AppendReplySent, AppendSent, Became, CommandAcknowledged, CommitAdvanced, EntryAppended, EntryWritten,
    HardStateWritten, LogCompacted, LogSummary, LogTruncated, ReadServed, Recovered, SnapshotInstalled,
    SnapshotStored, VoteCounted, VoteReplySent, VoteRequestSent,
};
use raft_async::types::{Command, Index, Key, Op, RoleKind, Sequence, SessionId, Term};
use sim_runtime::NodeId;
use sim_runtime::trace::{Down, NodeDown, NodeUp, Payload, Record};
use sim_runtime::verdict::Findings;
use sim_world::records::{DirSynced, FileResized, FsyncDone, NameChanged};

use crate::tests::fake_disks::{FakeDisks, image};

/// The client of every scene.
pub const CLIENT: u16 = 9;
/// The file of term and vote.
const HARD: u64 = 1;
/// The file of the log; a scene may open others.
const LOG: u64 = 2;
/// The file of the snapshot.
const SNAPSHOT: u64 = 3;
const ENTRY_BYTES: u64 = 40;

/// An entry as a scene names it: its term, and a number that stands for its command.
pub type Item = (u64, u64);

pub fn entry((term, number): Item) -> Entry {
    let op = Op::Append { key: Key(1), item: number };
    let (session, sequence) = (SessionId(1), Sequence(number));
    let command = match number {
        0 => Command::Noop,
        _ => Command::Client { session, sequence, ack_below: Sequence(0), op },
    };
    Entry { term: Term(term), command }
}

#[derive(Default)]
struct Server {
    incarnation: u32,
    log: Vec<Item>,
    term: u64,
    vote: u64,
    saves: u64,
    applied: u64,
}

impl Server {
    fn entries(&self) -> Entries {
        self.log.iter().copied().map(entry).collect()
    }
}

/// A scripted cluster with its judge.
pub struct Script {
    judge: Judge,
    found: Findings,
    disks: FakeDisks,
    servers: BTreeMap<u16, Server>,
    now_ns: u64,
}

impl Script {
    /// A cluster of this many servers, all up, and a judge without these oracles.
    pub fn new(servers: u16, disabled: &[&'static str], clients: Option<Recorder>) -> Self {
        Self::with(servers, |config| {
            config.disabled = disabled.iter().copied().collect();
            config.clients = clients;
        })
    }

    /// As [`Script::new`], with a configuration of the scene's own.
    pub fn with(servers: u16, configure: impl FnOnce(&mut JudgeConfig)) -> Self {
        let mut config = JudgeConfig::new((1..=servers).map(NodeId).collect(), "/raft");
        config.sweeps = Sweeps::ALL;
        configure(&mut config);
        let mut script = Self {
            judge: Judge::new(config),
            found: Findings::default(),
            disks: FakeDisks::default(),
            servers: BTreeMap::new(),
            now_ns: 0,
        };
        for n in 1..=servers {
            script.boot(n);
            script.recover(n);
        }
        script
    }

    /// The same cluster, judged by the rules of `raft-async`, too.
    pub fn repeating_decisions(self) -> Self {
        let config = raft_async::Config::new(raft_async::types::ServerId(1), Default::default());
        Self { judge: self.judge.repeating_decisions(config), ..self }
    }

    /// What was found.
    pub fn found(&self) -> &Findings {
        &self.found
    }

    /// Number of queries for durable data.
    pub fn disk_queries(&self) -> u64 {
        self.disks.queries.get()
    }

    /// Names of the properties that were violated.
    pub fn violated(&self) -> BTreeSet<&str> {
        self.found.failures.iter().map(|failure| failure.property.as_str()).collect()
    }

    /// Emits a record of `node`.
    pub fn emit<P: Payload>(&mut self, node: u16, payload: P) {
        self.now_ns += 1_000_000;
        let (aux, words) = payload.encode();
        let incarnation = self.servers.get(&node).map_or(1, |server| server.incarnation);
        let (node, time_ns) = (NodeId(node), self.now_ns);
        let record = Record { time_ns, node, kind: P::KIND, task: 0, incarnation, aux, words };
        self.judge.step(0, &[record], &self.disks, &mut self.found);
    }

    fn server(&mut self, n: u16) -> &mut Server {
        self.servers.get_mut(&n).expect("the scene booted it")
    }

    /// Time passes.
    pub fn wait_ms(&mut self, ms: u64) {
        self.now_ns += ms * 1_000_000;
    }

    /// The run is over.
    pub fn end(&mut self) {
        self.judge.end(&self.disks, &mut self.found);
    }

    // Restarts.

    pub fn boot(&mut self, n: u16) {
        let server = self.servers.entry(n).or_default();
        server.incarnation += 1;
        server.applied = 0;
        self.emit(n, NodeUp {});
    }

    pub fn down(&mut self, n: u16, how: Down) {
        self.emit(n, NodeDown { how, fault: 1 });
    }

    /// Recovers the known state.
    pub fn recover(&mut self, n: u16) {
        let Server { term, vote, .. } = *self.server(n);
        let log = self.server(n).entries();
        let last = log.last();
        let found = Recovered {
            term,
            vote,
            last_index: last.index.0,
            last_term: last.term.0,
            log_digest: log.digest(),
        };
        self.emit(n, found);
    }

    /// Recovers this log, and the known term and vote.
    pub fn recover_log(&mut self, n: u16, log: &[Item]) {
        self.server(n).log = log.to_vec();
        self.recover(n);
    }

    /// Loses power, restarts, and recovers this log, term and vote.
    pub fn power_cycle(&mut self, n: u16, log: &[Item], term: u64, vote: u64) {
        self.down(n, Down::PowerOff);
        self.boot(n);
        let server = self.server(n);
        (server.log, server.term, server.vote) = (log.to_vec(), term, vote);
        self.recover(n);
    }

    /// Killed and restarted: the page cache survives.
    pub fn restart(&mut self, n: u16) {
        self.down(n, Down::Kill);
        self.boot(n);
        self.recover(n);
    }

    // Disks.

    /// Sets the visible contents of the disk.
    pub fn set_visible(&mut self, n: u16, log: &[Item], term: u64, vote: u64) {
        self.disks.visible.insert(NodeId(n), Ok(image(log, term, vote)));
    }

    /// Sets the contents after a power loss.
    pub fn set_durable(&mut self, n: u16, log: &[Item], term: u64, vote: u64) {
        self.disks.after_power_loss.insert(NodeId(n), Ok(image(log, term, vote)));
    }

    /// Damages the disk.
    pub fn corrupt(&mut self, n: u16) {
        self.disks.visible.insert(NodeId(n), Err(hard_state::BothSlotsBad.into()));
        self.disks.after_power_loss.insert(NodeId(n), Err(hard_state::BothSlotsBad.into()));
    }

    /// A sync of the log is done: entry `index` is durable.
    pub fn sync(&mut self, n: u16, index: u64) {
        self.disks.durable.insert((NodeId(n), LOG, index * ENTRY_BYTES));
        self.emit(n, FsyncDone { file: LOG });
    }

    /// Entry `index` turns out to be durable when the folder is synced.
    pub fn sync_dir(&mut self, n: u16, index: u64) {
        self.disks.durable.insert((NodeId(n), LOG, index * ENTRY_BYTES));
        self.emit(n, DirSynced { dir: 1 });
    }

    /// Removes entries from `from` on from the file.
    pub fn cut_file(&mut self, n: u16, from: u64) {
        self.disks.durable.retain(|(node, file, offset)| {
            (*node, *file) != (NodeId(n), LOG) || *offset < from * ENTRY_BYTES
        });
        self.emit(n, FileResized { file: LOG, len: from * ENTRY_BYTES });
    }

    /// The log file is gone.
    pub fn remove_file(&mut self, n: u16) {
        self.disks.durable.retain(|(node, file, _)| (*node, *file) != (NodeId(n), LOG));
        self.emit(n, NameChanged { path: 1, file: 0 });
    }

    // Term and vote.

    /// Term and vote are written, and not synced.
    pub fn write_vote(&mut self, n: u16, term: u64, vote: u64) -> u64 {
        let server = self.server(n);
        (server.term, server.vote) = (term, vote);
        server.saves += 1;
        let offset = server.saves;
        self.emit(n, HardStateWritten { term, vote, file: HARD, offset, len: 32 });
        offset
    }

    /// Term and vote are saved.
    pub fn vote(&mut self, n: u16, term: u64, vote: u64) {
        let offset = self.write_vote(n, term, vote);
        self.disks.durable.insert((NodeId(n), HARD, offset));
        self.emit(n, FsyncDone { file: HARD });
    }

    /// All of these adopt `term`.
    pub fn adopt(&mut self, servers: impl IntoIterator<Item = u16>, term: u64) {
        servers.into_iter().for_each(|n| self.vote(n, term, 0));
    }

    pub fn request_vote(&mut self, n: u16, to: u64) {
        let term = self.server(n).term;
        self.emit(n, VoteRequestSent { term, to, last_index: 0, last_term: 0 });
    }

    pub fn answer_vote(&mut self, n: u16, to: u64, granted: bool) {
        let term = self.server(n).term;
        self.emit(n, VoteReplySent { term, to, granted: granted.into() });
    }

    pub fn count_vote(&mut self, n: u16, from: u64) {
        let term = self.server(n).term;
        self.emit(n, VoteCounted { term, from });
    }

    pub fn become_role(&mut self, n: u16, role: RoleKind) {
        let server = self.server(n);
        let (term, last) = (server.term, server.entries().last());
        self.emit(n, Became { role, term, last_index: last.index.0, last_term: last.term.0, commit: 0 });
    }

    /// It votes for itself in `term`, durably, and wins.
    pub fn elect(&mut self, n: u16, term: u64) {
        self.vote(n, term, n.into());
        self.become_role(n, RoleKind::Leader);
        self.report_log(n);
    }

    pub fn report_log(&mut self, n: u16) {
        let log = self.server(n).entries();
        let last = log.last();
        let said = LogSummary { last_index: last.index.0, last_term: last.term.0, log_digest: log.digest() };
        self.emit(n, said);
    }

    // The log.

    /// Appends an entry to the log in memory.
    pub fn append_in_memory(&mut self, n: u16, item: Item) {
        self.server(n).log.push(item);
        let index = self.server(n).log.len() as u64;
        self.append_in_memory_at(n, index, item);
    }

    /// Reports an appended entry. The script's own log stays unchanged.
    pub fn append_in_memory_at(&mut self, n: u16, index: u64, item: Item) {
        let digest = entry(item).command.digest();
        self.emit(n, EntryAppended { index, term: item.0, digest });
    }

    /// Writes entry `index` to the file.
    pub fn write(&mut self, n: u16, index: u64) {
        let item = self.server(n).log[index as usize - 1];
        let (place, digest) = ((index * ENTRY_BYTES) << 24 | ENTRY_BYTES, entry(item).command.digest());
        self.emit(n, EntryWritten { index, term: item.0, digest, file: LOG, place });
    }

    /// Appends entries to memory and file, without a sync.
    pub fn append_unsynced(&mut self, n: u16, items: &[Item]) {
        for item in items {
            self.append_in_memory(n, *item);
            let index = self.server(n).log.len() as u64;
            self.write(n, index);
        }
    }

    /// Appends entries, durably.
    pub fn append(&mut self, n: u16, items: &[Item]) {
        for item in items {
            self.append_unsynced(n, &[*item]);
            let index = self.server(n).log.len() as u64;
            self.sync(n, index);
        }
    }

    /// The same on several servers.
    pub fn replicate(&mut self, servers: impl IntoIterator<Item = u16>, items: &[Item]) {
        servers.into_iter().for_each(|n| self.append(n, items));
    }

    /// Removes entries from `from` on from memory.
    pub fn truncate(&mut self, n: u16, from: u64) {
        let server = self.server(n);
        server.log.truncate(from as usize - 1);
        let term = server.term;
        self.emit(n, LogTruncated { from, term });
    }

    // Snapshots.

    /// A snapshot of its log up to `index` is written, and not durable.
    pub fn write_snapshot(&mut self, n: u16, index: u64) {
        let base = self.server(n).entries().base_at(Index(index)).expect("the log is that long");
        let (term, log_digest) = (base.last.term.0, base.log_digest);
        self.emit(n, SnapshotStored { index, term, log_digest, file: SNAPSHOT, len: 100 });
    }

    /// A snapshot of its log up to `index` is durable.
    pub fn store_snapshot(&mut self, n: u16, index: u64) {
        self.write_snapshot(n, index);
        self.disks.durable.insert((NodeId(n), SNAPSHOT, 0));
        self.emit(n, DirSynced { dir: 1 });
    }

    /// It removes the front of its log.
    pub fn compact(&mut self, n: u16, index: u64) {
        self.emit(n, LogCompacted { index });
    }

    /// It installs a snapshot that stands for `log`, and has `last_index` entries afterwards.
    pub fn install(&mut self, n: u16, log: &[Item], last_index: u64) {
        self.server(n).log = log.to_vec();
        let whole = self.server(n).entries();
        let (last, log_digest) = (whole.last(), whole.digest());
        self.emit(n, SnapshotInstalled { index: last.index.0, term: last.term.0, log_digest, last_index });
    }

    /// It encodes its state.
    pub fn save(&mut self, n: u16, digest: u64) {
        self.emit(n, Saved { digest });
    }

    /// It replaces its state by that after entry `index`.
    pub fn restore(&mut self, n: u16, index: u64, digest: u64) {
        self.server(n).applied = index;
        self.emit(n, Restored { index, digest });
    }

    // Commitment and application.

    pub fn commit(&mut self, n: u16, index: u64) {
        let server = self.server(n);
        let term = server.term;
        let entry_term = server.log.get(index as usize - 1).map_or(0, |item| item.0);
        self.emit(n, CommitAdvanced { index, term, entry_term });
    }

    /// It applies the next entry of its log, which takes effect unless it is a no-op.
    pub fn apply(&mut self, n: u16) {
        let server = self.server(n);
        let index = server.applied + 1;
        let item = server.log[index as usize - 1];
        if item.1 != 0 {
            self.emit(n, Executed { session: 1, sequence: item.1, index });
        }
        self.apply_at(n, index, item, 7);
    }

    /// It applies this, with this reply; nothing takes effect.
    pub fn apply_at(&mut self, n: u16, index: u64, item: Item, reply: u32) {
        self.server(n).applied = index;
        let digest = entry(item).command.digest();
        let (session, sequence, reply) = if item.1 == 0 { (0, 0, 0) } else { (1, item.1, reply) };
        self.emit(n, Applied { index, term: item.0, digest, session, sequence, reply });
    }

    pub fn acknowledge(&mut self, n: u16, index: u64) {
        let term = self.server(n).term;
        self.emit(n, CommandAcknowledged { term, index, session: 1, sequence: index });
    }

    // Messages.

    pub fn send_append(&mut self, n: u16, to: u64, term: u64) {
        self.emit(n, AppendSent { term, to, prev_index: 0, prev_term: 0, commit_count: 0 });
    }

    pub fn answer_append(&mut self, n: u16, to: u64, match_index: u64) {
        let term = self.server(n).term;
        self.emit(n, AppendReplySent { term, to, success: 1, match_index });
    }

    pub fn serve_read(&mut self, n: u16, read_index: u64) {
        let Server { term, applied, .. } = *self.server(n);
        self.emit(n, ReadServed { term, read_index, applied });
    }

    // The client and the harness.

    pub fn invoke(&mut self, sequence: u64) {
        self.emit(CLIENT, Invoked { session: 1, sequence, key: 1, write: 1 });
    }

    pub fn reply(&mut self, sequence: u64, version: u64) {
        self.emit(CLIENT, Acknowledged { session: 1, sequence, key: 1, version, write: 1 });
    }

    pub fn invoke_read(&mut self, sequence: u64) {
        self.emit(CLIENT, Invoked { session: 1, sequence, key: 1, write: 0 });
    }

    pub fn reply_read(&mut self, sequence: u64) {
        self.emit(CLIENT, Acknowledged { session: 1, sequence, key: 1, version: 0, write: 0 });
    }

    pub fn give_up(&mut self, sequence: u64) {
        self.emit(CLIENT, Unknown { session: 1, sequence });
    }

    pub fn heal(&mut self, grace_ms: u64) {
        self.emit(0, Healed { grace_ns: grace_ms * 1_000_000 });
    }

    pub fn quiesce(&mut self) {
        self.emit(0, Quiesced {});
    }

    pub fn settle(&mut self) {
        self.emit(0, Settled {});
    }
}

/// The digest of a log.
pub fn digest_of(log: &[Item]) -> u64 {
    let entries: Entries = log.iter().copied().map(entry).collect();
    entries.digest_at(Index(log.len() as u64)).expect("it is that long")
}
