//! Faults that a test asks for: they strike, they are shrunk and explained, and a test in which they never strike is no pass.

use std::cell::RefCell;
use std::future::pending;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{Aim, PlannedFault, Target, When};
use sim_io::net::{Net, NetConfig, TcpListener, TcpStream, UdpSocket};
use sim_io::probe::{self, Moment, Role};
use sim_io::runner::shrink::{Settings, shrink};
use sim_io::runtime::Handle;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, FaultKind, Node, NodeId, Phase, PlanConfig, Scenario, Simulation, fs, script, spawn};

const MS: Duration = Duration::from_millis(1);
const SERVER: NodeId = NodeId(1);
const STARTED: Moment = Moment::new("started");
const NEVER: Moment = Moment::new("never");

/// The datagrams that the server has received.
type Heard = RefCell<Vec<u8>>;

/// Returns each datagram, and each byte of a stream.
async fn echo(me: Node) -> std::io::Result<()> {
    let (socket, listener) = (UdpSocket::bind("0.0.0.0:7").await?, TcpListener::bind("0.0.0.0:7").await?);
    probe::point(STARTED);
    spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            spawn(async move {
                let (reader, mut writer) = AsyncReadExt::split(stream);
                futures::io::copy(reader, &mut writer).await
            });
        }
    });
    let mut byte = [0];
    loop {
        let (_, from) = socket.recv_from(&mut byte).await?;
        me.shared::<Heard>().borrow_mut().push(byte[0]);
        socket.send_to(&byte, from).await?;
    }
}

async fn is_answered(byte: u8) -> bool {
    let socket = UdpSocket::bind("0.0.0.0:0").await.unwrap();
    socket.send_to(&[byte], "n1:7").await.unwrap();
    timeout(50 * MS, socket.recv_from(&mut [0])).await.is_ok()
}

/// An echo server, and a client that begins when that listens.
fn with_client<F: Future<Output = ()> + 'static>(
    client: impl Fn(Node) -> F + Copy + Send + Sync + 'static,
) -> Simulation {
    Simulation::new("script")
        .network(NetConfig::reliable())
        .configure(|config| config.long_hold_per_million = 0)
        .node_names(|_, node| if node == SERVER { "server" } else { "client" }.to_owned())
        .processes(1, echo)
        .workloads(1, move |me| async move {
            sleep(MS).await;
            client(me).await;
        })
}

