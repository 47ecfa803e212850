//! The incarnation of a node behind a file handle or a call, and the future of its syncs.
//!
//! Invariants: a process that has ended does nothing more: every call of it is an error; a sync goes on when
//! nobody waits for it.
//! Not here: what the calls do (`file.rs`, `folders.rs`).

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use sim_runtime::device::DeviceApi;
use sim_runtime::trace::Payload;
use sim_runtime::waits::{Io, WaitMark};
use sim_runtime::{Handle, Owner};

use super::disk::{Disk, Place};
use super::disks::{Disks, State, note};
use super::errors;
use super::names::FileId;
use super::syncs::{Outcome, Target};
use super::volumes::DiskId;
use crate::moments::MomentKind;
use crate::records::{FileIoFailed, NameChanged};

/// The longest file of ext4 with blocks of 4 KiB.
pub(super) const LARGEST_BYTES: u64 = (1 << 44) - 4_096;

/// Stands for all folders where a disk fails file by file.
pub(super) const NAMES: FileId = FileId(0);

/// Who acts on which disk.
pub(super) struct Process {
    pub(super) world: Handle,
    pub(super) disks: Rc<Disks>,
    pub(super) owner: Owner,
    /// In place of the node's own disk.
    pub(super) volume: Option<u8>,
}

impl Process {
    /// The code that runs now.
    pub(super) fn current() -> Self {
        let world = Handle::current();
        let (disks, owner) = (world.device(), world.owner());
        Self { world, disks, owner, volume: None }
    }

    #[inline]
    pub(super) fn disk(&self) -> DiskId {
        DiskId { node: self.owner.node, volume: self.volume }
    }

    /// The number of a file in records.
    #[inline]
    pub(super) fn recorded(&self, id: FileId) -> FileId {
        self.disk().recorded(id)
    }

    /// Runs `act` on the disk, if this incarnation lives and the disk works.
    #[inline]
    pub(super) fn act<T>(&self, id: FileId, act: impl FnOnce(&mut State) -> io::Result<T>) -> io::Result<T> {
        if !self.world.is_live(self.owner) {
            return Err(errors::process_gone());
        }
        let mut state = self.disks.state();
        state.current_disk(&self.world, self.disk());
        let id = self.recorded(id);
        if state.strikes_io_error(&self.world, self.owner.node, id) {
            drop(state);
            self.note(FileIoFailed { file: id.0, full: 0 });
            return Err(errors::io_error());
        }
        act(&mut state)
    }

    /// As `act`, for what concerns names.
    pub(super) fn act_on_names<T>(&self, act: impl FnOnce(&mut Disk) -> io::Result<T>) -> io::Result<T> {
        self.act(NAMES, |state| act(state.disk(self.owner.node)))
    }

    #[inline]
    pub(super) fn note<P: Payload>(&self, payload: P) {
        note(&self.world, self.owner, payload);
    }

    /// Notes that a name belongs to a file now, or to none.
    pub(super) fn note_name(&self, place: &Place, id: Option<FileId>) {
        self.note(NameChanged { path: place.key, file: id.map_or(0, |id| self.recorded(id).0) });
        let mut state = self.disks.state();
        if let Some(names) = &mut state.kept_names {
            names.insert(place.key, place.name.to_string_lossy().into_owned());
            state.note_path(&self.world, self.disk(), (place.dir, &place.name), id);
        }
    }

    pub(super) fn note_initial(&self, place: &Place, id: FileId) {
        self.disks.state().note_initial(self.disk(), (place.dir, &place.name), id);
    }

    /// How many of `count` bytes can be written at `offset`: all, or what still fits on the disk and in the file.
    #[inline]
    pub(super) fn fitting(&self, state: &mut State, id: FileId, offset: u64, count: u64) -> io::Result<u64> {
        let count = count.min(LARGEST_BYTES.saturating_sub(offset));
        if count == 0 {
            return Err(errors::too_large());
        }
        match state.config(self.owner.node).capacity_bytes {
            None => Ok(count),
            Some(capacity) => self.fitting_on_disk(state, id, (offset, count), capacity),
        }
    }

    fn fitting_on_disk(
        &self,
        state: &mut State,
        id: FileId,
        (offset, count): (u64, u64),
        capacity: u64,
    ) -> io::Result<u64> {
        let room = capacity.saturating_sub(state.used_bytes(self.owner.node));
        let fitting = state.disk_at(self.disk()).content_mut(id).fitting(offset, count, room);
        if fitting < count {
            state.counters.full += 1;
            self.note(FileIoFailed { file: self.recorded(id).0, full: 1 });
        }
        if fitting == 0 { Err(errors::full()) } else { Ok(fitting) }
    }
}

/// Waits for a sync.
pub(super) struct Syncing<'a> {
    process: &'a Process,
    id: FileId,
    /// `None` once the outcome is known.
    slot: Option<usize>,
    /// In an examined run.
    wait: Option<WaitMark>,
}

impl<'a> Syncing<'a> {
    pub(super) fn start(process: &'a Process, id: FileId, target: Target) -> Self {
        let fate = process.pass_file(MomentKind::Sync, id);
        let slot = process.disks.start_sync(process, id, target, fate);
        Self { process, id, slot: Some(slot), wait: None }
    }
}

impl Future for Syncing<'_> {
    type Output = io::Result<()>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let process = self.process;
        if !process.world.is_live(process.owner) {
            return Poll::Ready(Err(errors::process_gone()));
        }
        let slot = self.slot.expect("not polled after it is ready");
        match process.disks.poll_sync(slot, cx.waker()) {
            None => {
                process.world.note_wait(cx.waker(), "fsync");
                self.wait = process.world.latest_wait();
                Poll::Pending
            }
            Some(outcome) => {
                self.slot = None;
                Poll::Ready(match outcome {
                    Outcome::Done => {
                        process.pass_file(MomentKind::Synced, self.id);
                        Ok(())
                    }
                    Outcome::Failed => Err(errors::io_error()),
                    Outcome::Gone => Err(errors::process_gone()),
                })
            }
        }
    }
}

impl Drop for Syncing<'_> {
    fn drop(&mut self) {
        if let Some(slot) = self.slot.take() {
            self.process.disks.abandon_sync(slot);
            self.wait.into_iter().for_each(|wait| self.process.world.note_dropped_io(Io::Sync, wait));
        }
    }
}
