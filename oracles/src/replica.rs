//! Model of one server, built from the trace: role, term, vote, log, commit index, and how much is durable.
//!
//! ```text
//!   EntryAppended, LogTruncated ──► log in memory   [1:t1][2:t1][3:t2][4:t2][5:t2]
//!   EntryWritten, FileResized ────► in the files ───────────────────────┘
//!   FsyncDone + DiskState ────────► durable ─────────────────┘
//!   HardStateWritten, FsyncDone ──► pending (term, vote) ──► durable (term, vote)
//!   NodeDown, Recovered ──────────► state after a restart
//! ```
//!
//! Records of the server say which bytes hold an entry. The disk says which bytes exist and are durable. Files follow
//! memory with a delay: an entry that was removed from memory may still be in a file.
//!
//! The log here is always the whole log. A server that compacts its log has replaced the front by a snapshot, so those
//! entries are as durable as the snapshot (`covered`).
//!
//! Invariants: durable entries are in the files, and entries in the files are in the log. After a restart that records
//! and disk cannot explain, `log_unknown` is set, and oracles ignore the log until the next restart.
//!
//! Not here: the logs of several servers, restarts (`cluster.rs`); any judgement.

use std::fmt;

use raft_async::membership::Configuration;
use raft_async::trace::{Became, CommitAdvanced, EntryWritten, HardStateWritten, LogTruncated};
use raft_async::types::RoleKind;
use sim_runtime::trace::Down;
use sim_runtime::{NodeId, Owner};
use sim_world::records::FileResized;

use crate::dense::FIRST_ROOM;
use crate::disk_state::DiskState;
use crate::log_tree::{LogTree, Prefix};

/// Term and vote; vote 0 is none.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub struct HardState {
    /// Term.
    pub term: u64,
    /// Vote in that term.
    pub vote: u64,
}

impl HardState {
    /// Whether a server that had `earlier` must not have this now: the term is older, or the vote of that term is
    /// missing or different.
    pub(crate) fn falls_short_of(self, earlier: Self) -> bool {
        let vote_lost = self.term == earlier.term && earlier.vote != 0 && self.vote != earlier.vote;
        self.term < earlier.term || vote_lost
    }
}

impl fmt::Display for HardState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.vote {
            0 => write!(f, "term {} without a vote", self.term),
            vote => write!(f, "term {} with a vote for n{vote}", self.term),
        }
    }
}

/// Where an entry, or term and vote, is stored.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Location {
    /// In memory only.
    Memory,
    /// In bytes of a file.
    File { file: u64, offset: u64, len: u64 },
    /// On the disk, found at a restart without a record of the write. A server syncs what it found before it
    /// acknowledges it, so it counts as durable.
    Found,
}

impl Location {
    pub(crate) fn is_durable(self, node: NodeId, disks: &impl DiskState) -> bool {
        match self {
            Self::Memory => false,
            Self::File { file, offset, len } => disks.is_durable(node, file, offset..offset + len),
            Self::Found => true,
        }
    }

    /// Whether it is in `cut_file` and ends after byte `cut_len`.
    fn exceeds(self, cut_file: u64, cut_len: u64) -> bool {
        matches!(self, Self::File { file, offset, len } if file == cut_file && offset + len > cut_len)
    }
}

/// An entry of a log: the log that ends with it, and where it is stored.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Slot {
    pub(crate) prefix: Prefix,
    pub(crate) location: Location,
}

