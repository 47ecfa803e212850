//! A pass names the statics that a restart has not reset.
#![allow(clippy::disallowed_types, reason = "programs keep their state in hash maps")]

use std::collections::HashMap;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{LazyLock, Mutex, OnceLock};
use std::time::Duration;

use sim_tokio::time::sleep;
use sim_tokio::{PlanConfig, Scenario, Simulation, checks, on_tokio, on_tokio_task, script};

use crate::outputs::{assert_has, assert_lacks, output_in};

const MS: Duration = Duration::from_millis(1);

static NEXT: AtomicU32 = AtomicU32::new(1);
static LOG: Mutex<Vec<u32>> = Mutex::new(Vec::new());
static LEADER: OnceLock<u32> = OnceLock::new();
static CACHE: LazyLock<Mutex<HashMap<u32, u32>>> = LazyLock::new(|| Mutex::new([(0, 0)].into()));
static FIXTURE: LazyLock<Vec<String>> = LazyLock::new(|| vec!["only read".to_owned()]);

async fn serve() {
    loop {
        let id = NEXT.fetch_add(1, SeqCst);
        LOG.lock().unwrap().push(id);
        LEADER.get_or_init(|| id);
        CACHE.lock().unwrap().insert(0, id);
        sim_tokio::assert_always!(FIXTURE.len() == 1, "the fixture is there");
        tracing::info!(id, "issued");
        tokio::time::sleep(500 * MS).await;
    }
}

/// The nodes change only the heap of `CACHE`.
fn with_restart(servers: Simulation) -> Simulation {
    LazyLock::force(&CACHE);
    LazyLock::force(&FIXTURE);
    servers.workloads(1, |_| async {
        sleep(100 * MS).await;
        script::restart("n1");
        sleep(100 * MS).await;
    })
}

fn task_node() -> Simulation {
    Simulation::new("ids").processes(1, |_| on_tokio_task(serve()))
}

#[sim_tokio::test(seeds = 20)]
#[ignore = "is run for its output"]
fn with_faults() -> Simulation {
    task_node()
        .workloads(1, |_| sleep(5_000 * MS))
        .invariant(|| checks::never_twice("issued", "id"))
        .faults(PlanConfig::all())
}

#[sim_tokio::test(seeds = 4)]
#[ignore = "is run for its output"]
fn with_a_script() -> Simulation {
    with_restart(task_node())
}

#[sim_tokio::test]
#[ignore = "is run for its output"]
fn with_a_plain_node() {
    let plain = Simulation::new("plain").processes(1, |_| async { _ = NEXT.fetch_add(1, SeqCst) });
    assert_eq!(with_restart(plain).run_seed(1).findings.first(), None);
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "is run for its output"]
fn with_a_process() -> Simulation {
    with_restart(Simulation::new("ids").processes(1, |_| {
        NEXT.fetch_add(1, SeqCst);
        on_tokio(serve())
    }))
}

#[sim_tokio::test(seeds = 2)]
#[ignore = "is run for its output"]
fn without_restarts() -> Simulation {
    task_node().workloads(1, |_| sleep(100 * MS))
}

fn output(test: &str) -> String {
    output_in(Path::new("."), &format!("surviving_statics::{test}"), &[], true)
}

#[test]
fn a_pass_names_each_changed_static_and_no_other() {
    let names = ["CACHE", "LEADER", "LOG", "NEXT"].map(|name| format!("`it::surviving_statics::{name}`"));
    let warning = format!("not covered: the loss of statics at a restart: {} changed", names.join(", "));
    assert_has(&output("with_a_script"), &[&warning]);
}

#[test]
fn any_restart_without_a_process_counts() {
    for test in ["with_faults", "with_a_plain_node"] {
        assert_has(&output(test), &["not covered", "::NEXT`"]);
    }
}

#[test]
fn no_static_survives_in_a_process_or_without_a_restart() {
    for test in ["with_a_process", "without_restarts"] {
        assert_lacks(&output(test), &["statics at a restart"]);
    }
}
