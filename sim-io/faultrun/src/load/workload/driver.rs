//! Gives a client program its operations, and records each in the history and the ledger.
//!
//! Not here: the lines to and from the program (`session`), and when operations are due (`schedule`).

use std::mem::replace;
use std::pin::pin;
use std::time::Duration;

use serde_json::Value;
use sim_io::checks::Invocation;
use sim_io::checks::histories::Kind;
use sim_io::fs::{Disks, FSYNC_IN_FLIGHT};
use sim_io::probe::{ACKNOWLEDGED_DURING_SYNC, point};
use sim_io::time::{Instant, sleep};
use sim_io::{NodeId, Phase, select};
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::probe::is_window_open;
use sim_runtime::rng::{Stream, mix};
use sim_runtime::{Handle, Owner};

use super::open_calls;
use super::probes::{Access, Request, Requests};
use super::session::{Outcome, Session, Silence};
use crate::load::{ACKNOWLEDGED, CALLED, Context, retry_pause};
use crate::model::Node;
use crate::model::cluster::Cluster;
use crate::model::workload::{Operation, Slot, Workload};

/// Between attempts that have to succeed.
pub(super) const RETRY: Duration = Duration::from_millis(100);

/// Probes write values as if they were this client.
const CLIENT_OF_PROBES: u16 = 99;

const TIMED_OUT: Counter<'_> = Counter::Note("a call did not return within `operation_timeout`");
const ABANDONED: Counter<'_> = Counter::Note("a call did not return because its client ended");

pub(super) struct Driver<'a> {
    pub(super) context: &'a Context,
    pub(super) me: &'a Node,
    pub(super) workload: Workload,
    /// Its number in the history.
    process: u16,
    session: Session,
}

impl<'a> Driver<'a> {
    /// For the server that the client is given.
    pub(super) fn new(context: &'a Context, me: &'a Node, workload: Workload) -> Self {
        open_calls::forget(context, me.id);
        let session = Session::new(context.clone(), me.id, context.cluster.server_of(me.id), workload);
        Self { context, me, workload, process: me.workload(), session }
    }

    /// Ends the program, and gives the next one `server`. That is a new session, so it is a new `process` of the history.
    pub(super) fn turn_to(&mut self, server: NodeId, process: u16) {
        self.session = Session::new(self.context.clone(), self.me.id, server, self.workload);
        self.process = process;
        self.context.change_client(self.me.id, |client| client.further_server = Some(server));
    }

    pub(super) fn server(&self) -> NodeId {
        self.session.server
    }

    pub(super) fn has_program(&self) -> bool {
        self.session.has_program()
    }

    pub(super) async fn idle(&mut self, event: impl Future<Output = ()>) {
        self.session.idle(event).await;
    }

    pub(super) async fn pause(&mut self, usual: Duration) {
        self.session.pause(usual).await;
    }

    /// Repeats the first requests until they show that the server is set up. They are not in the history.
    pub(super) async fn until_served(&mut self) {
        let requests = self.workload.first_requests(Handle::current().seed());
        let began = Instant::now();
        loop {
            let mut is_served = true;
            for request in &requests {
                let outcome = match self.session.call(request, &drop).await {
                    Outcome::Ok(result) => {
                        self.workload.is_set_up(&result).map_or_else(Outcome::Fail, |()| Outcome::Ok(result))
                    }
                    outcome => outcome,
                };
                if is_served {
                    self.keep_trouble(request, &outcome);
                }
                is_served &= matches!(outcome, Outcome::Ok(_));
                // An `acquire` with an unknown outcome needs its `release`.
                if let Outcome::Fail(_) = outcome {
                    break;
                }
            }
            if is_served {
                return;
            }
            self.pause(retry_pause(RETRY, began.elapsed())).await;
        }
    }

