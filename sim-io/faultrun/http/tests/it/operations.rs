//! The writes of a document that no read shows are judged by the rows of the database.

use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::sleep;

use crate::harness::{Campaign, Ended, Process, Request, Response};

const SIGNUP: &str = "POST /signup";
const LOGIN: &str = "POST /login";
const COUPON: &str = "POST /coupons";
const REDEEM: &str = "POST /coupons/{code}/redeem";
const CLAIM: &str = "POST /claims";
const RENAME: &str = "PUT /coupons/{code}";
const WITHDRAW: &str = "DELETE /coupons/{code}";
const POLL: &str = "POST /polls";
const READ_POLL: &str = "GET /polls/{id}";
const VOTE: &str = "POST /votes";
const UNVOTE: &str = "DELETE /votes/{id}";
const SETTINGS: &str = "PUT /settings";

fn document(operations: &[&str]) -> Value {
    let text = json!({"type": "string"});
    let mut document = json!({"openapi": "3.1.0"});
    for &operation in operations {
        let properties = match operation {
            SIGNUP | LOGIN => json!({"email": text, "password": text}),
            CLAIM => json!({"code": text}),
            VOTE => json!({"poll_id": {"type": "integer"}}),
            SETTINGS => json!({"dark": {"type": "boolean"}}),
            _ => json!({"title": text}),
        };
        let required = Vec::from_iter(properties.as_object().unwrap().keys());
        let schema = json!({"type": "object", "required": required, "properties": properties});

        let (method, path) = operation.split_once(' ').unwrap();
        document["paths"][path][method.to_lowercase()] =
            json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});
    }
    document
}

/// The rows of the `unguarded` table are checked and written in two steps. No answer has the id or the code of a coupon.
async fn serve(process: &Process, request: &Request, unguarded: &str) -> Response {
    let database = process.database();
    let body = request.json();
    let sent = |name: &str| body[name].to_string().replace('"', "");
    let has = |table: &str, column: &str, value: &str| database.find(table, &[(column, value)]).is_some();
    let pause = async |table: &str| {
        if table == unguarded {
            sleep(Duration::from_millis(20)).await;
        }
    };
    let once = async |table: &str, column: &str, value: &str| {
        if has(table, column, value) {
            return Response::empty(409);
        }
        pause(table).await;
        database.insert(table, &[(column, value)]);
        Response::empty(201)
    };

    match request.route()[..] {
        ["POST", "signup"] if body["age"].is_null() => {
            Response::json(422, json!({"age": ["must be a number"]}))
        }
        ["POST", "signup"] => once("users", "email", &sent("email")).await,
        ["POST", "coupons"] => {
            let id = database.insert("coupons", &[("title", &sent("title")), ("code", "")]);
            database.update("coupons", &[("id", &id)], &[("code", &format!("SAVE{id}"))]);
            Response::empty(201)
        }
        ["POST", "coupons", code, "redeem"] if has("coupons", "code", code) => {
            once("rebates", "code", code).await
        }
        ["POST", "claims"] if has("coupons", "code", &sent("code")) => {
            once("claims", "code", &sent("code")).await
        }
        ["PUT", "coupons", code] if has("coupons", "code", code) => {
            pause("coupons").await;
            let values = [("id", &code[4..]), ("code", code), ("title", &sent("title"))];
            if database.update("coupons", &[("code", code)], &values) == 0 {
                database.insert("coupons", &values);
            }
            Response::empty(204)
        }
        ["DELETE", "coupons", code] if database.delete("coupons", &[("code", code)]) > 0 => {
            Response::empty(204)
        }
        ["POST", "polls"] => {
            let id = format!("poll-{}", database.select("polls", &[]).len());
            Response::json(
                201,
                json!({"id": database.insert("polls", &[("id", &id), ("title", &sent("title"))])}),
            )
        }
        ["GET", "polls", id] if has("polls", "id", id) => {
            Response::json(200, database.find("polls", &[("id", id)]))
        }
        ["POST", "polls", id, "award"] if has("polls", "id", id) => once("prizes", "poll_id", id).await,
        ["POST", "votes"] if has("polls", "id", &sent("poll_id")) => {
            once("votes", "poll_id", &sent("poll_id")).await
        }
        ["DELETE", "votes", id] if database.delete("votes", &[("id", id)]) > 0 => Response::empty(204),
        ["PUT", "settings"] if body["dark"] == true => once("settings", "name", "dark").await,
        ["PUT", "settings"] => Response::empty(204),
        _ => Response::empty(404),
    }
}

