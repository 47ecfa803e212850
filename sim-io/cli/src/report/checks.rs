//! The table of checks, which every form of a report shows, and the checks that have judged nothing.
//!
//! ```text
//!     check            held  broken  undecided  judged
//!     data of /orders    11       1             412 items
//!     pages              12                     72 answers
//! ```

use sim_runner::conclusion::why_open;
use sim_runtime::check::{Check, CheckRow, CheckTable, Need, Reason, State, Why};
use sim_runtime::device::Coverage;
use sim_runtime::words::escaped;

use crate::files::checked::{is_unchecked, not_checked_by_counters};
use crate::numbers::{counted, grouped};
use crate::out::Out;
use crate::say;

/// The texts of the table. The first and the last column have words, and the others numbers of runs.
pub(super) struct Grid<'a> {
    pub(super) header: Vec<&'static str>,
    pub(super) rows: Vec<(&'a CheckRow, Vec<String>)>,
}

impl<'a> Grid<'a> {
    /// `None` if no check has a row.
    pub(super) fn of(checks: &'a CheckTable) -> Option<Self> {
        let shown: Vec<&CheckRow> = checks.rows().iter().filter(|row| has_row(row)).collect();

        // A check that only some runs have does not apply to the others, so its row adds up to all runs.
        // A failure that belongs to no check, such as a panic, has a row that counts only the runs with that failure.
        let applied = |row: &CheckRow| row.judged().saturating_add(row.undecided);
        let all_runs = shown.iter().map(|row| applied(row).saturating_add(row.not_applicable)).max()?;
        let inapplicable = |row: &CheckRow| {
            if applied(row) == row.broken { row.not_applicable } else { all_runs - applied(row) }
        };
        let has_inapplicable = shown.iter().any(|row| inapplicable(row) > 0);

        let mut header = vec!["check", "held", "broken", "undecided"];
        header.extend(has_inapplicable.then_some("not applicable"));
        header.push("judged");

        let cells = |row: &CheckRow| {
            let mut runs = vec![row.held, row.broken, row.undecided];
            runs.extend(has_inapplicable.then_some(inapplicable(row)));

            let mut cells = vec![escaped(&row.name)];
            cells.extend(runs.into_iter().map(|runs| if runs > 0 { grouped(runs) } else { String::new() }));
            cells.push(row.unit.as_ref().map(|unit| escaped(&counted(row.amount, unit))).unwrap_or_default());
            cells
        };
        Some(Self { header, rows: shown.into_iter().map(|row| (row, cells(row))).collect() })
    }

    /// Whether `column` has numbers.
    pub(super) fn is_numeric(&self, column: usize) -> bool {
        (1..self.header.len() - 1).contains(&column)
    }

    /// For a font of fixed width.
    fn lines(&self) -> Vec<String> {
        let header: Vec<String> = self.header.iter().map(|title| (*title).to_owned()).collect();
        let rows = || [&header].into_iter().chain(self.rows.iter().map(|(_, cells)| cells));

        let padded = |(column, cell): (usize, &String)| {
            let width = rows().map(|cells| cells[column].chars().count()).max().unwrap_or(0);
            if self.is_numeric(column) { format!("  {cell:>width$}") } else { format!("  {cell:<width$}") }
        };
        let line = |cells: &Vec<String>| cells.iter().enumerate().map(padded).collect::<String>();
        rows().map(|cells| line(cells).trim_end().to_owned()).collect()
    }
}

/// A check that never applied, or that was only a guess, has nothing to count.
fn has_row(row: &CheckRow) -> bool {
    row.judged() > 0 || (row.undecided > 0 && row.need > Need::Optional)
}

pub(super) fn table_lines(checks: &CheckTable) -> Vec<String> {
    Grid::of(checks).map(|grid| grid.lines()).unwrap_or_default()
}

