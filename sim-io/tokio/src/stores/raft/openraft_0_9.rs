//! [`RaftLog`] for the log stores of openraft 0.9.

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;

use openraft_0_9::entry::{RaftEntry, RaftPayload};
use openraft_0_9::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft_0_9::{self as openraft, CommittedLeaderId, Membership, RaftLogId, RaftTypeConfig};

use super::members::{LEADER, entry_of, members_of, number_where};
use super::{Entry, LogId, LogState, RaftLog, Vote};
use crate::stores::Result;

/// Stands for openraft 0.9 with the types `C`.
#[derive(Debug)]
pub struct Openraft09<C>(PhantomData<C>);

fn log_id<C: RaftTypeConfig<NodeId: From<u64>>>(id: LogId) -> openraft::LogId<C::NodeId> {
    openraft::LogId::new(CommittedLeaderId::new(id.term, LEADER.into()), id.index)
}

fn plain<C: RaftTypeConfig>(id: &openraft::LogId<C::NodeId>) -> LogId {
    LogId::new(id.index, id.leader_id.term)
}

fn membership<C: RaftTypeConfig<NodeId: From<u64>>>(
    members: BTreeSet<u64>,
) -> Membership<C::NodeId, C::Node> {
    let nodes = BTreeMap::from_iter(members.into_iter().map(|id| (C::NodeId::from(id), C::Node::default())));
    Membership::new(vec![nodes.keys().cloned().collect()], nodes)
}

impl<C: RaftTypeConfig<NodeId: From<u64>>, S: RaftLogStorage<C>> RaftLog<Openraft09<C>> for S {
    const FIRST_INDEX: u64 = 0;

    async fn read(&mut self) -> Result<LogState> {
        let ends = self.get_log_state().await?;
        let purged = ends.last_purged_log_id.as_ref().map(plain::<C>);
        // This version repairs a last id that is behind the purged one.
        let last = ends.last_log_id.as_ref().map(plain::<C>).max(purged);

        let range = purged.map_or(0, |id| id.index + 1)..last.map_or(0, |id| id.index + 1);
        let found = if range.is_empty() { Vec::new() } else { self.try_get_log_entries(range).await? };
        let entries = found.iter().map(|entry| {
            let found = entry.get_membership();
            entry_of(plain::<C>(entry.get_log_id()), |members| found == Some(&membership::<C>(members)))
        });
        let entries = entries.collect();

        let vote = self.read_vote().await?.map(|vote| {
            let voted_for = vote.leader_id.voted_for();
            Vote::new(vote.leader_id.term, number_where(|server| voted_for == Some(server.into())))
        });
        // Some stores begin with the default vote.
        let vote = vote.filter(|vote| vote.term > 0);
        let committed = self.read_committed().await?.map(|id| id.index);
        Ok(LogState { vote, purged, entries, last, committed })
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        Ok(RaftLogStorage::save_vote(self, &openraft::Vote::new_committed(vote.term, vote.server.into()))
            .await?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entry =
            |it: Entry| C::Entry::new_membership(log_id::<C>(it.id), membership::<C>(members_of(&it.data)));
        Ok(self.blocking_append(Vec::from_iter(entries.into_iter().map(entry))).await?)
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        Ok(RaftLogStorage::truncate(self, log_id::<C>(from)).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        Ok(RaftLogStorage::purge(self, log_id::<C>(upto)).await?)
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        Ok(self.save_committed(Some(log_id::<C>(upto))).await?)
    }
}
