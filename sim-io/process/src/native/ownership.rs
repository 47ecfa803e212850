//! Finds out whether a value of an unknown type owns a reference to an `Rc` or an `Arc`.
//!
//! A search through its memory cannot tell an owned address from an old one in unused bytes. Only its destructor can, so a fork runs that.
//!
//! Invariant: the destructor has no effect outside the fork.
#![allow(unsafe_code, reason = "it drops a value that others still use")]

use std::any::Any;
use std::rc::Weak;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::simulation::value_copy::Memory;

use super::fork::{self, Ending, Purpose};

/// A destructor may wait for a thread, which a fork lacks.
const HUNG_AFTER: Duration = Duration::from_secs(10);

/// The first two words in the allocation of an `Rc` or an `Arc`.
#[derive(Copy, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub(crate) strong: usize,
    pub(crate) weak: usize,
}

impl Counts {
    /// It allocates nothing.
    pub(crate) fn at(address: usize, memory: Memory) -> Option<Self> {
        Some(Self { strong: memory.word(address)?, weak: memory.word(address + size_of::<usize>())? })
    }
}

/// A change of the counts at an address.
#[derive(Serialize, Deserialize)]
struct Change {
    address: usize,
    before: Counts,
    after: Counts,
}

/// Whether `value` owns one of the `wanted` counts, also through `others` that have further owners. True in doubt.
pub(crate) fn may_own(value: &Weak<dyn Any>, wanted: &[usize], others: &[usize]) -> bool {
    let all = [wanted, others].concat();
    let mut opened = Vec::new();
    let mut trials = vec![Vec::new()];

    while let Some(lowered) = trials.pop() {
        let Some(changes) = changes_by_drop(value, &lowered, &all) else { return true };
        if changes.iter().any(|change| wanted.contains(&change.address)) {
            return true;
        }

        // With only the references that this trial has released, the contents of such an `Arc` are dropped too. Each gets a trial of its
        // own: if two were lowered together and one held the other, the second would be released once too often.
        for Change { address, before, after } in changes {
            let has_survived = (1..before.strong).contains(&after.strong);
            if has_survived && !opened.contains(&address) {
                opened.push(address);
                trials.push([&lowered[..], &[(address, before.strong - after.strong)]].concat());
            }
        }
    }
    false
}

/// `lowered` has addresses with their strong counts for this trial. `None` if the destructor does not return.
fn changes_by_drop(value: &Weak<dyn Any>, lowered: &[(usize, usize)], all: &[usize]) -> Option<Vec<Change>> {
    let mut trial = || {
        fork::seal().expect("node processes have filters too");
        let memory = Memory::own();
        let read = || Vec::from_iter(all.iter().map(|address| Counts::at(*address, memory)));

        // SAFETY: an earlier trial has found counts there, and this process ends before anything else uses them.
        lowered.iter().for_each(|(address, strong)| unsafe { (*address as *mut usize).write(*strong) });
        let before = read();
        // SAFETY: the run keeps the value alive, and nothing uses it again in this process.
        unsafe { value.as_ptr().cast_mut().drop_in_place() };

        let changes = all.iter().zip(before).zip(read()).filter_map(|((address, before), after)| {
            (before != after).then_some(Change { address: *address, before: before?, after: after? })
        });
        serde_json::to_vec(&Vec::from_iter(changes)).expect("it is plain data")
    };

    let (ending, _) = fork::call(Purpose::Run { hung_after: HUNG_AFTER }, &mut trial).ok()?;
    let Ending::Returned(bytes) = ending else { return None };
    serde_json::from_slice(&bytes).ok()
}
