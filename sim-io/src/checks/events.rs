//! Checks of a field of `tracing` events.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::check::Reason;
use sim_runtime::event::Event;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::{NodeId, Owner};

/// No two nodes report the same `field` of `event`. With the event "becomes leader" and the field `term`: at most one
/// leader a term.
pub fn unique(event: &'static str, field: &'static str) -> impl Invariant {
    let (seen, reports) = (Cursor::default(), OrderedMap::new());
    NoRepetition { name: "unique", event, field, scope: Scope::OtherNodes, seen, reports }
}

/// No incarnation of a node reports the same `field` of `event` twice. With the event "applies" and the field `request`:
/// no server applies a request twice without a restart in between.
pub fn at_most_once(event: &'static str, field: &'static str) -> impl Invariant {
    let (seen, reports) = (Cursor::default(), OrderedMap::new());
    NoRepetition { name: "at most once", event, field, scope: Scope::Incarnation, seen, reports }
}

/// The same `field` of `event` is never reported twice, on whatever node and after whatever restart. With the event "accepted"
/// and the field `id`: all ids are different.
pub fn never_twice(event: &'static str, field: &'static str) -> impl Invariant {
    let (seen, reports) = (Cursor::default(), OrderedMap::new());
    NoRepetition { name: "never twice", event, field, scope: Scope::Run, seen, reports }
}

/// Whose values a report may not repeat.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Scope {
    Incarnation,
    OtherNodes,
    Run,
}

struct NoRepetition {
    name: &'static str,
    event: &'static str,
    field: &'static str,
    scope: Scope,
    seen: Cursor,
    /// The latest event with each value, of each incarnation where those count.
    reports: OrderedMap<(Option<(NodeId, u32)>, String), Event>,
}

impl Invariant for NoRepetition {
    fn name(&self) -> &'static str {
        self.name
    }

    fn check_name(&self) -> Option<String> {
        Some(format!("{} ({})", self.name(), self.event))
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.since(self.event, &mut self.seen) {
            let Some(value) = found.field(event.value(self.field)) else { continue };
            let incarnation = (self.scope == Scope::Incarnation).then_some((event.node, event.incarnation));
            let before = self.reports.insert((incarnation, value.to_string()), event.clone());
            let is_allowed = |before: &Event| self.scope == Scope::OtherNodes && before.node == event.node;
            if let Some(before) = before.filter(|before| !is_allowed(before)) {
                report(found, self.name, self.field, &before, event);
            }
        }
    }
}

/// The number in `field` of `event` is never smaller than one before, on whatever node. With the event "uses the lock" and
/// the field `token`: old fencing tokens are refused.
pub fn never_decreases(event: &'static str, field: &'static str) -> impl Invariant {
    NeverDecreases { event, field, seen: Cursor::default(), greatest: None }
}

struct NeverDecreases {
    event: &'static str,
    field: &'static str,
    seen: Cursor,
    greatest: Option<(u64, Event)>,
}

impl Invariant for NeverDecreases {
    fn name(&self) -> &'static str {
        "never decreases"
    }

    fn check_name(&self) -> Option<String> {
        Some(format!("{} ({})", self.name(), self.event))
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.since(self.event, &mut self.seen) {
            let Some(number) = found.field(event.u64(self.field)) else { continue };
            match &self.greatest {
                Some((greatest, before)) if *greatest > number => {
                    report(found, "never decreases", self.field, before, event);
                }
                _ => self.greatest = Some((number, event.clone())),
            }
        }
    }
}

fn report(found: &mut Findings, property: &'static str, field: &str, before: &Event, now: &Event) {
    let value = |event: &Event| event.value(field).map(ToString::to_string).unwrap_or_default();
    let (name, [first, second]) = (&now.name, [before, now].map(value));
    let evidence = if first != second {
        let (node, other) = (now.node, before.node);
        format!("{node} reports {name:?} with {field}={second}, after {other} reported {field}={first}")
    } else if before.node == now.node {
        format!("{} reports {name:?} with {field}={second} twice", now.node)
    } else {
        format!("{} and {} both report {name:?} with {field}={second}", before.node, now.node)
    };
    found.because([before.record, now.record]).violation(
        property,
        &format!("{}: {field}", now.name),
        evidence,
    );
}

/// Between the event `begins` of a node and its next event `ends`, no other node reports `begins`. With the events "takes the
/// lock" and "releases the lock": the lock has one holder at a time. A node that dies holds nothing.
pub fn exclusive(begins: &'static str, ends: &'static str) -> impl Invariant {
    Exclusive { begins, ends, seen: [Cursor::default(); 2], holder: None, begun: 0 }
}

