//! Sends the requests of a pair for a new item: one after the other, or at once.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures::future::join;
use sim_io::time::sleep;

use super::moves::{Move, Role};
use crate::client::call::Call;
use crate::items::item::{Item, State};
use crate::items::store::{Reading, Store, origin, settling};
use crate::plan::learned::Collection;
use crate::plan::request::Request;

const IF_MATCH: &str = "If-Match";

/// A collection, with the servers that get the first and the second request of a pair.
pub(super) struct Target<'a, 'b> {
    pub(super) stores: [&'b Store<'a>; 2],
    /// Whether writes name the version that a read has just given. `None` before the first attempt.
    uses_tags: Cell<Option<bool>>,
    /// The actions that a new item has refused. Their other pairs are not tried.
    pub(super) refused_actions: RefCell<Vec<Request>>,
}

/// The item of one attempt, and the second one that a pair may create.
pub(super) struct Subject {
    pub(super) items: [Item; 2],
    /// One for each accepted create, with its ids.
    pub(super) created: Vec<Item>,
    /// The create that precedes the pair.
    pub(super) preparation: Option<Rc<Call>>,
    is_deleted: bool,
}

impl<'a, 'b> Target<'a, 'b> {
    /// Locks within one process do not hold across replicas, so the second request goes to the `replica`.
    pub(super) fn new(store: &'b Store<'a>, replica: Option<&'b Store<'a>>) -> Self {
        Self {
            stores: [store, replica.unwrap_or(store)],
            uses_tags: Cell::new(None),
            refused_actions: RefCell::default(),
        }
    }

    /// Finds out whether the server gives versions, unless that is known.
    pub(super) async fn learn_tags(&self) {
        let uses_tags = match &self.stores[0].witness {
            _ if self.uses_tags.get().is_some() => return,
            Some(item) if !self.collection().offered.tagged_methods.is_empty() || self.needs_tags() => {
                self.tag(item).await.is_some()
            }
            _ => false,
        };
        self.uses_tags.set(Some(uses_tags));
    }

