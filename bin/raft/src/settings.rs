//! A fault: a server restarts, and has other settings at each start from then on.
//!
//! It reads files that it wrote with other sizes, and its state machine can be much slower than those of the others.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use raft_async::Config as ServerConfig;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::{Draws, Run};
use sim_io::{CustomFault, FaultName};
use sim_runtime::rng::mix;
use sim_runtime::{Handle, NodeId};

use super::calm;
use super::parameters::{Node, Parameters, RaftTimeline};
use super::pursuit::Pursuit;

const NEW_SETTINGS: FaultName = FaultName::new("new settings");

/// The parameter from which the settings are derived.
const CHOICE: &str = "choice";
const CHOICES: u64 = 1 << 16;

/// A fault that always lasts this long is told without a duration.
const INSTANT: Duration = Duration::from_millis(1);

#[derive(Default)]
struct Choices(RefCell<BTreeMap<NodeId, u64>>);

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(NEW_SETTINGS)
        .weight(0)
        .lasts(INSTANT..=INSTANT)
        .parameter(CHOICE, 0..=CHOICES - 1)
        .only_on(|run: &Run<Parameters>, node| {
            // A server that can lose its disk halts if its first start is interrupted.
            let has_bad_disk = run.config().bad_disks.contains_key(&node);
            node.0 <= run.config().processes && !has_bad_disk && Handle::current().is_up(node)
        })
        .on_begin(|run, fault| {
            run.shared::<Choices>().0.borrow_mut().insert(fault.node, fault.value(CHOICE));
            Handle::current().kill(fault.node, fault.id);
            Handle::current().boot(fault.node);
        })
        .describe(|_| "restarts, and from now on gets new settings (segment size, snapshot chunk size, apply delay) at each start".to_owned())
}

/// Changes the settings on which servers need not agree, if the fault has struck this one.
pub(super) fn change(me: &Node, config: &mut ServerConfig) {
    let Some(choice) = me.shared::<Choices>().0.borrow().get(&me.id).copied() else { return };
    let below = |nth, end| [me.id.0.into(), me.incarnation.into(), nth].into_iter().fold(choice, mix) % end;
    // The ranges of the swarm.
    config.segment_bytes = 128 << below(1, 10);
    config.snapshot_chunk_bytes = 64 << below(2, 9);
    // A server can be elected while its state machine lacks writes that the previous leader has acknowledged.
    if below(3, 3) == 0 {
        config.apply_delay_us = (1 + below(4, 3)) * config.election_timeout_min_ms * 1_000;
    }
}

pub(super) fn draw(draws: &Draws, timeline: &mut RaftTimeline) {
    let mut stream = draws.stream("new settings");
    // During repeated elections, few entries are written and applied.
    let fits = Pursuit::of(draws) != Some(Pursuit::Elections) && !calm::is_drawn(draws);
    if fits && stream.chance(200_000) {
        PlannedCustomFault::new(NEW_SETTINGS, When::At { at_ns: 0 }, Target::AllServers, INSTANT)
            .with(CHOICE, stream.below(CHOICES))
            .add_to(timeline);
    }
}
