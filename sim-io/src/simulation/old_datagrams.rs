//! A fault: copies of datagrams arrive long after the originals.
//!
//! Not here: which datagrams are kept and copied (`net/archive.rs`).

use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::rng::Stream;

use super::CustomFault;
use crate::net::Net;
use crate::plan::{Action, FaultName, Plan};

const OLD_DATAGRAMS: FaultName = FaultName::new("old datagrams");
const CHOICE: &str = "choice";

impl<P> CustomFault<P> {
    /// The fault `old datagrams`: a node gets copies of datagrams that it has received earlier, also before its last restart. It gets
    /// one of each sender and length, and at most 32. The parameter `choice` selects them.
    ///
    /// Aim it at moments in which an old reply could be taken for a new one. It copies only datagrams between
    /// [`UdpSocket`](crate::net::UdpSocket)s, and none over a link that is cut.
    pub fn old_datagrams() -> Self {
        let briefly = Duration::from_millis(1);
        Self::new(OLD_DATAGRAMS)
            .parameter(CHOICE, 0..=u16::MAX.into())
            .lasts(briefly..=briefly)
            .on_begin(|_, fault| {
                let (world, mut stream) = (Handle::current(), Stream::derive(fault.value(CHOICE), CHOICE));
                world.device::<Net>().send_old_datagrams(&world, fault.node, &mut stream);
            })
            .describe(|_| "gets copies of old datagrams".to_owned())
    }
}

/// Only a run that has the fault pays for keeping datagrams.
pub(super) fn prepare(world: &Handle, plan: &Plan) {
    let copies = |action: &Action| matches!(action, Action::Custom(fault) if fault.name == OLD_DATAGRAMS);
    if plan.faults.iter().any(|fault| copies(&fault.action)) {
        world.device::<Net>().keep_datagrams();
    }
}
