//! The upgrade and the rollback, as faults and as checks.
//!
//! The checks `upgrade` and `rollback` hold if their deploy has ended and the services have stayed healthy. A failure belongs to the
//! deploy that precedes it.
//!
//! Not here: their times and interruptions (`deploy`), and replacing containers (`services::deploy`).

use std::sync::Arc;
use std::time::Duration;

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::probe::{Moment, point};
use sim_io::{FaultName, Findings};
use sim_runtime::check::{Need, Why};
use sim_runtime::export::interned;
use sim_runtime::{Handle, Owner};
use sim_world::moments::{MomentKind, limit_sweep};

use crate::model::CustomFault;
use crate::model::choices::Part;
use crate::model::cluster::{Cluster, Version};
use crate::model::faults::{Fault, ROLLBACK};
use crate::model::prepared::Prepared;
use crate::services::Services;
use crate::services::deploy::{self, Stage};
use crate::services::state::Watch;

/// The parameter of a deploy: the number of the sync at which it passes [`CHOSEN_SYNC`], or 0.
const SYNC: &str = "sync";
pub(super) const CHOSEN_SYNC: Moment = Moment::new("chosen sync of a deploy");
const INSTANT: Duration = Duration::from_millis(1);

/// The definitions of the upgrade and of the rollback.
pub(super) fn faults(cluster: &Arc<Prepared>) -> [CustomFault; 2] {
    [Version::New, Version::Old].map(|version| {
        let [of_filter, cluster] = [(); 2].map(|()| cluster.clone());
        let is_due = move |run: &_, _| {
            let last = Services::new(&of_filter, run).state.read(|state| state.deploys.last().copied());
            last.unwrap_or(Version::Old) != version
        };
        (CustomFault::new(FaultName::new(version.deploy())).weight(0).lasts(INSTANT..=INSTANT))
            .parameter(SYNC, 0..=u32::MAX.into())
            .only_on(is_due)
            .describe(move |_| format!("is due for its {}", version.deploy()))
            .on_begin(move |run, fault| {
                let task = conduct(Services::new(&cluster, run), version, fault.id, fault.value(SYNC));
                drop(Handle::current().spawn_on(Owner::HOST, "deploy", fault.id, task));
            })
    })
}

async fn conduct(services: Services, version: Version, fault: u64, chosen: u64) {
    let mut syncs = 0;
    let on_sync = || {
        syncs += 1;
        if syncs == chosen {
            point(CHOSEN_SYNC);
        }
    };
    deploy::run(&services, version, fault, on_sync).await;
}

pub(super) fn has_rollbacks(cluster: &Cluster) -> bool {
    cluster.test.faults.has(&Fault::Own(ROLLBACK.to_owned()))
}

/// Declares the checks of the deploys that seeds can have.
pub(crate) fn declare(cluster: &Cluster, world: &Handle) {
    if !cluster.has_deploys() {
        return;
    }

    let upgraded = cluster.services.iter().filter(|service| service.upgraded.is_some());
    let names = Vec::from_iter(upgraded.map(|service| format!("`{}`", service.name))).join(", ");
    let need = if cluster.test.is_upgrade_requested { Need::Requested } else { Need::Expected };
    world.check(Version::New.deploy()).need(need).scope(&format!("the new version of {names} takes over"));

    // Only some seeds have one.
    if has_rollbacks(cluster) {
        world.check(Version::Old.deploy()).scope("the old version works again");
    }
}

/// Reports to those checks, when the run has ended with these findings.
pub(crate) fn conclude(services: &Services, world: &Handle, found: &Findings) {
    if !services.cluster.has_deploys() {
        return;
    }

    let plans_rollback = services.run.parameters().choices.as_ref().is_some_and(|it| it.has(Part::Rollback));
    services.state.read(|state| {
        for (turn, version) in state.deploys.iter().enumerate().take(state.finished_deploys) {
            let is_superseded = turn + 1 < state.deploys.len();
            if is_superseded || state.watch == Watch::Passed {
                world.check(version.deploy()).held(1, "deploy");
            }
        }

        let declared =
            [Version::New].into_iter().chain(has_rollbacks(&services.cluster).then_some(Version::Old));
        for version in declared.filter(|version| !state.deploys.contains(version)) {
            let check = world.check(version.deploy());
            let mut why = Why::from(format!("the run has no {}", version.deploy()));
            if version == Version::Old && plans_rollback {
                check.need(Need::Requested);
            } else if version == Version::Old {
                why.help = Some("only some seeds have one; run more seeds".to_owned());
            }
            check.not_applicable(why);
        }

        let Some((version, from_ns)) = state.latest_deploy().zip(state.first_deploy_ns) else { return };
        for failure in found.failures.iter().filter(|it| it.category.is_failure() && it.time_ns >= from_ns) {
            world.check(version.deploy()).covers(&[interned(&failure.property)]);
        }
    });
}

/// A sweep strikes while new containers start: at their changes of files and their messages to other hosts, and at the syncs of
/// any host.
pub(super) fn limit_sweeps(services: Services, world: &Handle) {
    limit_sweep(world, move |kind, node, peer| {
        let is_starting = |node| services.read_host(node, |host| host.stage == Stage::Starting);
        let is_host = |node| services.cluster.host(node).is_some();
        match kind {
            MomentKind::Send => is_starting(node) && peer.is_some_and(|peer| peer != node && is_host(peer)),
            MomentKind::Sync => is_host(node) && services.cluster.hosts.iter().any(|it| is_starting(it.node)),
            _ => kind.changes_file() && is_host(node) && is_starting(node),
        }
    });
}

/// Returns the deploy of `version` as an entry of a plan. It passes [`CHOSEN_SYNC`] at the sync with that number.
pub(super) fn planned(
    cluster: &Cluster,
    version: Version,
    at_ns: u64,
    sync: Option<u64>,
) -> PlannedCustomFault {
    let first = cluster.upgraded_hosts().next().expect("a cluster with deploys has a new version");
    let name = FaultName::new(version.deploy());
    PlannedCustomFault::new(name, When::At { at_ns }, Target::Nodes(vec![first.node]), INSTANT)
        .with(SYNC, sync.unwrap_or(0))
}
