//! Leads each request of the fake server to its operation, through the login, the rate limit and the cache.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::sleep;

use super::bodies::AUTHOR;
use super::defect::{Damage, Operation};
use super::notes::{Notes, error};
use super::store::{Store, now_ms};
use super::style::{Create, Delay, Limit, Parent, Path, Style, Update};
use super::{accounts, answers, document};
use crate::harness::{Process, Request, Response};

/// A process with a rate limit serves so many requests in three seconds.
const RATE: usize = 30;

#[derive(Default)]
struct Books(Vec<Value>);

/// The times of the requests that count for the rate limit.
#[derive(Default)]
struct Recent(Vec<u64>);

/// Responses by their targets, each with the end of its lifetime.
#[derive(Default)]
struct Cache(BTreeMap<String, (u64, Response)>);

/// One request at one process.
pub(super) struct Exchange<'a> {
    pub(super) style: Style,
    pub(super) store: Store,
    pub(super) process: &'a Process,
    pub(super) request: &'a Request,
}

impl Exchange<'_> {
    pub(super) async fn answer(&self) -> Response {
        self.take_time().await;
        let response = self.route().await;
        self.take_time().await;
        answers::encoded(self.style, response)
    }

    async fn take_time(&self) {
        if self.style.delay == Delay::Slow {
            sleep(Duration::from_millis(40)).await;
        }
    }

    async fn route(&self) -> Response {
        let Self { style, process, request, .. } = *self;
        let mut route = request.route();
        match route[..] {
            ["GET"] if self.store.strikes(Damage::Fails(Operation::Page)) => {
                return Response::html(500, "no template");
            }
            ["GET"] => return Response::html(200, "<title>Notes</title>"),
            ["GET", "openapi.json"] => return Response::json(200, document::of(style)),
            _ if !request.path.starts_with(style.base()) => return error(404, "no such path"),
            _ => drop(route.drain(1..1 + style.base().matches('/').count())),
        }

        match route[..] {
            ["GET", "report"] if self.store.strikes(Damage::PageHasErrors) => {
                Response::json(200, json!({"data": null, "errors": [{"message": "no connection"}]}))
            }
            ["GET", "report"] => Response::json(200, json!({"data": [1]})),
            ["GET", "users"] => Response::json(200, json!([{"id": AUTHOR, "name": "first"}])),
            ["GET", "books"] => Response::json(200, self.books()),
            ["GET", "books", id] => match self.books().iter().find(|book| book["id"] == id) {
                Some(book) => Response::json(200, book),
                None => error(404, "no such book"),
            },
            ["POST", "books"] if style.parent == Parent::Created => {
                let book = json!({"id": format!("b{}", self.books().len()), "name": request.json()["name"]});
                process.stored::<Books>().borrow_mut().0.push(book.clone());
                Response::json(201, book)
            }
            ["POST", "auth", "register"] => accounts::sign_up(style, process, request),
            ["POST", "auth", "login"] => accounts::log_in(style, process, request),
            [_, ref folder @ .., "notes"] => self.of_notes(folder, None).await,
            [_, ref folder @ .., segment, id] if segment == style.item_segment() => {
                self.of_notes(folder, Some(id)).await
            }
            _ => error(404, "no such path"),
        }
    }

    fn books(&self) -> Vec<Value> {
        match self.style.parent {
            Parent::Existing => vec![json!({"id": "b7", "name": "first"})],
            _ => self.process.stored::<Books>().borrow().0.clone(),
        }
    }

    async fn of_notes(&self, folder: &[&str], id: Option<&str>) -> Response {
        let Self { style, request, ref store, .. } = *self;
        if style.path == Path::Slash && id.is_none() && !request.path.ends_with('/') {
            return Response::empty(307).header("Location", self.with_query(&format!("{}/", request.path)));
        }
        if let Err(refusal) = self.admit(folder) {
            return refusal;
        }

        let folder = &String::from_iter(folder.iter().flat_map(|segment| ["/", segment]));
        let notes = Notes { style, store, request, folder, id };
        let Some(operation) = self.operation(&notes) else { return error(405, "method not allowed") };

        let is_failing_write =
            request.method != "GET" && store.strikes(Damage::ReplicaWriteFails(self.process.replica));
        if is_failing_write || store.strikes(Damage::Fails(operation)) {
            return error(500, "dead worker");
        }

        match (operation, style.delay) {
            (Operation::Read, Delay::CachedRead) => self.cached(5_000, || notes.read()),
            (Operation::List, Delay::CachedList) => self.cached(30_000, || notes.list()),
            (Operation::Read, _) => notes.read(),
            (Operation::List, _) => notes.list(),
            (Operation::Create, _) => notes.create().await.unwrap_or_else(|refusal| refusal),
            (Operation::Update, _) => notes.update().await.unwrap_or_else(|refusal| refusal),
            _ => notes.delete().unwrap_or_else(|refusal| refusal),
        }
    }

    fn operation(&self, notes: &Notes<'_>) -> Option<Operation> {
        let style = self.style;
        let (operation, is_offered) = match (self.request.method.as_str(), notes.id) {
            ("GET", None) => (Operation::List, style.has_list()),
            ("GET", Some(_)) => (Operation::Read, style.has_read()),
            ("POST", None) => (Operation::Create, !style.has_client_ids()),
            ("POST", Some(_)) => (Operation::Create, style.create == Create::PostWithName),
            ("PUT", Some(_)) if style.create == Create::PutWithId => {
                (if notes.exists() { Operation::Update } else { Operation::Create }, true)
            }
            ("PUT", Some(_)) => (Operation::Update, style.update == Update::Put),
            ("PATCH", Some(_)) => (Operation::Update, !matches!(style.update, Update::Put | Update::None)),
            ("DELETE", Some(_)) => (Operation::Delete, style.has_delete()),
            _ => return None,
        };
        is_offered.then_some(operation)
    }

    fn admit(&self, folder: &[&str]) -> Result<(), Response> {
        let style = self.style;
        let user =
            style.has_login().then(|| accounts::user(style, self.process, self.request)).transpose()?;
        let has_folder = match (style.parent, folder) {
            (Parent::Existing | Parent::Created, ["books", id]) => {
                self.books().iter().any(|book| book["id"] == *id)
            }
            (Parent::Account, [name]) => user.as_deref() == Some(name),
            (Parent::None | Parent::Field | Parent::Filter, []) => true,
            _ => false,
        };
        if !has_folder {
            return Err(error(404, "no such path"));
        }

        match style.limit {
            Limit::Rate429 => self.count_request(429),
            Limit::Rate403 => self.count_request(403),
            _ => Ok(()),
        }
    }

    fn count_request(&self, status_of_refusal: u16) -> Result<(), Response> {
        let recent = self.process.in_memory::<Recent>();
        let Recent(times) = &mut *recent.borrow_mut();
        let now_ms = now_ms();
        times.retain(|time_ms| time_ms + 3_000 > now_ms);
        if times.len() >= RATE {
            return Err(Response::json(status_of_refusal, json!({})).header("Retry-After", "3"));
        }

        times.push(now_ms);
        Ok(())
    }

    fn cached(&self, lifetime_ms: u64, answer: impl FnOnce() -> Response) -> Response {
        let cache = self.process.in_memory::<Cache>();
        let Cache(responses) = &mut *cache.borrow_mut();
        let now_ms = now_ms();
        responses.retain(|_, (end_ms, _)| *end_ms > now_ms);

        let entry = responses.entry(self.with_query(&self.request.path));
        entry.or_insert_with(|| (now_ms + lifetime_ms, answer())).1.clone()
    }

    fn with_query(&self, path: &str) -> String {
        let query =
            form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.request.query).finish();
        if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") }
    }
}
