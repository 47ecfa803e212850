//! Diagnosis: the few entries that connect the faults of a run with its failure, and observations about them.
//!
//! The causal past of a failure explains a small program that reports its decisions. A released server sends thousands of
//! binary messages and log lines, and which one follows from which is unknown. So its entries are hidden, and those are
//! chosen again that the simulator's own knowledge connects with the failure.
//!
//! | module | chooses and tells |
//! |---|---|
//! | `premises` | the rules of the protocol that the run broke |
//! | `messages` | the messages behind the records of the violation, and repeated requests |
//! | `requests` | the requests and answers behind the events of the violation, and the work on files between them |
//! | `damage` | files that a power loss damaged, and that were read afterwards |
//! | `losses` | unsynced changes that a power loss destroyed |
//! | `values` | the messages that contain the value of an acknowledged write |
//! | `sessions` | connections that carry a transaction or a request into a later operation |
//! | `operations` | the calls of the operations in the violation, and of a slow one before it |
//! | `workers` | hosts that fetch values, and did not get this one or have stopped |
//! | `calls` | the rows of a request and its answer, for the four above |
//! | `migrations` | the statement at which a change of a schema was interrupted or refused |
//! | `stops` | what a node had done last when it was stopped |
//! | `connections` | connections that were closed early, reset, refused or left half-open |
//! | `threads` | threads that overwrote each other's file, and whether to look for a race |
//! | `errors` | the errors and last lines of workers and clients, and exits |
//! | `output` | printed lines that are alarming, or that runs without the failure lack |
//! | `outline` | the few lines of all that for the report of a campaign |
//!
//! Invariants: an observation states what the records show, and no guess; nothing is known of any one program.

mod premises;
mod messages;
mod requests;
mod damage;
mod losses;
mod calls;
mod values;
mod sessions;
mod operations;
mod workers;
mod migrations;
mod stops;
mod connections;
mod threads;
mod errors;
mod output;
mod outline;

use std::collections::BTreeSet;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::details::Details;
use sim_runtime::event::Event;
use sim_runtime::trace::{FailPointFired, FutureCancelled, NodeDown, Payload, Record};
use sim_runtime::verdict::{Category, Failure, Findings};
use sim_runtime::words::without_numbers;

use super::causal_slice::{FEW_FAULTS, steps_back};
use super::cause::Cause;
use super::cited::{Cited, cited};
use super::code::Code;
use super::connections::{CLIENT, SERVER};
use super::description::{Origin, Span, Weight};
use super::devices::millis;
use super::entries::{Passage, TimelineEntries};
use super::files::FileChange;
use super::labels::{Label, Track};
use super::operations::operation_spans;
use super::proof::Proof;
use super::search::is_telling;
use super::side_by_side::SideBySide;
use super::spans::TimelineSpan;
use super::tape::Tape;
use super::traffic::{self, Message};
use crate::diagnoser::Diagnoser;
use requests::Request;

pub use calls::without_ids;
pub(crate) use requests::note_answers;

/// What a story adds to the causal past of its failure, and leaves out of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Diagnosis {
    pub(super) observations: Vec<String>,
    /// The observations among which an outline chooses.
    causes: Vec<Cited>,
    /// The place among those of the one that names the first broken rule.
    first_rule: Option<usize>,
    /// The place among those of the first rule that was broken without failing the run.
    first_breach: Option<usize>,
    /// The observation about a lost change that has led to the failure.
    lost_change: Option<Cause>,
    /// Entries to show, each with the number of steps from the violation at which it counts.
    pub(super) chosen: OrderedMap<u64, u32>,
    /// Entries to leave out, unless they are chosen or prove the violation.
    pub(super) hidden: BTreeSet<u64>,
    /// Texts in place of those of chosen entries.
    pub(super) captions: OrderedMap<u64, Caption>,
    pub(super) is_opaque: bool,
    /// Whether it shows requests with their connections and answers.
    pub(super) follows_calls: bool,
    pub(super) is_shrunk: bool,
    /// Only the observations are told, since one program has failed without a fault other than holds.
    pub(super) is_about_threads: bool,
    pub(super) overlap: Option<SideBySide>,
    pub(crate) code: Code,
    /// The run was too costly to repeat without each fault.
    pub(crate) has_untried_faults: bool,
}

