//! Faults that exist only at an automatic moment: a message is lost or held back, a caller goes away now or later, a write
//! or sync fails, a sync is slow.
//!
//! They are custom faults that every simulation defines, for sweeps and for rare moments. Anywhere but at a fitting moment they
//! find nothing to do.

use std::rc::Rc;
use std::sync::LazyLock;

use sim_runtime::{Handle, NodeId, Owner};

use super::active_custom::{Actions, ActiveFault, CustomFaults};
use super::cluster::End;
use super::custom::{CustomKind, FaultName};
use crate::moments::{Fate, MomentKind, Moments, Passed};
use crate::net::Tcp;

/// One of these faults. Its value is its number in the table of kinds: after the built-in ones, before the program's.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum MomentFault {
    Lost = 90,
    HeldBack,
    CallerGone,
    IoError,
    SlowSync,
    CallerGivesUp,
}

/// The parameter of [`MomentFault::CallerGone`]: which of the callers that wait, from 0 for the oldest.
pub(crate) const CALLER: &str = "caller";
pub(crate) const MOST_CALLERS: usize = 8;

static KINDS: LazyLock<[(MomentFault, CustomKind); 6]> = LazyLock::new(|| {
    use MomentFault::*;
    [Lost, HeldBack, CallerGone, IoError, SlowSync, CallerGivesUp].map(|fault| {
        let mut kind = CustomKind { weight: 0, has_action: true, ..CustomKind::new(fault.name()) };
        if fault == CallerGone {
            kind.parameters.insert(CALLER.to_owned(), 0..=MOST_CALLERS as u64 - 1);
        }
        (fault, kind)
    })
});

impl MomentFault {
    pub fn name(self) -> FaultName {
        FaultName::new(match self {
            Self::Lost => "moment: message lost",
            Self::HeldBack => "moment: message held back",
            Self::CallerGone => "moment: caller gone",
            Self::IoError => "moment: io error",
            Self::SlowSync => "moment: slow sync",
            Self::CallerGivesUp => "moment: caller gives up",
        })
    }

    /// The fault with this name, and its definition.
    pub(super) fn find(name: FaultName) -> Option<(Self, &'static CustomKind)> {
        KINDS.iter().find(|(_, kind)| kind.name == name).map(|(fault, kind)| (*fault, kind))
    }

    /// Makes them known to a world.
    pub(super) fn install(world: &Handle) {
        for (fault, kind) in &*KINDS {
            world.device::<CustomFaults>().define(kind.clone(), Rc::new(*fault));
        }
    }

    /// Whether it finds something to do at this moment.
    pub(super) fn fits(self, moment: &Passed<'_>) -> bool {
        match self {
            Self::Lost | Self::HeldBack => moment.call.may_fail && moment.call.kind.sends(),
            Self::IoError => moment.call.may_fail && !moment.call.kind.sends(),
            Self::SlowSync => moment.call.kind == MomentKind::Sync,
            Self::CallerGone | Self::CallerGivesUp => moment.callers > 0,
        }
    }

    /// Whether it changes the call of its moment, and so begins during that call.
    pub(super) fn changes_call(self) -> bool {
        !matches!(self, Self::CallerGone | Self::CallerGivesUp)
    }
}

fn callers(world: &Handle, node: NodeId) -> Vec<u64> {
    world.device::<Moments>().callers_of(Owner { node, incarnation: world.incarnation(node) })
}

impl Actions for MomentFault {
    fn may_strike(&self, node: NodeId) -> bool {
        let world = Handle::current();
        let call = world.device::<Moments>().exposed_call(node);
        match self {
            Self::Lost | Self::HeldBack => call.is_some_and(MomentKind::sends),
            Self::IoError => call.is_some_and(|kind| !kind.sends()),
            Self::SlowSync => call == Some(MomentKind::Sync),
            Self::CallerGone | Self::CallerGivesUp => !callers(&world, node).is_empty(),
        }
    }

    fn describe(&self, _fault: &ActiveFault) -> String {
        let phrase = match self {
            Self::Lost => "loses a message",
            Self::HeldBack => "has a message held back",
            Self::CallerGone => "loses the connection of a caller that waits for an answer",
            Self::IoError => "gets an I/O error",
            Self::SlowSync => "has a sync held up",
            Self::CallerGivesUp => "has a caller that resets its connection after it has waited",
        };
        phrase.to_owned()
    }

    fn begin(&self, fault: &ActiveFault) -> End {
        let world = Handle::current();
        let moments = world.device::<Moments>();
        match self {
            Self::Lost | Self::IoError => moments.set_fate(Fate::Fails),
            Self::HeldBack | Self::SlowSync => {
                moments.set_fate(Fate::Late { by_ns: fault.lasts.as_nanos().try_into().unwrap_or(u64::MAX) });
            }
            Self::CallerGone => {
                // A shrunk run can have fewer callers.
                let callers = callers(&world, fault.node);
                let caller = callers[fault.value(CALLER) as usize % callers.len()];
                world.device::<Tcp>().reset_connection(&world, caller);
            }
            Self::CallerGivesUp => {
                let oldest = callers(&world, fault.node)[0];
                return Box::new(move || world.device::<Tcp>().reset_connection(&world, oldest));
            }
        }
        Box::new(|| {})
    }
}
