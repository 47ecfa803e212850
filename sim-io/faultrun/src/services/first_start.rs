//! Whether a run begins with the saved installation or makes the first start itself, and the outage that may interrupt that.
//!
//! Other faults wait until the cluster is ready. This outage comes before. The hosts that its target does not depend on wait for it,
//! so that none fails because of it.
//!
//! Not here: saving the installation (`crate::setup::installation`).

use std::time::Duration;

use sim_io::Findings;
use sim_io::parts::FirstStart;
use sim_io::time::{sleep, timeout};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::Services;
use super::at_end::amend_failures;
use super::launch::server;
use crate::model::cluster::Host;
use crate::model::parameters::Start;
use crate::model::prepared::Disks;

/// The saved disks, if this run begins with them.
pub(crate) fn saved_disks(services: &Services) -> Option<&Disks> {
    let cluster = &services.cluster;
    // A timeline of the release bafe595 does not say so. By default, it had only some hosts saved, and no set-up.
    let is_saved = services
        .run
        .parameters()
        .start
        .map_or(cluster.test.first_starts.is_some(), |start| start == Start::Saved);
    cluster.installation.as_ref().filter(|_| is_saved).map(|installation| &installation.disks)
}

/// Follows the wait for the dependencies of `host`. It returns when the outage is over, if the run has one.
pub(crate) async fn until_interrupted(services: &Services, host: &Host) {
    let Some(Start::Interrupted { node, .. }) = services.run.parameters().start else { return };
    let target = services.cluster.host(node).expect("the timeline was checked");
    if services.cluster.dependencies_of(target.service).contains(&host.service) {
        return;
    }
    if node == host.node && Handle::current().incarnation(node) == 1 {
        services.state.change(|state| state.awaits_interruption = true);
        // The next start shows why it has ended, if it has.
        _ = server(services, host, None, None).await;
    }
    services.state.until(|_| Handle::current().incarnation(node) > 1).await;
}

/// Makes the outage, if the run has one.
pub(crate) async fn interrupt(services: &Services) {
    let Some(Start::Interrupted { node, at_us, loses_power }) = services.run.parameters().start else {
        return;
    };
    let (world, name) = (Handle::current(), services.cluster.name_of(node));
    _ = timeout(services.cluster.test.start_timeout, services.state.until(|state| state.awaits_interruption))
        .await;
    sleep(Duration::from_micros(at_us)).await;
    tracing::info!(host = name.as_str(), "the first start is interrupted");
    world.count(Counter::Note(&format!("the first start of {name} was interrupted")).interned(), 1);
    if loses_power {
        world.power_off(&[node], 0)
    } else {
        world.kill(node, 0)
    }
    world.boot(node);
    services.state.change(|_| ());
}

/// Marks the failures of a run that makes the first start, where other runs do not. It must be the last check.
pub(crate) fn mark_failures(services: &Services, found: &mut Findings) {
    let event = match services.run.parameters().start {
        None | Some(Start::Saved) => return,
        Some(Start::Fresh) => "the faults began soon after the first start".to_owned(),
        Some(Start::Interrupted { node, loses_power, .. }) => {
            let outage = if loses_power { "lost its power" } else { "was killed" };
            format!("{} {outage} during its first start", services.cluster.name_of(node))
        }
    };
    amend_failures(found, 0, |details| {
        details
            .with(FirstStart)
            .notes([format!("{event}; to leave that out, set `first_start: saved` in `x-faultrun`")])
    });
}
