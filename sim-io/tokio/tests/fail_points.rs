//! Fail points in each kind of node and test. A run counts all fail points of its crate, so these tests have an executable of their own.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use sim_hooks::{assert_always, fail_point};
use sim_tokio::runner::shrink::{Settings, shrink};
use sim_tokio::runtime::decision::DecisionKind;
use sim_tokio::runtime::verdict::RunReport;
use sim_tokio::simulation::{SimulationTimeline, read_timeline};
use sim_tokio::stores::{Store, Survives};
use sim_tokio::time::sleep;
use sim_tokio::{
    Category, FaultKind, Phase, PlanConfig, Scenario, Simulation, disable_fail_points, on_tokio,
    on_tokio_task,
};

const MS: Duration = Duration::from_millis(1);

/// The bug: a retry forgets that the first attempt has taken the money.
fn transfer(balance: &mut u32) {
    let _is_batched = !fail_point!("a batch of one");
    *balance += 1;
    if fail_point!("the reply is lost") {
        *balance += 1;
    }
    let _is_cached = !fail_point!();
}
const LINE_OF_BUG: u32 = line!() - 5;

fn transfers(count: u32) {
    let mut balance = 0;
    for done in 1..=count {
        transfer(&mut balance);
        assert_always!(balance == done, "each transfer counts once");
    }
}

#[expect(dead_code, reason = "a pass lists its fail point")]
fn unused() -> bool {
    fail_point!("never reached")
}

fn busy() -> bool {
    fail_point!("busy")
}

fn client<F: Future<Output = ()> + 'static>(main: fn() -> F) -> Simulation {
    Simulation::new("bank").workloads(1, move |_| main()).duration(100 * MS)
}

fn firings(report: &RunReport, name: &str) -> u64 {
    let counts =
        report.coverage.iter().filter(|(label, _)| label.starts_with(&format!("fail point {name:?} at ")));
    counts.map(|(_, count)| count).sum()
}

fn first_failure(simulation: &Simulation) -> SimulationTimeline {
    let fails = |seed: &u64| simulation.run_seed(*seed).findings.category().is_failure();
    simulation.timeline((1..=30).find(fails).expect("a seed fails"))
}

fn shrunk_failure(simulation: &Simulation) -> SimulationTimeline {
    let settings = Settings { seeds: 1, many_seeds: 1, ..Settings::default() };
    shrink(simulation, first_failure(simulation), &settings, |_| {}).expect("it fails").timeline
}

fn place_of_bug() -> String {
    format!("fail point \"the reply is lost\" at {}:{LINE_OF_BUG}", file!())
}

#[track_caller]
fn assert_bug_is_isolated(simulation: Simulation) {
    let small = shrunk_failure(&simulation);
    let kept = |kind: DecisionKind| kind.pinned_in(&small.overrides).expect("it is pinned");
    assert_eq!(kept(DecisionKind::FailPoint).len(), 1);
    assert_eq!(Vec::from_iter(kept(DecisionKind::Firing).iter().map(|firing| firing.value)), [1]);

    let stored = read_timeline(&serde_json::to_string(&small).unwrap()).unwrap();
    let (report, story) = simulation.tell(&stored);
    assert_eq!(report.findings.first().expect("it fails").property, "each transfer counts once");

    let told = story.observations().join("\n");
    assert!(told.contains(&format!("{} fired on n1, at its call 1.", place_of_bug())), "{told}");
    assert!(!told.contains("a batch of one") && !told.contains("No fault is needed"), "{told}");
}

#[sim_tokio::test]
fn a_bug_is_isolated_in_a_program_for_sim_io() {
    assert_bug_is_isolated(client(|| async { transfers(20) }));
}

#[sim_tokio::test]
fn a_bug_is_isolated_in_a_task_node() {
    assert_bug_is_isolated(client(|| on_tokio_task(async { transfers(20) })));
}

#[sim_tokio::test]
fn a_bug_is_isolated_on_a_thread_of_a_node_process() {
    let main = || on_tokio(async { tokio::task::spawn_blocking(|| transfers(5)).await.unwrap() });
    assert_bug_is_isolated(Simulation::new("bank").workloads(1, move |_| main()).duration(100 * MS));
}

