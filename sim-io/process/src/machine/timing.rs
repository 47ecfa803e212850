//! The settings that trade interleavings for speed, and the scheduling attributes of a thread.

use std::ffi::c_int;
use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::rng::Stream;

/// An affinity mask is one word.
pub(crate) const MAX_PROCESSORS: u32 = u64::BITS;

/// One in this many seeds has the slowest settings that the user has left open.
const SEEDS_PER_THOROUGH_SEED: u64 = 16;

/// Whether threads switch between system calls.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(crate) enum Switches {
    #[default]
    None,
    /// See [`crate::Process::switches_at_atomics`].
    Always,
    /// In the seeds that take this freedom of tokio, until the program renounces it.
    AsFreedom,
}

/// The user's choices: see [`crate::Process::fast`].
#[derive(Copy, Clone, Default)]
pub(crate) struct TimingOptions {
    pub(crate) processors: Option<u32>,
    pub(crate) timer_slack: Option<Duration>,
    pub(crate) is_fast: bool,
    pub(crate) switches: Switches,
}

/// The settings of one program in one run.
#[derive(Copy, Clone)]
pub(crate) struct Timing {
    pub(crate) processors: u32,
    /// The shortest sleep.
    pub(crate) timer_slack: Duration,
    /// The limit to which it grows while a thread of an executable does nothing but such sleeps.
    pub(crate) polling_slack: Duration,
    /// Another thread may run whenever an executable reads a clock.
    pub(crate) switches_at_clocks: bool,
    pub(crate) switches: Switches,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            processors: 4,
            timer_slack: Duration::from_micros(50),
            polling_slack: Duration::from_millis(1),
            switches_at_clocks: false,
            switches: Switches::None,
        }
    }
}

impl TimingOptions {
    /// Depends on the seed alone, so that restarts and shrinking keep the result.
    pub(crate) fn draw(self) -> Timing {
        let is_thorough =
            Stream::derive(Handle::current().seed(), "process timing").below(SEEDS_PER_THOROUGH_SEED) == 0;
        let drawn = match (self.is_fast, is_thorough) {
            (true, false) => {
                Timing { processors: 1, timer_slack: Duration::from_millis(10), ..Timing::default() }
            }
            (true, true) | (false, false) => Timing::default(),
            (false, true) => {
                Timing { polling_slack: Duration::ZERO, switches_at_clocks: true, ..Timing::default() }
            }
        };
        Timing {
            processors: self.processors.unwrap_or(drawn.processors),
            timer_slack: self.timer_slack.unwrap_or(drawn.timer_slack),
            polling_slack: if self.timer_slack.is_some() { Duration::ZERO } else { drawn.polling_slack },
            switches: match self.switches {
                Switches::AsFreedom if !Handle::current().takes_switches() => Switches::None,
                switches => switches,
            },
            ..drawn
        }
    }
}

impl Timing {
    pub(crate) fn all_processors(self) -> u64 {
        u64::MAX >> (MAX_PROCESSORS - self.processors)
    }
}

/// A thread inherits these from its creator. Priorities do not affect the choice of the next thread.
#[derive(Copy, Clone)]
pub(crate) struct Scheduling {
    /// Never empty.
    pub(crate) affinity: u64,
    /// With `SCHED_RESET_ON_FORK`.
    pub(crate) policy: c_int,
    pub(crate) nice: c_int,
    pub(crate) io_priority: c_int,
    pub(crate) timer_slack: Duration,
}

impl Scheduling {
    pub(super) fn new(timing: Timing) -> Self {
        let (affinity, timer_slack) = (timing.all_processors(), timing.timer_slack);
        Self { affinity, policy: libc::SCHED_OTHER, nice: 0, io_priority: 0, timer_slack }
    }

    pub(super) fn inherited(self) -> Self {
        Self { policy: self.policy & !libc::SCHED_RESET_ON_FORK, ..self }
    }

    /// A thread runs on the first processor that it may use.
    pub(crate) fn processor(self) -> u32 {
        self.affinity.trailing_zeros()
    }
}
