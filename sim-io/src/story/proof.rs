//! Proof: the records that show a violation, and the sentences that say so.
//!
//! ```text
//!   failure ──records that the invariant named──────────────┐
//!           └─names that it asked for, nodes and values in ──┴──► [`Proof`]
//!             its evidence ──► events
//! ```
//!
//! Not here: reading the evidence (`evidence.rs`); why the run came to that (`causal_slice.rs`, `necessity.rs`).

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runner::hang::Slowdown;
use sim_runner::hang::View;
use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::event::Event;
use sim_runtime::verdict::{Category, Failure, Findings};

use super::cited::Mention;
use super::description::Weight;
use super::devices::millis;
use super::entries::{Passage, TimelineEntries};
use super::evidence::{self, has_value_of, named_nodes};
use super::labels::{Label, Track};
use super::necessity::Need;
use super::operations::operation_spans;
use super::output::{self, Severity};
use super::stall;
use super::tape::Tape;
use crate::parts::Overlap;

/// Why a run is a failure.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Proof {
    /// The records that prove it.
    pub roots: Vec<u64>,
    /// The latest entries of the nodes that it is about: how far each had come when it was noticed.
    pub latest: Vec<u64>,
    /// The violation in plain sentences, which name the records.
    pub sentences: Vec<String>,
    /// How many records there were when it was noticed. For a violation by operations of clients, it is how many there were when the last
    /// of them ended, even if a check found it later.
    pub noticed: Option<u64>,
    /// What the violation needs.
    pub needs: Vec<Need>,
}

/// Stands between a broken rule and the harm that follows it.
pub(super) const LEADS_TO: &str = "This leads to:";

/// At most so many events are told as those that an invariant compared.
const MOST_COMPARED: usize = 6;

impl Proof {
    /// What these records prove.
    pub fn new(roots: Vec<u64>, sentences: Vec<String>) -> Self {
        Self { roots, sentences, ..Self::default() }
    }

    /// The proof of the failure that is the run's verdict, for a program of which nothing is known: the events that the
    /// invariant compared, or else the last entry before it.
    pub fn of_first(found: &Findings, entries: &TimelineEntries, tape: &Tape) -> Self {
        let Some(failure) = found.first() else { return Self::default() };
        let noticed = failure.record.min(entries.len());
        let details = failure.details();
        if let Some(slowdown) = details.part::<Slowdown>() {
            // No single record shows a slowdown, and what follows the slow period is no part of it.
            let is_later = |record: &u64| entries[*record].time_ns > slowdown.slow_ns.end;
            let noticed = (0..noticed).find(is_later).unwrap_or(noticed);
            return Self {
                sentences: evidence::sentences(failure, entries),
                noticed: Some(noticed),
                ..Self::default()
            };
        }
        if details.has::<Overlap>() {
            // The events before such a failure belong to later requests.
            let sentences = evidence::sentences(failure, entries);
            return Self { sentences, noticed: Some(noticed), ..Self::default() };
        }
        if let Some(stall) = details.part::<Stall>() {
            let mut proof = stall::last_round(stall, entries, noticed);
            proof.sentences.splice(0..0, evidence::sentences(failure, entries));
            return proof;
        }
        let mut roots = compared(failure, entries, tape);
        ends_for_invocations(&mut roots, entries, noticed);
        roots.compact_sort();
        let noticed = end_of_operations(failure, &roots, entries).unwrap_or(noticed);
        // The last one is usually the event that contradicts the others.
        roots.drain((MOST_COMPARED - 1).min(roots.len().saturating_sub(1))..roots.len().saturating_sub(1));
        if roots.is_empty() {
            roots.extend(last_deed(failure, &named_nodes(details, entries), entries, tape, noticed));
        }
        let mut sentences = evidence::sentences(failure, entries);
        let label = |root: &u64| entries[*root].description.known_label();
        let named =
            roots.iter().filter(|root| !matches!(label(root), Some(Label::Operation | Label::LogLine)));
        sentences.extend(named.map(|root| cited(*root, entries)));
        let operations: Vec<String> = roots
            .iter()
            .filter(|root| label(root) == Some(Label::Operation))
            .map(|root| Mention(*root).to_string())
            .collect();
        sentences
            .extend((!operations.is_empty()).then(|| format!("  operations: {}", operations.join(", "))));
        let nodes: OrderedSet<NodeId> = roots.iter().map(|root| entries[*root].node).collect();
        let latest = nodes.into_iter().filter_map(|node| {
            let is_shown = |entry: &u64| {
                entries[*entry].node == node && entries[*entry].description.weight > Weight::Detail
            };
            (0..noticed).rev().find(is_shown)
        });
        Self { latest: latest.collect(), roots, sentences, noticed: Some(noticed), needs: Vec::new() }
    }