fn shop(operations: &'static [&str], unguarded: &'static str) -> Campaign {
    let handler = async move |process: &Process, request: &Request| match request.route()[..] {
        ["GET", "openapi.json"] => Response::json(200, document(operations)),
        _ => serve(process, request, unguarded).await,
    };
    Campaign::of_async(handler).database().http(|http| http.operations = Some(8)).seeds(0).pairs(4)
}

fn raced(ended: &Ended) -> Vec<&str> {
    ended.plan.sites[0].sources.operations.iter().filter(|it| it.is_raced).map(|it| &*it.name).collect()
}

#[test]
fn a_correct_server_passes_and_the_report_says_what_is_checked() {
    let ended = shop(&[SIGNUP, COUPON, REDEEM, RENAME, WITHDRAW, SETTINGS, VOTE], "").seeds(1).run();

    // Without a poll, no vote is accepted.
    ended.expect(0, &["only their races are checked", "POST /votes", "status 404"]);
    assert_eq!(ended.check("concurrent requests").held, 1);
}

#[test]
fn a_body_is_changed_until_it_has_an_effect() {
    shop(&[SIGNUP], "users").run().expect(1, &["POST /signup twice"]);
    shop(&[SETTINGS], "settings").run().expect(1, &["PUT /settings twice"]);
}

#[test]
fn the_new_row_of_an_earlier_write_gives_the_id() {
    shop(&[COUPON, REDEEM], "rebates").run().expect(1, &["redeem twice"]);
    shop(&[COUPON, CLAIM], "claims").run().expect(1, &["POST /claims twice"]);
    shop(&[COUPON, RENAME, WITHDRAW], "coupons").run().expect(1, &["a deleted row is back"]);
}

#[test]
fn a_checked_collection_gives_parents_also_to_the_check_of_a_fix() {
    // The delete needs a vote, after which that poll takes no other.
    const POLLS: &[&str] = &[POLL, READ_POLL, VOTE, UNVOTE];
    let found = shop(POLLS, "votes").run();
    assert_eq!(raced(found.expect(1, &["POST /votes twice"])), [VOTE, UNVOTE]);

    shop(POLLS, "votes").check_fix_of(&found).expect(1, &["POST /votes twice"]);
    assert_eq!(shop(POLLS, "").check_fix_of(&found).check("concurrent requests").held, 1);
}

#[test]
fn an_action_is_also_judged_by_the_rows_that_no_read_shows() {
    const POLLS: &[&str] = &[POLL, READ_POLL, "POST /polls/{id}/award"];
    shop(POLLS, "prizes").run().expect(1, &["table `prizes`: a row is duplicated"]);
    shop(POLLS, "").seeds(1).run().expect(0, &["judged by rows (POST /polls/{id}/award"]);
}

#[test]
fn a_collection_whose_read_fails_is_still_raced() {
    shop(&[SIGNUP, "GET /signup"], "users").run().expect(1, &["POST /signup twice"]);
}

#[test]
fn a_skipped_write_is_not_sent() {
    let ended = shop(&[SIGNUP, COUPON], "users").http(|http| http.skipped = vec!["/signup".into()]).run();
    assert_eq!(raced(&ended), [COUPON]);
}

#[test]
fn these_writes_alone_are_worth_an_account() {
    let handler = async |process: &Process, request: &Request| match request.route()[..] {
        ["GET", "openapi.json"] => Response::json(200, document(&[SIGNUP, LOGIN, SETTINGS, "GET /me"])),
        ["POST", "signup" | "login"] => Response::json(200, json!({"token": "a-token-of-the-user"})),
        _ if request.header("authorization").is_none() => Response::empty(401),
        _ => serve(process, request, "settings").await,
    };
    Campaign::of_async(handler).database().seeds(0).pairs(4).run().expect(1, &["PUT /settings twice"]);
}
