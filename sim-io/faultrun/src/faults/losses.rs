//! The faults that take one process of a host, its disk, or the whole host for good.
//!
//! Invariant: a run loses at most one disk or host, so a system with two copies of its data can keep them.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use sim_io::FaultName;
use sim_io::fs::Disks;
use sim_io::nemesis::faults::{Isolate, Kill};
use sim_io::nemesis::{self, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_runtime::Handle;

use crate::model::cluster::{Cluster, Host};
use crate::model::faults::Fault;
use crate::model::prepared::Prepared;
use crate::model::{CustomFault, Parameters};
use crate::services::host::Duty;
use crate::services::sparing::note_strike;
use crate::services::state::State;
use crate::services::{Services, Shared};

/// For each host. Those with one process lose none.
const PROCESS_KILLS_PER_RUN: f64 = 0.4;
const LOSSES_PER_RUN: f64 = 0.6;
const ABSENT_PEER_PER_MILLION: u32 = 666_000;
const MS: u64 = 1_000_000;

/// Whether the run has lost a disk or a host.
#[derive(Default)]
struct HasLoss(Cell<bool>);

/// Their definitions. One that is off is not drawn, but a stored timeline can have it.
pub(crate) fn faults(cluster: &Arc<Prepared>) -> [CustomFault; 3] {
    let on_hosts = |definition: CustomFault, fault: Fault, per_run: fn(usize) -> f64| {
        let hosts = cluster.hosts.iter().filter(|host| cluster.test.faults.strikes(&fault, host.service));
        let hosts: Vec<_> = hosts.map(|host| host.node).collect();
        let (weight, permitted) = (u32::from(!hosts.is_empty()), hosts.clone());
        let definition = definition.weight(weight).per_run(per_run(hosts.len()));
        definition.only_on(move |_, node| permitted.contains(&node)).among(move |_, _| hosts.clone())
    };
    [
        on_hosts(kill_process(), Fault::KillProcess, |hosts| PROCESS_KILLS_PER_RUN * hosts as f64),
        on_hosts(lost_disk(), Fault::LostDisk, |_| LOSSES_PER_RUN),
        on_hosts(lost_host(cluster.clone()), Fault::LostHost, |_| LOSSES_PER_RUN),
    ]
}

/// A loss does most harm while another copy is behind. So in most seeds, a peer is killed or isolated for some time before it.
pub(crate) fn draw_absent_peers(
    cluster: &Cluster,
    draws: &Draws,
    timeline: &mut SimulationTimeline<Parameters>,
) {
    let names = [Fault::LostDisk, Fault::LostHost];
    let faults = PlannedCustomFault::all_in(timeline);
    let losses = faults.iter().filter(|fault| names.iter().any(|name| name.name() == fault.name.as_str()));
    let Some(loss) = losses.min_by_key(|loss| loss.when.earliest_ns()) else { return };
    let Target::Nodes(lost) = &loss.target else { return };
    let family = |host: &Host| cluster.service_of(host).family();
    let is_peer =
        |host: &&Host| host.node != lost[0] && cluster.host(lost[0]).map(family) == Some(family(host));
    let mut outages: Vec<nemesis::Fault> = Vec::new();
    for peer in cluster.hosts.iter().filter(is_peer) {
        let target = || Target::Nodes(vec![peer.node]);
        let both: [nemesis::Fault; 2] =
            [Kill { target: target() }.into(), Isolate { target: target() }.into()];
        let is_enabled =
            |outage: &nemesis::Fault| cluster.test.faults.strikes(&Fault::Kind(outage.kind()), peer.service);
        outages.extend(both.into_iter().filter(is_enabled));
    }
    let mut stream = draws.stream("peer before a loss");
    if outages.is_empty() || !stream.chance(ABSENT_PEER_PER_MILLION) {
        return;
    }
    let (end_ns, recovery_ns) = (loss.when.earliest_ns(), timeline.config.timeout_ms * MS);
    let at_ns = end_ns
        .saturating_sub(stream.range(recovery_ns, 4 * recovery_ns))
        .max(timeline.config.faults.first_ms * MS);
    let (what, lasts_us) = (stream.pick(&outages).clone(), end_ns.saturating_sub(at_ns) / 1_000 + 1);
    PlannedFault { id: 0, when: When::At { at_ns }, what, lasts_us }.add_to(timeline);
}

fn kill_process() -> CustomFault {
    sim_process::kill_process().on_begin(|run, fault| {
        let incarnation = Some(Handle::current().incarnation(fault.node));
        Shared::<State>::of(run).change_quietly(|state| state.host(fault.node).lost_process = incarnation);
        note_strike(run, fault.node, Fault::KillProcess, fault.id);
    })
}

/// The first loss of a run, on a host that no other fault will restart.
fn loss(fault: &Fault) -> CustomFault {
    CustomFault::new(FaultName::from(fault.name().to_owned()))
        .only_on(|run, node| Handle::current().is_up(node) && !run.shared::<HasLoss>().0.get())
        .on_begin(|run, _| run.shared::<HasLoss>().0.set(true))
}

fn lost_disk() -> CustomFault {
    loss(&Fault::LostDisk)
        .describe(|_| "loses its disk, and is down".to_owned())
        .on_begin(|run, fault| {
            note_strike(run, fault.node, Fault::LostDisk, fault.id);
            let world = Handle::current();
            world.device::<Disks>().lose(&world, fault.node, fault.id);
        })
        .on_end(|_, fault| {
            // A deploy may have started it.
            if !Handle::current().is_up(fault.node) {
                Handle::current().boot(fault.node);
            }
        })
}

fn lost_host(cluster: Arc<Prepared>) -> CustomFault {
    const INSTANT: Duration = Duration::from_millis(1);
    loss(&Fault::LostHost).lasts(INSTANT..=INSTANT).describe(|_| "is lost for good".to_owned()).on_begin(
        move |run, fault| {
            Handle::current().power_off(&[fault.node], fault.id);
            // Nothing waits for its health any more.
            Services::new(&cluster, run).change_host(fault.node, |host| host.duty = Duty::Lost);
        },
    )
}
