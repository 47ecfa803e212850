//! What a program does when it is dropped at the end of a run. A panic there is a failure of the run.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use sim_runtime::invariant::{Invariant, View};
use sim_runtime::time::{Instant, sleep};
use sim_runtime::verdict::{Category, Findings, RunReport};
use sim_runtime::{Handle, Options, World, spawn, task};

/// Panics when it is dropped.
struct Fragile;

impl Drop for Fragile {
    fn drop(&mut self) {
        panic!("a file was never closed");
    }
}

impl Invariant for Fragile {
    fn name(&self) -> &'static str {
        "fragile"
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}
}

async fn hold(fragile: Fragile) {
    sleep(Duration::from_secs(3_600)).await;
    drop(fragile);
}

/// Runs 10 ms of a world.
fn played(prepare: impl FnOnce(&mut World)) -> World {
    let mut world = World::new(3, Options::default());
    prepare(&mut world);
    world.run(sleep(Duration::from_millis(10)));
    world
}

fn add_node<F: Future<Output = ()> + 'static>(world: &World, boot: impl Fn() -> F + 'static) {
    let node = world.handle().add_node("server", boot);
    world.handle().boot(node);
}

/// Adds a value that fails when it is dropped.
type Keep = fn(&mut World);

/// Where a program can keep something that is dropped at the end.
const PLACES: [(&str, Keep); 5] = [
    ("the main future of a node", |world| add_node(world, || hold(Fragile))),
    ("another task", |world| {
        add_node(world, || async {
            drop(task("holder").spawn(hold(Fragile)));
            sleep(Duration::from_secs(3_600)).await;
        });
    }),
    ("the function that boots a node", |world| {
        let fragile = Fragile;
        add_node(world, move || {
            let _kept = &fragile;
            sleep(Duration::from_secs(3_600))
        });
    }),
    ("the result of a task that nobody joins", |world| {
        add_node(world, || async {
            let _unjoined = spawn(async { Fragile });
            sleep(Duration::from_secs(3_600)).await;
        });
    }),
    ("an invariant", |world| world.watch(Fragile)),
];

#[test]
fn a_panic_in_a_drop_at_the_end_is_a_failure_wherever_it_happens() {
    for (place, prepare) in PLACES {
        let report = played(prepare).finish();
        let first = report.findings.first().unwrap_or_else(|| panic!("the panic of {place} is lost"));
        assert_eq!(first.category, Category::Crash, "{place}");
        assert!(first.evidence.contains("a file was never closed"), "{place}: {}", first.evidence);
        assert!(first.evidence.contains("tests/it/dropping.rs:"), "{place}: {}", first.evidence);
        assert_eq!(report.findings.failures.len(), 1, "{place}");
    }
}

#[test]
fn a_world_that_is_dropped_after_its_report_raises_such_a_panic() {
    for (place, prepare) in PLACES {
        let mut world = played(prepare);
        assert_eq!(world.report().findings.category(), Category::Pass);
        let raised = catch_unwind(AssertUnwindSafe(|| drop(world))).expect_err(place);
        let text = raised.downcast_ref::<String>().expect("it has a text");
        assert!(text.contains("seed 3") && text.contains("a file was never closed"), "{place}: {text}");
    }
}

#[test]
fn a_result_that_panics_when_it_is_dropped_fails_the_run_at_once() {
    let report = played(|world| {
        add_node(world, || async {
            drop(spawn(async {
                sleep(Duration::from_millis(1)).await;
                Fragile
            }));
            sleep(Duration::from_secs(3_600)).await;
        });
    })
    .finish();
    let first = report.findings.first().expect("it fails");
    assert_eq!((first.category, first.time_ns / 1_000_000), (Category::Crash, 1), "{}", first.evidence);
}

/// Uses the simulation when it is dropped.
struct Busy;

impl Drop for Busy {
    fn drop(&mut self) {
        assert!(Instant::now().elapsed().is_zero());
        tracing::info!("connection closed");
        drop(spawn(async {}));
        drop(sleep(Duration::ZERO));
        assert!(Handle::current().owner().node.0 > 0);
    }
}

#[test]
fn a_drop_at_the_end_may_use_the_simulation_and_is_not_part_of_the_digest() {
    let played = || {
        played(|world| {
            add_node(world, || async {
                let _busy = Busy;
                sleep(Duration::from_secs(3_600)).await;
            });
        })
    };
    let digest = |report: RunReport| {
        assert_eq!(report.findings.failures, []);
        (report.digest(), report.records)
    };
    assert_eq!(digest(played().finish()), digest(played().report()));
}
