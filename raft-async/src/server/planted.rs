//! Code of planted defects that need more than one line. Most of them move an effect into a separate task, so that
//! the state can change before it happens.
//!
//! Nothing here runs unless a mutant is planted. The correct code checks `planted.has(..)` and calls these functions.

use crate::disk::hard_state::HardState;
use crate::disk::image::Corrupt;
use crate::disk::segments::Segments;
use crate::disk::wal::{self, SegmentBytes};
use crate::entries::Entry;
use crate::halt::Halt;
use crate::mutant::Mutant;
use crate::rules;
use crate::server::election_timer::ElectionTimer;
use crate::server::leader::Leadership;
use crate::server::node::Node;
use crate::server::replicator::Replicator;
use crate::server::voter;
use crate::trace::{VoteReplySent, VoteRequestSent};
use crate::types::{Command, Index, Term};
use crate::wire::{Ballot, Message, VoteReply, VoteRequest};
use sim_io::fs;
use sim_runtime::{task, time};
use std::rc::Rc;
use std::time::Duration;

/// [`Mutant::CampaignBeforePersist`]: the new term takes effect at once and is saved later.
pub(crate) fn save_later(node: &Rc<Node>, state: HardState) {
    node.hard_state.set_unsaved(state);
    let node = node.clone();
    task("late save").spawn(async move { node.hard_state.save_current().await });
}

/// [`Mutant::CancelledSave`]: a slow save is cancelled, and treated as done.
pub(crate) async fn save_with_timeout(node: &Node, state: HardState) {
    let time_limit = node.config.heartbeat() / 4;
    let _ = time::timeout(time_limit, node.hard_state.save(state)).await;
    node.hard_state.set_unsaved(state);
}

/// [`Mutant::LogWriteTimeout`]: a slow write is dropped. Returns whether it was in time.
pub(crate) async fn write_with_timeout(node: &Node, files: &mut Segments) -> Result<bool, Halt> {
    let written = time::timeout(node.config.shortest_election_timeout(), files.write()).await;
    written.map_or(Ok(false), |written| written.map(|()| true))
}

/// [`Mutant::ReplyRelabelled`] and [`Mutant::BorrowedState`]: a vote is decided at once, but saved and answered in a
/// separate task while the role continues. The first replies with the term of the node at that time. The second resets
/// the node to its state at the decision.
pub(crate) fn answer_vote_in_task(node: &Rc<Node>, request: VoteRequest) -> bool {
    let (decided, granted) = voter::decide(node, &request);
    let end_of_log = node.log.last().index;
    let news = decided != node.hard_state.get();
    node.hard_state.set_unsaved(decided);
    let node = node.clone();
    task("vote").spawn(async move {
        if news {
            node.hard_state.save_current().await?;
        }
        let mut reply = VoteReply { term: decided.term, voter: node.me(), granted, pre_vote: false };
        if node.planted().has(Mutant::ReplyRelabelled) {
            reply.term = node.term();
        }
        if news && node.planted().has(Mutant::BorrowedState) {
            node.hard_state.set_unsaved(decided);
            node.log.shorten(end_of_log, decided.term);
        }
        let (term, to) = (reply.term.0, request.candidate.0.into());
        node.world.emit(VoteReplySent { term, to, granted: granted.into() });
        node.network.send(request.candidate, &Message::VoteReply(reply));
        Ok::<_, Halt>(())
    });
    granted
}

/// [`Mutant::SplitAppend`]: the index is chosen now, and the entry appended there later.
pub(crate) fn append_later(node: &Rc<Node>, term: Term, command: Command) -> Index {
    let index = node.log.last().index.next();
    let node = node.clone();
    task("append").spawn(async move {
        node.log.shorten(index.prev(), term);
        node.log.append(Entry { term, command });
    });
    index
}

