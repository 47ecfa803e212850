//! Makes bodies from the items that a server shows, for the case that it refuses those of its document.
//!
//! ```text
//!   an item ──► without what the server sets ──► in the envelope of the request ──► with our word in one text
//! ```
//!
//! Invariant: a body has no secret, and no time or random id of the pilot run. It is saved, and must work in other runs.

use std::cmp::Reverse;

use serde_json::{Map, Value, json};
use sim_runtime::secrets;

use crate::items::learning::Sample;
use crate::plan::markers::has_marker;
use crate::plan::request::{
    Body, Field, ID, MARKER, NUMBER, Request, UUID, VALUE, braced_words, filled_json, text_of,
};
use crate::plan::{has_word, is_secret, words_of};

/// Words in the names of members that hold free text, and of those that are often unique.
const PROSE: &str = "description comment note text body content summary message remark detail";
const NAMES: &str = "name title label subject slug key username login email alias";
/// Words in the names of members that only a server sets.
const READ_ONLY: &str = "created updated modified creation inserted timestamp etag href self";
/// Members that a create must not have, but that an update may need.
const IDENTITY: [&str; 8] = ["id", "uid", "uuid", "guid", "pk", "version", "revision", "rev"];

/// Each body costs a request, and perhaps a wait. So many texts of an item are tried.
const MOST_TEXTS: usize = 3;
/// A larger item would make each write of a seed slow.
const MAX_ITEM_BYTES: usize = 16 << 10;

/// Creates like the `offered` ones, in each of their media types, with the values of a listed `item`.
pub(super) fn creates(offered: &[Request], item: &Value) -> Vec<Request> {
    let mut by_media_type = Vec::<Vec<Request>>::new();
    for request in offered {
        match by_media_type.iter_mut().find(|it| it[0].media_type() == request.media_type()) {
            Some(alike) => alike.push(request.clone()),
            None => by_media_type.push(vec![request.clone()]),
        }
    }

    // Names in common can mislead: a guessed body has a `name`, and so have the `properties` within an item of GeoJSON.
    let aligned = by_media_type.iter().filter_map(|requests| Frame::new(requests, item));
    let whole = by_media_type.iter().filter_map(|requests| Frame::whole(requests, item));
    unknown([marked_copies(aligned), marked_copies(whole)].concat(), offered)
}

/// The item of each of the `frames`, with our word in its texts.
fn marked_copies<'a>(frames: impl Iterator<Item = Frame<'a>>) -> Vec<Request> {
    let frames = Vec::from_iter(frames);
    let examples = frames.iter().flat_map(|it| [(it, it.described()), (it, it.without_identity())]);

    let mut variants = Vec::new();
    for (shape, (frame, example)) in examples.enumerate() {
        let texts = texts(&example, [NAMES, PROSE]);

        // Several names may have to be unique.
        let mut with_all = example.clone();
        for pointer in &texts {
            if has_word(last_key(pointer), PROSE) {
                with_all = with_word(&with_all, pointer, VALUE);
            } else if has_word(last_key(pointer), NAMES) && depth(pointer) == depth(&texts[0]) {
                with_all = with_word(&with_all, pointer, MARKER);
            }
        }

        let with_one = texts.iter().take(MOST_TEXTS).map(|pointer| with_word(&example, pointer, MARKER));
        let bodies = [with_all].into_iter().chain(with_one);
        variants.extend(bodies.enumerate().map(|(rank, body)| ((rank, shape), frame.request(body))));
    }
    variants.retain(|(_, request)| request.has(MARKER) || request.has(VALUE));
    in_order(variants)
}

