//! Applies steps on threads. A *part* has the steps that one thread makes in a row, while other threads make theirs.
//!
//! Invariant: the story has the parts one after the other, so no rule is checked until all of them are told.

use std::panic::resume_unwind;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use super::super::wakers::CallWaker;
use super::super::world::{Home, Polled, World};
use super::crew::{Answer, BLOCKED_AFTER, Crew};
use super::member::{Order, Outcome, Reply, Start};
use crate::alarm::{Alarm, Rule};
use crate::declare::call::Chosen;
use crate::declare::shared::{Description, Handle};
use crate::declare::thread_operations::ThreadSlot;
use crate::panics;
use crate::random::Random;
use crate::step::{CallId, CallStep, HandleName, Step, Thread};
use crate::story::Line;

/// What a [`World`] has under `multi_thread`.
pub(in crate::sequence) struct Threads {
    crew: Rc<Crew>,
    kinds: Arc<[Description]>,
    /// The thread of the latest step, unless that ran in parallel.
    current: Option<Thread>,
    /// Two threads have made steps in parallel.
    pub(in crate::sequence) has_overlapped: bool,
}

impl Threads {
    pub(in crate::sequence) fn new(crew: Rc<Crew>) -> Self {
        Self { crew, kinds: Arc::default(), current: None, has_overlapped: false }
    }
}

pub(super) struct Part {
    pub(super) thread: Thread,
    pub(super) steps: Vec<Step>,
}

/// A step with the index of the operation that it starts.
type Resolved = (Step, Option<usize>);

/// A step that has become an order.
struct Ordered {
    step: Step,
    /// Of the call that it starts.
    operation: Option<usize>,
    new_waker: Option<CallWaker>,
    chosen: Option<Chosen>,
}

