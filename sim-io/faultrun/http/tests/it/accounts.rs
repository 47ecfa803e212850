//! The client gets an account through the forms of a site.

use std::collections::{BTreeMap, BTreeSet};

use faultrun_http::plan::access::Account;
use serde_json::{Value, json};
use sim_runtime::Handle;

use crate::harness::{Campaign, Ended, Process, Request, Response};

/// The password of each name.
type Users = BTreeMap<String, String>;
type Sessions = BTreeSet<String>;

const LOGIN: &str = "username password:password";
const SIGNUP: &str = "username mail:email password:password again:password terms:checkbox";

/// Each of the `controls` is a name, with a type and a value if it has them.
fn form(action: &str, controls: &str) -> String {
    let inputs = String::from_iter(controls.split_whitespace().map(|control| {
        let attributes = ["name", "type", "value"].iter().zip(control.split(':'));
        format!("<input{}>", String::from_iter(attributes.map(|(name, it)| format!(" {name}='{it}'"))))
    }));
    format!("<form method=post action='{action}'>{inputs}<button>OK</button></form>")
}

fn page(text: &str) -> Response {
    Response::html(200, text)
}

/// It differs from run to run.
fn random_id() -> String {
    format!("{:016x}", Handle::current().seed() + 0xabc)
}

fn add_user(process: &Process, name: &str, password: &str) {
    process.stored::<Users>().borrow_mut().insert(name.to_owned(), password.to_owned());
}

fn is_member(process: &Process, request: &Request) -> bool {
    request.cookie("id").is_some_and(|id| process.in_memory::<Sessions>().borrow().contains(id))
}

/// A wrong password gets the same redirect as the right one.
fn log_in(process: &Process, name: &str, request: &Request) -> Response {
    if process.stored::<Users>().borrow().get(name) == Some(&request.field("password")) {
        process.in_memory::<Sessions>().borrow_mut().insert(name.to_owned());
    }
    Response::redirect("/").cookie("id", name)
}

/// A locked site that loses its sessions in a restart. `special` answers first.
fn site(special: impl Fn(&Process, &Request) -> Option<Response> + Send + Sync + 'static) -> Campaign {
    let usual = |process: &Process, request: &Request| match request.route()[..] {
        ["GET", "login"] => page(&(form("/login", LOGIN) + "<a href=/new>Create an account</a>")),
        ["POST", "login"] => log_in(process, &request.field("username"), request),
        _ if !is_member(process, request) => Response::redirect("/login"),
        ["GET"] => Response::redirect(&format!("/home/{}", random_id())),
        ["GET", "home", id] if id == random_id() => page("<a href=/teams>Teams</a>"),
        ["GET", "teams"] => page(&form("/teams", "name")),
        _ => Response::empty(404),
    };
    Campaign::new(move |process, request| {
        special(process, request).unwrap_or_else(|| usual(process, request))
    })
    .seeds(1)
}

fn open_sign_up(process: &Process, request: &Request) -> Option<Response> {
    let is_valid = || request.field("again") == request.field("password") && request.field("terms") == "on";
    Some(match request.route()[..] {
        ["GET", "new"] => page(&form("", "")),
        ["POST", "new"] => Response::redirect(&format!("/new/{}", random_id())),
        ["GET", "new", id] if id == random_id() => page(&form("", SIGNUP)),
        ["POST", "new", _] if is_valid() => {
            add_user(process, &request.field("username"), &request.field("password"));
            Response::redirect("/login")
        }
        _ => return None,
    })
}

#[track_caller]
fn account_of(campaign: Campaign) -> Account {
    let ended = campaign.run();
    let site = ended.plan.sites[0].clone();
    ended.expect(0, &[]);
    assert!(site.pages.iter().any(|page| page.path == "/teams"));
    assert!(site.sources.entrances.contains(&"/".to_owned()));
    site.account.unwrap()
}

#[track_caller]
fn expect_no_account(ended: Ended, texts: &[&str]) {
    assert!(ended.plan.sites[0].account.is_none());
    ended.expect(0, texts);
}

#[test]
fn a_sign_up_in_steps_is_repeated_in_each_first_start() {
    assert_eq!(account_of(site(open_sign_up).replicas(2)).signup.len(), 2);
}

