//! A rate limit is awaited. It hides no loss, and is no pass if it never ends.

use super::server::now_ms;
use super::{LATE_KILL, LOST, Special, checked, declared, documented, only_pages, operations};
use crate::harness::{Process, Request, Response};

/// The times of the requests that count for the limit.
#[derive(Default)]
struct Recent(Vec<u64>);

/// Allows so many `requests` in so many `seconds`.
fn limit(requests: usize, seconds: u64, refusal: Response) -> impl Special {
    move |process: &Process, _: &Request| {
        let recent = process.in_memory::<Recent>();
        let Recent(times) = &mut *recent.borrow_mut();
        times.retain(|time_ms| time_ms + seconds * 1_000 > now_ms());
        if times.len() >= requests {
            return Some(refusal.clone());
        }

        times.push(now_ms());
        None
    }
}

#[test]
fn rate_limits_are_awaited() {
    for refusal in [Response::empty(429), Response::empty(429).header("Retry-After", "3")] {
        operations(documented(&["notes"], limit(20, 3, refusal)), 60)
            .run()
            .expect(0, &[&checked("notes")])
            .lacks(&["[not_applicable] page", "[rate_limited]", "was refused"]);
    }
}

#[test]
fn a_limit_for_each_hour_is_awaited() {
    operations(only_pages(limit(40, 3_600, Response::empty(429))), 60).run().expect(0, &["[held] pages"]);
}

#[test]
fn a_rate_limit_hides_no_loss() {
    let ended = documented(&["lost"], limit(20, 3, Response::empty(429))).faults(LATE_KILL).run();
    ended.expect(1, &[&format!("POST /api/lost: {LOST}")]);
}

#[test]
fn a_strict_rate_limit_makes_no_run_idle() {
    let of_writes = limit(1, 100, Response::empty(429));
    let special = move |process: &Process, request: &Request| {
        (request.method != "GET").then(|| of_writes(process, request))?
    };

    let ended = documented(&["notes"], special).seeds(3).pairs(2).run();
    assert_eq!(ended.expect(0, &["after 4 seeds"]).check("data of /api/notes").held, 3);
    assert!(ended.failures.is_empty(), "{ended}");
}

#[test]
fn writes_that_stay_throttled_are_no_pass() {
    let special = |process: &Process, request: &Request| {
        (process.is_restarted && request.method != "GET").then(|| Response::empty(429))
    };
    declared(&["notes"], special).run().expect(3, &["[rate_limited] data of /api/notes: ", "[held] pages"]);
}

#[test]
fn a_rate_limit_that_never_ends_is_no_pass() {
    let special = |process: &Process, _: &Request| process.is_restarted.then(|| Response::empty(429));
    let ended = declared(&["notes"], special).run();
    ended.expect(3, &["[rate_limited] pages: ", "[rate_limited] data of /api/notes: "]);
}
