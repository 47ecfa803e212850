//! The exchange behind each event of a violation: what its node asked, who answered, and what that one did to its files.

use std::ops::Range;

use serde_json::Value;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::trace::{NodePaused, Record};
use sim_world::records as io;

use super::{Case, Diagnosis, HELPFUL, IF_ROOM, Subject};
use crate::story::cited::{Cited, cited};
use crate::story::description::{Origin, Weight};
use crate::story::devices::millis;
use crate::story::entries::{Passage, TimelineEntries};
use crate::story::labels::{Label, Track};
use crate::story::operations::{Completion, completion, operation_spans};
use crate::story::proof::Proof;
use crate::story::spans::{TimelineSpan, spans};
use crate::story::tape::Tape;

/// What led to a root of the proof on its node. Numbers are records.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub root: u64,
    /// From the invocation of an operation, or else from the node's previous event, to the root.
    pub during: Range<u64>,
    /// The last message that a client got in that time.
    pub answer: Option<Answer>,
    /// The root is not the end of an operation that failed or stayed unknown.
    pub is_success: bool,
    /// The last word of the operation's input, or the value of the event's last field.
    pub value: String,
}

#[derive(Copy, Clone, Debug)]
pub(super) struct Answer {
    pub server: NodeId,
    /// The client's last message to the server before the answer.
    pub asked: Option<u64>,
    pub sent: u64,
}

impl Request {
    /// The answer, if the client took it for a success.
    pub(super) fn acknowledgement(&self) -> Option<Answer> {
        self.answer.filter(|_| self.is_success)
    }
}

/// Of so many roots, the messages and the work on files are shown.
const MOST_EXCHANGES: usize = 2;
/// A server that does more than this to its files for one request is told only by its last changes.
const MOST_FILE_ENTRIES: usize = 10;
const LAST_FILE_ENTRIES: usize = 2;

fn carries_data(record: &Record) -> bool {
    record.get::<io::FlightDelivered>().is_some_and(|flight| flight.len > 0)
        || record.get::<io::FlightSent>().is_some_and(|flight| flight.len > 0)
        || record.get::<io::DatagramDelivered>().is_some()
        || record.get::<io::DatagramSent>().is_some()
}

/// The last number or text in the input of an operation.
pub(super) fn value_of(operation: &TimelineSpan, tape: &Tape) -> String {
    fn last(input: &Value) -> Option<String> {
        match input {
            Value::Array(items) => last(items.last()?),
            Value::Object(fields) => last(fields.values().next_back()?),
            Value::Number(number) => Some(number.to_string()),
            other => other.as_str().map(str::to_owned),
        }
    }
    let input = tape.event(operation.begins).and_then(|it| it.text("value").or(it.text("input")).ok());
    let value = input.and_then(|json| last(&serde_json::from_str(json).ok()?));
    value.unwrap_or_else(|| last_word(&operation.name))
}

/// A guess at the value in a program's own words.
fn last_word(text: &str) -> String {
    text.rsplit([' ', '=']).next().unwrap_or_default().trim_matches(['[', ']', '"', '{', '}']).to_owned()
}

pub(super) fn behind(
    entries: &TimelineEntries,
    proof: &Proof,
    tape: &Tape,
    subject: Subject,
) -> Vec<Request> {
    let operations = operation_spans(entries);
    let request = |root: u64| {
        let node = entries[root].node;
        let operation = operations.iter().find(|operation| operation.ends == Some(root));
        let is_previous = |at: &u64| {
            let entry = &entries[*at];
            let is_output = entry.description.is(Label::LogLine);
            entry.node == node && entry.description.weight >= Weight::Scene && !is_output
        };
        let mut from =
            operation.map(|operation| operation.begins).or_else(|| (0..root).rfind(is_previous)).unwrap_or(0);
        let answer = answer(entries, tape, node, from..root).filter(|_| node > subject.last_server);
        if operation.is_none() {
            from = answer.and_then(|answer| answer.asked).unwrap_or(from);
        }
        let text = &entries[root].description.text;
        let value = operation.map_or_else(|| last_word(text), |operation| value_of(operation, tape));
        let is_success = match operation {
            Some(operation) => completion(entries, operation) == Completion::Ok,
            None => entries[root].description.is(Label::Event),
        };
        Request { root, during: from..root, answer, is_success, value }
    };
    proof.roots.iter().copied().filter(|root| *root < entries.len()).map(request).collect()
}

fn answer(entries: &TimelineEntries, tape: &Tape, client: NodeId, during: Range<u64>) -> Option<Answer> {
    let own = |range: Range<u64>| {
        range.rev().filter(move |at| entries[*at].node == client && carries_data(&tape.records[*at as usize]))
    };
    let (server, sent) = own(during.clone()).find_map(|at| match entries[at].passage {
        Passage::Received { from, sent, .. } if from != client => Some((from, sent?)),
        _ => None,
    })?;
    let is_request = |at: &u64| matches!(entries[*at].passage, Passage::Sent { to, .. } if to == server);
    Some(Answer { server, asked: own(during.start..sent).find(is_request), sent })
}

