//! Reads the pages of a list, and finds items in them.

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::{Map, Value};

use super::answer::Answer;
use super::call::Call;
use super::ids::Origin;
use super::item::{Item, PREFIX, Sighting, State};
use super::session::Session;
use crate::model::http::plan::{Collection, View};
use crate::model::http::request::{MARKER_BYTES, Request, Values, text_of};
use crate::model::http::{Paging, has_word};

const MOST_PAGES: usize = 40;

pub(super) struct Listing {
    /// Not empty.
    pages: Vec<Rc<Call>>,
    /// Of the outermost arrays, as text. One that a later page repeats is left out, since the order of a list need not be stable.
    elements: Vec<String>,
}

impl Listing {
    /// Reads pages until the list ends, or the `wanted` items are seen. The error is a request that has failed.
    pub(super) async fn read(
        session: &Session<'_>,
        first: &Request,
        paging: &Paging,
        wanted: Option<&[Item]>,
    ) -> Result<Self, Rc<Call>> {
        let (mut listing, mut markers) = (Self { pages: Vec::new(), elements: Vec::new() }, BTreeSet::new());
        let mut next = Some(first.clone());
        while let Some(request) = next.take().filter(|_| listing.pages.len() < MOST_PAGES) {
            let call = Rc::new(session.send(&request, &Values::new()).await);
            let Some(answer) = call.success() else {
                let is_past_end = matches!(call.answer().map(|it| it.status), Some(400 | 404 | 416 | 422));
                return if is_past_end && !listing.pages.is_empty() { Ok(listing) } else { Err(call) };
            };
            let (known, mut elements) = (listing.elements.len() + markers.len(), elements(answer.json()));
            elements.retain(|element| !listing.elements.iter().any(|other| is_same(element, other)));
            listing.elements.extend(elements);
            markers.extend(markers_in(&answer.text).map(str::to_owned));
            listing.pages.push(call.clone());
            // Numbers of pages begin at 0 or at 1.
            let may_repeat = matches!(paging, Paging::Number(_) | Paging::Guess) && listing.pages.len() == 2;
            let has_news = listing.elements.len() + markers.len() > known || may_repeat;
            if has_news && wanted.is_none_or(|items| items.iter().any(|item| !markers.contains(&item.marker)))
            {
                next = listing.next_page(session, first, paging, answer);
            }
        }
        Ok(listing)
    }

    fn next_page(
        &self,
        session: &Session<'_>,
        first: &Request,
        paging: &Paging,
        last: &Answer,
    ) -> Option<Request> {
        let in_body = next_member(last.json(), 0);
        let mut links =
            last.headers("link").flat_map(|header| header.split('<')).filter_map(|it| it.split_once('>'));
        let link = (links.find(|(_, relation)| has_word(relation, "next")).map(|(target, _)| target))
            .or(last.header("next-page"))
            .or(in_body.as_deref().filter(|text| text.contains('?')))
            .or_else(|| last.html().next.as_deref());
        if let Some(path) = link.and_then(|link| session.local(last, link)) {
            return Some(Request { path, ..first.clone() });
        }
        let last_id = || Some(text_of(serde_json::from_str::<Value>(self.elements.last()?).ok()?.get("id")?));
        let (number, offset) = (self.pages.len().to_string(), self.elements.len().to_string());
        let parameters = match paging {
            Paging::None => return None,
            Paging::Number(name) => vec![(name.as_str(), number)],
            Paging::Offset(name) => vec![(name.as_str(), offset)],
            Paging::Cursor(name) => vec![(name.as_str(), in_body.or_else(last_id)?)],
            Paging::Guess => [("page", number), ("offset", offset)]
                .into_iter()
                .chain(Some("cursor").zip(in_body))
                .collect(),
        };
        let mut request = first.clone();
        parameters.iter().for_each(|(name, value)| request.add_to_query(name, value));
        Some(request)
    }

    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.pages.iter().filter_map(|page| Some(page.success()?.text.as_str()))
    }

    pub(super) fn element_of(&self, item: &Item) -> Option<Value> {
        serde_json::from_str(self.elements.iter().find(|element| element.contains(&item.marker))?).ok()
    }

    /// The elements that mention `item`, and no other item.
    pub(super) fn elements_only_of(&self, item: &Item) -> impl Iterator<Item = Value> {
        let is_own = |element: &&String| {
            element.contains(&item.marker) && markers_in(element).all(|marker| marker == item.marker)
        };
        self.elements.iter().filter(is_own).filter_map(|element| serde_json::from_str(element).ok())
    }

    pub(super) fn sighting(&self, item: &Item, collection: &Collection, view: &View) -> Sighting {
        let state = self.texts().map(|text| item.state_in(text, view)).max().unwrap_or(State::Absent);
        let mentions = match self.elements.iter().filter(|element| element.contains(&item.marker)).count() {
            0 => self.texts().map(|text| text.matches(&item.marker).count()).max().unwrap_or(0),
            count => count,
        };
        let ids =
            |json| Origin { json: &json, location: None, marker: &item.marker }.ids(&collection.listed_ids);
        let ids = self.element_of(item).map(ids).unwrap_or_default();
        Sighting { state: Some(state), mentions, ids, call: self.pages[0].clone() }
    }
}

fn markers_in(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices(PREFIX).filter_map(|(at, _)| text.get(at..at + MARKER_BYTES as usize))
}

/// Of two pages. An element can change between them, as its age does, so only another id makes it another one.
fn is_same(one: &str, other: &str) -> bool {
    let id = |text: &str| {
        let members = serde_json::from_str::<Map<String, Value>>(text).unwrap_or_default();
        Vec::from_iter(members.into_iter().filter(|(name, _)| has_word(name, "id uuid pk")))
    };
    one == other
        || markers_in(one).next().is_some() && markers_in(one).eq(markers_in(other)) && id(one) == id(other)
}

fn elements(json: &Value) -> Vec<String> {
    match json {
        Value::Array(items) => items.iter().map(Value::to_string).collect(),
        Value::Object(members) => members.values().flat_map(elements).collect(),
        _ => Vec::new(),
    }
}

/// The link or the cursor of the next page: `next`, `links.next.href`, `meta.next_cursor` and the like.
fn next_member(json: &Value, level: usize) -> Option<String> {
    json.as_object().filter(|_| level < 3)?.iter().find_map(|(name, member)| {
        let value = member.get("href").unwrap_or(member);
        let is_next =
            (has_word(name, "next") || name == "cursor") && (value.is_string() || value.is_number());
        if is_next {
            Some(text_of(value)).filter(|text| !text.is_empty())
        } else {
            next_member(member, level + 1)
        }
    })
}
