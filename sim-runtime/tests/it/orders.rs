//! The default schedule reaches every order of tasks that is possible, and no other. A timeline can pin each of them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_runtime::decision::{DecisionKind, DecisionLog};
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::schedule::Schedule;
use sim_runtime::sync::watch;
use sim_runtime::time::sleep;
use sim_runtime::{Options, World, spawn, yield_now};

/// What a task does after a step.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Op {
    Yield,
    /// Sleeps for 100 µs.
    Sleep,
    /// Spawns an empty task, and awaits it.
    Helper,
    /// Opens the one gate of the program, and goes on.
    Open,
    AwaitGate,
    /// Spawns the task with this number, and goes on.
    Spawn(usize),
}

/// Each task notes its number before its first operation and after each.
#[derive(Clone, Debug)]
struct Program {
    tasks: Vec<Vec<Op>>,
    /// So many of them are spawned by one loop at the start.
    first: usize,
}

type Order = Vec<usize>;

struct Shared {
    program: Program,
    order: RefCell<Order>,
    gate: watch::Sender<bool>,
}

fn task(shared: Rc<Shared>, number: usize) -> LocalBoxFuture<'static, ()> {
    let run = async move {
        shared.order.borrow_mut().push(number);
        for op in &shared.program.tasks[number] {
            match *op {
                Op::Yield => yield_now().await,
                Op::Sleep => sleep(Duration::from_micros(100)).await,
                Op::Helper => spawn(async {}).await.unwrap(),
                Op::Open => shared.gate.send(true),
                Op::AwaitGate => {
                    let mut gate = shared.gate.subscribe();
                    while !gate.get() {
                        gate.changed().await.unwrap();
                    }
                }
                Op::Spawn(child) => drop(spawn(task(shared.clone(), child))),
            }
            shared.order.borrow_mut().push(number);
        }
    };
    run.boxed_local()
}

impl Program {
    fn of_one_loop(tasks: usize, ops: &[Op]) -> Self {
        Self { tasks: vec![ops.to_vec(); tasks], first: tasks }
    }

    fn random(seed: u64) -> Self {
        let mut stream = Stream::derive(seed, "program");
        let ops = [Op::Yield, Op::Sleep, Op::Helper, Op::Helper, Op::Open, Op::AwaitGate];
        let mut tasks = vec![Vec::new(); 3];
        for _ in 0..stream.range(2, 4) {
            tasks[stream.below(3) as usize].push(*stream.pick(&ops));
        }

        let first = stream.range(2, 3) as usize;
        if first == 2 {
            let parent = &mut tasks[stream.below(2) as usize];
            parent.insert(stream.range(0, parent.len() as u64) as usize, Op::Spawn(2));
        }
        Self { tasks, first }
    }

    fn run_in(&self, mut world: World) -> Order {
        let (gate, _open) = watch::channel(false);
        let shared = Rc::new(Shared { program: self.clone(), order: RefCell::default(), gate });
        let in_main = shared.clone();
        world.run(async move {
            (0..in_main.program.first).for_each(|number| drop(spawn(task(in_main.clone(), number))));
            sleep(Duration::from_secs(1)).await;
        });
        shared.order.take()
    }

    fn run(&self, seed: u64) -> Order {
        self.run_in(World::new(seed, Options::default()))
    }

    fn reached(&self, seeds: u64) -> BTreeSet<Order> {
        (1..=seeds).map(|seed| self.run(seed)).collect()
    }

    /// All orders, by a search in a model of the executor.
    fn possible(&self) -> BTreeSet<Order> {
        let state = |number| if number < self.first { State::Ready } else { State::Absent };
        let states = (0..self.tasks.len()).map(state).collect();
        let start = Model { states, done: vec![0; self.tasks.len()], is_open: false, order: Vec::new() };

        let mut orders = BTreeSet::new();
        let mut open = vec![start];
        while let Some(mut model) = open.pop() {
            // Tasks that have yielded go on when none is ready, and time passes after that.
            for waiting in [State::Yielded, State::Asleep] {
                if model.runnable().next().is_none() {
                    model.wake_all(waiting);
                }
            }
            let before = open.len();
            open.extend(model.runnable().map(|number| model.after_poll(self, number)));
            if open.len() == before {
                orders.insert(model.order);
            }
        }
        orders
    }
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum State {
    Absent,
    Ready,
    /// Its helper is ready.
    Helped,
    Yielded,
    Asleep,
    AtGate,
}

#[derive(Clone)]
struct Model {
    states: Vec<State>,
    /// The operations that each task has begun.
    done: Vec<usize>,
    is_open: bool,
    order: Order,
}

impl Model {
    fn runnable(&self) -> impl Iterator<Item = usize> {
        (0..self.states.len()).filter(|number| matches!(self.states[*number], State::Ready | State::Helped))
    }

