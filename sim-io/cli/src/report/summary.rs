//! The end of a campaign's report: the table of checks, what was not tested, and a few totals.
//!
//! Invariant: the usual report has no two counts of the same thing. Counts that overlap are left to `--verbose`, with their meaning.
//! Not here: the failures (`failures.rs`), all counters (`table.rs`), and the verdict (`files/verdict.rs`).

use std::cmp::Reverse;
use std::time::Duration;

use sim_io::FaultKind;
use sim_io::checks::OPERATIONS_OK;
use sim_runner::conclusion::why_open;
use sim_runtime::check::{CheckRow, Reason};

use super::checks::{self, Gap};
use super::{Detail, notes, table};
use crate::files::outcome::{Outcome, Stopped};
use crate::files::verdict::Verdict;
use crate::numbers::{counted, grouped, per_second, rounded, seed_list};
use crate::out::{Out, escaped};
use crate::say;
use crate::seeds::Seeds;
use crate::status::Status;

/// Kinds of faults on one line, unless the user has chosen them by name.
const FAULTS: usize = 6;

/// More gaps in the coverage than this are only counted.
const GAPS: usize = 5;

/// The same for notes, and for checks that have judged nothing.
const NOTES: usize = 3;

/// What the summary depends on besides the result.
#[derive(Default)]
pub(crate) struct Layout<'a> {
    pub(crate) detail: Detail,
    /// The checks that the announcement has named as impossible.
    pub(crate) announced: &'a [String],
    /// Says how the user accepts an undecided check.
    pub(crate) marking: Option<fn(&str) -> String>,
    /// Whether the table of counters stands above, which lists what was not covered.
    pub(crate) has_counters: bool,
}

/// Prints everything between the failures and the verdict.
pub(crate) fn print(outcome: &Outcome, verdict: &Verdict, layout: &Layout<'_>, out: &mut Out) {
    let is_quiet = layout.detail == Detail::Quiet;
    if !is_quiet {
        say!(out);
        checks::print_table(&outcome.checks, out);
        overlap_of_checks(outcome).iter().for_each(|line| say!(out, "  {line}"));
    }
    verdict.explanation_lines(layout.marking).iter().for_each(|line| out.print(line));

    if !is_quiet {
        print_unjudged(outcome, verdict, layout, out);
        print_notes(outcome, layout.detail, out);
    }
    notes::warnings(&outcome.coverage, &outcome.first_seed_by_note)
        .iter()
        .for_each(|line| say!(out, "{line}"));
    outcome.traffic.storms().iter().for_each(|line| say!(out, "{line}"));
    sim_runtime::switches::warnings(&outcome.coverage).iter().for_each(|line| say!(out, "{line}"));
    outcome.coverage.refused_calls_warning().iter().for_each(|line| say!(out, "{}", escaped(line)));

    if !is_quiet {
        print_totals(outcome, verdict, layout, out);
    }
    advice_on_faults(outcome).iter().for_each(|line| say!(out, "{line}"));
}

/// Explains a table whose column `broken` adds up to more than the failed runs.
pub(super) fn overlap_of_checks(outcome: &Outcome) -> Option<&'static str> {
    let broken = outcome.checks.rows().iter().fold(0_u64, |sum, row| sum.saturating_add(row.broken));
    (broken > outcome.failed() + outcome.known()).then_some("(one run can break several checks)")
}

/// Prints the checks that have not judged in some or all runs, unless the conclusion explains them.
fn print_unjudged(outcome: &Outcome, verdict: &Verdict, layout: &Layout<'_>, out: &mut Out) {
    let is_explained = |name: &str| verdict.conclusion.open_checks.iter().any(|row| row.name == name);
    let partly_undecided = outcome.checks.rows().iter().filter(|row| !is_explained(&row.name));
    partly_undecided.filter_map(|row| undecided_line(outcome, row)).for_each(|line| say!(out, "{line}"));

    let mut gaps = Gap::all(&outcome.checks, &outcome.coverage);
    gaps.retain(|gap| !is_explained(&gap.name));
    let (announced, new): (Vec<_>, Vec<_>) =
        gaps.iter().partition(|gap| layout.announced.contains(&gap.name));

    let (shown, others) = new.split_at(new.len().min(layout.detail.most(NOTES)));
    shown.iter().for_each(|gap| gap.print(out));
    if !others.is_empty() {
        say!(out, "not checked: {} more, which `--coverage` lists", others.len());
    }
    if !announced.is_empty() {
        let names: Vec<String> = announced.iter().map(|gap| escaped(&gap.name)).collect();
        say!(out, "not checked, as announced: {}", names.join("; "));
    }
}

