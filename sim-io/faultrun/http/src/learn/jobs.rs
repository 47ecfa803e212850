//! Learns the field in which new items settle by themselves, as from `pending` to `ready`.

use super::assembly::Fact;
use crate::context::world::since;
use crate::items::item::{Item, Sighting};
use crate::items::learning::PROGRESS;
use crate::items::record::Record;
use crate::items::store::Store;
use crate::plan::has_word;
use crate::plan::learned::Progress;

/// The pilot run looks at so many items. One of them may be stuck, which seeds then report.
pub(crate) const SAMPLES: usize = 5;

/// Finds the field that has left its first value in the items of the pilot run, if there is one.
pub(crate) async fn learn(store: &Store<'_>) -> Fact {
    let field = settled_field(store).await;

    let newest_ns = store.items.borrow().last().map(|item| item.writes[0].call.sent_ns);
    Fact::Progress { field, within: newest_ns.map(since).unwrap_or_default() }
}

pub(crate) async fn settled_field(store: &Store<'_>) -> Option<Progress> {
    let items = Vec::from_iter(store.items.borrow().iter().rev().take(SAMPLES).cloned());
    let first_of = |item: &Item| in_record(&Record::new(item.writes[0].call.success()?.json().clone()));
    let progress = first_of(items.first()?)?;
    if items.len() < SAMPLES || items.iter().any(|item| first_of(item).as_ref() != Some(&progress)) {
        return None;
    }

    let mut unsettled = 0;
    for item in &items {
        let now = in_sighting(&store.look_at(item).await.ok()??, &progress.field);
        unsettled += usize::from(now.is_none_or(|now| now == progress));
        if unsettled > 1 {
            return None;
        }
    }
    Some(progress)
}

/// The outermost text with a name such as `status`.
pub(crate) fn in_record(record: &Record) -> Option<Progress> {
    let named =
        record.leaves().iter().filter(|leaf| leaf.value.is_string() && has_word(&leaf.name, PROGRESS));
    let leaf = named.min_by_key(|leaf| leaf.place.0.matches('/').count())?;

    Some(Progress { field: leaf.name.clone(), first: leaf.value.as_str()?.to_owned() })
}

pub(crate) fn in_sighting(sighting: &Sighting, field: &str) -> Option<Progress> {
    in_record(sighting.records.first()?).filter(|progress| progress.field == field)
}
