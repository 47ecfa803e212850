//! The time that the operations of clients take, and a bound on it.
//!
//! Not here: how clients report operations (`history.rs`).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use histories::Kind;
use sim_ordered::OrderedMap;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::Findings;
use sim_runtime::{Handle, NodeId, Owner};

use super::history::Log;

/// The latencies of operations, for `campaign --baseline`. Only clients that count their operations themselves need it: the checks
/// of histories know the latencies.
///
/// ```
/// use sim_io::checks::{Latencies, OPERATIONS_OK};
/// use sim_io::{Node, runtime::Handle, time::Instant};
///
/// async fn client(me: Node) {
///     let began = Instant::now();
///     // .. the request goes to a server, which answers:
///     Handle::current().count(OPERATIONS_OK, 1);
///     me.shared::<Latencies>().add(began.elapsed());
/// }
/// ```
#[derive(Debug, Default)]
pub struct Latencies(RefCell<Option<Vec<(u64, u64)>>>);

impl Latencies {
    /// An operation has ended now, after this time.
    pub fn add(&self, latency: Duration) {
        if let Some(kept) = &mut *self.0.borrow_mut() {
            kept.push((Handle::current().now_ns(), u64::try_from(latency.as_nanos()).unwrap_or(u64::MAX)));
        }
    }

    /// Only calm runs keep them.
    pub(crate) fn keep(&self) {
        self.0.replace(Some(Vec::new()));
    }

    /// The end and the latency of each operation, in nanoseconds.
    pub(crate) fn take(&self) -> Vec<(u64, u64)> {
        self.0.take().unwrap_or_default()
    }
}

/// After the first `tracing` event named `from`, each operation ends within `limit`, with any outcome. The time of an operation that
/// began earlier counts from that event.
///
/// Clients report operations as for [`history()`](super::history()). [Final reads](histories::Event::is_final) have no limit, and
/// neither has an operation whose client was killed. The property of a failure is `latency`. Its shape is `slow`, or `no answer` for
/// an operation whose outcome is unknown.
///
/// ```
/// use std::time::Duration;
///
/// use sim_io::checks::{self, Invocation};
/// use sim_io::simulation::{Node, Phase, Simulation};
/// use sim_io::{Scenario, time};
///
/// async fn client(me: Node) {
///     me.until(Phase::Recovery).await;
///     tracing::info!("recovered");
///     let call = Invocation::begin(0, "generate", ());
///     time::sleep(Duration::from_secs(2)).await;
///     call.ok(7);
/// }
///
/// let simulation = Simulation::new("ids")
///     .workloads(1, client)
///     .invariant(|| checks::returns_within(Duration::from_secs(1), "recovered"));
/// assert_eq!(simulation.run_seed(1).findings.failures[0].shape, "slow");
/// ```
pub fn returns_within(limit: Duration, from: &'static str) -> impl Invariant {
    clients_return_within(limit, from, BTreeMap::new())
}

/// As [`returns_within`], for nodes that are one client each. Its evidence calls them by these names.
pub fn clients_return_within(
    limit: Duration,
    from: &'static str,
    clients: BTreeMap<NodeId, String>,
) -> impl Invariant {
    let (seen_from, seen) = Default::default();
    Latency { limit, from, from_ns: None, seen_from, log: Log { clients, ..Log::default() }, seen }
}

struct Latency {
    limit: Duration,
    from: &'static str,
    from_ns: Option<u64>,
    seen_from: Cursor,
    log: Log,
    seen: [Cursor; 4],
}

impl Latency {
    /// Only the calls that were open after the event `from` have a limit.
    fn report_evidence(&self, view: &View<'_>) {
        let check = view.own_check();
        let Some(from_ns) = self.from_ns else {
            return check.not_applicable(format!("the program has left no events named {:?}", self.from));
        };

        let results = self.log.events.iter().filter(|event| event.kind != Kind::Invoke);
        match results.filter(|event| event.time_ns >= Some(from_ns)).count() + self.log.pending.len() {
            0 => check.not_applicable(format!("no call was made after the event {:?}", self.from)),
            calls => check.held(calls as u64, "call"),
        }
    }

    /// Judges the invocation with the index `invoked`, which ends with the event `ended` or is open at `until_ns`.
    fn judge(&self, invoked: usize, ended: Option<usize>, until_ns: u64, found: &mut Findings) {
        let (call, Self { limit, from, .. }) = (&self.log.events[invoked], self);
        let Some((from_ns, began_ns)) = self.from_ns.zip(call.time_ns) else { return };
        let took = Duration::from_nanos(until_ns.saturating_sub(began_ns.max(from_ns)));
        if took <= *limit || call.is_final && ["read", "drain", "txn"].contains(&call.f.as_str()) {
            return;
        }
        let argument = if call.value.is_null() { String::new() } else { format!(" {}", call.value) };
        let is_answered = ended.is_some_and(|ended| self.log.events[ended].kind != Kind::Info);
        let (shape, verb) = if is_answered { ("slow", "took") } else { ("no answer", "had no result after") };
        let evidence = format!(
            "{}{argument} of {} {verb} {took:.3?}; since the event {from:?}, the limit is {limit:?}",
            call.f,
            call.actor()
        );
        let records = std::iter::once(invoked).chain(ended).map(|event| self.log.records[event]);
        found.because(records).violation(self.name(), shape, evidence);
    }
}

impl Invariant for Latency {
    fn name(&self) -> &'static str {
        "latency"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let first = view.since(self.from, &mut self.seen_from).next();
        self.from_ns = self.from_ns.or(first.map(|event| event.time_ns));
        self.log.observe(view, &mut self.seen, found);
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.observe(view, found);
        let Log { events, records, pending, .. } = &self.log;
        self.report_evidence(view);

        let mut open = OrderedMap::new();
        for (at, event) in events.iter().enumerate() {
            if event.kind == Kind::Invoke {
                open.insert(event.process, at);
            } else if let Some(invoked) = open.remove(&event.process)
                && records[invoked] != records[at]
            {
                self.judge(invoked, Some(at), event.time_ns.unwrap_or_default(), found);
            }
        }
        for &(invoked, (node, incarnation)) in pending.values() {
            if view.is_live(Owner { node, incarnation }) {
                self.judge(invoked, None, view.now_ns(), found);
            }
        }
    }
}
