//! Chooses the records whose code can explain a violation.
//!
//! The record that completes a violation is often innocent: a correct server meets what another has done, or what it has stored
//! earlier. So the earliest sign of the defect is blamed, and the code that has led to it is looked up too.
//!
//! Not here: taking the frames (`callers` in crate `sim-runner`), their words (`code.rs`).

use std::cmp::Reverse;

use sim_ordered::CompactSort;
use sim_runner::callers::RecordCallers;
use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::trace::Kind;
use sim_runtime::verdict::{Category, Failure, Findings};

use super::account::Story;
use super::causal_slice::steps_back;
use super::code::Role;
use super::description::{Origin, Span};
use super::entries::{Passage, TimelineEntries};
use super::labels::Track;
use super::proof::{Proof, named_records};
use super::tape::Tape;
use crate::parts::Overlap;

/// Lower kinds are those of the runtime and the devices.
const FIRST_KIND_OF_PROGRAMS: Kind = Kind(200);
/// An invariant that names no record has seen a whole step. So many of its records are looked up, the last ones.
const MOST_OF_STEP: usize = 3;
/// So many records of one failure are looked up, and so many of their causes on other nodes.
const MOST_OF_FAILURE: usize = 3;
const MOST_CAUSES: usize = 8;
/// So many of the last records of a stuck node are looked up, of each role.
const MOST_LAST: usize = 24;

/// Records, each list with the most telling first.
#[derive(Default)]
pub(crate) struct Suspects {
    /// Those of the program's own cause and of the first broken rule, or else those of the violation.
    pub(super) blamed: Vec<u64>,
    /// Those at which the harm was noticed.
    pub(super) noticing: Vec<u64>,
    /// Those of the server that has sent the message from which the first blamed record follows directly.
    pub(super) sending: Vec<u64>,
    /// Those of other servers from which it follows.
    pub(super) causes: Vec<u64>,
    /// The last changes of state on a node whose task has work and does not do it.
    pub(super) last: Vec<u64>,
    /// Their frames, and those that have preceded that record on its server.
    pub(super) callers: RecordCallers,
}

/// Repeats the run, as `callers_at` does.
type FindCallers<'a> = &'a dyn Fn(&[u64], Option<(NodeId, u64)>) -> RecordCallers;

impl Suspects {
    /// The servers are the nodes up to `last_server`.
    pub(crate) fn of(
        found: &Findings,
        story: &Story,
        tape: &Tape,
        last_server: NodeId,
        find: FindCallers<'_>,
    ) -> Self {
        let entries = &story.entries;
        let Some(first) = found.first() else { return Self::default() };
        let is_server = |node: &NodeId| *node != NodeId::HOST && *node <= last_server;

        let deciding = |records: Vec<u64>| {
            Vec::from_iter(records.into_iter().filter_map(|it| deciding_record(it, entries)))
        };
        let mut blamed = deciding(story.cause.iter().flat_map(|cause| cause.records.clone()).collect());
        let mut of_rule = deciding(of_first_rule(found, first, entries, tape));
        // A breach that fails no run, on another node than the stated cause, is a different violation.
        if let Some(&own) = blamed.first().filter(|_| found.origin().is_none()) {
            of_rule.retain(|record| entries[*record].node == entries[own].node);
        }
        blamed.extend(of_rule);
        let mut noticing = deciding(of_violation(found, first, story, tape));
        let callers = find(&[&blamed[..], &noticing].concat(), None);
        for records in [&mut blamed, &mut noticing] {
            records.retain(|record| callers.by_record.contains_key(record));
        }
        if blamed.is_empty() {
            blamed = std::mem::take(&mut noticing);
        }

        let mut suspects = Self { blamed, noticing, callers, ..Self::default() };
        let before = match suspects.blamed.first() {
            Some(&record) => {
                suspects.add_causes(record, entries, &is_server);
                Some((entries[record].node, record))
            }
            // A panic has its own line, but that is only where the state was found to be wrong.
            None => first
                .details()
                .node
                .filter(|_| first.category == Category::Crash)
                .map(|node| (node, first.record)),
        };
        let idling = story.cause.as_ref().filter(|cause| cause.task.is_some() && before.is_none());
        if let Some(&[node]) = idling.map(|cause| &cause.nodes[..]) {
            suspects.last = last_changes(node, first.record, entries);
        }
        let earlier = find(
            &[&suspects.sending[..], &suspects.causes, &suspects.last].concat(),
            before.filter(|(node, _)| is_server(node)),
        );
        suspects.callers.by_record.extend(earlier.by_record);
        suspects.callers.preceding = earlier.preceding;
        suspects
    }

