//! The methods with which a simulation says how its seeds differ.
//!
//! Not here: the draws (`crate::draw`).

use std::sync::Arc;
use std::time::Duration;

use super::{
    Draws, Parameters, Simulation, SimulationConfig, SimulationTimeline, Stages, erase_timeline, millis,
    typed_timeline,
};
use crate::plan::{Aim, PlanConfig};

/// Configurations that differ from seed to seed.
impl<P: Parameters> Simulation<P> {
    /// Every seed has a configuration of its own: one of these numbers of processes, some of the workloads, some
    /// kinds of the faults at another rate and with other aims, harsher or milder links and disks, another schedule. What
    /// the simulation says is the middle that draws are around; its [duration](Simulation::duration) stays.
    ///
    /// # Panics
    /// If no number of processes is given.
    #[must_use]
    pub fn swarm(mut self, processes: &[u16]) -> Self {
        assert!(!processes.is_empty(), "a swarm has some number of processes");
        self.core.choices.processes = processes.to_vec();
        self
    }

    /// Draws of the program's own, for a [`Simulation::swarm`]: parameters, and whatever has to fit them. Called for each
    /// seed, when everything else is drawn.
    #[must_use]
    pub fn draw(mut self, draw: impl Fn(&Draws, &mut SimulationConfig<P>) + Send + Sync + 'static) -> Self {
        self.core.choices.draw = Some(Arc::new(move |draws, config| {
            let mut typed = config.typed();
            draw(draws, &mut typed);
            *config = typed.erased();
        }));
        self
    }

    /// Faults of the program's own choice: combinations, and faults that fit its parameters. Called for each seed, when
    /// the random faults are drawn. It may add and remove faults, and must leave the configuration as it is. A test is no pass if
    /// an added fault is injected in none of its seeds. For a fault at a step of the test, [`script`](crate::script) is shorter.
    ///
    /// ```
    /// # use sim_io::nemesis::{Target, When, faults::Kill, PlannedFault};
    /// # use sim_io::{PlanConfig, Scenario, Simulation, probe::PREMISE_BROKEN};
    /// let simulation = Simulation::new("store").processes(3, |_| async {}).faults(PlanConfig::all());
    /// let simulation = simulation.draw_faults(|draws, timeline| {
    ///     let when = When::Point { name: PREMISE_BROKEN, after_ns: 0, delay_us: 0 };
    ///     let (what, lasts_us) = (Kill { target: Target::Hit }.into(), draws.doubling("downtime", 100, 9_000));
    ///     PlannedFault { id: 0, when, what, lasts_us }.add_to(timeline);
    /// });
    /// assert!(simulation.timeline(1).plan.faults.last().is_some_and(|fault| fault.trigger.is_aimed()));
    /// ```
    #[must_use]
    pub fn draw_faults(
        mut self,
        draw: impl Fn(&Draws, &mut SimulationTimeline<P>) + Send + Sync + 'static,
    ) -> Self {
        self.core.choices.draw_faults = Some(Arc::new(move |draws, timeline| {
            let mut typed = typed_timeline(timeline);
            draw(draws, &mut typed);
            *timeline = erase_timeline(&typed);
        }));
        self
    }

