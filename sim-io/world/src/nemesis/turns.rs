//! Bounds the work of faults that take turns.
//!
//! A moment wakes all faults that wait for it. One begins, and the others wait again. Where faults fall due faster than their moment
//! comes, a run would thus cost the square of its duration. So only some of them wait for the moment, and the others in a queue.
//!
//! Invariant: a queue is empty unless [`MOST_WAITING`] places are held.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use sim_runtime::sync::oneshot;

/// More than a run of a usual length has for one moment, so that there the seed chooses among all of them.
const MOST_WAITING: usize = 512;

/// The faults that are due, and are aimed at the same moment.
#[derive(Default)]
pub(super) struct Turns {
    places_held: Cell<usize>,
    queue: RefCell<VecDeque<oneshot::Sender<Place>>>,
}

/// Lets a fault wait for the moment. When it is dropped, it goes to the first fault in the queue.
pub(super) struct Place(Rc<Turns>);

impl Turns {
    pub(super) async fn place(self: Rc<Self>) -> Place {
        if self.places_held.get() < MOST_WAITING {
            self.places_held.update(|held| held + 1);
            return Place(self);
        }

        let (give, given) = oneshot::channel();
        self.queue.borrow_mut().push_back(give);
        given.await.expect("the queue keeps the sender until it sends")
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let Self(turns) = self;
        // A fault that has met its deadline has dropped its receiver.
        let next = std::iter::from_fn(|| turns.queue.borrow_mut().pop_front()).find(|give| !give.is_closed());
        match next {
            Some(give) => _ = give.send(Self(turns.clone())),
            None => turns.places_held.update(|held| held - 1),
        }
    }
}
