//! The faults of which each [`Incident`] is composed, with their times and nodes.
//!
//! Each happens once in a run, in addition to the faults of [`PlanConfig::kinds`], and has a stream of its own.

use sim_runtime::NodeId;
use sim_runtime::rng::Stream;

use crate::plan::faults::{DiskFull, Kill, PowerOff, StartTwice};
use crate::plan::ids;
use crate::plan::{Action, Entry, Incident, Plan, PlanConfig, Target, Trigger};

const MS: u64 = 1_000_000;

/// Adds the faults of all incidents, and their kinds.
pub(super) fn add(plan: &mut Plan, seed: u64, config: &PlanConfig) {
    for incident in &config.incidents {
        for fault in faults_of(*incident, seed, config) {
            if let Some(kind) = fault.action.kind()
                && let Err(place) = plan.kinds.binary_search(&kind)
            {
                plan.kinds.insert(place, kind);
            }
            plan.faults.push(fault);
        }
    }
}

fn faults_of(incident: Incident, seed: u64, config: &PlanConfig) -> Vec<Entry> {
    let mut stream = Stream::derive(seed, &format!("incident: {incident:?}"));
    let end_ns = config.heal_at_ms * MS;
    let mut at_ns = stream.range((config.first_ms * MS).min(end_ns / 2), end_ns / 2);
    let (targets, _) = config.targets_and_clients();
    let servers = 1..=targets;
    let strikes: Vec<(u64, Action, u64)> = match incident {
        Incident::RollingDeploy => {
            let restart = |server| {
                let (down_ns, gap_ns) = (stream.range(20 * MS, 500 * MS), stream.range(0, 200 * MS));
                let from_ns = at_ns;
                at_ns += down_ns + gap_ns;
                (from_ns, Action::GracefulStop(nodes([server])), down_ns)
            };
            servers.map(restart).collect()
        }
        Incident::ZoneOutage => {
            let zone = stream.below(3) as u16 % targets.max(1);
            let target = nodes(servers.filter(|server| server % 3 == (zone + 1) % 3));
            vec![(at_ns, Action::built_in(PowerOff { target }), end_ns - at_ns)]
        }
        Incident::ClientGivesUp => {
            let client = |nth| config.servers + 1 + nth as u16;
            let victim = (config.clients > 0).then(|| client(stream.below(config.clients.into())));
            let kill = |victim| (at_ns, Action::built_in(Kill { target: nodes([victim]) }), 10 * MS);
            victim.map(kill).into_iter().collect()
        }
        Incident::DiskFull => {
            let server = 1 + stream.below(targets.max(1).into()) as u16;
            let what = DiskFull { target: nodes([server]), room_bytes: stream.below(4_096) };
            vec![(at_ns, Action::built_in(what), end_ns - at_ns)]
        }
        Incident::StartedTwice => {
            let server = 1 + stream.below(targets.max(1).into()) as u16;
            let what = StartTwice { target: nodes([server]) };
            vec![(at_ns, Action::built_in(what), stream.range(50 * MS, 1_000 * MS))]
        }
    };
    let entry = |(id, (from_ns, action, lasts_ns)): (u32, (u64, Action, u64))| Entry {
        id,
        from_ns,
        trigger: Trigger::Time,
        action,
        lasts_us: lasts_ns / 1_000,
    };
    ids::of_incident(incident).zip(strikes).map(entry).filter(|fault| fault.from_ns < end_ns).collect()
}

fn nodes(nodes: impl IntoIterator<Item = u16>) -> Target {
    Target::Nodes(nodes.into_iter().map(NodeId).collect())
}
