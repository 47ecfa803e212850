//! Free space, and the bound on the memory that a file system takes in the simulator.
//!
//! Files are held in memory, so their data has a limit. Unsynced versions are held too: when they pass a threshold, everything
//! is written back, as Linux does at `vm.dirty_bytes`.
//!
//! Counting visits every inode. So a count grants a budget, and the next one is due when that is spent.

use std::io;

use super::{Inode, Medium};
use crate::fs::disk::{Body, Disk};
use crate::fs::errors;

/// The data that a file system holds at most, unless another limit is set.
pub const DEFAULT_LIMIT_BYTES: u64 = 1 << 30;
/// The size of a disk without a capacity. Servers refuse to start on a small one, and reserved room takes no memory.
const NOMINAL_BYTES: u64 = 1 << 40;
const DIRTY_BYTES: u64 = 256 << 20;
const LARGEST_BUDGET_BYTES: u64 = 32 << 20;
/// The memory that is counted for an inode or a name.
pub(super) const ENTRY_BYTES: u64 = 1 << 10;

/// The size of a file system.
#[derive(Copy, Clone, Debug)]
pub struct Space {
    /// Used and free bytes.
    pub total_bytes: u64,
    /// Bytes that are neither written nor reserved.
    pub free_bytes: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Budget {
    limit_bytes: u64,
    left_bytes: u64,
    /// The size of the latest request, if the limit refused it.
    refused_bytes: Option<u64>,
}

impl Default for Budget {
    fn default() -> Self {
        Self { limit_bytes: DEFAULT_LIMIT_BYTES, left_bytes: 0, refused_bytes: None }
    }
}

impl Disk {
    /// Counts the memory, grants a new budget, and returns the room below the limit.
    fn count_memory(&mut self) -> u64 {
        let (mut stored, mut dirty) = (0, self.pending.len() as u64 * ENTRY_BYTES);
        for inode in self.inodes.iter_mut().flatten() {
            let is_live = inode.is_live();
            let extras = &inode.extras;
            let extended: usize = extras.extended.iter().map(|(name, value)| name.len() + value.len()).sum();
            let mut bytes =
                (extended + extras.target.as_ref().map_or(0, |path| path.as_os_str().len())) as u64;
            match &mut inode.body {
                Body::Folder(folder) => bytes += folder.visible.len() as u64 * ENTRY_BYTES,
                Body::File(content) => {
                    content.shrink();
                    let visible = content.visible().memory_bytes();
                    bytes += visible;
                    dirty += content.pending_bytes() + content.durable.memory_bytes().saturating_sub(visible);
                }
            }
            *(if is_live { &mut stored } else { &mut dirty }) += bytes;
        }
        if dirty > DIRTY_BYTES {
            let commit = self.begin_full_commit();
            self.finish_commit(commit);
            self.free_orphans();
        }
        let room = self.extras.budget.limit_bytes.saturating_sub(stored);
        self.extras.budget.left_bytes = room.min(LARGEST_BUDGET_BYTES);
        room
    }

    /// Fails with ENOSPC unless `bytes` more are within the limit.
    pub(super) fn require(&mut self, bytes: u64) -> io::Result<()> {
        let fits = bytes <= self.extras.budget.left_bytes || bytes <= self.count_memory();
        self.extras.budget.refused_bytes = (!fits).then_some(bytes);
        if fits { Ok(()) } else { Err(errors::full()) }
    }

    pub(super) fn spend(&mut self, bytes: u64) {
        match self.extras.budget.left_bytes.checked_sub(bytes) {
            Some(left) => self.extras.budget.left_bytes = left,
            None => _ = self.count_memory(),
        }
    }
}

impl Inode {
    /// Sets how much data its file system holds at most.
    pub fn set_limit(&self, limit_bytes: u64) {
        self.or_default(|disk| disk.extras.budget = Budget { limit_bytes, ..Budget::default() });
    }

    /// Counts `bytes` of metadata against the limit, or fails with ENOSPC.
    pub fn charge(&self, bytes: u64) -> io::Result<()> {
        self.with(|disk| {
            disk.require(bytes)?;
            disk.extras.budget.left_bytes = disk.extras.budget.left_bytes.saturating_sub(bytes);
            Ok(())
        })
    }

    /// Whether the limit refused the latest request for room, and would refuse it again.
    pub fn is_at_limit(&self) -> bool {
        self.or_default(|disk| {
            disk.extras.budget.refused_bytes.is_some_and(|bytes| disk.require(bytes).is_err())
        })
    }

    /// The size of its file system.
    pub fn space(&self) -> Space {
        let total_bytes = match self.medium {
            Medium::Disk => self
                .process
                .disks
                .state()
                .config(self.process.owner.node)
                .capacity_bytes
                .unwrap_or(NOMINAL_BYTES),
            Medium::Memory => self.or_default(|disk| disk.extras.budget.limit_bytes),
        };
        let used_bytes = match self.medium {
            _ if self.is_at_limit() => total_bytes,
            Medium::Disk => self.process.disks.state().used_bytes(self.process.owner.node),
            Medium::Memory => self.or_default(|disk| disk.used_bytes()),
        };
        Space { total_bytes, free_bytes: total_bytes.saturating_sub(used_bytes) }
    }
}
