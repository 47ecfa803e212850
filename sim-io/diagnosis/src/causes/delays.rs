//! Shrinks the delays of a failure to one that is as short as possible, and says where it is.

use std::time::Duration;

use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::hang::Examiner;
use sim_runner::scenario::run_in;
use sim_runtime::words::{counted, listed};
use sim_world::circumstances::calendar::{SECOND, end_of};
use sim_world::circumstances::{Circumstances, LONGEST_DELAY, PauseInDependency, Style};

use super::runs::{Seen, run_seen};
use super::{Cause, Inquiry, Part};

/// So many of the delays that are left are tried alone, with the length of all.
const TRIED_ALONE: usize = 6;
/// No machine is more punctual.
const SHORTEST: Duration = Duration::from_micros(100);

type Pinned = Vec<(u64, Duration)>;

/// The words for the place of the last hold or delay that was `seen` in `timeline`, if its innermost line is a dependency's.
pub(super) fn place_in_program(core: &Core, timeline: &CoreTimeline, seen: &Seen) -> Option<String> {
    const MOST_AWAITS: usize = 3;
    let at_ns = match seen.last_pause.as_ref()? {
        PauseInDependency::CalledAt(line) => return Some(format!(" at {line}")),
        PauseInDependency::BetweenPolls { at_ns } => *at_ns,
    };

    let run = |context: &_| run_in(core, timeline, context);
    let examiner = Examiner { run: &run, report: &seen.report, node_name: &|_| "the test".to_owned() };
    let awaits = examiner.awaits_at(at_ns);
    if awaits.is_empty() {
        return None;
    }
    Some(format!(" during the `.await` at {}", listed(awaits.into_iter(), MOST_AWAITS)))
}

impl Inquiry<'_> {
    /// Removes the delays if the failure can do without them.
    pub(super) fn needs_delays(&mut self) -> bool {
        let has_delays = !self.seen().delays.is_empty();
        !self.trials.keep_first(&[self.changed(|it| it.lateness = None)])
            && has_delays
            && !self.trials.is_stopped()
    }

    pub(super) fn causes_in_delays(&mut self) -> Vec<Cause> {
        // The delays may only have moved the test to another time.
        if self.fails_later_without_delays() {
            return self.other_causes();
        }

        self.remove_delays();
        self.join_delays();
        if self.fails_by_chance(&self.trials.best().clone()) {
            return self.other_causes();
        }

        // After a stop, nothing has ruled out chance.
        if self.trials.is_stopped() || !self.passes(&self.changed(|it| it.lateness = None)) {
            return Vec::new();
        }

        let circumstances = Circumstances::of(&self.trials.best().overrides);
        let style = circumstances.lateness.map(|lateness| lateness.style);
        let start = circumstances.start.unwrap_or_default();

        let passes_end = end_of(start, SECOND) <= start + self.seen().lasts;
        let passing_time = passes_end.then(|| self.passing_time()).flatten();
        if passing_time.is_none() {
            self.shorten_delay();
        }

        let seen = run_seen(self.observed.core, self.trials.best(), Some(0));
        let delays = &seen.delays;
        let Some(last) = delays.last() else { return Vec::new() };
        let innermost = || last.line.as_ref().map(|line| format!(" at {line}")).unwrap_or_default();
        let line = place_in_program(self.observed.core, self.trials.best(), &seen).unwrap_or_else(innermost);
        let moment = match style {
            Some(Style::WakeUps) => "at the end of a wait",
            _ => "before a reading of the clock",
        };

        let all: Duration = delays.iter().map(|delay| delay.lasts).sum();
        let needs = match delays.len() as u64 {
            1 if self.trials.is_stopped() => format!("needs a delay of at most {all:.1?} {moment}{line}"),
            1 => format!("needs a delay of {all:.1?} {moment}{line}"),
            count => {
                format!("needs {} of {all:.1?} in all, the last {moment}{line}", counted(count, "delay"))
            }
        };
        let time = passing_time.map(|passing| Part::Time.cause(self.times_of_failure(passing)));
        time.into_iter().chain([Part::Lateness.cause(needs)]).collect()
    }

    fn fails_later_without_delays(&mut self) -> bool {
        let later = |by| {
            self.changed(|it| {
                it.lateness = None;
                it.start = it.start.map(|start| start + by);
            })
        };
        let all = self.pinned().iter().map(|(_, lasts)| *lasts).sum();
        self.trials.keep_first(&[later(all)])
    }

    pub(super) fn pinned(&self) -> Pinned {
        self.seen().delays.iter().map(|delay| (delay.key, delay.lasts)).collect()
    }

    pub(super) fn with_only(&self, delays: &[(u64, Duration)]) -> CoreTimeline {
        self.changed(|it| {
            it.lateness
                .iter_mut()
                .for_each(|lateness| lateness.pinned = Some(delays.iter().copied().collect()));
        })
    }

    /// As in delta debugging, with halves and quarters.
    pub(super) fn remove_delays(&mut self) {
        self.trials.keep_first(&[self.with_only(&self.pinned())]);
        loop {
            let all = self.pinned();
            let mut subsets: Vec<Pinned> = Vec::new();
            for parts in [2, 4] {
                let chunks = all.chunks(all.len().div_ceil(parts).max(1)).rev();
                let others = |chunk: &[_]| all.iter().copied().filter(|it| !chunk.contains(it)).collect();
                for subset in chunks.clone().map(Vec::from).chain(chunks.map(others)) {
                    if (1..all.len()).contains(&subset.len()) && !subsets.contains(&subset) {
                        subsets.push(subset);
                    }
                }
            }

            let candidates = Vec::from_iter(subsets.iter().map(|subset| self.with_only(subset)));
            if !self.trials.keep_first(&candidates) {
                return;
            }
        }
    }

    /// A test with a margin often fails by the sum of its delays.
    pub(super) fn join_delays(&mut self) {
        let all = self.pinned();
        let sum: Duration = all.iter().map(|(_, lasts)| *lasts).sum();
        if all.len() > 1 {
            let alone = |(key, _): &(u64, Duration)| self.with_only(&[(*key, sum.min(LONGEST_DELAY))]);
            let candidates = Vec::from_iter(all.iter().rev().take(TRIED_ALONE).map(alone));
            self.trials.keep_first(&candidates);
        }
    }

    /// Bisects the length of the only delay, to within a tenth.
    pub(super) fn shorten_delay(&mut self) {
        let [(key, mut failing)] = self.pinned()[..] else { return };
        let mut passing = Duration::ZERO;
        while failing.saturating_sub(passing) > SHORTEST.max(failing / 10) && !self.trials.is_stopped() {
            let middle = (passing + failing) / 2;
            if self.trials.keep_first(&[self.with_only(&[(key, middle)])]) {
                failing = middle;
            } else {
                passing = middle;
            }
        }
    }
}
