//! Puts a cycle into words: one sentence for each edge, with the reads and writes that prove it.

use std::collections::BTreeMap;

use crate::cycles::Cycle;
use crate::graph::{Edge, Reason};
use crate::history::{History, MicroOp, OpId};
use crate::key::{Accesses, KeyHistory};
use crate::level::Isolation;
use crate::registers::witnesses;

/// Maximum number of cases that an explanation spells out.
const CASES: usize = 8;

/// Cycles of which each order of some writes has one.
pub(crate) fn cases(history: History, accesses: &Accesses, isolation: Isolation, cycles: &[Cycle]) -> String {
    let mut text = String::new();
    for (number, edges) in (1..).zip(cycles.iter().take(CASES)) {
        let lines = cycle(history, accesses, isolation, edges).replace('\n', "\n  ");
        text += &format!("Case {number} of {}:\n  {lines}\n", cycles.len());
    }
    text + "Every order of these writes leads to such a cycle."
}

pub(crate) fn cycle(history: History, accesses: &Accesses, isolation: Isolation, cycle: &[Edge]) -> String {
    let key_of = |id: OpId| {
        KeyHistory::new(history, accesses.of(history.op(id).key())).expect("the key was valid before")
    };
    let mut longest_reads = BTreeMap::new();
    let mut longest_read = |id: OpId| {
        let read = longest_reads.entry(history.op(id).key());
        *read.or_insert_with(|| key_of(id).longest_read(isolation).expect("a read gave the order").id)
    };

    let mut text = String::new();
    for &Edge { from, to, reason } in cycle {
        let (first, second) = (history.name(from.txn), history.name(to.txn));
        let is_append = history.txn(to.txn).ops.get(to.op as usize).is_some_and(MicroOp::is_on_list);
        let verb = if is_append { "appended" } else { "wrote" };
        let because = match reason {
            Reason::NextAppend => {
                let (wrote, next) = (history.clause(from), history.written(to));
                let reader = history.name(longest_read(from).txn);
                format!("{wrote}, and {second} appended {next} after it, as the read of {reader} shows")
            }
            Reason::UnreadAppend => {
                let (wrote, next) = (history.clause(from), history.written(to));
                let reader = history.name(longest_read(from).txn);
                format!("{wrote}, and {reader} read that without the {next} that {second} appended")
            }
            Reason::ReadFrom => format!("{}, and {}", history.clause(from), history.clause(to)),
            Reason::AssumedOlder | Reason::AssumedReplaced => {
                let (older, newer) = (history.clause(from), history.written(to));
                format!("{older}, and in this case the {newer} that {second} {verb} is newer")
            }
            Reason::Missed => {
                format!(
                    "{}, and so missed the {} that {second} {verb}",
                    history.clause(from),
                    history.written(to)
                )
            }
            Reason::Replaced => {
                format!(
                    "{}, which {second} read too and replaced by {}",
                    history.clause(from),
                    history.written(to)
                )
            }
            Reason::ReplacedInProcess | Reason::ReplacedInRealtime => {
                let (a, b) = witnesses(&key_of(from), from, to, reason).expect("the edge has a reason");
                let order = in_order(history, a.txn, b.txn, reason == Reason::ReplacedInProcess);
                let (saw, newer) = (history.clause(from), history.written(to));
                let (a, b) = (history.clause(a), history.clause(b));
                format!("{saw}, and the {newer} that {second} wrote is newer ({a}, {b}, and {order})")
            }
            Reason::Process | Reason::Realtime => {
                in_order(history, from.txn, to.txn, reason == Reason::Process)
            }
            Reason::Relay => unreachable!("cycles consist of transactions"),
        };
        text += &format!("{first} precedes {second}: {because}.\n");
    }
    text + &format!("So {} precedes itself.", history.name(cycle[0].from.txn))
}

fn in_order(history: History, first: u32, second: u32, by_process: bool) -> String {
    let (a, b) = (history.name(first), history.name(second));
    if by_process {
        format!(
            "process {} completed {a} before it began {b}",
            history.names.process(history.txn(first).process)
        )
    } else {
        format!("{a} completed before {b} began")
    }
}
