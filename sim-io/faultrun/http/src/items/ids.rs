//! Finds the id of an item in the answer to its create, or in its element of a list.

use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::client::html::without_query;
use crate::plan::learned::IdSource;
use crate::plan::markers::has_marker;
use crate::plan::request::text_of;
use crate::plan::{IdHint, has_word, words_of};

/// Last words of the members that may be an id, the most likely first.
const NAMES: [&str; 14] = [
    "id", "uid", "uuid", "guid", "pk", "iid", "number", "index", "slug", "key", "code", "login", "username",
    "name",
];
/// The places of an item's own address in HAL, JSON-LD and Django REST framework.
const OWN_LINKS: [&str; 3] = ["/_links/self/href", "/@id", "/url"];
/// Each guess costs a request.
const MOST_MEMBERS: usize = 8;
const MAX_ID_BYTES: usize = 200;

/// Where an id can come from.
#[derive(Copy, Clone)]
pub(crate) struct Origin<'a> {
    pub(crate) json: &'a Value,
    pub(crate) location: Option<&'a str>,
    pub(crate) marker: &'a str,
}

impl Origin<'_> {
    /// The distinct ids that `sources` give.
    pub(crate) fn ids(self, sources: &[IdSource]) -> Vec<Value> {
        let mut ids = Vec::new();
        for id in sources.iter().filter_map(|source| self.id(source)) {
            if ids.iter().all(|other| text_of(other) != text_of(&id)) {
                ids.push(id);
            }
        }
        ids
    }

    pub(crate) fn id(self, source: &IdSource) -> Option<Value> {
        let id = match source {
            IdSource::Path(path) => path.find(self.json)?,
            IdSource::Members(pointers) if pointers.len() == 1 => self.json.pointer(&pointers[0])?.clone(),
            IdSource::Members(pointers) => {
                let segments = pointers.iter().map(|pointer| self.json.pointer(pointer).map(text_of));
                segments.collect::<Option<Vec<_>>>()?.join("/").into()
            }
            IdSource::Location => last_segment(self.location?),
            IdSource::Link(pointer) => {
                // An address with the marker may be one that we have sent.
                let address = self.json.pointer(pointer)?.as_str().filter(|it| !has_marker(it))?;
                last_segment(address)
            }
            IdSource::Marker => self.marker.into(),
        };
        Some(id).filter(may_be_id)
    }

    /// The sources that give it any id, the most likely first.
    pub(crate) fn guesses(self, hint: &IdHint) -> Vec<IdSource> {
        let names = match hint {
            IdHint::At(path) => return vec![IdSource::Path(path.clone())],
            IdHint::Named(names) => &names[..],
            IdHint::Anywhere => &[],
        };
        let last = members(self.json, names.last().map_or("", String::as_str));
        if let [owner, _] = names {
            let is_of_owner = |pointer: &String| pointer.starts_with(&format!("/{owner}"));
            let owners = members(self.json, owner).into_iter().filter(is_of_owner).take(MOST_MEMBERS / 2);
            let own = || last.iter().filter(|it| !is_of_owner(it)).take(MOST_MEMBERS / 2);
            let pairs =
                |owner: String| own().map(move |own| IdSource::Members(vec![owner.clone(), own.clone()]));
            return owners.flat_map(pairs).collect();
        }
        let members = last.into_iter().take(MOST_MEMBERS).map(|pointer| IdSource::Members(vec![pointer]));
        let others = [IdSource::Location, IdSource::Members(vec![String::new()])];
        let item = if self.json.is_array() { "/0" } else { "" };
        let links = OWN_LINKS.map(|pointer| IdSource::Link(format!("{item}{pointer}")));
        let of_batch = only_elements(self.json, "")
            .into_iter()
            .take(MOST_MEMBERS)
            .map(|pointer| IdSource::Members(vec![pointer]));
        let all = members.chain(others).chain(links).chain(of_batch).chain([IdSource::Marker]);
        all.filter(|source| self.id(source).is_some()).collect()
    }
}

/// The sources that give two or more `origins` distinct ids, in groups that give the same ones.
pub(crate) fn distinct_guesses(origins: &[Origin<'_>], hint: &IdHint) -> Vec<Vec<IdSource>> {
    let mut groups: Vec<(Vec<String>, Vec<IdSource>)> = Vec::new();
    for source in origins[0].guesses(hint) {
        let ids =
            Vec::from_iter(origins.iter().filter_map(|origin| origin.id(&source)).map(|id| text_of(&id)));
        match groups.iter_mut().find(|(other, _)| *other == ids) {
            Some((_, sources)) => sources.push(source),
            None if ids.len() == origins.len() && ids[0] != ids[1] => groups.push((ids, vec![source])),
            None => {}
        }
    }
    // A marker would also stand in for the id of an answer that has lost its own.
    groups
        .iter_mut()
        .filter(|(_, all)| all.len() > 1)
        .for_each(|(_, all)| all.retain(|it| *it != IdSource::Marker));
    groups.into_iter().map(|(_, sources)| sources).collect()
}

/// Pointers to the elements that are alone in their arrays. A create that takes a list may answer `{"created": [7]}`.
fn only_elements(json: &Value, pointer: &str) -> Vec<String> {
    match json {
        // A text with the marker is one that we have sent, such as a tag.
        Value::Array(elements) if elements.len() == 1 && !has_marker(&text_of(&elements[0])) => {
            vec![format!("{pointer}/0")]
        }
        Value::Object(members) => {
            members.iter().flat_map(|(key, it)| only_elements(it, &format!("{pointer}/{key}"))).collect()
        }
        _ => Vec::new(),
    }
}

fn last_segment(address: &str) -> Value {
    let last = without_query(address).trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    percent_decode_str(last).decode_utf8_lossy().into()
}

fn may_be_id(value: &Value) -> bool {
    value.is_number()
        || value.as_str().is_some_and(|text| (1..=MAX_ID_BYTES).contains(&text.len()) && !text.contains('\n'))
}

/// Pointers to the members of the outer four levels that may be the id with this `name`.
fn members(json: &Value, name: &str) -> Vec<String> {
    let (mut level, mut found) = (vec![(String::new(), json)], Vec::new());
    for depth in 0..4 {
        for (pointer, value) in std::mem::take(&mut level) {
            level.extend(value.get(0).map(|first| (format!("{pointer}/0"), first)));
            for (key, member) in value.as_object().into_iter().flatten() {
                let (words, pointer) = (words_of(key), format!("{pointer}/{key}"));
                let is_named = words == words_of(name);
                let rank = NAMES.iter().position(|known| words.last().is_some_and(|last| last == known));
                // The number of the job behind a status 202 equals the id only until a crash.
                let is_of_job = has_word(key, "job request operation") && words.len() > 1;
                if may_be_id(member) && (is_named || rank.is_some() && !is_of_job) {
                    found.push((depth, !is_named, words.len(), rank, pointer));
                } else {
                    level.push((pointer, member));
                }
            }
        }
    }
    found.sort();
    found.into_iter().map(|(.., pointer)| pointer).collect()
}
