//! The contexts of kernel AIO: requests in flight, and the events of those that have completed.
//!
//! ```text
//!   io_submit ──► in flight: a task of the node polls it ──► event, eventfd ──► io_getevents
//! ```
//!
//! Invariant: a context owns its requests, so they release their files when the address space ends.
//! Not here: the operations themselves (`syscalls::aio`).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

use futures::future::LocalBoxFuture;
use sim_ordered::OrderedMap;

use super::eventfd::EventFd;
use super::{Events, WaitQueue};
use crate::abi::{Errno, Result};

/// `aio-max-nr`: the most requests that the contexts of a machine are set up for.
pub(crate) const MAX_REQUESTS: u32 = 65_536;

/// An `io_event`: the data and the address of the request, and two results.
pub(crate) type Event = [u64; 4];

/// The part of a request that its event needs.
pub(crate) struct Ticket {
    pub(crate) data: u64,
    pub(crate) address: u64,
    pub(crate) eventfd: Option<Rc<EventFd>>,
    /// Only a poll can be cancelled.
    pub(crate) is_poll: bool,
}

struct Request {
    ticket: Ticket,
    operation: RefCell<LocalBoxFuture<'static, Result<usize>>>,
    /// Of its task.
    waker: Cell<Option<Waker>>,
}

impl Drop for Request {
    fn drop(&mut self) {
        self.waker.take().into_iter().for_each(Waker::wake);
    }
}

#[derive(Default)]
pub(crate) struct AioContext {
    /// The argument of `io_setup`.
    pub(crate) requested: u32,
    /// The most requests whose events have not been read.
    pub(crate) capacity: usize,
    pub(crate) events: RefCell<VecDeque<Event>>,
    /// In the order of their submission.
    in_flight: RefCell<OrderedMap<u64, Rc<Request>>>,
    submitted: Cell<u64>,
    /// Writes no longer wait for their turn at the disk.
    pub(crate) is_closing: Rc<Cell<bool>>,
    pub(crate) changed: WaitQueue,
}

impl AioContext {
    pub(crate) fn new(requested: u32, capacity: usize) -> Self {
        Self { requested, capacity, ..Self::default() }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.events.borrow().len() + self.in_flight.borrow().len() < self.capacity
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.borrow().is_empty()
    }

    pub(crate) fn complete(&self, ticket: &Ticket, result: Result<usize>) {
        let result = result.map_or_else(|Errno(error)| -i64::from(error) as u64, |count| count as u64);
        self.events.borrow_mut().push_back([ticket.data, ticket.address, result, 0]);
        ticket.eventfd.iter().for_each(|eventfd| eventfd.signal());
        self.changed.notify(Events::IN);
    }

    /// Runs `operation` in the background, also while the process is stopped.
    pub(crate) fn start(self: &Rc<Self>, ticket: Ticket, operation: LocalBoxFuture<'static, Result<usize>>) {
        let (number, context) = (self.submitted.replace(self.submitted.get() + 1), Rc::downgrade(self));
        let request = Request { ticket, operation: operation.into(), waker: Cell::default() };
        self.in_flight.borrow_mut().insert(number, Rc::new(request));
        let run =
            poll_fn(move |cx| Weak::upgrade(&context).map_or(Poll::Ready(()), |it| it.poll(number, cx)));
        drop(sim_runtime::task("aio").key(number).spawn(run));
    }

    fn poll(&self, number: u64, cx: &mut Context<'_>) -> Poll<()> {
        let Some(request) = self.in_flight.borrow().get(&number).cloned() else { return Poll::Ready(()) };
        let Poll::Ready(result) = request.operation.borrow_mut().as_mut().poll(cx) else {
            request.waker.set(Some(cx.waker().clone()));
            return Poll::Pending;
        };
        self.finish(number, result);
        Poll::Ready(())
    }

    fn finish(&self, number: u64, result: Result<usize>) {
        let request = self.in_flight.borrow_mut().remove(&number);
        request.into_iter().for_each(|request| self.complete(&request.ticket, result));
    }

    /// Cancels the poll at `address`, and returns whether there is one.
    pub(crate) fn cancel(&self, address: u64) -> bool {
        let is_meant = |request: &Request| request.ticket.is_poll && request.ticket.address == address;
        let found = self.in_flight.borrow().iter().find(|(_, it)| is_meant(it)).map(|(number, _)| *number);
        found.inspect(|number| self.finish(*number, Ok(0))).is_some()
    }

    /// Cancels the polls, and starts all other requests now. Linux completes them before a process ends.
    pub(crate) fn close(&self) {
        self.is_closing.set(true);
        let requests = self.in_flight.borrow().clone();
        for (number, request) in requests {
            let waker = request.waker.take().unwrap_or_else(|| Waker::noop().clone());
            if request.ticket.is_poll {
                self.finish(number, Ok(0));
            } else {
                _ = self.poll(number, &mut Context::from_waker(&waker));
            }
            waker.wake();
        }
        self.changed.notify(Events::HUP);
    }
}

/// The contexts of an address space, by the address of their ring.
#[derive(Default)]
pub(crate) struct AioContexts(pub(crate) RefCell<OrderedMap<u64, Rc<AioContext>>>);

impl AioContexts {
    pub(crate) fn get(&self, id: u64) -> Result<Rc<AioContext>> {
        self.0.borrow().get(&id).cloned().ok_or(Errno(libc::EINVAL))
    }

    pub(crate) fn requested(&self) -> u32 {
        self.0.borrow().values().map(|context| context.requested).sum()
    }

    pub(crate) fn close_all(&self) {
        self.0.take().values().for_each(|context| context.close());
    }
}