/// If a failure has ended the runs before several checks, one line stands for their rows. A single run then needs no table.
pub fn print_table(checks: &CheckTable, out: &mut Out) {
    let Some(mut grid) = Grid::of(checks) else { return };
    let is_unreached = |row: &CheckRow| row.judged() == 0 && !is_unchecked(row);
    let unreached = grid.rows.iter().filter(|(row, _)| is_unreached(row)).count();

    let is_folded = unreached > 1 && checks.rows().iter().any(|row| row.broken > 0);
    if is_folded {
        grid.rows.retain(|(row, _)| !is_unreached(row));
    }

    let is_of_one_run = |row: &CheckRow| row.judged() == 1 && row.undecided == 0 && row.not_applicable == 0;
    if is_folded && grid.rows.iter().all(|(row, _)| is_of_one_run(row)) {
        let results = Vec::from_iter(grid.rows.iter().map(|(row, _)| result_in_one_run(row)));
        say!(out, "{}; {unreached} other checks were not reached", escaped(&results.join("; ")));
        return;
    }

    for line in grid.lines() {
        // The last cell of a row that is too wide for the terminal gets a line of its own.
        let is_too_wide = out.columns().is_some_and(|columns| line.chars().count() > columns);
        match line.rsplit_once("  ").filter(|_| is_too_wide) {
            Some((front, last)) => out.verbatim(format_args!("{}\n      {last}", front.trim_end())),
            None => out.verbatim(line),
        }
    }
    if is_folded {
        say!(out, "  ({unreached} other checks were not reached)");
    }
}

fn result_in_one_run(row: &CheckRow) -> String {
    let state = if row.broken > 0 { "broken" } else { "held" };
    let amount = row.unit.as_ref().map(|unit| format!(" ({})", counted(row.amount, unit)));
    format!("{state}: {}{}", row.name, amount.unwrap_or_default())
}

/// A check that has judged nothing.
pub(super) struct Gap {
    pub(super) name: String,
    /// Results of releases up to 29202fd have it in the name.
    pub(super) why: Option<Why>,
}

impl Gap {
    /// Those of a campaign.
    pub(super) fn all(checks: &CheckTable, coverage: &Coverage) -> Vec<Self> {
        let of_row = |row: &CheckRow| {
            let help = row.example.as_ref().and_then(|example| example.why.help.clone());
            Self { name: row.name.clone(), why: Some(Why { text: why_open(row), help }) }
        };
        let rows = checks.rows().iter().filter(|row| is_unchecked(row)).map(of_row);
        rows.chain(not_checked_by_counters(coverage).into_iter().map(|name| Self { name, why: None }))
            .collect()
    }

    /// That of a check which is known to judge nothing when its run begins.
    pub(super) fn of_declared(check: &Check) -> Option<Self> {
        match &check.state {
            State::Undecided(Reason::NotReached, _) | State::Held { .. } | State::Broken => None,
            State::Undecided(_, why) | State::NotApplicable(why) => {
                Some(Self { name: check.name.clone(), why: Some(why.clone()) })
            }
        }
    }

    /// `/invoices: POST gets 422`
    pub(super) fn line(&self) -> String {
        match &self.why {
            Some(why) => escaped(&format!("{}: {}", self.name, why.text)),
            None => escaped(&self.name),
        }
    }

    pub(super) fn help(&self) -> Option<String> {
        self.why.as_ref()?.help.as_deref().map(escaped)
    }

    pub(super) fn print(&self, out: &mut Out) {
        say!(out, "not checked: {}", self.line());
        self.help().iter().for_each(|help| say!(out, "  help: {help}"));
    }
}

/// The checks of one run in a few lines. Those that keep it from being a pass are explained elsewhere.
pub(super) fn of_one_run(checks: &[Check], coverage: &Coverage) -> Vec<String> {
    let mut held = Vec::new();
    let mut broken = Vec::new();
    let mut gaps = Vec::new();
    for check in checks {
        match &check.state {
            State::Held { amount, unit } => held.push(format!("{} ({})", check.name, counted(*amount, unit))),
            State::Broken => broken.push(check.name.clone()),
            State::Undecided(..) if check.need > Need::Optional && !check.is_accepted => {}
            State::Undecided(_, why) | State::NotApplicable(why) => {
                gaps.push(format!("{}: {}", check.name, why.text));
            }
        }
    }
    gaps.extend(not_checked_by_counters(coverage));

    let lists = [("held", held), ("broken", broken)].into_iter().filter(|(_, names)| !names.is_empty());
    let lists = lists.map(|(state, names)| format!("{state}: {}", names.join("; ")));
    lists.chain(gaps.iter().map(|gap| format!("not checked: {gap}"))).map(|line| escaped(&line)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_check_that_a_run_lacks_is_not_applicable_to_it() {
        let row = |name: &str, held: u64| {
            json!({"name": name, "need": "required", "accepted": false, "held": held, "broken": 0,
                "undecided": 0, "not_applicable": 0, "amount": 0})
        };
        let checks: CheckTable = serde_json::from_value(json!([row("logs", 5), row("members", 2)])).unwrap();

        let grid = Grid::of(&checks).unwrap();
        assert_eq!(grid.header[4], "not applicable");
        assert_eq!(grid.rows[1].1, ["members", "2", "", "", "3", ""]);
    }
}
