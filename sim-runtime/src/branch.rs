//! Runs that share their boot: the change of the seed at its end, and the report of a run that has gone on in another process.
//!
//! ```text
//!   draws of the boot's seed ──Handle::branch──► draws of the run's own seed ──► RunReport ──SentReport──► the campaign
//! ```
//!
//! Not here: the timelines of such runs (crate `sim-io`), and snapshots (crate `sim-process`).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Handle;
use crate::assert::{Assertions, Duty, Hits, Shape, Site, catalogue};
use crate::condition::{ALL_CONDITIONS, Override, Set};
use crate::details::Details;
use crate::device::Coverage;
use crate::export::interned;
use crate::observer::RunContext;
use crate::subscriptions::{EventCoverage, Subject};
use crate::trace::Kind;
use crate::verdict::{Compared, Failure, Findings, RunReport};

#[doc(hidden)]
impl Handle {
    /// Names a run whose world was made with the seed of its boot. Nothing may depend on [`Handle::seed`] before [`Handle::branch`].
    pub fn boot_for(&self, seed: u64) {
        self.core.seed.set(seed);
    }

    /// The seed for choices that can be made during a shared boot.
    pub fn seed_of_draws(&self) -> u64 {
        self.core.seed_of_draws.get()
    }

    /// From now on, all draws and conditions follow from `seed` and `overrides`.
    pub fn branch(&self, seed: u64, overrides: Vec<Override>) {
        self.core.seed.set(seed);
        self.core.seed_of_draws.set(seed);
        // Devices and nodes keep values that they have derived from the former seed.
        let (condition, set) = (ALL_CONDITIONS.to_owned(), Set::Reseed(seed));
        let reseeding = Override { condition, key: None, from_ns: 0, to_ns: u64::MAX, set };
        self.core.conditions.replace_overrides([vec![reseeding], overrides].concat());
    }
}

/// A [`RunReport`] as plain data, for a fork of the same executable.
#[derive(Serialize, Deserialize)]
pub struct SentReport {
    numbers: [u64; 7],
    coverage: Coverage,
    assertions: Vec<SentSite>,
    events: BTreeMap<String, u64>,
    /// The invariant, its event or else its kinds of records, and the count.
    subscriptions: Vec<(String, Option<String>, Vec<u16>, u64)>,
    failures: Vec<Failure>,
    compared: Vec<(u64, Vec<u64>, Vec<String>)>,
    harms: Vec<(u64, u64)>,
    details: Vec<(Failure, Details)>,
    known: Vec<u64>,
}

impl SentReport {
    /// `None` for a report with premises or host calls, which runs of executables lack.
    pub fn of(report: RunReport) -> Option<Self> {
        let RunReport { seed, behaviour, library_events, draws, records, steps, virtual_ns, .. } = report;
        let RunReport { coverage, assertions, events, findings, host_calls, .. } = report;
        let subscription = |((name, subject), count): ((&str, _), _)| match subject {
            Subject::Event(event) => (name.to_owned(), Some(event), Vec::new(), count),
            Subject::Records(kinds) => (name.to_owned(), None, kinds.iter().map(|it| it.0).collect(), count),
        };
        (findings.premise.is_empty() && host_calls.is_empty()).then(|| Self {
            numbers: [seed, behaviour, library_events, draws, records, steps, virtual_ns],
            coverage,
            assertions: assertions.0.into_iter().map(SentSite::of).collect(),
            events: events.counts,
            subscriptions: events.subscriptions.into_iter().map(subscription).collect(),
            failures: findings.failures,
            compared: findings.compared.into_iter().map(|(kind, it)| (kind, it.records, it.names)).collect(),
            harms: findings.harms.into_iter().collect(),
            details: findings.details,
            known: findings.known,
        })
    }

    /// The report of a run that was asked for in `context`.
    pub fn received_in(self, context: &RunContext) -> RunReport {
        context.has_world.set(true);
        let [seed, behaviour, library_events, draws, records, steps, virtual_ns] = self.numbers;
        let mut findings = Findings::default();
        (findings.failures, findings.details, findings.known) = (self.failures, self.details, self.known);
        findings.harms.extend(self.harms);
        for (kind, records, names) in self.compared {
            findings.compared.insert(kind, Compared { records, names });
        }
        let mut events = EventCoverage { counts: self.events, ..EventCoverage::default() };
        for (name, event, kinds, count) in self.subscriptions {
            let of_records = Subject::Records(kinds.into_iter().map(Kind).collect());
            events.subscriptions.insert((interned(&name), event.map_or(of_records, Subject::Event)), count);
        }
        let assertions = Assertions(self.assertions.into_iter().map(SentSite::received).collect());
        let (coverage, host_calls) = (self.coverage, Vec::new());
        RunReport {
            seed,
            behaviour,
            library_events,
            draws,
            records,
            steps,
            virtual_ns,
            coverage,
            assertions,
            events,
            findings,
            host_calls,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct SentSite {
    origin: String,
    place: (String, u32, u32),
    message: String,
    is_always: bool,
    is_place: bool,
    must_be_reached: bool,
    counts: [u64; 4],
    range: Option<(i64, i64)>,
    values: BTreeSet<Vec<i64>>,
}

impl SentSite {
    fn of((site, hits): (&Site, Hits)) -> Self {
        let Hits { so, not_so, range, values, beyond_limit, latest } = hits;
        Self {
            origin: site.crate_name().to_owned(),
            place: (site.file.to_owned(), site.line, site.column),
            message: site.message.to_owned(),
            is_always: site.duty == Duty::Always,
            is_place: site.shape == Shape::Place,
            must_be_reached: site.must_be_reached,
            counts: [so, not_so, beyond_limit, latest],
            range,
            values,
        }
    }

    fn received(self) -> (&'static Site, Hits) {
        let ((file, line, column), [so, not_so, beyond_limit, latest]) = (self.place, self.counts);
        let mut linked = catalogue(&[&self.origin]).into_iter();
        let site =
            linked.find(|it| (it.file, it.line, it.column) == (&file, line, column)).unwrap_or_else(|| {
                let duty = if self.is_always { Duty::Always } else { Duty::Sometimes };
                let kind = (duty, if self.is_place { Shape::Place } else { Shape::Fact });
                Site::external(
                    interned(&self.origin),
                    (&file, line),
                    &self.message,
                    kind,
                    self.must_be_reached,
                )
            });
        (site, Hits { so, not_so, range: self.range, values: self.values, beyond_limit, latest })
    }
}
