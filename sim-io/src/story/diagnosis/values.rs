//! Where the value of an acknowledged write went: the messages between servers that contain it, or that there is none.
//!
//! Invariant: a value that is found in no message is told only if other values of the run are found, so an encoding is not taken for a loss.

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;

use super::requests::{Request, value_of};
use super::{Case, Diagnosis, HELPFUL, IF_ROOM, TELLING};
use crate::records as io;
use crate::story::entries::Passage;
use crate::story::frames;
use crate::story::operations::operation_spans;

/// A shorter value occurs in many messages by chance.
const SHORTEST_VALUE: usize = 3;
const MOST_MESSAGES: usize = 3;
/// So many earlier values are looked for, to see whether values can be read in messages.
const MOST_SAMPLES: usize = 8;

/// Data that one server sends to another.
struct Message<'a> {
    at: u64,
    from: NodeId,
    to: NodeId,
    bytes: &'a [u8],
    /// Its first receipt before the failure.
    arrival: Option<u64>,
}

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    // The last root contradicts the others.
    let promises = case.requests.split_last().map_or(&[][..], |(_, earlier)| earlier);
    let promise =
        promises.iter().rfind(|request| request.acknowledgement().is_some() && is_telling(&request.value));
    let Some(request) = promise.filter(|_| case.is_violation()) else { return };
    let messages = between_servers(case);
    let mut ways = OrderedSet::new();
    let carrying: Vec<usize> = (0..messages.len())
        .filter(|place| {
            messages[*place].at > request.during.start && contains(messages[*place].bytes, &request.value)
        })
        .filter(|place| {
            ways.insert((messages[*place].from, messages[*place].to, messages[*place].arrival.is_some()))
        })
        .collect();
    let Some(first) = carrying.first() else {
        return diagnosis.observations.extend(never_sent(case, request, &messages));
    };
    if frames::as_text(messages[*first].bytes).is_some() {
        carrying.iter().take(MOST_MESSAGES).for_each(|place| diagnosis.choose(messages[*place].at, TELLING));
        choose_neighbours(&messages, *first, diagnosis);
    }
    let carrying: Vec<&Message<'_>> = carrying.into_iter().map(|place| &messages[place]).collect();
    diagnosis.observe(passed_on(case, request, &carrying));
}

fn is_telling(value: &str) -> bool {
    value.len() >= SHORTEST_VALUE && value.contains(|c: char| c.is_ascii_digit())
}

/// Whether the bytes have the value, and not as part of a longer number.
fn contains(bytes: &[u8], value: &str) -> bool {
    let is_digit = |at: Option<usize>| at.and_then(|at| bytes.get(at)).is_some_and(u8::is_ascii_digit);
    let is_alone = |at: usize| !is_digit(at.checked_sub(1)) && !is_digit(Some(at + value.len()));
    bytes.windows(value.len()).enumerate().any(|(at, window)| window == value.as_bytes() && is_alone(at))
}

fn between_servers<'a>(case: &Case<'a>) -> Vec<Message<'a>> {
    let (contents, is_server) = (&case.tape.contents, |node| node <= case.subject.last_server);
    let message = |at: u64| {
        let (from, record) = (case.entries[at].node, case.record(at));
        let Passage::Sent { to, arrivals, .. } = &case.entries[at].passage else { return None };
        let bytes = match record.get() {
            // A stream's first byte has the place 1.
            Some(io::FlightSent { connection, begin, len, .. }) => contents
                .stream(connection, *to)
                .get((begin as usize).checked_sub(1)?..)?
                .get(..len as usize)?,
            None => contents.datagram(record.get::<io::DatagramSent>()?.id)?,
        };
        let arrival = arrivals.first().copied().filter(|arrival| *arrival < case.end);
        (is_server(from) && is_server(*to) && from != *to && !bytes.is_empty()).then_some(Message {
            at,
            from,
            to: *to,
            bytes,
            arrival,
        })
    };
    (0..case.end).filter_map(message).collect()
}

/// Chooses the receiver's next message to the sender, and the sender's previous one to the receiver.
fn choose_neighbours(messages: &[Message<'_>], place: usize, diagnosis: &mut Diagnosis) {
    let Message { from, to, arrival, .. } = messages[place];
    let is_reply = |other: &&Message<'_>| {
        (other.from, other.to) == (to, from) && arrival.is_some_and(|arrival| other.at > arrival)
    };
    if let Some(reply) = messages[place..].iter().find(is_reply) {
        diagnosis.choose(reply.at, HELPFUL);
    }
    if let Some(previous) = messages[..place].iter().rfind(|other| (other.from, other.to) == (from, to)) {
        diagnosis.choose(previous.at, if messages.len() > super::MANY_MESSAGES { IF_ROOM } else { HELPFUL });
    }
}

fn passed_on(case: &Case<'_>, request: &Request, carrying: &[&Message<'_>]) -> String {
    let way = |message: &&Message<'_>| {
        let (from, to) = (case.entries.name(message.from), case.entries.name(message.to));
        let fate = if message.arrival.is_some() { "" } else { ", which did not arrive" };
        format!("{from}→{to} (#{}{fate})", message.at)
    };
    let ways: Vec<String> = carrying.iter().take(MOST_MESSAGES).map(way).collect();
    let more = if carrying.len() > MOST_MESSAGES { ", .." } else { "" };
    let answered = request.answer.map_or(request.root, |answer| answer.sent);
    let is_early = carrying.iter().all(|message| message.arrival.is_none_or(|arrival| arrival > answered));
    let early = if is_early {
        format!(" None had arrived when {} answered.", case.who(answered))
    } else {
        String::new()
    };
    format!("Servers passed {} on: {}{more}.{early}", request.value, ways.join(", "))
}

fn never_sent(case: &Case<'_>, request: &Request, messages: &[Message<'_>]) -> Option<String> {
    let value = request.value.as_bytes();
    // In binary data, a digit can stand beside it by chance.
    let may_have_it =
        |message: &Message<'_>| message.bytes.windows(value.len()).any(|window| window == value);
    if messages.iter().filter(|message| message.at > request.during.start).any(may_have_it) {
        return None;
    }
    let operations = operation_spans(case.entries);
    let earlier = operations.iter().rev().filter(|operation| operation.begins < request.during.start);
    let mut samples = earlier
        .map(|operation| value_of(&operation.name))
        .filter(|value| is_telling(value))
        .take(MOST_SAMPLES);
    let (sample, message) = samples.find_map(|sample| {
        Some((sample, messages.iter().find(|message| contains(message.bytes, sample))?))
    })?;
    Some(format!(
        "{} acknowledged {} (#{}), but no message between servers contains it. They do contain other values, such as {sample} (#{}).",
        case.entries.name(request.answer?.server),
        request.value,
        request.root,
        message.at
    ))
}
