//! Model of all servers: their logs, the entries that majorities hold, and the state after a restart.
//!
//! ```text
//!   EntryAppended ──► LogTree ──► Replica of one server
//!   FsyncDone ──► durable entries of the durable term ──► Chosen
//!   Recovered ──► a log that was seen │ else the decoded disk │ else unknown
//! ```
//!
//! The oracles update it record by record, between their checks. Other readers (stories, the explorer) call
//! [`Cluster::observe`].
//!
//! Unsynced writes may or may not survive a power loss. Usually the recovered log is a prefix of what was written;
//! sometimes a removed tail returns. A log that never was in memory is read from the decoded disk.
//!
//! Not here: the state of one server (`replica.rs`), its snapshots (`snapshots.rs`); any judgement.

use raft_async::membership::{Configuration, Members};
use raft_async::trace::{EntryAppended, EntryWritten, Recovered};
use raft_async::types::ServerId;
use sim_runtime::NodeId;
use sim_runtime::trace::{NodeDown, Record};

use crate::chosen::Chosen;
use crate::disk_state::DiskState;
use crate::event::{Event, decode};
use crate::log_tree::{LogTree, Prefix};
use crate::records::{Applied, Restored};
use crate::replica::{HardState, Location, Replica, Slot};

/// Effect of an appended entry on a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Appended {
    /// It follows the last entry.
    AtEnd {
        /// The log that ends with it.
        prefix: Prefix,
        /// Whether no server had that log before.
        new: bool,
    },
    /// The log already holds this entry at this index.
    Again,
    /// It replaced another entry, and the entries after that stayed. These are the logs that end with it and with each
    /// of those.
    Replaced(Vec<Prefix>),
    /// Its index is beyond the end of the log.
    Gap,
}

/// Source of a recovered log.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// Entries whose records were seen.
    Trace,
    /// The decoded disk only.
    Disk,
    /// Neither explains it.
    Unknown,
}

/// A restart, compared with the state before.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Restart {
    /// Where the recovered log comes from.
    pub source: Source,
    /// The durable log before, if the recovered one does not begin with it.
    pub lost_durable: Option<Prefix>,
}

/// All servers, the tree of their logs, and the entries that majorities hold.
#[derive(Debug)]
pub struct Cluster {
    /// All logs.
    pub tree: LogTree,
    /// Entries that majorities hold.
    pub chosen: Chosen,
    pub(crate) servers: Vec<Replica>,
    /// Position in `servers` plus one, by node id.
    places: Vec<u8>,
}

impl Cluster {
    /// A cluster of these servers, before their first boot.
    ///
    /// # Panics
    /// With more than 127 servers.
    pub fn new(servers: &[NodeId]) -> Self {
        let mut cluster = Self {
            tree: LogTree::default(),
            chosen: Chosen::default(),
            servers: Vec::with_capacity(servers.len()),
            places: Vec::new(),
        };
        servers.iter().for_each(|node| cluster.add(*node));
        cluster
    }

    /// Adds a server before its first boot.
    ///
    /// # Panics
    /// If there are 127 servers already.
    pub fn add(&mut self, node: NodeId) {
        assert!(self.servers.len() < 127, "at most 127 servers are supported");
        self.servers.push(Replica::new(node));
        let founders = self.tree.founders_mut();
        founders.voters = founders.voters.or(Members::one(ServerId(node.0)));
        self.places.resize(self.places.len().max(node.index() + 1), 0);
        self.places[node.index()] = self.servers.len() as u8;
    }

    /// Position of a server in lists with one element per server; `None` for other nodes.
    #[inline]
    pub fn place(&self, node: NodeId) -> Option<usize> {
        usize::from(*self.places.get(node.index())?).checked_sub(1)
    }

    /// All servers.
    pub fn servers(&self) -> &[Replica] {
        &self.servers
    }

    /// The server at a position.
    #[inline]
    pub fn server(&self, at: usize) -> &Replica {
        &self.servers[at]
    }

    /// The server at a position, for updates.
    #[inline]
    pub(crate) fn server_mut(&mut self, at: usize) -> &mut Replica {
        &mut self.servers[at]
    }