#[test]
fn the_story_of_a_seed_names_the_one_fail_point_that_matters() {
    let simulation = client(|| async { transfers(20) });
    let told = simulation.tell(&first_failure(&simulation)).1.observations().join("\n");
    assert!(told.contains(&place_of_bug()) && !told.contains("a batch of one"), "{told}");
}

#[test]
fn seeds_enable_different_fail_points() {
    let simulation = client(|| async { (0..500).for_each(|_| transfer(&mut 0)) });
    let enabled = |seed| {
        let report = simulation.run_seed(seed);
        ["a batch of one", "the reply is lost"].map(|name| firings(&report, name) > 0)
    };
    assert_eq!(BTreeSet::from_iter((1..=40).map(enabled)).len(), 4);
}

#[test]
fn a_timeline_finds_its_fail_points_without_their_lines() {
    let simulation =
        client(|| async { assert_always!(!fail_point!() | !fail_point!("second"), "one suffices") });
    let seeds = (1..=200).map(|seed| simulation.timeline(seed));
    let mut failing = seeds.filter(|timeline| simulation.replay(timeline).findings.category().is_failure());
    let settings = Settings { seeds: 1, many_seeds: 1, ..Settings::default() };
    let small =
        shrink(&simulation, failing.next().expect("a seed fails"), &settings, |_| {}).unwrap().timeline;

    let names = small.overrides.iter().filter_map(|edit| edit.condition.strip_prefix("fail point: "));
    let unnamed = "fail_points::a_timeline_finds_its_fail_points_without_their_lines";
    assert_eq!(Vec::from_iter(names), [unnamed, "fail_points \"second\""]);
}

#[test]
fn a_timeline_whose_fail_point_is_gone_is_refused_by_its_name() {
    let simulation = client(|| async { transfers(20) });
    let mut small = shrunk_failure(&simulation);
    assert_eq!(simulation.check(&small), Ok(()));

    let enabling =
        small.overrides.iter_mut().find(|edit| edit.condition.contains("the reply is lost")).unwrap();
    (enabling.condition, enabling.key) = ("fail point: bank \"removed\"".to_owned(), Some(7));
    let error = simulation.check(&small).unwrap_err();
    assert!(error.starts_with("unknown fail point `bank \"removed\"`: it was removed"), "{error}");
}

#[test]
fn nearby_timelines_keep_the_fail_points_and_vary_their_firings() {
    let simulation = client(|| async { transfers(20) });
    let small = shrunk_failure(&simulation);
    let nearby = simulation.nearby(&small, 1).overrides;

    assert_eq!(
        DecisionKind::FailPoint.pinned_in(&nearby),
        DecisionKind::FailPoint.pinned_in(&small.overrides)
    );
    assert_eq!(DecisionKind::Firing.pinned_in(&nearby), None);
}

#[test]
fn none_fires_after_the_faults() {
    let simulation = Simulation::new("late").duration(10 * MS).workloads(1, |me| async move {
        (0..10).for_each(|_| _ = busy());
        me.until(Phase::Recovery).await;
        assert_always!((0..100).all(|_| !busy()), "all is calm");
    });
    let reports = Vec::from_iter((1..=30).map(|seed| simulation.run_seed(seed)));
    assert!(reports.iter().all(|report| report.findings.category() == Category::Pass));
    assert!(reports.iter().any(|report| firings(report, "busy") > 0));
}

#[test]
fn a_loop_ends_although_no_time_passes_and_each_attempt_has_many_calls() {
    let simulation = client(|| async { while (0..1_000).any(|_| busy()) {} });
    let most = (1..=30).map(|seed| firings(&simulation.run_seed(seed), "busy")).max();
    assert_eq!(most, Some(100));
}

#[test]
fn they_follow_the_faults_unless_the_test_sets_their_share() {
    let usual = || client(|| async { (0..100).for_each(|_| _ = busy()) });
    let fires = |simulation: Simulation| (1..=20).any(|seed| firings(&simulation.run_seed(seed), "busy") > 0);

    assert!(fires(usual()) && fires(usual().faults(PlanConfig::only(&[FaultKind::Pause]).strike_clients())));
    assert!(!fires(usual().faults(PlanConfig::none())) && !fires(usual().fail_points(0)));
    assert!(fires(usual().fail_points(50).faults(PlanConfig::none())));
}

