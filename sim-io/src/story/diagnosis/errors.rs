//! What the application itself reports: the errors of workers and clients, exits, and the last lines of a host that has stopped.
//!
//! Lines that differ only in their numbers are told once, with their count.
//! Not here: the lines of servers that accept connections, which are chosen by comparison with other runs (`output`).

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::words::without_numbers;

use super::output::patterns;
use super::workers::Suspect;
use super::{Caption, Case, Diagnosis, HELPFUL, NEEDED, TELLING};
use crate::story::devices::millis;
use crate::story::labels::Label;
use crate::story::operations::{Completion, completion};
use crate::story::output::{CHAINED, Severity, TRACEBACK, line_of, severity_of};

const MOST_ERRORS: usize = 6;
const MOST_EVENTS: usize = 4;
const MOST_OUTCOMES: usize = 2;
const LAST_LINES: usize = 3;
/// A line is rare if its pattern occurs at most so often in the run.
const RARE: usize = 3;
const MOST_RARE: usize = 4;

pub(super) fn tell(case: &Case<'_>, suspects: &[Suspect], diagnosis: &mut Diagnosis) {
    let first_fault = case.faults().next();
    let usual: OrderedSet<String> = patterns(case.entries, first_fault.unwrap_or(0)).collect();
    let lines = lines(case);
    let is_new = |at: u64| {
        Some(at) > first_fault && !usual.contains(&without_numbers(&case.entries[at].description.text))
    };
    let of_callers = |least: Severity| {
        let own = lines
            .iter()
            .filter(|(at, severity)| *severity >= least && case.callers.contains(&case.entries[*at].node));
        folded(case, own.map(|(at, _)| *at).filter(|at| is_new(*at)))
    };
    let errors = Some(of_callers(Severity::Warning))
        .filter(|all| all.len() <= MOST_ERRORS)
        .unwrap_or_else(|| of_callers(Severity::Error));
    show_some(case, &errors, MOST_ERRORS, TELLING, diagnosis);

    // Exits and restarts by a policy are among these events.
    let warnings = case.events().filter(|event| {
        case.entries[event.record].description.is(Label::Event) && severity_of(event) >= Severity::Warning
    });
    let (earlier, mut later): (Vec<u64>, Vec<u64>) =
        warnings.map(|event| event.record).partition(|at| Some(*at) < first_fault);
    let earlier: OrderedSet<&String> = earlier.iter().map(|at| &case.entries[*at].description.text).collect();
    later.retain(|at| !earlier.contains(&case.entries[*at].description.text));
    show_some(case, &folded(case, later.into_iter()), MOST_EVENTS, NEEDED, diagnosis);

    if case.failure.category.is_about_progress() {
        let failed =
            case.operations.iter().filter(|operation| completion(case.entries, operation) != Completion::Ok);
        let mut outcomes =
            folded(case, failed.filter_map(|operation| operation.ends).filter(|end| *end < case.end));
        outcomes.compact_sort_by_key(|alike| alike.last().copied());
        outcomes.iter().rev().take(MOST_OUTCOMES).for_each(|alike| show(case, alike, TELLING, diagnosis));
    }
    let of_node =
        |node: NodeId| lines.iter().map(|(at, _)| *at).filter(move |at| case.entries[*at].node == node);
    // Of a worker that only stands by, such as a script that promotes a replica, the last line may say what it did.
    let others = case.workers().filter(|worker| suspects.iter().all(|suspect| suspect.host != *worker));
    let stopped = suspects.iter().filter(|suspect| suspect.has_stopped).map(|suspect| (suspect.host, true));
    for (worker, is_stopped) in stopped.chain(others.map(|worker| (worker, false))) {
        let mut last =
            folded(case, of_node(worker).filter(|at| Some(*at) > first_fault && (is_stopped || is_new(*at))));
        last.compact_sort_by_key(|alike| alike.last().copied());
        for alike in last.iter().rev().take(if is_stopped { LAST_LINES } else { 1 }) {
            // A folded line says when it was last printed.
            let at =
                if diagnosis.captions.contains_key(&alike[0]) { alike[0] } else { alike[alike.len() - 1] };
            diagnosis.choose(at, if is_stopped { TELLING } else { HELPFUL });
        }
    }
    // One of several servers may have said why it could answer.
    if let Some(answer) = case
        .promise()
        .and_then(|promise| promise.answer)
        .filter(|_| suspects.is_empty() && case.subject.last_server > NodeId(1))
        && let Some(fault) = first_fault
    {
        let rare = folded(case, of_node(answer.server)).into_iter().filter(|alike| alike.len() <= RARE);
        let mut rare: Vec<u64> = rare
            .filter_map(|alike| alike.into_iter().rfind(|at| (fault..answer.sent).contains(at)))
            .collect();
        rare.compact_sort();
        rare.iter().rev().take(MOST_RARE).for_each(|at| diagnosis.choose(*at, TELLING));
    }
}