    /// Applies a record, without judging it. Durability is not followed: it would need the disks.
    pub fn observe(&mut self, record: &Record) {
        let (Some(event), Some(at)) = (Event::of(record.kind), self.place(record.node)) else { return };
        let server = &mut self.servers[at];
        match event {
            Event::NodeUp => server.booted(record.incarnation),
            Event::NodeDown => server.went_down(decode::<NodeDown>(record).how),
            Event::Became => server.became(&decode(record)),
            Event::HardStateWritten => server.hard_state_written(&decode(record)),
            Event::CommitAdvanced => server.committed(&decode(record)),
            Event::Applied => server.applied = decode::<Applied>(record).index,
            Event::Restored => server.applied = decode::<Restored>(record).index,
            Event::LogTruncated => server.truncated(&decode(record)),
            Event::ConfigurationNamed => self.tree.name_configuration(&decode(record)),
            Event::EntryAppended if !server.log_unknown => {
                self.entry_appended(at, &decode(record));
            }
            Event::SnapshotStored => {
                self.snapshot_stored(at, &decode(record));
            }
            Event::SnapshotInstalled => {
                self.snapshot_installed(at, &decode(record));
            }
            Event::Recovered => {
                self.recovered(at, &decode(record), &());
            }
            _ => {}
        }
    }

    /// An entry entered the log in memory.
    pub(crate) fn entry_appended(&mut self, at: usize, entry: &EntryAppended) -> Appended {
        let server = &mut self.servers[at];
        let position = entry.index as usize;
        if position > server.log.len() + 1 || position == 0 {
            server.log_unknown = true;
            return Appended::Gap;
        }
        let parent = if position == 1 { Prefix::EMPTY } else { server.log[position - 2].prefix };
        let (prefix, new) = self.tree.grow(parent, entry.term, entry.digest);
        let slot = Slot { prefix, location: Location::Memory };
        if position > server.log.len() {
            server.log.push(slot);
            return Appended::AtEnd { prefix, new };
        }
        if server.log[position - 1].prefix == prefix {
            return Appended::Again;
        }
        server.durable = server.durable.min(position - 1);
        server.covered = server.covered.min(position - 1);
        server.log[position - 1] = slot;
        let mut logs = vec![prefix];
        for slot in &mut server.log[position..] {
            let last = logs[logs.len() - 1];
            let (term, command) = (self.tree.term(slot.prefix), self.tree.command(slot.prefix));
            slot.prefix = self.tree.grow(last, term, command).0;
            logs.push(slot.prefix);
        }
        Appended::Replaced(logs)
    }

    /// An entry was written to a file.
    pub fn entry_written(&mut self, at: usize, entry: &EntryWritten) {
        self.servers[at].entry_written(&self.tree, entry);
    }

    /// A sync is done: reads from the disk how much is durable now. Returns the durable term and vote if they changed.
    pub(crate) fn synced(&mut self, at: usize, disks: &impl DiskState) -> Option<HardState> {
        let server = &mut self.servers[at];
        let before = server.durable_hard;
        let hard_changed = !server.pending_hard.is_empty() && server.sync_hard_state(disks);
        if hard_changed && server.durable_hard.term != before.term {
            let last = server.durable;
            self.accept_tail(at, last);
        }
        self.sync_snapshot(at, disks);
        if !self.servers[at].power_failed {
            self.sync_log(at, disks);
        }
        hard_changed.then(|| self.servers[at].durable_hard)
    }

    fn sync_log(&mut self, at: usize, disks: &impl DiskState) {
        let server = &mut self.servers[at];
        let node = server.node();
        while let Some(slot) = server.log.get(server.durable)
            && slot.location.is_durable(node, disks)
        {
            server.durable += 1;
            if self.tree.term(slot.prefix) == server.durable_hard.term {
                self.chosen.accept(&self.tree, slot.prefix, ServerId(node.0));
            }
        }
    }

    /// Marks durable entries of the durable term as accepted, from entry number `last` backwards.
    pub(crate) fn accept_tail(&mut self, at: usize, last: usize) {
        let server = &self.servers[at];
        let id = ServerId(server.node().0);
        for slot in server.log[..last].iter().rev() {
            if self.tree.term(slot.prefix) != server.durable_hard.term {
                break;
            }
            self.chosen.accept(&self.tree, slot.prefix, id);
        }
    }

