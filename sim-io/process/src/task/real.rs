//! The waits and wakes between a task node and real threads.
//!
//! A real thread may hold a lock of the node, or have to empty its channel. So a node beside such threads first waits in reality, and no
//! virtual time passes. If that ends any other wait, the node has got an answer, and the run is undecided.
//!
//! Not here: the dependences that only a second run shows (`pools/real_threads` in crate `sim-diagnosis`).

mod releases;

use std::backtrace::Backtrace;
use std::ffi::c_int;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sim_diagnosis::pools::Site;
use sim_diagnosis::pools::real_threads::{note_answer, note_real_wake};
use sim_guard::real_threads::{EndOfWait, await_work, pause, without_hold};
use sim_guard::unwatched;
use sim_ordered::OrderedMap;
use sim_runner::isolation;
use sim_runtime::export::is_exporting;
use sim_runtime::external::{needs_no_real_thread, without_watchdog};

use self::releases::awaits_release;
use super::node::FIRST_DESCRIPTOR_OF_PROBE;
use super::thread::TaskThread;
use crate::native::callers;
use crate::native::fiber::{Fiber, Word, is_fiber, signal_real_event};

/// What a `Mutex` of std expects, and what parking_lot does.
const EXPECTED_BY_LOCKS: [u32; 2] = [2, 1];

const REAL_WAIT: Duration = Duration::from_millis(50);
/// A wait for a lock or for room is rarely one for the node's own threads, and a busy machine can keep a real thread waiting.
const FURTHER_WAIT_FOR_RELEASE: Duration = Duration::from_millis(500);

/// A thread that has yielded so often in a row may spin for a real one, and is about to let virtual time pass.
const YIELDS_UNTIL_PAUSE: u32 = 200;
const PAUSE_OF_SPIN: Duration = Duration::from_millis(10);

/// Each has cost a [`REAL_WAIT`]. After so many, new sites get none.
const MOST_OWN_SITES: usize = 40;

/// What has ended the first wait at a site.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Ending {
    /// No real thread, so probably one of the node.
    Own,
    Release,
    Answer,
}

static SITES: Mutex<OrderedMap<Site, Ending>> = Mutex::new(OrderedMap::new());

fn sites() -> MutexGuard<'static, OrderedMap<Site, Ending>> {
    SITES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Code outside all worlds wakes the event loop that has this `eventfd`.
pub(super) fn note_event(descriptor: c_int) {
    // The thread of a run still drops values after its world.
    if isolation::is_thread_of_run() || is_fiber() || is_exporting() {
        return;
    }
    if descriptor >= FIRST_DESCRIPTOR_OF_PROBE {
        note_answer();
    } else {
        note_real_wake();
    }
}

impl TaskThread {
    fn has_real_threads(&self) -> bool {
        self.node.contact.as_ref().is_some_and(|contact| contact.has_real_threads())
    }

    /// The thread is about to wait on `word`, which is none of libc's locks. Returns whether that has changed meanwhile.
    pub(super) fn await_real_thread(&self, word: Word) -> bool {
        // Another test may have started the thread that it has woken. But seeds that share a lock wake each other, too.
        let has_given_work = self.woken_futex.get().is_some() && !EXPECTED_BY_LOCKS.contains(&word.expected);
        let may_need_one = self.has_real_threads() || self.node.contact.is_some() && has_given_work;
        if !may_need_one || self.node.is_over.get() {
            return false;
        }

        let ending = unwatched(|| wait_in_reality(word));
        if ending == Ending::Answer {
            self.refuse_with(needs_no_real_thread, "waits for a real thread");
        }
        ending == Ending::Release
    }

    /// The thread writes what a waker does to a `descriptor` that is not its own. Returns unless that is a real `eventfd`.
    pub(super) fn refuse_wake_of_real_runtime(&self, descriptor: c_int) {
        let target = || unwatched(|| std::fs::read_link(format!("/proc/self/fd/{descriptor}")));
        if self.node.contact.is_some()
            && target().is_ok_and(|target| target.as_os_str() == "anon_inode:[eventfd]")
        {
            // The runtime counts as woken already, so no later run would wake it.
            signal_real_event(descriptor);
            self.refuse_with(needs_no_real_thread, "wakes a runtime that has real threads");
        }
    }

    /// The thread yields. Channels do so while another thread is in the middle of an operation.
    pub(super) fn yield_to_real_threads(&self) {
        if self.pace.yields.get() == YIELDS_UNTIL_PAUSE
            && self.pace.spins.get() == 0
            && self.has_real_threads()
        {
            without_hold(|| pause(PAUSE_OF_SPIN));
        }
    }

    /// Before the thread runs.
    #[inline]
    pub(super) fn let_real_threads_catch_up(&self) {
        if let Some(contact) = self.node.contact.as_ref().filter(|it| it.is_probe()) {
            unwatched(|| contact.keep_pace(self.node.world.now_ns()));
        }
    }

    /// After the thread has run.
    #[inline]
    pub(super) fn let_real_threads_run(&self) {
        let futex = self.woken_futex.take();
        if let Some(contact) = self.node.contact.as_ref().filter(|it| futex.is_some() || it.is_probe()) {
            contact.note_poll(futex);
        }
    }
}

/// The run stands still meanwhile, so none of its own threads changes the word.
fn wait_in_reality(word: Word) -> Ending {
    let site = callers::hash();
    let known = {
        let sites = sites();
        let is_spent = || sites.values().filter(|ending| **ending == Ending::Own).count() >= MOST_OWN_SITES;
        sites.get(&site).copied().or_else(|| is_spent().then_some(Ending::Own))
    };
    if known == Some(Ending::Own) {
        return Ending::Own;
    }

    let wait = |time| changes_within(word, time);
    let mut has_changed = without_hold(|| wait(REAL_WAIT) || await_work(&wait) == EndOfWait::Done);
    let ending = known.unwrap_or_else(ending_by_stack);
    if !has_changed && ending == Ending::Release {
        has_changed = without_hold(|| wait(FURTHER_WAIT_FOR_RELEASE));
    }

    let ending = if has_changed || word.has_changed() { ending } else { Ending::Own };
    sites().entry(site).or_insert(ending);
    ending
}

/// The wake for an earlier wait on that word can come late.
fn changes_within(word: Word, time: Duration) -> bool {
    const MOST_WAKES: usize = 8;
    (0..MOST_WAKES).take_while(|_| word.wait_in_reality(time)).any(|_| word.has_changed())
        || word.has_changed()
}

/// What it means if a real thread ends the caller's wait.
fn ending_by_stack() -> Ending {
    let backtrace = Backtrace::force_capture();
    let mut is_release = false;
    Fiber::call_outside(&mut || {
        is_release = without_watchdog(|| unwatched(|| awaits_release(&backtrace.to_string())))
    });
    if is_release { Ending::Release } else { Ending::Answer }
}
