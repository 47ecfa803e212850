//! Access to the contents of the simulated disks, independent of what servers report.
//!
//! A small trait, so that oracles can be tested without a disk.

use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use raft_async::disk::image::{Corrupt, Image, Rereader};
use sim_io::fs::{Disks, FileId, Side};
use sim_runtime::NodeId;
use sim_runtime::invariant::View;

/// The disks of all servers, seen from outside.
pub(crate) trait DiskState {
    /// Whether these bytes of the file would survive a power loss now.
    fn is_durable(&self, node: NodeId, file: u64, bytes: Range<u64>) -> bool;

    /// The state that a correct server would recover after a power loss in which no unsynced byte survives.
    fn durable_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>>;

    /// The state that a correct server would recover after a kill.
    fn visible_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>>;
}

/// No disks, for readers that have only the trace.
impl DiskState for () {
    fn is_durable(&self, _node: NodeId, _file: u64, _bytes: Range<u64>) -> bool {
        false
    }

    fn durable_image(&self, _node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        None
    }

    fn visible_image(&self, _node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        None
    }
}

/// Cached access to the disks: they are read often and change little.
#[derive(Default, Debug)]
pub(crate) struct DiskCache {
    disks: OnceCell<Rc<Disks>>,
    /// The decoded contents of each server's disk.
    decoded: RefCell<Vec<Rereader>>,
}

/// The simulated disks.
pub(crate) struct SimulatedDisks<'a> {
    view: &'a View<'a>,
    /// The servers' directory.
    dir: &'a Path,
    cache: &'a DiskCache,
}

impl<'a> SimulatedDisks<'a> {
    /// The disks of `view`, where each server keeps its files in `dir`.
    #[inline]
    pub fn new(view: &'a View<'a>, dir: &'a Path, cache: &'a DiskCache) -> Self {
        Self { view, dir, cache }
    }

    fn disks(&self) -> &Disks {
        self.cache.disks.get_or_init(|| self.view.device())
    }

    fn image(&self, node: NodeId, side: Side) -> Result<Rc<Image>, Corrupt> {
        let mut decoded = self.cache.decoded.borrow_mut();
        if decoded.len() <= node.index() {
            decoded.resize_with(node.index() + 1, Rereader::default);
        }
        self.disks().look_at(node, side, self.dir, |files| decoded[node.index()].decode(files))
    }
}

impl DiskState for SimulatedDisks<'_> {
    fn is_durable(&self, node: NodeId, file: u64, bytes: Range<u64>) -> bool {
        self.disks().is_durable(node, FileId(file), bytes)
    }

    fn durable_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        Some(self.image(node, Side::Durable))
    }

    fn visible_image(&self, node: NodeId) -> Option<Result<Rc<Image>, Corrupt>> {
        Some(self.image(node, Side::Visible))
    }
}
