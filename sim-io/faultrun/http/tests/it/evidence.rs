//! Wrong rows that neither the name of their table nor the way of their write excuses.

use std::time::Duration;

use sim_io::time::sleep;

use crate::forms::{add_once, form};
use crate::harness::{Campaign, Process, Request, Response};

const DUPLICATE: &str = "a row is duplicated";

/// A site with one form, which has these `controls`.
pub(crate) fn site(
    controls: &'static str,
    submit: impl AsyncFn(&Process, &Request) -> Response + Send + Sync + 'static,
) -> Campaign {
    let serve = async move |process: &Process, request: &Request| match request.route()[..] {
        ["GET"] => Response::html(200, &form("/book", controls)),
        ["POST", "book"] => submit(process, request).await,
        _ => Response::empty(404),
    };
    Campaign::of_async(serve).database().seeds(0).pairs(4)
}

#[test]
fn a_table_with_the_data_of_a_write_is_judged_whatever_its_name() {
    for table in ["visits", "sessions", "jobs", "work_log"] {
        for controls in ["<input name=name>", "<select name=name><option>9<option>10</select>"] {
            let submit = async move |process: &Process, request: &Request| {
                let answer = add_once(process, table, &[("slot", &request.field("name"))]).await;
                process.database().insert("audit_logs", &[("input", &request.field("name"))]);
                answer
            };
            site(controls, submit).run().expect(1, &[&format!("table `{table}`: {DUPLICATE}")]);
        }
    }
}

#[test]
fn a_duplicate_in_a_cache_is_neither_a_failure_nor_a_pass() {
    let submit = async |process: &Process, request: &Request| {
        add_once(process, "search_cache", &[("words", &request.field("name"))]).await
    };
    site("<input name=name>", submit).run().expect(3, &[&format!("table `search_cache`: {DUPLICATE}")]);
}

#[test]
fn the_log_of_a_refusal_is_not_taken_for_its_effect() {
    let submit = async |process: &Process, request: &Request| {
        if request.field("place").is_empty() {
            process.database().insert("attempts", &[("name", &request.field("name"))]);
            return Response::redirect("/");
        }
        add_once(process, "rooms", &[("name", &request.field("name"))]).await
    };
    site("<input name=name><input name=place>", submit).run().expect(1, &["table `rooms`"]);
}

#[test]
fn a_growth_that_a_refusal_prevents_in_series_is_no_pass() {
    let submit = async |process: &Process, _: &Request| {
        let answer = add_once(process, "events", &[("slot", "9")]).await;
        process.database().update("doctors", &[], &[("note", "booked")]);
        answer
    };
    let add_doctor = |process: &Process| _ = process.database().insert("doctors", &[("note", "free")]);
    site("", submit).at_boot(add_doctor).run().expect(3, &["table `events`", "more rows than any order"]);
}

#[test]
fn a_growth_beside_a_wrong_counter_is_no_pass_although_no_request_is_refused() {
    for (is_atomic, status) in [(false, 3), (true, 0)] {
        let submit = async move |process: &Process, _: &Request| {
            let db = process.database();
            if db.find("events", &[("slot", "9")]).is_none() {
                if !is_atomic {
                    sleep(Duration::from_millis(10)).await;
                }
                db.insert("events", &[("slot", "9")]);
                let booked = db.find("rooms", &[]).unwrap()["booked"].parse::<u32>().unwrap() + 1;
                db.update("rooms", &[], &[("booked", &booked.to_string())]);
            }
            Response::redirect("/")
        };
        let add_room = |process: &Process| _ = process.database().insert("rooms", &[("booked", "0")]);
        site("", submit)
            .at_boot(add_room)
            .run()
            .expect(status, &["table `events`"][..usize::from(!is_atomic)]);
    }
}

#[test]
fn the_only_form_of_a_site_may_have_a_password() {
    for controls in [
        "<input name=name><input type=password name=bind value=Zebra-9>",
        "<input name=title><input type=password name=bind>",
        "<input name=name><input type=password name=bind>",
    ] {
        let submit = async |process: &Process, request: &Request| {
            let label = request.field("name") + &request.field("title");
            add_once(process, "directories", &[("label", &label)]).await
        };
        site(controls, submit).run().expect(1, &[DUPLICATE]).lacks(&["Zebra"]);
    }
}

