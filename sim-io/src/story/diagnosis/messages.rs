//! The messages that decided a violation, in any protocol.
//!
//! ```text
//!   a record of the violation ◄── the message that its node was handling ◄── the one that its sender was handling
//!   an answer to a client ◄── every copy of its request, and the replies that were lost
//! ```

use sim_runtime::NodeId;
use sim_runtime::verdict::Findings;
use sim_runtime::words::counted;
use sim_world::records::DatagramDelivered;

use super::{Case, Diagnosis, HELPFUL, NEEDED, TELLING};
use crate::story::cited::cited;
use crate::story::entries::Passage;
use crate::story::labels::Label;

/// The weights of a message, of the one before it, and so on. Two are a request with its reply.
const CHAIN: [u32; 3] = [NEEDED, NEEDED, HELPFUL];
/// Of the events between a message and its reply, and of the arrivals of one request.
const MOST_SHOWN: usize = 4;
const MOST_REQUESTS: usize = 2;

pub(super) fn tell(case: &Case<'_>, found: &Findings, diagnosis: &mut Diagnosis) {
    if !case.is_violation() || diagnosis.follows_calls || diagnosis.is_opaque && case.has_processes() {
        return;
    }
    let of_premises =
        crate::story::broken_rules(found).flat_map(|(premise, _)| found.premise_records(premise));
    let mut requests = 0;
    for &root in case.proof.roots.iter().chain(of_premises).filter(|root| **root < case.end) {
        diagnosis.choose(root, NEEDED);
        if case.entries[root].node <= case.subject.last_server {
            follow(case, root, &CHAIN, diagnosis);
        } else if requests < MOST_REQUESTS {
            requests += usize::from(tell_copies(case, root, diagnosis).is_some());
        }
    }
}

fn follow(case: &Case<'_>, at: u64, chain: &[u32], diagnosis: &mut Diagnosis) -> Option<()> {
    let ((steps, rest), (arrival, read)) = (chain.split_first()?, handled(case, at)?);
    diagnosis.choose(arrival, *steps);
    let events = events_of(case, case.entries[at].node, read..at);
    events.take(MOST_SHOWN).for_each(|event| diagnosis.choose(event, TELLING.max(*steps)));
    let Passage::Received { sent, .. } = case.entries[arrival].passage else { return None };
    follow(case, sent?, rest, diagnosis)
}

fn events_of(case: &Case<'_>, node: NodeId, records: impl Iterator<Item = u64>) -> impl Iterator<Item = u64> {
    records.filter(move |at| case.entries[*at].node == node && case.entries[*at].description.is(Label::Event))
}

/// The arrival of the message that the node of a record was handling, and the record at which it read that message.
fn handled(case: &Case<'_>, at: u64) -> Option<(u64, u64)> {
    let entry = &case.entries[at];
    let is_own = |other: &u64| {
        (case.entries[*other].node, case.entries[*other].incarnation) == (entry.node, entry.incarnation)
    };
    let sender = |arrival: u64| match case.entries[arrival].passage {
        Passage::Received { from, .. } => Some(from),
        _ => None,
    };
    let reads =
        || case.tape.contents.reads.iter().rev().filter(|read| read.node == entry.node && read.record <= at);
    let (arrival, read, is_busy) = match reads().find(|read| read.id.is_some()) {
        Some(read) => {
            let is_it =
                |other: &u64| case.record(*other).get::<DatagramDelivered>().map(|it| it.id) == read.id;
            let is_busy = reads().next() == Some(read) || read.time_ns == entry.time_ns;
            ((0..read.record).filter(is_own).rfind(is_it)?, read.record, is_busy)
        }
        // Of streams, only the arrival is known.
        None => {
            let arrival = (0..at).filter(is_own).rfind(|other| sender(*other).is_some())?;
            (arrival, arrival, case.entries[arrival].time_ns == entry.time_ns)
        }
    };
    let is_reply = matches!(entry.passage, Passage::Sent { to, .. } if sender(arrival) == Some(to));
    (is_busy || is_reply).then_some((arrival, read))
}

/// Tells of a client's last request before `root`, if it arrived more than once.
fn tell_copies(case: &Case<'_>, root: u64, diagnosis: &mut Diagnosis) -> Option<()> {
    let (entries, client) = (case.entries, case.entries[root].node);
    let sendings = (0..root).rev().filter_map(|at| match &entries[at].passage {
        Passage::Sent { arrivals, .. } if entries[at].node == client => Some((at, arrivals)),
        _ => None,
    });
    let (last, _) = sendings.clone().next()?;
    let copies: Vec<_> = sendings
        .take_while(|(at, _)| entries[*at].description.text == entries[last].description.text)
        .collect();
    let arrivals: Vec<u64> =
        copies.iter().rev().flat_map(|(_, all)| all.iter().copied()).filter(|at| *at < case.end).collect();
    let (&(first, _), &[earliest, .., latest]) = (copies.last()?, &arrivals[..]) else { return None };
    // Those at which a server did something matter more than those that it refused.
    let effect = |arrival: &u64| {
        let event = events_of(case, entries[*arrival].node, *arrival..case.end).take(MOST_SHOWN * MOST_SHOWN);
        event
            .into_iter()
            .find(|event| handled(case, *event).is_some_and(|(it, _)| it == *arrival))
            .map(|event| [*arrival, event])
    };
    let effects = arrivals.iter().filter_map(effect).take(MOST_SHOWN).flatten();
    let is_lost = |at: &u64| matches!(&entries[*at].passage, Passage::Sent { to, arrivals, .. } if *to == client && arrivals.is_empty());
    let lost = (first..root).find(is_lost);
    effects.chain([earliest, latest]).chain(lost).for_each(|at| diagnosis.choose(at, NEEDED));
    let lost =
        lost.map(|reply| cited!(" The reply {} did not arrive.", case.quoted(reply))).unwrap_or_default();
    let (sent, arrived) = (counted(copies.len() as u64, "time"), arrivals.len());
    diagnosis.observe(cited!(
        "{} sent {} {sent}, and it arrived {arrived} times.{}",
        case.who(root),
        case.quoted(first),
        lost
    ));
    Some(())
}
