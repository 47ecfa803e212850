//! The bytes and the faults of both ends of a pipe.
//!
//! ```text
//!   write ──► held ──flush──► incoming of the other end ──► read
//! ```
//!
//! Invariants: a fault that loses bytes is permanent, and both ends learn of it, as with a socket. So correct code never waits for
//! ever because of one. No waker runs while the lock is held.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::sync::{Mutex, PoisonError};
use std::task::{Poll, Waker, ready};

use super::step::{Fault, Io};
use crate::alarm::{Alarm, Rule};
use crate::sequence::clock::Stopwatch;
use crate::step::CallId;
use crate::text::grouped;

/// Of the bytes that nobody has read. No sequence comes near it, but an endless writer must not fill the memory.
const CAPACITY_BYTES: usize = 1 << 20;

/// So many reads or writes are shortened. That covers a handshake or a header, and keeps large values cheap.
const SHORT_COUNTS: usize = 200;

/// So many reads and writes in a row that move nothing and do not wait are an endless loop, unless time passes.
const MOST_FUTILE_TRIES: u64 = 2_000;

/// 0 or 1.
pub(crate) type Side = usize;

/// The call in whose poll something happens. `None` stands for a task, a destructor or the declaration.
pub(crate) type Actor = Option<CallId>;

thread_local!(static ACTOR: Cell<Actor> = const { Cell::new(None) });

/// Attributes the reads and writes of this thread to a call, for as long as it lives. A waker cannot tell: combinators have their own.
pub(crate) struct Acting(());

impl Acting {
    pub(crate) fn begin(call: CallId) -> Self {
        ACTOR.set(Some(call));
        Self(())
    }
}

impl Drop for Acting {
    fn drop(&mut self) {
        ACTOR.set(None);
    }
}

pub(crate) struct Connection {
    pub(crate) names: [&'static str; 2],
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) ends: [End; 2],
    pub(crate) is_breakable: bool,
    /// [`Fault::Fail`] or [`Fault::Close`], once a read, write or flush has met it.
    broken_by: Option<Fault>,
    pub(crate) usage: Usage,
    futile: Futile,
    /// To be woken once the lock is free.
    woken: Vec<Waker>,
}

/// What has happened since the declaration.
#[derive(Clone, Default)]
pub(crate) struct Usage {
    /// An end has returned an error, a write of 0 bytes or an early end of the stream.
    pub(crate) has_failed: bool,
    pub(crate) readers: Vec<Actor>,
    /// A write or flush of theirs has failed.
    pub(crate) refused: Vec<Actor>,
}

#[derive(Default)]
pub(crate) struct End {
    pub(crate) held: Vec<u8>,
    /// Those who have written `held`, apart from the declaration.
    pub(crate) writers: Vec<Actor>,
    incoming: VecDeque<u8>,
    pub(crate) is_vectored: bool,
    is_unbuffered: bool,
    /// It writes nothing more.
    is_shut: bool,
    pub(crate) is_dropped: bool,
    /// One for each [`Io`].
    gates: [Gate; 3],
    /// Only the latest waker of each direction is kept, as the traits allow.
    pub(crate) reader: Option<(Waker, Actor)>,
    writer: Option<Waker>,
}

/// The faults of one [`Io`].
#[derive(Default)]
struct Gate {
    most_bytes: usize,
    short_counts_left: usize,
    bytes_until_stall: Option<usize>,
    bytes_until_break: Option<(usize, Fault)>,
}

/// The latest tries in a row that have neither moved a byte nor waited.
#[derive(Default)]
struct Futile {
    actor: Actor,
    tries: u64,
    since: Option<Stopwatch>,
    /// The end that is tried in an endless loop, and what it returns.
    endless: Option<(Side, Io, &'static str)>,
}

impl Connection {
    pub(super) fn new(names: [&'static str; 2]) -> Self {
        Self { names, state: Mutex::new(State { is_breakable: true, ..State::default() }) }
    }

    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let result = change(&mut state);
        let woken = std::mem::take(&mut state.woken);
        drop(state);

        woken.into_iter().for_each(Waker::wake);
        result
    }

    /// The same for the user's code, which it takes out of an endless loop. A timeout would need seconds for each replay.
    pub(super) fn poll<T>(&self, poll: impl FnOnce(&mut State) -> T) -> T {
        let (result, is_endless) = self.with(|state| (poll(state), state.futile.tries > MOST_FUTILE_TRIES));
        if is_endless
            && !std::thread::panicking()
            && let Some(alarm) = self.endless_loop()
        {
            alarm.raise();
        }
        result
    }

    /// A runtime catches the alarm that a task raises, so the sequence asks for it too.
    pub(crate) fn endless_loop(&self) -> Option<Alarm> {
        let (side, io, result) = self.with(|state| state.futile.endless)?;
        let subject = format!("{} of {}", io.noun(), self.names[side]);
        let tries = grouped(MOST_FUTILE_TRIES);
        let evidence = format!("a {subject} returns {result}, and is tried {tries} times in a row");
        Some(Alarm::new(Rule::NoRest, &subject, evidence))
    }
}

impl Gate {
    fn due_break(&self) -> Option<Fault> {
        self.bytes_until_break.filter(|(bytes, _)| *bytes == 0).map(|(_, fault)| fault)
    }

