//! Says what each operation concerns, and what its path says that it does.
//!
//! | paths | subject | verb |
//! |---|---|---|
//! | `/notes`, `/note/` | the notes | |
//! | `/notes/delete`, `/deleteNote`, `/notes.delete` | the notes | delete |
//! | `/notes/{id}`, `/note/by-id/{id}` | one note | |
//! | `/notes/{id}/delete`, `/notes/delete/{id}`, `/notes/{id}:delete` | one note | delete |

use std::collections::BTreeMap;

use super::document::{Document, Operation};
use crate::plan::request::Method;
use crate::plan::{noun, words_of};

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Verb {
    Create,
    /// Creates or updates.
    Save,
    /// Reads one item, or all.
    Read,
    List,
    Update,
    Delete,
    /// Does to several items what its method says.
    Batch,
}

const VERBS: [(Verb, &str); 7] = [
    (Verb::Create, "create add new insert"),
    (Verb::Save, "save upsert"),
    (Verb::Read, "get show fetch retrieve describe detail info"),
    (Verb::List, "list all filter search query find"),
    (Verb::Update, "update edit modify patch"),
    (Verb::Delete, "delete remove destroy del"),
    (Verb::Batch, "batch bulk"),
];

#[derive(Copy, Clone)]
pub(super) struct Route<'a> {
    pub(super) operation: Operation<'a>,
    pub(super) verb: Option<Verb>,
}

impl Route<'_> {
    /// Whether its method and its verb fit the `purpose`. A `GET` never writes.
    pub(super) fn may(&self, purpose: Verb) -> bool {
        use {Method as M, Verb as V};
        matches!(
            (purpose, self.operation.method, self.verb),
            (V::Create, M::Post | M::Put, None | Some(V::Create | V::Save))
                | (V::Create, M::Post, Some(V::Batch))
                | (V::Read | V::List, M::Get, None)
                | (V::Read | V::List, M::Get | M::Post, Some(V::Read))
                | (V::List, M::Get | M::Post, Some(V::List))
                | (V::Update, M::Patch | M::Put | M::Post, None | Some(V::Update | V::Save))
                | (V::Delete, M::Delete, None | Some(V::Batch))
                | (V::Delete, M::Delete | M::Post | M::Put, Some(V::Delete))
        )
    }
}

/// The routes by their subject, which is the shape of their path without its verb, and with a [`noun`] for each segment.
pub(super) struct Routes<'a>(pub(super) BTreeMap<String, Vec<Route<'a>>>);

impl<'a> Routes<'a> {
    pub(super) fn of(document: &Document<'a>) -> Self {
        let mut routes = BTreeMap::<_, Vec<_>>::new();
        for (shape, operations) in &document.operations {
            let (subject, verb) = without_verb(document, shape).unwrap_or_else(|| (nouns(shape), None));
            routes
                .entry(subject)
                .or_default()
                .extend(operations.iter().map(|&operation| Route { operation, verb }));
        }
        Self(routes)
    }

    pub(super) fn at(&self, subject: &str) -> &[Route<'a>] {
        self.0.get(subject).map_or(&[], Vec::as_slice)
    }

    /// The subjects that have further segments after `subject`.
    pub(super) fn below(&self, subject: &str) -> impl Iterator<Item = (&String, &Vec<Route<'a>>)> {
        self.0.range(format!("{subject}/")..format!("{subject}0"))
    }

    /// The first operation at or below `subject`.
    pub(super) fn first_from(&self, subject: &str) -> Option<Operation<'a>> {
        Some(self.at(subject).first().or_else(|| self.below(subject).next()?.1.first())?.operation)
    }
}

/// The subject of a shape that has no verb.
pub(super) fn nouns(shape: &str) -> String {
    let shape = shape.replace("/by-id/{}", "/{}").replace("/id/{}", "/{}").replace("{}:", "{}/");
    let of_segment = |segment: &str| match noun(segment) {
        noun if noun.is_empty() || segment.contains('{') => segment.to_owned(),
        noun => noun,
    };
    Vec::from_iter(shape.split('/').map(of_segment)).join("/")
}

/// The last segment that is no parameter.
pub(super) fn last_name(shape: &str) -> &str {
    shape.rsplit('/').find(|segment| *segment != "{}").unwrap_or_default()
}

fn verb_of(word: &str) -> Option<Verb> {
    VERBS.iter().find(|(_, words)| words.split(' ').any(|it| it == word)).map(|(verb, _)| *verb)
}

/// Returns the subject and the verb, if the last name in `shape` begins or ends with a verb.
fn without_verb(document: &Document<'_>, shape: &str) -> Option<(String, Option<Verb>)> {
    let named = shape.trim_end_matches("/{}");
    let (above, segment) = named.rsplit_once(['/', ':']).filter(|(_, it)| !it.contains('{'))?;

    let mut words = words_of(segment);
    if matches!(&words[..], [_, .., by, id] if by == "by" && id == "id") {
        words.truncate(words.len() - 2);
    }
    if matches!(&words[..], [first, next, ..] if verb_of(first) == Some(Verb::Batch) && verb_of(next).is_some())
    {
        words.remove(0);
    }
    let place = if verb_of(words.first()?).is_some() { 0 } else { words.len() - 1 };
    let verb = verb_of(&words.remove(place))?;
    if matches!(verb, Verb::Read | Verb::List) {
        words.retain(|word| word != "all");
    }

    // `/movie_list` and `/filter` can be collections, which shows in their methods.
    let has = |method| {
        [named.to_owned(), format!("{named}/{{}}")].iter().any(|it| document.operation(method, it).is_some())
    };
    let is_written = has(Method::Post) || has(Method::Put);
    let has_items = document.operation(Method::Get, &format!("{named}/{{}}")).is_some()
        && document.operation(Method::Post, named).is_some();
    if has_items
        || is_written && has(Method::Get) && (!words.is_empty() || above.is_empty() || has(Method::Delete))
    {
        return None;
    }

    let mut subject = nouns(above);
    let object = noun(&words.concat());
    if !object.is_empty() && object != last_name(&subject) {
        subject += &format!("/{object}");
    }
    Some((subject + &shape[named.len()..], Some(verb)))
}
