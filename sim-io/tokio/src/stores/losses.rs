//! The changes that a power loss has undone, and how much of each write it has left.

use std::fmt;
use std::ops::Range;

use futures::StreamExt;
use futures::channel::mpsc;
use sim_io::runtime::Options;
use sim_io::runtime::words::listed;
use sim_runner::isolation::isolated;
use sim_world::fs::inodes::{Inode, Medium};
use sim_world::fs::{ChangeId, DiskCopy, LostChange, LostKind};

use super::crash::{Crash, PowerLosses};

const SHOWN_GAPS: usize = 3;

pub(super) struct Loss {
    pub(super) change: LostChange,
    extent: Extent,
}

#[derive(PartialEq, Eq, Debug)]
enum Extent {
    Whole,
    /// The file has kept some bytes of a write, but not these.
    Gaps(Vec<Range<u64>>),
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LostChange { path, kind, .. } = &self.change;
        let what = match kind {
            LostKind::Write(bytes) => format!("bytes {bytes:?} of {path}"),
            LostKind::Length(length) => format!("the length {length} of {path}"),
            LostKind::Creation => format!("the creation of {path}"),
            LostKind::Rename => format!("the rename to {path}"),
            LostKind::Removal => format!("the removal of {path}"),
        };
        match &self.extent {
            Extent::Whole => write!(f, "not synced, and lost: {what}"),
            Extent::Gaps(gaps) => {
                let gaps = listed(gaps.iter().map(|gap| format!("{gap:?}")), SHOWN_GAPS);
                write!(f, "not synced, and lost in part: {what} (the file lacks {gaps})")
            }
        }
    }
}

pub(super) fn of_crash(power_losses: &PowerLosses, crash: &Crash) -> Vec<Loss> {
    let (after, changes) = power_losses.disk_after(crash);
    let changes = joined(changes);
    if changes.is_empty() {
        return Vec::new();
    }

    let (worst, _) = power_losses.disk_after(&crash.as_worst_power_loss());
    let [written, synced, left] = [&crash.point().disk, &worst, &after].map(|disk| read(disk, &changes));
    let losses = changes.into_iter().enumerate().filter_map(|(index, change)| {
        let extent = match &change.kind {
            LostKind::Write(bytes) => extent(bytes.start, &written[index], &synced[index], &left[index])?,
            _ => Extent::Whole,
        };
        Some(Loss { change, extent })
    });
    losses.collect()
}

/// Writes that follow each other in a file are told as one, with the code of the first.
fn joined(mut changes: Vec<LostChange>) -> Vec<LostChange> {
    changes.dedup_by(|next, first| match (&mut first.kind, &next.kind) {
        (LostKind::Write(bytes), LostKind::Write(more))
            if first.path == next.path && bytes.end == more.start =>
        {
            bytes.end = more.end;
            true
        }
        _ => false,
    });
    changes
}

/// Compares three versions of a file from `start` on. `None` if all that was written is left, as when only a later truncation is undone.
fn extent(start: u64, written: &[u8], synced: &[u8], left: &[u8]) -> Option<Extent> {
    if left.starts_with(written) {
        return None;
    }
    // A file that has kept only its new length has zeros there.
    let mut synced = synced.to_vec();
    synced.resize(left.len(), 0);
    if left == synced {
        return Some(Extent::Whole);
    }

    // A byte that the write has not changed tells nothing. It neither counts as kept nor ends a gap.
    let mut has_kept = false;
    let mut is_in_gap = false;
    let mut gaps = Vec::<Range<u64>>::new();
    for (index, byte) in written.iter().enumerate() {
        let offset = start + index as u64;
        if left.get(index) != Some(byte) {
            match gaps.last_mut().filter(|_| is_in_gap) {
                Some(gap) => gap.end = offset + 1,
                None => gaps.push(offset..offset + 1),
            }
            is_in_gap = true;
        } else if synced[index] != *byte {
            has_kept = true;
            is_in_gap = false;
        }
    }
    Some(if has_kept { Extent::Gaps(gaps) } else { Extent::Whole })
}

/// The bytes that `disk` has in the place of each change. A node reads them by inode, since a power loss may undo a rename.
fn read(disk: &DiskCopy, changes: &[LostChange]) -> Vec<Vec<u8>> {
    isolated(|context| {
        let mut world = context.world(1, Options::default());
        let handle = world.handle();
        let changes = changes.to_vec();
        let (sender, mut receiver) = mpsc::unbounded();
        let node = handle.add_node("reader", move || {
            let (changes, sender) = (changes.clone(), sender.clone());
            async move { _ = sender.unbounded_send(Vec::from_iter(changes.iter().map(bytes_at))) }
        });
        disk.install(&handle, node);

        let bytes = world.run(async move {
            handle.boot(node);
            receiver.next().await
        });
        bytes.flatten().expect("the node only reads")
    })
}

fn bytes_at(change: &LostChange) -> Vec<u8> {
    let (ChangeId::Data(id, _), LostKind::Write(range)) = (change.id, &change.kind) else {
        return Vec::new();
    };
    let mut bytes = vec![0; (range.end - range.start) as usize];
    let count = Inode::root(Medium::Disk).by_id(id).map_or(0, |file| file.read_at(&mut bytes, range.start));
    bytes.truncate(count);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_lost_in_part_only_if_a_new_byte_is_left() {
        let of = |synced: &[u8], left: &[u8]| extent(10, b"a\0cdef", synced, left);
        assert_eq!(of(b"", b""), Some(Extent::Whole));
        assert_eq!(of(b"", &[0; 6]), Some(Extent::Whole));
        assert_eq!(of(b"aXcXXf", b"aXcXXf"), Some(Extent::Whole));
        assert_eq!(of(b"", b"a\0cdef"), None);

        assert_eq!(of(b"", b"\0\0\0d"), Some(Extent::Gaps(vec![10..13, 14..16])));
        assert_eq!(of(b"XXXXXf", b"XXcdXf"), Some(Extent::Gaps(vec![10..12, 14..15])));
    }
}
