//! Compares a server's belief that a change is durable with its disk, without knowledge of the format of its files.
//!
//! The change is in one of the writes that followed it. So the belief is wrong if none of them is durable. A missing
//! sync of one file beside the sync of another shows only when a power loss takes the data.

use sim_io::fs::{Disks, FileId};
use sim_runtime::NodeId;
use sim_runtime::trace::{Payload, Record};
use sim_world::records::{DirSynced, FileWritten, FsyncDone};

use crate::property::Report;

pub(crate) const NOT_DURABLE: &str = "persisted but not durable";

/// The writes of one server. Numbers are ordinals of records.
#[derive(Debug, Default)]
pub(crate) struct Writes {
    latest_durable: u64,
    /// Those after that one.
    pending: Vec<(u64, FileWritten)>,
}

impl Writes {
    pub fn observe(&mut self, ordinal: u64, record: &Record, disks: &Disks) {
        self.pending.extend(record.get().map(|write| (ordinal, write)));
        if matches!(record.kind, FsyncDone::KIND | DirSynced::KIND) {
            self.look(record.node, disks);
        }
    }

    fn look(&mut self, node: NodeId, disks: &Disks) {
        let is_durable = |(_, write): &(u64, FileWritten)| {
            disks.is_durable(node, FileId(write.file), write.offset..write.offset + write.len)
        };
        if let Some(last) = self.pending.iter().rposition(is_durable) {
            self.latest_durable = self.pending[last].0;
            self.pending.drain(..=last);
        }
    }

    /// Whether the server has written nothing. It may keep its state in the memory of the test.
    pub fn is_empty(&self) -> bool {
        self.latest_durable == 0 && self.pending.is_empty()
    }

    /// The server believes that the fact of the record `change` is durable.
    pub fn check(&mut self, node: NodeId, change: u64, disks: &Disks, report: &mut Report<'_>) {
        self.look(node, disks);
        if self.latest_durable > change {
            return;
        }
        let first = std::mem::take(&mut self.pending).into_iter().find(|(at, _)| *at > change);
        let lacks = match first {
            None => "has reported, but it has written nothing since",
            Some((_, FileWritten { file, offset, len, .. }))
                if disks.is_data_durable(node, FileId(file), offset..offset + len) =>
            {
                "has written, but the folder of that file was not synced"
            }
            Some(_) => "has written, but no sync of that write has completed",
        };
        report.because([change].into_iter().chain(first.map(|(at, _)| at)));
        report.broken(NOT_DURABLE, format_args!("{node} relies on a change that it {lacks}"));
    }
}
