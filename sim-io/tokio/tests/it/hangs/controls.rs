//! Hangs in which an experiment lets the test go on, or a future keeps a permit, although the reason is another one.

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::RwLock;

use super::evidence::{assert_begins, assert_headline, briefly, left_in_queue, missed_signal};
use super::*;

#[track_caller]
fn output_of(body: &str, variables: &[(&str, &str)]) -> String {
    output_in(Path::new("."), &format!("hangs::controls::bodies::{body}"), variables, false)
}

/// Returns at its second poll.
async fn park(stores_waker: bool) {
    let mut slot = None;
    poll_fn(|cx| match slot.replace(stores_waker.then(|| cx.waker().clone())) {
        Some(_) => Poll::Ready(()),
        None => Poll::Pending,
    })
    .await;
}

#[sim_tokio::test]
fn a_future_that_ends_at_any_poll_has_lost_no_wake() {
    for simulation in [in_task(|| park(true).boxed()), in_process(|| spawned(park(true)))] {
        let text = report(&simulation, 1);
        assert!(!text.contains("lost wake-up") && text.contains("may end at any such poll"), "{text}");
    }
}

#[sim_tokio::test]
fn a_future_without_a_waker_is_a_cause_unless_another_task_hangs_too() {
    async fn program(has_supervisor: bool) {
        let task = tokio::spawn(park(false));
        if has_supervisor {
            let task = task.abort_handle();
            tokio::spawn(missed_signal().map(move |()| task.abort()));
        }
        _ = task.await;
    }
    assert_headline(|| program(false).boxed(), "lost wake-up: task 1");
    assert_headline(|| program(true).boxed(), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_driver_that_answers_at_any_poll_has_lost_no_wake() {
    async fn program(gives_up: bool) {
        let is_asked = Arc::new(AtomicBool::new(false));
        let of_driver = is_asked.clone();
        let (answers, mut inbox) = mpsc::unbounded_channel();
        let mut stored = None;
        tokio::spawn(poll_fn(move |cx| {
            let is_polled_again = stored.replace(cx.waker().clone()).is_some();
            if of_driver.swap(false, Ordering::Relaxed) || gives_up && is_polled_again {
                _ = answers.send(());
            }
            Poll::<()>::Pending
        }));

        sleep(5 * MS).await;
        is_asked.store(!gives_up, Ordering::Relaxed);
        inbox.recv().await;
    }
    assert_headline(|| program(false).boxed(), "lost wake-up: task 1");
    assert_headline(|| program(true).boxed(), "2 tasks wait\n");
}

/// The setter is ready when the wait begins, so it would run before a poll that is only queued.
#[sim_tokio::test]
fn a_wake_that_is_lost_at_once_keeps_its_cause() {
    async fn program() {
        let flag = Arc::<Flag>::default();
        let of_setter = flag.clone();
        tokio::spawn(async move { of_setter.0.lock().unwrap().0 = true });
        flag.wait().await;
    }
    async fn in_local_set() {
        LocalSet::new().run_until(async { spawn_local(wait_for_flag(true, false)).await }).await.unwrap();
    }
    assert_headline(|| program().boxed(), "lost wake-up: the main future");
    assert_headline(|| spawned(program()), "lost wake-up: task 1");
    assert_begins(&Simulation::new("local").workloads(1, |_| on_tokio_task(in_local_set())), "lost wake-up");
}

#[sim_tokio::test]
fn a_wake_that_a_stuck_task_may_owe_is_not_lost() {
    async fn program(is_idle: bool) {
        let flag = Arc::<Flag>::default();
        let of_setter = flag.clone();
        let (_requests, mut inbox) = mpsc::channel::<()>(1);
        tokio::spawn(async move {
            of_setter.0.lock().unwrap().0 = true;
            if is_idle {
                _ = inbox.recv().await
            } else {
                missed_signal().await
            }
            of_setter.0.lock().unwrap().1.take().unwrap().wake();
        });
        flag.wait().await;
    }
    assert_headline(|| program(true).boxed(), "lost wake-up: the main future");
    let text = assert_begins(&in_task(|| program(false).boxed()), "2 tasks wait\n");
    assert!(text.contains("task 1 may not have come to its wake yet"), "{text}");
}

#[sim_tokio::test]
fn a_future_with_too_few_permits_is_no_futurelock() {
    async fn with_permits(wanted: u32) {
        let permits = Arc::new(Semaphore::new(2));
        let all = permits.clone().acquire_many_owned(2).await;
        tokio::spawn(sleep(50 * MS).map(|()| drop(all)));

        let mut left = pin!(permits.acquire());
        _ = timeout(MS, &mut left).await;
        _ = permits.acquire_many(wanted).await;
    }
    async fn with_readers(has_lost_guard: bool) {
        let lock = Arc::new(RwLock::new(()));
        let writer = lock.clone().write_owned().await;
        tokio::spawn(sleep(50 * MS).map(move |()| {
            let reader = writer.downgrade();
            if has_lost_guard {
                std::mem::forget(reader)
            }
        }));

        let mut left = pin!(lock.read());
        _ = timeout(MS, &mut left).await;
        drop(lock.write().await);
    }
    async fn with_writers() {
        let lock = Arc::new(RwLock::new(()));
        let reader = lock.clone().read_owned().await;
        tokio::spawn(sleep(50 * MS).map(|()| drop(reader)));

        let mut left = pin!(lock.write());
        _ = timeout(MS, &mut left).await;
        drop(lock.write().await);
    }
    assert_headline(|| with_writers().boxed(), "futurelock");
    assert_headline(|| with_permits(2).boxed(), "futurelock");
    assert_headline(|| with_permits(3).boxed(), "1 task waits");
    assert_headline(|| with_readers(false).boxed(), "futurelock");
    assert_headline(|| with_readers(true).boxed(), "1 task waits");
}

#[sim_tokio::test]
fn a_channel_that_nobody_drains_is_no_futurelock() {
    async fn program(is_drained: bool) {
        let (sender, mut inbox) = mpsc::channel(1);
        sender.send(()).await.unwrap();
        tokio::spawn(async move {
            sleep(50 * MS).await;
            while inbox.recv().await.is_some() && is_drained {}
            std::mem::forget(inbox);
        });

        let mut left = pin!(sender.send(()));
        _ = timeout(MS, &mut left).await;
        _ = sender.send(()).await;
    }
    assert_headline(|| program(true).boxed(), "futurelock");
    assert_headline(|| program(false).boxed(), "1 task waits");
}

#[sim_tokio::test]
fn a_task_that_another_task_only_watches_is_no_cause() {
    async fn program(has_other_wait: bool) {
        let watched = tokio::spawn(futurelock(false));
        tokio::select! {
            _ = watched => {}
            () = missed_signal(), if has_other_wait => {}
        }
    }
    assert_headline(|| spawned(program(false)), "futurelock: task 2");
    assert_headline(|| spawned(program(true)), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_circle_that_another_task_could_serve_is_no_cause() {
    async fn through_set(has_other_member: bool) {
        let lock = Arc::new(Mutex::new(()));
        let _guard = lock.lock().await;
        let mut set = JoinSet::new();
        set.spawn(lock.clone().lock_owned().map(drop));
        if has_other_member {
            set.spawn(missed_signal());
        }
        set.join_next().await;
    }
    assert_headline(|| through_set(false).boxed(), "2 tasks wait for each other");
    assert_headline(|| through_set(true).boxed(), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_destructor_that_turns_waiters_away_closes_no_circle() {
    struct Pool(Arc<(Semaphore, Notify)>);
    impl Drop for Pool {
        fn drop(&mut self) {
            self.0.0.close();
            self.0.1.notify_waiters();
        }
    }
    async fn program(wants_permit: bool) {
        let pool = Pool(Arc::new((Semaphore::new(0), Notify::new())));
        let shared = pool.0.clone();
        let user = async move {
            if wants_permit { drop(shared.0.acquire().await) } else { shared.1.notified().await }
        };
        tokio::spawn(user).await.unwrap();
    }
    assert_headline(|| program(true).boxed(), "2 tasks wait\n");
    assert_headline(|| program(false).boxed(), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_late_subscriber_is_in_no_circle() {
    async fn program(is_late: bool) {
        let (sender, _early) = tokio::sync::broadcast::channel(1);
        sender.send(()).unwrap();
        let mut inbox = sender.subscribe();
        let task = tokio::spawn(async move { while inbox.recv().await.is_ok() {} });
        if !is_late {
            sleep(MS).await;
            sender.send(()).unwrap();
        }
        task.await.unwrap();
    }
    assert_headline(|| program(false).boxed(), "2 tasks wait for each other");
    assert_headline(|| program(true).boxed(), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_futurelock_is_found_within_one_line() {
    async fn program() {
        let lock = Arc::new(Mutex::new(()));
        let guard = lock.clone().lock_owned().await;
        tokio::spawn(sleep(50 * MS).map(|()| drop(guard)));

        let mut left = pin!(async { drop(lock.lock().await) });
        tokio::select! { biased; () = &mut left => {}, () = sleep(MS) => drop(lock.lock().await) }
    }
    assert_headline(|| program().boxed(), "futurelock");
}

#[sim_tokio::test]
fn a_loop_beside_a_stuck_future_of_its_task_is_no_cause() {
    async fn program() {
        let is_done = AtomicBool::new(false);
        let look = async {
            while !is_done.load(Ordering::Relaxed) {
                yield_now().await;
            }
        };
        tokio::join!(look, missed_signal().map(|()| is_done.store(true, Ordering::Relaxed)));
    }
    assert_begins(&briefly(|| program().boxed()).grace(100 * MS), "1 task waits");
}

/// The tests below run these.
#[sim_tokio::test]
fn a_futurelock_of_a_side_job_is_no_cause() {
    async fn program(is_side_job: bool) {
        let lock = Arc::new(Mutex::new(()));
        let of_holder = lock.clone();
        tokio::spawn(async move {
            let _left = left_in_queue(&of_holder).await;
            missed_signal().await;
        });
        sleep(100 * MS).await;

        let (_never_sent, mut answer) = oneshot::channel::<()>();
        let worker = tokio::spawn(async move {
            let mut has_locked = false;
            while is_side_job || !has_locked {
                tokio::select! {
                    _ = &mut answer => break,
                    _ = lock.lock(), if !has_locked => has_locked = true,
                }
            }
        });
        worker.await.unwrap();
    }
    assert_headline(|| program(false).boxed(), "futurelock: task 1");
    assert_headline(|| program(true).boxed(), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_wake_is_not_called_lost_while_another_task_never_gets_its_lock() {
    async fn program(has_locked_out_task: bool) {
        if has_locked_out_task {
            tokio::spawn(async {
                let lock = Mutex::new(());
                let _guards = (lock.lock().await, lock.lock().await);
            });
            sleep(MS).await;
        }
        let flag = Arc::<Flag>::default();
        let of_waiter = flag.clone();
        let waiter = tokio::spawn(async move { of_waiter.wait().await });
        sleep(MS).await;
        flag.0.lock().unwrap().0 = true;
        waiter.await.unwrap();
    }
    assert_headline(|| program(false).boxed(), "lost wake-up: task 1");
    assert_headline(|| program(true).boxed(), "3 tasks wait\n");
}

mod bodies {
    use super::*;

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn blocks_alone() {
        let (_sender, inbox) = std::sync::mpsc::channel::<()>();
        sleep(MS).await;
        _ = inbox.recv();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn blocks_before_a_task() {
        let (sender, inbox) = std::sync::mpsc::channel();
        tokio::spawn(async move { sender.send(()) });
        _ = inbox.recv();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn locks_twice_before_a_task() {
        tokio::spawn(async {});
        let lock = std::sync::Mutex::new(());
        let _guards = (lock.lock(), lock.lock());
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn fills_the_pool() {
        const THREADS_OF_POOL: usize = 512;
        let barrier = Arc::new(std::sync::Barrier::new(THREADS_OF_POOL + 1));
        let job = |_| {
            let barrier = barrier.clone();
            spawn_blocking(move || barrier.wait())
        };
        futures::future::join_all((0..=THREADS_OF_POOL).map(job)).await;
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it fails"]
    async fn times_out_before_a_late_wake() {
        let flag = Arc::<Flag>::default();
        let of_setter = flag.clone();
        tokio::spawn(async move {
            sleep(MS).await;
            of_setter.0.lock().unwrap().0 = true;
            sleep(50_000 * MS).await;
            of_setter.0.lock().unwrap().1.take().unwrap().wake();
        });
        timeout(100 * MS, tokio::spawn(async move { flag.wait().await })).await.unwrap().unwrap();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it never ends"]
    async fn has_a_futurelock_beside_a_ticker() {
        tokio::spawn(async {
            loop {
                sleep(15 * MS).await;
            }
        });
        let lock = Arc::new(Mutex::new(()));
        let _left = left_in_queue(&lock).await;
        drop(lock.lock().await);
    }
}

#[test]
fn a_body_in_a_task_node_has_its_queued_tasks_and_jobs() {
    for (body, parts) in [
        ("blocks_alone", &["1 task waits"][..]),
        ("blocks_before_a_task", &["the main future blocks the only thread", "is queued, and has not begun"]),
        ("locks_twice_before_a_task", &["2 tasks wait\n"]),
        ("fills_the_pool", &["512 jobs of `spawn_blocking` block", "is queued, and has not begun"]),
    ] {
        crate::outputs::assert_has(&output_of(body, &[("SIM_TOKIO", "task")]), parts);
    }
}

#[test]
fn a_wake_that_comes_after_a_timeout_is_not_lost() {
    let output = output_of("times_out_before_a_late_wake", &[]);
    assert!(output.contains("when the time ran out: 3 tasks wait\n"), "{output}");
}

#[test]
fn a_ticker_hides_no_futurelock() {
    let output = output_of("has_a_futurelock_beside_a_ticker", &[("SIM_WORK_LIMIT", "20")]);
    assert!(output.contains("stuck: work limit: futurelock: the main future"), "{output}");
}
