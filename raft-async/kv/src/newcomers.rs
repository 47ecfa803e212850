//! Keeps a recovered server apart from new servers that have founded a cluster of their own.
//!
//! New servers that count themselves as founders elect a leader, which would overwrite the only copy of the data. The founders of a
//! folder never change, so one answer from each new server is enough.

use std::io::ErrorKind;
use std::time::Duration;

use futures::future::try_join_all;
use raft_async::Config;
use raft_async::membership::Members;
use raft_async::rescue::Survivor;
use raft_async::status::Status;
use raft_async::types::ServerId;
use tracing::warn;

use crate::cluster::Cluster;
use crate::data_dir::DataDir;
use crate::error::Error;

/// Time between two reports of a server that does not answer.
const REMINDER: Duration = Duration::from_secs(3);

/// If the server was recovered and is the only member, waits until each other server has shown that it does not vote.
pub(crate) async fn check(cluster: &Cluster, config: &Config, folder: &DataDir) -> Result<(), Error> {
    let own = config.id;
    if folder.retired.is_empty() || Survivor::open(config).await?.members() != Members::one(own) {
        return Ok(());
    }
    let new = cluster.servers().keys().filter(|id| **id != own && !folder.retired.contains(**id));
    try_join_all(new.map(|id| check_one(cluster, *id, folder.founders))).await.map(drop)
}

async fn check_one(cluster: &Cluster, id: ServerId, founders: Members) -> Result<(), Error> {
    let status = loop {
        match Status::ask(&cluster.client(), id, REMINDER).await {
            Err(error) if error.kind() == ErrorKind::TimedOut => {
                warn!("waiting for the new server {id}: start it, or leave it out of `--cluster`");
            }
            answer => break answer?,
        }
    };
    if !status.configuration.all_voters().contains(status.id) {
        return Ok(());
    }
    let founders: Vec<_> = founders.iter().map(|id| id.to_string()).collect();
    Err(Error::Failed(format!(
        "server {id} votes in another cluster, which could overwrite the recovered data\n\
         help: start the new servers with empty folders and `--founders {}`",
        founders.join(",")
    )))
}
