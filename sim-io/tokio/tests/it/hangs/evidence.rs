//! Hangs that fit the pattern of a cause and have another one, each beside a hang that has that cause.
#![expect(clippy::disallowed_methods, reason = "the threads and sleeps of a node are simulated")]

use std::sync::atomic::{AtomicBool, Ordering};

use super::*;

/// In both kinds of node.
#[track_caller]
pub(super) fn assert_headline(program: Program, headline: &str) {
    for simulation in [in_task(program), in_process(program)] {
        assert_begins(&simulation, headline);
    }
}

#[track_caller]
pub(super) fn assert_begins(simulation: &Simulation, headline: &str) -> String {
    let text = report(simulation, 1);
    assert!(text.starts_with(headline), "{text}");
    text
}

pub(super) fn briefly(program: Program) -> Simulation {
    in_task(program).duration(Duration::ZERO).grace(1_000 * MS)
}

#[track_caller]
fn output_of(body: &str) -> String {
    output_in(Path::new("."), &format!("hangs::evidence::bodies::{body}"), &[], false)
}

pub(super) async fn missed_signal() {
    Notify::new().notified().await;
}

/// Returns a future that will be given `lock` after its caller has left it.
pub(super) async fn left_in_queue(lock: &Arc<Mutex<()>>) -> BoxFuture<'static, ()> {
    let guard = lock.clone().lock_owned().await;
    tokio::spawn(sleep(50 * MS).map(|()| drop(guard)));

    let lock = lock.clone();
    let mut waiter = async move { drop(lock.lock().await) }.boxed();
    _ = timeout(MS, &mut waiter).await;
    waiter
}

#[sim_tokio::test]
fn a_future_that_was_given_another_lock_is_no_futurelock() {
    async fn program(is_same_lock: bool) {
        let [given, other] = [(); 2].map(|()| Arc::new(Mutex::new(())));
        let _guard = other.lock().await;
        let _left = left_in_queue(&given).await;
        drop(if is_same_lock { &given } else { &other }.lock().await);
    }
    assert_headline(|| program(true).boxed(), "futurelock");
    assert_headline(|| program(false).boxed(), "1 task waits");
}

