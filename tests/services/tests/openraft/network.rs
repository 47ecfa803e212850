//! Requests of servers to each other, as JSON over HTTP.

use std::future::Future;

use openraft::OptionalSend;
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, VoteRequest, VoteResponse,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Types;

type Result<T> = std::result::Result<T, RPCError<Types>>;

pub struct Network(reqwest::Client);

impl Network {
    pub fn new() -> reqwest::Result<Self> {
        Ok(Self(reqwest::Client::builder().no_proxy().build()?))
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, (): &()) -> Peer {
        Peer { id, http: self.0.clone() }
    }
}

pub struct Peer {
    id: u64,
    http: reqwest::Client,
}

impl Peer {
    async fn ask<A: DeserializeOwned>(
        &self,
        path: &str,
        request: impl Serialize,
        option: RPCOption,
    ) -> Result<A> {
        let url = format!("http://10.0.0.{}/{path}", self.id);
        let request = self.http.post(url).timeout(option.hard_ttl()).json(&request);
        let answer = request.send().await.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))?;
        let answer: std::result::Result<A, RaftError<Types>> =
            answer.json().await.map_err(|error| RPCError::Network(NetworkError::new(&error)))?;
        answer.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>> {
        let answer: StreamAppendResult<Types> = self.ask("append", request, option).await?;
        Ok(answer.map_err(Into::into))
    }

    async fn vote(&mut self, request: VoteRequest<Types>, option: RPCOption) -> Result<VoteResponse<Types>> {
        self.ask("vote", request, option).await
    }

    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> std::result::Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("nobody makes snapshots")
    }
}
