//! Leads the client through one run.

use std::time::Duration;

use faultrun_http::Client;
use faultrun_http::checks::scope::ACKNOWLEDGED_WRITES;
use faultrun_http::context::Purpose;
use faultrun_http::context::testbed::Testbed;
use faultrun_http::judge::operations::Operation;
use faultrun_http::plan::learned::COLLECTIONS_PER_RUN;
use futures::future::join_all;
use sim_io::time::{Instant, sleep};
use sim_io::{Category, select};
use sim_runtime::Handle;
use sim_runtime::rng::{Stream, mix};

use super::testbed::{DURATION, FakeTestbed, RunSettings};

/// The name of the counter of the operations that have succeeded.
pub(crate) const ACKNOWLEDGED: &str = "operations acknowledged";

const WORKERS: u32 = 2;
/// A run is idle if fewer than one in so many writes were acknowledged.
const IDLE_BELOW_ONE_IN: usize = 20;

/// The main task of the client node. It calls `begin_faults` when the servers are in use.
pub(super) async fn run(testbed: &FakeTestbed, begin_faults: impl FnOnce()) {
    let RunSettings { cluster, seed, purpose, plan, study, pairs } = &*testbed.settings;
    let context = testbed.context();
    let mut client = Client::new(&context, &cluster.http);
    sleep(Duration::from_millis(100)).await;

    if matches!(purpose, Purpose::Pilot | Purpose::Seed) {
        let turn = if pairs.is_some() { 0 } else { seed.saturating_sub(1) as usize };
        let first = turn * COLLECTIONS_PER_RUN % plan.collections().count().max(1);
        within(testbed, "start", context.limits.start_timeout, client.begin(first)).await;
    }
    sleep(Duration::from_secs(1)).await;

    if *purpose != Purpose::Seed {
        study.change(|lessons| lessons.has_begun = true);
        let failure = client.learn().await.err();
        return study.change(|lessons| {
            lessons.error = failure.map(|details| details.to_string());
            lessons.has_ended = true;
        });
    }

    client.report_pilot_run();
    if let Some(pairs) = pairs {
        return client.send_pairs(pairs).await;
    }
    client.leave_pairs_to_other_seeds();
    if client.is_idle() {
        return;
    }

    begin_faults();
    let writes = join_all((0..WORKERS).map(|worker| work(testbed, &client, worker))).await.concat();
    while testbed.has_faults() {
        sleep(Duration::from_millis(100)).await;
    }

    within(testbed, "recovery", testbed.patience(), client.recover()).await;
    if !cluster.watch.is_zero() {
        sleep(cluster.watch).await;
    }

    let judge = async {
        client.judge_pages().await;
        client.judge_data().await;
    };
    within(testbed, "recovery", testbed.patience(), judge).await;
    judge_idleness(&writes, client.late_acknowledgements());
}

/// Ends the run as stuck if `step` exceeds its `limit`, which the client can renew.
async fn within(testbed: &FakeTestbed, property: &str, limit: Duration, step: impl Future<Output = ()>) {
    testbed.allow(Duration::ZERO);
    testbed.state.awaited.take();

    let is_overdue = select! {
        () = step => false,
        () = testbed.until_overdue(limit) => true,
    };
    if is_overdue {
        testbed.end_as_stuck(property);
        std::future::pending().await
    }
}

/// Spreads the operations of one worker over the faults. Returns for each write whether it succeeded.
async fn work(testbed: &FakeTestbed, client: &Client<'_>, worker: u32) -> Vec<bool> {
    let count = testbed.plan().operations as u32;
    let gap = DURATION * WORKERS / count;
    let began = Instant::now();

    let mut writes = Vec::new();
    let mut failures = 0;
    for number in (0..count).filter(|number| number % WORKERS == worker) {
        let mut stream = Stream::derive(mix(testbed.settings.seed, number.into()), "request");
        let due = gap * (number / WORKERS) + Duration::from_nanos(stream.below(gap.as_nanos() as u64));
        let backoff = gap / 2 * ((1 << failures.min(4)) / 2);
        sleep(due.saturating_sub(began.elapsed()).max(backoff)).await;
        if !testbed.has_faults() {
            break;
        }

        let operation = Operation::draw(failures, &mut stream);
        let (is_write, is_ok) = client.perform(worker.into(), operation, &mut stream).await;
        Handle::current().count(ACKNOWLEDGED, is_ok.into());
        writes.extend(is_write.then_some(is_ok));
        failures = if is_ok { 0 } else { failures + 1 };
    }
    writes
}

fn judge_idleness(writes: &[bool], late: u64) {
    let acknowledged = writes.iter().filter(|is_ok| **is_ok).count() + late as usize;
    if acknowledged * IDLE_BELOW_ONE_IN < writes.len() {
        let evidence = format!("only {acknowledged} of {} writes were acknowledged", writes.len());
        Handle::current().fail(Category::Idle, ACKNOWLEDGED_WRITES, "too few", evidence);
    }
}
