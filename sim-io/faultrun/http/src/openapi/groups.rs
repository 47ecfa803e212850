//! Finds the operations that belong to one collection.
//!
//! They have the same subject (`routes`). A read, an update or a delete has the id in its path, or else in its query or body (`slots`).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::document::{Document, Operation, STEP, shape_of};
use super::routes::{Route, Routes, Verb, last_name};
use super::slots::Slot;
use crate::plan::identity::{Attribute, Identity};
use crate::plan::request::{Method, braced_words};
use crate::plan::{has_word, may_harm, noun, words_of};

/// Such items need not outlast a restart, or they change how the application treats us.
pub(super) const VOLATILE: &str = "session token login auth oauth oauth2 password totp mfa lock lease cache hook webhook automation \
    trigger cron mirror migrate import restore";
/// A write to these replaces the settings of the application, unless they have items that can be deleted.
const SETTINGS: &str = "config configuration setting preference";
/// Of one subject. More are spellings of the same operations.
const MOST_ROUTES: usize = 32;

pub(super) struct Group<'a> {
    pub(super) noun: String,
    pub(super) create: Step<'a>,
    /// The subject of one item, if any path has its id.
    pub(super) item: Option<String>,
    pub(super) list: Option<Operation<'a>>,
    pub(super) read: Option<Step<'a>>,
    pub(super) updates: Vec<Step<'a>>,
    pub(super) delete: Option<Step<'a>>,
    /// These two seem to change an item, whether or not the client can tell them which one.
    pub(super) apparent_update: Option<Operation<'a>>,
    pub(super) apparent_delete: Option<Operation<'a>>,
}

/// An operation, with the place where it names an item.
#[derive(Copy, Clone)]
pub(super) struct Step<'a> {
    pub(super) operation: Operation<'a>,
    pub(super) id: IdPlace<'a>,
}

#[derive(Copy, Clone)]
pub(super) enum IdPlace<'a> {
    Nowhere,
    /// The last parameters of the path.
    Path,
    Slot(Slot<'a>),
}

impl<'a> Group<'a> {
    /// The operations on one item.
    pub(super) fn steps(&self) -> impl Iterator<Item = &Step<'a>> {
        self.read.iter().chain(&self.delete).chain(&self.updates)
    }

    pub(super) fn is_named_in_path(&self) -> bool {
        matches!(self.create.id, IdPlace::Path)
    }

    pub(super) fn is_unread(&self) -> bool {
        self.list.is_none() && self.read.is_none()
    }

    /// Why the client leaves it alone.
    pub(super) fn objection(&self) -> Option<&'static str> {
        let shape = shape_of(self.create.operation.path);
        // `/bus-stops` is no command.
        let mut words = words_of(&shape);
        words.pop_if(|last| last.ends_with('s') && self.read.is_some());

        let is_setting = self.delete.is_none() && has_word(&shape, SETTINGS);
        if self.is_unread() {
            Some("the document has no read or list for them")
        } else if has_word(&shape, VOLATILE) || may_harm(&words.join(" ")) || is_setting {
            Some("by their names, they concern logins, locks, settings, triggers or other systems")
        } else {
            None
        }
    }
}

pub(super) fn all<'a>(document: &Document<'a>, routes: &Routes<'a>) -> Vec<Group<'a>> {
    let mut search = Search { document, routes, outer_items: BTreeMap::new() };
    for subject in
        routes.0.keys().filter(|it| it.ends_with("/{}") && !it.trim_end_matches("/{}").contains('{'))
    {
        search.outer_items.entry(last_name(subject)).or_default().push(subject);
    }

    let mut groups = Vec::new();
    for subject in routes.0.keys() {
        let collection =
            subject.strip_suffix("/{}").filter(|_| !search.ends_with_owner(subject)).unwrap_or(subject);
        let is_named = collection != subject;
        let best = search.best_create(collection);

        for route in search.at(subject, Verb::Create) {
            let is_best = best.is_some() && search.doubt(route, collection, is_named) == best;
            if is_best && document.spend(STEP * route.operation.path.len()) {
                groups.push(search.group(collection, route.operation, is_named));
            }
        }
    }

    // `PUT /notes/{id}` is only an update if `POST /projects/{id}/notes` creates its items.
    let created = BTreeSet::from_iter(
        groups.iter().filter(|it| !it.is_named_in_path()).filter_map(|it| it.item.clone()),
    );
    groups.retain(|it| !it.is_named_in_path() || it.item.as_ref().is_none_or(|item| !created.contains(item)));
    groups
}

