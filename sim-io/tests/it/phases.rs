//! Phases of a run, shared values, parameters, disks and clocks of single nodes: a counter with a copy that lags behind.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::fs::{self, DiskConfig};
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{UdpSocket, addr_of};
use sim_io::simulation::{Clock, Node, Phase, Simulation};
use sim_io::story::{Plain, Proof, Story, TimelineEntries};
use sim_runner::scenario::Scenario;
use sim_runtime::time::{Instant, sleep, timeout, wall_now};
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::{Handle, NodeId};

const PORT: u16 = 7;
const COUNTER: NodeId = NodeId(1);
const COPY: NodeId = NodeId(2);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct Timing {
    copy_every_ms: u64,
}

/// What the counter and its copy hold, as the test sees it.
#[derive(Default)]
struct Counts {
    original: Cell<u64>,
    copy: Cell<u64>,
    read_last: Cell<u64>,
}

/// Node 1 counts requests in a file. Node 2 asks it for the count now and then.
async fn server(me: Node<Timing>) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(PORT)).await?;
    let counts = me.shared::<Counts>();
    if me.id == COPY {
        loop {
            sleep(Duration::from_millis(me.parameters().copy_every_ms)).await;
            socket.send_to(b"read", addr_of(COUNTER, PORT)).await?;
            if let Ok(Ok((count, _))) = timeout(Duration::from_millis(50), socket.recv()).await {
                counts.copy.set(number(&count));
            }
        }
    }
    let mut count = fs::read("/count").await.map_or(0, |bytes| number(&bytes));
    loop {
        let (request, client) = socket.recv().await?;
        if request == b"add" {
            count += 1;
            fs::write("/count", count.to_le_bytes()).await?;
            counts.original.set(count);
        }
        socket.send_to(&count.to_le_bytes(), client).await?;
    }
}

fn number(bytes: &[u8]) -> u64 {
    bytes.try_into().map_or(0, u64::from_le_bytes)
}

/// Adds, and reads once more when the faults are over.
async fn client(me: Node<Timing>) -> io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    let ask = async |request: &[u8]| loop {
        socket.send_to(request, addr_of(COUNTER, PORT)).await?;
        if let Ok(answer) = timeout(Duration::from_millis(20), socket.recv()).await {
            return answer.map(|(count, _)| number(&count));
        }
    };
    for _ in me.operations() {
        ask(b"add").await?;
    }
    me.until(Phase::Recovery).await;
    me.shared::<Counts>().read_last.set(ask(b"read").await?);
    Ok(())
}

fn counter(copy_every_ms: u64) -> Simulation<Timing> {
    Simulation::with_parameters("counter", Timing { copy_every_ms })
        .processes(2, server)
        .workloads(1, client)
        .operations(10)
        .duration(Duration::from_millis(500))
        .grace(Duration::from_secs(5))
}

fn verdict(report: &RunReport) -> Category {
    report.findings.category()
}

#[test]
fn phases_follow_each_other_and_the_run_ends_when_the_copy_is_level() {
    let simulation = counter(900)
        .settling(|run| {
            let counts = run.shared::<Counts>();
            counts.original.get() - counts.copy.get()
        })
        .at_phase(|run, phase| {
            let (world, counts) = (Handle::current(), run.shared::<Counts>());
            assert_eq!(run.phase(), phase);
            let (read, copied) = (counts.read_last.get(), counts.copy.get());
            match phase {
                Phase::Faults => unreachable!("it begins with the run"),
                Phase::Recovery => assert!(world.now_ns() >= 500_000_000 && read == 0),
                Phase::Settling => assert!(read >= 10 && copied == 0, "{read} {copied}"),
                Phase::End => assert_eq!(read, copied),
            }
            world.count("phases", 1);
        });
    let report = simulation.run_seed(1);
    assert_eq!(
        (verdict(&report), report.coverage.get("phases")),
        (Category::Pass, 3),
        "{:?}",
        report.findings
    );
    assert!((900_000_000..1_000_000_000).contains(&report.virtual_ns), "{}", report.virtual_ns);
}

#[test]
fn processes_that_never_get_level_are_stuck() {
    let report = counter(50).settling(|_| 1).run_seed(1);
    let first = report.findings.first().expect("it is noticed");
    assert_eq!((first.category, first.property.as_str()), (Category::Stuck, "settling"));
    let stored = "40 left, and none fewer for 10s".to_owned();
    let stored = sim_runtime::verdict::Failure::new(Category::Stuck, "settling", "", stored);
    assert_eq!(first.fingerprint(), stored.fingerprint(), "stored timelines have this fingerprint");
}

#[test]
fn a_run_that_does_not_recover_ends_with_the_faults() {
    let report = counter(50).configure(|config| config.recovers = false).run_seed(1);
    assert_eq!((verdict(&report), report.virtual_ns), (Category::Pass, 500_000_000));
}