/// For a check that has judged in some runs. `None` if a run above already shows why it has not in the others.
fn undecided_line(outcome: &Outcome, row: &CheckRow) -> Option<String> {
    let example = row.example.as_ref().filter(|_| row.judged() > 0)?;
    let has_reason = example.reason.is_some_and(|reason| reason != Reason::NotReached);
    let is_shown = outcome.failures.iter().any(|failed| failed.seed == example.seed);

    let line = format!("undecided: {}: {}, first in seed {}", row.name, why_open(row), example.seed);
    (has_reason && !is_shown).then(|| escaped(&line))
}

fn print_notes(outcome: &Outcome, detail: Detail, out: &mut Out) {
    let notes = notes::of_counters(&outcome.coverage, &outcome.first_seed_by_note);
    let stacks = notes::stacks(&outcome.coverage);
    if detail == Detail::Verbose {
        notes.iter().chain(&stacks).for_each(|line| say!(out, "{line}"));
    } else {
        notes.iter().take(NOTES).for_each(|line| say!(out, "{line}"));

        let more = (notes.len() > NOTES).then(|| counted((notes.len() - NOTES) as u64, "more note"));
        let stacks = (!stacks.is_empty()).then(|| "the stacks of the crashes".to_owned());
        let left_out: Vec<String> = more.into_iter().chain(stacks).collect();
        if !left_out.is_empty() {
            say!(out, "note: `--coverage` prints {}", left_out.join(" and "));
        }
    }
    broken_rules(outcome).iter().for_each(|line| say!(out, "{line}"));
}

fn print_totals(outcome: &Outcome, verdict: &Verdict, layout: &Layout<'_>, out: &mut Out) {
    let is_verbose = layout.detail == Detail::Verbose;
    faults_line(outcome).iter().for_each(|line| say!(out, "{line}"));
    if is_verbose {
        further_totals(outcome).iter().for_each(|line| say!(out, "{line}"));
    }

    // A campaign that has stopped at a failure has covered little, and nobody relies on it.
    let has_failed_without_faults = outcome.none_struck() && outcome.failed() == outcome.runs;
    let has_stopped = outcome.stopped == Some(Stopped::Failure) || has_failed_without_faults;
    let is_cut_short = verdict.status == Status::Failed && has_stopped;
    if !layout.has_counters && (is_verbose || !is_cut_short) {
        print_not_covered(outcome, out);
    }
    corpus_line(outcome).iter().for_each(|line| say!(out, "{line}"));
    if !outcome.abandoned_seeds.is_empty() {
        say!(out, "begun, but not finished: {}", seed_list(&outcome.abandoned_seeds));
    }
    say!(out, "{}", extent_line(outcome));
}

/// `12 runs in 2 min; digest 7e422259727186ce (seeds 1 to 12)`
fn extent_line(outcome: &Outcome) -> String {
    let time = rounded(Duration::from_millis(outcome.wall_ms));
    let part = format!("{} of {} run in {time}", grouped(outcome.runs), counted(outcome.share(), "seed"));
    match outcome.stopped {
        Some(Stopped::Time) => format!("time limit reached: {part}"),
        Some(Stopped::Failure) => format!("stopped after a failure: {part}"),
        Some(Stopped::Interrupt) => part,
        None => {
            let seeds = outcome.seeds.parse().map_or_else(|_| String::new(), |seeds: Seeds| seeds.in_words());
            let shard = outcome.shard.map(|shard| format!(", shard {shard}")).unwrap_or_default();
            format!("{} in {time}; digest {} ({seeds}{shard})", counted(outcome.runs, "run"), outcome.digest)
        }
    }
}

/// Counts the results of the corpus, if there is one.
pub fn corpus_line(outcome: &Outcome) -> Option<String> {
    let corpus = outcome.corpus.as_ref()?;
    let timelines = counted(corpus.files, "timeline");
    let not_reproduced = match corpus.not_reproduced.len() {
        0 => String::new(),
        files => format!(", {files} not reproduced after a change of the simulator"),
    };
    let known = match corpus.known() {
        0 => String::new(),
        files => format!(", {files} with a known failure"),
    };
    Some(format!(
        "corpus: {timelines}, {} failed{known}, {} fixed{not_reproduced}",
        corpus.failed(),
        corpus.fixed.len()
    ))
}

/// What the runs did, a line each.
pub(super) fn totals(outcome: &Outcome) -> Vec<String> {
    let mut lines: Vec<String> = faults_line(outcome).into_iter().collect();
    lines.extend(further_totals(outcome));
    lines.extend(notes::event_lines(&outcome.coverage, &outcome.first_seed_by_note));
    lines.extend(outcome.traffic.storms());
    lines.extend(broken_rules(outcome));
    lines
}

