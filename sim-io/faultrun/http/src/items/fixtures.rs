//! The items that requests of `setup` have created. They must stay in the list, with their values.
//!
//! They have no marker, so each is recognised by the element of the list that has most of its values.

use std::rc::Rc;

use super::fields::Written;
use super::learning::{self, Sample};
use super::listing::Listing;
use super::mismatch::Mismatch;
use super::record::Record;
use super::store::{Store, settling};
use crate::client::call::Call;
use crate::client::html::without_query;
use crate::plan::fields::{Assignment, Fixture, ItemField};
use crate::plan::learned::NewList;
use crate::plan::request::{Method, Request};

/// A fixture that is gone, or has other values.
pub(crate) struct Damage {
    pub(crate) request: String,
    /// Against the most similar element.
    pub(crate) mismatches: Vec<Mismatch>,
    pub(crate) is_lost: bool,
    pub(crate) is_doubtful: bool,
    pub(crate) shown_by: Rc<Call>,
}

/// The requests of `setup` whose items the list of `store` has.
pub(crate) async fn learn(store: &Store<'_>, setup: &[Request]) -> Vec<Fixture> {
    let values = store.session.values.borrow().clone();
    let create = store.collection.create.request.filled(&values);
    let folder = without_query(&create.path).split('{').next().unwrap_or_default().trim_end_matches('/');
    let may_create = |it: &&Request| it.method != Method::Get && it.filled(&values).path.starts_with(folder);

    let requests = Vec::from_iter(setup.iter().filter(may_create));
    if requests.is_empty() {
        return Vec::new();
    }
    let Ok(Some(listing)) = store.listing(None).await else { return Vec::new() };

    let fixture = |request: &Request| {
        let inputs = learning::inputs(request);
        let of_element = |element: &Rc<Record>| learning::shown_fields(&inputs, &[sample(store, element)]);
        let fields = listing.elements.iter().map(of_element).max_by_key(Vec::len)?;

        // A number or a flag fits other items by chance.
        fields.iter().any(is_text).then(|| Fixture { request: request.to_string(), fields })
    };
    requests.into_iter().filter_map(fixture).collect()
}

fn is_text(field: &ItemField) -> bool {
    matches!(&field.created, Assignment::Sets(template) if template.is_string())
}

fn sample(store: &Store<'_>, element: &Rc<Record>) -> Sample {
    Sample { values: store.session.values.borrow().clone(), records: vec![element.clone()] }
}

/// Notes how a fresh installation of the new version, with the same set-up, lists the fixtures of `store`.
pub(crate) async fn learn_new_version(store: &Store<'_>) -> Vec<Fixture> {
    let mut fixtures = store.collection.fixtures.clone();
    if !fixtures.is_empty()
        && let Ok(Some(listing)) = store.listing(None).await
    {
        for fixture in &mut fixtures {
            let nearest = listing.elements.iter().min_by_key(|it| mismatches(store, fixture, it).len());
            if let Some(element) =
                nearest.filter(|it| !is_other_item(fixture, &mismatches(store, fixture, it)))
            {
                learning::learn_new_version(&mut fixture.fields, &sample(store, element));
            }
        }
    }
    fixtures
}

fn mismatches(store: &Store<'_>, fixture: &Fixture, element: &Record) -> Vec<Mismatch> {
    let is_upgraded = store.session.is_upgraded();
    let mismatch = |field: &ItemField| {
        let Assignment::Sets(template) = &field.created else { return None };
        let written = Written::new(template, &store.session.values.borrow());
        let is_wrong = !written.is_in(element, field, is_upgraded);

        Mismatch::new(field, written.value, element, is_upgraded).filter(|_| is_wrong)
    };
    fixture.fields.iter().filter_map(mismatch).collect()
}

/// Whether an element with these `mismatches` has none of the texts of `fixture`.
fn is_other_item(fixture: &Fixture, mismatches: &[Mismatch]) -> bool {
    let wrong_texts = mismatches.iter().filter(|mismatch| is_text(&mismatch.field));
    wrong_texts.count() == fixture.fields.iter().filter(|field| is_text(field)).count()
}

/// The first fixture that stays wrong. A list that cannot be read is the concern of the final reads.
pub(crate) async fn damage(store: &Store<'_>) -> Option<Damage> {
    let collection = &store.collection;
    if collection.fixtures.is_empty() || collection.retention.expires {
        return None;
    }

    let waiting = settling(store);
    loop {
        let listing = store.listing(None).await.ok()??;
        let damage = collection.fixtures.iter().find_map(|fixture| damage_in(store, &listing, fixture))?;
        if !waiting.pause().await {
            return Some(damage);
        }
    }
}

fn damage_in(store: &Store<'_>, listing: &Listing, fixture: &Fixture) -> Option<Damage> {
    let nothing = Record::new(().into());
    let elements = listing.elements.iter().map(Rc::as_ref).chain([&nothing]);
    let mismatches = elements.map(|element| mismatches(store, fixture, element)).min_by_key(Vec::len)?;

    let is_lost = is_other_item(fixture, &mismatches);
    if mismatches.is_empty() || is_lost && !store.must_have_all(listing) {
        return None;
    }

    let may_have_other_list = store.session.is_upgraded() && store.collection.new_list == NewList::Unknown;
    let is_doubtful = if is_lost { may_have_other_list } else { mismatches.iter().all(|it| it.is_doubtful) };
    let shown_by = listing.first_call().clone();
    Some(Damage { request: fixture.request.clone(), mismatches, is_lost, is_doubtful, shown_by })
}
