//! Connections that carry something from one operation into a later one: an open transaction, or a request without its answer.

use sim_ordered::OrderedMap;

use super::operations::{calls_of, end_of};
use super::{Case, Diagnosis, NEEDED, TELLING, calls};
use crate::story::cited::{Cited, cited};
use crate::story::gist::Transaction;
use crate::story::operations::{Completion, completion};
use crate::story::spans::TimelineSpan;

const MOST_CALLS: usize = 10;

/// Returns whether there is such a connection.
pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) -> bool {
    let observation = open_transaction(case, diagnosis).or_else(|| abandoned_request(case, diagnosis));
    let is_found = observation.is_some();
    diagnosis.observe_all(observation);
    is_found
}

fn operation_of<'a>(case: &'a Case<'_>, place: usize) -> Option<&'a TimelineSpan> {
    case.operation_at(case.traffic[place].from, case.traffic[place].at)
}

/// Shows the end of an operation, and returns it in quotes.
fn cite(case: &Case<'_>, operation: &TimelineSpan, diagnosis: &mut Diagnosis) -> Cited {
    let at = operation.ends.filter(|end| *end < case.end).unwrap_or(operation.begins);
    diagnosis.choose(at, NEEDED);
    case.quoted(at)
}

/// The requests of one transaction.
struct Requests {
    places: Vec<usize>,
    /// The first that belongs to another operation than the first of all.
    foreign: Option<usize>,
}

fn open_transaction(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Option<Cited> {
    let (mut open, mut ended) = (OrderedMap::<Option<u64>, Requests>::new(), Vec::new());
    for (place, message) in case.traffic.iter().enumerate() {
        match (message.transaction, message.request) {
            (Some(Transaction::Idle), _) => ended.extend(open.remove(&message.connection)),
            (Some(_), Some(request)) => {
                open.entry(message.connection)
                    .or_insert_with(|| Requests { places: vec![request], foreign: None });
            }
            _ => {
                if let Some(requests) = open.get_mut(&message.connection).filter(|_| message.is_request) {
                    let [first, this] = [requests.places[0], place].map(|place| operation_of(case, place));
                    requests.foreign = requests
                        .foreign
                        .or((first.is_some() && this.is_some() && first != this).then_some(place));
                    requests.places.push(place);
                }
            }
        }
    }
    // Of several, the one with the most statements, since an empty transaction does no harm.
    let shared = ended
        .into_iter()
        .chain(open.into_values())
        .filter_map(|requests| Some((requests.foreign?, requests.places)));
    let (foreign, places) = shared.max_by_key(|(foreign, places)| {
        (places.iter().filter(|place| *place < foreign).count().min(2), *foreign)
    })?;
    calls::show_some(case, &places, MOST_CALLS, NEEDED, diagnosis);
    let (first, later) = (&case.traffic[places[0]], &case.traffic[foreign]);
    let earlier = operation_of(case, places[0])?;
    calls::show_faults(case, earlier.begins..=end_of(case, earlier), diagnosis);
    Some(cited!(
        "{} left a transaction open on c{}: it began with {} in the operation {}, and was still open when the later operation {} sent {} on the same connection.",
        case.who(first.at),
        first.connection?.to_string(),
        calls::quoted(first),
        cite(case, earlier, diagnosis),
        cite(case, operation_of(case, foreign)?, diagnosis),
        calls::quoted(later)
    ))
}

/// An operation of the violation whose connection still owed an answer to an earlier one.
fn abandoned_request(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Option<Cited> {
    let all = &case.traffic;
    let (before, place, earlier, later) = case.root_operations().find_map(|later| {
        calls_of(case, later).into_iter().filter(|place| !all[*place].answers.is_empty()).find_map(|place| {
            let before = all[..place]
                .iter()
                .rposition(|other| other.is_request && other.connection == all[place].connection)?;
            let earlier = operation_of(case, before)
                .filter(|earlier| *earlier != later && completion(case.entries, earlier) != Completion::Ok)?;
            let is_in_time =
                |answer: &usize| all[*answer].arrival.is_some_and(|arrival| arrival < end_of(case, earlier));
            (!all[before].answers.iter().any(is_in_time)).then_some((before, place, earlier, later))
        })
    })?;
    calls::show_some(case, &[before, place], MOST_CALLS, TELLING, diagnosis);
    Some(cited!(
        "The operation {} ended before {} had an answer. {} used the same connection, c{}, for {} of the later operation {}.",
        cite(case, earlier, diagnosis),
        calls::quoted(&all[before]),
        case.who(later.begins),
        all[place].connection?.to_string(),
        calls::quoted(&all[place]),
        cite(case, later, diagnosis)
    ))
}
