//! Closed-loop clients of the key-value store, which work until the faults end.
//!
//! ```text
//!   client ─┬─ lane: choose an operation ──► begin (history) ──► Client::call ──► answered, or given up ──► think ──► ..
//!           └─ lane: the same, in the same session                                   └─► a new process, and mostly
//!                                                                                        a new session
//! ```
//!
//! Each lane has one pending operation at a time. All lanes of a client share its session. After the faults, each client
//! finishes its pending operations and reads every key once.
//!
//! An operation is a function of (client, lane, ordinal) and not drawn from a stream, so removing one operation does not
//! change the others. Written values are unique, so that a read identifies the write. Only some registers get the same values
//! again and again, because a compare-and-swap that takes effect twice is invisible otherwise.
//!
//! Invariant: every call is recorded in the history before it is sent, and again when it ends.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use oracles::internal::{Property, Recorder, operation_names};
use raft_async::types::{Key, Op, OpReply, Sequence, ServerId, SessionId, Value};
use raft_async::{Client, Unknown};
use sim_io::simulation::{ENDLESS_OPERATIONS, Phase};
use sim_runtime::condition::Condition;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;
use sim_runtime::sync::{Either, race};
use sim_runtime::time::sleep;
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, NodeId, cancellable, task};

use super::operator;
use super::parameters::{self, Config, Node, Parameters};
use super::patience::{self, Call};
use sim_io::checks::{Latencies, OPERATIONS_FAILED, OPERATIONS_OK, OPERATIONS_UNKNOWN};

pub(super) const OPERATION: Condition = Condition::new("client operation");
pub(super) const THINK: Condition = Condition::new("client think time");

/// Additional time after the recovery, in which late replies are recorded as late.
const GRACE: Duration = Duration::from_secs(1);

/// The client's own time limits are not used, because they depend on the phase.
const FOR_EVER: Duration = Duration::from_secs(1 << 32);

/// After so many operations of a client, other registers get the values that repeat.
const OPERATIONS_PER_REGISTER: u64 = 32;

/// One call in so many may be dropped by the seed. Each drop is an unknown outcome, and those make a history costly to check.
const CALLS_PER_MARK: u64 = 24;

/// Extends the run after the faults until all clients have finished or given up.
pub fn allow_recovery(config: &mut Config) {
    let recovery = parameters::recovery_time(config) + 2 * GRACE;
    config.grace_ms = recovery.as_millis() as u64 + config.parameters.operation_timeout_ms;
}

/// The entry of `omitted` that leaves out a whole lane, other than the first. In format 1, clients differ in their lanes.
pub fn whole_lane(client: u16, lane: u16) -> (u16, u64) {
    (client, ENDLESS_OPERATIONS + u64::from(lane))
}

/// Main function of a client.
pub(super) async fn run(me: Node) {
    let lanes = me.parameters().outstanding;
    let operator = parameters::operator(&me).filter(|_| me.workload() == 1);
    let operator = operator.map(|parameters| task("operator").spawn(operator::run(me.clone(), parameters)));
    let shared =
        Rc::new(Shared { me, sessions: Cell::new(0), processes: Cell::new(0), session: RefCell::new(None) });
    let mut first = Lane::new(0, shared.clone());
    let others: Vec<_> = (1..lanes)
        .filter(|lane| !shared.me.config().omitted.contains(&whole_lane(shared.me.workload(), *lane)))
        .map(|lane| {
            let mut lane = Lane::new(lane, shared.clone());
            task("lane").key(u64::from(lane.number)).spawn(async move { lane.work().await })
        })
        .collect();
    first.work().await;
    for other in others {
        // The runtime reports panics.
        let _ = other.await;
    }
    if let Some(operator) = operator {
        let _ = operator.await;
    }
    first.read_everything().await;
}

/// State shared by the lanes of a client.
struct Shared {
    me: Node,
    /// Sessions of this client so far.
    sessions: Cell<u32>,
    /// Processes of this client so far: one a lane, and one more after each unknown outcome.
    processes: Cell<u32>,
    /// The session in which new operations begin.
    session: RefCell<Option<Rc<Session>>>,
}

/// A session with the number of its next operation. It lives as long as an operation in it is outstanding.
struct Session {
    client: Client,
    next: Cell<Sequence>,
}

impl Shared {
    /// The session for the next operation; opens one where there is none.
    async fn session(&self) -> Rc<Session> {
        if let Some(session) = self.session.borrow().as_ref() {
            return session.clone();
        }
        let number = self.sessions.get() + 1;
        self.sessions.set(number);
        // A restarted client must not continue the sessions of its previous incarnation.
        let life = u64::from(self.me.incarnation - 1);
        let session = SessionId(u64::from(self.me.workload()) << 32 | life << 20 | u64::from(number));
        let config = parameters::client_config(&self.me, session);
        let client = match self.me.parameters().raft.session_timeout_ms {
            Some(_) => Client::open_session(config, FOR_EVER).await,
            None => Client::new(config).await,
        };
        let client = client.expect("a client has free ports");
        let session = Rc::new(Session { client, next: Cell::new(Sequence(1)) });
        // Another lane may have opened one, too. Either can be used.
        self.session.replace(Some(session.clone()));
        session
    }

