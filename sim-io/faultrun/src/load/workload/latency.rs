//! The calls that `max_latency` bounds.
//!
//! ```text
//!   faults end ──► a write, overdue operations ──► hosts are healthy, `settle` has passed ──► bounded calls ──► final reads
//! ```
//!
//! Not here: the verdict, which `sim_io::checks::returns_within` gives.

use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::Handle;

use super::driver::{Driver, RETRY};
use crate::load::Stage;
use crate::model::pace;

/// The event from which the bound applies.
pub(super) const BOUNDED: &str = "max_latency applies";

/// Of each client. A pool takes its connections in turn, so a few calls can miss a bad one.
const WRITES: u32 = 10;

/// Does nothing without `max_latency`.
pub(super) async fn measure(driver: &mut Driver<'_>) {
    let (context, me) = (driver.context, driver.me);
    let test = &context.cluster.test;
    if test.max_latency.is_none() {
        return;
    }
    let longest_write = RETRY + test.operation_timeout * 2;
    let settled = Duration::from_nanos(context.services.healed_ns().unwrap_or_default())
        + pace::settle(test, context.services.recovery());
    let wait = settled.saturating_sub(Duration::from_nanos(Handle::current().now_ns()));
    context.allow(wait);
    driver.idle(sleep(wait)).await;
    driver.idle(context.services.all_hosts_healthy()).await;
    if !driver.has_program() {
        // The start of a program is no part of a call's latency.
        context.allow(longest_write);
        driver.write().await;
    }
    context.advance(me.id, Stage::Recovered);
    driver.idle(context.until_all_reach(Stage::Recovered)).await;
    if !context.state.change(|state| std::mem::replace(&mut state.is_latency_bounded, true)) {
        tracing::info!("{BOUNDED}");
    }
    for _ in 0..WRITES {
        context.allow(longest_write + test.operation_timeout);
        driver.write().await;
        if let Some(read) = context.state.read(|state| driver.workload.read_of_last_write(&state.ledger)) {
            driver.perform(&read).await;
        }
        driver.pause(RETRY).await;
    }
}
