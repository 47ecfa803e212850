//! Reads the state of each server after the faults, and waits for those that may lag.
//!
//! ```text
//!   all writes have ended ──► in time ──┤ settle ──► late ──┤ settle + recovery_timeout ──► lost
//! ```
//!
//! Invariant: each server is read, also if it has no client of its own, as happens when shrinking removes clients.
//! Not here: the verdict on a read, which the check of the history gives. Only lost appends are reported here.

use std::time::Duration;

use histories::Anomaly;
use serde_json::Value;
use sim_io::Category;
use sim_io::time::{Instant, sleep};
use sim_runtime::Handle;
use sim_runtime::details::Details;

use super::driver::{Driver, RETRY};
use crate::model::pace;
use crate::model::workload::{Operation, Workload};
use crate::services::{dead_calls, status};

/// Reads the server of the client, and then its share of those without a client.
pub(super) async fn at_each_server(mut driver: Driver<'_>) {
    let (cluster, me, began) = (&driver.context.cluster, driver.me, Instant::now());
    if driver.workload.final_reads(Handle::current().seed(), 0).is_empty() {
        return;
    }
    read_all(&mut driver, began).await;
    if !cluster.gives_server_to(me.id) {
        return;
    }
    // Of five servers and two clients, the first client reads 1, 3 and 5.
    let share = cluster.test.servers.iter().zip(1..).skip(usize::from(me.workload()) - 1);
    for (server, process) in share.step_by(me.config().workloads.into()).skip(1) {
        if driver.context.services.read_host(*server, |host| host.is_lost()) {
            continue;
        }
        driver.turn_to(*server, process);
        if driver.workload == Workload::Bank {
            driver.until_served().await;
        }
        read_all(&mut driver, began).await;
    }
}

async fn read_all(driver: &mut Driver<'_>, began: Instant) {
    let (context, workload, server) = (driver.context, driver.workload, driver.server());
    let mut late = 0;
    for read in workload.final_reads(Handle::current().seed(), driver.me.config().operations) {
        let result = until_complete(driver, &read, began, &mut late).await;
        if let lost @ [first, ..] =
            &context.state.read(|state| state.ledger.lost_appends(workload, &result))[..]
        {
            let (name, count) = (context.cluster.name_of(server), lost.len());

            let evidence = format!(
                "lost: the append of {first} was committed, but the final read at {name} lacks it ({count} lost)"
            );
            let details =
                Details::new(evidence).on(server).notes(context.state.read(|state| state.overdue.clone()));
            Handle::current().fail_with(Category::Invariant, "durability", Anomaly::LOST, details);
        }
    }
    if late > 0 {
        let name = context.cluster.name_of(server);
        tracing::warn!(server = name, writes = late, "acknowledged writes have arrived after `settle`");
        // Servers lack the same writes, so their numbers do not add up.
        context.state.change(|state| state.tally.late_writes = state.tally.late_writes.max(late as u64));
    }
}

/// Repeats `read` until it has all acknowledged writes, or its time is up. Adds the writes that arrive after `settle` to `late`.
async fn until_complete(
    driver: &mut Driver<'_>,
    read: &Operation,
    began: Instant,
    late: &mut usize,
) -> Value {
    let (context, workload) = (driver.context, driver.workload);
    let settle = pace::settle(&context.cluster.test, context.services.recovery());
    let limit = settle + context.patience();
    let mut missing_after_settle = 0_usize;
    loop {
        let (sent, result) = until_answered(driver, read).await;
        if !workload.awaits_writes() {
            return result;
        }
        let (age, shortfall) =
            (sent - began, context.state.read(|state| state.ledger.shortfall(workload, &result)));
        *late += missing_after_settle.saturating_sub(shortfall.writes);
        if shortfall.writes == 0 && age < limit && workload == (Workload::Jobs { is_exactly_once: true }) {
            // A job runs again when its lease or its acknowledgement times out, which can be long after all have run once.
            missing_after_settle = 0;
            let pause = limit.saturating_sub(began.elapsed());
            context.allow(pause);
            driver.idle(sleep(pause)).await;
            continue;
        }
        if shortfall.writes == 0 || shortfall.is_explained && age >= settle {
            return result;
        }
        // A worker that is slow to recover has not lost its jobs.
        let end = limit.max(age + context.services.time_left(0, context.patience()));
        if age >= end {
            let name = context.cluster.name_of(driver.server());
            let lack = match workload {
                Workload::Jobs { .. } => "accepted jobs had still not run".to_owned(),
                _ => format!("{name} still lacked acknowledged writes"),
            };
            let note = format!(
                "lost, not late: {lack} after {limit:?} (`settle` and {})",
                context.source_of_patience()
            );
            if context.state.read(|state| state.overdue.is_empty()) {
                let notes = [vec![note], status::absent(&context.services)].concat();
                let dead_call = dead_calls::note(&context.services);
                context.state.change(|state| (state.overdue, state.dead_call) = (notes, dead_call));
            }
            return result;
        }
        let next = if age < settle {
            (age * 3 / 2).max(age + RETRY).min(settle)
        } else {
            missing_after_settle = shortfall.writes;
            (age * 2).max(age + RETRY).min(end)
        };
        let pause = next.saturating_sub(began.elapsed());
        context.allow(pause);
        driver.idle(sleep(pause)).await;
    }
}

/// Returns the result, and when the read that got it was sent. Without one, the run ends at `recovery_timeout`.
async fn until_answered(driver: &mut Driver<'_>, read: &Operation) -> (Instant, Value) {
    let began = Instant::now();
    loop {
        let sent = Instant::now();
        if let Some(result) = driver.read_finally(read).await {
            driver.context.allow(Duration::ZERO);
            return (sent, result);
        }
        driver.pause(RETRY.max(began.elapsed() / 16)).await;
    }
}
