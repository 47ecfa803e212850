//! Carries out the operations of the plan when they are due, and the overdue ones after the faults.

use sim_io::Phase;
use sim_io::time::sleep;
use sim_runtime::Handle;

use super::driver::Driver;
use crate::load::Context;
use crate::load::timetable::Timetable;
use crate::model::{Node, pace};

/// Operations that are overdue when the faults end have so many recovery times. A replica may refuse them for ever.
const RECOVERIES_TO_CATCH_UP: u32 = 2;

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
        Self { context, me, timetable: Timetable::new(ready_ns, gap_ns) }
    }

    /// Carries out operations until the faults end or none is left.
    pub(super) async fn follow(&mut self, driver: &mut Driver<'_>) {
        for number in self.remaining() {
            driver.probe_until(sleep(self.timetable.time_until(self.due_ns(driver, number)))).await;
            while let Some(pause) = self.timetable.idle_pause() {
                driver.idle(sleep(pause)).await;
            }
            if self.me.phase() != Phase::Faults {
                return;
            }
            self.send(driver, number).await;
        }
    }

    /// Carries out the operations that were overdue when the faults ended at `healed_ns`.
    pub(super) async fn catch_up(&mut self, healed_ns: u64, driver: &mut Driver<'_>) {
        let (world, context) = (Handle::current(), self.context);
        let end_ns =
            world.now_ns() + (context.services.recovery() * RECOVERIES_TO_CATCH_UP).as_nanos() as u64;
        self.timetable.note_outcome(true);
        for number in self.remaining() {
            let wait = self.timetable.time_until(0);
            if self.due_ns(driver, number) >= healed_ns || world.now_ns() + wait.as_nanos() as u64 >= end_ns {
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
