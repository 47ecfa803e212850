//! The search: for each defect and range of seeds, run after run until an outcome oracle objects.
//!
//! ```text
//!   worker ──next()──► first range that nobody searches and that is not done ──► one run ──► what the range knows
//! ```
//!
//! Invariants: a range is searched by one worker at a time, seed by seed, and ends with its first catch, so what is
//! found does not depend on how many workers there are; only times do.
//! Not here: statistics over ranges (`report.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use oracles::internal::Property;
use sim_runner::campaign::{self, Settings};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::cpu::thread_cpu_us;
use crate::catalogue::{CONTROL, Entry, Runner};

/// The result of one range of seeds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Range {
    /// Before its first seed.
    pub(super) before: u64,
    /// Seeds that were run.
    pub(super) runs: u64,
    /// The run that ended it.
    pub(super) catch: Option<Catch>,
    /// CPU time of the worker in these runs.
    pub(super) cpu_us: u64,
    /// In how many runs which premise was broken.
    pub(super) premise: BTreeMap<&'static str, u64>,
    /// In how many runs something failed, of whatever kind.
    pub(super) failed: u64,
    /// In how many runs fidelity objected.
    pub(super) unfaithful: u64,
    /// In how many runs something panicked.
    pub(super) crashed: u64,
    busy: bool,
    done: bool,
}

/// A run in which an outcome oracle objected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Catch {
    pub(super) seed: u64,
    /// All that objected: properties, and `crash`, `stuck` and so on where that is what happened.
    pub(super) oracles: BTreeSet<String>,
    /// Whether one of those was expected.
    pub(super) expected: bool,
}

/// A defect, and its ranges.
#[derive(Clone, Debug)]
pub(super) struct Defect {
    pub(super) mutant: Entry,
    pub(super) ranges: Vec<Range>,
}

impl Defect {
    pub(super) fn is_control(&self) -> bool {
        self.mutant.part == CONTROL
    }
}

/// The name under which `failure` is counted: the property, or what happened where no property is behind it.
fn oracle(failure: &Failure) -> &str {
    match failure.category {
        Category::Invariant | Category::Linearizability => &failure.property,
        category => category.name(),
    }
}

/// All that objected, if it makes a catch of `mutant`. A crash is a symptom, and a catch only where the registry says
/// that it is all there is to see; fidelity says that a server and its records part ways, which is no harm yet.
fn catch(mutant: Entry, failures: &[Failure], seed: u64) -> Option<Catch> {
    let wrong = failures.iter().filter(|failure| failure.category.is_failure());
    let oracles: BTreeSet<String> = wrong.map(|failure| oracle(failure).to_owned()).collect();
    let is_expected = |oracle: &String| mutant.expects(oracle);
    let is_outcome = |oracle: &String| {
        oracle != Property::Fidelity.name()
            && oracle != Category::Nondeterministic.name()
            && (oracle != Category::Crash.name() || is_expected(oracle))
    };
    if !oracles.iter().any(is_outcome) {
        return None;
    }
    let expected = oracles.iter().any(is_expected);
    Some(Catch { seed, oracles, expected })
}

/// The search. The number of a run encodes the mutant and the seed.
pub(super) struct Search {
    /// One for each defect.
    runners: Vec<Runner>,
    budget: u64,
    /// Whether only objections of an expected oracle end a range.
    expected_only: bool,
    defects: Mutex<Vec<Defect>>,
}

/// The place of the defect is above the seed's bits.
const SEED_BITS: u32 = 48;

fn code(place: usize, seed: u64) -> u64 {
    (place as u64) << SEED_BITS | seed
}

fn decode(code: u64) -> (usize, u64) {
    ((code >> SEED_BITS) as usize, code & ((1 << SEED_BITS) - 1))
}

impl Search {
    /// `ranges` of `budget` seeds for each mutant, the same for all; one for a control, which nothing should end.
    pub(super) fn new(runners: Vec<(Entry, Runner)>, budget: u64, ranges: u64) -> Self {
        let (mutants, runners): (Vec<_>, _) = runners.into_iter().unzip();
        let defect = |mutant: Entry| {
            let ranges = if mutant.part == CONTROL { 1 } else { ranges };
            let range = |n: u64| Range { before: n * budget, ..Range::default() };
            Defect { mutant, ranges: (0..ranges).map(range).collect() }
        };
        let defects = Mutex::new(mutants.into_iter().map(defect).collect());
        Self { runners, budget, expected_only: false, defects }
    }

