//! The result of a sweep: counts by class and fault, and one finding for each kind of failure.
//!
//! Not here: its words (`text.rs`, `page.rs`).

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::AddAssign;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim_ordered::{CompactSort, OrderedSet};
use sim_runner::campaign::Summary;
use sim_runner::conclusion::{Conclusion, Ending, Evidence};
use sim_runner::isolation::as_repeat;
use sim_runner::known;
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::check::CheckTable;
use sim_runtime::verdict::{Category, Failure};

use super::MomentClass;
use super::fault::SweepFault;
use super::strikes::Strikes;
use crate::simulation::{
    AnyParameters, Core, Parameters, Simulation, SimulationTimeline, erase_timeline, typed_timeline,
};

/// Counts of injections: of one class with one fault, or of a whole sweep.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StrikeCounts {
    /// All that there are, in this shard.
    pub possible: u64,
    /// Runs in which the fault began at its moment.
    pub tried: u64,
    /// Runs in which it did not: it found nothing to do, or came late.
    pub missed: u64,
    /// Runs that failed.
    pub failed: u64,
    /// Runs that neither passed nor failed.
    pub undecided: u64,
    /// Runs whose failures are all [known](Simulation::known_failure). They do not count as failed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub known: u64,
    /// Those of them that did not make all their checks.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cut_short: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

#[doc(hidden)]
impl StrikeCounts {
    /// The evidence of a sweep, or of its merged shards, with these totals and `checks`.
    pub fn evidence(&self, checks: &CheckTable) -> Evidence {
        Evidence {
            runs: self.tried + self.missed,
            has_failure: self.failed > 0,
            undecided: self.undecided,
            cut_short: self.cut_short,
            checks: checks.clone(),
            is_one_timeline: true,
            unfinished: Vec::from_iter((self.tried == 0).then(|| "no fault took effect".to_owned())),
            ..Evidence::default()
        }
    }
}

impl AddAssign for StrikeCounts {
    fn add_assign(&mut self, other: Self) {
        self.possible += other.possible;
        self.tried += other.tried;
        self.missed += other.missed;
        self.failed += other.failed;
        self.undecided += other.undecided;
        self.known += other.known;
        self.cut_short += other.cut_short;
    }
}

/// A row of the table of classes against faults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[non_exhaustive]
pub struct ClassRow {
    /// The class.
    pub class: MomentClass,
    /// The number of its moments.
    pub moments: u64,
    /// The faults that can be injected at them.
    pub faults: BTreeMap<SweepFault, StrikeCounts>,
}

/// The first injection with a kind of failure.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SweepFinding<P = ()> {
    /// The timeline that fails. It replays, shrinks and is explained like any other.
    pub timeline: SimulationTimeline<P>,
    /// Its failure.
    pub failure: Failure,
    /// Whether that is [known](Simulation::known_failure).
    pub is_known: bool,
    /// The fault that the sweep added.
    pub fault: SweepFault,
    /// The class of the moment.
    pub class: MomentClass,
    /// The node of the moment.
    pub node: NodeId,
    /// The virtual time of the moment.
    pub at_ns: u64,
    /// The number of runs with the same fingerprint.
    pub times: u64,
    /// The index of the strike in the order of the whole sweep.
    strike: u64,
    /// A command that reproduces it, for reports. Whoever saves the timeline sets it.
    pub reproduce: Option<String>,
}

/// The result of a sweep. `Display` gives its table, findings and totals.
#[must_use = "a failure is returned; `expect_clean` panics"]
#[non_exhaustive]
pub struct SweepReport<P = ()> {
    /// The seed of the timeline.
    pub seed: u64,
    /// The digest of the base run, which is that of the timeline.
    pub pilot_digest: u64,
    /// The verdict of the base run, unless that is a pass. Then there are no moments and no injections.
    pub pilot_failure: Option<Failure>,
    /// The faults of the sweep.
    pub faults: Vec<SweepFault>,
    /// The faults that were left out because the simulation does not enable them.
    pub disabled: Vec<SweepFault>,
    /// The rarest class first.
    #[doc(hidden)]
    pub classes: Vec<ClassRow>,
    /// The sums over all classes and faults.
    pub total: StrikeCounts,
    /// The gravest first, then in the order of the sweep.
    pub findings: Vec<SweepFinding<P>>,
    /// Whether the time limit or a request has ended the sweep.
    pub is_interrupted: bool,
    /// The patterns of known failures that have matched in no run.
    pub(super) unmatched: Vec<String>,
    /// The checks of the runs with a strike.
    #[doc(hidden)]
    pub checks: CheckTable,
    /// The strikes that were begun and have no result, in words.
    pub(super) abandoned: Vec<String>,
    /// In any shard.
    pub(super) has_strikes: bool,
    pub(super) simulation: Arc<Core>,
    /// It has the auto traits of this.
    parts: PhantomData<Arc<Simulation<P>>>,
}