    fn is_stalled(&self) -> bool {
        self.bytes_until_stall == Some(0)
    }

    /// Returns how many of these bytes pass.
    fn pass(&mut self, mut bytes: usize) -> usize {
        if self.short_counts_left > 0 {
            self.short_counts_left -= 1;
            bytes = bytes.min(self.most_bytes);
        }
        let limits = [self.bytes_until_stall.as_mut(), self.bytes_until_break.as_mut().map(|it| &mut it.0)];
        bytes = limits.iter().flatten().fold(bytes, |bytes, limit| bytes.min(**limit));
        limits.into_iter().flatten().for_each(|limit| *limit -= bytes);
        bytes
    }
}

impl End {
    pub(crate) fn has_stall(&self) -> bool {
        self.gates.iter().any(|gate| gate.bytes_until_stall.is_some())
    }

    /// Whether a stall has had an effect, so that its end would have one too.
    pub(crate) fn is_held_up(&self) -> bool {
        let is_waiting = |io: Io| if io == Io::Read { self.reader.is_some() } else { self.writer.is_some() };
        Io::ALL.into_iter().any(|io| self.gates[io as usize].is_stalled() && is_waiting(io))
    }
}

/// The steps.
impl State {
    pub(crate) fn add_fault(&mut self, side: Side, io: Io, fault: Fault, after_bytes: usize) {
        let gate = &mut self.ends[side].gates[io as usize];
        match fault {
            Fault::Stall => gate.bytes_until_stall = Some(after_bytes),
            Fault::Shorten(most @ 1..) => (gate.most_bytes, gate.short_counts_left) = (most, SHORT_COUNTS),
            _ if gate.due_break().is_some() => {}
            _ => gate.bytes_until_break = Some((after_bytes, fault)),
        }
        // A stall that begins later ends the present one.
        let can_go_on =
            if fault == Fault::Stall { after_bytes > 0 } else { fault.breaks() && after_bytes == 0 };
        if can_go_on {
            self.wake(side, io);
        }
    }

    pub(crate) fn resume(&mut self, side: Side) {
        for io in Io::ALL {
            if self.ends[side].gates[io as usize].bytes_until_stall.take() == Some(0) {
                self.wake(side, io);
            }
        }
    }

    pub(crate) fn forget_declaration(&mut self) {
        self.usage = Usage::default();
        self.ends.iter_mut().for_each(|end| end.writers.clear());
    }

    pub(crate) fn pass_on_held_bytes(&mut self, side: Side) {
        self.ends[side].writers.clear();
        let held = std::mem::take(&mut self.ends[side].held);
        if !held.is_empty() {
            self.ends[1 - side].incoming.extend(&held);
            self.wake(1 - side, Io::Read);
        }
    }

    fn wake(&mut self, side: Side, io: Io) {
        let end = &mut self.ends[side];
        self.woken.extend(if io == Io::Read { end.reader.take().map(|it| it.0) } else { end.writer.take() });
    }
}

/// The user's code.
impl State {
    pub(super) fn stop_buffering(&mut self, side: Side) {
        self.ends[side].is_unbuffered = true;
        self.pass_on_held_bytes(side);
    }

    pub(super) fn drop_end(&mut self, side: Side) {
        self.ends[side].is_dropped = true;
        self.ends[side].is_shut = true;
        self.wake_all();
    }

    pub(super) fn read(&mut self, side: Side, waker: &Waker, most_bytes: usize) -> Poll<io::Result<Vec<u8>>> {
        add_actor(&mut self.usage.readers);
        if most_bytes == 0 {
            self.note_futile(side, Io::Read, "nothing, since its buffer is empty");
            return Poll::Ready(Ok(Vec::new()));
        }
        if let Some(fault) = self.ends[side].gates[Io::Read as usize].due_break() {
            self.ends[side].incoming.clear();
            self.break_by(fault);
        }

        let is_over = self.broken_by.is_some() || self.ends[1 - side].is_shut;
        let end = &mut self.ends[side];
        let gate = &mut end.gates[Io::Read as usize];
        if gate.is_stalled() || (end.incoming.is_empty() && !is_over) {
            end.reader = Some((waker.clone(), ACTOR.get()));
            return Poll::Pending;
        }
        if end.incoming.is_empty() {
            if self.broken_by == Some(Fault::Fail) {
                self.note_futile(side, Io::Read, "an error");
                return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
            }
            self.note_futile(side, Io::Read, "the end of the stream");
            return Poll::Ready(Ok(Vec::new()));
        }

        let count = gate.pass(most_bytes.min(end.incoming.len()));
        let bytes = end.incoming.make_contiguous()[..count].to_vec();
        let was_full = end.incoming.len() >= CAPACITY_BYTES;
        end.incoming.drain(..count);
        if was_full {
            self.wake(1 - side, Io::Write);
        }
        self.futile.tries = 0;
        Poll::Ready(Ok(bytes))
    }

