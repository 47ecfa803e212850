//! The report of a run.

use std::sync::Arc;

use crate::context;
use crate::executor::Occasion;
use crate::handle::Handle;
use crate::verdict::{Failure, RunReport};
use crate::world::World;

impl World {
    /// Ends the run and sums up, as [`World::report`] does. Drops every task first: a panic in a drop is a failure of the
    /// run. Neither digest nor coverage includes the drops.
    pub fn finish(mut self) -> RunReport {
        let mut report = self.report();
        let known = report.findings.failures.len();
        self.drop_program();

        let mut late = self.handle.core.findings.borrow().failures[known..].to_vec();
        self.handle.complete(&mut late);
        for failure in &mut late {
            // They come after the last record that anyone is shown.
            failure.record = report.records;
        }
        report.findings.failures.extend(late);
        report
    }

    /// Lets the invariants have their last word, and sums up. Devices add their counters here. The world can go on
    /// afterwards; [`World::finish`] is for its end.
    pub fn report(&mut self) -> RunReport {
        let core = self.handle.core.clone();
        let _entered = context::enter(&core);
        self.handle.conclude_examination();
        if core.trace.borrow().has_fresh() {
            self.observe();
        }
        if core.ambient.has_alarm() {
            self.handle.end_as_forbidden();
        }
        self.ask_invariants(|invariant, view, findings| invariant.finish(view, findings));
        self.inspect(Occasion::End);
        let mut coverage = core.refused.borrow().coverage();
        core.holds.coverage(&mut coverage);
        core.counters.borrow().coverage(&mut coverage);
        self.handle.devices().for_each(|device| device.coverage(&mut coverage));
        core.windows.borrow().coverage(&mut coverage);
        let trace = core.trace.borrow();
        let mut report = RunReport {
            seed: core.seed,
            behaviour: trace.digest(),
            library_events: trace.digest_of_library_events(),
            draws: core.draws.digest(),
            records: trace.len(),
            steps: self.steps,
            virtual_ns: core.now_ns.get(),
            coverage,
            assertions: core.sites.borrow().report(),
            events: self.event_coverage(),
            findings: core.findings.borrow().clone(),
            host_calls: core.ambient.uses(),
        };
        report.findings.checks = self.concluded_checks(&report);
        report.findings.hosts = core.hosts.borrow().clone();
        report.findings.survived_panics = self.handle.survived_panics();
        self.handle.complete(&mut report.findings.failures);
        crate::stacks::attach(&mut report);
        report
    }
}

impl Handle {
    /// Gives `failures` what only their run knows, before they leave it.
    pub(crate) fn complete(&self, failures: &mut [Failure]) {
        if failures.is_empty() {
            return;
        }
        let mut masking = self.core.findings.borrow().masking.clone();
        masking.secrets = self.core.secrets.borrow().clone();
        let masking = Arc::new(masking);

        let embedded = self.core.embedded.borrow();
        for failure in failures {
            failure.amend(|mut details| {
                details.has_lacked_world = self.core.has_lacked_world.get();
                embedded.separate(details)
            });
            failure.masking = Some(masking.clone());
        }
    }
}
