//! Pages and data after an upgrade. Only a fresh installation of the new version can excuse a difference.

use faultrun_http::plan::request::JsonPath;
use serde_json::{Value, json};

use super::server::Log;
use super::{LOST, Special, checked, declared, documented, error, only_pages, plain, post};
use crate::harness::{Campaign, Process, Request, Response};

/// The new version gives `answer` to each request whose method and path begin with `line`, as in `GET /about`.
fn in_new_version(line: &'static str, answer: Response) -> impl Special {
    move |process: &Process, request: &Request| {
        let (method, path) = line.split_once(' ').unwrap();
        let is_meant = [&request.method, "*"].contains(&method) && request.path.starts_with(path);
        (process.is_new_version && is_meant && request.path != "/app").then(|| answer.clone())
    }
}

fn drops(line: &'static str) -> impl Special {
    in_new_version(line, error(404, "no such path"))
}

fn with_notes(special: impl Special) -> Campaign {
    declared(&["notes"], special).upgrade()
}

/// The new version edits each stored note, and removes those for which `keep` is false.
fn migrating(campaign: Campaign, keep: fn(&mut Value) -> bool) -> Campaign {
    campaign.at_boot(move |process| {
        if process.is_new_version {
            let log = process.stored::<Log>();
            log.borrow_mut().0.retain_mut(|(.., item)| item.as_mut().is_none_or(|item| keep(&mut item.json)));
        }
    })
}

#[test]
fn a_new_version_may_drop_pages_and_collections() {
    let dropped = "on empty disks, the new version lacks /about";
    with_notes(drops("* /about")).run().expect(0, &[dropped, &checked("notes"), "[held] upgrade"]);

    let ended = with_notes(drops("* /api/notes")).run();
    ended.expect(0, &["[not_applicable] data of /api/notes: the new version lacks it"]);
}

#[test]
fn it_may_move_a_page() {
    let ended = only_pages(in_new_version("* /about", Response::redirect("/app"))).upgrade().run();
    ended.expect(0, &["[held] pages", "got a redirect to /app"]).lacks(&["lacks /about"]);
}

#[test]
fn it_must_answer_and_keep_the_data() {
    let failing = with_notes(in_new_version("* /", Response::html(500, "no database")));
    failing.run().expect(1, &["gets status 500", "[broken] pages"]);

    migrating(with_notes(plain), |_| false).run().expect(1, &[LOST, "[broken] data of /api/notes"]);
}

#[test]
fn what_a_fresh_installation_has_must_work_after_the_upgrade() {
    let breaks = |process: &Process, request: &Request| {
        (process.is_restarted && request.path == "/about").then(|| error(404, "no such path"))
    };
    only_pages(breaks).upgrade().run().expect(1, &["on empty disks, the new version serves it"]);

    // Without the book of the set-up, a create gets status 404.
    let mut book = post("/api/books", json!({"title": "first"}));
    book.saves.push(("{book}".to_owned(), JsonPath::parse("$.id").unwrap()));
    let campaign = declared(&["books/{book}/notes"], plain).http(|http| http.setup.push(book)).upgrade();
    migrating(campaign, |_| false).run().expect(1, &["[broken] data of /api/books/{book}/notes"]);
}

#[test]
fn a_new_version_without_a_working_page_is_no_pass() {
    let with_only = |answer| only_pages(in_new_version("* /", answer)).upgrade();
    let fatal = || with_only(Response::html(200, "Fatal error: Uncaught exception"));

    for campaign in [
        with_only(error(404, "no such path")),
        with_only(Response::redirect("/app")),
        fatal(),
        fatal().without_fresh_installation(),
    ] {
        campaign.run().expect(3, &["[refused] pages: no page of web:8000 works", "[refused] upgrade"]);
    }
}

#[test]
fn without_a_fresh_installation_only_a_minor_page_may_change() {
    let campaign = || only_pages(drops("* /about")).upgrade().without_fresh_installation();
    campaign().run().expect(0, &["[held] pages", "[inconclusive] changed pages: "]);

    let with_declared_page = campaign().http(|http| http.pages.push("/about".to_owned()));
    with_declared_page.run().expect(3, &["[inconclusive] pages: "]);
}

#[test]
fn a_dropped_collection_needs_a_fresh_installation() {
    let ended = with_notes(drops("* /api/notes")).without_fresh_installation().run();
    ended.expect(3, &["[inconclusive] data of /api/notes: after the upgrade"]);
}

#[test]
fn a_fresh_installation_that_waits_for_its_installer_excuses_nothing() {
    let without_notes = drops("* /api/notes");
    let special = move |process: &Process, request: &Request| {
        let is_fresh = process.is_new_version && !process.is_restarted;
        if is_fresh && request.path == "/" {
            Some(Response::redirect("/install"))
        } else {
            without_notes(process, request)
        }
    };
    with_notes(special).run().expect(3, &["[inconclusive] data of /api/notes: "]);
}

#[test]
fn the_items_of_the_setup_must_stay_with_their_values() {
    let note = post("/api/notes", json!({"title": "Zoë", "extra": 7}));
    let upgraded = |keep| migrating(with_notes(plain).http(|http| http.setup.push(note.clone())), keep).run();

    upgraded(|_| true).expect(0, &["items of `setup` stay"]);
    upgraded(|note| note["title"].as_str().unwrap().is_ascii())
        .expect(1, &["POST /api/notes: an item of `setup` is lost", "Zoë"]);

    let erase_extra = |note: &mut Value| {
        note["extra"] = Value::Null;
        true
    };
    upgraded(erase_extra).expect(1, &["an item of `setup` has changed", "`extra` should be 7, but is null"]);
}

#[test]
fn a_fresh_installation_excuses_a_refusal_only_if_the_request_may_have_changed() {
    let refuses = |line, status| in_new_version(line, error(status, "not this one"));
    with_notes(refuses("POST /", 422)).run().expect(0, &["new version lacks POST /api/notes"]);
    with_notes(refuses("POST /", 409)).run().expect(3, &["POST /api/notes gets status 409"]);

    let same_document = documented(&["notes"], refuses("PATCH /", 422)).upgrade();
    same_document.run().expect(3, &["after the upgrade, PATCH /api/notes/"]);
}
