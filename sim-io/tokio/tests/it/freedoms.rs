//! The seed takes tokio's freedoms beyond the order of its local queue, shrinks them, and names their lines.
#![allow(clippy::disallowed_macros, reason = "`futures::select!` follows the seed in a tokio node")]

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use sim_tokio::runner::shrink::{Settings, shrink};
use sim_tokio::runtime::decision::DecisionKind;
use sim_tokio::runtime::freedom;
use sim_tokio::{Scenario, Simulation, cancellable, keep_task_order, on_tokio, on_tokio_task, process};
use tokio::runtime::Builder;
use tokio::task::{JoinSet, LocalSet, spawn_blocking, spawn_local, yield_now};
use tokio::time::{Instant, sleep, timeout};

const MS: Duration = Duration::from_millis(1);

type Program = fn() -> BoxFuture<'static, ()>;

fn in_task(program: Program) -> Simulation {
    Simulation::new("task").workloads(1, move |_| on_tokio_task(program()))
}

fn in_process(program: Program) -> Simulation {
    Simulation::new("process").workloads(1, move |_| on_tokio(program()))
}

fn fails(simulation: &Simulation, seed: u64) -> bool {
    simulation.run_seed(seed).findings.first().is_some()
}

/// Two tasks of three steps have 20 orders, whatever they await between the steps.
#[track_caller]
fn assert_all_orders_are_reached(between: Program) {
    let log = Arc::new(Mutex::new(String::new()));
    let of_node = log.clone();
    let steps = move |name| {
        let log = of_node.clone();
        async move {
            log.lock().unwrap().push(name);
            for _ in 0..2 {
                between().await;
                log.lock().unwrap().push(name);
            }
        }
    };
    let simulation = Simulation::new("orders").workloads(1, move |_| {
        let tasks = ['a', 'b'].map(&steps);
        on_tokio_task(async { drop(futures::future::join_all(tasks.map(tokio::spawn)).await) })
    });

    let mut reached = BTreeSet::new();
    let has_all = (1..=2_000).any(|seed| {
        assert!(!fails(&simulation, seed), "seed {seed}");
        reached.insert(std::mem::take(&mut *log.lock().unwrap())) && reached.len() == 20
    });
    assert!(has_all, "{} orders: {reached:?}", reached.len());
}

#[test]
fn all_orders_are_reached_around_a_spawned_task() {
    assert_all_orders_are_reached(|| tokio::spawn(async {}).map(Result::unwrap).boxed());
}

#[test]
fn all_orders_are_reached_around_a_yield() {
    assert_all_orders_are_reached(|| yield_now().boxed());
}

#[test]
fn all_orders_are_reached_around_a_job() {
    assert_all_orders_are_reached(|| spawn_blocking(|| {}).map(Result::unwrap).boxed());
}

#[test]
fn all_orders_are_reached_around_a_free_mutex() {
    assert_all_orders_are_reached(|| async { drop(tokio::sync::Mutex::new(()).lock().await) }.boxed());
}

async fn yield_as_barrier() {
    let has_run = Arc::new(AtomicBool::new(false));
    let flag = has_run.clone();
    tokio::spawn(async move { flag.store(true, SeqCst) });
    yield_now().await; // needs a gather
    assert!(has_run.load(SeqCst));
}

async fn two_locks() {
    let total = Arc::new(tokio::sync::Mutex::new(0));
    let add = |total: Arc<tokio::sync::Mutex<u32>>| async move {
        let before = *total.lock().await; // needs a budget
        *total.lock().await = before + 1; // needs a budget
    };
    for task in [total.clone(), total.clone()].map(|total| tokio::spawn(add(total))) {
        task.await.unwrap();
    }
    assert_eq!(*total.lock().await, 2);
}

/// Waits for a task, but keeps only the waker of its first poll.
pub(crate) async fn keep_first_waker() {
    let state = Arc::new(Mutex::new((false, None::<Waker>)));
    let of_task = state.clone();
    tokio::spawn(async move {
        sleep(MS).await;
        let (_, waker) = std::mem::replace(&mut *of_task.lock().unwrap(), (true, None));
        waker.into_iter().for_each(Waker::wake);
    });

    let wait = poll_fn(move |cx| {
        let mut state = state.lock().unwrap();
        state.1.get_or_insert_with(|| cx.waker().clone());
        if state.0 { Poll::Ready(()) } else { Poll::Pending }
    });
    let began = Instant::now();
    let _ = timeout(100 * MS, wait).await; // needs a waker
    assert!(began.elapsed() < 50 * MS, "the wake is lost");
}

