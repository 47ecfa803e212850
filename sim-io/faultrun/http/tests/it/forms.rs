//! Which forms and links the search for writes uses, and what it says about the others.

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::time::{sleep, wall_now};

use crate::harness::{Campaign, Process, Request, Response};

pub(crate) fn form(action: &str, controls: &str) -> String {
    format!("<form method=post action={action}>{controls}<button>Go</button></form>")
}

/// Adds a row unless it exists, without a lock.
pub(crate) async fn add_once(process: &Process, table: &str, values: &[(&str, &str)]) -> Response {
    if process.database().find(table, values).is_some() {
        return Response::html(422, "<p>That exists already.</p>");
    }
    sleep(Duration::from_millis(10)).await;
    process.database().insert(table, values);
    Response::redirect("/")
}

#[test]
fn a_link_that_deletes_leaves_the_item_for_a_later_form() {
    let serve = async |process: &Process, request: &Request| {
        let db = process.database();
        match request.route()[..] {
            ["GET"] => {
                let links =
                    |id: &str| format!("<a href=/notes/{id}/delete>x</a><a href=/notes/{id}>Open</a>");
                let list = String::from_iter(db.select("notes", &[]).iter().map(|note| links(&note["id"])));
                Response::html(200, &(form("/notes", "<input name=text>") + &list))
            }
            ["POST", "notes"] => {
                db.insert("notes", &[("text", &request.field("text"))]);
                Response::redirect("/")
            }
            [_, "notes", id, ..] if db.find("notes", &[("id", id)]).is_none() => Response::empty(404),
            ["GET", "notes", id, "delete"] => {
                db.delete("notes", &[("id", id)]);
                Response::redirect("/")
            }
            ["GET", "notes", id] => Response::html(200, &form(&format!("/notes/{id}/like"), "")),
            ["POST", "notes", id, "like"] => add_once(process, "likes", &[("note_id", id)]).await,
            _ => Response::empty(404),
        }
    };
    Campaign::of_async(serve).database().seeds(0).pairs(4).run().expect(1, &["POST /notes/{id}/like"]);
}

#[test]
fn a_confirmation_is_sent_with_a_token_that_has_not_expired() {
    let serve = async |process: &Process, request: &Request| {
        let now = wall_now().as_secs();
        let token = format!("<input type=hidden name=token value={now}>");
        match request.route()[..] {
            ["GET"] => Response::html(200, &form("/claim", &token)),
            _ if request.field("token").parse().unwrap_or(0) + 100 < now => Response::empty(419),
            _ if request.field("confirm") == "my prize" => {
                add_once(process, "prizes", &[("user_id", "1")]).await
            }
            _ => {
                Response::html(200, &form("/claim", &(token + "Type <b>my prize</b>: <input name=confirm>")))
            }
        }
    };
    Campaign::of_async(serve).database().seeds(0).pairs(4).run().expect(1, &["POST /claim"]);
}

#[test]
fn forms_that_are_not_raced_are_listed_by_cause() {
    let serve = |process: &Process, request: &Request| match request.route()[..] {
        ["GET"] => {
            let actions = ["/idle", "/broken", "/once", "/shutdown", "/logout", "/skipped"];
            let controls = "<input name=name><input type=hidden name=zone>";
            Response::html(200, &actions.map(|action| form(action, controls)).concat())
        }
        ["POST", "idle"] => Response::html(200, "<p>Menu</p><p class=error>We are closed.</p>"),
        ["POST", "broken"] => Response::empty(500),
        ["POST", "once"] => {
            if process.in_memory::<BTreeSet<String>>().borrow_mut().insert(request.field("name")) {
                process.database().insert("guests", &[("name", &request.field("name"))]);
            }
            Response::redirect("/")
        }
        ["POST", path @ ("shutdown" | "logout" | "skipped")] => panic!("/{path} was sent"),
        _ => Response::empty(404),
    };
    let campaign = Campaign::new(serve).http(|http| http.skipped.push("/skipped".into()));
    campaign.database().seeds(0).pairs(4).run().expect(
        0,
        &[
            "POST /idle gets status 200: We are closed.",
            "without a second request: POST /broken",
            "may stop the server: POST /shutdown",
            "outside the database: POST /once",
        ],
    );
}

