//! Counts an abandoned run of a test command as failed, if a test had already failed in it.

use sim_runner::campaign::Observed;
use sim_runtime::verdict::{Failure, Findings, RunReport};

/// Moves such seeds from the abandoned ones into the summary.
pub(super) fn count_failed(observed: &mut Observed, failures_so_far: fn(u64) -> Vec<Failure>) {
    for seed in std::mem::take(&mut observed.abandoned) {
        let failures = failures_so_far(seed);
        if failures.is_empty() {
            observed.abandoned.push(seed);
            continue;
        }

        observed.summary.add(&report_of(seed, failures), &[]);
        observed.late.retain(|other| *other != seed);
        observed.partial.push(seed);
    }
}

fn report_of(seed: u64, failures: Vec<Failure>) -> RunReport {
    let mut findings = Findings::default();
    findings.failures.extend(failures);

    RunReport {
        seed,
        behaviour: 0,
        library_events: 0,
        draws: 0,
        records: 0,
        steps: 0,
        virtual_ns: 0,
        coverage: Default::default(),
        assertions: Default::default(),
        events: Default::default(),
        findings,
        host_calls: Vec::new(),
    }
}
