//! The state of a run that the requests of programs reach: lookups of names, and quiet periods.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::device::{Device, DeviceId};
use sim_runtime::rng::Stream;

use super::state::Services;

pub(crate) struct Engine {
    /// `None` while one host runs alone, for `prepare`.
    services: RefCell<Option<Services>>,
    pub(super) order_of_addresses: RefCell<Stream>,
    /// A node, and a stopped peer that its last lookup did not find.
    pub(super) failed_lookups: RefCell<BTreeSet<(NodeId, NodeId)>>,
    /// The times at which a program has looked up a domain outside the cluster.
    pub(super) outside_lookups_ns: RefCell<BTreeSet<u64>>,
}

impl Engine {
    pub(crate) fn install(services: Services, world: &Handle) {
        world.device::<Self>().services.replace(Some(services));
    }

    pub(super) fn current() -> Rc<Self> {
        Handle::current().device()
    }

    pub(super) fn services(&self) -> Option<Services> {
        self.services.borrow().clone()
    }
}

impl Device for Engine {
    const ID: DeviceId = DeviceId(7);

    fn new(world: &Handle) -> Self {
        let order_of_addresses = Stream::derive(world.seed(), "order of addresses").into();
        Self {
            services: RefCell::default(),
            order_of_addresses,
            failed_lookups: RefCell::default(),
            outside_lookups_ns: RefCell::default(),
        }
    }

    fn fire(&self, _world: &Handle, _token: u64) {}

    fn clear(&self) {
        self.services.take();
    }
}
