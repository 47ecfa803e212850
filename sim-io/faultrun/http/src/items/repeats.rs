//! Tells the repeats that a list has by design, as under `pinned`, from those that may be copies.
//!
//! Invariant: only a run without faults excuses a repeat. Any other proves no defect, since it may come with an age that this run lacked.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use super::item::{Anomaly, Item, Sighting, Suspect};
use crate::context::Context;
use crate::plan::learned::{Collection, Plan, Repeat};

/// By the name of the collection. Any read may be the only one that meets a section such as `just_updated`.
#[derive(Default)]
struct Seen(RefCell<BTreeMap<String, BTreeSet<Repeat>>>);

pub(super) fn note(context: &Context, collection: &Collection, listed: &Sighting) {
    if !context.is_judged() && !listed.repeats.is_empty() {
        let seen = context.shared::<Seen>();
        seen.0.borrow_mut().entry(collection.name.clone()).or_default().extend(listed.repeats.clone());
    }
}

/// Adds those that this run has seen to the collections of `plan`.
pub(crate) fn excuse_seen(context: &Context, plan: &mut Plan) {
    let seen = context.shared::<Seen>();
    for collection in plan.sites.iter_mut().flat_map(|site| &mut site.collections) {
        collection.repeats.extend(seen.0.borrow().get(&collection.name).cloned().unwrap_or_default());
    }
}

pub(crate) fn has_unexcused(collection: &Collection, listed: &Sighting) -> bool {
    let may_be_copy = |repeat: &Repeat| match repeat {
        // Only a section that is known to have the items themselves holds no events.
        Repeat::OtherIds(keys) => collection.repeats.contains(&Repeat::Sections(keys.clone())),
        _ => true,
    };
    collection.mentions.is_some() && listed.repeats.difference(&collection.repeats).any(may_be_copy)
}

pub(super) fn suspect(
    context: &Context,
    collection: &Collection,
    item: &Item,
    listed: &Sighting,
) -> Option<Suspect> {
    (context.is_judged() && has_unexcused(collection, listed))
        .then(|| Suspect { is_doubtful: true, ..Suspect::new(item, Anomaly::Duplicated, &listed.call) })
}
