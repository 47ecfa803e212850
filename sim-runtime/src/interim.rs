//! Reports of a run that has a failure and goes on, so that the user need not wait for its end.
//!
//! ```text
//!   100 ms of virtual time, or some calls of node processes ──new failures?──► interim report ──► listener
//! ```
//!
//! Both occasions already have a branch of their own, so a step of the executor costs nothing more.
//!
//! Invariant: making a report only reads, so a run is the same without a listener.
//! Not here: what a campaign does with such a report (crate `sim-runner`).

use std::cell::{Cell, OnceCell};

use crate::handle::Handle;
use crate::verdict::{PANIC, RunReport};

/// One cause can fail a run again and again, and each report copies all failures.
const MOST_FAILURES: usize = 64;

/// Takes an interim report. That has the failures and the checks so far, and neither digests nor coverage.
pub type InterimListener = dyn Fn(RunReport);

/// The part of a world that interim reports need.
#[derive(Default)]
pub(crate) struct Interim {
    listener: OnceCell<Box<InterimListener>>,
    reported_failures: Cell<usize>,
}

#[doc(hidden)]
impl Handle {
    /// Has `listener` called soon after each failure, unless the run ends first. It must not call the world.
    pub fn report_interim_to(&self, listener: Box<InterimListener>) {
        self.core.interim.listener.get_or_init(|| listener);
    }

    #[inline(never)]
    pub(crate) fn report_new_failures(&self) {
        let core = &self.core;
        let Some(listener) = core.interim.listener.get() else { return };
        // Such failures are still being judged, or do not count.
        if core.observing.get() {
            return;
        }

        let count = core.findings.borrow().failures.len().min(MOST_FAILURES);
        if core.interim.reported_failures.replace(count) < count {
            sim_guard::unwatched(|| listener(self.interim_report()));
        }
    }

    #[cold]
    fn interim_report(&self) -> RunReport {
        let core = &self.core;
        let mut findings = core.findings.borrow().clone();
        findings.checks = core.checks.borrow().clone();

        // The program may still handle the panic of a task, which is then no failure.
        findings.failures.retain(|failure| core.options.panic_ends_run || failure.property != PANIC);
        self.complete(&mut findings.failures);
        let secrets = core.secrets.borrow();
        for failure in &mut findings.failures {
            failure.amend(|details| details.map_texts(|text| secrets.masked(text).into_owned()));
        }

        RunReport {
            seed: core.seed,
            behaviour: 0,
            library_events: 0,
            draws: 0,
            records: core.trace.borrow().len(),
            steps: 0,
            virtual_ns: core.now_ns.get(),
            coverage: Default::default(),
            assertions: Default::default(),
            events: Default::default(),
            findings,
            host_calls: Vec::new(),
        }
    }
}
