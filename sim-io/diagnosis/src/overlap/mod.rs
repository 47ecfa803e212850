//! Two HTTP requests that have overlapped, with the statements and the changes of files that each has made.
//!
//! ```text
//!   the two requests ──► what their servers did meanwhile ──► a request for each step (`owners`) ──► rows (`conflicts`, `words`)
//! ```
//!
//! Not here: drawing the rows (`story/side_by_side.rs` in crate `sim-io`).

mod owners;
mod conflicts;
mod words;

use std::ops::Range;

use sim_io::diagnoser::{Case, Message, SideBySide};
use sim_io::parts::Overlap;
use sim_ordered::CompactSort;
use sim_runtime::NodeId;

const METHODS: [&str; 5] = ["GET /", "POST /", "PUT /", "PATCH /", "DELETE /"];
/// A client that fails because of two requests does so within its next few.
const LAST_REQUESTS: usize = 6;

/// One of the two requests, at the server that has worked on it.
struct Served<'a> {
    request: &'a Message<'a>,
    answer: Option<&'a Message<'a>>,
    node: NodeId,
    /// The records from its arrival to its answer.
    during: Range<u64>,
}

/// Something that a server did while it had the requests.
struct Step<'a> {
    at: u64,
    node: NodeId,
    thread: Option<u32>,
    /// Its request to another node. `None` for a change of a file.
    call: Option<&'a Message<'a>>,
}

pub(crate) fn find_overlap(case: &Case<'_>) -> Option<SideBySide> {
    let is_named = case.details.has::<Overlap>();
    let pair = named_pair(case).or_else(|| last_pair(case))?;
    let mut pair = behind_proxies(case, pair);
    pair.compact_sort_by_key(|served| served.during.start);

    let steps = steps_during(case, &pair);
    let (owners, method) = match owners::by_threads(case, &pair, &steps) {
        Some(owners) => (owners, "Each step was made by the thread that has answered its request."),
        None => (
            owners::by_timing(case, &pair, &steps),
            "Steps are assigned by their transactions and times, so one may stand in the wrong column.",
        ),
    };
    let have_both_steps = (0..2).all(|side| owners.contains(&Some(side)));
    if !is_named && !have_both_steps {
        return None;
    }

    let owned = steps.iter().zip(owners).filter_map(|(step, owner)| Some((step, owner?)));
    let which = if is_named { "The two requests" } else { "The last two requests that have overlapped" };
    let (rows, legend) = words::rows(case, &pair, owned);
    Some(SideBySide {
        heading: format!(
            "{which}, from their arrival at {}. {method}{legend}",
            case.time_and_number(pair[0].during.start)
        ),
        rows,
        is_whole_story: is_named,
    })
}

fn is_http(message: &Message<'_>) -> bool {
    message.is_request && METHODS.iter().any(|method| message.bytes.starts_with(method.as_bytes()))
}

fn first_line<'a>(message: &Message<'a>) -> &'a [u8] {
    message.bytes.split(|byte| *byte == b'\r').next().unwrap_or_default()
}

fn served<'a>(case: &'a Case<'_>, request: &'a Message<'a>) -> Option<Served<'a>> {
    let answer = request.answers.first().map(|place| &case.traffic[*place]);
    let during = request.arrival?..answer.map_or(case.end, |answer| answer.at);

    // A server can answer before the body has arrived, and has then done no work for it.
    (!during.is_empty()).then_some(Served { request, answer, node: request.to, during })
}

fn of_clients<'a>(case: &'a Case<'_>) -> impl DoubleEndedIterator<Item = &'a Message<'a>> {
    case.traffic.iter().filter(|message| message.from > case.last_server() && is_http(message))
}

fn named_pair<'a>(case: &'a Case<'_>) -> Option<[Served<'a>; 2]> {
    let from_ns = case.details.part::<Overlap>()?.from_ns;
    let mut later = of_clients(case).filter(|request| case.entries[request.at].time_ns >= from_ns);

    Some([served(case, later.next()?)?, served(case, later.next()?)?])
}

/// For a user's own client that fails without any fault.
fn last_pair<'a>(case: &'a Case<'_>) -> Option<[Served<'a>; 2]> {
    let has_client_failed = case.details.node.is_none_or(|node| node > case.last_server());
    if !has_client_failed || !case.has_processes() || !case.has_no_faults() {
        return None;
    }

    let last = Vec::from_iter(of_clients(case).rev().take(LAST_REQUESTS));
    last.windows(2).find_map(|both| {
        let one = served(case, both[0])?;
        let other = served(case, both[1])?;

        let overlaps = one.during.start < other.during.end && other.during.start < one.during.end;
        let has_write = both.iter().any(|request| !request.bytes.starts_with(b"GET"));
        (overlaps && has_write).then_some([one, other])
    })
}

/// Follows each request as long as its server passes it on to another.
fn behind_proxies<'a>(case: &'a Case<'_>, pair: [Served<'a>; 2]) -> [Served<'a>; 2] {
    let target = |message: &Message<'a>| first_line(message).rsplitn(2, |byte| *byte == b' ').last();
    let mut taken = Vec::new();

    pair.map(|mut current| {
        loop {
            let is_copy = |later: &&Message<'a>| {
                let is_of_server = later.from == current.node && current.during.contains(&later.at);
                is_of_server && target(later) == target(current.request) && !taken.contains(&later.at)
            };
            let Some(next) = case.traffic.iter().find(is_copy).and_then(|copy| served(case, copy)) else {
                return current;
            };
            taken.push(next.request.at);
            current = next;
        }
    })
}

fn steps_during<'a>(case: &'a Case<'_>, pair: &[Served<'a>; 2]) -> Vec<Step<'a>> {
    let during = pair[0].during.start..pair[0].during.end.max(pair[1].during.end);
    let step = |at: u64, call| Step {
        at,
        node: case.entries[at].node,
        thread: case.tape.contents.disks.thread(at),
        call,
    };

    let calls = case.traffic.iter().filter(|message| message.is_request && during.contains(&message.at));
    let changes = case.file_changes().range(during.clone());
    let changes = changes.filter(|(_, change)| !change.path.ends_with(".log"));

    let mut steps = Vec::from_iter(calls.map(|call| step(call.at, Some(call))));
    steps.extend(changes.map(|(at, _)| step(*at, None)));
    steps.retain(|step| pair.iter().any(|served| served.node == step.node));
    steps.compact_sort_by_key(|step| step.at);
    steps
}
