//! The items to which the operations of a document refer.
//!
//! No read says which value is the id of such an item. So each has several guesses, from the answer to its create and from its new row.

use std::collections::BTreeMap;

use serde_json::Value;

use super::effect::{Effect, WrittenRow};
use crate::client::call::Call;
use crate::context::database::Row;
use crate::items::store::origin;
use crate::plan::request::{Request, Values, braced_words, text_of};
use crate::plan::{IdHint, noun, words_of};

/// The items by their keys.
#[derive(Clone, Default)]
pub(super) struct References(pub(super) BTreeMap<String, Referent>);

#[derive(Clone)]
pub(super) struct Referent {
    /// The guesses for a path, the best first.
    ids: Vec<Value>,
    row: Row,
}

impl Referent {
    pub(super) fn with_id(id: Option<Value>) -> Self {
        Self { ids: Vec::from_iter(id), row: Row::new() }
    }

    /// The item that `call` has created with this `marker`.
    pub(super) fn created(call: &Call, effect: &Effect, hint: &IdHint, marker: &str) -> Self {
        let written = own_row(effect, &call.shown.path, marker);
        let row = written.and_then(WrittenRow::now).cloned().unwrap_or_default();
        let parameter = if let IdHint::Named(names) = hint { names.last() } else { None };

        let mut answered = origin(call, marker).map(|it| it.ids(&it.guesses(hint))).unwrap_or_default();
        // Any answer gives the marker as its last guess.
        let last = answered.pop_if(|id| id == marker);
        let mut answered = answered.into_iter();
        let columns = parameter.into_iter().chain(written.into_iter().flat_map(|it| &it.table.key));
        let stored = columns.filter_map(|name| column_for(&row, name));

        let mut ids = Vec::new();
        for id in answered.next().into_iter().chain(stored).chain(answered).chain(last) {
            if ids.iter().all(|known| text_of(known) != text_of(&id)) {
                ids.push(id);
            }
        }
        Self { ids, row }
    }

    /// Its guess with this `rank`, or else its best. A `member` of a body, such as `coupon_code`, may name a column.
    fn guess(&self, member: Option<&str>, rank: usize) -> Option<Value> {
        let named = member.and_then(|name| column_for(&self.row, name));
        let others = self.ids.iter().filter(|id| named.as_ref() != Some(id));
        let all = Vec::from_iter(named.iter().chain(others));

        all.get(rank).or(all.first()).copied().cloned()
    }
}

impl References {
    /// `template` with the guesses of this `rank` for its keys, and for the parameters of its path that are not among the `known`.
    pub(super) fn bind(&self, template: &Request, rank: usize, known: &Values) -> Request {
        let body = template.body.edited(&mut |pointer, value| {
            let referent = value.as_str().and_then(|key| self.0.get(key));
            if let Some(id) = referent.and_then(|it| it.guess(pointer.rsplit('/').next(), rank)) {
                *value = id;
            }
            true
        });

        let mut open = template.placeholders();
        let is_parameter = |name: &String| braced_words(&template.path).any(|(_, it)| it == name);
        open.retain(|name| name.starts_with("{#") || is_parameter(name) && !known.contains_key(name));
        // Many tables have a row 1.
        let id_of = |name: &String| self.0.get(name).and_then(|it| it.guess(None, rank)).unwrap_or(1.into());

        Request { body, ..template.clone() }
            .filled(&open.iter().map(|name| (name.clone(), id_of(name))).collect())
    }
}

/// A create may also add rows for the parts of its item, or for its owner.
fn own_row<'a>(effect: &'a Effect, path: &str, marker: &str) -> Option<&'a WrittenRow> {
    let names = Vec::from_iter(path.rsplit('/').map(noun).filter(|name| !name.is_empty()));
    effect.changed().filter(|row| row.is_added()).min_by_key(|row| {
        let named = names.iter().position(|name| noun(&row.table.name).ends_with(name));
        let mut values = row.now().into_iter().flat_map(Row::values).flatten();
        (named.unwrap_or(usize::MAX), !values.any(|value| value.contains(marker)))
    })
}

/// The value of the column `name`, or of the one that its last word names.
fn column_for(row: &Row, name: &str) -> Option<Value> {
    let words = words_of(name);
    let named = |wanted: &str| row.iter().find(|(column, _)| words_of(column).concat() == wanted)?.1.clone();
    let text = named(&words.concat()).or_else(|| named(words.last()?))?;

    let number = text.parse::<i64>().ok().filter(|number| number.to_string() == text);
    Some(number.map_or(text.into(), Value::from))
}