/// The printed lines with their severities. Of a traceback, only the line that introduces it and its last line count, as errors.
fn lines(case: &Case<'_>) -> Vec<(u64, Severity)> {
    const AT_ONCE_NS: u64 = 1_000_000;
    let (mut lines, mut in_traceback) = (Vec::<(u64, Severity)>::new(), OrderedSet::new());
    for event in case.log_lines.iter().filter_map(|at| case.tape.event(*at)) {
        let line = line_of(event).unwrap_or(&event.name);
        if line.contains(TRACEBACK) {
            in_traceback.insert(event.node);
            let introduces = |(at, _): &&mut (u64, Severity)| {
                case.entries[*at].node == event.node
                    && event.time_ns - case.entries[*at].time_ns <= AT_ONCE_NS
            };
            if let Some((_, severity)) = lines.last_mut().filter(introduces) {
                *severity = Severity::Error.max(*severity);
            }
        } else if !is_of_stack(line) {
            let least = if in_traceback.remove(&event.node) { Severity::Error } else { Severity::Normal };
            lines.push((event.record, severity_of(event).max(least)));
        }
    }
    lines
}

/// Whether a line is a frame of a stack, or stands between frames.
pub(super) fn is_of_stack(line: &str) -> bool {
    line.starts_with([' ', '\t'])
        || line.contains(TRACEBACK)
        || CHAINED.iter().any(|text| line.starts_with(text))
}

/// Entries by node and pattern, in the order of their first occurrences.
fn folded(case: &Case<'_>, entries: impl Iterator<Item = u64>) -> Vec<Vec<u64>> {
    let mut kinds: OrderedMap<(NodeId, String), Vec<u64>> = OrderedMap::new();
    for at in entries {
        kinds
            .entry((case.entries[at].node, without_numbers(&case.entries[at].description.text)))
            .or_default()
            .push(at);
    }
    let mut kinds: Vec<Vec<u64>> = kinds.into_values().collect();
    kinds.compact_sort();
    kinds
}

/// Shows the first and the last kinds, `most` in all.
fn show_some(case: &Case<'_>, kinds: &[Vec<u64>], most: usize, steps: u32, diagnosis: &mut Diagnosis) {
    for (_, alike) in
        kinds.iter().enumerate().filter(|(nth, _)| *nth < most / 2 || nth + most / 2 >= kinds.len())
    {
        show(case, alike, steps, diagnosis);
    }
}

fn show(case: &Case<'_>, alike: &[u64], steps: u32, diagnosis: &mut Diagnosis) {
    match *alike {
        [first, .., last] => {
            let (text, until) = (&case.entries[first].description.text, millis(case.entries[last].time_ns));
            let text = format!("{text} [{} such lines, until {until}]", alike.len());
            diagnosis.caption(first, steps, Caption { text, covers: Vec::new() });
        }
        _ => alike.iter().for_each(|at| diagnosis.choose(*at, steps)),
    }
}
