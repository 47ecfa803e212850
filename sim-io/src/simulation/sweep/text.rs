//! The result of a sweep as lines: the table of classes against faults, the findings, and the totals.
//!
//! Invariant: text of the program has no control characters here.

use std::fmt;

use sim_ordered::CompactSort;
use sim_runner::known;
use sim_runtime::words::{counted, escaped, grouped, millis};

use super::fault::SweepFault;
use super::report::{ClassRow, StrikeCounts, SweepFinding, SweepReport};
use crate::simulation::Parameters;

/// The rows that `Display` shows.
const SHOWN_ROWS: usize = 30;

pub(super) const LEGEND: &str =
    "cells: injections tried/possible; !N: N runs fail; -: the fault does not apply";

impl<P: Parameters> SweepReport<P> {
    /// The table in at most `rows` rows. Classes with failures come first, then those that have not met every fault, then the
    /// rarest.
    pub fn table(&self, rows: usize) -> Vec<String> {
        if self.classes.is_empty() {
            return Vec::new();
        }
        let (faults, all) = (self.columns(), self.rows());
        let header = faults.iter().map(|fault| fault.name().to_owned());
        let mut table: Vec<(Vec<String>, String)> =
            vec![(["points".to_owned()].into_iter().chain(header).collect(), "class [in flight]".to_owned())];
        for row in all.iter().take(rows) {
            let cells = faults.iter().map(|fault| cell(row.faults.get(fault)));
            table.push((
                [grouped(row.moments)].into_iter().chain(cells).collect(),
                escaped(&row.class.to_string()),
            ));
        }
        let width = |column: usize| table.iter().map(|(cells, _)| cells[column].len()).max().unwrap_or(0);
        let widths: Vec<usize> = (0..=faults.len()).map(width).collect();
        let line = |(cells, class): &(Vec<String>, String)| {
            let cells = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:>width$}  "));
            cells.collect::<String>() + class
        };
        let mut lines: Vec<String> = table.iter().map(line).collect();
        if all.len() > rows {
            lines.push(format!("and {} more of {} classes", all.len() - rows, all.len()));
        }
        lines.push(LEGEND.to_owned());
        lines
    }

    /// The totals, and everything that was left out. The last line is the result: `3,180 of 3,180 tried, 2 fail`.
    pub fn summary(&self) -> Vec<String> {
        if let Some(pilot) = &self.pilot_failure {
            let failure = escaped(&format!("{}: {}: {}", pilot.category, pilot.property, pilot.evidence));
            return vec![format!(
                "nothing was tried: the base run does not pass, even before a fault is added: {failure}"
            )];
        }
        let moments: u64 = self.classes.iter().map(|row| row.moments).sum();
        let classes = if self.classes.len() == 1 { "class" } else { "classes" };
        let plural = if moments == 1 { "" } else { "s" };
        let mut lines =
            vec![format!("{} point{plural} in {} {classes}", grouped(moments), self.classes.len())];
        if !self.has_strikes {
            lines.push(
                "nothing was tried: no fault applies to a call before the end of the faults".to_owned(),
            );
        }
        if !self.disabled.is_empty() {
            let names: Vec<_> = self.disabled.iter().map(|fault| fault.name()).collect();
            lines.push(format!("not enabled in this simulation: {}", names.join(", ")));
        }
        let cells = || self.classes.iter().flat_map(|row| row.faults.values());
        let never = cells().filter(|counts| counts.tried == 0).count();
        if never > 0 {
            lines.push(format!("never tried: {never} of {} pairs of class and fault", cells().count()));
        }
        lines.extend(
            self.abandoned.iter().map(|strike| format!("begun, but not finished: {}", escaped(strike))),
        );
        lines.extend(self.unmatched.iter().map(|pattern| known::count_line(pattern, 0)));
        lines.extend(known::too_little_tested(self.total.cut_short, self.total.tried + self.total.missed));
        lines.push(format!("{}{}", self.total, if self.is_interrupted { " (interrupted)" } else { "" }));
        lines
    }

    /// The faults that apply to some class.
    pub(super) fn columns(&self) -> Vec<SweepFault> {
        let applies = |fault: &SweepFault| self.classes.iter().any(|row| row.faults.contains_key(fault));
        self.faults.iter().copied().filter(applies).collect()
    }

    /// The classes in the order of the table.
    pub(super) fn rows(&self) -> Vec<&ClassRow> {
        let mut rows: Vec<_> = self.classes.iter().collect();
        rows.compact_sort_by_key(|row| {
            let all = |holds: fn(&StrikeCounts) -> bool| row.faults.values().all(holds);
            (all(|counts| counts.failed == 0), all(|counts| counts.tried > 0))
        });
        rows
    }
}

/// `3,180 of 3,180 tried, 2 fail`
impl fmt::Display for StrikeCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { possible, tried, missed, failed, undecided, known, .. } = *self;
        let verb = if failed == 1 { "fails" } else { "fail" };
        write!(f, "{} of {} tried, {} {verb}", grouped(tried), grouped(possible), grouped(failed))?;
        let others =
            [(missed, "missed their point"), (undecided, "undecided"), (known, "with a known failure")];
        others.iter().filter(|(n, _)| *n > 0).try_for_each(|(n, what)| write!(f, ", {} {what}", grouped(*n)))
    }
}

impl<P> SweepFinding<P> {
    /// The failure, the injection, and the command that reproduces it if that is set.
    pub fn lines(&self) -> Vec<String> {
        let Self { failure, fault, class, node, at_ns, times, .. } = self;
        let at = millis(*at_ns) + " ms";
        let mark = if self.is_known { "known: " } else { "" };
        let evidence = failure.evidence.replace('\t', "    ");
        let mut evidence = evidence.lines();
        let first = evidence.next().unwrap_or_default();
        let mut lines = vec![format!("{mark}{}: {}: {first}", failure.category, failure.property)];
        lines.extend(evidence.map(|line| format!("    {line}")));
        lines.push(format!("  in {}; first with {fault} at {at}, {node} as {class}", counted(*times, "run")));
        let reproduce = self.reproduce.iter().map(|command| format!("  reproduce: {command}"));
        lines.into_iter().chain(reproduce).map(|line| escaped(&line)).collect()
    }
}

impl<P: Parameters> fmt::Display for SweepReport<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let findings = self.findings.iter().flat_map(SweepFinding::lines);
        let lines: Vec<_> =
            self.table(SHOWN_ROWS).into_iter().chain(findings).chain(self.summary()).collect();
        f.write_str(&lines.join("\n"))
    }
}

pub(super) fn cell(counts: Option<&StrikeCounts>) -> String {
    match counts {
        None => "-".to_owned(),
        Some(StrikeCounts { tried, possible, failed: 0, .. }) => format!("{tried}/{possible}"),
        Some(StrikeCounts { tried, possible, failed, .. }) => format!("!{failed} {tried}/{possible}"),
    }
}