    /// Makes the probes that the simulation asks for, until `event` or the end of the faults.
    pub(super) async fn probe_until(&mut self, event: impl Future<Output = ()>) {
        let (me, requests, mut event) = (self.me, self.me.shared::<Requests>(), pin!(event));
        loop {
            let mut next = None;
            let wait = async {
                select! {
                    () = me.until(Phase::Recovery) => {},
                    request = requests.next(me.id) => next = Some(request),
                    () = &mut event => {},
                }
            };
            self.idle(wait).await;
            let Some(Request { access, number, success }) = next else { return };
            let (slot, mut stream) = self.slot_of(CLIENT_OF_PROBES, number);
            let operation = match access {
                Access::Write => Some(self.workload.write(slot, &mut stream)),
                Access::Read => {
                    self.context.state.read(|state| self.workload.read_of_last_write(&state.ledger))
                }
            };
            let is_ok = match operation {
                Some(operation) => self.perform(&operation).await.is_some(),
                None => true,
            };
            if is_ok {
                let _ = success.send(());
            }
        }
    }

    /// The place of this client's operation `number`, and its random numbers.
    pub(super) fn slot(&self, number: u64) -> (Slot, Stream) {
        self.slot_of(self.me.workload(), number)
    }

    /// The value 2017 is that of operation 17 of client 2. Writes after the faults are numbered on, a retry every [`RETRY`].
    fn slot_of(&self, client: u16, number: u64) -> (Slot, Stream) {
        let test = &self.context.cluster.test;
        let most =
            u64::from(test.operations) + (test.recovery_timeout.as_millis() / RETRY.as_millis()) as u64 + 2;
        let unique = u64::from(client) * 10_u64.pow(most.max(number).ilog10() + 1) + number;
        let seed = Handle::current().seed();
        let stream = Stream::derive(mix(seed, unique), "operation");
        (Slot { seed, number, unique: unique as i64 }, stream)
    }

    /// One write outside the plan. Returns whether it was acknowledged.
    pub(super) async fn write(&mut self) -> bool {
        self.perform(&self.further_write()).await.is_some()
    }

    pub(super) fn further_write(&self) -> Operation {
        let count = self.context.change_client(self.me.id, |client| {
            client.further_writes += 1;
            client.further_writes
        });
        let (slot, mut stream) = self.slot(self.me.config().operations + count);
        self.workload.write(slot, &mut stream)
    }

    /// A read that is not in the history.
    pub(super) async fn peek(&mut self) -> Option<Value> {
        if let Outcome::Ok(result) = self.call(&Operation::Read).await { Some(result) } else { None }
    }

    async fn call(&mut self, operation: &Operation) -> Outcome {
        let (context, client, server, sent_ns) =
            (self.context, self.me.id, self.server(), Handle::current().now_ns());
        let set_aside = |program| open_calls::keep(context, client, server, operation, sent_ns, program);
        self.session.call(operation, &set_aside).await
    }

    /// An operation of the history. Returns its result if it is `ok`.
    pub(super) async fn perform(&mut self, operation: &Operation) -> Option<Value> {
        match operation {
            Operation::Acquire { hold } => self.use_lock(operation, *hold).await,
            _ => self.send(operation).await.ok(),
        }
    }

    /// Acquires the lock, keeps it for `hold` or until the faults end, and releases it.
    ///
    /// The history shows a hold as an `acquire` with a `release` right after it, so none is sent if the program has ended in between. A
    /// lock without a lease stays taken until its `release` succeeds, so that is sent again after each later `acquire`.
    async fn use_lock(&mut self, acquire: &Operation, hold: Duration) -> Option<Value> {
        let (context, me) = (self.context, self.me);
        let may_hold =
            |may_hold| context.change_client(me.id, |client| replace(&mut client.may_hold_lock, may_hold));
        let may_have_held = may_hold(true);
        let outcome = self.send(acquire).await;
        match outcome {
            Ok(_) => {
                self.idle(async {
                    select! {
                        () = sleep(hold) => {},
                        () = me.until(Phase::Recovery) => {},
                    }
                })
                .await;
                if !self.has_program() {
                    return outcome.ok();
                }
            }
            Err(Kind::Fail) if !may_have_held => {
                may_hold(false);
                return None;
            }
            Err(_) => {}
        }
        let trouble = context.change_client(me.id, |client| (client.trouble.clone(), client.has_timed_out));
        let is_released = self.record(&Operation::Release, false).await.is_ok();
        // An `acquire` with an unknown outcome can take effect after its `release`.
        may_hold(!is_released || outcome.is_err());
        if outcome.is_err() {
            context.change_client(me.id, |client| (client.trouble, client.has_timed_out) = trouble);
        }
        outcome.ok()
    }

