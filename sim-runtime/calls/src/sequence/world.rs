//! An object with its open calls. Applies steps to it, and writes their story.
//!
//! A step that is not possible is skipped: after shrinking or a fix, a call may have ended sooner, or a handle may be missing.
//!
//! Invariant: a call that holds a guard is polled only by the step that releases it.

use std::fmt::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use super::delivery::log::Log;
use super::order::History;
use super::refusal::is_refusal;
use super::rest::{Quiet, show_wait_of};
use super::threads::parts::Threads;
use super::wakers::{CallWaker, Sleeper};
use super::{Care, Plan, Setup, declaration, note_progress};
use crate::alarm::{Alarm, DECLARATION, Rule};
use crate::counts::{CheckRow, Counts, OperationRow};
use crate::declare::call::{Call, CallState};
use crate::declare::object::Object;
use crate::declare::operations::{Access, CallFuture, Operation, Role};
use crate::declare::shared::{Handle, Shared};
use crate::panics::{self, ON_PURPOSE};
use crate::pipe::connection::{Acting, State};
use crate::step::{CallId, CallStep, HandleName, Step, Thread};
use crate::story::{Change, Line};
use crate::text::start_of;

const MOST_RESULT_LETTERS: usize = 100;

pub(super) const TASKS: &str = "background tasks";

/// Where the future of a call is.
pub(super) enum Home {
    Here(CallFuture),
    Thread(Thread),
}

pub(super) struct OpenCall {
    pub(super) id: CallId,
    /// Its index in [`Object::operations`].
    pub(super) operation: usize,
    pub(super) state: Rc<CallState>,
    pub(super) home: Home,
    pub(super) waker: CallWaker,
    /// It has gone on after a guard.
    pub(super) was_released: bool,
    /// An oracle has started it.
    is_added: bool,
}

impl OpenCall {
    pub(super) fn holds(&self) -> bool {
        self.state.held_units.get().is_some()
    }
}

/// The result of a poll.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Polled {
    Waits,
    Holds,
    Returns(String),
}

impl Polled {
    /// As a story says it.
    pub(super) fn remark(&self) -> String {
        match self {
            Self::Waits => "waits".to_owned(),
            Self::Holds => "holds a guard".to_owned(),
            Self::Returns(result) if result == "()" => "returns".to_owned(),
            Self::Returns(result) if result == ON_PURPOSE => result.clone(),
            Self::Returns(result) => {
                let (start, mark) = start_of(result, MOST_RESULT_LETTERS);
                format!("returns {start}{mark}")
            }
        }
    }
}

pub(super) struct World<'a> {
    pub(super) setup: &'a Setup,
    pub(super) care: Care,
    pub(super) shared: Rc<Shared>,
    pub(super) object: Object,
    /// In the order of their starts.
    pub(super) calls: Vec<OpenCall>,
    pub(super) last_call: CallId,
    pub(super) sleeper: Arc<Sleeper>,
    /// Only if the object is to have a sequential order.
    pub(super) history: Option<History>,
    /// Only if the declaration requires delivery.
    pub(super) delivery: Option<Log>,
    /// The result of the latest check.
    pub(super) has_check_held: bool,
    /// The steps that follow are no part of the sequence.
    pub(super) is_judging: bool,
    /// The calls that the object has refused since then.
    pub(super) refused: Vec<CallId>,
    /// See [`super::Sequence::shows_waits`].
    pub(super) shows_waits: bool,
    /// The call that waits for ever, according to an alarm.
    pub(super) failed_call: Option<CallId>,
    /// Its alarm counts only with more than [`Care::Quick`].
    pub(super) is_suspicion: bool,
    /// Whether the second call also replaces calls on `&T`, and whether there has been such a call.
    pub(super) replaces_calls: bool,
    pub(super) could_replace_calls: bool,
    /// How long a wait for all timers has lasted that a periodic task has cut short.
    pub(super) shortened_rest: Option<Duration>,
    /// Whether each of them has judged this sequence.
    pub(super) checks: Vec<CheckRow>,
    /// It must not be dropped.
    pub(super) is_broken: bool,
    pub(super) has_had_holder: bool,
    /// Only under `multi_thread`.
    pub(super) threads: Option<Threads>,
}