    /// Begins no more operations in `session`. Pending ones continue.
    fn leave(&self, session: &Rc<Session>) {
        let mut current = self.session.borrow_mut();
        if current.as_ref().is_some_and(|current| Rc::ptr_eq(current, session)) {
            *current = None;
        }
    }

    fn next_process(&self) -> u32 {
        self.processes.set(self.processes.get() + 1);
        u32::from(self.me.workload()) << 16 | self.processes.get()
    }
}

/// A loop with one operation at a time. It is a process of the history, and a new one after each unknown outcome.
struct Lane {
    /// 0 for the first of a client.
    number: u16,
    shared: Rc<Shared>,
    world: Handle,
    recorder: Recorder,
    latencies: Rc<Latencies>,
    process: u32,
    /// Operations chosen so far.
    ordinal: u64,
    /// The last known value of each register.
    last_seen: RefCell<BTreeMap<Key, u64>>,
}

impl Lane {
    fn new(number: u16, shared: Rc<Shared>) -> Self {
        let (process, recorder) = (shared.next_process(), Recorder::clone(&shared.me.shared()));
        let world = Handle::current();
        let latencies = shared.me.shared();
        Self {
            number,
            shared,
            world,
            recorder,
            latencies,
            process,
            ordinal: 0,
            last_seen: RefCell::default(),
        }
    }

    async fn work(&mut self) {
        while self.is_working() {
            let session = self.shared.session().await;
            while self.is_working() {
                let op = self.choose();
                let operation = self.operation();
                if operation > self.shared.me.config().operations {
                    self.shared.me.until(Phase::Recovery).await;
                    break;
                }
                if self.shared.me.omits(operation) {
                    self.think().await;
                    continue;
                }
                if self.call(&session, op).await.is_none() {
                    break;
                }
                self.think().await;
                if self.is_left(&session) {
                    break;
                }
            }
        }
    }

    /// The number of the current operation among those of all lanes of the client.
    fn operation(&self) -> u64 {
        let lanes = u64::from(self.shared.me.parameters().outstanding);
        (self.ordinal - 1) * lanes + u64::from(self.number) + 1
    }

    async fn think(&self) {
        let think = self.world.sample_fixed(THINK, self.condition_key());
        sleep(Duration::from_micros(think.range(0, self.shared.me.parameters().think_max_us))).await;
    }

    /// Reads each key after the faults, in a fresh session.
    async fn read_everything(&mut self) {
        self.shared.session.replace(None);
        self.process = self.shared.next_process();
        for key in self.shared.me.parameters().keys() {
            let session = self.shared.session().await;
            if self.call(&session, Op::Get { key }).await.is_none() {
                return;
            }
        }
        self.shared.session.replace(None);
    }

    fn is_working(&self) -> bool {
        self.shared.me.phase() == Phase::Faults
    }

    fn is_left(&self, session: &Rc<Session>) -> bool {
        !self.shared.session.borrow().as_ref().is_some_and(|current| Rc::ptr_eq(current, session))
    }

    /// Executes an operation. Returns `None`, and changes the process, if the outcome is unknown.
    async fn call(&mut self, session: &Rc<Session>, op: Op) -> Option<OpReply> {
        let sequence = session.next.get();
        let call = self.recorder.begin(self.process, session.client.session(), sequence, op);
        session.next.set(Sequence(sequence.0 + 1));
        let id = (session.client.session().0, sequence.0);
        let began_ns = self.world.now_ns();
        match race(self.ask(&session.client, id, op), give_up(&self.shared.me, id)).await {
            Either::Left(Some(Ok(reply))) => {
                self.recorder.answered(call, &reply);
                let is_failure = matches!(reply, OpReply::Mismatch(_) | OpReply::Refused);
                self.world.count(if is_failure { OPERATIONS_FAILED } else { OPERATIONS_OK }, 1);
                self.latencies.add(Duration::from_nanos(self.world.now_ns() - began_ns));
                self.remember(&op, &reply);
                Some(reply)
            }
            unknown => {
                self.recorder.given_up(call);
                self.world.count(OPERATIONS_UNKNOWN, 1);
                self.process = self.shared.next_process();
                let has_ended = matches!(unknown, Either::Left(Some(Err(Unknown::SessionEnded))));
                if has_ended {
                    self.note_end_of_session(id);
                }
                if has_ended || !self.shared.me.parameters().sessions_outlive_unknowns {
                    self.shared.leave(session);
                }
                None
            }
        }
    }

