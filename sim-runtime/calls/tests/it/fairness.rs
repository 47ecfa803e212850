//! In a fair queue, the same call anew waits behind one that is stuck.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use sim_calls::{Object, Search, Token};
use tokio::sync::oneshot;

use crate::{kinds, report};

/// A fair semaphore.
#[derive(Default)]
struct Line {
    used: Cell<usize>,
    /// The calls that wait, with their numbers, their sizes and their grants.
    queue: RefCell<VecDeque<(Token, usize, oneshot::Sender<()>)>>,
}

impl Line {
    const SIZE: usize = 2;

    fn grant(&self) {
        let mut queue = self.queue.borrow_mut();
        while queue.front().is_some_and(|head| self.used.get() + head.1 <= Self::SIZE) {
            let (_, size, grant) = queue.pop_front().unwrap();
            self.used.set(self.used.get() + size);
            grant.send(()).unwrap();
        }
    }
}

/// A call's place in a [`Line`], and then its guard.
struct Ticket<'a> {
    line: &'a Line,
    number: Token,
    size: usize,
    cancellation_grants: bool,
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let place = self.line.queue.borrow().iter().position(|entry| entry.0 == self.number);
        match place {
            Some(place) => drop(self.line.queue.borrow_mut().remove(place)),
            None => self.line.used.set(self.line.used.get() - self.size),
        }
        if place.is_none() || self.cancellation_grants {
            self.line.grant();
        }
    }
}

fn fair_line(cancellation_grants: bool) -> Search {
    let declaration = async move |object: &mut Object| {
        object.handle("line", Line::default()).op("take", async move |line, call| {
            let ticket = Ticket { line, number: call.token(), size: call.choose(1..=2), cancellation_grants };
            let (grant, granted) = oneshot::channel();
            let is_first = line.queue.borrow().is_empty();
            line.queue.borrow_mut().push_back((ticket.number.clone(), ticket.size, grant));
            if is_first {
                line.grant();
            }
            granted.await.unwrap();
            call.hold(ticket).await;
        });
    };
    Search::new(declaration).sequences(1_500)
}

#[test]
fn a_fair_queue_that_a_cancellation_does_not_move_is_found() {
    fair_line(true).run();
    assert_eq!(kinds(&report(fair_line(false)))[0], "second call: take, after a cancelled take");
}