#[expect(clippy::disallowed_methods, reason = "the sleep of a node is simulated")]
async fn jobs_in_series() {
    let has_run = Arc::new(AtomicBool::new(false));
    let flag = has_run.clone();
    spawn_blocking(move || flag.store(true, SeqCst));
    let later = spawn_blocking(move || {
        std::thread::sleep(MS / 2);
        has_run.load(SeqCst)
    });
    assert!(later.await.unwrap());
}

/// Finds the failure, and checks its explanation and its smallest timeline.
#[track_caller]
fn assert_is_explained(simulation: &Simulation, words: &str, comment: Option<&str>) {
    let seed = (1..=100).find(|seed| fails(simulation, *seed)).expect("a seed fails");
    let timeline = simulation.timeline(seed);

    let told = simulation.tell(&timeline).1.observations().join("\n");
    assert!(told.contains(words), "seed {seed}: {told}");
    if let Some(comment) = comment.filter(|_| cfg!(debug_assertions)) {
        let lines = (1..).zip(include_str!("freedoms.rs").lines());
        let mut places =
            lines.filter(|(_, line)| line.ends_with(comment)).map(|(at, _)| format!("freedoms.rs:{at})"));
        assert!(places.any(|place| told.contains(&place)), "{told}");
    }

    let settings = Settings { seeds: 1, many_seeds: 1, ..Settings::default() };
    let overrides = shrink(simulation, timeline, &settings, |_| {}).expect("it fails").timeline.overrides;
    let kept = |kind: DecisionKind| kind.pinned_in(&overrides).map_or(0, |kept| kept.len());
    let freedoms = kept(DecisionKind::Freedom);
    let orders = kept(DecisionKind::TokioOrder);
    assert!(freedoms > 0 && freedoms + orders <= 3, "{freedoms} freedoms and {orders} orders");
}

#[sim_tokio::test]
fn a_task_goes_on_right_after_its_yield() {
    for node in [in_task, in_process] {
        let simulation = node(|| yield_as_barrier().boxed());
        assert_is_explained(&simulation, "tasks that had yielded", Some("// needs a gather"));
    }
}

#[sim_tokio::test]
fn a_ready_await_is_a_switch() {
    for node in [in_task, in_process] {
        assert_is_explained(&node(|| two_locks().boxed()), "and had to yield", Some("// needs a budget"));
    }
}

#[sim_tokio::test]
fn the_main_future_gets_a_new_waker() {
    for node in [in_task, in_process] {
        let simulation = node(|| keep_first_waker().boxed());
        assert_is_explained(&simulation, "with a new waker", Some("// needs a waker"));
    }
}

#[sim_tokio::test]
fn a_marked_future_gets_a_new_waker() {
    let program: Program =
        || async { _ = tokio::spawn(cancellable(keep_first_waker())).await.unwrap() }.boxed();
    let simulation = in_task(program).survive_panics();
    assert_is_explained(&simulation, "a marked future in tokio task 1", Some("// needs a waker"));
}

#[sim_tokio::test]
fn a_job_overtakes_an_earlier_one() {
    for node in [in_task, in_process] {
        assert_is_explained(&node(|| jobs_in_series().boxed()), "blocking job 1 of n1 waited", None);
    }
}

/// The lock is released between the check and the update.
async fn sell_seats() {
    for _ in 0..10 {
        let seats = Arc::new(Mutex::new(1));
        let buy = |seats: Arc<Mutex<i32>>| async move {
            if *seats.lock().unwrap() > 0 {
                *seats.lock().unwrap() -= 1;
            }
        };
        JoinSet::from_iter([seats.clone(), seats.clone()].map(buy)).join_all().await;
        assert!(*seats.lock().unwrap() == 0, "a seat was sold twice");
    }
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 200)]
#[should_panic(expected = "a seat was sold twice")]
#[cfg_attr(not(target_arch = "x86_64"), ignore = "switches between instructions need x86-64")]
async fn threads_switch_within_a_poll() {
    sell_seats().await;
}

