//! Tells a race from a tight margin. A hold or another seed changes both the order of threads and the time that they take.

use std::time::Duration;

use sim_io::simulation::{Core, CoreTimeline};
use sim_world::thread_log::Focus;

use super::runs::Seen;
use super::{Inquiry, under_seed};
use crate::race::{HoldEffect, Race, find_race};

/// No test has a margin as small as this.
pub(super) const NO_TIME: Duration = Duration::from_micros(20);
/// The stack of a call takes about a millisecond.
const LAST_CALLS: u64 = 2_000;

/// The steps of the threads in the run `seen` of `timeline`. It takes one or two runs.
fn steps_of(core: &Core, timeline: &CoreTimeline, seen: &Seen) -> Option<Race> {
    let holds = 0..seen.holds.len() + seen.delays.len();
    let first_call = holds.is_empty().then(|| seen.calls.saturating_sub(LAST_CALLS));
    find_race(core, timeline, &seen.report, Focus { holds, first_call, chosen_calls: Vec::new() }, false)
}

/// Why the few holds or delays of a run make it fail, if that can be seen. They must be as short as the failure allows.
pub(super) fn effect_of_holds(core: &Core, timeline: &CoreTimeline, seen: &Seen) -> Option<HoldEffect> {
    if seen.paused() <= NO_TIME {
        return Some(HoldEffect::Order);
    }
    steps_of(core, timeline, seen)?.effect()
}

impl Inquiry<'_> {
    /// For a failure without holds and delays that depends on the seed. Simulated time also passes in loops, on the disk and on the
    /// network, and can exceed a margin there.
    pub(super) fn is_only_order(&self) -> bool {
        let seen = self.seen();
        if seen.lasts <= NO_TIME {
            return true;
        }

        let may_look = !self.trials.is_stopped() && self.observed.may_run(2);
        let race = may_look.then(|| steps_of(self.observed.core, self.trials.best(), &seen)).flatten();
        race.is_some_and(|race| race.has_conflict() || !race.has_timeout())
            && self.fails_with_instant_devices()
    }

    fn fails_with_instant_devices(&self) -> bool {
        let mut instant = self.trials.best().clone();
        instant.config.network.latency_min_us = 1;
        instant.config.network.latency_max_us = 2;
        instant.config.disk.fsync_min_us = 1;
        instant.config.disk.fsync_max_us = 2;

        let fails = |timeline: &CoreTimeline| self.trials.fails(timeline) == Some(true);
        fails(&instant) || (0..3).any(|number| fails(&under_seed(&instant, number)))
    }
}