impl<P> fmt::Debug for SweepReport<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SweepReport")
            .field("seed", &self.seed)
            .field("total", &self.total)
            .finish_non_exhaustive()
    }
}

/// The runs of a sweep, by the indices of their strikes.
pub(super) struct Runs<'a> {
    /// All strikes of the shard.
    pub own: &'a [u64],
    /// How many of them, from the first, were begun.
    pub made: usize,
    /// Those that have no result, because of a signal or the time limit.
    pub abandoned: &'a [u64],
    pub missed: &'a OrderedSet<u64>,
    /// Those that a known failure has kept from making all their checks.
    pub cut_short: &'a OrderedSet<u64>,
    /// Those that are undecided only in checks that the user accepts.
    pub accepted: &'a OrderedSet<u64>,
    /// The checks of those that were `made`.
    pub checks: &'a CheckTable,
    pub summary: &'a Summary,
    pub is_interrupted: bool,
}

impl SweepReport<AnyParameters> {
    pub(super) fn new(simulation: Arc<Core>, strikes: &Strikes, runs: &Runs<'_>) -> Self {
        let (pilot, choice) = (&strikes.pilot, &strikes.choice);
        let row = |(class, moments): (&MomentClass, &u64)| ClassRow {
            class: class.clone(),
            moments: *moments,
            faults: BTreeMap::new(),
        };
        let is_disabled = |fault: &SweepFault| {
            !choice.is_explicit && !choice.faults.contains(fault) && *fault != SweepFault::Cancel
        };
        let (not_passed, patterns) = (&runs.summary.failures, known::counts(&runs.summary.coverage));
        let describe = |index: &u64| {
            let strike = strikes.order[*index as usize];
            format!(
                "injection {index}, {} at {}",
                strike.fault.name(),
                pilot.classes[strikes.moment(strike).class]
            )
        };
        let mut report = Self {
            seed: strikes.base.seed,
            pilot_digest: pilot.report.digest(),
            pilot_failure: pilot
                .report
                .findings
                .first()
                .filter(|_| !pilot.report.findings.is_accepted())
                .cloned(),
            faults: choice.faults.iter().copied().collect(),
            disabled: SweepFault::ALL.iter().copied().filter(is_disabled).collect(),
            classes: pilot.classes.iter().zip(&strikes.sizes).map(row).collect(),
            total: StrikeCounts::default(),
            findings: Vec::new(),
            is_interrupted: runs.is_interrupted,
            unmatched: patterns
                .filter(|(_, runs)| *runs == 0)
                .map(|(pattern, _)| pattern.to_owned())
                .collect(),
            checks: runs.checks.clone(),
            abandoned: runs.abandoned.iter().map(describe).collect(),
            has_strikes: !strikes.order.is_empty(),
            simulation,
            parts: PhantomData,
        };
        for (place, index) in runs.own.iter().enumerate() {
            let strike = strikes.order[*index as usize];
            let mut counts = StrikeCounts { possible: 1, ..StrikeCounts::default() };
            if place < runs.made && !runs.abandoned.contains(index) {
                *if runs.missed.contains(index) { &mut counts.missed } else { &mut counts.tried } = 1;
                let at = not_passed.binary_search_by_key(index, |run| run.seed).ok();
                match at.map(|at| &not_passed[at].first) {
                    Some(failure) if failure.category.is_failure() => {
                        let is_known = report.simulation.known.contains(failure);
                        *if is_known { &mut counts.known } else { &mut counts.failed } = 1;
                        counts.cut_short = runs.cut_short.contains(index).into();
                        report.add_failure(strikes, *index, failure, is_known);
                    }
                    Some(_) => counts.undecided = (!runs.accepted.contains(index)).into(),
                    None => {}
                }
            }
            report.total += counts;
            *report.classes[strikes.moment(strike).class].faults.entry(strike.fault).or_default() += counts;
        }
        report.classes.compact_sort_by_key(|row| row.moments);
        report.findings.compact_sort_by_key(|finding| (finding.is_known, finding.failure.category.rank()));
        report
    }

    fn add_failure(&mut self, strikes: &Strikes, index: u64, failure: &Failure, is_known: bool) {
        let kind = (failure.fingerprint(), is_known);
        if let Some(first) =
            self.findings.iter_mut().find(|first| (first.failure.fingerprint(), first.is_known) == kind)
        {
            first.times += 1;
            return;
        }
        let strike = strikes.order[index as usize];
        let moment = strikes.moment(strike);
        self.findings.push(SweepFinding {
            timeline: strikes.timeline(strike).0,
            failure: failure.clone(),
            is_known,
            fault: strike.fault,
            class: strikes.pilot.classes[moment.class].clone(),
            node: moment.node,
            at_ns: moment.at_ns,
            times: 1,
            strike: index,
            reproduce: None,
        });
    }

