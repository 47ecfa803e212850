//! A key-value store of three servers: openraft with a log on disk, axum and reqwest. The answers to its clients have to be
//! linearizable. In task nodes, the Raft oracles also check each step of the servers, which `report.rs` tells them.

mod log;
mod machine;
mod network;
mod report;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use openraft::errors::RaftError;
use openraft::impls::leader_id_std;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use openraft::{Config, Raft, ReadPolicy, SnapshotPolicy};
use oracles::RaftOracles;
use sim_tokio::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_tokio::checks::{self, ReportedOperation};
use sim_tokio::{NodeId, PlanConfig, Simulation, on_tokio, on_tokio_task};

use log::{Durability, FileLog};
use machine::Machine;
use network::Network;

// By default, openraft allows several leaders in a term. The oracles check the Raft of the paper, which has one.
openraft::declare_raft_types!(pub Types: Node = (), LeaderId = leader_id_std::LeaderId<u64, u64>);

/// Who answers reads.
#[derive(Copy, Clone, PartialEq)]
enum Reads {
    /// The leader, after a majority has confirmed that it is the leader.
    Leader,
    /// Whoever is asked. A mistake: it may not know the latest writes.
    Anyone,
}

#[derive(Clone)]
struct Server {
    raft: Raft<Types, Machine>,
    machine: Machine,
    reads: Reads,
}

async fn write(State(server): State<Server>, Path((key, value)): Path<(String, u64)>) -> StatusCode {
    match server.raft.client_write(format!("{key} {value}")).await {
        Ok(_) => StatusCode::OK,
        Err(_) => StatusCode::SERVICE_UNAVAILABLE,
    }
}

async fn read(
    State(server): State<Server>,
    Path(key): Path<String>,
) -> Result<Json<Option<u64>>, StatusCode> {
    if server.reads == Reads::Leader && server.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.is_err()
    {
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    Ok(Json(server.machine.get(&key)))
}

async fn append(
    State(server): State<Server>,
    Json(request): Json<AppendEntriesRequest<Types>>,
) -> Json<Result<StreamAppendResult<Types>, RaftError<Types>>> {
    let answer = server.raft.append_entries(request.clone()).await;
    if answer.as_ref().is_ok_and(Result::is_ok) {
        report::acknowledged(&request);
    }
    // Only the form without a hint for the leader can be serialized.
    Json(answer.map(|answer| answer.map_err(Into::into)))
}

async fn serve(me: NodeId, durability: Durability, reads: Reads) -> Result<(), Box<dyn std::error::Error>> {
    let config = Config {
        heartbeat_interval: 50,
        election_timeout_min: 150,
        election_timeout_max: 300,
        snapshot_policy: SnapshotPolicy::Never,
        // In the paper, a leader that restarts must win a new term.
        enable_leader_restore: Some(false),
        ..Default::default()
    };

    let id = me.0.into();
    let log = FileLog::open(me, "/raft", durability)?;
    let machine = Machine::default();
    let raft = Raft::new(id, Arc::new(config.validate()?), Network::new()?, log, machine.clone()).await?;
    if id == 1 && !raft.is_initialized().await? {
        raft.initialize(BTreeSet::from([1, 2, 3])).await?;
    }
    let app = Router::new()
        .route("/append", post(append))
        .route(
            "/vote",
            post(async |State(server): State<Server>, Json(request)| Json(server.raft.vote(request).await)),
        )
        .route("/{key}/{value}", post(write))
        .route("/{key}", get(read))
        .with_state(Server { raft, machine, reads });
    Ok(axum::serve(tokio::net::TcpListener::bind("0.0.0.0:80").await?, app).await?)
}

/// Writes and reads two keys in turn, until 20 requests have succeeded. Each read asks another server.
async fn use_store(client: u64) -> reqwest::Result<()> {
    let http = reqwest::Client::builder().no_proxy().timeout(Duration::from_millis(500)).build()?;
    let (mut leader, mut done) = (1, 0);
    for attempt in 0.. {
        let key = if done / 2 % 2 == 0 { "x" } else { "y" };
        let has_succeeded = if done % 2 == 0 {
            let value = 1_000 * client + attempt;
            let write = ReportedOperation::<Kv>::begin(key, &Input::Put(Value::Register(value)));
            let answer = http.post(format!("http://10.0.0.{leader}/{key}/{value}")).send().await;
            if answer.is_ok_and(|answer| answer.status().is_success()) {
                write.returned(Output::Written);
                true
            } else {
                // Nobody knows whether it happens.
                drop(write);
                leader = leader % 3 + 1;
                false
            }
        } else {
            let read = ReportedOperation::<Kv>::begin(key, &Input::Get);
            let request = http.get(format!("http://10.0.0.{}/{key}", attempt % 3 + 1));
            let answer = async { request.send().await?.error_for_status()?.json::<Option<u64>>().await };
            answer.await.map(|value| read.returned(Output::Value(value.map(Value::Register)))).is_ok()
        };
        done += u64::from(has_succeeded);
        if done == 20 {
            break;
        }
        if !has_succeeded {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    Ok(())
}

fn store(durability: Durability, reads: Reads) -> Simulation {
    // Fills tables of 25 MB that openraft uses. The servers share them; otherwise each start would take 15 ms more.
    base2histogram::Histogram::<()>::new();
    Simulation::new("store")
        .processes(3, move |me| on_tokio(serve(me.id, durability, reads)))
        .workloads(2, |me| on_tokio(use_store(me.id.0.into())))
        .invariant(checks::linearizable::<Kv>)
        // These tests show what clients alone can notice, so nothing checks the facts.
        .known_failure("undecided: Raft facts")
        .faults(PlanConfig::all())
        .duration(Duration::from_secs(2))
}

#[test_needs::quick(seeds = 15)]
#[sim_tokio::test]
fn answers_are_linearizable() -> Simulation {
    store(Durability::Synced, Reads::Leader)
}

/// Either clients read old values, or openraft notices by itself that a server has forgotten what it had promised to keep.
#[sim_tokio::test]
#[should_panic(expected = "reproduce: SIM_SEED=")]
fn a_log_without_fsync_loses_writes() -> Simulation {
    store(Durability::Unsynced, Reads::Leader)
}

#[sim_tokio::test]
#[should_panic(expected = "linearizability")]
fn reads_from_followers_are_stale() -> Simulation {
    store(Durability::Synced, Reads::Anyone)
}

fn store_with_oracles(durability: Durability) -> Simulation {
    Simulation::new("store")
        .processes(3, move |me| on_tokio_task(serve(me.id, durability, Reads::Leader)))
        .workloads(2, |me| on_tokio_task(use_store(me.id.0.into())))
        .invariant(checks::linearizable::<Kv>)
        // A server that learns of a newer term copies the vote of its informant, whatever their logs. openraft compares the logs
        // before it grants a vote, but the storage cannot tell a granted vote from a copied one.
        .raft_oracles_without(&["vote for a log that is not up to date"])
        .faults(PlanConfig::all())
        .duration(Duration::from_secs(2))
}

#[test_needs::quick(seeds = 15)]
#[sim_tokio::test]
fn task_nodes_follow_the_rules_of_raft() -> Simulation {
    store_with_oracles(Durability::Synced)
}

/// The oracles object to the first vote. Clients would notice nothing without a power loss in an election with two candidates.
#[sim_tokio::test]
#[should_panic(expected = "persisted but not durable")]
fn the_oracles_find_a_vote_that_is_not_synced() -> Simulation {
    store_with_oracles(Durability::UnsyncedVotes)
}
