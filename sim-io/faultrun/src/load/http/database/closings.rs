//! The connections of the application that faultrun has closed in a run. The application need not survive that.

use std::cell::Cell;

use faultrun_http::pairs;
use sim_io::Findings;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};

#[derive(Default)]
pub(in crate::load::http) struct Closings {
    count: Cell<usize>,
    first_ns: Cell<Option<u64>>,
}

impl Closings {
    pub(super) fn count(&self) -> usize {
        self.count.get()
    }

    /// Call it before a connection is closed, since its program may exit at once.
    pub(super) fn add(&self) {
        self.count.update(|count| count + 1);
        self.first_ns.update(|first| first.or(Some(Handle::current().now_ns())));
    }

    /// Takes back the failures of services since the first closing. The check of the pairs is then undecided.
    pub(in crate::load::http) fn excuse(&self, world: &Handle, found: &mut Findings) {
        let Some(first_ns) = self.first_ns.get() else { return };
        let count = found.failures.len();
        found.failures.retain(|failure| {
            failure.time_ns < first_ns || failure.property == pairs::PROPERTY || failure.is_from_machine()
        });

        if found.failures.len() < count {
            let why = Why::with_help(
                "a service has failed since faultrun has closed its connection to the database, whose open transaction had locked a table",
                "let the application commit after it reads, as with `autocommit=True`",
            );
            world.check(pairs::PROPERTY).undecided(Reason::Refused, why);
        }
    }
}
