//! Which errors of a site with known rows are failures.

use std::time::Duration;

use sim_io::time::sleep;

use crate::evidence::site;
use crate::forms::{add_once, form};
use crate::harness::{Campaign, Process, Request, Response};

const NAME: &str = "<input name=name>";
const EXCEPTION: &str = "web printed: IntegrityError";

fn crash(process: &Process) -> Response {
    process.log_error("IntegrityError: rooms.name");
    Response::empty(500)
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Rooms {
    Correct,
    /// A unique key refuses the loser of a race.
    LoserFails,
    /// It has no check before that key.
    RepeatFails,
    /// The loser stores its room, and then fails.
    LoserWrites,
    /// After the loser, so many further requests fail.
    Spoilt(u32),
}

fn rooms(kind: Rooms) -> Campaign {
    let serve = async move |process: &Process, request: &Request| {
        let spoilt = process.in_memory::<u32>();
        if spoilt.replace_with(|left| left.saturating_sub(1)) > 0 {
            return crash(process);
        }
        if request.route() != ["POST", "book"] {
            return Response::html(200, &form("/book", NAME));
        }

        let db = process.database();
        let room = [("name", &*request.field("name"))];
        if kind != Rooms::RepeatFails && db.find("rooms", &room).is_some() {
            return Response::empty(422);
        }
        sleep(Duration::from_millis(10)).await;
        if db.find("rooms", &room).is_none() {
            db.insert("rooms", &room);
            return Response::redirect("/");
        }

        match kind {
            Rooms::Correct => return Response::empty(422),
            Rooms::LoserWrites => _ = db.insert("rooms", &room),
            Rooms::Spoilt(count) => _ = spoilt.replace(count),
            Rooms::LoserFails | Rooms::RepeatFails => {}
        }
        crash(process)
    };
    Campaign::of_async(serve).database().seeds(0).pairs(3)
}

#[test]
fn an_error_of_the_loser_is_a_warning() {
    let parts = ["warning: table `rooms`: a request gets status 500", "second, at", EXCEPTION];
    rooms(Rooms::LoserFails).seeds(1).run().expect(0, &parts);
}

#[test]
fn wrong_rows_behind_an_error_are_the_only_finding() {
    let ended = rooms(Rooms::LoserWrites).run();
    assert_eq!(ended.expect(1, &["a row is duplicated", EXCEPTION]).lacks(&["warning"]).failures.len(), 1);
    rooms(Rooms::LoserFails).check_fix_of(&ended).expect(0, &["warning"]);
}

#[test]
fn an_error_that_hits_later_requests_fails_until_it_is_gone() {
    rooms(Rooms::Spoilt(u32::MAX)).run().expect(1, &["the server keeps failing"]);

    let broken = rooms(Rooms::Spoilt(1)).run();
    broken.expect(1, &["a request that is sent alone fails too"]);
    rooms(Rooms::LoserFails).check_fix_of(&broken).expect(1, &["a request gets status 500"]);
    rooms(Rooms::Correct).check_fix_of(&broken).expect(0, &[]);
}

#[test]
fn an_error_in_series_fails() {
    let broken = rooms(Rooms::RepeatFails).run();
    broken.expect(1, &["POST /book gets status 500 after the same request", "then, at", EXCEPTION]);
    assert_eq!(broken.failures.len(), 1);

    rooms(Rooms::RepeatFails).check_fix_of(&broken).expect(1, &["after the same request"]);
    rooms(Rooms::LoserFails).check_fix_of(&broken).expect(0, &[]);
}

#[test]
fn an_error_in_series_that_does_not_repeat_is_no_pass() {
    let submit = async |process: &Process, request: &Request| {
        let db = process.database();
        let room = [("name", &*request.field("name"))];
        if db.find("rooms", &room).is_none() {
            db.insert("rooms", &room);
            return Response::redirect("/");
        }
        if process.in_memory::<bool>().replace(true) { Response::empty(422) } else { crash(process) }
    };
    site(NAME, submit).run().expect(3, &["POST /book gets status 500 once"]);
}

#[test]
fn an_error_alone_fails_if_a_browser_sends_the_request() {
    let failing = |controls, exception: &'static str| {
        site(controls, async move |process: &Process, _: &Request| {
            if !exception.is_empty() {
                process.log_error(exception);
            }
            Response::empty(500)
        })
    };
    let with_script = "<input name=name><script src=/app.js></script>";

    for (controls, exception, status) in [
        (NAME, "KeyError: 'tags'", 1),
        (NAME, "", 1),
        (NAME, "ConnectionRefusedError: 111", 0),
        (with_script, "ZeroDivisionError", 1),
        (with_script, "KeyError: 'tags'", 0),
        (with_script, "", 3),
        (with_script, "AttributeError: 'NoneType' object has no attribute 'split'", 0),
        (with_script, "NameError: name 'missing' is not defined", 1),
        (with_script, "Error: Call to undefined function slug()", 1),
        (with_script, "OperationalError: no such column: is_required", 1),
        (NAME, "OperationalError: no such column: refused_at", 1),
        ("<input name=name><ion-icon name=save></ion-icon>", "ValueError", 1),
        ("<input name=name><input type=hidden name=tags>", "ValueError", 0),
        ("<input name=name><tag-picker></tag-picker>", "ValueError", 0),
        ("<input name=name><script>document.forms[0].append(tags)</script>", "ValueError", 0),
    ] {
        failing(controls, exception).seeds(1).run().expect(status, &["POST /book gets status 500"]);
    }

    let excused = failing(with_script, "KeyError: 'tags'").seeds(1).run();
    excused.expect(0, &["web printed: KeyError", "no pair"]);

    let broken = failing(NAME, "IntegrityError").run();
    failing(NAME, "IntegrityError").check_fix_of(&broken).expect(1, &["by itself", EXCEPTION]);
    rooms(Rooms::Correct).check_fix_of(&broken).expect(0, &[]);
    site(NAME, async |_: &Process, _: &Request| Response::empty(422)).check_fix_of(&broken).expect(3, &[]);
}

#[test]
fn the_page_of_a_new_item_must_work() {
    let serve = |process: &Process, request: &Request| match request.route()[..] {
        ["GET"] => Response::html(200, &form("/book", NAME)),
        ["POST", "book"] => {
            let id = process.database().insert("rooms", &[("name", &request.field("name"))]);
            Response::redirect(&format!("/rooms/{id}"))
        }
        ["GET", "rooms", _] => crash(process),
        _ => Response::empty(404),
    };
    let ended = Campaign::new(serve).database().seeds(0).pairs(1).run();
    ended.expect(1, &["GET /rooms/{id} gets status 500 by itself", EXCEPTION]);
}

#[test]
fn a_database_that_cannot_be_restored_is_no_pass() {
    let submit = async |process: &Process, request: &Request| {
        add_once(process, "rooms", &[("name", &request.field("name"))]).await
    };
    let ended = site(NAME, submit).at_boot(|process| process.database().lock()).seeds(1).run();
    ended.expect(3, &["the database is locked", "commit its transactions"]).lacks(&["no pair"]);
}
