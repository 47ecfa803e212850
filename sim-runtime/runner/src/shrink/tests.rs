//! Shrinking of scenarios whose smallest timeline is known.

use std::sync::atomic::AtomicU64;

use super::*;
use sim_runtime::Options;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Findings};

type Numbers = Timeline<u32, Vec<u32>>;
type Judge = dyn Fn(&Numbers, &mut Findings) + Sync;

/// A scenario whose reductions remove one number of the plan, or lower the configuration.
struct Toy {
    config: u32,
    plan: Vec<u32>,
    /// Whether shrinking runs it without its faults.
    has_control: bool,
    judge: Box<Judge>,
}

impl Scenario for Toy {
    type Config = u32;
    type Plan = Vec<u32>;

    fn config(&self, _seed: u64) -> u32 {
        self.config
    }

    fn plan(&self, _seed: u64, _config: &u32) -> Vec<u32> {
        self.plan.clone()
    }

    fn run(&self, timeline: &Numbers, context: &RunContext) -> RunReport {
        let mut report = context.world(timeline.seed, Options::default()).report();
        (self.judge)(timeline, &mut report.findings);
        report
    }

    fn reductions(&self, timeline: &Numbers, _: &Failure) -> Vec<Numbers> {
        let without = |at: usize| {
            let mut simpler = timeline.clone();
            simpler.plan.remove(at);
            simpler
        };
        let lower =
            (timeline.config > 0).then(|| Timeline { config: timeline.config - 1, ..timeline.clone() });
        (0..timeline.plan.len()).map(without).chain(lower).collect()
    }

    fn without_faults(&self, timeline: &Numbers) -> Option<Numbers> {
        self.has_control.then(|| Timeline { plan: Vec::new(), ..timeline.clone() })
    }
}

/// Fails when the plan holds 3 and 7 and the seed is not a multiple of three.
fn picky() -> Toy {
    let judge = |timeline: &Numbers, found: &mut Findings| {
        let has = |n| timeline.plan.contains(&n);
        if has(3) && has(7) && !timeline.seed.is_multiple_of(3) {
            found.violation("no pair", "pair", String::new());
        } else if has(5) {
            found.violation("no five", "five", String::new());
        }
    };
    Toy { config: 9, plan: (0..40).collect(), has_control: false, judge: Box::new(judge) }
}

#[test]
fn what_the_failure_does_not_need_goes_and_no_other_failure_takes_its_place() {
    for jobs in [1, 2, 5] {
        let settings = Settings { jobs, ..Settings::default() };
        let shrunk = shrink(&picky(), picky().timeline(1), &settings, |_| {}).expect("seed 1 fails");
        assert_eq!((shrunk.timeline.plan.as_slice(), shrunk.timeline.config), ([3, 7].as_slice(), 0));
        assert_eq!(shrunk.failure.property, "no pair");
        let again = shrink(&picky(), shrunk.timeline.clone(), &settings, |_| {}).expect("it fails");
        assert_eq!((again.timeline, again.steps), (shrunk.timeline, 0));
    }
}

#[test]
fn a_timeline_that_passes_is_not_shrunk() {
    let start = Timeline { plan: vec![1], ..picky().timeline(1) };
    assert!(shrink(&picky(), start, &Settings::default(), |_| {}).is_none());
}

#[test]
fn who_stops_it_keeps_the_best_so_far() {
    let settings = Settings { jobs: 1, ..Settings::default() };
    let stop = settings.stop.clone();
    let shrunk = shrink(&picky(), picky().timeline(1), &settings, |best| {
        if best.steps == 3 {
            stop.store(true, Ordering::Relaxed);
        }
    });
    let shrunk = shrunk.expect("seed 1 fails");
    assert!(shrunk.interrupted);
    assert_eq!(shrunk.timeline.plan.len(), 37);
}

#[test]
fn a_limit_ends_it_at_the_same_place_whatever_the_number_of_threads() {
    for most in [1, 2, 20] {
        let of = |jobs| {
            let settings = Settings { jobs, most, ..Settings::default() };
            shrink(&picky(), picky().timeline(1), &settings, |_| {}).expect("seed 1 fails")
        };
        let (alone, together) = (of(1), of(3));
        assert_eq!((&alone.timeline, alone.steps), (&together.timeline, together.steps));
        assert!(alone.steps <= most && !alone.interrupted && alone.timeline.plan.len() > 2, "{most}");
    }
}

/// Fails when `needed` is in the plan, and only under one seed of many once the rest is gone.
struct Rare;

impl Scenario for Rare {
    type Config = ();
    type Plan = Vec<u32>;

    fn config(&self, _seed: u64) {}

    fn plan(&self, _seed: u64, (): &()) -> Vec<u32> {
        vec![1, 2]
    }

