//! Turns the operations of each collection into requests.
//!
//! A path below that of an item, and a property such as `note_id`, make that item a parent. It is created first, or else taken from
//! its list. A parent that may be the user who is logged in also gives the candidate a variant for that user.

use std::collections::BTreeMap;

use serde_json::json;

use super::bodies::{Extent, Targets, free_object};
use super::document::{Document, Operation, shape_of, url_part};
use super::groups::{Group, IdPlace, Step, VOLATILE};
use super::kinds;
use super::lists::Lists;
use super::requests::{Requests, identifies_item};
use super::routes::{Route, Routes, Verb, last_name, nouns};
use crate::plan::identity::{Attribute, Identity};
use crate::plan::request::{Body, ID, MARKER, Method, Request, braced_words, text_of};
use crate::plan::{Candidate, IdHint, Paging, has_word, may_harm, noun, words_of};

/// So many routes below an item are searched for actions.
const MOST_ROUTES: usize = 100;
/// Of one collection. Each adds three pairs of requests.
const MOST_ACTIONS: usize = 3;

#[derive(Clone)]
pub(super) struct Pairing<'a, 'b> {
    pub(super) document: &'b Document<'a>,
    pub(super) routes: &'b Routes<'a>,
    /// The keys of the items that can be parents, by their subject.
    pub(super) by_shape: BTreeMap<String, String>,
    pub(super) targets: Targets,
    /// Set if parameters stand for the user who is logged in. One such as `{owner}` then gets this attribute.
    pub(super) own: Option<Attribute>,
}

/// The item that a request concerns.
#[derive(Copy, Clone)]
pub(super) struct Concerned<'a> {
    pub(super) noun: &'a str,
    pub(super) id: IdPlace<'a>,
}

pub(super) fn name_of(group: &Group<'_>) -> String {
    bare(group.create.operation).to_string()
}

/// `operation` as the document writes it.
pub(super) fn bare(operation: Operation<'_>) -> Request {
    Request::new(operation.method, operation.path, Body::None)
}