#[test]
fn a_lost_account_is_no_pass_and_a_broken_login_is_a_failure() {
    let forget_users = |process: &Process| process.stored::<Users>().borrow_mut().clear();
    site(open_sign_up).at_boot(forget_users).run().expect(3, &["signed up again"]);

    let with_lasting_sessions = site(|process, request| {
        let lasting = process.stored::<Sessions>();
        let own = process.in_memory::<Sessions>();
        if request.route() == ["POST", "login"] && process.stored::<Users>().borrow().is_empty() {
            return Some(Response::empty(422));
        }
        lasting.borrow_mut().extend(own.borrow().clone());
        own.replace(lasting.borrow().clone());
        open_sign_up(process, request)
    });
    with_lasting_sessions.at_boot(forget_users).run().expect(3, &["signed up again"]);

    let broken = site(|process, request| match request.route()[..] {
        ["POST", "login"] if process.is_restarted => Some(Response::empty(422)),
        _ => open_sign_up(process, request),
    });
    broken.run().expect(1, &["the login at web:8000 fails"]);
}

#[test]
fn a_login_and_a_sign_up_can_share_a_page_and_their_fields() {
    account_of(site(|process, request| match request.route()[..] {
        ["GET", "login"] => Some(page(&(form("/register", LOGIN) + &form("/login", LOGIN)))),
        ["POST", "register"] => {
            add_user(process, &request.field("username"), &request.field("password"));
            Some(Response::redirect("/login"))
        }
        _ => None,
    }));
}

fn with_administrator(campaign: Campaign) -> Campaign {
    let create = |process: &Process| {
        if !process.is_restarted {
            add_user(process, "ann", "first-secret");
        }
    };
    campaign.environment("ADMIN_PASSWORD", "first-secret").at_boot(create)
}

#[test]
fn the_administrator_is_preferred_and_can_log_in_in_two_steps() {
    let campaign = site(|process, request| match request.route()[..] {
        ["GET", "login"] => Some(page(&(form("", "username") + "<a href=/new>Sign up</a>"))),
        ["POST", "login"] if request.field("password").is_empty() => {
            Some(page(&form("", &format!("username:hidden:{} password:password", request.field("username")))))
        }
        _ => open_sign_up(process, request),
    });
    let account = account_of(with_administrator(campaign).environment("ADMIN_USER", "ann"));
    assert_eq!([account.signup.len(), account.login.steps.len()], [0, 2]);
}

#[test]
fn a_password_is_changed_if_the_site_demands_it() {
    let campaign = site(|process, request| {
        let must_change =
            is_member(process, request) && process.stored::<Users>().borrow()["ann"] == "first-secret";
        Some(match request.route()[..] {
            ["GET", "login"] => page(&form("", "username:text:ann password:password")),
            _ if !must_change => return None,
            ["GET", "password"] => page(&form("", "password:password new:password again:password")),
            ["POST", "password"] if request.field("password") == "first-secret" => {
                add_user(process, "ann", &request.field("new"));
                Response::redirect("/")
            }
            _ => Response::redirect("/password"),
        })
    });
    assert!(!format!("{:?}", account_of(with_administrator(campaign))).contains("first-secret"));
}

fn installer(process: &Process, request: &Request) -> Option<Response> {
    let step = process.stored::<u8>();
    let mut step = step.borrow_mut();
    let has_database = || ["dbhost", "dbpass", "prefix"].map(|it| request.field(it)) == ["db", "p@ss", "a_"];
    match (&request.route()[..], *step) {
        (_, 3) => return None,
        (["GET", "install"], 0) => return Some(page("<a href=/install/0>Next</a>")),
        (["GET", "install", _], 0) => return Some(page(&form("", "license:checkbox site"))),
        (["GET", "install", _], 1) => {
            return Some(page(&form("", "dbhost:text:localhost dbpass:password prefix:text:a_")));
        }
        (["GET", "install", _], 2) => return Some(page(&form("", SIGNUP))),
        (["POST", ..], 0) if request.field("site").is_empty() => {}
        (["POST", ..], 0) if request.field("license") == "on" => *step += 1,
        (["POST", ..], 1) if has_database() => *step += 1,
        (["POST", ..], 2) => {
            add_user(process, &request.field("mail"), &request.field("password"));
            *step += 1;
        }
        (["POST", ..], _) => {
            return Some(Response::html(422, "<p>Menu</p><p class=error>Cannot connect</p>"));
        }
        (_, 0) => return Some(Response::redirect("/install")),
        _ => {}
    }
    Some(Response::redirect(&format!("/install/{step}")))
}