impl<'a> World<'a> {
    pub(super) fn new(setup: &'a Setup, shared: Rc<Shared>, plan: Plan<'_>) -> Self {
        let mut choices = Vec::new();
        let mut care = Care::Quick;
        if let Plan::Steps(steps, of_plan) = plan {
            care = of_plan;
            for step in steps {
                if let Step::Choose { name, value } = step {
                    choices.push((name.clone(), value.clone()));
                }
            }
        }

        Self {
            setup,
            care,
            object: Object::new(shared.clone(), choices),
            shared,
            calls: Vec::new(),
            last_call: CallId::DECLARATION,
            sleeper: Arc::default(),
            history: None,
            delivery: None,
            has_check_held: false,
            is_judging: false,
            refused: Vec::new(),
            shows_waits: false,
            failed_call: None,
            is_suspicion: false,
            replaces_calls: false,
            could_replace_calls: false,
            shortened_rest: None,
            checks: Vec::new(),
            is_broken: false,
            has_had_holder: false,
            threads: None,
        }
    }

    pub(super) async fn declare(&mut self) -> Result<(), Alarm> {
        self.enter(DECLARATION);
        let mut future = (self.setup.declaration)(&mut self.object);
        let result = declaration::run(future.as_mut(), self.setup, &self.sleeper).await;
        if result.is_err() {
            if self.shows_waits {
                show_wait_of(future.as_mut()).await;
            }
            // It stays as it waits, so that the report can tell where, and what lies in its pipes.
            std::mem::forget(future);
            // It may wait for a task that has panicked.
            return self.check_invariants().and(result);
        }
        drop(future);

        if let Some((name, _)) = self.object.wanted.get_mut().first() {
            return Err(Alarm::invalid(format!("the declaration has no choice `{name}`")));
        }
        self.object.pipes.iter().for_each(|pipe| pipe.with(State::forget_declaration));
        self.delivery = self.shared.contents.get().cloned().map(Log::new);
        if self.threads.is_some() {
            self.share_handles()?;
        } else if self.object.is_sequential {
            self.history = Some(History::default());
        }
        self.check_invariants()
    }

    /// Returns whether the step was possible.
    pub(super) async fn apply(&mut self, step: &Step) -> Result<bool, Alarm> {
        let is_possible = match step {
            Step::Choose { .. } => true,
            Step::Close | Step::Stop(_) | Step::DiskError(_) => {
                return Err(Alarm::invalid(format!("the step `{step}` needs the crash test of a store")));
            }
            Step::OnThread(_) | Step::InParallel(_) => {
                return Err(Alarm::invalid(format!(
                    "`{step}` needs a test with `#[sim_tokio::test(flavor = \"multi_thread\")]`"
                )));
            }
            Step::Call(call) => self.start(self.operation_of(call)?, call),
            Step::Poll(id) | Step::PollWithNewWaker(id) => self.poll_as_step(*id, step).is_some(),
            Step::Cancel(id) => self.cancel(*id)?,
            Step::Release(id) => self.release(*id),
            Step::Drop(handle) => self.drop_handle(handle)?,
            Step::Pipe(step) => self.apply_to_pipe(step)?,
            Step::RunTasks => {
                self.tell(step.clone(), TASKS);
                self.run_tasks().await;
                true
            }
            Step::RunAll => {
                self.tell(step.clone(), TASKS);
                self.rest(Quiet::MOMENT).await?;
                true
            }
            Step::Wait(time) => {
                self.tell(step.clone(), TASKS);
                self.history = None;
                self.wait(*time).await;
                true
            }
        };
        self.check_invariants()?;
        Ok(is_possible)
    }

    pub(super) fn operation_of(&self, call: &CallStep) -> Result<usize, Alarm> {
        let CallStep { handle: HandleName { kind, .. }, operation: name, .. } = call;
        let is_named = |it: &Operation| it.name == name && it.kind_name == kind && it.role != Role::Check;
        let index = self.object.operations.iter().position(is_named);
        index.ok_or_else(|| Alarm::invalid(format!("the declaration has no operation `{kind}.{name}`")))
    }

