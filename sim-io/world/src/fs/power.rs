//! Power loss of one disk: decides first which names survive, then what is left of each file that has one.
//!
//! ```text
//!   pending names ──kept?──► folders ──unreachable?──► gone
//!                                  └──► each file with unsynced bytes ──► `crash.rs` ──► bit rot, if any
//! ```
//!
//! Invariants: a fate is a function of (fault, disk, path) and of nothing else; where the condition is disabled, every
//! name is kept; a file that has lost its name is gone, whatever was synced of it.
//! Not here: the fates of bytes (`crash.rs`), the order of names (`names.rs`), syncs (`syncs.rs`).

use sim_ordered::OrderedMap;
use sim_runtime::Handle;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;

use super::config::{DiskConfig, NAME_FATE, ROT};
use super::content::Content;
use super::counters::Counters;
use super::crash::{PowerLoss, SECTOR, SectorCounts};
use super::disk::{Body, Disk, ROOT};
use super::names::{FileId, Link, NameChange, NameFates, name_key};
use super::volumes::DiskId;

/// What became of a file, for the trace.
#[derive(Debug)]
pub(super) struct FileFate {
    pub(super) id: FileId,
    pub(super) counts: SectorCounts,
    pub(super) durable_len: u64,
    pub(super) len: u64,
    pub(super) payload: u64,
}

/// What a power loss did.
#[derive(Debug, Default)]
pub(super) struct Losses {
    pub(super) names_lost: u64,
    pub(super) names_kept: u64,
    pub(super) undone: Vec<NameChange>,
    pub(super) files: Vec<FileFate>,
    /// File, bit.
    pub(super) rotten: Vec<(FileId, u64)>,
}

impl Losses {
    /// Adds the counts and the files of one disk, under their numbers in records.
    pub(super) fn add(&mut self, at: DiskId, other: Self) {
        self.names_lost += other.names_lost;
        self.names_kept += other.names_kept;
        self.files.extend(other.files.into_iter().map(|fate| FileFate { id: at.recorded(fate.id), ..fate }));
        self.rotten.extend(other.rotten.into_iter().map(|(id, bit)| (at.recorded(id), bit)));
    }
}

/// What a sync in flight covers.
#[derive(Copy, Clone, Debug)]
pub(super) struct Covers {
    pub(super) id: FileId,
    pub(super) upto: u64,
}

/// Which sectors have a bit flipped.
#[derive(Copy, Clone, Debug)]
pub(super) struct Rot {
    pub(super) per_million: u32,
    pub(super) spares_latest: bool,
}

impl Disk {
    /// The power fails: decides what survives, and makes both sides agree on it.
    pub(super) fn lose_power(
        &mut self,
        world: &Handle,
        key: u64,
        in_flight: &[Covers],
        config: &DiskConfig,
        counters: &mut Counters,
    ) -> Losses {
        let rot =
            Rot { per_million: config.bit_rot_per_million, spares_latest: config.bit_rot_spares_latest };
        let mut losses = Losses::default();
        let before = self.files().count();
        let journal_end = self.lose_names(world, key, in_flight, &mut losses);
        counters.names_lost += losses.names_lost;
        counters.names_kept += losses.names_kept;
        counters.files_lost += (before - self.files().count()) as u64;
        for id in self.files().collect::<Vec<_>>() {
            let key = mix(key, self.inode(id).key);
            let content = self.content_mut(id);
            if !content.is_settled() {
                let durable_len = content.durable.len();
                let covered = in_flight.iter().filter(|sync| sync.id == id);
                let flushing = covered.map(|sync| content.pending_below(sync.upto)).max().unwrap_or(0);
                let counts = PowerLoss { world, key, flushing, journal_end }.strike(content, counters);
                let payload = content.visible().digest();
                losses.files.push(FileFate { id, counts, durable_len, len: content.len(), payload });
            }
            if rot.per_million > 0 && !self.inode(id).is_original() {
                rot.strike(world, key, self.content_mut(id), |bit| losses.rotten.push((id, bit)));
            }
        }
        counters.sectors_rotten += losses.rotten.len() as u64;
        self.power_losses += 1;
        self.extras.lose_power();
        self.separate_numbers();
        losses
    }

    /// An empty disk takes the place of this one.
    pub(super) fn empty(&mut self) {
        if let Body::Folder(root) = &mut self.inode_mut(ROOT).body {
            (root.visible, root.durable) = Default::default();
        }
        self.inode_mut(ROOT).extras.inherited = None;
        self.extras = Default::default();
        self.free_unreachable();
    }

    /// Returns the position of the first change that the journal has lost, if there is a journal.
    fn lose_names(
        &mut self,
        world: &Handle,
        key: u64,
        in_flight: &[Covers],
        losses: &mut Losses,
    ) -> Option<u64> {
        let (NameFates { kept, lost }, journal_end) = if self.journal.is_active {
            let (fates, end) = self.end_journal(world, key);
            (fates, Some(end))
        } else {
            (self.part_by_name(world, key, in_flight), None)
        };
        (losses.names_kept, losses.names_lost) = (kept.len() as u64, lost.len() as u64);
        losses.undone = lost;
        kept.into_iter().for_each(|change| self.make_durable(change));
        for inode in self.inodes.iter_mut().flatten() {
            inode.dropping = 0;
            inode.cached = Default::default();
            if let Body::Folder(folder) = &mut inode.body {
                folder.visible.clone_from(&folder.durable);
            }
        }
        self.free_unreachable();
        journal_end
    }

    /// Each name has a fate of its own, but for the changes that need each other.
    fn part_by_name(&mut self, world: &Handle, key: u64, in_flight: &[Covers]) -> NameFates {
        let folder_keys: OrderedMap<FileId, u64> =
            self.pending.iter().flat_map(|c| &c.links).map(|l| (l.dir, self.inode(l.dir).key)).collect();
        let is_flushing = |dir, position| in_flight.iter().any(|sync| sync.id == dir && position < sync.upto);
        let survives = |link: &Link, earlier: u64, flushing: bool| {
            let folder = folder_keys[&link.dir];
            let regime = world.sample_fixed(NAME_FATE, mix(key, folder)).range(0, 99);
            let own = world.sample_fixed(NAME_FATE, mix(key, name_key(folder, &link.name))).split(earlier);
            match regime {
                0..25 => true,
                25..50 if !flushing => false,
                _ => own.range(0, 99) < if flushing { 70 } else { 50 },
            }
        };
        self.pending.part(is_flushing, survives)
    }
}

impl Rot {
    /// Flips a bit in some of the sectors.
    fn strike(self, world: &Handle, key: u64, content: &mut Content, mut note: impl FnMut(u64)) {
        let sectors: Vec<u64> = content.visible().sectors().collect();
        for sector in sectors {
            let bytes = sector * SECTOR..((sector + 1) * SECTOR).min(content.len());
            if self.spares_latest && content.is_latest(&bytes) {
                continue;
            }
            let sample = world.sample_fixed(ROT, mix(key, sector));
            if sample.split(0).chance(self.per_million) {
                let bit = sample.split(1).range(bytes.start * 8, bytes.end * 8 - 1);
                content.flip(bit);
                note(bit);
            }
        }
    }
}