    /// Adds the tasks that wait. They take the place of the executor's list, if the sentences have that.
    pub(crate) fn show_waits(&mut self, view: &View, found: &Findings, entries: &TimelineEntries) {
        let Some(failure) = found.first() else { return };
        let details = failure.details();
        let former = evidence::sentences(failure, entries);

        // A program can write a proof of its own, or edit the usual one, and returns only sentences.
        if details.stuck.is_some() && self.sentences.starts_with(&former) {
            let text = format!("{}{}", evidence::heading(failure), view.applied_to(details.clone()));
            self.sentences.splice(..former.len(), text.lines().map(str::to_owned));
        } else {
            let is_at_end = failure.category == Category::Stuck || details.has::<Stall>();
            let when = if is_at_end { "At the end" } else { "When the time ran out" };
            self.sentences.extend(format!("{when}: {}", view.text()).lines().map(str::to_owned));
        }
    }

    /// Puts the broken rule that has led to the failure before it, with the records that show the breach.
    pub(crate) fn begin_with_origin(&mut self, found: &Findings, entries: &TimelineEntries) {
        let Some(origin) = found.origin().filter(|origin| Some(*origin) != found.first()) else { return };
        let named = origin.compared().records.iter();
        let end = self.noticed.unwrap_or(entries.len());
        let records: Vec<u64> = named.copied().filter(|record| *record < end).take(MOST_COMPARED).collect();

        let mut sentences = evidence::sentences(origin, entries);
        sentences.extend(records.iter().map(|record| cited(*record, entries)));
        sentences.push(LEADS_TO.to_owned());
        self.sentences.splice(0..0, sentences);

        self.roots.retain(|root| !records.contains(root));
        self.roots.splice(0..0, records);
    }
}

/// A record as a line of evidence.
pub(super) fn cited(record: u64, entries: &TimelineEntries) -> String {
    format!("  {}, at {} ({})", entries.sentence(record), millis(entries[record].time_ns), Mention(record))
}

/// The record after the last of the operations that are a violation.
fn end_of_operations(failure: &Failure, roots: &[u64], entries: &TimelineEntries) -> Option<u64> {
    let is_violation = matches!(failure.category, Category::Invariant | Category::Linearizability);
    let is_end = |root: &u64| entries[*root].description.is(Label::Operation);
    let is_of_operation = |root: &u64| entries[*root].description.span.is_on(Track::Operation);
    // An operation that has not ended may be wrong because it has not.
    let last =
        roots.last().filter(|last| is_violation && is_end(last) && roots.iter().all(is_of_operation))?;
    Some(last + 1)
}

/// The end of an operation tells its invocation too.
fn ends_for_invocations(roots: &mut Vec<u64>, entries: &TimelineEntries, noticed: u64) {
    let operations = operation_spans(entries);
    let ends = operations.iter().filter_map(|operation| Some((operation.begins, operation.ends?)));
    let ends: OrderedMap<u64, u64> =
        ends.filter(|(_, end)| *end < noticed && entries[*end].description.is(Label::Operation)).collect();
    let mut known = OrderedSet::new();
    *roots =
        roots.iter().map(|root| *ends.get(root).unwrap_or(root)).filter(|root| known.insert(*root)).collect();
}

