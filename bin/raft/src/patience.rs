//! Patient clients: they do not ask again while a server that has read their request is connected to them and to a quorum.
//!
//! ```text
//!   asked ──the server reads it──► read ──it replies──► answered ──► the client has the reply
//!                                    └────── a fault separates the server ──► released: the client asks again
//! ```
//!
//! A client also asks again if its reply may be lost: as a datagram, with a connection that ends, or in a backlog of the server.
//!
//! A retry hides a request that a server has forgotten. So does the request of another client, whose work can wake the first. That is
//! why some of these seeds have only one operation at a time.
//!
//! Not here: the bound (`progress.rs`), and their form in files and digests (`stored.rs`).

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use raft_async::Transport;
use raft_async::trace::inputs::{Backlog, RequestAnswered, RequestRead};
use sim_io::simulation::{Draws, Phase, Run};
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::trace::{Kind, NodeDown, Payload};
use sim_runtime::verdict::Findings;
use sim_runtime::{NodeId, World};
use sim_world::records::ConnectionEnded;

use super::parameters::{Config, Node, Parameters};
use super::pursuit::Pursuit;
use super::stored;

const JUDGED: &str = "requests of patient clients judged";

/// An operation, by session and sequence number.
pub(super) type Call = (u64, u64);

/// The requests of patient clients. A shared value of a run.
#[derive(Default)]
pub(super) struct Requests {
    /// A call has one attempt at a time.
    attempts: RefCell<BTreeMap<Call, Attempt>>,
    /// The number of attempts so far.
    count: Cell<u64>,
    /// When a connection of each node has last ended, or had a backlog. Either can lose a reply.
    disturbed_ns: RefCell<BTreeMap<NodeId, u64>>,
}

/// One sending of a request.
#[derive(Copy, Clone)]
pub(super) struct Attempt {
    pub(super) number: u64,
    pub(super) client: NodeId,
    pub(super) server: NodeId,
    /// When its call began, if the reply travels over TCP. Datagrams get lost without a fault.
    stream_since_ns: Option<u64>,
    state: State,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum State {
    Asked,
    /// The answer may have to wait for the entries up to `needed`, which is noted when the request is first judged.
    Read {
        needed: Option<u64>,
    },
    Answered,
    Released,
}

impl Attempt {
    /// Whether the reply is on its way.
    pub(super) fn is_answered(&self) -> bool {
        self.state == State::Answered
    }

    /// The last entry that the server's log had when this was first called. `last` is today's.
    pub(super) fn needed(&mut self, last: u64) -> u64 {
        match &mut self.state {
            State::Read { needed } => *needed.get_or_insert(last),
            _ => 0,
        }
    }

    /// Lets the client ask again.
    pub(super) fn release(&mut self) {
        self.state = State::Released;
    }
}

impl Requests {
    fn is_owed(&self, attempt: &Attempt) -> bool {
        let may_lose_reply = |since_ns| {
            let disturbed_ns = self.disturbed_ns.borrow();
            [attempt.client, attempt.server]
                .iter()
                .any(|node| disturbed_ns.get(node).is_some_and(|at| *at >= since_ns))
        };
        match attempt.state {
            State::Read { .. } => true,
            State::Answered => attempt.stream_since_ns.is_some_and(|since_ns| !may_lose_reply(since_ns)),
            State::Asked | State::Released => false,
        }
    }

    /// Calls `judge` with each attempt whose client may expect a reply.
    pub(super) fn for_each_owed(&self, judge: impl FnMut(&mut Attempt)) {
        self.attempts.borrow_mut().values_mut().filter(|attempt| self.is_owed(attempt)).for_each(judge);
    }

