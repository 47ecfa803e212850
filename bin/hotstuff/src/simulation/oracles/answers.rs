//! Linearizability: one order of the clients' operations explains all their answers.

use sim_io::checks::Linearizable;
use sim_io::checks::linearizability::models::kv::Kv;
use sim_io::runtime::trace::Kind;
use sim_io::simulation::Run;
use sim_io::{Findings, Invariant, View};

/// [`Linearizable`], without its interest in all records. That interest would call every observer after more steps, which costs
/// time and changes the milestones of timeline files.
pub struct Answers(Linearizable<Kv>);

impl Answers {
    pub fn of<P>(run: &Run<P>) -> Self {
        Self(Linearizable::of(run))
    }
}

impl Invariant for Answers {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn concerns(&self, _kind: Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.0.finish(view, found);
    }
}
