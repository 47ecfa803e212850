//! The caches of the nodes' kernels. They are a device of their own, because `Disks` is `Send` and they are not.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;

use sim_ordered::OrderedMap;
use sim_runtime::device::{Device, DeviceId};
use sim_runtime::{Handle, NodeId};

use crate::fs::FileId;

/// Written data that the disk has not seen yet, such as stores to a mapped file.
pub trait Cache: Debug {
    /// Writes the data to its files. The node is about to go down.
    fn write_back(&self);

    /// Shows `store` the file, the offset and the bytes of each write that [`Cache::write_back`] would make. It changes nothing.
    fn show_stores(&self, store: &mut dyn FnMut(FileId, u64, &[u8]));
}

#[derive(Default)]
pub(in crate::fs) struct Caches(RefCell<OrderedMap<NodeId, Rc<dyn Cache>>>);

impl Caches {
    pub(super) fn replace(&self, node: NodeId, cache: Rc<dyn Cache>) {
        self.release(node);
        self.0.borrow_mut().insert(node, cache);
    }

    pub(in crate::fs) fn of(&self, node: NodeId) -> Option<Rc<dyn Cache>> {
        self.0.borrow().get(&node).cloned()
    }

    /// Writes the node's cache back, and drops it.
    pub(in crate::fs) fn release(&self, node: NodeId) {
        let cache = self.0.borrow_mut().remove(&node);
        if let Some(cache) = cache {
            cache.write_back();
        }
    }
}

impl Device for Caches {
    const ID: DeviceId = DeviceId(10);

    fn new(_: &Handle) -> Self {
        Self::default()
    }

    fn fire(&self, _: &Handle, _: u64) {}

    fn clear(&self) {
        drop(self.0.take());
    }
}