    pub(super) fn typed<P: Parameters>(self) -> SweepReport<P> {
        let finding = |finding: SweepFinding<AnyParameters>| {
            let SweepFinding {
                timeline,
                failure,
                is_known,
                fault,
                class,
                node,
                at_ns,
                times,
                strike,
                reproduce,
            } = finding;
            let timeline = typed_timeline(&timeline);
            SweepFinding { timeline, failure, is_known, fault, class, node, at_ns, times, strike, reproduce }
        };
        SweepReport {
            seed: self.seed,
            pilot_digest: self.pilot_digest,
            pilot_failure: self.pilot_failure,
            faults: self.faults,
            disabled: self.disabled,
            classes: self.classes,
            total: self.total,
            findings: self.findings.into_iter().map(finding).collect(),
            is_interrupted: self.is_interrupted,
            unmatched: self.unmatched,
            checks: self.checks,
            abandoned: self.abandoned,
            has_strikes: self.has_strikes,
            simulation: self.simulation,
            parts: PhantomData,
        }
    }
}

impl<P: Parameters> SweepReport<P> {
    /// Whether the base run or an injection has a failure that is not known.
    pub fn has_failure(&self) -> bool {
        let is_new = |pilot: &Failure| pilot.category.is_failure() && !self.simulation.known.contains(pilot);
        self.total.failed > 0 || self.pilot_failure.as_ref().is_some_and(is_new)
    }

    /// Whether every run has passed, the checks could judge, and a fault has taken effect. Only a shard without any injection needs none. A known
    /// failure counts as a pass, unless such failures have cut most runs short.
    pub fn is_clean(&self) -> bool {
        self.conclusion(false).ending == Ending::Passed
    }

    /// The result, with its reasons. A command counts an interruption, and [`SweepReport::is_clean`] does not.
    #[doc(hidden)]
    pub fn conclusion(&self, counts_interruption: bool) -> Conclusion {
        let mut evidence = Evidence { has_failure: self.has_failure(), ..self.total.evidence(&self.checks) };

        // The other shards have the strikes, so this one stands on its pilot run.
        let is_empty_shard = self.total.possible == 0 && self.has_strikes;
        if is_empty_shard {
            evidence.runs = 1;
            evidence.unfinished.clear();
        }
        if counts_interruption && self.is_interrupted {
            evidence.unfinished.push("interrupted".to_owned());
        }
        evidence.conclude()
    }

    /// Ends a test unless the sweep [is clean](SweepReport::is_clean).
    ///
    /// # Panics
    /// With the explanation of the first finding, and the report.
    #[track_caller]
    pub fn expect_clean(&self) {
        if self.is_clean() {
            return;
        }
        // A run that hangs would hang again.
        let first = self.findings.iter().find(|finding| finding.failure.category != Category::Hung);
        let story =
            first.map(|finding| as_repeat(|| self.simulation.explain(&erase_timeline(&finding.timeline)).1));
        let why = story.unwrap_or_else(|| self.conclusion(false).explanation(Some(known::advice_for_rust)));
        panic!("the sweep is not clean\n{}\n\n{self}", why.join("\n"));
    }

    /// The report as data, without the timelines of findings.
    pub fn to_json(&self) -> Value {
        let failure = |failure: &Failure| {
            let mut value = json!({
                "verdict": failure.category.name(),
                "property": failure.property,
                "evidence": failure.evidence,
                "fingerprint": format!("{:016x}", failure.fingerprint()),
            });
            if let Some(pattern) = self.simulation.known.matching(failure) {
                value["known"] = json!(pattern);
            }
            value
        };
        let finding = |finding: &SweepFinding<P>| {
            json!({
                "failure": failure(&finding.failure),
                "fault": finding.fault,
                "class": finding.class,
                "node": finding.node,
                "at_ns": finding.at_ns,
                "times": finding.times,
                "strike": finding.strike,
                "reproduce": finding.reproduce,
            })
        };
        json!({
            "simulation": self.simulation.name(),
            "seed": self.seed,
            "pilot_digest": format!("{:016x}", self.pilot_digest),
            "pilot_failure": self.pilot_failure.as_ref().map(failure),
            "faults": self.faults,
            "disabled": self.disabled,
            "total": self.total,
            "interrupted": self.is_interrupted,
            "abandoned_strikes": self.abandoned,
            "classes": self.classes,
            "checks": self.checks,
            "known_unmatched": self.unmatched,
            "findings": self.findings.iter().map(finding).collect::<Vec<_>>(),
        })
    }
}
