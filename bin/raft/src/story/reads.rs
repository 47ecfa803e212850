//! Describes a read, with the replies of followers on which its leader relies.

use raft_async::trace as raft;
use sim_io::story::{Description, Weight};
use sim_runtime::trace::Record;
use sim_runtime::words::millis;

use super::describer::Describer;
use super::history::records;

impl Describer {
    pub(super) fn read_served(&mut self, at: u64, record: &Record, read: &raft::ReadServed) -> Description {
        let raft::ReadServed { term, read_index, applied } = *read;
        let successor = self.leaders.iter().find(|leader| leader.term > term).map(|leader| leader.at);
        let lease = self.beliefs.take_lease(record.node.0.into());
        let history = self.history(record.node.0.into());
        history.life.read_served = Some(at);
        let (request, elected) = (history.serve_read(), history.life.leader);
        let request = request.as_ref();
        let (mut servers, mut early) = (Vec::new(), Vec::new());
        for (from, reply) in request.iter().flat_map(|request| &request.replies.0) {
            let is_early = reply.asked < request.map(|request| request.receipt.received);
            let order = if is_early { "before" } else { "after" };
            let asked = reply.asked.map(|at| format!(" (asked {order} the request, at {})", self.time(at)));
            servers.push(format!("n{from}{}", asked.unwrap_or_default()));
            if is_early {
                early.extend(records([reply.receipt]).chain(reply.asked));
            }
        }
        let servers = list(&servers);
        let text = format!(
            "serves a read at index {read_index}, applied {applied}; replies since the request: {servers}"
        );
        Description::new(Weight::Cause, text)
            .after(records(request.map(|request| request.receipt)))
            .after(early)
            .after(elected)
            .after(successor)
            .after(lease)
    }

    /// Adds the latest reply of each follower to the use of a lease.
    pub(super) fn with_renewals(&self, record: &Record, mut told: Description) -> Description {
        let history = self.nodes.get(&record.node.0.into());
        let mut servers = Vec::new();
        for (from, reply) in history.iter().flat_map(|history| &history.life.replies.0) {
            let asked = reply.asked.map(|at| format!("asked at {}, ", self.time(at))).unwrap_or_default();
            servers.push(format!("n{from} ({asked}arrived at {})", self.time(reply.receipt.received)));
        }
        told.text += &format!("; latest replies: {}", list(&servers));
        told
    }

    pub(super) fn time(&self, record: u64) -> String {
        millis(self.times_ns[record as usize])
    }
}

fn list(servers: &[String]) -> String {
    if servers.is_empty() { "none".to_owned() } else { servers.join(", ") }
}
