//! A store of orders with one lock. Each access of the store takes a millisecond.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::sync::{Mutex, MutexGuard};
use sim_io::time::{Instant, sleep, wall_now};

use crate::harness::{Process, Request, Response};

const ACCESS: Duration = Duration::from_millis(1);
const PRICE: u64 = 5;

/// The ways of a correct server.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Style {
    Locks,
    NoUniqueName,
    /// Only a client that names a version is protected.
    Optimistic,
    WholePut,
    Upsert,
    CachedList,
    RateLimit,
    CountsReads,
    /// Every seventh payment gets a gift.
    RareGifts,
    /// A job books each payment after five seconds.
    LaterJob,
}

/// The races, and the edits that only seem to fix them.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Defect {
    Duplicates,
    LosesUpdates,
    ReadFails,
    PaysTwice,
    /// Two payments succeed, and only the later job shows it.
    BooksTwice,
    LosesLikes,
    /// A delete that finds the lock taken keeps it for ever.
    Deadlocks,
    /// An order can be paid again.
    NoGuard,
    /// The second payment is refused after it was charged.
    RefusesLate,
    HidesCharge,
    /// An update empties the fields that it does not send.
    Overwrites,
    /// An update brings a deleted order back.
    Revives,
}

struct Store {
    lock: Mutex<()>,
    is_locked: Cell<bool>,
    orders: RefCell<BTreeMap<u64, Value>>,
    last_id: Cell<u64>,
    payments: Cell<u64>,
    cached_list: RefCell<Option<(Instant, Value)>>,
    recent_requests: RefCell<Vec<Instant>>,
}

impl Default for Store {
    fn default() -> Self {
        Self {
            lock: Mutex::new(()),
            is_locked: Cell::default(),
            orders: RefCell::default(),
            last_id: Cell::default(),
            payments: Cell::default(),
            cached_list: RefCell::default(),
            recent_requests: RefCell::default(),
        }
    }
}

struct Guard<'a> {
    store: &'a Store,
    _held: MutexGuard<'a, ()>,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.store.is_locked.set(false);
    }
}

/// An order, or the status of a refusal.
type Outcome = Result<Value, u16>;

pub(super) async fn serve(
    style: Style,
    defects: &[Defect],
    process: &Process,
    request: &Request,
) -> Response {
    let store = process.stored::<Rc<Store>>().borrow().clone();
    let orders = Orders { style, defects, store: &store };

    let route = request.route();
    let id = route.get(2).and_then(|id| id.parse().ok()).unwrap_or(0);
    let outcome = match route[..] {
        ["GET", "openapi.json"] => Ok(document(style)),
        [_, "orders", ..] if style == Style::RateLimit && orders.is_throttled() => Err(429),
        ["GET", "orders"] => Ok(orders.list()),
        ["POST", "orders"] => orders.create(request.json()).await,
        ["GET", "orders", _] => orders.read(id).await,
        ["PATCH" | "PUT", "orders", _] => orders.update(id, request.json(), request.header("if-match")).await,
        ["DELETE", "orders", _] => orders.delete(id).await,
        ["POST", "orders", _, "pay"] => orders.pay(id).await,
        ["POST", "orders", _, "like"] => orders.like(id).await,
        _ => Err(404),
    };

    let mut body = match outcome {
        Ok(body) => body,
        Err(status) => return Response::json(status, json!({"detail": "refused"})),
    };
    let Some(version) = body["version"].as_u64() else { return Response::json(200, body) };
    if orders.has(Defect::HidesCharge) {
        body["charged"] = 0.into();
    }
    let status = if route == ["POST", "orders"] { 201 } else { 200 };
    Response::json(status, body).header("ETag", format!("\"{version}\""))
}

fn document(style: Style) -> Value {
    let taking = |names: &[&str]| {
        let properties = Value::from_iter(names.iter().map(|name| (*name, json!({"type": "string"}))));
        let schema = json!({"type": "object", "properties": properties, "required": []});
        json!({"requestBody": {"content": {"application/json": {"schema": schema}}}})
    };

    let mut update = taking(&["note", "address"]);
    if style == Style::Optimistic {
        update["parameters"] = json!([{"in": "header", "name": "If-Match"}]);
    }
    let method = if matches!(style, Style::WholePut | Style::Upsert) { "put" } else { "patch" };
    json!({"openapi": "3.0.3", "paths": {
        "/orders": {"get": {}, "post": taking(&["name", "note", "address"])},
        "/orders/{id}": {"get": {}, method: update, "delete": {}},
        "/orders/{id}/pay": {"post": {}},
        "/orders/{id}/like": {"post": {}},
    }})
}

fn new_order(id: u64) -> Value {
    json!({"name": "", "note": "", "address": "", "id": id, "version": 0, "charged": 0, "likes": 0, "booked": 0})
}

fn merged(mut order: Value, members: Value) -> Value {
    order.as_object_mut().unwrap().extend(members.as_object().cloned().unwrap_or_default());
    order
}

fn add(order: &mut Value, member: &str, amount: u64) {
    order[member] = (order[member].as_u64().unwrap_or(0) + amount).into();
}

struct Orders<'a> {
    style: Style,
    defects: &'a [Defect],
    store: &'a Rc<Store>,
}