fn further_totals(outcome: &Outcome) -> Vec<String> {
    let mut lines = notes::faults_by_service(&outcome.coverage);
    if !lines.is_empty() {
        lines.insert(0, "hosts hit, by service (one fault can hit several):".to_owned());
    }

    let operations = outcome.coverage.get(OPERATIONS_OK);
    if let Some(completed) = outcome.distributions.get(OPERATIONS_OK).filter(|_| operations > 0) {
        let per_run = format!("minimum {}, median {}", grouped(completed.fewest), grouped(completed.median));
        lines.push(format!("{} completed; per run: {per_run}", counted(operations, "operation")));
    }
    if let Some(planned) = notes::acknowledged(&outcome.coverage) {
        lines.push(format!("{planned}; checks and retries make further operations"));
    }

    let elapsed = Duration::from_millis(outcome.wall_ms);
    let rate = match per_second(outcome.runs, elapsed) {
        0 | 1 => format!("{} per hour", counted(per_second(outcome.runs * 3_600, elapsed), "seed")),
        rate => format!("{} per second", counted(rate, "seed")),
    };
    lines.push(format!("{rate}, {} of virtual time", rounded(Duration::from_nanos(outcome.virtual_ns))));
    lines
}

/// The broken rules of a protocol that are not reported as failures.
fn broken_rules(outcome: &Outcome) -> Option<String> {
    let is_failure = |rule: &String| outcome.failures.iter().any(|failed| failed.properties.contains(rule));
    let rules = outcome.premise.iter().filter(|(rule, _)| !is_failure(rule));
    let rules: Vec<_> = rules.map(|(rule, runs)| format!("{rule} ({})", counted(*runs, "run"))).collect();
    (!rules.is_empty()).then(|| format!("protocol rules broken: {}", rules.join(", ")))
}

/// All that the campaign says nothing about, a line each.
pub(super) fn untested(outcome: &Outcome) -> Vec<String> {
    let with_help = |gap: &Gap| match gap.help() {
        Some(help) => format!("not checked: {}; help: {help}", gap.line()),
        None => format!("not checked: {}", gap.line()),
    };
    let mut lines: Vec<String> = Gap::all(&outcome.checks, &outcome.coverage).iter().map(with_help).collect();
    lines.extend(outcome.checks.rows().iter().filter_map(|row| undecided_line(outcome, row)));
    lines.extend(table::not_covered(outcome).into_iter().map(|gap| format!("not covered: {gap}")));
    lines.extend(sim_runtime::switches::warnings(&outcome.coverage));
    lines.extend(outcome.coverage.refused_calls_warning());

    let unreadable = outcome.corpus.iter().flat_map(|corpus| &corpus.unreadable);
    lines.extend(unreadable.map(|file| format!("skipped: {}", file.error)));
    lines
}

/// For a campaign in which no fault struck.
fn advice_on_faults(outcome: &Outcome) -> Option<String> {
    let need = match outcome.fault_counts()[..] {
        [("bridge", _)] => "`bridge` needs three nodes",
        [("kill_process", _)] => "`kill_process` needs a server with child processes",
        _ => "a fault needs a target, and a run that lasts until it is due",
    };
    (outcome.lacks_faults() && !outcome.interrupted).then(|| {
        format!("help: {need}; run more seeds, or choose other faults from sim-io/docs/reference/faults.md")
    })
}

/// The most frequent faults come first, after those that every reader looks for.
pub(super) fn faults_line(outcome: &Outcome) -> Option<String> {
    let mut totals = outcome.fault_counts();
    totals.retain(|(_, total)| *total > 0);
    let main_kinds = [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Partition];
    let place_of =
        |name: &str| main_kinds.iter().position(|kind| [kind.name(), kind.total_name()].contains(&name));
    totals.sort_by_key(|(name, total)| (place_of(name).unwrap_or(main_kinds.len()), Reverse(*total)));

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

fn print_not_covered(outcome: &Outcome, out: &mut Out) {
    let gaps = table::not_covered(outcome);
    if let Some(enabled) = &outcome.enabled_faults {
        gaps.iter().take(2 * GAPS).for_each(|gap| say!(out, "not covered: {}", escaped(gap)));
        if gaps.len() > 2 * GAPS {
            say!(out, "not covered: {} more; `--coverage` lists them", gaps.len() - 2 * GAPS);
        } else if gaps.is_empty() && !enabled.is_empty() && outcome.runs > 0 {
            say!(out, "all enabled faults took effect");
        }
    } else if gaps.len() > GAPS {
        // The program's own assertions and fail points come first among them. Only a pass names the latter.
        let is_named = |name: &&String| outcome.failed() == 0 && table::is_fail_point(name);
        let fail_points = outcome.unreached.iter().filter(is_named).count();
        for gap in gaps.iter().take((outcome.assertions_unreached.len() + fail_points).min(GAPS)) {
            say!(out, "not covered: {}", escaped(gap));
        }
        say!(out, "not covered: {} enabled faults and events; `--coverage` lists them", gaps.len());
    } else if !gaps.is_empty() {
        say!(out, "not covered: {}", gaps.join("; "));
    } else if outcome.runs > 0 {
        say!(out, "all enabled faults and events occurred");
    }
}
