//! A client without a workload: any program, whose exit status decides.

use sim_io::Category;

use super::{Context, Stage, Steps};
use crate::model::Node;
use crate::services::launch::{error_text, on_client};
use crate::services::{devices, give_up};

pub(crate) struct Program;

impl Steps for Program {
    async fn work(&mut self, context: &Context, me: &Node) {
        if context.change_client(me.id, |client| client.stage == Stage::Finished) {
            return;
        }
        context.advance(me.id, Stage::Working);
        context.services.until_ready().await;
        context.services.state.change_quietly(|state| state.is_in_use = true);
        let cluster = &context.cluster;
        let command = &cluster.program_of(me.id).command;
        if let (Err(error), true) = (on_client(cluster, me.id, command).await, context.is_judged) {
            let (property, error) = ("the client's exit status", error_text(&error));
            let details = (error.to_details(format!("{} ends with", cluster.client_title(me.id))).on(me.id))
                .notes(devices::slow_settings(&context.services))
                .formerly(Category::Invariant, property, &cluster.with_kind(&error.former_cause(), me.id));
            give_up(Category::Invariant, property, &cluster.with_kind(&error.kind(), me.id), details);
        }
    }
}
