//! The times at which the HTTP client sends its requests during the faults.

use std::time::Duration;

use faultrun_http::Client;
use faultrun_http::judge::operations::Operation;
use sim_io::Phase;
use sim_io::time::sleep;
use sim_runtime::rng::{Stream, mix};
use sim_runtime::{Handle, select};

use crate::load::Context;
use crate::load::timetable::Timetable;
use crate::model::Node;
use crate::model::parameters::Requests;

/// The tasks that make requests at the same time.
pub(super) const WORKERS: u64 = 2;
/// The name of all their operations in the tally.
pub(super) const OPERATION: &str = "request";

/// Carries out the operations of one worker, until the faults end.
pub(super) async fn work(context: &Context, client: &Client<'_>, me: &Node, requests: Requests, worker: u64) {
    let times = (requests.from_ms * 1_000_000, requests.gap_us * 1_000);
    let (from_ns, gap_ns) = context.times_of_rounds().unwrap_or(times);
    let mut timetable = Timetable::new(from_ns, gap_ns * WORKERS);
    context.state.change_quietly(|state| state.round.is_checked = true);
    let mut failures = 0;
    for number in me.operations().filter(|number| number % WORKERS == worker) {
        let mut stream = Stream::derive(mix(Handle::current().seed(), number), "request");
        let due_ns = timetable.due_ns(number.div_ceil(WORKERS), &mut stream);
        wait(context, client, worker, |delay_ns| Some(timetable.time_until(due_ns + delay_ns))).await;
        let idle = async {
            while let Some(pause) = timetable.idle_pause() {
                sleep(pause).await;
            }
        };
        select! {
            () = idle => {},
            () = me.until(Phase::Recovery) => {},
        }
        if me.phase() != Phase::Faults {
            return;
        }
        let operation = Operation::draw(failures, &mut stream);
        timetable.note_sent();
        let (is_write, is_ok) = client.perform(worker, operation, &mut stream).await;
        context.state.change(|state| state.tally.add(OPERATION, is_write, Phase::Faults, is_ok));
        timetable.note_outcome(is_ok);
        failures = if is_ok { 0 } else { failures + 1 };
    }
    wait(context, client, worker, |_| None).await;
}

/// Makes the attempts of rounds meanwhile. They are reads, since a collection has room for few items.
async fn wait(
    context: &Context,
    client: &Client<'_>,
    worker: u64,
    time_left: impl Fn(u64) -> Option<Duration>,
) {
    let world = Handle::current();
    loop {
        let due = select! {
            due = context.next_attempt(WORKERS, worker, &time_left) => due,
            () = context.run.until(Phase::Recovery) => None,
        };
        let Some(step) = due else { return };
        let mut stream = Stream::derive(mix(world.seed(), world.now_ns()), "attempted request");
        if client.perform(worker, Operation::Read, &mut stream).await.1 {
            context.note_served(step);
        }
    }
}