impl Orders<'_> {
    fn has(&self, defect: Defect) -> bool {
        self.defects.contains(&defect)
    }

    async fn lock_if(&self, is_needed: bool) -> Option<Guard<'_>> {
        if !is_needed {
            return None;
        }
        let held = self.store.lock.lock().await;
        self.store.is_locked.set(true);
        Some(Guard { store: self.store, _held: held })
    }

    async fn load(&self, id: u64) -> Outcome {
        let found = self.store.orders.borrow().get(&id).cloned();
        sleep(ACCESS).await;
        found.ok_or(404)
    }

    async fn save(&self, mut order: Value) -> Outcome {
        sleep(ACCESS).await;
        add(&mut order, "version", 1);
        order["changed_ms"] = (wall_now().as_millis() as u64).into();
        self.store.orders.borrow_mut().insert(order["id"].as_u64().unwrap(), order.clone());
        Ok(order)
    }

    fn is_throttled(&self) -> bool {
        let mut recent = self.store.recent_requests.borrow_mut();
        recent.retain(|time| time.elapsed() < Duration::from_secs(2));
        if recent.len() < 60 {
            recent.push(Instant::now());
        }
        recent.len() == 60
    }

    fn list(&self) -> Value {
        let mut cached = self.store.cached_list.borrow_mut();
        cached
            .take_if(|(time, _)| self.style != Style::CachedList || time.elapsed() > Duration::from_secs(20));

        let present = || (Instant::now(), self.store.orders.borrow().values().cloned().collect());
        cached.get_or_insert_with(present).1.clone()
    }

    async fn create(&self, body: Value) -> Outcome {
        let _guard = self.lock_if(!self.has(Defect::Duplicates)).await;
        let is_taken = self.store.orders.borrow().values().any(|order| order["name"] == body["name"]);
        if is_taken && self.style != Style::NoUniqueName {
            return Err(409);
        }

        self.store.last_id.update(|id| id + 1);
        self.save(merged(new_order(self.store.last_id.get()), body)).await
    }

    async fn read(&self, id: u64) -> Outcome {
        let _guard = self.lock_if(!self.has(Defect::ReadFails)).await;
        self.load(id).await?;

        let mut orders = self.store.orders.borrow_mut();
        let order = orders.get_mut(&id).ok_or(500_u16)?;
        if self.style == Style::CountsReads {
            add(order, "views", 1);
        }
        Ok(order.clone())
    }

    async fn update(&self, id: u64, body: Value, tag: Option<&str>) -> Outcome {
        let is_unprotected = self.style == Style::Optimistic && tag.is_none();
        let _guard = self.lock_if(!is_unprotected && !self.has(Defect::LosesUpdates)).await;

        let mut order = match self.load(id).await {
            Err(_) if self.style == Style::Upsert || self.has(Defect::Revives) => new_order(id),
            found => found?,
        };
        if tag.is_some_and(|tag| tag != format!("\"{}\"", order["version"])) {
            return Err(412);
        }
        if self.style == Style::WholePut || self.has(Defect::Overwrites) {
            order = merged(order, json!({"note": "", "address": ""}));
        }
        self.save(merged(order, body)).await
    }

    async fn delete(&self, id: u64) -> Outcome {
        let is_deadlocked = self.has(Defect::Deadlocks) && self.store.is_locked.get();
        let _first = self.lock_if(is_deadlocked).await;
        let _guard = self.lock_if(true).await;

        sleep(ACCESS).await;
        self.store.orders.borrow_mut().remove(&id).map(|_| json!({})).ok_or(404)
    }

    async fn pay(&self, id: u64) -> Outcome {
        let locks_late = self.has(Defect::PaysTwice) || self.has(Defect::BooksTwice);
        let _early = self.lock_if(!locks_late).await;
        if self.load(id).await?["charged"] != 0 && !self.has(Defect::NoGuard) {
            return Err(409);
        }
        sleep(ACCESS).await;

        let _late = self.lock_if(locks_late).await;
        let mut order = self.load(id).await?;
        let is_refused = order["charged"] != 0 && self.has(Defect::RefusesLate);
        add(&mut order, "charged", PRICE);
        if is_refused {
            return self.save(order).await.and(Err(409));
        }

        self.store.payments.update(|count| count + 1);
        match self.style {
            Style::RareGifts => order["gift"] = self.store.payments.get().is_multiple_of(7).into(),
            Style::LaterJob => drop(sim_io::spawn(book(self.store.clone(), id))),
            _ => {}
        }
        if self.has(Defect::BooksTwice) {
            order["charged"] = PRICE.into();
        }
        self.save(order).await
    }

    async fn like(&self, id: u64) -> Outcome {
        let locks_late = self.has(Defect::LosesLikes);
        let _early = self.lock_if(!locks_late).await;
        let mut likes = json!({"likes": self.load(id).await?["likes"]});
        add(&mut likes, "likes", 1);

        let _late = self.lock_if(locks_late).await;
        self.save(merged(self.load(id).await?, likes)).await
    }
}

/// The job that follows a payment.
async fn book(store: Rc<Store>, id: u64) {
    sleep(Duration::from_secs(5)).await;
    let _held = store.lock.lock().await;
    if let Some(order) = store.orders.borrow_mut().get_mut(&id) {
        add(order, "booked", PRICE);
    }
}
