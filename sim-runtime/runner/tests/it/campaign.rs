//! Campaigns over a small scenario: order and number of threads do not matter, nothing is lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use rand_core::Rng;
use sim_runner::campaign::{self, Settings, Summary};
use sim_runner::explore::{self, Exploration, Stopped};
use sim_runner::scenario::{Scenario, Timeline};
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::time::sleep;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::{Handle, Options, rng};

/// Sleeps by chance; misbehaves at the seeds that it is told to.
#[derive(Default)]
struct Sleeper {
    panics_at: Option<u64>,
    hangs_at: Option<u64>,
    breaks_harness_at: Option<u64>,
    release: Arc<AtomicBool>,
}

impl Scenario for Sleeper {
    type Config = u64;
    type Plan = Vec<u64>;

    fn config(&self, seed: u64) -> u64 {
        Stream::derive(seed, "config").range(1, 5)
    }

    fn plan(&self, seed: u64, _config: &u64) -> Vec<u64> {
        vec![Stream::derive(seed, "plan").below(10)]
    }

    fn run(&self, timeline: &Timeline<u64, Vec<u64>>, context: &RunContext) -> RunReport {
        let seed = timeline.seed;
        assert_ne!(self.breaks_harness_at, Some(seed), "the harness breaks");
        let mut world = context.world(seed, Options::default());
        let (config, plan) = (timeline.config, timeline.plan.clone());
        let (panics, hangs) = (self.panics_at == Some(seed), self.hangs_at == Some(seed));
        let release = self.release.clone();
        world.run(async move {
            for _ in 0..config {
                sleep(Duration::from_millis(plan[0] + rng().next_u64() % 10)).await;
                Handle::current().count("naps", 1);
            }
            assert!(!panics, "told to");
            while hangs && !release.load(Ordering::Relaxed) {
                std::hint::spin_loop();
            }
        });
        world.report()
    }
}

fn summary(scenario: Sleeper, seeds: impl Iterator<Item = u64> + Send + 'static, jobs: usize) -> Summary {
    // Where nothing hangs, a machine that is busy with other things is not to look like it.
    let hung_after = Duration::from_secs(if scenario.hangs_at.is_some() { 1 } else { 60 });
    let settings = Settings { jobs, hung_after, distributions: vec!["naps"], ..Settings::default() };
    campaign::run(&Arc::new(scenario), seeds, &settings, |_, _| {})
}

#[test]
fn the_digest_is_the_same_for_any_number_of_threads_and_any_order() {
    let one = summary(Sleeper::default(), 1..101, 1);
    assert_eq!((one.runs, one.count(Category::Pass)), (100, 100));
    assert_eq!(one.distributions["naps"].iter().sum::<u64>(), one.coverage.get("naps"));
    for other in [
        summary(Sleeper::default(), 1..101, 2),
        summary(Sleeper::default(), (1..101).rev(), 1),
        summary(Sleeper::default(), (1..101).rev(), 5),
    ] {
        assert_eq!((other.digest, other.runs, &other.coverage), (one.digest, 100, &one.coverage));
    }
    assert_ne!(one.digest, summary(Sleeper::default(), 1..100, 1).digest);
    assert_ne!(one.digest, summary(Sleeper::default(), 2..102, 1).digest);
}

#[test]
fn a_panic_in_a_task_or_in_the_harness_is_counted_with_its_seed() {
    let panics = summary(Sleeper { panics_at: Some(7), ..Sleeper::default() }, 1..21, 2);
    assert_eq!((panics.runs, panics.failed(), panics.count(Category::Crash)), (20, 1, 1));
    assert_eq!(panics.failures[0].seed, 7);
    assert!(panics.failures[0].first.evidence.contains("told to"));
    let breaks = summary(Sleeper { breaks_harness_at: Some(9), ..Sleeper::default() }, 1..21, 2);
    assert_eq!((breaks.runs, breaks.failed()), (20, 1));
    assert_eq!(breaks.failures[0].first.property, "panic in the harness");
}

#[test]
fn a_task_that_never_yields_is_hung_and_the_rest_goes_on() {
    let release = Arc::new(AtomicBool::new(false));
    let scenario = Sleeper { hangs_at: Some(5), release: release.clone(), ..Sleeper::default() };
    let hung = summary(scenario, 1..31, 2);
    release.store(true, Ordering::Relaxed);
    assert_eq!((hung.runs, hung.count(Category::Hung), hung.count(Category::Pass)), (30, 1, 29));
    assert_eq!(hung.failures[0].seed, 5);
    let evidence = &hung.failures[0].first.evidence;
    // The stuck thread tells its place from a signal handler.
    if cfg!(unix) {
        assert!(evidence.contains("main of host") && evidence.contains("tests/it/campaign.rs"), "{evidence}");
    }
}

