//! The life of a client node. The first one also runs the set-up and the final check.
//!
//! Invariant: operation n is due at a fixed time after the cluster is ready, so leaving one out moves no other.

use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use serde_json::Value;
use sim_io::checks::Invocation;
use sim_io::probe::{Moment, point};
use sim_io::time::{Instant, sleep};
use sim_io::{Category, Node, Phase, select};
use sim_runtime::rng::{Stream, mix};
use sim_runtime::{Handle, Owner};

use super::deadlines::give_up;
use super::launch::{error_text, on_client};
use super::probes::{Access, Request, Requests};
use super::session::{Outcome, Session, Silence};
use super::state::{Context, Mode, Stage};
use crate::pace;
use crate::workload::{Operation, Slot, Workload};

/// A host has just acknowledged a write to a client that was given that host.
pub(crate) const ACKNOWLEDGED: Moment = Moment::new("write acknowledged");

/// Between attempts that have to succeed.
const RETRY: Duration = Duration::from_millis(100);
const SETUP_RETRY: Duration = Duration::from_millis(500);

/// Clients whose operations are due within this time overlap at the servers.
const OVERLAP: Duration = Duration::from_millis(2);

/// Probes write values as if they were this client.
const CLIENT_OF_PROBES: u16 = 99;

/// The main task of a client node. An aimed fault can restart it, so its progress is in the [`Context`].
pub(crate) async fn run(context: Context, me: Node) {
    let (cluster, is_first) = (context.cluster.clone(), me.workload() == 1);
    if !context.read(|state| state.is_set_up) {
        context.all_hosts_healthy().await;
        if is_first {
            set_up(&context, &me).await;
        }
        context.until(|state| state.is_set_up).await;
    }
    match cluster.test.workload {
        Some(workload) => {
            let session = Session::new(cluster.clone(), me.id, workload);
            Driver { context: &context, me: &me, workload, session }.run().await;
        }
        None => run_program(&context, &me).await,
    }
    advance(&context, &me, Stage::Finished);
    if is_first {
        me.until(Phase::Recovery).await;
        context.until(|state| context.client_before(Stage::Finished, state).is_none()).await;
        context.all_hosts_healthy().await;
        if let Some(check) = &cluster.test.check
            && let Err(error) = on_client(&cluster, me.id, check).await
        {
            let evidence = format!("the final check ends with {}", error_text(&error));
            Handle::current().fail(Category::Invariant, "check", &format!("{:?}", error.status()), evidence);
        }
    }
}

fn advance(context: &Context, me: &Node, stage: Stage) {
    context.change_client(me.id, |client| client.stage = client.stage.max(stage));
}

async fn set_up(context: &Context, me: &Node) {
    while let Some(setup) = &context.cluster.test.setup
        && let Err(error) = on_client(&context.cluster, me.id, setup).await
    {
        context.change(|state| state.setup_error = Some(error_text(&error).to_string()));
        sleep(SETUP_RETRY).await;
    }
    context.change(|state| state.is_set_up = true);
}

/// A client without a workload.
async fn run_program(context: &Context, me: &Node) {
    if context.change_client(me.id, |client| client.stage == Stage::Finished) {
        return;
    }
    advance(context, me, Stage::Working);
    context.until(|state| state.ready_ns.is_some()).await;
    let cluster = &context.cluster;
    if let (Err(error), Mode::Test) = (on_client(cluster, me.id, &cluster.test.client).await, context.mode) {
        let evidence = format!("{} ends with {}", cluster.name_of(me.id), error_text(&error));
        let evidence = evidence + &super::devices::slow_settings(context);
        give_up(
            Category::Invariant,
            "the client's exit status",
            &super::host::cause(&error.to_string()),
            evidence,
        );
    }
}

/// What becomes of a result that lacks acknowledged writes.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Lag {
    IsRecorded,
    /// Checkers ignore a read that has failed.
    Fails,
}

/// Gives a client program its operations.
struct Driver<'a> {
    context: &'a Context,
    me: &'a Node,
    workload: Workload,
    session: Session,
}

