//! The run's part: offers freedoms to nodes, and grants those that they ask for.
//!
//! Invariant: a timeline that pins the order of tokio's tasks has only the freedoms that it pins too.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;

use super::controls::Controls;
use super::offer::Offer;
use super::{Freedom, POLL_FRAME, Subject};
use crate::cancel::Stack;
use crate::condition::Override;
use crate::context;
use crate::decision::{self, Decision, DecisionKind, Pins, TakenFreedom};
use crate::device::Coverage;
use crate::handle::Handle;
use crate::query::{self, StackFrame, Topic};

pub(crate) const TAKEN: &str = "unusual choices of tokio";
crate::declare_counters!(Nodes: TAKEN);

/// An explanation names fewer decisions than this. Stacks of a process are dear, so a timeline with more gets none.
const MOST_WITH_STACKS: usize = 32;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Offer,
    Take {
        freedom: Freedom,
        subject: Subject,
        amount: u64,
    },
    /// The caller's stack may be that of the wait which ends the poll of the decision with this key.
    Stands {
        key: u64,
    },
    /// A blocking job is about to begin.
    Job,
    Renounce,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Nothing,
    Offer(Offer),
    Granted(Grant),
}

/// A freedom that a node may take.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Grant {
    /// A timeline can have another one than the node has asked for.
    pub amount: u64,
    /// Whether the run wants [`note_stack`] for it.
    pub wants_stack: bool,
}

impl Request {
    pub(super) fn send(self) -> Reply {
        match context::try_current() {
            Some(world) if world.is_real() => Reply::Nothing,
            Some(world) => world.hear_of_freedom(self, None),
            None => query::ask(|| Topic::Freedom(self)).map_or(Reply::Nothing, |reply| reply.freedom),
        }
    }
}

/// Asks for a freedom that the calling node has drawn.
pub fn take(freedom: Freedom, subject: Subject, amount: u64) -> Option<Grant> {
    match (Request::Take { freedom, subject, amount }).send() {
        Reply::Granted(grant) => Some(grant),
        Reply::Nothing | Reply::Offer(_) => None,
    }
}

/// Whether any [`Grant`] of the current run can want a stack.
pub fn may_want_stacks() -> bool {
    let world = Handle::current();
    world.core.decisions.is_some() && world.core.freedoms.has_pins()
}

/// The poll of the decision with this `key` may end at the present stack. `remote` reads that of a process without our code.
pub fn note_stack(key: u64, remote: Option<&dyn Fn() -> Vec<StackFrame>>) {
    let request = Request::Stands { key };
    match remote {
        None => request.send(),
        Some(stack) => {
            let above_poll = || stack().into_iter().chain([(POLL_FRAME.to_owned(), None)]).collect();
            Handle::current().hear_of_freedom(request, Some(&above_poll))
        }
    };
}

/// Whether these runs have taken a freedom.
pub fn is_taken_in(coverage: &Coverage) -> bool {
    coverage.get(TAKEN) > 0
}

#[derive(Default)]
struct NodeState {
    jobs: u64,
    late_jobs: u64,
    has_renounced: bool,
}

/// The state of the freedoms in a run.
pub(crate) struct Grants {
    pins: Option<Pins>,
    pub(crate) controls: Controls,
    /// By the bits of each owner.
    nodes: RefCell<OrderedMap<u64, NodeState>>,
}

impl Grants {
    pub(crate) fn new(overrides: &[Override]) -> Self {
        let without_any = || DecisionKind::TokioOrder.pinned_in(overrides).map(|_| Pins::new());
        let pins = decision::pins(DecisionKind::Freedom, overrides).or_else(without_any);
        Self { pins, controls: Controls::of(overrides), nodes: RefCell::default() }
    }

    /// Whether a timeline asks for some.
    pub(crate) fn has_pins(&self) -> bool {
        self.pins.as_ref().is_some_and(|pins| !pins.is_empty())
    }
}

