//! Collects what the runs of `test` print about their tests, and which programs they start, for its report. No run reads it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_cli::app::Roster;
use sim_cli::out::print_error;
use sim_io::test_results::NamedResult;
use sim_runtime::secrets::Secrets;

use super::order::TestOrder;
use super::tokio_tasks::TokioUse;
use faultrun_common::test_output::runners::named_results;

/// Names with a random part would otherwise grow with each run.
const MOST_NAMES: usize = 100_000;

/// It is `Some` only during a search.
static COLLECTED: Mutex<Option<Collected>> = Mutex::new(None);

#[derive(Default)]
struct Collected {
    order: TestOrder,
    wants_names: bool,
    tests: BTreeMap<String, NamedResult>,
    /// By their real paths.
    programs: BTreeSet<PathBuf>,
    tokio: TokioUse,
}

fn collected() -> MutexGuard<'static, Option<Collected>> {
    COLLECTED.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn begin(wants_names: bool) {
    *collected() = Some(Collected { wants_names, ..Collected::default() });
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

pub(super) fn add_tokio(TokioUse { order, programs, has_tasks, left_out, division }: TokioUse) {
    let Some(Collected { tokio, .. }) = &mut *collected() else { return };
    tokio.order = order;
    tokio.has_tasks |= has_tasks;
    tokio.left_out.extend(left_out);
    tokio.division = division;
    for (program, is_known) in programs.into_iter().take(MOST_NAMES - tokio.programs.len()) {
        *tokio.programs.entry(program).or_insert(true) &= is_known;
    }
}

pub(super) fn finish(command: &[String]) -> Roster {
    let all = collected().take().unwrap_or_default();
    for warning in [all.tokio.warning(&all.programs), all.tokio.warning_of_left_out()].into_iter().flatten() {
        print_error(&warning);
    }

    let notes = all.tokio.notes().into_iter().chain(all.order.note(command));
    // nextest puts the name of the executable before that of a test.
    let is_left_out = |name: &str| all.tokio.left_out.contains(name.rsplit(' ').next().unwrap_or(name));
    let judged =
        |test: NamedResult| NamedResult { is_judged: test.is_judged && !is_left_out(&test.name), ..test };
    Roster {
        tests: all.tests.into_values().map(judged).collect(),
        note: notes.reduce(|all, note| format!("{all}\nnote: {note}")),
    }
}
