//! Items that settle by themselves must do so after a restart too, and if their client has left.

use std::time::Duration;

use faultrun_http::plan::Candidate;
use serde_json::{Value, json};
use sim_io::time::sleep;

use super::server::now_ms;
use super::{KILL, candidate, post, with_data};
use crate::harness::{Campaign, Process, Request, Response};

const PENDING: &str = "POST /api/exports: `status` stays \"pending\"";

/// Each export has its title, and the time at which a job makes it `ready`.
#[derive(Default)]
struct Exports(Vec<(Value, u64)>);

fn shown((title, ready_ms): &(Value, u64)) -> Value {
    json!({"title": title, "status": if now_ms() < *ready_ms { "pending" } else { "ready" }})
}

/// If the server `cancels`, an export gets no job when its client has gone.
fn exports(cancels: bool) -> Campaign {
    let serve = async move |process: &Process, request: &Request| {
        let exports = process.stored::<Exports>();
        if request.method == "GET" {
            return Response::json(200, Value::from_iter(exports.borrow().0.iter().map(shown)));
        }

        sleep(Duration::from_millis(10)).await;
        let is_cancelled = cancels && request.has_client_left();
        let export = (request.json()["title"].take(), if is_cancelled { u64::MAX } else { now_ms() + 1_000 });
        exports.borrow_mut().0.push(export.clone());
        Response::json(200, shown(&export))
    };

    let creates = vec![post("/api/exports", json!({"title": "{marker}"}))];
    let exports =
        Candidate { creates, read: None, updates: Vec::new(), delete: None, ..candidate("exports") };
    with_data(Campaign::of_async(serve), vec![exports])
}

#[test]
fn a_job_that_a_restart_has_dropped_is_a_failure() {
    let drop_jobs = |process: &Process| {
        for (_, ready_ms) in &mut process.stored::<Exports>().borrow_mut().0 {
            // The outage lasts for a second.
            if *ready_ms + 1_000 > now_ms() {
                *ready_ms = u64::MAX - 1_000;
            }
        }
    };
    exports(false).at_boot(drop_jobs).faults(KILL).seeds(1).run().expect(1, &[PENDING]);
}

#[test]
fn a_job_that_is_dropped_when_the_client_leaves_is_a_failure() {
    exports(true).seeds(0).pairs(2).run().expect(1, &[PENDING]);
}

#[test]
fn jobs_that_are_resumed_pass() {
    exports(false).seeds(1).pairs(2).run().expect(0, &["`status` does not stay \"pending\""]);
}
