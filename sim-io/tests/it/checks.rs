//! Each ready-made check accepts a correct program and finds the violation in a faulty one.

use std::time::Duration;

use sim_io::Scenario;
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::checks::{self, Linearizable, Operations};
use sim_io::simulation::{Node, Phase, Simulation};
use sim_runtime::invariant::Invariant;
use sim_runtime::time::sleep;
use sim_runtime::verdict::Failure;

/// Two nodes report numbers in turn, a millisecond apart: node 1 the first, node 2 the second, and so on.
fn reports<I: Invariant + 'static>(numbers: &'static [u64], check: fn() -> I) -> Vec<Failure> {
    let report = move |node: Node| async move {
        for (at, number) in numbers.iter().enumerate() {
            sleep(Duration::from_millis(1)).await;
            if at % 2 + 1 == usize::from(node.id.0) {
                tracing::info!(number, "reports");
            }
        }
    };
    Simulation::new("reports").workloads(2, report).invariant(check).run_seed(1).findings.failures
}

fn evidence<I: Invariant + 'static>(numbers: &'static [u64], check: fn() -> I) -> String {
    let failures = reports(numbers, check);
    failures.first().unwrap_or_else(|| panic!("{numbers:?} violate the property")).evidence.clone()
}

#[test]
fn a_value_of_two_nodes_is_not_unique() {
    let unique = || checks::unique("reports", "number");
    assert_eq!(reports(&[1, 2, 1, 2], unique), []);
    assert_eq!(evidence(&[1, 2, 3, 3], unique), "n1 and n2 both report \"reports\" with number=3");
}

#[test]
fn a_value_that_a_node_repeats_occurs_more_than_once() {
    let at_most_once = || checks::at_most_once("reports", "number");
    assert_eq!(reports(&[1, 1, 2, 2], at_most_once), []);
    assert_eq!(evidence(&[1, 5, 1], at_most_once), "n1 reports \"reports\" with number=1 twice");
    // Other nodes report the same value in between.
    assert!(evidence(&[1, 1, 1, 1], at_most_once).starts_with("n1 reports"));
}

#[test]
fn a_value_that_any_node_reports_again_occurs_twice() {
    let never_twice = || checks::never_twice("reports", "number");
    assert_eq!(reports(&[1, 2, 3, 4], never_twice), []);
    assert!(evidence(&[1, 2, 1], never_twice).starts_with("n1 reports"));
    assert!(evidence(&[1, 1], never_twice).starts_with("n1 and n2 both report"));
}

#[test]
fn a_smaller_value_than_another_nodes_is_old() {
    let never_decreases = || checks::never_decreases("reports", "number");
    assert_eq!(reports(&[1, 1, 2, 7], never_decreases), []);
    assert_eq!(
        evidence(&[1, 4, 3], never_decreases),
        "n1 reports \"reports\" with number=3, after n2 reported number=4"
    );
}

fn storage(lost: Option<u64>, recovers: bool) -> Vec<Failure> {
    storage_simulation(lost, recovers).run_seed(1).findings.failures
}

fn storage_simulation(lost: Option<u64>, recovers: bool) -> Simulation {
    let client = move |node: Node| async move {
        for item in 1..=3_u64 {
            tracing::info!(item, "stored");
        }
        node.until(Phase::Recovery).await;
        for item in (1..=3_u64).filter(|item| Some(*item) != lost) {
            tracing::info!(item, "found");
        }
    };
    let check = || checks::acknowledged_stays("stored", "found", "item");
    let simulation = Simulation::new("storage").workloads(1, client).invariant(check);
    simulation.configure(|config| config.recovers = recovers)
}

#[test]
fn an_acknowledged_value_that_is_not_found_again_is_lost() {
    assert_eq!(storage(None, true), []);
    assert_eq!(storage(Some(2), false), [], "nobody had time to look for it");
    assert_eq!(
        storage(Some(2), true)[0].evidence,
        "reported as \"stored\" and never as \"found\": item 2 (1 of 3 values)"
    );
}

#[test]
fn the_story_of_a_lost_value_shows_where_it_was_acknowledged() {
    let simulation = storage_simulation(Some(2), true);
    let story = simulation.tell(&simulation.timeline(1)).1.to_string();
    assert!(story.contains("n1 stored item=2, at "), "{story}");
}