/// `send` reserves a place and then fills it. A receiver that is dropped in between leaves the message in the channel.
#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1_000)]
#[should_panic(expected = "a request is neither answered nor dropped")]
#[cfg_attr(not(target_arch = "x86_64"), ignore = "switches between instructions need x86-64")]
async fn threads_switch_within_an_operation_of_tokio() {
    for _ in 0..8 {
        let (sender, receiver) = tokio::sync::mpsc::channel(1);
        let request = Arc::new(());
        let sent = request.clone();
        let sending = tokio::spawn(async move { (sender.send(sent).await.is_ok(), sender) });
        let closing = tokio::spawn(async move { drop(receiver) });

        let (_sender, _) = (sending.await.unwrap(), closing.await.unwrap());
        assert!(Arc::strong_count(&request) == 1, "a request is neither answered nor dropped");
    }
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 40)]
async fn threads_do_not_switch_in_a_body_that_keeps_its_order() {
    keep_task_order();
    sell_seats().await;
}

#[sim_tokio::test]
#[cfg_attr(not(target_arch = "x86_64"), ignore = "switches between instructions need x86-64")]
fn switches_are_shrunk_to_a_few() {
    let runtime = || Builder::new_multi_thread().worker_threads(2).build().unwrap();
    let simulation = Simulation::new("seats")
        .workloads(1, move |_| process(move || runtime().block_on(sell_seats())).switches_at_atomics());
    let seed = (1..=200).find(|seed| fails(&simulation, *seed)).expect("a seed fails");

    let settings = Settings { seeds: 2, many_seeds: 2, ..Settings::default() };
    let shrunk = shrink(&simulation, simulation.timeline(seed), &settings, |_| {}).expect("it fails");
    let kept = DecisionKind::Switch.pinned_in(&shrunk.timeline.overrides).map(|kept| kept.len());
    assert!(matches!(kept, Some(1..=5)), "{kept:?}");
}

async fn relies_on_everything() {
    keep_first_waker().await;
    yield_as_barrier().await;
    two_locks().await;
    jobs_in_series().await;
}

#[test]
fn every_eighth_seed_takes_no_freedom() {
    let simulation = in_task(|| relies_on_everything().boxed());
    for seed in (1..200).step_by(8) {
        let report = simulation.run_seed(seed);
        assert!(report.findings.first().is_none() && !freedom::is_taken_in(&report.coverage), "seed {seed}");
    }
}

#[test]
fn a_node_that_keeps_its_order_is_not_affected_by_any_freedom() {
    let simulation = in_task(|| async { keep_task_order() }.then(|()| relies_on_everything()).boxed());
    assert_eq!((1..=100).find(|seed| fails(&simulation, *seed)), None);
}

#[sim_tokio::test]
async fn the_budget_of_the_body_is_left_alone() {
    let lock = tokio::sync::Mutex::new(());
    for _ in 0..5 {
        tokio::spawn(yield_now()).await.unwrap();
        assert!(lock.lock().now_or_never().is_some());
    }
}

#[sim_tokio::test(start_paused = true)]
async fn a_paused_clock_stands_still_while_a_task_is_ready() {
    let began = Instant::now();
    let steps = || async {
        for _ in 0..5 {
            yield_now().await;
            tokio::task::coop::consume_budget().await;
            spawn_blocking(|| {}).await.unwrap();
        }
    };
    tokio::spawn(sleep(1_000 * MS));

    let tasks = async { tokio::try_join!(tokio::spawn(steps()), spawn_local(steps()), spawn_local(steps())) };
    LocalSet::new().run_until(tasks).await.unwrap();
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[test]
fn the_seed_decides_the_branch_of_the_select_of_futures() {
    let branches = |seed| {
        let bits = Arc::new(Mutex::new(Vec::new()));
        let of_node = bits.clone();
        let choose = move |bits: Arc<Mutex<Vec<u8>>>| async move {
            for _ in 0..32 {
                let bit = futures::select! { it = ready(0) => it, it = ready(1) => it };
                bits.lock().unwrap().push(bit);
            }
        };
        Simulation::new("select")
            .workloads(1, move |_| on_tokio_task(choose(of_node.clone())))
            .run_seed(seed);
        bits.lock().unwrap().clone()
    };
    assert_eq!(branches(1), branches(1));
    assert_ne!(branches(1), branches(2));
}
