//! What the swarm draws, run: silent on the correct Raft, also on bad disks and by drifting clocks.

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_async::Transport;
use raft_simulation::{Profile, Raft};
use sim_io::checks::OPERATIONS_OK;
use sim_io::nemesis::faults::Drift;
use sim_io::nemesis::{Action, Fault, FaultKind, Plan, PlanConfig};
use sim_runner::campaign::{self, Settings, Summary};
use sim_runner::scenario::Scenario;
use sim_runner::traffic::Traffic;
use sim_runtime::schedule::Schedule;
use sim_runtime::verdict::Category;
use test_support::quick_or_full;

use crate::common::{bin, stderr, stdout};

fn passes(raft: Raft, seeds: u64) -> Summary {
    let settings = Settings { jobs: 2, ..Settings::default() };
    let summary = campaign::run(&Arc::new(raft.simulation()), 1..seeds + 1, &settings, |_, _| {});
    assert_eq!(summary.count(Category::Pass), seeds, "{:?}", summary.failures);
    assert!(summary.premise.is_empty(), "{:?}", summary.premise);
    summary
}

#[test]
fn a_correct_raft_passes_whatever_is_drawn() {
    let summary = passes(Raft::of(Profile::Swarm), quick_or_full(30, 300));
    for fault in [
        "power losses: all",
        "crashes: several",
        "pauses",
        "partitions with a bridge",
        "disk stalls",
        "snapshots installed",
        "changes to one voter completed",
    ] {
        assert!(summary.coverage.get(fault) > 0, "{fault}");
    }
}

/// With values that were drawn for datagrams, no leader of this seed is heard in time over streams.
#[test]
fn what_is_drawn_fits_what_the_command_line_fixes() {
    let over_tcp = Raft { transport: Some(Transport::Tcp), ..Raft::of(Profile::Swarm) };
    assert_eq!(over_tcp.simulation().run_seed(710_000_290).findings.category(), Category::Pass);
    let drawn = |raft: Raft| {
        let raft = raft.simulation();
        (1..50).map(|seed| raft.config(seed)).collect::<Vec<_>>()
    };
    for config in drawn(Raft { clients: Some(7), ..Raft::of(Profile::Swarm) }) {
        assert_eq!(config.workloads, 7);
    }
    let briefly = Raft { duration_ms: Some(900), ..Raft::of(Profile::Swarm) };
    for (seed, config) in (1..).zip(drawn(briefly)) {
        assert_eq!(config.faults.heal_at_ms, 900);
        if let Schedule::Pct { horizon_ms, .. } = config.schedule {
            assert_eq!(horizon_ms, 900, "seed {seed}");
        }
    }
}

/// A failed disk halts its server with a reason, and the others go on.
#[test]
fn bad_disks_halt_their_servers_and_nothing_else() {
    let summary = passes(Raft { disk_errors: true, ..Raft::of(Profile::Swarm) }, quick_or_full(45, 300));
    for event in [
        "fsyncs failed",
        "disk io errors",
        "writes to a full disk",
        "sectors: rotten",
        "servers halted: disk failed",
        "servers halted: files corrupt",
        "processes started again by an operator",
    ] {
        assert!(summary.coverage.get(event) > 0, "{event}");
    }
}

#[test]
fn bad_disks_are_a_minority() {
    let raft = Raft { disk_errors: true, ..Raft::of(Profile::Swarm) }.simulation();
    for seed in 1..200 {
        let config = raft.config(seed);
        let bad = config.bad_disks.len();
        assert!(
            bad > 0 && 2 * bad < usize::from(config.processes),
            "seed {seed}: {bad} of {}",
            config.processes
        );
    }
}

#[test]
fn clocks_that_drift_do_no_harm() {
    let raft = Raft { clock_drift_percent: 10, ..Raft::of(Profile::Swarm) };
    let clocks = raft.simulation().config(1).clocks;
    let drifts: BTreeSet<i32> = clocks.into_values().map(|clock| clock.drift_ppm).collect();
    assert!(drifts.len() > 1 && drifts.iter().all(|ppm| ppm.abs() <= 100_000), "{drifts:?}");
    passes(raft, quick_or_full(10, 150));
}