    /// Adds the records of other servers from which `record` follows, the nearest first.
    fn add_causes(&mut self, record: u64, entries: &TimelineEntries, is_server: &dyn Fn(&NodeId) -> bool) {
        let is_of_other =
            |cause: &u64| is_server(&entries[*cause].node) && entries[*cause].node != entries[record].node;
        let mut steps = Vec::from_iter(steps_back(entries, &Proof::new(vec![record], Vec::new())));
        steps.retain(|(cause, _)| is_of_other(cause) && deciding_record(*cause, entries) == Some(*cause));
        steps.compact_sort_by_key(|(cause, steps)| (*steps, Reverse(*cause)));

        for (cause, steps) in steps.into_iter().take(MOST_CAUSES) {
            match entries[cause].passage {
                Passage::Sent { .. } if steps <= 1 => self.sending.push(deciding_step(cause, entries)),
                Passage::Sent { .. } => self.causes.push(deciding_step(cause, entries)),
                _ => self.causes.push(cause),
            }
        }
    }
}

/// The last records before `end` at which `node` has changed its role, and its other state, the latest first.
fn last_changes(node: NodeId, end: u64, entries: &TimelineEntries) -> Vec<u64> {
    let last_of = |role: Role| {
        let is_meant =
            move |at: &u64| entries[*at].node == node && Role::of_preceding(&entries[*at]) == Some(role);
        (0..end.min(entries.len())).rev().filter(is_meant).take(MOST_LAST)
    };
    last_of(Role::Turn).chain(last_of(Role::Change)).collect()
}

/// The program's record just before a sending, if there is one. A stream is written by a task that decides nothing.
///
/// Messages to several peers can be decided before the first is written, so a record that the sending names as its cause is preferred.
fn deciding_step(sent: u64, entries: &TimelineEntries) -> u64 {
    let instant = (0..sent).rev().take_while(|at| entries[*at].time_ns == entries[sent].time_ns);
    let mut steps = instant.filter(|at| {
        let entry = &entries[*at];
        let is_own = entry.passage == Passage::None && entry.description.origin == Origin::Program;
        is_own && entry.node == entries[sent].node
    });
    let named = steps.clone().find(|at| entries[sent].description.causes.contains(at));
    named.or_else(|| steps.next()).unwrap_or(sent)
}

/// Whether it says that the program has not recovered after the faults.
pub(crate) fn is_about_recovery(failure: &Failure) -> bool {
    ["settling", "liveness"].contains(&failure.property.as_str())
}

fn is_violation(failure: &Failure) -> bool {
    let details = failure.details();
    let has_own_explanation = details.has::<Stall>() || details.has::<Overlap>();
    matches!(failure.category, Category::Invariant | Category::Linearizability) && !has_own_explanation
}

/// The records of the rule that was broken before the failure.
fn of_first_rule(found: &Findings, first: &Failure, entries: &TimelineEntries, tape: &Tape) -> Vec<u64> {
    if let Some(origin) = found.origin() {
        return of_failure(origin, entries, tape);
    }
    // A rule whose breach fails no run is still the likeliest cause of the harm after it.
    let earlier =
        super::broken_rules(found).filter(|(_, at_ns)| is_violation(first) && *at_ns <= first.time_ns);
    let breaches = earlier.filter_map(|(rule, _)| found.premise_records(rule).iter().max());
    Vec::from_iter(breaches.filter(|record| **record < first.record).min().copied())
}

fn of_violation(found: &Findings, first: &Failure, story: &Story, tape: &Tape) -> Vec<u64> {
    let Story { proof, entries, .. } = story;
    // The last events before a failure to recover say nothing about it.
    let is_stall = is_about_recovery(first) && first.compared().records.is_empty();
    if is_stall || !is_violation(first) && found.origin().is_none() {
        return Vec::new();
    }
    // Where an invariant names nothing, a root may be merely the last thing that a node did.
    let is_evidence = |root: &u64| {
        !first.compared().records.is_empty()
            || first.category == Category::Linearizability
            || tape.event(*root).is_some()
    };
    let roots = latest_first(proof.roots.iter().copied().filter(is_evidence).collect());
    [of_failure(first, entries, tape), roots].concat()
}

fn of_failure(failure: &Failure, entries: &TimelineEntries, tape: &Tape) -> Vec<u64> {
    let mut records = named_records(failure, entries).to_vec();
    if records.is_empty() && failure.category == Category::Invariant {
        records = last_step(failure, tape);
    }
    latest_first(records).into_iter().take(MOST_OF_FAILURE).collect()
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
