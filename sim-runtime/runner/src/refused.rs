//! The warnings of a test about refused system calls and unanswered probes. They bypass the capture of the test harness, so a passing test
//! shows them.

use std::io::{self, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_runtime::check::{CheckTable, Need};
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;
use sim_runtime::words::printable;
use sim_runtime::{switches, tokio_order};

use crate::conclusion::why_open;
use crate::isolation::is_repeat;
use crate::surviving_statics;
use crate::traffic::Traffic;

/// The counters of the runs of a test that starts its simulations itself, in a process of its own.
static COLLECTED: Mutex<Option<Coverage>> = Mutex::new(None);

fn collected() -> MutexGuard<'static, Option<Coverage>> {
    COLLECTED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Collects the refused calls of all runs in this process, and warns of them when it is dropped.
pub(crate) struct Collector(String);

impl Collector {
    pub(crate) fn new(test: String) -> Self {
        *collected() = Some(Coverage::default());
        Self(test)
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        warn(&self.0, &collected().take().unwrap_or_default(), &Traffic::default());
    }
}

/// Whether a test that runs its simulations itself is collecting their warnings.
pub fn is_collecting() -> bool {
    collected().is_some()
}

/// Adds a run to the [`Collector`], if there is one.
pub(crate) fn collect(coverage: &Coverage) {
    if let Some(all) = collected().as_mut().filter(|_| !is_repeat()) {
        all.merge(coverage);
    }
}

pub(crate) fn warn(test: &str, coverage: &Coverage, traffic: &Traffic) {
    let warnings = [
        coverage.refused_calls_warning(),
        probes_warning(coverage),
        tokio_order::warning(coverage),
        surviving_statics::warning(coverage),
    ];
    for warning in warnings.into_iter().flatten().chain(switches::warnings(coverage)).chain(traffic.storms())
    {
        print_for_test(test, &warning);
    }
}

/// Names the checks of a passing test that have judged nothing, although its reader might expect that.
pub(crate) fn warn_of_unjudged(test: &str, checks: &CheckTable) {
    for row in checks.rows().iter().filter(|row| row.judged() == 0 && !row.is_accepted) {
        if row.undecided > 0 || row.need > Need::Optional {
            print_for_test(test, &format!("warning: not checked: {}: {}", row.name, why_open(row)));
        }
    }
}

/// The error of a probe is no failure, so one with a wrong port would go unnoticed. `sim-io` declares these counters in runs with probes.
fn probes_warning(coverage: &Coverage) -> Option<String> {
    let missing = coverage.counters().filter_map(|counted| match counted {
        (Counter::Probing(success), 0) => Some(success),
        _ => None,
    });
    let missing: Vec<_> = missing.collect();
    (!missing.is_empty()).then(|| format!("warning: probes had no {}", missing.join(" and no ")))
}

/// Prints a line from the standard error of the process of `test`.
///
/// That pipe mixes the lines of [`print_for_test`] with the test's own output, so only their text tells them apart.
pub(crate) fn forward(test: &str, line: &str) {
    let is_for_all_to_see =
        ["warning", "note"].iter().any(|level| line.contains(&of_test(test, &format!("{level}: "))));
    if is_for_all_to_see { print_uncaptured(line) } else { eprint!("{line}") }
}

/// Prints a `message` that begins with `warning: ` or `note: ` past the capture of the test harness, also from a process of its own.
pub fn print_for_test(test: &str, message: &str) {
    print_uncaptured(&(of_test(test, message) + "\n"));
}

fn of_test(test: &str, message: &str) -> String {
    format!("{test}: {message}")
}

/// Prints past the capture of the test harness.
pub(crate) fn print_uncaptured(line: &str) {
    // A closed standard error does not fail a test.
    let _ = io::stderr().write_all(printable(line).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_that_never_succeed_get_a_warning() {
        let mut coverage = Coverage::default();
        assert_eq!(probes_warning(&coverage), None);
        coverage.add("probing: writes acknowledged", 3);
        coverage.add("probing: reads answered", 0);
        assert_eq!(probes_warning(&coverage).as_deref(), Some("warning: probes had no reads answered"));
        coverage.add("probing: reads answered", 1);
        assert_eq!(probes_warning(&coverage), None);
    }
}
