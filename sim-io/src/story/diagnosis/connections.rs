//! Connections that did not end as usual: closed with a request on its way, reset, never opened, or half-open.

use std::ops::Range;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::trace::NodeUp;
use sim_runtime::verdict::Category;

use super::{Case, Diagnosis, HELPFUL, TELLING};
use crate::records::Ended;
use crate::story::cited::{Cited, cited};
use crate::story::connections::{CLIENT, Connection, SERVER};
use crate::story::entries::Passage;
use crate::story::labels::Label;

/// So many broken connections are shown for each event of the violation.
const MOST_BROKEN: usize = 2;
const MOST_TOLD: usize = 2;
/// A connection whose other end is gone for less than this may yet be reset.
const HALF_OPEN_NS: u64 = 1_000_000_000;
const MANY_ATTEMPTS: usize = 3;

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let all = || case.entries.connections.0.values().take_while(|connection| connection.started < case.end);
    let mut observations = Vec::new();
    // An operation that succeeded has got over its broken connections.
    let requests = case.requests.iter().filter(|request| !(case.is_opaque() && request.is_success));
    let periods = requests.map(|request| (case.entries[request.root].node, request.during.clone()));
    for (node, during) in periods.chain(before_crash(case)) {
        let is_recent = |at: &u64| during.contains(at);
        let broken = all().filter(|connection| connection.nodes.contains(&node));
        let broken: Vec<_> = broken
            .map(|connection| (connection, breaks(connection)))
            .filter(|(_, breaks)| breaks.iter().any(is_recent))
            .collect();
        for (connection, breaks) in broken.into_iter().rev().take(MOST_BROKEN) {
            breaks.into_iter().filter(|at| *at < case.end).for_each(|at| diagnosis.choose(at, HELPFUL));
            observations.extend(closed_early(case, connection, diagnosis));
        }
    }
    if case.failure.category.is_about_progress() {
        // Clients first: they are the ones that do not finish.
        let mut half_open: Vec<_> =
            all().flat_map(|connection| [CLIENT, SERVER].map(|side| (side, connection))).collect();
        half_open.compact_sort_by_key(|(side, connection)| {
            (connection.nodes[*side] <= case.subject.last_server, *side)
        });
        observations.extend(
            half_open.into_iter().find_map(|(side, connection)| left_open(case, connection, side, diagnosis)),
        );
        observations.extend(never_opened(case, diagnosis));
    }
    let mut known = OrderedSet::new();
    observations.retain(|observation| known.insert(observation.full.clone()));
    diagnosis.observe_all(observations.into_iter().take(MOST_TOLD));
}

/// The node that has crashed, and the records since its last event or operation.
fn before_crash(case: &Case<'_>) -> Option<(NodeId, Range<u64>)> {
    let last_root = case.proof.roots.last().map(|root| case.entries[*root].node);
    let node = case.details.node.or(last_root)?;
    let is_progress = |at: &u64| {
        let entry = &case.entries[*at];
        entry.node == node
            && (matches!(entry.description.known_label(), Some(Label::Event | Label::Operation))
                || case.record(*at).get::<NodeUp>().is_some())
    };
    (case.failure.category == Category::Crash)
        .then(|| (node, (0..case.end).rfind(is_progress).unwrap_or(0)..case.end))
}

/// The last request of a connection, if the server closed it without an answer, with the record of that.
fn unanswered(connection: &Connection) -> Option<(u64, u64)> {
    let (request, closed) = (*connection.sent[CLIENT].last()?, connection.closed[SERVER]?);
    let is_answered = connection.sent[SERVER].last().is_some_and(|answer| *answer > request);
    let has_given_up = connection.closed[CLIENT].is_some_and(|client| client < closed.max(request));
    (!is_answered && !has_given_up).then_some((request, closed))
}

/// The records that show an unusual end.
fn breaks(connection: &Connection) -> Vec<u64> {
    let ends = connection.ended.iter().flatten().filter(|(_, how)| *how != Ended::Closed);
    ends.map(|(at, _)| *at).chain(unanswered(connection).map(|(_, closed)| closed)).collect()
}

