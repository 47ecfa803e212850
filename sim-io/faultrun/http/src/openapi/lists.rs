//! The lists from which the id of a parent can be taken, where the client cannot create that parent.
//!
//! A path and a body each get a lookup of their own, since one may want the name of an item and the other its number.

use std::collections::BTreeMap;

use super::bodies::noun;
use super::document::{Document, Operation, STEP, shape_of, url_part};
use crate::plan::request::{Request, braced_words};
use crate::plan::{IdHint, Lookup};

#[derive(Default)]
pub(super) struct Lists {
    pub(super) lookups: Vec<Lookup>,
    /// Their keys: by the shape of an item's path, and by noun.
    pub(super) by_shape: BTreeMap<String, String>,
    pub(super) by_noun: BTreeMap<String, String>,
}

impl Lists {
    /// `request` is that of the operation `list`, whose path has no parameters.
    pub(super) fn add(&mut self, document: &Document<'_>, list: Operation<'_>, request: &Request) {
        let shape = shape_of(list.path);
        let name = shape.rsplit('/').next().unwrap_or_default();

        let item = format!("{shape}/{{}}");
        let below =
            document.operations.range(item.clone()..).next().filter(|(other, _)| other.starts_with(&item));
        if let Some(operation) = below.and_then(|(_, operations)| operations.first())
            && let Some((_, braced)) = braced_words(operation.path).next()
            && document.spend(STEP * operation.path.len())
        {
            let parameter = braced.trim_matches(['{', '}']);
            let described = document.parameters(*operation, "path").get(parameter).copied();
            let example = described.and_then(|it| document.schema(it).given()).and_then(url_part);

            let key = self.push(request, IdHint::Named(vec![parameter.to_owned()]), example);
            self.by_shape.insert(item, key);
        }

        // `/version` and `/status` are no lists, and the properties with their names no references.
        let is_plural = name.ends_with('s') && !name.ends_with("us") && !name.ends_with("ss");
        if is_plural && !self.by_noun.contains_key(&noun(name)) {
            let key = self.push(request, IdHint::Anywhere, None);
            self.by_noun.insert(noun(name), key);
        }
    }

    /// Returns its key.
    fn push(&mut self, list: &Request, id: IdHint, example: Option<String>) -> String {
        let key = format!("{{#listed{}}}", self.lookups.len());
        self.lookups.push(Lookup {
            key: key.clone(),
            list: list.clone(),
            id,
            fallback: example.map(Into::into),
            found: None,
        });
        key
    }

    /// Whether `key` is that of a lookup, and not of a collection.
    pub(super) fn is_key(key: &str) -> bool {
        key.starts_with("{#listed")
    }
}
