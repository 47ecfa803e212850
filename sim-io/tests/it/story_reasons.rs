//! A story names what a violation rests on: the events that were compared, every fault, and why each is needed.
//!
//! A register on one server: n2 writes 7, the server is struck, n3 reads. The server answers before it syncs.

use std::io;
use std::time::Duration;

use futures::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use sim_io::fs;
use sim_io::nemesis::faults::*;
use sim_io::nemesis::{PlannedFault, Target, When};
use sim_io::net::{SocketAddr, TcpListener, TcpStream, addr_of};
use sim_io::simulation::{Node, Simulation, SimulationTimeline};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::verdict::{Category, Findings};

const SERVER: SocketAddr = addr_of(NodeId(1), 7000);

async fn register() -> io::Result<()> {
    let mut value = fs::read("/value").await.unwrap_or_else(|_| b"0".to_vec());
    let listener = TcpListener::bind(SERVER).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let (reader, mut writer) = stream.into_split();
        let mut line = String::new();
        BufReader::new(reader).read_line(&mut line).await?;
        if let Some(new) = line.trim().strip_prefix("write ") {
            value = new.as_bytes().to_vec();
            fs::write("/value", &value).await?;
        }
        writer.write_all(&[b"value ", &value[..], b"\n"].concat()).await?;
    }
}

async fn ask(request: &str) -> io::Result<u64> {
    let mut stream = TcpStream::connect(SERVER).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut answer = String::new();
    BufReader::new(&mut stream).read_line(&mut answer).await?;
    Ok(answer.trim().trim_start_matches("value ").parse().unwrap_or(0))
}

async fn client(me: Node) -> io::Result<()> {
    if me.id == NodeId(2) {
        let value = ask("write 7\n").await?;
        tracing::info!(value, "wrote");
    } else {
        sleep(Duration::from_millis(100)).await;
        let value = ask("read\n").await?;
        tracing::info!(value, "read");
    }
    Ok(())
}

/// Nobody reads less than was written.
#[derive(Default)]
struct Kept {
    written: Cursor,
    read: Cursor,
    latest: Option<(NodeId, u64)>,
}

impl Invariant for Kept {
    fn name(&self) -> &'static str {
        "kept"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.since("wrote", &mut self.written) {
            self.latest = Some((event.node, event.u64("value").expect("declared")));
        }
        for event in view.since("read", &mut self.read) {
            let value = event.u64("value").expect("declared");
            if let Some((writer, latest)) = self.latest.filter(|(_, latest)| value < *latest) {
                let evidence = format!("{} reads {value}, but {writer} wrote {latest}", event.node);
                found.violation("kept", "a write is lost", evidence);
            }
        }
    }
}

fn register_service() -> Simulation {
    Simulation::new("register")
        .processes(1, |_| register())
        .workloads(2, client)
        .invariant(Kept::default)
        .network(sim_io::net::NetConfig::reliable())
        .duration(Duration::from_millis(200))
}

pub fn fault(id: u32, at_ms: u64, what: impl Into<Fault>) -> PlannedFault {
    PlannedFault { id, when: When::At { at_ns: at_ms * 1_000_000 }, what: what.into(), lasts_us: 5_000 }
}

pub fn server() -> Target {
    Target::Nodes(vec![NodeId(1)])
}

fn with_faults(faults: Vec<PlannedFault>) -> SimulationTimeline {
    let mut timeline = register_service().timeline(1);
    timeline.plan.faults = faults.into_iter().map(Into::into).collect();
    timeline
}

fn told(timeline: &SimulationTimeline) -> String {
    let (report, story) = register_service().tell(timeline);
    assert_eq!(report.findings.category(), Category::Invariant, "{story}");
    story.to_string()
}

pub fn assert_says(story: &str, parts: &[&str]) {
    let words = |text: &str| text.replace('│', "").split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words(story).contains(part), "{part:?} is missing in:\n{story}");
    }
}

#[test]
fn both_compared_events_and_the_messages_that_led_to_them_are_told() {
    let story = told(&with_faults(vec![fault(1, 50, PowerOff { target: server() })]));
    assert_says(
        &story,
        &[
            "KEPT: n3 reads 0, but n2 wrote 7.",
            "n2 wrote value=7, at ",
            "n3 read value=0, at ",
            "n2→n1 write 7",
            "n1→n2 value 7",
            "n3→n1 read",
            "n1→n3 value 0",
        ],
    );
}

#[test]
fn a_power_loss_is_needed_for_the_data_that_it_loses() {
    let story = told(&with_faults(vec![fault(1, 50, PowerOff { target: server() })]));
    assert_says(
        &story,
        &[
            "50.000 ms: n1 loses power for 5.000 ms",
            "if no unsynced data is lost, the run passes. First difference: n1→n3 value 7",
        ],
    );
}

#[test]
fn a_fault_that_the_end_of_the_faults_cuts_short_is_told_with_its_real_duration() {
    let endless = PlannedFault { lasts_us: 9_000_000, ..fault(1, 50, PowerOff { target: server() }) };
    let mut timeline = with_faults(vec![endless]);
    timeline.plan.heal_at_ns = 80_000_000;
    assert_says(&told(&timeline), &["50.000 ms: n1 loses power for 30 ms"]);
}

