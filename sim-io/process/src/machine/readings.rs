//! The clocks that threads see. Each reading by an executable moves them, although virtual time stands still while a thread runs.
//!
//! ```text
//!   reading = virtual time + lead        each reading adds to the lead, and virtual time that passes uses it up
//! ```
//!
//! Invariant: all processes of a machine share one lead, so no reading is earlier than one before it. A timeout begins at the lead.
//! Not here: the delay of a thread that has reached the largest lead (`pace`).

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

use sim_io::simulation::{CurrentPhase, Phase};
use sim_runtime::Handle;
use sim_world::circumstances::{Current, Style};

use super::pace::FREE_READINGS;
use super::process::AddressSpace;
use super::{Machine, Thread};
use crate::native::memory::Memory;
use crate::native::vdso::{self, WatchedClock};
use crate::objects::clock::Clock;

/// Programs that time a piece of work to size the next one overshoot by far if it seems to take much less. Others double the
/// work until it takes longer than a microsecond.
const READING_TAKES: Duration = Duration::from_nanos(1_024);
pub(super) const LARGEST_LEAD: Duration = READING_TAKES.saturating_mul(FREE_READINGS);
/// So many readings are watched before calls have to pay for more. They take about 20 ms.
const FREE_WATCHED: u64 = 1_000;

#[derive(Default)]
pub(super) struct Readings {
    /// The earliest result of the next reading of the monotonic clock, apart from the readings of `reader`.
    next: Cell<Duration>,
    reader: RefCell<Option<Reader>>,
    /// The last result of `rdtsc`.
    time_stamp: Cell<u64>,
}

/// The executable that ran last. Its vDSO counts its readings, and is read only when they matter: that costs a system call.
struct Reader {
    space: Weak<AddressSpace>,
    memory: Memory,
    /// The monotonic time in its vDSO.
    time: Duration,
}

/// What the vDSO of an address space holds: the global time, the phase and the processor, and the lead.
#[derive(Default)]
pub(super) struct ShownClocks {
    moment: Cell<Option<(u64, Phase, u32)>>,
    lead: Cell<Duration>,
}

impl Machine {
    /// How far readings are ahead of virtual time. To be called also before the memory of a process goes away.
    pub(crate) fn lead(&self) -> Duration {
        let (readings, now) = (&self.readings, Clock::Monotonic.now());
        if let Some(reader) = readings.reader.take()
            && now < reader.time + 2 * LARGEST_LEAD
            && let Some(space) = reader.space.upgrade()
            && let Ok(lead) = vdso::lead(reader.memory)
        {
            space.shown_clocks.lead.set(lead);
            // A program can write to the page.
            readings.next.set(readings.next.get().max(reader.time + lead.min(2 * LARGEST_LEAD)));
        }
        readings.next.get().saturating_sub(now)
    }
}

impl Thread {
    fn is_executable(&self) -> bool {
        self.process.space.borrow().image.executable.is_some()
    }

    /// Whether each reading of a clock is a call.
    pub(crate) fn switches_at_clocks(&self) -> bool {
        self.process.launch.timing.switches_at_clocks && self.is_executable()
    }

    /// A reading by a system call or a trap.
    pub(crate) fn read_clock(&self, clock: &Clock) -> Duration {
        if matches!(clock, Clock::Cpu(_)) {
            return clock.now();
        }
        let machine = self.process.machine();
        let lead = machine.lead();
        if self.is_executable() {
            machine.readings.next.set(Clock::Monotonic.now() + lead + READING_TAKES);
        }
        clock.now() + lead
    }

    /// The time stamp counter counts nanoseconds. No two readings are equal, because programs divide by their difference.
    pub(crate) fn read_time_stamp(&self) -> u64 {
        let now_ns = self.read_clock(&Clock::Monotonic).as_nanos() as u64;
        let time_stamp = &self.process.machine().readings.time_stamp;
        time_stamp.set((time_stamp.get() + 1).max(now_ns));
        time_stamp.get()
    }

    /// The clocks before whose readings it may be delayed. Each such reading costs a call, so other calls must pay for them.
    fn watched_clocks(&self) -> &'static [WatchedClock] {
        let current = Current::of(&Handle::current());
        let given = current.given.borrow();
        let Some(lateness) = &given.lateness else { return &[] };

        let is_paid = current.watched_readings.get() < FREE_WATCHED + self.process.machine().calls.get() / 8;
        match lateness.style {
            _ if !is_paid || !lateness.is_for_all_threads && !self.has_no_rival() => &[],
            Style::WakeUps => &[],
            Style::Milliseconds | Style::Seconds => &[WatchedClock::Wall],
            Style::Readings => &[WatchedClock::Wall, WatchedClock::Monotonic],
        }
    }

    /// Updates the vDSO before the thread runs.
    pub(crate) fn show_clocks(&self) {
        let (world, machine, space) = (Handle::current(), self.process.machine(), self.process.space());
        let (phase, processor) = (world.device::<CurrentPhase>().get(), self.scheduling.get().processor());
        let moment = Some((world.now_ns(), phase, processor));
        let is_same_moment = space.shown_clocks.moment.replace(moment) == moment;
        let reader = &machine.readings.reader;
        if is_same_moment
            && reader.borrow().as_ref().is_some_and(|reader| reader.space.as_ptr() == Rc::as_ptr(&space))
        {
            return;
        }
        let (lead, time, memory) = (machine.lead(), Clock::Monotonic.now(), self.process.memory);
        if space.shown_clocks.lead.replace(lead) != lead || !is_same_moment {
            let left = LARGEST_LEAD.saturating_sub(lead).as_nanos() / READING_TAKES.as_nanos();
            let data = vdso::Data {
                monotonic_ns: time.as_nanos() as u64,
                wall_ns: Clock::Wall.now().as_nanos() as u64,
                lead_ns: lead.as_nanos() as u64,
                reading_ns: if self.is_executable() { READING_TAKES.as_nanos() as u64 } else { 0 },
                phase: phase as u64,
                processor: processor.into(),
                free_readings: if self.switches_at_clocks() { 0 } else { left as i64 },
                watched_clocks: self.watched_clocks().iter().map(|clock| 1 << *clock as u64).sum(),
            };
            // A process that is gone needs no time.
            let _ = data.write(memory);
        }
        if self.is_executable() {
            reader.replace(Some(Reader { space: Rc::downgrade(&space), memory, time }));
        }
    }
}