/// One server.
#[derive(Debug)]
pub struct Replica {
    /// The server and its current, or last, incarnation.
    pub owner: Owner,
    /// Whether its process runs.
    pub up: bool,
    /// Its role in this incarnation.
    pub role: RoleKind,
    /// Its latest term and vote, durable or not.
    pub hard: HardState,
    /// Its durable term and vote.
    pub durable_hard: HardState,
    /// Its commit index in this incarnation.
    pub commit: u64,
    /// Its term when `commit` last moved.
    pub commit_term: u64,
    /// The last index that it applied in this incarnation.
    pub applied: u64,
    /// It recovered a log that neither records nor disk explain.
    pub log_unknown: bool,
    pub(crate) log: Vec<Slot>,
    pub(crate) durable: usize,
    /// Index, term and location of the latest entry that this incarnation wrote, even if it has left the log.
    pub(crate) last_written: Option<(u64, u64, Location)>,
    /// The log that its latest durable snapshot stands for.
    pub(crate) snapshot: Prefix,
    /// The number of entries of its log that this snapshot covers.
    pub(crate) covered: usize,
    /// A snapshot that may not be durable yet.
    pub(crate) pending_snapshot: Option<(Prefix, Location)>,
    pub(crate) pending_hard: Vec<(HardState, Location)>,
    /// The configuration that it reports, if that does not follow from its log.
    pub(crate) configuration: Option<Configuration>,
    /// Every vote that was ever durable, by term.
    votes: Vec<HardState>,
    /// The power failed, and it has not recovered yet.
    pub(crate) power_failed: bool,
    /// It booted, and has not recovered yet.
    pub(crate) recovering: bool,
}

impl Replica {
    pub(crate) fn new(node: NodeId) -> Self {
        Self {
            owner: Owner { node, incarnation: 0 },
            up: false,
            role: RoleKind::Follower,
            hard: HardState::default(),
            durable_hard: HardState::default(),
            commit: 0,
            commit_term: 0,
            applied: 0,
            log_unknown: false,
            log: Vec::with_capacity(FIRST_ROOM),
            durable: 0,
            last_written: None,
            snapshot: Prefix::EMPTY,
            covered: 0,
            pending_snapshot: None,
            pending_hard: Vec::new(),
            configuration: None,
            votes: Vec::new(),
            power_failed: false,
            recovering: false,
        }
    }

    /// The server's node.
    pub fn node(&self) -> NodeId {
        self.owner.node
    }

    /// Its log.
    pub fn log(&self) -> Prefix {
        self.log.last().map_or(Prefix::EMPTY, |slot| slot.prefix)
    }

    /// The index of its last entry.
    pub fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    /// The part of its log that is in files.
    pub(crate) fn written_log(&self) -> Prefix {
        let in_memory = self.log[self.durable..].iter().position(|slot| slot.location == Location::Memory);
        let written = in_memory.map_or(self.log.len(), |n| self.durable + n);
        self.log_to(written as u64).expect("that many are in the log")
    }

    /// Its log up to `index`; `None` if it is shorter.
    pub fn log_to(&self, index: u64) -> Option<Prefix> {
        if index == 0 { Some(Prefix::EMPTY) } else { Some(self.log.get(index as usize - 1)?.prefix) }
    }

    /// The index of its last durable entry.
    pub fn durable_index(&self) -> u64 {
        self.durable as u64
    }

    /// The durable part of its log.
    pub(crate) fn durable_log(&self) -> Prefix {
        self.log_to(self.durable_index()).expect("durable never exceeds the log")
    }

    /// Whether its disk ever held this vote.
    pub(crate) fn has_cast(&self, vote: HardState) -> bool {
        self.votes.iter().rev().take_while(|v| v.term >= vote.term).any(|v| *v == vote)
    }

    /// Whether its disk may hold this: it is durable, or being written, or the result of a power loss is not known yet.
    pub(crate) fn may_hold(&self, hard: HardState) -> bool {
        hard == self.durable_hard
            || self.pending_hard.iter().any(|(pending, _)| *pending == hard)
            || self.power_failed && self.recovering
    }

    /// Whether it has booted and reads its disk.
    pub fn recovering(&self) -> bool {
        self.recovering
    }

    /// A new incarnation starts.
    pub(crate) fn booted(&mut self, incarnation: u32) {
        self.owner.incarnation = incarnation;
        self.up = true;
        self.recovering = true;
        self.last_written = None;
        if self.power_failed {
            self.pending_hard.clear();
        }
        self.role = RoleKind::Follower;
        (self.commit, self.commit_term, self.applied) = (0, 0, 0);
    }

