//! The writes that belong to no collection, such as `POST /votes` or `PUT /settings`. Only the rows of a database show their effect.
//!
//! Invariant: a write is left out if its name suggests an effect that restoring the rows would not undo.

use std::collections::{BTreeMap, BTreeSet};

use super::access::{names_accounts, names_signup};
use super::bodies::{Extent, Targets};
use super::document::{STEP, shape_of};
use super::formats::is_password;
use super::groups::{Group, IdPlace, VOLATILE};
use super::pairing::{Concerned, Pairing, bare, name_of};
use super::requests::distinct;
use super::routes::{Route, Verb};
use crate::plan::identity::Attribute;
use crate::plan::request::{ID, MARKER, Method, Request, braced_words};
use crate::plan::writes::{MOST_OPERATIONS, for_item};
use crate::plan::{IdHint, Operation, has_word, may_harm, noun, words_of};

/// These concern logins, the server itself or other systems, besides [`VOLATILE`].
const AVOIDED: &str = "signin authenticate authorize refresh passwd credential otp 2fa sso impersonate config configuration system \
    server cluster plugin extension install uninstall setup upgrade backup exec execute eval command debug maintenance actuator \
    reboot halt terminate poweroff reindex rebuild vacuum proxy";
/// Applications allow each of these only once, or only while something is left.
const GUARDED: &str = "redeem claim vote like follow join invite invitation accept book booking reserve reservation order checkout \
    pay payment purchase buy refund transfer withdraw subscribe subscription enroll apply approve confirm cancel favorite rate";
/// A member with one of these as its last word may name another item.
const NAMES: &str = "code slug sku name key email username";
/// A bare `code` may be that of one of these.
const WITH_CODES: &str = "coupon voucher promo discount giftcard invite invitation";
/// A delete of one of these needs no id.
const OWN: [&str; 5] = ["me", "account", "profile", "user", "cart"];

/// The part of a write in a group.
#[derive(Clone)]
struct Part<'a> {
    item: Concerned<'a>,
    key: String,
    /// Set for the create.
    id: Option<IdHint>,
}

/// `groups` have no read. The operations with the `taken` names belong to candidates.
pub(super) fn operations<'a>(
    mut pairing: Pairing<'a, '_>,
    groups: &[Group<'a>],
    taken: &BTreeSet<String>,
) -> Vec<Operation> {
    let document = pairing.document;
    let routes = pairing.routes.0.values().flatten().filter(|it| it.operation.method != Method::Get);
    let routes = routes
        .take_while(|it| document.spend(STEP * it.operation.path.len()))
        .filter(|it| is_harmless_write(it));
    let mut writes = BTreeMap::from_iter(routes.map(|route| (bare(route.operation).to_string(), route)));
    writes.retain(|name, _| !taken.contains(name));

    let mut groups = Vec::from_iter(groups.iter().filter(|group| writes.contains_key(&name_of(group))));
    groups.sort_by_cached_key(|group| (group.item.is_none(), rank(writes[&name_of(group)])));
    let mut parts = BTreeMap::new();
    for (number, group) in groups.into_iter().take(MOST_OPERATIONS).enumerate() {
        add_group(&mut pairing, group, format!("{{#unread{number}}}"), &mut parts);
    }

    let mut writes = Vec::from_iter(writes);
    writes.sort_by_cached_key(|(_, route)| rank(route));
    let for_own_user = [Attribute::Id, Attribute::Name].map(|usual| pairing.for_own_user(usual));
    let mut operations = Vec::new();
    for (name, route) in writes {
        let part = parts.get(&name);
        let item = part.and_then(|part| Some((part.key.clone(), part.id.clone()?)));
        if operations.len() >= MOST_OPERATIONS && item.is_none() {
            continue;
        }

        let requests = requests(&pairing, &for_own_user, route, part);
        if document.check_work().is_err() {
            break;
        }
        operations.extend((!requests.is_empty()).then_some(Operation {
            name,
            requests,
            item,
            is_raced: true,
        }));
    }
    operations
}

