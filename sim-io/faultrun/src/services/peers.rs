//! Notes whether a fault has begun, and which hosts connect to others.

use sim_io::records::{ConnectionStarted, FaultBegan};
use sim_io::simulation::IDLE;
use sim_io::{Findings, Invariant, View};
use sim_runtime::rng::hash_name;
use sim_runtime::trace::{Kind, Payload};

use super::state::Services;

pub(crate) struct Activity(pub(crate) Services);

impl Invariant for Activity {
    fn name(&self) -> &'static str {
        "activity"
    }

    fn concerns(&self, kind: Kind) -> bool {
        [FaultBegan::KIND, ConnectionStarted::KIND].contains(&kind)
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        self.0.state.change_quietly(|state| {
            for record in view.fresh() {
                state.has_had_fault |=
                    record.get::<FaultBegan>().is_some_and(|fault| fault.kind != hash_name(IDLE.as_str()));
                if record
                    .get::<ConnectionStarted>()
                    .is_some_and(|connection| connection.to != u64::from(record.node.0))
                {
                    state.callers.insert(record.node);
                }
            }
        });
    }
}
