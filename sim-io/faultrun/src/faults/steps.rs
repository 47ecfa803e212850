//! Plans a seed that interrupts the steps of a write: the removals, truncations, renames and other changes of files that the pilot run
//! has seen. Such a step lasts microseconds, so a fault at a random time hardly ever meets it.

use sim_io::FaultKind::{self, Kill, PowerOff};
use sim_world::fs::WorstCase;
use sim_world::moments::{FileChange, MomentKind};

use super::planner::{Plan, Planner, Seed, Strike, Timeline};
use crate::model::pace::{Pace, calm};
use crate::model::prepared::Prepared;
use crate::services::devices::use_usual_timers;

/// The fault after each kind of change, the most harmful first. A kill keeps what is visible. A power loss keeps the names, and loses
/// the data.
const FAULTS: [(MomentKind, FaultKind); 6] = [
    (MomentKind::Remove, Kill),
    (MomentKind::Truncate, Kill),
    (MomentKind::Rename, PowerOff),
    (MomentKind::Rename, Kill),
    (MomentKind::Create, Kill),
    (MomentKind::Write, Kill),
];
/// The faults of a seed last for about as many recovery times.
const MOST_PER_SEED: u64 = 5;
/// Each step is tried so often. Later seeds have mixed faults instead.
const LAPS: u64 = 2;

pub(super) struct Steps;

impl Planner for Steps {
    fn is_possible(&self, cluster: &Prepared, pace: &Pace) -> bool {
        self.turns(cluster, pace) > 0
    }

    /// A cluster that only appends to its files has none.
    fn turns(&self, cluster: &Prepared, pace: &Pace) -> u64 {
        let steps = steps(cluster, pace);
        if steps.iter().all(|(change, _)| change.kind == MomentKind::Write) {
            return 0;
        }
        (LAPS * steps.len() as u64).div_ceil(per_seed(pace, &steps))
    }

    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        let Seed { cluster, pace, .. } = seed;
        let steps = steps(cluster, pace);
        let count = per_seed(pace, &steps);
        let own = steps.iter().cycle().skip((seed.choices.turn * count) as usize % steps.len().max(1));

        let mut plan = Plan::after(drawn);
        use_usual_timers(&mut plan.config.network);
        plan.overrides.extend(WorstCase::DataLost.overrides(0));

        // The load stores something before the first fault, and after the last.
        let first_ns = (pace.ready + calm(&cluster.test, pace.recovery)).as_nanos() as u64;
        let gap_ns = plan.heal_at_ns.saturating_sub(first_ns) / (count + 1);
        for (number, (change, kind)) in (0..count).zip(own) {
            let when = change.next_after(first_ns + gap_ns / 2 + number * gap_ns);
            let strike = Strike { kind: *kind, hosts: vec![change.node], when, lasts: pace.recovery / 20 };
            plan.faults.push(strike.planned(cluster, 0));
        }
        plan
    }
}

/// Each change with each of its faults that the user allows.
fn steps<'a>(cluster: &Prepared, pace: &'a Pace) -> Vec<(&'a FileChange, FaultKind)> {
    let mut steps = Vec::new();
    for (moment, fault) in FAULTS {
        let targets = cluster.targets_of(fault);
        let changes =
            pace.changes.iter().filter(|change| change.kind == moment && targets.contains(&change.node));
        steps.extend(changes.map(|change| (change, fault)));
    }
    steps
}

/// As many as the budget has restarts for.
fn per_seed(pace: &Pace, steps: &[(&FileChange, FaultKind)]) -> u64 {
    let dearest = steps.iter().map(|(change, _)| pace.costs.of_restart(change.node)).max().unwrap_or(0);
    (2 * pace.costs.budget_of_rounds() / dearest.max(1)).clamp(1, MOST_PER_SEED)
}
