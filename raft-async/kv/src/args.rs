//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand, value_parser};
use raft_async::membership::Members;
use raft_async::types::ServerId;
use tracing::level_filters::LevelFilter;

use crate::cluster::{Cluster, parse_id, parse_ids};

/// A replicated store whose keys and values are unsigned 64-bit integers.
///
/// It has no authentication and no encryption: whoever can reach a server can read, change and destroy the data.
#[derive(Parser)]
#[command(name = "raft-kv", version)]
pub(crate) struct Args {
    /// The servers and their addresses
    #[arg(long, global = true, value_name = "ID=HOST:PORT,..", default_value = "1=127.0.0.1:7400")]
    pub(crate) cluster: Cluster,
    /// The detail of the log on standard error: off, error, warn, info, debug or trace
    #[arg(long, global = true, value_name = "LEVEL", default_value = "info")]
    pub(crate) log_level: LevelFilter,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Runs a server until SIGTERM or SIGINT
    Serve(Server),
    /// Stores a value
    Put {
        key: u64,
        value: u64,
        #[command(flatten)]
        patience: Patience,
    },
    /// Prints the value of a key
    Get {
        key: u64,
        #[command(flatten)]
        patience: Patience,
    },
    /// Stores a value if the key has the expected one
    Cas {
        key: u64,
        new: u64,
        /// The value that the key must have [default: the key must be absent]
        #[arg(long, value_name = "VALUE")]
        expected: Option<u64>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Removes a key
    Delete {
        key: u64,
        #[command(flatten)]
        patience: Patience,
    },
    /// Prints role and progress of each server
    Status(Patience),
    /// Prints or changes the members of the cluster
    Members {
        /// Makes these servers the voters, and no others
        #[arg(long, value_name = "ID,..", value_parser = parse_ids)]
        set: Option<Members>,
        #[command(flatten)]
        patience: Patience,
    },
    /// Hands the leadership to a server
    Transfer {
        #[arg(value_parser = parse_id)]
        id: ServerId,
        #[command(flatten)]
        patience: Patience,
    },
    /// Makes a stopped server the only voter, after a majority is lost for good
    Recover {
        /// The server that goes on
        #[arg(long, value_parser = parse_id)]
        id: ServerId,
        /// The folder of its files
        #[arg(long, value_name = "PATH")]
        data_dir: PathBuf,
        /// Accepts that writes which this server lacks are lost, and that the other servers can never return
        #[arg(long)]
        accept_data_loss: bool,
        #[command(flatten)]
        patience: Patience,
    },
}

const ELECTION_TIMEOUT_MS: u64 = 1_000;
const SNAPSHOT_INTERVAL: u64 = 100_000;

#[derive(clap::Args)]
pub(crate) struct Server {
    /// This server. It listens at its address in --cluster
    #[arg(long, default_value = "1", value_parser = parse_id)]
    pub(crate) id: ServerId,
    /// The folder of its files
    #[arg(long, value_name = "PATH")]
    pub(crate) data_dir: PathBuf,
    /// Allows an empty or missing folder. For the first start only: a server that has lost its files must not return under its id
    #[arg(long)]
    pub(crate) create_if_missing: bool,
    /// The voters with which the cluster began. The folder keeps them [default: all of --cluster]
    #[arg(long, value_name = "ID,..", value_parser = parse_ids)]
    pub(crate) founders: Option<Members>,
    /// How long a server waits for a leader, at least. Heartbeats are sent ten times as often
    #[arg(long, value_name = "MS", default_value_t = ELECTION_TIMEOUT_MS, value_parser = value_parser!(u64).range(10..=600_000))]
    pub(crate) election_timeout_ms: u64,
    /// The number of log entries between two snapshots
    #[arg(long, value_name = "ENTRIES", default_value_t = SNAPSHOT_INTERVAL, value_parser = value_parser!(u64).range(1..=1 << 30))]
    pub(crate) snapshot_interval: u64,
    /// Serves although the executable was built with the features of tests
    #[arg(long, hide = true)]
    pub(crate) allow_test_build: bool,
}

impl Server {
    /// A server that has run before, with the default options.
    pub(crate) fn stopped(id: ServerId, data_dir: PathBuf) -> Self {
        let (election_timeout_ms, snapshot_interval) = (ELECTION_TIMEOUT_MS, SNAPSHOT_INTERVAL);
        Self {
            id,
            data_dir,
            create_if_missing: false,
            founders: None,
            election_timeout_ms,
            snapshot_interval,
            allow_test_build: false,
        }
    }
}

#[derive(Copy, Clone, clap::Args)]
pub(crate) struct Patience {
    /// How long to wait for the cluster
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = value_parser!(u64).range(1..))]
    timeout_ms: u64,
}

impl Patience {
    pub(crate) fn time_limit(self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }
}
