//! The code behind a violation: which records to look up, and the words for their frames.
//!
//! ```text
//!   #180 n1 acknowledges 1 entry of n2
//!       in `answer` at src/follower.rs:120
//!       from `follow` at src/follower.rs:60
//! ```
//!
//! The record that completes a violation is often innocent: a correct server meets what another has done. So the records that it
//! was compared with get their frames too.
//!
//! Not here: taking the frames (`callers` in crate `sim-runner`).

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runner::callers::Caller;
use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::trace::Kind;
use sim_runtime::verdict::{Category, Failure, Findings};

use super::cited::Mention;
use super::columns::wrap;
use super::description::{Origin, Span, without_middle};
use super::entries::{Passage, TimelineEntries};
use super::labels::Track;
use super::proof::Proof;
use super::tape::Tape;
use crate::parts::Overlap;

/// Lower kinds are those of the runtime and the devices.
const FIRST_KIND_OF_PROGRAMS: Kind = Kind(200);
/// An invariant that names no record has seen a whole step. So many of its records are looked up, the last ones.
const MOST_OF_STEP: usize = 3;
/// A broken rule leaves room for the records of the harm that it leads to.
const MOST_OF_FAILURE: usize = 3;
/// With its number, the text of a record then fits a line.
const LONGEST_TEXT: usize = 88;
/// A summary indents its lines, which then have the width of a story.
const WIDTH_OF_SUMMARY: usize = 98;

const HELP_FOR_LINES: &str = "help: for lines, build with `CARGO_PROFILE_DEV_DEBUG=line-tables-only`, or with \
    `CARGO_PROFILE_RELEASE_DEBUG` for `--release`";

/// How much of the code is told.
#[derive(Copy, Clone)]
struct Extent {
    stacks: usize,
    /// The frames of the first stack, and of each other.
    first_frames: usize,
    other_frames: usize,
}

impl Extent {
    /// The deciding function is seldom the innermost: that often only sends or stores.
    const STORY: Self = Self { stacks: 4, first_frames: 7, other_frames: 5 };
    /// Beside the rest of a summary, this fits a screen of 24 lines.
    const SUMMARY: Self = Self { stacks: 3, first_frames: 6, other_frames: 4 };
}

/// Records that the same code has made.
#[derive(Clone, Debug)]
pub(crate) struct Stack {
    pub(super) records: Vec<u64>,
    pub(super) callers: Vec<Caller>,
}

/// The frames at the records of a violation. Those of the rule that was broken first come first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Code {
    pub(crate) stacks: Vec<Stack>,
    /// Sentences about the code of a stall or a slowdown, which no record shows.
    pub(crate) lost_work: Vec<String>,
    /// The sentence about the request that waits in that stall.
    pub(crate) request: Option<String>,
}

/// The part of a story or a page that has the code. It is left out if it has no lines.
#[derive(Default)]
pub(super) struct Section {
    pub(super) heading: &'static str,
    pub(super) lines: Vec<String>,
}

impl Code {
    /// The records whose frames can explain the failure, the most telling first.
    pub(crate) fn suspects(
        found: &Findings,
        proof: &Proof,
        entries: &TimelineEntries,
        tape: &Tape,
    ) -> Vec<u64> {
        let Some(first) = found.first() else { return Vec::new() };
        let is_violation = matches!(first.category, Category::Invariant | Category::Linearizability);
        let details = first.details();
        let has_own_explanation = details.has::<Stall>() || details.has::<Overlap>();
        if !is_violation || has_own_explanation && found.origin().is_none() {
            return Vec::new();
        }

        let named = |failure: &Failure| failure.compared().records.clone();
        let mut suspects = Vec::new();
        if found.origin().is_none() {
            // A rule whose breach fails no run is still the likeliest cause of the harm after it.
            let earlier = super::broken_rules(found).filter(|(_, at_ns)| *at_ns <= first.time_ns);
            let breaches = earlier.filter_map(|(rule, _)| found.premise_records(rule).iter().max());
            suspects.extend(breaches.filter(|record| **record < first.record).min());
        }
        for failure in found.origin().into_iter().chain([first]) {
            let mut records = named(failure);
            if records.is_empty() && failure.category == Category::Invariant {
                records = last_step(failure, tape);
            }
            suspects.extend(latest_first(records).into_iter().take(MOST_OF_FAILURE));
        }

        // Where an invariant names nothing, a root may be merely the last thing that a node did.
        let is_evidence = |root: &u64| {
            !named(first).is_empty()
                || first.category == Category::Linearizability
                || tape.event(*root).is_some()
        };
        suspects.extend(latest_first(proof.roots.iter().copied().filter(is_evidence).collect()));

        let mut records = Vec::new();
        for record in suspects.into_iter().filter_map(|record| deciding_record(record, entries)) {
            if !records.contains(&record) {
                records.push(record);
            }
        }
        records
    }

