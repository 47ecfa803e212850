//! Gives a client program its operations, and records each in the history and the ledger.
//!
//! Not here: the lines to and from the program (`session`), and when operations are due (`schedule`).

use std::pin::pin;
use std::time::Duration;

use serde_json::Value;
use sim_io::checks::Invocation;
use sim_io::checks::histories::Kind;
use sim_io::probe::{Moment, point};
use sim_io::{NodeId, Phase, select};
use sim_runtime::counter::Counter;
use sim_runtime::rng::{Stream, mix};
use sim_runtime::{Handle, Owner};

use super::client_pauses::CALLED;
use super::probes::{Access, Request, Requests};
use super::session::{Outcome, Session, Silence};
use super::state::Context;
use crate::simulation::Node;
use crate::workload::{Operation, Slot, Workload};

/// A host has just acknowledged a write to a client that was given that host.
pub(crate) const ACKNOWLEDGED: Moment = Moment::new("write acknowledged");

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
        let cluster = &context.cluster;
        let session = Session::new(cluster.clone(), me.id, cluster.server_of(me.id), workload);
        Self { context, me, workload, process: me.workload(), session }
    }

    /// Ends the program, and gives the next one `server`. That is a new session, so it is a new `process` of the history.
    pub(super) fn turn_to(&mut self, server: NodeId, process: u16) {
        self.session = Session::new(self.context.cluster.clone(), self.me.id, server, self.workload);
        self.process = process;
        self.context.change_client(self.me.id, |client| client.further_server = Some(server));
    }

    pub(super) fn server(&self) -> NodeId {
        self.session.server
    }

    pub(super) async fn idle(&mut self, event: impl Future<Output = ()>) {
        self.session.idle(event).await;
    }

    pub(super) async fn pause(&mut self, usual: Duration) {
        self.session.pause(usual).await;
    }

    /// Repeats a read until it shows that the server is set up. These reads are not in the history.
    pub(super) async fn until_served(&mut self) {
        let read = self.workload.final_reads(Handle::current().seed(), 0).remove(0);
        loop {
            let outcome = match self.session.call(&read).await {
                Outcome::Ok(result) => {
                    self.workload.is_set_up(&result).map_or_else(Outcome::Fail, |()| Outcome::Ok(result))
                }
                outcome => outcome,
            };
            self.keep_trouble(&read, &outcome);
            if let Outcome::Ok(_) = outcome {
                return;
            }
            self.pause(RETRY).await;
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
                Access::Read => self.context.read(|state| self.workload.read_of_last_write(&state.ledger)),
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
        let count = self.context.change_client(self.me.id, |client| {
            client.further_writes += 1;
            client.further_writes
        });
        let (slot, mut stream) = self.slot(self.me.config().operations + count);
        self.perform(&self.workload.write(slot, &mut stream)).await.is_some()
    }

    /// An operation of the history. Returns its result if it is `ok`.
    pub(super) async fn perform(&mut self, operation: &Operation) -> Option<Value> {
        let (world, node) = (Handle::current(), self.server());
        let invoked_ns = world.now_ns();
        let result = self.record(operation, false).await?;
        if operation.is_write() {
            self.context.change(|state| state.last_write_ns = state.last_write_ns.max(Some(invoked_ns)));
            if world.is_up(node) && !world.is_paused(node) {
                let server = Owner { node, incarnation: world.incarnation(node) };
                drop(world.spawn_on(server, "acknowledged", 0, async { point(ACKNOWLEDGED) }));
            }
        }
        Some(result)
    }

    /// The same for a read that begins after all writes have ended.
    pub(super) async fn read_finally(&mut self, read: &Operation) -> Option<Value> {
        self.record(read, true).await
    }

    async fn record(&mut self, operation: &Operation, is_final: bool) -> Option<Value> {
        let (context, process) = (self.context, self.process.into());
        let server = context.cluster.name_of(self.server());
        let invocation =
            Invocation::begin_at(process, operation.name(), operation.in_history(), &server, is_final);
        let entry = context.change(|state| state.ledger.begin(operation));
        point(CALLED);
        let outcome = self.session.call(operation).await;
        self.keep_trouble(operation, &outcome);
        let first_line = |reason: &str| reason.lines().next().unwrap_or_default().to_owned();
        match outcome {
            Outcome::Ok(result) => {
                invocation.ok(&result);
                context.change(|state| state.ledger.end(entry, Kind::Ok, &result));
                return Some(result);
            }
            Outcome::Fail(reason) => {
                invocation.fail(&first_line(&reason));
                context.change(|state| state.ledger.end(entry, Kind::Fail, &Value::Null));
            }
            Outcome::Info(reason) => invocation.info(&first_line(&reason)),
            Outcome::Unanswered(silence) => {
                // The log of the client has its output.
                invocation.info(&silence.in_brief());
                let note = if let Silence::TimedOut(_) = silence { TIMED_OUT } else { ABANDONED };
                Handle::current().count(note.interned(), 1);
            }
        }
        None
    }

    /// For the evidence of a run that gets stuck.
    fn keep_trouble(&self, operation: &Operation, outcome: &Outcome) {
        let end = match outcome {
            Outcome::Ok(_) => None,
            Outcome::Fail(reason) => Some(format!("fail: {reason}")),
            Outcome::Info(reason) => Some(format!("info: {reason}")),
            Outcome::Unanswered(silence) => Some(format!("info: {}", silence.in_full())),
        };
        let trouble =
            end.map(|end| format!("`{}` ends as {}", operation.request(), end.trim_end_matches([':', ' '])));
        self.context.change_client(self.me.id, |client| {
            client.trouble = trouble;
            client.has_timed_out = matches!(outcome, Outcome::Unanswered(Silence::TimedOut(_)));
        });
    }
}