#[sim_tokio::test]
fn a_circle_is_no_cause_if_the_test_also_waits_for_something_else() {
    async fn lock_both(first: Arc<Mutex<()>>, second: Arc<Mutex<()>>) {
        let _first = first.lock().await;
        sleep(MS).await;
        let _second = second.lock().await;
    }
    async fn program(is_only_watched: bool) {
        let [one, other] = [(); 2].map(|()| Arc::new(Mutex::new(())));
        let first = tokio::spawn(lock_both(one.clone(), other.clone()));
        let second = tokio::spawn(lock_both(other, one));
        tokio::select! {
            _ = first => {}
            _ = second, if !is_only_watched => {}
            () = missed_signal(), if is_only_watched => {}
        }
    }
    assert_headline(|| program(false).boxed(), "2 tasks wait for each other");
    assert_headline(|| program(true).boxed(), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_futurelock_of_a_bystander_is_no_cause() {
    async fn program(is_joined: bool) {
        let task = tokio::spawn(async {
            let lock = Arc::new(Mutex::new(()));
            let _left = left_in_queue(&lock).await;
            drop(lock.lock().await);
        });
        if is_joined { task.await.unwrap() } else { missed_signal().await }
    }
    assert_headline(|| program(true).boxed(), "futurelock: task 1");
    assert_headline(|| program(false).boxed(), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_lock_that_is_taken_twice_is_no_futurelock() {
    async fn session_ends() {
        sleep(50 * MS).await;
    }
    async fn program() {
        let lock = Mutex::new(());
        let mut end = pin!(session_ends());
        _ = timeout(MS, &mut end).await;
        let _first = lock.lock().await;
        let _second = lock.lock().await;
    }
    let text = assert_begins(&in_task(|| program().boxed()), "1 task waits");
    assert!(text.contains("waits for a Mutex") && !text.contains("futurelock"), "{text}");
}

#[sim_tokio::test]
fn a_circle_is_a_cause_only_if_the_test_goes_on_without_it() {
    #[derive(Copy, Clone)]
    enum Main {
        WaitsElsewhere,
        Receives,
        Looks,
    }
    async fn program(main: Main) {
        let [one, other] = [(); 2].map(|()| Arc::<Mutex<()>>::default());
        let (done, mut inbox) = mpsc::channel(2);
        for transfer in [transfer(one.clone(), other.clone()), transfer(other, one)] {
            let done = done.clone();
            tokio::spawn(transfer.map(move |()| done.try_send(())));
        }
        match main {
            Main::WaitsElsewhere => missed_signal().await,
            Main::Receives => _ = inbox.recv().await,
            Main::Looks => {
                while inbox.is_empty() {
                    sleep(20 * MS).await;
                }
            }
        }
    }
    assert_headline(|| program(Main::WaitsElsewhere).boxed(), "3 tasks wait\n");
    assert_headline(|| program(Main::Receives).boxed(), "2 tasks wait for each other");
    assert_begins(&briefly(|| program(Main::Looks).boxed()), "2 tasks wait for each other");
}

#[sim_tokio::test]
fn a_circle_that_another_holder_of_a_permit_could_break_is_no_cause() {
    async fn program(has_other_holder: bool) {
        let permits = Arc::new(Semaphore::new(1 + usize::from(has_other_holder)));
        let _own = permits.acquire().await;
        if has_other_holder {
            let permit = permits.clone().acquire_owned().await;
            tokio::spawn(missed_signal().map(|()| drop(permit)));
        }
        tokio::spawn(permits.clone().acquire_owned()).await.unwrap().unwrap().forget();
    }
    assert_headline(|| program(false).boxed(), "2 tasks wait for each other");
    assert_headline(|| program(true).boxed(), "3 tasks wait\n");
}

#[sim_tokio::test]
fn a_wake_that_ends_no_wait_closes_no_circle() {
    struct Farewell(Arc<Notify>);
    impl Drop for Farewell {
        fn drop(&mut self) {
            self.0.notify_waiters();
        }
    }
    async fn program() {
        let changed = Arc::new(Notify::new());
        let _farewell = Farewell(changed.clone());
        let waiter = async move {
            loop {
                changed.notified().await;
            }
        };
        tokio::spawn(waiter).await.unwrap()
    }
    assert_headline(|| program().boxed(), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_lost_wake_is_a_cause_only_if_the_test_goes_on() {
    async fn program(is_last_item_awaited: bool) {
        let (items, mut inbox) = mpsc::unbounded_channel();
        let _kept = if is_last_item_awaited { None } else { Some(items.clone()) };
        let is_open = Arc::new(AtomicBool::new(false));
        let of_opener = is_open.clone();
        let mut left = 5;
        tokio::spawn(poll_fn(move |_| {
            if !is_open.load(Ordering::Relaxed) {
                return Poll::Pending;
            }
            items.send(()).unwrap();
            left -= 1;
            if left == 0 { Poll::Ready(()) } else { Poll::Pending }
        }));
        tokio::spawn(async move { of_opener.store(true, Ordering::Relaxed) });
        // Its wake is lost too, and nothing waits for it.
        tokio::spawn(async { _ = wait_for_flag(true, false).await });
        while inbox.recv().await.is_some() {}
    }
    assert_headline(|| program(true).boxed(), "lost wake-up: task 1 ");
    assert_headline(|| program(false).boxed(), "4 tasks wait\n");
}

#[sim_tokio::test]
fn a_short_call_in_which_the_time_limit_falls_is_no_cause() {
    async fn program() {
        tokio::spawn(async {
            loop {
                std::thread::sleep(30 * MS);
                yield_now().await;
            }
        });
        missed_signal().await;
    }
    assert_begins(&briefly(|| program().boxed()), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_call_that_stops_no_other_task_is_no_cause() {
    async fn locks_twice() {
        let lock = std::sync::Mutex::new(());
        let _guards = (lock.lock(), lock.lock());
    }
    async fn joins_thread(has_sender: bool) {
        let (sender, inbox) = std::sync::mpsc::channel();
        if has_sender {
            let sender = sender.clone();
            tokio::spawn(async move { sender.send(()) });
        }
        _ = std::thread::spawn(move || inbox.recv()).join();
    }
    assert_headline(|| spawned(locks_twice()), "2 tasks wait\n");
    assert_begins(&in_process(|| joins_thread(false).boxed()), "1 task waits");

    let text = assert_begins(&in_process(|| joins_thread(true).boxed()), "the main future blocks the only");
    assert!(text.contains("is queued, and has not begun"), "{text}");
}

#[sim_tokio::test]
fn a_loop_that_looks_for_the_result_of_a_stuck_task_is_no_cause() {
    async fn program() {
        let task = tokio::spawn(missed_signal());
        while !task.is_finished() {
            yield_now().await;
        }
    }
    assert_begins(&in_task(|| program().boxed()).duration(Duration::ZERO).grace(100 * MS), "2 tasks wait\n");
}

#[sim_tokio::test]
fn a_loop_that_has_begun_just_before_the_time_limit_is_no_cause() {
    async fn ticks_and_then_yields() {
        let mut ticks = tokio::time::interval(MS);
        for _ in 0..10_000 {
            ticks.tick().await;
        }
        loop {
            yield_now().await;
        }
    }
    let until = |limit| in_task(|| spawned(ticks_and_then_yields())).duration(Duration::ZERO).grace(limit);
    let text = assert_begins(&until(10_004 * MS), "2 tasks wait\n");
    assert!(text.contains("its next turn"), "{text}");
    assert_begins(&until(10_100 * MS), "task 1 is in a loop");
}

#[sim_tokio::test]
fn a_queued_job_is_listed() {
    async fn program() {
        let pool = tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().unwrap();
        let pool = Box::leak(Box::new(pool));
        let (sender, inbox) = std::sync::mpsc::channel();
        let reader = pool.spawn_blocking(move || inbox.recv());
        pool.spawn_blocking(move || sender.send(()));
        _ = reader.await;
    }
    let text = assert_begins(&in_process(|| program().boxed()), "3 tasks wait\n");
    let is_listed = |line: &str| line.contains("a job of `spawn_blocking`") && line.contains("is queued");
    assert!(text.lines().any(is_listed), "{text}");
}

/// Each wakes the other if its own waker has changed. In a plain run that ends at once.
#[sim_tokio::test]
#[ignore = "slow"]
fn slow_a_hang_has_its_report_if_the_examined_run_never_rests() {
    async fn side(wakers: Arc<std::sync::Mutex<[Option<Waker>; 2]>>, own: usize) {
        poll_fn(|cx| {
            let mut wakers = wakers.lock().unwrap();
            if !wakers[own].as_ref().is_some_and(|stored| stored.will_wake(cx.waker())) {
                wakers[own] = Some(cx.waker().clone());
                wakers[1 - own].iter().for_each(Waker::wake_by_ref);
            }
            Poll::<()>::Pending
        })
        .await;
    }
    async fn program() {
        let wakers = Arc::default();
        _ = futures::future::join_all([0, 1].map(|own| tokio::spawn(side(Arc::clone(&wakers), own)))).await;
    }
    let text = assert_begins(&in_task(|| program().boxed()), "3 tasks wait\n");
    assert!(text.contains("goes another way") && text.contains("evidence.rs"), "{text}");
}

/// The tests below run these.
mod bodies {
    use super::*;

    /// It keeps the waker of its first poll.
    async fn stale_event() {
        let event = Arc::new(std::sync::Mutex::new((false, None::<Waker>)));
        let of_setter = event.clone();
        tokio::spawn(async move {
            sleep(MS).await;
            let mut event = of_setter.lock().unwrap();
            event.0 = true;
            event.1.take().into_iter().for_each(Waker::wake);
        });
        poll_fn(|cx| {
            let mut event = event.lock().unwrap();
            event.1.get_or_insert_with(|| cx.waker().clone());
            if event.0 { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    #[sim_tokio::test]
    #[ignore = "it hangs"]
    async fn stale_in_main() {
        stale_event().await;
    }

    #[sim_tokio::test]
    #[ignore = "it hangs"]
    async fn stale_in_a_marked_future() {
        tokio::spawn(cancellable(stale_event())).await.unwrap();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it fails"]
    async fn times_out_at_a_tick() {
        tokio::spawn(async {
            loop {
                sleep(MS).await;
            }
        });
        timeout(100 * MS, missed_signal()).await.unwrap();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it fails"]
    async fn times_out_while_it_sleeps_under_a_lock() {
        let lock = Arc::new(Mutex::new(()));
        let guard = lock.lock().await;
        let waiter = tokio::spawn(lock.clone().lock_owned().map(drop));
        let slow = async move {
            sleep(500 * MS).await;
            drop(guard);
        };
        timeout(100 * MS, futures::future::join(slow, waiter)).await.unwrap().1.unwrap();
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn fails_after_a_lost_wake() {
        wait_for_flag(true, false).await;
        panic!("the next bug");
    }

    #[sim_tokio::test(seeds = 1, start_paused = true)]
    #[ignore = "it fails"]
    async fn times_out_for_a_lost_wake() {
        timeout(1_000 * MS, wait_for_flag(true, false)).await.unwrap();
    }

    /// Only an examined run is busy. It would need minutes to get beyond the virtual time of the hang.
    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn computes_when_it_is_examined() {
        let is_examined = poll_fn(|cx| Poll::Ready(!cx.waker().clone().will_wake(&cx.waker().clone()))).await;
        if !is_examined {
            sleep(80_000 * MS).await;
            missed_signal().await;
        }
        loop {
            (0..2_000_000).for_each(|step| _ = std::hint::black_box(step));
            sleep(MS).await;
        }
    }

    /// Only an examined run has a poll that never returns.
    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it hangs"]
    async fn spins_when_it_is_polled_again() {
        let is_polled = AtomicBool::new(false);
        poll_fn(|_| {
            while is_polled.swap(true, Ordering::Relaxed) {}
            Poll::<()>::Pending
        })
        .await;
    }
}

#[test]
fn a_stale_waker_is_a_lost_wake_up() {
    for body in ["stale_in_main", "stale_in_a_marked_future"] {
        let output = output_of(body);
        assert!(output.contains("lost wake-up") && output.contains("no longer reaches it"), "{output}");
    }
}

#[test]
fn a_test_that_fails_in_an_experiment_has_gone_on() {
    let output = output_of("fails_after_a_lost_wake");
    assert!(output.contains("lost wake-up: task 2"), "{output}");
}

#[test]
fn the_moment_of_a_timeout_makes_no_cause() {
    for body in ["times_out_at_a_tick", "times_out_while_it_sleeps_under_a_lock"] {
        let output = output_of(body);
        assert!(output.contains("when the time ran out: 2 tasks wait\n"), "{output}");
    }

    let output = output_of("times_out_for_a_lost_wake");
    assert!(output.contains("when the time ran out: lost wake-up: task 2"), "{output}");
}

#[test]
#[ignore = "slow"]
fn slow_a_run_that_looks_for_the_waits_is_cut_off_after_some_real_time() {
    let body = "hangs::evidence::bodies::computes_when_it_is_examined";
    let output = output_in(Path::new("."), body, &[("SIM_HUNG_AFTER", "3")], false);
    assert!(output.contains("1 task waits") && output.contains("takes too long"), "{output}");
    assert!(!output.contains("the waits at 9002"), "virtual time has cut it off: {output}");
}

#[test]
fn a_hang_is_printed_if_a_poll_of_an_experiment_never_returns() {
    let variables = [("SIM_HUNG_AFTER", "3")];
    let output = output_in(
        Path::new("."),
        "hangs::evidence::bodies::spins_when_it_is_polled_again",
        &variables,
        false,
    );
    assert!(output.contains("seed 1: stuck: nothing can run again"), "{output}");
}
