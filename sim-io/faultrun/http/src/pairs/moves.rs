//! The pairs of requests that are tried for one collection.

use crate::checks::scope::with_plain_keys;
use crate::client::call::without_secrets;
use crate::plan::learned::Collection;
use crate::plan::members::is_marked;
use crate::plan::request::{Body, MARKER, Method, Request, VALUE, filled_json, text_of};

/// What the two updates of a pair write. These are as long as any other value.
pub(super) const TEXTS: [&str; 2] = ["{marker}west", "{marker}east"];

/// The order is that in which later seeds try the pairs.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Create,
    /// The create of a second item.
    CreateOther,
    Delete,
    Update,
    Action,
    Read,
    List,
}

impl Role {
    pub(super) fn is_view(self) -> bool {
        matches!(self, Self::Read | Self::List)
    }
}

/// One request of a pair.
#[derive(Clone)]
pub(super) struct Move {
    pub(super) role: Role,
    pub(super) request: Request,
}

pub(super) struct Pair {
    /// As in `PATCH /notes/{id} and DELETE /notes/{id}`.
    pub(super) name: String,
    /// Ways to send it, the most telling first. The first that works in series is used.
    pub(super) variants: Vec<[Move; 2]>,
}

impl Pair {
    fn of(first: &Move, second: &Move) -> Self {
        let [one, other] =
            [first, second].map(|it| with_plain_keys(&without_secrets(&it.request).to_string()));
        let name = match (first.role, second.role) {
            (Role::Create, Role::Create) => format!("{one} twice for one item"),
            (Role::Create, Role::CreateOther) => format!("{one} for two items"),
            _ if one == other => format!("{one} twice"),
            _ => format!("{one} and {other}"),
        };
        Self { name, variants: vec![[first.clone(), second.clone()]] }
    }
}

pub(super) fn pairs_of(collection: &Collection) -> Vec<Pair> {
    let with_role = |role, request: &Request| Move { role, request: request.clone() };
    let create = with_role(Role::Create, &collection.create.request);
    let update = collection.update.as_ref().map(|change| with_role(Role::Update, &change.request));
    let delete = collection.delete.as_ref().map(|change| with_role(Role::Delete, &change.request));
    let read = collection.read.as_ref().map(|view| with_role(Role::Read, &view.request));
    let list = collection.list.as_ref().map(|view| with_role(Role::List, &view.request));

    let mut pairs = vec![Pair::of(&create, &create)];
    if let Some(update) = &update {
        pairs.push(Pair { variants: two_updates(&update.request), ..Pair::of(update, update) });
    }
    // A read that fills a cache can put an old value back.
    for (first, second) in [(&update, &delete), (&read, &delete), (&list, &delete), (&read, &update)] {
        pairs.extend(first.as_ref().zip(second.as_ref()).map(|(first, second)| Pair::of(first, second)));
    }
    pairs.push(Pair::of(&create, &with_role(Role::CreateOther, &create.request)));

    for action in collection.actions.iter().map(|request| with_role(Role::Action, request)) {
        let rivals = [Some(&action), update.as_ref(), delete.as_ref()];
        pairs.extend(rivals.into_iter().flatten().map(|rival| Pair::of(&action, rival)));
    }
    pairs
}

/// Updates of two different fields. A server may need further fields in each, or the whole item.
fn two_updates(update: &Request) -> Vec<[Move; 2]> {
    let with_body = |body| Move { role: Role::Update, request: Request { body, ..update.clone() } };
    let body = &update.body;
    let texts = &text_members(body)[..];
    let mut variants = Vec::new();

    // Other forms stand for the whole item.
    let may_be_partial = matches!(body, Body::Json(_)) || update.method == Method::Patch;
    if may_be_partial && let [first, second, ..] = texts {
        let own = [first, second];
        let alone = [0, 1].map(|side| changing(body, own[side], TEXTS[side], texts));
        let with_others = [0, 1].map(|side| changing(body, own[side], TEXTS[side], &texts[..2]));

        variants.push(alone.clone());
        variants.extend((with_others != alone).then_some(with_others));
    }

    // If only one text can change, the steps that leave it alone can still undo that.
    if body.is_json_patch()
        && body.members().len() > 1
        && let Some(first) = texts.first()
    {
        variants
            .push([changing(body, first, TEXTS[0], texts), body.edited(&mut |pointer, _| pointer != first)]);
    }

    let whole = TEXTS.map(|text| {
        let mut own = with_body(update.filled(&[(VALUE.to_owned(), text.into())].into()).body);
        own.request.path = update.path.replace(VALUE, text);
        own
    });
    let partial = variants.into_iter().map(|bodies| bodies.map(with_body));
    partial.chain([whole]).collect()
}

/// The JSON pointers of the members whose texts differ from item to item. Those that an update changes come first.
fn text_members(body: &Body) -> Vec<String> {
    let mut members = body.members();
    members.retain(|(_, value)| value.is_string() && is_marked(value));
    members.sort_by_key(|(_, value)| !text_of(value).contains(VALUE));
    members.into_iter().map(|(pointer, _)| pointer).collect()
}

/// `body` with `text` in the member `own`, and without the other `removed` members.
fn changing(body: &Body, own: &str, text: &str, removed: &[String]) -> Body {
    body.edited(&mut |pointer, value| {
        if pointer == own {
            *value = filled_json(value, &[VALUE, MARKER].map(|name| (name.to_owned(), text.into())).into());
        }
        pointer == own || removed.iter().all(|other| other != pointer)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn two_updates_have_one_text_each_then_further_ones_and_at_last_all() {
        let body = json!({"data": {"name": MARKER, "note": VALUE, "text": "a {value}"}, "size": 3});
        let variants = two_updates(&Request::new(Method::Patch, "/notes/{id}", Body::Json(body)));
        let second = |variant: usize| variants[variant][1].request.body.clone();
        let with = |data: Value| Body::Json(json!({"data": data, "size": 3}));

        assert_eq!(variants[0][0].request.body, with(json!({"note": "{marker}west"})));
        assert_eq!(second(0), with(json!({"text": "a {marker}east"})));
        assert_eq!(second(1), with(json!({"name": MARKER, "text": "a {marker}east"})));
        assert_eq!(
            second(2),
            with(json!({"name": MARKER, "note": "{marker}east", "text": "a {marker}east"}))
        );
    }
}
