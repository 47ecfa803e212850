//! Leaves the few decisions of a failing run that matter: scripted faults, fail points, dropped futures, freedoms of tokio, tasks that overtake
//! others, and switches of threads.
//!
//! ```text
//!   run with a log ──its decisions──► none of them, halves, quarters, .., then milder ones ──the first that fails alike──► again
//! ```
//!
//! Each round begins with the log of the latest run, because one decision less can make later ones disappear.
//!
//! Invariant: the seed stays, and so does all else in the timeline.
//! Not here: what a decision is (`decision` in crate `sim-runtime`).

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicU64;

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::decision::{Decision, DecisionKind, DecisionLog, Decisions};

use super::Settings;
use super::trial::{self, Candidates, Failed, Runner, Wanted};
use crate::isolation::isolated;
use crate::scenario::{Scenario, Timeline, run_in};

/// Decisions are divided into at most so many parts. A failure that needs more of them is not explained by them, and its timeline
/// is better left to its seed.
const MOST_KEPT: usize = 32;
/// Of the milder values of a decision, one round tries so many, evenly spaced.
const MOST_MILDER: usize = 8;
/// The places at which one decision is tried in place of all.
const MOST_MOVES: usize = 16;
/// The runs that an explanation spends on one kind, and the decisions that it names.
pub(super) const RUNS_FOR_BLAME: usize = 400;
const MOST_BLAMED: usize = 6;

type Run<S> = Timeline<<S as Scenario>::Config, <S as Scenario>::Plan>;

/// A change of a list of decisions.
enum Change {
    Only(Range<usize>),
    Without(Range<usize>),
    Milder { at: usize, value: u64 },
    Instead(Decision),
}

impl Change {
    fn applied_to(&self, all: &[Decision]) -> Vec<Decision> {
        match self {
            Self::Only(part) => all[part.clone()].to_vec(),
            Self::Without(part) => [&all[..part.start], &all[part.end..]].concat(),
            Self::Milder { at, value } => {
                let mut milder = all.to_vec();
                milder[*at].value = *value;
                milder
            }
            Self::Instead(decision) => vec![*decision],
        }
    }
}

/// Timelines that pin a changed list of decisions.
struct Changed<'a, C, P> {
    timeline: &'a Timeline<C, P>,
    kind: DecisionKind,
    decisions: Vec<Decision>,
    changes: Vec<Change>,
}

impl<C, P> Changed<'_, C, P> {
    fn kept(&self, change: &Change) -> Vec<Decision> {
        change.applied_to(&self.decisions)
    }
}

impl<C: Clone + Sync, P: Clone + Sync> Candidates<C, P> for Changed<'_, C, P> {
    fn len(&self) -> usize {
        self.changes.len()
    }

    fn get(&self, place: usize) -> Option<Timeline<C, P>> {
        let mut timeline = self.timeline.clone();
        self.kind.pin(&mut timeline.overrides, self.kept(self.changes.get(place)?));
        Some(timeline)
    }
}

/// As in delta debugging: each half, then each quarter and all but it, and so on. Later parts come first, since a failure usually
/// follows its cause soon.
fn fewer(count: usize) -> Vec<Change> {
    let sizes = (1..=MOST_KEPT.ilog2()).map(|power| count.div_ceil(1 << power)).filter(|size| *size < count);

    let mut changes = Vec::new();
    for size in sizes.collect::<OrderedSet<_>>().into_iter().rev() {
        let parts = || (0..count).step_by(size).rev().map(|start| start..count.min(start + size));
        changes.extend(parts().map(Change::Only));
        if 2 * size < count {
            changes.extend(parts().map(Change::Without));
        }
    }
    changes
}

/// The parts of a run's decisions that the search tries, in its order. `all` has the earliest first.
pub fn fewer_decisions(all: &[Decision]) -> Vec<Vec<Decision>> {
    fewer(all.len()).iter().map(|change| change.applied_to(all)).collect()
}

