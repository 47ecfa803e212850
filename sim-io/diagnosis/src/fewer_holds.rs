//! Shrinks the holds of a timeline: to fewer places, then to fewer hits of those, then to a shorter time. At last it names
//! them by their functions, so that the timeline survives edits of other code.
//!
//! Places come first. Without one hold the later hits have other numbers, but a place within a race stays one.
//!
//! The candidates are those of the search among all decisions, which also shrinks the switches of a tokio test. The holds of a fault
//! have their own stages, because they take time: without one, the rest of the run moves, so each candidate needs several seeds. Their
//! runs can take seconds too, so no run is repeated for its log.

use std::sync::{Mutex, PoisonError};

use sim_io::simulation::{Core, CoreConfig, CoreTimeline};
use sim_ordered::OrderedSet;
use sim_runner::scenario::Scenario;
use sim_runner::shrink::{self, Settings, Shrunk, Watch};
use sim_runtime::World;
use sim_runtime::condition::{Condition, Override, Set};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Failure, RunReport};
use sim_world::holds::{Decision, FunctionSite, HIT, Hold, Holds, LONGEST_US, PATTERN, PLACE, hold_faults};
use sim_world::plan::Plan;

/// The runs of one stage, for each of [`Settings::seeds`].
const RUNS_PER_SEED: u64 = 24;

#[derive(Copy, Clone, PartialEq, Eq)]
enum Stage {
    Places,
    Hits,
    Length,
    Functions,
}

/// Goes on from a timeline whose faults have been shrunk.
pub(crate) fn shrink_holds(
    core: &Core,
    mut best: Shrunk<CoreConfig, Plan>,
    settings: &Settings,
    watch: &Watch<CoreConfig, Plan>,
) -> Shrunk<CoreConfig, Plan> {
    for stage in [Stage::Places, Stage::Hits, Stage::Length, Stage::Functions] {
        if best.interrupted || hold_faults(&mut best.timeline.plan).next().is_none() {
            break;
        }
        let most = settings.most.min(RUNS_PER_SEED * u64::from(settings.seeds));
        let seeds = if matches!(stage, Stage::Length | Stage::Functions) { 1 } else { settings.seeds };
        let settings = Settings { most, seeds, many_seeds: seeds, ..settings.clone() };
        let scenario = FewerHolds { core, stage, kind: best.failure.fingerprint(), failed: Mutex::default() };
        let Some(shrunk) = shrink::shrink_large_first(&scenario, best.timeline.clone(), &settings, watch)
        else {
            break;
        };
        best = Shrunk { steps: best.steps + shrunk.steps, ..shrunk };
    }
    best
}

struct FewerHolds<'a> {
    core: &'a Core,
    stage: Stage,
    /// The fingerprint of the failure.
    kind: u64,
    failed: Mutex<Vec<(CoreTimeline, Vec<Hold>)>>,
}

impl Scenario for FewerHolds<'_> {
    crate::timelines_of_core!();

    fn run(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        let mut holds = None;
        let observe = Box::new(|world: &mut World| holds = Some(Holds::of(&world.handle())));
        let mut report = self.core.run_observed_in(timeline, context, observe);

        // Each stage begins with a run of its own, which can hang on a busy machine. That must not become its failure.
        if report.findings.first().is_some_and(|first| first.fingerprint() != self.kind) {
            report.findings.failures.clear();
        }
        if let Some(holds) = holds.filter(|_| report.findings.first().is_some()) {
            self.failed
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push((timeline.clone(), holds.all.take()));
        }
        report
    }

    fn reductions(&self, timeline: &CoreTimeline, _: &Failure) -> Vec<CoreTimeline> {
        let failed = self.failed.lock().unwrap_or_else(PoisonError::into_inner);
        let found = failed.iter().rev().find(|(other, _)| other == timeline);
        let (_, holds) = found.expect("only a timeline that has failed is reduced");
        reductions(self.stage, timeline, holds)
    }
}

