//! Where the value of an acknowledged write went: the messages that contain it, or that there is none.
//!
//! Invariant: a value that is found in no message is told only if other values of the run are found, and never as certain, since any
//! message may have it in an encoding.

use sim_ordered::{OrderedMap, OrderedSet};

use super::requests::{Request, value_of};
use super::{Case, Diagnosis, HELPFUL, IF_ROOM, NEEDED, TELLING, calls};
use crate::records::Ended;
use crate::story::cited::{Cited, cited};
use crate::story::frames;
use crate::story::search::is_telling;
use crate::story::traffic::Message;

const MOST_MESSAGES: usize = 3;
const MOST_CALLS: usize = 8;
/// So many messages of one kind between two nodes are shown. The second one shows a repetition.
const MOST_ALIKE: usize = 2;
const NEXT_CALLS: usize = 2;
/// So many earlier values are looked for, to see whether values can be read in messages.
const MOST_SAMPLES: usize = 8;

/// With `has_workers`, it has been told whether the value reached them.
pub(super) fn tell(case: &Case<'_>, has_workers: bool, diagnosis: &mut Diagnosis) {
    let Some(request) = case.promise() else { return };
    let is_server = |node| node <= case.subject.last_server;
    let has_it = |message: &Message<'_>| message.at > request.during.start && message.has(&request.value);
    if diagnosis.follows_calls {
        // Later reads of clients say what their operations say.
        let is_step = |message: &Message<'_>| is_server(message.to) || message.at < request.root;
        let places: Vec<usize> = (0..case.traffic.len())
            .filter(|place| is_step(&case.traffic[*place]) && has_it(&case.traffic[*place]))
            .collect();
        show_calls(case, &places, diagnosis);
        let observation = last_holder(case, request, &places, diagnosis);
        diagnosis.observe_all(observation);
    }
    if has_workers {
        return;
    }
    let messages: Vec<&Message<'_>> =
        case.traffic.iter().filter(|message| is_server(message.from) && is_server(message.to)).collect();
    let mut ways = OrderedSet::new();
    let carrying: Vec<usize> = (0..messages.len())
        .filter(|place| has_it(messages[*place]))
        .filter(|place| {
            ways.insert((messages[*place].from, messages[*place].to, messages[*place].arrival.is_some()))
        })
        .collect();
    let Some(first) = carrying.first() else {
        return diagnosis.observe_all(never_sent(case, request, &messages));
    };
    if frames::as_text(messages[*first].bytes).is_some()
        && !diagnosis.captions.contains_key(&messages[*first].at)
    {
        carrying.iter().take(MOST_MESSAGES).for_each(|place| diagnosis.choose(messages[*place].at, TELLING));
        choose_neighbours(&messages, *first, diagnosis);
    }
    let carrying: Vec<&Message<'_>> = carrying.into_iter().map(|place| messages[place]).collect();
    diagnosis.observe(passed_on(case, request, &carrying));
}

fn show_calls(case: &Case<'_>, places: &[usize], diagnosis: &mut Diagnosis) {
    let mut counts: OrderedMap<_, usize> = OrderedMap::new();
    let is_new = |place: &usize| {
        let message = &case.traffic[*place];
        let count = counts.entry((message.from, message.to, message.pattern())).or_default();
        *count += 1;
        *count <= MOST_ALIKE && message.is_readable()
    };
    let places: Vec<usize> = places.iter().copied().filter(is_new).collect();
    calls::show_some(case, &places, MOST_CALLS, NEEDED, diagnosis);
}