/// The text of a row that tells several entries.
#[derive(Clone, Debug)]
pub(super) struct Caption {
    pub text: String,
    /// The other entries, which get no rows.
    pub covers: Vec<u64>,
}

/// Steps from the violation at which chosen entries count.
const CERTAIN: u32 = 0;
const NEEDED: u32 = 1;
const TELLING: u32 = 2;
const HELPFUL: u32 = 3;
const IF_ROOM: u32 = 6;

/// Beyond these counts, the entries of a kind are routine.
const MANY_LINES: usize = 40;
const MANY_MESSAGES: usize = 150;
const MANY_OPERATIONS: usize = 12;
/// So many events do not explain even a short run.
const FEW_EVENTS: usize = 3;
/// Routine messages of a program that reports events are shown up to so many steps from the violation.
const NEAR: u32 = 8;

/// What is known of a program.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Subject {
    /// Servers are the nodes from 1 to this one.
    pub last_server: NodeId,
    /// Whether it says what its messages mean.
    pub reads_messages: bool,
    /// Whether it writes its own story.
    pub has_own_words: bool,
    /// Whether the run is the result of shrinking, so that every fault matters.
    pub is_shrunk: bool,
}

/// What the same run showed without one of its faults.
#[derive(Debug, Default)]
pub(crate) struct Reruns {
    /// The patterns of the lines that runs without the failure print; `None` if there is no such run.
    usual_lines: Option<OrderedSet<String>>,
    /// Stops that lost no data in a run that failed all the same, by node and time.
    lossless_stops: OrderedSet<(NodeId, u64)>,
    /// Those that lost none in a run without the failure.
    harmless_stops: OrderedSet<(NodeId, u64)>,
}

impl Reruns {
    pub(crate) fn add(&mut self, entries: &TimelineEntries, fails_alike: bool) {
        if !fails_alike {
            self.usual_lines.get_or_insert_default().extend(output::patterns(entries, entries.len()));
        }

        let place = |at: u64| (entries[at].node, entries[at].time_ns);
        let lossy: OrderedSet<_> = entries.files.losses.keys().copied().map(place).collect();
        let stops = entries.iter().filter(
            |(_, entry)| matches!(&entry.description.span, Span::Ends(track) if Track::Life.has(track)),
        );
        let known = if fails_alike { &mut self.lossless_stops } else { &mut self.harmless_stops };
        known.extend(stops.map(|(at, _)| place(at)).filter(|stop| !lossy.contains(stop)));
    }

    /// Whether the failure may need the loss of data that an entry tells.
    fn may_need(&self, entries: &TimelineEntries, loss: u64) -> bool {
        !self.lossless_stops.contains(&(entries[loss].node, entries[loss].time_ns))
    }

    /// Whether the failure is gone if the same stop keeps that data.
    fn needs(&self, entries: &TimelineEntries, loss: u64) -> bool {
        self.may_need(entries, loss)
            && self.harmless_stops.contains(&(entries[loss].node, entries[loss].time_ns))
    }
}

/// A run that has failed.
pub struct Case<'a> {
    /// Its records with words.
    pub entries: &'a TimelineEntries,
    /// Its records and messages.
    pub tape: &'a Tape,
    proof: &'a Proof,
    failure: &'a Failure,
    /// Those of its failure.
    pub details: &'a Details,
    subject: Subject,
    /// How many records there were at the failure.
    pub end: u64,
    /// One for each root of the proof.
    requests: Vec<Request>,
    /// Printed lines and events of downloaded packages, without the dialogue of a program that reads commands.
    log_lines: Vec<u64>,
    has_many_messages: bool,
    /// The servers report few events for their messages.
    has_silent_servers: bool,
    has_few_events: bool,
    /// Those that began before the failure.
    operations: Vec<TimelineSpan>,
    /// The messages before the failure.
    pub traffic: Vec<Message<'a>>,
    /// The nodes that open connections to others, and accept none.
    callers: OrderedSet<NodeId>,
}

