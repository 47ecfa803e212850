//! Replication, acknowledgement and commitment (§5.3, §5.4).

use crate::entries::{Entries, Entry, LastEntry};
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::types::{Index, Term};
use crate::wire::{AppendReply, ConflictHint};

/// "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm" (Figure 2,
/// AppendEntries RPC, step 2). A compacted entry was committed, so the leader has the same one.
pub(crate) fn holds_previous(log: &Entries, prev: LastEntry, planted: Planted) -> bool {
    let term = log.term_at(prev.index);
    term == Some(prev.term)
        || log.is_compacted(prev.index)
        || planted.has(Mutant::AppendNoPrevCheck) && term.is_some()
        || planted.has(Mutant::CompactedTermZero) && prev.term == Term(0)
}

/// Changes to a follower's log when entries of a leader arrive.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Reconciliation {
    /// The first conflicting entry. It is removed with all that follow it.
    pub cut_from: Option<Index>,
    /// The number of arriving entries that the log already has. The others are appended.
    pub known: usize,
}

/// "If an existing entry conflicts with a new one (same index but different terms), delete the existing entry
/// and all that follow it. Append any new entries not already in the log" (Figure 2, AppendEntries RPC, steps
/// 3 and 4). Without a conflict nothing is deleted, because the message may be older than one with more entries.
/// Compacted entries are known.
pub(crate) fn reconcile(
    log: &Entries,
    prev: Index,
    arriving: impl Iterator<Item = Entry>,
    planted: Planted,
) -> Reconciliation {
    if planted.has(Mutant::BlindTruncate) {
        return cut_blindly(log, prev);
    }
    let mut index = prev;
    for (known, entry) in arriving.enumerate() {
        index = index.next();
        match log.term_at(index) {
            Some(term) if term == entry.term => {}
            _ if log.is_compacted(index) => {}
            Some(_) => return Reconciliation { cut_from: Some(index), known },
            None => return Reconciliation { cut_from: None, known },
        }
    }
    Reconciliation { cut_from: None, known: (index.0 - prev.0) as usize }
}

/// [`Mutant::BlindTruncate`]: removes everything after `prev` that is not compacted, conflicting or not.
fn cut_blindly(log: &Entries, prev: Index) -> Reconciliation {
    let kept = prev.max(log.base().last.index);
    let cut_from = (log.last().index > kept).then_some(kept.next());
    Reconciliation { cut_from, known: (kept.0 - prev.0) as usize }
}

/// "If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry)" (Figure 2,
/// AppendEntries RPC, step 5). `verified` is the last index up to which this message proves that the logs are equal:
/// the last new entry, or the previous entry of a heartbeat. Later entries may differ. (`end_of_log` is used by a
/// planted defect only.)
pub(crate) fn follower_commit(
    mine: Index,
    leaders: Index,
    verified: Index,
    end_of_log: Index,
    planted: Planted,
) -> Index {
    let commit = mine.max(leaders.min(verified));
    if planted.has(Mutant::HeartbeatCommitOverreach) {
        return mine.max(leaders.min(end_of_log));
    }
    if planted.has(Mutant::CommitNoClamp) {
        return mine.max(leaders);
    }
    commit
}

/// The index up to which a follower may acknowledge its log. State is "updated on stable storage before responding to
/// RPCs" (Figure 2, persistent state), so entries must be equal to the leader's and durable, also in the reply to a
/// heartbeat. (`heartbeat` is used by a planted defect only.)
pub(crate) fn acknowledgeable(verified: Index, durable: Index, heartbeat: bool, planted: Planted) -> Index {
    let index = verified.min(durable);
    if planted.has(Mutant::AckBeforeFsync) || planted.has(Mutant::EmptyAppendAcksUnsynced) && heartbeat {
        return verified;
    }
    index
}

