//! Calls between servers: one datagram each way, and a timeout.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use async_raft::RaftNetwork;
use async_raft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use async_trait::async_trait;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, to_value};
use tokio::net::UdpSocket;
use tokio::sync::oneshot;

use super::Raft;
use crate::Node;
use crate::protocol::{Command, address, encode, for_peer};
use crate::servers::id;

/// A call or its result, with a number that is unique among all incarnations of the caller.
#[derive(Serialize, Deserialize)]
pub struct Message(u64, Body);

#[derive(Serialize, Deserialize)]
enum Body {
    Append(AppendEntriesRequest<Command>),
    Install(InstallSnapshotRequest),
    Vote(VoteRequest),
    Result(Value),
}

pub struct Network {
    pub socket: UdpSocket,
    timeout: Duration,
    next_call: AtomicU64,
    calls: Mutex<BTreeMap<u64, oneshot::Sender<Value>>>,
}

impl Network {
    pub async fn bind(me: &Node) -> Result<Self> {
        Ok(Self {
            socket: UdpSocket::bind(address(id(me))).await?,
            timeout: Duration::from_millis(me.config().timeout_ms),
            next_call: AtomicU64::new(u64::from(me.incarnation) * 1_000_000),
            calls: Mutex::default(),
        })
    }

    pub async fn receive(&self, raft: &Raft, Message(call, body): Message, from: SocketAddr) {
        let result = match body {
            Body::Append(request) => raft.append_entries(request).await.map(to_value),
            Body::Install(request) => raft.install_snapshot(request).await.map(to_value),
            Body::Vote(request) => raft.vote(request).await.map(to_value),
            Body::Result(result) => {
                return drop(self.calls.lock().unwrap().remove(&call).map(|caller| caller.send(result)));
            }
        };
        if let Ok(result) = result {
            let message = Message(call, Body::Result(result.expect("plain data can be encoded")));
            let _ = self.socket.send_to(&for_peer(&encode(&message)), from).await;
        }
    }

    async fn call<T: DeserializeOwned>(&self, to: u64, body: Body) -> Result<T> {
        let (call, (caller, result)) = (self.next_call.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        self.calls.lock().unwrap().insert(call, caller);
        let _ = self.socket.send_to(&for_peer(&encode(&Message(call, body))), address(to)).await;
        Ok(serde_json::from_value(tokio::time::timeout(self.timeout, result).await??)?)
    }
}

#[async_trait]
impl RaftNetwork<Command> for Network {
    async fn append_entries(
        &self,
        to: u64,
        request: AppendEntriesRequest<Command>,
    ) -> Result<AppendEntriesResponse> {
        self.call(to, Body::Append(request)).await
    }

    async fn install_snapshot(
        &self,
        to: u64,
        request: InstallSnapshotRequest,
    ) -> Result<InstallSnapshotResponse> {
        self.call(to, Body::Install(request)).await
    }

    async fn vote(&self, to: u64, request: VoteRequest) -> Result<VoteResponse> {
        self.call(to, Body::Vote(request)).await
    }
}
