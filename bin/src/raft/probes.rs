//! A client that writes at each new leader, and then reads at every server.
//!
//! A former leader can give a stale answer for a fraction of a timeout only, and ordinary clients rarely ask it then.
//! Probes are operations like any other: a client could make them by chance.
//!
//! Invariant: each probe is answered or given up before its client ends.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use oracles::Recorder;
use raft_async::types::{Op, Sequence, ServerId, SessionId};
use raft_async::{Client, ClientConfig, moments};
use sim_io::simulation::Run;
use sim_io::{CustomFault, FaultName};
use sim_runtime::{Handle, JoinHandle, NodeId, probe, task};

use super::{Node, Parameters, clients};

/// It is part of the timeline like a fault, so that shrinking can limit or remove it.
pub(super) const PROBING: FaultName = FaultName::new("probing");

/// Sessions, processes and values of probes lie above those of the clients' own operations.
const FIRST_PROCESS: u32 = 1 << 31;
const FIRST_SESSION: u64 = 1 << 48;

/// The number of the probe that has this session, or has written this value.
pub(super) fn number_of(session: u64) -> Option<u64> {
    session.checked_sub(FIRST_SESSION).filter(|number| *number <= u32::MAX.into())
}

#[derive(Default)]
struct Probes {
    calls: Cell<u32>,
    running: RefCell<Vec<(NodeId, JoinHandle<()>)>>,
}

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(PROBING)
        .weight(0)
        .only_on(|run: &Run<Parameters>, node| node.0 > run.config().processes)
        .task(|run, _| follow_elections(run))
        .describe(|_| "writes at each new leader and then reads at every server".to_owned())
}

/// Waits for the probes of this client.
pub(super) async fn finished(me: &Node) {
    let probes = me.shared::<Probes>();
    let own: Vec<_> = probes.running.borrow_mut().extract_if(.., |(client, _)| *client == me.id).collect();
    for (_, running) in own {
        // The runtime reports panics.
        let _ = running.await;
    }
}

async fn follow_elections(run: Run<Parameters>) {
    let me = Handle::current().owner().node;
    loop {
        let leader = probe::next(moments::LEADER_ELECTED, None).await.node;
        // This task is dropped when the fault ends, and a call must not be.
        let running = task("probe").spawn(write_and_read(run.clone(), leader));
        run.shared::<Probes>().running.borrow_mut().push((me, running));
    }
}

async fn write_and_read(run: Run<Parameters>, leader: NodeId) {
    let key = Parameters::register(1);
    if !call(run.clone(), leader, |value| Op::Put { key, value }).await {
        return;
    }
    let read = |server: NodeId| {
        task("probe").key(server.0.into()).spawn(call(run.clone(), server, move |_| Op::Get { key }))
    };
    let reads: Vec<_> = run.processes().into_iter().map(read).collect();
    for read in reads {
        let _ = read.await;
    }
}

/// Asks one server once, in a new session. `op` gets a unique value. Returns whether there was an answer.
async fn call(run: Run<Parameters>, server: NodeId, op: impl FnOnce(u64) -> Op) -> bool {
    let (probes, recorder) = (run.shared::<Probes>(), run.shared::<Recorder>());
    let number = probes.calls.replace(probes.calls.get() + 1);
    let session = SessionId(FIRST_SESSION + u64::from(number));
    let (op, patience_ms) = (op(session.0), 2 * run.parameters().raft.election_timeout_max_ms);
    let mut config = ClientConfig {
        attempt_timeout_ms: patience_ms,
        retry_pause_ms: patience_ms,
        ..clients::client_config(&run, session)
    };
    config.servers.retain(|id, _| *id == ServerId(server.0));
    let client = Client::new(config).await.expect("a client has free ports");
    let call = recorder.begin(FIRST_PROCESS + number, session, Sequence(1), op);
    let reply = client.call(op, Duration::from_millis(patience_ms)).await;
    match &reply {
        Ok(reply) => recorder.answered(call, reply),
        Err(_) => recorder.given_up(call),
    }
    Handle::current().count("probes answered", reply.is_ok().into());
    reply.is_ok()
}
