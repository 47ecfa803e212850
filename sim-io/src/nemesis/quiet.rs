//! Quiet periods that a program asks for: the active faults end, and those that are due meanwhile are left out.
//!
//! Invariant: a run that asks for none has no task and no draw for them.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use sim_runtime::{Handle, Owner};

/// The driver of the faults.
pub(super) trait EndsFaults {
    /// Runs on the host.
    fn end_active(self: Rc<Self>);
}

/// The quiet periods of a run.
#[derive(Default)]
pub struct Quiet {
    until_ns: Cell<u64>,
    pub(super) driver: RefCell<Option<Weak<dyn EndsFaults>>>,
}

impl Quiet {
    /// The end of the last period; 0 if there was none.
    pub fn until_ns(&self) -> u64 {
        self.until_ns.get()
    }

    /// Begins a period. One that lasts longer is not shortened.
    pub fn extend_to(&self, until_ns: u64) {
        self.until_ns.set(self.until_ns().max(until_ns));
        if let Some(driver) = self.driver.borrow().as_ref().and_then(Weak::upgrade) {
            // The end of a fault can restart the node that asks.
            drop(
                Handle::current()
                    .spawn_on(Owner::HOST, "quiet period", until_ns, async { driver.end_active() }),
            );
        }
    }
}