    pub(super) fn start(&mut self, operation: usize, step: &CallStep) -> bool {
        if self.threads.is_some() {
            return self.step_on_thread(Step::Call(step.clone()), Some(operation));
        }

        let Operation { kind, access, .. } = self.object.operations[operation];
        let slot = {
            let handles = &mut self.shared.kinds.borrow_mut()[kind].handles;
            let is_target =
                |handle: &Handle| handle.name.origin == step.handle.origin && allows(handle, access);
            let Some(index) = handles.iter().position(is_target) else { return false };
            if access == Access::Consuming { handles.remove(index).slot } else { handles[index].slot.clone() }
        };

        let home = |operation: &Operation, call| Home::Here((operation.start)(slot, call));
        let line = self.open(operation, step, CallWaker::new(&self.sleeper), home);
        let polled = self.poll(self.calls.len() - 1, Some(line));
        self.count_start(operation, &polled);
        true
    }

    /// Adds a call before its first poll, and returns its line.
    pub(super) fn open(
        &mut self,
        operation: usize,
        step: &CallStep,
        waker: CallWaker,
        home: impl FnOnce(&Operation, Call) -> Home,
    ) -> usize {
        let Operation { name, place, .. } = self.object.operations[operation];
        let id = step.id;
        self.last_call = self.last_call.max(id);
        // The call adds the arguments that it really chooses.
        let told =
            CallStep { id, handle: step.handle.clone(), operation: name.into(), arguments: String::new() };
        let line = self.tell(Step::Call(told), name);
        let has_rival = self.calls.iter().any(|call| !call.holds());
        if let Some(history) = &mut self.history {
            history.begin(id, line, has_rival);
        }
        if let Some(log) = &mut self.delivery {
            log.begin(id, operation, step.handle.clone());
        }

        let state = CallState::new(self.shared.clone(), id, line, step.arguments.clone());
        let home = home(&self.object.operations[operation], Call(state.clone()));
        let is_added = self.is_judging;
        self.calls.push(OpenCall { id, operation, state, home, waker, was_released: false, is_added });

        self.shared.story.borrow_mut().edit(line, |line| line.place = Some(place));
        self.object.operations[operation].calls.started += u64::from(!is_added);
        line
    }

    pub(super) fn count_start(&mut self, operation: usize, first: &Polled) {
        self.object.operations[operation].calls.waited +=
            u64::from(*first == Polled::Waits && !self.is_judging);
    }

    pub(super) fn waiting_call(&self, id: CallId) -> Option<usize> {
        self.calls.iter().position(|call| call.id == id && !call.holds())
    }

    /// Whether that call is open, and its operation is cancel safe.
    pub(super) fn may_cancel(&self, id: CallId) -> bool {
        self.calls.iter().any(|call| call.id == id && self.object.operations[call.operation].may_be_cancelled)
    }

