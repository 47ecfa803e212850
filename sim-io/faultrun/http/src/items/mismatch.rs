//! A field of an item that has a wrong value.

use serde_json::Value;

use super::record::{Record, is_empty};
use crate::plan::fields::{ItemField, NewField};

/// A field that has none of its possible values.
#[derive(Clone)]
pub(crate) struct Mismatch {
    pub(crate) field: ItemField,
    pub(crate) expected: Value,
    /// `None` if the view lacks the member.
    pub(crate) shown: Option<Value>,
    /// Whether it has its value from before an acknowledged update.
    pub(crate) is_outdated: bool,
    /// Whether the new version may have changed the field on purpose.
    pub(crate) is_doubtful: bool,
}

impl Mismatch {
    /// `None` if the new version does not have `field` in that form.
    pub(crate) fn new(
        field: &ItemField,
        expected: Value,
        record: &Record,
        is_upgraded: bool,
    ) -> Option<Self> {
        let shown = field.place.as_ref().and_then(|place| record.at(place).next().cloned());
        let is_doubtful = match field.in_new_version {
            _ if !is_upgraded => false,
            NewField::Dropped => return None,
            NewField::Kept => false,
            NewField::Emptied => true,
            NewField::Unknown => !shown.as_ref().is_some_and(is_empty),
        };
        Some(Self { field: field.clone(), expected, shown, is_outdated: false, is_doubtful })
    }

    /// Whether no ordinary work of a server explains it, as it may explain another number.
    pub(crate) fn is_damage(&self) -> bool {
        let is_own_text = self.expected.as_str().is_some_and(crate::plan::markers::has_marker);
        is_own_text || self.shown.as_ref().is_none_or(is_empty)
    }
}
