//! How an entry of a recording follows from the program: as backtraces.
//!
//! ```text
//!   sleep(..) ──► timer fires ──► task runs          sender.send(..) ──► task runs
//! ```
//!
//! Timers and the scheduler run outside the program. What they do follows from a call that the program made earlier, so
//! those calls are numbered, and a later run of the same timeline takes the backtrace of the one that matters.

use std::backtrace::Backtrace;

use serde::{Deserialize, Serialize};
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::ambient::HostCall;
use sim_runtime::frames::Frames;

use super::divergence::HostCallNote;
use super::generator::Generator;

/// The number of a call that sets a timer, wakes a task or spawns one; 0 for none.
pub(super) type Call = u64;

/// So many lines are given at which a task has waited.
const MOST_STOPS: usize = 3;

/// A generator is looked for among so many readings of the clock. To name the frames of each takes a millisecond or more.
const MOST_READINGS: usize = 256;

/// Numbers calls, and knows what follows from them.
#[derive(Debug, Default)]
pub(super) struct Calls {
    latest: Call,
    /// The call that set the timer which fires now.
    firing: Call,
    /// By the slot of the task.
    woke: Vec<Call>,
    /// By deadline and the slot of the task that waits.
    timers: OrderedMap<(u64, u32), Call>,
}

impl Calls {
    /// The program waits until `deadline_ns`.
    pub(super) fn set_timer(&mut self, deadline_ns: u64, slot: u32) -> Call {
        self.latest += 1;
        self.timers.insert((deadline_ns, slot), self.latest);
        self.latest
    }

    /// A timer fires that wakes the task of `slot`, if that is known.
    pub(super) fn fire(&mut self, now_ns: u64, slot: Option<u32>) -> Call {
        while self.timers.first_key_value().is_some_and(|((deadline_ns, _), _)| *deadline_ns < now_ns) {
            // It was cancelled.
            self.timers.pop_first();
        }
        let (first, last) = slot.map_or((0, u32::MAX), |slot| (slot, slot));
        let key = self.timers.range((now_ns, first)..=(now_ns, last)).next().map(|(key, _)| *key);
        self.firing = key.and_then(|key| self.timers.remove(&key)).unwrap_or(0);
        if let Some(slot) = slot {
            self.note_wake(slot, self.firing);
        }
        self.firing
    }

    /// The task of `slot` is woken, by the program or by what a timer calls.
    pub(super) fn wake(&mut self, slot: u32, is_by_program: bool) -> Call {
        self.latest += u64::from(is_by_program);
        let call = if is_by_program { self.latest } else { self.firing };
        self.note_wake(slot, call);
        call
    }

    /// The program spawns the task of `slot`.
    pub(super) fn spawn(&mut self, slot: u32) -> Call {
        self.poll(slot);
        self.wake(slot, true)
    }

    /// The task runs. Returns the call that woke it.
    pub(super) fn poll(&mut self, slot: u32) -> Call {
        self.woke.get_mut(slot as usize).map(std::mem::take).unwrap_or(0)
    }

    /// Of several wakes before it runs, the first counts.
    fn note_wake(&mut self, slot: u32, call: Call) {
        let slot = slot as usize;
        if self.woke.len() <= slot {
            self.woke.resize(slot + 1, 0);
        }
        if self.woke[slot] == 0 {
            self.woke[slot] = call;
        }
    }
}

/// The entry whose origin is wanted.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(super) struct Mark {
    /// Its index among the entries that are compared.
    pub(super) entry: usize,
    /// The call that it follows from.
    pub(super) call: Call,
}

impl Mark {
    /// No entry has it, so the search sees all host calls of the run.
    pub(super) const END: Self = Self { entry: usize::MAX, call: 0 };
}

/// Where a marked entry comes from.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Origin {
    /// The backtrace of the entry.
    pub(super) entry: String,
    /// The backtrace of the call that it follows from.
    pub(super) call: String,
    /// The latest use of each host call before it; the task's own, if there is one.
    pub(super) host_calls: Vec<HostCallNote>,
    /// Whether `futures::select!` shuffled branches; `None` when that cannot be told.
    pub(super) is_shuffled: Option<bool>,
    /// The backtrace of the latest such macro in which a task waited; that of the task of the entry, if there is one.
    pub(super) select: String,
    /// The lines of the program at which the task of the entry has last waited, the latest first.
    pub(super) stops: Vec<String>,
    /// With [`Mark::END`]: a generator that has seeded itself from the clock, and the line of that draw.
    pub(super) seeded_by_clock: Option<(Generator, String)>,
}

impl Origin {
    /// Whether a line of the program made the entry.
    pub(super) fn is_in_program(&self) -> bool {
        Frames::parse(&self.entry).program_line().is_some()
    }
}