#[test]
fn forms_are_found_if_the_login_leads_to_another_host() {
    let serve = async |process: &Process, request: &Request| {
        let account = "<input name=username><input type=password name=password>";
        match (&request.route()[..], request.cookie("user").is_some()) {
            (["GET"], false) => Response::html(
                200,
                "<a href=/login>Log in</a><a href=/signup>Sign up</a><a href=/news>News</a>",
            ),
            (["GET", "news"], _) => Response::html(200, "<p>None.</p>"),
            (["GET"], true) => Response::redirect("//ann.web/"),
            (["GET", "login" | "signup"], _) => Response::html(200, &form(&request.path, account)),
            (["POST", "login"], _) => Response::redirect("/").cookie("user", "1"),
            (["POST", "signup"], _) => {
                process.database().insert("users", &[("name", &request.field("username"))]);
                Response::redirect("/desk").cookie("user", "1")
            }
            (["GET", "desk"], true) => Response::html(200, &form("/desk", "")),
            (["POST", "desk"], true) => add_once(process, "prizes", &[("user_id", "1")]).await,
            _ => Response::empty(404),
        }
    };
    Campaign::of_async(serve).database().seeds(0).pairs(4).run().expect(1, &["POST /desk", "/news"]);
}

/// A profile with two forms. The later of two simultaneous edits is dropped, and `message` tells its sender.
fn profile_with_versions(message: &'static str) -> Campaign {
    let serve = async move |process: &Process, request: &Request| {
        let db = process.database();
        let Some(profile) = db.find("profiles", &[]) else {
            db.insert("profiles", &[("motto", "a"), ("town", "b"), ("version", "1")]);
            return Response::redirect("/");
        };

        let ["POST", field] = request.route()[..] else {
            let forms = ["motto", "town"]
                .map(|it| form(&format!("/{it}"), &format!("<input name={it} value={}>", profile[it])));
            return Response::html(200, &(forms.concat() + &process.in_memory::<String>().take()));
        };

        sleep(Duration::from_millis(10)).await;
        let next = format!("{}1", profile["version"]);
        let values = [(field, &*request.field(field)), ("version", &next)];
        if db.update("profiles", &[("version", &profile["version"])], &values) == 0 {
            process.in_memory::<String>().replace(message.to_owned());
        }
        Response::redirect("/")
    };
    Campaign::of_async(serve).database().seeds(1).pairs(3)
}

#[test]
fn a_write_that_is_dropped_without_a_word_is_no_pass() {
    profile_with_versions("").run().expect(3, &["No page says that it was refused"]);
    profile_with_versions("Somebody else has changed this.").run().expect(0, &[]);
}

#[test]
fn a_table_that_a_timer_keeps_changing_is_still_judged() {
    let serve = async |process: &Process, request: &Request| match request.route()[..] {
        ["POST", "probes"] => add_once(process, "probes", &[("name", &request.field("name"))]).await,
        _ => Response::html(200, &(form("/probes", "<input name=name>") + "<a href=//ann.web:8000/>Ann</a>")),
    };
    let start_timer = |process: &Process| {
        let process = process.clone();
        let id = process.database().insert("probes", &[("name", "own"), ("beats", "0")]);
        drop(sim_io::spawn(async move {
            for beats in 1..u32::MAX {
                sleep(Duration::from_secs(7)).await;
                process.database().update("probes", &[("id", &id)], &[("beats", &beats.to_string())]);
            }
        }));
    };

    let ended = Campaign::of_async(serve).at_boot(start_timer).database().seeds(0).pairs(2).run();
    ended.expect(1, &["table `probes`: a row is duplicated", "`probes.beats`", "pages of subdomains"]);
}

#[test]
fn a_finding_is_named_after_the_table_of_its_item() {
    let serve = async |process: &Process, request: &Request| {
        let db = process.database();
        let ["POST", "people"] = request.route()[..] else {
            return Response::html(200, &form("/people", "<input name=name>"));
        };

        let person = [("name", &*request.field("name"))];
        if db.find("people", &person).is_none() {
            db.insert("batches", &[("source", "form")]);
        }
        add_once(process, "people", &person).await
    };
    Campaign::of_async(serve).database().seeds(0).pairs(2).run().expect(1, &["table `people`"]);
}