#[track_caller]
fn passes(simulation: Simulation) {
    for seed in 1..=10 {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
}

#[test]
fn cuts_last_until_they_are_healed_or_their_time_is_over() {
    passes(with_client(|me| async move {
        script::partition("server", me.id);
        assert!(!is_answered(1).await);
        script::heal();
        assert!(is_answered(2).await);

        script::cut_one_way("n1", ["client"]).lasts(80 * MS);
        assert!(!is_answered(3).await);
        sleep(40 * MS).await;
        assert!(is_answered(4).await);
        assert_eq!(*me.shared::<Heard>().borrow(), [2, 3, 4]);
    }));
}

#[test]
fn held_messages_arrive_in_their_order_when_they_are_released() {
    passes(with_client(|me| async move {
        let mut stream = TcpStream::connect("n1:7").await.unwrap();
        stream.write_all(b"a").await.unwrap();
        script::hold("client", "server");
        for byte in *b"bc" {
            stream.write_all(&[byte]).await.unwrap();
            assert!(!is_answered(byte).await);
        }
        let connecting = spawn(TcpStream::connect("n1:7"));
        assert!(timeout(20_000 * MS, stream.read(&mut [0])).await.is_err());
        assert!(me.shared::<Heard>().borrow().is_empty() && !connecting.is_finished());

        script::release("client", "server");
        let mut answer = [0; 3];
        timeout(20 * MS, stream.read_exact(&mut answer)).await.unwrap().unwrap();
        assert_eq!((&answer, &me.shared::<Heard>().borrow()[..]), (b"abc", &b"bc"[..]));
        timeout(20 * MS, connecting).await.unwrap().unwrap().unwrap();
    }));
}

#[test]
fn nodes_are_killed_paused_and_restarted() {
    passes(with_client(|me| async move {
        let world = Handle::current();
        script::kill("server");
        assert!(!is_answered(1).await);
        script::restart("server");
        script::restart("server");
        assert_eq!(world.incarnation(SERVER), 3);

        sleep(MS).await;
        let pause = script::pause("server");
        assert!(!is_answered(2).await);
        pause.end();
        assert!(is_answered(3).await);
        assert_eq!(*me.shared::<Heard>().borrow(), [2, 3]);
    }));
}

#[test]
fn a_power_loss_takes_unsynced_data_and_a_kill_does_not() {
    let lost_in_some_seed = |stop: fn(&'static str) -> script::ScriptedFault| {
        let server = |me: Node| async move {
            match me.incarnation {
                1 => fs::write("/state", "ready").await.unwrap(),
                _ => assert_eq!(fs::read("/state").await.ok().as_deref(), Some(&b"ready"[..])),
            }
            pending::<()>().await
        };
        let simulation = Simulation::new("disk").processes(1, server).script(move |_| async move {
            sleep(100 * MS).await;
            stop("n1").lasts(MS);
        });
        (1..=20).any(|seed| simulation.run_seed(seed).findings.category() == Category::Crash)
    };
    assert!(lost_in_some_seed(script::power_off) && !lost_in_some_seed(script::kill));
}

#[test]
fn a_node_can_stop_itself() {
    passes(with_client(|me| async move {
        if me.incarnation == 1 {
            script::restart(me.id);
            sleep(MS).await;
            unreachable!("the node was killed at its next wait");
        }
        let before = Instant::now();
        script::pause(me.id).lasts(100 * MS);
        sleep(MS).await;
        assert!(before.elapsed() >= 100 * MS);
    }));
}

#[test]
fn a_role_names_its_node() {
    const CHIEF: Role = Role::new("chief");
    let server = |me: Node| async move {
        if me.id == NodeId(2) {
            Handle::current().set_role(CHIEF);
        }
        pending::<()>().await
    };
    passes(Simulation::new("roles").processes(3, server).script(|run| async move {
        sleep(100 * MS).await;
        script::kill(CHIEF);
        let is_up = run.processes().into_iter().map(|node| Handle::current().is_up(node));
        assert!(is_up.eq([true, false, true]));
    }));
}

#[test]
fn the_end_of_a_random_fault_does_not_undo_a_scripted_one() {
    let stays_silent = |kind, stop: fn(&'static str) -> script::ScriptedFault| {
        // Each random fault is long, so the script usually finds the server struck.
        let faults = PlanConfig { lasts_min_us: 20_000, every_max_ms: 80, ..PlanConfig::only(&[kind]) };
        let simulation = with_client(|_| async {
            sleep(1_100 * MS).await;
            for _ in 0..40 {
                assert!(!is_answered(0).await);
            }
        });
        passes(simulation.faults(faults).script(move |_| async move {
            sleep(1_000 * MS).await;
            stop("server");
        }));
    };
    for kind in
        [FaultKind::Kill, FaultKind::PowerOff, FaultKind::Pause, FaultKind::SlowNode, FaultKind::StartTwice]
    {
        stays_silent(kind, script::kill);
        stays_silent(kind, script::pause);
    }
    stays_silent(FaultKind::CutLink, |server| script::partition(server, "client"));
}

#[test]
fn a_node_that_was_killed_in_a_pause_starts_at_its_end() {
    let simulation = with_planned_kills(&[When::At { at_ns: 50_000_000 }]).script(|_| async {
        let pause = script::pause(SERVER);
        sleep(100 * MS).await;
        assert!(!Handle::current().is_up(SERVER));
        pause.end();
        assert!(Handle::current().is_up(SERVER));
    });
    passes(simulation);
}

#[test]
fn a_scripted_kill_ends_a_pause() {
    passes(with_client(|_| async {
        script::pause("server");
        script::kill("server").lasts(MS);
        sleep(5 * MS).await;
        assert!(is_answered(1).await);
    }));
}

#[test]
fn a_workload_that_has_paused_itself_goes_on_after_the_faults() {
    passes(with_client(|me| async move {
        script::pause(me.id);
        sleep(MS).await;
    }));
}

#[test]
fn a_workload_that_stops_itself_after_the_faults_goes_on() {
    let stops: [fn(NodeId); 3] =
        [|node| _ = script::pause(node), |node| _ = script::kill(node), |node| _ = script::power_off(node)];
    for stop in stops {
        passes(with_client(move |me| async move {
            me.until(Phase::Recovery).await;
            if me.incarnation == 1 {
                stop(me.id);
                sleep(MS).await;
            }

            let before = Instant::now();
            script::pause(me.id).lasts(100 * MS);
            sleep(MS).await;
            assert!(before.elapsed() >= 100 * MS);
        }));
    }
}

#[test]
fn the_pause_of_a_workload_lasts_beyond_the_faults_and_the_grace() {
    let simulation = with_client(|me| async move {
        let before = Instant::now();
        script::pause(me.id).lasts(90_000 * MS);
        sleep(MS).await;
        assert!(before.elapsed() >= 90_000 * MS);
    });
    passes(simulation.duration(100 * MS));
}

#[sim_io::test(seeds = 2)]
#[should_panic(expected = "the phase of faults has ended first")]
fn a_fault_of_a_script_that_is_cut_short_is_no_pass() -> Simulation {
    with_client(|_| async {}).duration(100 * MS).script(|_| async { script::pause("server").lasts(200 * MS) })
}

#[sim_io::test(seeds = 2)]
#[should_panic(expected = "a node that pauses itself needs `lasts`")]
fn a_late_pause_that_ends_at_once_is_no_pass() -> Simulation {
    with_client(|me| async move {
        me.until(Phase::Recovery).await;
        script::pause(me.id);
        sleep(MS).await;
    })
}

#[test]
fn a_fault_ends_with_the_faults_or_with_its_workload() {
    let simulation = with_client(|_| async {
        script::partition("server", "client");
        sleep(500 * MS).await;
        assert!(!is_answered(1).await && Handle::current().is_up(SERVER));
    });
    let simulation = simulation.duration(100 * MS).script(|_| async { _ = script::kill("server") });
    passes(simulation.at_phase(|_, phase| {
        let is_cut = Handle::current().device::<Net>().is_cut(SERVER, NodeId(2));
        assert_eq!(is_cut, phase == Phase::Recovery);
    }));
}

#[test]
fn an_unknown_name_is_an_error_that_lists_the_known_ones() {
    let report = with_client(|_| async { _ = script::kill("sever") }).run_seed(1);
    let evidence = &report.findings.first().expect("it fails").evidence;
    assert!(
        evidence.contains("unknown node `sever`: expected one of server, client")
            && evidence.contains(file!()),
        "{evidence}"
    );
}

fn shrunk_story(simulation: &Simulation) -> String {
    let settings = Settings { seeds: 2, many_seeds: 2, ..Settings::default() };
    let small = shrink(simulation, simulation.timeline(1), &settings, |_| {}).expect("it fails").timeline;
    simulation.tell_shrunk(&small).2.to_string()
}

#[test]
fn shrinking_leaves_the_scripted_faults_that_matter() {
    let story = shrunk_story(&with_client(|_| async {
        script::pause("server").lasts(MS);
        sleep(10 * MS).await;
        script::hold("client", "server").lasts(MS);
        sleep(10 * MS).await;
        script::kill("server").lasts(5 * MS);
        sleep(10 * MS).await;
        assert_eq!(Handle::current().incarnation(SERVER), 1);
    }));
    assert!(
        story.contains("server is killed, and restarted after 5.000 ms\n    without it, the run passes"),
        "{story}"
    );
    assert!(!story.contains("paused") && !story.contains("held back"), "{story}");
}

#[test]
fn shrinking_keeps_the_faults_that_an_assertion_relies_on() {
    // The cut has the wrong direction for this assertion. Without it, the test would fail for a trivial reason.
    let story = shrunk_story(&with_client(|me| async move {
        script::cut_one_way("server", "client");
        is_answered(1).await;
        assert!(me.shared::<Heard>().borrow().is_empty());
    }));
    assert!(story.contains("server cannot reach client") && !story.contains("No fault"), "{story}");
}

fn idle_server() -> Simulation {
    Simulation::new("idle").processes(1, echo).duration(1_000 * MS)
}

fn with_planned_kills(times: &'static [When]) -> Simulation {
    idle_server().draw_faults(move |_, timeline| {
        for when in times {
            let what = Kill { target: Target::Nodes(vec![SERVER]) }.into();
            PlannedFault { id: 0, when: when.clone(), what, lasts_us: 1_000 }.add_to(timeline);
        }
    })
}

const EARLY: When = When::At { at_ns: 5_000_000 };

#[sim_io::test(seeds = 3)]
fn a_planned_fault_strikes_without_random_ones() -> Simulation {
    with_planned_kills(&[EARLY]).at_phase(|_, _| assert_eq!(Handle::current().incarnation(SERVER), 2))
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "not a pass: the check \"the scripted fault 2 (kill) strikes\"")]
fn a_planned_fault_after_the_end_of_the_faults_is_no_pass() -> Simulation {
    with_planned_kills(&[EARLY, When::At { at_ns: 2_000_000_000 }])
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "(kill at `never`) strikes")]
fn a_planned_fault_whose_mark_never_comes_is_no_pass() -> Simulation {
    with_planned_kills(&[When::Point { name: NEVER, after_ns: 0, delay_us: 0 }])
}