#[test]
fn a_lost_write_is_named_with_its_acknowledgement() {
    let story = told(&with_faults(vec![fault(1, 50, PowerOff { target: server() })]));
    assert_says(
        &story,
        &[
            "n1 loses the unsynced creation of /value at 7.868 ms (#9); the folder / was never synced",
            "n2 got its answer for `wrote value=7`",
            "but n1 had not synced the creation of /value",
        ],
    );
}

#[test]
fn a_loss_is_the_cause_only_if_a_rerun_has_shown_that_the_failure_needs_it() {
    let mut faults = vec![fault(1, 50, PowerOff { target: server() })];
    let story = told(&with_faults(faults.clone()));
    assert_says(
        &story,
        &["Cause: n2 got its answer", "and a power loss erased that change", "failure: n1 creates /value"],
    );
    assert_eq!(story.matches("got its answer").count(), 1, "{story}");

    // These are too many to repeat the run without each.
    let step = |id| fault(id, 20, WallStep { target: Target::Nodes(vec![NodeId(2)]), ahead_ms: 1 });
    faults.extend((2..100).map(step));
    let story = told(&with_faults(faults));
    assert_says(&story, &["Observations: n2 got its answer"]);
}

#[test]
fn faults_that_change_nothing_are_told_as_such_and_late_ones_not_at_all() {
    let story = told(&with_faults(vec![
        fault(1, 50, PowerOff { target: server() }),
        fault(2, 60, Drift { target: Target::Nodes(vec![NodeId(2)]), ppm: 80_000 }),
        fault(3, 150, Kill { target: server() }),
    ]));
    assert_says(
        &story,
        &[
            "fault: n2's clock runs 8 % fast for 5.000 ms",
            "60.000 ms: n2's clock runs 8 % fast for 5.000 ms without it, the run fails as well",
        ],
    );
    assert!(!story.contains("150.000"), "{story}");
}

/// As when the time limit ends shrinking early.
#[test]
fn faults_that_shrinking_had_no_time_for_are_removed() {
    let timeline = with_faults(vec![
        fault(1, 20, Drift { target: Target::Nodes(vec![NodeId(2)]), ppm: 80_000 }),
        fault(2, 50, PowerOff { target: server() }),
        // One of the two power losses is needed.
        fault(3, 60, PowerOff { target: server() }),
        fault(4, 70, Drift { target: Target::Nodes(vec![NodeId(3)]), ppm: 80_000 }),
    ]);
    let (smaller, report, story) = register_service().tell_shrunk(&timeline);
    let left: Vec<u32> = smaller.plan.faults.iter().map(|fault| fault.id).collect();
    assert_eq!(left, [2]);
    assert_eq!(register_service().replay(&smaller).digest(), report.digest());
    let story = story.to_string();
    assert_says(&story, &["KEPT: n3 reads 0, but n2 wrote 7.", "50.000 ms: n1 loses power for 5.000 ms"]);
    assert!(!story.contains("clock") && !story.contains("fails as well"), "{story}");
}

#[test]
fn which_of_many_faults_matter_is_left_to_shrinking() {
    let mut faults = vec![fault(1, 50, PowerOff { target: server() })];
    let step = |id| fault(id, 20, WallStep { target: Target::Nodes(vec![NodeId(2)]), ahead_ms: 1 });
    faults.extend((2..100).map(step));
    let story = told(&with_faults(faults));
    assert_says(
        &story,
        &["n1 powered off", "99 faults took effect before the failure, which is too many to test each"],
    );
    assert!(!story.contains("without it"), "{story}");
}

#[test]
fn a_truncation_that_outlives_an_earlier_rename_is_named() {
    async fn compactor() -> io::Result<()> {
        if fs::read("/log").await.is_ok_and(|log| log.is_empty()) {
            assert!(fs::read("/snapshot").await.is_ok(), "the value is lost");
            return std::future::pending().await;
        }
        for name in ["/log", "/next"] {
            fs::write(name, "7").await?;
            fs::File::open(name).await?.sync_all().await?;
        }
        fs::sync_dir("/").await?;
        fs::rename("/next", "/snapshot").await?;
        fs::File::create("/log").await?.sync_all().await?;
        std::future::pending().await
    }
    let simulation =
        Simulation::new("compactor").processes(1, |_| compactor()).duration(Duration::from_millis(200));
    let timelines = (1..30).map(|seed| {
        let mut timeline = simulation.timeline(seed);
        timeline.plan.faults = vec![fault(1, 100, PowerOff { target: server() }).into()];
        timeline
    });
    let mut failing =
        timelines.filter(|timeline| simulation.replay(timeline).findings.category().is_failure());
    let story = simulation.tell(&failing.next().expect("a seed fails")).1.to_string();
    assert_says(&story, &["undid the rename of /next to /snapshot", "but not the later truncation of /log"]);
}
