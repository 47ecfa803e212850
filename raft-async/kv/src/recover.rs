//! `recover`: makes a stopped server the only voter of a cluster that has lost its quorum.
//!
//! Invariants: nobody is retired unless the files are whole, every member was asked and is silent, and the loss of data is accepted;
//! the former members are retired before the log changes, so that none of them can overwrite it later.

use std::io::{self, Write};

use futures::future::join_all;
use raft_async::Halt;
use raft_async::membership::Members;
use raft_async::rescue::Survivor;
use raft_async::status::Status;

use crate::args::{Patience, Server};
use crate::cluster::Cluster;
use crate::data_dir::DataDir;
use crate::error::Error;
use crate::serve;

pub(crate) async fn recover(
    cluster: &Cluster,
    server: &Server,
    is_accepted: bool,
    patience: Patience,
) -> Result<(), Error> {
    cluster.address_of(server.id)?;
    let all: Members = cluster.servers().keys().copied().collect();
    let others = all.without(Members::one(server.id));
    if others.is_empty() {
        return Err(Error::Usage(
            "`--cluster` names no other server\nhelp: name all former members, also the lost ones".to_owned(),
        ));
    }
    if !is_accepted {
        return Err(Error::Usage(format!(
            "this loses the writes that server {} lacks, and retires the others ({others}) for good\n\
             help: choose the survivor with the highest `last_term`, then the highest `last`, in `status`. Stop all servers, \
             and pass `--accept-data-loss`",
            server.id
        )));
    }
    let (mut folder, client) = (DataDir::open(server, all).await?, cluster.client());
    let answers = join_all(others.iter().map(|id| Status::ask(&client, id, patience.time_limit()))).await;
    let running: Members =
        others.iter().zip(answers).filter(|(_, answer)| answer.is_ok()).map(|(id, _)| id).collect();
    if !running.is_empty() {
        return Err(Error::Failed(format!(
            "these servers still answer: {running}\nhelp: if a majority runs, use `members --set`; otherwise stop all servers first"
        )));
    }
    let survivor = Survivor::open(&serve::config(cluster, server, &folder)).await.map_err(|halt| match halt {
        Halt::Corrupt(why) => Error::Failed(format!(
            "cannot recover from `{}`: {why}\nhelp: choose another survivor, or a backup. Keep this folder until one has recovered", server.data_dir.display()
        )),
        halt => halt.into(),
    })?;
    let unnamed = survivor.members().without(all);
    if !unnamed.is_empty() {
        return Err(Error::Usage(format!(
            "`--cluster` lacks these members: {unnamed}\nhelp: name all former members, also the lost ones, and no new server"
        )));
    }
    folder.retire(server.id, others).await?;
    survivor.make_sole_voter().await?;
    Ok(writeln!(io::stdout(), "server {} is the only voter; retired: {}", server.id, folder.retired)?)
}
