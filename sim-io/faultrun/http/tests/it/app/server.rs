//! An application with three linked pages, and a collection at each path below `/api`.
//!
//! The words in the name of a collection choose its behavior: `/api/soft-cursor` has soft deletes, and a cursor in its list.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::sleep;
use sim_runtime::Handle;

use super::error;
use crate::harness::{Process, Request, Response};

/// A name with any other word gets status 404, so that a typo in a test does not give a plain collection.
const WORDS: &str = "books notes own sessions a b c d listed numeric \
    link next offset page cursor capped soft cached reused wrapping recent queued busy growing accounts polling costly \
    lost undone back duplicated unreadable dropped expiring volatile fading cleaned leaky sieve doubling picky frozen";

const PAGE_SIZE: usize = 3;
const LIFETIME_MS: u64 = 20_000;

pub(super) fn has(name: &str, word: &str) -> bool {
    name.split(['/', '-']).any(|own| own == word)
}

pub(super) fn now_ms() -> u64 {
    Handle::current().now_ns() / 1_000_000
}

#[derive(Clone)]
pub(super) struct Item {
    pub(super) json: Value,
    created_ms: u64,
    /// Whether an earlier process has written it.
    is_inherited: bool,
}

/// Each write has the path of its collection and an id. A delete has no item.
#[derive(Default)]
pub(super) struct Log(pub(super) Vec<(String, i64, Option<Item>)>);

#[derive(Default)]
struct Memory {
    has_read_log: bool,
    collections: BTreeMap<String, BTreeMap<i64, Item>>,
    creates: BTreeMap<String, i64>,
    /// Answers by their paths, each with the end of its lifetime.
    cache: BTreeMap<String, (u64, Response)>,
    requests: u64,
}

impl Memory {
    fn apply(&mut self, name: &str, id: i64, item: Option<Item>) {
        let items = self.collections.entry(name.to_owned()).or_default();
        match item {
            Some(item) => items.insert(id, item),
            None => items.remove(&id),
        };
    }

    fn find(&self, name: &str, id: i64) -> Option<&Item> {
        self.collections.get(name)?.get(&id)
    }

    /// Reads the log, with the defects that the names of collections ask for.
    fn recover(&mut self, log: &Log) {
        for (name, id, item) in &log.0 {
            let item = item.clone().map(|item| Item { is_inherited: true, ..item });
            let is_skipped = match item {
                None => has(name, "back"),
                Some(_) => has(name, "lost") || has(name, "undone") && self.find(name, *id).is_some(),
            };

            if has(name, "duplicated") && item.is_some() {
                self.apply(name, -id, item.as_ref().map(|item| copy(item, -id)));
            }
            if !is_skipped {
                self.apply(name, *id, item);
            }
        }
        self.has_read_log = true;
    }
}

fn copy(item: &Item, id: i64) -> Item {
    let mut copy = item.clone();
    copy.json["id"] = id.into();
    copy
}

pub(super) fn serve(process: &Process, request: &Request) -> Response {
    let memory = process.in_memory::<Memory>();
    let memory = &mut *memory.borrow_mut();
    if !memory.has_read_log {
        memory.recover(&process.stored().borrow());
    }
    memory.requests += 1;

    let has_book = |id: &str| id.parse().is_ok_and(|id| memory.find("/api/books", id).is_some());
    let route = request.route();
    let (name, rest) = match &route[1..] {
        [] => return Response::html(200, "<a href=/about>a</a><a href=/admin>b</a><a href=/logout>c</a>"),
        ["about" | "admin" | "logout" | "app"] => {
            return Response::html(200, &format!("<p>request {}</p>", memory.requests));
        }
        ["new"] => return form("/api/notes", "title"),
        ["install"] => return form("/install", "site"),
        ["api", "books", book, "notes", rest @ ..] if has_book(book) => {
            (format!("/api/books/{book}/notes"), rest)
        }
        ["api", name, rest @ ..] if name.split('-').all(|word| WORDS.split(' ').any(|it| it == word)) => {
            (format!("/api/{name}"), rest)
        }
        _ => return error(404, "no such path"),
    };

    let mut collection = Collection { process, request, memory, name: &name };
    match (route[0], Vec::from_iter(rest.iter().map(|id| id.parse::<i64>())).as_slice()) {
        ("GET", []) => collection.cached(Collection::list),
        ("GET", &[Ok(id)]) => collection.cached(|collection| collection.read(id)),
        _ if collection.is_overloaded() => error(200, "try again"),
        (_, []) => collection.create(),
        (_, &[Ok(id)]) => collection.change(id),
        _ => error(404, "no such path"),
    }
}