/// Lets other requests refer to an item of `group` by `key`.
fn add_group<'a>(
    pairing: &mut Pairing<'_, '_>,
    group: &'a Group<'a>,
    key: String,
    parts: &mut BTreeMap<String, Part<'a>>,
) {
    let own_noun = if names_signup(group.create.operation.path) { noun("user") } else { group.noun.clone() };
    pairing.targets.keys.entry(own_noun).or_insert(key.clone());
    if let Some(item) = &group.item {
        pairing.by_shape.entry(item.clone()).or_insert(key.clone());
    }

    let in_path = group.item.as_ref().and_then(|item| {
        let path = pairing.routes.first_from(item)?.path;
        Some(braced_words(path).take(item.matches('{').count()).last()?.1.trim_matches(['{', '}']))
    });
    let in_slot =
        group.steps().find_map(|step| if let IdPlace::Slot(slot) = step.id { Some(slot.name) } else { None });
    let mut id = Some(IdHint::Named(in_path.or(in_slot).into_iter().map(str::to_owned).collect()));

    for step in [&group.create].into_iter().chain(group.steps()) {
        let part =
            Part { item: Concerned { noun: &group.noun, id: step.id }, key: key.clone(), id: id.take() };
        parts.entry(bare(step.operation).to_string()).or_insert(part);
    }
}

fn requests<'a>(
    pairing: &Pairing<'a, '_>,
    for_own_user: &[Pairing<'a, '_>],
    route: &Route<'a>,
    part: Option<&Part<'_>>,
) -> Vec<Request> {
    let operation = route.operation;
    let no_item = Concerned { noun: "", id: IdPlace::Nowhere };
    let builder = pairing.requests(operation, part.map_or(no_item, |part| part.item));
    let mut all =
        if operation.method == Method::Delete { vec![builder.one(Extent::None)] } else { builder.writes() };
    if let Some(part) = part {
        let id = if part.id.is_some() { MARKER } else { &part.key };
        all.iter_mut().for_each(|request| *request = for_item(request, id));
    }

    // These come early, since no other body helps if the server wants an item that exists, or the user's own id.
    let has_other_keys = |request: &Request| request.placeholders().iter().any(|it| it.starts_with("{#own"));
    let own = for_own_user.iter().map(|it| it.request(operation, no_item, Extent::Details));
    let by_name = with_references_by_name(&all[0], &builder.targets);
    all.splice(1..1, [by_name].into_iter().chain(own.filter(has_other_keys)));

    let has_password = |request: &Request| request.body.members().iter().any(|(name, _)| is_password(name));
    all.retain(|request| creates_account(route) || !has_password(request));

    // Without an id, a delete may remove all rows.
    let is_own = words_of(operation.path).iter().any(|word| OWN.contains(&word.as_str()));
    all.retain(|request| !is_delete(route) || is_own || !request.placeholders().is_empty());
    distinct(all)
}

/// `request` with the keys of `targets` in members such as `coupon_code`.
fn with_references_by_name(request: &Request, targets: &Targets) -> Request {
    let body = request.body.edited(&mut |pointer, value| {
        let mut words = words_of(pointer.rsplit('/').next().unwrap_or_default());
        let last = words.pop_if(|last| has_word(last, NAMES));
        let nouns = match last.as_deref().filter(|_| words.is_empty()) {
            Some("email" | "username") => words_of("user"),
            Some("code") => words_of(&format!("{WITH_CODES} {}", request.path)),
            Some("sku") => words_of("product item"),
            Some(_) => words_of(&request.path),
            None => vec![words.concat()],
        };

        let key = nouns.iter().filter_map(|name| targets.keys.get(&noun(name))).find(|key| !request.has(key));
        if let Some(key) = key.filter(|key| value.is_string() && *key != ID) {
            *value = key.as_str().into();
        }
        true
    });
    Request { body, ..request.clone() }
}

fn is_delete(route: &Route<'_>) -> bool {
    route.operation.method == Method::Delete || route.verb == Some(Verb::Delete)
}

fn creates_account(route: &Route<'_>) -> bool {
    let path = route.operation.path;
    route.operation.method == Method::Post && (names_signup(path) || names_accounts(path))
}

fn is_harmless_write(route: &Route<'_>) -> bool {
    let mut words = words_of(&shape_of(route.operation.path));
    words.retain(|word| !has_word(word, "delete remove destroy") || !is_delete(route));
    words.retain(|word| word != "auth" || !creates_account(route));
    let words = words.join(" ");

    !(route.may(Verb::List) || may_harm(&words) || has_word(&words, VOLATILE) || has_word(&words, AVOIDED))
}

/// Lower is better.
fn rank<'a>(route: &Route<'a>) -> impl Ord + use<'a> {
    let path = route.operation.path;
    let shape = shape_of(path);
    let is_marginal = has_word(&shape, "admin internal") || route.operation.own["deprecated"] == true;
    let is_guarded = creates_account(route) || has_word(&shape, GUARDED);

    (is_marginal, !is_guarded, shape.matches('/').count(), path, is_delete(route))
}
