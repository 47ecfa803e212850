//! Tells the Raft oracles what a server does. openraft is unchanged: each fact follows from a call to our storage or network.
//!
//! | openraft | the Raft paper |
//! |---|---|
//! | the first vote that a server stores in a term | its vote; a later one only records who has won |
//! | a vote for itself | it is a candidate |
//! | a committed vote for itself | it is the leader |
//! | entry 0, which lists the first voters | no entry; all other indexes are equal |

use openraft::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::raft::AppendEntriesRequest;
use oracles::facts::{self, Role};
use sim_tokio::NodeId;

use crate::Types;
use crate::log::{Change, Contents};

/// The server has read `log` from its disk.
pub fn recovered(log: &Contents) {
    let (term, voted_for) = term_and_vote(log.first_vote_of_term);
    let (last_index, last_term) = index_and_term(log.last_id());
    facts::recover(term, voted_for, last_index, last_term);
}

/// The server `me` has made `change` to `log`, and is about to write it.
pub fn changed(me: NodeId, change: &Change, log: &Contents) {
    match change {
        Change::Vote(vote) => {
            let term = vote.leader_id.term;
            facts::term(term);
            if log.first_vote_of_term == Some(*vote) {
                facts::vote(term, candidate(vote));
            }
            facts::role(term, role(me, vote));
        }
        Change::Committed(last) => facts::commit(index_and_term(*last).0),
        Change::Append(entries) => {
            for entry in entries.iter().filter(|entry| entry.log_id.index > 0) {
                facts::append(entry.log_id.index, entry.log_id.leader_id.term, &entry.payload);
            }
        }
        Change::Truncate(from) => facts::truncate((*from).max(1)),
    }
}

/// openraft is about to learn that all of `log` is durable. The oracles compare that with the disk.
pub fn persisted(log: &Contents) {
    let (term, voted_for) = term_and_vote(log.first_vote_of_term);
    facts::persist_vote(term, voted_for);

    let (last_index, last_term) = index_and_term(log.last_id());
    facts::persist_log(last_index, last_term);
}

/// The server tells its leader that it has accepted `request`.
pub fn acknowledged(request: &AppendEntriesRequest<Types>) {
    let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
    facts::acknowledge(request.vote.leader_id.term, index_and_term(last).0);
}

/// The state machine applies `entry`.
pub fn applied(entry: &EntryOf<Types>) {
    if entry.log_id.index > 0 {
        facts::apply(entry.log_id.index, &entry.payload);
    }
}

fn role(me: NodeId, vote: &VoteOf<Types>) -> Role {
    match (candidate(vote) == me, vote.committed) {
        (true, true) => Role::Leader,
        (true, false) => Role::Candidate,
        (false, _) => Role::Follower,
    }
}

fn candidate(vote: &VoteOf<Types>) -> NodeId {
    NodeId(vote.leader_id.voted_for.try_into().expect("a server has the id of its node"))
}

fn term_and_vote(vote: Option<VoteOf<Types>>) -> (u64, Option<NodeId>) {
    vote.map_or((0, None), |vote| (vote.leader_id.term, Some(candidate(&vote))))
}

fn index_and_term(entry: Option<LogIdOf<Types>>) -> (u64, u64) {
    entry.map_or((0, 0), |entry| (entry.index, entry.leader_id.term))
}
