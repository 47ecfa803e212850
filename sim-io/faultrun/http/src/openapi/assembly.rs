//! Puts the pages, the collections and the further writes of a document together, each collection after its parents.

use std::collections::{BTreeMap, BTreeSet};

use super::access::access;
use super::bodies::{Extent, Targets};
use super::document::Document;
use super::groups::{self, Group, IdPlace};
use super::lists::{self, Lists};
use super::pairing::{Concerned, Pairing, bare, name_of};
use super::routes::Routes;
use super::{ranking, unread};
use crate::plan::identity::{Attribute, Identity};
use crate::plan::request::{MARKER, Method, Request, VALUE, braced_words};
use crate::plan::{Api, Candidate, Lookup, Operation, Source};

/// The pilot run tries fewer.
const MOST_COLLECTIONS: usize = 100;
const MOST_PAGES: usize = 100;
const MOST_PARENTS: usize = 4;

pub(super) fn api(document: &Document<'_>) -> Result<Api, String> {
    let mut api = Api { base: document.base(), ..Api::default() };
    let routes = &Routes::of(document);
    let (groups, unread_groups) = usable_groups(document, routes, &mut api.unused);
    let mut pairing =
        Pairing { document, routes, by_shape: BTreeMap::new(), targets: Targets::default(), own: None };
    let no_item = Concerned { noun: "", id: IdPlace::Nowhere };
    let mut reads: Vec<_> =
        document.all().filter(|it| it.method == Method::Get && !it.path.contains('{')).collect();
    reads.sort_by_key(|read| read.path.matches('/').count());
    reads.truncate(MOST_PAGES);
    let pages = Vec::from_iter(reads.iter().map(|read| pairing.request(*read, no_item, Extent::None)));
    let fixed = |page: Request| {
        braced_words(&page.path).fold(page.path.clone(), |path, (_, it)| path.replace(it, "1"))
    };
    api.pages = pages.into_iter().map(fixed).collect();
    document.check_work()?;

    let mut lists = Lists::default();
    reads
        .iter()
        .zip(&api.pages)
        .for_each(|(read, page)| lists.add(document, routes, *read, &Request::get(page)));
    pairing.by_shape = lists.by_shape;
    pairing.targets.keys = lists.by_noun;
    api.lookups = lists.lookups;
    api.access = access(document);
    for (number, group) in groups.iter().enumerate().rev() {
        if group.item.is_some() || group.steps().next().is_some() {
            pairing.by_shape.extend(group.item.clone().map(|item| (item, key(number))));
            pairing.targets.keys.insert(group.noun.clone(), key(number));
            pairing
                .targets
                .links
                .extend(link(document, group, &key(number)).map(|it| (group.noun.clone(), it)));
        }
    }

    let for_own_user = [Attribute::Name, Attribute::Id].map(|usual| pairing.for_own_user(usual));
    let all = (0..)
        .zip(&groups)
        .map(|(at, group)| (key(at), with_variants(pairing.candidate(key(at), group), group, &for_own_user)));
    let all = BTreeMap::from_iter(all.take_while(|_| document.check_work().is_ok()));
    api.unused.extend(groups[all.len()..].iter().map(|group| (name_of(group), Api::TOO_MANY)));
    add_in_order(&pairing, &groups, &all, &mut api);

    let mut taken = BTreeSet::new();
    for group in &groups {
        let steps = group.steps().chain([&group.create]).map(|step| step.operation);
        taken.extend(steps.chain(pairing.actions(group)).map(|it| bare(it).to_string()));
    }
    // An action looks like the create of a collection without a read.
    let actions = &BTreeSet::from_iter(unread_groups.iter().map(name_of)) & &taken;
    api.unused.retain(|(name, _)| !actions.contains(name));
    api.operations = unread::operations(pairing, &unread_groups, &taken);

    let of_collection =
        |it: &Candidate| Some(Lookup::new(it.key.clone(), Source::List(it.list.clone()?, it.id.clone())));
    api.lookups.extend(api.candidates.iter().filter_map(of_collection));
    api.lookups.splice(..0, lists::of_login(&api.pages));
    let variants = || api.candidates.iter().flat_map(|it| it.as_own.iter().chain([it]));
    let keys = BTreeSet::from_iter(api.operations.iter().flat_map(Operation::keys));
    api.lookups
        .retain(|lookup| keys.contains(&lookup.key) || variants().any(|it| it.parents.contains(&lookup.key)));
    Ok(api)
}

