//! Production code that knows only the crate `sim-hooks` informs the simulation from each kind of node.

use std::future::pending;
use std::time::Duration;

use sim_hooks::probe::Moment;
use sim_hooks::{NodeId, assert_always, assert_sometimes, facts};
use sim_tokio::time::sleep;
use sim_tokio::{Scenario, Simulation, on_tokio, on_tokio_task, probe, script};

const VOTE_SENT: Moment = Moment::new("vote sent");

fn vote(incarnation: u32) {
    assert_sometimes!(incarnation == 2, "a server restarts");
    assert_always!(incarnation == 1, "a server votes once", "again in life {incarnation}");
    facts::vote(1, NodeId(1));
    sim_hooks::probe::point(VOTE_SENT);
}

async fn tokio_server(incarnation: u32) {
    tokio::time::sleep(Duration::from_millis(10)).await;
    vote(incarnation);
    pending().await
}

/// Restarts the server when it has voted, so that it votes again.
fn assert_all_calls_arrive(server: Simulation) {
    let simulation = server.workloads(1, |_| async {
        script::restart(probe::next(VOTE_SENT, None).await.node);
        sleep(Duration::from_secs(1)).await;
    });
    let report = simulation.run_seed(1);

    let failure = report.findings.first().expect("the assertion fails");
    assert_eq!(failure.property, "a server votes once");
    assert!(format!("{failure:?}").contains("again in life 2"), "{failure:?}");

    let restarts = report.assertions.get("a server restarts").expect("it is reached");
    assert_eq!((restarts.so, restarts.not_so), (1, 1));
    assert!(report.events.events().any(|(name, _)| name == "votes"), "{report:?}");
}

#[sim_tokio::test]
fn from_a_program_for_sim_io() {
    assert_all_calls_arrive(Simulation::new("hooks").processes(1, |me| async move {
        sleep(Duration::from_millis(10)).await;
        vote(me.incarnation);
        pending::<()>().await
    }));
}

#[sim_tokio::test]
fn from_a_task_node() {
    assert_all_calls_arrive(
        Simulation::new("hooks").processes(1, |me| on_tokio_task(tokio_server(me.incarnation))),
    );
}

#[sim_tokio::test]
fn from_a_node_process() {
    assert_all_calls_arrive(
        Simulation::new("hooks").processes(1, |me| on_tokio(tokio_server(me.incarnation))),
    );
}
