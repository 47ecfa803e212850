//! What a seed contains: first a configuration ([`Choices::configure`]), then faults ([`Choices::timeline`]).
//!
//! | stage | in which seeds | draws | streams | module |
//! |---|---|---|---|---|
//! | pursuit | some of a swarm | other faults, aimed at certain moments | `swarm: pursuit`, .. | `swarm` |
//! | swarm | all of a swarm | timeout, nodes, links, disks, kinds and pace of faults, schedule | `swarm: NAME` for each value | `swarm`, `surroundings` |
//! | losses | a set share | bad disks, lost disks or a lasting fault | `swarm: bad disks`, .. | `lasting` |
//! | fail points | all, if their share is set | only whether they are on; the run enables single ones | `swarm: fail points` | |
//! | the program's `draw` | all of a swarm | any change of the configuration | `swarm: NAME` | |
//! | throughput | a set share | nothing: it removes the pursuit, the losses and all faults | | `throughput` |
//! | long outage: times | every fourth, if set | its beginning and duration, which moves the end of the faults | `swarm: long outage: ..` | `long_outage` |
//! | clocks | all, if set | the drift of each process | `swarm: clock drift of NODE` | `lasting` |
//! | candidates | all | the nodes that a custom fault may strike: the traitors | `swarm: NAME` | |
//! | plan: outages | all | times; one fault at each | `plan`; `planned fault` with its id | `sequences` |
//! | plan: each other kind | all | times; one fault at each | the kind's name; the same with the fault's id | `sequences` |
//! | plan: harsh links | three in ten by default | long bursts of jitter, short writes and short reads; a third of these seeds lose their crashes and resets | as for each other kind | `harsh_links` |
//! | incidents | all | the faults of each | `incident: VARIANT` | `incidents` |
//! | rare moments | every fourth by default | 8 strikes that wait for a class of calls | `faults at a rare moment` with an id | `rare_moments` |
//! | premises | the same, unless the simulation has none | 24 faults that wait for a broken premise | the same | `rare_moments` |
//! | errors of disks | those with failing disks | for each, 4 errors that wait for a class of calls | the same | `rare_moments` |
//! | long outage: faults | those with its times | the outage, and the time in which workloads are idle | `swarm: long outage` | `long_outage` |
//! | targets | all, if kinds are limited or services named | the services that are struck; other targets | `swarm: some services`, .. | `targets` |
//! | probes | those with rare moments, or the program's choice | nothing: one entry lasts throughout | | `probing` |
//! | the program's `draw_faults` | all | any change of the faults | `swarm: NAME` | |
//!
//! `faultrun` uses the program's `draw` to fit the times of faults to the measured cluster. It chooses the [`Stages`] of each seed
//! itself, and adds the faults of its own planners at the end; see its `faults/choices.rs`.
//!
//! A stream is derived from the seed and its name, so one more stream changes no other. Within the stream of one fault the order is:
//! its kind (for outages), its duration, its trigger, then its targets and parameters (`kind`, `fault`).
//!
//! Invariant: the names of streams, the order of draws in each, and the ids of faults (`plan/ids.rs`) define what a seed means. A
//! change of any of them gives released seeds other runs.
//!
//! Beside the stages: `choices` has the settings, `draws` the streams of a configuration, `permitted` the faults that rare moments
//! and sweeps may add, and `edit` the random changes of a plan in a guided search.

mod draws;
mod choices;
mod stages;
mod surroundings;
mod swarm;
mod lasting;
mod throughput;
mod fault;
mod kind;
mod incidents;
mod harsh_links;
mod sequences;
mod permitted;
mod rare_moments;
mod probing;
mod long_outage;
mod targets;
mod edit;

use sim_ordered::CompactSort;
use sim_runtime::schedule::Schedule;

pub(crate) use choices::SeedFilter;
pub use choices::{Candidates, Choices, Probing};
pub use draws::Draws;
pub use edit::PlanEdit;
pub use long_outage::Longest;
pub use permitted::{Added, Enabled, Search};
pub use probing::probe_from;
pub use stages::Stages;

use crate::config::{CoreConfig, CoreTimeline};
use crate::net::TcpConfig;
use crate::plan::{Plan, PlanConfig, Table};
use long_outage::LongOutage;

/// A seed whose faults are not drawn yet.
pub struct Configured {
    pub draws: Draws,
    pub config: CoreConfig,
    /// With the weights and candidates that custom faults have in this seed.
    pub table: Table,
    pub stages: Stages,
    pub long_outage: Option<LongOutage>,
}