fn milder(log: &Decisions, kind: DecisionKind, decisions: &[Decision]) -> Vec<Change> {
    let mut changes = Vec::new();
    for (at, decision) in decisions.iter().enumerate() {
        let values = log.milder(kind, *decision);
        let spaced = values.iter().step_by(values.len().div_ceil(MOST_MILDER).max(1));
        changes.extend(spaced.map(|value| Change::Milder { at, value: *value }));
    }
    changes
}

/// The decisions of a run. `None` if the scenario panics.
pub(crate) fn log_of<S: Scenario>(scenario: &S, timeline: &Run<S>) -> Option<Decisions> {
    let run = || {
        isolated(|context| {
            let log = DecisionLog::default();
            run_in(scenario, timeline, &context.with_decisions(log.clone()));
            log.take()
        })
    };
    catch_unwind(AssertUnwindSafe(run)).ok()
}

/// A search among the decisions of one failure.
pub(super) struct Search<'a, S> {
    pub(super) scenario: &'a S,
    pub(super) runner: &'a Runner<'a, S>,
    pub(super) wanted: &'a Wanted,
    /// How many candidates it may still try.
    pub(super) left: usize,
    /// Whether it may make a decision that the run has not made.
    pub(super) may_move: bool,
}

impl<S: Scenario> Search<'_, S> {
    /// Pins the fewest and mildest decisions of `kind` with which `start` fails alike. Its failure is at `failed_ns`. Returns `None` if
    /// that changes nothing.
    pub(super) fn reduce(
        &mut self,
        start: &Run<S>,
        failed_ns: u64,
        kind: DecisionKind,
    ) -> Option<(Run<S>, Failed)> {
        if !kind.is_possible() {
            return None;
        }

        let mut best: Option<(Run<S>, Failed)> = None;
        let mut visited = OrderedSet::from_iter(kind.pinned_in(&start.overrides));
        loop {
            let (timeline, failed_ns) =
                best.as_ref().map_or((start, failed_ns), |(it, failed)| (it, failed.failure.time_ns));
            let mut candidates = self.candidates(timeline, failed_ns, kind)?;

            // A failure without any scripted fault may be due to their absence, as where a test expects an error in a partition.
            let is_first_of_script = kind == DecisionKind::ScriptedFault && visited.is_empty();
            if is_first_of_script
                && !candidates.decisions.is_empty()
                && self.first_alike(&candidates, 0..1).is_some()
            {
                return None;
            }

            let changes = std::mem::take(&mut candidates.changes);
            let is_new = |change: &Change| visited.is_empty() || !visited.contains(&candidates.kept(change));
            candidates.changes = changes.into_iter().skip(is_first_of_script.into()).filter(is_new).collect();

            let Some((place, failed)) = self.first_alike(&candidates, 0..candidates.len()) else { break };
            visited.insert(candidates.kept(&candidates.changes[place]));
            best = Some((candidates.get(place)?, failed));
        }
        best.filter(|(timeline, _)| {
            kind.pinned_in(&timeline.overrides).is_some_and(|kept| kept.len() <= MOST_KEPT)
        })
    }

    /// The first candidate has no decision of `kind`.
    fn candidates<'t>(
        &self,
        timeline: &'t Run<S>,
        failed_ns: u64,
        kind: DecisionKind,
    ) -> Option<Changed<'t, S::Config, S::Plan>> {
        let pinned = kind.pinned_in(&timeline.overrides).map(|kept| kept.len());
        let log = if pinned == Some(0) { Decisions::default() } else { log_of(self.scenario, timeline)? };
        let decisions = log.until(kind, failed_ns);
        let count = decisions.len();

        let mut changes = Vec::new();
        if count > 0 || pinned > Some(0) {
            changes.push(Change::Only(0..0));
            changes.extend(fewer(count));
        }
        if count > 0 && pinned.is_none_or(|pinned| count < pinned) {
            changes.push(Change::Only(0..count));
        }
        if count <= MOST_KEPT && count > 1 && self.may_move {
            let others =
                decisions.iter().rev().flat_map(|it| log.elsewhere(kind, *it).into_iter().take(MOST_MOVES));
            changes.extend(others.take(4 * MOST_MOVES).map(Change::Instead));
        }
        // An explanation must not move a firing to a call at which the run has none.
        if count <= MOST_KEPT && (self.may_move || kind != DecisionKind::Firing) {
            changes.extend(milder(&log, kind, &decisions));
        }
        Some(Changed { timeline, kind, decisions, changes })
    }

    fn first_alike(
        &mut self,
        candidates: &Changed<'_, S::Config, S::Plan>,
        places: Range<usize>,
    ) -> Option<(usize, Failed)> {
        let places = places.start..places.end.min(self.left);
        if places.is_empty() {
            return None;
        }

        let found = self.runner.first_accepted(candidates, places.clone(), self.wanted);
        self.left -= found.as_ref().map_or(places.end, |(place, _)| place + 1);
        found
    }
}

