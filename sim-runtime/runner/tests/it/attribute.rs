//! `#[sim_runner::test]`: many seeds, and a message that says how to run the one that fails.

use std::process::Command;
use std::time::Duration;

use rand_core::Rng;
use sim_runtime::time::{Instant, sleep};

#[sim_runner::test(seeds = 20, check_determinism)]
async fn a_sleep_takes_as_long_as_it_says() {
    let begun = Instant::now();
    sleep(Duration::from_millis(5)).await;
    assert_eq!(begun.elapsed(), Duration::from_millis(5));
}

/// It fails under the first seed whose draw is one of four.
#[sim_runner::test(seeds = 100)]
#[should_panic(expected = "reproduce: SIM_SEED=")]
async fn a_failure_says_how_to_reproduce_it() {
    assert_ne!(sim_runtime::rng().next_u64() % 4, 0, "it was drawn");
}

#[sim_runner::test]
#[should_panic(expected = "the test returned \"no luck\"")]
async fn an_error_is_a_failure() -> Result<(), &'static str> {
    Err("no luck")
}

#[sim_runner::test(seeds = 3, check_determinism = 1)]
#[should_panic(expected = "something survives from an earlier run")]
async fn what_is_not_deterministic_fails() {
    static RUNS: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    let runs = RUNS.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    tracing::info!(runs, "counted");
}

#[sim_runner::test(seeds = 200, check_determinism = 1)]
#[should_panic(expected = "something survives from an earlier run")]
async fn a_seed_that_reaches_something_new_is_checked_too() {
    static RETRIES: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    if sim_runtime::Handle::current().seed() % 40 == 17 {
        tracing::info!(number = RETRIES.fetch_add(1, std::sync::atomic::Ordering::Relaxed), "retries");
    }
}

#[sim_runner::test(
    seeds = 3,
    check_determinism = 1,
    accept = "surviving state: a, b",
    accept = "surviving state"
)]
async fn a_known_cause_is_accepted() {
    static RUNS: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    let runs = RUNS.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    tracing::info!(runs, "counted");
}

/// For the test below, which runs it in processes of its own.
#[sim_runner::test(seeds = 300)]
#[ignore = "it fails on purpose"]
async fn fails_now_and_then() {
    assert_ne!(sim_runtime::rng().next_u64() % 32, 0, "it was drawn");
}

#[test]
fn variables_say_which_seeds_are_run() {
    let run = |variable: Option<(&str, &dyn ToString)>| {
        let mut command = Command::new(std::env::current_exe().expect("it has a name"));
        command.args(["attribute::fails_now_and_then", "--exact", "--ignored", "--nocapture"]);
        command.env_remove("SIM_SEED").env_remove("SIM_SEEDS");
        command.envs(variable.map(|(name, value)| (name, value.to_string())));
        let output = command.output().expect("it starts");
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (passed, told) = run(None);
    let seed = told.split("reproduce: SIM_SEED=").nth(1).and_then(|rest| rest.split(' ').next());
    let seed: u64 = seed.and_then(|seed| seed.parse().ok()).unwrap_or_else(|| panic!("no seed in {told}"));
    let line = format!(
        "reproduce: SIM_SEED={seed} cargo test -p sim-runner --test it attribute::fails_now_and_then -- --exact"
    );
    assert!(!passed && seed > 1 && told.contains(&line), "{told}");
    let (passed, again) = run(Some(("SIM_SEED", &seed)));
    assert!(!passed && again.contains(&format!("seed {seed}: ")), "{again}");
    assert!(run(Some(("SIM_SEEDS", &1))).0 && run(Some(("SIM_SEED", &1))).0, "the first seed passes");
    assert!(!run(Some(("SIM_SEEDS", &seed))).0);

    let in_range = |first: u64, end: u64| run(Some(("SIM_SEEDS", &format!("{first}..{end}"))));
    assert!(in_range(1, seed).0 && !in_range(seed, seed + 1).0, "the end of a range is no part of it");
    assert!(!in_range(seed + 1, 300).1.contains(&format!("seed {seed}: ")));
    assert!(in_range(7, 7).1.contains("invalid SIM_SEEDS `7..7`"));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the summary is a real file")]
fn failures_are_added_to_a_summary() {
    let file = std::env::temp_dir().join(format!("sim-runner-{}.md", std::process::id()));
    std::fs::write(&file, "An earlier step.\n").expect("written");
    for _ in 0..2 {
        let mut command = Command::new(std::env::current_exe().expect("it has a name"));
        command.args(["attribute::fails_now_and_then", "--exact", "--ignored"]).env("SIM_SUMMARY", &file);
        assert!(!command.output().expect("it starts").status.success());
    }
    let summary = std::fs::read_to_string(&file).expect("read");
    std::fs::remove_file(&file).expect("removed");
    assert!(
        summary.starts_with("An earlier step.\n**`attribute::fails_now_and_then` fails with seed "),
        "{summary}"
    );
    assert_eq!(summary.matches("it was drawn").count(), 2, "{summary}");
}

#[sim_runner::test(seeds = 5)]
#[should_panic(expected = "warning: the seed passes in a second run")]
async fn a_failure_that_does_not_occur_again_is_reported_as_such() {
    static RUNS: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    assert_ne!(RUNS.fetch_add(1, std::sync::atomic::Ordering::Relaxed), 0, "the first run of the process");
}

#[sim_runner::test(seeds = 1)]
#[ignore = "the default limit takes 50 million steps: `.ci/long full`"]
#[should_panic(expected = "livelock: too many steps while time hardly moves")]
async fn a_loop_of_tiny_sleeps_ends() {
    loop {
        sleep(Duration::from_nanos(1)).await;
    }
}
