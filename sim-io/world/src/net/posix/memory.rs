//! Accounts for the memory that the socket and pipe buffers of one node take in the simulator.

use std::cell::Cell;
use std::rc::Rc;

/// The buffer memory of a node. Clones share one account.
#[derive(Clone, Debug, Default)]
pub struct BufferMemory(Rc<Cell<usize>>);

impl BufferMemory {
    /// Above this, buffers shrink and datagrams are dropped, as above `tcp_mem` and `udp_mem` of Linux.
    pub(crate) const LIMIT_BYTES: usize = 128 << 20;
    /// The size of a buffer while the memory is exhausted.
    pub(crate) const SMALLEST_BUFFER_BYTES: usize = 4_096;

    /// Whether the node is above its limit.
    pub fn is_exhausted(&self) -> bool {
        self.0.get() > Self::LIMIT_BYTES
    }

    /// Whether even the smallest buffers take too much, so that the node can open no further connection.
    pub fn is_overdrawn(&self) -> bool {
        self.0.get() > 2 * Self::LIMIT_BYTES
    }

    /// The size that a buffer of `bytes` has now.
    pub fn allow(&self, bytes: usize) -> usize {
        if self.is_exhausted() { bytes.min(Self::SMALLEST_BUFFER_BYTES) } else { bytes }
    }

    /// Counts `bytes` until the result is dropped.
    pub fn charge(&self, bytes: usize) -> Charge {
        self.0.set(self.0.get() + bytes);
        Charge { memory: self.clone(), bytes }
    }
}

/// Bytes that count towards a [`BufferMemory`].
#[derive(Debug)]
pub struct Charge {
    memory: BufferMemory,
    bytes: usize,
}

impl Charge {
    /// Changes the amount.
    pub fn set(&mut self, bytes: usize) {
        self.memory.0.set(self.memory.0.get() - self.bytes + bytes);
        self.bytes = bytes;
    }

    /// The account.
    pub fn memory(&self) -> &BufferMemory {
        &self.memory
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}
