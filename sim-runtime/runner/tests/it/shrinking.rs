//! What shrinking keeps: the kind of the failure, and the faults that explain it. Runs that end before their time shrink
//! like any other: a panic, a run that cannot end, one that does not get on.

use std::future::{pending, poll_fn};
use std::task::Poll;
use std::time::Duration;

use sim_runner::scenario::{Scenario, Timeline};
use sim_runner::shrink::{Settings, shrink};
use sim_runtime::observer::RunContext;
use sim_runtime::time::sleep;
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::{Handle, Options, spawn, task};

/// Steps of a program that waits a while for each, and is beyond help once it has made both 3 and 7.
struct Doomed(Category);

type Steps = Timeline<u32, Vec<u32>>;

impl Scenario for Doomed {
    /// Tasks that only wait.
    type Config = u32;
    type Plan = Vec<u32>;

    fn config(&self, _seed: u64) -> u32 {
        6
    }

    fn plan(&self, _seed: u64, _config: &u32) -> Vec<u32> {
        (0..10).collect()
    }

    fn run(&self, timeline: &Steps, context: &RunContext) -> RunReport {
        let options = Options {
            limit_ns: 10_000_000_000,
            polls_at_instant: 1_000,
            steps_in_window: 5_000,
            ..Options::default()
        };
        let mut world = context.world(timeline.seed, options);
        let (plan, bystanders, doom) = (timeline.plan.clone(), timeline.config, self.0);
        let node = world.handle().add_node("doomed", move || {
            let plan = plan.clone();
            async move {
                for n in 0..bystanders {
                    task("bystander").key(n.into()).spawn(sleep(Duration::from_secs(1)));
                }
                for step in &plan {
                    sleep(Duration::from_millis(u64::from(*step) + 1)).await;
                }
                if plan.contains(&3) && plan.contains(&7) {
                    meet(doom).await;
                }
            }
        });
        let handle = world.handle();
        world.run(async move {
            handle.boot(node);
            while handle.is_up(node) {
                sleep(Duration::from_millis(100)).await;
            }
        });
        world.report()
    }

    fn reductions(&self, timeline: &Steps, _failure: &Failure) -> Vec<Steps> {
        let without = |at: usize| {
            let mut simpler = timeline.clone();
            simpler.plan.remove(at);
            simpler
        };
        let fewer =
            (timeline.config > 0).then(|| Timeline { config: timeline.config - 1, ..timeline.clone() });
        (0..timeline.plan.len()).map(without).chain(fewer).collect()
    }
}

async fn meet(doom: Category) {
    match doom {
        Category::Crash => panic!("three and seven"),
        Category::Stuck => pending().await,
        _ => spin().await,
    }
}

#[test]
fn a_panic_a_stuck_run_and_a_livelock_shrink_to_what_they_need() {
    for doom in [Category::Crash, Category::Stuck, Category::Livelock] {
        let shrunk = shrink(&Doomed(doom), Doomed(doom).timeline(1), &Settings::default(), |_| {});
        let shrunk = shrunk.unwrap_or_else(|| panic!("{doom}: it fails"));
        assert_eq!(shrunk.failure.category, doom);
        assert_eq!(
            (shrunk.timeline.plan.as_slice(), shrunk.timeline.config),
            ([3, 7].as_slice(), 0),
            "{doom}"
        );
        let again = shrink(&Doomed(doom), shrunk.timeline.clone(), &Settings::default(), |_| {});
        assert_eq!(again.expect("it fails").timeline, shrunk.timeline, "{doom}");
    }
}

/// What a program does wrong.
#[derive(Copy, Clone, Debug)]
enum Defects {
    Panics,
    Stops,
    Spins,
    Oversells,
}

impl Defects {
    /// Two failures of one category and one property.
    async fn fail(self, first: bool) {
        match self {
            Self::Panics => panic!("{}", if first { "no leader in term 3" } else { "no quorum in term 3" }),
            Self::Stops if first => spawn(pending::<()>()).await.expect("nobody aborts it"),
            Self::Stops => pending().await,
            Self::Spins if first => spawn(spin()).await.expect("nobody aborts it"),
            Self::Spins => spin().await,
            Self::Oversells => {
                let evidence = if first { "item 3 is sold twice" } else { "item 3 is lost" };
                Handle::current().fail(Category::Invariant, "stock", "", evidence.to_owned());
            }
        }
    }
}