fn aimed_at(mark: Moment) -> Simulation {
    let kills = PlanConfig::only(&[FaultKind::Kill]);
    idle_server().duration(4_000 * MS).faults(PlanConfig { aims: vec![Aim::Point(mark)], ..kills })
}

#[sim_io::test(seeds = 3)]
fn random_faults_that_reach_their_mark_pass() -> Simulation {
    aimed_at(STARTED)
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "not a pass: the check \"faults strike at `never`\"")]
fn random_faults_whose_mark_never_comes_are_no_pass() -> Simulation {
    aimed_at(NEVER)
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "it was still waiting when the faults ended")]
fn a_script_that_never_ends_is_no_pass() -> Simulation {
    idle_server().script(|_| async {
        probe::next(NEVER, None).await;
        script::kill("n1");
    })
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "it found no running node")]
fn a_call_that_never_finds_a_target_is_no_pass() -> Simulation {
    idle_server().script(|_| async { _ = script::kill(Role::new("nobody")) })
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "no messages were held back in that direction")]
fn a_release_of_the_wrong_direction_is_no_pass() -> Simulation {
    with_client(|_| async {
        script::hold("client", "server");
        script::release("server", "client");
    })
}

#[sim_io::test(seeds = 3)]
#[should_panic(expected = "not a pass: the check \"marked futures can be dropped\"")]
fn futures_that_are_marked_after_the_faults_are_no_pass() -> Simulation {
    let late = with_client(|_| async {
        sleep(200 * MS).await;
        sim_io::cancellable(sleep(MS)).await;
    });
    late.duration(100 * MS)
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "expected a test that returns a `Simulation`")]
async fn a_fault_without_nodes_is_refused() {
    script::kill("n1");
}

#[sim_io::test(seeds = 5, check_determinism = 1)]
fn a_script_repeats_beside_random_faults() -> Simulation {
    with_client(|_| async {}).faults(PlanConfig::all()).script(|_| async {
        script::hold("client", "server").lasts(300 * MS);
        sleep(400 * MS).await;
        script::restart("server");
    })
}
