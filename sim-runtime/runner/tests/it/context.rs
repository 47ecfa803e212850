//! A scenario has to make its world in the context that it is given.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use sim_runner::explore::{Exploration, explore};
use sim_runner::scenario::{Scenario, Timeline};
use sim_runner::{campaign, check_determinism, explore as searching};
use sim_runtime::observer::RunContext;
use sim_runtime::time::sleep;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::{Options, World};

/// Passes, in a world that nobody observes.
struct Careless;

impl Scenario for Careless {
    type Config = ();
    type Plan = ();

    fn config(&self, _seed: u64) {}

    fn plan(&self, _seed: u64, _config: &()) {}

    fn run(&self, timeline: &Timeline<(), ()>, _context: &RunContext) -> RunReport {
        let mut world = World::new(timeline.seed, Options::default());
        world.run(sleep(Duration::from_millis(1)));
        world.finish()
    }
}

const ADVICE: &str = "expected `context.world(seed, options)` in place of `World::new(seed, options)`";

fn panic_text(f: impl FnOnce()) -> String {
    let payload = catch_unwind(AssertUnwindSafe(f)).expect_err("it panics");
    payload.downcast_ref::<&str>().map(|text| (*text).to_owned()).expect("a text")
}

#[test]
fn a_check_of_determinism_says_that_the_context_is_not_used() {
    let text = panic_text(|| drop(check_determinism(&Careless, 1..3)));
    assert!(text.contains(ADVICE), "{text}");
}

#[test]
fn a_lone_run_says_that_the_context_is_not_used() {
    let text = panic_text(|| drop(Careless.run_seed(1)));
    assert!(text.contains(ADVICE), "{text}");
}

#[test]
fn a_campaign_fails_where_the_context_is_not_used() {
    let settings = campaign::Settings { jobs: 1, ..Default::default() };
    let summary = campaign::run(&Arc::new(Careless), 1..3, &settings, |_, _| {});
    assert_eq!((summary.runs, summary.count(Category::Crash)), (2, 2));
    assert!(summary.failures[0].first.evidence.contains(ADVICE), "{:?}", summary.failures[0]);
}

#[test]
fn a_search_finds_that_the_context_is_not_used() {
    let exploration = Exploration { workers: 1, max_runs_per_seed: 2, ..Exploration::default() };
    let settings = searching::Settings { exploration, max_runs: 4, ..Default::default() };
    let explored = explore(&Arc::new(Careless), &settings, |_| {});
    assert!(explored.findings[0].failure.evidence.contains(ADVICE), "{:?}", explored.findings[0].failure);
}
