//! Orders of tasks and dropped futures: how they are found, shrunk, stored and explained.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures::future::join;
use sim_io::runner::shrink::{Settings, shrink};
use sim_io::runtime::decision::DecisionKind;
use sim_io::runtime::schedule::Schedule;
use sim_io::simulation::SimulationTimeline;
use sim_io::sweep::SweepFault;
use sim_io::sync::Notify;
use sim_io::time::sleep;
use sim_io::{Category, Phase, Scenario, Simulation, cancellable, spawn};

const MS: Duration = Duration::from_millis(1);

fn client<F: Future<Output = ()> + 'static>(main: impl Fn() -> F + Send + Sync + 'static) -> Simulation {
    Simulation::new("library").workloads(1, move |_| main())
}

fn first_failure(simulation: &Simulation, seeds: u64) -> SimulationTimeline {
    let fails = |seed: &u64| simulation.run_seed(*seed).findings.category().is_failure();
    simulation.timeline((1..=seeds).find(fails).expect("a seed fails"))
}

fn shrunk(simulation: &Simulation, timeline: SimulationTimeline) -> SimulationTimeline {
    let settings = Settings { seeds: 2, many_seeds: 4, ..Settings::default() };
    shrink(simulation, timeline, &settings, |_| {}).expect("it fails").timeline
}

fn kept(kind: DecisionKind, timeline: &SimulationTimeline) -> Option<usize> {
    kind.pinned_in(&timeline.overrides).map(|kept| kept.len())
}

fn observations(simulation: &Simulation, timeline: &SimulationTimeline) -> String {
    simulation.tell(timeline).1.observations().join("\n")
}

/// Eight tasks take three steps each. The program is wrong only if the sixth begins before the third does.
async fn relies_on_an_order() {
    let begun = Rc::new(RefCell::new(Vec::new()));
    let work = |number: u8| {
        let begun = begun.clone();
        spawn(async move {
            assert!(number != 3 || !begun.borrow().contains(&6), "the sixth task was early");
            begun.borrow_mut().push(number);
            for _ in 0..2 {
                sleep(MS).await;
            }
        })
    };
    for task in Vec::from_iter((1..=8).map(work)) {
        task.await.unwrap();
    }
}

#[test]
fn shrinking_leaves_the_one_order_that_matters_and_the_explanation_names_it() {
    let simulation = client(relies_on_an_order);
    let found = first_failure(&simulation, 20);
    let small = shrunk(&simulation, found.clone());
    assert_eq!(kept(DecisionKind::Order, &small), Some(1));
    assert_eq!(shrunk(&simulation, small.clone()), small);

    let stored: SimulationTimeline = serde_json::from_str(&serde_json::to_string(&small).unwrap()).unwrap();
    assert_eq!(simulation.check(&stored), Ok(()));
    for timeline in [found, SimulationTimeline { seed: 99, ..stored }] {
        let told = observations(&simulation, &timeline);
        let task = |number| format!("task {number} of n1 (spawned at {}:", file!());
        let (first, second) = told.split_once(" ran before ").unwrap_or_else(|| panic!("{told}"));
        assert!(first.contains(&task(6)) && second.starts_with(&task(3)), "{told}");
        assert!(!second.contains(" ran before "), "{told}");
    }
}

#[test]
fn a_failure_in_every_order_is_blamed_on_none() {
    let simulation = client(|| async {
        let tasks = Vec::from_iter((0..4).map(|_| spawn(sleep(MS))));
        futures::future::join_all(tasks).await;
        panic!("always");
    });
    let small = shrunk(&simulation, simulation.timeline(1));
    assert_eq!((kept(DecisionKind::Order, &small), small.config.schedule), (None, Schedule::Fifo));
    assert!(!observations(&simulation, &simulation.timeline(1)).contains("ran before"));
}

#[test]
fn nearby_timelines_search_the_orders_again() {
    let simulation = client(relies_on_an_order);
    let small = shrunk(&simulation, first_failure(&simulation, 20));
    let verdict = |number| simulation.replay(&simulation.nearby(&small, number)).findings.category();
    let verdicts = Vec::from_iter((0..20).map(verdict));
    assert!(verdicts.contains(&Category::Crash) && verdicts.contains(&Category::Pass), "{verdicts:?}");
}

/// A lock whose release passes it on to the next waiter.
#[derive(Default)]
struct Lock {
    is_taken: Cell<bool>,
    /// The grants of the waiters, oldest first.
    waiters: RefCell<Vec<Rc<Grant>>>,
}

#[derive(Default)]
struct Grant {
    is_given: Cell<bool>,
    wake: Notify,
}

struct Waiting<'a> {
    lock: &'a Lock,
    grant: Rc<Grant>,
    passes_grant_on: bool,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.lock.waiters.borrow_mut().retain(|other| !Rc::ptr_eq(other, &self.grant));
        if self.grant.is_given.get() && self.passes_grant_on {
            self.lock.release();
        }
    }
}