impl<'a> Case<'a> {
    pub(crate) fn new(
        entries: &'a TimelineEntries,
        proof: &'a Proof,
        tape: &'a Tape,
        failure: &'a Failure,
        subject: Subject,
    ) -> Self {
        let end = proof.noticed.unwrap_or(failure.record).min(entries.len());
        let before = || entries.iter().take(end as usize).map(|(_, entry)| entry);
        let sent = before().filter(|entry| matches!(entry.passage, Passage::Sent { .. })).count();
        let reported =
            before().filter(|entry| entry.node <= subject.last_server && entry.description.is(Label::Event));
        let has_many_messages = sent > MANY_MESSAGES && !subject.reads_messages;
        let reported = reported.count();
        let mut operations = operation_spans(entries);
        operations.retain(|operation| operation.begins < end);
        let connections = || {
            entries
                .connections
                .0
                .values()
                .filter(|connection| connection.nodes[CLIENT] != connection.nodes[SERVER])
        };
        let accepting: OrderedSet<NodeId> = connections()
            .filter(|connection| connection.opened[SERVER].is_some())
            .map(|connection| connection.nodes[SERVER])
            .collect();
        Self {
            operations,
            traffic: if subject.has_own_words { Vec::new() } else { traffic::read(entries, tape, end) },
            callers: connections()
                .map(|connection| connection.nodes[CLIENT])
                .filter(|node| !accepting.contains(node))
                .collect(),
            has_few_events: reported <= FEW_EVENTS,
            entries,
            tape,
            proof,
            failure,
            details: failure.details(),
            subject,
            end,
            requests: requests::behind(entries, proof, tape, subject),
            log_lines: output::log_lines(entries, tape, end),
            has_many_messages,
            has_silent_servers: reported * 20 < sent,
        }
    }

    /// Whether most entries mean nothing to a reader, and differ between any two runs.
    pub(crate) fn is_opaque(&self) -> bool {
        !self.subject.has_own_words
            && (self.has_many_messages && self.has_silent_servers || self.log_lines.len() > MANY_LINES)
    }

    /// Whether the requests on connections say more than the events of the program do.
    fn follows_calls(&self) -> bool {
        let has_calling_client =
            || self.operations.iter().any(|operation| self.callers.contains(&operation.node));
        !self.subject.has_own_words
            && !self.subject.reads_messages
            && (self.has_silent_servers || self.has_few_events)
            && (has_calling_client() || self.is_opaque() && self.workers().next().is_some())
    }

    /// `needs_conditions`: the failure needs something that is bad throughout the run.
    pub(crate) fn diagnose(&self, found: &Findings, reruns: &Reruns, needs_conditions: bool) -> Diagnosis {
        let mut diagnosis = Diagnosis {
            is_opaque: self.is_opaque(),
            follows_calls: self.follows_calls(),
            is_shrunk: self.subject.is_shrunk,
            ..Diagnosis::default()
        };
        premises::tell(self, found, &mut diagnosis);
        if self.subject.has_own_words {
            losses::tell(self, reruns, &mut diagnosis);
            return diagnosis;
        }
        self.hide_routine(&mut diagnosis);
        self.tell_faults(needs_conditions, &mut diagnosis);
        diagnosis.overlap = Diagnoser::linked().and_then(|diagnoser| (diagnoser.find_overlap)(self));
        if diagnosis.whole_overlap().is_some() {
            return diagnosis;
        }
        messages::tell(self, found, &mut diagnosis);
        requests::choose(self, &mut diagnosis);
        damage::tell(self, reruns, &mut diagnosis);
        losses::tell(self, reruns, &mut diagnosis);
        requests::tell(self, &mut diagnosis);
        let mut suspects = Vec::new();
        if diagnosis.follows_calls {
            let is_explained = sessions::tell(self, &mut diagnosis);
            operations::tell(self, is_explained, &mut diagnosis);
            suspects = workers::tell(self, &mut diagnosis);
        }
        values::tell(self, !suspects.is_empty(), &mut diagnosis);
        migrations::tell(self, &mut diagnosis);
        stops::tell(self, &mut diagnosis);
        connections::tell(self, &mut diagnosis);
        threads::tell(self, &mut diagnosis);
        if diagnosis.follows_calls || diagnosis.is_opaque {
            errors::tell(self, &suspects, &mut diagnosis);
        }
        output::tell(self, reruns, !suspects.is_empty(), &mut diagnosis);
        diagnosis
    }

