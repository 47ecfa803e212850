//! Counts how often a list has an item. A mention of its marker need not be a copy.
//!
//! | a further element has the item's key | it is |
//! |---|---|
//! | at another place than usual, as in `parent.title` | a reference |
//! | under another id, in the same array or with the same members | a copy |
//! | under the same id or none, in another array or on another page | a repeat, as under `pinned` |
//! | under the same id or none, in the same array | a copy, or a repeat if a flag or a label gives it another role |
//!
//! A page of HTML has no ids, so each of its sections is counted alone.
//!
//! Not here: whether a repeat is the design of the list, or may be a copy too (`repeats`).

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use serde_json::Value;

use super::record::{Record, is_id_of};
use crate::plan::fields::Place;
use crate::plan::has_word;
use crate::plan::learned::Repeat;
use crate::plan::markers::{has_marker, markers_in};
use crate::plan::request::text_of;

const LIST_TAGS: [&str; 3] = ["ul", "ol", "table"];
const REGION_TAGS: [&str; 5] = ["section", "aside", "nav", "header", "footer"];

/// An element of an outermost array.
pub(crate) struct Element {
    pub(crate) page: usize,
    /// The keys that lead to its array.
    pub(crate) section: String,
    pub(crate) record: Rc<Record>,
}

/// The part of a list that stands for one item: an element, or a member of a group that the element holds.
#[derive(Clone)]
pub(crate) struct Entry<'a> {
    pub(crate) element: &'a Element,
    pub(crate) json: &'a Value,
    /// The array within the element that has it.
    pub(crate) group: Option<&'a Value>,
    pub(crate) ids: Vec<String>,
}

impl<'a> Entry<'a> {
    pub(crate) fn whole(element: &'a Element) -> Self {
        let json = &element.record.json;
        Self { element, json, group: None, ids: ids_in(json) }
    }

    /// The entries of `element` that have a key at `place`.
    pub(crate) fn find(element: &'a Element, place: &Place, is_key: &dyn Fn(&Value) -> bool) -> Vec<Self> {
        let steps = Vec::from_iter(place.0.split('/').skip(1));
        Self::whole(element).descend(&element.record.json, &steps, is_key)
    }

    fn descend(self, json: &'a Value, steps: &[&str], is_key: &dyn Fn(&Value) -> bool) -> Vec<Self> {
        let Some((step, rest)) = steps.split_first() else {
            return Vec::from_iter(is_key(json).then_some(self));
        };

        let mut found = Vec::new();
        for item in json.as_array().into_iter().flatten() {
            let entry = Self { element: self.element, json: item, group: Some(json), ids: ids_in(item) };
            found.extend(entry.descend(item, steps, is_key));
        }
        for (key, member) in json.as_object().into_iter().flatten() {
            let is_id = *step == "*" && is_id_of(key, member);
            if is_id || key == step {
                let mut entry = self.clone();
                entry.ids.extend(is_id.then(|| key.clone()).into_iter().chain(ids_in(member)));
                found.extend(entry.descend(member, rest, is_key));
            }
        }
        found
    }

    fn members(&self) -> impl Iterator<Item = (&'a String, &'a Value)> {
        self.json.as_object().into_iter().flatten()
    }

    /// Whether their ids count the same kind of thing. An event about an item has an id of its own.
    fn has_type_of(&self, other: &Self) -> bool {
        let names = |entry: &Self| BTreeSet::from_iter(entry.members().map(|(name, _)| name));
        self.element.section == other.element.section || names(self) == names(other)
    }

    fn shares_array_with(&self, other: &Self) -> bool {
        let array = |it: &Self| (it.element.page, &it.element.section, it.group.map(std::ptr::from_ref));
        array(self) == array(other)
    }

    /// Its flags and labels. Numbers and times are left out, since a copy may get its own.
    fn labels(&self) -> BTreeSet<(&'a String, String)> {
        // Without a known id, any word may be one.
        let is_label = |text: &str| !self.ids.is_empty() && !text.contains(|it: char| it.is_ascii_digit());
        let labels = self.members().filter(|(_, it)| it.is_boolean() || it.as_str().is_some_and(is_label));
        labels.map(|(name, value)| (name, value.to_string())).collect()
    }

    /// The markers of the items that it joins.
    fn joined(&self) -> BTreeSet<String> {
        markers_in(&text_of(self.json)).map(str::to_owned).collect()
    }

