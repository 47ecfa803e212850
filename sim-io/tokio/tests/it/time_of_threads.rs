//! How time passes for the threads of a body: it skips ahead while they compute, and a ready one can be late.
#![expect(clippy::disallowed_methods, reason = "those of a node are simulated")]

use std::path::Path;

use crate::outputs::{AS_PROCESS, assert_has, assert_lacks, output_in};

#[track_caller]
fn output_of(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    output_in(folder, &format!("time_of_threads::bodies::{test}"), variables, passes)
}

/// At the real speed, this work lasts for 10 ms.
const LITTLE_WORK: (&str, &str) = ("SIM_WORK_LIMIT", "500");

#[test]
fn a_stress_test_ends_well_within_the_limit_of_work() {
    for test in ["stress_until_a_sleep_ends", "stress_until_a_deadline"] {
        assert_lacks(&output_of(test, &[("SIM_SEEDS", "2"), LITTLE_WORK], true), &[AS_PROCESS]);
    }
}

#[test]
fn a_computation_that_ends_by_itself_meets_its_timeout() {
    let text = output_of("computation_with_a_timeout", &[("SIM_SEEDS", "2")], true);
    assert_has(&text, &["The verdict is that of a second run"]);
}

#[test]
fn a_wrong_stress_test_fails_although_it_is_too_long_at_the_real_speed() {
    let text = output_of("wrong_stress", &[("SIM_SEEDS", "1"), ("SIM_WORK_LIMIT", "150")], false);
    assert_has(&text, &["the count is wrong", "At the real speed, the run is too long"]);
}

#[test]
fn a_short_sleep_is_no_barrier_and_the_report_names_the_late_thread() {
    let text = output_of("sleep_as_a_barrier", &[], false);
    assert_has(
        &text,
        &["the worker is not done", "late: thread 2 (`worker`) was ready", "a margin of 16 ms"],
    );
}

#[test]
fn delays_do_not_add_up_and_end_with_a_kept_order_or_a_search_of_calls() {
    for test in ["chain_with_a_margin", "sleep_in_kept_order", "sleep_after_a_search"] {
        output_of(test, &[("SIM_SEEDS", "24")], true);
    }
}

mod bodies {
    use std::sync::atomic::Ordering::SeqCst;
    use std::sync::atomic::{AtomicBool, AtomicU64};
    use std::sync::{Arc, mpsc};
    use std::thread;
    use std::time::{Duration, Instant};

    const MS: Duration = Duration::from_millis(1);

    async fn sleep_for_a_worker() {
        let is_done = Arc::new(AtomicBool::new(false));
        let of_worker = is_done.clone();
        // A thread has no name until it has started.
        let (started, start) = mpsc::channel();
        let work = move || {
            started.send(()).unwrap();
            thread::sleep(2 * MS);
            of_worker.swap(true, SeqCst)
        };
        thread::Builder::new().name("worker".to_owned()).spawn(work).unwrap();
        start.recv().unwrap();

        tokio::time::sleep(10 * MS).await;
        assert!(is_done.swap(false, SeqCst), "the worker is not done");
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn sleep_as_a_barrier() {
        sleep_for_a_worker().await;
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn sleep_in_kept_order() {
        sim_tokio::keep_task_order();
        sleep_for_a_worker().await;
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn sleep_after_a_search() {
        let declaration = async |object: &mut sim_calls::Object| {
            object.handle("it", ()).op("call", async |(), _| {});
        };
        sim_calls::Search::new(declaration).replay("call 1: it.call()").await;
        sleep_for_a_worker().await;
    }

    /// Each thread polls for its input, so each can be late. The last one is done within 4 ms.
    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn chain_with_a_margin() {
        let stage = AtomicU64::new(0);
        let advance = |from| {
            while stage.compare_exchange(from, from + 1, SeqCst, SeqCst).is_err() {
                thread::sleep(MS / 2);
            }
        };
        thread::scope(|scope| {
            for from in 0..4 {
                scope.spawn(move || advance(from));
            }
            thread::sleep(20 * MS);
            assert_eq!(stage.fetch_add(0, SeqCst), 4);
        });
    }

    /// Returns the rounds of each thread.
    fn stress<const THREADS: usize>(duration: Duration) -> [u64; THREADS] {
        let stop = AtomicBool::new(false);
        let count_rounds = || (0..).take_while(|_| !stop.fetch_or(false, SeqCst)).count() as u64;
        thread::scope(|scope| {
            let threads = [(); THREADS].map(|()| scope.spawn(count_rounds));
            thread::sleep(duration);
            stop.swap(true, SeqCst);
            threads.map(|thread| thread.join().unwrap())
        })
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn stress_until_a_sleep_ends() {
        assert!(stress::<2>(50 * MS).iter().all(|rounds| *rounds > 0));
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn wrong_stress() {
        assert_eq!(stress::<1>(50 * MS), [0], "the count is wrong");
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn stress_until_a_deadline() {
        let (start, count) = (Instant::now(), AtomicU64::new(0));
        let add = move || {
            while start.elapsed() < 5_000 * MS {
                count.fetch_add(1, SeqCst);
            }
        };
        thread::spawn(add).join().unwrap();
    }

    /// It takes 2 ms at the real speed.
    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn computation_with_a_timeout() {
        let (sender, result) = mpsc::channel();
        thread::spawn(move || {
            let count = AtomicU64::new(0);
            (0..100_000).for_each(|_| _ = count.fetch_add(1, SeqCst));
            sender.send(count.into_inner())
        });
        assert_eq!(result.recv_timeout(20 * MS), Ok(100_000));
    }
}
