//! The last requests of our HTTP client, so that the report of an exit can name those that were under way.
//!
//! Invariant: the log changes nothing in a run.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

pub(super) use faultrun_http::context::testbed::{Fate, Shown};
use sim_io::NodeId;
use sim_runtime::Handle;

use super::peers;
use super::state::{Services, since};

/// Enough for the requests that follow while a server shuts down.
const KEPT: usize = 64;
/// The client has at most so many requests under way.
const NAMED: usize = 2;
/// A server can close a connection, and then take this long to end.
const SHUTDOWN: Duration = Duration::from_secs(10);
/// Work that goes on after an answer mostly ends within this time.
const AFTERMATH: Duration = Duration::from_secs(1);

pub(crate) struct Sent {
    pub(super) request: Box<dyn Shown>,
    server: NodeId,
    sent_ns: u64,
    /// With its time. `None` while the request is under way.
    end: Cell<Option<(Fate, u64)>>,
}

#[derive(Default)]
struct RequestLog(RefCell<VecDeque<Rc<Sent>>>);

impl Sent {
    pub(crate) fn begin(services: &Services, server: NodeId, request: Box<dyn Shown>) -> Rc<Self> {
        let sent =
            Rc::new(Self { request, server, sent_ns: Handle::current().now_ns(), end: Cell::new(None) });
        let log = services.run.shared::<RequestLog>();
        let mut log = log.0.borrow_mut();

        log.retain(|earlier| earlier.fate() != Some(Fate::NotDelivered));
        if log.len() == KEPT {
            log.pop_front();
        }
        log.push_back(sent.clone());
        sent
    }

    pub(crate) fn end(&self, fate: Fate) {
        self.end.set(Some((fate, Handle::current().now_ns())));
    }

    pub(super) fn fate(&self) -> Option<Fate> {
        self.end.get().map(|(fate, _)| fate)
    }

    fn has_ended_within(&self, time: Duration) -> bool {
        self.end.get().is_some_and(|(_, end_ns)| since(end_ns) <= time)
    }
}

/// The requests that may have ended a program.
pub(super) struct LastRequests {
    /// The oldest first.
    pub(super) unanswered: Vec<Rc<Sent>>,
    /// The last other request. It has often prepared the exit, as a delete does for an update.
    pub(super) previous: Option<Rc<Sent>>,
}

impl LastRequests {
    /// For the program of `node`, which has just ended after its `lifetime`. A request may have reached it through other hosts.
    pub(super) fn of(services: &Services, node: NodeId, lifetime: Duration) -> Self {
        let has_reached = |sent: &&Rc<Sent>| {
            let is_passed_on = || peers::asked_since(services, sent.server, sent.sent_ns).contains(&node);
            since(sent.sent_ns) <= lifetime && (sent.server == node || is_passed_on())
        };
        let log = services.run.shared::<RequestLog>();
        let log = log.0.borrow();

        let mut last = Self { unanswered: Vec::new(), previous: None };
        for sent in log.iter().filter(has_reached) {
            match sent.fate() {
                None => last.unanswered.push(sent.clone()),
                Some(Fate::Dropped) if sent.has_ended_within(SHUTDOWN) => last.unanswered.push(sent.clone()),
                Some(Fate::Dropped | Fate::NotDelivered) => {}
                Some(Fate::Answered(_) | Fate::Abandoned) => {
                    // The server has survived the requests that it dropped before this one.
                    last.unanswered.retain(|it| it.end.get().is_none_or(|(_, end_ns)| end_ns > sent.sent_ns));
                    last.previous = Some(sent.clone());
                }
            }
        }

        last.unanswered.truncate(NAMED);
        last.previous.take_if(|previous| last.unanswered.is_empty() && !previous.has_ended_within(AFTERMATH));
        last
    }

    pub(super) fn is_empty(&self) -> bool {
        self.unanswered.is_empty() && self.previous.is_none()
    }
}
