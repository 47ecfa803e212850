//! The result of a run that was made in a fork of this process, as data that the fork can send back.
//!
//! It has what the body of a test can cause. A body has no invariants, premises or secrets, so their parts of a report stay empty.
//!
//! Not here: the fork (`task` in crate `sim-process`).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::assert::{Assertions, Hits, Listed};
use crate::check::{Check, Need, Reason, State, Why};
use crate::decision::{Decision, TakenFreedom};
use crate::device::Coverage;
use crate::export::interned;
use crate::freedom::{Freedom, Offer, Subject, TAKEN};
use crate::node::{NodeId, Owner};
use crate::observer::RunContext;
use crate::query::StackFrame;
use crate::subscriptions::EventCoverage;
use crate::verdict::{Failure, Findings, RunReport};
use crate::work::LastWait;

/// A [`RunReport`], and the freedoms that its run has logged.
#[derive(Default, Serialize, Deserialize)]
pub struct ForkedReport {
    numbers: [u64; 7],
    coverage: Coverage,
    events: BTreeMap<String, u64>,
    assertions: Vec<ForkedHits>,
    failures: Vec<Failure>,
    checks: Vec<(String, Need, ForkedState)>,
    survived_panics: Vec<(String, String)>,
    traffic: (u64, String),
    runtimes: Vec<NodeId>,
    stands: Vec<crate::waits::passive::Stand>,
    last_waits: Vec<(String, Vec<StackFrame>)>,
    freedoms: Vec<([u64; 3], Subject, NodeId)>,
}

#[derive(Serialize, Deserialize)]
struct ForkedHits {
    /// The address of the static, which a fork shares with its parent.
    site: usize,
    counts: [u64; 3],
    range: Option<(i64, i64)>,
    values: BTreeSet<Vec<i64>>,
}

#[derive(Serialize, Deserialize)]
enum ForkedState {
    Held(u64, String),
    Broken,
    Undecided(Reason, Why),
    NotApplicable(Why),
}

/// What an observer or an examination finds would stay behind in a fork.
impl RunContext {
    /// Whether it has an observer.
    pub fn is_observed(&self) -> bool {
        self.observer.is_some()
    }

    /// Whether it has an examination.
    pub fn is_examined(&self) -> bool {
        self.examination.is_some()
    }
}

impl ForkedReport {
    /// In the fork, after the run in `context`. It may read debug information.
    pub fn of(report: RunReport, context: &RunContext) -> Self {
        let RunReport { seed, behaviour, library_events, draws, records, steps, virtual_ns, .. } = report;
        let findings = report.findings;

        let hits = report.assertions.iter().map(|(site, hits)| ForkedHits {
            site: std::ptr::from_ref(site).addr(),
            counts: [hits.so, hits.not_so, hits.beyond_limit],
            range: hits.range,
            values: hits.values.clone(),
        });
        let checks = findings.checks().into_iter().map(|Check { name, need, state, .. }| {
            let state = match state {
                State::Held { amount, unit } => ForkedState::Held(amount, unit.to_owned()),
                State::Broken => ForkedState::Broken,
                State::Undecided(reason, why) => ForkedState::Undecided(reason, why),
                State::NotApplicable(why) => ForkedState::NotApplicable(why),
            };
            (name, need, state)
        });
        let last_waits =
            findings.hosts.last_waits.iter().map(|it| (it.shape.clone(), it.frames().into_stack()));

        let mut freedoms = Vec::new();
        if let Some(log) = &context.decisions {
            for TakenFreedom { decision, subject, node, at_ns } in &log.borrow().freedoms.taken {
                freedoms.push(([decision.key, decision.value, *at_ns], *subject, *node));
            }
        }

        Self {
            numbers: [seed, behaviour, library_events, draws, records, steps, virtual_ns],
            coverage: report.coverage,
            events: report.events.counts,
            assertions: hits.collect(),
            checks: checks.collect(),
            last_waits: last_waits.collect(),
            freedoms,
            failures: findings.failures,
            survived_panics: findings.survived_panics,
            traffic: findings.traffic,
            runtimes: findings.hosts.runtimes,
            stands: findings.hosts.stands,
        }
    }

    /// The report of a fork that has ended without one. `switching` is the node whose threads have had switches.
    pub fn of_lost_run(seed: u64, failure: Failure, switching: Option<Owner>) -> Self {
        let freedom = |owner: Owner| {
            let key = Offer::pinned(owner.bits()).key(Freedom::Switches, Subject::Process);
            ([key, Freedom::Switches.value(0), 0], Subject::Process, owner.node)
        };
        let freedoms = Vec::from_iter(switching.map(freedom));

        // A test asks which freedoms its failure needs only if a run has counted one, and this may be its first run with switches.
        let mut coverage = Coverage::default();
        if switching.is_some() {
            coverage.add(TAKEN, 1);
        }
        let numbers = [seed, 0, 0, 0, 0, 0, 0];
        Self { numbers, coverage, failures: vec![failure], freedoms, ..Self::default() }
    }

    /// In the parent, for which the fork has made the run in `context`.
    pub fn into_report(self, context: &RunContext) -> RunReport {
        context.has_world.set(true);
        if let Some(log) = &context.decisions {
            for ([key, value, at_ns], subject, node) in self.freedoms {
                let decision = Decision { key, value };
                log.borrow_mut().freedoms.note(TakenFreedom { decision, subject, node, at_ns });
            }
        }

        let mut findings = Findings::default();
        findings.failures = self.failures;
        for (name, need, state) in self.checks {
            let state = match state {
                ForkedState::Held(amount, unit) => Some(State::Held { amount, unit: interned(&unit) }),
                // The failures say so again.
                ForkedState::Broken => None,
                ForkedState::Undecided(reason, why) => Some(State::Undecided(reason, why)),
                ForkedState::NotApplicable(why) => Some(State::NotApplicable(why)),
            };
            findings.checks.restore(&name, need, state);
        }
        findings.survived_panics = self.survived_panics;
        findings.traffic = self.traffic;
        findings.hosts.runtimes = self.runtimes;
        findings.hosts.stands = self.stands;
        findings.hosts.last_waits = self.last_waits.into_iter().map(LastWait::of_stack).collect();

        let mut assertions = Assertions::default();
        for ForkedHits { site, counts, range, values } in self.assertions {
            let mut listed = inventory::iter::<Listed>.into_iter();
            let Some(Listed(site)) = listed.find(|it| std::ptr::from_ref(it.0).addr() == site) else {
                continue;
            };
            let mut hits = Hits::default();
            ([hits.so, hits.not_so, hits.beyond_limit], hits.range, hits.values) = (counts, range, values);
            assertions.0.insert(site, hits);
        }

        let mut events = EventCoverage::default();
        events.counts = self.events;
        let [seed, behaviour, library_events, draws, records, steps, virtual_ns] = self.numbers;
        RunReport {
            seed,
            behaviour,
            library_events,
            draws,
            records,
            steps,
            virtual_ns,
            coverage: self.coverage,
            assertions,
            events,
            findings,
            host_calls: Vec::new(),
        }
    }
}
