//! The simulation's [`Probes`], as further operations of the client that was given their server.
//!
//! Not here: carrying them out (`driver`), and which operations they are (`crate::model::workload`).

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use sim_io::NodeId;
use sim_io::simulation::Probe;
use sim_io::sync::{Notify, oneshot};

use crate::load::Context;
use crate::model::{Probes, Run};

#[derive(Copy, Clone)]
pub(super) enum Access {
    Write,
    Read,
}

pub(super) struct Request {
    pub(super) access: Access,
    pub(super) number: u64,
    /// Gets a value if the operation is `ok`.
    pub(super) success: oneshot::Sender<()>,
}

/// By client: the probes that it has yet to make.
#[derive(Default)]
pub(super) struct Requests(RefCell<BTreeMap<NodeId, Queue>>);

#[derive(Default)]
struct Queue {
    requests: VecDeque<Request>,
    added: Notify,
}

impl Requests {
    fn add(&self, client: NodeId, request: Request) {
        let mut queues = self.0.borrow_mut();
        let queue = queues.entry(client).or_default();
        queue.requests.push_back(request);
        queue.added.notify_one();
    }

    /// The oldest request to `client` that the simulation still waits for.
    pub(super) async fn next(&self, client: NodeId) -> Request {
        loop {
            let added = {
                let mut queues = self.0.borrow_mut();
                let queue = queues.entry(client).or_default();
                queue.requests.retain(|request| !request.success.is_closed());
                if let Some(request) = queue.requests.pop_front() {
                    return request;
                }
                queue.added.notified()
            };
            added.await;
        }
    }
}

pub(crate) fn definition(context: impl Fn(&Run) -> Context + Clone + Send + Sync + 'static) -> Probes {
    let of_reads = context.clone();
    Probes::new(
        move |me, probe| request(context(&me), Access::Write, probe),
        move |me, probe| request(of_reads(&me), Access::Read, probe),
    )
}

async fn request(context: Context, access: Access, probe: Probe) -> Result<(), oneshot::Canceled> {
    let client = context.clients().find(|client| context.cluster.server_of(*client) == probe.server);
    let Some(client) = client else { return Err(oneshot::Canceled) };
    let (success, outcome) = oneshot::channel();
    context.run.shared::<Requests>().add(client, Request { access, number: probe.number, success });
    outcome.await
}
