//! Workers: servers that call others and accept no connection, such as the consumer of a queue or the relay of an outbox.
//!
//! | a worker that | is shown with |
//! |---|---|
//! | got other values, but not that of the violation | how it got a neighbouring value, and its next request of that kind |
//! | has stopped asking for values | its last request of that kind, and what it has sent since |
//! | runs when the cluster is stuck | its last calls |

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::words::counted;

use super::operations::{end_of, function};
use super::requests::{Request, value_of};
use super::{Case, Diagnosis, HELPFUL, NEEDED, TELLING, calls};
use crate::story::cited::{Cited, cited};
use crate::story::connections::CLIENT;
use crate::story::description::without_middle;
use crate::story::evidence::named_nodes;
use crate::story::operations::{Completion, completion};
use crate::story::search::is_telling;
use crate::story::spans::TimelineSpan;

const MOST_HOSTS: usize = 2;
/// So many values before and after that of the violation are looked for.
const MOST_SAMPLES: usize = 4;
const NEXT_CALLS: usize = 2;
const LAST_CALLS: usize = 3;
const MOST_KINDS: usize = 3;

/// A host through which the failure may have come about.
#[derive(Copy, Clone)]
pub(super) struct Suspect {
    pub host: NodeId,
    pub has_stopped: bool,
}

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Vec<Suspect> {
    if case.failure.category.is_about_progress() {
        let mut hosts = named_nodes(case.details, case.entries);
        hosts.retain(|host| case.callers.contains(host) && *host > case.subject.last_server);
        let hosts: Vec<NodeId> = case.workers().take(MOST_HOSTS).chain(hosts.into_iter().take(1)).collect();
        hosts.iter().for_each(|host| show_last_calls(case, &requests_of(case, *host), diagnosis));
        return hosts.into_iter().map(|host| Suspect { host, has_stopped: true }).collect();
    }
    let Some(promise) = case.promise() else { return Vec::new() };
    case.workers().filter_map(|worker| tell_of(case, promise, worker, diagnosis)).take(MOST_HOSTS).collect()
}

fn requests_of(case: &Case<'_>, host: NodeId) -> Vec<usize> {
    (0..case.traffic.len())
        .filter(|place| case.traffic[*place].is_request && case.traffic[*place].from == host)
        .collect()
}

fn show_last_calls(case: &Case<'_>, requests: &[usize], diagnosis: &mut Diagnosis) {
    let mut kinds = Vec::new();
    for place in requests.iter().rev().take(LAST_CALLS).filter(|place| case.traffic[**place].is_readable()) {
        let kind = case.traffic[*place].pattern();
        if !kinds.contains(&kind) {
            calls::show(case, *place, TELLING, diagnosis);
            kinds.push(kind);
        }
    }
}

