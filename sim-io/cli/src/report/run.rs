//! The result of one run, as text and as JSON.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use sim_io::story::Story;
use sim_runtime::check::CheckTable;
use sim_runtime::status;
use sim_runtime::verdict::{Failure, Findings, RunReport};
use sim_runtime::words::{counted, seconds};

use super::evidence::folded;
use super::{checks, notes};
use crate::files::checked::not_checked;
use crate::files::failed::of_further_failure;
use crate::files::outcome::refused_calls;
use crate::invocation::command_for;
use crate::out::{Out, escaped, escaped_lines};
use crate::say;
use crate::seed_or_file::SeedOrFile;

/// Prints the verdict, the failures, the digests and the notes.
pub fn print(what: &SeedOrFile, report: &RunReport, out: &mut Out) {
    say!(out, "{}: {}", escaped(&what.to_string()), report.findings.category());
    let (shown, consequences) = without_consequences(&report.findings);
    for failure in shown {
        let property = escaped(&failure.property);
        let is_verdict = report.findings.first() == Some(failure);
        let evidence = if is_verdict { failure.evidence.clone() } else { of_further_failure(failure) };
        let evidence = escaped_lines(&folded(&evidence));
        say!(out, "  {property} at {}, record {}: {evidence}", seconds(failure.time_ns), failure.record);
    }
    if !consequences.is_empty() {
        say!(
            out,
            "  also violated after that rule (`--json` has the evidence): {}",
            escaped(&consequences.join("; "))
        );
    }
    let has_failed = |rule: &str| report.findings.failures.iter().any(|failure| failure.property == rule);
    for (property, count) in report.findings.premise.iter().filter(|(rule, _)| !has_failed(rule)) {
        let evidence = report.findings.premise_evidence.get(property).map_or("", String::as_str);
        let times = counted(*count, "time");
        say!(out, "  protocol rule broken {times} (not a failure): {property}: {}", escaped_lines(evidence));
    }
    let RunReport { behaviour, draws, .. } = report;
    say!(
        out,
        "  digest {:016x} (a hash of the run; of its events {behaviour:016x}, of its random choices {draws:016x})",
        report.digest()
    );
    let (records, steps) = (counted(report.records, "record"), counted(report.steps, "step"));
    say!(out, "  {} of virtual time, {records}, {steps}", seconds(report.virtual_ns));

    let checks = checks::of_one_run(&report.findings.checks(), &report.coverage);
    let notes = notes::event_lines(&report.coverage, &BTreeMap::new());
    for line in notes::acknowledged(&report.coverage).into_iter().chain(notes).chain(checks) {
        if line.contains('\n') {
            say!(out, "  {line}");
        } else {
            say!(out, "  {}", folded(&line).replace('\n', "\n    "));
        }
    }
    sim_runtime::switches::warnings(&report.coverage).iter().for_each(|warning| say!(out, "  {warning}"));
    if let Some(warning) = report.coverage.refused_calls_warning() {
        say!(out, "  {}", escaped(&warning));
    }
}

/// The failures to print, and the names of those that are taken for consequences of the first broken rule.
fn without_consequences(findings: &Findings) -> (Vec<&Failure>, Vec<&str>) {
    let (Some(origin), Some(verdict)) = (findings.origin(), findings.first()) else {
        return (findings.failures.iter().collect(), Vec::new());
    };
    let mut shown = vec![origin, verdict];
    shown.dedup();

    let mut named: BTreeSet<&str> = shown.iter().map(|failure| failure.property.as_str()).collect();
    let mut consequences = Vec::new();
    for failure in findings.failures.iter().filter(|failure| ![origin, verdict].contains(failure)) {
        let follows = failure.category.rank() == origin.category.rank() && failure.record >= origin.record;
        if !follows {
            shown.push(failure);
        } else if named.insert(&failure.property) {
            consequences.push(failure.property.as_str());
        }
    }
    (shown, consequences)
}

/// Prints the command that repeats a failure, and for node processes the one that prints its log.
pub(crate) fn print_reproduction(run: &SeedOrFile, flags: &[String], out: &mut Out) {
    print_replay_and_logs(&command_for("replay", run, flags), Some(command_for("logs", run, flags)), out);
}

/// The same for commands that are already lines.
pub(super) fn print_replay_and_logs(replay: &str, logs: Option<String>, out: &mut Out) {
    out.command(format_args!("  reproduce: {replay}"));
    if let Some(logs) = logs.filter(|_| status::has_run_programs()) {
        out.command(format_args!("  logs: {logs}"));
    }
}

pub(crate) fn to_json(seed: u64, report: &RunReport) -> Value {
    let failure = |failure: &Failure| {
        json!({
            "verdict": failure.category.name(),
            "property": failure.property,
            "fingerprint": format!("{:016x}", failure.fingerprint()),
            "evidence": failure.evidence,
            "at_ms": failure.time_ns / 1_000_000,
            "record": failure.record,
        })
    };
    let checks = CheckTable::of(seed, &report.findings);
    json!({
        "seed": seed,
        "verdict": report.findings.category().name(),
        "property": report.findings.first().map(|first| &first.property),
        "digest": format!("{:016x}", report.digest()),
        "behaviour_digest": format!("{:016x}", report.behaviour),
        "draw_digest": format!("{:016x}", report.draws),
        "virtual_ms": report.virtual_ns / 1_000_000,
        "events": report.records,
        "failures": report.findings.failures.iter().map(failure).collect::<Vec<_>>(),
        "coverage": report.coverage,
        "refused_calls": refused_calls(&report.coverage),
        "not_checked": not_checked(&checks, &report.coverage),
        "checks": checks,
    })
}

/// Prints the rest of an explanation after its summary, in about as many lines as fit a screen.
pub(crate) fn tell_briefly(story: &Story, out: &mut Out) {
    out.verbatim("");
    for line in story.lines_after_summary(out.style()) {
        out.verbatim(line);
    }
}
