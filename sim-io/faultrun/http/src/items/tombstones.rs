//! Soft deletes: a view keeps a deleted item, and marks it in one member. Such an item counts as absent.

use std::rc::Rc;

use serde_json::Value;

use super::item::{Sighting, State};
use super::learning::PROGRESS;
use super::record::{Leaf, Record, is_empty, is_same};
use crate::plan::has_word;
use crate::plan::learned::{Tombstone, View};

/// Words in a name or a value that say that an item is deleted, and those in a name that say that it is not.
const DELETED: &str = "del delete deleted deleting deletion removed archived trash trashed discarded destroyed tombstone gone \
    hidden inactive disabled deactivated revoked retired voided cancelled canceled terminating terminated";
const LIVE: &str = "active enabled visible alive live valid exists";

/// The member in which the records of a `deleted` item differ from those of all `live` ones.
///
/// Not every difference will do: a delete that the server ignores can still change a time or a version.
pub(crate) fn find(deleted: &[Rc<Record>], live: &[Rc<Record>]) -> Option<Tombstone> {
    let mut leaves = Vec::from_iter(deleted.first()?.leaves());
    let oldest = live.first()?;

    let is_other_status = |leaf: &Leaf| {
        has_word(&leaf.name, PROGRESS)
            && live.iter().all(|record| record.at(&leaf.place).eq(oldest.at(&leaf.place)))
    };
    leaves.retain(|leaf| says_deleted(leaf) || is_other_status(leaf));
    leaves.sort_by_key(|leaf| !says_deleted(leaf));

    let tombstone = |leaf: &Leaf| Tombstone {
        place: leaf.place.clone(),
        status: (!says_deleted(leaf)).then(|| leaf.value.clone()),
    };
    leaves.into_iter().map(tombstone).find(|tombstone| {
        deleted.iter().all(|record| has(record, tombstone, false))
            && !live.iter().any(|record| has(record, tombstone, false))
    })
}

/// `sighting`, or that of an absent item if `view` marks it as deleted.
pub(crate) fn applied(view: &View, sighting: Sighting, is_upgraded: bool) -> Sighting {
    let is_marked = |tombstone| sighting.records.iter().all(|record| has(record, tombstone, is_upgraded));
    if !sighting.is_present() || !view.tombstone.as_ref().is_some_and(is_marked) {
        return sighting;
    }
    Sighting {
        state: Some(State::Absent),
        mentions: 0,
        repeats: Default::default(),
        records: Vec::new(),
        mismatches: Vec::new(),
        ..sighting
    }
}

fn has(record: &Record, Tombstone { place, status }: &Tombstone, is_upgraded: bool) -> bool {
    // A new version may add or remove an envelope.
    let has_moved = |leaf: &Leaf| is_upgraded && place.0.rsplit('/').next() == Some(&leaf.name);
    let mut leaves = record.leaves().iter().filter(|leaf| leaf.place == *place || has_moved(leaf));
    leaves.any(|leaf| says_deleted(leaf) || Some(&leaf.value) == status.as_ref())
}

fn says_deleted(Leaf { name, value, .. }: &Leaf) -> bool {
    let text = value.as_str().unwrap_or_default();
    // Go and MySQL write a time that is not set with the year 1 or 0.
    let is_false =
        is_same(value, &Value::Bool(false)) || ["N", "no"].contains(&text) || text.starts_with("000");

    if has_word(name, DELETED) {
        !is_false && !is_empty(value)
    } else if has_word(name, LIVE) {
        is_false
    } else {
        has_word(text, DELETED)
    }
}