/// A search may insert any drift that can be drawn, so every lease must allow the largest.
#[test]
fn no_clock_drifts_more_than_the_lease_allows() {
    let drifts = PlanConfig::only(&[FaultKind::Drift]).for_nodes(3, 1);
    let faults = (1..=500).flat_map(|seed| Plan::derive(seed, &drifts).faults);
    let drawn = faults.filter_map(|fault| match fault.action {
        Action::BuiltIn(Fault::Drift(drift)) => Some(drift.ppm.unsigned_abs()),
        _ => None,
    });
    let largest = drawn.max().expect("drifts are drawn");
    assert!((Drift::MAX_DRAWN_PPM * 9 / 10..=Drift::MAX_DRAWN_PPM).contains(&largest), "{largest}");

    for clock_drift_percent in [0, 5, 30, 50] {
        let raft = Raft { clock_drift_percent, ..Raft::of(Profile::Swarm) }.simulation();
        let mut leases = 0;
        for seed in (1..=300).chain([930_810_618]) {
            let config = raft.config(seed);
            let Some(percent) = config.parameters.raft.lease_drift_percent else { continue };
            let clocks = config.clocks.values().map(|clock| clock.drift_ppm.unsigned_abs());
            let worst = clocks.fold(Drift::MAX_DRAWN_PPM, u32::max);
            assert!(
                worst <= u32::from(percent) * 10_000,
                "seed {seed}: {worst} ppm, and a lease for {percent} %"
            );
            leases += 1;
        }
        assert!(leases > 30, "{leases}");
    }
}

#[test]
fn a_stored_run_with_a_kill_after_a_cut_during_compaction_passes() {
    let replay =
        bin(&["replay", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/cut-during-compaction.json")]);
    assert!(replay.status.success(), "{}{}", stdout(&replay), stderr(&replay));
}

/// "Clients … several operations outstanding": the second of a session begins before the first has ended.
#[test]
fn operations_of_a_session_overlap_where_that_is_drawn() {
    let raft = Raft::of(Profile::Swarm).simulation();
    let has_lanes = |seed: &u64| raft.config(*seed).parameters.outstanding >= 4;
    let seed = (1..100).find(has_lanes).expect("some client has four operations outstanding");
    let (_, story) = raft.explain(&raft.timeline(seed));
    let mut outstanding = BTreeSet::new();
    let mut most = 0;
    for line in story {
        // c2s4#3 is the third operation of a session.
        let named = |verb: &str| {
            let call = line.split_once(verb)?.1.split(' ').next()?;
            let (session, sequence) = call.split_once('#')?;
            Some((session.to_owned(), sequence.to_owned()))
        };
        if let Some(call) = named(" calls ") {
            outstanding.insert(call.clone());
            most = most.max(outstanding.iter().filter(|(session, _)| *session == call.0).count());
        } else if let Some(call) = named(" is answered: ").or_else(|| named(" gives up ")) {
            outstanding.remove(&call);
        }
    }
    assert!(most >= 4, "{most} at a time in seed {seed}");
}

#[test]
fn a_long_outage_leaves_room_for_new_connections() {
    // With a backlog of three, nobody could connect to the server that had been isolated.
    let report = Raft::of(Profile::Swarm).simulation().run_seed(261_228_064_407_193);
    assert_eq!(report.findings.category(), Category::Pass, "{:?}", report.findings);
}

#[test]
fn a_single_server_is_no_spare() {
    let simulation = Raft { servers: Some(1), ..Raft::default() }.simulation();
    let operators = (1..=30).filter_map(|seed| simulation.timeline(seed).config.parameters.operator);
    assert_eq!(operators.map(|operator| operator.spares).max(), Some(0));
}

/// A sole server can complete a hundred times the usual number of operations.
#[test]
fn the_messages_of_busy_clients_are_no_storm() {
    let usual = Raft::of(Profile::Reference).simulation().run_seed(1);
    let storms = |further_operations| {
        let (mut busy, mut traffic) = (usual.clone(), Traffic::default());
        busy.findings.traffic = (100 * usual.findings.traffic.0, "requests".to_owned());
        busy.coverage.add(OPERATIONS_OK, further_operations);
        [&usual, &usual, &busy].into_iter().for_each(|report| traffic.add(report));
        traffic.storms().len()
    };
    assert_eq!([0, 99 * usual.coverage.get(OPERATIONS_OK)].map(storms), [1, 0]);
}

/// In this seed, the 205 parts of a snapshot take longer than the time for recovery.
#[cfg(feature = "mutants")]
#[test]
fn a_server_that_receives_a_snapshot_is_not_stuck() {
    let output = bin(&["replay", "261230231500943", "--mutant", "control_duplicate_send"]);
    assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
}
