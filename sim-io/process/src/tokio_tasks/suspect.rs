//! Hands a test that has used up its work over to the proof that it never ends.
//!
//! Not here: that proof (`run::recurrence`).

use super::{State, TokioWatch, stacks};
use crate::abi::Tid;
use crate::native::tokio::{Landmarks, Stub};

/// The thread of such a test. Its tasks run in tokio's own order.
pub(crate) struct Suspect {
    stub: Stub,
    pub(crate) landmarks: Landmarks,
    pub(crate) stack_end: u64,
}

impl Suspect {
    /// Equal only for equal stacks.
    pub(crate) fn site(&self, stack_pointer: u64) -> Option<u64> {
        stacks::site(&self.stub, stack_pointer, self.stack_end)
    }
}

impl TokioWatch {
    /// Sets [`super::Test::is_endless`] for the tests that use up their work, where that can be proved.
    pub fn look_for_recurrence(&self) {
        self.0.borrow_mut().looks_for_recurrence = true;
    }

    pub(crate) fn wants_proof(&self, thread: Tid) -> bool {
        self.0.borrow().looks_for_recurrence && self.is_out_of_work(thread)
    }

    /// `None` unless the program of `thread` allows a proof.
    pub(crate) fn suspect(&self, thread: Tid) -> Option<Suspect> {
        let State { processes, threads, .. } = &mut *self.0.borrow_mut();
        let thread = threads.get(&thread)?;
        let process = processes.get_mut(&thread.process).filter(|process| !process.is_examined())?;
        let landmarks = process.stub.landmarks()?;
        process.end_order();
        Some(Suspect { stub: process.stub.clone(), landmarks, stack_end: thread.stack_end })
    }

    /// The proof has succeeded.
    pub(crate) fn note_recurrence(&self, thread: Tid) {
        let State { threads, tests, .. } = &mut *self.0.borrow_mut();
        if let Some(test) = threads.get(&thread).and_then(|thread| thread.test) {
            tests.all[test].is_endless = true;
        }
    }
}