    /// The process ended.
    pub(crate) fn went_down(&mut self, how: Down) {
        self.up = false;
        self.role = RoleKind::Follower;
        self.power_failed |= how == Down::PowerOff;
    }

    /// It took a role.
    pub fn became(&mut self, became: &Became) {
        self.role = became.role;
        if became.term != self.hard.term {
            self.hard = HardState { term: became.term, vote: 0 };
        }
    }

    /// Its commit index moved.
    #[inline]
    pub fn committed(&mut self, moved: &CommitAdvanced) {
        (self.commit, self.commit_term) = (moved.index, moved.term);
    }

    /// Term and vote were written to the disk.
    pub fn hard_state_written(&mut self, written: &HardStateWritten) {
        self.hard = HardState { term: written.term, vote: written.vote };
        let place = Location::File { file: written.file, offset: written.offset, len: written.len };
        self.pending_hard.push((self.hard, place));
    }

    /// An entry was written to a file. An entry that left the log meanwhile is ignored.
    pub fn entry_written(&mut self, tree: &LogTree, entry: &EntryWritten) {
        let location =
            Location::File { file: entry.file, offset: entry.place >> 24, len: entry.place & 0xff_ffff };
        self.last_written = Some((entry.index, entry.term, location));
        let position = entry.index as usize;
        let Some(slot) = self.log.get_mut(position.wrapping_sub(1)) else { return };
        let held = (tree.term(slot.prefix), tree.command(slot.prefix));
        if held == (entry.term, entry.digest) {
            slot.location = location;
            self.durable = self.durable.min(position - 1).max(self.covered);
        }
    }

    /// A file was cut. A booting server cuts a torn tail, which its `Recovered` record accounts for.
    pub(crate) fn file_resized(&mut self, resized: &FileResized) {
        if self.recovering {
            return;
        }
        let exceeds = |slot: &Slot| slot.location.exceeds(resized.file, resized.len);
        if let Some(first) = self.log.iter().position(exceeds) {
            self.forget_locations(first);
        }
    }

    /// A file was removed, with the entries in it.
    pub(crate) fn file_removed(&mut self, disks: &impl DiskState) {
        let node = self.node();
        while !self.recovering
            && self.durable > self.covered
            && let Some(last) = self.durable.checked_sub(1)
            && !self.log[last].location.is_durable(node, disks)
        {
            self.forget_locations(last);
        }
    }

    /// A suffix of the log was removed.
    pub fn truncated(&mut self, truncated: &LogTruncated) {
        self.shorten(truncated.from.saturating_sub(1) as usize);
    }

    /// Removes all entries after the first `kept`.
    pub(crate) fn shorten(&mut self, kept: usize) {
        self.log.truncate(kept);
        self.durable = self.durable.min(self.log.len());
        self.covered = self.covered.min(self.log.len());
    }

    /// Marks entries after the first `kept` as in no file, apart from those that the snapshot covers.
    fn forget_locations(&mut self, kept: usize) {
        let kept = kept.max(self.covered);
        self.durable = self.durable.min(kept);
        for slot in &mut self.log[kept..] {
            slot.location = Location::Memory;
        }
    }

    pub(crate) fn save(&mut self, hard: HardState) {
        self.durable_hard = hard;
        if self.votes.last() != Some(&hard) {
            self.votes.push(hard);
        }
    }

    /// Sets the durable term and vote to the last durable write. Returns whether there was a new one.
    pub(crate) fn sync_hard_state(&mut self, disks: &impl DiskState) -> bool {
        let node = self.node();
        let Some(last) = self.pending_hard.iter().rposition(|(_, place)| place.is_durable(node, disks))
        else {
            return false;
        };
        let (hard, _) = self.pending_hard[last];
        self.pending_hard.drain(..=last);
        self.save(hard);
        true
    }
}