/// Adds `all` candidates to `api`, the main one first, but each after its parents.
fn add_in_order(
    pairing: &Pairing<'_, '_>,
    groups: &[Group<'_>],
    all: &BTreeMap<String, Candidate>,
    api: &mut Api,
) {
    let ranked = groups.iter().zip((0..all.len()).map(|at| &all[&key(at)]));
    let (mut complete, incomplete): (Vec<_>, Vec<_>) = ranked
        .partition(|(_, it)| it.parents.iter().filter_map(|key| all.get(key)).chain([*it]).all(is_complete));
    ranking::put_main_first(pairing.document, pairing.routes, &mut complete);

    for (_, candidate) in complete.iter().chain(&incomplete) {
        if add_after_parents(&candidate.key, all, &mut Vec::new(), &mut api.candidates).is_none() {
            api.unused.push((candidate.name.clone(), "their parents cannot be created first"));
        }
    }
    for candidate in &mut api.candidates {
        candidate.is_main = complete.first().is_some_and(|(_, main)| main.key == candidate.key);
    }
}

/// Adds a variant for each of the `pairings` that puts the user who is logged in into the create.
fn with_variants<'a>(mut candidate: Candidate, group: &Group<'a>, pairings: &[Pairing<'a, '_>]) -> Candidate {
    let item = Concerned { noun: &group.noun, id: group.create.id };
    let mut seen = Vec::new();
    for pairing in pairings {
        let placeholders = pairing.request(group.create.operation, item, Extent::None).placeholders();
        if seen.contains(&placeholders) || !Identity::all().any(|it| placeholders.contains(&it.key())) {
            break;
        }
        seen.push(placeholders);
        candidate.as_own.push(pairing.candidate(candidate.key.clone(), group));
    }
    candidate
}

/// The address of the item with this `key`, unless its path has further parameters. Servers look only at its path.
fn link(document: &Document<'_>, group: &Group<'_>, key: &str) -> Option<String> {
    let path = group.read.filter(|read| matches!(read.id, IdPlace::Path))?.operation.path;
    let [(_, parameter)] = Vec::from_iter(braced_words(path))[..] else { return None };

    Some(format!("http://localhost{}{}", document.base(), path.replace(parameter, key)))
}

/// Whether it has a create whose path needs no value from the user.
fn is_complete(candidate: &Candidate) -> bool {
    let is_known = |(_, name): (_, &str)| name.starts_with("{#") || [MARKER, VALUE].contains(&name);
    candidate.creates.first().is_some_and(|create| braced_words(&create.path).all(is_known))
        || candidate.as_own.iter().any(is_complete)
}

fn key(number: usize) -> String {
    format!("{{#{number}}}")
}

/// The usable groups, the most promising first, and those that lack a read.
fn usable_groups<'a>(
    document: &Document<'a>,
    routes: &Routes<'a>,
    unused: &mut Vec<(String, &'static str)>,
) -> (Vec<Group<'a>>, Vec<Group<'a>>) {
    let mut unread = Vec::new();
    let mut usable = Vec::new();
    for group in groups::all(document, routes) {
        match group.objection() {
            Some(why) => {
                unused.push((name_of(&group), why));
                unread.extend(Some(group).filter(Group::is_unread));
            }
            None => usable.push(group),
        }
    }

    usable.sort_by_cached_key(|group| ranking::rank(routes, group));
    let further = usable.split_off(usable.len().min(MOST_COLLECTIONS));
    unused.extend(further.iter().map(|group| (name_of(group), Api::TOO_MANY)));
    (usable, unread)
}

/// Returns the keys of the candidate and of all its parents. `None` if they form a cycle.
fn add_after_parents(
    key: &str,
    all: &BTreeMap<String, Candidate>,
    children: &mut Vec<String>,
    ordered: &mut Vec<Candidate>,
) -> Option<Vec<String>> {
    if Lists::is_key(key) {
        return Some(vec![key.to_owned()]);
    }
    if !ordered.iter().any(|other| other.key == key) {
        if children.len() > MOST_PARENTS || children.iter().any(|child| child == key) {
            return None;
        }
        let mut candidate = all.get(key)?.clone();
        let mut parents = BTreeSet::new();
        children.push(key.to_owned());
        for parent in &candidate.parents {
            parents.extend(add_after_parents(parent, all, children, ordered)?);
        }
        children.pop();
        candidate.parents = parents.into_iter().collect();
        ordered.push(candidate);
    }
    let added = ordered.iter().find(|other| other.key == key)?;
    Some(added.parents.iter().chain([&added.key]).cloned().collect())
}
