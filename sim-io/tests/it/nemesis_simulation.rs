//! A whole program from parts: what runs share, when they end, what their reports say.

use std::time::Duration;

use sim_io::nemesis::{FaultKind, Plan, PlanConfig};
use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation, SimulationConfig};
use sim_runner::scenario::{Scenario, Timeline};
use sim_runtime::condition::{Override, Set};
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::{Instant, sleep, timeout};
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::{NodeId, node};

const PORT: u16 = 7;

async fn echo(me: Node) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    loop {
        let (request, from) = socket.recv().await?;
        socket.send_to(&request, from).await?;
    }
}

/// Asks one of three servers after the other, thirty times.
async fn ask(me: Node) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    for n in 0..30 {
        let server = NodeId(1 + n % 3);
        while timeout(Duration::from_millis(20), socket.recv()).await.is_err() {
            socket.send_to(&n.to_le_bytes(), addr_of(server, PORT)).await?;
        }
        tracing::info!(n, "answered");
    }
    Ok(())
}

fn echo_service() -> Simulation {
    Simulation::new("echo").processes(3, echo).workloads(2, ask).faults(PlanConfig::all())
}

#[test]
fn one_seed_is_one_run_on_any_thread_and_after_any_other() {
    let service = echo_service();
    let alone: Vec<_> = (1..=6).map(|seed| service.run_seed(seed)).collect();
    assert!(alone.iter().all(|report| report.findings.category() == Category::Pass));
    std::thread::scope(|scope| {
        for report in &alone {
            let again = scope.spawn(|| service.run_seed(report.seed)).join().expect("no run panics");
            assert_eq!((again.digest(), &again.coverage), (report.digest(), &report.coverage));
        }
    });
    assert_ne!(alone[0].digest(), alone[1].digest());
}

#[test]
fn a_watched_run_is_the_same_run_and_tells_its_story() {
    let service = echo_service();
    let tells_a_restart = |seed| {
        let (report, story) = service.explain(&service.timeline(seed));
        assert_eq!(report.digest(), service.run_seed(seed).digest());
        let tells = |what: &str| story.iter().any(|line| line.contains(what));
        tells("up again (incarnation 2)") && tells(" fault ") && tells("answered n=29")
    };
    assert!((1..=20).any(tells_a_restart));
}

#[test]
fn a_timeline_survives_a_file_and_can_be_edited() {
    let service = echo_service();
    let timeline = service.timeline(7);
    let text = serde_json::to_string(&timeline).expect("a timeline is plain data");
    let read: Timeline<SimulationConfig, Plan> = serde_json::from_str(&text).expect("written just now");
    let run = |timeline: &Timeline<_, _>| service.replay(timeline);
    assert_eq!(run(&read).digest(), run(&timeline).digest());
    let disabled = |condition: &str| Override {
        condition: condition.to_owned(),
        key: None,
        from_ns: 0,
        to_ns: u64::MAX,
        set: Set::Disabled,
    };
    let calmed = Timeline { overrides: vec![disabled("net loss"), disabled("net reordering")], ..timeline };
    let report = run(&calmed);
    let counted = ["datagrams lost", "datagrams held up"].map(|name| report.coverage.get(name));
    assert_eq!(counted, [0, 0]);
    assert!(report.coverage.get("datagrams duplicated") > 0);
}

#[test]
fn a_workload_that_does_not_finish_in_its_time_is_stuck() {
    let sleeper = |_| sleep(Duration::from_secs(30));
    let patient = Simulation::new("sleeper").processes(1, echo).workloads(1, sleeper);
    assert_eq!(patient.run_seed(1).findings.category(), Category::Pass);
    let strict = patient.duration(Duration::from_secs(2)).grace(Duration::from_secs(20));
    let report = strict.run_seed(1);
    assert_eq!((report.findings.category(), report.virtual_ns), (Category::Stuck, 22_000_000_000));
}

#[test]
fn an_error_that_a_program_does_not_handle_is_a_finding() {
    let refused = |me: Node| async move {
        let _first = UdpSocket::bind(me.address(PORT)).await?;
        UdpSocket::bind(me.address(PORT)).await.map(drop)
    };
    let report = Simulation::new("refused").processes(1, refused).network(NetConfig::reliable()).run_seed(1);
    let first = report.findings.first().expect("it is noticed");
    assert_eq!((first.category, first.property.as_str()), (Category::Crash, "a process failed"));
    let returned = if cfg!(unix) { "n1 returned Os" } else { "n1 returned Custom" };
    assert!(first.evidence.contains(returned) && first.evidence.contains("AddrInUse"), "{first:?}");
}