fn reductions(stage: Stage, timeline: &CoreTimeline, holds: &[Hold]) -> Vec<CoreTimeline> {
    let (condition, all) = match stage {
        Stage::Functions => return Vec::from_iter(by_functions(timeline, holds)),
        Stage::Places => (PLACE, distinct(holds, |hold| hold.place)),
        Stage::Hits | Stage::Length => (HIT, distinct(holds, |hold| hold.hit)),
    };
    let with_only = |kept: Vec<Decision>| {
        let mut fewer = timeline.clone();
        pin(&mut fewer, PATTERN, &distinct(holds, |hold| hold.pattern));
        pin(&mut fewer, condition, &kept);
        fewer
    };
    match stage {
        // Shorter holds would leave time for further ones.
        Stage::Length => shorter(&with_only(all), holds),
        _ => {
            let earliest_first = Vec::from_iter(all.into_iter().rev());
            shrink::fewer_decisions(&earliest_first).into_iter().map(with_only).collect()
        }
    }
}

/// The same holds in a timeline with a focus. `None` if it has one, or if a hold is in an interpreter or in code without symbols.
fn by_functions(timeline: &CoreTimeline, holds: &[Hold]) -> Option<CoreTimeline> {
    let sites = OrderedSet::from_iter(holds.iter().filter_map(|hold| hold.site));
    if sites.is_empty() || !FunctionSite::all_in(&timeline.overrides).is_empty() {
        return None;
    }

    let with_focused_keys = |hold: &Hold| {
        let mut hold = *hold;
        [hold.place.key, hold.hit.key] = hold.focused_keys?;
        Some(hold)
    };
    let holds: Vec<Hold> = holds.iter().map(with_focused_keys).collect::<Option<_>>()?;

    let mut focused = timeline.clone();
    pin(&mut focused, PATTERN, &distinct(&holds, |hold| hold.pattern));
    pin(&mut focused, PLACE, &distinct(&holds, |hold| hold.place));
    pin(&mut focused, HIT, &distinct(&holds, |hold| hold.hit));
    focused.overrides.extend(sites.into_iter().map(FunctionSite::as_override));
    Some(focused)
}

/// The latest first, since a failure usually follows its cause soon.
pub(crate) fn distinct(holds: &[Hold], decision: fn(&Hold) -> Decision) -> Vec<Decision> {
    let mut seen = OrderedSet::new();
    holds.iter().rev().map(decision).filter(|it| seen.insert(it.key)).collect()
}

/// Disables `condition`, except that it has the `kept` values under any seed.
pub(crate) fn pin(timeline: &mut CoreTimeline, condition: Condition, kept: &[Decision]) {
    let set =
        |key, set| Override { condition: condition.name().to_owned(), key, from_ns: 0, to_ns: u64::MAX, set };
    timeline.overrides.retain(|edit| edit.condition != condition.name());
    timeline.overrides.push(set(None, Set::Disabled));
    timeline.overrides.extend(kept.iter().map(|it| set(Some(it.key), Set::Bits(it.value))));
}

fn shorter(timeline: &CoreTimeline, holds: &[Hold]) -> Vec<CoreTimeline> {
    let now_us = holds.iter().map(|hold| hold.lasts.as_micros() as u64).max().unwrap_or(0);
    let lengths = OrderedSet::from([1, now_us / 16, now_us / 2, now_us * 3 / 4]);
    lengths.into_iter().filter(|us| (1..now_us).contains(us)).map(|us| with_longest(timeline, us)).collect()
}

pub(crate) fn with_longest(timeline: &CoreTimeline, longest_us: u64) -> CoreTimeline {
    let mut plan = timeline.plan.clone();
    hold_faults(&mut plan).for_each(|fault| _ = fault.values.insert(LONGEST_US.to_owned(), longest_us));
    timeline.with_plan(plan)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_shorter_hold_admits_no_other() {
        let only = Decision { key: 7, value: 1 };
        let lasts = Duration::from_millis(1);
        let hold = Hold { pattern: only, place: only, hit: only, lasts, site: None, focused_keys: None };
        let shorter = reductions(Stage::Length, &sim_io::Simulation::new("test").core().timeline(1), &[hold]);
        assert!(!shorter.is_empty());
        for timeline in shorter {
            let hits = timeline.overrides.iter().filter(|edit| edit.condition == HIT.name());
            assert_eq!(Vec::from_iter(hits.map(|edit| edit.key)), [None, Some(7)]);
        }
    }
}
