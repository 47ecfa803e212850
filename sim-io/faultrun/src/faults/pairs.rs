//! Plans a seed without faults, in which the HTTP client sends two requests at once, again and again.
//!
//! Not here: the requests and their verdict (`load::http::pairs`).

use std::time::Duration;

use super::planner::{Plan, Planner, Seed, Timeline};
use crate::model::pace::Pace;
use crate::model::parameters;
use crate::model::prepared::Prepared;
use crate::services::devices::ease_settings;

/// Each pair is tried at so many offsets, if the budget allows.
const TRIES: u32 = 24;
/// The budget in system calls. It takes about a CPU minute in a large application.
const CALLS: u64 = 350_000;
/// A create, the pair, a read and a delete. Attempts in series add to that, and some pairs need less.
const REQUESTS_PER_ATTEMPT: u64 = 5;
/// The client ends the run when it is done. Rate limits and caches can take much virtual time.
pub(super) const LONGEST_RUN: Duration = Duration::from_secs(6 * 3_600);

pub(super) struct Pairs;

impl Planner for Pairs {
    fn is_possible(&self, cluster: &Prepared, _pace: &Pace) -> bool {
        cluster.has_pairs()
    }

    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        let mut plan = Plan::after(drawn);
        plan.heal_at_ns = LONGEST_RUN.as_nanos() as u64;

        // The report says that a race needs no fault, so the links, disks and clocks are the usual ones.
        ease_settings(&mut plan.config);
        plan.config.clocks = Default::default();
        plan.config.bad_disks = Default::default();
        plan.config.lasting = None;

        // The first seed tries all pairs briefly. Each later one tries some in full, since a pair has to be learned in each run.
        let attempts = CALLS / (REQUESTS_PER_ATTEMPT * seed.pace.costs.operation).max(1);
        let skipped = seed.choices.turn.checked_sub(1).map(|earlier| earlier.wrapping_mul(attempts));

        plan.config.operations = 0;
        plan.config.parameters.pairs =
            Some(parameters::Pairs { tries: TRIES, calls: CALLS, skipped, only: None, showed_within: None });
        plan
    }
}
