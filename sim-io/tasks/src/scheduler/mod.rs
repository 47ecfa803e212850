//! Holds the ready tasks of one runtime or `LocalSet` back, until the run chooses one. It is a pure state machine.
//!
//! ```text
//!   tokio's queue ──Offer──► held ──the sentinel has come round: Turn──► Ask ──Chosen──► Poll
//!         ▲                                                                               │
//!         └────────────────────────────────SendSentinel◄───────────────────────EndOfTurn──┘
//! ```
//!
//! tokio's queue cannot be read. So the driver puts a *sentinel* at its end, and when that comes round, all tasks before it have been
//! offered. The sentinel also keeps the runtime from going to sleep, or from moving a paused clock.
//!
//! The main future takes part as task 0. tokio polls it outside its queue, so it has events of its own.
//!
//! tokio looks at its events, and so wakes the tasks that have yielded, when its queue is empty or after 61 polls. The rounds of the
//! sentinel count as polls, so that look can come *early*. With a paused clock, the steps that it wakes wait for the ready ones.
//! tokio would have run the ready steps in their order, and so they wait for *generations* of steps, not for a number of turns. A
//! generation consists of the steps that are ready when the previous one has run. It has at least one step, so 61 generations contain
//! all that tokio would have run first, whatever the number of tasks and their order here.
//!
//! A `LocalSet` also counts to 61, and then polls the future in its `run_until`, which ends a yield. No driver can hold that poll back.
//! So while the clock is paused, they do not offer the tasks of a `LocalSet` here, but poll them at once.
//!
//! Invariants: while a task is held, the scheduler has a sentinel; the run hears of each ready step at most once.
//! Not here: what a sentinel is made of, and how a task is polled (the drivers); the choice (`tokio_order` in crate `sim-runtime`).

#[cfg(test)]
mod tests;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::tokio_order::{Step, Turn};

use crate::layout::EVENT_INTERVAL;

/// The number of the main future.
pub const MAIN: u64 = 0;

/// A sentinel that goes round so often lets tokio look at its events. The tasks that it finds are offered in the last two rounds.
pub const ROUNDS_UNTIL_EVENTS: u64 = EVENT_INTERVAL + 2;

/// What a driver has seen. `T` is its reference to a ready task.
#[derive(Copy, Clone, Debug)]
pub enum Event<T> {
    /// tokio wants to poll a task.
    Offer(Step, T),
    /// The same for a task that was woken early.
    OfferEarly(Step, T),
    /// The main future is woken.
    WakeMain,
    /// It is woken early.
    WakeMainEarly,
    /// tokio wants to poll the main future. A driver that cannot poll it holds its wake back instead, and never has this event.
    OfferMain {
        /// Whether any task may run before it.
        has_rivals: bool,
    },
    /// The sentinel has come round.
    Turn,
    /// The run has answered [`Call::Ask`] with the number of a task.
    Chosen(u64),
    /// A poll has ended.
    Polled {
        /// Whether the tasks that are ready outside tokio's queue are to compete in the next turn.
        is_gather_due: bool,
    },
    /// The poll of a turn has ended. A driver that does not see that sends the sentinel again in any case.
    EndOfTurn,
    /// tokio shuts its tasks down, and has come to the one with this number, if that has one.
    Close(Option<u64>),
}

/// What the driver does next.
#[derive(PartialEq, Eq, Debug)]
pub enum Call<T> {
    /// It returns to tokio.
    Return,
    /// It puts the sentinel at the end of tokio's queue.
    SendSentinel,
    /// It no longer needs the sentinel.
    FreeSentinel,
    /// It lets tokio collect the tasks that have yielded or were woken from outside, and then repeats the event.
    Gather,
    /// It asks the run, and answers with [`Event::Chosen`].
    Ask(Choice),
    /// It polls this task.
    Poll(T),
    /// It polls the main future, or lets tokio do so.
    PollMain(Step),
    /// It has tokio offer the main future again, which happens after the tasks in the queue.
    RepeatMain,
    /// It gives up its reference to this task.
    Release(T),
}