    fn run(&self, timeline: &Timeline<(), Vec<u32>>, context: &RunContext) -> RunReport {
        let mut world = context.world(timeline.seed, Options::default());
        // Of the first seeds that are tried, none is such a multiple.
        if timeline.plan.len() == 2 || timeline.plan == [2] && timeline.seed.is_multiple_of(16) {
            world.handle().fail(Category::Invariant, "rare", "", String::new());
        }
        world.report()
    }

    fn reductions(&self, timeline: &Timeline<(), Vec<u32>>, _: &Failure) -> Vec<Timeline<(), Vec<u32>>> {
        let mut simpler = timeline.clone();
        simpler.plan.remove(0);
        vec![simpler]
    }

    fn coarse_reductions(
        &self,
        timeline: &Timeline<(), Vec<u32>>,
        failure: &Failure,
    ) -> Vec<Timeline<(), Vec<u32>>> {
        self.reductions(timeline, failure)
    }

    fn concrete(&self, timeline: &Timeline<(), Vec<u32>>) -> Vec<Timeline<(), Vec<u32>>> {
        let of = |plan| Timeline { plan, ..timeline.clone() };
        vec![of(Vec::new()), of(timeline.plan.iter().map(|_| 2).collect())]
    }
}

#[test]
fn coarse_reductions_are_tried_under_many_seeds_and_what_is_concrete_is_kept_where_it_fails() {
    let few = Settings { many_seeds: 8, ..Settings::default() };
    let with_few = shrink(&Rare, Rare.timeline(1), &few, |_| {}).expect("it fails");
    assert_eq!(with_few.timeline.plan, [2, 2]);
    let shrunk = shrink(&Rare, Rare.timeline(1), &Settings::default(), |_| {}).expect("it fails");
    assert_eq!(shrunk.timeline.plan, [2]);
    assert!(shrunk.timeline.seed.is_multiple_of(16));
}

#[test]
fn a_result_is_run_without_its_faults_under_many_seeds_only_once() {
    let controls = Arc::new(AtomicU64::new(0));
    let counted = controls.clone();
    let judge = move |timeline: &Numbers, found: &mut Findings| {
        counted.fetch_add(timeline.plan.is_empty().into(), Ordering::Relaxed);
        if timeline.plan.contains(&3) {
            found.violation("no three", "three", String::new());
        }
    };
    let toy = Toy { config: 0, plan: vec![1, 3], has_control: true, judge: Box::new(judge) };

    let settings = Settings::default();
    let shrunk = shrink_large_first(&toy, toy.timeline(1), &settings, &Watch::default()).expect("it fails");
    assert_eq!(shrunk.timeline.plan, [3]);
    let many = u64::from(settings.many_seeds);
    assert!((many..2 * many).contains(&controls.load(Ordering::Relaxed)), "{controls:?}");
}

/// Fails when 3 is in the plan, and with a configuration of 0, which any program fails.
fn fragile() -> Toy {
    let judge = |timeline: &Numbers, found: &mut Findings| {
        if timeline.plan.contains(&3) || timeline.config == 0 {
            found.violation("no three", "three", String::new());
        }
    };
    Toy { config: 2, plan: vec![1, 3], has_control: true, judge: Box::new(judge) }
}

#[test]
fn the_result_passes_without_its_faults_whenever_that_is_checked() {
    for controls_last in [false, true] {
        let settings = Settings { controls_last, ..Settings::default() };
        let shrunk = shrink(&fragile(), fragile().timeline(1), &settings, |_| {}).expect("it fails");
        assert_eq!((shrunk.timeline.config, shrunk.timeline.plan), (1, vec![3]), "{controls_last}");
    }
}

/// Fault 3 loses one value, and fifteen without fault 5.
fn lossy(is_measured: bool) -> Toy {
    let judge = move |timeline: &Numbers, found: &mut Findings| {
        if timeline.plan.contains(&3) {
            let lost = if timeline.plan.contains(&5) { 1 } else { 15 };
            let found = if is_measured { found.because([0]).with_harm(lost) } else { found.because(0..lost) };
            found.violation("nothing is lost", "lost", String::new());
        }
    };
    Toy { config: 2, plan: (0..6).collect(), has_control: false, judge: Box::new(judge) }
}

#[test]
fn the_result_shows_no_more_harm_than_the_start() {
    for lossy in [false, true].map(lossy) {
        let of = |plan| shrink(&lossy, Timeline { plan, ..lossy.timeline(1) }, &Settings::default(), |_| {});
        assert_eq!(of(vec![0, 1, 2, 3, 4, 5]).expect("it fails").timeline.plan, [3, 5]);
        assert_eq!(of(vec![0, 1, 2, 3, 4]).expect("it fails").timeline.plan, [3]);
    }
}

#[test]
fn no_run_begins_after_a_stop() {
    let settings = Settings { jobs: 1, ..Settings::default() };
    let mut tried = 0;
    let shrunk = shrink(&fragile(), fragile().timeline(1), &settings, |best| {
        tried = best.tried;
        settings.stop.store(true, Ordering::Relaxed);
    });
    assert_eq!(shrunk.expect("it fails").tried, tried);
}
