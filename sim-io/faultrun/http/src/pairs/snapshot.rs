//! What the read and the list show of the items of one attempt, in a form in which different attempts can be compared.
//!
//! Invariant: without an action, it has only how often an item exists, and the texts that the client has written. What a server adds,
//! such as a version or a time, may differ after requests at once.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::attempt::{Subject, Target};
use super::moves::{Move, Role};
use crate::client::call::Call;
use crate::items::item::Item;
use crate::items::learning::inputs;
use crate::items::listing::Listing;
use crate::items::record::{Leaf, Record};
use crate::items::repeats;
use crate::items::store::{Reading, Store};
use crate::plan::has_word;
use crate::plan::markers::has_marker;
use crate::plan::request::{ID, MARKER, text_of};

/// Members with these words change by themselves, or with each write.
const VOLATILE: &str = "id uuid at on time date timestamp modified updated created expire age ttl duration elapsed \
    version revision rev etag hash";
/// A larger number is probably a time.
const LARGEST_AMOUNT: f64 = 1e9;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum View {
    Read,
    List,
}

/// What a value of a snapshot stands for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) aspect: Aspect,
    /// The index in [`Subject::items`].
    pub(super) item: usize,
    pub(super) view: View,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Aspect {
    /// How often the view has the item.
    Copies,
    /// The values at a place.
    Member(String),
    /// How many there are.
    Length(String),
}

#[derive(Clone, Default)]
pub(super) struct Snapshot {
    /// They have [`MARKER`] in place of the item's marker.
    pub(super) values: BTreeMap<Key, String>,
    /// The requests that have shown them. A list that may be cut off shows nothing.
    pub(super) calls: BTreeMap<View, Rc<Call>>,
}

impl Snapshot {
    /// The error is a read that has failed.
    pub(super) async fn take(target: &Target<'_, '_>, subject: &Subject, moves: &[Move; 2]) -> Reading<Self> {
        let store = target.stores[0];
        let used = if moves[1].role == Role::CreateOther { 2 } else { 1 };
        let mut snapshot = Self::default();

        // A list is dear. It is needed for a copy without an id, and where its own cache may be filled during the pair.
        let needs_list =
            store.collection.read.is_none() || matches!(moves[0].role, Role::Create | Role::List);

        let listing = if needs_list { store.listing(None).await? } else { None };
        let is_whole = |listing: &Listing| {
            let own = listing.elements.iter().filter(|element| has_marker(&element.lowercase));
            !listing.may_be_full(&store.collection) && own.count() < store.collection.capacity
        };
        let listing = listing.filter(is_whole);
        for (index, item) in subject.items.iter().enumerate().take(used) {
            if let Some(listed) = listing.as_ref().and_then(|listing| store.sighting_in(listing, item)) {
                snapshot.calls.insert(View::List, listed.call.clone());
                let copies =
                    listed.mentions + usize::from(repeats::has_unexcused(target.collection(), &listed));
                snapshot.add((index, View::List), item, copies, &listed.records, moves);
            }
            if store.collection.read.is_some() {
                let records = snapshot.read_copies(store, subject, item).await?;
                snapshot.add((index, View::Read), item, records.len(), &records, moves);
            }
        }
        Ok(snapshot)
    }

    /// One record for each id under which `item` is found.
    async fn read_copies(
        &mut self,
        store: &Store<'_>,
        subject: &Subject,
        item: &Item,
    ) -> Reading<Vec<Rc<Record>>> {
        let is_by_id = store.collection.read.as_ref().is_some_and(|read| read.request.has(ID));
        let mut copies = Vec::from_iter(subject.created.iter().filter(|copy| copy.marker == item.marker));
        copies.dedup_by(|one, other| !is_by_id || one.ids.first() == other.ids.first());

        let mut records = Vec::new();
        for copy in copies {
            let Some(read) = store.read(copy).await? else { continue };
            if read.state.is_none() {
                return Err(read.call);
            }
            self.calls.insert(View::Read, read.call);
            records.extend(read.records);
        }
        Ok(records)
    }

    fn add(
        &mut self,
        (index, view): (usize, View),
        item: &Item,
        copies: usize,
        records: &[Rc<Record>],
        moves: &[Move; 2],
    ) {
        let key = |aspect| Key { aspect, item: index, view };
        self.values.insert(key(Aspect::Copies), copies.to_string());

        let has_action = moves.iter().any(|own| own.role == Role::Action);
        let written =
            BTreeSet::from_iter(moves.iter().flat_map(|own| inputs(&own.request)).map(|input| input.name));
        let mut by_place = BTreeMap::<&str, Vec<&Leaf>>::new();
        for leaf in records.iter().take(1).flat_map(|record| record.leaves()) {
            by_place.entry(&leaf.place.0).or_default().push(leaf);
        }

        for (place, leaves) in by_place {
            let words = own_words(&leaves, item);
            let member = key(Aspect::Member(place.to_owned()));
            if !words.is_empty() && (place.is_empty() || written.contains(&leaves[0].name)) {
                self.values.insert(member, words);
            } else if has_action && words.is_empty() {
                self.values.insert(key(Aspect::Length(place.to_owned())), leaves.len().to_string());
                self.values.extend(effect_of_action(&leaves).map(|value| (member, value)));
            }
        }
    }

    /// The values of `expected` that it does not have. A view that one of the two lacks does not count.
    pub(super) fn differences<'a>(&'a self, expected: &'a Self) -> impl Iterator<Item = &'a Key> {
        let is_known = |key: &Key| key.view == View::Read || self.calls.contains_key(&key.view);
        let differing = expected
            .values
            .iter()
            .filter(move |(key, value)| is_known(key) && self.values.get(key) != Some(value));
        differing.map(|(key, _)| key)
    }

    /// Keeps the values that `other` has too.
    pub(super) fn intersect(&mut self, other: &Self) {
        self.values.retain(|key, value| other.values.get(key) == Some(value));
    }
}

/// Whether the server has chosen `value`, and not a request.
pub(super) fn is_of_server(key: &Key, value: &str) -> bool {
    key.aspect != Aspect::Copies && !value.contains(MARKER)
}

/// Takes the values of a member in a new item, after one action, and now.
pub(super) fn is_doubled(values: [Option<&String>; 3]) -> bool {
    let [Some(initial), Some(once), Some(now)] = values.map(|value| value?.parse::<f64>().ok()) else {
        return false;
    };
    let step = once - initial;
    (now - once - step).abs() < step.abs() / 1e6
}

/// The words in `leaves` that begin with the marker of `item`.
fn own_words(leaves: &[&Leaf], item: &Item) -> String {
    let mut words = BTreeSet::new();
    for text in leaves.iter().map(|leaf| text_of(&leaf.value).to_ascii_lowercase()) {
        for rest in text.split(&item.marker).skip(1) {
            let ending = String::from_iter(rest.chars().take_while(char::is_ascii_lowercase).take(4));
            words.insert(format!("{MARKER}{ending}"));
        }
    }
    Vec::from_iter(words).join(", ")
}

/// The value of a member that an action may have set or counted.
fn effect_of_action(leaves: &[&Leaf]) -> Option<String> {
    let [leaf] = leaves else { return None };
    let has_digits =
        leaf.value.as_str().is_some_and(|text| text.contains(|letter: char| letter.is_ascii_digit()));
    let is_amount = text_of(&leaf.value).parse::<f64>().map(|number| number.abs() < LARGEST_AMOUNT);

    let is_stable = !has_word(&leaf.name, VOLATILE) && is_amount.unwrap_or(!has_digits);
    is_stable.then(|| leaf.value.to_string())
}
