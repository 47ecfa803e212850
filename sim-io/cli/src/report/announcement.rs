//! What a campaign says before its first seed: what it tests, what it will check, and what it cannot check.
//!
//! ```text
//!   Testing shop: web, db (ready after 4.1 s); about 9 min for 200 seeds on 2 cores
//!     will check    services recover; pages; data of /orders
//!     cannot check  data of /invoices: POST gets 422 {"detail": "unknown tax id"}
//!                   help: declare its body under `http` and `data`
//! ```

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_io::simulation::Core;
use sim_runtime::check::{Check, Need, Reason, State};

use super::Detail;
use super::checks::Gap;
use crate::forecast::Forecast;
use crate::out::{escaped, print_labelled};

/// The checks are read from a world that is built and never run. No campaign gets to this seed, so a program that counts
/// the runs of a seed is not disturbed.
const UNUSED_SEED: u64 = u64::MAX;

/// With their cures, these leave room for the rest of the report on one screen.
const MOST_GAPS: usize = 3;

/// What the user has been told.
#[derive(Default)]
pub(crate) struct Announced {
    /// The names of the checks that are impossible.
    pub(crate) gaps: Vec<String>,
    pub(crate) cannot_pass: bool,
}

/// Prints it to standard error. `extent` is the size of the campaign in words.
pub(crate) fn print(simulation: &Core, forecast: &Forecast, extent: &str, detail: Detail) -> Announced {
    let name = forecast.project.as_deref().unwrap_or(simulation.name());
    let parts = forecast.parts.as_ref().map(|parts| format!(": {parts}")).unwrap_or_default();
    print_labelled("", &escaped(&format!("Testing {name}{parts}; {extent}")));

    let seed = forecast.first_seeds.first().copied().unwrap_or(UNUSED_SEED);
    // The first seed meets the same panic, and reports it.
    let checks = catch_unwind(AssertUnwindSafe(|| simulation.declared_checks(seed))).unwrap_or_default();
    let possible: Vec<&Check> = checks.iter().filter(|check| Gap::of_declared(check).is_none()).collect();
    let gaps: Vec<Gap> = checks.iter().filter_map(Gap::of_declared).collect();

    print_list("will check", &possible_lines(&possible, detail));
    print_list("cannot check", &gap_lines(&gaps, detail));
    if detail == Detail::Verbose {
        print_list("pace", &forecast.details);
    }
    forecast.warnings.iter().for_each(|warning| print_labelled("", &escaped(warning)));

    let obstacle = checks.iter().find(|check| prevents_pass(check, simulation));
    if let Some(Check { name, .. }) = obstacle {
        let warning = format!(
            "warning: this campaign can find failures, but cannot pass: the check \"{name}\" is undecided"
        );
        print_labelled("", &escaped(&warning));
    }

    Announced { gaps: gaps.into_iter().map(|gap| gap.name).collect(), cannot_pass: obstacle.is_some() }
}

/// A check that is undecided for a reason before its run begins stays so in every run.
fn prevents_pass(check: &Check, simulation: &Core) -> bool {
    let has_reason = matches!(check.state, State::Undecided(reason, _) if reason != Reason::NotReached);
    // The check may also end as a known failure, which only a run can show.
    let is_accepted = simulation.known().patterns().iter().any(|pattern| pattern.contains(&check.name));
    has_reason && check.need > Need::Optional && !is_accepted
}

fn possible_lines(checks: &[&Check], detail: Detail) -> Vec<String> {
    let with_scope = |check: &&Check| match &check.scope {
        Some(scope) => format!("{}: {scope}", check.name),
        None => check.name.clone(),
    };
    match detail {
        Detail::Verbose => checks.iter().map(with_scope).collect(),
        _ if checks.is_empty() => Vec::new(),
        _ => vec![checks.iter().map(|check| check.name.as_str()).collect::<Vec<_>>().join("; ")],
    }
}

/// Gaps with a cure come first, and each cure is given once.
fn gap_lines(gaps: &[Gap], detail: Detail) -> Vec<String> {
    let mut gaps: Vec<&Gap> = gaps.iter().collect();
    gaps.sort_by_key(|gap| gap.help().is_none());
    let (shown, others) = gaps.split_at(gaps.len().min(detail.most(MOST_GAPS)));

    let mut lines = Vec::new();
    for (place, gap) in shown.iter().enumerate() {
        lines.push(gap.line());
        let is_repeated_below = shown[place + 1..].iter().any(|later| later.help() == gap.help());
        lines.extend(gap.help().filter(|_| !is_repeated_below).map(|help| format!("help: {help}")));
    }
    if !others.is_empty() {
        lines.push(format!("and {} more, which `--coverage` lists", others.len()));
    }
    lines
}

fn print_list(title: &str, lines: &[String]) {
    for (place, line) in lines.iter().enumerate() {
        let title = if place == 0 { title } else { "" };
        print_labelled(&format!("  {title:<14}"), &escaped(line));
    }
}