    pub(super) fn collection(&self) -> &'b Collection {
        &self.stores[0].collection
    }

    fn needs_tags(&self) -> bool {
        self.collection().update.as_ref().is_some_and(|update| has_tag(&update.request))
    }

    /// Whether the server wants a version that the client cannot name. A lost update is then the fault of the client.
    pub(super) fn lacks_tags(&self) -> bool {
        self.needs_tags() && self.uses_tags.get() == Some(false)
    }

    async fn tag(&self, item: &Item) -> Option<String> {
        if self.uses_tags.get() == Some(false) {
            return None;
        }
        let read = self.stores[0].read(item).await.ok()??;
        // A weak tag never matches.
        read.call.success()?.header("etag").filter(|tag| !tag.starts_with("W/")).map(str::to_owned)
    }

    /// Returns a new subject for `moves`. The error is the create that has failed.
    pub(super) async fn prepare(&self, moves: &[Move; 2]) -> Reading<Subject> {
        let store = self.stores[0];
        let items = [(); 2].map(|()| Item::new(store.session.context));
        let mut subject = Subject { items, created: Vec::new(), preparation: None, is_deleted: false };
        if moves[0].role == Role::Create {
            return Ok(subject);
        }

        let item = &mut subject.items[0];
        let call = store.send(item, &store.collection.create, State::Created).await.call;
        let is_unlisted = store.collection.has_ids_only_in_list && item.ids.is_empty();
        if !call.is_accepted() || !store.can_find(item) || is_unlisted {
            return Err(call);
        }
        subject.created.push(item.clone());
        subject.preparation = Some(call);

        sleep(store.collection.lag).await;
        Ok(subject)
    }

    /// Sends the moves at these `sides`, each after the answer to the one before.
    pub(super) async fn in_series(
        &self,
        subject: &mut Subject,
        moves: &[Move; 2],
        sides: &[usize],
    ) -> Vec<Rc<Call>> {
        let mut calls = Vec::new();
        for &side in sides {
            // A cache would give the tag from before the first write, and the second would be refused.
            let lag = self.collection().lag;
            if !calls.is_empty() && !lag.is_zero() && self.uses_tags.get() == Some(true) {
                sleep(lag).await;
            }

            let tag = self.tag_for(subject, moves).await;
            let call = self.send(subject, moves, side, tag.as_deref()).await;

            self.note_answer(subject, &moves[side], &call);
            calls.push(call);
        }
        calls
    }

    /// Sends each move after its delay.
    pub(super) async fn at_once(
        &self,
        subject: &mut Subject,
        moves: &[Move; 2],
        delays: [Duration; 2],
    ) -> [Rc<Call>; 2] {
        let tag = self.tag_for(subject, moves).await;
        let delayed = async |side: usize| {
            sleep(delays[side]).await;
            self.send(subject, moves, side, tag.as_deref()).await
        };
        let calls: [Rc<Call>; 2] = join(delayed(0), delayed(1)).await.into();

        for (own, call) in moves.iter().zip(&calls) {
            self.note_answer(subject, own, call);
        }
        calls
    }

    async fn tag_for(&self, subject: &Subject, moves: &[Move; 2]) -> Option<String> {
        if moves[0].role == Role::Create { None } else { self.tag(&subject.items[0]).await }
    }

    async fn send(&self, subject: &Subject, moves: &[Move; 2], side: usize, tag: Option<&str>) -> Rc<Call> {
        let Move { role, request } = &moves[side];
        let tag = tag.filter(|_| matches!(role, Role::Update | Role::Delete));
        let request = tag.map_or_else(|| request.clone(), |tag| with_tag(request, tag));

        let state = if matches!(role, Role::Update | Role::Action) { State::Updated } else { State::Created };
        let values = subject.item_of(*role).values(state);
        self.stores[side].session.send(&request, &values).await.into()
    }

    fn note_answer(&self, subject: &mut Subject, own: &Move, call: &Call) {
        subject.is_deleted |= own.role == Role::Delete && call.is_accepted();

        let mut item = subject.item_of(own.role).clone();
        let is_create = matches!(own.role, Role::Create | Role::CreateOther);

        if let Some(ids) =
            origin(call, &item.marker).filter(|_| is_create).map(|it| it.ids(&self.collection().ids))
        {
            item.ids = ids;
            subject.created.push(item);
        }
    }

    /// Deletes what an attempt has created, so that lists stay short.
    pub(super) async fn clean_up(&self, subject: Subject) {
        let store = self.stores[0];
        let Some(delete) = store.collection.delete.as_ref().filter(|_| !subject.is_deleted) else { return };
        for mut item in subject.created {
            store.send(&mut item, delete, State::Absent).await;
        }
    }
}

impl Subject {
    fn item_of(&self, role: Role) -> &Item {
        &self.items[usize::from(role == Role::CreateOther)]
    }
}

/// Status 503 is also the answer of a proxy that limits the number of requests, and 507 that of a quota.
pub(super) fn has_failed(call: &Call) -> bool {
    call.is_outage() && !call.has_no_effect() && !matches!(call.status(), Some(503 | 507))
}

pub(super) fn has_tag(request: &Request) -> bool {
    request.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(IF_MATCH))
}

pub(super) fn with_tag(request: &Request, tag: &str) -> Request {
    let mut request = request.clone();
    request.headers.retain(|(name, _)| !name.eq_ignore_ascii_case(IF_MATCH));
    request.headers.push((IF_MATCH.to_owned(), tag.to_owned()));
    request
}

/// The read of the first item of `store`, if the server keeps failing it.
pub(super) async fn lasting_failure(store: &Store<'_>) -> Option<Rc<Call>> {
    let waiting = settling(store);
    loop {
        let call = match store.look_at(store.witness.as_ref()?).await {
            Ok(sighting) => sighting?.call,
            Err(call) => call,
        };
        if !call.is_outage() {
            return None;
        }
        if !waiting.pause().await {
            return Some(call);
        }
    }
}
