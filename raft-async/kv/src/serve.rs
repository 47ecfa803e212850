//! The server: checks its arguments and its folder, and runs Raft until that halts.

use raft_async::{Config, Halt, Kv, Limits, Planted, Sessions, Transport};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sim_io::runtime::node::shutdown_requested;
use sim_io::runtime::select;
use tracing::{info, warn};

use crate::args::Server;
use crate::cluster::Cluster;
use crate::data_dir::DataDir;
use crate::error::Error;
use crate::{newcomers, test_build};

pub(crate) async fn serve(cluster: &Cluster, server: &Server) -> Result<(), Error> {
    if !server.allow_test_build {
        test_build::refuse()?;
    }
    let address = cluster.address_of(server.id)?;
    // From here on SIGTERM is a request. Raft sees it when it has recovered its files.
    drop(shutdown_requested());
    let limits = allow_many_connections();
    let folder = DataDir::open(server, cluster.servers().keys().copied().collect()).await?;
    for id in cluster.servers().keys().filter(|id| folder.retired.contains(**id)) {
        warn!("ignoring the retired server {id}: remove it from `--cluster`");
    }
    let config = config(cluster, server, &folder);
    select! {
        checked = newcomers::check(cluster, &config, &folder) => checked?,
        () = shutdown_requested() => {
            info!("stopped on request");
            return Ok(());
        },
    }

    info!(id = server.id.0, %address, data_dir = %folder.path.display(), "starting");
    let reach =
        if address.ip().is_loopback() { "every user of this machine" } else { "everyone on the network" };
    warn!("no authentication and no encryption: {reach} can read, change and destroy the data");
    let machine = Sessions::new(Kv::without_tombstones(), Planted::NONE);
    match raft_async::run_with(config, machine, limits).await {
        Halt::Shutdown => {
            info!("stopped on request");
            Ok(())
        }
        Halt::NoAddress(error) => Err(Error::Failed(format!("cannot listen on {address}: {error}"))),
        halt => Err(halt.into()),
    }
}

pub(crate) fn config(cluster: &Cluster, server: &Server, folder: &DataDir) -> Config {
    let timeout_ms = server.election_timeout_ms;
    let mut servers = cluster.servers().clone();
    servers.retain(|id, _| *id == server.id || !folder.retired.contains(*id));
    Config {
        founders: folder.founders,
        dir: folder.path.clone(),
        may_be_new: server.create_if_missing,
        transport: Transport::Tcp,
        election_timeout_min_ms: timeout_ms,
        election_timeout_max_ms: 2 * timeout_ms,
        heartbeat_ms: timeout_ms / 10,
        vote_retransmit_ms: timeout_ms / 4,
        append_retransmit_ms: timeout_ms / 5,
        step_down_after_ms: Some(2 * timeout_ms),
        max_entries_per_append: 512,
        // Segments are removed whole, so their size follows that of the log between two snapshots.
        segment_bytes: (16 * server.snapshot_interval).clamp(1 << 10, 1 << 24),
        snapshot_interval: Some(server.snapshot_interval),
        snapshot_chunk_bytes: 56 << 10,
        session_timeout_ms: Some(60_000),
        pre_vote: true,
        protect_leader: true,
        ..Config::new(server.id, servers)
    }
}

/// Each connection is an open file.
fn allow_many_connections() -> Limits {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }) {
        warn!(%error, limit = limit.current, "cannot raise the limit of open files");
    }
    Limits::default().open_files(getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX))
}
