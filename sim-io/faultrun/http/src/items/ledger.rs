//! The acknowledged writes of a run, as elements of the set in its history.
//!
//! A write whose effect shows only later has already ended in the history, with an unknown outcome. So the read that shows the effect
//! adds an element of its own, which the final read must have.

use std::cell::{Cell, RefCell};

use sim_io::checks::Invocation;

/// The process that adds those elements. Any other may have an operation under way.
const OBSERVER: u64 = 99;

#[derive(Default)]
pub(crate) struct Ledger {
    elements: RefCell<Vec<String>>,
    /// The planned writes that had no acknowledgement when their operations ended.
    awaited: RefCell<Vec<String>>,
    is_closed: Cell<bool>,
}

fn effect_of(write: &str) -> String {
    format!("effect of {write}")
}

impl Ledger {
    pub(crate) fn add(&self, write: String) {
        self.elements.borrow_mut().push(write);
    }

    pub(crate) fn add_late(&self, write: &str) {
        if !self.is_closed.get() && !self.is_late(write) {
            let element = effect_of(write);
            Invocation::begin(OBSERVER, "add", &element).ok(&element);
            self.add(element);
        }
    }

    fn is_late(&self, write: &str) -> bool {
        self.elements.borrow().contains(&effect_of(write))
    }

    pub(crate) fn element_of(&self, write: String) -> String {
        if self.is_late(&write) { effect_of(&write) } else { write }
    }

    pub(crate) fn await_planned(&self, write: String) {
        self.awaited.borrow_mut().push(write);
    }

    pub(crate) fn count_late_planned(&self) -> u64 {
        self.awaited.borrow().iter().filter(|write| self.is_late(write)).count() as u64
    }

    /// Returns the elements for the final read, which ends the history.
    pub(crate) fn close(&self) -> Vec<String> {
        self.is_closed.set(true);
        self.elements.borrow().clone()
    }
}