#[test]
fn parameters_and_omitted_operations_are_part_of_the_timeline() {
    let simulation = counter(50);
    let mut timeline = simulation.timeline(1);
    timeline.config.omitted = [(1, 3), (1, 4)].into();
    timeline.config.operations = 5;
    let text = serde_json::to_string(&timeline).expect("it is plain data");
    assert!(text.contains(r#""copy_every_ms":50"#), "{text}");
    assert_eq!(timeline, serde_json::from_str(&text).expect("written just now"));
    let added = simulation.record(&timeline, |recorded| recorded.run.shared::<Counts>().original.get());
    assert!((3..10).contains(&added), "three requests, some of them repeated: {added}");
}

/// A server stops when its disk fails. An operator starts it again; in the end its disk is repaired.
#[test]
fn a_process_that_a_bad_disk_stops_is_started_again() {
    let bad = DiskConfig { io_error_per_million: 1_000_000, ..DiskConfig::default() };
    let with_bad_disk = |restart_after_ms| {
        let bad = bad.clone();
        counter(50).configure(move |config| {
            config.bad_disks.insert(COUNTER, bad);
            config.restart_after_ms = restart_after_ms;
        })
    };
    let report = with_bad_disk(Some(20)).run_seed(1);
    assert_eq!(verdict(&report), Category::Pass, "{:?}", report.findings);
    assert!(report.coverage.get("processes started again by an operator") >= 3);
    let report = with_bad_disk(None).run_seed(1);
    assert_eq!(verdict(&report), Category::Pass, "{:?}", report.findings);
    assert_eq!(report.coverage.get("processes started again by an operator"), 1, "when the disk is repaired");
}

#[test]
fn bad_disks_and_drifting_clocks_are_drawn_for_a_minority_and_for_all() {
    let simulation = counter(50).swarm(&[3, 5]).bad_disks(50).clock_drift(10);
    let configs: Vec<_> = (1..=200).map(|seed| simulation.config(seed)).collect();
    let with_bad_disks = configs.iter().filter(|config| !config.bad_disks.is_empty()).count();
    assert!((70..130).contains(&with_bad_disks), "{with_bad_disks}");
    for config in &configs {
        assert!(2 * config.bad_disks.len() < usize::from(config.processes));
        assert_eq!(config.clocks.len(), usize::from(config.processes));
        assert!(config.clocks.values().all(|clock| clock.drift_ppm.abs() <= 100_000));
    }
}

#[test]
fn a_node_has_a_clock_of_its_own() {
    let measure = |me: Node| async move {
        let (began, world) = (Instant::now(), Handle::current());
        // Wall clocks begin with the year 2020.
        let ahead = wall_now() - Duration::from_secs(1_577_836_800);
        assert_eq!(ahead.as_secs(), if me.id == NodeId(2) { 10 } else { 0 });
        let before_ns = world.now_ns();
        sleep(Duration::from_secs(1)).await;
        assert!(began.elapsed() >= Duration::from_secs(1));
        let took_ms = (world.now_ns() - before_ns) / 1_000_000;
        assert!(if me.id == NodeId(2) { took_ms < 920 } else { took_ms >= 1_000 }, "{took_ms} ms");
    };
    let simulation =
        Simulation::new("clocks").processes(1, |_| async {}).workloads(2, measure).configure(|c| {
            c.processes = 0;
            c.clocks.insert(NodeId(2), Clock { drift_ppm: 100_000, ahead_ms: 10_000 });
        });
    assert_eq!(verdict(&simulation.run_seed(1)), Category::Pass);
}

/// With faults the story names a bad disk and a drifting clock among the conditions.
#[test]
fn a_story_says_what_was_bad_throughout_the_run() {
    let simulation = counter(50)
        .faults(PlanConfig::only(&[FaultKind::Pause]))
        .configure(|config| config.clocks = [(COPY, Clock { drift_ppm: 50_000, ahead_ms: 0 })].into())
        .settling(|_| 1);
    let conditions = simulation.record(&simulation.timeline(1), |recorded| {
        recorded.removable(|node| node.to_string()).into_iter().map(|one| one.fault).collect::<Vec<_>>()
    });
    assert!(conditions.iter().any(|one| one.contains("n2's clock runs 5")), "{conditions:?}");
    assert!(!simulation.explain(&simulation.timeline(1)).1.is_empty());
    let own = simulation.story(|_| {
        let proof = Proof::new(Vec::new(), vec!["In the program's own words.".to_owned()]);
        Story::new(TimelineEntries::default(), proof, Plain::default())
    });
    assert!(own.tell(&own.timeline(1)).1.to_string().contains("In the program's own words."));
}