#[test]
fn an_installer_gets_the_database_of_the_environment() {
    let account = account_of(site(installer).environment("DATABASE_URL", "postgres://app:p%40ss@db/app"));
    assert!(!format!("{account:?}").contains("p@ss"));
}

#[test]
fn a_first_start_with_half_an_installation_is_repeated_without_it() {
    let starts = std::sync::Arc::new(std::sync::atomic::AtomicUsize::new(0));
    let counted = starts.clone();
    let campaign = site(installer).at_boot(move |process| {
        counted.fetch_add(usize::from(!process.is_restarted), std::sync::atomic::Ordering::Relaxed);
    });
    expect_no_account(
        campaign.run(),
        &["the installer POST /install/1 gets status 422: Cannot connect", "dbpass=***"],
    );
    assert_eq!(
        starts.load(std::sync::atomic::Ordering::Relaxed),
        4,
        "two first starts, the calibration run and a seed"
    );
}

#[test]
fn a_redirect_after_a_login_is_no_proof() {
    let campaign = site(|process, request| match request.route()[..] {
        ["GET"] => Some(page("<a href=/login>Log in</a> Confirm your address")),
        ["POST", "new", _] => Some(Response::redirect("/")),
        _ => open_sign_up(process, request),
    });
    expect_no_account(campaign.run(), &["the login POST /login", "Confirm your address", "curl"]);
}

#[test]
fn no_password_is_guessed() {
    let campaign = site(|_, request| {
        assert_eq!(request.method, "GET");
        None
    });
    expect_no_account(campaign.environment("DB_PASSWORD", "other").run(), &["it shows only its login"]);
}

/// Only a member gets the document, and the notes need a request that `may_write`.
fn with_private_api(may_write: fn(&Process, &Request) -> bool) -> Ended {
    let body = |names: &[&str]| {
        let properties = Value::from_iter(names.iter().map(|name| (*name, json!({"type": "string"}))));
        json!({"requestBody": {"content": {"application/json": {"schema": {"required": names, "properties": properties}}}}})
    };
    let paths = json!({"/notes": {"post": body(&["title"]), "get": {}}, "/token": {"post": body(&["username", "password"])}});

    let campaign = site(move |process, request| {
        let notes = process.stored::<Vec<Value>>();
        Some(match request.route()[..] {
            ["GET", "openapi.json"] if is_member(process, request) => {
                Response::json(200, json!({"openapi": "3.1.0", "paths": paths}))
            }
            ["POST", "token"] => Response::json(200, json!({"token": "t0ken-of-the-user"})),
            [_, "notes"] if !may_write(process, request) => Response::empty(401),
            ["GET", "notes"] => Response::json(200, &*notes.borrow()),
            ["POST", "notes"] => {
                notes.borrow_mut().push(request.json());
                Response::empty(201)
            }
            _ => return open_sign_up(process, request),
        })
    });
    campaign.run()
}

#[test]
fn the_account_also_serves_a_document() {
    with_private_api(is_member).expect(0, &["created items stay"]);
    with_private_api(|_, request| request.header("authorization").is_some())
        .expect(0, &["created items stay"]);
    with_private_api(|_, _| false).expect(0, &["no collection of the document works"]);
}

#[test]
fn only_a_site_with_a_form_has_entrances() {
    for (last, expected) in [(form("", "title"), &["/", "/a/a/a"][..]), (String::new(), &[])] {
        let serve = move |_: &Process, request: &Request| match request.path.as_str() {
            "/a/a/a" => page(&last),
            path => page(&format!("<a href='{}/a'>More</a>", path.trim_end_matches('/'))),
        };
        assert_eq!(
            Campaign::new(serve)
                .replicas(2)
                .seeds(0)
                .run()
                .plan
                .sites
                .iter()
                .flat_map(|it| it.sources.entrances.clone())
                .collect::<Vec<_>>(),
            expected
        );
    }
}
