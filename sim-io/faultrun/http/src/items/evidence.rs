//! Describes the items that break a rule.

use sim_io::Category;
use sim_runtime::details::Details;
use sim_runtime::words::shortened;

use super::item::{Anomaly, State, Suspect};
use super::mismatch::Mismatch;
use super::store::Store;
use crate::client::call::masked_json;
use crate::plan::gaps::Defect;

pub(crate) const PROPERTY: &str = "stored data";

const MOST_MARKERS: usize = 5;

const MOST_FIELDS: usize = 4;

const VALUE_CHARS: usize = 60;

pub(crate) struct Failure {
    pub(crate) shape: String,
    pub(crate) details: Details,
    pub(crate) items: usize,
}

/// `suspects` break the same rule.
pub(crate) fn describe(store: &Store<'_>, suspects: &[Suspect]) -> Failure {
    let Suspect { item, anomaly, shown_by, mismatches, .. } = &suspects[0];
    let Store { session, collection, .. } = store;
    let shape = format!("{}: {}", collection.name, suspects[0].words());

    let markers =
        Vec::from_iter(suspects.iter().take(MOST_MARKERS).map(|it| it.item.marker.as_str())).join(", ");
    let items = suspects.len();
    let markers =
        if items > MOST_MARKERS { format!("{markers} and {} more", items - MOST_MARKERS) } else { markers };
    let all = store.items.borrow().len();
    let server =
        if collection.replicas.is_empty() { String::new() } else { format!(" at {}", session.name()) };

    let calls = item.writes.iter().map(|write| &write.call).chain([shown_by]);
    let mut details =
        Details::new(format!("{shape}{server}; this concerns {items} of {all} items: {markers}"))
            .notes(differences(mismatches))
            .notes(calls.map(|call| call.note()))
            .notes(session.context.last_lines(session.server.node).filter(|_| shown_by.is_outage()));

    // Earlier releases took an item without its `{value}` for missing.
    let value = item.value(State::Created);
    if *anomaly == Anomaly::Altered && mismatches.iter().any(|it| it.expected.to_string().contains(&value)) {
        let former = format!("{}: {}", collection.name, Anomaly::Lost.words());
        details = details.formerly(Category::Invariant, PROPERTY, &former);
    }
    Failure { shape, details: details.on(session.server.node), items }
}

/// As in "`price` should be 3, but is null".
pub(crate) fn differences(mismatches: &[Mismatch]) -> Vec<String> {
    let mut sentences = Vec::new();
    for Mismatch { field, expected, shown, .. } in mismatches {
        let quoted = |value| shortened(&masked_json(&field.name, value).to_string(), VALUE_CHARS);
        let shown = shown.as_ref().map_or("missing".to_owned(), quoted);

        let sentence = format!("`{}` should be {}, but is {shown}", field.name, quoted(expected));
        if !sentences.contains(&sentence) && sentences.len() < MOST_FIELDS {
            sentences.push(sentence);
        }
    }
    sentences
}

/// The failure for the rule that the first of the `suspects` has broken in the pilot run.
pub(crate) fn defect(store: &Store<'_>, suspects: &[Suspect]) -> Defect {
    let alike = Vec::from_iter(suspects.iter().filter(|it| it.words() == suspects[0].words()).cloned());
    let Failure { shape, details, .. } = describe(store, &alike);
    let masked = |text: &String| store.session.context.masked.masked(text).into_owned();

    Defect {
        collection: store.collection.name.clone(),
        node: store.session.server.node,
        shape,
        sentence: masked(&details.sentence),
        notes: details.notes.iter().map(masked).collect(),
    }
}