/// It is always ready, and never done.
async fn spin() {
    poll_fn(|context| {
        context.waker().wake_by_ref();
        Poll::<()>::Pending
    })
    .await;
}

/// Three and seven cause the first failure, five alone the second.
struct Ambiguous(Defects);

impl Scenario for Ambiguous {
    type Config = ();
    type Plan = Vec<u32>;

    fn config(&self, _seed: u64) {}

    fn plan(&self, _seed: u64, (): &()) -> Vec<u32> {
        (0..10).collect()
    }

    fn run(&self, timeline: &Timeline<(), Vec<u32>>, context: &RunContext) -> RunReport {
        let options = Options { limit_ns: 10_000_000_000, polls_at_instant: 1_000, ..Options::default() };
        let mut world = context.world(timeline.seed, options);
        let has = |step| timeline.plan.contains(&step);
        let (defects, first, second) = (self.0, has(3) && has(7), has(5));
        let node = world.handle().add_node("client 1", move || async move {
            if first || second {
                defects.fail(first).await;
            }
        });
        let handle = world.handle();
        handle.expect_end_of(node);
        world.run(async move {
            handle.boot(node);
            while handle.is_up(node) {
                sleep(Duration::from_millis(100)).await;
            }
        });
        world.report()
    }

    fn reductions(&self, timeline: &Timeline<(), Vec<u32>>, _: &Failure) -> Vec<Timeline<(), Vec<u32>>> {
        let without = |at: usize| {
            let mut simpler = timeline.clone();
            simpler.plan.remove(at);
            simpler
        };
        (0..timeline.plan.len()).map(without).collect()
    }
}

#[test]
fn a_failure_never_becomes_another_of_the_same_category_and_property() {
    for defects in [Defects::Panics, Defects::Stops, Defects::Spins, Defects::Oversells] {
        let scenario = Ambiguous(defects);
        let shrunk = shrink(&scenario, scenario.timeline(1), &Settings::default(), |_| {});
        assert_eq!(shrunk.expect("it fails").timeline.plan, [3, 7], "{defects:?}");
    }
}

/// A client that needs 5 ms, and more after a fault 3.
struct Hasty {
    /// It never ends, with or without faults.
    hangs: bool,
}

/// How long the client has, in milliseconds, and the faults.
type Deadline = Timeline<u64, Vec<u32>>;

impl Scenario for Hasty {
    type Config = u64;
    type Plan = Vec<u32>;

    fn config(&self, _seed: u64) -> u64 {
        20
    }

    fn plan(&self, _seed: u64, _: &u64) -> Vec<u32> {
        (0..6).collect()
    }

    fn run(&self, timeline: &Deadline, context: &RunContext) -> RunReport {
        let limit_ns = timeline.config * 1_000_000;
        let mut world = context.world(timeline.seed, Options { limit_ns, ..Options::default() });
        let hangs = self.hangs || timeline.plan.contains(&3);
        world.run(sleep(Duration::from_millis(if hangs { 1_000 } else { 5 })));
        world.report()
    }

    fn without_faults(&self, timeline: &Deadline) -> Option<Deadline> {
        Some(Timeline { plan: Vec::new(), ..timeline.clone() })
    }

    fn reductions(&self, timeline: &Deadline, _: &Failure) -> Vec<Deadline> {
        let sooner =
            (timeline.config > 0).then(|| Timeline { config: timeline.config - 1, ..timeline.clone() });
        let without = |at: usize| {
            let mut fewer = timeline.clone();
            fewer.plan.remove(at);
            fewer
        };
        sooner.into_iter().chain((0..timeline.plan.len()).map(without)).collect()
    }
}

#[test]
fn what_passes_without_its_faults_goes_on_doing_so() {
    let shrunk = |hangs| {
        let scenario = Hasty { hangs };
        shrink(&scenario, scenario.timeline(1), &Settings::default(), |_| {}).expect("it fails").timeline
    };
    let explained = shrunk(false);
    assert_eq!((explained.config, explained.plan.as_slice()), (5, [3].as_slice()));
    // Where faults do not matter, none is left.
    assert!(shrunk(true).plan.is_empty());
}
