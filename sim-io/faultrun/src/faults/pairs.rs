//! Plans a seed without faults, in which the HTTP client sends two requests at once, again and again.
//!
//! Not here: the requests and their verdict (`load::http::pairs`).

use std::time::Duration;

use super::planner::{Plan, Planner, Seed, Timeline};
use super::{choices, holds};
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

/// The seed with which a campaign begins, and the number of seeds that it has run when it has tried all pairs.
pub(crate) fn opening_seeds(cluster: &Prepared, pace: &Pace) -> Option<(u64, u64)> {
    let [plain, with_holds] = [0, 1].map(choices::seed_with_pairs);

    // A server that asks no other host seldom waits within a request, so only a hold lets another request overtake.
    let stores_by_itself = cluster.plan.collections().all(|collection| collection.reached.is_empty());
    // A small server is through both seeds in seconds, and a race without holds is the easier one to explain.
    let prefers_holds = stores_by_itself && pace.costs.has_large_start() && !holds::hosts(cluster).is_empty();

    cluster.has_pairs().then_some(if prefers_holds { (with_holds, plain + 1) } else { (plain, plain) })
}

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