impl<'a> Pairing<'a, '_> {
    pub(super) fn for_own_user(&self, usual: Attribute) -> Self {
        let mut pairing = Self { own: Some(usual), ..self.clone() };
        for identity in Identity::all().filter(|it| it.attribute == Attribute::Id) {
            pairing.targets.keys.extend(identity.words().map(|word| (noun(word), identity.key())));
        }
        pairing
    }

    pub(super) fn candidate(&self, key: String, group: &Group<'a>) -> Candidate {
        let Group { create: Step { operation: create, id }, list, .. } = group;
        let at = |id| Concerned { noun: &group.noun, id };
        let item = at(*id);
        let of_item = |step: Step<'a>| self.request(step.operation, at(step.id), Extent::None);
        let plain = |operation| self.request(operation, at(IdPlace::Nowhere), Extent::None);
        let named_by_us = |request: Request| {
            Request { path: request.path.replace(ID, MARKER), ..request }
                .filled(&[(ID.to_owned(), MARKER.into())].into())
        };
        let mut creates = self.requests(*create, item).creates();
        if create.method == Method::Post && ends_with_path(create.path) {
            let in_root = |it: &Request| Request { path: it.path.replace(ID, ""), ..it.clone() };
            creates.extend(Vec::from_iter(creates.iter().map(in_root)));
        }
        let mut creates = Vec::from_iter(creates.into_iter().map(named_by_us));
        creates.retain(identifies_item);

        let updates = group.updates.iter();
        let fullest_update =
            updates.clone().next().map(|it| self.request(it.operation, at(it.id), Extent::All));
        let mut updates = Vec::from_iter(
            updates.flat_map(|it| self.requests(it.operation, at(it.id)).updates(creates.first())),
        );
        // Without the id, a write may change all items.
        updates.retain(|update| update.has(ID));
        let keys_in =
            |request: &Request| request.placeholders().into_iter().filter(|name| name.starts_with("{#"));
        let parents: Vec<_> = creates.first().into_iter().flat_map(keys_in).collect();
        for alternatives in [&mut creates, &mut updates] {
            alternatives.retain(|request| keys_in(request).all(|key| parents.contains(&key)));
        }
        let mut actions = Vec::from_iter(
            self.actions(group).into_iter().map(|it| self.request(it, at(IdPlace::Path), Extent::None)),
        );
        // An update without a text cannot be judged as one, but it can still meet a delete.
        actions.extend(fullest_update.filter(|it| updates.is_empty() && it.has(ID)));
        actions.retain(|request| keys_in(request).all(|key| parents.contains(&key)));

        let has_tag = |update| {
            self.document
                .parameters(update, "header")
                .keys()
                .any(|name| name.eq_ignore_ascii_case("if-match"))
        };
        let changes = group.updates.iter().chain(&group.delete).map(|step| step.operation);
        let tagged_methods = changes.filter(|it| has_tag(*it)).map(|it| it.method).collect();

        let id_names = group.steps().next().map(|step| match step.id {
            IdPlace::Slot(slot) => vec![slot.name.to_owned()],
            _ => {
                let names = last_parameters(step.operation.path.trim_end_matches(|letter| letter != '}'));
                let owners = if group.is_named_in_path() { 0 } else { last_parameters(create.path).len() };
                names.into_iter().skip(owners).collect()
            }
        });
        Candidate {
            filtered_list: list.and_then(|list| self.filtered(list, plain(list), creates.first()?, &parents)),
            name: name_of(group),
            key,
            parents,
            creates,
            id: id_names.map_or(IdHint::Anywhere, IdHint::Named),
            read: group.read.map(of_item),
            list: list.map(plain).map(unfiltered),
            paging: list.map(|list| self.paging(list)).unwrap_or_default(),
            updates,
            delete: group.delete.map(of_item).filter(|delete| delete.has(ID)),
            actions,
            tagged_methods,
            apparent_update: group.apparent_update.map(bare),
            apparent_delete: group.apparent_delete.map(bare),
            ..Candidate::default()
        }
    }

    /// The writes directly below the path of an item, such as `POST /orders/{id}/pay`, that create no items of their own.
    pub(super) fn actions(&self, group: &Group<'a>) -> Vec<Operation<'a>> {
        let Some(item) = &group.item else { return Vec::new() };
        let is_action = |route: &&Route<'a>| {
            let shape = shape_of(route.operation.path);
            let (above, verb) = shape.rsplit_once(['/', ':']).unwrap_or_default();
            let is_write =
                matches!(route.operation.method, Method::Post | Method::Put) && !route.may(Verb::List);
            let is_harmless = !may_harm(verb) && !has_word(verb, VOLATILE);
            let is_step = group.steps().any(|step| step.operation.path == route.operation.path);

            let is_plain = !verb.contains('{') && self.document.operation(Method::Get, &shape).is_none();
            is_write && is_harmless && is_plain && !is_step && nouns(above) == *item
        };

        let routes = self.routes.below(item).flat_map(|(_, routes)| routes).chain(self.routes.at(item));
        let mut writes =
            Vec::from_iter(routes.take(MOST_ROUTES).filter(is_action).map(|route| route.operation));
        writes.sort_by_key(|write| write.path);
        writes.dedup_by_key(|write| write.path);
        writes.truncate(MOST_ACTIONS);
        writes
    }

    /// `request` with the optional parameters of `list` that name one of the `parents`, such as `project_id`. `None` if it has none.
    fn filtered(
        &self,
        list: Operation<'a>,
        request: Request,
        create: &Request,
        parents: &[String],
    ) -> Option<Request> {
        let mut filtered = request.clone();
        let parameters = self.document.parameters(list, "query");
        let mut sent = BTreeMap::from_iter(create.query());
        for (pointer, value) in create.body.members() {
            sent.insert(last_name(&pointer).to_owned(), text_of(&value));
        }

        for &name in parameters.keys() {
            let mut words = words_of(name);
            words.pop_if(|last| last == "id");

            let named = self.targets.keys.get(&noun(&words.concat()));
            if let Some(key) =
                named.or(sent.get(name)).filter(|key| parents.contains(key) && !filtered.has(key))
            {
                filtered.add_to_query(name, key);

                let optional =
                    parameters.iter().filter(|(_, it)| it["required"] != true).map(|(name, _)| *name);
                let field = kinds::field_for(name, optional).filter(|_| named.is_none());
                if let Some((field, kind)) = field.and_then(|field| sent.get_key_value(field)) {
                    filtered.add_to_query(field, kind);
                }
            }
        }
        (filtered != request).then_some(filtered)
    }

    pub(super) fn request(&self, operation: Operation<'a>, item: Concerned<'_>, extent: Extent) -> Request {
        self.requests(operation, item).one(extent)
    }

    pub(super) fn requests<'c>(&'c self, operation: Operation<'a>, item: Concerned<'c>) -> Requests<'a, 'c> {
        // In the body of a note, `note_id` is no parent.
        let mut targets = self.targets.clone();
        targets.keys.remove(item.noun);
        targets.links.remove(item.noun);
        if matches!(item.id, IdPlace::Path) && shape_of(operation.path).ends_with("{}") {
            targets.keys.insert(String::new(), ID.to_owned());
        }

        let id_slot = if let IdPlace::Slot(slot) = item.id { Some(slot) } else { None };
        Requests { document: self.document, operation, path: self.path(operation, item), targets, id_slot }
    }

    /// Its path with [`ID`] and the keys of parents, each in place of a run of parameters. Others get their examples, or stay.
    fn path(&self, operation: Operation<'a>, item: Concerned<'_>) -> String {
        let (path, parameters) = (operation.path, self.document.parameters(operation, "path"));
        let (mut filled, mut copied, mut run_start) = (String::new(), 0, None);
        for (start, name) in braced_words(path) {
            let (between, end) = (&path[copied..start], start + name.len());
            filled += between;
            let from = run_start.filter(|_| between == "/").unwrap_or(filled.len());
            if !self.document.spend(end) {
                break;
            }
            let shape = shape_of(&path[..end]);
            let bare_name = name.trim_matches(['{', '}']);
            let is_id = matches!(item.id, IdPlace::Path) && !path[end..].contains('{');
            let own = self.own.and_then(|usual| Identity::of_parameter(last_name(&shape), bare_name, usual));

            // A list gives only one of the parameters in `/{owner}/{repo}`.
            let is_whole = |key: &&String| !Lists::is_key(key) || !path[end..].starts_with("/{");
            let parent = self.by_shape.get(&nouns(&shape)).filter(is_whole).filter(|_| own.is_none());
            if let Some(key) = is_id.then_some(ID).or(parent.map(String::as_str)) {
                filled.replace_range(from.., key);
                run_start = None;
            } else {
                let given = || {
                    parameters
                        .get(bare_name)
                        .and_then(|it| self.document.schema(it).given())
                        .and_then(url_part)
                };
                filled +=
                    &own.map(Identity::key).or_else(given).unwrap_or_else(|| name.replace(ID, "{parent_id}"));
                // After `POST /notes/{owner}`, the owner is no part of the id.
                let is_collection = own.is_some() && self.document.operation(Method::Post, &shape).is_some();
                run_start = (!is_collection).then_some(from);
            }
            copied = end;
        }
        filled + &path[copied..]
    }

    fn paging(&self, list: Operation<'a>) -> Paging {
        let of_name = |name: &str| match words_of(name).concat().as_str() {
            "page" | "pagenumber" | "pageno" | "pageindex" => Some(Paging::Number(name.to_owned())),
            "pageable" => Some(Paging::Number("page".to_owned())),
            "offset" | "first" | "skip" | "start" | "startat" | "startindex" => {
                Some(Paging::Offset(name.to_owned()))
            }
            "cursor" | "after" | "pagetoken" | "nexttoken" | "startingafter" | "nextcursor"
            | "continuationtoken" => Some(Paging::Cursor(name.to_owned())),
            _ => None,
        };
        let mut names = Vec::from_iter(self.document.parameters(list, "query").into_keys());
        // These may also be filters by time.
        names.sort_by_key(|name| ["start", "after"].contains(name));
        names.into_iter().filter(|name| self.document.spend(name.len())).find_map(of_name).unwrap_or_default()
    }
}

/// The names of the parameters with which `path` ends.
fn last_parameters(path: &str) -> Vec<String> {
    let segments = path.trim_end_matches('/').rsplit('/').map_while(|segment| braced_words(segment).next());
    Vec::from_iter(segments).iter().rev().map(|(_, name)| name.trim_matches(['{', '}']).to_owned()).collect()
}

/// Whether the last parameter is a place in a tree. A `POST` to it may then create a child of that place.
fn ends_with_path(path: &str) -> bool {
    last_parameters(path).last().is_some_and(|name| has_word(name, "path"))
}

/// A search whose body has no schema must not look for a marker.
fn unfiltered(list: Request) -> Request {
    if list.body == Body::Json(free_object()) {
        Request { body: Body::Json(json!({})), ..list }
    } else {
        list
    }
}