    /// How long the program waits before it takes silence for a failure: an election timeout, a lease. Programs read it from
    /// [`SimulationConfig::timeout_ms`]. A [`Simulation::swarm`] draws it from a third to five times as long, and makes
    /// latencies, syncs and faults longer or shorter in proportion.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.core.config.timeout_ms = millis(timeout).max(1);
        self.core.choices.has_timeout = true;
        self
    }

    /// Other faults for some seeds of a [`Simulation::swarm`], which are after one kind of moment. Most seeds have one of
    /// the aims of faults, each as often as its weight says in proportion to the others; [`Draws::pursuit`] says which.
    #[must_use]
    pub fn pursuit(mut self, name: &'static str, weight: usize, faults: PlanConfig) -> Self {
        self.core.choices.pursuits.extend(std::iter::repeat_n((name, faults), weight));
        self
    }

    /// So many percent of the seeds have further faults, which begin right after rare calls of a process, such as the truncation
    /// inside `fs::write`, and after broken protocol rules. The default is 25. See `docs/design/seed.md` in the manual.
    ///
    /// # Panics
    /// If it is more than 100.
    #[must_use]
    #[track_caller]
    pub fn rare_moments(mut self, percent_of_seeds: u32) -> Self {
        assert!(percent_of_seeds <= 100, "invalid share of {percent_of_seeds} %: must be at most 100");
        self.core.choices.rare_moments_percent = percent_of_seeds;
        self
    }

    /// Only in so many percent of the seeds may the program's [fail points](crate::fail_point!) fire. The default is 100, and 0 with
    /// [`PlanConfig::none`]. Each of these seeds enables some of them, or none.
    ///
    /// # Panics
    /// If it is more than 100.
    #[must_use]
    #[track_caller]
    pub fn fail_points(mut self, percent_of_seeds: u32) -> Self {
        assert!(percent_of_seeds <= 100, "invalid share of {percent_of_seeds} %: must be at most 100");
        self.core.choices.fail_points_percent = Some(percent_of_seeds);
        self
    }

    /// In so many percent of the seeds, disks of a minority of the processes fail, fill up or rot. They are repaired when the
    /// faults are over, and processes that they have stopped are started again.
    #[must_use]
    pub fn bad_disks(mut self, percent_of_seeds: u32) -> Self {
        self.core.choices.bad_disks_percent = percent_of_seeds;
        self
    }

    /// In so many percent of the other seeds, a minority of the processes lose their disks: after a power loss, they start with
    /// an empty one. For them, that looks like a first start. [`Node::incarnation`](super::Node::incarnation) tells the difference.
    #[must_use]
    pub fn lost_disks(mut self, percent_of_seeds: u32) -> Self {
        self.core.choices.lost_disks_percent = percent_of_seeds;
        self
    }

    /// The clocks of the processes run fast or slow, by up to so many percent.
    #[must_use]
    pub fn clock_drift(mut self, percent: u8) -> Self {
        self.core.choices.clock_drift_percent = percent;
        self
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Shrinking may try these numbers of processes, too. Those of a [`Simulation::swarm`] it tries in any case.
    #[must_use]
    pub fn shrink_to(mut self, processes: &[u16]) -> Self {
        self.core.choices.fewer_processes = processes.to_vec();
        self
    }

    /// [`Simulation::draw_faults`], for a program that draws faults at random, of which some may never strike.
    #[must_use]
    pub fn draw_any_faults(
        mut self,
        draw: impl Fn(&Draws, &mut SimulationTimeline<P>) + Send + Sync + 'static,
    ) -> Self {
        self.core.choices.is_own_planner = true;
        self.draw_faults(draw)
    }

    /// Lets the program choose what the simulator draws for each seed, in place of the usual shares of seeds.
    #[must_use]
    pub fn choose_stages(mut self, choose: Arc<dyn Fn(u64) -> Stages + Send + Sync>) -> Self {
        self.core.choices.stages = Some(choose);
        self
    }

    /// Adds to the aims of [`Simulation::faults`], before or after that call.
    #[must_use]
    pub fn also_aiming_at(mut self, aims: &[Aim]) -> Self {
        self.core.choices.aims.extend_from_slice(aims);
        self
    }

    /// Declares that no invariant reports a broken premise, so that no fault waits for one. Released programs report premises
    /// without a declaration, so this cannot be the default.
    #[must_use]
    pub fn without_premises(mut self) -> Self {
        self.core.choices.has_premises = false;
        self
    }
}

#[cfg(test)]
mod tests {
    use sim_runner::scenario::Scenario;
    use sim_runtime::probe::Moment;
    use sim_runtime::schedule::Schedule;

    use super::*;
    use crate::nemesis::FaultKind;
    use crate::net::NetConfig;

    const SEEDS: u64 = 2_000;
    const SENT: Moment = Moment::new("sent");

    fn simulation() -> Simulation<u64> {
        Simulation::with_parameters("any", 50)
            .processes(3, |_| async {})
            .workloads(4, |_| async {})
            .faults(PlanConfig { aims: vec![Aim::Point(SENT)], ..PlanConfig::all() })
            .duration(Duration::from_secs(1))
            .swarm(&[3, 5])
            .draw(|draws, config| config.parameters = draws.pick("patience", &[50, 10, 90]))
    }

    fn share(is: impl Fn(&SimulationConfig<u64>) -> bool) -> u64 {
        (1..=SEEDS).filter(|seed| is(&simulation().config(*seed))).count() as u64 * 100 / SEEDS
    }