    /// `callers` lacks the suspects that no code of the program has made.
    pub(crate) fn new(suspects: &[u64], callers: &OrderedMap<u64, Vec<Caller>>) -> Self {
        let mut stacks = Vec::<Stack>::new();
        for record in suspects {
            let Some(callers) = callers.get(record) else { continue };
            match stacks.iter_mut().find(|stack| stack.callers == *callers) {
                Some(stack) => stack.records.push(*record),
                None => stacks.push(Stack { records: vec![*record], callers: callers.clone() }),
            }
        }
        Self { stacks, ..Self::default() }
    }

    /// The lines of a summary, which has neither a proof nor a layout of its own.
    pub(super) fn summary(&self, entries: &TimelineEntries) -> Vec<String> {
        let mut lines = self.lines_of_stacks(entries, Extent::SUMMARY);
        let sentences = self.request.iter().chain(&self.lost_work);
        lines.extend(sentences.flat_map(|sentence| wrap_between_words(sentence)));
        lines
    }

    pub(super) fn section(&self, entries: &TimelineEntries) -> Section {
        let heading = if self.stacks.is_empty() {
            "The code behind the lost work:"
        } else {
            "The code behind these records:"
        };
        Section {
            heading,
            lines: [self.lines_of_stacks(entries, Extent::STORY), self.lost_work.clone()].concat(),
        }
    }

    /// A line for each record, and below it an indented one for each frame.
    fn lines_of_stacks(&self, entries: &TimelineEntries, extent: Extent) -> Vec<String> {
        let mut lines = Vec::new();
        for (place, Stack { records, callers }) in self.stacks.iter().take(extent.stacks).enumerate() {
            let text = without_middle(&entries.sentence(records[0]), LONGEST_TEXT);
            let others = records[1..].iter().map(|record| Mention(*record).to_string());
            let others = sim_runtime::words::listed(others, MOST_OF_FAILURE);
            let others = if others.is_empty() { others } else { format!(" (the same code: {others})") };
            lines.push(format!("{} {text}{others}", Mention(records[0])));

            let frames = if place == 0 { extent.first_frames } else { extent.other_frames };
            for (depth, caller) in callers.iter().take(frames).enumerate() {
                lines.push(format!("    {} {caller}", if depth == 0 { "in" } else { "from" }));
            }
        }

        let has_lines =
            self.stacks.iter().flat_map(|stack| &stack.callers).any(|caller| caller.source.is_some());
        if !lines.is_empty() && !has_lines {
            lines.push(HELP_FOR_LINES.to_owned());
        }
        lines
    }
}

/// A path that is broken cannot be opened, so a long one widens the lines.
fn wrap_between_words(sentence: &str) -> Vec<String> {
    let longest_word = sentence.split(' ').map(str::len).max().unwrap_or(0);
    let indent = sentence.len() - sentence.trim_start().len();
    wrap(sentence, WIDTH_OF_SUMMARY.max(longest_word + indent + 2))
}

fn latest_first(mut records: Vec<u64>) -> Vec<u64> {
    records.compact_sort_by_key(|record| Reverse(*record));
    records
}

/// The program's own records in the poll after which `failure` was noticed.
fn last_step(failure: &Failure, tape: &Tape) -> Vec<u64> {
    let before = &tape.records[..tape.records.len().min(failure.record as usize)];
    let Some(last) = before.last().filter(|last| last.time_ns == failure.time_ns) else { return Vec::new() };

    let mut records = Vec::new();
    for (ordinal, record) in before.iter().enumerate().rev() {
        // The records of devices have no task, also where a task has called them.
        let is_of_other_task = record.task != 0 && last.task != 0 && record.task != last.task;
        if (record.time_ns, record.node) != (last.time_ns, last.node) || is_of_other_task {
            break;
        }
        // The harness marks its phases on the host.
        let is_of_program = record.kind >= FIRST_KIND_OF_PROGRAMS && record.node != NodeId::HOST;
        if is_of_program || tape.event(ordinal as u64).is_some() {
            records.push(ordinal as u64);
        }
    }
    records.truncate(MOST_OF_STEP);
    records
}

/// The record whose code has decided what `record` shows. `None` for a fault, and for the call of an operation.
fn deciding_record(record: u64, entries: &TimelineEntries) -> Option<u64> {
    if record >= entries.len() || entries[record].description.origin == Origin::Fault {
        return None;
    }
    match (&entries[record].description.span, &entries[record].passage) {
        (Span::Ends(track), _) if Track::Operation.has(track) => answer_of(record, entries),
        (Span::Begins(track, _), _) if Track::Operation.has(track) => None,
        (_, Passage::Received { sent, .. }) => *sent,
        _ => Some(record),
    }
}

/// A client only reports the result of an operation. This finds the record at which a server has chosen it, or else has sent it.
fn answer_of(end: u64, entries: &TimelineEntries) -> Option<u64> {
    let sending = |cause: &u64| match entries[*cause].passage {
        Passage::Received { sent, .. } => sent,
        _ => None,
    };
    let sent = entries[end].description.causes.iter().filter_map(sending).max()?;

    let is_decision = |cause: &u64| {
        let entry = &entries[*cause];
        let is_own = entry.passage == Passage::None && entry.description.origin == Origin::Program;
        is_own && entry.node == entries[sent].node
    };
    Some(entries[sent].description.causes.iter().copied().filter(is_decision).max().unwrap_or(sent))
}
