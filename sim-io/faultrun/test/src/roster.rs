//! Collects what the runs of `test` print about their tests, and which programs they start, for its report. No run reads it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use faultrun_common::test_output::runners::named_results;
use sim_cli::internal::out::print_error;
use sim_runtime::device::Coverage;
use sim_runtime::secrets::Secrets;
use sim_runtime::tokio_order;
use sim_runtime::words::{counted, escaped, listed};
use sim_world::test_results::NamedResult;

use super::order::TestOrder;
use super::seeds::UNDISTURBED;
use super::suite::Suite;
use super::tokio_tasks::TokioUse;

/// What the runs of a search have printed about their tests.
pub(crate) struct Roster {
    /// Those that have passed or were skipped in some run.
    pub(crate) tests: Vec<NamedResult>,
    /// What the search has not varied.
    pub(crate) note: Option<String>,
    /// Why the search is no pass, even if all its runs have passed.
    pub(crate) gap: Option<String>,
}

/// Names with a random part would otherwise grow with each run.
const MOST_NAMES: usize = 100_000;

/// It is `Some` only during a search.
static COLLECTED: Mutex<Option<Collected>> = Mutex::new(None);

/// Whether a run has left out the documentation tests of Rust.
static LACKS_DOC_TESTS: AtomicBool = AtomicBool::new(false);

#[derive(Default)]
pub(super) struct Collected {
    order: TestOrder,
    wants_names: bool,
    tests: BTreeMap<String, NamedResult>,
    /// By their real paths.
    programs: BTreeSet<PathBuf>,
    tokio: TokioUse,
}

impl Collected {
    /// The number of tests that its runner has named as passed.
    pub(super) fn passed_tests(&self) -> usize {
        self.tests.values().filter(|test| test.is_judged).count()
    }
}

fn collected() -> MutexGuard<'static, Option<Collected>> {
    COLLECTED.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn begin(wants_names: bool) {
    *collected() = Some(Collected { wants_names, ..Collected::default() });
}

/// Calls `run` before the search, and returns what it has shown apart.
pub(super) fn apart<T>(run: impl FnOnce() -> T) -> (T, Collected) {
    let of_search = collected().replace(Collected { wants_names: true, ..Collected::default() });
    let result = run();
    (result, std::mem::replace(&mut *collected(), of_search).unwrap_or_default())
}

/// Makes such a run one of the search.
pub(super) fn adopt(run: Collected) {
    add_programs(run.programs.into_iter());
    add_tokio(run.tokio);
    let Some(all) = &mut *collected() else { return };
    all.order.merge(run.order);
    if all.wants_names {
        all.tests.extend(run.tests);
    }
}

pub(super) fn note_doc_tests_left_out() {
    LACKS_DOC_TESTS.store(true, Ordering::Relaxed);
}

/// Those of the `seeds` whose runs have the test `name`.
pub(super) fn seeds_with_test(suite: &Suite, name: &str, seeds: &[u64]) -> Vec<u64> {
    let is_only_in_first = name.contains(" (line ") && LACKS_DOC_TESTS.load(Ordering::Relaxed);
    let has_test =
        |seed: &u64| if is_only_in_first { *seed == UNDISTURBED } else { suite.has_test(name, *seed) };
    seeds.iter().copied().filter(has_test).collect()
}

/// Reads the output of one step.
pub(super) fn read(lines: &[&str], secrets: &Secrets) {
    /// Runners introduce themselves first, and print their totals last.
    const OUTER_LINES: usize = 40;

    let Some(wants_names) = collected().as_ref().map(|all| all.wants_names) else { return };
    let named = if wants_names { named_results(lines) } else { Vec::new() };

    let Some(all) = &mut *collected() else { return };
    all.order.read(&lines[..lines.len().min(OUTER_LINES)]);
    all.order.read(&lines[lines.len().saturating_sub(OUTER_LINES)..]);

    for result in named.into_iter().take(MOST_NAMES - all.tests.len()) {
        let name = secrets.masked(&result.name).into_owned();
        all.tests.entry(name.clone()).or_insert(NamedResult { name, ..result }).is_judged |= result.is_judged;
    }
}

