//! While an idle cluster settles, the link between its leader and one follower fails again and again.
//!
//! With PreVote, the leader must stay, because a majority still hears it (thesis, §9.6). Under load that proves little: a follower
//! that is cut off lacks the latest entries, and gets no votes anyway.
//!
//! The cuts are no custom fault. They come after the recovery, when every fault of the plan has ended, and stored timelines have no
//! entries for them. Shrinking removes them by disabling [`CUT`].
//!
//! Not here: the verdict (`oracles::liveness`).

use std::time::Duration;

use raft_async::Transport;
use sim_io::net::Net;
use sim_io::simulation::Run;
use sim_io::story::Tape;
use sim_runtime::condition::Condition;
use sim_runtime::device::DeviceApi;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, task};

use super::cluster_stats::ReplicationLag;
use super::parameters::Parameters;

/// The follower that is cut off, by round.
pub(super) const CUT: Condition = Condition::new("link cut while idle");

const ROUNDS: u32 = 4;

/// The name of the event of a cut.
const CUT_EVENT: &str = "link cut while the cluster is idle";

/// Does nothing unless the leader can do without any one follower.
pub(super) fn begin(run: &Run<Parameters>) {
    let (config, Parameters { raft, operator, .. }) = (run.config(), run.parameters());
    let all_vote = operator.is_none_or(|operator| !operator.changes_members && operator.spares == 0);
    let all_run = config.lasting.is_none() && config.bad_disks.is_empty();
    // A TCP connection can stay silent for long after its link is back, so two followers could be missing.
    if raft.pre_vote && raft.transport == Transport::Udp && config.processes >= 3 && all_vote && all_run {
        task("flapping link").spawn(flap(run.clone()));
    }
}

async fn flap(run: Run<Parameters>) {
    let (world, servers) = (Handle::current(), run.config().processes);
    let (net, half) = (world.device::<Net>(), Duration::from_millis(run.config().settle_ms) / (2 * ROUNDS));
    for round in 0..ROUNDS {
        let sample = world.sample_fixed(CUT, round.into());
        let Some(leader) = run.shared::<ReplicationLag>().leader().filter(|_| !sample.is_disabled()) else {
            return;
        };
        let follower = NodeId(1 + (leader.0 - 1 + sample.range(1, u64::from(servers) - 1) as u16) % servers);
        let links = [(leader, follower), (follower, leader)];
        // The target is part of the digest, so it is the released path of this module.
        tracing::info!(target: "raft_sim::raft::flapping", %leader, %follower, "{CUT_EVENT}");
        world.count("links cut while the cluster is idle", 1);
        links.into_iter().for_each(|(from, to)| net.cut(from, to));
        sleep(half).await;
        links.into_iter().for_each(|(from, to)| net.heal(from, to));
        sleep(half).await;
    }
}

/// The cuts before a record, for an explanation. They are no faults of the plan, so it would not show them.
pub(super) fn sentence(tape: &Tape, until: u64) -> Option<String> {
    let cuts = tape.events.iter().filter(|event| event.name == CUT_EVENT && event.record < until);
    let cuts = cuts.filter_map(|cut| {
        let (leader, follower) = (cut.text("leader").ok()?, cut.text("follower").ok()?);
        Some(format!("{leader} from {follower} at {} ms", cut.time_ns / 1_000_000))
    });
    let cuts = cuts.collect::<Vec<_>>().join(", ");
    (!cuts.is_empty()).then(|| format!("The idle leader was cut off from one follower at a time: {cuts}."))
}
