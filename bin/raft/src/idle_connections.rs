//! A fault: somebody opens more connections to a server than it may have open files, and sends nothing.

use std::time::Duration;

use raft_async::Transport;
use raft_async::types::ServerId;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::net::TcpStream;
use sim_io::simulation::{Draws, Run};
use sim_io::{ActiveFault, CustomFault, FaultName};
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, Owner};

use super::parameters::{self, Config, Parameters, RaftTimeline};

const IDLE_CONNECTIONS: FaultName = FaultName::new("idle connections");

/// The limit of open files of a server. Like Linux's 1,024, it is ample for the clients, and can be reached.
pub(super) fn open_files(config: &Config) -> u64 {
    let lanes = u64::from(config.workloads) * u64::from(config.parameters.outstanding);
    64 + 2 * (u64::from(config.processes) + lanes)
}

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(IDLE_CONNECTIONS)
        .weight(0)
        .only_on(|run: &Run<Parameters>, node| node.0 <= run.config().processes)
        .on_begin(|run, fault| {
            for lane in 0..lanes(run.config()) {
                let connecting = connect(run.clone(), fault.clone());
                drop(Handle::current().spawn_on(
                    Owner::HOST,
                    "idle connections",
                    fault.id << 8 | lane,
                    connecting,
                ));
            }
        })
        .describe(|_| "gets more idle connections than it may have open files".to_owned())
}

/// As many connect at a time as the backlog holds.
fn lanes(config: &Config) -> u64 {
    config.network.tcp.backlog.clamp(1, 8).into()
}

async fn connect(run: Run<Parameters>, fault: ActiveFault) {
    let (config, address) = (run.config(), parameters::server_addresses(&run)[&ServerId(fault.node.0)]);
    let (count, pause) =
        (open_files(config).div_ceil(lanes(config)), Duration::from_millis(config.timeout_ms));
    let mut streams = Vec::new();
    while IDLE_CONNECTIONS.active_on(fault.node).is_some() {
        if streams.len() as u64 >= count {
            sleep(pause).await;
        } else if let Ok(stream) = TcpStream::connect_timeout(address, pause).await {
            streams.push(stream);
        } else {
            sleep(pause).await;
        }
    }
}

/// In some seeds over TCP whose servers open files often. It lasts until the faults end, because connecting takes many timeouts.
pub(super) fn draw(draws: &Draws, timeline: &mut RaftTimeline) {
    let (config, mut stream) = (&timeline.config, draws.stream("idle connections"));
    let raft = &config.parameters.raft;
    let opens_files = raft.snapshot_interval.is_some() || raft.segment_bytes < 1_024;
    if raft.transport == Transport::Tcp && opens_files && stream.chance(120_000) {
        let when = When::At { at_ns: stream.below(timeline.plan.heal_at_ns / 2 + 1) };
        let server = NodeId(stream.range(1, config.processes.into()) as u16);
        let lasts = Duration::from_nanos(timeline.plan.heal_at_ns.max(1_000));
        PlannedCustomFault::new(IDLE_CONNECTIONS, when, Target::Nodes(vec![server]), lasts).add_to(timeline);
    }
}
