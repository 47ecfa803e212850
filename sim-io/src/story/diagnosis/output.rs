//! Which of many printed lines a story shows.
//!
//! A line counts if no run without the failure prints its pattern, which is the line without its numbers. Where there is no such run,
//! it counts if its pattern did not occur before the first fault. Alarming lines and those that name a damaged file come first.

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::words::without_numbers;

use super::errors::is_of_stack;
use super::{Case, Diagnosis, HELPFUL, MANY_LINES, Reruns, TELLING, losses};
use crate::story::entries::TimelineEntries;
use crate::story::labels::Label;
use crate::story::operations::operation_spans;
use crate::story::output::{Severity, line_of, severity_of};
use crate::story::tape::Tape;

const MOST_SHOWN: usize = 7;
/// So many of them are shown before messages and operations that are not part of the violation.
const MOST_TELLING: usize = 3;

/// A program that reads commands prints their answers. These lines are its behaviour, unless operations say the same.
pub(super) fn log_lines(entries: &TimelineEntries, tape: &Tape, end: u64) -> Vec<u64> {
    let clients = clients(entries);
    let readers = tape.events.iter().filter(|event| event.name == "stdin").map(|event| event.node);
    let readers: OrderedSet<NodeId> = readers.filter(|node| !clients.contains(node)).collect();
    let is_log =
        |at: &u64| entries[*at].description.is(Label::LogLine) && !readers.contains(&entries[*at].node);
    let is_repetition = |at: &u64| clients.contains(&entries[*at].node) && repeats_operation(tape, *at);
    (0..end).filter(is_log).filter(|at| !is_repetition(at)).collect()
}

fn clients(entries: &TimelineEntries) -> OrderedSet<NodeId> {
    operation_spans(entries).into_iter().map(|operation| operation.node).collect()
}

/// Whether a line of a client is a request or an answer in JSON.
fn repeats_operation(tape: &Tape, at: u64) -> bool {
    tape.event(at)
        .filter(|event| event.name != "stderr")
        .and_then(line_of)
        .is_some_and(|line| line.starts_with('{'))
}

pub(super) fn patterns(entries: &TimelineEntries, end: u64) -> impl Iterator<Item = String> {
    let lines = entries.iter().take(end as usize).filter(|(_, entry)| entry.description.is(Label::LogLine));
    lines.map(|(_, entry)| without_numbers(&entry.description.text))
}

/// With `has_suspects`, the failure is one of workers or clients, so only alarming lines of other hosts count.
pub(super) fn tell(case: &Case<'_>, reruns: &Reruns, has_suspects: bool, diagnosis: &mut Diagnosis) {
    let clients = clients(case.entries);
    let repetitions = case
        .events()
        .filter(|event| clients.contains(&event.node) && repeats_operation(case.tape, event.record));
    diagnosis.hidden.extend(repetitions.map(|event| event.record));
    if case.log_lines.len() <= MANY_LINES && !case.is_opaque() {
        return;
    }
    diagnosis.hidden.extend(&case.log_lines);
    let first_fault = case.faults().next();
    let before_faults: OrderedSet<String> = patterns(case.entries, first_fault.unwrap_or(0)).collect();
    let usual = reruns.usual_lines.as_ref().unwrap_or(&before_faults);
    let damaged: OrderedSet<&String> = diagnosis
        .chosen
        .keys()
        .filter_map(|at| case.entries.files.losses.get(at))
        .flat_map(|loss| &loss.paths)
        .collect();
    let concerned: OrderedSet<NodeId> = case
        .requests
        .iter()
        .flat_map(|request| {
            request.answer.map(|answer| answer.server).into_iter().chain([case.entries[request.root].node])
        })
        .collect();
    // The best line of each pattern, and of equal ones the first.
    let mut best = OrderedMap::new();
    for event in
        case.log_lines.iter().filter(|at| Some(**at) > first_fault).filter_map(|at| case.tape.event(*at))
    {
        let text = &case.entries[event.record].description.text;
        let (pattern, severity) = (without_numbers(text), severity_of(event));
        let line = line_of(event).unwrap_or(text);
        // The evidence quotes the last lines of a process that has failed.
        let is_quoted = case.failure.evidence.contains(line);
        // The lines of callers that are alarming have been chosen with the errors.
        let is_told = severity > Severity::Normal && case.callers.contains(&event.node);
        if is_quoted
            || is_told
            || is_of_stack(line)
            || has_suspects && (severity < Severity::Error || case.callers.contains(&event.node))
            || usual.contains(&pattern)
            || first_fault.is_none() && severity < Severity::Error
        {
            continue;
        }
        let names_damage = damaged.iter().any(|path| losses::names(line, path));
        let rating = (names_damage, severity, concerned.contains(&event.node), Reverse(event.record));
        let known = best.entry(pattern).or_insert(rating);
        *known = rating.max(*known);
    }
    let mut groups: OrderedMap<_, Vec<u64>> = OrderedMap::new();
    for (names_damage, severity, is_concerned, Reverse(at)) in best.into_values() {
        groups.entry(Reverse((names_damage, severity, is_concerned))).or_default().push(at);
    }
    let mut shown = Vec::new();
    for mut group in groups.into_values() {
        group.compact_sort();
        shown.extend(spread(&group, if has_suspects { MOST_TELLING } else { MOST_SHOWN } - shown.len()));
    }
    for (place, at) in shown.into_iter().enumerate() {
        diagnosis.choose(at, if place < MOST_TELLING { TELLING } else { HELPFUL });
    }
}

/// At most `count` of the lines, from the first to the last.
fn spread(lines: &[u64], count: usize) -> impl Iterator<Item = u64> {
    let count = count.min(lines.len());
    (0..count).map(move |place| lines[place * (lines.len() - 1) / (count - 1).max(1)])
}