impl World<'_> {
    fn threads(&mut self) -> &mut Threads {
        self.threads.as_mut().expect("it runs under `multi_thread`")
    }

    /// Moves the handles of the declaration to where threads can use them.
    pub(in crate::sequence) fn share_handles(&mut self) -> Result<(), Alarm> {
        let lacks_bounds = |name: &str| {
            Alarm::invalid(format!(
                "under `multi_thread`, calls run on other threads: add `.on_threads()` before the operations of `{name}`"
            ))
        };
        if let Some(operation) = self.object.operations.iter().find(|it| it.start_on_thread.is_none()) {
            return Err(lacks_bounds(operation.kind_name));
        }

        let mut descriptions = Vec::new();
        for kind in self.shared.kinds.borrow_mut().iter_mut() {
            let share = kind.description.share.ok_or_else(|| lacks_bounds(kind.description.name))?;
            for handle in &mut kind.handles {
                handle.thread_slot = handle.slot.take().map(share);
            }
            descriptions.push(kind.description);
        }
        self.threads().kinds = descriptions.into();
        Ok(())
    }

    /// Applies the steps of a story. Those before its first thread run on thread A.
    pub(in crate::sequence) async fn replay_on_threads(&mut self, steps: &[Step]) -> Result<(), Alarm> {
        let mut thread = Thread::A;
        let mut parts = Vec::<Part>::new();
        for step in steps {
            match (step, parts.last_mut()) {
                (Step::InParallel(thread), _) => parts.push(Part { thread: *thread, steps: Vec::new() }),
                (Step::OnThread(next), _) => {
                    self.apply_in_parallel(std::mem::take(&mut parts))?;
                    thread = *next;
                }
                (_, Some(part)) => part.steps.push(step.clone()),
                (_, None) => self.apply_on(thread, step).await?,
            }
        }
        self.apply_in_parallel(parts)
    }

    /// Applies one step, while no other call runs. A step on an open call has the thread of that call.
    pub(super) async fn apply_on(&mut self, thread: Thread, step: &Step) -> Result<(), Alarm> {
        let operation = match step {
            Step::Call(call) => Some(self.operation_of(call)?),
            _ if step.needs_thread() => None,
            _ => return self.apply(step).await.map(drop),
        };
        let thread = step.call().and_then(|id| self.thread_of(id)).unwrap_or(thread);
        if self.threads().current.replace(thread) != Some(thread) {
            self.tell(Step::OnThread(thread), "");
        }
        self.step_on(thread, step.clone(), operation);
        self.check_invariants()
    }

    pub(super) fn apply_in_parallel(&mut self, parts: Vec<Part>) -> Result<(), Alarm> {
        let mut resolved = Vec::<(Thread, Vec<_>)>::new();
        for Part { thread, steps } in parts {
            if resolved.iter().any(|other| other.0 == thread) {
                return Err(Alarm::invalid(format!("thread {thread} cannot run in parallel with itself")));
            }

            let mut with_operations = Vec::new();
            for step in steps {
                let owner = step.call().and_then(|id| self.thread_of(id));
                if !step.needs_thread() || owner.is_some_and(|owner| owner != thread) {
                    return Err(Alarm::invalid(format!(
                        "`{step}` cannot run in parallel on thread {thread}"
                    )));
                }
                let operation =
                    if let Step::Call(call) = &step { Some(self.operation_of(call)?) } else { None };
                with_operations.push((step, operation));
            }
            resolved.push((thread, with_operations));
        }

        if !resolved.is_empty() {
            self.threads().current = None;
            let threads_at_work = self.run_parts(resolved, true);
            self.threads().has_overlapped |= threads_at_work > 1;
        }
        self.check_invariants()
    }

    /// The step of an oracle. Returns whether it was possible.
    pub(in crate::sequence) fn step_on_thread(&mut self, step: Step, operation: Option<usize>) -> bool {
        let thread = step.call().and_then(|id| self.thread_of(id)).unwrap_or(Thread::A);
        self.step_on(thread, step, operation)
    }

    fn step_on(&mut self, thread: Thread, step: Step, operation: Option<usize>) -> bool {
        self.run_parts(vec![(thread, vec![(step, operation)])], false) > 0
    }

    pub(super) fn thread_of(&self, id: CallId) -> Option<Thread> {
        match self.calls.iter().find(|call| call.id == id)?.home {
            Home::Thread(thread) => Some(thread),
            Home::Here(_) => None,
        }
    }

    /// Polls a call that waits. The caller tells the story.
    pub(in crate::sequence) fn poll_on(&mut self, thread: Thread, index: usize) -> Poll<String> {
        let order = Order::Poll(self.calls[index].id, None);
        let Outcome::Polled(reply) = self.order_quietly(thread, order, self.name_of(index)) else {
            unreachable!("that thread has the call, and it waits")
        };
        self.take_reply(index, reply)
    }

    pub(in crate::sequence) fn close_on(&mut self, thread: Thread, id: CallId, name: &str) {
        self.order_quietly(thread, Order::Close(id), name);
    }

    fn order_quietly(&mut self, thread: Thread, order: Order, name: &str) -> Outcome {
        match self.threads().crew.run(vec![(thread, vec![order])]).remove(0) {
            Some(Answer { panic: Some(panic), .. }) => resume_unwind(panic),
            Some(Answer { mut outcomes, .. }) => outcomes.remove(0),
            None => blocked(thread, name).raise(),
        }
    }

    /// Returns how many of the threads have made a step.
    fn run_parts(&mut self, parts: Vec<(Thread, Vec<Resolved>)>, is_parallel: bool) -> usize {
        // These lines are for the log of a step that never returns. They are written again with their results.
        let lines_before = self.shared.story.borrow().lines.len();
        let mut jobs = Vec::new();
        let mut all_ordered = Vec::new();
        for (thread, steps) in parts {
            if is_parallel {
                self.tell(Step::InParallel(thread), "");
            }
            let (ordered, orders): (Vec<_>, Vec<_>) =
                steps.into_iter().filter_map(|(step, operation)| self.order_for(step, operation)).unzip();
            ordered.iter().for_each(|it| _ = self.tell(it.step.clone(), ""));
            jobs.push((thread, orders));
            all_ordered.push((thread, ordered));
        }

        let answers = self.threads().crew.run(jobs);
        self.shared.story.borrow_mut().cut(lines_before);

        let mut threads_at_work = 0;
        let mut first_panic = None;
        let mut first_blocked = None;
        for ((thread, ordered), answer) in all_ordered.into_iter().zip(answers) {
            if is_parallel {
                self.tell(Step::InParallel(thread), "");
            }
            if let Some(log) = &mut self.delivery {
                log.thread = is_parallel.then_some(thread);
            }
            let Some(Answer { outcomes, panic }) = answer else {
                ordered
                    .into_iter()
                    .for_each(|it| self.tell_unfinished(it, "no result: the thread is blocked"));
                first_blocked.get_or_insert(thread);
                continue;
            };

            threads_at_work += usize::from(outcomes.iter().any(|it| !matches!(it, Outcome::Impossible)));
            let mut ordered = ordered.into_iter();
            for (outcome, it) in outcomes.into_iter().zip(&mut ordered) {
                self.tell_outcome(thread, it, outcome);
            }
            if let Some(it) = ordered.next() {
                self.tell_unfinished(it, "panics");
            }
            first_panic = first_panic.or(panic);
        }

        if let Some(log) = &mut self.delivery {
            log.thread = None;
        }

        // A thread may be blocked only because another has panicked.
        if let Some(panic) = first_panic {
            resume_unwind(panic);
        }
        if let Some(thread) = first_blocked {
            blocked(thread, "").raise();
        }
        self.forget_used_up_handles();
        threads_at_work
    }

    /// `None` if its handle is gone.
    fn order_for(&mut self, step: Step, operation: Option<usize>) -> Option<(Ordered, Order)> {
        let needs_waker = matches!(step, Step::Call(_) | Step::PollWithNewWaker(_));
        let new_waker = if needs_waker { Some(CallWaker::new(&self.sleeper)) } else { None };
        let order = match &step {
            Step::Call(call) => Order::Start(self.start_order(call, operation?, new_waker.clone()?)?),
            Step::Poll(id) | Step::PollWithNewWaker(id) => Order::Poll(*id, new_waker.clone()),
            Step::Cancel(id) => Order::Cancel(*id),
            Step::Release(id) => Order::Release(*id),
            Step::Drop(handle) => Order::Drop(self.slot_of(handle)?),
            _ => unreachable!("`{step}` needs no thread"),
        };
        let chosen = if let Order::Start(start) = &order { Some(start.chosen.clone()) } else { None };
        Some((Ordered { step, operation, new_waker, chosen }, order))
    }

    fn start_order(&mut self, call: &CallStep, operation: usize, waker: CallWaker) -> Option<Box<Start>> {
        let random = self.shared.random.borrow_mut().as_mut().map(Random::split);
        Some(Box::new(Start {
            step: call.clone(),
            operation: self.object.operations[operation].start_on_thread.clone()?,
            slot: self.slot_of(&call.handle)?,
            waker,
            chosen: Chosen::default(),
            random,
            kinds: self.threads().kinds.clone(),
            ledger: self.shared.ledger,
            contents: self.shared.contents.clone(),
        }))
    }

    fn slot_of(&self, name: &HandleName) -> Option<ThreadSlot> {
        let kinds = self.shared.kinds.borrow();
        let kind = kinds.iter().find(|kind| kind.description.name == name.kind);
        if kind.is_none() && name.origin.call == CallId::DECLARATION {
            Alarm::invalid(format!("the declaration has no handle `{name}`")).raise();
        }
        kind?.handles.iter().find(|handle| handle.name == *name)?.thread_slot.clone()
    }

    fn tell_outcome(&mut self, thread: Thread, ordered: Ordered, outcome: Outcome) {
        let Ordered { step, operation, new_waker, .. } = ordered;
        let index = step.call().and_then(|id| self.calls.iter().position(|call| call.id == id));
        let reply = match outcome {
            Outcome::Impossible => return,
            Outcome::Polled(reply) => reply,
            Outcome::Dropped => {
                if let Some(index) = index {
                    self.remove_cancelled(index);
                }
                if let (Step::Drop(handle), Some(log)) = (&step, &mut self.delivery) {
                    log.note_drop(handle);
                }
                self.tell(step, "");
                return;
            }
        };

        if let (Step::Call(call), Some(operation), Some(waker)) = (&step, operation, &new_waker) {
            let line = self.open(operation, call, waker.clone(), |_, _| Home::Thread(thread));
            let polled = self.tell_reply(self.calls.len() - 1, reply, line);
            return self.count_start(operation, &polled);
        }

        let index = index.expect("its thread has polled it");
        let call = &mut self.calls[index];
        call.was_released |= matches!(step, Step::Release(_));
        if let Some(waker) = new_waker {
            call.waker = waker;
        }
        let line = self.tell(step, "");
        self.tell_reply(index, reply, line);
    }

    fn tell_reply(&mut self, index: usize, reply: Reply, line: usize) -> Polled {
        let kept_before = self.calls[index].state.kept.borrow().len();
        let poll = self.take_reply(index, reply);
        self.tell_poll(index, poll, Some(line), kept_before)
    }

    /// Copies the state of a call from its thread.
    fn take_reply(&self, index: usize, reply: Reply) -> Poll<String> {
        let state = &self.calls[index].state;
        state.held_units.set(reply.held_units);
        for (kind, name, slot) in reply.kept {
            state.kept.borrow_mut().push(name.clone());
            let handle = Handle { name, slot: Rc::default(), thread_slot: Some(slot) };
            self.shared.kinds.borrow_mut()[kind].handles.push(handle);
        }
        if let Some(Step::Call(call)) = &mut self.shared.story.borrow_mut().lines[state.line].step {
            call.arguments = reply.arguments;
        }
        reply.poll
    }

    fn tell_unfinished(&self, mut ordered: Ordered, remark: &str) {
        if let (Step::Call(call), Some(chosen)) = (&mut ordered.step, &ordered.chosen) {
            call.arguments = chosen.text();
        }
        self.shared.story.borrow_mut().add(Line {
            step: Some(ordered.step),
            is_implied: self.is_judging,
            remark: remark.to_owned(),
            place: ordered.operation.map(|index| self.object.operations[index].place),
        });
    }

    fn forget_used_up_handles(&self) {
        let is_empty = |slot: &ThreadSlot| slot.try_read().is_ok_and(|value| value.is_none());
        for kind in self.shared.kinds.borrow_mut().iter_mut() {
            kind.handles.retain(|handle| !handle.thread_slot.as_ref().is_some_and(is_empty));
        }
    }
}

fn blocked(thread: Thread, subject: &str) -> Alarm {
    // It may wait for a task that has panicked.
    if let Some(panic) = panics::take() {
        return panic;
    }
    let seconds = BLOCKED_AFTER.as_secs();
    Alarm::new(Rule::Hung, subject, format!("a step has blocked thread {thread} for {seconds} s"))
}
