//! The Raft's [`Probes`]: a write at each new leader, and then a read at every server.
//!
//! A former leader can give a stale answer for a fraction of a timeout only, and ordinary clients rarely ask it then.
//! Only seeds with leases have probes: in the others they cost a quarter more time, and find no defect sooner.

use std::rc::Rc;
use std::time::Duration;

use oracles::internal::operation_names::FIRST_OF_PROBES;
use oracles::internal::{Call, Recorder};
use raft_async::types::{Op, Sequence, ServerId, SessionId};
use raft_async::{Client, ClientConfig, moments};
use sim_io::simulation::{Probe, Probes};
use sim_runtime::Handle;

use super::parameters::{self, Node, Parameters};

/// Sessions, processes and values of probes lie above those of the clients' own operations.
const FIRST_PROCESS: u32 = 1 << 31;

pub(super) fn definition() -> Probes<Parameters> {
    let key = Parameters::register(1);
    let write = move |me, probe| call(me, probe, move |value| Op::Put { key, value });
    // Only leaders answer, so a read is not repeated.
    let read = move |me, probe| async move {
        let _ = call(me, probe, move |_| Op::Get { key }).await;
    };
    Probes::new(write, read)
        .at_takeovers(moments::LEADER_ELECTED)
        .in_seeds_where(|config| config.parameters.raft.lease_drift_percent.is_some())
}

#[derive(Debug)]
struct NoAnswer;

/// Asks one server once, in a new session. `op` gets a unique value.
async fn call(me: Node, probe: Probe, op: impl FnOnce(u64) -> Op) -> Result<(), NoAnswer> {
    let recorder = me.shared::<Recorder>();
    let session = SessionId(FIRST_OF_PROBES + probe.number);
    let patience_ms = 2 * me.parameters().raft.election_timeout_max_ms;
    let mut config = ClientConfig {
        attempt_timeout_ms: patience_ms,
        retry_pause_ms: patience_ms,
        ..parameters::client_config(&me, session)
    };
    config.servers.retain(|id, _| *id == ServerId(probe.server.0));
    let (client, op) = (Client::new(config).await.expect("a client has free ports"), op(session.0));
    let call = Some(recorder.begin(FIRST_PROCESS + probe.number as u32, session, Sequence(1), op));
    let mut pending = Pending { recorder, call };
    let reply = client.call(op, Duration::from_millis(patience_ms)).await.or(Err(NoAnswer))?;
    pending.recorder.answered(pending.call.take().expect("it was not given up"), &reply);
    Ok(())
}

/// Gives its call up when it is dropped, as at the end of the faults.
struct Pending {
    recorder: Rc<Recorder>,
    call: Option<Call>,
}

impl Drop for Pending {
    fn drop(&mut self) {
        if let Some(call) = self.call.take().filter(|_| Handle::try_current().is_some()) {
            self.recorder.given_up(call);
        }
    }
}
