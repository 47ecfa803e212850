//! Counts what a calm run sends, writes and syncs, and takes a sample whenever an operation has ended.
//!
//! The figures are those between two samples, so they leave out the start of the servers and the time after the last operation.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::event::Event;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::trace::{Payload, Record};
use sim_runtime::verdict::{Failure, Findings};
use sim_runtime::{Handle, NodeId, World};
use sim_world::records::{DatagramSent, FileWritten, FlightSent, FsyncStarted};

use crate::checks::{
    KeptOperations, Latencies, OPERATION_BEGINS, OPERATION_ENDS, OPERATIONS_FAILED, OPERATIONS_OK,
};
use crate::simulation::CoreRun;
use crate::story::operations::Completion;

/// A run ends after so many operations. The figures of the Raft then differ by a few percent between two schedules.
///
/// A limit on the work would bound the cost better. But a faster program would then have a larger state, and seem to send more bytes.
const OPERATIONS: u64 = 400;

/// One sample in so many belongs to the warm-up, in which the clients connect and find the leader.
const WARM_UP_PARTS: usize = 5;

/// A figure of a calm run.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    /// Operations that have ended, in a second.
    Rate,
    /// Operations of the whole run that have succeeded. It falls if a run stalls, or its servers refuse the work.
    Successes,
    /// The mean latency, in microseconds.
    Latency,
    /// Its 25th percentile, which shows the fast kinds of operations, such as reads beside writes.
    LatencyP25,
    /// Its 99th percentile.
    LatencyP99,
    /// Datagrams and TCP segments for each operation.
    Messages,
    /// Syncs of files and folders for each operation.
    Syncs,
    /// For each operation.
    BytesSent,
    /// To files, for each operation.
    BytesWritten,
}

/// What a record adds to the measures of messages, syncs and bytes.
pub(super) fn costs_of(record: &Record) -> impl Iterator<Item = (Measure, u64)> + use<> {
    let message = |len: u64| [Some((Measure::Messages, 1)), Some((Measure::BytesSent, len))];
    let costs = match record.kind {
        DatagramSent::KIND => message(record.get().map_or(0, |DatagramSent { len, .. }| u64::from(len))),
        FlightSent::KIND => message(record.get().map_or(0, |FlightSent { len, .. }| u64::from(len))),
        FileWritten::KIND => [record.get().map(|FileWritten { len, .. }| (Measure::BytesWritten, len)), None],
        FsyncStarted::KIND => [Some((Measure::Syncs, 1)), None],
        _ => [None, None],
    };
    costs.into_iter().flatten()
}

/// Totals since the start of the run.
#[derive(Copy, Clone, Default)]
struct Sample {
    time_ns: u64,
    operations: u64,
    messages: u64,
    syncs: u64,
    bytes_sent: u64,
    bytes_written: u64,
}

/// What a [`Meter`] has seen.
#[derive(Default)]
pub(super) struct Readings {
    samples: RefCell<Vec<Sample>>,
    /// When the first operation ended.
    pub(super) first_ns: Cell<Option<u64>>,
    successes: Cell<u64>,
    /// The end and the latency of each operation, in nanoseconds.
    latencies: RefCell<Vec<(u64, u64)>>,
    /// What had been found when the meter ended the run.
    found_at_cut: OnceCell<Findings>,
}

impl Readings {
    /// Whether `failure` was found only after the meter ended the run. The checks at the end cannot judge a run that is cut short.
    pub(super) fn follows_cut(&self, failure: &Failure) -> bool {
        let Some(earlier) = self.found_at_cut.get() else { return false };
        // A broken protocol rule becomes a failure only when the run is over.
        if failure.is_of_premise() {
            return !earlier.premise.contains_key(failure.property.as_str());
        }

        // The texts may since have been amended or masked.
        let is_same = |other: &Failure| {
            (other.category, &other.property, other.record)
                == (failure.category, &failure.property, failure.record)
        };
        !earlier.failures.iter().any(is_same)
    }

    /// Adds those of the operations that leave no events.
    pub(super) fn add_latencies_of(&self, run: &CoreRun) {
        let mut latencies = self.latencies.borrow_mut();
        latencies.extend(run.shared::<Latencies>().take());

        let mut operations = run.shared::<KeptOperations>().timed();
        operations.retain(|operation| operation.completion != Completion::Info);
        latencies.extend(operations.iter().filter_map(|it| Some((it.to_ns?, it.to_ns? - it.from_ns))));
    }

    /// The operations that have ended.
    pub(super) fn operations(&self) -> u64 {
        self.samples.borrow().last().map_or(0, |sample| sample.operations)
    }