/// Finds the decisions of these `kinds` without which `timeline` does not fail as it does, and returns them as sentences
/// with indented details. `name` names nodes. The tasks of `implied_test` are named without that test.
pub fn blame<S: Scenario>(
    scenario: &S,
    timeline: &Run<S>,
    kinds: &[DecisionKind],
    name: &dyn Fn(NodeId) -> String,
    implied_test: Option<&str>,
) -> Vec<String> {
    let (settings, runs) = (Settings::default(), AtomicU64::new(0));
    let runner = Runner::new(scenario, &settings, &runs);
    let Some(Failed { failure, report }) = kinds.first().and_then(|_| runner.failure_of(timeline)) else {
        return Vec::new();
    };
    let wanted = Wanted {
        failure: failure.fingerprint(),
        origin: trial::origin_of(&report),
        most_harm: u64::MAX,
        controls: OrderedSet::new(),
        is_controlled: false,
    };

    let given = timeline;
    let mut timeline = given.clone();
    let mut failed_ns = failure.time_ns;
    // Under the seed's order, one freedom less moves all later tasks. Under a pinned one, more freedoms can be left out.
    let again = kinds.iter().filter(|kind| **kind == DecisionKind::Freedom);
    for &kind in kinds.iter().chain(again) {
        let mut search =
            Search { scenario, runner: &runner, wanted: &wanted, left: RUNS_FOR_BLAME, may_move: false };
        if let Some((fewer, failed)) = search.reduce(&timeline, failed_ns, kind) {
            timeline = fewer;
            failed_ns = failed.failure.time_ns;
        }
    }

    let is_needed =
        |kind: &&DecisionKind| kind.pinned_in(&timeline.overrides).is_some_and(|kept| !kept.is_empty());
    let needed: Vec<DecisionKind> = kinds.iter().filter(is_needed).copied().collect();
    let Some(log) = needed.first().and_then(|_| log_of(scenario, &timeline)) else { return Vec::new() };
    // Without the other decisions, these can come at other times than in the given run.
    let is_reduced =
        needed.iter().any(|kind| kind.pinned_in(&given.overrides) != kind.pinned_in(&timeline.overrides));
    let subjects =
        if needed.contains(&DecisionKind::FailPoint) { "fail points and tasks" } else { "tasks and futures" };
    let heading = || format!("Of the seed's decisions about {subjects}, the failure needs only these:");
    let mut lines = Vec::from_iter(is_reduced.then(heading));
    // The sentence of a fail point counts its firings.
    for kind in needed.into_iter().filter(|kind| *kind != DecisionKind::Firing) {
        let decisions = log.until(kind, failed_ns);
        let (earlier, latest) = decisions.split_at(decisions.len().saturating_sub(MOST_BLAMED));

        lines.extend(latest.iter().flat_map(|decision| log.describe(kind, *decision, name, implied_test)));
        lines.extend(
            (!earlier.is_empty())
                .then(|| format!("It also needs {} earlier ones like these.", earlier.len())),
        );
    }
    lines
}