    /// A server recovered its state from its disk.
    pub(crate) fn recovered(&mut self, at: usize, found: &Recovered, disks: &impl DiskState) -> Restart {
        let before = self.durable_log(at);
        let pending = self.servers[at].pending_snapshot.take().map(|(log, _)| log);
        let (log, source) = self.explain(at, found, disks);
        let server = &mut self.servers[at];
        let power_failed = std::mem::take(&mut server.power_failed);
        server.recovering = false;
        server.hard = HardState { term: found.term, vote: found.vote };
        if power_failed {
            // Everything that is readable after a power loss is durable.
            server.pending_hard.clear();
            server.save(server.hard);
        }
        server.log_unknown = log.is_none();
        let Some(log) = log else {
            server.shorten(0);
            return Restart { source, lost_durable: None };
        };
        let continues = |known: Prefix| self.tree.begins_with(log, known);
        let lost_durable = (!continues(before) && !pending.is_some_and(continues)).then_some(before);
        self.adopt(at, log, power_failed);
        self.cover(at);
        self.sync_log(at, disks);
        self.accept_tail(at, self.servers[at].durable);
        Restart { source, lost_durable }
    }

    /// Finds the recovered log among the logs that were seen, else on the disk.
    fn explain(&mut self, at: usize, found: &Recovered, disks: &impl DiskState) -> (Option<Prefix>, Source) {
        let server = &self.servers[at];
        let own = server.log_to(found.last_index).filter(|p| self.tree.digest(*p) == found.log_digest);
        if let Some(log) = own.or_else(|| self.tree.with_digest(found.last_index, found.log_digest)) {
            return (Some(log), Source::Trace);
        }
        let Some(Ok(image)) = disks.visible_image(server.node()) else { return (None, Source::Unknown) };
        if image.entries.digest() != found.log_digest {
            return (None, Source::Unknown);
        }
        let base = image.entries.base();
        let Some(mut log) = self.tree.with_digest(base.last.index.0, base.log_digest) else {
            return (None, Source::Unknown);
        };
        for entry in image.entries.batch(base.last.index.next(), usize::MAX) {
            log = self.tree.grow(log, entry.term.0, entry.command.digest()).0;
        }
        (Some(log), Source::Disk)
    }

    /// Makes `log` the server's log. Known entries keep their places; after a power loss all are durable.
    fn adopt(&mut self, at: usize, log: Prefix, power_failed: bool) {
        self.replace_log(at, log, Location::Found);
        let server = &mut self.servers[at];
        for slot in &mut server.log[server.durable..] {
            if power_failed || slot.location == Location::Memory {
                slot.location = Location::Found;
            }
        }
    }

    /// Makes `log` the server's log. Known entries keep their places, and new ones are at `location`.
    pub(crate) fn replace_log(&mut self, at: usize, log: Prefix, location: Location) {
        let server = &mut self.servers[at];
        let mut new = Vec::new();
        let mut prefix = log;
        while prefix != Prefix::EMPTY && server.log_to(self.tree.index(prefix)) != Some(prefix) {
            new.push(Slot { prefix, location });
            prefix = self.tree.parent(prefix);
        }
        server.shorten(self.tree.index(prefix) as usize);
        server.log.extend(new.into_iter().rev());
    }

    /// The configuration in force at a server.
    pub(crate) fn configuration_of(&self, at: usize) -> &Configuration {
        let server = &self.servers[at];
        server.configuration.as_ref().unwrap_or_else(|| self.tree.configuration(server.log()))
    }

    /// The members of the cluster, by the longest log that a server knows to be committed.
    pub fn members(&self) -> Members {
        let latest = self.servers.iter().max_by_key(|server| server.commit);
        let log = latest.and_then(|server| server.log_to(server.commit)).unwrap_or(Prefix::EMPTY);
        self.tree.configuration(log).members()
    }

    /// The configurations that a server could use: those of its log, from the latest committed one on.
    pub fn configurations(&self) -> Vec<Configuration> {
        let (mut all, mut previous) = (Vec::new(), std::ptr::null());
        for server in &self.servers {
            let committed = server.log_to(server.commit).unwrap_or(Prefix::EMPTY);
            let later = server.log.iter().skip(server.commit as usize).map(|slot| slot.prefix);
            for prefix in std::iter::once(committed).chain(later) {
                let configuration = self.tree.configuration(prefix);
                // Most entries share one. Comparing each by value takes 1 % of a campaign.
                if !std::ptr::eq(configuration, previous) && !all.contains(configuration) {
                    all.push(*configuration);
                }
                previous = configuration;
            }
        }
        all
    }

    /// The log that ends with this entry: this server's, or any other.
    pub fn entry(&self, at: usize, index: u64, term: u64) -> Option<Prefix> {
        let own = self.servers[at].log_to(index).filter(|p| self.tree.term(*p) == term);
        own.or_else(|| self.tree.ending_with(index, term))
    }
}
