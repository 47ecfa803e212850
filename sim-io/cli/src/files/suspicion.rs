//! The runs of a campaign in which a check saw something wrong, but had no proof. Reports name them as they name failed runs.
//!
//! Not here: which reasons are suspicious (`check` in crate `sim-runtime`).

use std::collections::{BTreeMap, BTreeSet};

use sim_runner::conclusion::Conclusion;
use sim_runtime::check::{CheckRow, CheckTable};
use sim_runtime::verdict::{Category, Failure};

use crate::out::{Line, escaped};

/// The first suspicious seed of each check.
pub(super) fn seeds(checks: &CheckTable) -> BTreeSet<u64> {
    checks.rows().iter().filter_map(CheckRow::suspicious_run).map(|run| run.seed).collect()
}

/// The suspicious runs that keep a campaign from passing, by seed. Each has the form of a failure, so that it can be saved.
pub fn runs_to_save(conclusion: &Conclusion) -> BTreeMap<u64, Failure> {
    let mut runs = BTreeMap::new();
    for row in &conclusion.open_checks {
        let Some(run) = row.suspicious_run() else { continue };
        runs.entry(run.seed)
            .or_insert_with(|| Failure::new(Category::Undecided, &row.name, &row.name, run.why.text.clone()));
    }
    runs
}

/// [`Conclusion::explanation`], with the seed of each suspicious run, and the one of `commands` that repeats it.
pub fn explanation(
    conclusion: &Conclusion,
    commands: &BTreeMap<u64, String>,
    marking: Option<fn(&str) -> String>,
) -> Vec<Line> {
    let of_check = |row: &CheckRow| {
        let alone =
            Conclusion { ending: conclusion.ending, gaps: Vec::new(), open_checks: vec![row.clone()] };
        let mut lines = alone.explanation(marking);

        if let Some(run) = row.suspicious_run() {
            lines[0] += &format!(", as in seed {}", run.seed);
        }

        let command = row.suspicious_run().and_then(|run| commands.get(&run.seed));
        let command = command.map(|command| Line::Command(format!("  reproduce: {}", escaped(command))));
        lines.into_iter().map(Line::Prose).chain(command)
    };
    conclusion.open_checks.iter().flat_map(of_check).collect()
}
