//! With a paused clock, a task that yields lets the ready tasks run.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use sim_tokio::cancellable;
use tokio::task::{LocalSet, spawn_local, unconstrained, yield_now};
use tokio::time::{Instant, advance, sleep, sleep_until};

const MS: Duration = Duration::from_millis(1);

async fn yield_to(tasks: u32) {
    let count = Arc::new(AtomicU32::new(0));
    for round in 1..=3 {
        for count in vec![count.clone(); tasks as usize] {
            tokio::spawn(async move { count.fetch_add(1, SeqCst) });
        }
        yield_now().await;
        assert!(count.load(SeqCst) == round * tasks, "a task has not run");
    }
}

#[sim_tokio::test(start_paused = true)]
async fn a_yield_after_advance_lets_the_woken_task_run() {
    let alarm = tokio::spawn(unconstrained(sleep_until(Instant::now() + 30 * MS)));
    sleep(MS).await;
    advance(40 * MS).await;
    yield_now().await;
    assert!(alarm.is_finished());
}

/// tokio runs 61 tasks before it looks at those that have yielded. The rounds of the sentinel must not count.
#[sim_tokio::test(start_paused = true)]
async fn a_yield_lets_many_tasks_run() {
    yield_to(50).await;
}

async fn yield_beside(tasks: u32) {
    let first = tokio::spawn(async {});
    (0..tasks).for_each(|_| drop(tokio::spawn(async {})));
    yield_now().await;
    assert!(first.is_finished());
}

#[sim_tokio::test(start_paused = true, seeds = 24)]
async fn a_yield_keeps_its_rule_beside_hundreds_of_tasks() {
    yield_beside(100).await;
    tokio::spawn(yield_beside(100)).await.unwrap();
    tokio::spawn(yield_to(300)).await.unwrap();
}

/// Each task of the chain starts the next one. tokio has run them all within 61 polls.
#[sim_tokio::test(start_paused = true, seeds = 24)]
async fn a_yield_lets_a_chain_of_tasks_run() {
    fn spawn_chain(count: Arc<AtomicU32>, length: u32) {
        tokio::spawn(async move {
            if count.fetch_add(1, SeqCst) + 1 < length {
                spawn_chain(count, length);
            }
        });
    }
    async fn yield_to_chain() {
        let count = Arc::new(AtomicU32::new(0));
        spawn_chain(count.clone(), 60);
        yield_now().await;
        assert_eq!(count.load(SeqCst), 60);
    }

    yield_to_chain().await;
    tokio::spawn(yield_to_chain()).await.unwrap();
}

#[sim_tokio::test(start_paused = true, seeds = 8)]
async fn a_yield_ends_beside_tasks_that_are_always_ready() {
    for _ in 0..3 {
        tokio::spawn(std::future::poll_fn(|cx| {
            cx.waker().wake_by_ref();
            std::task::Poll::<()>::Pending
        }));
    }
    yield_beside(100).await;
    tokio::spawn(yield_beside(100)).await.unwrap();
}

/// The task yields while the main future is woken, which in some seeds runs before the ready tasks.
async fn yield_beside_main() {
    let (wake, woken) = tokio::sync::oneshot::channel();
    let has_main_run = Arc::new(AtomicU32::new(0));
    let seen = has_main_run.clone();
    let task = tokio::spawn(async move {
        wake.send(()).unwrap();
        yield_to(3).await;
        assert_eq!(seen.load(SeqCst), 1, "the main future has not run");
    });
    woken.await.unwrap();
    has_main_run.store(1, SeqCst);
    task.await.unwrap();
}

#[sim_tokio::test(start_paused = true)]
async fn a_task_yields_to_many_tasks() {
    tokio::spawn(yield_to(50)).await.unwrap();
}

#[sim_tokio::test(start_paused = true)]
async fn a_task_yields_to_the_main_future() {
    yield_beside_main().await;
}

/// A `LocalSet` polls 61 tasks before it comes back to the future in its `run_until`.
#[sim_tokio::test(start_paused = true)]
async fn a_yield_in_run_until_lets_many_local_tasks_run() {
    fn spawn_chain(count: Arc<AtomicU32>, length: u32) {
        spawn_local(async move {
            count.fetch_add(1, SeqCst);
            if length > 1 {
                spawn_chain(count, length - 1);
            }
        });
    }

    for (chains, length) in [(61, 1), (1, 61), (6, 10)] {
        let count = Arc::new(AtomicU32::new(0));
        let body = async {
            for _ in 0..chains {
                spawn_chain(count.clone(), length);
            }
            yield_now().await;
            assert_eq!(count.load(SeqCst), chains * length);
        };
        LocalSet::new().run_until(body).await;
    }
}

#[sim_tokio::test]
async fn the_rule_begins_with_a_pause() {
    tokio::time::pause();
    yield_to(2).await;
}

#[sim_tokio::test(start_paused = true)]
async fn the_rule_holds_in_a_task_and_in_a_marked_future() {
    tokio::spawn(yield_to(2)).await.unwrap();
    cancellable(yield_to(2)).await;
}

#[sim_tokio::test(start_paused = true)]
#[should_panic(expected = "a task has not run")]
async fn the_rule_ends_when_the_clock_runs_again() {
    tokio::time::resume();
    yield_to(2).await;
}

#[sim_tokio::test(start_paused = true)]
#[should_panic(expected = "the wake is lost")]
async fn a_future_still_gets_a_new_waker() {
    crate::freedoms::keep_first_waker().await;
}
