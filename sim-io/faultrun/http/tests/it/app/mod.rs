//! Single campaigns against a small application with pages and any number of collections.
//!
//! | module | contents |
//! |---|---|
//! | `server` | the application. The words in the name of a collection choose its behavior |
//! | `data` | correct collections pass, and broken ones fail by the right rule |
//! | `excuses` | items that disappear even without faults |
//! | `limits` | rate limits |
//! | `logins` | accounts and cookies |
//! | `pages` | pages, and operations that keep getting 5xx |
//! | `progress` | items that settle by themselves |
//! | `settings` | documents, and requests of the cluster file |
//! | `upgrades` | pages and data after an upgrade |
//!
//! A test adds any other behavior with a [`Special`] handler.

mod server;

mod data;
mod excuses;
mod limits;
mod logins;
mod pages;
mod progress;
mod settings;
mod upgrades;

use faultrun_http::plan::request::{Body, Method, Request as Template};
use faultrun_http::plan::{Candidate, Paging};
use serde_json::{Value, json};

use crate::harness::{Campaign, Faults, Process, Request, Response};

const LOST: &str = "a created item is lost";

/// The server is killed in the middle of the requests.
const KILL: Faults = Faults::Outage(3..4);
/// The server is killed after the requests.
const LATE_KILL: Faults = Faults::Outage(7..8);

/// A handler that answers before the application does.
trait Special: Fn(&Process, &Request) -> Option<Response> + Send + Sync + 'static {}

impl<F: Fn(&Process, &Request) -> Option<Response> + Send + Sync + 'static> Special for F {}

fn plain(_: &Process, _: &Request) -> Option<Response> {
    None
}

/// One seed with no settings. The server has a document with these collections, if there are any.
fn documented(names: &[&str], special: impl Special) -> Campaign {
    // All tests share one instance of the handler, which keeps the build short.
    fn campaign(document: Option<Value>, special: Box<dyn Special>) -> Campaign {
        let handler = move |process: &Process, request: &Request| {
            let served = document.as_ref().filter(|_| request.path == "/openapi.json");
            special(process, request)
                .or_else(|| Some(Response::json(200, served?)))
                .unwrap_or_else(|| server::serve(process, request))
        };
        operations(Campaign::new(handler), 20).seeds(1).long_watch()
    }

    campaign((!names.is_empty()).then(|| document(names)), Box::new(special))
}

fn only_pages(special: impl Special) -> Campaign {
    documented(&[], special)
}

/// One seed with these collections under `data`.
fn declared(names: &[&str], special: impl Special) -> Campaign {
    with_data(only_pages(special), names.iter().map(|name| candidate(name)).collect())
}

fn with_data(campaign: Campaign, mut data: Vec<Candidate>) -> Campaign {
    for (number, candidate) in data.iter_mut().enumerate() {
        candidate.key = format!("{{data {number}}}");
    }
    campaign.http(|http| (http.data, http.is_declared) = (data, true))
}

fn operations(campaign: Campaign, count: u16) -> Campaign {
    campaign.http(|http| http.operations = Some(count))
}

fn post(path: &str, body: Value) -> Template {
    Template::new(Method::Post, path, Body::Json(body))
}

/// An item of `data` with all five requests, as faultrun reads it from a cluster file.
fn candidate(name: &str) -> Candidate {
    let all = format!("/api/{name}");
    let one = format!("{all}/{{id}}");
    Candidate {
        name: format!("POST {all}"),
        creates: vec![post(&all, json!({"title": "{marker}", "text": "{value}"}))],
        read: Some(Template::get(&one)),
        list: Some(Template::get(&all)),
        paging: Paging::Guess,
        updates: vec![Template::new(Method::Patch, &one, Body::Json(json!({"text": "{value}"})))],
        delete: Some(Template::new(Method::Delete, &one, Body::None)),
        is_declared: true,
        ..Candidate::default()
    }
}

/// The collections with the word `listed` have only a create and a list. Those with `numeric` take no text.
fn document(names: &[&str]) -> Value {
    let mut paths = json!({});
    for name in names {
        let properties = match server::has(name, "numeric") {
            true => json!({"price": {"type": "integer"}}),
            false => json!({"title": {"type": "string"}, "text": {"type": "string"}}),
        };
        let required = Vec::from_iter(properties.as_object().unwrap().keys());
        let schema = json!({"type": "object", "required": required, "properties": properties});
        let write = json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});

        let paging = ["page", "offset", "cursor"].into_iter().filter(|word| server::has(name, word));
        let parameters = Value::from_iter(paging.map(|word| json!({"name": word, "in": "query"})));
        paths[format!("/api/{name}")] = json!({"post": write, "get": {"parameters": parameters}});
        if !server::has(name, "listed") {
            paths[format!("/api/{name}/{{id}}")] = json!({"get": {}, "patch": write, "delete": {}});
        }
    }
    json!({"openapi": "3.0.3", "info": {"title": "Notes", "version": "1"}, "paths": paths})
}

/// The row of a collection for which all rules hold.
fn checked(name: &str) -> String {
    let rules = "created items stay, once; updates are not undone; deleted items stay deleted; \
        listed items can be read; fields keep their values (text, title)";
    format!("[held] data of /api/{name}: {rules}\n")
}

fn error(status: u16, text: &str) -> Response {
    Response::json(status, json!({"error": text}))
}
