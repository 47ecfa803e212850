//! The report of a campaign: the first failure of each kind, a few totals, and the verdict as the last line.
//!
//! Not here: all counters (`table.rs`), and the verdict itself (`files/outcome.rs`).

use std::time::Duration;

use sim_io::checks::OPERATIONS_OK;
use sim_runner::known;
use sim_runtime::counter;

use super::{notes, table};
use crate::files::corpus::FailedFile;
use crate::files::outcome::{Failed, Outcome, Stopped};
use crate::numbers::{counted, grouped, per_second, seed_list};
use crate::out::{Out, escaped, escaped_lines};
use crate::say;
use crate::seeds::Seeds;
use crate::shard::Shard;

/// A campaign and a replay print the counters whose names begin with this, unless they are 0. They are for events that a user should
/// know of, and that are no failure.
pub const NOTE_COUNTER: &str = counter::NOTE;

/// At most this many kinds of failures are printed.
const KINDS: usize = 10;

/// Prints the first run of each kind that was not a pass.
pub(crate) fn print_failures(outcome: &Outcome, out: &mut Out) {
    for failed in outcome.corpus.iter().flat_map(|corpus| &corpus.failures) {
        let FailedFile { file, verdict, property, evidence, reproduce, known } = failed;
        let (file, evidence) = (escaped(&file.display().to_string()), escaped_lines(evidence));
        say!(out, "{file}: {}{verdict}: {}: {evidence}", known_mark(known.as_deref()), escaped(property));
        super::run::print_reproduction(reproduce, out);
    }
    let kinds = outcome.kinds();
    let apart = kinds.iter().position(|runs| runs[0].is_of_first_start() && runs[0].known.is_none());
    for (index, runs) in kinds.iter().enumerate().take(KINDS) {
        if Some(index) == apart {
            say!(out, "{}only in seeds that make the first start:", if index > 0 { "\n" } else { "" });
        }
        let Failed { seed, verdict, property, evidence, also, reproduce, known, to_mark_as_known, .. } =
            runs[0];
        let more = match runs.len() as u64 - 1 {
            0 => String::new(),
            more => format!(" (and {} more)", grouped(more)),
        };
        let mark = known_mark(known.as_deref());
        say!(out, "seed {seed}{more}: {mark}{verdict}: {}: {}", escaped(property), escaped_lines(evidence));
        print_further(also, out);
        super::run::print_reproduction(reproduce, out);
        to_mark_as_known.iter().for_each(|advice| say!(out, "{}", known::advice_line(advice)));
    }
    let more_kinds = match kinds.len().saturating_sub(KINDS) as u64 {
        0 => String::new(),
        more => format!(", among them {}", counted(more, "more kind")),
    };
    let more = outcome.failures.len() - kinds.len().min(KINDS);
    if more > 0 {
        say!(out, "{} did not pass{more_kinds}; `--json FILE` lists all", counted(more as u64, "more run"));
    }
    outcome.known_lines().iter().for_each(|line| say!(out, "{line}"));
    if !kinds.is_empty() {
        say!(out);
    }
}

/// Prints the other failures of a run, below its first.
pub(crate) fn print_further(others: &[String], out: &mut Out) {
    others.iter().for_each(|other| say!(out, "  also: {}", escaped(other)));
}

/// Precedes the verdict of a failure that has such a pattern.
pub(crate) fn known_mark(pattern: Option<&str>) -> &'static str {
    if pattern.is_some() { "known: " } else { "" }
}

/// Prints totals of the campaign. With `has_table`, the table above lists what was not covered.
pub(crate) fn print(outcome: &Outcome, elapsed: Duration, jobs: usize, has_table: bool, out: &mut Out) {
    let rate = match per_second(outcome.runs, elapsed) {
        0 | 1 => format!("{} per hour", counted(per_second(outcome.runs * 3_600, elapsed), "seed")),
        rate => format!("{} per second", counted(rate, "seed")),
    };
    say!(
        out,
        "{} in {:.1} s on {}: {rate}, {} s of virtual time",
        counted(outcome.runs, "run"),
        elapsed.as_secs_f64(),
        counted(jobs as u64, "thread"),
        grouped(outcome.virtual_ns / 1_000_000_000)
    );
    for line in totals(outcome).into_iter().chain(notes::not_checked_lines(&outcome.coverage)) {
        say!(out, "{line}");
    }
    if !has_table {
        print_not_covered(outcome, out);
    }
    if let Some(corpus) = &outcome.corpus {
        let timelines = counted(corpus.files, "timeline");
        let not_reproduced = match corpus.not_reproduced.len() {
            0 => String::new(),
            files => format!(", {files} not reproduced after a change of the simulator"),
        };
        let known = match corpus.known() {
            0 => String::new(),
            files => format!(", {files} with a known failure"),
        };
        say!(
            out,
            "corpus: {timelines}, {} failed{known}, {} fixed{not_reproduced}",
            corpus.failed(),
            corpus.fixed.len()
        );
    }
    print_digest(outcome, out);
}

