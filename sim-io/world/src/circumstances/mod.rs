//! The circumstances of a test command that differ between real runs, apart from the order of its threads.
//!
//! | part | without it |
//! |---|---|
//! | the time at which the run starts | that of the simulation |
//! | the order in which folders list their entries | by name |
//! | random bytes, and so the seeds of hash tables | those of the seed |
//! | [`Lateness`] | no wake-up is late, and no time passes between two readings of a clock |
//! | a [`Selection`] of its tests | all tests run |
//! | late jobs of tokio's blocking pool | the fault `hold_threads` holds threads anywhere |
//!
//! Each part is an override of the timeline. Invariant: the first three do not depend on the seed or on each other, so a search for
//! the cause of a failure can change one alone.
//! Not here: their effects (the crate `sim-process`), and that search (`causes` in crate `sim-diagnosis`).

pub mod calendar;
mod draw;

use std::cell::{Cell, RefCell};
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runtime::condition::{Override, Set};

/// The counter of delays.
pub const COUNTER: &str = "threads delayed";
/// A loaded machine stops a thread for about this long.
pub const LONGEST_DELAY: Duration = Duration::from_millis(200);

const START: &str = "start time";
const FOLDER_ORDER: &str = "folder order";
const RANDOM_BYTES: &str = "random bytes";
const LATENESS: &str = "lateness";
const MAX_DELAY: &str = "max delay";
const DELAY: &str = "delay";
const SELECTION: &str = "selected tests";
const TURN: &str = "turn of tests";
const LATE_JOBS: &str = "late jobs";

/// Those of one timeline.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Circumstances {
    /// The wall time at which the run begins, since 1970.
    pub start: Option<Duration>,
    /// Folders list their entries by the hash of this and their names. Without it, a run that has a `start` lists them by name.
    pub folder_order: Option<u64>,
    /// The seed of all random bytes that programs get from the system.
    pub random_bytes: Option<u64>,
    /// Where threads are delayed.
    pub lateness: Option<Lateness>,
    /// The user's limit on the sum of holds and delays that follow each other closely.
    pub max_delay: Option<Duration>,
    /// A command that cannot select tests runs all of them.
    pub selection: Option<Selection>,
    /// Whether the fault `hold_threads` holds threads before the jobs of tokio's blocking pool, and nowhere else.
    pub has_late_jobs: bool,
}

/// Some of the tests of a command.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Selection {
    /// A seed of a search, in which slow tests take turns.
    Turn {
        /// It decides which of the slow tests run.
        number: u64,
        /// Whether the run leaves out the tests that start nothing.
        is_narrow: bool,
    },
    /// The one whose name has this hash.
    One(u64),
}

/// The delays of a run. Unlike a hold, a delay needs no second thread.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lateness {
    /// Where they are.
    pub style: Style,
    /// Otherwise a process with several threads has none, since it has holds.
    pub is_for_all_threads: bool,
    /// The only delays, by [`Delay::key`]. Without them, the seed draws the delays.
    pub pinned: Option<OrderedMap<u64, Duration>>,
}

/// A run has one style of delays, so that those of the others do not use up its time for them. Timelines store the numbers.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Style {
    /// Some waits end late.
    WakeUps = 0,
    /// A millisecond passes before each reading of the wall clock.
    Milliseconds = 1,
    /// A few readings of any clock are late.
    Readings = 2,
    /// A reading of the wall clock is late until the next second begins.
    Seconds = 3,
}

/// One thread, delayed once.
#[derive(Clone, Debug)]
pub struct Delay {
    /// It stands for the process, the kind of moment, and the number of such moments before.
    pub key: u64,
    /// Its length.
    pub lasts: Duration,
    /// The line of the program's own code. `None` if it is unknown, or was not asked for.
    pub line: Option<String>,
}

/// Where a thread of Rust was held or delayed, if that was within a dependency.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PauseInDependency {
    /// This line of the program has called it.
    CalledAt(String),
    /// A runtime was between two polls at this virtual time, so the stack has no line of a task.
    BetweenPolls {
        /// The beginning of the pause.
        at_ns: u64,
    },
}

/// The circumstances of the present run, and what has come of them.
#[derive(Default, Debug)]
pub struct Current {
    /// Those of its timeline.
    pub given: RefCell<Circumstances>,
    /// In the order of their beginnings.
    pub delays: RefCell<Vec<Delay>>,
    /// Whether [`Delay::line`] is looked up, which takes a stack.
    pub wants_lines: Cell<bool>,
    /// For the latest hold or delay whose line was looked up.
    pub last_pause: RefCell<Option<PauseInDependency>>,
    /// How often each kind of moment or request has come, by a hash.
    counts: RefCell<OrderedMap<u64, u64>>,
    /// The readings of clocks that have cost a call.
    pub watched_readings: Cell<u64>,
}

impl Current {
    /// Counts an event of a kind, and returns its number from 1.
    pub fn count(&self, kind: u64) -> u64 {
        let mut counts = self.counts.borrow_mut();
        let count = counts.entry(kind).or_default();
        *count += 1;
        *count
    }
}

