//! A thread that runs calls. It owns their futures, which need not be `Send`.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::super::wakers::CallWaker;
use crate::alarm::Alarm;
use crate::declare::call::{Call, CallState, Chosen};
use crate::declare::contents::SharedContents;
use crate::declare::shared::{Description, Kind, Shared};
use crate::declare::thread_operations::{StartOnThread, ThreadFuture, ThreadSlot};
use crate::declare::token::Ledger;
use crate::pipe::connection::Acting;
use crate::random::Random;
use crate::step::{CallId, CallStep, HandleName, Step};
use crate::story::{Line, Story};

/// The thread that gets it turns each [`Start`] into an [`OwnCall`].
pub(super) enum Order<C = Box<Start>> {
    Start(C),
    /// With a new waker, or with the one that the call has.
    Poll(CallId, Option<CallWaker>),
    Release(CallId),
    Cancel(CallId),
    /// Drops a call at the end of its sequence, also if it holds a guard.
    Close(CallId),
    Drop(ThreadSlot),
}

impl Order {
    /// Does what runs none of the user's code.
    pub(super) fn prepare(self) -> Order<OwnCall> {
        match self {
            Self::Start(start) => Order::Start(OwnCall::new(*start)),
            Self::Poll(id, new_waker) => Order::Poll(id, new_waker),
            Self::Release(id) => Order::Release(id),
            Self::Cancel(id) => Order::Cancel(id),
            Self::Close(id) => Order::Close(id),
            Self::Drop(slot) => Order::Drop(slot),
        }
    }
}

pub(super) struct Start {
    pub(super) step: CallStep,
    pub(super) operation: StartOnThread,
    pub(super) slot: ThreadSlot,
    pub(super) waker: CallWaker,
    pub(super) chosen: Chosen,
    /// For its choices. `None` in a replay.
    pub(super) random: Option<Random>,
    pub(super) kinds: Arc<[Description]>,
    pub(super) ledger: &'static Ledger,
    pub(super) contents: OnceCell<SharedContents>,
}

pub(super) enum Outcome {
    Impossible,
    Dropped,
    Polled(Reply),
}

/// The state of a call after a poll.
pub(super) struct Reply {
    pub(super) poll: Poll<String>,
    pub(super) held_units: Option<usize>,
    /// All that it has chosen so far.
    pub(super) arguments: String,
    /// The handles that this poll has made, each with the index of its kind.
    pub(super) kept: Vec<(usize, HandleName, ThreadSlot)>,
}

pub(super) struct OwnCall {
    future: ThreadFuture,
    waker: CallWaker,
    state: Rc<CallState>,
    /// It has only this call's line and handles.
    shared: Rc<Shared>,
}

#[derive(Default)]
pub(super) struct Member {
    calls: Vec<OwnCall>,
}

impl Member {
    pub(super) fn obey(&mut self, order: Order<OwnCall>) -> Outcome {
        self.try_to_obey(order).unwrap_or(Outcome::Impossible)
    }

    fn try_to_obey(&mut self, order: Order<OwnCall>) -> Option<Outcome> {
        match order {
            Order::Start(call) => {
                self.calls.push(call);
                self.poll(self.calls.len() - 1)
            }
            Order::Poll(id, new_waker) => {
                let index = self.index_of(id, false)?;
                if let Some(waker) = new_waker {
                    self.calls[index].waker = waker;
                }
                self.poll(index)
            }
            Order::Release(id) => {
                let index = self.index_of(id, true)?;
                self.calls[index].state.held_units.set(None);
                self.poll(index)
            }
            Order::Cancel(id) => {
                drop(self.calls.remove(self.index_of(id, false)?));
                Some(Outcome::Dropped)
            }
            Order::Close(id) => {
                self.calls.retain(|call| call.state.id != id);
                Some(Outcome::Dropped)
            }
            Order::Drop(slot) => {
                let value = slot.try_write().ok()?.take()?;
                drop(value);
                Some(Outcome::Dropped)
            }
        }
    }

    fn index_of(&self, id: CallId, holds: bool) -> Option<usize> {
        self.calls
            .iter()
            .position(|call| call.state.id == id && call.state.held_units.get().is_some() == holds)
    }

    fn poll(&mut self, index: usize) -> Option<Outcome> {
        let call = &mut self.calls[index];
        call.waker.clear();
        let _acting = Acting::begin(call.state.id);
        let poll = call.future.as_mut().poll(&mut Context::from_waker(&call.waker.waker));

        let (held_units, arguments, kept) =
            (call.state.held_units.get(), call.arguments(), call.take_handles());
        let poll = match poll {
            Poll::Pending => Poll::Pending,
            Poll::Ready(result) => {
                self.calls.remove(index);
                Poll::Ready(result?)
            }
        };
        Some(Outcome::Polled(Reply { poll, held_units, arguments, kept }))
    }
}

impl OwnCall {
    fn new(start: Start) -> Self {
        let Start { mut step, operation, slot, waker, chosen, random, kinds, ledger, contents } = start;
        let id = step.id;
        let wanted = std::mem::take(&mut step.arguments);
        let mut story = Story::default();
        let line = story.add(Line { step: Some(Step::Call(step)), ..Line::default() });

        let shared = Rc::new(Shared {
            kinds: RefCell::new(kinds.iter().copied().map(Kind::new).collect()),
            story: story.into(),
            random: random.into(),
            ledger,
            checks_names: true,
            contents,
        });
        let state = CallState::new(shared.clone(), id, line, wanted);
        state.chosen.get_or_init(|| chosen);
        Self { future: operation(slot, Call(state.clone())), waker, state, shared }
    }

    fn arguments(&self) -> String {
        match &self.shared.story.borrow().lines[self.state.line].step {
            Some(Step::Call(call)) => call.arguments.clone(),
            _ => unreachable!("that line starts the call"),
        }
    }

    fn take_handles(&self) -> Vec<(usize, HandleName, ThreadSlot)> {
        let mut kept = Vec::new();
        for (index, kind) in self.shared.kinds.borrow_mut().iter_mut().enumerate() {
            for handle in kind.handles.drain(..) {
                let Description { name, share, .. } = kind.description;
                let Some(share) = share else {
                    Alarm::invalid(format!(
                        "under `multi_thread`, a kept handle needs a declaration: add `object.kind::<..>({name:?}).on_threads()`"
                    ))
                    .raise()
                };
                kept.push((index, handle.name, share(handle.slot.take().expect("no call has used it"))));
            }
        }
        kept
    }
}
