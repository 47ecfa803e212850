//! Syncs in flight: decides how long each takes and whether it fails, and then makes its data durable.
//!
//! ```text
//!   start ──► PendingSync { what it covers, how far it is } ──timer──► finish: land, or fail ──► wake whoever waits
//!                       └─ held while its disk stalls or its machine is frozen (`disk_fault.rs`)
//! ```
//!
//! Invariants: a sync whose future is dropped goes on, for the kernel does; a kill does not end it, a power loss
//! does; wakers are woken and dropped outside the borrow.
//! Not here: which bytes and names it covers (`content.rs`, `names.rs`), the future (`process.rs`).

use std::task::Waker;

use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::probe::{Moment, WindowId, close_window, open_window};
use sim_runtime::timer::TimerKey;
use sim_runtime::{Handle, NodeId, Owner};

use super::config::{FSYNC, FSYNC_ERROR, SLOW, STALL};
use super::disks::{Disks, State, note};
use super::journal::Commit;
use super::names::FileId;
use super::power::Covers;
use super::process::Process;
use super::volumes::DiskId;
use crate::moments::Fate;
use crate::records::{DirSynced, FsyncDone, FsyncFailed, FsyncLied, FsyncStarted};

/// The window in which a crash meets an fsync half done.
pub const FSYNC_IN_FLIGHT: Moment = Moment::new("fsync in flight");

/// What a sync makes durable.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Target {
    /// The bytes of a file and its length; with `all`, what else the file system knows of it, too.
    Data { all: bool },
    /// The whole pages `start..end` of a file, and the length that they need. `all` is as for `Data`.
    Pages { start: u64, end: u64, all: bool },
    /// All files and names.
    Disk,
    /// The names in a folder, whose path has this hash.
    Names(u64),
}

/// How a sync came out.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Outcome {
    Done,
    Failed,
    /// The power failed before.
    Gone,
}

/// A sync in flight, or one whose outcome nobody has fetched yet.
#[derive(Debug)]
pub(super) struct PendingSync {
    pub(super) owner: Owner,
    disk: DiskId,
    target: Target,
    covers: Covers,
    /// Of the journal, if there is one.
    commit: Option<Box<Commit>>,
    fails: bool,
    window: WindowId,
    pub(super) progress: SyncTimer,
    pub(super) waiting: Option<Waker>,
    pub(super) outcome: Option<Outcome>,
    abandoned: bool,
}

/// How far a sync in flight is.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum SyncTimer {
    Running {
        timer: TimerKey,
        done_ns: u64,
    },
    /// The disk stalls or the machine is frozen.
    Held {
        left_ns: u64,
    },
}

impl SyncTimer {
    pub(super) fn running(world: &Handle, slot: usize, done_ns: u64) -> Self {
        Self::Running { timer: world.at(done_ns, Disks::ID, slot as u64), done_ns }
    }
}

impl State {
    /// How long a sync that begins now takes.
    fn sync_ns(&mut self, world: &Handle, node: NodeId) -> u64 {
        let key = u64::from(node.0);
        let config = self.config(node);
        let (low, high) = (config.fsync_min_us * 1_000, config.fsync_max_us * 1_000);
        let mut takes_ns = world.sample(FSYNC, key).range(low, high.max(low));
        let (mut slow, mut stalls) = (false, false);
        if config.slow_per_million > 0 {
            let sample = world.sample(SLOW, key);
            slow = sample.split(0).chance(config.slow_per_million);
            if slow {
                takes_ns *= sample.split(1).range(2, config.slow_factor_max.max(2));
            }
        }
        if config.stall_per_million > 0 {
            let sample = world.sample(STALL, key);
            stalls = sample.split(0).chance(config.stall_per_million);
            if stalls {
                let (low, high) = (config.stall_min_ms, config.stall_max_ms.max(config.stall_min_ms));
                takes_ns += sample.split(1).range(low * 1_000_000, high * 1_000_000);
            }
        }
        self.counters.slow_fsyncs += u64::from(slow);
        self.counters.stalls += u64::from(stalls);
        takes_ns
    }