/// What the runs did, a line each.
pub(super) fn totals(outcome: &Outcome) -> Vec<String> {
    let mut lines: Vec<String> = faults_line(outcome).into_iter().collect();
    lines.extend(notes::faults_by_service(&outcome.coverage));
    let operations = outcome.coverage.get(OPERATIONS_OK);
    if let Some(completed) = outcome.distributions.get(OPERATIONS_OK)
        && operations > 0
    {
        let (fewest, median) = (grouped(completed.fewest), grouped(completed.median));
        let operations = counted(operations, "operation");
        lines.push(format!("{operations} completed; per run: minimum {fewest}, median {median}"));
    }
    lines.extend(notes::event_lines(&outcome.coverage, &outcome.first_seed_by_note));
    lines.extend(outcome.traffic.storms());
    if !outcome.premise.is_empty() {
        let rules: Vec<_> = outcome
            .premise
            .iter()
            .map(|(rule, runs)| format!("{rule} ({})", counted(*runs, "run")))
            .collect();
        lines.push(format!("protocol rules broken: {}", rules.join(", ")));
    }
    lines
}

/// All that the campaign says nothing about, a line each.
pub(super) fn untested(outcome: &Outcome) -> Vec<String> {
    let gaps = table::not_covered(outcome).into_iter().map(|gap| format!("not covered: {gap}"));
    let files = outcome
        .corpus
        .iter()
        .flat_map(|corpus| &corpus.unreadable)
        .map(|file| format!("skipped: {}", file.error));
    let others = notes::not_checked_lines(&outcome.coverage)
        .into_iter()
        .chain(outcome.coverage.refused_calls_warning());
    gaps.chain(others).chain(files).collect()
}

/// For a campaign in which no fault struck.
pub(crate) fn advice_on_faults(outcome: &Outcome) -> Option<String> {
    let need = match outcome.fault_counts()[..] {
        [("bridge", _)] => "`bridge` needs three nodes",
        [("kill_process", _)] => "`kill_process` needs a server with child processes",
        _ => "a fault needs a target, and a run that lasts until it is due",
    };
    (outcome.lacks_faults() && !outcome.interrupted).then(|| {
        format!("help: {need}; run more seeds, or choose other faults from sim-io/docs/reference/faults.md")
    })
}

/// Kinds of faults on one line, unless the user has chosen them by name.
const FAULTS: usize = 6;

fn faults_line(outcome: &Outcome) -> Option<String> {
    let mut totals = outcome.fault_counts();
    totals.retain(|(_, total)| *total > 0);
    let most = if outcome.enabled_faults.is_some() { totals.len() } else { FAULTS };
    let mut faults: Vec<_> = totals
        .iter()
        .take(most)
        .map(|(name, total)| format!("{} {}", escaped(name), grouped(*total)))
        .collect();
    if totals.len() > most {
        faults.push(format!("and {}", counted((totals.len() - most) as u64, "more kind")));
    }
    (!faults.is_empty()).then(|| format!("faults: {}", faults.join(", ")))
}

/// More gaps than this are only counted.
const GAPS: usize = 5;

fn print_not_covered(outcome: &Outcome, out: &mut Out) {
    let gaps = table::not_covered(outcome);
    if let Some(enabled) = &outcome.enabled_faults {
        gaps.iter().take(2 * GAPS).for_each(|gap| say!(out, "not covered: {}", escaped(gap)));
        if gaps.len() > 2 * GAPS {
            say!(out, "not covered: {} more; `--coverage` lists them", gaps.len() - 2 * GAPS);
        } else if gaps.is_empty() && !enabled.is_empty() && outcome.runs > 0 {
            say!(out, "all enabled faults struck");
        }
    } else if gaps.len() > GAPS {
        // The program's own assertions come first among them.
        for assertion in gaps.iter().take(outcome.assertions_unreached.len().min(GAPS)) {
            say!(out, "not covered: {}", escaped(assertion));
        }
        say!(out, "not covered: {} enabled faults and events; `--coverage` lists them", gaps.len());
    } else if !gaps.is_empty() {
        say!(out, "not covered: {}", gaps.join("; "));
    } else if outcome.runs > 0 {
        say!(out, "all enabled faults and events occurred");
    }
}

fn print_digest(outcome: &Outcome, out: &mut Out) {
    let seeds: Option<Seeds> = outcome.seeds.parse().ok();
    let total = seeds.as_ref().map_or(0, Seeds::count);
    let share = counted(outcome.shard.unwrap_or(Shard::WHOLE).share(total), "seed");
    let runs = grouped(outcome.runs);
    match outcome.stopped {
        Some(Stopped::Time) => say!(out, "time limit reached: {runs} of {share} run"),
        Some(Stopped::Failure) => say!(out, "stopped at the first failure: {runs} of {share} run"),
        // The verdict says so.
        Some(Stopped::Interrupt) | None => {}
    }
    if !outcome.abandoned_seeds.is_empty() {
        say!(out, "begun, but not finished: {}", seed_list(&outcome.abandoned_seeds));
    }
    let shard = outcome.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
    let seeds = match outcome.stopped {
        Some(_) => "the seeds that were run".to_owned(),
        None => seeds.map_or_else(String::new, |seeds| seeds.in_words()),
    };
    say!(out, "digest {} ({seeds}{shard})", outcome.digest);
}