impl Choices {
    /// The configuration of `seed`, where the simulation says `usual`. `candidates` has an element for each custom kind of `table`.
    pub fn configure(
        &self,
        seed: u64,
        usual: &CoreConfig,
        table: &Table,
        candidates: &[Option<Candidates>],
    ) -> Configured {
        let (mut draws, mut config, mut table) = (Draws::new(seed), usual.clone(), table.clone());
        config.faults.aims.extend(self.aims.iter().filter(|_| !usual.faults.is_none()).cloned());
        let is_swarm = !self.processes.is_empty();
        draws.compares_throughput = throughput::is_compared(seed, self.throughput_percent);
        if is_swarm {
            if !draws.compares_throughput {
                swarm::draw_pursuit(self, &mut draws, &mut config, &mut table);
            }
            swarm::vary(self, &draws, &mut config, &mut table);
        }
        lasting::draw_loss(self, &draws, &mut config);
        config.fail_points |=
            self.fail_points_percent.is_some_and(|percent| draws.chance("fail points", percent * 10_000));
        if is_swarm {
            self.call_draw(&draws, &mut config, &mut table);
            if self.has_duration {
                config.faults.heal_at_ms = usual.faults.heal_at_ms;
            }
            if let Schedule::Pct { horizon_ms, .. } = &mut config.schedule {
                *horizon_ms = config.faults.heal_at_ms;
            }
        }
        let usual_stages = || Stages::usual(seed, self.rare_moments_percent);
        let stages = self.stages.as_ref().map_or_else(usual_stages, |choose| choose(seed));
        if draws.compares_throughput {
            throughput::calm_down(&mut config);
        }
        let long_outage = self
            .longest_outage
            .as_ref()
            .filter(|_| stages.has_long_outage() && !draws.compares_throughput)
            .and_then(|longest| LongOutage::draw(&draws, longest, &mut config.faults));
        if long_outage.is_some() {
            // With shorter waits, TCP would give up in an outage that it outlasts on Linux.
            let TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, .. } = usual.network.tcp;
            config.network.tcp = TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, ..config.network.tcp };
        }
        if self.clock_drift_percent > 0 {
            lasting::draw_clocks(&draws, &mut config, self.clock_drift_percent);
        }
        config.faults = config.faults.for_nodes(config.processes, config.workloads);
        draw_candidates(candidates, &Draws::new(seed), config.processes, &mut table);
        Configured { draws, config, table, stages, long_outage }
    }

    /// Draws the faults of a seed.
    pub fn timeline(&self, configured: Configured) -> CoreTimeline {
        let (mut plan, draws, config) = self.draw_plan(configured);
        plan.put_built_in_first();

        let mut timeline = CoreTimeline { seed: draws.seed, config, plan, overrides: Vec::new() };
        if let Some(draw_faults) = &self.draw_faults
            && !draws.compares_throughput
        {
            draw_faults(&draws, &mut timeline);
        }
        timeline
    }

    /// Whether the program's `draw_faults` adds faults that a test relies on.
    pub fn has_script(&self) -> bool {
        self.draw_faults.is_some() && !self.is_own_planner
    }

    /// The faults of a seed before the program's `draw_faults`.
    pub fn drawn_plan(&self, configured: Configured) -> Plan {
        self.draw_plan(configured).0
    }

    fn draw_plan(&self, configured: Configured) -> (Plan, Draws, CoreConfig) {
        let Configured { draws, config, mut table, stages, long_outage } = configured;
        let seed = draws.seed;
        let heal_at_ms = long_outage.map_or(config.faults.heal_at_ms, |long| long.from_ms);
        let mut usual = PlanConfig { heal_at_ms, ..config.faults.clone() };
        stages.limit(&mut usual, &mut table);
        let usual = &usual;

        let mut plan = sequences::plain_plan(seed, usual, &table);
        if draws.compares_throughput {
            return (Plan { kinds: Vec::new(), ..plan.without_faults() }, draws, config);
        }
        harsh_links::spare_connections(&mut plan, seed);
        let has_rare_moments = stages.has_rare_moments();
        if has_rare_moments {
            rare_moments::aim_at_classes(&mut plan, seed, usual);
        }
        if has_rare_moments && self.has_premises {
            rare_moments::aim_at_premises(&mut plan, seed, usual);
        }
        if self.rare_moments_percent > 0 && matches!(stages, Stages::All { .. }) {
            rare_moments::aim_at_failing_disks(&mut plan, seed, usual, &config);
        }
        if let Some(long_outage) = long_outage {
            long_outage.add_to(&mut plan, &draws, &config.faults);
        }
        targets::fit(&mut plan, &draws, &table.reach, &self.services);
        if self.probing.as_ref().is_some_and(|probing| probing.is_wanted(&config, &plan, has_rare_moments)) {
            probe_from(&mut plan, 0, &config);
        }
        (plan, draws, config)
    }

    /// A program that switches off the built-in faults also switches off the custom ones.
    fn call_draw(&self, draws: &Draws, config: &mut CoreConfig, table: &mut Table) {
        let Some(draw) = &self.draw else { return };
        let was_none = config.faults.is_none();
        draw(draws, config);
        if !was_none && config.faults.is_none() {
            table.disable_custom();
        }
    }
}

/// Sets the nodes that custom faults may strike. A fault that is left without any is not drawn.
fn draw_candidates(candidates: &[Option<Candidates>], draws: &Draws, processes: u16, table: &mut Table) {
    for (kind, candidates) in table.custom.iter_mut().zip(candidates) {
        let Some(candidates) = candidates else { continue };
        kind.candidates = candidates(draws, processes);
        kind.candidates.compact_sort();
        if kind.candidates.is_empty() {
            kind.weight = 0;
        }
    }
}
