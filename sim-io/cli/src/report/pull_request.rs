//! The result of a campaign in a pull request's words, as Markdown.

use std::fmt::Write;

use sim_io::simulation::Core;
use sim_io::story::{Limit, Style};
use sim_runner::Scenario;
use sim_runner::summary::{FailureSummary, inline};
use sim_runtime::verdict::Category;

use super::checks::Grid;
use super::failures::known_mark;
use super::{notes, summary};
use crate::background::unless_interrupted;
use crate::files::kind::recognizable_summary;
use crate::files::outcome::{Failed, Outcome};
use crate::files::verdict::Verdict;
use crate::out::escaped;

/// At most this many kinds of failures are explained.
const KINDS: usize = 5;

/// The verdict, the first failure of each kind with what happened in it, the checks, and what was not tested.
pub(crate) fn summary(simulation: &Core, outcome: &Outcome, verdict: &Verdict) -> String {
    let mut text = format!("### {}: {}\n\n", inline(outcome.name()), sentence(&verdict.last_line()));
    text += &failures(simulation, outcome);
    text.extend(Grid::of(&outcome.checks).map(|grid| table_of_checks(&grid)));

    let remarks = [
        offers(outcome),
        verdict.explanation(None),
        outcome.known_lines(),
        summary::untested(outcome),
        notes::event_lines(&outcome.coverage, &outcome.first_seed_by_note),
        Vec::from_iter(summary::faults_line(outcome)),
    ];
    // Indented lines are code, so none of their text is read as Markdown.
    text.extend(remarks.concat().iter().map(|line| format!("    {}\n", escaped(line))));
    recognizable_summary(text + "\n")
}

/// How to turn off the rule of each kind of failure that is explained.
fn offers(outcome: &Outcome) -> Vec<String> {
    let mut lines = Vec::new();
    for Failed { seed, to_turn_off, .. } in outcome.kinds().iter().take(KINDS).map(|runs| runs[0]) {
        let entries = to_turn_off.iter().flat_map(|offer| offer.entries());
        lines.extend(entries.map(|(term, text)| format!("seed {seed}: {term}: {text}")));
    }
    lines
}

/// Our own words, which can quote the name of a check.
fn sentence(text: &str) -> String {
    if text.contains('"') { inline(text) } else { text.to_owned() }
}

fn table_of_checks(grid: &Grid<'_>) -> String {
    // A bar would end the cell, even within code.
    let cell = |text: &String| inline(text).replace('|', "\\|");
    let row = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let alignment = |column| if grid.is_numeric(column) { "--:" } else { "---" }.to_owned();

    let mut table = row(grid.header.iter().map(|title| (*title).to_owned()).collect());
    table += &row((0..grid.header.len()).map(alignment).collect());
    table.extend(grid.rows.iter().map(|(_, cells)| row(cells.iter().map(cell).collect())));
    table + "\n"
}

fn failures(simulation: &Core, outcome: &Outcome) -> String {
    let mut text = String::new();
    let mut add = |failure: FailureSummary| write!(text, "{failure}").expect("a string takes it");
    let program = outcome.name().to_owned();
    for failed in outcome.corpus.iter().flat_map(|corpus| &corpus.failures) {
        add(FailureSummary {
            program: program.clone(),
            run: format!("the past failure {}", failed.file.display()),
            what: format!(
                "{}{}: {}: {}",
                known_mark(failed.known.as_deref()),
                failed.verdict,
                failed.property,
                failed.evidence
            ),
            reproduce: failed.reproduce.clone(),
            story: Vec::new(),
        });
    }
    for runs in outcome.kinds().iter().take(KINDS) {
        let Failed { seed, verdict, property, evidence, reproduce, known, .. } = runs[0];
        let (simulation, seed) = (simulation.clone(), *seed);
        let tell = move || simulation.tell(&simulation.timeline(seed)).1;
        // A run that hangs would hang again, and a known failure needs no explanation.
        let has_hung =
            *verdict == Category::Hung || runs[0].properties.iter().any(|it| it == "a task never yields");
        let told = (!has_hung && known.is_none()).then(|| unless_interrupted(tell).ok()?);
        let lines = |story: sim_io::story::Story| story.lines(Limit::default(), Style::default());
        add(FailureSummary {
            program: program.clone(),
            run: format!("seed {seed}"),
            what: format!("{}{verdict}: {property}: {evidence}", known_mark(known.as_deref())),
            reproduce: reproduce.clone(),
            story: told.flatten().map(lines).unwrap_or_default(),
        });
    }
    text
}