#[test]
fn an_installer_is_found_on_a_declared_page_and_not_by_an_echo() {
    let serve = |process: &Process, request: &Request| {
        let is_installed = process.stored::<bool>();
        let has_ended = *is_installed.borrow();
        match request.route()[..] {
            ["GET"] | ["GET", "bureau"] if has_ended => Response::html(200, "<p>Bienvenue.</p>"),
            ["GET", "bureau"] => Response::redirect("/bureau/install"),
            ["POST", "bureau", "install"] if request.field("etape") == "fin" => {
                is_installed.replace(true);
                Response::redirect("/")
            }
            [_, "bureau", "install"] => {
                let controls =
                    ["<select name=lang><option>fr</select>", "<input type=hidden name=etape value=fin>"];
                Response::html(200, &controls.map(|it| form("/bureau/install", it)).concat())
            }
            _ => Response::empty(404),
        }
    };
    let ended = Campaign::new(serve).http(|http| http.pages = vec!["/bureau".into()]).seeds(0).run();
    assert!(ended.plan.sites[0].account.is_some(), "{:?}", ended.plan.gaps);

    let echo = |_: &Process, request: &Request| match request.route()[..] {
        ["GET", "enter"] => Response::html(200, &form("/enter", "<input type=password name=code>")),
        ["GET", ref name @ ..] => Response::redirect(&format!("/enter?room={}", name.concat())),
        _ => panic!("no password may be guessed"),
    };
    assert!(Campaign::new(echo).seeds(0).run().plan.sites[0].account.is_none());
}

#[test]
fn a_second_row_with_nothing_but_a_time_is_no_duplicate() {
    let serve = async |process: &Process, request: &Request| match request.route()[..] {
        ["POST", "wake"] => add_once(process, "epochs", &[("issued_at", "2020-01-01")]).await,
        _ => Response::html(200, &form("/wake", "")),
    };
    Campaign::of_async(serve).database().seeds(1).pairs(2).run().expect(0, &["concurrent requests: 1 held"]);
}

#[test]
fn a_form_that_saves_a_row_unchanged_is_paired_with_its_edit() {
    let serve = async |process: &Process, request: &Request| {
        let db = process.database();
        let ["POST", field] = request.route()[..] else {
            let forms = ["motto", "town"].map(|it| form(&format!("/{it}"), &format!("<input name={it}>")));
            return Response::html(200, &forms.concat());
        };

        let mut motto = request.field("motto");
        if field == "town" {
            motto.clone_from(&db.find("users", &[]).unwrap()["motto"]);
            sleep(Duration::from_millis(10)).await;
            db.update("homes", &[], &[("town", &request.field("town"))]);
        }
        db.update("users", &[], &[("motto", &motto)]);
        Response::redirect("/")
    };
    let install = |process: &Process| {
        process.database().insert("users", &[("motto", "a")]);
        process.database().insert("homes", &[("town", "b")]);
    };

    let ended = Campaign::of_async(serve).at_boot(install).database().seeds(0).pairs(4).run();
    ended.expect(1, &["table `users`: a sent value is lost"]);
}

#[test]
fn a_value_that_a_command_hides_is_hidden_in_the_rows() {
    for (field, kind) in [("smtp_password", "password"), ("smtp", "password"), ("api_key", "hidden")] {
        let serve = async move |process: &Process, request: &Request| match request.route()[..] {
            ["POST", "senders"] => {
                let values = [("name", &*request.field("name")), ("settings", &*request.field(field))];
                add_once(process, "senders", &values).await
            }
            ["GET"] => Response::html(200, "<a href=/new>New</a><form method=post action=/find></form>"),
            ["GET", "new"] => {
                let controls = format!("<input name=name><input type={kind} name={field} value=Winter-2031>");
                Response::html(200, &form("/senders", &controls))
            }
            _ => Response::empty(404),
        };
        let ended = Campaign::of_async(serve).database().seeds(0).pairs(2).run();
        ended.expect(1, &["settings = \"***\""]).lacks(&["Winter-2031"]);
    }
}

#[test]
fn the_pages_of_a_site_come_before_those_for_administrators() {
    let serve = async |process: &Process, request: &Request| match request.route()[..] {
        ["GET"] => {
            let link = |table| format!("<a href=/admin/t{}/add>Add</a>", "x".repeat(table));
            let links = String::from_iter((0..130).map(link));
            Response::html(200, &(links + "<a href=/report>Report</a>" + &form("/find", "")))
        }
        ["GET", "admin", ..] => Response::html(200, "<p>Administration</p>"),
        ["GET", "report"] => Response::html(200, &form("/tags", "<input name=name>")),
        ["POST", "tags"] => add_once(process, "tags", &[("name", &request.field("name"))]).await,
        _ => Response::empty(404),
    };
    Campaign::of_async(serve).database().seeds(0).pairs(2).run().expect(1, &["table `tags`"]);
}
