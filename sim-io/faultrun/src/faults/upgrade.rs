//! The seeds of a cluster with a new version. Each has the upgrade, after the old version has served for some time.
//!
//! Most have an *interruption*: one fault soon after a sync of the deploy, since a migration syncs each of its steps.
//!
//! The checks `upgrade` and `rollback` hold if their deploy has ended and the services have stayed healthy. A failure belongs to the
//! deploy that precedes it.
//!
//! Not here: which seeds have an interruption or a rollback (`model::choices`), and replacing containers (`services::deploy`).

use std::sync::Arc;
use std::time::Duration;

use sim_io::FaultKind::{Kill, PowerOff, ResetConnections};
use sim_io::moments::{MomentKind, limit_sweep};
use sim_io::nemesis::{PlannedCustomFault, PlannedFault, Target, When};
use sim_io::probe::{Moment, point};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_io::{FaultKind, FaultName, Findings, NodeId};
use sim_runtime::check::Need;
use sim_runtime::export::interned;
use sim_runtime::{Handle, Owner};

use super::rounds::built_in;
use crate::model::choices::{Deploy, Step};
use crate::model::cluster::{Cluster, Condition, Version};
use crate::model::faults::{Fault, ROLLBACK};
use crate::model::pace::{self, Pace};
use crate::model::prepared::Prepared;
use crate::model::{CustomFault, Parameters};
use crate::services::deploy::{self, Stage};
use crate::services::state::Watch;
use crate::services::{Services, devices};

/// The parameter of a deploy: the number of the sync at which it passes [`CHOSEN_SYNC`], or 0.
const SYNC: &str = "sync";
const CHOSEN_SYNC: Moment = Moment::new("chosen sync of a deploy");
const INSTANT: Duration = Duration::from_millis(1);
const MS: u64 = 1_000_000;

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
            world.check(version.deploy()).not_applicable(format!("the run has no {}", version.deploy()));
        }

        let Some((version, from_ns)) = state.latest_deploy().zip(state.first_deploy_ns) else { return };
        for failure in found.failures.iter().filter(|it| it.category.is_failure() && it.time_ns >= from_ns) {
            world.check(version.deploy()).covers(&[interned(&failure.property)]);
        }
    });
}

/// A sweep strikes while new containers start: at their messages to other hosts, and at the syncs of any host.
pub(super) fn limit_sweeps(services: Services, world: &Handle) {
    limit_sweep(world, move |kind, node, peer| {
        let is_starting = |node| services.read_host(node, |host| host.stage == Stage::Starting);
        let is_host = |node| services.cluster.host(node).is_some();
        match kind {
            MomentKind::Send => is_starting(node) && peer.is_some_and(|peer| peer != node && is_host(peer)),
            MomentKind::Sync => is_host(node) && services.cluster.hosts.iter().any(|it| is_starting(it.node)),
            _ => false,
        }
    });
}

pub(super) fn draw(
    cluster: &Cluster,
    pace: &Pace,
    deploy: Deploy,
    draws: &Draws,
    timeline: &mut SimulationTimeline<Parameters>,
) {
    let first = cluster.upgraded_hosts().next().expect("a cluster with deploys has a new version");
    let mut stream = draws.stream("upgrade");
    let choices = interruptions(cluster);
    if !deploy.has_mixed_faults {
        timeline.plan.kinds.clear();
        timeline.plan.faults.clear();
        timeline.overrides.clear();
        devices::ease_settings(&mut timeline.config);
    }
    let (faults, recovery) = (&timeline.config.faults, Duration::from_millis(timeline.config.timeout_ms));
    // A long outage has moved the end of the faults.
    let lasts_ms = pace::duration(&cluster.test, recovery).as_millis() as u64;
    let (from_ms, lasts_ms) =
        (faults.first_ms, lasts_ms.min(faults.heal_at_ms.saturating_sub(faults.first_ms)));

    let rollback = deploy.rolls_back.then_some((Step::Rollback, Version::Old, 3));
    for (step, version, fifths) in [(Step::Upgrade, Version::New, 1)].into_iter().chain(rollback) {
        let at_ns = (from_ms + lasts_ms * fifths / 5) * MS;
        let is_struck = deploy.interrupted == Some(step);
        let sync =
            if is_struck && pace.syncs_of_upgrade > 0 { stream.range(1, pace.syncs_of_upgrade) } else { 0 };
        let name = FaultName::new(version.deploy());
        PlannedCustomFault::new(name, When::At { at_ns }, Target::Nodes(vec![first.node]), INSTANT)
            .with(SYNC, sync)
            .add_to(timeline);
        if is_struck {
            let when = match sync {
                0 => When::At { at_ns: at_ns + stream.below(recovery.as_nanos() as u64 * 2) },
                // During the sync, or some round trips later.
                _ => When::Point { name: CHOSEN_SYNC, after_ns: 0, delay_us: stream.below(4_000) },
            };
            let (kind, hosts) = stream.pick(&choices).clone();
            let lasts_us = (recovery * *stream.pick(&[1, 5, 25]) / 100).as_micros() as u64;
            PlannedFault { id: 0, when, what: built_in(cluster, kind, hosts), lasts_us }.add_to(timeline);
        }
    }
}

/// The enabled ones, with their hosts.
pub(super) fn interruptions(cluster: &Cluster) -> Vec<(FaultKind, Vec<NodeId>)> {
    let is_deployed = |node: &NodeId| {
        let service = cluster.host(*node).expect("it is a host").service;
        cluster.services[service].upgraded.is_some() || cluster.awaits(service, Condition::Completed)
    };
    let all = |kind| cluster.targets_of(kind);
    let (own, others): (Vec<_>, Vec<_>) = all(Kill).into_iter().partition(is_deployed);
    let mut choices = vec![
        (Kill, own.clone()),
        (Kill, own),
        (Kill, others),
        (PowerOff, all(PowerOff)),
        (ResetConnections, all(ResetConnections).into_iter().filter(is_deployed).collect()),
    ];
    // A service that is alone has its database in its own files.
    choices.retain(|(kind, hosts)| {
        !hosts.is_empty() && (*kind != ResetConnections || cluster.services.len() > 1)
    });
    choices
}