/// Notes at the end of each operation how long it took, and which of several servers answered last.
pub(crate) fn note_answers(entries: &mut TimelineEntries, tape: &Tape, subject: Subject) {
    let operations = operation_spans(entries);
    let ends: OrderedMap<u64, (u64, u64)> = operations
        .iter()
        .filter_map(|span| Some((span.ends?, (span.begins, span.to_ns - span.from_ns))))
        .collect();
    let mut latest: OrderedMap<NodeId, (u64, NodeId)> = OrderedMap::new();
    for at in 0..entries.len() {
        let node = entries[at].node;
        if let Passage::Received { from, .. } = entries[at].passage
            && from != node
            && carries_data(&tape.records[at as usize])
        {
            latest.insert(node, (at, from));
        }
        let Some((begins, took_ns)) = ends.get(&at) else { continue };
        let answer =
            latest.get(&node).filter(|(received, _)| received > begins && subject.last_server > NodeId(1));
        let from = answer.map_or_else(String::new, |(_, server)| format!("from {} ", entries.name(*server)));
        entries.description_mut(at).note = format!("{from}after {}", millis(*took_ns));
    }
}

pub(super) fn choose(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let answered: Vec<(&Request, Answer)> =
        case.requests.iter().filter_map(|request| Some((request, request.answer?))).collect();
    // The first root is usually the promise, and the last one the event that breaks it.
    let ends =
        answered.iter().enumerate().filter(|(at, _)| at + 1 < MOST_EXCHANGES || at + 1 == answered.len());
    for (_, (request, answer)) in ends {
        let is_operation = case.entries[request.root].description.is(Label::Operation);
        // An operation says what its messages say.
        if !(is_operation && (case.is_opaque() || diagnosis.follows_calls)) {
            let messages = answer.asked.into_iter().chain([answer.sent]);
            messages
                .filter(|at| case.entries[*at].description.weight > Weight::Detail)
                .for_each(|at| diagnosis.choose(at, HELPFUL));
        }
        // Beside calls, the work on files matters only if something of it can have been lost.
        if diagnosis.follows_calls
            && (case.next_stop(answer.sent).is_none() || case.workers().next().is_some())
        {
            continue;
        }
        let is_work = |at: &u64| {
            let (entry, record) = (&case.entries[*at], case.record(*at));
            let is_sync = record.get::<io::FsyncDone>().is_some() || record.get::<io::DirSynced>().is_some();
            entry.node == answer.server
                && entry.description.origin == Origin::Device
                && (is_sync || case.entries.files.changes.contains_key(at))
        };
        let work: Vec<u64> =
            (answer.asked.unwrap_or(request.during.start)..answer.sent).filter(is_work).collect();
        let count = match answer.asked {
            None => 1,
            Some(_) if case.is_opaque() || work.len() > MOST_FILE_ENTRIES => LAST_FILE_ENTRIES,
            Some(_) => work.len(),
        };
        work.iter().rev().take(count).for_each(|at| diagnosis.choose(*at, IF_ROOM));
    }
    if case.failure.category.is_about_progress() {
        let pending = operation_spans(case.entries)
            .into_iter()
            .filter(|span| span.ends.is_none() && span.begins < case.end);
        pending.rev().take(MOST_EXCHANGES).for_each(|span| diagnosis.choose(span.begins, HELPFUL));
    }
}

/// Tells of the first answer of the violation that a server gave during a fault, or just after a pause.
pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    const JUST_AFTER_NS: u64 = 100_000_000;
    let mut faults = spans(case.entries);
    faults.retain(|span| Track::Fault.has(&span.track) && case.has_few_faults());
    faults.retain(|span| span.name != crate::plan::PROBING.as_str());
    let observation = case.requests.iter().filter(|_| case.is_violation()).find_map(|request| {
        let Answer { server, asked, sent } = request.acknowledgement()?;
        let of_server = |at: &u64| case.entries[*at].node == server;
        let is_recent = |at: &u64| case.entries[sent].time_ns - case.entries[*at].time_ns <= JUST_AFTER_NS;
        let is_resumption = |at: &u64| case.record(*at).get::<NodePaused>().is_some_and(|pause| !pause.paused);
        let when = match (0..sent).rev().take_while(is_recent).filter(of_server).find(is_resumption) {
            Some(resumed) => cited!("{} after the end of its pause{}", case.between(resumed, sent), Cited::record(resumed)),
            None => {
                let lasting = faults.iter().filter(|fault| fault.begins < sent && fault.ends.is_none_or(|end| end > sent));
                let mut lasting = lasting.map(|fault| (fault, &case.entries[fault.begins].description));
                let (fault, _) = lasting.rfind(|(_, told)| told.weight > Weight::Detail && told.struck.contains(&server))?;
                cited!("during the {}{}", &fault.name, Cited::record(fault.begins))
            }
        };
        let is_from_server = |at: u64| {
            matches!(case.entries[at].passage, Passage::Received { from, .. } if from != server && from <= case.subject.last_server)
        };
        let is_alone = case.subject.last_server > NodeId(1) && asked.is_some_and(|asked| !(asked..sent).filter(of_server).any(is_from_server));
        let alone = if is_alone { ", and heard from no other server between request and answer" } else { "" };
        Some(cited!("{} answered {} {}{alone}.", case.who(sent), case.quoted(request.root), when))
    });
    diagnosis.observe_all(observation);
}
