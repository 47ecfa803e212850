//! Decides which of two requests has made each step of their server. An owner is 0 or 1, or `None` for other work.

use sim_io::diagnoser::{Case, Message, Transaction};
use sim_ordered::OrderedMap;

use super::{Served, Step};

/// A server works on two messages that arrive within this time in their order. After a longer time, it is done with the earlier one.
const QUEUED_NS: u64 = 100_000;

/// The owners in a server that gives each request a thread. `None` if the steps do not fit that.
pub(super) fn by_threads(
    case: &Case<'_>,
    pair: &[Served<'_>; 2],
    steps: &[Step<'_>],
) -> Option<Vec<Option<usize>>> {
    let thread_of =
        |served: &Served<'_>| Some((served.node, case.tape.contents.disks.thread(served.answer?.at)?));
    let threads = [thread_of(&pair[0])?, thread_of(&pair[1])?];
    if threads[0] == threads[1] {
        return None;
    }

    let mut owners = Vec::new();
    let mut transactions = Transactions::default();
    for step in steps {
        let owner =
            threads.iter().position(|(node, thread)| step.node == *node && step.thread == Some(*thread));

        let is_in_time = owner.is_none_or(|side| pair[side].during.contains(&step.at));
        let is_in_own_transaction = transactions.owner_of(step).is_none_or(|other| other == owner);
        if !is_in_time || !is_in_own_transaction {
            return None;
        }
        transactions.note(case, step, owner);
        owners.push(owner);
    }
    (owners.contains(&Some(0)) && owners.contains(&Some(1))).then_some(owners)
}

/// The owners in any server. A request makes one call at a time, soon after its last answer, and keeps its transaction.
pub(super) fn by_timing(case: &Case<'_>, pair: &[Served<'_>; 2], steps: &[Step<'_>]) -> Vec<Option<usize>> {
    let mut ready_from = [pair[0].during.start, pair[1].during.start];
    let mut last_threads = [None; 2];
    let mut transactions = Transactions::default();

    let mut owners = Vec::new();
    for step in steps {
        let is_ready = |side: usize| {
            step.node == pair[side].node && (ready_from[side]..pair[side].during.end).contains(&step.at)
        };
        let of_ready = match [is_ready(0), is_ready(1)] {
            [true, true] if last_threads[0] != last_threads[1] && last_threads.contains(&step.thread) => {
                last_threads.iter().position(|thread| *thread == step.thread)
            }
            [true, true] => Some(next_in_turn(ready_from.map(|at| case.entries[at].time_ns))),
            ready => ready.iter().position(|is_ready| *is_ready),
        };
        let owner = transactions.owner_of(step).unwrap_or(of_ready);

        if let Some(side) = owner {
            let answered = step.call.and_then(|call| last_answer(case, call)?.arrival);
            ready_from[side] = answered.unwrap_or(step.at);
            last_threads[side] = step.thread;
        }
        transactions.note(case, step, owner);
        owners.push(owner);
    }
    owners
}

/// The request that goes on, of two that have been ready since these times.
fn next_in_turn([first_ns, second_ns]: [u64; 2]) -> usize {
    let older = usize::from(second_ns < first_ns);
    if first_ns.abs_diff(second_ns) <= QUEUED_NS { older } else { 1 - older }
}

fn last_answer<'a>(case: &'a Case<'_>, call: &Message<'_>) -> Option<&'a Message<'a>> {
    call.answers.last().map(|place| &case.traffic[*place])
}

/// The owners of the open transactions, by their connections.
#[derive(Default)]
struct Transactions(OrderedMap<u64, Option<usize>>);

impl Transactions {
    /// `None` if `step` is in no open transaction.
    fn owner_of(&self, step: &Step<'_>) -> Option<Option<usize>> {
        self.0.get(&step.call?.connection?).copied()
    }

    fn note(&mut self, case: &Case<'_>, step: &Step<'_>, owner: Option<usize>) {
        let Some((call, connection)) = step.call.and_then(|call| Some((call, call.connection?))) else {
            return;
        };
        match last_answer(case, call).and_then(|answer| answer.transaction) {
            Some(Transaction::Open | Transaction::Failed) => _ = self.0.insert(connection, owner),
            Some(Transaction::Idle) => _ = self.0.remove(&connection),
            None => {}
        }
    }
}
