//! The life of a client node. The first one also runs the set-up and the final check.
//!
//! Not here: single operations (`driver`), their times (`schedule`), the reads at the end (`final_reads`), and runs
//! without a client program (`clientless`).

use std::future::pending;
use std::time::Duration;

use sim_io::time::sleep;
use sim_io::{Category, Phase};
use sim_runtime::Handle;

use super::deadlines::give_up;
use super::driver::{Driver, RETRY};
use super::launch::{error_text, on_client};
use super::schedule::Schedule;
use super::state::{Context, Mode, Stage};
use super::{clientless, devices, final_reads, host, latency, losses, open_calls};
use crate::parameters::Rules;
use crate::simulation::Node;
use crate::workload::Workload;

const SETUP_RETRY: Duration = Duration::from_millis(500);

/// The main task of a client node. An aimed fault can restart it, so its progress is in the [`Context`].
pub(crate) async fn run(context: Context, me: Node) {
    let (cluster, is_first) = (context.cluster.clone(), me.workload() == 1);
    if cluster.test.client.is_none() {
        return clientless::run(&context, &me).await;
    }
    if !context.read(|state| state.is_set_up) {
        context.all_hosts_healthy().await;
        if is_first {
            set_up(&context, &me).await;
        }
        context.until(|state| state.is_set_up).await;
    }
    match cluster.test.workload {
        Some(workload) => run_workload(&context, &me, workload).await,
        None => run_program(&context, &me).await,
    }
    advance(&context, &me, Stage::Finished);
    if is_first {
        me.until(Phase::Recovery).await;
        context.until(|state| context.client_before(Stage::Finished, state).is_none()).await;
        host::check_health_again(&context).await;
        final_check(&context, &me).await;
    }
}

pub(super) async fn final_check(context: &Context, me: &Node) {
    if let Some(check) = &context.cluster.test.check
        && let Err(error) = on_client(&context.cluster, me.id, check).await
    {
        let evidence = format!("the final check ends with {}", error_text(&error));
        Handle::current().fail(Category::Invariant, "check", &format!("{:?}", error.status()), evidence);
    }
}

pub(super) fn advance(context: &Context, me: &Node, stage: Stage) {
    context.change_client(me.id, |client| client.stage = client.stage.max(stage));
}

pub(super) async fn set_up(context: &Context, me: &Node) {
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
    let command = &cluster.program_of(me.id).command;
    if let (Err(error), Mode::Test) = (on_client(cluster, me.id, command).await, context.mode) {
        let evidence = format!("{} ends with {}", cluster.client_title(me.id), error_text(&error));
        let evidence = evidence + &devices::slow_settings(context);
        let shape = cluster.with_kind(&host::cause(&error.to_string()), me.id);
        give_up(Category::Invariant, "the client's exit status", &shape, evidence);
    }
}

async fn run_workload(context: &Context, me: &Node, workload: Workload) {
    let mut driver = Driver::new(context, me, workload);
    if context.read(|state| state.ready_ns.is_none()) {
        driver.until_served().await;
        advance(context, me, Stage::Working);
        driver.idle(context.until(|state| state.ready_ns.is_some())).await;
    }
    if context.mode == Mode::Pilot {
        loop {
            driver.write().await;
            driver.pause(RETRY).await;
        }
    }
    let mut schedule = Schedule::new(context, me);
    schedule.follow(&mut driver).await;
    driver.probe_until(pending()).await;
    advance(context, me, Stage::Writing);
    let healed_ns = Handle::current().now_ns();
    let server = losses::in_place_of(context, driver.server());
    if server != driver.server() && context.cluster.gives_server_to(me.id) {
        // Lower numbers are those of clients, and of the final reads of servers.
        driver.turn_to(server, 100 + me.workload());
    }
    write_after(healed_ns, &mut driver).await;
    schedule.catch_up(healed_ns, &mut driver).await;
    write_more(&mut driver).await;
    latency::measure(&mut driver).await;
    advance(context, me, Stage::Reading);
    driver.idle(context.until(|state| context.client_before(Stage::Reading, state).is_none())).await;
    final_reads::at_each_server(driver).await;
    open_calls::judge(context, me.id).await;
}

/// Tries to reach the number of writes that the workload wants after the faults. A replica may refuse all, so the attempts are limited.
async fn write_more(driver: &mut Driver<'_>) {
    let (context, wanted) = (driver.context, driver.workload.writes_after_faults());
    for _ in 0..3 * (wanted - 1) {
        if context.read(|state| state.writes_after_faults >= wanted) {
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
    while driver.context.read(|state| state.last_write_ns < Some(healed_ns)) {
        let is_ok = match unread.last() {
            Some(read) => driver.perform(read).await.is_some(),
            None => driver.write().await,
        };
        if is_ok {
            unread.pop();
        } else {
            // A cluster that is stuck would otherwise cost thousands of attempts.
            let waited = Duration::from_nanos(Handle::current().now_ns() - healed_ns);
            let slows_down = driver.context.rules() >= Rules::Applications;
            driver.pause(if slows_down { RETRY.max(waited / 16) } else { RETRY }).await;
        }
    }
}