pub(super) fn add_programs(real_paths: impl Iterator<Item = PathBuf>) {
    if let Some(all) = &mut *collected() {
        all.programs.extend(real_paths.take(MOST_NAMES - all.programs.len()));
    }
}

pub(super) fn add_tokio(TokioUse { order, programs, has_tasks, left_out }: TokioUse) {
    let Some(Collected { tokio, .. }) = &mut *collected() else { return };
    tokio.order = order;
    tokio.has_tasks |= has_tasks;
    tokio.left_out.extend(left_out);
    for (program, is_known) in programs.into_iter().take(MOST_NAMES - tokio.programs.len()) {
        *tokio.programs.entry(program).or_insert(true) &= is_known;
    }
}

/// The notes on the tests that have run only in some of the `seeds`.
fn notes_on_shares(suite: &Suite, seeds: &[u64]) -> Vec<String> {
    const MOST_NAMES: usize = 8;
    let all_seeds = counted(seeds.len() as u64, "seed");
    let mut notes = Vec::new();

    let has_others = |seed: &&u64| suite.selection(**seed).is_none_or(|it| suite.has_others(it));
    let with_others = seeds.iter().filter(has_others).count();
    if let Some((concurrent, others)) = suite.division()
        && with_others < seeds.len()
    {
        let all = counted((concurrent + others) as u64, "test");
        notes.push(format!(
            "{others} of {all} start no task, thread or process, and ran only in {with_others} of {all_seeds}"
        ));
    }

    let with_runs = suite.slow_tests().map(|name| (seeds_with_test(suite, name, seeds).len(), name));
    let slow = BTreeSet::from_iter(with_runs.filter(|(runs, _)| *runs < seeds.len()));
    if !slow.is_empty() {
        let each = slow.iter().map(|(runs, name)| format!("`{}` in {runs}", escaped(name)));
        notes.push(format!(
            "{} ran in fewer than the {all_seeds}: {}; to give a test all seeds, select only that one",
            counted(slow.len() as u64, "slow test"),
            listed(each, MOST_NAMES),
        ));
    }
    notes
}

/// Names the tests that have failed in the run that has listed them, and that none of the `seeds` has.
fn gap(suite: &Suite, seeds: &[u64]) -> Option<String> {
    const MOST_NAMES: usize = 8;

    let has_no_seed = |name: &&String| !seeds.iter().any(|seed| suite.has_test(name, *seed));
    let names = Vec::from_iter(suite.new_failures.iter().filter(has_no_seed));
    if names.is_empty() || seeds.is_empty() {
        return None;
    }

    let names = listed(names.iter().map(|name| format!("`{}`", escaped(name))), MOST_NAMES);
    Some(format!("{names} failed before the search, and had no turn in its seeds; include seed 1"))
}

/// The runs of the `seeds` have ended, and have this `coverage` together.
pub(super) fn finish(command: &[String], suite: &Suite, seeds: &[u64], coverage: &Coverage) -> Roster {
    let mut all = collected().take().unwrap_or_default();
    if suite.is_exhaustive {
        // A test that has run both with and without nextest has two names.
        let of_nextest =
            BTreeSet::from_iter(all.tests.keys().filter_map(|it| Some(it.split_once(' ')?.1.to_owned())));
        all.tests.retain(|name, _| !of_nextest.contains(name));
    }
    for warning in [all.tokio.warning(&all.programs), all.tokio.warning_of_left_out()].into_iter().flatten() {
        print_error(&warning);
    }

    let mut notes = Vec::new();
    if !seeds.is_empty() {
        notes.extend(all.tokio.note(tokio_order::is_changed_in(coverage)).map(str::to_owned));
        notes.extend(notes_on_shares(suite, seeds));
        notes.extend(all.order.note(command));
    }
    // nextest puts the name of the executable before that of a test.
    let is_left_out = |name: &str| all.tokio.left_out.contains(name.rsplit(' ').next().unwrap_or(name));
    let judged =
        |test: NamedResult| NamedResult { is_judged: test.is_judged && !is_left_out(&test.name), ..test };
    Roster {
        tests: all.tests.into_values().map(judged).collect(),
        note: notes.into_iter().reduce(|all, note| format!("{all}\nnote: {note}")),
        gap: gap(suite, seeds),
    }
}
