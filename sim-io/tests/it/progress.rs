//! How long a run goes on after the faults: as long as workloads make progress, and no longer.

use std::time::Duration;

use sim_io::net::{NetConfig, UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::time::{sleep, timeout};
use sim_runtime::verdict::{Category, RunReport};

const SERVICE: NodeId = NodeId(1);
const GRACE: Duration = Duration::from_secs(2);

/// What the service answers to request number `n`.
type Answer = fn(n: u64) -> Option<u64>;

async fn service(me: Node, answer: Answer) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(7)).await?;
    loop {
        let (request, client) = socket.recv().await?;
        let n = u64::from_le_bytes(request[..8].try_into().expect("a request is a number"));
        if let Some(answer) = answer(n) {
            socket.send_to(&answer.to_le_bytes(), client).await?;
        }
    }
}

/// Asks every 200 ms until it has as many right answers as it wants. `report` logs each attempt.
async fn client(me: Node, wanted: usize, report: fn(u64)) -> std::io::Result<()> {
    let socket = UdpSocket::bind(me.address(0)).await?;
    let mut right = 0;
    for n in 1_u64.. {
        socket.send_to(&n.to_le_bytes(), addr_of(SERVICE, 7)).await?;
        let answer = timeout(Duration::from_millis(100), socket.recv()).await;
        right += usize::from(
            answer.is_ok_and(|answer| answer.is_ok_and(|(answer, _)| answer[..] == n.to_le_bytes())),
        );
        report(n);
        if right == wanted {
            break;
        }
        sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

/// One service and one client, faults for 100 ms, and the grace.
fn run(answer: Answer, wanted: usize, report: fn(u64)) -> RunReport {
    let simulation = Simulation::new("progress")
        .processes(1, move |me| service(me, answer))
        .workloads(1, move |me| client(me, wanted, report))
        .network(NetConfig::reliable())
        .duration(Duration::from_millis(100))
        .grace(GRACE);
    simulation.run_seed(1)
}

/// The verdict, and after how many times the grace.
fn end(report: &RunReport) -> (Category, u128) {
    (report.findings.category(), u128::from(report.virtual_ns) / GRACE.as_nanos())
}

fn silently(_: u64) {}

#[test]
fn a_workload_that_makes_progress_may_finish_late() {
    let report = run(Some, 40, silently);
    assert_eq!(end(&report), (Category::Pass, 3));
    assert!(report.coverage.get("time limits extended") > 0);
    assert_eq!(report.coverage.get("workloads finished"), 1);
}

#[test]
fn a_client_that_asks_for_ever_is_stuck_one_grace_after_its_last_news() {
    assert_eq!(end(&run(|_| None, 1, silently)), (Category::Stuck, 1));
    // "Busy", for ever: new once.
    let busy = run(|_| Some(0), 1, silently);
    assert_eq!(end(&busy), (Category::Stuck, 1));
    let evidence = &busy.findings.failures[0].evidence;
    assert!(
        evidence.contains("no new answer or event for 2.0 s") && evidence.contains("waits for"),
        "{evidence}"
    );
}

/// Attempts have numbers, in log lines or in answers: that looks new, and leads to nothing.
#[test]
fn retries_that_only_count_are_stuck_after_ten_graces() {
    let logs = |attempt| tracing::info!(attempt, "no answer");
    assert_eq!(end(&run(|_| None, 1, logs)), (Category::Stuck, 10));
    let refuse: Answer = |n| Some(n + 1_000_000);
    assert_eq!(end(&run(refuse, 1, silently)), (Category::Stuck, 10));
    let warns = |attempt| tracing::warn!(attempt, "refused");
    assert_eq!(end(&run(refuse, 1, warns)), (Category::Stuck, 10));
}

#[test]
fn a_workload_that_goes_on_reporting_what_it_did_is_undecided() {
    let report = run(Some, usize::MAX, |done| tracing::info!(done, "answered"));
    assert_eq!(end(&report), (Category::Undecided, 10));
    assert!(report.findings.failures[0].evidence.contains("Simulation::grace"));
}

/// Servers that elect one leader after the other do not help a client that waits.
#[test]
fn news_among_processes_is_no_progress() {
    let flapping = |me: Node| async move {
        for term in 1_u64.. {
            tracing::info!(term, "leads");
            let socket = UdpSocket::bind(me.address(0)).await?;
            socket.send_to(&term.to_le_bytes(), addr_of(SERVICE, 7)).await?;
            sleep(Duration::from_millis(50)).await;
        }
        std::io::Result::Ok(())
    };
    let simulation = Simulation::new("flapping")
        .processes(2, flapping)
        .workloads(1, |_| std::future::pending::<()>())
        .duration(Duration::from_millis(100))
        .grace(GRACE);
    assert_eq!(end(&simulation.run_seed(1)), (Category::Stuck, 1));
}