impl Lock {
    /// Unless it `is_correct`, a waiter that is dropped after its wake keeps the lock for ever. Any earlier drop is harmless.
    async fn acquire(&self, is_correct: bool) {
        if self.is_taken.replace(true) {
            let waiting = Waiting { lock: self, grant: Rc::default(), passes_grant_on: is_correct };
            self.waiters.borrow_mut().push(waiting.grant.clone());
            waiting.grant.wake.notified().await;
            waiting.grant.is_given.set(false);
        }
    }

    fn release(&self) {
        let mut waiters = self.waiters.borrow_mut();
        if waiters.is_empty() {
            return self.is_taken.set(false);
        }
        let next = waiters.remove(0);
        next.is_given.set(true);
        next.wake.notify_one();
    }
}

fn lock(is_correct: bool) -> Simulation {
    client(move || async move {
        let lock = Lock::default();
        let user = || async {
            for _ in 0..4 {
                if cancellable(lock.acquire(is_correct)).await.is_some() {
                    sleep(5 * MS).await;
                    lock.release();
                }
                sleep(MS).await;
            }
        };
        // A ticker polls the users in vain, which must not count as their waits.
        let users = sim_io::time::timeout(1_000 * MS, join(user(), user()));
        let ticker = async {
            for _ in 0..100 {
                sleep(MS / 3).await;
            }
        };
        assert!(join(users, ticker).await.0.is_ok() && !lock.is_taken.get(), "the lock is lost");
    })
}

#[test]
fn a_future_is_dropped_after_its_wake_and_the_explanation_names_it() {
    let simulation = lock(false);
    let found = first_failure(&simulation, 20);
    let small = shrunk(&simulation, found.clone());
    assert_eq!(kept(DecisionKind::Cancellation, &small), Some(1));

    for timeline in [found, small] {
        let told = observations(&simulation, &timeline);
        let dropped = format!("decisions::Lock::acquire` that is marked at {}:", file!());
        assert!(told.contains(&dropped) && told.contains("in its wait 1, after it had been woken"), "{told}");
        assert!(!told.contains("No fault is needed"), "{told}");
    }
}

#[test]
fn a_lock_that_is_safe_to_cancel_passes_although_its_futures_are_dropped() {
    let reports = Vec::from_iter((1..=100).map(|seed| lock(true).run_seed(seed)));
    assert!(reports.iter().all(|report| report.findings.category() == Category::Pass));
    assert!(reports.iter().filter(|report| report.coverage.get("futures cancelled") > 0).count() > 50);
}

/// One marked future with 30 waits, which must not be dropped in that with the number `bad`.
fn long_future(bad: u64) -> Simulation {
    client(move || async move {
        let waits = Cell::new(0);
        let future = async {
            for _ in 0..30 {
                waits.set(waits.get() + 1);
                sleep(MS).await;
            }
        };
        assert!(cancellable(future).await.is_some() || waits.get() != bad, "dropped in the bad wait");
    })
}

#[test]
fn a_sweep_tries_each_wait_in_each_way() {
    // In some of these seeds, the seed itself would drop the future early.
    for seed in 1..=4 {
        let report = long_future(27).sweep(seed).run();
        assert_eq!((report.total.possible, report.total.tried, report.total.failed), (90, 90, 3), "{report}");

        let finding = &report.findings[0];
        assert_eq!(finding.fault, SweepFault::Cancel);
        assert!(observations(&long_future(27), &finding.timeline).contains("in its wait 27"));
    }
    long_future(31).sweep(1).run().expect_clean();
}

#[test]
fn a_sweep_of_a_program_without_marks_does_not_mention_cancellation() {
    let server = |_| async { sim_io::fs::write("/state", "ready").await };
    let report = Simulation::new("plain").processes(1, server).sweep(1).run();
    assert!(!report.faults.contains(&SweepFault::Cancel) && !report.disabled.contains(&SweepFault::Cancel));
}

#[test]
fn no_future_is_dropped_after_the_faults_and_a_retry_ends() {
    let simulation = Simulation::new("late").duration(10 * MS).workloads(1, |me| async move {
        while cancellable(sleep(MS / 100)).await.is_none() {}
        me.until(Phase::Recovery).await;
        for _ in 0..20 {
            assert!(cancellable(sleep(MS)).await.is_some());
        }
    });
    assert!((1..=40).all(|seed| simulation.run_seed(seed).findings.category() == Category::Pass));
}

#[test]
fn outside_a_simulation_a_marked_future_runs_to_its_end() {
    let mut polls = 0;
    let waits_often = std::future::poll_fn(|cx| {
        polls += 1;
        cx.waker().wake_by_ref();
        if polls < 100 { std::task::Poll::Pending } else { std::task::Poll::Ready(7) }
    });
    assert_eq!(futures::executor::block_on(cancellable(waits_often)), Some(7));
}

#[sim_io::test(seeds = 10, check_determinism)]
fn dropped_futures_repeat() -> Simulation {
    lock(true)
}
