//! The report names the line that writes the static which makes runs differ, and no other static.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{LazyLock, Mutex, OnceLock};
use std::time::Duration;

use sim_runner::check_determinism;
use sim_runner::determinism::Source;
use sim_runtime::Handle;
use sim_runtime::time::sleep;

use super::Program;

/// Waits, so that the runs first differ far from the static.
async fn use_later(value: u64) {
    sleep(Duration::from_millis(1)).await;
    sleep(Duration::from_micros(value)).await;
}

/// Of the line that ends with the comment `name`.
fn place(name: &str) -> String {
    let is_marked = |line: &str| line.ends_with(&format!("// {name}"));
    let line = include_str!("statics.rs").lines().position(is_marked).expect("a line is marked") + 1;
    format!("{}:{line}", file!())
}

/// The [`place`] of `name` is named for the last of the `seeds`.
#[track_caller]
fn assert_writer(name: &str, seeds: &[u64], program: Program) {
    let checked = check_determinism(&program, seeds.iter().copied());
    let source = checked.divergences.last().map(|divergence| &divergence.cause.source);
    assert_eq!(source, Some(&Source::Static { line: place(name) }), "{checked}");
    assert!(
        checked.to_string().contains(&format!("(the static is written in {})", place(name))),
        "{checked}"
    );
    assert!(!checked.to_string().contains("to accept this cause"), "{checked}");
}

#[test]
fn a_counter_is_named_among_statistics() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    static NEXT_ID: AtomicU64 = AtomicU64::new(1);
    static ENDS: AtomicU64 = AtomicU64::new(0);
    let program = Program::of(async || {
        STARTS.fetch_add(1, Relaxed);
        tracing::info!("starts");
        let id = NEXT_ID.fetch_add(1, Relaxed); // counter
        use_later(id).await;
        ENDS.fetch_add(1, Relaxed);
    });
    assert_writer("counter", &[1], program);
}

#[test]
fn a_collection_behind_a_lock_is_named() {
    static PEERS: LazyLock<Mutex<BTreeMap<usize, u64>>> = LazyLock::new(Mutex::default);
    fn register() -> u64 {
        let mut peers = PEERS.lock().expect("nobody panics"); // collection
        let count = peers.len();
        peers.insert(count, 0);
        count as u64
    }
    assert_writer("collection", &[1], Program::of(async || use_later(register()).await));
}

#[test]
fn a_cache_that_another_seed_has_filled_is_named() {
    static INTERVAL: OnceLock<u64> = OnceLock::new();
    let program = Program::of(async || {
        let interval = INTERVAL.get_or_init(|| Handle::current().seed()); // cache
        use_later(*interval).await;
    });
    assert_writer("cache", &[1, 2], program);
}

#[test]
fn a_cache_that_only_a_rare_seed_fills_is_named() {
    static IS_SLOW: OnceLock<bool> = OnceLock::new();
    let program = Program::of(async || {
        let is_slow = IS_SLOW.get_or_init(|| Handle::current().seed() == 100); // rare
        use_later(u64::from(*is_slow)).await;
    });
    assert_writer("rare", &[100, 200], program);
}

#[test]
#[rustfmt::skip]
fn a_counter_is_named_after_many_other_writers() {
    static COUNTS: [AtomicU64; 14] = [const { AtomicU64::new(0) }; 14];
    let program = Program::of(async || {
        COUNTS[0].fetch_add(1, Relaxed);
        COUNTS[1].fetch_add(1, Relaxed);
        COUNTS[2].fetch_add(1, Relaxed);
        COUNTS[3].fetch_add(1, Relaxed);
        COUNTS[4].fetch_add(1, Relaxed);
        COUNTS[5].fetch_add(1, Relaxed);
        COUNTS[6].fetch_add(1, Relaxed);
        COUNTS[7].fetch_add(1, Relaxed);
        COUNTS[8].fetch_add(1, Relaxed);
        COUNTS[9].fetch_add(1, Relaxed);
        COUNTS[10].fetch_add(1, Relaxed);
        COUNTS[11].fetch_add(1, Relaxed);
        COUNTS[12].fetch_add(1, Relaxed);
        use_later(COUNTS[13].fetch_add(1, Relaxed)).await; // last of many
    });
    assert_writer("last of many", &[1], program);
}

#[track_caller]
fn assert_generator(words: &str, name: &str, program: Program) {
    let text = check_determinism(&program, [1]).to_string();
    let guess =
        format!("guess: a random generator has another seed in each run: {words}, first in {};", place(name));
    assert!(text.contains(&guess), "{text}");
}

#[test]
fn the_generator_of_tokio_is_called_what_it_is() {
    let program = Program::of(async || {
        for _ in 0..32 {
            #[rustfmt::skip]
            let branch = tokio::select! { () = async {} => 1, () = async {} => 2 }; // select
            use_later(branch).await;
        }
    });
    assert_generator("`tokio::select!` picks a branch with it", "select", program);
}

#[test]
fn the_generator_of_fastrand_is_called_what_it_is() {
    #[expect(
        clippy::disallowed_methods,
        reason = "other readings of the clock must not hide that of the generator"
    )]
    let program = Program::of(async || {
        let began = std::time::Instant::now();
        let wait = fastrand::u64(..1_000_000); // draw
        std::hint::black_box(began.elapsed());
        use_later(wait).await;
    });
    assert_generator("`fastrand` draws from it", "draw", program);
}

#[test]
fn a_static_or_a_generator_that_does_not_matter_is_not_named() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let program = Program::of(async || {
        STARTS.fetch_add(fastrand::u64(1..9), Relaxed);
        tracing::info!(id = ?std::thread::current().id(), "runs");
    });

    let text = check_determinism(&program, [1]).to_string();
    assert!(text.contains("its own line is not known") && !text.contains("the static is written"), "{text}");
}
