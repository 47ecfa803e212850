//! Reads the pages of a list, and finds items in them.

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::{Value, json};

use super::fields::Matcher;
use super::identity::{self, Element, Entry};
use super::ids::Origin;
use super::item::{Item, Sighting};
use super::record::{Record, is_id_of};
use crate::client::answer::Answer;
use crate::client::call::Call;
use crate::client::html::resolve;
use crate::client::session::Session;
use crate::plan::learned::{Collection, Repeat};
use crate::plan::markers::{has_marker, markers_in};
use crate::plan::request::{Request, Values, text_of};
use crate::plan::{Paging, has_word, words_of};

const MOST_PAGES: usize = 40;
/// The names of the members that hold the cursor of the next page, besides those with the word `next`.
const CURSORS: [&str; 6] = ["cursor", "endcursor", "after", "continuation", "continuationtoken", "continue"];

#[derive(Default)]
pub(crate) struct Listing {
    /// Not empty.
    pages: Vec<(Rc<Call>, Rc<Record>)>,
    /// Of the outermost arrays. One that a later page repeats is left out, since the order of a list need not be stable.
    pub(crate) elements: Vec<Rc<Record>>,
    /// The same with all repetitions.
    all_elements: Vec<Element>,
    markers: BTreeSet<String>,
}

