//! Progress is judged while faults go on, and broken premises are not hidden.

use std::time::Duration;

use sim_io::nemesis::faults::{CutLink, Pause};
use sim_io::nemesis::{Fault, PlannedFault, Target, When};
use sim_io::net::{Net, NetConfig, TcpConfig, TcpListener, TcpStream, addr_of};
use sim_io::simulation::Obligation;
use sim_io::{NodeId, Phase, Scenario, Simulation};
use sim_runtime::Handle;
use sim_runtime::verdict::RunReport;

/// Whether nodes 1 and 2 fail an obligation of one second in 1.8 s, with a short fault in the middle.
fn fails(mark: fn() -> u64, fault: Option<Fault>) -> bool {
    run(mark, fault, Duration::MAX).findings.failures.iter().any(|failure| failure.shape == "it stalls")
}

fn run(mark: fn() -> u64, fault: Option<Fault>, suspicious: Duration) -> RunReport {
    let simulation = Simulation::new("stalled")
        .processes(3, |_| std::future::pending::<()>())
        .workloads(1, async |me| me.until(Phase::Recovery).await)
        .duration(Duration::from_millis(1_800))
        .progress(move |_, _| {
            vec![
                Obligation::new("it stalls", &[NodeId(1), NodeId(2)], mark(), Duration::from_secs(1))
                    .suspicious_after(suspicious),
            ]
        });
    let mut timeline = simulation.timeline(1);
    if let Some(what) = fault {
        PlannedFault { id: 0, when: When::At { at_ns: 900_000_000 }, what, lasts_us: 1_000 }
            .add_to(&mut timeline);
    }
    simulation.run_observed(&timeline, |_| {})
}

#[test]
fn no_fault_strikes_while_a_lag_is_suspicious() {
    let outcome = |mark| {
        let pause = Pause { target: Target::Nodes(vec![NodeId(2)]) };
        let report = run(mark, Some(pause.into()), Duration::from_millis(200));
        (report.findings.category().is_failure(), report.coverage.get("faults left out while a node lagged"))
    };
    assert_eq!(outcome(|| 0), (true, 1));
    assert_eq!(outcome(|| Handle::current().now_ns().max(700_000_000)), (false, 0));
}

#[test]
fn only_sound_nodes_must_make_progress() {
    let node = |id| Target::Nodes(vec![NodeId(id)]);
    assert!(fails(|| 0, None));
    assert!(!fails(|| Handle::current().now_ns(), None));
    assert!(!fails(|| 0, Some(Pause { target: node(2) }.into())));
    assert!(fails(|| 0, Some(Pause { target: node(3) }.into())));
    assert!(!fails(|| 0, Some(CutLink { one: node(1), other: node(2) }.into())));
    assert!(fails(|| 0, Some(CutLink { one: node(1), other: node(3) }.into())));
}

#[test]
fn a_full_backlog_is_an_excuse_only_if_its_handshakes_are_unfinished() {
    for is_answer_lost in [false, true] {
        let server = NodeId(1);
        let report = Simulation::new("backlog")
            .network(NetConfig {
                tcp: TcpConfig { backlog: 1, ..TcpConfig::default() },
                ..NetConfig::default()
            })
            .processes(1, move |_| async move {
                let _listener = TcpListener::bind(addr_of(server, 80)).await.expect("the port is free");
                std::future::pending::<()>().await;
            })
            .workloads(1, move |me| async move {
                sim_io::time::sleep(Duration::from_millis(10)).await;
                if is_answer_lost {
                    Handle::current().device::<Net>().cut(server, me.id);
                }
                let connecting = TcpStream::connect(addr_of(server, 80));
                let stream = sim_io::time::timeout(Duration::from_millis(500), connecting).await;
                assert_eq!(stream.is_err(), is_answer_lost);
                me.until(Phase::Recovery).await;
            })
            .duration(Duration::from_millis(1_800))
            .progress(move |_, _| vec![Obligation::new("it stalls", &[server], 0, Duration::from_secs(1))])
            .run_seed(1);
        let failure = report.findings.first().map(|failure| failure.shape.as_str());
        assert_eq!(failure, (!is_answer_lost).then_some("it stalls"));
    }
}

#[cfg(feature = "mutants")]
#[test]
fn the_last_line_names_broken_premises_which_fail_a_run_by_default() {
    use crate::common::{bin, stdout};

    let campaign = |option: &str| {
        let line =
            "campaign --seeds 1 --profile reference --nodes 3 --duration-ms 400 --mutant ack_before_fsync";
        let output = bin(&line.split(' ').chain(option.split_whitespace()).collect::<Vec<_>>());
        (output.status.code(), stdout(&output))
    };
    let (status, text) = campaign("--lenient-premises");
    let last = text.lines().last().unwrap_or_default();
    assert!(
        status == Some(0) && last.starts_with("no failure in 1 run; ") && last.contains(" broken in "),
        "{text}"
    );
    assert_eq!(campaign("").0, Some(1));
    let (status, text) = campaign("--strict-premises");
    assert!(status == Some(1) && text.contains("replay 1 ") && text.contains("--strict-premises"), "{text}");
}