fn closed_early(case: &Case<'_>, connection: &Connection, diagnosis: &mut Diagnosis) -> Option<Cited> {
    let (request, closed) =
        unanswered(connection).filter(|(request, closed)| request.max(closed) < &case.end)?;
    let (server, client) = (case.who(closed), case.who(request));
    // The kernel closes the connections of a process that is killed, which its own entries tell.
    let opened = connection.opened[SERVER]?;
    if case.next_stop(opened).is_some_and(|stop| case.entries[stop].time_ns <= case.entries[closed].time_ns) {
        return None;
    }
    diagnosis.choose(request, TELLING);
    diagnosis.choose(closed, TELLING);
    let has_arrived = match &case.entries[request].passage {
        Passage::Sent { arrivals, .. } => arrivals.iter().any(|arrival| *arrival < closed),
        _ => false,
    };
    let quoted = case.quoted(request);
    if has_arrived {
        return Some(cited!(
            "{server} closed the connection from {client} at {} without an answer to {}.",
            case.when(closed),
            quoted
        ));
    }
    let used = connection
        .sent
        .iter()
        .flatten()
        .copied()
        .filter(|at| *at < request.min(closed))
        .max()
        .unwrap_or(opened);
    Some(cited!(
        "{server} closed the connection from {client} at {}, after {} without traffic. {client} used it again: {} was never read.",
        case.when(closed),
        case.between(used, closed),
        quoted
    ))
}

/// A connection that `side` still holds, although the other side's end is gone.
fn left_open(
    case: &Case<'_>,
    connection: &Connection,
    side: usize,
    diagnosis: &mut Diagnosis,
) -> Option<Cited> {
    let (gone, how) =
        connection.ended[1 - side].filter(|(at, how)| *at < case.end && *how != Ended::Closed)?;
    let opened = connection.opened[side]?;
    let has_ended = connection.ended[side]
        .map(|(at, _)| at)
        .into_iter()
        .chain(connection.closed[side])
        .any(|at| at < case.end);
    let is_old = case.failure.time_ns.saturating_sub(case.entries[gone].time_ns) >= HALF_OPEN_NS;
    // A side that has seen the end of the stream knows enough.
    if has_ended
        || !(is_old || how == Ended::PowerLost)
        || connection.closed[1 - side].is_some()
        || case.next_stop(opened).is_some()
    {
        return None;
    }
    diagnosis.choose(gone, TELLING);
    let (holder, peer) = (case.who(opened), case.who(gone));
    let which = if side == CLIENT { format!("to {}", connection.address) } else { format!("from {peer}") };
    let how = if how == Ended::PowerLost { "lost its end in a power loss" } else { "gave up its end" };
    let since = match connection.sent[side].last().is_some_and(|sent| *sent > gone) {
        true => "No reset has reached it",
        false => "It has sent nothing since, so it gets no reset",
    };
    Some(cited!(
        "The connection of {holder} {which} is half-open: {peer} {how} at {}, and {holder} was not told. {since}.",
        case.when(gone)
    ))
}

/// The address that a node has tried most often since it last reached it.
fn never_opened(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Option<Cited> {
    let mut attempts: OrderedMap<_, Vec<&Connection>> = OrderedMap::new();
    for connection in case.entries.connections.0.values().filter(|connection| connection.started < case.end) {
        let failed = attempts.entry((connection.nodes[CLIENT], &connection.address)).or_default();
        if connection.opened[CLIENT].is_some() { failed.clear() } else { failed.push(connection) }
    }
    let is_client = |failed: &[&Connection]| failed[0].nodes[CLIENT] > case.subject.last_server;
    let many = attempts.into_values().filter(|failed| failed.len() >= MANY_ATTEMPTS);
    let failed = many.max_by_key(|failed| (is_client(failed), failed.len()))?;
    let first = failed[0];
    diagnosis.choose(first.started, HELPFUL);
    let refused = failed
        .iter()
        .filter(|connection| connection.ended[CLIENT].is_some_and(|(_, how)| how == Ended::Refused))
        .count();
    let moved = failed.last()?.former_address.map_or_else(String::new, |address| {
        format!(" It still asks for {address}, but the server got a new address when it was restarted.")
    });
    Some(cited!(
        "{} has not reached {} since {}: of {} attempts to connect, {refused} were refused and {} got no answer.{moved}",
        case.who(first.started),
        first.address.to_string(),
        case.when(first.started),
        failed.len().to_string(),
        (failed.len() - refused).to_string()
    ))
}