    /// The server's word that a session has ended exempts an operation from the other checks.
    fn note_end_of_session(&self, id: Call) {
        self.world.count("operations in a session that had ended", 1);
        if self.shared.me.parameters().raft.session_timeout_ms.is_none() {
            let evidence = format!("{} is told that its session has ended", operation_names::call(id));
            let shape = "a session without a timeout ends";
            self.world.fail(Category::Invariant, Property::ExactlyOnce.name(), shape, evidence);
        }
    }

    /// `None` if the call was dropped. That tests the client only if its session is used afterwards.
    async fn ask(&self, client: &Client, id: Call, op: Op) -> Option<Result<OpReply, Unknown>> {
        let is_marked = self.shared.me.parameters().sessions_outlive_unknowns
            && self.ordinal.is_multiple_of(CALLS_PER_MARK);
        if is_marked {
            // The box keeps the future of the usual call small.
            Box::pin(cancellable(client.call(op, FOR_EVER))).await
        } else if patience::is_patient(&self.shared.me) {
            let began_ns = self.world.now_ns();
            let patience =
                |server: ServerId| patience::attempt(&self.shared.me, id, began_ns, NodeId(server.0));
            Some(Box::pin(client.call_patiently(op, FOR_EVER, patience)).await)
        } else {
            Some(client.call(op, FOR_EVER).await)
        }
    }

    fn remember(&self, op: &Op, reply: &OpReply) {
        let seen = match (op, reply) {
            (_, OpReply::Value(None) | OpReply::Mismatch(None))
            | (Op::Delete { .. }, OpReply::Done { .. }) => {
                self.last_seen.borrow_mut().remove(&op.key());
                return;
            }
            (
                _,
                OpReply::Value(Some(Value::Register(value)))
                | OpReply::Mismatch(Some(Value::Register(value))),
            ) => *value,
            (Op::Put { value, .. } | Op::Cas { new: value, .. }, OpReply::Done { .. }) => *value,
            _ => return,
        };
        self.last_seen.borrow_mut().insert(op.key(), seen);
    }

    /// Key of the random conditions of the current operation.
    fn condition_key(&self) -> u64 {
        mix(u64::from(self.number) << 32 | u64::from(self.shared.me.workload()), self.ordinal)
    }

    /// Half of the operations go to registers (get 40, put 20, compare-and-swap 40 of 100), half to lists (get 50,
    /// append 50).
    fn choose(&mut self) -> Op {
        self.ordinal += 1;
        let Parameters { registers, lists, .. } = self.shared.me.parameters();
        let sample = self.world.sample_fixed(OPERATION, self.condition_key());
        let unique = u64::from(self.shared.me.workload()) << 32 | u64::from(self.number) << 24 | self.ordinal;
        let reads_only = self.shared.me.workload() <= self.shared.me.parameters().readers;
        let percent = if reads_only { 0 } else { sample.split(1).range(0, 99) };
        let nth = |count: u16| sample.split(2).range(1, u64::from(count)) as u16;
        if self.shared.me.parameters().values_repeat && sample.split(3).range(0, 2) == 0 {
            let key = Parameters::repeating_register(1 + self.operation() / OPERATIONS_PER_REGISTER);
            return self.choose_for(key, percent, sample.split(4).range(1, 3));
        }
        if sample.range(0, 1) == 0 {
            let key = Parameters::register(nth(*registers));
            match percent {
                0..40 => Op::Get { key },
                40..60 => Op::Put { key, value: unique },
                _ => self.swap(key, unique),
            }
        } else {
            let key = Parameters::list(nth(*lists));
            if percent < 50 { Op::Get { key } } else { Op::Append { key, item: unique } }
        }
    }

    /// An operation on a register whose values repeat.
    fn choose_for(&self, key: Key, percent: u64, value: u64) -> Op {
        match percent {
            0..30 => Op::Get { key },
            30..45 => Op::Put { key, value },
            45..60 => Op::Delete { key },
            _ => self.swap(key, value),
        }
    }

    fn swap(&self, key: Key, new: u64) -> Op {
        Op::Cas { key, expected: self.last_seen.borrow().get(&key).copied(), new }
    }
}

/// Waits until an operation must be given up. Operations that are pending when the faults end get the whole recovery time.
async fn give_up(me: &Node, id: Call) {
    sleep(Duration::from_millis(me.parameters().operation_timeout_ms)).await;
    Box::pin(patience::await_reply(me, id)).await;
    if me.phase() != Phase::Faults {
        sleep(parameters::recovery_time(me.config()) + GRACE).await;
    }
}
