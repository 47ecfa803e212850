//! Explains the failures of real programs: their SQL, their threads, and why their tests are flaky. It has no stable API.
//!
//! Only node processes and task nodes need this, so a program for `sim-io` alone does not compile it. `sim-process` links this crate,
//! which then adds its explanations to all simulations of the executable, as their [`Diagnoser`].
//!
//! | module | contents |
//! |---|---|
//! | [`pools`] | threads that task nodes share: through a static or a shared value, or as real ones |
//! | `databases` | the sessions of PostgreSQL, MySQL and Redis, in words |
//! | `overlap` | two HTTP requests at once, with the statements of each |
//! | `fewer_holds` | shrinks the holds of threads |
//! | `race` | held threads, and what the others did meanwhile |
//! | [`causes`] | shrinks the failure of a test command, and names its cause |
//!
//! Not here: the story of a run, and the observations that any program can get (`sim_io::story`).

pub mod pools;
mod databases;
mod overlap;
mod fewer_holds;
mod race;
pub mod causes;

use std::sync::Arc;

use sim_io::diagnoser::Diagnoser;

inventory::submit! {
    Diagnoser {
        new_thread_check: || Arc::new(pools::Pools::default()),
        decode_session: databases::decode_session,
        split_stream: databases::resp::values,
        describe_message: databases::resp::describe,
        find_overlap: overlap::find_overlap,
        shrink_holds: fewer_holds::shrink_holds,
        explain_race: race::explain_race,
        shrink_to_causes: causes::shrink_to_causes,
    }
}

/// The items of a `Scenario` that draws the same timelines as the simulation in its field `core`.
macro_rules! timelines_of_core {
    () => {
        type Config = sim_io::simulation::CoreConfig;
        type Plan = sim_world::plan::Plan;

        fn config(&self, seed: u64) -> Self::Config {
            self.core.config(seed)
        }

        fn plan(&self, seed: u64, config: &Self::Config) -> Self::Plan {
            self.core.plan(seed, config)
        }
    };
}
use timelines_of_core;
