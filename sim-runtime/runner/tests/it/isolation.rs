//! A run is the same however it is started: hash keys and thread-locals begin anew. One that hangs is reported.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use sim_runner::campaign::{self, Settings};
use sim_runner::isolation::isolated;
use sim_runner::scenario::{Scenario, Timeline};
use sim_runtime::Options;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, RunReport};

thread_local! {
    static RUNS: Cell<u32> = const { Cell::new(0) };
}

/// Fails where a hash set begins with a certain peer, or where a thread-local remembers an earlier run.
struct Peers;

impl Scenario for Peers {
    type Config = ();
    type Plan = ();

    fn config(&self, _seed: u64) {}

    fn plan(&self, _seed: u64, (): &()) {}

    fn run(&self, timeline: &Timeline<(), ()>, context: &RunContext) -> RunReport {
        let mut world = context.world(timeline.seed, Options::default());
        world.run(async {
            #[expect(clippy::disallowed_types, reason = "its order is the subject")]
            let peers: std::collections::HashSet<u8> = (1..8).collect();
            assert_ne!(peers.into_iter().next(), Some(3));
            assert_eq!(RUNS.replace(RUNS.get() + 1), 0, "the thread was used before");
        });
        world.report()
    }
}

const SEEDS: std::ops::Range<u64> = 1..61;

fn failing(verdict: impl Fn(u64) -> Category) -> BTreeSet<u64> {
    SEEDS.filter(|seed| verdict(*seed).is_failure()).collect()
}

#[test]
#[cfg_attr(
    not(any(all(target_os = "linux", target_env = "gnu"), windows)),
    ignore = "hash keys are random without the guard"
)]
fn a_seed_fails_alone_as_in_a_loop_and_in_a_campaign() {
    let in_a_loop = failing(|seed| Peers.run_seed(seed).findings.category());
    assert!((1..40).contains(&in_a_loop.len()), "{} of 60 seeds fail", in_a_loop.len());

    let alone = failing(|seed| {
        std::thread::scope(|scope| scope.spawn(|| Peers.run_seed(seed)).join()).unwrap().findings.category()
    });
    assert_eq!(alone, in_a_loop);

    let directly = failing(|seed| Peers.replay(&Peers.timeline(seed)).findings.category());
    assert_eq!(directly, in_a_loop);

    let campaign = |jobs, seeds: Vec<u64>| {
        let settings = Settings { jobs, ..Settings::default() };
        campaign::run(&Arc::new(Peers), seeds, &settings, |_, _| {})
    };
    let (one, three) = (campaign(1, SEEDS.collect()), campaign(3, SEEDS.rev().collect()));
    for summary in [&one, &three] {
        let in_campaign: BTreeSet<u64> = summary.failures.iter().map(|run| run.seed).collect();
        assert_eq!(in_campaign, in_a_loop);
    }
    assert_eq!(one.digest, three.digest);
}

#[test]
fn a_panic_of_the_harness_reaches_the_caller() {
    let panic = std::panic::catch_unwind(|| isolated(|_| panic!("no such file")));
    assert_eq!(panic.unwrap_err().downcast_ref::<&str>(), Some(&"no such file"));
}

#[test]
#[ignore = "it never ends: the test below starts it"]
fn hangs_where_it_is_asked_to() {
    isolated(|context| {
        let mut world = context.world(17, Options::default());
        world.run(async {
            loop {
                std::hint::spin_loop();
            }
        });
    });
}

#[test]
fn a_lone_run_that_hangs_ends_the_process_and_names_its_seed_and_line() {
    let test = std::env::current_exe().expect("the test's own path");
    let output = std::process::Command::new(test)
        .args(["--exact", "isolation::hangs_where_it_is_asked_to", "--ignored"])
        .env("SIM_HUNG_AFTER", "1")
        .output()
        .expect("the test can start itself");
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(101), "{error}");
    assert!(error.contains("error: seed 17 hangs: no step for 1 s"), "{error}");
    if cfg!(all(target_os = "linux", target_env = "gnu")) {
        assert!(error.contains("tests/it/isolation.rs"), "{error}");
    }
}