/// Updates like the `offered` ones that change one text, in the body of `create` or in the item as the `samples` show it.
pub(super) fn updates(offered: &[Request], create: &Request, samples: &[Sample]) -> Vec<Request> {
    let records = samples.iter().map(|sample| Some(&sample.records.first()?.json));
    let shown = records.collect::<Option<Vec<_>>>().and_then(|records| template("", &records, samples));
    let sent = json_of(&create.body);

    let mut variants = Vec::new();
    for operation in offered.chunk_by(|one, other| one.method == other.method) {
        let of_read = shown.as_ref().and_then(|item| Frame::new(operation, item));
        let of_create = sent.as_ref().and_then(|item| Frame::new(operation, item));
        let from_read =
            of_read.iter().flat_map(|frame| [(frame, frame.item.clone()), (frame, frame.described())]);
        let from_create = of_create.iter().map(|frame| (frame, frame.item.clone()));

        for (shape, (frame, example)) in from_create.chain(from_read).enumerate() {
            let is_free = |pointer: &String| {
                has_word(last_key(pointer), PROSE) || example.pointer(pointer).is_some_and(is_marked)
            };
            let texts = texts(&example, [PROSE, NAMES]).into_iter().filter(is_free).take(MOST_TEXTS);

            // The other texts keep the values that the create has given them.
            let unchanged =
                filled_json(&example, &[(VALUE.to_owned(), format!("{MARKER}init").into())].into());
            for (rank, pointer) in texts.enumerate() {
                variants.push(((rank, shape), frame.request(with_word(&unchanged, &pointer, VALUE))));
            }
        }
    }
    unknown(in_order(variants), offered)
}

/// The requests by their ranks.
fn in_order(mut variants: Vec<((usize, usize), Request)>) -> Vec<Request> {
    variants.sort_by_key(|(rank, _)| *rank);
    variants.into_iter().map(|(_, request)| request).collect()
}

/// The distinct ones among `variants` that are not `known`.
fn unknown(variants: Vec<Request>, known: &[Request]) -> Vec<Request> {
    let mut requests = Vec::new();
    for request in variants {
        if !known.contains(&request) && !requests.contains(&request) {
            requests.push(request);
        }
    }
    requests
}

/// An item, and its place in the body of a request. Each of the two can have its own envelope.
struct Frame<'a> {
    request: &'a Request,
    body: Value,
    pointer: String,
    /// The members that any body of the document has at that place.
    members: Map<String, Value>,
    item: Value,
}

impl<'a> Frame<'a> {
    fn new(offered: &'a [Request], shown: &Value) -> Option<Self> {
        Self::placed(offered, shown, |body| alignment(body, shown))
    }

    /// Takes neither the body nor the item to have an envelope.
    fn whole(offered: &'a [Request], shown: &Value) -> Option<Self> {
        Self::placed(offered, shown, |_| Some(Default::default()))
    }

    /// `place` returns the pointers of the item in a body and in `shown`.
    fn placed(
        offered: &'a [Request],
        shown: &Value,
        place: impl FnOnce(&Value) -> Option<(String, String)>,
    ) -> Option<Self> {
        let (request, body) = offered.iter().find_map(|request| Some((request, json_of(&request.body)?)))?;
        if shown.to_string().len() > MAX_ITEM_BYTES {
            return None;
        }

        let (pointer, in_shown) = place(&body)?;
        let bodies = offered.iter().rev().filter_map(|request| json_of(&request.body));
        let members =
            Map::from_iter(bodies.filter_map(|it| it.pointer(&pointer)?.as_object().cloned()).flatten());

        let mut item = portable("", shown.pointer(&in_shown)?)?.as_object()?.clone();
        for (name, value) in body.pointer(&pointer)?.as_object()? {
            // No view shows a password, and each run has its own parents and unique numbers.
            let is_generated = value
                .as_str()
                .is_some_and(|text| text.starts_with("{#") || [ID, NUMBER, UUID].contains(&text));
            if is_generated || is_secret(name) {
                item.insert(name.clone(), value.clone());
            }
        }
        Some(Self { request, body, pointer, members, item: item.into() })
    }