    #[test]
    fn a_configuration_is_a_function_of_its_seed_and_extremes_are_drawn() {
        assert_eq!(simulation().config(7), simulation().config(7));
        for (what, least) in [
            (share(|c| c.processes == 5), 35),
            (share(|c| c.workloads == 1), 20),
            (share(|c| c.parameters == 10), 25),
            (share(|c| c.network.loss_per_million == 0), 15),
            (share(|c| c.network.loss_per_million >= 80_000), 15),
            (share(|c| c.disk.fsync_max_us < 1_000), 5),
            (share(|c| c.faults.kinds.len() == 1 + crate::plan::HARSH_KINDS.len()), 3),
            (share(|c| c.faults.kinds.len() == PlanConfig::all().kinds.len()), 15),
            (share(|c| c.faults.aimed_per_million == 900_000), 30),
            (share(|c| matches!(c.schedule, Schedule::Pct { .. })), 20),
        ] {
            assert!(what >= least, "{what} % of the seeds, not {least}");
        }
    }

    #[test]
    fn nothing_is_switched_on_that_the_simulation_does_not_have() {
        let quiet = simulation().faults(PlanConfig::only(&[FaultKind::Pause])).network(NetConfig::reliable());
        for seed in 1..=SEEDS {
            let config = quiet.config(seed);
            assert!(config.faults.kinds.keys().eq([&FaultKind::Pause]), "seed {seed}");
            assert!(config.faults.aims.is_empty() && config.faults.every_min_ms > 0, "seed {seed}");
            assert_eq!(
                config.network.loss_per_million + config.network.duplicate_per_million,
                0,
                "seed {seed}"
            );
            assert!((1..=4).contains(&config.workloads), "seed {seed}");
            assert!(config.bad_disks.is_empty() && config.clocks.is_empty(), "seed {seed}");
            assert_eq!((config.timeout_ms, config.faults.heal_at_ms), (100, 1_000), "seed {seed}");
        }
    }

    #[test]
    fn a_minority_loses_its_disks_and_no_other_seed_changes() {
        let (usual, losing) = (simulation().bad_disks(20), simulation().bad_disks(20).lost_disks(50));
        let mut lost = 0;
        for seed in 1..=SEEDS {
            let config = losing.config(seed);
            if config.bad_disks.values().any(|disk| disk.lost_with_power) {
                lost += 1;
                assert!(config.bad_disks.len() <= usize::from(config.processes) / 2, "seed {seed}");
            } else {
                assert_eq!(config, usual.config(seed));
            }
        }
        assert!((30..50).contains(&(lost * 100 / SEEDS)), "{lost}");
    }

    #[test]
    fn latencies_syncs_and_faults_are_in_proportion_to_the_timeout() {
        let simulation = simulation().timeout(Duration::from_millis(100));
        let configs: Vec<_> = (1..=SEEDS).map(|seed| simulation.config(seed)).collect();
        assert!(configs.iter().any(|c| c.timeout_ms < 40) && configs.iter().any(|c| c.timeout_ms > 400));
        for SimulationConfig { timeout_ms, network, disk, faults, .. } in &configs {
            assert!(network.latency_max_us <= timeout_ms * 200, "{timeout_ms} ms: {network:?}");
            assert!(disk.fsync_max_us <= timeout_ms * 400, "{timeout_ms} ms: {disk:?}");
            assert!(faults.every_max_ms <= timeout_ms * 15, "{timeout_ms} ms: {faults:?}");
        }
    }

    #[test]
    fn a_pursuit_replaces_the_faults_and_names_itself() {
        let hunted = PlanConfig::only(&[FaultKind::Isolate]);
        let simulation = simulation().pursuit("senders", 1, hunted).draw(|draws, config| {
            config.parameters = u64::from(draws.pursuit() == Some("senders"));
        });
        let isolates = |config: &SimulationConfig<u64>| config.faults.kinds.keys().eq([&FaultKind::Isolate]);
        let pursued = (1..=SEEDS).map(|seed| simulation.config(seed)).filter(|c| c.parameters == 1).count();
        assert!((60..80).contains(&(pursued * 100 / SEEDS as usize)), "{pursued}");
        let all = (1..=SEEDS).map(|seed| simulation.config(seed));
        assert!(all.filter(|config| config.parameters == 1).all(|config| isolates(&config)));
    }
}