#[doc(hidden)]
impl Handle {
    /// Decides whether the threads of a new process of the current node switch within polls.
    pub fn takes_switches(&self) -> bool {
        self.draw_and_grant(Freedom::Switches, Subject::Process, 0) != Reply::Nothing
    }

    /// Whether the current node has called `keep_task_order`.
    pub fn has_renounced_freedoms(&self) -> bool {
        self.core.freedoms.nodes.borrow().get(&self.owner().bits()).is_some_and(|node| node.has_renounced)
    }

    /// `stack` reads the frames of the caller, if that is in another process.
    pub(crate) fn hear_of_freedom(
        &self,
        request: Request,
        stack: Option<&dyn Fn() -> Vec<StackFrame>>,
    ) -> Reply {
        match request {
            Request::Offer => return self.offer().map_or(Reply::Nothing, Reply::Offer),
            Request::Take { freedom, subject, amount } => return self.grant(freedom, subject, amount),
            Request::Job => return self.delay_job(),
            Request::Renounce => self.change_node(|node| node.has_renounced = true),
            Request::Stands { key } => {
                if let Some(log) = &self.core.decisions {
                    let stack = Stack::of_caller(stack);
                    log.borrow_mut().freedoms.note_stack(key, stack);
                }
            }
        }
        Reply::Nothing
    }

    pub(crate) fn seed_of_tokio(&self) -> u64 {
        self.core.draws.continuation().unwrap_or_else(|| self.core.freedoms.controls.seed(self.seed()))
    }

    fn change_node<R>(&self, change: impl FnOnce(&mut NodeState) -> R) -> R {
        change(self.core.freedoms.nodes.borrow_mut().entry(self.owner().bits()).or_default())
    }

    fn offer(&self) -> Option<Offer> {
        let owner = self.owner().bits();
        match &self.core.freedoms.pins {
            Some(pins) => (!pins.is_empty()).then(|| Offer::pinned(owner)),
            None => (!self.is_seed_with_own_order()).then(|| Offer::drawn(self.seed_of_tokio(), owner)),
        }
    }

    fn delay_job(&self) -> Reply {
        let (number, late_jobs) = self.change_node(|node| {
            node.jobs += 1;
            (node.jobs, node.late_jobs)
        });

        let reply = self.draw_and_grant(Freedom::LateJob, Subject::Job(number), late_jobs);
        self.change_node(|node| node.late_jobs += u64::from(reply != Reply::Nothing));
        reply
    }

    fn draw_and_grant(&self, freedom: Freedom, subject: Subject, taken: u64) -> Reply {
        let drawn = self.offer().and_then(|offer| offer.draw(freedom, offer.key(freedom, subject), taken));
        drawn.map_or(Reply::Nothing, |amount| self.grant(freedom, subject, amount))
    }

    fn grant(&self, freedom: Freedom, subject: Subject, asked: u64) -> Reply {
        let key = Offer::pinned(self.owner().bits()).key(freedom, subject);
        let pins = self.core.freedoms.pins.as_ref();
        let pinned = |pins: &Pins| Freedom::of(Decision { key, value: *pins.get(&key)? });
        let amount = pins.map_or(Some(asked), |pins| Some(pinned(pins)?.1));
        let Some(amount) = amount.filter(|_| !self.has_renounced_freedoms()) else { return Reply::Nothing };

        let least = if freedom == Freedom::Budget { self.core.freedoms.controls.least_budget } else { 0 };
        let amount = amount.max(least);

        self.count(TAKEN, 1);
        self.core.draws.note_choice(key);
        let Some(log) = &self.core.decisions else {
            return Reply::Granted(Grant { amount, wants_stack: false });
        };

        let decision = Decision { key, value: freedom.value(amount) };
        let taken = TakenFreedom { decision, subject, node: self.owner().node, at_ns: self.now_ns() };
        log.borrow_mut().freedoms.note(taken);
        let wants_stack = pins.is_some_and(|pins| pins.len() <= MOST_WITH_STACKS);
        Reply::Granted(Grant { amount, wants_stack })
    }
}
