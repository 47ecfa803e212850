//! Disks whose contents are set by the test.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use crate::disk_state::DiskState;
use raft_async::disk::hard_state;
use raft_async::disk::image::{Corrupt, Image};
use raft_async::types::{ServerId, Term};
use sim_runtime::NodeId;

use crate::tests::script::{Item, entry};

/// Durable bytes, and what a server would recover.
#[derive(Default)]
pub struct FakeDisks {
    /// Node, file and offset of durable data.
    pub durable: BTreeSet<(NodeId, u64, u64)>,
    pub visible: BTreeMap<NodeId, Result<Image, Corrupt>>,
    pub after_power_loss: BTreeMap<NodeId, Result<Image, Corrupt>>,
    /// Number of calls of `is_durable`.
    pub queries: Cell<u64>,
}

impl DiskState for FakeDisks {
    fn is_durable(&self, node: NodeId, file: u64, bytes: Range<u64>) -> bool {
        self.queries.set(self.queries.get() + 1);
        self.durable.contains(&(node, file, bytes.start))
    }
    fn durable_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        self.after_power_loss.get(&node).cloned().map(|image| image.map(Rc::new))
    }
    fn visible_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        self.visible.get(&node).cloned().map(|image| image.map(Rc::new))
    }
}

/// The state of a server with this log, term and vote.
pub fn image(log: &[Item], term: u64, vote: u64) -> Image {
    let voted_for = (vote != 0).then_some(ServerId(vote as u16));
    Image {
        hard_state: hard_state::HardState { term: Term(term), voted_for },
        entries: log.iter().copied().map(entry).collect(),
    }
}