    fn wake_all(&mut self, waiting: State) {
        self.states.iter_mut().filter(|state| **state == waiting).for_each(|state| *state = State::Ready);
    }

    fn after_poll(&self, program: &Program, number: usize) -> Self {
        let mut next = self.clone();
        next.states[number] =
            if self.states[number] == State::Helped { State::Ready } else { next.run(program, number) };
        next
    }

    fn run(&mut self, program: &Program, number: usize) -> State {
        loop {
            self.order.push(number);
            let Some(op) = program.tasks[number].get(self.done[number]) else { return State::Absent };
            self.done[number] += 1;
            match *op {
                Op::Yield => return State::Yielded,
                Op::Sleep => return State::Asleep,
                Op::Helper => return State::Helped,
                Op::AwaitGate if !self.is_open => return State::AtGate,
                Op::AwaitGate => {}
                Op::Open => {
                    self.is_open = true;
                    self.wake_all(State::AtGate);
                }
                Op::Spawn(child) => self.states[child] = State::Ready,
            }
        }
    }
}

#[test]
fn three_tasks_of_one_loop_run_in_most_orders_within_300_seeds() {
    for between_steps in [Op::Yield, Op::Sleep] {
        let program = Program::of_one_loop(3, &[between_steps]);
        assert_eq!(program.possible().len(), 36);
        let reached = program.reached(300).len();
        assert!(reached >= 30, "{between_steps:?}: {reached} orders");
    }
}

#[test]
fn steps_within_one_instant_interleave_in_all_ways() {
    assert_eq!(Program::of_one_loop(3, &[Op::Helper]).reached(3_000).len(), 90);
}

#[test]
fn random_programs_reach_all_possible_orders_and_no_other() {
    const MOST_SEEDS: u64 = 100_000;
    let mut all_orders = 0;
    for program in (1..=60).map(Program::random) {
        let possible = program.possible();
        let mut missing = possible.clone();
        all_orders += possible.len();

        for seed in 1..=MOST_SEEDS {
            let order = program.run(seed);
            assert!(
                possible.contains(&order),
                "seed {seed} of {program:?} has the impossible order {order:?}"
            );
            missing.remove(&order);
            if missing.is_empty() && seed >= 50 {
                break;
            }
        }
        assert!(missing.is_empty(), "{program:?} never has {missing:?}");
    }
    assert!(all_orders > 500, "the programs are too simple: {all_orders} orders");
}

#[test]
fn one_task_can_stay_behind_hundreds_of_steps_of_another() {
    let program = Program::of_one_loop(2, &[Op::Helper; 300]);
    let is_ahead_throughout = |order: &Order, ahead| order[..301].iter().all(|number| *number == ahead);
    let reached = program.reached(60);
    for ahead in [0, 1] {
        assert!(reached.iter().any(|order| is_ahead_throughout(order, ahead)), "task {ahead}");
    }
}

#[test]
fn a_timeline_that_pins_the_decisions_of_a_run_has_its_order_under_any_seed() {
    let schedules = [Schedule::Shuffled, Schedule::Shuffled, Schedule::Pct { depth: 3, horizon_ms: 1 }];
    let mut decisions = 0;
    for (seed, schedule) in (1..=300).zip(schedules.into_iter().cycle()) {
        let program = if seed % 10 == 0 {
            Program::of_one_loop(40, &[Op::Helper, Op::Yield])
        } else {
            Program::random(seed)
        };
        let options = Options { schedule, ..Options::default() };
        let unlogged = program.run_in(World::new(seed, options.clone()));

        let log = DecisionLog::default();
        let logged = program.run_in(RunContext::default().with_decisions(log.clone()).world(seed, options));
        assert_eq!(logged, unlogged, "seed {seed}");

        let kept = log.borrow().until(DecisionKind::Order, u64::MAX);
        decisions += kept.len();
        let mut pinned = Options::default();
        DecisionKind::Order.pin(&mut pinned.overrides, kept);
        assert_eq!(program.run_in(World::new(seed + 1, pinned)), logged, "seed {seed}: {program:?}");
    }
    assert!(decisions > 1_000, "{decisions}");
}

#[test]
fn two_tasks_can_take_turns_for_many_steps() {
    let program = Program::of_one_loop(2, &[Op::Helper; 7]);
    let alternates = |order: &Order| order.chunks(2).all(|pair| pair[0] != pair[1]);
    assert!(program.reached(3_000).iter().any(alternates));
}
