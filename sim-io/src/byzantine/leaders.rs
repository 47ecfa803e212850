//! [`Leaders`]: the leader of each view, as a parameter of a run.

use serde::{Deserialize, Serialize};
use sim_runtime::NodeId;

use super::traitors;
use crate::simulation::Draws;

/// The number of views that are drawn. The schedule repeats after them and one rotation.
const DRAWN_VIEWS: usize = 32;

/// A schedule of leaders. By default the processes lead in turn.
///
/// Most attacks need a Byzantine server that leads several views in a row, which a rotation never has. Keep a schedule in the
/// program's parameters, and draw it for each seed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Leaders(Vec<NodeId>);

impl Leaders {
    /// Draws a schedule in which leaders tend to stay, and a Byzantine server of this seed leads more often than the others.
    ///
    /// Every schedule contains a full rotation, so a protocol that makes progress with leaders in turn also does with it.
    ///
    /// # Panics
    /// If there are no processes.
    pub fn draw(draws: &Draws, processes: u16) -> Self {
        let (mut stream, traitor) = (draws.stream("leaders"), traitors::drawn(draws, processes, 1)[0]);
        if stream.chance(100_000) {
            return Self::default();
        }
        let (stays, favoured) = (stream.below(800_000) as u32, stream.below(500_000) as u32);
        let mut leaders = Vec::new();
        while leaders.len() < DRAWN_VIEWS {
            leaders.push(match leaders.last() {
                Some(leader) if stream.chance(stays) => *leader,
                _ if stream.chance(favoured) => traitor,
                _ => NodeId(stream.range(1, processes.into()) as u16),
            });
        }
        // Three more, so that it has every four consecutive leaders of a rotation.
        leaders.extend((1..=processes).cycle().take(usize::from(processes) + 3).map(NodeId));
        Self(leaders)
    }

    /// The leader of `view`. Shrinking can leave fewer `processes` than the schedule was drawn for.
    ///
    /// # Panics
    /// If there are no processes.
    pub fn of(&self, view: u64, processes: u16) -> NodeId {
        let place = view.checked_rem(self.0.len() as u64);
        let turn = place.map_or(view, |place| self.0[place as usize].0.saturating_sub(1).into());
        NodeId((turn % u64::from(processes)) as u16 + 1)
    }
}