#[test]
fn fail_points_that_a_program_never_reaches_change_no_run() {
    let simulation = || client(|| sleep(MS)).processes(1, |_| async {}).faults(PlanConfig::all());
    for seed in 1..=10 {
        let without = simulation().fail_points(0).run_seed(seed);
        assert_eq!(simulation().run_seed(seed).digest(), without.digest());
        assert_eq!(simulation().timeline(seed), simulation().fail_points(0).timeline(seed));
        assert!(without.coverage.iter().all(|(name, _)| !name.starts_with("fail point")));
    }
}

#[test]
fn none_fires_outside_a_run_of_an_executable_that_has_the_simulator() {
    client(|| async { _ = busy() }).run_seed(1);
    disable_fail_points();
    assert!((0..1_000).all(|_| !busy()));
}

#[sim_tokio::test]
#[allow(clippy::disallowed_methods, reason = "a store uses the files of std")]
fn a_crash_test_has_none() {
    let open = async |folder: &Path| Ok(folder.to_owned());
    let store = Store::new(open, async |folder| Ok(vec![folder.join("done").exists()]));
    let store = store.op("work", Survives::Kill, async |folder, _| {
        transfers(20);
        Ok(std::fs::create_dir_all(folder.join("done"))?)
    });
    store.seeds(1).run();
}

#[sim_tokio::test(seeds = 20)]
async fn a_body_can_switch_them_off() {
    disable_fail_points();
    transfers(20);
}

#[sim_tokio::test(seeds = 10)]
async fn generated_calls_have_none() {
    let declare = async |object: &mut sim_calls::Object| {
        object.handle("bank", ()).op("transfer", async |(), _| assert!(!busy(), "it has fired"));
    };
    sim_calls::Search::new(declare).await;
}

/// Runs a test of the module `user`.
#[track_caller]
fn output(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([&format!("user::{test}"), "--exact", "--ignored", "--show-output"]);
    let output = command.envs(variables.iter().copied()).stdin(Stdio::null()).output().unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("running 1 test") && output.status.success() == passes, "{test}: {text}");
    text
}

#[test]
fn a_failed_test_names_its_fail_points() {
    for (test, node) in
        [("body", "task"), ("body", "process"), ("threads", "task"), ("without_tokio", "task")]
    {
        let text = output(test, &[("SIM_TOKIO", node)], false);
        assert!(text.contains("note: this seed passes without its fail points"), "{test}: {text}");
        assert!(text.contains(&format!("{} fired", place_of_bug())), "{test}: {text}");
    }
}

#[test]
fn a_passing_test_lists_those_that_never_fired() {
    let text = output("correct", &[], true);
    let gap = |name: &str| text.contains(&format!("not covered: fail point {name:?} at {}:", file!()));
    assert!(gap("never reached") && gap("a batch of one") && !gap("busy"), "{text}");
}

#[test]
fn the_example_of_the_manual_fails_as_it_says() {
    let page = include_str!("../../docs/guides/fail_points.md");
    let lines = Vec::from_iter(include_str!("fail_points.rs").lines().map(str::trim));
    for block in page.split("```rust,ignore\n").skip(1).filter_map(|rest| rest.split("```").next()) {
        block.lines().for_each(|line| assert!(lines.contains(&line.trim()), "{line}"));
    }

    let text = output("an_order_is_charged_once", &[], false);
    assert!(text.contains("its fail points:\n    fail point \"the bank times out\" at "), "{text}");
}

mod user {
    use super::*;

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn body() {
        transfers(20);
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn threads() {
        tokio::spawn(async { transfers(20) }).await.unwrap();
    }

    #[sim_io::test]
    #[ignore = "another test runs it"]
    async fn without_tokio() {
        transfers(20);
    }

    #[sim_tokio::test(seeds = 20)]
    #[ignore = "another test runs it"]
    async fn correct() {
        for _ in 0..10 {
            while busy() {
                tokio::time::sleep(MS).await;
            }
        }
    }

    fn charge(account: &mut u32, price: u32) -> Result<(), &'static str> {
        *account -= price;
        if sim_hooks::fail_point!("the bank times out") {
            return Err("timeout");
        }
        Ok(())
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn an_order_is_charged_once() {
        let mut account = 1_000;
        while charge(&mut account, 5).is_err() {}
        assert_eq!(account, 995);
    }
}