    pub(super) fn name_of(&self, index: usize) -> &'static str {
        self.object.operations[self.calls[index].operation].name
    }

    fn poll_as_step(&mut self, id: CallId, step: &Step) -> Option<Polled> {
        let index = self.waiting_call(id)?;
        if let Step::PollWithNewWaker(_) = step {
            self.calls[index].waker = CallWaker::new(&self.sleeper);
        }
        let line = self.tell(step.clone(), self.name_of(index));
        Some(self.poll(index, Some(line)))
    }

    /// A poll that is no step. The story has it only if the call then no longer waits, or if the poll does not return.
    pub(super) fn poll_quietly(&mut self, index: usize) -> Polled {
        self.enter(self.name_of(index));
        let line = self.add_implied_poll(self.calls[index].id);

        let polled = self.poll(index, Some(line));
        if polled == Polled::Waits {
            self.shared.story.borrow_mut().cut(line);
        }
        polled
    }

    /// The same for one of many polls in a row. To tell each of those beforehand would take most of their time.
    pub(super) fn poll_again(&mut self, index: usize) -> Polled {
        note_progress();
        self.poll(index, None)
    }

    fn add_implied_poll(&self, id: CallId) -> usize {
        let line = Line { step: Some(Step::Poll(id)), is_implied: true, ..Line::default() };
        self.shared.story.borrow_mut().add(line)
    }

    /// `line` gets the result.
    fn poll(&mut self, index: usize, line: Option<usize>) -> Polled {
        let call = &mut self.calls[index];
        let kept_before = call.state.kept.borrow().len();
        let poll = match call.home {
            Home::Here(ref mut future) => {
                call.waker.clear();
                let _acting = Acting::begin(call.id);
                future.as_mut().poll(&mut Context::from_waker(&call.waker.waker))
            }
            Home::Thread(thread) => self.poll_on(thread, index),
        };
        self.tell_poll(index, poll, line, kept_before)
    }

    /// Before that poll, the call had kept so many handles.
    pub(super) fn tell_poll(
        &mut self,
        index: usize,
        poll: Poll<String>,
        line: Option<usize>,
        kept_before: usize,
    ) -> Polled {
        let call = &self.calls[index];
        let id = call.id;
        let polled = match poll {
            Poll::Ready(result) => Polled::Returns(result),
            Poll::Pending if call.holds() => Polled::Holds,
            Poll::Pending => Polled::Waits,
        };
        if polled == Polled::Waits && line.is_none() {
            return polled;
        }

        let line = line.unwrap_or_else(|| self.add_implied_poll(id));
        let call = &self.calls[index];
        let mut remark = polled.remark();
        for (index, handle) in call.state.kept.borrow()[kept_before..].iter().enumerate() {
            let _ = write!(remark, "{} {handle}", if index == 0 { ", keeps" } else { " and" });
        }
        self.shared.story.borrow_mut().edit(line, |line| line.remark = remark);
        if polled == Polled::Waits {
            return polled;
        }

        if !call.is_added && !call.was_released {
            self.object.operations[call.operation].calls.ended += 1;
        }
        if let Some(history) = &mut self.history {
            history.end(id, &polled);
        }
        match &polled {
            Polled::Returns(result) => {
                let call = self.calls.remove(index);
                if let Some(log) = &mut self.delivery {
                    log.end(id, result, !call.state.kept.borrow().is_empty());
                }
                if self.object.operations[call.operation].role == Role::Check {
                    self.has_check_held = result == "true";
                }
                if self.is_judging && is_refusal(result) {
                    self.refused.push(id);
                }
            }
            _ => self.has_had_holder = true,
        }
        polled
    }

    pub(super) fn cancel(&mut self, id: CallId) -> Result<bool, Alarm> {
        let Some(index) = self.waiting_call(id).filter(|_| self.may_cancel(id)) else { return Ok(false) };
        if self.threads.is_some() {
            // Tasks may drop tokens at the same time, so no loss is blamed on the cancellation.
            return Ok(self.step_on_thread(Step::Cancel(id), None));
        }
        let name = self.name_of(index);
        self.tell(Step::Cancel(id), name);

        let call = self.remove_cancelled(index);
        let operation = &self.object.operations[call.operation];
        // Such a call may own a receiver with its messages, or a value that it has received.
        let may_own_tokens = operation.access == Access::Consuming || call.was_released;
        match &mut self.history {
            Some(history) if !may_own_tokens => history.cancel(id),
            _ => self.history = None,
        }

        self.shared.ledger.accounts().destroyed.clear();
        drop(call);
        let lost = self.shared.ledger.accounts().destroyed.iter().find(|token| token.call != id).copied();
        match lost {
            Some(token) if !may_own_tokens && self.setup.checks(Rule::LostToken) => {
                let evidence =
                    format!("the cancellation of {id} destroys token{token}, which no call has received");
                Err(Alarm::new(Rule::LostToken, name, evidence))
            }
            _ => Ok(true),
        }
    }

    pub(super) fn remove_cancelled(&mut self, index: usize) -> OpenCall {
        let call = self.calls.remove(index);
        self.object.operations[call.operation].calls.cancelled += u64::from(!call.is_added);
        if let Some(log) = &mut self.delivery {
            log.cancel(call.id);
        }
        call
    }

    pub(super) fn release(&mut self, id: CallId) -> bool {
        if self.threads.is_some() {
            return self.step_on_thread(Step::Release(id), None);
        }
        let Some(index) = self.calls.iter().position(|call| call.id == id && call.holds()) else {
            return false;
        };
        let line = self.tell(Step::Release(id), self.name_of(index));
        if let Some(history) = &mut self.history {
            history.begin(id, line, false);
        }

        self.calls[index].state.held_units.set(None);
        self.calls[index].was_released = true;
        self.poll(index, Some(line));
        true
    }

    fn drop_handle(&mut self, name: &HandleName) -> Result<bool, Alarm> {
        let handle = {
            let mut kinds = self.shared.kinds.borrow_mut();
            let Some(kind) = kinds.iter_mut().find(|kind| kind.description.name == name.kind) else {
                // A call would have made it, with its kind.
                if name.origin.call != CallId::DECLARATION {
                    return Ok(false);
                }
                return Err(Alarm::invalid(format!("the declaration has no handle `{name}`")));
            };
            let is_target =
                |handle: &Handle| handle.name.origin == name.origin && allows(handle, Access::Consuming);
            let Some(index) = kind.handles.iter().position(is_target) else { return Ok(false) };
            kind.handles.remove(index)
        };

        let line = self.tell(Step::Drop(name.clone()), &name.kind);
        if let Some(history) = &mut self.history {
            history.note_drop(line);
        }
        if let Some(log) = &mut self.delivery {
            log.note_drop(name);
        }
        drop(handle);
        Ok(true)
    }

    /// Adds the line of a step that is about to run the code of `subject`.
    pub(super) fn tell(&self, step: Step, subject: &str) -> usize {
        self.enter(subject);
        self.shared.story.borrow_mut().add(Line {
            step: Some(step),
            is_implied: self.is_judging,
            ..Line::default()
        })
    }

    /// The code of `subject` runs next.
    pub(super) fn enter(&self, subject: &str) {
        note_progress();
        self.shared.story.borrow().tell(Change::Subject(subject));
    }

    /// The rules that hold after every poll.
    pub(super) fn check_invariants(&self) -> Result<(), Alarm> {
        if let Some(alarm) = self.object.pipes.iter().find_map(|pipe| pipe.endless_loop()) {
            return Err(alarm);
        }
        if let Some(panic) = panics::take()
            && self.setup.checks(Rule::Panic)
        {
            return Err(panic);
        }
        if let Some(token) = self.shared.ledger.accounts().dropped_twice
            && self.setup.checks(Rule::DroppedTwice)
        {
            return Err(Alarm::new(
                Rule::DroppedTwice,
                "",
                format!("token{token} is dropped more often than it was made"),
            ));
        }

        let Some(most) = self.object.most_units else { return Ok(()) };
        let units =
            self.calls.iter().filter_map(|call| call.state.held_units.get()).fold(0, usize::saturating_add);
        if units <= most {
            return Ok(());
        }
        let holders =
            Vec::from_iter(self.calls.iter().filter(|call| call.holds()).map(|call| call.id.to_string()));
        let evidence = format!("{units} units are held, but the limit is {most}: {}", holders.join(", "));
        Err(Alarm::new(Rule::Limit, "", evidence))
    }

    /// Adds the calls since the last time.
    pub(super) fn add_counts_to(&mut self, counts: &mut Counts) {
        for operation in &mut self.object.operations {
            if operation.role != Role::Check {
                let calls = std::mem::take(&mut operation.calls);
                counts.add_operation(OperationRow {
                    kind: operation.kind_name.into(),
                    name: operation.name.into(),
                    calls,
                });
            }
        }
    }

    /// Drops the calls, the handles, and what the operations have captured.
    pub(super) fn drop_object(&mut self) {
        self.enter("the end");
        // One by one: after a panic of one destructor, that of another could abort the process.
        while let Some(call) = self.calls.pop() {
            if let Home::Thread(thread) = call.home {
                self.close_on(thread, call.id, self.object.operations[call.operation].name);
            }
            drop(call);
        }
        while let Some(handle) = self.take_any_handle() {
            drop(handle);
        }
        self.object.operations.clear();
    }

    fn take_any_handle(&self) -> Option<Handle> {
        self.shared.kinds.borrow_mut().iter_mut().find_map(|kind| kind.handles.pop())
    }
}

/// Whether the open calls of `handle` leave it free for one with this `access`.
pub(super) fn allows(handle: &Handle, access: Access) -> bool {
    match (access, &handle.thread_slot) {
        (Access::Shared, None) => handle.slot.try_borrow().is_ok(),
        (Access::Shared, Some(slot)) => slot.try_read().is_ok(),
        (Access::Exclusive | Access::Consuming, None) => handle.slot.try_borrow_mut().is_ok(),
        (Access::Exclusive | Access::Consuming, Some(slot)) => slot.try_write().is_ok(),
    }
}
