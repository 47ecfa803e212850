//! Changes of a database's schema: the statement at which a fault has interrupted them, and one that was refused.

use sim_runtime::trace::{Down, NodeDown};

use super::{Case, Diagnosis, NEEDED, TELLING, calls};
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
    let interrupted =
        (0..case.end).filter(is_stop).find_map(|at| interruption(case, &requests, at, diagnosis));
    diagnosis.observations.extend(interrupted);
    let refused = refusal(case, &requests, diagnosis);
    diagnosis.observations.extend(refused);
}

fn changes_schema(request: &Message<'_>) -> bool {
    let is_change = |word: &str| CHANGES.iter().any(|change| word.eq_ignore_ascii_case(change));
    request.decoded.split(';').filter_map(|statement| statement.split_whitespace().next()).any(is_change)
}

fn quoted(message: &Message<'_>) -> String {
    format!("`{}` (#{})", without_middle(message.text.trim_end_matches("; ready"), LONGEST_QUOTE), message.at)
}

/// If the node of the record `stop` was at either end of a migration.
fn interruption(case: &Case<'_>, requests: &[usize], stop: u64, diagnosis: &mut Diagnosis) -> Option<String> {
    let (all, stopped) = (&case.traffic, &case.entries[stop]);
    let earlier = || requests.iter().copied().filter(|place| all[*place].at < stop);
    let is_answered = |request: &Message<'_>| {
        request.answers.iter().any(|answer| all[*answer].arrival.is_some_and(|arrival| arrival < stop))
    };
    let change = earlier()
        .map(|place| &all[place])
        .rfind(|request| [request.from, request.to].contains(&stopped.node) && changes_schema(request))?;
    let own = Vec::from_iter(earlier().filter(|place| all[*place].connection == change.connection));
    let (last, age_ns) = (&all[*own.last()?], stopped.time_ns - case.entries[change.at].time_ns);
    if is_answered(change) && age_ns > RECENT_NS {
        return None;
    }
    own.iter().rev().take(SHOWN_STATEMENTS).for_each(|place| calls::show(case, *place, TELLING, diagnosis));
    let mut sentence = format!(
        "{} went down (#{stop}) {} the statement {} of {}.",
        case.who(stop),
        if is_answered(last) { "after" } else { "during" },
        quoted(last),
        case.who(last.at),
    );
    if last.at != change.at {
        sentence += &format!(" The last change of the schema before it was {}.", quoted(change));
    }
    Some(sentence)
}

/// The last change of the schema, if the database has answered it with an error.
fn refusal(case: &Case<'_>, requests: &[usize], diagnosis: &mut Diagnosis) -> Option<String> {
    let all = &case.traffic;
    let place = *requests.iter().rfind(|place| changes_schema(&all[**place]))?;
    let error = all[place].answers.iter().map(|it| &all[*it]).find(|it| it.decoded.contains("ERROR "))?;
    calls::show(case, place, NEEDED, diagnosis);
    Some(format!("{} answered {} with {}.", case.who(error.at), quoted(&all[place]), quoted(error)))
}
