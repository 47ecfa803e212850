//! Pending signals, masks, and the effects of signals without a handler.
//!
//! ```text
//!   send ──► pending ──a thread does not block it──► ignore, stop, terminate: at once
//!                                                 └► handle: when that thread goes on
//! ```
//!
//! As in Linux, a signal for a process is assigned to one thread, by preference the first. Other threads take it only when they
//! change their masks.
//!
//! Process 1 takes only the signals that it handles or awaits.
//! Not here: the start of a handler (`run`).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

use sim_ordered::OrderedMap;

use super::{Change, Ended, Process, Thread};
use crate::abi::{Disposition, Pid, SigAction, SigInfo, SigSet, Signal, Tid};
use crate::objects::Events;

/// The actions of a process. The real kernel has the same, because it builds the frames of handlers.
#[derive(Clone, Default)]
pub(crate) struct Actions(RefCell<OrderedMap<Signal, SigAction>>);

impl Actions {
    pub(crate) fn get(&self, signal: Signal) -> SigAction {
        self.0.borrow().get(&signal).copied().unwrap_or_default()
    }

    pub(crate) fn set(&self, signal: Signal, action: SigAction) {
        self.0.borrow_mut().insert(signal, action);
    }

    pub(crate) fn disposition(&self, signal: Signal) -> Disposition {
        self.get(signal).disposition(signal)
    }

    /// Ignored signals stay ignored.
    pub(crate) fn reset_handlers(&self) {
        let mut actions = self.0.borrow_mut();
        actions.retain(|_, action| action.handler == libc::SIG_IGN);
        actions
            .values_mut()
            .for_each(|action| *action = SigAction { handler: libc::SIG_IGN, ..SigAction::default() });
    }
}

/// The pending signals of a process or a thread. No queue is empty.
#[derive(Default)]
pub(crate) struct Pending(RefCell<OrderedMap<Signal, VecDeque<SigInfo>>>);

impl Pending {
    pub(crate) fn set(&self) -> SigSet {
        self.0.borrow().keys().fold(SigSet::default(), |set, signal| set | (*signal).into())
    }

    pub(crate) fn count(&self) -> usize {
        self.0.borrow().values().map(VecDeque::len).sum()
    }

    /// Keeps the signals for which `keep` returns true. It may change their details, as the overruns of a timer.
    pub(crate) fn retain(&self, mut keep: impl FnMut(&mut SigInfo) -> bool) {
        self.0.borrow_mut().retain(|_, queue| {
            queue.retain_mut(&mut keep);
            !queue.is_empty()
        });
    }

    fn push(&self, info: SigInfo) {
        let mut queues = self.0.borrow_mut();
        let queue = queues.entry(info.signal()).or_default();
        if queue.is_empty() || info.signal().is_realtime() || info.code == libc::SI_TIMER {
            queue.push_back(info);
        }
    }

    fn first(&self, among: SigSet) -> Option<Signal> {
        let candidates = self.set() & among;
        (candidates & SigSet::SYNCHRONOUS).lowest().or(candidates.lowest())
    }

    fn pop(&self, among: SigSet) -> Option<SigInfo> {
        let signal = self.first(among)?;
        let mut queues = self.0.borrow_mut();
        let info = queues.get_mut(&signal)?.pop_front();
        queues.retain(|_, queue| !queue.is_empty());
        info
    }
}

#[derive(Default)]
pub(crate) struct ThreadSignals {
    pub(crate) pending: Pending,
    /// The set of its `sigtimedwait`.
    pub(crate) awaited: Cell<SigSet>,
    /// Its latest fault, and the address of that instruction.
    pub(crate) last_fault: Cell<Option<(SigInfo, u64)>>,
    /// Its latest signal without a handler, for debuggers.
    pub(crate) last_unhandled: Cell<Option<SigInfo>>,
    mask: Cell<SigSet>,
    /// The mask to restore after a call with a temporary one.
    saved_mask: Cell<Option<SigSet>>,
    /// It looks for pending signals before it goes on.
    is_alerted: Cell<bool>,
}

impl ThreadSignals {
    pub(super) fn new(mask: SigSet) -> Self {
        Self { mask: Cell::new(mask), ..Self::default() }
    }
}

impl Process {
    /// Can be called from any task of the node. Does nothing if the process has ended.
    pub(crate) fn send_signal(&self, info: SigInfo) {
        self.send_signal_near(info, None);
    }

    /// The same, by preference for the thread `preferred`.
    pub(crate) fn send_signal_near(&self, info: SigInfo, preferred: Option<Tid>) {
        if self.enqueue(info, &self.pending) {
            self.assign(info.signal(), preferred);
        }
    }

    /// Removes these signals from the process and its threads.
    pub(crate) fn discard_signals(&self, set: SigSet) {
        let threads = self.threads.borrow();
        for pending in threads.values().map(|thread| &thread.signals.pending).chain([&self.pending]) {
            pending.0.borrow_mut().retain(|signal, _| !set.contains(*signal));
        }
    }

    /// Has the effects that no mask delays. Returns whether the signal is pending.
    fn enqueue(&self, info: SigInfo, pending: &Pending) -> bool {
        match info.number {
            _ if self.has_ended() => return false,
            libc::SIGKILL if self.id == Pid::INIT => return false,
            libc::SIGKILL => self.end(Ended::Killed(libc::SIGKILL)),
            libc::SIGCONT => self.continue_threads(),
            _ if SigSet::STOPPING.contains(info.signal()) => {
                self.discard_signals(Signal(libc::SIGCONT).into())
            }
            _ => {}
        }
        pending.push(info);
        self.machine().signal_sent.notify(Events::IN);
        true
    }

