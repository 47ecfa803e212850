//! The properties. They judge the records of honest nodes only.
//!
//! | property | file |
//! |---|---|
//! | agreement, one certificate a view, one vote a view | `uniqueness.rs` |
//! | validity | `validity.rs` |
//! | durable before sent | `durability.rs` |
//! | progress | `progress.rs` |
//! | linearizability | `answers.rs` |

mod property;
mod uniqueness;
mod validity;
mod durability;
mod progress;
mod answers;
mod checks;

use std::rc::Rc;

use sim_io::byzantine::{Adversary, Leaders};
use sim_io::runtime::Handle;
use sim_io::runtime::trace::{Kind, OPEN_KINDS};
use sim_io::simulation::Run;
use sim_io::{Findings, Invariant, View};

pub use answers::Answers;
use checks::Checks;
use durability::Durability;
pub use progress::Progress;
pub use property::Property;
use uniqueness::Uniqueness;
pub(super) use uniqueness::VOTE_AFTER_TIMEOUT;
use validity::Validity;

pub struct Oracles {
    adversary: Rc<Adversary>,
    uniqueness: Uniqueness,
    validity: Validity,
    durability: Durability,
    progress: Rc<Progress>,
    checks: Checks,
}

impl Oracles {
    pub fn new<P>(run: &Run<P>, world: &Handle, leaders: Leaders) -> Self {
        Self {
            adversary: Adversary::of(run),
            uniqueness: Uniqueness::default(),
            validity: Validity::new(leaders, run.config().processes),
            durability: Durability::default(),
            progress: run.shared(),
            checks: Checks::declare(world),
        }
    }
}

impl Invariant for Oracles {
    fn name(&self) -> &'static str {
        "hotstuff"
    }

    fn concerns(&self, kind: Kind) -> bool {
        kind.0 >= OPEN_KINDS
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for (at, record) in (view.first_fresh()..).zip(view.fresh()) {
            if self.concerns(record.kind) && self.adversary.is_honest(record.node) {
                self.uniqueness.observe(at, record, found);
                self.validity.observe(at, record, found);
                self.durability.observe(at, record, view, found);
                self.progress.observe(record, &self.adversary);
                self.checks.observe(record);
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.checks.conclude(view);
        self.progress.count(view);
        // A fork is the verdict, and is what shrinking keeps, although the votes that led to it were reported first.
        found.failures.sort_by_key(|failure| failure.property != Property::Agreement.name());
    }
}
