//! Each failure says where it can happen, and one that today's tokio cannot produce is a warning.

use crate::outputs::{assert_has, output_in};

const AS_IT_IS: &str = "can happen: in this test, as it is";
const WITH_OTHER_ORDER: &str = "can happen: with several threads, or after 128 operations";
const NOT_ON_TOKIO: &str = "not on today's tokio";

#[track_caller]
fn output(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(".".as_ref(), &format!("occurrences::user::{test}"), variables, passes)
}

#[test]
fn a_failure_that_tokio_can_produce_fails_and_says_where() {
    for (test, words) in [
        ("always", AS_IT_IS),
        ("late_job", AS_IT_IS),
        ("order", WITH_OTHER_ORDER),
        ("second_operation", WITH_OTHER_ORDER),
        ("first_or_second_operation", WITH_OTHER_ORDER),
        ("spurious_poll", "can happen: when the future runs in a `select!`"),
    ] {
        let text = output(test, &[], false);
        assert!(text.contains(words) && !text.contains(NOT_ON_TOKIO), "{test}: {text}");
    }
}

#[test]
fn a_failure_that_needs_an_empty_budget_is_one_warning() {
    for test in ["first_operation", "first_operation_and_order", "blocks_on_a_free_lock", "after_advance"] {
        let text = output(test, &[], true);
        assert!(text.matches("warning: seed").count() == 1 && text.contains(NOT_ON_TOKIO), "{test}: {text}");
        assert_has(&text, &["help: the test passes"]);
    }
}

#[test]
fn the_seed_of_a_warning_shows_its_failure() {
    let text = output("first_operation", &[], true);
    let seed = text.split_once("SIM_SEED=").unwrap().1.split(' ').next().unwrap();
    let shown = output("first_operation", &[("SIM_SEED", seed)], false);
    assert_has(&shown, &["the lock is not ready", &format!("can happen: {NOT_ON_TOKIO}")]);
}

#[test]
fn the_search_goes_on_after_a_warning() {
    let text = output("first_operation_and_a_rare_bug", &[], false);
    assert_has(&text, &["a rare order", WITH_OTHER_ORDER]);
}

/// In some seeds, the other failure shows only in the run without empty budgets.
#[test]
#[ignore = "slow"]
fn slow_a_seed_shows_the_failure_that_the_search_has_reported() {
    for first in 2..=12 {
        let seeds = format!("{first}..100");
        let text = output("first_operation_and_a_bug", &[("SIM_SEEDS", &seeds)], false);
        let seed = text.rsplit_once("SIM_SEED=").unwrap().1.split(' ').next().unwrap();

        let shown = output("first_operation_and_a_bug", &[("SIM_SEED", seed)], false);
        assert!(text.contains("another order") && shown.contains("another order"), "{text}\n{shown}");
    }
}

#[sim_tokio::test]
#[should_panic(expected = "the lock is not ready")]
async fn should_panic_accepts_an_empty_budget() {
    user::lock_in_a_task(1).await;
}

mod user {
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    use std::task::Poll;
    use std::time::Duration;

    use futures::FutureExt;
    use tokio::sync::Mutex;
    use tokio::task::{spawn_blocking, yield_now};
    use tokio::time::{Instant, advance, sleep, sleep_until};

    const MS: Duration = Duration::from_millis(1);

    /// How many of these `operations` are ready within one poll.
    fn ready_locks(operations: usize) -> usize {
        let lock = Mutex::new(());
        (0..operations).filter(|_| lock.lock().now_or_never().is_some()).count()
    }

    pub(super) async fn lock_in_a_task(operations: usize) {
        let ready = tokio::spawn(async move { ready_locks(operations) }).await.unwrap();
        assert!(ready == operations, "the lock is not ready");
    }

    async fn order_of(tasks: u8) -> Vec<u8> {
        let log = Arc::new(std::sync::Mutex::new(Vec::new()));
        let step = |number| {
            let log = log.clone();
            tokio::spawn(async move { log.lock().unwrap().push(number) })
        };
        futures::future::join_all((0..tasks).map(step)).await;
        log.lock().unwrap().clone()
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn always() {
        assert!(order_of(2).await.is_empty());
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn late_job() {
        let began = Instant::now();
        spawn_blocking(|| {}).await.unwrap();
        assert!(began.elapsed() < MS);
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn order() {
        assert_eq!(order_of(2).await, [0, 1]);
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn second_operation() {
        for _ in 0..8 {
            assert_ne!(tokio::spawn(async { ready_locks(2) }).await.unwrap(), 1);
        }
    }

    /// Most failing seeds have an empty budget, but one operation is too little as well.
    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn first_or_second_operation() {
        lock_in_a_task(2).await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn spurious_poll() {
        let mut timer = Box::pin(sleep(MS));
        let mut polls = 0;
        poll_fn(|cx| {
            polls += 1;
            timer.poll_unpin(cx)
        })
        .await;
        assert_eq!(polls, 2);
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn first_operation() {
        lock_in_a_task(1).await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn first_operation_and_order() {
        let has_run = Arc::new(AtomicBool::new(false));
        let flag = has_run.clone();
        tokio::spawn(poll_fn(move |_| Poll::Ready(flag.swap(true, SeqCst))));
        assert!(tokio::spawn(async move { has_run.load(SeqCst) || ready_locks(1) == 1 }).await.unwrap());
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn blocks_on_a_free_lock() {
        let limit = Mutex::new(7);
        assert_eq!(tokio::spawn(async move { *futures::executor::block_on(limit.lock()) }).await.unwrap(), 7);
    }

    #[sim_tokio::test(start_paused = true)]
    #[ignore = "its caller runs it"]
    async fn after_advance() {
        let alarm = tokio::spawn(sleep_until(Instant::now() + 30 * MS));
        sleep(MS).await;
        advance(40 * MS).await;
        yield_now().await;
        assert!(alarm.is_finished());
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn first_operation_and_a_bug() {
        lock_in_a_task(1).await;
        assert!(order_of(2).await == [0, 1], "another order");
    }

    #[sim_tokio::test(seeds = 2_000)]
    #[ignore = "its caller runs it"]
    async fn first_operation_and_a_rare_bug() {
        lock_in_a_task(1).await;
        assert!(order_of(5).await != [3, 0, 4, 2, 1], "a rare order");
    }
}