    fn only(&self, is_kept: impl Fn(&str, &Value) -> bool) -> Value {
        let members = self.item.as_object().into_iter().flatten();
        members
            .filter(|(name, value)| is_kept(name, value))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// The item with only the members that the document names, for a server that refuses others.
    fn described(&self) -> Value {
        self.only(|name, value| self.members.contains_key(name) && !is_foreign_identity(name, value))
    }

    fn without_identity(&self) -> Value {
        self.only(|name, value| !is_foreign_identity(name, value))
    }

    fn request(&self, item: Value) -> Request {
        let body = if let Body::Form { is_multipart, .. } = self.request.body {
            let scalars =
                item.as_object().into_iter().flatten().filter(|(_, it)| !it.is_object() && !it.is_array());
            let fields = scalars.map(|(name, value)| Field {
                name: name.clone(),
                value: text_of(value),
                file_name: None,
            });
            Body::Form { fields: fields.collect(), is_multipart }
        } else {
            let mut body = self.body.clone();
            *body.pointer_mut(&self.pointer).expect("the pointer is one of this body") = item;
            Body::Json(body)
        };
        Request { body, ..self.request.clone() }
    }
}

fn is_foreign_identity(name: &str, value: &Value) -> bool {
    IDENTITY.contains(&words_of(name).concat().as_str()) && !has_placeholder(value)
}

/// `None` for a body that does not have the form of an item: a text, an upload, or a JSON Patch.
fn json_of(body: &Body) -> Option<Value> {
    match body {
        Body::None => Some(json!({})),
        Body::Json(json) if json[0]["op"].is_null() => Some(json.clone()),
        Body::Form { fields, .. } if fields.iter().all(|field| field.file_name.is_none()) => {
            Some(fields.iter().map(|field| (field.name.clone(), field.value.clone())).collect())
        }
        _ => None,
    }
}

/// The pointers of the item in `body` and in `shown`: the two objects with most names in common.
fn alignment(body: &Value, shown: &Value) -> Option<(String, String)> {
    let objects =
        |json| parts(json).into_iter().filter_map(|(pointer, part)| Some((pointer, part.as_object()?)));
    let mut pairs = Vec::new();
    for (in_body, sent) in objects(body) {
        for (in_shown, members) in objects(shown) {
            let common = sent.keys().filter(|name| members.contains_key(*name)).count();
            let is_envelope = members.len() == 1
                || ["data", "result"].iter().any(|name| members.get(*name).is_some_and(Value::is_object));
            pairs.push((
                (Reverse(common), is_envelope, depth(&in_body) + depth(&in_shown)),
                in_body.clone(),
                in_shown,
            ));
        }
    }
    let (_, mut in_body, mut in_shown) = pairs.into_iter().min()?;

    // Objects under the same name are parts of the item, such as its `spec`.
    while !in_body.is_empty() && last_key(&in_body) == last_key(&in_shown) && last_key(&in_body) != "0" {
        in_body.truncate(in_body.rfind('/')?);
        in_shown.truncate(in_shown.rfind('/')?);
    }
    Some((in_body, in_shown))
}

/// All values in `json` with their pointers, the outer ones first. The first element stands for an array.
fn parts(json: &Value) -> Vec<(String, &Value)> {
    let mut parts = vec![(String::new(), json)];
    let mut next = 0;
    while let Some((pointer, part)) = parts.get(next).cloned() {
        let members = part.as_object().into_iter().flatten().filter(|(key, _)| !key.contains(['/', '~']));
        parts.extend(members.map(|(key, member)| (format!("{pointer}/{key}"), member)));
        parts.extend(part.get(0).map(|first| (format!("{pointer}/0"), first)));
        next += 1;
    }
    parts
}

fn last_key(pointer: &str) -> &str {
    pointer.rsplit('/').next().unwrap_or_default()
}

fn depth(pointer: &str) -> usize {
    pointer.matches('/').count()
}

fn has_placeholder(value: &Value) -> bool {
    value.as_str().is_some_and(|text| braced_words(text).next().is_some())
}

fn is_marked(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.contains(MARKER) || text.contains(VALUE))
}

/// The member `name` without the parts that the server sets, or that another run cannot send.
fn portable(name: &str, value: &Value) -> Option<Value> {
    if has_word(name, READ_ONLY) || ["links", "_links", "@id"].contains(&name) || has_marker(name) {
        return None;
    }

    match value {
        _ if has_placeholder(value) && !is_of_one_run(&text_of(value)) => Some(value.clone()),
        _ if is_secret(name) => None,
        Value::Null => has_word(name, PROSE).then(|| "".into()),
        Value::String(text) if is_of_one_run(text) => None,
        Value::Array(elements) => Some(elements.iter().filter_map(|it| portable("", it)).collect()),
        Value::Object(members) => {
            Some(members.iter().filter_map(|(name, it)| Some((name.clone(), portable(name, it)?))).collect())
        }
        _ => Some(value.clone()),
    }
}

