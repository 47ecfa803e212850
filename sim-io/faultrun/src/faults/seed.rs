//! Turns the [choices](super::choices) of a seed into its configuration and its faults.
//!
//! ```text
//!   choices ──► configuration ──► the simulator draws ──► the planner of the strategy ──► the faults of a first start, holds
//!               and times         mixed faults, if any
//! ```

use std::sync::{Arc, OnceLock};

use sim_io::simulation::{Draws, Stages};

use super::choices::{Chooser, Possible, STRATEGIES, Strategy};
use super::planner::{Seed, Timeline};
use super::{deploy, first_start, holds, mixed, pairs, upgrade};
use crate::model::choices::{Part, SeedChoices};
use crate::model::needs::{Calls, Needs};
use crate::model::pace::Pace;
use crate::model::parameters::Requests;
use crate::model::prepared::{Paced, Prepared};
use crate::model::{Simulation, SimulationConfig};
use crate::services::devices::use_usual_timers;

/// The delays from a marked moment to its fault. Calls that change files take a microsecond each.
const DELAYS_BEHIND_POINT_US: [u64; 3] = [10, 100, 1_000];

/// The results of the pilot runs. Each function may make such a run, so it is called only when a seed is needed.
pub(crate) trait Pilots: Send + Sync {
    /// The plan may lack the further collections of a large document.
    fn first(&self) -> &Paced;
    fn completed(&self) -> &Paced;
}

/// The source of a cluster's seeds.
struct Seeds {
    cluster: Arc<Prepared>,
    pilots: Arc<dyn Pilots>,
    seed_of_main: Option<u64>,
    chooser: OnceLock<Chooser>,
}

pub(super) fn draw(cluster: &Arc<Prepared>, simulation: Simulation, pilots: Arc<dyn Pilots>) -> Simulation {
    let seed_of_main = pairs::seed_of_main_collections(cluster);
    let seeds = Arc::new(Seeds { cluster: cluster.clone(), pilots, seed_of_main, chooser: OnceLock::new() });
    let [of_config, of_stages, of_outages, of_plan] = [(); 4].map(|()| seeds.clone());
    let longest_outage =
        move || of_outages.pilots.first().pace.longest_mixed_outage(&of_outages.cluster.test);

    simulation
        .swarm(&[cluster.hosts.len() as u16])
        .draw(move |draws, config| configure(&of_config.seed(draws), config))
        .choose_stages(Arc::new(move |seed| of_stages.stages(seed)))
        .long_outages_of(Arc::new(longest_outage))
        .draw_any_faults(move |draws, timeline| plan(&of_plan.seed(draws), timeline))
}

impl Seeds {
    fn pilot(&self, seed: u64) -> &Paced {
        if Some(seed) == self.seed_of_main { self.pilots.first() } else { self.pilots.completed() }
    }

    fn choices(&self, seed: u64) -> SeedChoices {
        let Paced { cluster, pace } = self.pilot(seed);
        let chooser = || Chooser::new(possible(cluster, pace));

        match self.seed_of_main {
            Some(main) if main == seed => pairs::for_main_collections(chooser().of_seed(seed), cluster, pace),
            Some(_) => pairs::beside_main_collections(self.chooser.get_or_init(chooser).of_seed(seed)),
            None => self.chooser.get_or_init(chooser).of_seed(seed),
        }
    }

    fn seed<'a>(&'a self, draws: &'a Draws) -> Seed<'a> {
        let Paced { cluster, pace } = self.pilot(draws.seed());
        Seed {
            cluster,
            measured_ready: pace.ready,
            pace: pace.clone().of_seed(cluster, draws),
            needs: Needs::of(cluster),
            choices: self.choices(draws.seed()),
            draws,
        }
    }

    fn stages(&self, seed: u64) -> Stages {
        let choices = self.choices(seed);
        if !choices.has(Part::MixedFaults) {
            return Stages::Only(Strategy::named(&choices.strategy).planner.drawn_faults(&self.cluster));
        }
        Stages::All {
            has_long_outage: choices.has(Part::LongOutage),
            has_rare_moments: choices.has(Part::RareMoments),
        }
    }
}

fn possible(cluster: &Prepared, pace: &Pace) -> Possible {
    let has_rollbacks = upgrade::has_rollbacks(cluster);
    let has_interruptions = !deploy::interruptions(cluster).is_empty();
    let has_first_starts = first_start::is_possible(cluster);
    let parts = [
        (Part::MixedFaults, true),
        (Part::LongOutage, true),
        (Part::RareMoments, true),
        (Part::FirstStart, has_first_starts),
        (Part::InterruptedStart, has_first_starts && !first_start::outages(cluster).is_empty()),
        (Part::Rollback, has_rollbacks),
        (Part::InterruptedUpgrade, has_interruptions),
        (Part::InterruptedRollback, has_rollbacks && has_interruptions),
        (Part::Holds, !holds::hosts(cluster).is_empty()),
        (Part::TestsDuringFaults, matches!(Needs::of(cluster).calls, Calls::RepeatedTests(_))),
        (Part::LongWatch, true),
    ];

    let strategies = STRATEGIES.iter().filter(|strategy| strategy.planner.is_possible(cluster, pace));
    Possible {
        has_new_version: cluster.has_deploys(),
        strategies: strategies
            .map(|strategy| (strategy.name, strategy.planner.turns(cluster, pace)))
            .collect(),
        parts: parts.into_iter().filter(|(_, is_possible)| *is_possible).map(|(part, _)| part).collect(),
        has_only_holds: cluster.test.faults.enabled.len() == 1,
    }
}

/// Sets the times of the seed, before any fault is drawn.
fn configure(seed: &Seed<'_>, config: &mut SimulationConfig) {
    config.parameters.choices = Some(seed.choices.clone());
    config.workloads = seed.cluster.test.clients;
    config.faults.behind_point_us = seed.draws.pick("calls behind a point", &DELAYS_BEHIND_POINT_US);
    seed.pace.configure(&seed.cluster.test, seed.draws, config);

    if seed.needs.needs_room() {
        use_usual_timers(&mut config.network);
    }
    if let Some(count) = seed.spread_calls() {
        let from_ms = seed.pace.ready.as_millis() as u64;
        let gap_us = (seed.pace.duration.as_micros() as u64 / count).max(1);
        config.operations = count;
        config.parameters.requests = Some(Requests { from_ms, gap_us });
    }

    first_start::configure(seed, config);
}

/// Completes a timeline that the simulator has drawn, and has fitted to the hosts that may be struck.
fn plan(seed: &Seed<'_>, timeline: &mut Timeline) {
    if seed.has(Part::MixedFaults) {
        mixed::complete(seed, timeline);
    }

    let mut plan = Strategy::named(&seed.choices.strategy).planner.plan(seed, timeline);
    first_start::add_power_loss(seed, &mut plan);
    if seed.has(Part::Holds) {
        holds::add(seed, &mut plan);
    }
    plan.add_to(timeline);
}