/// What became of the last message with the value, if a worker sent it or was to get it.
fn last_holder(
    case: &Case<'_>,
    request: &Request,
    places: &[usize],
    diagnosis: &mut Diagnosis,
) -> Option<Cited> {
    let place = *places.last()?;
    let last = &case.traffic[place];
    let worker = case.workers().find(|worker| [last.from, last.to].contains(worker))?;
    let later = (place + 1..case.traffic.len()).filter(|later| case.traffic[*later].from == worker);
    let next = later.clone().next().map_or(case.end, |next| case.traffic[next].at);
    let own = if last.from == worker { Some(last.at) } else { last.arrival };
    let stop = own.and_then(|own| case.next_stop(own)).filter(|stop| *stop < next);
    calls::show_faults(case, last.at..=next, diagnosis);
    let course = last.connection.and_then(|connection| case.entries.connections.0.get(&connection));
    let breaks = course.into_iter().flat_map(|course| course.ended).flatten();
    breaks
        .filter(|(at, how)| *how != Ended::Closed && (last.at..next).contains(at))
        .for_each(|(at, _)| diagnosis.choose(at, TELLING));
    let name = case.entries.name(worker);
    let fate = match (last.arrival, stop) {
        (None, _) => Cited::from("It did not arrive"),
        (_, Some(stop)) => {
            diagnosis.choose(stop, NEEDED);
            cited!("{name} went down at {}, before it sent anything else", case.when(stop))
        }
        (_, None) => {
            later.take(NEXT_CALLS).for_each(|next| calls::show(case, next, HELPFUL, diagnosis));
            if last.from == worker {
                format!("It reached {}", case.entries.name(last.to)).into()
            } else {
                format!("It reached the host of {name}").into()
            }
        }
    };
    Some(cited!(
        "The last message in which {} can be read is {}, from {} to {}. {}.",
        &request.value,
        calls::quoted(last),
        case.entries.name(last.from),
        case.entries.name(last.to),
        fate
    ))
}

/// Chooses the receiver's next message to the sender, and the sender's previous one to the receiver.
fn choose_neighbours(messages: &[&Message<'_>], place: usize, diagnosis: &mut Diagnosis) {
    let Message { from, to, arrival, .. } = *messages[place];
    let is_reply = |other: &&&Message<'_>| {
        (other.from, other.to) == (to, from) && arrival.is_some_and(|arrival| other.at > arrival)
    };
    if let Some(reply) = messages[place..].iter().find(is_reply) {
        diagnosis.choose(reply.at, HELPFUL);
    }
    if let Some(previous) = messages[..place].iter().rfind(|other| (other.from, other.to) == (from, to)) {
        diagnosis.choose(previous.at, if messages.len() > super::MANY_MESSAGES { IF_ROOM } else { HELPFUL });
    }
}

fn passed_on(case: &Case<'_>, request: &Request, carrying: &[&Message<'_>]) -> Cited {
    let way = |message: &&Message<'_>| {
        let (from, to) = (case.entries.name(message.from), case.entries.name(message.to));
        match message.arrival {
            Some(_) => cited!("{from}→{to}{}", Cited::record(message.at)),
            None => cited!("{from}→{to} ({}, which did not arrive)", Cited::number(message.at)),
        }
    };
    let ways: Vec<Cited> = carrying.iter().take(MOST_MESSAGES).map(way).collect();
    let more = if carrying.len() > MOST_MESSAGES { ", .." } else { "" };
    let answered = request.answer.map_or(request.root, |answer| answer.sent);
    let is_early = carrying.iter().all(|message| message.arrival.is_none_or(|arrival| arrival > answered));
    let early = if is_early {
        format!(" None had arrived when {} answered.", case.who(answered))
    } else {
        String::new()
    };
    cited!("Servers passed {} on: {}{more}.{early}", &request.value, Cited::join(ways, ", "))
}

fn never_sent(case: &Case<'_>, request: &Request, messages: &[&Message<'_>]) -> Option<Cited> {
    let value = request.value.as_bytes();
    // In binary data, a digit can stand beside it by chance.
    let may_have_it =
        |message: &&Message<'_>| message.bytes.windows(value.len()).any(|window| window == value);
    if messages.iter().filter(|message| message.at > request.during.start).any(may_have_it) {
        return None;
    }
    let earlier = case.operations.iter().rev().filter(|operation| operation.begins < request.during.start);
    let mut samples = earlier
        .map(|operation| value_of(operation, case.tape))
        .filter(|value| is_telling(value))
        .take(MOST_SAMPLES);
    let (message, sample) =
        samples.find_map(|sample| messages.iter().find(|message| message.has(&sample)).zip(Some(sample)))?;
    Some(cited!(
        "{} acknowledged {}{}, but no message between servers contains it as text, although they contain other values, such as {sample}{}. It may have been sent in another form.",
        case.entries.name(request.answer?.server),
        &request.value,
        Cited::record(request.root),
        Cited::record(message.at)
    ))
}
