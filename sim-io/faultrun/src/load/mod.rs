//! What uses the services in a run, with one module for each [`Load`](crate::model::cluster::Load).

mod state;
pub(crate) mod templates;
pub(crate) mod program;
pub(crate) mod workload;
pub(crate) mod status;

use crate::model::Node;
pub(crate) use state::{Context, Mode, Stage};

/// The part of one client node in a run. A fault can restart the node, so its progress is in the [`Context`].
pub(crate) trait Steps {
    /// Returns when the healthy services can be set up.
    async fn ready(&mut self) {}

    /// Reaches [`Stage::Working`], uses the services during the faults, and checks their answers.
    async fn work(&mut self, context: &Context, me: &Node);

    /// The services have recovered.
    async fn finish(&mut self) {}
}
