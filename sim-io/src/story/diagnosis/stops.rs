//! Nodes that were stopped: their restarts, and what each had done last.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::trace::{Down, NodeDown, NodePaused, NodeUp};
use sim_runtime::words::counted;

use super::{Case, Diagnosis, HELPFUL, NEEDED, TELLING};
use crate::story::cited::{Cited, cited};
use crate::story::devices::millis;
use crate::story::entries::Passage;
use crate::story::files::ChangeKind;
use crate::story::labels::Label;

/// The event of `sim-process` for a request to shut down.
const SIGTERM: &str = "receives SIGTERM";
const MOST_TOLD: usize = 2;
/// A change of a file is part of what a node was doing when it was killed if it is at most this old.
const RECENT_NS: u64 = 100_000_000;

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    if diagnosis.is_opaque || diagnosis.follows_calls {
        let is_exit =
            |at: &u64| case.record(*at).get::<NodeDown>().is_some_and(|down| down.how == Down::Exit);
        diagnosis.hidden.extend(
            (0..case.end).filter(|at| case.entries[*at].node > case.subject.last_server && is_exit(at)),
        );
        still_down(case, diagnosis);
    }
    if !case.has_few_faults() {
        return;
    }
    let mut kills = Vec::new();
    for at in 0..case.end {
        let record = case.record(at);
        let how = record.get::<NodeDown>().map(|down| down.how);
        let is_restart = record.get::<NodeUp>().is_some() && record.incarnation > 1;
        // A server that exits at each start is told by its first restarts.
        if is_restart && u64::from(record.incarnation) <= case.faults().count() as u64 + 2 {
            diagnosis.choose(at, NEEDED);
        }
        if record.get::<NodePaused>().is_some() {
            diagnosis.choose(at, NEEDED);
        }
        kills.extend((how == Some(Down::Kill)).then_some(at));
    }
    let mut observations = Vec::new();
    for event in case.events().filter(|event| event.name == SIGTERM) {
        diagnosis.choose(event.record, NEEDED);
        observations.extend(still_running(case, event.record));
    }
    observations.extend(only_in_memory(case));
    let mut last_steps: Vec<(bool, Cited)> =
        kills.iter().rev().filter_map(|kill| last_steps(case, *kill, diagnosis)).collect();
    last_steps.compact_sort_by_key(|(leaves_empty_file, _)| !leaves_empty_file);
    observations.extend(last_steps.into_iter().map(|(_, sentence)| sentence));
    diagnosis.observe_all(observations.into_iter().take(MOST_TOLD));
}

/// Servers that have gone down since the first fault, and are not up again at the failure.
fn still_down(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let mut down = OrderedMap::new();
    for at in case.faults().next().unwrap_or(case.end)..case.end {
        let record = case.record(at);
        if record.get::<NodeUp>().is_some() {
            down.remove(&record.node);
        } else if let Some(NodeDown { how, .. }) =
            record.get().filter(|_| record.node <= case.subject.last_server)
        {
            down.insert(record.node, (at, how));
        }
    }
    // A server that exits ends the run at once, if that is the failure.
    let earlier = down.into_values().filter(|(at, _)| case.entries[*at].time_ns < case.failure.time_ns);
    for (at, how) in earlier.take(MOST_TOLD) {
        diagnosis.choose(at, NEEDED);
        let verb = if how == Down::Exit { "ended" } else { "went down" };
        diagnosis.observe(cited!(
            "{} {verb} at {}, and had not been started again at the failure.",
            case.who(at),
            case.when(at)
        ));
    }
}

/// A node that has not exited after SIGTERM when the failure comes.
fn still_running(case: &Case<'_>, signal: u64) -> Option<Cited> {
    let node = case.entries[signal].node;
    let is_concerned = case.failure.category.is_about_progress()
        || case.proof.roots.iter().any(|root| case.entries[*root].node == node);
    if !is_concerned || case.next_stop(signal).is_some() {
        return None;
    }
    let is_before_end = |at: u64| at < case.end;
    let open = case.entries.connections.0.values().filter(|connection| {
        let Some(side) = connection.nodes.iter().position(|known| *known == node) else { return false };
        let ended = connection.ended[side].map(|(at, _)| at);
        connection.opened[side].is_some_and(is_before_end)
            && !ended.into_iter().chain(connection.closed[side]).any(is_before_end)
    });
    Some(cited!(
        "{} received SIGTERM at {}, and was still running {} later, with {}.",
        case.who(signal),
        case.when(signal),
        millis(case.failure.time_ns.saturating_sub(case.entries[signal].time_ns)),
        counted(open.count() as u64, "open connection")
    ))
}