#[test]
#[should_panic(expected = "has no field")]
fn a_misspelt_field_is_reported() {
    assert_eq!(reports(&[1, 2], || checks::unique("reports", "numbre")), []);
}

/// The first client holds a lock for 10 ms, or dies with it after 3 ms. The second one takes it after `after_ms`.
fn lock(dies: bool, after_ms: u64) -> Vec<Failure> {
    let client = move |node: Node| async move {
        let is_first = node.workload() == 1;
        sleep(Duration::from_millis(if is_first { 1 } else { after_ms })).await;
        tracing::info!("takes the lock");
        if is_first && dies {
            sleep(Duration::from_millis(2)).await;
            return;
        }
        sleep(Duration::from_millis(10)).await;
        tracing::info!("releases the lock");
    };
    let check = || checks::exclusive("takes the lock", "releases the lock");
    Simulation::new("lock").workloads(2, client).invariant(check).run_seed(1).findings.failures
}

#[test]
fn a_lock_has_one_holder_at_a_time_and_a_dead_one_holds_nothing() {
    assert_eq!((lock(false, 12), lock(true, 5)), (vec![], vec![]));
    assert_eq!(
        lock(false, 5)[0].evidence,
        "n2 reports \"takes the lock\" before n1 reports \"releases the lock\""
    );
}

/// A client writes 5, which is answered or not, and reads `seen`.
fn register(is_answered: bool, seen: Option<u64>) -> Vec<Failure> {
    let client = move |node: Node| async move {
        let operations = node.shared::<Operations<Kv>>();
        let write = operations.begin("x", Input::Put(Value::Register(5)));
        sleep(Duration::from_millis(1)).await;
        if is_answered {
            write.returned(Output::Written);
        } else {
            drop(write);
        }
        let read = operations.begin("x", Input::Get);
        sleep(Duration::from_millis(1)).await;
        read.returned(Output::Value(seen.map(Value::Register)));
    };
    let judge =
        |simulation: Simulation| simulation.observe(|run, world| world.watch(Linearizable::<Kv>::of(run)));
    judge(Simulation::new("register").workloads(1, client)).run_seed(1).findings.failures
}

#[test]
fn an_acknowledged_write_is_read_and_an_unknown_one_may_be() {
    assert_eq!(register(true, Some(5)), []);
    assert_eq!((register(false, Some(5)), register(false, None)), (vec![], vec![]));
    let stale = register(true, None);
    assert_eq!(stale[0].property, "linearizability", "{stale:?}");
}

