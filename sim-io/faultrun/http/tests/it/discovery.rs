//! The client finds the operations of a collection, the main item and its own user, and says where it has given up.

use std::collections::BTreeMap;

use faultrun_http::openapi;
use faultrun_http::plan::Api;
use serde_json::{Value, json};

use crate::harness::{Campaign, Process, Request, Response};

/// Each operation is a method, a path with its required query, and the properties of its body, as in `put /notes?id title`.
fn document(operations: &str) -> Value {
    let mut document = json!({"openapi": "3.1.0", "security": [{"token": []}]});
    for operation in operations.split(", ") {
        let [method, target, names @ ..] = &Vec::from_iter(operation.split(' '))[..] else {
            panic!("{operation}")
        };
        let mut parts = target.split('?');
        let own = &mut document["paths"][parts.next().unwrap()][method];
        own["parameters"] =
            parts.map(|name| json!({"in": "query", "name": name, "required": true})).collect();

        if !names.is_empty() {
            let properties = Value::from_iter(names.iter().map(|name| (*name, json!({"type": "string"}))));
            own["requestBody"]["content"]["application/json"]["schema"] =
                json!({"required": names, "properties": properties});
        }
    }
    document
}

fn api(document: &Value) -> Api {
    openapi::read(&document.to_string()).unwrap()
}

/// The creates, reads, lists, updates and deletes of some styles, in this order.
const STYLES: [&str; 15] = [
    "post /notes title, get /note/{id}, get /notes, put /note/{id} title, delete /note/{id}",
    "post /people/ title, get /person/{id}, get /people, post /person/{id}/ title, delete /person/{id}/",
    "post /index title, get /indices/by-id/{id}, get /indices, patch /indices/{id} title, delete /index/{id}",
    "post /notes/create title, get /notes/{id}, get /notes/list, post /notes/{id}/edit title, post /notes/{id}/delete",
    "post /notes/add title, get /notes/get/{id}, get /notes/all, put /notes/update/{id} title, delete /notes/remove/{id}",
    "post /createNote title, get /getNoteById?id, get /getAllNotes, post /updateNote id title, post /deleteNote noteId",
    "post /notes.create title, post /notes.info id, post /notes.list, post /notes.update id title, post /notes.delete id",
    "post /notes title, get /notes/{id}, post /notes:search, post /notes/{id}:update title, post /notes/{id}:delete",
    "post /note title, get /note?id, get /notes, put /note?id title, delete /note?id",
    "post /notes title, get /notes/{id}, get /notes, put /notes id title, delete /notes id",
    "put /notes title, get /notes/{id}, get /notes, post /notes/{id} title, delete /notes/{id}",
    "post /notes/bulk title, get /notes/{id}, get /notes, patch /notes/{id} title, delete /notes/{id}",
    "post /notes/create/{id} title, get /notes/{id}, get /notes, put /notes/{id} title, delete /notes/{id}",
    "post /wish_list title, get /wish_list/{id}, get /wish_list, put /wish_list/{id} title, delete /wish_list/{id}",
    "post /my/notes title, get /notes/{id}, get /my/notes, put /notes/{id} title, delete /notes/{id}",
];

/// Serves `style`, whose operations are in the order of [`STYLES`].
fn notes(style: &str, process: &Process, request: &Request) -> Response {
    let found = style.split(", ").enumerate().filter_map(|(role, operation)| {
        let mut words = operation.split([' ', '?']);
        words.next().filter(|method| method.eq_ignore_ascii_case(&request.method))?;
        let path = words.next()?;
        let Some((before, after)) = path.split_once("{id}") else {
            return (path == request.path).then_some((None, role));
        };
        Some((Some(request.path.strip_prefix(before)?.strip_suffix(after)?), role))
    });
    let Some((in_path, role)) = found.min() else { return Response::empty(404) };

    let body = request.json();
    let in_body = body["id"].as_str().or(body["noteId"].as_str());
    let given = in_path.or(request.query.get("id").map(String::as_str)).or(in_body);
    let stored = process.stored::<BTreeMap<String, Option<Value>>>();
    let mut stored = stored.borrow_mut();
    let id = given.map_or_else(|| format!("n{}", stored.len()), str::to_owned);

    match (role, stored.get(&id).cloned().flatten()) {
        (0, _) | (3, Some(_)) => {
            stored.insert(id.clone(), Some(json!({"id": id, "title": body["title"]})));
            Response::json(200, &stored[&id])
        }
        (1, Some(note)) => Response::json(200, note),
        (2, _) => Response::json(200, Vec::from_iter(stored.values().flatten())),
        (4, Some(_)) => {
            stored.insert(id, None);
            Response::empty(204)
        }
        _ => Response::empty(404),
    }
}

fn campaign(
    operations: &str,
    serve: impl Fn(&Process, &Request) -> Response + Send + Sync + 'static,
) -> Campaign {
    let document = document(operations);
    let handler = move |process: &Process, request: &Request| match request.path.as_str() {
        "/openapi.json" => Response::json(200, &document),
        _ => serve(process, request),
    };
    Campaign::new(handler).seeds(1)
}

#[test]
fn each_style_gets_all_its_operations() {
    for style in STYLES {
        let ended = campaign(style, move |process, request| notes(style, process, request)).run();
        println!("{style}");
        ended.expect(0, &["updates are not undone; deleted items stay deleted; listed items can be read"]);
    }
}

#[test]
fn a_change_that_names_no_item_is_listed_and_never_sent() {
    let serve = |process: &Process, request: &Request| {
        assert!(["GET", "POST"].contains(&request.method.as_str()));
        notes(STYLES[0], process, request)
    };
    let ended = campaign("post /notes title, get /notes, patch /notes title, delete /notes", serve).run();
    ended.expect(0, &["how PATCH /notes can change", "how DELETE /notes can remove"]);
}

