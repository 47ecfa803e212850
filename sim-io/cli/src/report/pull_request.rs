//! The result of a campaign in a pull request's words, as Markdown.

use std::fmt::Write;

use sim_io::simulation::Core;
use sim_io::story::{Limit, Style};
use sim_runner::Scenario;
use sim_runner::summary::{FailureSummary, inline};
use sim_runtime::verdict::Category;

use super::notes;
use super::summary::known_mark;
use crate::background::unless_interrupted;
use crate::files::outcome::{Failed, Outcome};
use crate::out::escaped;

/// At most this many kinds of failures are explained.
const KINDS: usize = 5;

/// The verdict, and the first failure of each kind with what happened in it.
pub(crate) fn summary(simulation: &Core, outcome: &Outcome, verdict: &str) -> String {
    let mut text = format!("### {}: {verdict}\n\n", inline(simulation.name()));
    if let Some(warning) = outcome.coverage.refused_calls_warning() {
        text += &format!("    {}\n\n", escaped(&warning));
    }
    for line in
        outcome.known_lines().into_iter().chain(notes::lines(&outcome.coverage, &outcome.first_seed_by_note))
    {
        text += &format!("    {line}\n\n");
    }
    let mut add = |failure: FailureSummary| write!(text, "{failure}").expect("a string takes it");
    let program = simulation.name().to_owned();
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
        let told = (*verdict != Category::Hung && known.is_none()).then(|| unless_interrupted(tell).ok()?);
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
