//! Threads of a process. One of them runs at a time.
//!
//! ```text
//!   asleep in a call ──its waker──► woken ──chosen──► the call is looked at ──► runs until its next call
//!                                                        └──► asleep again
//! ```
//!
//! Invariant: which thread goes on depends on the seed alone.

use std::ffi::c_int;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Wake, Waker};

use futures::task::AtomicWaker;
use sim_runtime::rng;

use super::{PROCESS_ID, Wait};
use crate::host_call::HostCall;
use crate::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::spin::Spinning;

/// Wakes the task of the process, unless that looks for woken threads anyway.
#[derive(Default)]
pub(crate) struct TaskWaker {
    pub(crate) task: AtomicWaker,
    pub(crate) is_polled: AtomicBool,
}

/// Wakes a thread.
struct ThreadWaker {
    is_woken: AtomicBool,
    process: Arc<TaskWaker>,
}

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !self.is_woken.swap(true, Ordering::Relaxed) && !self.process.is_polled.load(Ordering::Relaxed) {
            self.process.task.wake();
        }
    }
}

pub(crate) struct Thread {
    /// By the real kernel's number.
    pub(crate) id: c_int,
    /// From 0, in the order of their births.
    number: i64,
    state: Arc<ThreadWaker>,
    pub(crate) waker: Waker,
    /// The call that it sleeps in; `None` while it runs.
    pub(crate) call: Option<SystemCall>,
    /// It waits for another thread outside a call.
    pub(crate) spinning: Option<Spinning>,
    /// How many calls others have made since it does.
    calls_of_others: u32,
    pub(crate) wait: Wait,
    /// It has a signal to handle as soon as its call is over.
    pub(crate) is_signalled: bool,
    /// Where the real kernel writes 0 when the thread has ended: others wait for that.
    pub(crate) ends_at: u64,
}

impl Thread {
    fn runs(&self) -> bool {
        self.call.is_none() && self.spinning.is_none()
    }

    fn exports(&self) -> bool {
        self.call.as_ref().and_then(HostCall::of) == Some(HostCall::Exported)
    }
}

/// C libraries keep the number of a thread where the real kernel has written it, and write 0 to the same place at its end. Mutexes
/// have a copy, which may be in a file.
fn replace_number(memory: Memory, at: u64, id: c_int, number: i64) {
    if memory.get::<c_int>(at) == Ok(id) {
        // The place could be read.
        let _ = memory.put(at, (PROCESS_ID + number) as c_int);
    }
}

/// The threads of a process, in the order of their births.
#[derive(Default)]
pub(crate) struct Threads {
    threads: Vec<Thread>,
    born: i64,
    pub(crate) process: Arc<TaskWaker>,
    /// Where those that were not heard of yet will have 0 written at their end.
    expected: Vec<u64>,
}

impl Threads {
    /// A thread was started that will be heard of.
    pub(crate) fn expect(&mut self, ends_at: u64) {
        self.expected.push(ends_at);
    }

    /// A thread makes a call, perhaps its first.
    pub(crate) fn stop(&mut self, call: SystemCall, memory: Memory) {
        let at = self.threads.iter().position(|thread| thread.id == call.thread).unwrap_or_else(|| {
            let state =
                Arc::new(ThreadWaker { is_woken: AtomicBool::new(false), process: self.process.clone() });
            let ends_at = self.expected.pop().unwrap_or_default();
            let waker = Waker::from(state.clone());
            let (id, number) = (call.thread, self.born);
            self.born += 1;
            replace_number(memory, ends_at, id, number);
            self.threads.push(Thread {
                id,
                number,
                state,
                waker,
                call: None,
                spinning: None,
                calls_of_others: 0,
                wait: Wait::default(),
                is_signalled: false,
                ends_at,
            });
            self.threads.len() - 1
        });
        let thread = &mut self.threads[at];
        (thread.call, thread.wait) = (Some(call), Wait { thread: thread.number, ..Wait::default() });
        (thread.is_signalled, thread.spinning, thread.calls_of_others) = (false, None, 0);
        thread.state.is_woken.store(true, Ordering::Relaxed);
        self.replace_expected_numbers();
    }