struct Exclusive {
    begins: &'static str,
    ends: &'static str,
    /// Of either event.
    seen: [Cursor; 2],
    /// The latest event that began and has not ended.
    holder: Option<Event>,
    /// The number of events `begins`.
    begun: u64,
}

impl Invariant for Exclusive {
    fn name(&self) -> &'static str {
        "exclusive"
    }

    fn check_name(&self) -> Option<String> {
        Some(format!("{} ({})", self.name(), self.begins))
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let [begins, ends] = &mut self.seen;
        let mut events: Vec<&Event> =
            view.since(self.begins, begins).chain(view.since(self.ends, ends)).collect();
        events.compact_sort_by_key(|event| event.record);
        for event in events {
            let is_live =
                |holder: &&Event| view.is_live(Owner { node: holder.node, incarnation: holder.incarnation });
            let other = self.holder.as_ref().filter(|holder| holder.node != event.node).filter(is_live);
            if event.name == self.begins {
                if let Some(other) = other {
                    let evidence = format!(
                        "{} reports {:?} before {} reports {:?}",
                        event.node, event.name, other.node, self.ends
                    );
                    found.because([other.record, event.record]).violation("exclusive", self.begins, evidence);
                }
                self.holder = Some(event.clone());
                self.begun += 1;
            } else if other.is_none() {
                self.holder = None;
            }
        }
    }

    /// The events `ends` are no evidence, since they cannot break the rule.
    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        let check = view.own_check();
        match self.begun {
            0 => check.not_applicable(format!("the program has left no events named {:?}", self.begins)),
            events => check.held(events, "event"),
        }
    }
}

/// Each `field` of the event `acknowledged` occurs in an event `found`, once all workloads have finished. A workload reads
/// everything after the faults and leaves one event `found` for each value:
///
/// ```
/// # use sim_io::{checks, simulation::{Node, Phase, Simulation}};
/// async fn client(me: Node) {
///     tracing::info!(item = 7, "stored");
///     me.until(Phase::Recovery).await;
///     tracing::info!(item = 7, "found");
/// }
/// let simulation = Simulation::new("storage")
///     .workloads(1, client)
///     .invariant(|| checks::acknowledged_stays("stored", "found", "item"));
/// ```
pub fn acknowledged_stays(
    acknowledged: &'static str,
    found: &'static str,
    field: &'static str,
) -> impl Invariant {
    let events = |name| Values { name, field, seen: Cursor::default(), values: OrderedMap::new() };
    AcknowledgedStays { acknowledged: events(acknowledged), found: events(found) }
}

struct AcknowledgedStays {
    acknowledged: Values,
    found: Values,
}

/// The values that events of one name have reported.
struct Values {
    name: &'static str,
    field: &'static str,
    seen: Cursor,
    /// With the record of the latest event.
    values: OrderedMap<String, u64>,
}

impl Values {
    fn collect(&mut self, view: &View<'_>, findings: &mut Findings) {
        let events = view.since(self.name, &mut self.seen);
        for event in events {
            if let Some(value) = findings.field(event.value(self.field)) {
                self.values.insert(value.to_string(), event.record);
            }
        }
    }
}

impl Invariant for AcknowledgedStays {
    fn name(&self) -> &'static str {
        "acknowledged stays"
    }

    fn check_name(&self) -> Option<String> {
        Some(format!("{} ({})", self.name(), self.acknowledged.name))
    }

    fn observe(&mut self, view: &View<'_>, findings: &mut Findings) {
        self.acknowledged.collect(view, findings);
        self.found.collect(view, findings);
    }

    fn finish(&mut self, view: &View<'_>, findings: &mut Findings) {
        self.observe(view, findings);
        let is_missing = |(value, _): &(&String, &u64)| !self.found.values.contains_key(*value);
        let (missing, records): (Vec<&str>, Vec<u64>) = self
            .acknowledged
            .values
            .iter()
            .filter(is_missing)
            .map(|(value, record)| (value.as_str(), *record))
            .unzip();
        let Values { name, field, values, .. } = &self.acknowledged;

        let check = view.own_check();
        if values.is_empty() {
            return check.not_applicable(format!("the program has left no events named {name:?}"));
        }
        if missing.is_empty() {
            return check.held(values.len() as u64, "value");
        }
        if !view.has_finished() || findings.category() != Category::Pass {
            return check.undecided(Reason::NotReached, "the workloads may not have read all values");
        }

        let evidence = format!(
            "reported as {name:?} and never as {:?}: {field} {} ({} of {} values)",
            self.found.name,
            missing.join(", "),
            missing.len(),
            values.len()
        );
        findings.because(records).violation("acknowledged stays", &format!("{name}: {field}"), evidence);
    }
}