/// Whether `text` has a secret, the marker of a certain item, or a random id.
fn is_of_one_run(text: &str) -> bool {
    /// The last group of a UUID has this length.
    const RANDOM_CHARS: usize = 12;

    let is_random =
        |word: &str| word.len() >= RANDOM_CHARS && word.contains(|letter: char| letter.is_ascii_digit());
    let has_random_word = text.split(|letter: char| !letter.is_ascii_alphanumeric()).any(is_random);
    has_random_word || has_marker(text) || secrets::current().masked(text) != text
}

/// The template that gives the member `name` the value that it is `shown` with in each of the `samples`.
fn template(name: &str, shown: &[&Value], samples: &[Sample]) -> Option<Value> {
    let inner = |name: &str, of: &dyn Fn(&Value) -> Option<&Value>| {
        template(name, &shown.iter().map(|value| of(value)).collect::<Option<Vec<_>>>()?, samples)
    };
    let first = match shown[0] {
        Value::Object(members) => {
            let member = |key: &String| Some((key.clone(), inner(key, &|it| it.get(key))?));
            return Some(members.keys().filter_map(member).collect());
        }
        Value::Array(elements) => {
            return Some((0..elements.len()).filter_map(|index| inner(name, &|it| it.get(index))).collect());
        }
        scalar => scalar,
    };

    let values = &samples[0].values;
    let with_words = first.as_str().map(|text| {
        let replaced = |text: String, word: &&str| text.replace(&text_of(&values[*word]), word);
        Value::from([VALUE, MARKER].iter().fold(text.to_owned(), replaced))
    });

    // A small number equals the id of a parent by chance.
    let may_be_parent = first.is_string() || has_word(name, "id");
    let placeholders = values.keys().filter(|key| {
        if key.starts_with("{#") {
            may_be_parent
        } else {
            key.starts_with("{~") || [NUMBER, UUID].contains(&key.as_str())
        }
    });
    let whole = placeholders.map(|key| Value::from(key.as_str()));

    let fits = |guess: &Value| {
        shown.iter().zip(samples).all(|(value, sample)| filled_json(guess, &sample.values) == **value)
    };
    whole.chain(with_words).chain([first.clone(), ID.into()]).find(fits)
}

/// The pointers of the texts in `item`. Those whose names have the `preferred` words come first.
fn texts(item: &Value, preferred: [&str; 2]) -> Vec<String> {
    let is_text = |value: &Value| is_marked(value) || !has_placeholder(value);
    let texts = parts(item)
        .into_iter()
        .filter(|(pointer, it)| it.is_string() && is_text(it) && !is_secret(last_key(pointer)));

    let mut pointers = Vec::from_iter(texts.map(|(pointer, _)| pointer));
    pointers.sort_by_cached_key(|pointer| preferred.map(|words| !has_word(last_key(pointer), words)));
    pointers
}

/// `item` with `word` in the text at `pointer`. An address, a path or a file name keeps its form.
fn with_word(item: &Value, pointer: &str, word: &str) -> Value {
    let mut item = item.clone();
    let Some(Value::String(text)) = item.pointer_mut(pointer) else { return item };

    *text = if text.contains(MARKER) {
        text.replace(&format!("{MARKER}init"), MARKER).replace(MARKER, word)
    } else if text.contains(' ') {
        word.to_owned()
    } else if text.contains("://") {
        format!("{}/{word}", text.trim_end_matches('/'))
    } else {
        let start = text.rfind(['/', ':']).map_or(0, |at| at + 1);
        let (folder, name) = text.split_at(start);
        let ending = name.find('@').or(name.find('.')).map_or("", |at| &name[at..]);
        let prefix = name[..name.len() - ending.len()].find(['-', '_']).map_or("", |at| &name[..=at]);
        format!("{folder}{prefix}{word}{ending}")
    };
    item
}
