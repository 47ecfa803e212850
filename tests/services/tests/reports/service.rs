//! A guest list as it would be deployed: `#[tokio::main]`, own subscriber, a config file, a state file.
use crate::common::*;
use axum::extract::Path;
use std::{fs, io::Write};

use test_needs::quick;

const CONFIG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/service.conf");

#[derive(Clone, Copy, PartialEq)]
enum Defect {
    None,
    FolderNotSynced,
    NoLock,
    /// The lock belongs to the handler, which is dropped when the client leaves, while the write goes on.
    LockEndsAtCancel,
}

fn add(guest: &str, defect: Defect) -> io::Result<()> {
    let list = fs::read_to_string("guests").unwrap_or_default() + guest + " ";
    let next = format!("guests.{guest}");
    let mut file = fs::File::create(&next)?;
    file.write_all(list.as_bytes())?;
    file.sync_all()?;
    fs::rename(next, "guests")?;
    if defect != Defect::FolderNotSynced {
        fs::File::open(".")?.sync_all()?;
    }
    Ok(())
}

#[tokio::main]
async fn run(defect: Defect) -> io::Result<()> {
    static LOCK: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    tracing_subscriber::fmt().init();
    let config = fs::read_to_string(CONFIG)?;
    let join = move |Path(guest): Path<String>| async move {
        let mut lock = if defect == Defect::NoLock { None } else { Some(LOCK.lock().await) };
        let moved = lock.take_if(|_| defect != Defect::LockEndsAtCancel);
        info!(guest, "joins");
        let added = tokio::task::spawn_blocking(move || (add(&guest, defect), moved).0).await.unwrap();
        added.map_err(|_| axum::http::StatusCode::INTERNAL_SERVER_ERROR)
    };
    let list = || async { tokio::fs::read_to_string("guests").await.unwrap_or_default() };
    let routes = Router::new().route("/join/{guest}", get(join)).route("/", get(list));
    axum::serve(TcpListener::bind(config.split_once('=').unwrap().1.trim()).await?, routes).await
}

async fn client(me: Node, impatient: bool) {
    let http = http();
    for n in 0..15 {
        sleep(ms(200)).await;
        let guest = format!("{}-{n}", me.id.0);
        if impatient {
            let _ = timeout(ms(1 + n % 5), fetch(&http, &format!("/join/{guest}x"))).await;
        }
        insist(&http, &format!("/join/{guest}")).await;
        info!(guest, "stored");
    }
    me.until(Phase::Recovery).await;
    insist(&http, "/").await.split_whitespace().for_each(|guest| info!(guest, "found"));
}

fn simulation(defect: Defect) -> Simulation {
    with_clients(defect, false)
}

fn with_clients(defect: Defect, impatient: bool) -> Simulation {
    Simulation::new("guests")
        .processes(1, move |_| process(move || run(defect)).reads(CONFIG))
        .workloads(2, move |me| on_tokio(client(me, impatient)))
        .invariant(|| checks::acknowledged_stays("stored", "found", "guest"))
        .faults(PlanConfig::all())
}

finds!(folder_not_synced, 100, "invariant", simulation(Defect::FolderNotSynced));
finds!(no_lock, 100, "invariant", simulation(Defect::NoLock));
finds!(lock_ends_with_impatient_client, 300, "invariant", with_clients(Defect::LockEndsAtCancel, true));

#[sim_tokio::test]
#[ignore = "takes a minute; `.ci/long services` runs it"]
fn slow_lock_ends_at_cancel() {
    must_find(simulation(Defect::LockEndsAtCancel), 300, "invariant");
}

#[sim_tokio::test]
#[ignore = "takes a minute; `.ci/long services` runs it"]
fn slow_lock_ends_when_client_gives_up() {
    let faults = PlanConfig::all().with(Incident::ClientGivesUp);
    must_find(simulation(Defect::LockEndsAtCancel).faults(faults), 300, "invariant");
}

/// The seed that the first of these two finds.
#[sim_tokio::test]
fn a_caller_gives_up_during_a_slow_sync() {
    let [defective, correct] =
        [Defect::LockEndsAtCancel, Defect::None].map(|defect| simulation(defect).run_seed(196));
    assert!(defective.coverage.get("custom fault: moment: caller gives up") > 0);
    assert!(defective.findings.category().is_failure() && !correct.findings.category().is_failure());
}

#[quick(seeds = 15)]
#[sim_tokio::test(seeds = 100)]
fn control() -> Simulation {
    simulation(Defect::None)
}

#[sim_tokio::test(seeds = 1)]
fn config_by_relative_path() -> Simulation {
    Simulation::new("config")
        .workloads(1, |_| process(|| fs::read("service.conf").map(drop)).reads("service.conf"))
}

finds!(forgotten_reads_names_the_file, 1, "service.conf", alone(|| async { fs::read(CONFIG).map(drop) }));

#[quick(seeds = 10)]
#[sim_tokio::test(seeds = 50)]
fn control_impatient() -> Simulation {
    with_clients(Defect::None, true)
}
