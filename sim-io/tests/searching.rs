//! Searches of a program from its parts: plan edits, recipes, coverage, assertions of the program's crate.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use sim_io::nemesis::faults::{FaultKind, Kill};
use sim_io::nemesis::{Entry, Plan, PlanConfig, PlannedFault, Target, When};
use sim_io::net::{UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_runner::explore::{Exploration, Settings};
use sim_runner::scenario::Scenario;
use sim_runtime::rng::Stream;
use sim_runtime::time::timeout;
use sim_runtime::{NodeId, assert_always_less_than, assert_reachable};
use sim_world::nemesis::PlanEdit;

const SERVER: SocketAddr = addr_of(NodeId(1), 7_000);

/// Repeats what it hears, as long as fewer than two copies of a request come in a row.
async fn server() -> io::Result<()> {
    let socket = UdpSocket::bind(SERVER).await?;
    let (mut latest, mut copies) = (0, 0);
    loop {
        let (request, client) = socket.recv().await?;
        copies = if request[0] == latest { copies + 1 } else { 0 };
        latest = request[0];
        tracing::info!(copies, "heard");
        assert_always_less_than!(copies, 3, "few copies");
        socket.send_to(&request, client).await?;
    }
}

async fn client(me: Node) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    for number in 1..=10 {
        loop {
            socket.send_to(&[number], SERVER).await?;
            let answer = timeout(Duration::from_millis(10), socket.recv()).await;
            if answer.is_ok_and(|received| received.is_ok_and(|(answer, _)| answer == [number])) {
                break;
            }
        }
    }
    Ok(())
}

fn echo() -> Simulation {
    Simulation::new("echo")
        .processes(1, |_| server())
        .workloads(1, client)
        .faults(PlanConfig::only(&[FaultKind::Pause, FaultKind::LossBurst, FaultKind::SlowLinks]))
        .duration(Duration::from_millis(500))
}

fn settings(workers: usize) -> Settings {
    let exploration = Exploration { workers, ..Exploration::default() };
    Settings { exploration, max_runs: 120, max_roots: 20, ..Settings::default() }
}

#[test]
fn a_search_finds_the_same_for_any_number_of_workers_and_its_recipes_are_replayed() {
    let (alone, together) = (echo().explore_as(&settings(1)), echo().explore_as(&settings(3)));
    assert_eq!(format!("{alone:?}"), format!("{together:?}"));
    let finding = alone.findings.iter().find(|finding| finding.failure.property == "few copies");
    let finding = finding.expect("a loss burst makes copies");
    let report = echo().replay_timeline(finding.root, &finding.edits).expect("its moments come");
    assert_eq!(report.findings.first(), Some(&finding.failure));
    assert_eq!(report.digest(), echo().replay(&finding.timeline).digest());
}

#[test]
fn every_edit_of_a_plan_changes_nothing_up_to_its_moment() {
    let simulation = echo();
    let mut kinds = BTreeSet::new();
    for seed in 1..=200 {
        let timeline = simulation.timeline(seed);
        let at_ns = 300_000_000 + seed * 500_000;
        let mut stream = Stream::derive(seed, "edits");
        let Some(edit) = simulation.plan_edit(&timeline, NodeId(1), at_ns, &mut stream) else { continue };
        let edited = simulation.edit_timeline(&timeline, NodeId(1), at_ns, &edit).expect("its own edit").plan;
        let before = |plan: &Plan| -> Vec<Entry> {
            plan.faults.iter().filter(|fault| fault.from_ns <= at_ns).cloned().collect()
        };
        assert_eq!(before(&edited), before(&timeline.plan), "seed {seed}: {edit}");
        let ids: BTreeSet<u32> = edited.faults.iter().map(|fault| fault.id).collect();
        assert_eq!(ids.len(), edited.faults.len(), "seed {seed}: {edit}");
        assert!(
            edited
                .faults
                .iter()
                .filter_map(|fault| fault.action.kind())
                .all(|kind| timeline.plan.kinds.contains(&kind))
        );
        kinds.extend(edit.as_object().into_iter().flat_map(|object| object.keys().cloned()));
    }
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), ["insert", "move", "redraw", "remove"]);
}

#[test]
fn an_inserted_fault_goes_with_its_moment_and_strikes_the_node_of_the_moment() {
    let simulation = echo();
    let mut calm = simulation.timeline(1);
    calm.plan.faults.clear();
    let edited = |edit: &PlanEdit, node, at_ns| {
        let edited = simulation.edit_timeline(&calm, NodeId(node), at_ns, &serde_json::json!(edit));
        edited.map(|timeline| timeline.plan.faults)
    };
    let kill = |id, at_ns, target| {
        Entry::from(PlannedFault { id, when: When::At { at_ns }, what: Kill { target }.into(), lasts_us: 1 })
    };

    let insert = PlanEdit::Insert(kill(0, 5, Target::Hit));
    assert_eq!(edited(&insert, 1, 100), Some(vec![kill(1, 106, Target::Nodes(vec![NodeId(1)]))]));
    assert_eq!(edited(&insert, 2, 200), Some(vec![kill(1, 206, Target::Nodes(vec![NodeId(2)]))]));
    assert_eq!(edited(&PlanEdit::Remove { nth: 0 }, 1, 5), None);
}

#[test]
fn coverage_of_a_program_gets_flat_by_its_states_or_the_cap_is_named() {
    let flat = echo().until_coverage_stable(30, 3_000);
    assert!(flat.is_flat && flat.seen >= 3, "{}", flat.line());
    let capped = echo().until_coverage_stable(30, 10);
    assert!(!capped.is_flat && capped.line().contains("limit of seeds reached"), "{}", capped.line());
}

/// Referred to, never run.
fn unused() {
    assert_reachable!("nobody calls this");
}

#[test]
fn the_assertions_of_the_crate_that_makes_the_processes_are_the_programs() {
    assert_ne!(std::hint::black_box(unused as fn()) as usize, 0);
    let simulation = echo();
    assert_eq!(simulation.asserting(), ["searching"]);
    let gaps = simulation.run_seed(1).assertions.gaps(&simulation.asserting());
    assert!(gaps.iter().any(|gap| gap.contains("nobody calls this")), "{gaps:?}");
    assert!(!gaps.iter().any(|gap| gap.contains("few copies")), "{gaps:?}");
    assert_eq!(simulation.asserting_in("another").asserting(), ["another", "searching"]);
}

#[test]
fn the_builder_checks_determinism() {
    echo().check_determinism(1..=1).expect_deterministic();
}

/// The tests of this crate are built without debug information.
#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(clippy::disallowed_methods, reason = "the real clock is the defect")]
fn a_build_without_lines_says_how_to_get_them() {
    let program = async |_| {
        let began = std::time::Instant::now();
        sim_io::time::sleep(began.elapsed()).await;
    };
    let text = Simulation::new("clock").workloads(1, program).check_determinism([1]).to_string();
    assert!(
        text.contains("std::time::Instant is read") && text.contains("CARGO_PROFILE_DEV_DEBUG"),
        "{text}"
    );
}