    fn repeats_of(&self, other: &Self) -> Vec<Repeat> {
        let key = |entry: &Self| entry.element.section.rsplit('/').next().unwrap_or_default().to_owned();
        let mut keys = [self, other].map(key);
        keys.sort();
        // A key with digits, such as a date, is another one in the next run.
        let is_constant = |key: &String| !key.contains(|it: char| it.is_ascii_digit());

        if self.joined() != other.joined() {
            return Vec::new();
        }
        let is_same_item = self.has_type_of(other) || !self.ids.is_empty() && self.ids == other.ids;
        if !is_same_item {
            let have_ids = !self.ids.is_empty() && !other.ids.is_empty();
            return Vec::from_iter(have_ids.then_some(Repeat::OtherIds(keys)));
        }

        if self.element.section != other.element.section {
            let both = keys.iter().all(is_constant).then(|| Repeat::Sections(keys.clone()));
            let of_key = |key: String| if is_constant(&key) { Repeat::Section(key) } else { Repeat::Group };
            keys.map(of_key).into_iter().chain(both).collect()
        } else if self.element.page == other.element.page && !self.shares_array_with(other) {
            vec![Repeat::Group]
        } else {
            (&self.labels() ^ &other.labels())
                .into_iter()
                .map(|(name, _)| Repeat::Label(name.clone()))
                .collect()
        }
    }
}

fn ids_in(json: &Value) -> Vec<String> {
    let members = json.as_object().into_iter().flatten();
    members.filter(|(name, _)| has_word(name, "id uid uuid guid pk")).map(|(_, id)| text_of(id)).collect()
}

/// How many items the `entries` with one key stand for.
pub(crate) fn count(entries: &[Entry<'_>]) -> usize {
    if entries.len() < 2 {
        return entries.len();
    }

    let copies_of = |entry: &Entry<'_>| {
        let peers = entries.iter().filter(|other| other.has_type_of(entry) && !other.ids.is_empty());
        let ids = BTreeSet::from_iter(peers.map(|other| &other.ids));

        let role = (entry.labels(), entry.joined());
        let repetitions = entries
            .iter()
            .filter(|other| other.shares_array_with(entry) && (other.labels(), other.joined()) == role);
        ids.len().max(repetitions.count())
    };
    entries.iter().map(copies_of).max().unwrap_or(0)
}

/// The differences between the `entries` with one key that [`count`] takes for one item.
pub(crate) fn repeats(entries: &[Entry<'_>]) -> BTreeSet<Repeat> {
    let with_earlier =
        |(index, entry)| entries[..index].iter().flat_map(move |it: &Entry<'_>| it.repeats_of(entry));
    entries.iter().enumerate().flat_map(with_earlier).collect()
}

/// The mentions of `marker` in each section of a page that has any. Sections that look alike count as one, since each item may have its own.
pub(crate) fn counts_in_text(page: &str, marker: &str) -> Vec<usize> {
    let is_constant = |word: &&str| !word.contains(|it: char| it.is_ascii_digit());
    let mut mentions = BTreeMap::<String, usize>::new();
    let mut open = Vec::new();
    let mut heading = "";

    for piece in page.split('<') {
        let (tag, text) = piece.split_once('>').unwrap_or_default();
        let name = tag.split_whitespace().next().unwrap_or_default();
        match name.strip_prefix('/') {
            Some(name) if LIST_TAGS.contains(&name) || REGION_TAGS.contains(&name) => drop(open.pop()),
            Some(_) => {}
            None => {
                if LIST_TAGS.contains(&name) {
                    let words = tag.split_whitespace().chain(heading.split_whitespace());
                    open.push(String::from_iter(words.filter(is_constant)));
                } else if REGION_TAGS.contains(&name) {
                    open.push(String::from_iter(tag.split_whitespace().filter(is_constant)));
                }
                // The heading of the whole page is `h1`, which may precede only the first of many lists.
                heading = if matches!(name, "h2" | "h3" | "h4") && !has_marker(text) { text } else { "" };
            }
        }

        if piece.contains(marker) {
            *mentions.entry(open.join("/")).or_default() += piece.matches(marker).count();
        }
    }
    mentions.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_of_a_page_are_counted_alone() {
        for (page, expected) in [
            ("@ and @", 2),
            ("<ul><li>@<li>@</ul>", 2),
            ("<section id=n1><h2>@</h2></section><section id=n2><h2>@</h2></section>", 2),
            ("<h1>Notes</h1><table><td>@</table><table><td>@</table>", 2),
            ("<aside>@</aside><p>@</p>", 1),
            ("<h2>All</h2><ul><li>@</ul><h2>Overdue</h2><ul><li>@</ul>", 1),
            ("<ul class=pinned><li>@</ul><ul><li>@</ul>", 1),
        ] {
            let counts = counts_in_text(&page.replace('@', "frq10001"), "frq10001");
            assert_eq!(counts, vec![expected; 2 / expected], "{page}");
        }
    }
}
