//! Tests that pass without having looked at anything, and what a test says that it exercised.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{TcpListener, TcpStream};
use sim_io::simulation::Simulation;
use sim_runner::campaign;
use sim_runner::exercised::unreached;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::verdict::Findings;

/// Objects to two holders of a lock at once, if it knows how events are called.
#[derive(Default)]
struct OneHolder {
    event: &'static str,
    /// Events of this name must not occur.
    is_forbidden: bool,
    seen: Cursor,
    held: u64,
}

impl Invariant for OneHolder {
    fn name(&self) -> &'static str {
        "one holder"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        self.held += if self.is_forbidden {
            view.unexpected(self.event, &mut self.seen).count() as u64
        } else {
            view.since(self.event, &mut self.seen).count() as u64
        };
        if self.held > 1 || self.is_forbidden && self.held > 0 {
            found.violation("one holder", "two hold the lock", format!("{} hold the lock", self.held));
        }
    }
}

fn lock(event: &'static str, is_forbidden: bool) -> Simulation {
    Simulation::new("lock")
        .processes(1, |_| std::future::pending::<()>())
        .workloads(1, |_| async {
            tracing::info!("lock acquired");
            sleep(Duration::from_millis(50)).await;
        })
        .invariant(move || OneHolder { event, is_forbidden, ..OneHolder::default() })
        .faults(PlanConfig::only(&[FaultKind::Pause]))
        .duration(Duration::from_millis(500))
}

#[sim_io::test(seeds = 20)]
fn an_event_that_occurs_is_seen() -> Simulation {
    lock("lock acquired", false)
}

#[sim_io::test(seeds = 20)]
#[should_panic(
    expected = "invariant \"one holder\" looks for events named \"lock aquired\", and none occurred in 20 runs; events that did: \"lock acquired\""
)]
fn a_name_that_never_occurs_fails_the_test() -> Simulation {
    lock("lock aquired", false)
}

/// A few runs may miss it by chance.
#[sim_io::test(seeds = 2)]
fn a_name_that_does_not_occur_in_two_runs_is_no_failure() -> Simulation {
    lock("lock aquired", false)
}

#[sim_io::test(seeds = 20)]
fn an_event_that_must_not_occur_is_not_missed() -> Simulation {
    lock("lock stolen", true)
}

#[sim_io::test(seeds = 20)]
#[should_panic(expected = "not a pass: 20 of 20 runs undecided")]
fn a_test_without_a_pass_fails() -> Simulation {
    let endless = |_| async {
        for done in 0_u64.. {
            let socket =
                sim_io::net::UdpSocket::bind(sim_io::net::addr_of(sim_runtime::node::id(), 9)).await?;
            socket.send_to(&done.to_le_bytes(), socket.local_addr()?).await?;
            socket.recv().await?;
            tracing::info!(done, "done");
            sleep(Duration::from_millis(20)).await;
        }
        std::io::Result::Ok(())
    };
    Simulation::new("endless")
        .workloads(1, endless)
        .duration(Duration::ZERO)
        .grace(Duration::from_millis(100))
}

#[test]
fn a_test_says_on_request_what_it_exercised() {
    let run = |report: &str| {
        let mut command = Command::new(std::env::current_exe().expect("it has a name"));
        command.args(["vacuous::an_event_that_occurs_is_seen", "--exact", "--nocapture"]);
        command.env_remove("SIM_SEED").env_remove("SIM_SEEDS").env("SIM_REPORT", report);
        let output = command.output().expect("it starts");
        assert!(output.status.success());
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let told = run("1");
    for line in [
        "an_event_that_occurs_is_seen: 20 runs: pass 20; ",
        "  events: lock acquired 20\n",
        ", workloads finished 20\n",
        "  faults: pauses ",
    ] {
        assert!(told.contains(line), "{line:?} is missing in\n{told}");
    }
    assert!(!run("0").contains("events"));
}

/// The server listens on another port than the clients use.
#[sim_io::test(seeds = 20)]
#[should_panic(expected = "no connection and no datagram reached its destination")]
fn clients_that_reach_nobody_test_nothing() -> Simulation {
    Simulation::new("wrong port")
        .processes(1, |_| async {
            let listener = TcpListener::bind("0.0.0.0:81").await?;
            listener.accept().await.map(drop)
        })
        .workloads(1, |_| async {
            for _ in 0..5 {
                sleep(Duration::from_millis(50)).await;
                let _ = TcpStream::connect("n1:80").await;
            }
        })
}

#[test]
fn what_needs_more_nodes_is_no_gap() {
    let not_covered = |servers, clients| {
        let server = |_| async {
            let listener = TcpListener::bind("0.0.0.0:80").await?;
            loop {
                listener.accept().await?;
            }
            #[allow(unreachable_code)]
            std::io::Result::Ok(())
        };
        let client = |_| async {
            let _ = TcpStream::connect("n1:80").await;
        };
        let simulation = Simulation::new("servers")
            .processes(servers, server)
            .workloads(clients, client)
            .faults(PlanConfig { first_ms: 6_000, ..PlanConfig::all() });
        let summary = campaign::run(&Arc::new(simulation), 1..=1, &campaign::Settings::default(), |_, _| {});
        unreached(&summary.coverage).map(str::to_owned).collect::<BTreeSet<String>>()
    };
    let (one, three) = (not_covered(1, 1), not_covered(3, 1));
    let needs_more: Vec<&str> = three.difference(&one).map(String::as_str).collect();
    let expected = [
        "crashes: all",
        "crashes: several",
        "partitions with a bridge",
        "power losses: all",
        "power losses: several",
    ];
    assert_eq!(needs_more, expected);
    assert!(one.contains("crashes: one") && one.contains("partitions"), "{one:?}");
    assert!(!one.iter().any(|name| name.starts_with("datagrams ")), "connections only: {one:?}");
    // Without clients, there is no link.
    let alone = not_covered(1, 0);
    for name in
        ["partitions", "links cut", "loss bursts", "failovers of a load balancer", "workloads finished"]
    {
        assert!(!alone.contains(name), "{name}");
    }
    assert!(alone.contains("crashes: one"), "{alone:?}");
}
