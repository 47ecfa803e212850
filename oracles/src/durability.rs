//! Durability: an acknowledged operation still exists at the end of the run.
//!
//! Checked on the running servers that have applied most. The others may still apply the operation, which is checked by
//! `liveness.rs`.
//!
//! Not here: that it takes effect only once (`exactly_once.rs`).

use sim_runtime::NodeId;

use crate::cluster::Cluster;
use crate::operation_names::operation;
use crate::property::{Property, Report};
use crate::records::Acknowledged;
use crate::states::States;

#[derive(Copy, Clone, Debug)]
struct Write {
    session: u64,
    sequence: u64,
    client: NodeId,
    time_ns: u64,
    record: u64,
}

/// The acknowledged writes.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    writes: Vec<Write>,
}

impl Durability {
    /// A client got a reply. Only writes count.
    pub fn acknowledged(&mut self, client: NodeId, time_ns: u64, record: u64, told: &Acknowledged) {
        if told.write != 0 {
            let Acknowledged { session, sequence, .. } = *told;
            self.writes.push(Write { session, sequence, client, time_ns, record });
        }
    }

    /// The cluster has settled.
    pub fn settled(&self, cluster: &Cluster, states: &States, report: &mut Report<'_>) {
        let living = || cluster.servers().iter().enumerate().filter(|(_, server)| server.up);
        let Some(furthest) = living().map(|(_, server)| server.applied).max() else { return };
        for (at, server) in living().filter(|(_, server)| server.applied == furthest) {
            let is_lost = |p: &&Write| states.get(at, p.session, p.sequence).index == 0;
            let Some(first) = self.writes.iter().find(is_lost) else { continue };
            report.because([first.record]).violation(Property::Durability, "an acknowledged write is gone", || {
                let count = self.writes.iter().filter(is_lost).count();
                format!(
                    "{} got a reply at {} ms to {}, which is missing on {} after {furthest} entries (missing in total: {count})",
                    first.client,
                    first.time_ns / 1_000_000,
                    operation(first.session, first.sequence),
                    server.node(),
                )
            });
        }
    }
}
