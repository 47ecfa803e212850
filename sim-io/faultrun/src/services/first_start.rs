//! Whether a run begins with the saved first starts or makes them itself, and the outage that may interrupt one.
//!
//! Other faults wait until the cluster is ready. This outage comes before, and the other hosts wait for it, so that none fails
//! because of it.
//!
//! Not here: saving first starts (`crate::setup::first_start`).

use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::Services;
use super::launch::server;
use crate::model::cluster::Host;
use crate::model::parameters::FreshStart;
use crate::model::prepared::Disks;

/// The saved disks, if this run begins with them.
pub(crate) fn saved_disks(services: &Services) -> Option<&Disks> {
    services.run.parameters().fresh_start.is_none().then_some(&services.cluster.saved_starts.disks)
}

/// The beginning of a host's task. It returns when the outage is over, if the run has one.
pub(crate) async fn until_interrupted(services: &Services, host: &Host) {
    let Some(FreshStart::Interrupted { node, .. }) = services.run.parameters().fresh_start else { return };
    if node == host.node && Handle::current().incarnation(node) == 1 {
        // The next start shows why it has ended, if it has.
        _ = server(&services.cluster, host, None, None).await;
    }
    services.state.until(|_| Handle::current().incarnation(node) > 1).await;
}

/// Makes the outage, if the run has one.
pub(crate) async fn interrupt(services: &Services) {
    let Some(FreshStart::Interrupted { node, at_us, loses_power }) = services.run.parameters().fresh_start
    else {
        return;
    };
    let (world, name) = (Handle::current(), services.cluster.name_of(node));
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

/// A note for the evidence of a server that fails or does not become ready.
pub(crate) fn note(services: &Services) -> Option<String> {
    let Some(FreshStart::Interrupted { node, loses_power, .. }) = services.run.parameters().fresh_start
    else {
        return None;
    };
    let (name, outage) =
        (services.cluster.name_of(node), if loses_power { "lost its power" } else { "was killed" });
    Some(format!(
        "{name} {outage} during its first start; to leave that out, set `first_start: saved` in `x-faultrun`"
    ))
}