    pub(super) fn write(
        &mut self,
        side: Side,
        waker: &Waker,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let most_parts = if self.ends[side].is_vectored { usize::MAX } else { 1 };
        let parts = parts.iter().filter(|part| !part.is_empty()).take(most_parts);
        let offered: usize = parts.clone().map(|part| part.len()).sum();
        if offered == 0 {
            self.note_futile(side, Io::Write, "0, since it has no bytes");
            return Poll::Ready(Ok(0));
        }

        if self.ends[side].gates[Io::Write as usize].due_break() == Some(Fault::Shorten(0)) {
            self.shut(side);
            self.refuse(side, Io::Write, "0");
            return Poll::Ready(Ok(0));
        }
        if let Err(error) = ready!(self.may_send(side, Io::Write, waker)) {
            self.refuse(side, Io::Write, "an error");
            return Poll::Ready(Err(error));
        }

        let end = &mut self.ends[side];
        let count = end.gates[Io::Write as usize].pass(offered);
        let full_length = end.held.len() + count;
        for part in parts {
            end.held.extend_from_slice(&part[..part.len().min(full_length - end.held.len())]);
        }
        add_actor(&mut end.writers);
        if end.is_unbuffered || end.held.len() >= CAPACITY_BYTES {
            self.pass_on_held_bytes(side);
        }
        self.futile.tries = 0;
        Poll::Ready(Ok(count))
    }

    pub(super) fn flush(&mut self, side: Side, waker: &Waker) -> Poll<io::Result<()>> {
        if self.ends[side].held.is_empty() {
            return Poll::Ready(Ok(()));
        }
        let result = ready!(self.may_send(side, Io::Flush, waker));
        match result {
            Ok(()) => self.pass_on_held_bytes(side),
            Err(_) => self.refuse(side, Io::Flush, "an error"),
        }
        Poll::Ready(result)
    }

    pub(super) fn shut_down(&mut self, side: Side, waker: &Waker) -> Poll<io::Result<()>> {
        ready!(self.flush(side, waker))?;
        if !self.ends[side].is_shut && !self.ends[1 - side].is_dropped {
            ready!(self.may_send(side, Io::Flush, waker))?;
        }
        self.shut(side);
        Poll::Ready(Ok(()))
    }

    fn may_send(&mut self, side: Side, io: Io, waker: &Waker) -> Poll<io::Result<()>> {
        if let Some(fault) = self.ends[side].gates[io as usize].due_break() {
            self.break_by(fault);
        }
        if self.broken_by == Some(Fault::Fail) {
            return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
        }
        if self.broken_by.is_some() || self.ends[side].is_shut || self.ends[1 - side].is_dropped {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }

        let is_full = io == Io::Write && self.ends[1 - side].incoming.len() >= CAPACITY_BYTES;
        if is_full || self.ends[side].gates[io as usize].is_stalled() {
            self.ends[side].writer = Some(waker.clone());
            return Poll::Pending;
        }
        Poll::Ready(Ok(()))
    }

    fn shut(&mut self, side: Side) {
        if self.broken_by.is_none() {
            self.pass_on_held_bytes(side);
        }
        self.ends[side].is_shut = true;
        self.wake(1 - side, Io::Read);
    }

    fn break_by(&mut self, fault: Fault) {
        if self.broken_by.is_none() {
            self.broken_by = Some(fault);
            self.usage.has_failed = true;
            self.wake_all();
        }
    }

    fn wake_all(&mut self) {
        for side in 0..2 {
            self.wake(side, Io::Read);
            self.wake(side, Io::Write);
        }
    }

    fn refuse(&mut self, side: Side, io: Io, result: &'static str) {
        self.usage.has_failed = true;
        add_actor(&mut self.usage.refused);
        self.note_futile(side, io, result);
    }

    fn note_futile(&mut self, side: Side, io: Io, result: &'static str) {
        let futile = &mut self.futile;
        if std::mem::replace(&mut futile.actor, ACTOR.get()) != ACTOR.get() {
            futile.tries = 0;
        }
        futile.tries += 1;
        if futile.tries == MOST_FUTILE_TRIES / 2 {
            futile.since = Some(Stopwatch::start());
        } else if futile.tries > MOST_FUTILE_TRIES {
            if futile.since.as_ref().is_some_and(Stopwatch::has_ticked) {
                futile.tries = 0;
            } else {
                futile.endless.get_or_insert((side, io, result));
            }
        }
    }

    /// Whether a flush of that end would bring its held bytes to the other one.
    pub(crate) fn could_flush(&self, side: Side) -> bool {
        !self.ends[side].held.is_empty() && self.broken_by.is_none() && !self.ends[1 - side].is_dropped
    }
}

fn add_actor(actors: &mut Vec<Actor>) {
    if !actors.contains(&ACTOR.get()) {
        actors.push(ACTOR.get());
    }
}