    fn sync_fails(&mut self, world: &Handle, node: NodeId, target: Target) -> bool {
        let disk = self.disk(node);
        if matches!(target, Target::Data { .. } | Target::Pages { .. }) && disk.failing_fsyncs > 0 {
            disk.failing_fsyncs -= 1;
            return true;
        }
        let per_million = self.config(node).fsync_error_per_million;
        per_million > 0 && world.sample(FSYNC_ERROR, u64::from(node.0)).chance(per_million)
    }
}

#[doc(hidden)]
impl Disks {
    /// Starts a sync; its number is for [`Disks::poll_sync`] and [`Disks::abandon_sync`].
    pub(super) fn start_sync(&self, process: &Process, id: FileId, target: Target, fate: Fate) -> usize {
        let (world, owner) = (&process.world, process.owner);
        let (takes_ns, fails) = {
            let mut state = self.state();
            (
                state.sync_ns(world, owner.node) + if let Fate::Late { by_ns } = fate { by_ns } else { 0 },
                state.sync_fails(world, owner.node, target) || fate == Fate::Fails,
            )
        };
        let done_ns = world.now_ns() + takes_ns;
        let window = open_window(world, owner, FSYNC_IN_FLIGHT, Some(takes_ns));
        let slot = {
            let mut state = self.state();
            let disk = state.current_disk(world, process.disk());
            disk.inode_mut(id).held += 1;
            let upto = match target {
                Target::Data { .. } | Target::Pages { .. } => disk.content_mut(id).next_ordinal(),
                Target::Names(_) | Target::Disk => disk.journal.next(),
            };
            let commit = match target {
                Target::Disk => Some(disk.begin_full_commit()),
                _ if !disk.journal.is_active => None,
                Target::Data { all } => disk.begin_file_commit(id, &(0..u64::MAX), all),
                Target::Pages { start, end, all } => disk.begin_file_commit(id, &(start..end), all),
                Target::Names(_) => disk.begin_folder_commit(),
            };
            let commit = commit.map(Box::new);
            let own = state.disk(owner.node);
            let (holds, frozen) = (own.holds_syncs(), own.frozen);
            state.count_held(holds.into(), frozen);
            let entry = state.syncs.vacant_entry();
            let slot = entry.key();
            let progress = if holds {
                SyncTimer::Held { left_ns: takes_ns }
            } else {
                SyncTimer::running(world, slot, done_ns)
            };
            let covers = Covers { id, upto };
            let (waiting, outcome, abandoned) = (None, None, false);
            entry.insert(PendingSync {
                owner,
                disk: process.disk(),
                target,
                covers,
                commit,
                fails,
                window,
                progress,
                waiting,
                outcome,
                abandoned,
            });
            slot
        };
        note(world, owner, FsyncStarted { file: process.recorded(id).0, done_ns });
        slot
    }

    /// How the sync came out, once; until then, `waker` is woken when that is known.
    pub(super) fn poll_sync(&self, slot: usize, waker: &Waker) -> Option<Outcome> {
        let mut state = self.state();
        let sync = &mut state.syncs[slot];
        if let Some(outcome) = sync.outcome {
            state.syncs.remove(slot);
            return Some(outcome);
        }
        let stale = match &sync.waiting {
            Some(waiting) if waiting.will_wake(waker) => None,
            _ => sync.waiting.replace(waker.clone()),
        };
        drop(state);
        drop(stale);
        None
    }

    /// Nobody waits for it any more; the kernel goes on.
    pub(super) fn abandon_sync(&self, slot: usize) {
        let mut state = self.state();
        let sync = &mut state.syncs[slot];
        let stale = sync.waiting.take();
        if sync.outcome.is_some() {
            state.syncs.remove(slot);
        } else {
            sync.abandoned = true;
            state.counters.abandoned += 1;
        }
        drop(state);
        drop(stale);
    }

