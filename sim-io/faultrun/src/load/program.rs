//! A client without a workload: any program, whose exit status decides.

use sim_io::Category;

use super::{Context, Stage, Steps};
use crate::model::Node;
use crate::services::launch::{error_text, on_client};
use crate::services::{devices, give_up, supervisor};

pub(crate) struct Program;

impl Steps for Program {
    async fn work(&mut self, context: &Context, me: &Node) {
        if context.change_client(me.id, |client| client.stage == Stage::Finished) {
            return;
        }
        context.advance(me.id, Stage::Working);
        context.services.until_ready().await;
        let cluster = &context.cluster;
        let command = &cluster.program_of(me.id).command;
        if let (Err(error), true) = (on_client(cluster, me.id, command).await, context.is_judged) {
            let evidence = format!("{} ends with {}", cluster.client_title(me.id), error_text(&error));
            let evidence = evidence + &devices::slow_settings(&context.services);
            let shape = cluster.with_kind(&supervisor::cause(&error.to_string()), me.id);
            give_up(Category::Invariant, "the client's exit status", &shape, evidence);
        }
    }
}