fn tell_of(case: &Case<'_>, promise: &Request, worker: NodeId, diagnosis: &mut Diagnosis) -> Option<Suspect> {
    let (all, requests) = (&case.traffic, requests_of(case, worker));
    let promised = case.operation_at(case.entries[promise.root].node, promise.root)?;
    let is_alike = |other: &&TimelineSpan| {
        function(other) == function(promised)
            && completion(case.entries, other) == Completion::Ok
            && is_telling(&value_of(other, case.tape))
    };
    let writes: Vec<&TimelineSpan> = case.operations.iter().filter(is_alike).collect();
    let delivery = |write: &TimelineSpan| {
        let value = value_of(write, case.tape);
        all.iter()
            .position(|message| message.to == worker && message.at > write.begins && message.has(&value))
    };
    let later = writes.iter().filter(|write| write.begins > promised.begins).take(MOST_SAMPLES);
    let earlier = writes.iter().rev().filter(|write| write.begins <= promised.begins).take(MOST_SAMPLES);
    let sample = later.chain(earlier).find_map(|write| Some((*write, delivery(write)?)));
    let last_write = writes.last()?;
    let fetch = match sample {
        Some((_, delivered)) => all[delivered].request?,
        None => longest_wait(case, promise, &requests, last_write.begins)?,
    };
    let kind = all[fetch].pattern();
    let mut fetches = requests.iter().copied().filter(|place| all[*place].pattern() == kind);
    let last = fetches.clone().next_back()?;
    let name = case.entries.name(worker);
    if all[last].at < end_of(case, last_write) && delivery(last_write).is_none() {
        let got = sample.map(|(write, _)| {
            cited!(
                " It had got {} in the answer to such a request{}.",
                value_of(write, case.tape),
                Cited::record(all[fetch].at)
            )
        });
        calls::show(case, last, NEEDED, diagnosis);
        let since: Vec<usize> = requests.iter().copied().filter(|place| *place > last).collect();
        show_last_calls(case, &since, diagnosis);
        let next = since.first().map_or(case.end, |next| all[*next].at);
        calls::show_faults(case, all[last].at..=next, diagnosis);
        diagnosis.observe(cited!(
            "{name} sent {} at {}, and no request of that kind in the {} until the failure.{} Since then, it has sent {}.",
            calls::quoted(&all[last]),
            Cited::moment(case.entries[all[last].at].time_ns),
            case.between(all[last].at, case.end - 1),
            got.unwrap_or_default(),
            kinds(case, &since),
        ));
        return Some(Suspect { host: worker, has_stopped: true });
    }
    let (write, delivered) = sample?;
    let suspect = Suspect { host: worker, has_stopped: false };
    if delivery(promised).is_some() {
        return Some(suspect);
    }
    diagnosis.choose(end_of(case, write), TELLING);
    calls::show(case, delivered, NEEDED, diagnosis);
    let steps = requests.iter().filter(|place| **place > delivered).take(NEXT_CALLS);
    steps.for_each(|place| calls::show(case, *place, HELPFUL, diagnosis));
    let next = fetches.find(|place| all[*place].at > promise.root);
    next.into_iter().for_each(|next| calls::show(case, next, NEEDED, diagnosis));
    let (value, other) = (&promise.value, value_of(write, case.tape));
    let order = if write.begins > promised.begins && all[delivered].at < promise.root {
        format!(
            " The operation with {other} began after that with {value}, and {name} got it before {value} was acknowledged."
        )
    } else {
        String::new()
    };
    let next = next.map(|next| {
        cited!(
            " Its first such request after the acknowledgement of {value} is {}.",
            Cited::number(all[next].at)
        )
    });
    diagnosis.observe(cited!(
        "{name} got {other} in the answer to {}, but no message to it contains {value} in that form.{order}{}",
        calls::quoted(&all[fetch]),
        next.unwrap_or_default(),
    ));
    Some(suspect)
}

/// Where no value is seen to reach a worker: of the kinds of request that it has not sent after the record `until`, the one for which it
/// has waited longest. It must have gone to an address that got the value of the violation.
fn longest_wait(case: &Case<'_>, promise: &Request, requests: &[usize], until: u64) -> Option<usize> {
    let all = &case.traffic;
    let address = |place: usize| Some(&case.entries.connections.0.get(&all[place].connection?)?.address);
    let stores: Vec<&String> = (0..all.len())
        .filter(|place| all[*place].is_request && all[*place].has(&promise.value))
        .filter_map(address)
        .collect();
    let mut kinds: OrderedMap<String, (u64, usize)> = OrderedMap::new();
    for place in requests.iter().copied().filter(|place| {
        all[*place].is_readable() && address(*place).is_some_and(|address| stores.contains(&address))
    }) {
        let request = &all[place];
        let ended = case.entries.connections.0[&request.connection?].ended[CLIENT].map(|(at, _)| at);
        let answered = request.answers.first().map(|answer| all[*answer].at);
        let next = || {
            all[place + 1..].iter().find(|later| later.connection == request.connection).map(|later| later.at)
        };
        let until = answered.or_else(next).or(ended).unwrap_or(u64::MAX).min(case.end - 1);
        let (waited_ns, last) = kinds.entry(request.pattern()).or_default();
        (*waited_ns, *last) = (
            *waited_ns + case.entries[until].time_ns.saturating_sub(case.entries[request.at].time_ns),
            place,
        );
    }
    kinds.into_values().filter(|(_, last)| all[*last].at < until).max().map(|(_, last)| last)
}

/// The most frequent kinds of these requests.
fn kinds(case: &Case<'_>, requests: &[usize]) -> String {
    let mut counts: OrderedMap<String, (usize, usize)> = OrderedMap::new();
    for place in requests {
        counts.entry(case.traffic[*place].pattern()).or_insert((0, *place)).0 += 1;
    }
    let mut counts: Vec<(usize, usize)> = counts.into_values().collect();
    counts.compact_sort_by(|a, b| b.cmp(a));
    let told = |(count, place): &(usize, usize)| {
        format!("`{}` ×{count}", without_middle(&calls::without_ids(&case.traffic[*place].text), 44))
    };
    let mut parts: Vec<String> = counts.iter().take(MOST_KINDS).map(told).collect();
    let others: usize = counts.iter().skip(MOST_KINDS).map(|(count, _)| count).sum();
    parts.extend((others > 0).then(|| counted(others as u64, "other request")));
    if parts.is_empty() { "nothing".to_owned() } else { parts.join(", ") }
}