    /// A sync is done.
    pub(super) fn finish_sync(&self, world: &Handle, slot: usize) {
        let mut guard = self.state();
        let state = &mut *guard;
        let Some(sync) = state.syncs.get_mut(slot) else { return };
        let commit = sync.commit.take();
        let PendingSync { owner, disk: at, target, covers: Covers { id, upto }, fails, window, .. } = *sync;
        let lies = state.config(owner.node).lying_fsync && !fails;
        let disk = state.current_disk(world, at);
        match target {
            _ if lies => {}
            Target::Data { .. } if fails => disk.content_mut(id).drop_data(upto),
            Target::Data { .. } => disk.content_mut(id).land(upto),
            Target::Pages { start, end, .. } if fails => disk.content_mut(id).drop_range(upto, &(start..end)),
            Target::Pages { start, end, .. } => disk.content_mut(id).land_range(upto, &(start..end)),
            Target::Disk => {}
            Target::Names(_) if fails || commit.is_some() => {}
            Target::Names(_) => {
                let synced = disk.pending.take_synced(id, upto);
                synced.into_iter().for_each(|change| disk.make_durable(change));
            }
        }
        if let Some(commit) = commit.filter(|_| !lies && !fails) {
            disk.finish_commit(*commit);
        }
        disk.release(id);
        state.disk(owner.node).ended_syncs += 1;
        let sync = &mut state.syncs[slot];
        let waiting = sync.waiting.take();
        sync.outcome = Some(if fails { Outcome::Failed } else { Outcome::Done });
        if sync.abandoned {
            state.syncs.remove(slot);
        }
        let counters = &mut state.counters;
        counters.after_kill += u64::from(!world.is_live(owner));
        counters.fsync_errors += u64::from(fails);
        counters.fsync_lies += u64::from(lies);
        match target {
            Target::Data { .. } | Target::Pages { .. } | Target::Disk => counters.fsyncs += 1,
            Target::Names(_) => counters.dir_syncs += 1,
        }
        drop(guard);

        close_window(world, window);
        let file = at.recorded(id).0;
        match target {
            _ if lies => world.emit_for(owner, FsyncLied { file }),
            _ if fails => world.emit_for(owner, FsyncFailed { file }),
            Target::Data { .. } | Target::Pages { .. } | Target::Disk => {
                world.emit_for(owner, FsyncDone { file })
            }
            Target::Names(dir) => world.emit_for(owner, DirSynced { dir }),
        }
        if let Some(waiting) = waiting {
            world.wake(waiting);
        }
    }

    /// The number of syncs of `node` that have ended in this run.
    pub fn ended_syncs(&self, node: NodeId) -> u64 {
        self.state().disk(node).ended_syncs
    }

    /// A machine that was frozen has gone down: its next process finds it going.
    pub(super) fn thaw(&self, world: &Handle, node: NodeId) {
        let mut state = self.state();
        if std::mem::take(&mut state.disk(node).frozen) {
            state.hold_or_release(world, node);
        }
    }

    /// Ends the syncs in flight of a node whose power failed.
    pub(super) fn end_flights(&self, world: &Handle, node: NodeId) -> (Vec<(DiskId, Covers)>, Vec<Waker>) {
        let (mut covers, mut wakers, mut in_volumes) = (Vec::new(), Vec::new(), Vec::new());
        let mut state = self.state();
        state.syncs.retain(|_, sync| {
            if sync.owner.node != node || sync.outcome.is_some() {
                return true;
            }
            if let SyncTimer::Running { timer, .. } = sync.progress {
                world.cancel(timer);
            }
            if !sync.fails {
                covers.push((sync.disk, sync.covers));
            }
            in_volumes.extend(sync.disk.volume.map(|_| (sync.disk, sync.covers.id)));
            sync.outcome = Some(Outcome::Gone);
            wakers.extend(sync.waiting.take());
            !sync.abandoned
        });
        // A volume may keep its power, and with it the count of handles.
        in_volumes.into_iter().for_each(|(at, id)| state.disk_at(at).release(id));
        (covers, wakers)
    }
}