impl Driver<'_> {
    async fn run(mut self) {
        let context = self.context;
        if context.read(|state| state.ready_ns.is_none()) {
            let probe = self.workload.final_reads(Handle::current().seed(), 0).remove(0);
            while self.attempt(&probe, None, Lag::IsRecorded).await.is_none() {
                self.session.pause(RETRY).await;
            }
            advance(context, self.me, Stage::Working);
            self.session.idle(context.until(|state| state.ready_ns.is_some())).await;
        }
        if context.mode == Mode::Pilot {
            loop {
                self.write().await;
                self.session.pause(RETRY).await;
            }
        }
        self.work().await;
        self.probe_until(pending()).await;
        advance(context, self.me, Stage::Writing);
        // Replicas may refuse all writes, so that of any client is enough.
        let healed_ns = Handle::current().now_ns();
        while context.read(|state| state.last_write_ns < Some(healed_ns)) && !self.write().await {
            self.session.pause(RETRY).await;
        }
        advance(context, self.me, Stage::Reading);
        self.session
            .idle(context.until(|state| context.client_before(Stage::Reading, state).is_none()))
            .await;
        for read in self.workload.final_reads(Handle::current().seed(), self.me.config().operations) {
            self.read_finally(&read).await;
        }
    }

    /// Carries out the operations that are due while faults occur.
    async fn work(&mut self) {
        let (context, me, world) = (self.context, self.me, Handle::current());
        let test = &context.cluster.test;
        let gap_ns =
            (pace::duration(test, context.recovery()) / test.operations.into()).as_nanos().max(1) as u64;
        let is_overlapping = Stream::derive(world.seed(), "operations overlap").chance(500_000);
        let spread_ns = if is_overlapping { gap_ns.min(OVERLAP.as_nanos() as u64) } else { gap_ns };
        let (ready_ns, done) =
            (context.read(|state| state.ready_ns), context.change_client(me.id, |client| client.operations));
        for number in me.operations().filter(|number| *number > done) {
            let (slot, mut stream) = self.slot(me.workload(), number);
            let due_ns = ready_ns.expect("it has waited") + (number - 1) * gap_ns + stream.below(spread_ns);
            self.probe_until(sleep(Duration::from_nanos(due_ns.saturating_sub(world.now_ns())))).await;
            if me.phase() != Phase::Faults {
                return;
            }
            let operation = context.read(|state| self.workload.draw(slot, &mut stream, &state.ledger));
            context.change_client(me.id, |client| client.operations = number);
            let is_ok = self.perform(&operation, Lag::IsRecorded).await.is_some();
            if operation.is_write() {
                context.change(|state| {
                    state.writes_invoked += 1;
                    state.writes_acknowledged += u64::from(is_ok);
                });
            }
        }
    }

    /// Makes the probes that the simulation asks for, until `event` or the end of the faults.
    async fn probe_until(&mut self, event: impl Future<Output = ()>) {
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
            self.session.idle(wait).await;
            let Some(Request { access, number, success }) = next else { return };
            let (slot, mut stream) = self.slot(CLIENT_OF_PROBES, number);
            let operation = match access {
                Access::Write => Some(self.workload.write(slot, &mut stream)),
                Access::Read => self.context.read(|state| self.workload.read_of_last_write(&state.ledger)),
            };
            let is_ok = match operation {
                Some(operation) => self.perform(&operation, Lag::IsRecorded).await.is_some(),
                None => true,
            };
            if is_ok {
                let _ = success.send(());
            }
        }
    }

    /// The value 2017 is that of operation 17 of client 2. Writes after the faults are numbered on, a retry every [`RETRY`].
    fn slot(&self, client: u16, number: u64) -> (Slot, Stream) {
        let test = &self.context.cluster.test;
        let most =
            u64::from(test.operations) + (test.recovery_timeout.as_millis() / RETRY.as_millis()) as u64 + 2;
        let unique = u64::from(client) * 10_u64.pow(most.max(number).ilog10() + 1) + number;
        let seed = Handle::current().seed();
        let stream = Stream::derive(mix(seed, unique), "operation");
        (Slot { seed, number, unique: unique as i64 }, stream)
    }

    /// One write outside the schedule. Returns whether it was acknowledged.
    async fn write(&mut self) -> bool {
        let scheduled = self.me.config().operations;
        let number = self.context.change_client(self.me.id, |client| {
            client.operations = client.operations.max(scheduled) + 1;
            client.operations
        });
        let (slot, mut stream) = self.slot(self.me.workload(), number);
        self.perform(&self.workload.write(slot, &mut stream), Lag::IsRecorded).await.is_some()
    }

    /// A system that may lag has until `settle` to show all acknowledged writes. A client that misses some thus reads last.
    async fn read_finally(&mut self, read: &Operation) {
        let (context, began) = (self.context, Instant::now());
        let settle = pace::settle(&context.cluster.test, context.recovery());
        let result = loop {
            let may_lag = self.workload.may_lag() && began.elapsed() < settle;
            // A drain changes the queue, so the result of each one belongs to the history.
            let lag = if may_lag && *read != Operation::Drain { Lag::Fails } else { Lag::IsRecorded };
            match self.perform(read, lag).await {
                Some(result) if !may_lag || self.has_caught_up(&result) => break result,
                _ => self.session.pause(RETRY.max(began.elapsed() / if may_lag { 2 } else { 16 })).await,
            }
        };
        if let lost @ [first, ..] =
            &context.read(|state| self.workload.lost_appends(&result, &state.ledger))[..]
        {
            let (name, count) = (context.cluster.name_of(self.me.id), lost.len());
            let evidence = format!(
                "lost: the append of {first} was committed, but the final read of {name} lacks it ({count} lost)"
            );
            Handle::current().fail(Category::Invariant, "durability", "lost", evidence);
        }
    }

    fn has_caught_up(&self, result: &Value) -> bool {
        self.context.read(|state| self.workload.has_caught_up(result, &state.ledger))
    }

    /// An operation of the history. Returns its result if it is `ok`.
    async fn perform(&mut self, operation: &Operation, lag: Lag) -> Option<Value> {
        let world = Handle::current();
        let invocation =
            Invocation::begin(self.me.workload().into(), operation.name(), operation.in_history());
        let invoked_ns = world.now_ns();
        let result = self.attempt(operation, Some(invocation), lag).await?;
        self.context.change(|state| state.ledger.add(operation, &result));
        if operation.is_write() {
            self.context.change(|state| state.last_write_ns = state.last_write_ns.max(Some(invoked_ns)));
            let node = self.context.cluster.server_of(self.me.id);
            if world.is_up(node) && !world.is_paused(node) {
                let server = Owner { node, incarnation: world.incarnation(node) };
                drop(world.spawn_on(server, "acknowledged", 0, async { point(ACKNOWLEDGED) }));
            }
        }
        Some(result)
    }

    async fn attempt(
        &mut self,
        operation: &Operation,
        invocation: Option<Invocation>,
        lag: Lag,
    ) -> Option<Value> {
        let outcome = match self.session.call(operation).await {
            Outcome::Ok(result) if lag == Lag::Fails && !self.has_caught_up(&result) => {
                Outcome::Fail("it lacks acknowledged writes, and is repeated".to_owned())
            }
            outcome => outcome,
        };
        let (kind, reason) = match &outcome {
            Outcome::Ok(_) => ("ok", String::new()),
            Outcome::Fail(reason) => ("fail", reason.clone()),
            Outcome::Info(reason) => ("info", reason.clone()),
            Outcome::Unanswered(silence) => ("info", silence.in_full()),
        };
        let trouble = format!("`{}` ends as {kind}: {reason}", operation.request())
            .trim_end_matches([':', ' '])
            .to_owned();
        self.context.change_client(self.me.id, |client| {
            client.trouble = (!matches!(outcome, Outcome::Ok(_))).then_some(trouble);
            client.has_timed_out = matches!(outcome, Outcome::Unanswered(Silence::TimedOut(_)));
        });
        let reason = reason.lines().next().unwrap_or_default();
        match (&outcome, invocation) {
            (_, None) => {}
            (Outcome::Ok(result), Some(invocation)) => invocation.ok(result),
            (Outcome::Fail(_), Some(invocation)) => invocation.fail(reason),
            (Outcome::Info(_), Some(invocation)) => invocation.info(reason),
            // The log of the client has its output.
            (Outcome::Unanswered(silence), Some(invocation)) => invocation.info(&silence.in_brief()),
        }
        if let Outcome::Ok(result) = outcome { Some(result) } else { None }
    }
}