/// What follows the failure of a run.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Sequel {
    Spins,
    SecondRunSpins,
    NodeOfSecondRunHangs,
}

#[test]
fn a_later_hang_erases_no_failure() {
    for sequel in [Sequel::Spins, Sequel::SecondRunSpins, Sequel::NodeOfSecondRunHangs] {
        let release = Arc::new(AtomicBool::new(false));
        let of_run = release.clone();
        let runs = AtomicU32::new(0);
        let run = move |seed, context: &RunContext| {
            let is_second = runs.fetch_add(1, Ordering::Relaxed) > 0;
            let release = of_run.clone();
            let mut world = context.world(seed, Options::default());
            if let Some(listener) = context.interim_listener() {
                world.handle().report_interim_to(Box::new(move |report| listener(report)));
            }
            world.run(async move {
                if is_second && sequel == Sequel::NodeOfSecondRunHangs {
                    return Handle::current().fail(Category::Hung, "a task never yields", "", String::new());
                }
                Handle::current().fail(Category::Invariant, "rows", "duplicate", String::new());
                for _ in 0..10 {
                    sleep(Duration::from_millis(100)).await;
                }
                while (is_second || sequel == Sequel::Spins) && !release.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
            world.report()
        };

        let settings = Settings { jobs: 1, hung_after: Duration::from_secs(1), ..Settings::default() };
        let summary = campaign::run_observed(run, 1..2, &settings, &mut |_| {}).summary;
        release.store(true, Ordering::Relaxed);

        assert_eq!((summary.runs, summary.count(Category::Invariant)), (1, 1), "{sequel:?}");
        assert_eq!(summary.failures[0].has_hung(), sequel == Sequel::Spins);
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the watchdog counts real time")]
fn a_run_does_not_hang_while_it_waits_for_its_repeats() {
    let run = |seed, context: &RunContext| {
        let scenario = Sleeper::default();
        let report = sim_runner::scenario::run_in(&scenario, &scenario.timeline(seed), context);
        sim_runner::isolation::isolated(|_| std::thread::sleep(Duration::from_millis(2_500)));
        report
    };
    let settings = Settings { jobs: 1, hung_after: Duration::from_secs(1), ..Settings::default() };
    let summary = campaign::run_observed(run, 1..2, &settings, &mut |_| {}).summary;
    assert_eq!((summary.runs, summary.count(Category::Hung)), (1, 0));
}

#[test]
fn a_campaign_that_is_stopped_says_so() {
    let settings = Settings { jobs: 1, ..Settings::default() };
    let stop = settings.stop.clone();
    let scenario = Arc::new(Sleeper::default());
    let summary = campaign::run(&scenario, 1..1_000_000, &settings, |_, summary| {
        if summary.runs == 10 {
            stop.store(true, Ordering::Relaxed);
        }
    });
    assert!(summary.interrupted && summary.runs >= 10 && summary.runs < 1_000_000);
}

#[test]
fn an_exploration_ends_at_its_first_finding_with_any_number_of_workers() {
    for workers in [1, 3, 300] {
        let exploration = Exploration { workers, ..Exploration::default() };
        let settings = explore::Settings { exploration, stops_at_first: true, ..Default::default() };
        let scenario = Sleeper { breaks_harness_at: Some(2), panics_at: Some(3), ..Sleeper::default() };
        let explored = explore::explore(&Arc::new(scenario), &settings, |_| {});
        let roots: Vec<_> = explored.findings.iter().map(|finding| finding.root).collect();
        assert_eq!(
            (explored.stopped, explored.runs, roots),
            (Stopped::Finding, 2, vec![2]),
            "{workers} workers"
        );
    }
}

#[test]
fn a_run_that_does_not_end_aborts_an_exploration() {
    let scenario = Arc::new(Sleeper { hangs_at: Some(2), ..Sleeper::default() });
    let settings = explore::Settings { hung_after: Duration::from_millis(200), ..Default::default() };
    let stopped = explore::explore(&scenario, &settings, |_| {}).stopped;
    scenario.release.store(true, Ordering::Relaxed);
    assert_eq!(stopped, Stopped::Hung);
}
