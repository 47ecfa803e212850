//! Installation of a leader's snapshot: "InstallSnapshot RPC, receiver implementation" (Figure 13).
//!
//! ```text
//!   chunks ──► Incoming ──complete──► file, durable ──► log and state machine, in one step ──► acknowledgement
//! ```
//!
//! Chunks may be lost, doubled and overtaken. They belong together if they are of the same file, whoever sent them: servers
//! with equal state have equal snapshots. So a transfer continues after a change of leaders.
//!
//! Invariants: the state never goes back; "if existing log entry has same index and term as snapshot's last included entry,
//! retain log entries following it".
//! Not here: the sender (`transfer.rs`, `replicator.rs`).

use crate::codec::Malformed;
use crate::disk::snapshot::{Snapshot, SnapshotId};
use crate::entries::Base;
use crate::halt::Halt;
use crate::moments;
use crate::mutant::Mutant;
use crate::server::node::Node;
use crate::server::{follower, planted, snapshots};
use crate::trace::{SnapshotInstalled, SnapshotReceived};
use crate::types::Term;
use crate::wire::{Message, SnapshotChunk, SnapshotReply};
use sim_runtime::probe;
use std::rc::Rc;

/// The front of a snapshot, which grows chunk by chunk.
#[derive(Debug)]
pub(crate) struct Incoming {
    /// The term of the latest chunk.
    term: Term,
    id: SnapshotId,
    bytes: Vec<u8>,
}

impl Incoming {
    fn new(chunk: &SnapshotChunk<'_>) -> Self {
        Self { term: chunk.term, id: chunk.id, bytes: Vec::new() }
    }

    /// Whether the chunk belongs to a snapshot that was given up. A new leader may send an older snapshot than the leader
    /// before it; one leader only sends newer ones.
    fn supersedes(&self, chunk: &SnapshotChunk<'_>) -> bool {
        (chunk.term, chunk.id.last.index) <= (self.term, self.id.last.index)
    }

    fn add(&mut self, node: &Node, chunk: &SnapshotChunk<'_>) {
        self.term = chunk.term;
        if chunk.offset as usize == self.bytes.len() {
            self.bytes.extend_from_slice(chunk.bytes);
            node.world.emit(SnapshotReceived { index: self.id.last.index.0, len: self.bytes.len() as u64 });
            probe::point(moments::SNAPSHOT_RECEIVED);
        }
    }
}

/// Receives a chunk of the leader of the current term, and replies to it.
pub(crate) async fn receive_chunk(node: &Node, chunk: &SnapshotChunk<'_>) -> Result<(), Halt> {
    let last = chunk.id.last.index;
    if last > node.commit() || node.planted().has(Mutant::SnapshotRewinds) {
        let Some(snapshot) = collect(node, chunk) else { return Ok(()) };
        install(node, snapshot).await?;
    }
    // All committed entries are equal to the leader's, with a snapshot or without.
    follower::acknowledge_committed(node, last);
    Ok(())
}

/// Returns the snapshot when it is complete. Until then, replies with the number of bytes that this server has.
fn collect(node: &Node, chunk: &SnapshotChunk<'_>) -> Option<Snapshot> {
    let mut known = node.incoming.borrow_mut();
    let mixes = node.planted().has(Mutant::SnapshotChunkMixup);
    if known.as_ref().is_some_and(|known| known.id != chunk.id) && !mixes {
        if known.as_ref().is_some_and(|known| known.supersedes(chunk)) {
            return None;
        }
        *known = None;
    }
    let incoming = known.get_or_insert_with(|| Incoming::new(chunk));
    incoming.add(node, chunk);
    if incoming.bytes.len() >= incoming.id.len as usize {
        let file = std::mem::take(&mut incoming.bytes);
        match if mixes { Snapshot::decode_unchecked(&file) } else { Snapshot::decode(file) } {
            Ok(snapshot) => {
                *known = None;
                return Some(snapshot);
            }
            // It is requested again from the start.
            Err(Malformed) => node.world.count("received snapshots malformed", 1),
        }
    }
    reply(node, chunk, incoming.bytes.len() as u32);
    None
}

/// "Reply immediately if term < currentTerm" (Figure 13). The old leader learns the newer term from the reply.
pub(crate) fn refuse_old_leader(node: &Node, chunk: &SnapshotChunk<'_>) {
    reply(node, chunk, 0);
}

fn reply(node: &Node, chunk: &SnapshotChunk<'_>, received: u32) {
    let reply = SnapshotReply { term: node.term(), follower: node.me(), id: chunk.id, received };
    node.network.send(chunk.leader, &Message::SnapshotReply(reply));
}

/// Replaces the front of the log, and the state, by a snapshot of committed entries that this server does not have.
async fn install(node: &Node, snapshot: Snapshot) -> Result<(), Halt> {
    let _installing = probe::window(moments::SNAPSHOT_INSTALLED, None);
    let snapshot = Rc::new(snapshot);
    snapshots::store(node, snapshot.clone()).await?;

    let racing = node.planted().has(Mutant::InstallRacesApply).then(|| planted::entries_to_apply(node));
    // From here on nothing waits: log, state machine and commit index change together.
    let Base { last, log_digest, .. } = snapshot.base();
    node.log.install(snapshot.base());
    let last_index = node.log.last().index.0;
    node.world.emit(SnapshotInstalled { index: last.index.0, term: last.term.0, log_digest, last_index });
    node.restore(&snapshot)?;
    if let Some(entries) = racing {
        planted::apply_late(node, &entries);
    }
    node.advance_commit(last.index);
    node.world.count("snapshots installed", 1);
    Ok(())
}
