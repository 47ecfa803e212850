//! Compose's rules for merging the values of a later file into those of an earlier one. `extends` and `include` use them, too.
//!
//! Compose 5.5 breaks its own rules in a few cases, where we follow them: of three mounts with one target it can keep the second,
//! and within `!override` it reads `!reset null` as the text `null`.
//!
//! Not here: items of a list that replace each other, such as volumes with one target. The reader of the list keeps the last.

use std::collections::{BTreeMap, BTreeSet};

use super::problem::Result;
use super::tree::{Content, Entry, Line, Node, Tag};
use super::value::Value;

/// By default, mappings are merged by key, lists are joined, and other values are replaced.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Rule {
    Default,
    /// Also by nothing.
    Replace,
    /// Each is a list, one item, or a mapping of variables.
    Join,
    /// Each is a mapping, or a list of its keys.
    ByName,
    /// Each is a mapping, or its `context`.
    Build,
}

fn rule(path: &[&str], later: &Node) -> Rule {
    match path {
        ["services", _, "command" | "entrypoint"] | ["services", _, "healthcheck", "test"] => Rule::Replace,
        ["services", _, "environment" | "env_file" | "extra_hosts" | "tmpfs"]
        | ["x-faultrun", "environment"] => Rule::Join,
        ["services", _, "depends_on" | "networks"] => Rule::ByName,
        ["services", _, "build"] => Rule::Build,
        // Its lists are commands and choices, which a later file must be able to change.
        ["x-faultrun", ..] if matches!(*later.content, Content::List(_)) => Rule::Replace,
        _ => Rule::Default,
    }
}

/// Merges two values that stand at `path`. The tags of `later` stay, since they also apply to the files before `earlier`.
pub(crate) fn merge(earlier: &Node, later: &Node, path: &[&str]) -> Result<Node> {
    later.line.source.variables.reading.spend(earlier.expanded_bytes, &later.line)?;
    merge_settled(&settled(earlier), later, path)
}

/// Without tags, and without the values that have `!reset`.
pub(crate) fn settled(node: &Node) -> Node {
    let stays = |node: &Node| node.tag != Some(Tag::Reset);
    let content = match &*node.content {
        Content::List(items) => Content::List(items.iter().filter(|item| stays(item)).map(settled).collect()),
        Content::Map(entries) => Content::Map(
            entries
                .iter()
                .filter(|entry| stays(&entry.value))
                .map(|entry| entry.with(settled(&entry.value)))
                .collect(),
        ),
        _ => return node.clone().tagged(None),
    };
    Node::new(node.line.clone(), content)
}

fn merge_settled(earlier: &Node, later: &Node, path: &[&str]) -> Result<Node> {
    let rule = rule(path, later);
    if later.tag.is_some() || rule == Rule::Replace || earlier.is_null() {
        return Ok(later.clone());
    }
    match (rule, &*earlier.content, &*later.content) {
        (_, _, Content::Null) => Ok(earlier.clone()),
        (Rule::Join, ..) => {
            let added = items(later, &later.line);
            let tagged = added.iter().filter_map(|item| match &*item.content {
                Content::Pair(entry) if item.tag.is_some() => Some(&*entry.key),
                _ => None,
            });
            let tagged: BTreeSet<_> = tagged.collect();
            // As in Compose, a tag does not reach the items of a list.
            let earlier = match &*earlier.content {
                Content::Map(_) => &earlier.keeping(&|key| !tagged.contains(key)),
                _ => earlier,
            };
            Ok(later.with(Content::List([items(earlier, &later.line), added].concat())))
        }
        (Rule::ByName, ..) => merge_entries(&by_name(earlier, path)?, &by_name(later, path)?, path),
        (Rule::Build, ..) => merge_entries(&long_build(earlier), &long_build(later), path),
        (_, Content::Map(_), Content::Map(_)) => merge_entries(earlier, later, path),
        (_, Content::List(earlier), Content::List(items)) => {
            Ok(later.with(Content::List([&earlier[..], items].concat())))
        }
        _ => Ok(later.clone()),
    }
}

/// A key keeps its position, so that an override file does not change the addresses of hosts.
fn merge_entries(earlier: &Node, later: &Node, path: &[&str]) -> Result<Node> {
    let mut entries = earlier.entries().to_vec();
    let mut positions: BTreeMap<&str, usize> =
        earlier.entries().iter().map(|entry| &*entry.key).zip(0..).collect();
    for entry in later.entries() {
        let position = *positions.entry(&entry.key).or_insert(entries.len());
        match entries.get_mut(position) {
            Some(known) => {
                let value = merge_settled(&known.value, &entry.value, &[path, &[&*entry.key]].concat())?;
                // A mapping is reported where it is defined, and another value where it was set last.
                *known = if known.value.entries().is_empty() { entry.with(value) } else { known.with(value) };
            }
            None => entries.push(entry.clone()),
        }
    }
    Ok(earlier.with(Content::Map(entries)).tagged(later.tag))
}

/// `merged_at` tells the project whose variables the names of a mapping take.
fn items(node: &Node, merged_at: &Line) -> Vec<Node> {
    match &*node.content {
        Content::List(items) => items.clone(),
        Content::Map(entries) => entries
            .iter()
            .map(|entry| Node::new(merged_at.clone(), Content::Pair(entry.clone())).tagged(entry.value.tag))
            .collect(),
        _ => vec![node.clone()],
    }
}

fn long_build(node: &Node) -> Node {
    if matches!(*node.content, Content::Map(_)) {
        return node.clone();
    }
    node.with(Content::Map(vec![Entry {
        key: "context".into(),
        line: node.line.clone(),
        value: node.clone(),
    }]))
}

/// A list of names as the mapping that it is short for.
fn by_name(node: &Node, path: &[&str]) -> Result<Node> {
    if matches!(*node.content, Content::Map(_)) {
        return Ok(node.clone());
    }
    let defaults: &[_] = match path {
        [.., "depends_on"] => &[("condition", "service_started"), ("required", "true")],
        _ => &[],
    };
    let (mut entries, mut names) = (Vec::new(), BTreeSet::new());
    for item in items(&settled(node), &node.line) {
        let entry = |key: &str, content| Entry {
            key: key.into(),
            line: item.line.clone(),
            value: item.with(content),
        };
        let name =
            Value::of(&Entry { value: item.clone(), ..entry(path[path.len() - 1], Content::Null) }).text()?;
        let defaults = defaults.iter().map(|(key, value)| entry(key, Content::Text((*value).to_owned())));
        if names.insert(name.clone()) {
            entries.push(entry(&name, Content::Map(defaults.collect())));
        }
    }
    Ok(node.with(Content::Map(entries)))
}
