//! Reads items in all views, and finds those that break a rule without an excuse.

use std::slice;

use super::item::{Anomaly, Item, State, Suspect, Write};
use super::listing::Listing;
use super::repeats;
use super::store::{Reading, Store};
use crate::client::call::Call;
use crate::plan::learned::{Collection, NewList};

impl Store<'_> {
    /// Those of the `items` that break a rule now.
    pub(crate) async fn review(&self, items: &[Item]) -> Reading<Vec<Suspect>> {
        // A copy can be on any page.
        self.review_with(items, self.listing(None).await?).await
    }

    /// The same for one item, with no more of the list than is needed to find it.
    pub(crate) async fn review_one(&self, item: &Item) -> Reading<Option<Suspect>> {
        let items = slice::from_ref(item);
        Ok(self.review_with(items, self.listing(Some(items)).await?).await?.pop())
    }

    async fn review_with(&self, items: &[Item], listing: Option<Listing>) -> Reading<Vec<Suspect>> {
        let must_list = listing.as_ref().is_some_and(|listing| self.must_have_all(listing));
        let mut suspects = Vec::new();
        for item in items {
            let mut item = self.refreshed(item);
            let listed = listing.as_ref().and_then(|listing| self.sighting_in(listing, &item));
            if let Some(listed) = listed.as_ref().filter(|_| !item.is_acknowledged(State::Created)) {
                item.ids.clone_from(&listed.ids);
            }

            let read = self.read(&item).await?;
            let repeated =
                || repeats::suspect(self.session.context, &self.collection, &item, listed.as_ref()?);
            let Some(mut suspect) =
                item.judge(&self.collection, read.as_ref(), listed.as_ref()).or_else(repeated)
            else {
                continue;
            };
            let is_beyond_list = suspect.anomaly == Anomaly::Unlisted && !must_list;
            if !is_beyond_list && !self.is_excused(&item, suspect.anomaly) {
                suspect.is_doubtful |= self.may_have_other_list(suspect.anomaly);
                suspects.push(suspect);
            }
        }
        Ok(suspects)
    }

    /// Whether `anomaly` may be due to a limit that the new version has given the list.
    fn may_have_other_list(&self, anomaly: Anomaly) -> bool {
        let Collection { read, new_list, .. } = &self.collection;
        let is_possible = match anomaly {
            Anomaly::Unlisted => *new_list == NewList::Unknown,
            Anomaly::Lost => read.is_none() && *new_list == NewList::Limited,
            _ => false,
        };
        is_possible && self.session.is_upgraded()
    }

    /// Whether `item` is a parent in a list of plain text or HTML, where a reference looks like a copy.
    fn may_be_named_by_children(&self, item: &Item) -> bool {
        let Self { session, collection, witness, .. } = self;
        let mut fields = collection.list.iter().flat_map(|list| &list.fields);
        let is_text = fields.all(|field| field.place.as_ref().is_none_or(|place| place.0.is_empty()));

        // The plan of the pilot run has no collections yet.
        let may_have_children = !session.context.is_judged()
            || session.context.plan().collections().any(|other| other.parents.contains(&collection.key));
        is_text && may_have_children && witness.as_ref().is_some_and(|it| it.marker == item.marker)
    }

    fn is_excused(&self, item: &Item, anomaly: Anomaly) -> bool {
        match anomaly {
            Anomaly::Duplicated => self.may_be_named_by_children(item),
            // Ids are used again, and a proxy may repeat a delete.
            Anomaly::Lost => self.items.borrow().iter().any(|other| {
                let overlaps = |delete: &Write| {
                    let end_ns = |call: &Call| call.sent_ns + call.latency.as_nanos() as u64;
                    let create = &item.writes[0].call;
                    delete.call.sent_ns < end_ns(create)
                        && (!delete.is_acknowledged || end_ns(&delete.call) > create.sent_ns)
                };
                other.ids.iter().any(|id| item.ids.contains(id))
                    && other.write(State::Absent).is_some_and(overlaps)
            }),
            _ => false,
        }
    }
}
