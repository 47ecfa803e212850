//! The limit of open files of a process, which its files and its TCP streams share.
//!
//! Invariant: without a limit nothing is counted.
//! Not here: node processes, whose kernel has a table of descriptors.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;

use sim_runtime::device::{Device, DeviceId};
use sim_runtime::{Handle, Owner};

use crate::conventions::os_error;

/// Lets the calling process open at most `count` further files and TCP streams at a time, as `RLIMIT_NOFILE` does. Beyond that,
/// `open`, `accept`, `connect`, and the reading or syncing of a folder fail with `EMFILE`. The limit ends with the process.
///
/// # Panics
/// Outside a simulation.
pub fn limit_open_files(count: u64) {
    let world = Handle::current();
    let (limits, owner) = (world.device::<Limits>(), world.owner());
    let mut free = limits.free.borrow_mut();
    free.retain(|(known, _)| known.node != owner.node);
    free.push((owner, Rc::new(Cell::new(count))));
}

/// The number of free descriptors of each process that has a limit.
struct Limits {
    free: RefCell<Vec<(Owner, Rc<Cell<u64>>)>>,
}

impl Device for Limits {
    const ID: DeviceId = DeviceId(12);

    fn new(_world: &Handle) -> Self {
        Self { free: RefCell::default() }
    }

    fn fire(&self, _world: &Handle, _token: u64) {}
}

/// Counts against the limit of its process until it is dropped.
pub struct Descriptor(Option<Rc<Cell<u64>>>);

impl Descriptor {
    pub fn take(world: &Handle, owner: Owner) -> io::Result<Self> {
        let limits = world.device::<Limits>();
        let limits = limits.free.borrow();
        let Some((_, free)) = limits.iter().find(|(known, _)| *known == owner) else { return Ok(Self(None)) };
        let Some(left) = free.get().checked_sub(1) else {
            return Err(os_error(libc::EMFILE));
        };
        free.set(left);
        Ok(Self(Some(free.clone())))
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        if let Some(free) = &self.0 {
            free.set(free.get() + 1);
        }
    }
}
