//! [`RaftLog`] for the log stores of openraft 0.10. Its types need what openraft's own suite for stores needs of them.

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;

use openraft::RaftTypeConfig;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::LogIdOf;
use openraft::vote::{RaftLeaderId, RaftVote};

use super::members::{LEADER, entry_of, members_of, number_where};
use super::{Entry, LogId, LogState, RaftLog, Vote};
use crate::stores::Result;

/// Stands for openraft 0.10 with the types `C`.
#[derive(Debug)]
pub struct Openraft010<C>(PhantomData<C>);

impl<C> Openraft010<C>
where
    C: RaftTypeConfig<Term: From<u64>, NodeId: From<u64>, Node: Default>,
    C::Membership: From<BTreeMap<C::NodeId, C::Node>>,
{
    fn log_id(id: LogId) -> LogIdOf<C> {
        LogIdOf::<C>::new(C::LeaderId::new(id.term.into(), LEADER.into()).to_committed(), id.index)
    }

    fn plain(id: &LogIdOf<C>) -> LogId {
        LogId::new(id.index, number_where(|term| Self::log_id(LogId::new(id.index, term)) == *id))
    }

    fn membership(members: BTreeSet<u64>) -> C::Membership {
        BTreeMap::from_iter(members.into_iter().map(|id| (id.into(), C::Node::default()))).into()
    }

    fn entries(entries: Vec<Entry>) -> Vec<C::Entry> {
        let entry =
            |it: Entry| C::Entry::new_membership(Self::log_id(it.id), Self::membership(members_of(&it.data)));
        entries.into_iter().map(entry).collect()
    }
}

impl<C, S: RaftLogStorage<C>> RaftLog<Openraft010<C>> for S
where
    C: RaftTypeConfig<Term: From<u64>, NodeId: From<u64>, Node: Default>,
    C::Membership: From<BTreeMap<C::NodeId, C::Node>>,
{
    const FIRST_INDEX: u64 = 0;

    async fn read(&mut self) -> Result<LogState> {
        let plain = Openraft010::<C>::plain;
        let mut reader = self.get_log_reader().await;
        let ends = self.get_log_state().await?;
        let purged = ends.last_purged_log_id.as_ref().map(plain);
        let last = ends.last_log_id.as_ref().map(plain);

        let range = purged.map_or(0, |id| id.index + 1)..last.map_or(0, |id| id.index + 1);
        let found = if range.is_empty() { Vec::new() } else { reader.try_get_log_entries(range).await? };
        let entries = found.iter().map(|entry| {
            let found = entry.get_membership();
            entry_of(plain(&entry.log_id()), |members| found == Some(Openraft010::<C>::membership(members)))
        });
        let entries = entries.collect();

        let vote = reader.read_vote().await?.map(|vote| {
            let leader = vote.leader_id();
            let term = number_where(|term| leader.term() == term.into());
            Vote::new(term, number_where(|server| *leader.node_id() == server.into()))
        });
        // Some stores begin with the default vote.
        let vote = vote.filter(|vote| vote.term > 0);
        let committed = self.read_committed().await?.map(|id| id.index);
        Ok(LogState { vote, purged, entries, last, committed })
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        let vote = C::Vote::from_leader_id(C::LeaderId::new(vote.term.into(), vote.server.into()), true);
        Ok(RaftLogStorage::save_vote(self, &vote).await?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let (sender, flushed) = C::oneshot();
        RaftLogStorage::append(self, Openraft010::<C>::entries(entries), IOFlushed::signal(sender)).await?;
        Ok(flushed.await.map_err(|_| "the store has dropped the callback of `append`")??)
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        Ok(RaftLogStorage::append(self, Openraft010::<C>::entries(entries), IOFlushed::noop()).await?)
    }

    async fn truncate(&mut self, _: LogId, last_kept: Option<LogId>) -> Result {
        Ok(self.truncate_after(last_kept.map(Openraft010::<C>::log_id)).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        Ok(RaftLogStorage::purge(self, Openraft010::<C>::log_id(upto)).await?)
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        Ok(self.save_committed(Some(Openraft010::<C>::log_id(upto))).await?)
    }
}
