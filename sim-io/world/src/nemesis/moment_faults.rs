//! The effects of faults that exist only at an automatic moment: a message is lost or held back, a caller goes away now or later,
//! a write or sync fails, a sync is slow.

use sim_runtime::{Handle, NodeId, Owner};

use super::cluster::{Cluster, Effect};
use crate::moments::{Fate, MomentKind, Moments, Passed};
use crate::net::Tcp;
use crate::plan::{MomentFault, Target};

impl MomentFault {
    /// Whether it finds something to do at this moment.
    pub(super) fn fits(self, moment: &Passed<'_>) -> bool {
        match self {
            Self::Lost | Self::HeldBack => moment.call.may_fail && moment.call.kind.sends(),
            Self::IoError => moment.call.may_fail && !moment.call.kind.sends(),
            Self::SlowSync => moment.call.kind == MomentKind::Sync,
            Self::CallerGone { .. } | Self::CallerGivesUp => moment.callers > 0,
        }
    }

    pub(super) fn effect(self, target: &Target, cluster: &Cluster) -> Option<Effect> {
        let (world, lasts_us) = (cluster.world.clone(), cluster.lasts_us);
        let mut nodes = cluster.not_struck(self.name(), target);
        nodes.retain(|node| self.may_strike(&world, *node));
        (!nodes.is_empty()).then(|| {
            cluster.described(self.name(), (self.phrase().to_owned(), lasts_us), nodes.clone(), move || {
                let leaving: Vec<u64> =
                    nodes.iter().filter_map(|node| self.begin(&world, *node, lasts_us)).collect();
                move || {
                    leaving.iter().for_each(|caller| world.device::<Tcp>().reset_connection(&world, *caller))
                }
            })
        })
    }

    fn may_strike(self, world: &Handle, node: NodeId) -> bool {
        let call = world.device::<Moments>().exposed_call(node);
        match self {
            Self::Lost | Self::HeldBack => call.is_some_and(MomentKind::sends),
            Self::IoError => call.is_some_and(|kind| !kind.sends()),
            Self::SlowSync => call == Some(MomentKind::Sync),
            Self::CallerGone { .. } | Self::CallerGivesUp => !callers(world, node).is_empty(),
        }
    }

    /// The words between node and duration in a story.
    fn phrase(self) -> &'static str {
        match self {
            Self::Lost => "loses a message",
            Self::HeldBack => "has a message held back",
            Self::CallerGone { .. } => "loses the connection of a caller that waits for an answer",
            Self::IoError => "gets an I/O error",
            Self::SlowSync => "has a sync held up",
            Self::CallerGivesUp => "has a caller that resets its connection after it has waited",
        }
    }

    /// Returns the connection that is reset when the fault ends.
    fn begin(self, world: &Handle, node: NodeId, lasts_us: u64) -> Option<u64> {
        let moments = world.device::<Moments>();
        match self {
            Self::Lost | Self::IoError => moments.set_fate(Fate::Fails),
            Self::HeldBack | Self::SlowSync => {
                moments.set_fate(Fate::Late { by_ns: lasts_us.saturating_mul(1_000) })
            }
            Self::CallerGone { nth } => {
                // A shrunk run can have fewer callers.
                let callers = callers(world, node);
                let caller = callers[nth.unwrap_or(0) as usize % callers.len()];
                world.device::<Tcp>().reset_connection(world, caller);
            }
            Self::CallerGivesUp => return Some(callers(world, node)[0]),
        }
        None
    }
}

fn callers(world: &Handle, node: NodeId) -> Vec<u64> {
    world.device::<Moments>().callers_of(Owner { node, incarnation: world.incarnation(node) })
}
