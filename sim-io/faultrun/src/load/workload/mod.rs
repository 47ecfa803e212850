//! A workload: faultrun generates the operations, a client translates them, and their history is checked.

mod session;
pub(crate) mod open_calls;
mod driver;
mod schedule;
pub(crate) mod probes;
mod latency;
mod final_reads;
pub(crate) mod history;

use std::time::Duration;

use sim_io::NodeId;
use sim_runtime::Handle;

use super::{Context, Stage, Steps, leave_out};
use crate::model::Node;
use crate::model::workload::Workload;
use crate::services::state::since;
use driver::{Driver, RETRY};
use schedule::Schedule;

/// The check that the cluster works again after the faults.
pub(crate) const ANSWERS: &str = "clients are answered";

/// Declares the checks besides those of the [`history`].
pub(crate) fn declare(context: &Context, workload: Workload, world: &Handle) {
    world.check(ANSWERS).covers(&[open_calls::PROPERTY, session::INVALID_ANSWER]);

    let cluster = &context.cluster;
    let has_final_reads = !workload.final_reads(world.seed(), 0).is_empty();
    let chooses_server = context.clients().any(|client| !cluster.gives_server_to(client));
    if has_final_reads && chooses_server && cluster.test.servers.len() > 1 {
        leave_out(
            world,
            "reads at each server",
            "`client` has no `{server}`, so the final reads may miss servers",
        );
    }
}

impl Steps for Workload {
    async fn work(&mut self, context: &Context, me: &Node) {
        let mut driver = Driver::new(context, me, *self);
        if context.services.ready_ns().is_none() {
            driver.until_served().await;
            context.advance(me.id, Stage::Working);
            driver.idle(context.services.until_ready()).await;
        }
        if !context.is_judged {
            return write_for_pilot(&mut driver).await;
        }
        let mut schedule = Schedule::new(context, me);
        schedule.follow(&mut driver).await;
        context.advance(me.id, Stage::Writing);
        if context.services.state.read(|state| state.is_deploying()) {
            driver.idle(context.services.state.until(|state| !state.is_deploying())).await;
        }
        let healed_ns = Handle::current().now_ns();
        let server = in_place_of(context, driver.server());
        if server != driver.server() && context.cluster.gives_server_to(me.id) {
            // Lower numbers are those of clients, and of the final reads of servers.
            driver.turn_to(server, 100 + me.workload());
        }
        write_after(healed_ns, &mut driver).await;
        schedule.catch_up(healed_ns, &mut driver).await;
        write_more(&mut driver).await;
        latency::measure(&mut driver).await;
        context.advance(me.id, Stage::Reading);
        driver.idle(context.until_all_reach(Stage::Reading)).await;
        final_reads::at_each_server(driver).await;
        open_calls::judge(context, me.id).await;
    }
}

/// One write, and more while the pilot run measures. Never returns.
async fn write_for_pilot(driver: &mut Driver<'_>) {
    let state = &driver.context.state;
    driver.write().await;
    loop {
        driver.idle(state.until(|state| state.is_measuring)).await;
        let from_ns = Handle::current().now_ns();
        while state.read(|state| state.is_measuring) {
            driver.write().await;
            // A cluster that does not recover would otherwise cost thousands of attempts.
            let last_ns = state.read(|state| state.last_write_ns).unwrap_or(0).max(from_ns);
            driver.pause(RETRY.max(since(last_ns) / 8)).await;
        }
    }
}

/// Tries to reach the number of writes that the workload wants after the faults. A replica may refuse all, so the attempts are limited.
async fn write_more(driver: &mut Driver<'_>) {
    let (context, wanted) = (driver.context, driver.workload.writes_after_faults());
    for _ in 0..3 * (wanted - 1) {
        if context.state.read(|state| state.writes_after_faults >= wanted) {
            return;
        }
        context.allow(RETRY + context.cluster.test.operation_timeout * 2);
        driver.write().await;
        driver.pause(RETRY).await;
    }
}

/// Returns when a write that began after `healed_ns` is acknowledged. Replicas may refuse all writes, so that of any client is enough.
async fn write_after(healed_ns: u64, driver: &mut Driver<'_>) {
    // A write to a register would hide the loss of the value before it.
    let mut unread = match driver.workload {
        Workload::Register => driver.workload.final_reads(Handle::current().seed(), 0),
        _ => Vec::new(),
    };
    while driver.context.state.read(|state| state.last_write_ns < Some(healed_ns)) {
        let is_ok = match unread.last() {
            Some(read) => driver.perform(read).await.is_some(),
            None => driver.write().await,
        };
        if is_ok {
            unread.pop();
        } else {
            // A cluster that is stuck would otherwise cost thousands of attempts.
            let waited = Duration::from_nanos(Handle::current().now_ns() - healed_ns);
            let slows_down = driver.context.is_patient;
            driver.pause(if slows_down { RETRY.max(waited / 16) } else { RETRY }).await;
        }
    }
}

/// `server`, or the next one if it is lost.
fn in_place_of(context: &Context, server: NodeId) -> NodeId {
    let servers = &context.cluster.test.servers;
    let from_it = servers.iter().chain(servers).skip_while(|other| **other != server);
    from_it
        .copied()
        .find(|other| !context.services.read_host(*other, |host| host.is_lost()))
        .unwrap_or(server)
}
