//! A disk with its unsynced changes, as a crash leaves it to another run.
//!
//! ```text
//!   a run's disk ──DiskCopy::of──► as after a kill ──after_power_loss──► as after that ──install──► another run's disk
//! ```
//!
//! So one run gives the disks of all its crash points, and only the recovery has to be run for each.
//!
//! Invariant: taking a copy changes nothing that a program can see.
//! Not here: copies of one side of a disk (`backup.rs`), volumes.

use std::ops::Range;

use sim_runtime::rng::{hash_bytes, mix};
use sim_runtime::{Handle, NodeId};

use super::config::DiskConfig;
use super::content::{Change, Content};
use super::counters::Counters;
use super::details::{all_paths, visible_digest};
use super::disk::{Body, Disk, ROOT};
use super::disks::Disks;
use super::inodes::Caches;
use super::names::{FileId, NameChange};

/// From this size on, a copy shares the bytes of a file with its original.
const SHARED_FROM_BYTES: u64 = 64 << 10;

/// Names a change of a file or of a name, also in the copies of its disk.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChangeId {
    /// With its ordinal in the file.
    Data(FileId, u64),
    /// With its position in the journal.
    Name(u64),
}

impl ChangeId {
    /// The latest change of the file `id`. For a folder, that of any name.
    pub(super) fn latest(disk: &Disk, id: FileId) -> Option<Self> {
        match disk.content(id) {
            Some(content) => Some(Self::Data(id, content.next_ordinal().checked_sub(1)?)),
            None => disk.pending.position(disk.pending.len().checked_sub(1)?).map(Self::Name),
        }
    }
}

/// A change that was not synced, and that a power loss has undone wholly or in part.
#[derive(Clone, Debug)]
pub struct LostChange {
    pub id: ChangeId,
    pub path: String,
    pub kind: LostKind,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LostKind {
    Write(Range<u64>),
    Length(u64),
    Creation,
    Rename,
    Removal,
}

/// See the head of the file.
#[derive(Clone, Debug)]
pub struct DiskCopy {
    disk: Disk,
    /// When it was taken. A run that continues with it must not begin earlier.
    pub time_ns: u64,
}

impl DiskCopy {
    /// The disk of `node`, if its programs were killed now.
    pub fn of(world: &Handle, node: NodeId) -> Self {
        let mut disk = {
            let disks = world.device::<Disks>();
            let mut state = disks.state();
            let disk = state.current_disk(world, node.into());
            for id in Vec::from_iter(disk.files()) {
                share_if_large(disk.content_mut(id));
            }
            disk.clone()
        };
        if let Some(cache) = world.device::<Caches>().of(node) {
            cache.show_stores(&mut |id, offset, bytes| disk.write(id, offset, bytes));
        }

        for id in Vec::from_iter(disk.files()) {
            disk.close(id);
        }
        disk.inodes.iter_mut().flatten().for_each(|inode| inode.held = 0);
        disk.free_orphans();
        Self { disk, time_ns: world.now_ns() }
    }

    /// Makes it the disk of `node`, which has not started yet.
    pub fn install(&self, world: &Handle, node: NodeId) {
        assert!(!world.is_up(node), "{node} already uses its disk");
        *world.device::<Disks>().state().disk(node) = self.disk.clone();
    }

    /// Whether it has data, and whether it has names, that are not durable.
    pub fn unsynced(&self) -> (bool, bool) {
        let has_data = self.disk.files().filter_map(|id| self.disk.content(id)).any(|it| !it.is_settled());
        (has_data, self.disk.pending.len() > 0)
    }

    /// What a power loss leaves of it. `key` and the conditions of `draws` decide that.
    pub fn after_power_loss(&self, draws: &Handle, key: u64, config: &DiskConfig) -> (Self, Vec<LostChange>) {
        let mut after = self.clone();
        let losses = after.disk.lose_power(draws, key, &[], config, &mut Counters::default());
        let lost = self.lost_in(&after.disk, &losses.undone);
        (after, lost)
    }

