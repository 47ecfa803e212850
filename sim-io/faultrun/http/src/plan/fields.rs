//! The fields of an item: what writes put into them, and where a view shows them.
//!
//! Not here: learning and comparing them (`load::http::fields`).

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A value that a request has sent, and that a view has shown again without faults.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ItemField {
    /// Its name in the request.
    pub name: String,
    /// Where the view has it. `None`: anywhere, as in a page of HTML.
    pub place: Option<Place>,
    /// The keys of the other fields of the view. If a new version moves this one, their values do not stand in for it.
    pub siblings: Vec<String>,
    /// Whether the view has exactly what was sent, and not, say, with capitals or in markup.
    pub is_exact: bool,
    /// The template of a value by which the item is recognised.
    pub key: Option<Value>,
    pub created: Assignment,
    pub updated: Assignment,
    pub in_new_version: NewField,
}

/// The keys that lead to a value in an item, as in `/author/name`. Arrays add no step, since their order may change.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Place(pub String);

/// What one kind of write does to a field.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Assignment {
    /// The field may have any value afterwards.
    Unknown,
    Keeps,
    /// The value is a template, with the placeholders of the request.
    Sets(Value),
}

/// A field on a fresh installation of the new version.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum NewField {
    /// There is no such installation, or it does not work.
    Unknown,
    Kept,
    /// The view lacks it, or has it in another form.
    Dropped,
    /// The view has the member without the value, which may be a defect.
    Emptied,
}

impl ItemField {
    /// A field that the create sets to `template`.
    pub fn new(name: &str, place: Option<Place>, template: &Value) -> Self {
        Self {
            name: name.to_owned(),
            place,
            siblings: Vec::new(),
            is_exact: false,
            key: None,
            created: Assignment::Sets(template.clone()),
            updated: Assignment::Unknown,
            in_new_version: NewField::Unknown,
        }
    }

    /// Stops the comparisons of its value. It still serves as a key.
    pub fn forget(&mut self) {
        self.created = Assignment::Unknown;
        self.updated = Assignment::Unknown;
    }

    /// Whether it is a member of JSON whose value is compared.
    pub fn is_compared_member(&self) -> bool {
        let is_member = self.place.as_ref().is_some_and(|place| !place.0.is_empty());
        is_member && self.created != Assignment::Unknown
    }
}

/// An item that a request of `setup` has created, as the list shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Fixture {
    /// As in `POST /notes`.
    pub request: String,
    pub fields: Vec<ItemField>,
}