/// The match index of the leader itself. It writes to its disk while it replicates, so only synced entries count
/// (thesis, §10.2.1).
pub(crate) fn own_match_index(end_of_log: Index, durable: Index, planted: Planted) -> Index {
    let synced = durable.min(end_of_log);
    if planted.has(Mutant::LeaderCountsUnsynced) {
        return end_of_log;
    }
    synced
}

/// "If there exists an N such that N > commitIndex, a majority of `matchIndex[i]` >= N, and `log[N]`.term ==
/// currentTerm: set commitIndex = N" (Figure 2, Rules for Leaders). An entry of an older term may be on a
/// majority and still be overwritten (Figure 8). It is committed together with the first entry of this term after it.
/// Terms never decrease along a log, so only the greatest N on a majority must be checked.
pub(crate) fn leader_commit(
    log: &Entries,
    replicated: Index,
    term: Term,
    commit: Index,
    planted: Planted,
) -> Index {
    let of_this_term = log.term_at(replicated) == Some(term);
    if replicated > commit && (of_this_term || planted.has(Mutant::Figure8)) { replicated } else { commit }
}

/// The hint in a follower's refusal: "the follower can include the term of the conflicting entry and the first index it
/// stores for that term" (§5.3). If the follower's entry has a later term than the leader's, so have all entries after it.
/// None of them can match, so the hint is the same as if the log ended before them.
pub(crate) fn conflict_hint(log: &Entries, prev: LastEntry) -> ConflictHint {
    match log.term_at(prev.index) {
        Some(term) if term < prev.term => ConflictHint { term, first: log.first_of_term_at(prev.index) },
        _ => ConflictHint { term: Term(0), first: log.last_up_to_term(prev.term).next() },
    }
}

/// The next index after a refusal: "the leader can decrement nextIndex to bypass all of the conflicting entries in that
/// term" (§5.3). It also bypasses its own entries of later terms, which the follower cannot have. If the leader has entries
/// of that term, the logs can diverge only after the last of them.
///
/// Invariant: the result is at most `refused`, and above `matched`.
pub(crate) fn next_after_conflict(
    log: &Entries,
    refused: Index,
    hint: ConflictHint,
    matched: Index,
) -> Index {
    let mut next = hint.first;
    if hint.term != Term(0) {
        let last = log.last_up_to_term(hint.term);
        let has_that_term = log.term_at(last) == Some(hint.term);
        next = if has_that_term { last.next() } else { last.next().min(hint.first) };
    }
    next.min(refused).max(matched.next())
}