    fn lost_in(&self, after: &Disk, undone: &[NameChange]) -> Vec<LostChange> {
        let disk = &self.disk;
        let mut paths = all_paths(after);
        paths.extend(all_paths(disk));
        let path_of = |id| paths.get(&id).map_or("a removed file", String::as_str);

        let mut lost = Vec::new();
        for (place, change) in disk.pending.iter().enumerate() {
            if !undone.iter().any(|other| other.links == change.links) {
                continue;
            }
            let link = change.links.last().expect("a change has a name");
            let kind = match link.after {
                _ if change.links.len() > 1 => LostKind::Rename,
                Some(_) => LostKind::Creation,
                None => LostKind::Removal,
            };
            let path = format!("{}/{}", path_of(link.dir).trim_end_matches('/'), link.name.display());
            lost.push(LostChange {
                id: ChangeId::Name(disk.pending.position(place).expect("it is pending")),
                path,
                kind,
            });
        }

        for id in disk.files() {
            let Some((old, new)) = disk.content(id).zip(after.content(id)) else { continue };
            for (ordinal, op) in (old.first_ordinal()..).zip(&old.ops) {
                let digest = |content| visible_digest(content, op.offset, op.len);
                let kind = match op.change {
                    Change::SetLen if old.len() != new.len() => LostKind::Length(op.offset),
                    Change::Write | Change::Dropped if digest(old) != digest(new) => {
                        LostKind::Write(op.touches())
                    }
                    _ => continue,
                };
                lost.push(LostChange { id: ChangeId::Data(id, ordinal), path: path_of(id).to_owned(), kind });
            }
        }
        lost
    }

    /// Of the names, modes and bytes that a program finds on it.
    pub fn digest(&self) -> u64 {
        self.digest_of(ROOT)
    }

    fn digest_of(&self, id: FileId) -> u64 {
        let inode = self.disk.inode(id);
        let target =
            inode.extras.target.as_deref().map_or(&[][..], |path| path.as_os_str().as_encoded_bytes());
        let metadata = hash_bytes(mix(inode.attributes.mode.into(), inode.links.into()), target);
        match &inode.body {
            Body::File(content) => mix(mix(metadata, content.len()), content.visible().digest()),
            Body::Folder(folder) => folder.visible.iter().fold(metadata, |digest, (name, id)| {
                mix(hash_bytes(digest, name.as_encoded_bytes()), self.digest_of(*id))
            }),
        }
    }

    /// Of its unsynced changes. If both digests of two copies are equal, so is what a power loss can do to them.
    pub fn digest_of_unsynced(&self) -> u64 {
        let mut digest = 0;
        for link in self.disk.pending.iter().flat_map(|change| &change.links) {
            digest = hash_bytes(mix(digest, link.dir.0), link.name.as_encoded_bytes());
            // A file that has lost its name can come back, although no program sees it now.
            for id in [link.before, link.after] {
                let content = id.and_then(|id| self.disk.content(id));
                digest = mix(digest, content.map_or(0, |it| mix(it.len(), it.visible().digest())));
            }
        }
        for id in self.disk.files() {
            let Some(content) = self.disk.content(id).filter(|content| !content.is_settled()) else {
                continue;
            };
            let start = mix(mix(digest, id.0), content.durable.digest());
            digest = content
                .ops
                .iter()
                .fold(start, |digest, op| mix(mix(mix(digest, op.change as u64), op.offset), op.len));
        }
        digest
    }

    /// The bytes that its files hold, without their holes.
    pub fn stored_bytes(&self) -> u64 {
        self.disk
            .files()
            .filter_map(|id| self.disk.content(id))
            .map(|content| content.visible().written())
            .sum()
    }
}

fn share_if_large(content: &mut Content) {
    if content.visible().unshared_head_bytes() >= SHARED_FROM_BYTES {
        content.visible_mut().share();
    }
    if content.durable.unshared_head_bytes() >= SHARED_FROM_BYTES {
        content.durable.share();
    }
}
