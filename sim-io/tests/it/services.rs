//! Faults that strike only some nodes, long outages, and faults with a rate.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::fs::{self, FSYNC_IN_FLIGHT};
use sim_io::nemesis::faults::{Isolate, Kill};
use sim_io::nemesis::{Aim, Fault, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::{IDLE, SimulationTimeline};
use sim_io::sweep::Sweep;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{
    CustomFault, FaultKind, FaultName, Incident, Node, NodeId, Phase, PlanConfig, Scenario, Simulation,
};

const PORT: u16 = 7;
const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const MOCK: NodeId = NODES[2];

#[derive(Default)]
struct Seen {
    restarted: RefCell<BTreeSet<u16>>,
    /// The servers that have left a request of the client unanswered.
    silent: RefCell<BTreeSet<u16>>,
    idle: Cell<Duration>,
}

async fn server(me: Node) {
    if me.incarnation > 1 {
        me.shared::<Seen>().restarted.borrow_mut().insert(me.id.0);
    }
    let socket = UdpSocket::bind(me.address(PORT)).await.unwrap();
    loop {
        let (request, from) = socket.recv().await.unwrap();
        socket.send_to(&request, from).await.unwrap();
        if me.id == MOCK {
            sim_io::spawn(async { fs::File::create("/log").await.unwrap().sync_all().await.unwrap() });
        }
    }
}

async fn client(me: Node) {
    let seen = me.shared::<Seen>();
    while me.phase() == Phase::Faults {
        let began = Instant::now();
        while IDLE.is_active() {
            sleep(Duration::from_secs(1)).await;
        }
        seen.idle.update(|idle| idle + began.elapsed());
        sleep(Duration::from_millis(100)).await;
        for server in NODES {
            let socket = UdpSocket::bind("0.0.0.0:0").await.unwrap();
            socket.send_to(b"hello", addr_of(server, PORT)).await.unwrap();
            if timeout(Duration::from_millis(20), socket.recv()).await.is_err() {
                seen.silent.borrow_mut().insert(server.0);
            }
        }
    }
}

/// Seeds 3, 7 and so on have long outages if `longest` is above a second.
fn simulation(faults: PlanConfig, longest: Duration) -> Simulation {
    Simulation::new("services")
        .processes(3, server)
        .workloads(1, client)
        .network(NetConfig::reliable())
        .faults(PlanConfig { aims: vec![Aim::Window(FSYNC_IN_FLIGHT)], ..faults })
        .duration(Duration::from_secs(2))
        .long_outages(longest)
}

/// The nodes that were restarted, and those that were silent.
fn struck(simulation: &Simulation, timelines: impl Iterator<Item = SimulationTimeline>) -> [Vec<u16>; 2] {
    let mut all = [BTreeSet::new(), BTreeSet::new()];
    for mut timeline in timelines {
        timeline.config.long_hold_per_million = 0;
        let [restarted, silent] = simulation.record(&timeline, |recorded| {
            let seen = recorded.run.shared::<Seen>();
            [seen.restarted.take(), seen.silent.take()]
        });
        all[0].extend(restarted);
        all[1].extend(silent);
    }
    all.map(Vec::from_iter)
}

fn struck_by_seeds(simulation: &Simulation) -> [Vec<u16>; 2] {
    struck(simulation, (1..=12).map(|seed| simulation.timeline(seed)))
}

#[test]
fn no_fault_strikes_a_spared_node_or_its_links() {
    let all = simulation(PlanConfig::all().with(Incident::RollingDeploy), Duration::from_secs(5));
    assert_eq!(struck_by_seeds(&all), [[1, 2, 3], [1, 2, 3]]);
    assert_eq!(struck_by_seeds(&all.spare(&[MOCK], &FaultKind::ALL)), [[1, 2], [1, 2]]);
}

#[test]
fn a_kind_strikes_only_its_nodes_and_the_others_strike_all() {
    let kinds = [FaultKind::Kill, FaultKind::Partition];
    let all = || simulation(PlanConfig::only(&kinds), Duration::ZERO);
    let kills = all().strike_only(&[NODES[0]], &kinds[..1]);
    assert_eq!(struck_by_seeds(&kills), [vec![1], vec![1, 2, 3]]);
    assert_eq!(struck_by_seeds(&all().strike_only(&[NODES[1]], &kinds)), [[2], [2]]);
}

#[test]
fn a_stored_timeline_and_a_sweep_keep_the_limits() {
    let spared =
        || simulation(PlanConfig::only(&[FaultKind::Kill]), Duration::ZERO).spare(&[MOCK], &FaultKind::ALL);
    let mut timeline = spared().timeline(1);
    timeline.plan.faults.clear();
    let strikes =
        |simulation: Simulation| Sweep::new(simulation, timeline.clone()).max_runs(1).run().total.possible;
    assert!(strikes(spared()) > 0);
    assert_eq!(strikes(spared().spare(&NODES, &FaultKind::ALL)), 0);
    let faults: [Fault; 2] = [
        Kill { target: Target::AllServers }.into(),
        Isolate { target: Target::Nodes(vec![NodeId(4)]) }.into(),
    ];
    for what in faults {
        PlannedFault { id: 0, when: When::At { at_ns: 500_000_000 }, what, lasts_us: 500_000 }
            .add_to(&mut timeline);
    }
    assert_eq!(struck(&spared(), [timeline].into_iter()), [[1, 2], [1, 2]]);
}

#[test]
fn half_of_the_seeds_strike_only_some_services() {
    let all =
        || simulation(PlanConfig::only(&[FaultKind::Kill]), Duration::ZERO).duration(Duration::from_secs(8));
    let services = all().service(&NODES[..2]).service(&[MOCK]);
    let mut counts = [0; 3];
    for seed in 1..=40 {
        let [restarted, _] = struck(&services, [services.timeline(seed)].into_iter());
        let choice = [&[1, 2][..], &[3], &[1, 2, 3]].iter().position(|nodes| *nodes == restarted);
        counts[choice.unwrap_or_else(|| panic!("seed {seed}: {restarted:?}"))] += 1;
        assert!(restarted.len() < 3 || services.timeline(seed) == all().timeline(seed), "seed {seed}");
    }
    assert!(counts[0] >= 5 && counts[1] >= 5 && counts[2] >= 13, "{counts:?}");
}

#[test]
fn every_fourth_seed_ends_with_a_long_outage_or_idle_time() {
    const LONGEST: Duration = Duration::from_secs(600);
    let [usual, long] = [Duration::ZERO, LONGEST].map(|longest| simulation(PlanConfig::all(), longest));
    let (mut outages_s, mut only_idle) = (Vec::new(), 0);
    for seed in 1..=200 {
        let timeline = long.timeline(seed);
        if seed % 4 != 3 {
            assert_eq!(timeline, usual.timeline(seed));
            continue;
        }
        let added_us = (timeline.plan.heal_at_ns - usual.timeline(seed).plan.heal_at_ns) / 1_000;
        let last = timeline
            .plan
            .faults
            .iter()
            .filter(|fault| fault.action.is_built_in())
            .max_by_key(|fault| fault.from_ns)
            .unwrap();
        assert!((1_000_000..=LONGEST.as_micros() as u64).contains(&added_us), "seed {seed}");
        assert_eq!(
            (long.check(&timeline), timeline.config.faults.heal_at_ms),
            (Ok(()), 2_000 + added_us / 1_000)
        );
        if last.lasts_us == added_us { outages_s.push(added_us / 1_000_000) } else { only_idle += 1 }
    }
    outages_s.sort_unstable();
    assert!(only_idle > 2 && outages_s.len() > 30, "{only_idle} {outages_s:?}");
    assert!(outages_s[0] < 10 && outages_s[outages_s.len() * 3 / 4] > 300, "{outages_s:?}");
    let timeline = long.timeline(3);
    let planned = Duration::from_micros(PlannedCustomFault::all_in(&timeline)[0].lasts_us);
    let idle = long.record(&timeline, |recorded| recorded.run.shared::<Seen>().idle.get());
    assert!(idle.abs_diff(planned) <= Duration::from_secs(1), "{idle:?} {planned:?}");
}

#[test]
fn tcp_has_its_usual_timers_in_a_long_outage() {
    let swarm = simulation(PlanConfig::all(), Duration::from_secs(600)).swarm(&[3]);
    let is_usual = |seed| swarm.config(seed).network.tcp.rto_max_ms == NetConfig::reliable().tcp.rto_max_ms;
    assert!((3..100).step_by(4).all(is_usual) && !(2..100).step_by(4).all(is_usual));
}

#[test]
fn a_fault_with_a_rate_has_it_in_a_swarm() {
    let counts = |times| -> Vec<usize> {
        let fault = CustomFault::new(FaultName::new("compact")).per_run(times);
        let simulation =
            Simulation::new("any").processes(3, server).faults(PlanConfig::all()).custom_fault(fault);
        let simulation = simulation.rare_moments(0).swarm(&[3]);
        (1..=100).map(|seed| PlannedCustomFault::all_in(&simulation.timeline(seed)).len()).collect()
    };
    assert_eq!(counts(2.0), [2; 100]);
    let rare = counts(0.25);
    assert!(
        rare.iter().all(|count| *count <= 1) && (15..35).contains(&rare.iter().sum::<usize>()),
        "{rare:?}"
    );
}
