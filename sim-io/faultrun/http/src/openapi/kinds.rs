//! References whose collection a second field names, as `parentType` does for `parentId`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::document::{Schema, items};
use super::lists::Lists;
use super::scalars::{choices_of, is_in};
use crate::plan::{noun, words_of};

/// The one of the `names` that gives the kind of item to which the field `id` refers.
pub(super) fn field_for<'a>(id: &str, mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let stem = |name: &str, endings: &str| {
        let mut words = words_of(name);
        words.pop_if(|last| is_in(endings, last))?;
        Some(words).filter(|words| !words.is_empty())
    };
    let own = stem(id, "id uuid uid pk")?;

    names.find(|name| stem(name, "type kind model class").is_some_and(|other| other == own))
}

/// A value for such a field, and the key of its collection. `keys` are by noun.
pub(super) fn choose<'a>(
    kind: &Schema<'_>,
    keys: &'a BTreeMap<String, String>,
) -> Option<(Value, &'a String)> {
    let choices = choices_of(kind).into_iter().chain(items(kind.get("enum")).cloned());
    let known = choices.filter_map(|choice| {
        // A class may have its module before it, as in `Blog::Post`.
        let name = noun(choice.as_str()?.rsplit([':', '.', '\\']).next()?);
        let key = keys.get(&name).filter(|_| !name.is_empty())?;

        // A list may be empty, and another user may not let us write.
        Some(((Lists::is_key(key), name == noun("user")), choice, key))
    });
    known.min_by_key(|(doubts, ..)| *doubts).map(|(_, choice, key)| (choice, key))
}