struct Search<'a, 'b> {
    document: &'b Document<'a>,
    routes: &'b Routes<'a>,
    /// The subjects of the items that have no parent in their path, by noun.
    outer_items: BTreeMap<&'b str, Vec<&'b str>>,
}

impl<'a> Search<'a, '_> {
    fn at(&self, subject: &str, purpose: Verb) -> Vec<Route<'a>> {
        self.routes.at(subject).iter().copied().take(MOST_ROUTES).filter(|it| it.may(purpose)).collect()
    }

    /// Whether `subject` is the collection of one user, as in `POST /notes/{username}`.
    fn ends_with_owner(&self, subject: &str) -> bool {
        let names_owner = |route: &Route<'_>| {
            let last = braced_words(route.operation.path).last();
            let owner = last.and_then(|(_, name)| Identity::of_parameter("", name, Attribute::Name));
            owner.is_some_and(|owner| owner.words().all(|word| noun(word) != last_name(subject)))
        };
        let has_items = !self.routes.at(&format!("{subject}/{{}}")).is_empty();
        has_items && self.at(subject, Verb::Create).iter().any(names_owner)
    }

    /// How doubtful it is that `route` creates an item. `None` if it does not.
    fn doubt(&self, route: Route<'a>, collection: &str, is_named: bool) -> Option<u8> {
        let has_at_item = |method| {
            self.routes.at(&format!("{collection}/{{}}")).iter().any(|it| it.operation.method == method)
        };
        match (route.operation.method, route.verb, is_named) {
            (_, Some(Verb::Create), false) | (Method::Post, None, false) => Some(0),
            (_, Some(Verb::Save), false) => Some(1),
            (_, Some(_), true) if !shape_of(route.operation.path).ends_with("{}") => None,
            (_, Some(Verb::Create), true) => Some(1),
            // Some APIs exchange the meanings of `PUT` and `POST`.
            (_, None, false) => (has_at_item(Method::Delete) && !has_at_item(Method::Put)).then_some(2),
            _ => Some(3),
        }
    }

    /// The least doubt among the creates of `collection`.
    fn best_create(&self, collection: &str) -> Option<u8> {
        let plain = self.at(collection, Verb::Create).into_iter().map(|it| self.doubt(it, collection, false));
        let named = self.at(&format!("{collection}/{{}}"), Verb::Create).into_iter();
        plain.chain(named.map(|it| self.doubt(it, collection, true))).flatten().min()
    }

    /// The items of `/projects/{id}/notes` may be at `/notes/{id}`.
    fn outer_item(&self, noun: &str, create: Operation<'a>) -> Option<String> {
        let answer = |operation| self.document.answer(operation)["$ref"].as_str();
        let fits = |item: &&&str| {
            let read = self.at(item, Verb::Read).first().and_then(|it| answer(it.operation));
            let has_own_create = !self.at(item.trim_end_matches("/{}"), Verb::Create).is_empty();
            // `POST /teams/{id}/users` adds a user that exists, and that may be our own.
            read.is_some() && read == answer(create) || !has_own_create && noun != "user"
        };
        self.outer_items.get(noun)?.iter().take(MOST_ROUTES).find(fits).map(|item| (*item).to_owned())
    }

    fn group(&self, collection: &str, create: Operation<'a>, is_named: bool) -> Group<'a> {
        let noun = last_name(collection);
        let below = Some(format!("{collection}/{{}}")).filter(|item| self.routes.first_from(item).is_some());
        let item = below.or_else(|| self.outer_item(noun, create));

        let sorted = |subject: &str, purpose| {
            let mut routes = self.at(subject, purpose);
            routes.retain(|route| {
                purpose != Verb::Update || subject != collection || may_update(route, create)
            });
            routes.sort_by_key(|route| preference(route, create));
            routes.into_iter()
        };
        let slot = |route: &Route<'a>, purpose| {
            let slot = Slot::find(self.document, route.operation, noun)?;
            // An optional id in the query of a list is only a filter.
            (purpose != Verb::Read || slot.is_required || route.verb == Some(Verb::Read)).then_some(slot)
        };

        // All steps get the same value, so a name cannot stand in for an id.
        let mut is_by_id = item.as_ref().map(|_| true);
        let [reads, deletes, mut updates] = [Verb::Read, Verb::Delete, Verb::Update].map(|purpose| {
            let in_path = item.iter().flat_map(|item| sorted(item, purpose));
            let mut steps =
                Vec::from_iter(in_path.map(|it| Step { operation: it.operation, id: IdPlace::Path }));
            if steps.is_empty() {
                steps.extend(sorted(collection, purpose).filter_map(|route| {
                    let slot =
                        slot(&route, purpose).filter(|it| *is_by_id.get_or_insert(it.is_id) == it.is_id)?;
                    Some(Step { operation: route.operation, id: IdPlace::Slot(slot) })
                }));
            }
            steps
        });
        // Each further update costs the pilot run all its bodies.
        updates.dedup_by_key(|step| step.operation.method == Method::Patch);
        updates.truncate(2);

        let apparent = |steps: &[Step<'a>], purpose| {
            let deeper = sorted(&format!("{collection}/{{}}/{{}}"), purpose);
            let of_any_method =
                item.iter().flat_map(|item| self.routes.at(item)).chain(self.routes.at(collection));
            let others = sorted(collection, purpose)
                .chain(deeper)
                .chain(of_any_method.copied().filter(|it| it.verb == Some(purpose)));
            steps.iter().map(|it| it.operation).chain(others.map(|it| it.operation)).next()
        };
        let is_list = |route: &Route<'a>| slot(route, Verb::Read).is_none();
        Group {
            noun: noun.to_owned(),
            create: Step { operation: create, id: if is_named { IdPlace::Path } else { IdPlace::Nowhere } },
            list: sorted(collection, Verb::List).find(is_list).map(|route| route.operation),
            apparent_update: apparent(&updates, Verb::Update),
            apparent_delete: apparent(&deletes, Verb::Delete),
            read: reads.first().copied(),
            delete: deletes.first().copied(),
            updates,
            item,
        }
    }
}

/// Whether a write to the path of a collection may update an item. A create must say so, since most ignore an id and add an item.
fn may_update(route: &Route<'_>, create: Operation<'_>) -> bool {
    let says_so = |key: &&str| {
        let sentence = route.operation.own[key].as_str().and_then(|text| text.split(['.', '\n']).next());
        sentence.is_some_and(|text| text.len() < 100 && has_word(text, "update upsert"))
    };
    route.verb.is_some()
        || route.operation.method != create.method
        || ["summary", "description", "operationId"].iter().any(says_so)
}

/// Lower is better.
fn preference(route: &Route<'_>, create: Operation<'_>) -> impl Ord + use<> {
    const METHODS: [Method; 5] = [Method::Get, Method::Delete, Method::Patch, Method::Put, Method::Post];
    let Operation { method, path, .. } = route.operation;
    let is_whole_list = has_word(last_name(path.trim_end_matches('/')), "list all");
    let shared = path.bytes().zip(create.path.bytes()).take_while(|(one, other)| one == other).count();

    (
        METHODS.iter().position(|it| *it == method),
        route.verb.map(|verb| (!is_whole_list, verb != Verb::List)),
        Reverse(shared),
    )
}