    fn assign(&self, signal: Signal, preferred: Option<Tid>) {
        let threads = self.threads.borrow();
        let mut candidates = preferred.and_then(|id| threads.get(&id)).into_iter().chain(threads.values());
        if let Some(thread) = candidates.find(|thread| thread.accepts(signal)) {
            thread.alert();
        }
    }

    /// Assigns these signals anew, because a thread no longer takes them.
    pub(crate) fn retarget_signals(&self, set: SigSet) {
        (self.pending.set() & set).iter().for_each(|signal| self.assign(signal, None));
    }

    fn stop_threads(&self, signal: Signal) {
        if signal.0 == libc::SIGSTOP || !self.machine().is_orphaned(self.group.get()) {
            self.is_stopped.set(true);
            self.stops.update(|stops| stops + 1);
            self.report(Change::Stopped(signal));
        }
    }

    fn continue_threads(&self) {
        self.discard_signals(SigSet::STOPPING);
        if self.is_stopped.take() {
            self.report(Change::Continued);
            for thread in self.threads() {
                thread.apply_default_actions();
                thread.waker.wake_by_ref();
            }
        }
    }
}

impl Thread {
    /// Can be called from any task of the node.
    pub(crate) fn send_signal(&self, info: SigInfo) {
        if self.process.enqueue(info, &self.signals.pending) && self.accepts(info.signal()) {
            self.alert();
        }
    }

    /// It is stopped at an instruction that has raised a signal. The report of a crash begins there, whatever a handler does.
    pub(crate) fn note_fault(&self, info: SigInfo) {
        self.signals.last_fault.set(self.real.registers().ok().map(|it| (info, it.instruction_pointer())));
    }

    pub(crate) fn mask(&self) -> SigSet {
        self.signals.mask.get()
    }

    pub(crate) fn set_mask(&self, mask: SigSet) {
        let old = self.signals.mask.replace(mask & !SigSet::UNBLOCKABLE);
        if old != self.mask() {
            self.signals.is_alerted.set(!(self.pending_signals() & !self.mask()).is_empty());
            self.process.retarget_signals(self.mask() & !old);
        }
    }

    pub(crate) fn set_temporary_mask(&self, mask: SigSet) {
        self.signals.saved_mask.set(Some(self.mask()));
        self.set_mask(mask);
    }

    /// Ends a temporary mask, if there is one.
    pub(crate) fn restore_mask(&self) {
        if let Some(mask) = self.signals.saved_mask.take() {
            self.set_mask(mask);
        }
    }

    /// Its own and those of the process.
    pub(crate) fn pending_signals(&self) -> SigSet {
        self.signals.pending.set() | self.process.pending.set()
    }

    /// Takes the next pending signal in `among`.
    pub(crate) fn take_signal(&self, among: SigSet) -> Option<SigInfo> {
        let info = self.signals.pending.pop(among).or_else(|| self.process.pending.pop(among))?;
        Some(self.process.timers.signal_taken(info))
    }

    /// The signal whose handler runs next. Signals without a handler take effect here.
    pub(crate) fn signal_to_handle(&self) -> Option<Signal> {
        self.apply_default_actions();
        if !self.signals.is_alerted.get() || !self.process.may_run() {
            return None;
        }
        let signal =
            self.signals.pending.first(!self.mask()).or_else(|| self.process.pending.first(!self.mask()));
        self.signals.is_alerted.set(signal.is_some());
        signal
    }

    pub(crate) fn has_signal_to_handle(&self) -> bool {
        self.signal_to_handle().is_some()
    }

    /// Changes mask and action for the start of a handler. Returns the mask that its return restores.
    pub(crate) fn begin_handler(&self, signal: Signal) -> SigSet {
        let action = self.process.actions.get(signal);
        let saved = self.signals.saved_mask.take().unwrap_or(self.mask());
        let own = if action.has(libc::SA_NODEFER) { SigSet::default() } else { signal.into() };
        if action.has(libc::SA_RESETHAND) {
            self.process.actions.set(signal, SigAction { handler: libc::SIG_DFL, ..action });
        }
        self.set_mask(self.mask() | action.mask | own);
        saved
    }

    fn accepts(&self, signal: Signal) -> bool {
        (!self.mask() | self.signals.awaited.get()).contains(signal)
    }

    fn alert(&self) {
        self.signals.is_alerted.set(true);
        if self.has_signal_to_handle() {
            self.waker.wake_by_ref();
        }
    }

    fn apply_default_actions(&self) {
        if !self.signals.is_alerted.get() {
            return;
        }
        for signal in (self.pending_signals() & !self.mask()).iter() {
            let disposition = self.process.actions.disposition(signal);
            if disposition == Disposition::Handle || !self.process.may_run() {
                continue;
            }
            let mut is_abort = false;
            while let Some(info) = self.take_signal(signal.into()) {
                self.signals.last_unhandled.set(Some(info));
                is_abort |=
                    (info.number, info.code, info.pid) == (libc::SIGABRT, libc::SI_TKILL, Pid::INIT.0);
            }
            match disposition {
                // In Linux, `abort` would go on to an invalid instruction, and SIGSEGV would hide the cause.
                _ if self.process.id == Pid::INIT && !is_abort => {}
                Disposition::Stop => self.process.stop_threads(signal),
                Disposition::Terminate => self.process.end(Ended::Killed(signal.0)),
                Disposition::Ignore | Disposition::Handle => {}
            }
        }
    }
}
