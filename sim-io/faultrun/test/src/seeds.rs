//! What each seed of a command contains.
//!
//! | seed | holds | delays | time, order of folders, random bytes |
//! |---|---|---|---|
//! | 1 | no | no | at the recorded date, by name, fixed |
//! | 5, 9, 13 and so on | only before the jobs of tokio's blocking pool | in all processes | drawn |
//! | the others | yes | in processes with one thread | drawn |
//!
//! Not here: the seeds that keep the order of tokio's tasks, which are 1, 9, 17 and so on (`tokio_order` in crate `sim-runtime`).

use std::time::Duration;

use sim_io::NodeId;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::SimulationTimeline;
use sim_world::circumstances::{Circumstances, LONGEST_DELAY, Selection};
use sim_world::holds::{HOLD_THREADS, LONGEST_US};

use super::suite::Suite;

/// The seed that is most like a run on an idle machine.
pub(super) const UNDISTURBED: u64 = 1;

/// Holds use up the time for delays before a test runner has reached its test. A failure without them is also easier to explain.
const SEEDS_PER_UNHELD: u64 = 4;
/// The run that builds the code has this time before the first seed starts.
const TIME_OF_BUILD: Duration = Duration::from_secs(60);

/// The seeds of one simulation. Without `has_holds`, they have neither holds nor delays.
#[derive(Copy, Clone)]
pub(super) enum Seeds {
    /// For the run that builds the code.
    Build {
        date: Duration,
    },
    Varied {
        date: Duration,
        has_holds: bool,
        max_delay: Option<Duration>,
    },
}

impl Seeds {
    /// Adds the faults and circumstances of its seed to `timeline`. Threads of `node` are held for at most the time `until`.
    pub(super) fn draw(
        self,
        timeline: &mut SimulationTimeline<()>,
        node: NodeId,
        until: Duration,
        suite: &Suite,
        selection: Option<Selection>,
    ) {
        let seed = timeline.seed;
        let (is_held, circumstances) = match self {
            Self::Build { date } => (false, Circumstances::plain(date)),
            Self::Varied { date, .. } if seed == UNDISTURBED => {
                (false, Circumstances::plain(date + TIME_OF_BUILD))
            }
            Self::Varied { date, has_holds, max_delay } => {
                let is_held = has_holds && seed % SEEDS_PER_UNHELD != UNDISTURBED;
                let mut drawn = Circumstances::draw(seed, date, is_held);
                drawn.lateness.take_if(|_| !has_holds);
                let has_late_jobs = has_holds && !is_held && suite.has_jobs;
                (is_held || has_late_jobs, Circumstances { max_delay, has_late_jobs, ..drawn })
            }
        };

        if is_held {
            let holds = PlannedCustomFault::new(
                HOLD_THREADS,
                When::At { at_ns: 0 },
                Target::Nodes(vec![node]),
                until,
            );
            holds.with(LONGEST_US, LONGEST_DELAY.as_micros() as u64).add_to(timeline);
        }
        Circumstances { selection, ..circumstances }.put_in(&mut timeline.overrides);
    }
}