    fn hide_routine(&self, diagnosis: &mut Diagnosis) {
        let before = || self.entries.iter().take(self.end as usize);
        let operations = before().filter(|(_, entry)| entry.description.is(Label::Operation)).count();
        let steps = steps_back(self.entries, self.proof);
        let is_routine = |at: u64| {
            let entry = &self.entries[at];
            match entry.passage {
                Passage::None if entry.description.is(Label::Operation) => operations > MANY_OPERATIONS,
                // Syncs, connections, and what a power loss kept.
                Passage::None => {
                    diagnosis.is_opaque
                        && entry.description.origin == Origin::Device
                        && entry.description.weight == Weight::Cause
                }
                _ if self.subject.reads_messages => false,
                // The rules choose among the calls of clients and workers.
                Passage::Sent { to: peer, .. } | Passage::Received { from: peer, .. }
                    if diagnosis.follows_calls
                        && [peer, entry.node].iter().any(|node| self.callers.contains(node)) =>
                {
                    true
                }
                _ => {
                    diagnosis.is_opaque && self.has_silent_servers
                        || self.has_many_messages && steps.get(&at).is_none_or(|steps| *steps > NEAR)
                }
            }
        };
        let routine: Vec<u64> = (0..self.end).filter(|at| is_routine(*at)).collect();
        diagnosis.hidden.extend(routine);
        if diagnosis.is_opaque {
            let mut known = OrderedSet::new();
            let events = before().filter(|(_, entry)| entry.description.is(Label::Event));
            let repeated = events
                .filter(|(_, entry)| !known.insert((entry.node, without_numbers(&entry.description.text))));
            diagnosis.hidden.extend(repeated.map(|(at, _)| at));
        }
        if operations <= MANY_OPERATIONS {
            let all = before().filter(|(_, entry)| entry.description.is(Label::Operation));
            all.for_each(|(at, _)| diagnosis.choose(at, HELPFUL));
        }
    }

    /// Whether the roots of the proof are events that contradict each other, and not just the last ones of the run.
    fn is_violation(&self) -> bool {
        matches!(self.failure.category, Category::Invariant | Category::Linearizability)
    }

    fn faults(&self) -> impl Iterator<Item = u64> {
        self.entries.faults().take_while(|fault| *fault < self.end)
    }

    /// Whether no fault has struck, and no node is a process whose threads have an order of their own.
    pub(crate) fn has_only_tasks_to_blame(&self) -> bool {
        self.has_no_faults() && !self.has_processes()
    }

    /// Whether no fault has taken effect before the failure.
    pub fn has_no_faults(&self) -> bool {
        self.faults().next().is_none()
    }

    pub(crate) fn has_few_faults(&self) -> bool {
        self.subject.is_shrunk || self.faults().count() <= FEW_FAULTS
    }

    /// Servers are the nodes from 1 to this one.
    pub fn last_server(&self) -> NodeId {
        self.subject.last_server
    }