    /// A range goes on until an oracle objects of which the catalogue expects it.
    pub(super) fn until_expected(self, expected_only: bool) -> Self {
        Self { expected_only, ..self }
    }

    /// Searches all ranges, or until it is told to stop. `told` hears how many ranges are done.
    pub(super) fn run(
        self: &Arc<Self>,
        settings: &Settings,
        mut told: impl FnMut(usize),
    ) -> (Vec<Defect>, bool) {
        let search = self.clone();
        let supply = std::iter::from_fn(move || search.next());
        let mut lost = BTreeSet::new();
        let search = self.clone();
        let run_one = move |code, context: &RunContext| search.run_one(code, context);
        let summary = campaign::run_each(run_one, supply, settings, |report, summary| {
            if report.is_none() {
                // The run never came back: its range ends here.
                for run in &summary.failures {
                    if matches!(run.first.category, Category::Hung | Category::Crash) && lost.insert(run.seed)
                    {
                        self.lose(run.seed, &run.first);
                    }
                }
            }
            told(self.done());
        });
        (self.lock().clone(), summary.interrupted)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Defect>> {
        self.defects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn done(&self) -> usize {
        self.lock().iter().flat_map(|defect| &defect.ranges).filter(|range| range.done).count()
    }

    fn next(&self) -> Option<u64> {
        let mut defects = self.lock();
        for (place, defect) in defects.iter_mut().enumerate() {
            if let Some(range) = defect.ranges.iter_mut().find(|range| !range.busy && !range.done) {
                range.busy = true;
                return Some(code(place, range.before + range.runs + 1));
            }
        }
        None
    }

    fn settle(&self, code: u64, cpu_us: u64, failures: &[Failure], premise: &BTreeMap<&'static str, u64>) {
        let (place, seed) = decode(code);
        let defect = &mut self.lock()[place];
        let is_control = defect.is_control();
        let mutant = defect.mutant;
        let range =
            defect.ranges.iter_mut().find(|r| (r.before + 1..=r.before + self.budget).contains(&seed));
        let range = range.expect("a seed belongs to a range");
        if range.before + range.runs + 1 != seed {
            // Known already: a panic in a run that is told of twice.
            return;
        }
        range.busy = false;
        range.runs += 1;
        range.cpu_us += cpu_us;
        for premise in premise.keys() {
            *range.premise.entry(premise).or_default() += 1;
        }
        let has = |is: &dyn Fn(&Failure) -> bool| u64::from(failures.iter().any(is));
        range.failed += has(&|failure| failure.category.is_failure());
        range.unfaithful += has(&|failure| failure.property == Property::Fidelity.name());
        range.crashed += has(&|failure| failure.category == Category::Crash);
        let caught = catch(mutant, failures, seed).filter(|catch| catch.expected || !self.expected_only);
        range.done = range.runs == self.budget || caught.is_some() && !is_control;
        range.catch = range.catch.take().or(caught);
    }

    fn lose(&self, code: u64, first: &Failure) {
        self.settle(code, 0, std::slice::from_ref(first), &BTreeMap::new());
    }

    fn run_one(&self, code: u64, context: &RunContext) -> RunReport {
        let (place, seed) = decode(code);
        let before_us = thread_cpu_us();
        let report = self.runners[place](seed, context);
        let cpu_us = thread_cpu_us().saturating_sub(before_us);
        self.settle(code, cpu_us, &report.findings.failures, &report.findings.premise);
        RunReport { seed: code, ..report }
    }
}

#[cfg(all(test, feature = "mutants"))]
mod tests {
    use raft_async::Planted;
    use raft_async::mutant::Mutant;
    use raft_simulation::{Profile, Raft};
    use sim_runner::scenario::Scenario;
    use sim_runtime::verdict::Findings;
    use test_support::quick_or_full;

    use super::*;
    use crate::mutants::raft::{entry, runners};

    fn listed(mutants: &[Mutant]) -> impl Iterator<Item = (Entry, Planted)> {
        mutants.iter().map(|mutant| (entry(*mutant), Planted::one(*mutant)))
    }

    fn search(mutants: &[Mutant], budget: u64, ranges: u64, jobs: usize) -> Vec<Defect> {
        let search = Arc::new(Search::new(
            runners(Raft::of(Profile::Swarm).simulation(), listed(mutants)),
            budget,
            ranges,
        ));
        let (mut defects, interrupted) = search.run(&Settings { jobs, ..Settings::default() }, |_| {});
        assert!(!interrupted);
        defects.iter_mut().flat_map(|defect| &mut defect.ranges).for_each(|range| range.cpu_us = 0);
        defects
    }

    #[test]
    fn what_is_found_does_not_depend_on_the_number_of_workers() {
        let mutants = [Mutant::KvNoDedup, Mutant::DoubleVote, Mutant::ControlExtraFsync];
        let (budget, ranges) = quick_or_full((5, 2), (12, 3));
        let alone = search(&mutants, budget, ranges, 1);
        let together = search(&mutants, budget, ranges, 4);
        for (one, other) in alone.iter().zip(&together) {
            assert_eq!((one.mutant.name, &one.ranges), (other.mutant.name, &other.ranges));
        }
        assert!(alone[0].ranges.iter().all(|range| range.catch.is_some()), "{:?}", alone[0]);
    }

    #[test]
    fn a_range_ends_with_its_first_catch_and_replays_as_a_bare_seed() {
        for range in &search(&[Mutant::Canary], 5, 2, 2)[0].ranges {
            let catch = range.catch.as_ref().expect("the canary always sings");
            assert_eq!((range.runs, catch.seed), (1, range.before + 1));
            assert!(catch.expected);
            let raft = Raft { planted: Planted::one(Mutant::Canary), ..Raft::of(Profile::Swarm) };
            assert!(raft.simulation().run_seed(catch.seed).findings.category().is_failure());
        }
    }

    #[test]
    fn a_range_can_go_on_until_an_expected_oracle_objects() {
        let ranges = |expected_only| {
            let raft = Raft::of(Profile::Swarm);
            let (budget, ranges) = quick_or_full((300, 1), (300, 4));
            let search =
                Search::new(runners(raft.simulation(), listed(&[Mutant::UnpersistedVote])), budget, ranges)
                    .until_expected(expected_only);
            Arc::new(search).run(&Settings::default(), |_| {}).0.remove(0).ranges
        };
        let seeds = |ranges: &[Range]| -> Vec<_> {
            ranges.iter().map(|range| range.catch.as_ref().map(|catch| catch.seed)).collect()
        };
        let (any, expected) = (ranges(false), ranges(true));
        // A vote that was told and is gone is seen at once, two leaders in one term are not.
        assert!(any.iter().any(|range| range.catch.as_ref().is_some_and(|catch| !catch.expected)));
        assert!(expected.iter().all(|range| range.catch.as_ref().is_none_or(|catch| catch.expected)));
        assert!(any.iter().zip(&expected).all(|(any, expected)| any.runs <= expected.runs));
        assert_ne!(seeds(&any), seeds(&expected));
        assert!(expected.iter().any(|range| range.catch.is_some()));
    }

    #[test]
    fn a_control_is_run_to_the_end_of_its_budget() {
        let defect = &search(&[Mutant::ControlDuplicateSend], 7, 4, 2)[0];
        assert_eq!((defect.ranges.len(), defect.ranges[0].runs, defect.ranges[0].failed), (1, 7, 0));
    }

    #[test]
    fn neither_fidelity_nor_an_unexpected_crash_is_a_catch() {
        let found = |list: &[(Category, &'static str)]| {
            let mut findings = Findings::default();
            list.iter().for_each(|(category, name)| findings.failure(*category, name, "", String::new()));
            findings.failures
        };
        let fidelity = (Category::Invariant, "fidelity");
        let crash = (Category::Crash, "panic");
        let of = |mutant, list: &[(Category, &'static str)]| catch(entry(mutant), &found(list), 1);
        assert_eq!(of(Mutant::SingleSlot, &[fidelity]), None);
        assert_eq!(of(Mutant::SingleSlot, &[fidelity, crash]), None);
        assert_eq!(of(Mutant::SingleSlot, &[(Category::Undecided, "linearizability")]), None);
        let expected = of(Mutant::CommitNoClamp, &[crash]).expect("the one historical exception");
        assert!(expected.expected && expected.oracles.contains("crash"));
        let other = of(Mutant::Figure8, &[(Category::Linearizability, "linearizability")]).expect("harm");
        assert!(!other.expected);
    }
}
