//! Elections (§5.2, §5.4.1), and what precedes them (thesis, §9.6).

use crate::entries::LastEntry;
use crate::membership::Configuration;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::types::{ServerId, Term};
use crate::wire::{VoteReply, VoteRequest};

/// The state of a server that decides its vote.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Voter {
    /// Its current term.
    pub term: Term,
    /// Its vote in that term.
    pub voted_for: Option<ServerId>,
    /// The last entry of its log.
    pub last: LastEntry,
}

/// The size of a majority: any two of them share a server.
pub(crate) fn majority(servers: usize, planted: Planted) -> usize {
    let majority = servers / 2 + 1;
    if planted.has(Mutant::QuorumOffByOne) {
        return (majority - 1).max(1);
    }
    majority
}

/// Whether a server may start an election. `latest` is the configuration in force, and `before` the one that it replaces.
///
/// A server that is about to be removed may be the only one with the entry that removes it. So it still takes part until
/// that entry is committed.
pub(crate) fn may_campaign(
    me: ServerId,
    latest: &Configuration,
    latest_is_committed: bool,
    before: &Configuration,
) -> bool {
    latest.all_voters().contains(me) || !latest_is_committed && before.all_voters().contains(me)
}

/// A server answers a pre-vote as it would answer a vote, and refuses it while there is a leader: a candidate needs a
/// majority that "would be willing to grant the candidate their votes" (thesis, §9.6).
pub(crate) fn may_grant_pre_vote(
    me: &Voter,
    request: &VoteRequest,
    hears_leader: bool,
    planted: Planted,
) -> bool {
    request.term >= me.term
        && log_is_current(me.last, request.last, planted)
        && (!hears_leader || planted.has(Mutant::PrevoteIgnoresLeader))
}

/// "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to follower"
/// (Figure 2, Rules for Servers).
pub(crate) fn must_adopt(current: Term, received: Term) -> bool {
    received > current
}

/// "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's log,
/// grant vote" (Figure 2, RequestVote RPC). The voter has already adopted a newer term of the request.
pub(crate) fn may_grant_vote(me: &Voter, request: &VoteRequest, planted: Planted) -> bool {
    let free_to_vote = me.voted_for.is_none_or(|voted| voted == request.candidate);
    request.term == me.term
        && (free_to_vote || planted.has(Mutant::DoubleVote))
        && log_is_current(me.last, request.last, planted)
}

/// "The voter denies its vote if its own log is more up-to-date than that of the candidate" (§5.4.1).
fn log_is_current(mine: LastEntry, candidates: LastEntry, planted: Planted) -> bool {
    let mut is_current = (candidates.term, candidates.index) >= (mine.term, mine.index);
    if planted.has(Mutant::LogCompareIndexFirst) {
        is_current = (candidates.index, candidates.term) >= (mine.index, mine.term);
    }
    is_current || planted.has(Mutant::VoteNoLogCheck)
}

/// A vote counts only in the election of its term: "A candidate wins an election if it receives votes from
/// a majority of the servers in the full cluster for the same term" (§5.2). A pre-vote is no vote.
pub(crate) fn counts_as_vote(campaign: Term, reply: &VoteReply, planted: Planted) -> bool {
    if reply.pre_vote {
        return reply.granted && planted.has(Mutant::PrevoteLeaks);
    }
    reply.granted && (reply.term == campaign || planted.has(Mutant::StaleVote))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::Members;
    use crate::types::Index;
    use crate::wire::Ballot;

    const SOUND: Planted = Planted::NONE;

    fn last(term: u64, index: u64) -> LastEntry {
        LastEntry { term: Term(term), index: Index(index) }
    }

    fn voter(voted_for: Option<u16>) -> Voter {
        Voter { term: Term(5), voted_for: voted_for.map(ServerId), last: last(4, 10) }
    }

    fn request(candidate: u16) -> VoteRequest {
        VoteRequest {
            ballot: Ballot::Election,
            term: Term(5),
            candidate: ServerId(candidate),
            last: last(4, 10),
        }
    }

    /// "Each server will vote for at most one candidate in a given term, on a first-come-first-served basis"
    /// (§5.2).
    #[test]
    fn a_server_votes_once_per_term_and_repeats_its_vote() {
        assert!(may_grant_vote(&voter(None), &request(2), SOUND));
        assert!(!may_grant_vote(&voter(Some(3)), &request(2), SOUND));
        assert!(may_grant_vote(&voter(Some(2)), &request(2), SOUND));
    }

    /// "Reply false if term < currentTerm" (Figure 2).
    #[test]
    fn a_candidate_of_an_old_term_gets_no_vote() {
        assert!(!may_grant_vote(&voter(None), &VoteRequest { term: Term(4), ..request(2) }, SOUND));
    }

    /// "The voter denies its vote if its own log is more up-to-date than that of the candidate" (§5.4.1).
    #[test]
    fn a_voter_denies_a_candidate_with_an_older_log() {
        let with = |last| may_grant_vote(&voter(None), &VoteRequest { last, ..request(2) }, SOUND);
        assert!(with(last(4, 10)));
        assert!(with(last(4, 11)));
        assert!(with(last(5, 1)));
        assert!(!with(last(4, 9)));
        assert!(!with(last(3, 99)));
    }

    /// "votes from a majority of the servers in the full cluster for the same term" (§5.2).
    #[test]
    fn a_vote_of_an_earlier_campaign_does_not_count() {
        let reply = VoteReply { term: Term(5), voter: ServerId(2), granted: true, pre_vote: false };
        assert!(counts_as_vote(Term(5), &reply, SOUND));
        assert!(!counts_as_vote(Term(6), &reply, SOUND));
        assert!(!counts_as_vote(Term(5), &VoteReply { granted: false, ..reply }, SOUND));
        assert!(!counts_as_vote(Term(5), &VoteReply { pre_vote: true, ..reply }, SOUND));
    }

    #[test]
    fn two_majorities_always_meet() {
        for servers in 1..20 {
            assert!(2 * majority(servers, SOUND) > servers);
            assert!(majority(servers, SOUND) <= servers);
        }
    }

    /// "if a server receives a RequestVote RPC within the minimum election timeout of hearing from a current leader, it
    /// does not [...] grant its vote" (§6).
    #[test]
    fn a_pre_vote_is_refused_while_there_is_a_leader() {
        let ask = VoteRequest { ballot: Ballot::PreVote, ..request(2) };
        // An earlier vote does not matter, because the term would be the next one.
        assert!(may_grant_pre_vote(&voter(Some(3)), &ask, false, SOUND));
        assert!(!may_grant_pre_vote(&voter(None), &ask, true, SOUND));
        assert!(!may_grant_pre_vote(&voter(None), &VoteRequest { last: last(4, 9), ..ask }, false, SOUND));
        assert!(!may_grant_pre_vote(&voter(None), &VoteRequest { term: Term(4), ..ask }, false, SOUND));
    }

    #[test]
    fn a_removed_server_takes_part_until_its_removal_is_committed() {
        let of = |ids: &[u16]| Configuration::of(ids.iter().copied().map(ServerId).collect::<Members>());
        let (before, latest) = (of(&[1, 2, 3]), of(&[2, 3, 4]));
        let may = |id, committed| may_campaign(ServerId(id), &latest, committed, &before);
        assert!(may(1, false) && !may(1, true));
        assert!(may(4, false) && may(4, true));
        assert!(!may(5, false));
    }
}