impl Style {
    const ALL: [Self; 4] = [Self::WakeUps, Self::Milliseconds, Self::Readings, Self::Seconds];
}

impl Circumstances {
    /// Reads the overrides of a timeline.
    pub fn of(overrides: &[Override]) -> Self {
        let named = |name| overrides.iter().filter(move |edit| edit.condition == name);
        let bits = |edit: &Override| if let Set::Bits(bits) = edit.set { Some(bits) } else { None };
        let value = |name| named(name).next_back().and_then(bits);

        let delay = |edit: &Override| Some((edit.key?, Duration::from_nanos(bits(edit)?).min(LONGEST_DELAY)));
        let pinned = named(DELAY).next().map(|_| named(DELAY).filter_map(delay).collect());
        let lateness = named(LATENESS).next_back().and_then(|edit| {
            let style = Style::ALL.into_iter().find(|style| edit.key == Some(*style as u64))?;
            Some(Lateness { style, is_for_all_threads: bits(edit)? != 0, pinned })
        });

        let turn = named(TURN)
            .next_back()
            .and_then(|edit| Some(Selection::Turn { number: edit.key?, is_narrow: bits(edit)? != 0 }));

        Self {
            // Linux counts nanoseconds in 63 bits.
            start: value(START).filter(|ns| *ns < 1 << 62).map(Duration::from_nanos),
            folder_order: value(FOLDER_ORDER),
            random_bytes: value(RANDOM_BYTES),
            lateness,
            max_delay: value(MAX_DELAY).map(|ns| Duration::from_nanos(ns).min(LONGEST_DELAY)),
            selection: named(SELECTION).next_back().and_then(|edit| edit.key.map(Selection::One)).or(turn),
            has_late_jobs: value(LATE_JOBS).is_some_and(|bits| bits != 0),
        }
    }

    /// Replaces those that `overrides` have.
    pub fn put_in(&self, overrides: &mut Vec<Override>) {
        overrides.retain(|edit| {
            ![START, FOLDER_ORDER, RANDOM_BYTES, MAX_DELAY, LATENESS, DELAY, SELECTION, TURN, LATE_JOBS]
                .contains(&&*edit.condition)
        });
        let mut add = |name: &str, key, set| {
            overrides.push(Override { condition: name.to_owned(), key, from_ns: 0, to_ns: u64::MAX, set });
        };

        let start_ns = self.start.map(|start| start.as_nanos() as u64);
        let max_delay_ns = self.max_delay.map(|delay| delay.as_nanos() as u64);
        for (name, bits) in [
            (START, start_ns),
            (FOLDER_ORDER, self.folder_order),
            (RANDOM_BYTES, self.random_bytes),
            (MAX_DELAY, max_delay_ns),
            (LATE_JOBS, self.has_late_jobs.then_some(1)),
        ] {
            bits.into_iter().for_each(|bits| add(name, None, Set::Bits(bits)));
        }

        match self.selection {
            Some(Selection::One(test)) => add(SELECTION, Some(test), Set::Bits(1)),
            Some(Selection::Turn { number, is_narrow }) => {
                add(TURN, Some(number), Set::Bits(is_narrow.into()))
            }
            None => {}
        }

        let Some(Lateness { style, is_for_all_threads, pinned }) = &self.lateness else { return };
        add(LATENESS, Some(*style as u64), Set::Bits((*is_for_all_threads).into()));
        if let Some(pinned) = pinned {
            add(DELAY, None, Set::Disabled);
            pinned.iter().for_each(|(key, lasts)| add(DELAY, Some(*key), Set::Bits(lasts.as_nanos() as u64)));
        }
    }

    /// Changes those of `overrides`, if they have any.
    pub fn change(overrides: &mut Vec<Override>, change: impl FnOnce(&mut Self)) {
        let mut circumstances = Self::of(overrides);
        if circumstances.start.is_some() {
            change(&mut circumstances);
            circumstances.put_in(overrides);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_parts_are_read_as_they_were_written() {
        for seed in 1..40 {
            let mut drawn = Circumstances::draw(seed, Duration::from_secs(1_800_000_000), seed % 2 == 0);
            if let Some(lateness) = drawn.lateness.as_mut().filter(|_| seed % 3 == 0) {
                lateness.pinned = Some((0..seed % 2).map(|key| (key, Duration::from_millis(7))).collect());
            }
            let turn = Selection::Turn { number: seed, is_narrow: seed % 8 == 3 };
            drawn.selection = [None, None, Some(Selection::One(seed)), Some(turn)][seed as usize % 4];
            drawn.has_late_jobs = seed % 5 == 0;

            let mut overrides = Vec::new();
            Circumstances::draw(seed + 1, Duration::ZERO, true).put_in(&mut overrides);
            drawn.put_in(&mut overrides);
            assert_eq!(Circumstances::of(&overrides), drawn);
        }
    }
}
