//! Many runs of a simulation: searches, and checks of determinism.
//!
//! Not here: how they choose what to run (`sim_runner::explore`, `sim_runner::determinism`).

use std::sync::Arc;

use sim_runner::determinism;
use sim_runner::explore::{self, EditScript, Exploration, Explored, Lost, Settings, Stable};
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::RunReport;

use super::{Core, Parameters, Simulation, SimulationConfig};
use crate::nemesis::Plan;

/// Searches. Each takes the simulation: its runs go on several threads.
impl<P: Parameters> Simulation<P> {
    /// Runs seeds from 1 on until `plateau_seeds` in a row show no state, near miss or step of an assertion that is new,
    /// or `max_seeds` were run, which [`Stable::line`] says. Needs no assertion: see [`Scenario::signature`].
    pub fn until_coverage_stable(self, plateau_seeds: u64, max_seeds: u64) -> Stable {
        let Exploration { workers, .. } = Exploration::default();
        let hung_after = Settings::default().hung_after;
        explore::until_coverage_stable(&Arc::new(self.core), workers, (plateau_seeds, max_seeds), hung_after)
    }

    /// Checks that each of these seeds runs alike every time; see [`sim_runner::determinism`].
    #[must_use = "a divergence is returned; `expect_deterministic` panics"]
    pub fn check_determinism(&self, seeds: impl IntoIterator<Item = u64>) -> determinism::Checked {
        self.check_determinism_as(seeds, &determinism::Settings::default())
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Searches from states that are worth having. More can be said with [`Simulation::explore_as`].
    pub fn explore(self, exploration: Exploration) -> Explored<SimulationConfig<P>, Plan> {
        self.explore_as(&Settings { exploration, ..Settings::default() })
    }

    /// Searches as these settings say.
    pub fn explore_as(self, settings: &Settings) -> Explored<SimulationConfig<P>, Plan> {
        explore::explore(&Arc::new(self), settings, |_| {})
    }

    /// Follows a recipe from a seed and runs what comes of it.
    ///
    /// # Errors
    /// When a moment of the recipe does not come.
    pub fn replay_timeline(&self, seed: u64, recipe: &EditScript) -> Result<RunReport, Lost> {
        let timeline = recipe.follow(self, &self.timeline(seed))?;
        Ok(self.replay(&timeline))
    }

    /// The same as these settings say, which can accept known causes:
    ///
    /// ```
    /// # use sim_io::simulation::Simulation;
    /// use sim_runner::determinism::Settings;
    ///
    /// # fn check(simulation: &Simulation) -> Result<(), String> {
    /// let accept = vec!["std::time::SystemTime: hyper".parse()?];
    /// let settings = Settings { accept, ..Settings::default() };
    /// simulation.check_determinism_as(1..10, &settings).expect_deterministic();
    /// # Ok(())
    /// # }
    /// ```
    #[must_use = "a divergence is returned; `expect_deterministic` panics"]
    pub fn check_determinism_as(
        &self,
        seeds: impl IntoIterator<Item = u64>,
        settings: &determinism::Settings,
    ) -> determinism::Checked {
        self.core.note_threads_of_caller();
        self.core.check_determinism(seeds.into_iter().collect(), settings)
    }
}

impl Core {
    fn check_determinism(&self, seeds: Vec<u64>, settings: &determinism::Settings) -> determinism::Checked {
        determinism::check(self, seeds, settings, |_| {})
    }
}
