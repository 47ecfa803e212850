//! Bodies whose jobs of `spawn_blocking` overlap, and then race as threads do.
#![expect(clippy::disallowed_methods, reason = "those of a node are simulated")]

use std::path::Path;

use crate::outputs::{AS_PROCESS, assert_has, assert_lacks, output_in};

const NOT_COVERED: &str = "not covered: races between jobs";

#[track_caller]
fn output_of(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    output_in(folder, &format!("racing_jobs::bodies::{test}"), variables, passes)
}

#[test]
fn a_race_between_jobs_is_found() {
    assert_has(&output_of("lost_update", &[], false), &["an update was lost", "race: "]);
}

#[test]
#[ignore = "slow"]
fn slow_the_seed_of_a_race_between_jobs_repeats_it() {
    let text = output_of("lost_update", &[], false);
    let (_, rest) = text.split_once("SIM_SEED=").unwrap();
    let seed = rest.split(' ').next().unwrap();
    let alone = output_of("lost_update", &[("SIM_SEED", seed), ("SIM_TOKIO", "task")], false);
    assert_has(&alone, &["an update was lost"]);
}

#[test]
fn only_overlapping_jobs_of_the_program_get_threads() {
    for (test, stages) in
        [("files_at_once", 1), ("one_at_a_time", 1), ("in_kept_order", 1), ("paused_clock", 2)]
    {
        let text = output_of(test, &[("SIM_SEEDS", "8"), ("SIM_REPORT", "1")], true);
        assert_eq!(text.matches(": 8 runs").count(), stages, "{test}: {text}");
        assert_lacks(&text, &[AS_PROCESS, NOT_COVERED]);
    }
}

#[test]
fn a_body_that_cannot_have_threads_passes_with_a_warning() {
    let text = output_of("calls_sim_io", &[("SIM_SEEDS", "2")], true);
    assert_has(&text, &[NOT_COVERED, "calls `sim-io`"]);
    assert_lacks(&text, &[AS_PROCESS]);
}

#[test]
#[ignore = "slow"]
fn slow_a_job_that_never_waits_gets_threads() {
    let text = output_of("stress_in_a_job", &[("SIM_SEEDS", "2"), ("SIM_HUNG_AFTER", "5")], true);
    assert_has(&text, &["starts again with threads"]);
    assert_lacks(&text, &[AS_PROCESS]);
}

mod bodies {
    use std::sync::atomic::AtomicBool;
    use std::sync::atomic::Ordering::SeqCst;
    use std::sync::{Arc, Mutex};
    use std::time::Duration;

    use tokio::task::{JoinSet, spawn_blocking};
    use tokio::time::{Instant, timeout};

    fn add_one(count: &Arc<Mutex<u32>>) -> impl FnOnce() + use<> {
        let count = count.clone();
        move || {
            let old = *count.lock().unwrap();
            *count.lock().unwrap() = old + 1;
        }
    }

    async fn add_two_at_once() {
        let count = Arc::default();
        let mut jobs = JoinSet::new();
        jobs.spawn_blocking(add_one(&count));
        jobs.spawn_blocking(add_one(&count));
        jobs.join_all().await;
        assert_eq!(*count.lock().unwrap(), 2, "an update was lost");
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn lost_update() {
        add_two_at_once().await;
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn in_kept_order() {
        sim_tokio::keep_task_order();
        add_two_at_once().await;
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn one_at_a_time() {
        let count = Arc::default();
        for _ in 0..3 {
            spawn_blocking(add_one(&count)).await.unwrap();
        }
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn files_at_once() {
        tokio::try_join!(
            tokio::fs::write("one", "1"),
            tokio::fs::File::create("two"),
            tokio::net::lookup_host("localhost:80"),
            async { Ok(spawn_blocking(|| {}).await?) },
        )
        .map(drop)
        .unwrap();
    }

    /// The clock stands still while a job runs.
    #[sim_tokio::test(start_paused = true)]
    #[ignore = "another test runs it"]
    async fn paused_clock() {
        let start = Instant::now();
        let job = || spawn_blocking(|| std::thread::sleep(Duration::from_millis(2)));
        let both = async { tokio::try_join!(job(), job()) };
        timeout(Duration::from_millis(1), both).await.unwrap().unwrap();
        assert_eq!(start.elapsed(), Duration::ZERO);
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn stress_in_a_job() {
        let stop = Arc::new(AtomicBool::new(false));
        let of_job = stop.clone();
        let job = spawn_blocking(move || while !of_job.fetch_or(false, SeqCst) {});
        tokio::time::sleep(Duration::from_millis(50)).await;
        stop.swap(true, SeqCst);
        job.await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn calls_sim_io() {
        let _random = sim_tokio::rng();
        tokio::try_join!(spawn_blocking(|| {}), spawn_blocking(|| {})).unwrap();
    }
}