/// Whether a reply to AppendEntries belongs to this term, and not to an earlier leadership of the same server.
pub(crate) fn answers_this_term(term: Term, reply: &AppendReply) -> bool {
    reply.term == term
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::fixtures::log;
    use crate::membership::{Configuration, Members};
    use crate::types::ServerId;
    use crate::wire::AppendOutcome;

    const SOUND: Planted = Planted::NONE;

    fn last(term: u64, index: u64) -> LastEntry {
        LastEntry { term: Term(term), index: Index(index) }
    }

    fn entries(terms: &[u64]) -> impl Iterator<Item = Entry> {
        let log = log(terms);
        (1..=terms.len() as u64).map(move |i| *log.get(Index(i)).expect("it is that long"))
    }

    /// "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm".
    #[test]
    fn entries_are_accepted_only_after_an_equal_one() {
        let log = log(&[1, 1, 2]);
        assert!(holds_previous(&log, last(0, 0), SOUND));
        assert!(holds_previous(&log, last(2, 3), SOUND));
        assert!(!holds_previous(&log, last(1, 3), SOUND));
        assert!(!holds_previous(&log, last(2, 4), SOUND));
    }

    /// "If an existing entry conflicts with a new one (same index but different terms), delete the existing
    /// entry and all that follow it".
    #[test]
    fn the_first_conflicting_entry_and_all_after_it_are_removed() {
        let mine = log(&[1, 1, 2, 2]);
        assert_eq!(
            reconcile(&mine, Index(1), entries(&[1, 3, 3]), SOUND),
            Reconciliation { cut_from: Some(Index(3)), known: 1 }
        );
    }

    /// "Append any new entries not already in the log": a message that was overtaken deletes nothing.
    #[test]
    fn an_overtaken_message_deletes_nothing() {
        let mine = log(&[1, 1, 2, 2]);
        for count in 0..=3 {
            assert_eq!(
                reconcile(&mine, Index(1), entries(&[1, 2, 2][..count]), SOUND),
                Reconciliation { cut_from: None, known: count }
            );
        }
        assert_eq!(
            reconcile(&mine, Index(2), entries(&[2, 2, 2]), SOUND),
            Reconciliation { cut_from: None, known: 2 }
        );
    }

    /// Messages may be older than the snapshot: what it covers is neither refused nor compared.
    #[test]
    fn compacted_entries_are_known_and_not_compared() {
        let mut mine = log(&[1, 1, 2, 2]);
        mine.compact(Index(3));
        assert!(holds_previous(&mine, last(0, 0), SOUND));
        assert!(holds_previous(&mine, last(1, 2), SOUND));
        assert!(!holds_previous(&mine, last(1, 3), SOUND));
        assert_eq!(
            reconcile(&mine, Index(1), entries(&[1, 2, 2, 2]), SOUND),
            Reconciliation { cut_from: None, known: 3 }
        );
        assert_eq!(
            reconcile(&mine, Index(1), entries(&[1, 2, 3]), SOUND),
            Reconciliation { cut_from: Some(Index(4)), known: 2 }
        );
    }

    /// "set commitIndex = min(leaderCommit, index of last new entry)".
    #[test]
    fn a_follower_commits_only_verified_entries() {
        let commit = |mine, leaders, verified| {
            follower_commit(Index(mine), Index(leaders), Index(verified), Index(9), SOUND)
        };
        assert_eq!(commit(1, 5, 7), Index(5));
        assert_eq!(commit(1, 7, 5), Index(5));
        // The follower's log is longer than the part verified by a heartbeat, and may differ there.
        assert_eq!(commit(1, 7, 1), Index(1));
        // The commit index never decreases.
        assert_eq!(commit(6, 2, 7), Index(6));
    }

    #[test]
    fn only_durable_entries_are_acknowledged() {
        assert_eq!(acknowledgeable(Index(5), Index(3), false, SOUND), Index(3));
        assert_eq!(acknowledgeable(Index(5), Index(3), true, SOUND), Index(3));
        assert_eq!(acknowledgeable(Index(3), Index(5), true, SOUND), Index(3));
        assert_eq!(own_match_index(Index(5), Index(3), SOUND), Index(3));
    }

    /// Figure 8: "only log entries from the leader's current term are committed by counting replicas" (§5.4.2).
    #[test]
    fn an_entry_of_an_older_term_is_not_committed_by_counting() {
        // Figure 8 (c): S1 leads term 4; entry 2 of term 2 is on S1, S2 and S3.
        let s1 = log(&[1, 2, 4]);
        let commit = |matched: [u64; 5]| {
            let mut matched: Vec<_> = matched.map(Index).into_iter().zip((1..).map(ServerId)).collect();
            let all = Configuration::of((1..=5).map(ServerId).collect::<Members>());
            let replicated = all.reached_by_quorum(&mut matched, SOUND);
            leader_commit(&s1, replicated, Term(4), Index(1), SOUND)
        };
        assert_eq!(commit([3, 2, 2, 1, 1]), Index(1));
        // Figure 8 (e): entry 3 of term 4 reaches a majority, and entry 2 is committed with it.
        assert_eq!(commit([3, 3, 3, 1, 1]), Index(3));
        assert_eq!(commit([3, 3, 2, 1, 1]), Index(1));
    }

    /// Figure 7: a leader of term 8 finds the common prefix with each of the followers (a) to (f) after two refusals.
    #[test]
    fn conflict_hints_find_every_follower_of_figure_7() {
        let leader = log(&[1, 1, 1, 4, 4, 5, 5, 6, 6, 6]);
        let followers: [&[u64]; 6] = [
            &[1, 1, 1, 4, 4, 5, 5, 6, 6],
            &[1, 1, 1, 4],
            &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
            &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
            &[1, 1, 1, 4, 4, 4, 4],
            &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
        ];
        for terms in followers {
            let refusals = refusals(&leader, &log(terms));
            assert!(refusals <= 2, "{terms:?} took {refusals}");
        }
    }

    /// Number of refusals before a new leader finds the common prefix.
    fn refusals(leader: &Entries, follower: &Entries) -> usize {
        let mut next = leader.last().index.next();
        let mut refusals = 0;
        loop {
            let prev = leader.ending_at(next.prev()).expect("next is within the leader's log");
            if holds_previous(follower, prev, SOUND) {
                return refusals;
            }
            let hint = conflict_hint(follower, prev);
            let earlier = next_after_conflict(leader, prev.index, hint, Index(0));
            assert!(earlier < next, "a refusal must lead somewhere else");
            next = earlier;
            refusals += 1;
        }
    }

    /// After many short terms, one refusal per term would be too many.
    #[test]
    fn tails_of_many_terms_are_skipped_at_once_on_either_side() {
        let tail = |terms: std::ops::Range<u64>| log(&[1, 1].into_iter().chain(terms).collect::<Vec<_>>());
        for (leader, follower) in
            [(200..300, 2..100), (2..100, 200..300), (200..250, 2..100), (2..100, 200..220)]
        {
            let refusals = refusals(&tail(leader.clone()), &tail(follower.clone()));
            assert!(refusals <= 2, "{leader:?} and {follower:?} took {refusals}");
        }
    }

    /// The end of the common prefix is never skipped.
    #[test]
    fn hints_never_lead_below_where_logs_agree() {
        let mut stream = sim_runtime::rng::Stream::derive(1, "two logs");
        for _ in 0..2_000 {
            let agree = stream.below(6);
            let mut terms = |from: u64| {
                let mut term = from;
                (0..stream.below(12))
                    .map(|_| {
                        term += stream.below(3);
                        term
                    })
                    .collect::<Vec<_>>()
            };
            let common = vec![1; agree as usize];
            // No two leaders write in one term: odd terms are one's, even terms the other's.
            let leader: Vec<u64> =
                common.iter().copied().chain(terms(1).iter().map(|term| 2 * term + 1)).collect();
            let follower: Vec<u64> =
                common.iter().copied().chain(terms(1).iter().map(|term| 2 * term)).collect();
            let (leader, follower) = (log(&leader), log(&follower));
            let mut next = leader.last().index.next();
            while let Some(prev) = leader.ending_at(next.prev())
                && !holds_previous(&follower, prev, SOUND)
            {
                next = next_after_conflict(&leader, prev.index, conflict_hint(&follower, prev), Index(0));
            }
            assert_eq!(next, Index(agree).next(), "{leader:?} and {follower:?}");
        }
    }

    #[test]
    fn the_next_index_stays_above_the_match_index() {
        let leader = log(&[1, 1, 2, 2]);
        let hint = ConflictHint { term: Term(0), first: Index(1) };
        assert_eq!(next_after_conflict(&leader, Index(4), hint, Index(2)), Index(3));
    }

    #[test]
    fn replies_of_another_term_are_told_apart() {
        let reply = AppendReply {
            term: Term(3),
            follower: ServerId(2),
            round: 0,
            outcome: AppendOutcome::Matched(Index(1)),
        };
        assert!(answers_this_term(Term(3), &reply));
        assert!(!answers_this_term(Term(4), &reply));
    }
}
