//! The requests that one operation may accept, the best first: fuller and plainer bodies, further media types, and patches.

use super::bodies::{Extent, Filler, Targets};
use super::document::{Document, Operation};
use super::media::{self, Encoding, Media};
use super::patches::{JsonPatch, merge_patch};
use super::scalars::MOST_CHOICES;
use super::slots::Slot;
use crate::plan::has_word;
use crate::plan::members::{is_marked, is_unique_code};
use crate::plan::request::{Body, ID, JSON, MARKER, Method, NUMBER, Request, UUID, VALUE};

pub(super) struct Requests<'a, 'b> {
    pub(super) document: &'b Document<'a>,
    pub(super) operation: Operation<'a>,
    /// The path of the operation, with our placeholders.
    pub(super) path: String,
    pub(super) targets: Targets,
    /// The place of the id, if that is not the path.
    pub(super) id_slot: Option<Slot<'b>>,
}

impl<'a> Requests<'a, '_> {
    /// The request with the first media type.
    pub(super) fn one(&self, extent: Extent) -> Request {
        let mut filler = self.filler(extent);
        let mut request = Request::new(self.operation.method, &self.path, Body::None);
        for (name, value) in filler.parameters(self.operation, "query") {
            request.add_to_query(&name, &value);
        }
        request.headers = filler.parameters(self.operation, "header");
        request.headers.retain(|(name, _)| has_word(name, "idempotency version request"));

        let has_body = !matches!(request.method, Method::Get | Method::Delete);
        let (body, media_type) = if has_body { filler.body(self.operation) } else { (Body::None, None) };
        self.with_id(request.with_body(body, media_type))
    }

    fn with_id(&self, mut request: Request) -> Request {
        self.id_slot.iter().for_each(|slot| slot.fill(&mut request));
        request
    }

    /// Creates, of which the last may not [identify](identifies_item) their items. [`ID`] stands for a name that the client chooses.
    pub(super) fn creates(&self) -> Vec<Request> {
        let is_marked = |create: &Request| [MARKER, VALUE, ID].iter().any(|it| create.has(it));
        let mut all = self.writes();
        all.retain(is_marked);

        let of_numbers = all.is_empty().then(|| self.one(Extent::Numbers));
        all.extend(of_numbers.into_iter().chain([self.one(Extent::Nested)]));

        // A marker is the more reliable key.
        all.sort_by_key(|create| !is_marked(create));
        distinct(all)
    }

    /// Updates that change a text. A patch takes its members from `create`.
    pub(super) fn updates(&self, create: Option<&Request>) -> Vec<Request> {
        let model = create.map(|it| &it.body).filter(|_| self.operation.method == Method::Patch);
        let Some(model) = model else { return changing_something(self.writes()) };

        let least = self.one(Extent::None);
        let all_media = media::of(self.document, self.operation);
        let mut patches = Vec::new();
        let mut takes_objects = all_media.is_empty();
        for media in all_media {
            let patch = JsonPatch::of(self.document, media).filter(|_| media.encoding == Encoding::Json);
            takes_objects |= !patch.as_ref().is_some_and(JsonPatch::is_described);

            let bodies = patch.map(|patch| patch.bodies(model, &least.body)).unwrap_or_default();
            let bodies = bodies.into_iter().chain(merge_patch(self.document, media, model));
            patches.extend(bodies.map(|body| least.with_body(body, media.header())));
        }

        let mut objects = if takes_objects { self.writes() } else { Vec::new() };
        objects.retain(|update| !update.body.is_json_patch());

        // ASP.NET lists the media type of JSON Patch beside that of any object.
        let prefers_objects =
            least.media_type() == JSON && !matches!(&least.body, Body::Json(json) if json.is_array());
        changing_something(if prefers_objects { [objects, patches] } else { [patches, objects] }.concat())
    }

    /// All bodies, whether or not they have a marker.
    pub(super) fn writes(&self) -> Vec<Request> {
        let usual =
            [Extent::Details, Extent::Texts, Extent::Example, Extent::None, Extent::All, Extent::Markers];
        let usual = usual.map(|extent| self.one(extent));
        let mut all = usual.to_vec();
        let [_, with_texts, _, least, ..] = usual;
        for index in 0..MOST_CHOICES {
            let request = self.one(Extent::Choice(index));
            if index > 0 && all.contains(&request) {
                // No property has a further choice.
                break;
            }
            all.push(request);
        }

        let mut further: Vec<(Media<'a>, [Body; 2])> = Vec::new();
        for media in media::of(self.document, self.operation).into_iter().skip(1) {
            // Generators repeat one schema for many media types, and the work on a document is limited.
            let alike = further
                .last()
                .filter(|(last, _)| last.encoding == media.encoding && last.content == media.content);
            let build = |extent| self.filler(extent).body_as(self.operation, media);
            let bodies = alike
                .map_or_else(|| [Extent::Details, Extent::None].map(build), |(_, bodies)| bodies.clone());

            all.extend(bodies.clone().map(|body| self.with_id(all[0].with_body(body, media.header()))));
            further.push((media, bodies));
        }

        // Beside a body that has texts, those of the query are seldom fields of the item.
        let of_query = self.with_fields_in_query(&least);
        let has_texts = matches!(with_texts.body, Body::Text(_))
            || with_texts.body.members().iter().any(|(_, it)| is_marked(it));
        let place = if has_texts && least.body != Body::None { all.len() } else { 1 };
        all.splice(place..place, of_query);
        distinct(all)
    }

    /// `least` with the optional texts of its query, with and without its body. There are none if the query has no text.
    fn with_fields_in_query(&self, least: &Request) -> Vec<Request> {
        let mut full = least.clone();
        for (name, text) in self.filler(Extent::Texts).optional_texts(self.operation) {
            full.add_to_query(name, &text);
        }
        if !full.query().into_iter().any(|(_, text)| is_marked(&text.into())) {
            return Vec::new();
        }

        let without_body = self.with_id(full.with_body(Body::None, None));
        vec![full, without_body]
    }

    fn filler(&self, extent: Extent) -> Filler<'a, '_> {
        Filler::new(self.document, &self.targets, extent)
    }
}

/// Whether the items of `create` can be told apart.
pub(super) fn identifies_item(create: &Request) -> bool {
    [MARKER, VALUE, NUMBER, UUID].iter().any(|it| create.has(it))
        || create.body.members().iter().any(|(_, value)| is_unique_code(value))
}

/// An update that has no other text changes the name.
fn changing_something(updates: Vec<Request>) -> Vec<Request> {
    let changing = |update: Request| {
        let body = update.filled(&[(MARKER.to_owned(), VALUE.into())].into()).body;
        let renaming = Request { body, ..update.clone() };
        let in_query = Request { path: update.path.replace(MARKER, VALUE), ..update.clone() };
        [update, renaming, in_query].into_iter().find(|update| update.has(VALUE))
    };
    distinct(updates.into_iter().filter_map(changing).collect())
}

pub(super) fn distinct(requests: Vec<Request>) -> Vec<Request> {
    let mut distinct = Vec::new();
    for request in requests {
        if !distinct.contains(&request) {
            distinct.push(request);
        }
    }
    distinct
}