    /// One request of the history, with the consequences of an acknowledged write.
    async fn send(&mut self, operation: &Operation) -> Result<Value, Kind> {
        let (world, node, context) = (Handle::current(), self.server(), self.context);
        let (invoked_ns, syncs) = (world.now_ns(), Syncs::of(&context.cluster));
        let follows_faults = operation.is_write() && self.me.phase() == Phase::Recovery;
        let is_marked = follows_faults && self.workload.can_stop() && context.is_patient;
        let result = self.record(operation, is_marked).await?;
        if operation.is_write() {
            context.state.change(|state| {
                state.last_write_ns = state.last_write_ns.max(Some(invoked_ns));
                state.writes_after_faults += u64::from(follows_faults);
            });
            if world.is_up(node) && !world.is_paused(node) {
                let server = Owner { node, incarnation: world.incarnation(node) };
                let is_early = syncs.are_pending(&context.cluster, node);
                drop(world.spawn_on(server, "acknowledged", 0, async move {
                    point(ACKNOWLEDGED);
                    if is_early {
                        point(ACKNOWLEDGED_DURING_SYNC);
                    }
                }));
            }
        }
        Ok(result)
    }

    /// The same for a read that begins after all writes have ended.
    pub(super) async fn read_finally(&mut self, read: &Operation) -> Option<Value> {
        self.record(read, true).await.ok()
    }

    /// The error is `fail` or `info`.
    async fn record(&mut self, operation: &Operation, is_final: bool) -> Result<Value, Kind> {
        let (context, process) = (self.context, self.process.into());
        let server = context.cluster.name_of(self.server());
        let invocation =
            Invocation::begin_at(process, operation.name(), operation.in_history(), &server, is_final);
        let entry = context.state.change(|state| state.ledger.begin(operation));
        point(CALLED);
        let outcome = self.call(operation).await;
        self.keep_trouble(operation, &outcome);
        let first_line = |reason: &str| reason.lines().next().unwrap_or_default().to_owned();
        match outcome {
            Outcome::Ok(result) => {
                invocation.ok(&result);
                context.state.change(|state| state.ledger.end(entry, Kind::Ok, &result));
                return Ok(result);
            }
            Outcome::Fail(reason) => {
                invocation.fail(&first_line(&reason));
                context.state.change(|state| state.ledger.end(entry, Kind::Fail, &Value::Null));
                return Err(Kind::Fail);
            }
            Outcome::Info(reason) => invocation.info(&first_line(&reason)),
            Outcome::Unanswered(silence) => {
                // The log of the client has its output.
                invocation.info(&silence.in_brief());
                let note = if let Silence::TimedOut(_) = silence { TIMED_OUT } else { ABANDONED };
                Handle::current().count(note.interned(), 1);
            }
        }
        Err(Kind::Info)
    }

    /// For the evidence of a run that gets stuck.
    fn keep_trouble(&self, operation: &Operation, outcome: &Outcome) {
        let ends_as = |kind, reason: &str| {
            format!("`{}` ends as {kind}: {reason}", operation.request())
                .trim_end_matches([':', ' '])
                .to_owned()
        };
        let trouble = match outcome {
            Outcome::Ok(_) => None,
            Outcome::Fail(reason) => Some(Details::new(ends_as("fail", reason))),
            Outcome::Info(reason) => Some(Details::new(ends_as("info", reason))),
            Outcome::Unanswered(silence) => Some(silence.in_full(&ends_as("info", ""))),
        };
        self.context.change_client(self.me.id, |client| {
            client.trouble = trouble;
            client.has_timed_out = matches!(outcome, Outcome::Unanswered(Silence::TimedOut(_)));
        });
    }
}

/// The number of syncs that had ended on all hosts at the time of a request.
#[derive(Copy, Clone, PartialEq, Eq)]
struct Syncs(u64);

impl Syncs {
    fn of(cluster: &Cluster) -> Self {
        let disks = Handle::current().device::<Disks>();
        Self(cluster.hosts.iter().map(|host| disks.ended_syncs(host.node)).sum())
    }

    /// Whether `server` has one in flight now, and none has ended anywhere since the request.
    fn are_pending(self, cluster: &Cluster, server: NodeId) -> bool {
        is_window_open(&Handle::current(), server, FSYNC_IN_FLIGHT) && Self::of(cluster) == self
    }
}