    /// The periods of the operations from the 99th percentile of the latency on, and that of all that are measured.
    pub(super) fn slowest_ns(&self) -> (Vec<Range<u64>>, Range<u64>) {
        let samples = self.samples.borrow();
        let ends = samples.get(samples.len() / WARM_UP_PARTS).zip(samples.last());
        let whole_ns = ends.map_or(0..0, |(from, to)| from.time_ns..to.time_ns);

        let mut latencies = self.latencies.borrow().clone();
        latencies.retain(|(end_ns, _)| *end_ns > whole_ns.start);
        latencies.compact_sort_by_key(|(_, latency_ns)| *latency_ns);
        let slowest = &latencies[latencies.len().saturating_sub(1) * 99 / 100..];
        (
            slowest.iter().map(|(end_ns, latency_ns)| end_ns.saturating_sub(*latency_ns)..*end_ns).collect(),
            whole_ns,
        )
    }

    pub(super) fn figures(&self) -> BTreeMap<Measure, u64> {
        let mut figures = BTreeMap::from([(Measure::Successes, 1_000 * self.successes.get())]);
        let samples = self.samples.borrow();
        let Some((from, to)) = samples.get(samples.len() / WARM_UP_PARTS).zip(samples.last()) else {
            return figures;
        };
        if to.time_ns == from.time_ns {
            return figures;
        }

        let operations = to.operations - from.operations;
        let each = |total: fn(&Sample) -> u64| 1_000 * (total(to) - total(from)) / operations;
        figures.extend([
            (Measure::Rate, operations.saturating_mul(1_000_000_000_000) / (to.time_ns - from.time_ns)),
            (Measure::Messages, each(|sample| sample.messages)),
            (Measure::Syncs, each(|sample| sample.syncs)),
            (Measure::BytesSent, each(|sample| sample.bytes_sent)),
            (Measure::BytesWritten, each(|sample| sample.bytes_written)),
        ]);
        figures.extend(self.latency_figures(from.time_ns + 1..=to.time_ns));
        figures
    }

    fn latency_figures(&self, period_ns: RangeInclusive<u64>) -> Vec<(Measure, u64)> {
        let all = self.latencies.borrow();
        let mut latencies = Vec::from_iter(all.iter().filter(|it| period_ns.contains(&it.0)).map(|it| it.1));
        if latencies.is_empty() {
            return Vec::new();
        }

        latencies.compact_sort();
        let percentile = |percent: usize| latencies[(latencies.len() - 1) * percent / 100];
        vec![
            (Measure::Latency, latencies.iter().sum::<u64>() / latencies.len() as u64),
            (Measure::LatencyP25, percentile(25)),
            (Measure::LatencyP99, percentile(99)),
        ]
    }
}

/// Prepares a run for a meter.
pub(super) fn keep_latencies(run: &CoreRun, _world: &mut World) {
    run.shared::<Latencies>().keep();
}

pub(super) struct Meter {
    world: Handle,
    readings: Rc<Readings>,
    totals: Sample,
    events: Cursor,
    /// When each pending operation began, by its node and the number in its events.
    pending: OrderedMap<(NodeId, u64), u64>,
}

impl Meter {
    pub(super) fn new(world: Handle, readings: Rc<Readings>) -> Self {
        Self {
            world,
            readings,
            totals: Sample::default(),
            events: Cursor::default(),
            pending: OrderedMap::new(),
        }
    }

    fn count(&mut self, record: &Record) {
        let totals = &mut self.totals;
        for (measure, amount) in costs_of(record) {
            match measure {
                Measure::Messages => totals.messages += amount,
                Measure::Syncs => totals.syncs += amount,
                Measure::BytesSent => totals.bytes_sent += amount,
                Measure::BytesWritten => totals.bytes_written += amount,
                _ => unreachable!("no record has a rate or a latency"),
            }
        }
    }

    /// Pairs the events of [`crate::checks::history()`] and [`crate::checks::linearizable`].
    fn time(&mut self, event: &Event) {
        let (field, begins) = match &*event.name {
            "invoke" => ("process", true),
            "ok" | "fail" => ("process", false),
            OPERATION_BEGINS => ("operation", true),
            OPERATION_ENDS => ("operation", false),
            _ => return,
        };
        let Ok(number) = event.u64(field) else { return };

        if begins {
            self.pending.insert((event.node, number), event.time_ns);
        } else if let Some(began_ns) = self.pending.remove(&(event.node, number)) {
            self.readings.latencies.borrow_mut().push((event.time_ns, event.time_ns - began_ns));
        }
    }
}

impl Invariant for Meter {
    fn name(&self) -> &'static str {
        "costs"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        view.fresh().iter().for_each(|record| self.count(record));
        view.events(&mut self.events).iter().for_each(|event| self.time(event));

        let successes = self.world.counted(OPERATIONS_OK);
        let operations = successes + self.world.counted(OPERATIONS_FAILED);
        if operations == self.totals.operations {
            return;
        }

        self.totals.operations = operations;
        self.totals.time_ns = view.now_ns();
        let readings = &self.readings;
        readings.samples.borrow_mut().push(self.totals);
        readings.successes.set(successes);
        readings.first_ns.set(readings.first_ns.get().or(Some(view.now_ns())));

        if operations >= OPERATIONS {
            readings.found_at_cut.get_or_init(|| found.clone());
            self.world.end_run();
        }
    }
}
