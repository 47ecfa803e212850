//! Custom faults during a run: queries, actions, aims and counters.

use std::cell::RefCell;
use std::collections::BTreeSet;

use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{Aim, PlannedFault};
use sim_io::probe::{self, Moment, Role};
use sim_io::simulation::Run;
use sim_io::{Category, Findings, Invariant, Phase, PlanConfig, View};
use sim_runner::exercised::unreached;
use sim_runtime::Handle;

use super::*;

type Log = RefCell<Vec<String>>;

fn note(run: &Run, what: String) {
    run.shared::<Log>().borrow_mut().push(format!("{} {what}", Handle::current().now_ns() / MS));
}

/// The notes of a run that passes, each after its time in milliseconds.
fn log(simulation: &Simulation, timeline: &SimulationTimeline) -> Vec<String> {
    simulation.record(timeline, |recorded| {
        assert_eq!(recorded.report.findings.first(), None);
        recorded.run.shared::<Log>().take()
    })
}

fn kill(at_ms: u64, node: u16, lasts_ms: u64) -> PlannedFault {
    let what = Kill { target: nodes(&[node]) }.into();
    PlannedFault { id: 99, when: When::At { at_ns: at_ms * MS }, what, lasts_us: lasts_ms * 1_000 }
}

#[test]
fn a_fault_is_active_on_its_node_for_its_interval_and_across_a_restart() {
    let simulation = stepping(|me| {
        if let Some(fault) = STALE.active() {
            note(me, format!("{} life {} lag {}", me.id, me.incarnation, fault.value("lag")));
        }
    });
    let simulation = simulation.custom_fault(stale());
    let mut timeline =
        scripted(&simulation, &[stale_at(10, &[2], 30).with("lag", 7), stale_at(50, &[1], 10)]);
    timeline.plan.add(kill(20, 2, 10));
    assert_eq!(
        log(&simulation, &timeline),
        ["15 n2 life 1 lag 7", "35 n2 life 2 lag 7", "55 n1 life 1 lag 1"]
    );
}

#[test]
fn actions_alternate_on_a_node_and_end_before_the_recovery() {
    let fault = stale()
        .on_begin(|run, fault| note(run, format!("begin {}", fault.node)))
        .on_end(|run, fault| note(run, format!("end {}", fault.node)));
    let simulation = idle().custom_fault(fault).at_phase(|run, phase| {
        if phase == Phase::Recovery {
            note(run, format!("recovery {:?}", STALE.active_on(NodeId(2))));
        }
    });
    let timeline = scripted(&simulation, &[stale_at(10, &[1], 30), stale_at(20, &[1, 2, 2], 9_000)]);
    let expected = ["10 begin n1", "20 begin n2", "40 end n1", "2000 end n2", "2000 recovery None"];
    assert_eq!(log(&simulation, &timeline), expected);
}

#[test]
fn a_task_runs_on_the_node_until_the_fault_ends_or_the_node_dies() {
    let simulation = idle().custom_fault(stale().task(|run, _| async move {
        loop {
            note(&run, Handle::current().owner().node.to_string());
            sleep(ms(10)).await;
        }
    }));
    let faults = [stale_at(10, &[1], 15), stale_at(100, &[2], 50), stale_at(160, &[2], 500)];
    let mut timeline = scripted(&simulation, &faults);
    timeline.plan.add(kill(105, 2, 100));
    assert_eq!(log(&simulation, &timeline), ["10 n1", "20 n1", "100 n2"]);
    assert_eq!(simulation.replay(&timeline).coverage.get("custom fault: stale_reads"), 2);
}

#[test]
fn several_faults_can_share_a_limit_of_nodes() {
    let limited = |name| {
        CustomFault::new(name)
            .weight(1_000)
            .only_on(|run, node| *run.shared::<std::cell::OnceCell<NodeId>>().get_or_init(|| node) == node)
            .on_begin(move |run, fault| note(run, format!("{name} {}", fault.node)))
    };
    let simulation = idle().custom_fault(limited(STALE)).custom_fault(limited(FaultName::new("lies")));
    let log = log(&simulation, &simulation.timeline(1));
    let distinct = |word| log.iter().map(|line| line.split(' ').nth(word)).collect::<BTreeSet<_>>().len();
    assert_eq!((distinct(1), distinct(2)), (2, 1), "{log:?}");
}

#[test]
fn faults_wait_for_points_windows_and_roles() {
    const VOTED: Moment = Moment::new("voted");
    const COMPACTING: Moment = Moment::new("compacting");
    const LEADER: Role = Role::new("leader");
    let program = || {
        idle().configure(|config| config.long_hold_per_million = 0).processes(3, |me| async move {
            sleep(ms(1_500)).await;
            let _window = (me.id.0 == 2).then(|| probe::window(COMPACTING, Some(ms(8))));
            match me.id.0 {
                1 => probe::point(VOTED),
                3 => Handle::current().set_role(LEADER),
                _ => {}
            }
            sleep(ms(1_000)).await;
        })
    };
    let fault = || stale().on_begin(|run, fault| note(run, fault.node.to_string()));
    for (aim, node) in [(Aim::Point(VOTED), "n1"), (Aim::Window(COMPACTING), "n2"), (Aim::Role(LEADER), "n3")]
    {
        let plan = PlanConfig { aims: vec![aim.clone()], aimed_per_million: 1_000_000, ..PlanConfig::none() };
        for simulation in
            [program().custom_fault(fault().aim(aim)), program().custom_fault(fault()).faults(plan)]
        {
            let log = log(&simulation, &simulation.timeline(1));
            assert!((1_500..1_510).any(|at_ms| log[0] == format!("{at_ms} {node}")), "{log:?}");
            assert!(log.iter().all(|line| line.ends_with(node)), "{log:?}");
        }
    }
}

#[test]
fn a_fault_that_never_begins_or_is_never_seen_is_not_covered() {
    const BEGAN: &str = "custom fault: stale_reads";
    const SEEN: &str = "custom fault seen by the program: stale_reads";
    let gaps = |simulation: Simulation, faults: &[PlannedCustomFault]| -> Vec<String> {
        let coverage = simulation.replay(&scripted(&simulation, faults)).coverage;
        unreached(&coverage).filter(|name| simulation.section(name) == "faults").map(str::to_owned).collect()
    };
    let once = [stale_at(10, &[1], 30)];
    assert_eq!(gaps(idle().custom_fault(stale()), &[]), [SEEN, BEGAN]);
    assert_eq!(gaps(idle().custom_fault(stale()), &once), [SEEN]);
    assert!(gaps(stepping(|_| drop(STALE.active())).custom_fault(stale()), &once).is_empty());
    assert!(gaps(idle().custom_fault(stale().on_begin(|_, _| {})), &once).is_empty());
    assert!(gaps(idle().custom_fault(stale()).faults(PlanConfig::none()), &[]).is_empty());
}

#[test]
fn an_invariant_can_ask_for_any_node() {
    struct NeverOnTwo;
    impl Invariant for NeverOnTwo {
        fn name(&self) -> &'static str {
            "never on n2"
        }
        fn observe(&mut self, _: &View<'_>, found: &mut Findings) {
            if STALE.active_on(NodeId(2)).is_some() {
                found.violation("never on n2", "", String::new());
            }
        }
    }
    let simulation = idle().custom_fault(stale()).invariant(|| NeverOnTwo);
    let verdict =
        |node| simulation.replay(&scripted(&simulation, &[stale_at(10, &[node], 30)])).findings.category();
    assert_eq!([1, 2].map(verdict), [Category::Pass, Category::Invariant]);
}
