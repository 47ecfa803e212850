//! Plans the seeds of a cluster with a new version. Each has the upgrade, after the old version has served for some time.
//!
//! Most have an *interruption*: one fault soon after a sync of the deploy, since a migration syncs each of its steps.
//!
//! Not here: the upgrade and the rollback as faults, and their checks (`upgrade`).

use sim_io::FaultKind::{Kill, PowerOff, ResetConnections};
use sim_io::nemesis::When;
use sim_io::{FaultKind, NodeId};
use sim_runtime::rng::Stream;

use super::planner::{Plan, Planner, Seed, Strike, Timeline};
use super::upgrade::{self, CHOSEN_SYNC};
use super::weights::{
    PERCENT_UNTIL_ROLLBACK, PERCENT_UNTIL_UPGRADE, PERCENTS_OF_INTERRUPTION, SHARES_OF_KILL_OF_DEPLOYED_HOST,
};
use crate::model::choices::Part;
use crate::model::cluster::{Cluster, Condition, Version};
use crate::services::devices;

/// An interruption comes during its sync, or some round trips later.
const LONGEST_DELAY_US: u64 = 4_000;
/// A deploy without syncs is interrupted within so many recovery times. It stops and starts its hosts in about that time.
const RECOVERIES_PER_DEPLOY: u64 = 2;
const MS: u64 = 1_000_000;

pub(super) struct Deploy;

impl Planner for Deploy {
    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        let mut plan = Plan::after(drawn);
        if !seed.has(Part::MixedFaults) {
            devices::ease_settings(&mut plan.config);
        }

        // A long outage has moved the end of the faults, and the deploys come before it.
        let faults = &drawn.config.faults;
        let until_end_ms = faults.heal_at_ms.saturating_sub(faults.first_ms);
        let lasts_ms = until_end_ms.min(seed.pace.duration.as_millis() as u64);

        let mut steps = vec![(Version::New, PERCENT_UNTIL_UPGRADE, Part::InterruptedUpgrade)];
        if seed.has(Part::Rollback) {
            steps.push((Version::Old, PERCENT_UNTIL_ROLLBACK, Part::InterruptedRollback));
        }

        let mut stream = seed.draws.stream("upgrade");
        for (version, percent, interruption) in steps {
            let at_ns = (faults.first_ms + lasts_ms * percent / 100) * MS;
            let syncs = seed.pace.syncs_of_upgrade;
            let sync = (seed.has(interruption) && syncs > 0).then(|| stream.range(1, syncs));
            plan.faults.push(upgrade::planned(seed.cluster, version, at_ns, sync).into());

            if seed.has(interruption) {
                let strike = interrupt(seed, &mut stream, at_ns, sync.is_some());
                plan.faults.push(strike.planned(seed.cluster, 0));
            }
        }
        plan
    }
}

/// Draws the interruption of the deploy that is due at `at_ns`.
fn interrupt(seed: &Seed<'_>, stream: &mut Stream, at_ns: u64, has_chosen_sync: bool) -> Strike {
    let recovery = seed.pace.recovery;
    let when = if has_chosen_sync {
        When::Point { name: CHOSEN_SYNC, after_ns: 0, delay_us: stream.below(LONGEST_DELAY_US) }
    } else {
        When::At { at_ns: at_ns + stream.below(recovery.as_nanos() as u64 * RECOVERIES_PER_DEPLOY) }
    };

    let (kind, hosts) = stream.pick(&interruptions(seed.cluster)).clone();
    let lasts = recovery * *stream.pick(PERCENTS_OF_INTERRUPTION) / 100;
    Strike { kind, hosts, when, lasts }
}

/// Returns the enabled interruptions with their hosts, each as often as it has shares.
pub(super) fn interruptions(cluster: &Cluster) -> Vec<(FaultKind, Vec<NodeId>)> {
    let is_deployed = |node: &NodeId| {
        let service = cluster.host(*node).expect("it is a host").service;
        cluster.services[service].upgraded.is_some() || cluster.awaits(service, Condition::Completed)
    };
    let (deployed, others): (Vec<_>, Vec<_>) = cluster.targets_of(Kill).into_iter().partition(is_deployed);

    let mut choices = vec![(Kill, deployed); SHARES_OF_KILL_OF_DEPLOYED_HOST];
    choices.push((Kill, others));
    choices.push((PowerOff, cluster.targets_of(PowerOff)));
    // A service that is alone has its database in its own files.
    if cluster.services.len() > 1 {
        let hosts = cluster.targets_of(ResetConnections).into_iter().filter(is_deployed);
        choices.push((ResetConnections, hosts.collect()));
    }

    choices.retain(|(_, hosts)| !hosts.is_empty());
    choices
}
