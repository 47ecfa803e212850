//! Catalogue of planted defects. [`Planted`](crate::Planted) tells whether one is active.
//!
//! Code with a defect looks like `log_is_current || planted.has(Mutant::VoteNoLogCheck)`: the correct condition comes
//! first. Without the cargo feature `mutants`, `has` is the constant false and compiles to nothing.
//!
//! Not here: the code of the defects (mostly `rules.rs`), the oracles that catch them (command `mutants`).

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::str::FromStr;

/// Groups of the catalogue.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Part {
    /// The twelve defects of the main table.
    A,
    /// More defects of real implementations.
    B,
    /// Defects due to an `await` in the middle of a decision.
    C,
    /// Defects of snapshots and log compaction.
    E,
    /// Defects of membership changes.
    F,
    /// Defects of leases.
    G,
    /// Defects of PreVote and leadership transfer.
    H,
    /// Harmless changes. A reported failure would be a defect of the oracles.
    Control,
    /// A defect that every run must detect.
    Canary,
    /// Defects of async code that a retry hides.
    Async,
}

/// One row of the registry.
#[derive(Copy, Clone, Debug)]
pub struct Row {
    /// The mutant.
    pub mutant: Mutant,
    /// Its name on the command line.
    pub name: &'static str,
    /// Its group.
    pub part: Part,
    /// The defect in one sentence.
    pub sentence: &'static str,
    /// An implementation that had it.
    pub seen_in: &'static str,
    /// The oracles that should detect it, by abbreviation, or the checks, by name.
    pub expected: &'static [&'static str],
    /// Conditions for a visible effect.
    pub needs: &'static str,
}

macro_rules! registry {
    ($($mutant:ident $name:ident $part:ident [$($oracle:ident)* $($check:literal)*] $sentence:literal
       from $seen_in:literal needs $needs:literal;)*) => {
        /// A defect that can be planted in every node of a run.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Mutant {
            $(#[doc = $sentence] $mutant,)*
        }

        const ROWS: &[Row] = &[$(Row {
            mutant: Mutant::$mutant,
            name: stringify!($name),
            part: Part::$part,
            sentence: $sentence,
            seen_in: $seen_in,
            expected: &[$(stringify!($oracle),)* $($check,)*],
            needs: $needs,
        }),*];
    };
}