    /// By their records.
    pub fn file_changes(&self) -> &'a OrderedMap<u64, FileChange> {
        &self.entries.files.changes
    }

    /// Whether any node is a process.
    pub fn has_processes(&self) -> bool {
        !self.tape.contents.disks.thread_ids.is_empty()
    }

    /// The servers among the callers.
    fn workers(&self) -> impl Iterator<Item = NodeId> {
        self.callers.iter().copied().filter(|node| *node <= self.subject.last_server)
    }

    /// The acknowledged write of the violation, if its value can be looked for. The last root contradicts it.
    fn promise(&self) -> Option<&Request> {
        let (_, earlier) = self.requests.split_last().filter(|_| self.is_violation())?;
        let is_write = |request: &&Request| request.acknowledgement().is_some() && is_telling(&request.value);
        earlier.iter().rfind(is_write)
    }

    /// The operations of the proof, in its order.
    fn root_operations(&self) -> impl Iterator<Item = &TimelineSpan> {
        let of = |root: &u64| {
            self.operations
                .iter()
                .find(|operation| operation.ends == Some(*root) || operation.begins == *root)
        };
        self.proof.roots.iter().filter_map(of)
    }

    /// The operation that a node has open at a record, unless it has several.
    fn operation_at(&self, node: NodeId, at: u64) -> Option<&TimelineSpan> {
        let mut open = self.operations.iter().filter(|operation| {
            let last = operation.ends.unwrap_or(at);
            operation.node == node
                && (operation.begins..=last).contains(&at)
                && self.entries[operation.begins].incarnation == self.entries[at].incarnation
        });
        open.next().filter(|_| open.next().is_none())
    }

    fn tell_faults(&self, needs_conditions: bool, diagnosis: &mut Diagnosis) {
        if self.subject.is_shrunk {
            let before = self.entries.iter().take(self.end as usize);
            let faults = before.filter(|(_, entry)| {
                entry.description.origin == Origin::Fault && entry.description.weight > Weight::Detail
            });
            faults.for_each(|(at, _)| diagnosis.choose(at, CERTAIN));
        }
        let unplanned = [FutureCancelled::KIND, FailPointFired::KIND];
        let has_unplanned_faults = (0..self.end).any(|at| unplanned.contains(&self.record(at).kind));
        if self.faults().next().is_none() && !has_unplanned_faults && self.failure.category.is_failure() {
            diagnosis.observe(match needs_conditions {
                true => "No fault took effect before the failure. It needs only the conditions below.",
                false => "No fault is needed: none took effect before the failure.",
            });
        }
    }

    fn record(&self, at: u64) -> &'a Record {
        &self.tape.records[at as usize]
    }

    fn events(&self) -> impl Iterator<Item = &'a Event> {
        self.tape.events.iter().take_while(|event| event.record < self.end)
    }

    /// The record with which the node of an entry goes down next, before the failure.
    fn next_stop(&self, after: u64) -> Option<u64> {
        let node = self.entries[after].node;
        (after + 1..self.end)
            .find(|at| self.entries[*at].node == node && self.record(*at).get::<NodeDown>().is_some())
    }

    /// The name of an entry's node.
    fn who(&self, at: u64) -> String {
        self.entries.name(self.entries[at].node)
    }

    /// "12.000 ms (#7)".
    fn when(&self, at: u64) -> Cited {
        cited!("{}{}", Cited::moment(self.entries[at].time_ns), Cited::record(at))
    }

    /// The same for a text that no outline uses.
    pub fn time_and_number(&self, at: u64) -> String {
        self.when(at).full
    }

    /// The time from one entry to a later one.
    fn between(&self, from: u64, to: u64) -> String {
        millis(self.entries[to].time_ns.saturating_sub(self.entries[from].time_ns))
    }

    /// The beginning of an entry's text in quotes, and its number.
    fn quoted(&self, at: u64) -> Cited {
        cited!(
            "`{}`{}",
            super::description::without_middle(&self.entries[at].description.text, 50),
            Cited::record(at)
        )
    }
}

impl Diagnosis {
    /// The two requests, if the failure needs no other explanation.
    pub(super) fn whole_overlap(&self) -> Option<&SideBySide> {
        self.overlap.as_ref().filter(|overlap| overlap.is_whole_story)
    }

    /// Puts the decisions that the failure needs before all other observations.
    pub(crate) fn tell_decisions(&mut self, sentences: Vec<String>) {
        self.observations.splice(0..0, sentences);
    }

    /// Adds the code behind the failure. Its dropped futures are observations, too.
    pub(crate) fn tell_code(&mut self, code: Code) {
        self.observations.extend(code.dropped.clone());
        self.code = code;
    }

    /// The observation that only names the rule with which the proof begins.
    pub(super) fn named_rule(&self) -> Option<&String> {
        Some(&self.causes[self.first_rule?].full)
    }

    /// The observation about the first rule that was broken without failing the run.
    pub(super) fn first_breach(&self) -> Option<&String> {
        Some(&self.causes[self.first_breach?].full)
    }

    /// The lost change that has led to the failure, unless a rule was broken before. That is the earlier sign of a defect.
    pub(crate) fn lost_change(&self) -> Option<&Cause> {
        self.lost_change.as_ref().filter(|_| self.first_breach.is_none())
    }

    fn choose(&mut self, entry: u64, steps: u32) {
        let known = self.chosen.entry(entry).or_insert(steps);
        *known = steps.min(*known);
    }

    fn caption(&mut self, entry: u64, steps: u32, caption: Caption) {
        self.choose(entry, steps);
        self.captions.insert(entry, caption);
    }

    fn observe(&mut self, sentence: impl Into<Cited>) {
        let sentence: Cited = sentence.into();
        self.observations.push(sentence.full.clone());
        self.causes.push(sentence);
    }

    fn observe_all(&mut self, sentences: impl IntoIterator<Item = Cited>) {
        sentences.into_iter().for_each(|sentence| self.observe(sentence));
    }
}
