//! Mixed faults: faults of all enabled kinds, which the simulator draws at random times, and those that faultrun adds to them.

use sim_io::nemesis::faults::{Kill, PowerOff};
use sim_io::nemesis::{self, Action, Target};

use super::planner::{Plan, Planner, Seed, Timeline};
use super::weights::BUDGETS_OF_MIXED_RESTARTS;
use super::{client_pauses, early_answers, losses};
use crate::model::costs::Costs;
use crate::model::faults::Fault;

/// The steps of a rolling deploy and the faults at rare moments have ids from here on.
const FIRST_OF_INCIDENTS: u32 = 1_000_000_000;

/// The strategy whose seeds have nothing but mixed faults.
pub(super) struct Mixed;

impl Planner for Mixed {
    fn plan(&self, _seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        Plan::after(drawn)
    }
}

/// Fits the faults that the simulator has drawn to the cluster. Any strategy can have them.
pub(super) fn complete(seed: &Seed<'_>, timeline: &mut Timeline) {
    limit_restarts(&seed.pace.costs, timeline);

    if seed.cluster.test.faults.has(&Fault::PauseClient) {
        client_pauses::draw(seed.draws, timeline);
    }
    losses::draw_absent_peers(seed.cluster, seed.draws, timeline);
    early_answers::draw(seed.cluster, seed.draws, timeline);
}

/// Leaves out the restarts that exceed the budget. The last ones stay, since the load has stored most by then.
fn limit_restarts(costs: &Costs, timeline: &mut Timeline) {
    let of_all: u64 = costs.restarts.values().sum();
    let of_any = of_all / u64::from(timeline.config.processes).max(1);
    let cost = |target: &Target| match target {
        Target::Nodes(nodes) => nodes.iter().filter_map(|node| costs.restarts.get(node)).sum(),
        Target::AllServers => of_all,
        Target::Hit | Target::Role(_) => of_any,
    };

    let mut left = BUDGETS_OF_MIXED_RESTARTS * costs.budget_of_rounds();
    timeline.plan.faults.reverse();
    timeline.plan.faults.retain(|fault| match &fault.action {
        Action::BuiltIn(
            nemesis::Fault::Kill(Kill { target }) | nemesis::Fault::PowerOff(PowerOff { target }),
        ) if fault.id < FIRST_OF_INCIDENTS => {
            left.checked_sub(cost(target)).map(|rest| left = rest).is_some()
        }
        _ => true,
    });
    timeline.plan.faults.reverse();
}
