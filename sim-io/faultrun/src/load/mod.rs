//! What uses the services in a run, with one module for each [`Load`](crate::model::cluster::Load).

mod state;
mod timetable;
pub(crate) mod round;
pub(crate) mod tally;
pub(crate) mod http;
pub(crate) mod tests;
pub(crate) mod templates;
pub(crate) mod program;
pub(crate) mod workload;
pub(crate) mod status;

use std::time::Duration;

pub(crate) use faultrun_http::context::world::{ACKNOWLEDGED, CALLED, leave_out, note};
use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_world::nemesis::treat_as_client;
pub(crate) use state::{Context, Mode, Stage};

use crate::model::Node;

/// The part of one client node in a run. A fault can restart the node, so its progress is in the [`Context`].
pub(crate) trait Steps {
    /// Returns when the healthy services can be set up.
    async fn ready(&mut self) {}

    /// Reaches [`Stage::Working`], uses the services during the faults, and checks their answers.
    async fn work(&mut self, context: &Context, me: &Node);

    /// The services have recovered.
    async fn finish(&mut self) {}
}

/// Nothing uses the services.
pub(crate) struct NoLoad;

impl Steps for NoLoad {
    async fn work(&mut self, context: &Context, me: &Node) {
        treat_as_client(me.id);
        // No answer shows that a program which listens has finished its start.
        sleep(Duration::from_secs(1)).await;
        context.advance(me.id, Stage::Working);
        context.services.until_ready().await;
    }
}

/// Assigns the failures with `property` to `check`, and to the deploy that precedes them.
pub(crate) fn blame(context: &Context, check: &str, property: &str) {
    let world = Handle::current();
    world.check(check).reports(property);
    if let Some(version) = context.services.state.read(|state| state.latest_deploy()) {
        world.check(version.deploy()).reports(property);
    }
}

/// The pause before another attempt at the start. A cluster that never answers would otherwise cost thousands.
pub(crate) fn retry_pause(usual: Duration, waited: Duration) -> Duration {
    usual.max(waited.saturating_sub(Duration::from_secs(30)) / 16)
}