#[test]
fn the_only_form_of_a_site_is_tried_although_its_fields_are_those_of_a_login() {
    for controls in [
        "<input name=user><input type=password name=password>",
        "<input type=email name=email><input type=password name=password>",
        "<input name=host><input name=username><input type=password name=secret>",
    ] {
        for is_atomic in [false, true] {
            let submit = async move |process: &Process, request: &Request| {
                let owner = ["user", "email", "username"].map(|name| request.field(name)).concat();
                let row = [("owner", owner.as_str())];
                if !is_atomic {
                    return add_once(process, "mailboxes", &row).await;
                }
                if process.database().find("mailboxes", &row).is_none() {
                    process.database().insert("mailboxes", &row);
                }
                Response::redirect("/")
            };
            let (status, words) = if is_atomic { (0, &[][..]) } else { (1, &[DUPLICATE][..]) };
            site(controls, submit).run().expect(status, words);
        }
    }
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Saving {
    Racy,
    RacyWithReusedIds,
    Atomic,
    InPlace,
    /// The old rows stay.
    Appending,
}

fn addresses(saving: Saving, has_row: bool) -> Campaign {
    let submit = async move |process: &Process, request: &Request| {
        let db = process.database();
        let street = ("street", &*request.field("name"));
        if saving == Saving::InPlace {
            db.update("addresses", &[], &[street]);
            return Response::redirect("/");
        }

        if saving != Saving::Appending {
            db.delete("addresses", &[]);
        }
        if saving != Saving::Atomic {
            sleep(Duration::from_millis(10)).await;
        }
        let id = (db.select("addresses", &[]).len() + 1).to_string();
        let values = [street, ("id", &id)];
        db.insert("addresses", &values[..if saving == Saving::RacyWithReusedIds { 2 } else { 1 }]);
        Response::redirect("/")
    };
    site("<input name=name>", submit).at_boot(move |process| {
        if has_row {
            process.database().insert("addresses", &[("street", "Old Lane")]);
        }
    })
}

#[test]
fn a_form_that_replaces_its_rows_must_not_duplicate_them() {
    for has_row in [false, true] {
        addresses(Saving::Racy, has_row).run().expect(1, &[DUPLICATE]);
        addresses(Saving::RacyWithReusedIds, has_row).run().expect(1, &[DUPLICATE]);
        addresses(Saving::Atomic, has_row).run().expect(0, &[]);
    }

    let broken = addresses(Saving::Racy, true).run();
    for (saving, status) in [(Saving::Atomic, 0), (Saving::InPlace, 0), (Saving::Appending, 3)] {
        addresses(saving, true).check_fix_of(&broken).expect(status, &[]);
    }
}

#[test]
fn the_series_waits_for_the_job_that_inserts() {
    let submit = async |process: &Process, request: &Request| {
        let db = process.database();
        let name = request.field("name");
        if db.find("rooms", &[("name", &name)]).is_some() {
            return Response::empty(422);
        }
        drop(sim_io::spawn(async move {
            sleep(Duration::from_secs(1)).await;
            db.insert("rooms", &[("name", &name)]);
        }));
        Response::redirect("/")
    };
    site("<input name=name>", submit).run().expect(1, &[DUPLICATE]);
}

#[test]
fn a_duplicate_shows_each_column_that_may_have_to_be_unique() {
    let submit = async |process: &Process, request: &Request| {
        let name = request.field("name");
        let code = name.to_uppercase();
        let others = ["a_id", "b_id", "c_id", "d_id", "e_id"].map(|column| (column, "1"));
        let own = [("name", &*name), ("identifier", &*code), ("week", &*request.field("week"))];
        add_once(process, "projects", &[&others[..], &own].concat()).await
    };
    let ended = site("<input name=name><input type=number name=week required>", submit).run();
    ended.expect(1, &["identifier = \"FRQ", "week = 1"]);
}

#[test]
fn a_guard_that_a_third_request_passes_is_no_fix() {
    #[derive(Copy, Clone, PartialEq, Eq)]
    enum Guard {
        None,
        ReleasedByLoser,
        Right,
    }

    let rooms = |guard| {
        site("<input name=name>", async move |process: &Process, request: &Request| {
            let is_busy = process.in_memory::<bool>();
            if guard != Guard::None && is_busy.replace(true) {
                is_busy.replace(guard == Guard::Right);
                return Response::empty(409);
            }
            let answer = add_once(process, "rooms", &[("name", &request.field("name"))]).await;
            is_busy.replace(false);
            answer
        })
    };

    let broken = rooms(Guard::None).run();
    rooms(Guard::ReleasedByLoser).check_fix_of(&broken).expect(1, &[DUPLICATE, "third, "]);
    rooms(Guard::Right).check_fix_of(&broken).expect(0, &[]);
}
