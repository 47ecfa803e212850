//! Logins that the cluster file declares, and their cookies.

use faultrun_http::plan::request::JsonPath;
use faultrun_http::plan::{Candidate, Login};
use serde_json::json;

use super::{LATE_KILL, LOST, candidate, declared, error, only_pages, plain, post, with_data};
use crate::harness::{Faults, Process, Request, Response};

/// The tokens that a process has issued.
#[derive(Default)]
struct Tokens(Vec<String>);

fn with_four_logins(process: &Process, request: &Request) -> Option<Response> {
    let tokens = process.in_memory::<Tokens>();
    let Tokens(tokens) = &mut *tokens.borrow_mut();
    if request.path != "/login" {
        let token = request.header("authorization").and_then(|it| it.strip_prefix("Bearer "));
        return tokens.iter().all(|issued| Some(&**issued) != token).then(|| error(401, "log in first"));
    }
    if tokens.len() == 4 {
        return Some(Response::empty(429).header("Retry-After", "3600"));
    }

    tokens.push(format!("t0ken{}", sim_runtime::Handle::current().now_ns()));
    Some(Response::json(200, json!({"access_token": tokens.last()})))
}

#[test]
fn a_limit_on_logins_hides_no_loss() {
    let mut step = post("/login", json!({"user": "ann"}));
    step.saves.push(("{token}".to_owned(), JsonPath::parse("$.access_token").unwrap()));
    let headers = vec![("Authorization".to_owned(), "Bearer {token}".to_owned())];

    let campaign =
        declared(&["lost"], with_four_logins).http(|http| http.login = Login { steps: vec![step], headers });
    campaign.faults(LATE_KILL).run().expect(1, &[LOST]);
}

#[test]
fn without_a_login_status_401_means_that_an_account_is_missing() {
    let accounts = Candidate { list: None, updates: Vec::new(), delete: None, ..candidate("accounts-lost") };
    with_data(only_pages(plain), vec![accounts]).faults(LATE_KILL).run().expect(1, &[LOST, "status 401"]);
}

#[test]
fn cookies_keep_to_their_paths_and_lifetimes() {
    let special = |_: &Process, request: &Request| {
        if request.cookie("old").is_some() {
            return Some(error(400, "this cookie is not for this request"));
        }
        let rules = ["Path=/ab", "Path=/; Expires=Tue, 01 Jan 2019 00:00:00 GMT", "Path=/log; Max-Age=60"];
        let cookies = rules.map(|rule| format!("old=1; {rule}")).join("\r\nSet-Cookie: ");
        (request.path == "/login").then(|| Response::json(200, json!({})).header("Set-Cookie", cookies))
    };

    let campaign = only_pages(special).http(|http| {
        http.login.steps.push(post("/login", json!({"user": "ann"})));
        http.pages.push("/about".to_owned());
    });
    campaign.faults(Faults::None).run().expect(0, &["[held] pages: 3 pages"]);
}
