//! Changes of a database's schema: the statement at which a fault has interrupted them, and one that was refused.

use sim_runtime::trace::{Down, NodeDown};

use super::{Case, Diagnosis, NEEDED, TELLING, calls};
use crate::records::{ConnectionEnded, Ended};
use crate::story::cited::{Cited, cited};
use crate::story::description::without_middle;
use crate::story::traffic::Message;

const CHANGES: [&str; 4] = ["alter", "create", "drop", "rename"];
/// A program that has changed the schema longer ago has finished its migration.
const RECENT_NS: u64 = 2_000_000_000;
const SHOWN_STATEMENTS: usize = 4;
const LONGEST_QUOTE: usize = 120;

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let requests = (0..case.traffic.len()).filter(|place| case.traffic[*place].is_sql_request());
    let requests = Vec::from_iter(requests);
    if !case.has_few_faults() || !requests.iter().any(|place| changes_schema(&case.traffic[*place])) {
        return;
    }
    let is_stop = |at: &u64| case.record(*at).get::<NodeDown>().is_some_and(|down| down.how != Down::Exit);
    let is_reset =
        |at: &u64| case.record(*at).get::<ConnectionEnded>().is_some_and(|it| it.how == Ended::Reset);
    // A node that goes down also causes resets.
    let mut stops = (0..case.end).filter(is_stop).chain((0..case.end).filter(is_reset));
    let interrupted = stops.find_map(|at| interruption(case, &requests, at, diagnosis));
    diagnosis.observe_all(interrupted);
    let refused = refusal(case, &requests, diagnosis);
    diagnosis.observe_all(refused);
}

fn changes_schema(request: &Message<'_>) -> bool {
    let is_change = |word: &str| CHANGES.iter().any(|change| word.eq_ignore_ascii_case(change));
    request.decoded.split(';').filter_map(|statement| statement.split_whitespace().next()).any(is_change)
}

fn quoted(message: &Message<'_>) -> Cited {
    cited!("`{}`{}", without_middle(&message.gist.quote(), LONGEST_QUOTE), Cited::record(message.at))
}

/// If the record `stop` has ended a node at either end of a migration, or the connection of its client.
fn interruption(case: &Case<'_>, requests: &[usize], stop: u64, diagnosis: &mut Diagnosis) -> Option<Cited> {
    let (all, stopped) = (&case.traffic, &case.entries[stop]);
    let earlier = || requests.iter().copied().filter(|place| all[*place].at < stop);
    let is_answered = |request: &Message<'_>| {
        request.answers.iter().any(|answer| all[*answer].arrival.is_some_and(|arrival| arrival < stop))
    };
    let reset = case.record(stop).get::<ConnectionEnded>().map(|ended| ended.connection);
    let is_struck = |request: &Message<'_>| match reset {
        Some(_) => (request.from, request.connection) == (stopped.node, reset),
        None => [request.from, request.to].contains(&stopped.node),
    };
    let change =
        earlier().map(|place| &all[place]).rfind(|request| is_struck(request) && changes_schema(request))?;
    let own = Vec::from_iter(earlier().filter(|place| all[*place].connection == change.connection));
    let (last, age_ns) = (&all[*own.last()?], stopped.time_ns - case.entries[change.at].time_ns);
    if is_answered(change) && age_ns > RECENT_NS {
        return None;
    }
    own.iter().rev().take(SHOWN_STATEMENTS).for_each(|place| calls::show(case, *place, TELLING, diagnosis));
    let mut sentence = cited!(
        "{} {}{} {} the statement {} of {}.",
        case.who(stop),
        if reset.is_some() { "lost its connection" } else { "went down" },
        Cited::record(stop),
        if is_answered(last) { "after" } else { "during" },
        quoted(last),
        case.who(last.at)
    );
    if last.at != change.at {
        sentence += cited!(" The last change of the schema before it was {}.", quoted(change));
    }
    Some(sentence)
}

/// The last change of the schema, if the database has answered it with an error that it had not given before the faults.
fn refusal(case: &Case<'_>, requests: &[usize], diagnosis: &mut Diagnosis) -> Option<Cited> {
    let all = &case.traffic;
    let place = *requests.iter().rfind(|place| changes_schema(&all[**place]))?;
    let error = all[place].answers.iter().map(|it| &all[*it]).find(|it| it.gist.has_error())?;
    let first_fault = case.faults().next().filter(|fault| *fault < error.at).unwrap_or(0);
    if all.iter().any(|earlier| earlier.at < first_fault && earlier.decoded == error.decoded) {
        return None;
    }
    calls::show(case, place, NEEDED, diagnosis);
    Some(cited!("{} answered {} with {}.", case.who(error.at), quoted(&all[place]), quoted(error)))
}