const LEASE: Duration = Duration::from_millis(200);

/// Gives a lease to one client at a time.
async fn lease_server(me: Node) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    let mut lease: Option<(Instant, std::net::SocketAddr)> = None;
    loop {
        let (request, client) = socket.recv().await?;
        if lease.is_none_or(|(end, holder)| Instant::now() > end || holder == client) {
            lease = Some((Instant::now() + LEASE, client));
            socket.send_to(&request, client).await?;
        }
    }
}

/// Works while it believes that it holds the lease: it looks at the clock, and then takes its time.
async fn lease_holder(me: Node) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    for round in 0..20 {
        let asked = Instant::now();
        socket.send_to(&[round], addr_of(NodeId(1), PORT)).await?;
        let answer = async {
            while socket.recv().await?.0 != [round] {}
            std::io::Result::Ok(())
        };
        if timeout(Duration::from_millis(20), answer).await.is_ok() {
            tracing::info!("granted");
            while asked.elapsed() < LEASE / 2 {
                sleep(Duration::from_millis(10)).await;
                tracing::info!("works");
            }
        }
        sleep(LEASE / 2).await;
    }
    tracing::info!(lives = node::incarnation(), "finished");
    Ok(())
}

/// Nobody works after the lease was granted to another.
#[derive(Default)]
struct OneWorks {
    cursor: Cursor,
    holder: Option<NodeId>,
    finished: u64,
}

impl Invariant for OneWorks {
    fn name(&self) -> &'static str {
        "one works"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.events(&mut self.cursor) {
            match event.name.as_str() {
                "granted" => self.holder = Some(event.node),
                "works" if self.holder != Some(event.node) => {
                    found.violation("one works", "without the lease", format!("{} works", event.node));
                }
                "finished" => {
                    self.finished += 1;
                    view.count("lives of clients", event.u64("lives").expect("declared"));
                }
                _ => {}
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        view.count("clients that finished", self.finished);
    }
}

fn leases(faults: PlanConfig) -> Simulation {
    Simulation::new("leases")
        .processes(1, lease_server)
        .workloads(2, lease_holder)
        .invariant(OneWorks::default)
        .network(NetConfig::reliable())
        .faults(faults)
}

/// A client that is paused for longer than its lease goes on to work without it. No fault of a server shows that.
#[test]
fn clients_are_paused_only_where_a_simulation_asks_for_it() {
    let pauses = || PlanConfig::only(&[FaultKind::Pause]);
    let failing = |faults: PlanConfig| {
        let service = leases(faults);
        (1..=60).filter(|seed| service.run_seed(*seed).findings.category() != Category::Pass).count()
    };
    assert_eq!(failing(pauses()), 0);
    assert!(failing(pauses().strike_clients()) >= 3);
}

#[test]
fn a_killed_client_begins_anew_and_every_workload_finishes_once() {
    let kills = || PlanConfig::only(&[FaultKind::Kill, FaultKind::PowerOff]);
    let (mut killed, mut lives) = (0, 0);
    for seed in 1..=20 {
        let report = leases(kills().strike_clients()).run_seed(seed);
        assert_ne!(report.findings.category(), Category::Stuck, "seed {seed}");
        assert_eq!(report.coverage.get("clients that finished"), 2, "seed {seed}");
        killed += report.coverage.get("clients killed or paused");
        lives += report.coverage.get("lives of clients");
    }
    assert!(killed > 20, "{killed}");
    assert_eq!(lives, 40 + killed, "each kill of a client is followed by another life");
    let spared = leases(kills()).run_seed(1);
    assert!(!spared.coverage.iter().any(|(name, _)| name == "clients killed or paused"));
}

struct Unflushed(UdpSocket);

impl Drop for Unflushed {
    fn drop(&mut self) {
        panic!("{:?} has data that was never sent", self.0.local_addr());
    }
}

#[test]
fn a_process_that_panics_when_it_is_dropped_at_the_end_is_a_finding() {
    let careless = |me: Node| async move {
        let socket = Unflushed(UdpSocket::bind(me.address(PORT)).await?);
        std::future::pending::<()>().await;
        drop(socket);
        std::io::Result::Ok(())
    };
    let service = Simulation::new("careless").processes(1, careless).network(NetConfig::reliable());
    let (report, story) = service.explain(&service.timeline(1));
    let first = report.findings.first().expect("it is noticed");
    assert_eq!((first.category, first.property.as_str()), (Category::Crash, "panic"));
    assert!(first.evidence.contains("never sent") && !story.is_empty(), "{}", first.evidence);
}