/// A request of the violation that its server acknowledged, and wrote nothing for until it was stopped.
fn only_in_memory(case: &Case<'_>) -> Option<Cited> {
    let last = case.proof.roots.iter().copied().max().filter(|_| case.is_violation())?;
    case.requests.iter().find_map(|request| {
        let answer = request.acknowledgement().filter(|answer| answer.asked.is_some())?;
        let stop = case.next_stop(answer.sent).filter(|stop| request.root != last || *stop > last)?;
        let mut changes = case.entries.files.changes.range(request.during.start..stop);
        changes.all(|(at, _)| case.entries[*at].node != answer.server).then(|| {
            cited!(
                "{} answered {} of {}, and went down {} later{}. It wrote to no file between the request and then.",
                case.who(stop),
                case.quoted(request.root),
                case.who(request.root),
                case.between(answer.sent, stop),
                Cited::record(stop),
            )
        })
    })
}

/// The last change of a file before a kill, and the last message to a client. Also says whether the change left an empty file.
fn last_steps(case: &Case<'_>, kill: u64, diagnosis: &mut Diagnosis) -> Option<(bool, Cited)> {
    let killed = &case.entries[kill];
    let of_life = |at: &u64| {
        (case.entries[*at].node, case.entries[*at].incarnation) == (killed.node, killed.incarnation)
    };
    let change = case.entries.files.changes.range(..kill).rfind(|(at, _)| of_life(at));
    if let Some((at, change)) = change
        && matches!(change.kind, ChangeKind::Create | ChangeKind::Resize { len: 0 })
        && !case.tape.contents.disks.names.get(at).is_some_and(|name| name.is_folder)
        && killed.time_ns - case.entries[*at].time_ns <= RECENT_NS
    {
        diagnosis.choose(*at, TELLING);
        let (who, when, noun) = (case.who(kill), case.between(*at, kill), change.noun());
        return Some((
            true,
            cited!(
                "{who} was killed{} {when} after the {noun}{}, before it wrote to the file. The file is left empty.",
                Cited::record(kill),
                Cited::record(*at)
            ),
        ));
    }
    let is_recent = |at: &u64| killed.time_ns - case.entries[*at].time_ns <= RECENT_NS;
    let is_to_client = |at: &u64| matches!(case.entries[*at].passage, Passage::Sent { to, .. } if to > case.subject.last_server);
    let is_answer =
        |at: &u64| of_life(at) && is_to_client(at) && case.entries[*at].description.is(Label::Message);
    let mut steps = Vec::new();
    if let Some((at, change)) = change.filter(|(at, _)| is_recent(at)) {
        diagnosis.choose(*at, HELPFUL);
        steps.push(cited!("{} after the {}{}", case.between(*at, kill), change.noun(), Cited::record(*at)));
    }
    if let Some(answer) = (0..kill).rev().take_while(is_recent).find(is_answer) {
        steps.push(cited!("{} after {}", case.between(answer, kill), answered(case, answer)));
    }
    (!steps.is_empty()).then(|| {
        (
            false,
            cited!("{} was killed{} {}.", case.who(kill), Cited::record(kill), Cited::join(steps, ", and ")),
        )
    })
}

/// A message to a client, by the operation that it completed if there is one.
fn answered(case: &Case<'_>, answer: u64) -> Cited {
    let completes = |arrival: &u64| {
        let client = case.entries[*arrival].node;
        let own = (arrival + 1..case.end).filter(|at| case.entries[*at].node == client);
        let mut until_next_message = own.take_while(|at| case.entries[*at].passage == Passage::None);
        until_next_message.find(|at| case.entries[*at].description.is(Label::Operation))
    };
    let end = match &case.entries[answer].passage {
        Passage::Sent { arrivals, .. } => arrivals.first().and_then(completes),
        _ => None,
    };
    end.map_or_else(
        || cited!("it sent {} to a client", case.quoted(answer)),
        |end| cited!("it answered {}", case.quoted(end)),
    )
}
