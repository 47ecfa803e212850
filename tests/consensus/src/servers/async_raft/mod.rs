//! async-raft, in a process with tokio.

mod network;
mod storage;

use std::sync::Arc;

use anyhow::Result;
use async_raft::raft::ClientWriteRequest;
use async_raft::{AppData, AppDataResponse, Config, RaftStorage, SnapshotPolicy, State};
use oracles::facts::{self, Role};

use super::{HEARTBEAT_TICKS, all_servers, id, tick};
use crate::Node;
use crate::protocol::{Command, Incoming, Reply, Request, address, decode, encode};
use network::Network;
use storage::Storage;

type Raft = async_raft::Raft<Command, Reply, Network, Storage>;

impl AppData for Command {}
impl AppDataResponse for Reply {}

#[derive(Clone)]
struct Server {
    raft: Raft,
    network: Arc<Network>,
    storage: Arc<Storage>,
}

pub async fn serve(me: Node) -> Result<()> {
    let (timeout_ms, parameters) = (me.config().timeout_ms, me.parameters());
    let mut config = Config::build("store".to_owned())
        .election_timeout_min(timeout_ms)
        .election_timeout_max(2 * timeout_ms)
        .heartbeat_interval((tick(&me) * HEARTBEAT_TICKS).as_millis() as u64)
        .max_payload_entries(parameters.entries_per_message);
    if let Some(entries) = parameters.snapshot_every {
        // A follower gets a snapshot only after it has left the state of ordinary replication.
        config =
            config.snapshot_policy(SnapshotPolicy::LogsSinceLast(entries)).replication_lag_threshold(entries);
    }
    let (network, storage) = (Arc::new(Network::bind(&me).await?), Arc::new(Storage::open(id(&me))?));
    let state = storage.get_initial_state().await?;
    let raft = Raft::new(id(&me), Arc::new(config.validate()?), network.clone(), storage.clone());
    if state.hard_state.current_term == 0 && state.last_log_index == 0 {
        raft.initialize(all_servers(&me).collect()).await?;
    }
    let server = Server { raft, network, storage };
    tokio::spawn(server.clone().report_changes());

    let mut buffer = vec![0; 65_536];
    loop {
        let (length, from) = server.network.socket.recv_from(&mut buffer).await?;
        let server = server.clone();
        match Incoming::of(&buffer[..length]) {
            Incoming::Peer(message) => {
                let message = decode(message);
                tokio::spawn(async move { server.network.receive(&server.raft, message, from).await })
            }
            Incoming::Client(Request::Execute(command)) => tokio::spawn(server.execute(command)),
            Incoming::Client(Request::Voters(voters)) => tokio::spawn(async move {
                drop(server.raft.change_membership(voters.into_iter().collect()).await)
            }),
        };
    }
}

impl Server {
    async fn execute(self, command: Command) {
        let reply = if command.write.is_some() {
            self.raft.client_write(ClientWriteRequest::new(command)).await.ok().map(|response| response.data)
        } else {
            self.raft.client_read().await.ok().map(|()| self.storage.lock().store.read(command))
        };
        let reply = reply.unwrap_or(Reply::Refused { sequence: command.sequence });
        let _ = self.network.socket.send_to(&encode(&reply), address(command.client)).await;
    }

    async fn report_changes(self) {
        let mut metrics = self.raft.metrics();
        while metrics.changed().await.is_ok() {
            let now = metrics.borrow().clone();
            if now.state == State::Leader {
                facts::role(now.current_term, Role::Leader);
            }
        }
    }
}
