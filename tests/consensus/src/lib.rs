//! Published Raft libraries as servers of one key-value store, under one workload. See the README.
//!
//! | module | contents |
//! |---|---|
//! | `protocol` | the datagrams of clients, and the addresses of nodes |
//! | `store` | the state machine |
//! | `journal` | the file of a server |
//! | `servers` | one adapter for each library |
//! | `workload` | clients, and an operator that changes the voters |
//!
//! Invariant: only the adapters know a library. Faults, workload and checks are the same for all.

mod journal;
mod protocol;
mod servers;
mod store;
mod workload;

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};
use oracles::RaftOracles;
use serde::{Deserialize, Serialize};
use sim_tokio::checks::linearizability::models::Kv;
use sim_tokio::simulation::{Draws, ENDLESS_OPERATIONS, SimulationConfig};
use sim_tokio::{FaultKind, PlanConfig, Simulation, on_tokio, process};

type Node = sim_tokio::Node<Parameters>;

/// A library under test.
#[derive(ValueEnum, Copy, Clone, PartialEq, Eq, Debug)]
pub enum Library {
    /// raft 0.7.0
    RaftRs,
    /// async-raft 0.6.1
    AsyncRaft,
    /// raft-io 1.0.0
    RaftIo,
    /// little_raft 0.2.0
    LittleRaft,
}

/// A part of the workload.
#[derive(ValueEnum, Copy, Clone, PartialEq, Eq, Debug)]
pub enum Feature {
    /// Servers compact their logs
    Snapshots,
    /// An operator changes the voters
    Members,
    /// Servers are killed, and lose power
    Restarts,
    /// The network duplicates datagrams
    Duplicates,
}

impl Library {
    /// What its API lacks, or its documentation does not allow.
    fn unsupported(self) -> &'static [Feature] {
        match self {
            Self::RaftRs | Self::RaftIo => &[],
            Self::AsyncRaft => &[Feature::Duplicates],
            Self::LittleRaft => &[Feature::Duplicates, Feature::Members],
        }
    }
}

/// What is tested.
#[derive(Args, Clone, Debug)]
pub struct Flags {
    /// The library.
    #[arg(long, value_enum, default_value = "raft-rs")]
    pub library: Library,
    /// Leave these out, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub leave_out: Vec<Feature>,
}

/// What a seed draws for servers and clients.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Parameters {
    /// In entries.
    snapshot_every: Option<u64>,
    /// The pause of the operator, if there is one.
    change_voters_every_ms: Option<u64>,
    entries_per_message: u64,
    /// Where the library makes it a setting.
    pre_vote: bool,
    think_max_ms: u64,
}

/// The command line.
pub fn main() -> ExitCode {
    sim_cli::run_with_flags(simulation)
}

/// Servers, clients, checks and faults.
pub fn simulation(flags: &Flags) -> Simulation<Parameters> {
    let usual = Parameters {
        snapshot_every: None,
        change_voters_every_ms: None,
        entries_per_message: 64,
        pre_vote: false,
        think_max_ms: 40,
    };
    let without = [flags.library.unsupported(), &flags.leave_out].concat();
    let mut faults = PlanConfig::all();
    faults.kinds.retain(|kind, _| match kind {
        FaultKind::Kill | FaultKind::PowerOff => !without.contains(&Feature::Restarts),
        FaultKind::DuplicationBurst => !without.contains(&Feature::Duplicates),
        _ => true,
    });
    let store = Simulation::with_parameters("consensus", usual);
    let store = match flags.library {
        Library::RaftRs => store.processes(3, servers::raft_rs::serve),
        Library::AsyncRaft => store.processes(3, |me| on_tokio(servers::async_raft::serve(me))),
        Library::RaftIo => store.processes(3, servers::raft_io::serve),
        Library::LittleRaft => store.processes(3, |me| process(move || servers::little_raft::serve(&me))),
    };
    store
        .workloads(3, workload::run)
        .operations(ENDLESS_OPERATIONS)
        .linearizable::<Kv>()
        .raft_oracles()
        .faults(faults)
        .timeout(Duration::from_millis(100))
        .swarm(&[3, 3, 4, 5])
        .draw(move |draws, config| draw(draws, config, &without))
}

fn draw(draws: &Draws, config: &mut SimulationConfig<Parameters>, without: &[Feature]) {
    let has = |feature| !without.contains(&feature) && draws.chance(&format!("{feature:?}"), 500_000);
    let of_timeout = |name, percents| draws.percent_of(config.timeout_ms, name, percents);
    config.parameters = Parameters {
        snapshot_every: has(Feature::Snapshots).then(|| draws.doubling("snapshot interval", 2, 32)),
        change_voters_every_ms: has(Feature::Members).then(|| of_timeout("operator", &[30, 100, 300])),
        entries_per_message: draws.pick("entries per message", &[1, 2, 64]),
        pre_vote: draws.chance("pre-vote", 500_000),
        think_max_ms: of_timeout("think time", &[20, 50, 100]),
    };
    config.workloads = draws.pick("clients", &[2, 3, 4]);
    config.faults.heal_at_ms = 30 * config.timeout_ms;
    if without.contains(&Feature::Duplicates) {
        config.network.duplicate_per_million = 0;
    }
}