/// The same, told by events: a client writes 5, which has this `outcome`, and reads `seen`.
fn reported_register(outcome: &'static str, seen: &'static str) -> Vec<Failure> {
    let client = move |_| async move {
        tracing::info!(operation = 1, key = "x", input = r#"{"Put":{"Register":5}}"#, "operation begins");
        sleep(Duration::from_millis(1)).await;
        tracing::info!(operation = 1, outcome, "operation ends");
        tracing::info!(operation = 2, key = "x", input = r#""Get""#, "operation begins");
        sleep(Duration::from_millis(1)).await;
        tracing::info!(operation = 2, outcome = seen, "operation ends");
    };
    let simulation = Simulation::new("register").workloads(1, client).invariant(checks::linearizable::<Kv>);
    simulation.run_seed(1).findings.failures
}

#[test]
fn reported_operations_are_judged_like_recorded_ones() {
    let (five, nothing) = (r#"{"Ok":{"Value":{"Register":5}}}"#, r#"{"Ok":{"Value":null}}"#);
    let (written, unknown, failed) = (r#"{"Ok":"Written"}"#, r#""Unknown""#, r#""Failed""#);
    assert_eq!(reported_register(written, five), []);
    assert_eq!((reported_register(unknown, five), reported_register(unknown, nothing)), (vec![], vec![]));
    assert_eq!(reported_register(failed, nothing), []);
    for stale in [reported_register(written, nothing), reported_register(failed, five)] {
        assert_eq!(stale[0].property, "linearizability", "{stale:?}");
    }
    let misspelt = reported_register(r#"{"Ok":"Wrote"}"#, five);
    assert!(misspelt[0].evidence.contains("unknown variant `Wrote`"), "{misspelt:?}");
}

#[sim_io::test(seeds = 20)]
#[should_panic(expected = "looks for events named \"reprots\"")]
fn a_misspelt_event_fails_the_test() -> Simulation {
    Simulation::new("reports")
        .workloads(1, |_| async { tracing::info!(number = 1, "reports") })
        .invariant(|| checks::unique("reprots", "number"))
}

mod history {
    use sim_io::checks::histories::{Kind, Model, Options};
    use sim_io::checks::{Invocation, OPERATIONS_FAILED, OPERATIONS_OK, OPERATIONS_UNKNOWN};
    use sim_runtime::verdict::Category;

    use super::*;

    fn set_with(client: fn()) -> Simulation {
        let simulation = Simulation::new("set").workloads(1, move |_| async move { client() });
        simulation.invariant(|| checks::history(Model::Set, Options::default()))
    }

    #[test]
    fn outcomes_are_counted_and_can_be_exported() {
        let simulation = set_with(|| {
            Invocation::begin(0, "add", 1).ok(());
            Invocation::begin(0, "add", 2).fail("refused");
            drop(Invocation::begin(0, "add", 3));
            tracing::info!("ok");
            tracing::info!(process = 1, f = "read", "invoke");
            tracing::info!(process = 1, f = "read", value = "[1, 3]", "ok");
        });
        let report = simulation.run_seed(1);
        assert_eq!(report.findings.failures, []);
        let counts =
            [OPERATIONS_OK, OPERATIONS_FAILED, OPERATIONS_UNKNOWN].map(|name| report.coverage.get(name));
        assert_eq!(counts, [2, 1, 1]);
        let events =
            simulation.record(&simulation.timeline(1), |run| checks::recorded_history(&run.tape)).unwrap();
        assert_eq!(
            (events.len(), events[3].kind, events[3].error.as_deref()),
            (8, Kind::Fail, Some("refused"))
        );
    }

    #[test]
    fn a_failure_has_the_model_the_anomaly_and_the_records() {
        let simulation = set_with(|| {
            Invocation::begin(0, "add", 1).ok(());
            Invocation::begin(0, "add", 2).ok(());
            Invocation::begin(0, "read", ()).ok([2]);
        });
        let findings = simulation.run_seed(1).findings;
        let failure = findings.first().unwrap();
        assert_eq!(
            (failure.category, &*failure.property, &*failure.shape),
            (Category::Invariant, "set", "lost")
        );
        assert_eq!(failure.compared().records.len(), 4);
    }

    #[test]
    fn a_history_that_shows_nothing_or_is_malformed_is_no_pass() {
        let category = |client| set_with(client).run_seed(1).findings.category();
        assert_eq!(category(|| Invocation::begin(0, "add", 1).ok(())), Category::Undecided);
        assert_eq!(category(|| Invocation::begin(0, "add", 1).info("timeout")), Category::Idle);
        assert_eq!(category(|| Invocation::begin(0, "read", ()).ok(1)), Category::Crash);
        assert_eq!(
            category(|| tracing::info!(process = 0, f = "add", value = "{", "invoke")),
            Category::Crash
        );
        assert_eq!(category(|| tracing::info!(client = 0, f = "add", value = 1, "invoke")), Category::Crash);
    }
}

#[test]
fn operations_must_return_within_their_limit_after_an_event() {
    // The event is at 100 ms, the limit is 50 ms, and the run ends at 300 ms.
    let shapes = |from_ms: u64, lasts_ms: u64, is_final: bool| {
        let client = move |_: Node| async move {
            drop(sim_io::spawn(async move {
                sleep(Duration::from_millis(from_ms)).await;
                let call = checks::Invocation::begin_at(0, "read", (), "db", is_final);
                sleep(Duration::from_millis(lasts_ms)).await;
                call.fail("refused");
            }));
            sleep(Duration::from_millis(100)).await;
            tracing::info!("recovered");
            sleep(Duration::from_millis(200)).await;
        };
        let simulation = Simulation::new("calls").workloads(1, client).duration(Duration::ZERO);
        let simulation =
            simulation.invariant(|| checks::returns_within(Duration::from_millis(50), "recovered"));
        simulation
            .run_seed(1)
            .findings
            .failures
            .iter()
            .map(|failure| failure.shape.clone())
            .collect::<String>()
    };
    assert_eq!([shapes(0, 140, false), shapes(0, 160, false)], ["", "slow"]);
    assert_eq!([shapes(120, 40, false), shapes(120, 60, false), shapes(120, 60, true)], ["", "slow", ""]);
    assert_eq!([shapes(270, 9_000, false), shapes(0, 9_000, false)], ["", "no answer"]);
}
