//! Writes and reads at every server after outages.

use std::future::pending;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sim_io::checks::histories::{Model, Options};
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::checks::{Invocation, Linearizable, Operations, history};
use sim_io::nemesis::faults::{Kill, Partition};
use sim_io::nemesis::{Fault, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::{UdpSocket, addr_of};
use sim_io::probe::{Moment, point};
use sim_io::simulation::{PROBING, Probe, Probes, SimulationTimeline};
use sim_io::sweep::SweepFault;
use sim_io::time::{sleep, timeout};
use sim_io::{Category, FaultKind, Node, NodeId, PlanConfig, Scenario, Simulation, fs, select};
use sim_runner::shrink::{Settings, shrink};
use sim_runtime::Handle;

const ELECTED: Moment = Moment::new("elected");

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn now_ms() -> u64 {
    Handle::current().now_ns() / 1_000_000
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Access {
    Write,
    Read,
}
use Access::{Read, Write};

/// The time in milliseconds, what was asked, of which server, and by which node.
type Calls = Vec<(u64, Access, u16, u16)>;

/// The calls in a run of three servers and two workloads that end at once, with one fault from 100 to 500 ms. `succeeds` gets a
/// call and its server; with `None` the call hangs. Server 3 is elected at 300 ms.
fn calls(what: Fault, succeeds: fn(Access, u16) -> Option<bool>, change: fn(Probes) -> Probes) -> Calls {
    let calls = Arc::new(Mutex::new(Calls::new()));
    let call = |access| {
        let calls = calls.clone();
        move |me: Node, probe: Probe| {
            calls.lock().unwrap().push((now_ms(), access, probe.server.0, me.id.0));
            async move {
                let Some(is_ok) = succeeds(access, probe.server.0) else { return pending().await };
                sleep(ms(1)).await;
                is_ok.then_some(()).ok_or("refused")
            }
        }
    };
    let server = async |me: Node| {
        sleep(ms(300)).await;
        if me.id.0 == 3 {
            point(ELECTED);
        }
        pending::<()>().await;
    };
    let simulation = Simulation::new("calls")
        .processes(3, server)
        .workloads(2, |_| async {})
        .duration(ms(2_000))
        .probes(change(Probes::new(call(Write), call(Read))));
    let mut timeline = simulation.timeline(1);
    PlannedFault { id: 0, when: When::At { at_ns: 100_000_000 }, what, lasts_us: 400_000 }
        .add_to(&mut timeline);
    PlannedCustomFault::new(PROBING, When::At { at_ns: 0 }, Target::AllServers, ms(2_000))
        .add_to(&mut timeline);
    assert_eq!(simulation.replay(&timeline).findings.first(), None);
    let mut calls = calls.lock().unwrap().clone();
    calls.sort_unstable();
    calls
}

fn kill_of_first() -> Fault {
    Kill { target: Target::Nodes(vec![NodeId(1)]) }.into()
}

#[test]
fn a_write_on_the_larger_side_is_followed_by_reads_on_both_sides() {
    let (small, large) = (vec![NodeId(1), NodeId(4)], vec![NodeId(2), NodeId(3), NodeId(5)]);
    for sides in [vec![small.clone(), large.clone()], vec![large, small]] {
        let succeeds = |access, server| Some(access == Read || server == 3 && now_ms() >= 300);
        let mut calls = calls(Partition { sides }.into(), succeeds, |probes| probes);
        calls.retain(|(at_ms, ..)| *at_ms < 500);
        let (writes, reads) = calls.split_at(calls.len() - 3);
        assert!(writes.iter().all(|call| matches!(call, (_, Write, 2 | 3, 5))), "{writes:?}");
        let at_ms = writes.last().unwrap().0 + 1;
        assert!(writes[0].0 == 100 && (300..330).contains(&at_ms), "{writes:?}");
        assert_eq!(reads, [(at_ms, Read, 1, 4), (at_ms, Read, 2, 5), (at_ms, Read, 3, 5)]);
    }
}

#[test]
fn a_server_that_returns_is_read_until_it_answers_and_only_then_written() {
    let succeeds = |_, server| Some(server != 1 || now_ms() >= 520);
    let mut calls = calls(kill_of_first(), succeeds, |probes| probes);
    calls.retain(|(at_ms, ..)| *at_ms >= 500);
    let calls: Vec<_> = calls.into_iter().map(|(_, access, server, _)| (access, server)).collect();
    let at_all = |access| [1, 2, 3].map(|server| (access, server));
    assert_eq!(calls, [[(Read, 1); 3], at_all(Write), at_all(Read)].concat());
}

#[test]
fn calls_that_hang_are_dropped_and_none_follows_the_faults() {
    let calls = calls(kill_of_first(), |_, _| None, |probes| probes);
    let reads: Vec<_> = calls.iter().filter(|call| call.1 == Read).map(|call| call.0).collect();
    assert_eq!(reads, [500, 1_625]);
    assert!(calls.iter().all(|(at_ms, ..)| *at_ms < 2_000), "{calls:?}");
}

#[test]
fn a_named_takeover_replaces_the_repeated_writes() {
    let calls = calls(kill_of_first(), |_, _| Some(true), |probes| probes.at_takeovers(ELECTED));
    let expected =
        [(300, Write, 3, 4), (301, Read, 1, 4), (301, Read, 2, 4), (301, Read, 3, 4), (500, Read, 1, 4)];
    assert_eq!(calls, expected);
}

/// A durable register. With `is_hasty`, it answers reads with 0 for 5 ms after its start.
async fn register(is_hasty: bool) -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:7").await?;
    let (began_ms, mut request) = (now_ms(), [0; 8]);
    loop {
        let (length, client) = socket.recv_from(&mut request).await?;
        if length > 0 {
            fs::write("/new", request).await?;
            fs::rename("/new", "/value").await?;
        }
        let is_early = is_hasty && length == 0 && now_ms() < began_ms + 5;
        let value = fs::read("/value").await.ok().filter(|_| !is_early);
        socket.send_to(&value.unwrap_or(vec![0; 8]), client).await?;
    }
}

/// Writes `value`, or reads.
async fn ask(me: Node, server: NodeId, value: Option<u64>) -> io::Result<()> {
    let input = value.map_or(Input::Get, |value| Input::Put(Value::Register(value)));
    let operation = me.shared::<Operations<Kv>>().begin("x", input);
    let (socket, mut answer) = (UdpSocket::bind("0.0.0.0:0").await?, [0; 8]);
    let request = value.map(|value| value.to_le_bytes().to_vec()).unwrap_or_default();
    socket.send_to(&request, addr_of(server, 7)).await?;
    timeout(ms(20), socket.recv_from(&mut answer)).await.or(Err(io::ErrorKind::TimedOut))??;
    let read = Some(u64::from_le_bytes(answer)).filter(|value| *value > 0).map(Value::Register);
    operation.returned(if value.is_some() { Output::Written } else { Output::Value(read) });
    Ok(())
}

fn unprobed(is_hasty: bool) -> Simulation {
    let client = async |me: Node| {
        for number in me.operations() {
            select! { () = sleep(ms(700)) => {}, () = me.until(sim_io::Phase::Recovery) => {} }
            let _ = ask(me.clone(), NodeId(1), (number % 2 == 1).then_some(number)).await;
        }
    };
    Simulation::new("register")
        .processes(1, move |_| register(is_hasty))
        .workloads(1, client)
        .operations(4)
        .observe(|run, world| world.watch(Linearizable::<Kv>::of(run)))
        .network(sim_io::net::NetConfig::default().without_faults())
        .faults(PlanConfig::only(&[FaultKind::Kill]))
        .duration(ms(2_000))
}

fn probes() -> Probes {
    Probes::new(
        |me, probe| ask(me, probe.server, Some(1_000 + probe.number)),
        |me, probe| ask(me, probe.server, None),
    )
}

/// Of ten seeds that can have probes.
fn failing(simulation: &Simulation) -> Vec<u64> {
    (4..=40)
        .step_by(4)
        .filter(|seed| simulation.run_seed(*seed).findings.category() != Category::Pass)
        .collect()
}

fn is_probed(timeline: &SimulationTimeline) -> bool {
    PlannedCustomFault::all_in(timeline).iter().any(|fault| fault.name == PROBING)
}

#[test]
fn a_stale_read_right_after_a_restart_is_found_and_explained() {
    assert_eq!(failing(&unprobed(false).probes(probes())), [0; 0]);
    assert_eq!(failing(&unprobed(true)), [0; 0]);
    let simulation = unprobed(true).probes(probes());
    let seeds = failing(&simulation);
    assert!(seeds.len() >= 8, "{seeds:?}");
    let shrunk =
        shrink(&simulation, simulation.timeline(seeds[0]), &Settings::default(), |_| {}).expect("it fails");
    let story = simulation.tell_shrunk(&shrunk.timeline).2.to_string();
    for part in ["LINEARIZABILITY", "n1 is probed", "00 00 00 00 00 00 00 00, received"] {
        assert!(story.contains(part), "no `{part}` in:\n{story}");
    }
}

#[test]
fn other_seeds_run_as_without_probes() {
    let (with, without) = (unprobed(false).probes(probes()), unprobed(false));
    for seed in 1..=12 {
        assert_eq!(is_probed(&with.timeline(seed)), seed % 4 == 0);
        assert_eq!(
            with.run_seed(seed).digest() == without.run_seed(seed).digest(),
            seed % 4 != 0,
            "seed {seed}"
        );
    }
    let always = unprobed(false).probes(probes().in_seeds_where(|_| true));
    let never = unprobed(false).probes(probes().in_seeds_where(|_| false));
    assert!((1..=4).all(|seed| is_probed(&always.timeline(seed)) && !is_probed(&never.timeline(seed))));
}

#[test]
fn each_strike_of_a_sweep_is_probed_and_keeps_its_moment() {
    let sweep = |simulation: Simulation| {
        simulation.sweep(1).without_planned_faults().faults([SweepFault::Kill]).run()
    };
    sweep(unprobed(true)).expect_clean();
    let correct = sweep(unprobed(false).probes(probes()));
    correct.expect_clean();
    let (counts, hasty) = (correct.total, sweep(unprobed(true).probes(probes())).total);
    assert!(counts.tried > 0 && counts.tried == counts.possible, "{counts:?}");
    assert!(hasty.failed > 0, "{hasty:?}");
}

#[test]
fn an_explanation_shows_a_read_of_nothing() {
    let client = async |_| {
        Invocation::begin(0, "write", 1).ok(());
        sleep(ms(1)).await;
        Invocation::begin(0, "read", ()).ok(());
    };
    let simulation = Simulation::new("register")
        .workloads(1, client)
        .invariant(|| history(Model::Register, Options::default()));
    let story = simulation.tell(&simulation.timeline(1)).1.to_string();
    assert!(story.contains("read -> ok null"), "{story}");
}