    fn advance(&self, server: NodeId, call: Call, from: fn(State) -> bool, to: State) -> bool {
        let mut attempts = self.attempts.borrow_mut();
        let attempt = attempts.get_mut(&call).filter(|it| it.server == server && from(it.state));
        attempt.map(|attempt| attempt.state = to).is_some()
    }
}

/// Whether a call that begins now is patient.
pub(super) fn is_patient(me: &Node) -> bool {
    me.parameters().patient_clients && stored::has_begun(me)
}

/// Waits while a server owes the reply to `call`.
pub(super) async fn await_reply(me: &Node, call: Call) {
    let requests = me.shared::<Requests>();
    let is_owed = || requests.attempts.borrow().get(&call).is_some_and(|attempt| requests.is_owed(attempt));

    // Nothing is judged after the recovery.
    while me.phase() <= Phase::Recovery && is_owed() {
        sleep(Duration::from_millis(me.config().timeout_ms.div_ceil(2))).await;
    }
}

/// Notes that `call`, which began at `began_ns`, has just been sent to `server`. The result ends once the client may ask again.
pub(super) fn attempt(me: &Node, call: Call, began_ns: u64, server: NodeId) -> impl Future<Output = ()> {
    struct Registered(Rc<Requests>, Call);

    impl Drop for Registered {
        fn drop(&mut self) {
            self.0.attempts.borrow_mut().remove(&self.1);
        }
    }

    let requests = me.shared::<Requests>();
    requests.count.update(|count| count + 1);
    let attempt = Attempt {
        number: requests.count.get(),
        client: me.id,
        server,
        stream_since_ns: (me.parameters().raft.transport == Transport::Tcp).then_some(began_ns),
        state: State::Asked,
    };
    requests.attempts.borrow_mut().insert(call, attempt);

    let registered = Registered(requests, call);
    async move {
        await_reply(me, call).await;
        drop(registered);
    }
}

/// Follows the requests in the trace, if the clients are patient.
pub(super) fn watch(run: &Run<Parameters>, world: &mut World) {
    let are_patient = run.parameters().patient_clients;
    if are_patient {
        world.handle().count(JUDGED, 0);
    }
    world.watch_rare(RequestWatch(are_patient.then(|| run.shared())));
}

/// `None` if the clients are not patient.
struct RequestWatch(Option<Rc<Requests>>);

impl Invariant for RequestWatch {
    fn name(&self) -> &'static str {
        "patient clients"
    }

    fn concerns(&self, kind: Kind) -> bool {
        matches!(
            kind,
            RequestRead::KIND
                | RequestAnswered::KIND
                | Backlog::KIND
                | ConnectionEnded::KIND
                | NodeDown::KIND
        )
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let Some(requests) = &self.0 else { return };

        for record in view.fresh() {
            let node = record.node;
            if let Some(RequestRead { session, sequence }) = record.get() {
                let read = State::Read { needed: None };
                requests.advance(node, (session, sequence), |state| state == State::Asked, read);
            } else if let Some(RequestAnswered { session, sequence }) = record.get() {
                let is_read = |state| matches!(state, State::Read { .. });
                if requests.advance(node, (session, sequence), is_read, State::Answered) {
                    view.count(JUDGED, 1);
                }
            } else if record.kind == ConnectionEnded::KIND {
                requests.disturbed_ns.borrow_mut().insert(node, record.time_ns);
            } else if record.kind == Backlog::KIND {
                requests.disturbed_ns.borrow_mut().insert(node, record.time_ns);
                view.count("replies to patient clients in a backlog", 1);
            } else if record.kind == NodeDown::KIND {
                let mut attempts = requests.attempts.borrow_mut();
                attempts.values_mut().filter(|attempt| attempt.server == node).for_each(Attempt::release);
            }
        }
    }
}

fn is_drawn(draws: &Draws) -> bool {
    draws.chance("patient clients", 250_000)
}

/// Whether the seed has one client with one operation at a time.
pub(super) fn has_one_lane(draws: &Draws) -> bool {
    // These pursuits need several.
    let needs_lanes = matches!(Pursuit::of(draws), Some(Pursuit::Leases | Pursuit::LateReplies));
    is_drawn(draws) && !needs_lanes && draws.chance("one lane", 400_000)
}

/// Whether the clients of the seed are patient. Seeds without faults have none.
pub(super) fn has_patient_clients(draws: &Draws, config: &Config) -> bool {
    let has_faults = !draws.compares_throughput() && config.faults.enabled().next().is_some();
    has_faults && is_drawn(draws)
}
