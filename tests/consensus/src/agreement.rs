//! State machine safety: all servers apply the same commands in the same order.

use std::collections::BTreeMap;

use sim_tokio::{Cursor, Findings, Invariant, NodeId, View};

use crate::events::APPLIES;

#[derive(Default)]
pub struct Agreement {
    seen: Cursor,
    /// By position: the command, and the first server that applied it.
    first: BTreeMap<u64, (String, NodeId)>,
}

impl Invariant for Agreement {
    fn name(&self) -> &'static str {
        "state machine safety"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.since(APPLIES, &mut self.seen) {
            let position = event.u64("position").expect("the event has a position");
            let command = event.text("command").expect("the event has a command");
            let (first, by) = self.first.entry(position).or_insert_with(|| (command.to_owned(), event.node));
            if first != command {
                let evidence =
                    format!("command {position} is {first} on {by}, and {command} on {}", event.node);
                found.violation("state machine safety", "servers apply different commands", evidence);
            }
        }
    }
}
