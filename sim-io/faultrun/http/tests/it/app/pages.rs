//! Pages must answer after the faults as they did before, and no operation may keep getting 5xx.

use serde_json::json;

use super::server::Log;
use super::{KILL, checked, documented, only_pages, plain};
use crate::harness::{Faults, Process, Request, Response};

/// The number of requests that a process has had.
#[derive(Default)]
struct Served(u64);

fn count_request(process: &Process) -> u64 {
    let served = process.in_memory::<Served>();
    served.borrow_mut().0 += 1;
    served.borrow().0
}

#[test]
fn links_are_checked() {
    only_pages(plain).run().expect(
        0,
        &[
            "[held] pages: 3 pages of web:8000: /, /about, /admin\n",
            "[not_applicable] data: no request writes any",
        ],
    );
}

#[test]
fn a_server_or_one_of_its_workers_that_never_reconnects_is_stuck() {
    for workers in [1, 4] {
        let special = move |process: &Process, _: &Request| {
            let is_broken = process.is_restarted && count_request(process).is_multiple_of(workers);
            is_broken.then(|| Response::html(500, "no database"))
        };
        only_pages(special).faults(KILL).run().expect(
            1,
            &[
                "Stuck: ",
                "at web:8000 gets status 500; it had status 200 before",
                "curl 'http://web:8000/",
                "no database",
            ],
        );
    }
}

#[test]
fn a_page_that_fails_with_status_200_is_stuck() {
    let cut_off =
        Response::html(200, "<p>request").header("Connection", "close").header("Content-Length", "20");
    for (answer, difference) in [
        (Response::html(200, "<title>Database error</title>"), "Database error"),
        (Response::redirect("/new"), "/new"),
        (Response::json(200, json!({})), "application/json"),
        (cut_off, "status 200, but only a part of the body"),
    ] {
        let special = move |process: &Process, request: &Request| {
            (process.is_restarted && request.path == "/about").then(|| answer.clone())
        };
        only_pages(special)
            .faults(KILL)
            .run()
            .expect(1, &["Stuck: ", "GET /about at web:8000 gets", difference]);
    }
}

#[test]
fn a_counter_of_errors_is_no_error() {
    let special = |process: &Process, request: &Request| {
        let statistics = json!({"ok": count_request(process), "error": u8::from(process.is_restarted)});
        (request.path == "/about").then(|| Response::json(200, statistics))
    };
    only_pages(special).faults(KILL).run().expect(0, &["[held] pages: 3 pages"]);
}

#[test]
fn a_server_with_only_errors_is_no_pass() {
    let row = "[nothing_to_judge] requests: web:8000 answers only with errors (5xx), even without faults";
    let failing = only_pages(|_: &Process, _: &Request| Some(Response::html(500, "no database")));
    failing.faults(Faults::None).run().expect(3, &[row, "no database"]);
}

#[test]
fn an_operation_that_keeps_getting_5xx_is_a_failure_until_it_is_known() {
    let special = |_: &Process, request: &Request| {
        request.path.starts_with("/api/books").then(|| Response::html(500, "no such table"))
    };
    let campaign = || documented(&["notes", "books"], special).faults(Faults::None);

    let parts = [
        "GET /api/books at web:8000 gets status 500 even without faults",
        "curl ",
        "no such table",
        "[broken] data of /api/books",
        &checked("notes"),
    ];
    campaign().run().expect(1, &parts);

    let accepted = campaign().known("server error: page /api/books keeps getting 5xx");
    accepted.known("undecided: data of /api/books").run().expect(0, &[]);
}

#[test]
fn a_page_that_fails_once_items_exist_is_a_failure() {
    let special = |process: &Process, request: &Request| {
        let has_items = !process.stored::<Log>().borrow().0.is_empty();
        (has_items && request.path == "/about").then(|| Response::html(500, "no such table"))
    };
    let ended = documented(&["notes"], special).faults(Faults::None).run();
    ended.expect(1, &["GET /about at web:8000 gets status 500"]);
}
