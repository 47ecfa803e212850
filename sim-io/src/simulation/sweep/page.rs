//! The result of a sweep as one self-contained HTML page, without a script.
//!
//! Invariants: everything that comes from a run is escaped; a cell says in text what its colour says.

use linearizability::html::{STYLE, escaped};

use super::SweepFault;
use super::report::{ClassRow, StrikeCounts, SweepFinding, SweepReport};
use super::text::{LEGEND, cell};
use crate::simulation::Parameters;

const TABLE_STYLE: &str = "
body { padding: 16px; }
h2 { margin-top: 16px; }
p { margin: 2px 0; }
pre { margin: 4px 0 12px; padding: 8px; background: var(--panel); white-space: pre-wrap; overflow-wrap: anywhere; }
table { border-collapse: collapse; margin-top: 6px; }
th, td { padding: 2px 8px; border-bottom: 1px solid var(--line); text-align: left; }
thead th { position: sticky; top: 0; background: var(--panel); }
.count { text-align: right; white-space: nowrap; font-variant-numeric: tabular-nums; }
.none { color: var(--muted); }
.complete { background: var(--plain-area); }
.never { color: var(--part); background: var(--part-area); }
.failed { color: var(--bad); background: var(--bad-area); font-weight: 600; }
";

impl<P: Parameters> SweepReport<P> {
    /// The totals, the findings and the whole table as an HTML page.
    pub fn page(&self, title: &str) -> String {
        let title = escaped(title);
        let summary: String =
            self.summary().iter().rev().map(|line| format!("<p>{}</p>\n", escaped(line))).collect();
        let finding =
            |finding: &SweepFinding<P>| format!("<pre>{}</pre>\n", escaped(&finding.lines().join("\n")));
        let heading = if self.findings.is_empty() { "" } else { "<h2>Failures</h2>\n" };
        let findings: String = self.findings.iter().map(finding).collect();
        let faults = self.columns();
        let header: String = faults.iter().map(|fault| format!("<th class=\"count\">{fault}</th>")).collect();
        let rows: String = self.rows().into_iter().map(|class| row(class, &faults)).collect();
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <title>{title}</title>\n<style>{STYLE}{TABLE_STYLE}</style>\n\
             <h1>{title}</h1>\n{summary}{heading}{findings}\
             <h2>Classes of points in the run against faults</h2>\n<p class=\"none\">{LEGEND}</p>\n<table>\n\
             <thead><tr><th>node</th><th>call</th><th>place</th><th>in flight</th><th class=\"count\">points</th>{header}</tr></thead>\n\
             <tbody>\n{rows}</tbody>\n</table>\n</html>\n"
        )
    }
}

fn row(ClassRow { class, moments, faults: counts }: &ClassRow, faults: &[SweepFault]) -> String {
    let words = [class.node, class.kind.name(), &class.place, &class.in_flight.join(", ")];
    let words = words.map(|text| format!("<td>{}</td>", escaped(text))).concat();
    let cells = faults.iter().map(|fault| counts.get(fault));
    let cells = cells.map(|counts| format!("<td class=\"count {}\">{}</td>", state(counts), cell(counts)));
    format!("<tr>{words}<td class=\"count\">{moments}</td>{}</tr>\n", cells.collect::<String>())
}

fn state(counts: Option<&StrikeCounts>) -> &'static str {
    match counts {
        None => "none",
        Some(counts) if counts.failed > 0 => "failed",
        Some(counts) if counts.tried == 0 => "never",
        Some(counts) if counts.tried == counts.possible => "complete",
        Some(_) => "partial",
    }
}