/// The question of one turn.
#[derive(PartialEq, Eq, Debug)]
pub struct Choice {
    arrived: Vec<Step>,
    last: Option<Step>,
    /// The number of steps that can win.
    candidates: usize,
}

impl Choice {
    /// The winner, if it has no rival and the run has not heard of it. The run then need not be asked.
    pub fn obvious(&self) -> Option<u64> {
        match (&self.arrived[..], self.candidates) {
            ([only], 1) => Some(only.task),
            _ => None,
        }
    }

    /// As a question for the run's queue with this number.
    pub fn into_turn(self, queue: u64) -> Turn {
        Turn { queue, arrived: self.arrived, last: self.last }
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Main {
    Asleep,
    /// It does not compete while tasks are ready.
    Yielding {
        /// The last generation for which it waits.
        until: u64,
        /// Whether tokio has come to it since the latest turn.
        is_offered: bool,
    },
    /// tokio would run all tasks first, also later ones. It has waited so many turns.
    Woken(u64),
    /// It has a place among the ready steps.
    Ready,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Gather {
    NotDue,
    Due,
    /// The sentinel is on its longer way.
    Begun,
}

/// The ready steps of a runtime or a `LocalSet`.
pub struct Scheduler<T> {
    /// By their numbers. Invariant: unless it is empty, `has_sentinel` is set.
    held: OrderedMap<u64, T>,
    /// The steps that the run has not heard of. Invariant: each is of a held task or of a ready main future, unless `is_closed`.
    arrived: Vec<Step>,
    /// The steps that were woken early, and do not compete yet, each with the last generation for which it waits.
    /// Invariants: each is of a held task, unless `is_closed`; those generations ascend.
    early: Vec<(Step, u64)>,
    /// Generations are counted only while a step waits for them.
    generation: u64,
    /// The tasks of the current generation that have not run.
    rest_of_generation: OrderedSet<u64>,
    /// It is in tokio's queue, or its turn is under way.
    has_sentinel: bool,
    /// The latest call was [`Call::Ask`].
    is_asking: bool,
    main: Main,
    main_polls: u64,
    gather: Gather,
    is_closed: bool,
}

impl<T> Default for Scheduler<T> {
    fn default() -> Self {
        Self {
            held: OrderedMap::new(),
            arrived: Vec::new(),
            early: Vec::new(),
            generation: 0,
            rest_of_generation: OrderedSet::new(),
            has_sentinel: false,
            is_asking: false,
            main: Main::Asleep,
            main_polls: 0,
            gather: Gather::NotDue,
            is_closed: false,
        }
    }
}

impl<T> Scheduler<T> {
    /// # Panics
    /// If the driver has broken the order of the picture, or the run has chosen a task that is not ready.
    pub fn on(&mut self, event: Event<T>) -> Call<T> {
        let is_answer = matches!(event, Event::Chosen(_));
        assert_eq!(is_answer, self.is_asking, "an answer follows each question, and nothing else");
        self.is_asking = false;

        let call = match event {
            Event::Offer(step, task) => {
                self.arrived.push(step);
                self.hold(step, task)
            }
            Event::OfferEarly(step, task) => {
                self.early.push((step, self.generation + EVENT_INTERVAL));
                self.hold(step, task)
            }
            Event::WakeMain => self.wake_main(Main::Woken(0)),
            Event::WakeMainEarly => {
                self.wake_main(Main::Yielding { until: self.generation + EVENT_INTERVAL, is_offered: false })
            }
            Event::OfferMain { has_rivals } => self.offer_main(has_rivals),
            Event::Turn => self.take_turn(),
            Event::Chosen(number) => self.run(number),
            Event::Polled { is_gather_due } => {
                self.gather = if is_gather_due { Gather::Due } else { Gather::NotDue };
                Call::Return
            }
            Event::EndOfTurn => self.end_turn(),
            Event::Close(number) => self.close(number),
        };

        assert!(
            self.has_sentinel || self.held.is_empty() || self.is_closed,
            "nothing leads to the held tasks"
        );
        call
    }

    /// Whether the sentinel is in tokio's queue, or has its turn.
    pub fn has_sentinel(&self) -> bool {
        self.has_sentinel
    }

    /// Whether tokio has begun to shut its tasks down.
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Whether nothing is ready or due. A task that has no rival in tokio's queue either can then be polled without a turn.
    pub fn is_idle(&self) -> bool {
        !self.has_sentinel && self.main == Main::Asleep && self.gather == Gather::NotDue
    }

    /// Whether the main future waits for [`Event::OfferMain`], should no turn choose it.
    pub fn holds_main(&self) -> bool {
        matches!(self.main, Main::Ready | Main::Yielding { .. })
    }

    /// In the order of their spawning.
    pub fn held(&self) -> impl Iterator<Item = &T> {
        self.held.values()
    }

    fn hold(&mut self, step: Step, task: T) -> Call<T> {
        assert_ne!(step.task, MAIN, "the main future is not in tokio's queue");
        let earlier = self.held.insert(step.task, task);
        assert!(earlier.is_none(), "task {} is offered while it is held", step.task);

        if self.has_sentinel {
            return Call::Return;
        }
        self.has_sentinel = true;
        Call::SendSentinel
    }

    fn wake_main(&mut self, woken: Main) -> Call<T> {
        if self.main == Main::Asleep {
            self.main = woken;
        }
        Call::Return
    }

    fn offer_main(&mut self, has_rivals: bool) -> Call<T> {
        match self.main {
            Main::Asleep => Call::Return,
            Main::Woken(_) | Main::Yielding { .. } if !has_rivals => self.poll_main(),
            Main::Yielding { .. } if self.has_sentinel => Call::Return,
            // The tasks that it waits for are still in tokio's queue.
            Main::Yielding { until, is_offered: false } => {
                self.main = Main::Yielding { until, is_offered: true };
                Call::RepeatMain
            }
            // Tasks in tokio's queue may not have been offered yet. Until they are, the main future is its own sentinel.
            Main::Woken(_) | Main::Yielding { .. } => {
                self.enqueue_main();
                Call::RepeatMain
            }
            Main::Ready if self.has_sentinel => Call::Return,
            Main::Ready if self.gather == Gather::Due => {
                self.gather = Gather::NotDue;
                Call::Gather
            }
            Main::Ready => self.ask(None),
        }
    }

    fn take_turn(&mut self) -> Call<T> {
        assert!(self.has_sentinel, "a sentinel that was not sent has come round");
        let is_any_ready = !self.held.is_empty() || self.main != Main::Asleep;
        if self.is_closed || !is_any_ready {
            self.has_sentinel = false;
            return Call::FreeSentinel;
        }

        match self.gather {
            Gather::Due => {
                self.gather = Gather::Begun;
                Call::Gather
            }
            // Tasks that were woken together with the sentinel may be behind it.
            Gather::Begun => {
                self.gather = Gather::NotDue;
                Call::SendSentinel
            }
            Gather::NotDue => {
                self.age_early();
                let last = self.age_main();
                self.ask(last)
            }
        }
    }

    fn has_only_early_tasks(&self) -> bool {
        self.held.len() == self.early.len()
    }

    /// Lets the steps that were woken early compete, once all steps have run that tokio would have run first.
    fn age_early(&mut self) {
        if self.early.is_empty() && !matches!(self.main, Main::Yielding { .. }) {
            return;
        }

        let is_main_first = matches!(self.main, Main::Woken(_) | Main::Ready);
        if !self.early.is_empty() && self.has_only_early_tasks() && !is_main_first {
            self.admit_early(u64::MAX);
        } else if self.rest_of_generation.is_empty() {
            self.admit_early(self.generation);
            self.begin_generation();
        }
    }

    /// Ends the waits for the generations up to `ended`.
    fn admit_early(&mut self, ended: u64) {
        // After its look, tokio polls the main future before its queue.
        if matches!(self.main, Main::Yielding { until, .. } if until <= ended) {
            self.enqueue_main();
        }
        let due = self.early.partition_point(|(_, until)| *until <= ended);
        self.arrived.extend(self.early.drain(..due).map(|(step, _)| step));
    }

    fn begin_generation(&mut self) {
        self.generation += 1;
        self.rest_of_generation = self.held.keys().copied().collect();
        for (step, _) in &self.early {
            self.rest_of_generation.remove(&step.task);
        }
        if matches!(self.main, Main::Woken(_) | Main::Ready) {
            self.rest_of_generation.insert(MAIN);
        }
    }

    fn note_run(&mut self, number: u64) {
        // It is nearly always empty, and a search is dear in a build that is not optimised.
        if !self.rest_of_generation.is_empty() {
            self.rest_of_generation.remove(&number);
        }
    }

    /// Counts a turn of a woken main future. Returns its step while that comes after all tasks.
    fn age_main(&mut self) -> Option<Step> {
        let turns = match self.main {
            Main::Asleep | Main::Ready => return None,
            Main::Yielding { until, .. } if !self.held.is_empty() => {
                self.main = Main::Yielding { until, is_offered: false };
                return None;
            }
            Main::Yielding { .. } => 0,
            Main::Woken(turns) => turns,
        };

        // tokio lets later tasks overtake the main future, but not for ever.
        if turns + 1 >= EVENT_INTERVAL {
            self.enqueue_main();
            return None;
        }
        self.main = Main::Woken(turns + 1);
        Some(self.main_step())
    }

    fn enqueue_main(&mut self) {
        self.arrived.push(self.main_step());
        self.main = Main::Ready;
    }

    fn ask(&mut self, last: Option<Step>) -> Call<T> {
        let ready = self.held.len() - self.early.len() + usize::from(self.main == Main::Ready);
        assert!(self.arrived.len() <= ready, "{:?} have arrived, but {ready} steps are ready", self.arrived);

        self.is_asking = true;
        let candidates = ready + usize::from(last.is_some());
        Call::Ask(Choice { arrived: std::mem::take(&mut self.arrived), last, candidates })
    }

    fn run(&mut self, number: u64) -> Call<T> {
        if number == MAIN {
            return self.poll_main();
        }
        self.note_run(number);
        match self.held.remove(&number) {
            Some(task) => Call::Poll(task),
            None => panic!("task {number} is chosen, but not held"),
        }
    }

    fn poll_main(&mut self) -> Call<T> {
        assert_ne!(self.main, Main::Asleep, "the main future is chosen, but not woken");
        let step = self.main_step();
        self.main = Main::Asleep;
        self.main_polls += 1;
        self.note_run(MAIN);

        // In tokio's queue, they are before the tasks that this poll wakes.
        if !self.is_closed && self.has_only_early_tasks() {
            self.admit_early(u64::MAX);
        }
        Call::PollMain(step)
    }

    fn main_step(&self) -> Step {
        Step { task: MAIN, polls: self.main_polls, code: 0 }
    }

    fn end_turn(&mut self) -> Call<T> {
        assert!(self.has_sentinel, "a turn ends that has not begun");
        self.has_sentinel = !self.held.is_empty();
        if self.has_sentinel { Call::SendSentinel } else { Call::FreeSentinel }
    }

    fn close(&mut self, number: Option<u64>) -> Call<T> {
        self.is_closed = true;
        match number.and_then(|number| self.held.remove(&number)) {
            Some(task) => Call::Release(task),
            None => Call::Return,
        }
    }
}
