//! Tells what a server rightly changes by itself from what it damages, when items are read back without faults.
//!
//! | a field has changed in | it is | result |
//! |---|---|---|
//! | the oldest or the newest items | another number or constant | the field is not compared |
//! | the oldest or the newest items | empty, or a text of ours | the same, and the campaign is no pass |
//! | items here and there | another number or constant | the same, and the campaign is no pass |
//! | items here and there | empty, or a text of ours | a defect |
//!
//! Likewise, a list may lack its oldest or its newest items, but no others.

use std::collections::BTreeSet;

use sim_runtime::check::Reason;

use super::assembly::{Fact, Learned};
use super::rules::rule_gap;
use crate::items::item::{Anomaly, Item, Suspect};
use crate::items::mismatch::Mismatch;
use crate::items::store::Store;

/// Whether the items for which `is_affected` holds are the oldest or the newest.
pub(crate) fn depends_on_age(is_affected: &[bool]) -> bool {
    is_affected.chunk_by(|one, other| one == other).count() <= 2
}

/// Whether the `suspects` for which `concerns` holds stand here and there among the `items`.
fn is_scattered(items: &[Item], suspects: &[Suspect], concerns: impl Fn(&Suspect) -> bool) -> bool {
    let is_affected = |item: &Item| suspects.iter().any(|it| it.item.marker == item.marker && concerns(it));
    !depends_on_age(&Vec::from_iter(items.iter().map(is_affected)))
}

/// Whether the list lacks items that no limit explains.
pub(crate) fn has_holes(items: &[Item], suspects: &[Suspect]) -> bool {
    is_scattered(items, suspects, |suspect| suspect.anomaly == Anomaly::Unlisted)
}

/// The suspects that prove a defect.
pub(crate) fn damaged(items: &[Item], suspects: &[Suspect]) -> Vec<Suspect> {
    let is_damaged = |suspect: &Suspect| suspect.mismatches.iter().any(Mismatch::is_damage);
    let is_defect = is_scattered(items, suspects, is_damaged);

    suspects.iter().filter(|suspect| is_defect && is_damaged(suspect)).cloned().collect()
}

/// The rules that the `suspects` break, which seeds must not apply.
pub(crate) fn unstable_rules(store: &Store<'_>, suspects: &[Suspect]) -> Learned {
    let items = store.items.borrow().clone();
    let collection = &store.collection;
    let mismatches = || suspects.iter().flat_map(|suspect| &suspect.mismatches);
    let mut facts = Vec::new();
    let mut gaps = Vec::new();

    for name in BTreeSet::from_iter(mismatches().map(|mismatch| &mismatch.field.name)) {
        let is_of_field = |mismatch: &Mismatch| mismatch.field.name == *name;
        let is_random = is_scattered(&items, suspects, |suspect| suspect.mismatches.iter().any(is_of_field));
        let is_damaged = mismatches().any(|mismatch| is_of_field(mismatch) && mismatch.is_damage());

        facts.push(Fact::UnstableField(name.clone()));
        let gap = rule_gap(&format!("field `{name}`"), collection, "it changes even without faults");
        let last = suspects.iter().rfind(|suspect| suspect.mismatches.iter().any(is_of_field));
        let gap = gap.after(last.map(|suspect| &*suspect.shown_by));
        gaps.push(gap.required_if(is_random || is_damaged, Reason::Inconclusive));
    }

    if let Some(last) = suspects.iter().rfind(|suspect| suspect.anomaly == Anomaly::Unlisted) {
        facts.push(Fact::PartialList);
        let gap =
            rule_gap("list", collection, "it lacks some items even without faults").after(&*last.shown_by);
        gaps.push(gap.required_if(has_holes(&items, suspects), Reason::Inconclusive));
    }
    Learned { facts, gaps }
}
