//! Detects workloads that make no progress after the faults, and so decides when a run ends.
//!
//! ```text
//!   faults end ──► a workload finishes, hears or reports something new ──► the limit is one grace later
//!                                                                    └──► never later than [`MOST_GRACES`] graces
//! ```
//!
//! What repeats is no progress: a client that asks again and again, and hears nothing or always the same, is stuck one
//! grace after its last news. Retries can look new too, by a number of the attempt in a log line or an answer. So they
//! get more time, and are stuck at the end of it, unless a workload keeps reporting new events at level INFO after new
//! answers: then nobody can tell, and the run is undecided.
//!
//! Invariant: only what comes after the faults is looked at and remembered.
//! Not here: the end of a run in which nothing can happen any more, which is stuck at once (`sim_runtime::executor`).

use std::rc::Rc;

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, Level};
use sim_runtime::invariant::{AtLimit, Cursor, Invariant, View};
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::trace::{Down, EventCaptured, Kind, NodeDown, Payload, Record};
use sim_runtime::verdict::Findings;

use super::{CoreRun, MS, Phase};
use crate::nemesis::Deploy;
use crate::nemesis::scripted::Script;
use crate::records::{DatagramDelivered, FlightDelivered};

/// How many times the grace a run may take after the faults.
const MOST_GRACES: u64 = 10;

/// How often a run was given more time.
const EXTENDED: &str = "time limits extended";

/// Watches the workloads after the faults.
#[derive(Debug)]
pub struct WorkloadWatch {
    run: CoreRun,
    /// Workloads are the nodes from here on.
    first_workload: NodeId,
    /// When the faults are over and the workloads have begun.
    from_ns: u64,
    /// It can delay the end of the faults.
    deploy: Rc<Deploy>,
    grace_ns: u64,
    events: Cursor,
    /// Hashes of what workloads have heard and reported.
    known: OrderedSet<u64>,
    /// When something was new last.
    latest_ns: u64,
    /// A workload has heard something new and not reported anything since.
    has_answer: bool,
    /// When a workload finished, or reported something new after a new answer.
    reported_ns: u64,
}

impl WorkloadWatch {
    /// `from_ns`: when the faults are over and the workloads have begun.
    pub fn new(run: CoreRun, from_ns: u64, deploy: Rc<Deploy>) -> Self {
        Self {
            first_workload: NodeId(run.config().processes + 1),
            from_ns,
            grace_ns: run.config().grace_ms.saturating_mul(MS),
            run,
            deploy,
            events: Cursor::default(),
            known: OrderedSet::new(),
            latest_ns: from_ns,
            has_answer: false,
            reported_ns: 0,
        }
    }

    /// When a run without any progress ends.
    pub fn limit_ns(&self) -> u64 {
        self.from_ns.saturating_add(self.grace_ns)
    }

    fn see_record(&mut self, record: &Record) {
        let datagram = record.get::<DatagramDelivered>().map(|datagram| datagram.payload);
        let answer = datagram.or_else(|| record.get::<FlightDelivered>().map(|flight| flight.payload));
        if answer.is_some_and(|payload| self.known.insert(mix(payload, record.node.0.into()))) {
            (self.latest_ns, self.has_answer) = (record.time_ns, true);
        }
        if record.get::<NodeDown>().is_some_and(|down| down.how == Down::Exit) {
            (self.latest_ns, self.reported_ns) = (record.time_ns, record.time_ns);
        }
    }

    fn see_event(&mut self, event: &Event) {
        let text = format!("{} {:?}", event.name, event.fields());
        if self.known.insert(mix(hash_name(&text), event.node.0.into())) {
            self.latest_ns = event.time_ns;
            if self.has_answer && event.level == Level::INFO {
                (self.has_answer, self.reported_ns) = (false, event.time_ns);
            }
        }
    }
}

impl Invariant for WorkloadWatch {
    fn name(&self) -> &'static str {
        "progress"
    }

    /// Deliveries are many, and are looked at together with what comes later.
    fn concerns(&self, kind: Kind) -> bool {
        matches!(kind, NodeDown::KIND | EventCaptured::KIND)
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let events = view.events(&mut self.events);
        self.from_ns = self.from_ns.max(self.deploy.waited_until_ns());
        self.latest_ns = self.latest_ns.max(self.from_ns);
        if view.now_ns() < self.from_ns {
            return;
        }
        let (first, from_ns) = (self.first_workload, self.from_ns);
        let is_late = |record: &&Record| record.node >= first && record.time_ns >= from_ns;
        view.fresh().iter().filter(is_late).for_each(|record| self.see_record(record));
        let is_late =
            |event: &&Event| event.node >= first && event.time_ns >= from_ns && !event.is_of_library;
        events.iter().filter(is_late).for_each(|event| self.see_event(event));
    }

    fn at_limit(&mut self, view: &View<'_>) -> Option<AtLimit> {
        self.from_ns = self.from_ns.max(Script::of(&sim_runtime::Handle::current()).last_end_ns());
        self.observe(view, &mut Findings::default());
        let grace_ns = self.grace_ns;
        let most_ns = self.from_ns.saturating_add(grace_ns.saturating_mul(MOST_GRACES));
        let now_ns = view.now_ns();
        if self.run.phase() >= Phase::Settling {
            // That phase has an end of its own.
            return Some(AtLimit::Extend { until_ns: now_ns.saturating_add(grace_ns) });
        }
        let until_ns = self.latest_ns.saturating_add(grace_ns).min(most_ns);
        if until_ns > now_ns {
            view.count(EXTENDED, 1);
            return Some(AtLimit::Extend { until_ns });
        }
        let since_faults = seconds(now_ns - self.from_ns);
        if self.reported_ns.saturating_add(grace_ns) > now_ns {
            return Some(AtLimit::Undecided(format!(
                "the workloads make progress and have not finished {since_faults} after the faults: give them less to \
                 do, or more time (`Simulation::grace`)"
            )));
        }
        let since_news = seconds(now_ns - self.latest_ns);
        Some(AtLimit::Stuck(format!(
            "not finished {since_faults} after the faults; no new answer or event for {since_news} (`Simulation::grace`)"
        )))
    }
}

fn seconds(ns: u64) -> String {
    format!("{}.{} s", ns / 1_000_000_000, ns / 100_000_000 % 10)
}
