//! Compares what a view shows of an item with the values that the writes of that item allow.
//!
//! ```text
//!   writes ──► the possible values of each field ──┐
//!   answer ──► the records that have a key ────────┴──► mismatches
//! ```
//!
//! Invariant: each field has its own possible values, since a write with an unknown outcome may have changed only some.
//!
//! Not here: which fields a view has (`learning`), and whether the item must exist (`item`).

use std::rc::Rc;

use serde_json::Value;

use super::identity::{Element, Entry};
use super::item::{Item, State};
use super::mismatch::Mismatch;
use super::record::{Record, is_same};
use crate::plan::fields::{Assignment, ItemField};
use crate::plan::learned::View;
use crate::plan::request::{MARKER, UUID, VALUE, Values, filled_json, text_of};

/// A value that a request has sent.
pub(crate) struct Written {
    pub(crate) value: Value,
    /// The words in it that only this item has, in lower case.
    words: Vec<String>,
}

impl Written {
    pub(crate) fn new(template: &Value, values: &Values) -> Self {
        let text = template.as_str().unwrap_or_default();
        let unique = [MARKER, VALUE, UUID].into_iter().filter(|placeholder| text.contains(placeholder));
        let words = unique.filter_map(|placeholder| values.get(placeholder)).map(text_of).collect();

        Self { value: filled_json(template, values), words }
    }

    pub(crate) fn is_unique_text(&self) -> bool {
        !self.words.is_empty()
    }

    /// Whether `shown` is this value. Unless it must be exact, it may have capitals, or further text around the unique words.
    pub(crate) fn agrees_with(&self, shown: &Value, is_exact: bool) -> bool {
        if is_same(&self.value, shown) {
            return true;
        }
        if is_exact {
            return false;
        }

        let shown = text_of(shown).to_ascii_lowercase();
        if self.is_unique_text() {
            self.words.iter().all(|word| shown.contains(word))
        } else {
            text_of(&self.value).eq_ignore_ascii_case(&shown)
        }
    }

    fn has_words_in(&self, record: &Record) -> bool {
        self.words.iter().all(|word| record.lowercase.contains(word))
    }

    /// Whether `record` has it as `field`. Another version may have moved or renamed the member.
    pub(crate) fn is_in(&self, record: &Record, field: &ItemField, is_upgraded: bool) -> bool {
        let agrees = |shown: &Value| self.agrees_with(shown, field.is_exact);
        match &field.place {
            None if self.is_unique_text() => self.has_words_in(record),
            Some(place) if !is_upgraded || record.at(place).next().is_some() => record.at(place).any(agrees),
            _ => {
                record.leaves().iter().any(|leaf| !field.siblings.contains(&leaf.name) && agrees(&leaf.value))
            }
        }
    }
}

/// Finds one item in the answers of one view.
pub(crate) struct Matcher<'a> {
    item: &'a Item,
    view: &'a View,
    /// The values of the placeholders in its create, and in its update.
    created: Values,
    updated: Values,
    keys: Vec<(&'a ItemField, Written)>,
    is_upgraded: bool,
}

impl<'a> Matcher<'a> {
    /// `shared` has the values that all items use, such as the ids of parents.
    pub(crate) fn new(item: &'a Item, view: &'a View, shared: &Values, is_upgraded: bool) -> Self {
        let [created, updated] =
            [State::Created, State::Updated].map(|state| item.values_with(state, shared));

        let mut keys = Vec::new();
        for field in &view.fields {
            if let Some(template) = &field.key {
                keys.extend([&created, &updated].map(|values| (field, Written::new(template, values))));
            }
        }
        Self { item, view, created, updated, keys, is_upgraded }
    }

    /// Whether `record` has a key of the item.
    pub(crate) fn is_in(&self, record: &Record) -> bool {
        self.keys.iter().any(|(field, key)| match key.is_unique_text() {
            true => key.has_words_in(record),
            false => key.is_in(record, field, self.is_upgraded),
        })
    }

    /// The entries of `element` that have a key of the item at its usual place. Any other mention refers to the item.
    pub(crate) fn entries<'b>(&self, element: &'b Element) -> Vec<Entry<'b>> {
        let mut entries: Vec<Entry<'b>> = Vec::new();
        for (field, key) in &self.keys {
            let Some(place) = &field.place else { continue };
            for entry in Entry::find(element, place, &|shown| key.agrees_with(shown, false)) {
                if entries.iter().all(|known| !std::ptr::eq(known.json, entry.json)) {
                    entries.push(entry);
                }
            }
        }

        // If the element is the item, its arrays hold parts of it, such as tags or versions.
        if let Some(whole) = entries.iter().position(|entry| entry.group.is_none()) {
            return vec![entries.swap_remove(whole)];
        }
        entries
    }

    /// `records` are those that have the item.
    pub(crate) fn state(&self, records: &[Rc<Record>]) -> State {
        let new_value = self.item.value(State::Updated);
        if records.iter().any(|record| record.lowercase.contains(&new_value)) {
            State::Updated
        } else if records.is_empty() {
            State::Absent
        } else {
            State::Created
        }
    }

    /// The mismatches of the record that has the fewest. The others may only refer to the item.
    pub(crate) fn mismatches(&self, records: &[Rc<Record>]) -> Vec<Mismatch> {
        let of_record = |record: &Rc<Record>| {
            Vec::from_iter(self.view.fields.iter().filter_map(|field| self.mismatch(field, record)))
        };
        records.iter().map(of_record).min_by_key(Vec::len).unwrap_or_default()
    }

    fn mismatch(&self, field: &ItemField, record: &Record) -> Option<Mismatch> {
        let is_shown = |written: &Written| written.is_in(record, field, self.is_upgraded);
        let mut possible = self.possible_values(field)?;
        if possible.iter().any(is_shown) {
            return None;
        }

        let mismatch = Mismatch::new(field, possible.pop()?.value, record, self.is_upgraded)?;
        let was_updated =
            self.item.is_acknowledged(State::Updated) && matches!(field.updated, Assignment::Sets(_));
        let has_first_value = match &field.created {
            Assignment::Sets(template) => is_shown(&Written::new(template, &self.created)),
            Assignment::Unknown | Assignment::Keeps => !mismatch.is_doubtful,
        };

        let is_outdated = was_updated && has_first_value;
        Some(Mismatch { is_outdated, is_doubtful: mismatch.is_doubtful && !is_outdated, ..mismatch })
    }

    /// The values that `field` may have after the writes of the item. `None`: any.
    fn possible_values(&self, field: &ItemField) -> Option<Vec<Written>> {
        let mut possible: Option<Vec<Written>> = None;
        for write in &self.item.writes {
            let (assignment, values) = match write.effect {
                State::Created => (&field.created, &self.created),
                State::Updated => (&field.updated, &self.updated),
                State::Absent => (&Assignment::Unknown, &self.updated),
            };
            match assignment {
                Assignment::Keeps => {}
                Assignment::Unknown => possible = None,
                Assignment::Sets(template) if write.is_acknowledged => {
                    possible = Some(vec![Written::new(template, values)]);
                }
                Assignment::Sets(template) => {
                    possible.iter_mut().for_each(|earlier| earlier.push(Written::new(template, values)));
                }
            }
        }
        possible
    }
}