/// [`Mutant::LeadAfterAwait`]: counts replicas after the sync of the own disk, without a check that the server still
/// leads.
pub(crate) fn commit_after_own_sync(node: &Rc<Node>, leadership: &Rc<Leadership>) {
    let awaited = node.log.last().index;
    let (node, leadership) = (node.clone(), leadership.clone());
    task("commit").spawn(async move {
        while node.log.durable() < awaited {
            time::sleep(Duration::from_millis(1)).await;
        }
        let replicated = leadership.replicated(&node, node.log.durable(), &mut Vec::new());
        let log = node.log.entries();
        let commit = rules::leader_commit(&log, replicated, node.term(), node.commit(), node.planted());
        drop(log);
        node.advance_commit(commit);
    });
}

/// [`Mutant::PurgedPrevIsConflict`]: deletes all entries if `prev` was compacted. Returns whether it was.
pub(crate) fn delete_purged(node: &Node, prev: Index) -> bool {
    let (base, is_purged) = (node.log.entries().base().last.index, node.log.entries().is_compacted(prev));
    // A heartbeat to a follower that has not replied refers to the start of the log.
    let conflicts = is_purged && prev > Index::ZERO;
    if conflicts {
        node.log.shorten(base, node.term());
    }
    conflicts
}

/// [`Mutant::InstallRacesApply`]: the committed entries that the applier has not reached yet.
pub(crate) fn entries_to_apply(node: &Node) -> Vec<(Index, Entry)> {
    let applied = node.pending_replies.applied();
    let count = node.commit().0.saturating_sub(applied.0) as usize;
    let log = node.log.entries();
    (applied.0 + 1..).map(Index).zip(log.batch(applied.next(), count).iter().copied()).collect()
}

/// [`Mutant::InstallRacesApply`]: applies these entries to the state of a snapshot that covers them.
pub(crate) fn apply_late(node: &Node, entries: &[(Index, Entry)]) {
    for (index, Entry { term, command }) in entries {
        node.machine.borrow_mut().apply(*index, *term, command);
    }
}

/// [`Mutant::ReapplyOnRestart`]: applies the entries in the files that the snapshot covers.
pub(crate) async fn reapply_files(node: &Node) -> Result<(), Halt> {
    let (dir, mut files) = (&node.config.dir, Vec::new());
    for entry in fs::read_dir(dir).await.map_err(Halt::DiskFailed)? {
        let name = entry.file_name();
        if let Some(number) = wal::segment_number(&name.to_string_lossy()) {
            files.push((number, fs::read(dir.join(name)).await.map_err(Halt::DiskFailed)?));
        }
    }
    files.sort_unstable();
    let segments: Vec<_> =
        files.iter().map(|(number, bytes)| SegmentBytes { number: *number, bytes }).collect();
    let covered = node.log.entries().base().last.index;
    let found = wal::recover(&segments, covered, node.planted()).map_err(Corrupt::Log)?;
    let entries = (found.before.0 + 1..).zip(&found.entries).take_while(|(index, _)| *index <= covered.0);
    for (index, Entry { term, command }) in entries {
        node.machine.borrow_mut().apply(Index(index), *term, command);
    }
    Ok(())
}

/// [`Mutant::ReplicatorOutlivesLeader`]: the replicator becomes a task that never stops.
pub(crate) fn replicate_forever(mut replicator: Replicator) {
    task("replicator").spawn(async move {
        loop {
            replicator.send_due();
            replicator.due().await;
        }
    });
}

/// [`Mutant::TimerOutlivesRole`]: the election timer of a follower expires although the server may have another role.
pub(crate) fn start_stray_timer(node: &Rc<Node>) {
    let node = node.clone();
    task("stray timer").spawn(async move {
        ElectionTimer::new(&node.world, &node.config).expired().await;
        let term = node.term().next();
        node.hard_state.save(HardState { term, voted_for: Some(node.me()) }).await?;
        let last = node.log.last();
        for to in node.others().iter() {
            let (last_index, last_term) = (last.index.0, last.term.0);
            node.world.emit(VoteRequestSent { term: term.0, to: to.0.into(), last_index, last_term });
            let request = VoteRequest { ballot: Ballot::Election, term, candidate: node.me(), last };
            node.network.send(to, &Message::VoteRequest(request));
        }
        Ok::<_, Halt>(())
    });
}
