//! Quiet periods that a program asks for: the active faults end, and those that are due meanwhile are left out.
//! The check of progress can also *suspend* the plan: then the active faults last, too.
//!
//! Invariant: a run that asks for none has no task and no draw for them.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use sim_runtime::sync::Notify;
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
    is_suspended: Cell<bool>,
    resumed: Notify,
    pub(super) driver: RefCell<Option<Weak<dyn EndsFaults>>>,
}

impl Quiet {
    /// The end of the last period; 0 if there was none.
    pub fn until_ns(&self) -> u64 {
        self.until_ns.get()
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.is_suspended.get()
    }

    pub(crate) fn set_suspended(&self, is_suspended: bool) {
        if self.is_suspended.replace(is_suspended) && !is_suspended {
            self.resumed.notify_waiters();
        }
    }

    /// Waits while the plan is suspended. A workload does so before an action that could free a stuck server.
    pub async fn resumed(&self) {
        while self.is_suspended() {
            self.resumed.notified().await;
        }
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
