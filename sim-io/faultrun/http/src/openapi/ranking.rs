//! Orders the collections of a document: the main item of the application, then its children, then the others.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde_json::Value;

use super::document::{Document, members, shape_of};
use super::groups::Group;
use super::routes::Routes;
use crate::plan::{Candidate, has_word, noun, words_of};

/// Most applications have these beside their main item, and refer to them everywhere.
const COMMON: &str =
    "user account group role team org organization member permission tag label category type";
/// So many children precede the other collections, which have bugs too.
const MOST_CHILDREN: usize = 5;
/// The title counts as much as an eightfold number of paths.
const WEIGHT_OF_TITLE: usize = 8;
/// So many values of a document are searched for references.
const MOST_VALUES: usize = 200_000;
const LONGEST_NAME: usize = 100;

/// Lower is better.
pub(super) fn rank<'a>(routes: &Routes<'_>, group: &Group<'a>) -> impl Ord + use<'a> {
    let path = group.create.operation.path;
    let size = operations(group) + (paths_below(routes, group) + 1).ilog2() as usize;
    (is_doubtful(group), is_marginal(group), Reverse(size), shape_of(path).matches('/').count(), path)
}

/// A write to the path of an item is often only an update, or a link to an item that exists.
fn is_doubtful(group: &Group<'_>) -> bool {
    group.is_named_in_path() || group.item.is_none() && group.steps().next().is_none()
}

fn is_marginal(group: &Group<'_>) -> bool {
    let create = group.create.operation;
    has_word(&shape_of(create.path), "admin key") || create.own["deprecated"] == true
}

fn operations(group: &Group<'_>) -> usize {
    group.steps().count().min(3) + usize::from(group.list.is_some())
}

fn paths_below(routes: &Routes<'_>, group: &Group<'_>) -> usize {
    group.item.iter().flat_map(|item| routes.below(item)).take(100).count()
}

/// Moves the main item and its children to the front of `ranked`, which is in the order of [`rank`].
pub(super) fn put_main_first(
    document: &Document<'_>,
    routes: &Routes<'_>,
    ranked: &mut [(&Group<'_>, &Candidate)],
) {
    let references = references(document.root);
    let title = document.root["info"]["title"].as_str().filter(|it| it.len() <= LONGEST_NAME);
    let title = Vec::from_iter(words_of(title.unwrap_or_default()).iter().map(|word| noun(word)));

    let weight = |group: &Group<'_>| {
        let uses = 1 + paths_below(routes, group) + references.get(&group.noun).unwrap_or(&0);
        let is_in_title = title.contains(&group.noun);
        let is_common = !is_in_title && COMMON.split(' ').any(|word| noun(word) == group.noun);

        // Each operation doubles the weight, and each doubt divides it by four.
        let doubts = [is_doubtful(group), is_marginal(group), is_common, is_common];
        let doublings = operations(group) + 2 * doubts.iter().filter(|it| !**it).count();
        (uses << doublings) * if is_in_title { WEIGHT_OF_TITLE } else { 1 }
    };
    let Some(&(_, main)) = ranked.iter().min_by_key(|(group, _)| Reverse(weight(group))) else { return };

    let mut family = vec![&main.key];
    for generation in 0..MOST_CHILDREN {
        let Some(&parent) = family.get(generation) else { break };
        for (group, child) in ranked.iter() {
            let is_new = child.parents.contains(parent) && !family.contains(&&child.key);
            if is_new && !group.is_named_in_path() && family.len() <= MOST_CHILDREN {
                family.push(&child.key);
            }
        }
    }

    // The weights are only a guess, so the next best collection follows.
    let others =
        ranked.iter().filter(|(_, it)| !family.contains(&&it.key) && !main.parents.contains(&it.key));
    let runner_up = others.min_by_key(|(group, _)| Reverse(weight(group))).map(|&(_, it)| &it.key);
    family.extend(runner_up);

    ranked.sort_by_key(|(_, it)| family.iter().position(|key| **key == it.key).unwrap_or(usize::MAX));
}

/// Counts the properties and the parameters of queries by the noun that they name, as `task`, `task_id` and `taskName` do.
fn references(root: &Value) -> BTreeMap<String, usize> {
    let mut names = BTreeMap::<&str, usize>::new();
    let mut open = vec![root];
    for _ in 0..MOST_VALUES {
        let Some(value) = open.pop() else { break };
        let parameter = value["name"].as_str().filter(|_| value["in"] == "query");
        for name in members(&value["properties"]).map(|(name, _)| name).chain(parameter) {
            *names.entry(name).or_default() += 1;
        }

        let parts = value
            .as_object()
            .into_iter()
            .flat_map(|it| it.values())
            .chain(value.as_array().into_iter().flatten());
        open.extend(parts.filter(|part| part.is_object() || part.is_array()));
    }

    let mut counts = BTreeMap::new();
    // These are members of any item or list.
    let is_telling = |name: &str| {
        name.len() <= LONGEST_NAME
            && !has_word(name, "status state message page item result version url link")
    };
    for (name, count) in names {
        let mut words = words_of(name);
        if words.pop_if(|last| has_word(last, "id uuid name")).is_some() || is_telling(name) {
            *counts.entry(noun(&words.concat())).or_default() += count;
        }
    }
    counts.remove("");
    counts
}
