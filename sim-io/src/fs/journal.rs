//! A file system with a journal, as ext4 with its default options.
//!
//! ```text
//!   sync of any file or folder ──commit──► all earlier changes of names, cuts of other files
//!   power loss ──► the names of some moment since the latest commit
//! ```
//!
//! These rules were observed on ext4, and a test compares both (`sim-io/process/tests/it/ext4.rs`):
//!
//! - `fsync` commits. `fdatasync` does so only if it has a new length to store.
//! - A file that is renamed over another one is written before its new name.
//! - Bytes that are appended in a new block are written before the length. In the last block that the file had, the new length can
//!   be there without them: they read zero.
//!
//! The journal is replayed in order, so at a power loss no length is newer than a lost name, and no cut is older than a kept one. Blocks that
//! a cut frees are not used again before its commit.
//!
//! A real ext4 can also have new blocks that read zero, with the new length, if the power fails before it has noted that they were written.
//! This is not simulated.
//!
//! Not here: sectors (`crash.rs`), file systems that promise no more than POSIX (`power.rs`, `names.rs`).

use sim_runtime::Handle;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;

use super::config::NAME_FATE;
use super::content::{Change, Op};
use super::disk::Disk;
use super::names::{FileId, NameChange, NameFates};
use super::power::Covers;

/// The size of a block.
const BLOCK: u64 = 4_096;

/// What a commit of the journal makes durable.
#[derive(Debug)]
pub(super) struct Commit {
    /// Names that were changed before.
    names_upto: u64,
    /// Files that were cut or extended, and have no earlier writes that are pending.
    cuts: Vec<Covers>,
}

impl Disk {
    /// A commit that begins now.
    pub(super) fn begin_commit(&self) -> Commit {
        Commit { names_upto: self.pending.next_ordinal(), cuts: self.cuts_before(u64::MAX) }
    }

    /// The cuts that were made before the change of names with this ordinal.
    fn cuts_before(&self, name: u64) -> Vec<Covers> {
        let cut = |id: FileId| {
            let content = self.content(id)?;
            let is_cut = |op: &&Op| op.change == Change::SetLen && op.names_before <= name;
            let cuts = content.ops.iter().take_while(is_cut).count();
            (cuts > 0).then(|| Covers { id, upto: content.first_ordinal() + cuts as u64 })
        };
        self.files().filter_map(cut).collect()
    }

    /// A commit that begins now, and stores the data of all files too.
    pub(super) fn begin_full_commit(&self) -> Commit {
        let all = |id: FileId| Some(Covers { id, upto: self.content(id)?.next_ordinal() });
        Commit { names_upto: self.pending.next_ordinal(), cuts: self.files().filter_map(all).collect() }
    }

    pub(super) fn finish_commit(&mut self, commit: Commit) {
        for Covers { id, upto } in commit.cuts {
            if self.content(id).is_some() {
                self.content_mut(id).land(upto);
            }
        }
        let committed = self.pending.take_oldest(self.pending.count_below(commit.names_upto));
        for change in committed {
            self.write_replacement(&change);
            self.make_durable(change);
        }
    }

    fn write_replacement(&mut self, change: &NameChange) {
        if let Some((id, upto)) = change.replacement {
            self.content_mut(id).land(upto);
        }
    }

    /// Parts the names that a power loss keeps from those that it loses: the oldest ones are kept. Also returns the ordinal of the
    /// first lost one.
    pub(super) fn part_in_order(&mut self, world: &Handle, key: u64) -> (NameFates, Option<u64>) {
        let sample = world.sample_fixed(NAME_FATE, mix(key, u64::MAX));
        let all = self.pending.len() as u64;
        let lost = match sample.split(0).range(0, 99) {
            0..25 => 0,
            25..50 => all,
            _ => sample.split(1).range(0, all),
        };
        let count = (all - lost) as usize;
        let last_kept = count.checked_sub(1).and_then(|place| self.pending.ordinal(place));
        for Covers { id, upto } in last_kept.map(|name| self.cuts_before(name)).unwrap_or_default() {
            self.content_mut(id).land(upto);
        }
        let first_lost = self.pending.ordinal(count);
        let kept = self.pending.take_oldest(count);
        kept.iter().for_each(|change| self.write_replacement(change));
        (NameFates { kept, lost: self.pending.take_all() }, first_lost)
    }
}

/// Limits the writes that follow a lost cut to the blocks that the cut had left. `limits` has an entry for each operation.
pub(super) fn spare_freed_blocks(ops: &[Op], happened: usize, limits: &mut [u64]) {
    let mut left = u64::MAX;
    for (op, limit) in ops.iter().zip(limits).skip(happened) {
        if op.change == Change::SetLen && op.offset < op.len {
            left = left.min(op.offset.next_multiple_of(BLOCK));
        }
        *limit = left.min(*limit);
    }
}

/// Of each operation: from which byte on what it wrote is durable before the length is. That is all in new blocks, and an append that begins
/// in the last old one.
pub(super) fn written_before_length(ops: &[Op], durable_len: u64) -> Vec<u64> {
    let mut length = durable_len;
    let mut allocated = length.next_multiple_of(BLOCK);
    let first_byte = |op: &Op| {
        let before = length;
        length = op.length_after(before);
        // A cut gives blocks back.
        allocated = allocated.min(length.next_multiple_of(BLOCK));
        let is_in_new_blocks = op.change == Change::Write && op.offset + op.len > allocated;
        if is_in_new_blocks { before.min(allocated) } else { u64::MAX }
    };
    ops.iter().map(first_byte).collect()
}
