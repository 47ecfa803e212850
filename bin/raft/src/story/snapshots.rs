//! Describes snapshots: stored, installed, restored, and the compaction of logs.

use oracles::internal::records::Restored;
use raft_async::trace as raft;
use sim_io::story::{Description, Weight};
use sim_runtime::trace::Record;

use super::describer::Describer;
use super::history::records;
use super::words;

impl Describer {
    pub(super) fn snapshot_stored(
        &mut self,
        at: u64,
        record: &Record,
        stored: &raft::SnapshotStored,
    ) -> Description {
        let node = u64::from(record.node.0);
        let (last, is_restart) = (words::entry(stored.index, stored.term), self.replica(node).recovering());
        let verb = if is_restart { "finds" } else { "writes" };
        let history = self.history(node);
        let applied = history.commit_of(stored.index);
        history.snapshot = Some(at);
        Description::new(Weight::Cause, format!("{verb} a snapshot up to {last}")).after(applied)
    }

    pub(super) fn snapshot_installed(
        &mut self,
        at: u64,
        record: &Record,
        installed: &raft::SnapshotInstalled,
    ) -> Description {
        let raft::SnapshotInstalled { index, term, last_index, .. } = *installed;
        let removed = self.removed(record.node.0.into());
        let history = self.history(record.node.0.into());
        history.install(index, last_index, at);
        let mut text = format!("installs a snapshot up to {}", words::entry(index, term));
        if last_index > index {
            text += &format!(", keeps its entries up to {last_index}");
        }
        if let (Some(first), Some(last)) = (removed.first(), removed.last()) {
            text += &format!(", discards {} to {}", self.last_entry(*first), self.last_entry(*last));
        }
        let history = self.history(record.node.0.into());
        Description::new(Weight::Turn, text).after(records(history.life.chunk)).after(history.snapshot)
    }

    pub(super) fn compacted(&mut self, record: &Record, compacted: &raft::LogCompacted) -> Description {
        let text = format!("removes its entries up to {}: a snapshot covers them", compacted.index);
        Description::new(Weight::Detail, text).after(self.history(record.node.0.into()).snapshot)
    }

    pub(super) fn restored(&mut self, record: &Record, restored: &Restored) -> Description {
        let text = format!("restores its state after entry {}", restored.index);
        let encoded = self.encoded.get(&restored.digest).map(|(at, _)| *at);
        Description::new(Weight::Cause, text)
            .after(encoded)
            .after(self.history(record.node.0.into()).snapshot)
    }
}
