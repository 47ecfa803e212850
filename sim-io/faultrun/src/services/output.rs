//! What the current program of a host has printed. An exit with 0 has no error that would hold that.

use sim_io::{Cursor, Findings, Invariant, NodeId, View};
use sim_runtime::Handle;

use super::state::Services;

/// The last lines of `node` up to the previous step of the run, without those of its earlier programs.
pub(super) fn last_lines(services: &Services, node: NodeId) -> Vec<String> {
    let mut lines = Handle::current().last_lines(node);
    lines.split_off(lines.len().saturating_sub(services.read_host(node, |host| host.printed_lines)))
}

pub(crate) struct LineCounter(pub(crate) Services, pub(crate) Cursor);

impl Invariant for LineCounter {
    fn name(&self) -> &'static str {
        "output of services"
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        for event in view.events(&mut self.1) {
            if matches!(event.name.as_str(), "stdout" | "stderr") && self.0.cluster.host(event.node).is_some()
            {
                self.0.state.change_quietly(|state| {
                    let host = state.host(event.node);
                    host.printed_lines += 1;
                    host.error_lines.note(event.text("line").unwrap_or_default(), event.time_ns);
                });
            }
        }
    }
}