#[test]
fn a_create_is_an_update_only_if_it_says_so() {
    let mut document = document("post /notes id title, get /notes/{id}");
    assert!(api(&document).candidates[0].updates.is_empty());

    document["paths"]["/notes"]["post"]["summary"] = "Create or update a note".into();
    assert!(api(&document).candidates[0].updates[0].has("{id}"));
}

#[test]
fn the_main_item_and_its_children_come_first() {
    let whole = |name| format!("post /{name} title, get /{name}, get /{name}/{{id}}, delete /{name}/{{id}}");
    let all = ["alerts", "banners", "users", "zones"].map(whole).join(", ");
    let names = |document| Vec::from_iter(api(&document).candidates.into_iter().map(|it| it.name));

    let with_child = document(&format!(
        "{all}, post /records title zone_id, get /records, get /users/{{id}}/a, get /users/{{id}}/b"
    ));
    assert_eq!(names(with_child)[..2], ["POST /zones", "POST /records"]);

    let mut with_title = document(&all);
    with_title["info"]["title"] = "Banner API".into();
    assert_eq!(names(with_title)[0], "POST /banners");
}

#[test]
fn a_child_of_the_main_item_is_in_the_first_seed() {
    let whole = |path| format!("post {path} title, get {path}/{{id}}");
    let operations = ["/a", "/b", "/c", "/zones", "/zones/{zone}/records"].map(whole).join(", ");
    let serve = |process: &Process, request: &Request| {
        let path =
            if request.method == "POST" { &request.path } else { request.path.rsplit_once('/').unwrap().0 };
        notes(&format!("post {path}, get {path}/{{id}}"), process, request)
    };
    assert_eq!(campaign(&operations, serve).run().check("data of /zones/{zone}/records").held, 1);
}

const ACCESS: &str = "post /signup username password, post /login username password, get /me";

/// Only the user with the `value` for `parameter` has notes.
fn with_owner(folder: &str, parameter: &str, value: &str) -> Campaign {
    let style = format!("post {folder} title, get {folder}/{{id}}, get {folder}");
    let served = style.replace('*', value);
    let operations = format!("{ACCESS}, {}", style.replace('*', &format!("{{{parameter}}}")));

    campaign(&operations, move |process, request| match request.path.as_str() {
        "/signup" => Response::empty(201),
        // The claims are `{"org_id":31}`.
        "/login" => Response::json(
            200,
            json!({"token": "e30.eyJvcmdfaWQiOjMxfQ.c2ln", "tenant": {"id": 5, "slug": "acme"}}),
        ),
        _ if request.header("authorization").is_none() => Response::empty(401),
        "/me" => Response::json(200, json!({"data": {"avatar": {"id": 3}, "id": 17, "name": "A. User"}})),
        _ => notes(&served, process, request),
    })
}

#[test]
fn parameters_get_their_values_from_the_login() {
    for (folder, parameter, value) in [
        ("/*/notes", "username", "faultrun"),
        ("/users/*/notes", "userId", "17"),
        ("/notes/*", "owner", "17"),
        ("/t/*/notes", "tenant", "acme"),
        ("/orgs/*/notes", "organization_id", "31"),
    ] {
        with_owner(folder, parameter, value).run().expect(0, &["listed items can be read"]);
    }

    let basic = vec![("Authorization".to_owned(), "Basic YW5uOnNlY3JldA==".to_owned())];
    let campaign = with_owner("/*/notes", "owner", "ann").http(|http| http.login.headers = basic);
    campaign.run().expect(0, &["listed items can be read"]);
}

#[test]
fn a_locked_write_needs_a_login_whatever_its_path() {
    let mut document = document("put /notes/{name} title, get /notes/{name}");
    let security = document["security"].take();
    assert!(!api(&document).access.is_required);

    document["paths"]["/notes/{name}"]["put"]["security"] = security;
    assert!(api(&document).access.is_required);
}

#[test]
fn a_sign_up_or_a_login_that_fails_is_shown() {
    for (status, shown) in [
        (500, "the sign-up POST /signup gets status 500: no mail server"),
        (201, "the login POST /login gets status 403: confirm your address"),
    ] {
        let serve = move |_: &Process, request: &Request| match request.path.as_str() {
            "/signup" => Response::text(status, "text/plain", "no mail server"),
            "/login" => Response::text(403, "text/plain", "confirm your address"),
            _ => Response::empty(401),
        };
        let ended = campaign(&format!("{ACCESS}, {}", STYLES[0]), serve).run();
        ended.expect(3, &[shown, "curl -X POST", r#""password":"***""#]);
    }
}

#[test]
fn a_list_without_a_parent_is_shown() {
    let operations = "get /shops, post /shops/{shop}/notes title, get /shops/{shop}/notes";
    let ended = campaign(operations, |_, _| Response::json(200, json!([]))).run();
    ended.expect(3, &["GET /shops gets status 200: []"]);
}

#[test]
fn a_document_that_gets_an_error_is_shown() {
    let serve = |_: &Process, request: &Request| match request.path.as_str() {
        "/openapi.json" => Response::text(500, "text/plain", "bad annotation"),
        _ => Response::html(200, "<p>Hello"),
    };
    Campaign::new(serve).seeds(1).run().expect(0, &["status 500: bad annotation"]);
}

#[test]
fn an_open_api_with_a_forbidden_root_needs_no_login() {
    let serve = |process: &Process, request: &Request| match request.path.as_str() {
        "/" => Response::empty(403),
        _ => notes(STYLES[0], process, request),
    };
    let gaps = campaign(STYLES[0], serve).seeds(0).run().plan.gaps;
    assert!(gaps.is_empty(), "{gaps:?}");
}
