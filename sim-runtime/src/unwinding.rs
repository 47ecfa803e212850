//! Which panics of a run belong to the unwinding of an earlier one. A known panic covers those.
//!
//! A panic hook cannot see whether its thread is unwinding already. These events show it:
//!
//! | event | the panics of the unwinding |
//! |---|---|
//! | std aborts for a panic in a destructor | that panic, and std's own |
//! | the main future of a tokio node has panicked | all later ones of its thread, which drops the runtime |
//! | a task of ours has panicked | those of the destructors that the simulator then calls for its node |
//!
//! Invariant: only a run that ends at its first panic notes any, so each of these panics is a failure.

use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::verdict::{Failure, Findings, PANIC};

/// With these panics, std aborts because of the previous one. Before the first, that one has interrupted an unwinding.
const PANIC_IN_CLEANUP: &str = "panic in a destructor during cleanup";
const CANNOT_UNWIND: &str = "panic in a function that cannot unwind";

/// A panic, by the [`Failure::record`] of its failure.
type Record = u64;

#[derive(Clone, Debug, Default)]
pub(crate) struct Unwindings {
    /// A panic, and the one that has caused it.
    causes: Vec<(Record, Record)>,
    threads: Vec<ThreadPanics>,
    /// The first panic of a task of ours.
    of_task: Option<(NodeId, Record)>,
}

/// The panics of one thread of a task node or a node process.
#[derive(Copy, Clone, Debug)]
struct ThreadPanics {
    owner: Owner,
    thread: u64,
    latest: Record,
    previous: Option<Record>,
    /// The one for which it drops its runtime.
    fatal: Option<Record>,
    is_aborting: bool,
}

/// A number for the calling thread of a task node.
pub(crate) fn thread_of_guest() -> u64 {
    thread_local! {
        static MARK: std::cell::Cell<u8> = const { std::cell::Cell::new(0) };
    }
    MARK.with(|mark| mark.as_ptr().addr() as u64)
}

#[doc(hidden)]
impl Handle {
    /// The latest panic, which has `message`, was on `thread` of the current node.
    pub fn note_thread_of_panic(&self, thread: u64, message: &str) {
        let owner = self.owner();
        self.with_latest_panic(|Unwindings { causes, threads, .. }, panic| {
            let known = threads.iter_mut().find(|it| it.owner == owner && it.thread == thread);
            let Some(known) = known else {
                let first = ThreadPanics {
                    owner,
                    thread,
                    latest: panic,
                    previous: None,
                    fatal: None,
                    is_aborting: false,
                };
                return threads.push(first);
            };

            let is_in_cleanup = message.starts_with(PANIC_IN_CLEANUP);
            let is_aborting = is_in_cleanup || message.starts_with(CANNOT_UNWIND);
            if is_in_cleanup {
                causes.extend(known.previous.map(|cause| (known.latest, cause)));
            }
            let cause = if is_aborting { Some(known.latest) } else { known.fatal };
            causes.extend(cause.map(|cause| (panic, cause)));
            *known = ThreadPanics { latest: panic, previous: Some(known.latest), is_aborting, ..*known };
        });
    }

    /// `thread` of the current node is about to drop its runtime, because its main future has panicked.
    pub fn note_unwinding(&self, thread: u64) {
        let owner = self.owner();
        let threads = &mut self.core.findings.borrow_mut().unwindings.threads;
        if let Some(known) = threads.iter_mut().find(|it| it.owner == owner && it.thread == thread) {
            known.fatal.get_or_insert(known.latest);
        }
    }

    /// Whether std aborts the current node for a panic that has ended the run. That abort is no further failure.
    pub fn is_aborting_for_panic(&self) -> bool {
        let owner = self.owner();
        self.core.findings.borrow().unwindings.threads.iter().any(|it| it.owner == owner && it.is_aborting)
    }

    /// The latest panic was in the poll of a task of ours.
    pub(crate) fn note_panic_of_task(&self) {
        let node = self.owner().node;
        self.with_latest_panic(|unwindings, panic| _ = unwindings.of_task.get_or_insert((node, panic)));
    }

    /// The latest panic was in a destructor that the simulator has called.
    pub(crate) fn note_panic_of_drop(&self) {
        let node = self.owner().node;
        self.with_latest_panic(|unwindings, panic| {
            let cause = unwindings.of_task.filter(|(of_task, _)| *of_task == node);
            unwindings.causes.extend(cause.map(|(_, cause)| (panic, cause)));
        });
    }

    fn with_latest_panic(&self, note: impl FnOnce(&mut Unwindings, Record)) {
        let mut findings = self.core.findings.borrow_mut();
        let latest =
            findings.failures.last().filter(|it| self.core.options.panic_ends_run && it.property == PANIC);
        if let Some(panic) = latest.map(|failure| failure.record) {
            note(&mut findings.unwindings, panic);
        }
    }
}

#[doc(hidden)]
impl Findings {
    /// The earlier panic whose unwinding has caused `failure`.
    pub fn unwinding_from(&self, failure: &Failure) -> Option<&Failure> {
        let is_panic =
            |failure: &Failure, record: Record| failure.property == PANIC && failure.record == record;
        let (_, cause) = self
            .unwindings
            .causes
            .iter()
            .find(|(panic, cause)| cause < panic && is_panic(failure, *panic))?;
        self.failures.iter().find(|failure| is_panic(failure, *cause))
    }
}
