//! Runs a failing timeline again, so that a failure that does not repeat is reported as such.
//!
//! ```text
//!   failure ──► second run ──the same──► the failure
//!                  └─different──► recorded runs ──first difference, host calls──► `nondeterministic`, with the cause
//! ```
//!
//! Not here: perturbations and fresh processes, which tell more causes apart (`checker.rs`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use sim_runtime::ambient::{ANSWERS_ENTROPY, GuardSupport, HostVariation};
use sim_runtime::counter::{FIX_ADDRESSES, RANDOM_ADDRESSES};
use sim_runtime::details::Details;
use sim_runtime::monitor::RunMonitor;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::cause::{CauseKind, Evidence, explain};
use super::divergence::{Difference, Side};
use super::perturbation::Perturbation;
use super::process::Fresh;
use super::run_log::{Recording, RunLog};
use crate::isolation::{as_repeat, isolated, isolated_with};
use crate::scenario::{Scenario, Timeline, run_in};

/// How many recorded runs are compared with a first one.
const TRIES: usize = 3;

/// A node process starts anew in each run, and the simulation answers its calls for time and random bytes.
const CAUSES_IN_A_PROCESS: &str = "a node process uses a value that is not simulated: the instruction `cpuid`, \
    an address, a real file that changes, or a value from the test, such as a static that its factory changes";

/// If `report` is a failure, runs `timeline` again. If that run differs, the verdict becomes `nondeterministic`, with both
/// results, the first difference and its likely cause. The failures of the first run stay in the report.
///
/// A run that is `hung` is not repeated, because real time has ended it. Nor is one whose process was killed from outside.
pub fn confirm<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    report: RunReport,
) -> RunReport {
    Repeater { run: &|context| run_in(scenario, timeline, context), monitor: None }.confirm(report)
}

/// Repeats one run.
pub(crate) struct Repeater<'a> {
    pub(crate) run: &'a (dyn Fn(&RunContext) -> RunReport + Sync),
    /// Of the caller's watchdog, if it has one.
    pub(crate) monitor: Option<&'a Arc<RunMonitor>>,
}

