//! A value that all tasks of a run share, and whose changes they can wait for.

use std::cell::RefCell;
use std::rc::Rc;

use sim_io::sync::Notify;

use crate::model::Run;

/// A run has one value of each type. A change of any wakes all who wait, so a condition can read several.
pub(crate) struct Shared<S> {
    state: Rc<RefCell<S>>,
    changed: Rc<Notify>,
}

impl<S> Clone for Shared<S> {
    fn clone(&self) -> Self {
        Self { state: self.state.clone(), changed: self.changed.clone() }
    }
}

impl<S: Default + 'static> Shared<S> {
    pub(crate) fn of(run: &Run) -> Self {
        Self { state: run.shared(), changed: run.shared() }
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&S) -> T) -> T {
        read(&self.state.borrow())
    }

    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut S) -> T) -> T {
        let result = change(&mut self.state.borrow_mut());
        self.changed.notify_waiters();
        result
    }

    /// Wakes nobody, as an observer must not.
    pub(crate) fn change_quietly(&self, change: impl FnOnce(&mut S)) {
        change(&mut self.state.borrow_mut());
    }

    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(crate) async fn until(&self, holds: impl Fn(&S) -> bool) {
        while !self.read(&holds) {
            self.changed.notified().await;
        }
    }
}