impl Listing {
    /// Reads pages until the list ends, or the `wanted` items are seen. The error is a request that has failed.
    pub(crate) async fn read(
        session: &Session<'_>,
        first: &Request,
        paging: &Paging,
        wanted: Option<&[Matcher<'_>]>,
    ) -> Result<Self, Rc<Call>> {
        let mut listing = Self::default();
        let mut next = Some(first.clone());
        while let Some(request) = next.take().filter(|_| listing.pages.len() < MOST_PAGES) {
            let call = Rc::new(session.send(&request, &Values::new()).await);
            let Some(answer) = call.success() else {
                let is_past_end = matches!(call.answer().map(|it| it.status), Some(400 | 404 | 416 | 422));
                return if is_past_end && !listing.pages.is_empty() { Ok(listing) } else { Err(call) };
            };

            let has_news = listing.add(&call, answer);
            // Numbers of pages begin at 0 or at 1.
            let may_repeat = matches!(paging, Paging::Number(_) | Paging::Guess) && listing.pages.len() == 2;
            let is_unseen = |item: &Matcher<'_>| !listing.pages.iter().any(|(_, page)| item.is_in(page));
            let is_enough = wanted.is_some_and(|items| !items.iter().any(is_unseen));
            if (has_news || may_repeat) && !is_enough {
                next = listing.next_page(session, first, paging, answer);
            }
        }
        Ok(listing)
    }

    /// Returns whether the page has anything new.
    fn add(&mut self, call: &Rc<Call>, answer: &Answer) -> bool {
        let known = self.elements.len() + self.markers.len();
        let page = Record::new(answer.json().clone());

        let earlier = self.elements.len();
        for (section, json) in elements("", &page.json) {
            let record = Rc::new(Record::new(json));
            if !self.elements[..earlier].iter().any(|other| is_same(&record, other)) {
                self.elements.push(record.clone());
            }
            self.all_elements.push(Element { page: self.pages.len(), section, record });
        }
        self.markers.extend(markers_in(&page.lowercase).map(str::to_owned));
        self.pages.push((call.clone(), page.into()));

        self.elements.len() + self.markers.len() > known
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
            .or(in_body.as_deref().filter(|text| text.contains('?') || text.contains("://")));
        // An application behind a proxy links to its public address, with TLS. The request still goes to this server.
        let of_api = link.and_then(|link| Some(resolve(&last.path, &link.replacen("https://", "//", 1))?.1));
        if let Some(path) = of_api.or_else(|| session.local(last, last.html().next.as_deref()?)) {
            return Some(Request { path, ..first.clone() });
        }

        let last_id = || Some(text_of(self.elements.last()?.json.get("id")?));
        let number = self.pages.len().to_string();
        let offset = self.elements.len().to_string();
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

    pub(crate) fn first_call(&self) -> &Rc<Call> {
        &self.pages[0].0
    }

    /// Whether it has as many items as `collection` has held without faults. It may then have reached a limit.
    pub(crate) fn may_be_full(&self, collection: &Collection) -> bool {
        self.markers.len() >= collection.capacity
    }

    /// The elements that mention `item`, and no other item.
    pub(crate) fn elements_only_of(&self, item: &Item) -> impl Iterator<Item = &Value> {
        let is_own = |element: &&Rc<Record>| {
            let text = &element.lowercase;
            text.contains(&item.marker) && markers_in(text).all(|marker| marker == item.marker)
        };
        self.elements.iter().filter(is_own).map(|element| &element.json)
    }

    /// The entries that stand for `item`, and do not just refer to it.
    fn entries(&self, item: &Item, matcher: &Matcher<'_>) -> Vec<Entry<'_>> {
        let elements = Vec::from_iter(self.all_elements.iter().filter(|it| matcher.is_in(&it.record)));
        let entries = Vec::from_iter(elements.iter().flat_map(|element| matcher.entries(element)));
        if !entries.is_empty() {
            return entries;
        }

        // The place of the key is not known yet, or another version has moved it. An element that refers to the item also has a
        // marker of its own.
        let others = |it: &Element| markers_in(&it.record.lowercase).filter(|it| *it != item.marker).count();
        let fewest = elements.iter().map(|element| others(element)).min();
        elements.into_iter().filter(|element| Some(others(element)) == fewest).map(Entry::whole).collect()
    }

    pub(crate) fn sighting(&self, item: &Item, matcher: &Matcher<'_>, collection: &Collection) -> Sighting {
        let ids_in = |json| Origin { json, location: None, marker: &item.marker }.ids(&collection.listed_ids);
        let mut entries = self.entries(item, matcher);
        for entry in &mut entries {
            // The id that requests use outranks a guess, unless it is a name that a copy would share.
            if let Some(id) = ids_in(entry.json).iter().map(text_of).find(|id| !has_marker(id)) {
                entry.ids = vec![id];
            }
        }
        let mut mentions = identity::count(&entries);
        let mut repeats = identity::repeats(&entries);

        let mut records = Vec::from_iter(self.elements.iter().filter(|it| matcher.is_in(it)).cloned());
        records.sort_by_key(|record| !entries.iter().any(|entry| Rc::ptr_eq(&entry.element.record, record)));
        let ids = entries.first().map(|entry| ids_in(&entry.element.record.json)).unwrap_or_default();

        // The list is a page of HTML, or JSON of an unusual form.
        if records.is_empty() {
            records.extend(self.pages.iter().map(|(_, page)| page).filter(|it| matcher.is_in(it)).cloned());
            for page in &records {
                let counts = identity::counts_in_text(&page.lowercase, &item.marker);
                repeats.extend((2..=counts.len()).map(Repeat::Regions));
                mentions = counts.into_iter().fold(mentions, usize::max);
            }
        }

        Sighting {
            state: Some(matcher.state(&records)),
            mentions,
            repeats,
            ids,
            mismatches: matcher.mismatches(&records),
            records,
            call: self.first_call().clone(),
        }
    }
}

/// Of two pages. An element can change between them, as its age does, so only another id makes it another one.
fn is_same(one: &Record, other: &Record) -> bool {
    fn ids(element: &Record) -> Vec<(&String, &Value)> {
        element
            .json
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(name, _)| has_word(name, "id uuid pk"))
            .collect()
    }

    let is_marked = markers_in(&one.lowercase).next().is_some();
    let has_same_markers = is_marked && markers_in(&one.lowercase).eq(markers_in(&other.lowercase));
    one.json == other.json || has_same_markers && ids(one) == ids(other)
}

/// The elements of the outermost arrays, and of the objects that have items by their ids. Each comes with its section.
fn elements(section: &str, json: &Value) -> Vec<(String, Value)> {
    let of_member = |(key, member): (&String, &Value)| match member {
        Value::Object(_) if is_id_of(key, member) => vec![(section.to_owned(), json!({ key: member }))],
        _ => elements(&format!("{section}/{key}"), member),
    };
    match json {
        Value::Array(items) => items.iter().map(|item| (section.to_owned(), item.clone())).collect(),
        Value::Object(members) => members.iter().flat_map(of_member).collect(),
        _ => Vec::new(),
    }
}

/// The link or the cursor of the next page: `next`, `links.next.href`, `pageInfo.endCursor` and the like.
fn next_member(json: &Value, level: usize) -> Option<String> {
    let members = json.as_object().filter(|_| level < 3)?;
    let value_of = |member: &Value| {
        let value = member.get("href").unwrap_or(member);
        (value.is_string() || value.is_number()).then(|| text_of(value)).filter(|text| !text.is_empty())
    };
    let named = |is_name: &dyn Fn(&str) -> bool| {
        members.iter().filter(|(name, _)| is_name(name)).find_map(|(_, member)| value_of(member))
    };

    named(&|name| has_word(name, "next"))
        .or_else(|| members.values().find_map(|member| next_member(member, level + 1)))
        .or_else(|| named(&|name| CURSORS.contains(&words_of(name).concat().as_str())))
}