/// The last entry before the failure that is no detail, on one of the `named` nodes if there are any. If that is a printed line,
/// the first of the most alarming lines that its process printed at the end: a stack may follow it.
fn last_deed(
    failure: &Failure,
    named: &[NodeId],
    entries: &TimelineEntries,
    tape: &Tape,
    noticed: u64,
) -> Option<u64> {
    let fits = |entry: &u64| {
        let entry = &entries[*entry];
        let is_named = named.is_empty() || named.contains(&entry.node);
        entry.description.weight >= Weight::Scene
            && entry.node != NodeId::HOST
            && entry.passage == Passage::None
            && is_named
    };
    // What a run that is stuck did last is its last progress.
    let is_progress = |at: &u64| {
        failure.category == Category::Stuck
            && matches!(entries[*at].description.known_label(), Some(Label::Event | Label::Operation))
    };
    let last = (0..noticed).rev().filter(fits).find(is_progress).or_else(|| (0..noticed).rev().find(fits))?;
    if !entries[last].description.is(Label::LogLine) {
        return Some(last);
    }
    const AT_THE_END_NS: u64 = 100_000_000;
    let of_life = tape.events.iter().take_while(|event| event.record <= last).filter(|event| {
        let entry = &entries[last];
        (event.node, event.incarnation) == (entry.node, entry.incarnation)
            && entry.time_ns - event.time_ns <= AT_THE_END_NS
    });
    let rated = of_life.map(|event| (output::severity_of(event), std::cmp::Reverse(event.record)));
    Some(rated.filter(|(severity, _)| *severity >= Severity::Error).max().map_or(last, |(_, first)| first.0))
}

/// The records that the check has named.
///
/// For an operation without records, it knows only the latest record of the whole run. That is of another node if several messages
/// arrive at once, so the receipt of the answer takes its place.
pub(super) fn named_records<'a>(failure: &'a Failure, entries: &'a TimelineEntries) -> &'a [u64] {
    let answers = &entries.contradicting_answers;
    let has_answers = failure.category == Category::Linearizability && !answers.is_empty();
    if has_answers { answers } else { &failure.compared().records }
}

/// The events that an invariant compared: those that it named; or else the one that it saw last, and on each other node the
/// latest of those that it asks for. Where its evidence names nodes, only theirs; where it has their values, the events with
/// these.
fn compared(failure: &Failure, entries: &TimelineEntries, tape: &Tape) -> Vec<u64> {
    let details = failure.details();
    let by = failure.compared();
    if !by.records.is_empty() {
        return named_records(failure, entries)
            .iter()
            .copied()
            .filter(|record| *record < entries.len())
            .collect();
    }
    if !matches!(failure.category, Category::Invariant | Category::Linearizability) {
        return Vec::new();
    }
    let before = tape.events.iter().take_while(|event| event.record < failure.record);
    let mut events: Vec<(u64, &Event)> = before.map(|event| (event.record, event)).collect();
    events.retain(|(_, event)| by.names.is_empty() || by.names.contains(&event.name));
    let Some((last, trigger)) = events.pop() else { return Vec::new() };
    if by.names.is_empty() {
        events.retain(|(_, event)| event.name == trigger.name);
    }
    let named = named_nodes(details, entries);
    let mut roots = vec![last];
    for node in entries.names().keys().filter(|node| named.is_empty() || named.contains(node)) {
        let of_node = || events.iter().rev().filter(|(_, event)| event.node == *node);
        let telling = of_node().find(|(_, event)| has_value_of(event, &details.sentence));
        let latest = of_node().next().filter(|_| *node != trigger.node);
        roots.extend(telling.filter(|_| !named.is_empty()).or(latest).map(|(at, _)| *at));
    }
    roots
}
