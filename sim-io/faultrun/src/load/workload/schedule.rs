//! Carries out the operations of the plan when they are due, and the overdue ones after the faults.

use serde_json::Value;
use sim_io::time::sleep;
use sim_io::{NodeId, Phase};
use sim_runtime::Handle;

use super::driver::Driver;
use crate::load::Context;
use crate::load::round::Step;
use crate::load::timetable::Timetable;
use crate::model::{Node, pace};

/// Operations that are overdue when the faults end have so many recovery times. A replica may refuse them for ever.
const RECOVERIES_TO_CATCH_UP: u32 = 2;

/// The first may be lost with a connection.
const WRITES_OF_CHECK: usize = 3;

pub(super) struct Schedule<'a> {
    context: &'a Context,
    me: &'a Node,
    timetable: Timetable,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(context: &'a Context, me: &'a Node) -> Self {
        let test = &context.cluster.test;
        let gap_ns = (pace::duration(test, context.services.recovery()) / u32::from(test.operations))
            .as_nanos()
            .max(1) as u64;
        let ready_ns = context.services.ready_ns().expect("the cluster is ready");
        let (ready_ns, gap_ns) = context.times_of_rounds().unwrap_or((ready_ns, gap_ns));
        context.state.change_quietly(|state| state.round.is_checked = true);
        Self { context, me, timetable: Timetable::new(ready_ns, gap_ns) }
    }

    /// Carries out operations until the faults end.
    pub(super) async fn follow(&mut self, driver: &mut Driver<'_>) {
        for number in self.remaining() {
            self.wait(Some(self.due_ns(driver, number)), driver).await;
            while let Some(pause) = self.timetable.idle_pause() {
                driver.idle(sleep(pause)).await;
            }
            if self.me.phase() != Phase::Faults {
                break;
            }
            self.send(driver, number).await;
        }
        self.wait(None, driver).await;
    }

    /// Makes probes and the attempts of rounds, until this time of the plan or the end of the faults.
    async fn wait(&self, due_ns: Option<u64>, driver: &mut Driver<'_>) {
        let (context, me) = (self.context, self.me.id);
        let is_rival = |other: &NodeId| {
            !context.cluster.gives_server_to(me) || context.cluster.server_of(*other) == driver.server()
        };
        let rivals = context.clients().filter(is_rival).count() as u64;
        let time_left = |delay_ns| due_ns.map(|due_ns| self.timetable.time_until(due_ns + delay_ns));
        loop {
            let mut due = None;
            driver
                .probe_until(async { due = context.next_attempt(rivals, me.0.into(), time_left).await })
                .await;
            let Some(step) = due else { return };
            if attempt(driver, step).await {
                context.note_served(step);
            }
        }
    }

    /// Carries out the operations that were overdue when the faults ended at `healed_ns`.
    pub(super) async fn catch_up(&mut self, healed_ns: u64, driver: &mut Driver<'_>) {
        let (world, context) = (Handle::current(), self.context);
        let end_ns =
            world.now_ns() + (context.services.recovery() * RECOVERIES_TO_CATCH_UP).as_nanos() as u64;
        let delay_ns = context.state.read(|state| state.round.stopped_ns);
        self.timetable.note_outcome(true);
        for number in self.remaining() {
            let wait = self.timetable.time_until(0);
            if self.due_ns(driver, number) + delay_ns >= healed_ns
                || world.now_ns() + wait.as_nanos() as u64 >= end_ns
            {
                break;
            }
            context.allow(wait + context.cluster.test.operation_timeout);
            driver.idle(sleep(wait)).await;
            self.send(driver, number).await;
        }
    }

    fn remaining(&self) -> impl Iterator<Item = u64> + use<> {
        let last = self.context.change_client(self.me.id, |client| client.last_planned);
        self.me.operations().filter(move |number| *number > last)
    }

    fn due_ns(&self, driver: &Driver<'_>, number: u64) -> u64 {
        self.timetable.due_ns(number, &mut driver.slot(number).1)
    }

    async fn send(&mut self, driver: &mut Driver<'_>, number: u64) {
        let (context, phase, (slot, mut stream)) = (self.context, self.me.phase(), driver.slot(number));
        self.timetable.due_ns(number, &mut stream);
        let operation = context.state.read(|state| driver.workload.draw(slot, &mut stream, &state.ledger));
        context.change_client(self.me.id, |client| client.last_planned = number);
        self.timetable.note_sent();
        let is_ok = driver.perform(&operation).await.is_some();
        context.state.change(|state| state.tally.add(operation.name(), operation.is_write(), phase, is_ok));
        self.timetable.note_outcome(is_ok);
    }
}

/// Whether the system works again. One that can stop must also show a new value, since the next restart could cure a worker that is
/// stuck. Older jobs may wait for a lease of minutes.
async fn attempt(driver: &mut Driver<'_>, step: Step) -> bool {
    let (state, workload) = (&driver.context.state, driver.workload);
    let new =
        state.read(|state| Vec::from_iter(state.round.written.iter().filter(|it| it.0 == step).cloned()));
    if !new.is_empty() {
        let Some(Value::Array(values)) = driver.peek().await else { return false };
        let has_arrived = new.iter().any(|(_, value)| values.contains(value));
        if has_arrived || new.len() >= WRITES_OF_CHECK {
            return has_arrived;
        }
    }
    // A write could hide the loss of the one before it.
    if let Some(read) = state.read(|state| workload.read_of_last_write(&state.ledger))
        && driver.perform(&read).await.is_none()
    {
        return false;
    }
    let write = driver.further_write();
    let is_ok = driver.perform(&write).await.is_some();
    if is_ok && workload.can_stop() && matches!(step, Step::Check(_)) {
        state.change_quietly(|state| state.round.written.push((step, write.in_history())));
    }
    is_ok && !workload.can_stop()
}
