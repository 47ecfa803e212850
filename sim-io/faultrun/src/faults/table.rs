//! Counts the kills, power losses and outages of each service, for the table of a campaign.

use sim_io::{Findings, Invariant, View};
use sim_runtime::counter::Counter;
use sim_runtime::rng::hash_name;
use sim_runtime::trace::{Kind, Payload};
use sim_world::records::FaultBegan;

use super::focus::{Family, KILLS, OUTAGES, POWER_LOSSES};
use crate::services::Services;

const COLUMNS: [(&str, Family); 3] = [("kills", KILLS), ("power losses", POWER_LOSSES), ("outages", OUTAGES)];

pub(super) struct Table(pub(super) Services, pub(super) Vec<FaultBegan>);

impl Invariant for Table {
    fn name(&self) -> &'static str {
        "faults of services"
    }

    fn concerns(&self, kind: Kind) -> bool {
        kind == FaultBegan::KIND
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        self.1.extend(view.fresh().iter().filter_map(|record| record.get::<FaultBegan>()));
    }

    fn finish(&mut self, view: &View<'_>, _: &mut Findings) {
        let (cluster, lasting) = (&self.0.cluster, &self.0.run.parameters().lasting.hosts);
        // A record names only the first 63 nodes.
        for host in cluster.hosts.iter().filter(|host| lasting.contains(&host.node) && host.node.0 < 64) {
            for (column, kinds) in COLUMNS {
                let enabled = kinds.iter().filter(|kind| cluster.test.faults.strikes(kind, host.service));
                for kind in enabled.map(|kind| hash_name(kind.name())) {
                    let count = self
                        .1
                        .iter()
                        .filter(|it| it.kind == kind && it.nodes >> host.node.0 & 1 == 1)
                        .count();
                    view.count(
                        Counter::Struck(&cluster.service_of(host).name, column).interned(),
                        count as u64,
                    );
                }
            }
        }
    }
}
