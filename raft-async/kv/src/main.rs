//! `raft-kv`: a replicated store whose keys and values are integers. It runs the Raft of `raft-async`, unchanged, on the real
//! backend of `sim-io`. Its manual is `sim-io/docs/guides/raft_kv.md`.
//!
//! | module | contents |
//! |---|---|
//! | `args`, `cluster` | the command line, and the addresses of the servers in it |
//! | `serve` | the server |
//! | `test_build` | refuses to serve with the features of tests |
//! | `data_dir` | lock, format version and identity of a data folder |
//! | `store` | `put`, `get`, `cas`, `delete` |
//! | `operate` | `status`, `members`, `transfer` |
//! | `recover` | makes one server the only voter after the loss of the quorum |
//! | `newcomers` | checks the new servers before a recovered one starts |
//! | `error` | errors and exit statuses |

mod args;
mod cluster;
mod serve;
mod test_build;
mod data_dir;
mod store;
mod operate;
mod recover;
mod newcomers;
mod error;

use std::io::{self, Write};
use std::process::ExitCode;

use clap::Parser;
use raft_async::types::{Key, Op};

use crate::args::{Args, Command};
use crate::error::Error;

fn main() -> ExitCode {
    let args = Args::parse();
    let log = tracing_subscriber::fmt().with_writer(io::stderr).log_internal_errors(false);
    log.with_max_level(args.log_level).init();
    match sim_io::real::run(execute(args)).unwrap_or_else(|error| Err(error.into())) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // The exit status still tells of it.
            let _ = writeln!(io::stderr(), "error: {error}");
            error.exit_code()
        }
    }
}

async fn execute(Args { cluster, command, .. }: Args) -> Result<(), Error> {
    let (op, patience) = match command {
        Command::Serve(server) => return serve::serve(&cluster, &server).await,
        Command::Recover { id, data_dir, accept_data_loss, patience } => {
            return recover::recover(
                &cluster,
                &args::Server::stopped(id, data_dir),
                accept_data_loss,
                patience,
            )
            .await;
        }
        Command::Status(patience) => return operate::status(&cluster, patience).await,
        Command::Members { set: None, patience } => return operate::members(&cluster, patience).await,
        Command::Members { set: Some(voters), patience } => {
            return operate::set_members(&cluster, voters, patience).await;
        }
        Command::Transfer { id, patience } => return operate::transfer(&cluster, id, patience).await,
        Command::Put { key, value, patience } => (Op::Put { key: Key(key), value }, patience),
        Command::Get { key, patience } => (Op::Get { key: Key(key) }, patience),
        Command::Cas { key, expected, new, patience } => (Op::Cas { key: Key(key), expected, new }, patience),
        Command::Delete { key, patience } => (Op::Delete { key: Key(key) }, patience),
    };
    store::execute(&cluster, op, patience).await
}
