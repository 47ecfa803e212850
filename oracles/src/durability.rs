//! Durability: an acknowledged operation still exists at the end of the run.
//!
//! Checked on the running servers that have applied most. The others may still apply the operation, which is checked by
//! `liveness.rs`.
//!
//! Not here: that it takes effect only once (`exactly_once.rs`).

use sim_runtime::NodeId;

use crate::cluster::Cluster;
use crate::executions::Executions;
use crate::operation_names::operation;
use crate::property::{Property, Report};
use crate::records::Acknowledged;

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

    /// The cluster has settled. `tables` has one element for each server.
    pub fn settled(&self, cluster: &Cluster, tables: &[Executions], report: &mut Report<'_>) {
        let living = || cluster.servers().iter().zip(tables).filter(|(server, _)| server.up);
        let Some(furthest) = living().map(|(server, _)| server.applied).max() else { return };
        for (server, table) in living().filter(|(server, _)| server.applied == furthest) {
            let is_lost = |p: &&Write| table.get(p.session, p.sequence).index == 0;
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