impl Repeater<'_> {
    /// See [`confirm`].
    pub(crate) fn confirm(&self, mut report: RunReport) -> RunReport {
        if let Some(killed) = place_of_outside_kill(&report) {
            // The checks at the end have judged a run that was cut short.
            report.findings.failures.truncate(killed + 1);
            return report;
        }
        let Some(first) = report.findings.first().filter(|first| first.category.is_failure()) else {
            return report;
        };
        let is_uncontrolled =
            |failure: &Failure| matches!(failure.category, Category::Hung | Category::Nondeterministic);
        if report.findings.failures.iter().any(is_uncontrolled) {
            return report;
        }
        let second = self.isolated(|context| self.try_run(&context));
        let is_excused = |second| {
            place_of_outside_kill(second).is_some()
                || has_hung(second)
                || agree_despite_addresses(&report, second)
        };
        if second.as_ref().is_some_and(is_excused) {
            return report;
        }
        let how = match second.as_ref().map(|second| (second.findings.first(), second)) {
            Some((Some(other), second))
                if other.without_stacks() == first.without_stacks() && second.digest() == report.digest() =>
            {
                return report;
            }
            Some((Some(other), _)) if other.fingerprint() == first.fingerprint() => Details::new(
                "the seed fails in the same way in a second run, but not with the same details".to_owned(),
            ),
            Some((Some(other), _)) => quotation("the seed has another result in a second run", other),
            Some((None, _)) => Details::new("the seed passes in a second run".to_owned()),
            None => Details::new("the harness panics in a second run".to_owned()),
        };
        let diagnosis = match has_random_addresses(&report) {
            true => format!("  likely cause: this machine forbids fixed addresses\n  help: {FIX_ADDRESSES}"),
            false => self.diagnose(),
        };
        let details = quotation("the first run fails", first)
            .followed_by("\n  warning: ".to_owned())
            .quoting(&how)
            .followed_by(format!("\n{diagnosis}"));
        // Different failures stay different kinds.
        let shape = format!("{:016x}", first.fingerprint());
        let failure = Failure::new(Category::Nondeterministic, "runs of one seed differ", &shape, details)
            .at(first.time_ns, first.record);
        report.findings.failures.push(failure);
        report
    }

    /// Indented lines with the first difference and its cause.
    fn diagnose(&self) -> String {
        let baseline = self.record();
        let expected = baseline.fingerprints();
        let difference = (0..TRIES).find_map(|_| Difference::first(&expected, &self.record()));
        let first =
            Side::of(&baseline, difference.as_ref().map_or(baseline.len(), |difference| difference.at));
        let second = difference.as_ref().map_or(&first, |difference| &difference.side);
        let place = match &difference {
            Some(_) => {
                format!("further runs first differ here:\n    {}\n    {}", entry(&first), entry(second))
            }
            None => format!("{} further runs agree with each other", TRIES + 1),
        };
        let diverging = [Perturbation::Again].into();
        let cause = explain(&Evidence {
            diverging,
            isolated: None,
            first: &first,
            second,
            origins: &[],
            variable: None,
        });
        let is_of_process =
            baseline.may_be_of_external_program(difference.as_ref().map(|difference| difference.at));
        let cause = match cause.kind {
            CauseKind::Address => cause.to_string(),
            _ if is_of_process => CAUSES_IN_A_PROCESS.to_owned(),
            // No host call explains it. Only fresh processes can tell these apart.
            CauseKind::SurvivingState if GuardSupport::here().is_active() => {
                "a static that survives from an earlier run, `futures::select!`, or the order of addresses".to_owned()
            }
            CauseKind::SurvivingState if ANSWERS_ENTROPY => {
                "a static, or the real time or a thread, which are not intercepted on Windows".to_owned()
            }
            CauseKind::SurvivingState => {
                "a static, or, without the feature `guard`, the order of a `HashMap`, real time or random bytes".to_owned()
            }
            _ => cause.to_string(),
        };
        let in_test = if Fresh::is_command() {
            ""
        } else {
            "add `check_determinism` to the attribute of the test, or "
        };
        format!(
            "  {place}\n  likely cause: {cause}\n  help: to narrow it down, {in_test}run the command `check-determinism`"
        )
    }

    fn record(&self) -> Recording {
        self.isolated(|context| {
            let log = Rc::new(RunLog::new(None, &[]));
            let report =
                self.try_run(&context.with_observer(log.clone()).with_host(HostVariation::default()));
            if let Some(report) = &report {
                log.conclude(report);
            }
            log.take().into_recording(report, None)
        })
    }

    fn try_run(&self, context: &RunContext) -> Option<RunReport> {
        catch_unwind(AssertUnwindSafe(|| (self.run)(context))).ok()
    }

    fn isolated<R: Send>(&self, run: impl FnOnce(RunContext) -> R + Send) -> R {
        as_repeat(|| match self.monitor {
            Some(monitor) => isolated_with(monitor, run),
            None => isolated(run),
        })
    }
}

/// Real time has ended such a run, so it says nothing about another run of its seed.
fn has_hung(report: &RunReport) -> bool {
    report.findings.failures.iter().any(|failure| failure.category == Category::Hung)
}

fn has_random_addresses(report: &RunReport) -> bool {
    report.coverage.get(&RANDOM_ADDRESSES.stored_name()) > 0
}

/// Whether two runs agree as far as they can where addresses are random: any output may contain one.
pub(crate) fn agree_despite_addresses(first: &RunReport, second: &RunReport) -> bool {
    let [one, other] =
        [first, second].map(|report| report.findings.first().map(|it| (it.category, &it.property)));
    has_random_addresses(first) && one == other
}

pub(crate) fn place_of_outside_kill(report: &RunReport) -> Option<usize> {
    report.findings.failures.iter().position(Failure::is_from_machine)
}

fn quotation(opening: &str, failure: &Failure) -> Details {
    Details::new(format!("{opening}: {}: {}: ", failure.category, failure.property))
        .quoting(failure.details())
}

fn entry(side: &Side) -> String {
    let Some(line) = side.differing() else { return "the run has ended".to_owned() };
    let task = if line.task.is_empty() { String::new() } else { format!(", {}", line.task) };
    format!("{} ms{task}: {}", line.time_ns / 1_000_000, line.what)
}