    /// A thread that waits for the end of a new one may have read its number before that was replaced.
    fn replace_expected_numbers(&mut self) {
        let numbers: Vec<_> =
            self.threads.iter().map(|thread| (thread.ends_at, thread.id, thread.number)).collect();
        for call in self.threads.iter_mut().filter_map(|thread| thread.call.as_mut()) {
            let [address, _, expected, ..] = &mut call.arguments;
            let is_of = |(ends_at, id, _): &&(u64, c_int, i64)| (ends_at, *id as u64) == (address, *expected);
            if call.number == libc::SYS_futex
                && let Some((.., number)) = numbers.iter().find(is_of)
            {
                *expected = (PROCESS_ID + number) as u64;
            }
        }
    }

    /// How many run, or have started and not been heard of.
    pub(crate) fn running(&self) -> usize {
        self.threads.iter().filter(|thread| thread.runs()).count() + self.expected.len()
    }

    /// The only thread that runs, if there are others.
    pub(crate) fn running_alone(&mut self) -> Option<&mut Thread> {
        if self.running() != 1 || self.threads.len() == 1 {
            return None;
        }
        self.threads.iter_mut().find(|thread| thread.runs())
    }

    /// Those that spin and are to be looked at again, by the real kernel's numbers: after 1, 2, 4 calls of others and so on, and when no
    /// other thread can go on.
    pub(crate) fn due_spinning(&mut self) -> Vec<c_int> {
        let is_woken =
            |thread: &Thread| thread.call.is_some() && thread.state.is_woken.load(Ordering::Relaxed);
        let others_go_on = self.threads.iter().any(is_woken);
        let spinning = self.threads.iter_mut().filter(|thread| thread.spinning.is_some());
        let due = spinning.filter_map(|thread| {
            thread.calls_of_others += 1;
            (thread.calls_of_others.is_power_of_two() || !others_go_on).then_some(thread.id)
        });
        due.collect()
    }

    /// At which instructions threads spin.
    pub(crate) fn spinning_at(&self) -> Vec<u64> {
        self.threads.iter().filter_map(|thread| thread.spinning.as_ref()).flat_map(Spinning::places).collect()
    }

    pub(crate) fn get(&mut self, id: c_int) -> Option<&mut Thread> {
        self.threads.iter_mut().find(|thread| thread.id == id)
    }

    /// A thread whose call is worth a look, if there is one. What the program logs makes no difference to the choice.
    pub(crate) fn next_woken(&mut self) -> Option<&mut Thread> {
        let is_woken = |thread: &Thread| thread.state.is_woken.load(Ordering::Relaxed);
        let woken: Vec<usize> = (0..self.threads.len()).filter(|at| is_woken(&self.threads[*at])).collect();
        let at = match woken[..] {
            [] => return None,
            [only] => only,
            _ => woken
                .iter()
                .copied()
                .find(|at| self.threads[*at].exports())
                .unwrap_or_else(|| woken[(rand_core::Rng::next_u32(&mut rng()) as usize) % woken.len()]),
        };
        let thread = &mut self.threads[at];
        thread.state.is_woken.store(false, Ordering::Relaxed);
        Some(thread)
    }

    /// Forgets a thread that ends. Returns where its end is written.
    pub(crate) fn remove(&mut self, id: c_int) -> u64 {
        let at = self.threads.iter().position(|thread| thread.id == id);
        at.map_or(0, |at| self.threads.remove(at).ends_at)
    }

    /// All threads: their numbers from 0 on, and the real kernel's.
    pub(crate) fn ids(&self) -> Vec<(i64, c_int)> {
        self.threads.iter().map(|thread| (thread.number, thread.id)).collect()
    }

    /// Has a thread look at its call again, which the signal may end.
    pub(crate) fn signal(&mut self, id: c_int) {
        if let Some(thread) = self.get(id) {
            thread.is_signalled = true;
            thread.state.is_woken.store(true, Ordering::Relaxed);
        }
    }

    /// Only this one is left, with another number: another program has begun in the process.
    pub(crate) fn keep(&mut self, id: c_int, new_id: c_int) {
        self.threads.retain(|thread| thread.id == id);
        self.threads.iter_mut().for_each(|thread| thread.id = new_id);
    }
}
