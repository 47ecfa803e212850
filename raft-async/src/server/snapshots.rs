//! Takes snapshots of the state machine, so that the log does not grow without bound (§7).
//!
//! ```text
//!   applier ──every N entries──► state, encoded ──► snapshot writer ──► file, durable ──► log without covered entries
//! ```
//!
//! "Each server takes snapshots independently, covering just the committed entries in its log" (§7). The state is encoded
//! between two entries, and written while commands go on.
//!
//! Invariants: entries leave the log only when a durable snapshot covers them; an older snapshot never replaces a newer one.
//! Not here: snapshots of a leader (`install.rs`), the file (`disk/storage.rs`).

use crate::disk::snapshot::Snapshot;
use crate::disk::storage;
use crate::halt::Halt;
use crate::moments;
use crate::mutant::Mutant;
use crate::server::node::Node;
use crate::server::retention;
use crate::types::Index;
use sim_runtime::sync::{Mutex, Notify};
use sim_runtime::{fail_point, probe};
use std::cell::RefCell;
use std::convert::Infallible;
use std::rc::Rc;

/// The snapshots of a server.
pub(crate) struct Snapshots {
    /// The latest durable one, which a leader sends.
    latest: RefCell<Option<Rc<Snapshot>>>,
    /// One that is being written, or waits for the writer.
    taken: RefCell<Option<Rc<Snapshot>>>,
    /// Notifies the writer.
    work: Notify,
    /// Held while the file is written.
    file: Mutex<()>,
}

impl Snapshots {
    /// `latest`: the one that was recovered.
    pub(crate) fn new(latest: Option<Rc<Snapshot>>) -> Self {
        Self {
            latest: RefCell::new(latest),
            taken: RefCell::new(None),
            work: Notify::new(),
            file: Mutex::new(()),
        }
    }

    /// The latest durable snapshot.
    pub(crate) fn latest(&self) -> Option<Rc<Snapshot>> {
        self.latest.borrow().clone()
    }

    /// The last entry that it covers.
    fn covered(&self) -> Index {
        self.latest.borrow().as_ref().map_or(Index::ZERO, |latest| latest.base().last.index)
    }
}

/// Entries were applied: takes a snapshot if enough of them follow the last one, which must be durable.
pub(crate) fn take_if_due(node: &Node) {
    let Some(interval) = node.config.snapshot_interval else { return };
    let (snapshots, applied) = (&node.snapshots, node.pending_replies.applied());
    if applied <= snapshots.covered() || snapshots.taken.borrow().is_some() {
        return;
    }
    if applied < snapshots.covered().plus(interval) && !fail_point!("an early snapshot") {
        return;
    }
    let ahead = node.planted().has(Mutant::SnapshotIndexAhead);
    let covered = if ahead { node.commit() } else { applied };
    // Without its last entry in the log, a state has no label. Only a defective server removes an applied entry.
    let Some(base) = node.log.entries().base_at(covered) else { return };
    let snapshot = Snapshot::new(base, &node.machine.borrow().save());
    snapshots.taken.replace(Some(Rc::new(snapshot)));
    snapshots.work.notify_one();
}

/// The snapshot writer: stores snapshots that were taken, and compacts the log, for ever.
pub(crate) async fn write(node: &Node) -> Result<Infallible, Halt> {
    loop {
        node.snapshots.work.notified().await;
        let Some(taken) = node.snapshots.taken.borrow().clone() else { continue };
        store(node, taken.clone()).await?;
        compact(node, &taken);
        node.snapshots.taken.replace(None);
    }
}

/// Removes the entries that a durable snapshot covers and that no reader needs.
fn compact(node: &Node, snapshot: &Snapshot) {
    let range = retention::compactable(&node.config, snapshot.base().last.index, snapshot.file().len());
    let mut readers = vec![node.log.durable()];
    if let Some(leadership) = node.leadership.borrow().upgrade() {
        let followers = leadership.followers.borrow();
        readers.extend(followers.iter().filter_map(|f| f.progress.borrow_mut().retain_within(&range)));
    }
    let earliest = readers.into_iter().filter(|reader| range.contains(reader)).min();
    node.log.compact(earliest.unwrap_or(*range.end()));
}

/// Makes a snapshot durable, unless there is a newer one.
pub(crate) async fn store(node: &Node, snapshot: Rc<Snapshot>) -> Result<(), Halt> {
    let _writing = probe::window(moments::SNAPSHOT_WRITTEN, None);
    let _file = node.snapshots.file.lock().await;
    if snapshot.base().last.index > node.snapshots.covered() {
        storage::write_snapshot(&node.config, &node.world, &snapshot).await?;
        node.snapshots.latest.replace(Some(snapshot));
        node.world.count("snapshots stored", 1);
    }
    Ok(())
}
