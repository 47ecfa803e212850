//! A check that reads no records, and acts once when a run has ended.

use sim_io::{Findings, Invariant, View};
use sim_runtime::details::Details;
use sim_runtime::trace::Kind;

/// Its name, and what it does.
pub(crate) struct AtEnd<F>(pub(crate) &'static str, pub(crate) F);

impl<F: FnMut(&mut Findings) + 'static> Invariant for AtEnd<F> {
    fn name(&self) -> &'static str {
        self.0
    }

    fn concerns(&self, _kind: Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, _view: &View<'_>, found: &mut Findings) {
        (self.1)(found);
    }
}

/// Changes each failure since `from_ns`.
pub(super) fn amend_failures(found: &mut Findings, from_ns: u64, change: impl Fn(Details) -> Details) {
    for failure in &mut found.failures {
        if failure.category.is_failure() && failure.time_ns >= from_ns {
            failure.amend(&change);
        }
    }
}