registry! {
    KvNoDedup kv_no_dedup A [LIN SES]
        "Applying executes every entry: the session table is neither consulted nor updated."
        from "textbook" needs "a retry through another leader, a non-idempotent operation";
    LocalRead local_read A [LIN]
        "A leader answers reads from its own state at once, without a quorum round."
        from "etcd before read index" needs "a deposed leader on a client's side of a partition, a late step-down";
    Figure8 figure8 A [LC SMS]
        "An entry of an older term is committed by counting replicas."
        from "the paper, Figure 8" needs "leader churn over three terms, one entry per append";
    UnpersistedVote unpersisted_vote A [ES]
        "The vote lives in memory only (the term is saved)."
        from "textbook" needs "a voter restarts after granting, while another candidate of the term solicits";
    CommitNoClamp commit_no_clamp A [CRASH SMS]
        "A follower's commit index is the leader's, not clamped to the last new entry."
        from "textbook" needs "a short or divergent follower";
    SingleSlot single_slot A [MONO ES]
        "The hard state is overwritten in one slot, and a bad slot counts as fresh."
        from "textbook" needs "a crash that shears that write";
    StaleVote stale_vote A [ES]
        "A granted vote is counted without comparing the reply's term."
        from "textbook" needs "delayed replies over two campaigns";
    AckBeforeFsync ack_before_fsync A [DUR LC SMS]
        "A follower acknowledges entries before they are durable."
        from "many" needs "power loss of several nodes at one instant";
    VoteNoLogCheck vote_no_log_check A [LC]
        "A vote goes to any candidate of a new term, however old its log."
        from "textbook" needs "a partition";
    BlindTruncate blind_truncate A [LC DUR]
        "AppendEntries always truncates behind the previous entry, even when nothing conflicts."
        from "many" needs "reordered or duplicated AppendEntries";
    AppendNoPrevCheck append_no_prev_check A [LM]
        "Entries are accepted without comparing the previous entry's term."
        from "textbook" needs "a partition, a divergent tail";
    HeartbeatCommitOverreach heartbeat_commit_overreach A [SMS]
        "A follower clamps the commit index to the end of its own log, not to what the message vouched for."
        from "scylladb#9965" needs "a divergent tail, healing, an empty heartbeat first";

    QuorumOffByOne quorum_off_by_one B [ES LC]
        "A majority is n/2 (at least 1)."
        from "hashicorp/raft commit 163a55f" needs "an even split";
    DoubleVote double_vote B [ES]
        "A second candidate of the same term gets a vote."
        from "camunda#5356" needs "two candidates of one term";
    NoStepDown no_step_down B [ES SMS]
        "A leader that sees a higher term adopts the term and keeps the role."
        from "textbook" needs "an election while a leader lives";
    CampaignBeforePersist campaign_before_persist B [ES]
        "Vote requests leave before the candidate's own term and vote are durable."
        from "sofa-jraft, braft" needs "a candidate that restarts in its campaign";
    LogCompareIndexFirst log_compare_index_first B [LC]
        "The up-to-date check compares the index before the term."
        from "hashicorp/raft#94" needs "a long tail of an old term";
    VoteForgottenOnRoleChange vote_forgotten_on_role_change B [ES]
        "Stepping down clears the vote of the current term."
        from "akka-raft#56" needs "two candidates of one term";
    KeepsConflictingTail keeps_conflicting_tail B [LM]
        "A conflicting entry is overwritten in place and what follows it is kept."
        from "mofa#1150" needs "a divergent tail of several entries";
    MatchFromNext match_from_next B [LC]
        "The match index is taken from the next index, not from what was acknowledged."
        from "adjoint-io/raft#130" needs "pipelined appends, a loss";
    EntryCacheStaleSuffix entry_cache_stale_suffix B [LM SMS]
        "The cache that followers are sent entries from is not truncated with the log."
        from "cockroach#63302" needs "a former leader with a divergent tail that leads again";
    LeaderCountsUnsynced leader_counts_unsynced B [DUR]
        "The leader counts its own tail before its own fsync."
        from "etcd#14370" needs "disk stalls, power loss";
    AckBeforeCommit ack_before_commit B [DUR LIN]
        "A client is told `done` when its entry reached a majority, whatever became of term and role."
        from "redpanda#3003" needs "leader churn";
    EmptyAppendAcksUnsynced empty_append_acks_unsynced B [DUR]
        "A heartbeat's reply reports what was received, not what is durable."
        from "yugabyte#32875" needs "power loss of several nodes";
    WalNoTailTrim wal_no_tail_trim B [DUR LIVE]
        "Reopening appends behind a torn tail instead of cutting it."
        from "cqlite#1390" needs "a torn write, then a second crash";
    WalNoCrc wal_no_crc B [SMS CRASH]
        "A torn record is taken for a good one."
        from "tendermint#573" needs "a torn write";
    WalNoChain wal_no_chain B [LM SMS]
        "Frames are checked alone, so old valid frames of a cut tail come back."
        from "textbook" needs "two torn writes at one place";
    TruncateFrontToBack truncate_front_to_back B [LM LIVE]
        "A truncation over several segments removes the front first."
        from "braft#119" needs "small segments, a divergent tail, a crash in the truncation";
    SegmentNoDirsync segment_no_dirsync B [DUR]
        "A new log segment's name is not made durable."
        from "etcd#6378 and kin" needs "small segments, power loss";
    DedupAtPropose dedup_at_propose B [SES LIN]
        "Duplicates are filtered by the leader before it appends, and nowhere else."
        from "textbook" needs "a retry through another leader";
    DedupWrongReply dedup_wrong_reply B [LIN]
        "An older retry is answered with the newest cached reply."
        from "textbook" needs "several operations outstanding in a session";
    DedupOneSlot dedup_one_slot B [SES LIN]
        "There is one session slot in all, so clients evict each other."
        from "textbook" needs "two clients, a retry";
    ReadBeforeApply read_before_apply B [LIN]
        "A quorum-confirmed read is served before apply catches up."
        from "redisraft#316" needs "delayed apply";
    ReadIndexNoNoop read_index_no_noop B [LIN]
        "A read index is served before the leader committed an entry of its own term."
        from "etcd#7331" needs "a read right after an election";
    FsyncErrorIgnored fsync_error_ignored B [DUR]
        "The node goes on after a failed fsync."
        from "nats-server#8290" needs "EIO";
    MetaMissingIsFresh meta_missing_is_fresh B [MONO ES]
        "Unreadable hard state means `term 0, no vote` though a log exists."
        from "camunda#19290" needs "a read that fails at a restart";

    ReplyRelabelled reply_relabelled C [LC ES]
        "A handler decides, awaits the disk, then stamps its reply with the term of now."
        from "async" needs "held-back wakes";
    LeadAfterAwait lead_after_await C [LC SMS]
        "The leader advances its commit index after an await without checking that it still leads."
        from "async" needs "held-back wakes";
    CancelledSave cancelled_save C [ES DUR]
        "A select drops a save half-way and goes on as if it were done."
        from "async" needs "slow disks";
    SplitAppend split_append C [LM DUR]
        "A handler remembers the last index, awaits, then writes at the remembered index."
        from "async" needs "held-back wakes";
    ReplicatorOutlivesLeader replicator_outlives_leader C [ES LM]
        "A replication task survives step-down and sends with the term of now."
        from "async" needs "leader churn";
    TimerOutlivesRole timer_outlives_role C [LIVE]
        "An election timer of an earlier role fires in the new one and disrupts it for good."
        from "async" needs "role changes";
    LostWakeup lost_wakeup C [LIVE]
        "A commit notification stores no permit, so a waiter that comes late sleeps for ever."
        from "async" needs "held-back wakes";
    BorrowedState borrowed_state C [MONO LM]
        "A handler clones term and log position before its await and writes them back after it."
        from "async" needs "held-back wakes";

    SnapshotRewinds snapshot_rewinds E [SMS MONO]
        "An older snapshot is installed over newer state."
        from "openraft#543" needs "a snapshot that is sent twice";
    SnapshotTruncatesSuffix snapshot_truncates_suffix E [DUR LC LIVE]
        "Installing a snapshot that lies behind the log's end cuts newer entries."
        from "camunda#6092" needs "a follower that has entries and does not know that they are committed";
    SnapshotKeepsConflict snapshot_keeps_conflict E [LM LIVE]
        "After an install, the conflicting log behind the snapshot stays."
        from "hashicorp/raft#697" needs "a long divergent tail";
    SnapshotDropsSessions snapshot_drops_sessions E [SES LIN]
        "The session table is not part of the snapshot, so a retry runs again."
        from "atomix#417" needs "a retry after a restart or an install";
    SnapshotIndexAhead snapshot_index_ahead E [SMS]
        "The label of a snapshot is the commit index, and the state is that of the applied index."
        from "dragonboat 7d5dc73" needs "delayed apply";
    SnapshotRenameUnsynced snapshot_rename_unsynced E [DUR LIVE]
        "The log is cut before the snapshot and its name are durable."
        from "redisraft#654" needs "power loss right after a snapshot";
    SnapshotChunkMixup snapshot_chunk_mixup E [SMS LIVE]
        "Chunks of two snapshots become one file, which has no checksum."
        from "openraft 2eccb9e1" needs "small chunks, a change of leaders in a transfer";
    SnapshotLogGap snapshot_log_gap E [CRASH LIVE]
        "The first entry kept is not the one after the snapshot."
        from "redisraft#43" needs "entries behind the snapshot";
    CompactedTermZero compacted_term_zero E [LM LC]
        "The term of a compacted entry reads as 0, which is equal to the term of any missing entry."
        from "etcd 76f1249" needs "a follower whose next entry is the first one kept";
    PurgedPrevIsConflict purged_prev_is_conflict E [DUR LIVE]
        "A previous entry that was compacted is taken for a conflict, and committed entries are deleted."
        from "openraft 44381b0c" needs "a message that is older than the snapshot";
    InstallRacesApply install_races_apply E [SMS MONO]
        "The applier goes on with old entries while a snapshot is put in place."
        from "NuRaft#407" needs "delayed apply";
    SnapshotCountsAsLog snapshot_counts_as_log E [DUR LC LIVE]
        "A leader takes a snapshot that it has sent for durably replicated."
        from "hashicorp/raft" needs "the loss of the last chunk";
    PurgedNoSnapshot purged_no_snapshot E [LIVE]
        "A leader that has compacted what a follower needs never sends its snapshot."
        from "openraft#1828" needs "a follower that lags behind";
    ReapplyOnRestart reapply_on_restart E [SES SMS]
        "The state machine is restored from a snapshot, and all entries in the files are applied again."
        from "shaj13/raft#27" needs "a restart";

    JointUnionMajority joint_union_majority F [ES LC]
        "During a change, a majority of old and new voters together is enough."
        from "async-raft#62" needs "a change of several voters, a partition";
    LeaveJointEarly leave_joint_early F [ES LC]
        "The new configuration is entered before the joint one is committed."
        from "camunda#60086" needs "a change of several voters, a partition";
    ConfigNotRolledBack config_not_rolled_back F [ES LC]
        "A configuration stays in force after its entry was cut off."
        from "camunda#57393" needs "a leader that is deposed during a change";
    ConfigOnCommitOnly config_on_commit_only F [ES LC]
        "A leader counts by the old configuration until the new one is committed."
        from "textbook" needs "a partition during a change";
    JointLostOnRestore joint_lost_on_restore F [ES LC]
        "A restart forgets that the configuration is joint."
        from "etcd e515a67" needs "a restart during a change";
    SnapshotKeepsStaleConfig snapshot_keeps_stale_config F [ES LC]
        "The configuration of before the install of a snapshot stays in force."
        from "openraft#1808" needs "a member that missed a change and gets a snapshot";
    LearnerCounts learner_counts F [LC ES]
        "A learner's acknowledgement or vote counts."
        from "textbook" needs "learners, the loss of voters";
    AmnesiacRejoin amnesiac_rejoin F [LC DUR]
        "A server that lost its disk comes back under its old identity as a voter."
        from "RethinkDB#5289" needs "the loss of a disk";
    VoteTallyWrongConfig vote_tally_wrong_config F [ES]
        "A candidate counts votes by the latest committed configuration."
        from "CCF (NSDI'25)" needs "an election during a change";
    ReaddSameSession readd_same_session F [LC DUR]
        "A follower is removed and added again within one term, and acknowledgements of its earlier membership count."
        from "10 of 15 implementations in a survey of 2025" needs "the loss of a disk, late replies";
    RemovedServerDisrupts removed_server_disrupts F [LIVE]
        "A removed server keeps deposing leaders."
        from "logcabin#56" needs "a removed server that runs on";
    RemoveLeaderEarlyExit remove_leader_early_exit F [LIVE]
        "A leader that removes itself steps down before that is committed."
        from "etcd#10563" needs "the removal of a leader";

    LeaseNoDriftMargin lease_no_drift_margin G [LIN]
        "The lease lasts as long as the shortest election timeout, whatever clocks do."
        from "tikv#964" needs "clock drift";
    LeaseFromReplyTime lease_from_reply_time G [LIN]
        "The lease begins when the answer arrives, not when the question left."
        from "yugabyte#16" needs "slow replies, a deposed leader";
    LeaseTimerOnly lease_timer_only G [LIN]
        "The end of the lease is noticed by a timer, and not checked when a read is answered."
        from "sofa-jraft#25" needs "a pause of the leader";
    LeaseCountsRejection lease_counts_rejection G [LIN]
        "Any reply renews the lease, also a reply to an earlier leadership."
        from "hashicorp/raft#666" needs "a leader that leads again, late replies";
    LeaseSurvivesTransfer lease_survives_transfer G [LIN]
        "Leadership is handed over, and the lease is kept."
        from "openraft#1747" needs "a leadership transfer, a read at the old leader";
    LeaseWallClock lease_wall_clock G [LIN]
        "The lease is measured with the wall clock."
        from "textbook" needs "a wall clock that is set back";
    ExpiryLocalClock expiry_local_clock G [SMS]
        "Sessions expire by each server's own clock while commands are applied."
        from "copycat#40" needs "clocks that differ";

    PrevoteLeaks prevote_leaks H [ES]
        "Pre-votes are counted in the election."
        from "raft-rs#83" needs "PreVote";
    PrevoteHidesTerm prevote_hides_term H [LIVE]
        "Pre-vote requests and replies never tell a newer term, so that nobody can lead."
        from "openraft#1796" needs "PreVote, a server with a newer term and an older log";
    PrevoteIgnoresLeader prevote_ignores_leader H [LIVE]
        "A server that hears a leader grants pre-votes."
        from "braft#365" needs "PreVote, a partial partition";
    TimeoutNowUnchecked timeout_now_unchecked H [LIVE]
        "The chosen successor campaigns without the latest entries."
        from "openraft#1805" needs "a leadership transfer to a server that lags behind";
    WritesDuringTransfer writes_during_transfer H [LIVE]
        "Writes are admitted during a leadership transfer and never answered."
        from "hashicorp/raft#581" needs "a leadership transfer that is given up";

    ControlExtraFsync control_extra_fsync Control []
        "Every sync is done twice." from "control" needs "";
    ControlRedundantTruncate control_redundant_truncate Control []
        "A suffix that is known to conflict is truncated twice." from "control" needs "";
    ControlSlowHeartbeat control_slow_heartbeat Control []
        "Heartbeats come at half the rate." from "control" needs "";
    ControlDuplicateSend control_duplicate_send Control []
        "Every message is sent twice." from "control" needs "";
    ControlLateReply control_late_reply Control []
        "A reply is held for 20 ms, or a sixth of the election timeout where that is less." from "control" needs "";
    Canary canary Canary [ES]
        "Each node claims leadership of term 1 at boot." from "control" needs "";

    ReadWaitsForCommand read_waits_for_command Async ["progress"]
        "Only an applied command of a client wakes the reads that wait for the state machine."
        from "ratis 893" needs "a read that waits for another entry, a client that does not ask again";
    HalfReadFrame half_read_frame Async ["broken connections"]
        "A connection reads in a select, so that something to send drops a half-read frame."
        from "iroh 2572" needs "TCP, a frame that arrives in parts";
    LogWriteTimeout log_write_timeout Async ["progress"]
        "A timeout drops a slow write of the log."
        from "async" needs "a slow disk";
    ConnectUnderLock connect_under_lock Async ["throughput"]
        "A lock for all peers is held while one connects."
        from "async" needs "TCP, a follower that cannot be reached";
}

impl Mutant {
    /// All mutants, in the order of the catalogue.
    pub fn all() -> impl Iterator<Item = Mutant> {
        ROWS.iter().map(|row| row.mutant)
    }

    /// The mutant's row.
    pub fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    /// The mutant's name on the command line.
    pub fn name(self) -> &'static str {
        self.row().name
    }
}

impl std::fmt::Display for Mutant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Mutant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Mutant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// An unknown name of a mutant.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("unknown mutant `{name}`")]
pub struct UnknownMutant {
    name: String,
}

impl FromStr for Mutant {
    type Err = UnknownMutant;

    fn from_str(name: &str) -> Result<Self, UnknownMutant> {
        ROWS.iter()
            .find(|row| row.name == name)
            .map(|row| row.mutant)
            .ok_or_else(|| UnknownMutant { name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_variants_agree() {
        for row in ROWS {
            assert_eq!(row.name.parse(), Ok(row.mutant));
            assert_eq!(row.mutant.row().name, row.name);
            let camel: String =
                row.name.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
            assert_eq!(format!("{:?}", row.mutant), camel);
        }
        assert!("no_such_defect".parse::<Mutant>().is_err());
    }
}