fn form(action: &str, field: &str) -> Response {
    Response::html(200, &format!("<form method=post action={action}><input name={field}></form>"))
}

/// One request for a collection.
struct Collection<'a> {
    process: &'a Process,
    request: &'a Request,
    memory: &'a mut Memory,
    name: &'a str,
}

impl Collection<'_> {
    fn is(&self, word: &str) -> bool {
        has(self.name, word)
    }

    /// A third of the requests after a crash go wrong in some collections.
    fn is_unlucky(&self) -> bool {
        self.process.is_restarted && self.memory.requests.is_multiple_of(3)
    }

    fn is_overloaded(&self) -> bool {
        self.is("busy") && self.is_unlucky()
    }

    fn items(&self) -> impl DoubleEndedIterator<Item = (&i64, &Item)> {
        self.memory.collections.get(self.name).into_iter().flatten()
    }

    fn store(&mut self, id: i64, item: Option<Item>) {
        self.process.stored::<Log>().borrow_mut().0.push((self.name.to_owned(), id, item.clone()));
        self.memory.apply(self.name, id, item);
    }

    fn is_visible(&self, item: &Item) -> bool {
        let age_ms = now_ms() - item.created_ms;
        let expires_after_crash = self.is("fading") || self.is("volatile") && !item.is_inherited;
        let expires = self.is("expiring") || expires_after_crash && self.process.is_restarted;

        // A job runs after 100 s, and then every 15 minutes. It removes the items that are a minute old.
        let cleaned_until_ms = now_ms().checked_sub(100_000).map_or(0, |ms| ms / 900_000 * 900_000 + 40_000);

        let causes = [
            self.is("queued") && age_ms < 300,
            expires && age_ms > LIFETIME_MS,
            self.is("cleaned") && item.created_ms < cleaned_until_ms,
        ];
        !causes.contains(&true)
    }

    fn cached(&mut self, answer: impl FnOnce(&Self) -> Response) -> Response {
        if !self.is("cached") {
            return answer(self);
        }

        let target = format!("{}{:?}", self.request.path, self.request.query);
        if self.memory.cache.get(&target).is_none_or(|(end_ms, _)| *end_ms < now_ms()) {
            let entry = (now_ms() + 5_000, answer(self));
            self.memory.cache.insert(target.clone(), entry);
        }
        self.memory.cache[&target].1.clone()
    }

    fn read(&self, id: i64) -> Response {
        match self.memory.find(self.name, id).filter(|item| self.is_visible(item)) {
            None => error(if self.is("accounts") { 401 } else { 404 }, "no such item"),
            Some(item) if item.is_inherited && self.is("unreadable") => error(500, "its file is missing"),
            Some(item) => Response::json(200, &item.json),
        }
    }

    fn list(&self) -> Response {
        let shown = self.items().filter(|(_, item)| self.is_visible(item) && item.json["deleted"].is_null());
        let items = Vec::from_iter(shown.map(|(_, item)| &item.json));

        let given =
            |name| self.request.query.get(name).and_then(|it| it.trim_start_matches('c').parse().ok());
        let paging = ["page", "offset", "cursor", "link", "next"].into_iter().find(|word| self.is(word));
        let first: usize = match paging {
            None if self.is("capped") => {
                return Response::json(200, &items[items.len().saturating_sub(10)..]);
            }
            None => return Response::json(200, &items[..]),
            Some("page") => given("page").unwrap_or(1_usize).saturating_sub(1) * PAGE_SIZE,
            Some("link" | "next") => given("from").unwrap_or(0),
            Some(parameter) => given(parameter).unwrap_or(0),
        };

        let end = first + PAGE_SIZE;
        let link = format!("{}?from={end}", self.name);
        let mut body = json!({"items": Vec::from_iter(items.iter().skip(first).take(PAGE_SIZE))});
        match paging.filter(|_| end < items.len()) {
            Some("link") => {
                return Response::json(200, body).header("Link", format!("<{link}>; rel=\"next\""));
            }
            Some("next") => body["next"] = link.into(),
            Some("cursor") => body["next"] = format!("c{end}").into(),
            _ => {}
        }
        Response::json(200, body)
    }

    fn create(&mut self) -> Response {
        if self.is("picky") {
            return error(400, "choose a zebra first");
        }
        if self.is("costly") {
            self.process.spend(31_000);
        }
        if self.is("polling") && self.items().count() == 6 {
            drop(sim_io::spawn(poll(self.process.clone())));
        }

        let number = *self.memory.creates.entry(self.name.to_owned()).and_modify(|it| *it += 1).or_insert(1);
        let id = self.new_id(number);
        let mut json = self.request.json();
        json["id"] = id.into();
        json["time"] = now_ms().into();

        let item = Item { json: json.clone(), created_ms: now_ms(), is_inherited: false };
        if self.is("doubling") && number % 5 == 0 {
            self.store(-id, Some(copy(&item, -id)));
        }
        if self.is("recent") && self.items().count() >= 10 {
            let oldest = *self.items().next().unwrap().0;
            self.store(oldest, None);
        }
        if !self.forgets_create(number) {
            self.store(id, Some(item));
        }

        if self.is("growing") {
            let titles = Vec::from_iter(self.items().filter_map(|(_, item)| item.json["title"].as_str()));
            return Response::html(200, &titles.join("-"));
        }
        let statuses = [("queued", 202), ("busy", 200)];
        Response::json(statuses.iter().find(|(word, _)| self.is(word)).map_or(201, |it| it.1), json)
    }

    /// `number` counts the creates of this process.
    fn new_id(&self, number: i64) -> i64 {
        if self.is("reused") {
            self.items().next_back().map_or(1, |(id, _)| id + 1)
        } else if self.is("wrapping") {
            (number - 1) % 8 + 1
        } else {
            1_000_000_000 + Handle::current().now_ns() as i64 / 1_000
        }
    }

    fn forgets_create(&self, number: i64) -> bool {
        let causes = [
            self.is("leaky") && number % 5 == 0,
            self.is("sieve") && number % 3 == 0,
            self.is("dropped") && self.process.is_restarted,
            // Status 202 allows that.
            self.is("queued") && self.is_unlucky(),
        ];
        causes.contains(&true)
    }

    fn change(&mut self, id: i64) -> Response {
        let Some(mut item) = self.memory.find(self.name, id).cloned() else {
            return error(404, "no such item");
        };

        match self.request.json() {
            Value::Object(_) if self.is("frozen") => {}
            Value::Object(members) => {
                item.json.as_object_mut().unwrap().extend(members);
                self.store(id, Some(item));
            }
            _ => {
                item.json["deleted"] = true.into();
                self.store(id, self.is("soft").then_some(item));
            }
        }
        Response::json(200, json!({"error": null}))
    }
}

/// Keeps the server busy for three seconds.
async fn poll(process: Process) {
    for _ in 0..30 {
        sleep(Duration::from_millis(100)).await;
        process.spend(700);
    }
}