/// Looks for the origin of one entry while a run is recorded.
#[derive(Default, Debug)]
pub(super) struct Search {
    mark: Mark,
    entry: Option<Backtrace>,
    call: Option<Backtrace>,
    /// The latest use by each task.
    host_calls: OrderedMap<(HostCall, u32), HostCallUsed>,
    /// The latest wait of each task for each reason, with its number.
    waits: OrderedMap<(u32, &'static str), (u64, Backtrace)>,
    /// The first ones of the monotonic clock, with [`Mark::END`].
    readings: Vec<Backtrace>,
    uses: u64,
    /// The task of the entry.
    task: u32,
}

#[derive(Debug)]
struct HostCallUsed {
    number: u64,
    what: String,
    backtrace: Backtrace,
}

impl Search {
    pub(super) fn new(mark: Mark) -> Self {
        Self { mark, ..Self::default() }
    }

    #[inline(never)]
    pub(super) fn at_entry(&mut self, index: usize, task: u32) {
        if self.mark.entry == index {
            (self.entry, self.task) = (Some(Backtrace::force_capture()), task);
        }
    }

    #[inline(never)]
    pub(super) fn at_call(&mut self, call: Call) {
        if call != 0 && self.mark.call == call && self.call.is_none() {
            self.call = Some(Backtrace::force_capture());
        }
    }

    #[inline(never)]
    pub(super) fn at_host_call(&mut self, host_call: HostCall, what: &[u8], task: u32) {
        if self.entry.is_some() {
            return;
        }
        if self.mark == Mark::END && host_call == HostCall::Monotonic && self.readings.len() < MOST_READINGS {
            self.readings.push(Backtrace::force_capture());
        }
        self.uses += 1;
        let what = String::from_utf8_lossy(what).into_owned();
        let used = HostCallUsed { number: self.uses, what, backtrace: Backtrace::force_capture() };
        self.host_calls.insert((host_call, task), used);
    }

    #[inline(never)]
    pub(super) fn at_wait(&mut self, reason: &'static str, task: u32) {
        if self.entry.is_none() {
            self.uses += 1;
            self.waits.insert((task, reason), (self.uses, Backtrace::force_capture()));
        }
    }

    /// The choice of a `futures::select!` leaves no entry, and may show much later. But the macro is on the stack whenever a branch waits.
    fn select(&self) -> Option<String> {
        let mut waits: Vec<_> = self.waits.iter().collect();
        waits.compact_sort_by_key(|((task, _), (number, _))| (*task == self.task, *number));
        waits.iter().rev().find_map(|(_, (_, backtrace))| {
            let text = backtrace.to_string();
            let (_, callers) = text.split_once("async_await/select_mod.rs")?.1.split_once('\n')?;
            Frames::parse(callers).program_line().map(|_| callers.to_owned())
        })
    }

    fn stops(&self) -> Vec<String> {
        let mut waits = Vec::from_iter(self.waits.iter().filter(|((task, _), _)| *task == self.task));
        waits.compact_sort_by_key(|(_, (number, _))| *number);

        let line_of = |backtrace: &Backtrace| Frames::parse(&backtrace.to_string()).program_line();
        let mut lines =
            Vec::from_iter(waits.iter().rev().filter_map(|(_, (_, backtrace))| line_of(backtrace)));
        lines.dedup();
        lines.truncate(MOST_STOPS);
        lines
    }

    pub(super) fn into_origin(self, is_shuffled: Option<bool>) -> Origin {
        let select = is_shuffled.filter(|is| *is).and_then(|_| self.select()).unwrap_or_default();
        let stops = self.stops();
        let seeded_by_clock = self.readings.iter().find_map(|backtrace| {
            let frames = Frames::parse(&backtrace.to_string());
            Generator::called_in(&frames).zip(frames.program_line())
        });
        let text = |backtrace: Option<Backtrace>| backtrace.map(|b| b.to_string()).unwrap_or_default();
        let latest = |host_call: HostCall| {
            let own = self.host_calls.get(&(host_call, self.task));
            let others = self.host_calls.range((host_call, 0)..=(host_call, u32::MAX)).map(|(_, used)| used);
            own.or_else(|| others.max_by_key(|used| used.number)).map(|used| HostCallNote {
                host_call: host_call.name().to_owned(),
                what: used.what.clone(),
                count: 1,
                task: String::new(),
                backtrace: used.backtrace.to_string(),
            })
        };
        let host_calls = HostCall::ALL.into_iter().filter_map(latest).collect();
        Origin {
            entry: text(self.entry),
            call: text(self.call),
            host_calls,
            is_shuffled,
            select,
            stops,
            seeded_by_clock,
        }
    }
}
