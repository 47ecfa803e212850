//! Tells items that have expired from items that are lost.
//!
//! ```text
//!   pilot run: one item is left alone ──► Retention ──┐
//!   a seed misses items: a new one is left alone ─────┴──► lost, expired, or unclear
//! ```
//!
//! Invariant: only the pilot run can excuse a loss. A server that a fault has broken may lose the new item too.

use std::time::Duration;

use sim_io::time::sleep;

use super::assembly::{Fact, Learned};
use super::stability;
use crate::context::Context;
use crate::context::waiting::Waiting;
use crate::context::world::since;
use crate::items::item::{Anomaly, Item, State, Suspect};
use crate::items::store::Store;
use crate::plan::learned::Retention;

/// The pilot run first reads its items after this time, and then whenever the time has doubled.
const FIRST_LOOK: Duration = Duration::from_secs(8);
/// It does so for the first time, and up to the second while that is cheap. Most seeds read their items within five minutes.
const WATCH: (Duration, Duration) = (Duration::from_secs(64), Duration::from_secs(1_024));
/// A job that removes old items runs at intervals.
const CLEANUP: Duration = Duration::from_secs(60);
/// Items whose creates were sent so far apart were stored in that order.
const CLEARLY_OLDER: Duration = Duration::from_secs(1);
/// A rarer job is awaited for this long, if that is cheap. Many run each hour.
const RARE_CLEANUP: Duration = Duration::from_secs(3_700);

/// Watches the newest item of each store, without faults. Returns for each how long it keeps items, and which fields change with age.
pub(crate) async fn measure(context: &Context, stores: &[Store<'_>]) -> Vec<Learned> {
    let waiting = Waiting::endless(context);
    let mut retentions = vec![Retention::default(); stores.len()];
    let mut watched = Vec::from_iter(0..stores.len());
    let mut pause = FIRST_LOOK;

    while !watched.is_empty() {
        sleep(pause).await;
        for index in std::mem::take(&mut watched) {
            match state_of_newest(&stores[index]).await {
                Some(State::Absent) => retentions[index].expires = true,
                Some(_) => {
                    retentions[index].kept_for = pause;
                    watched.push(index);
                }
                None => {}
            }
        }

        pause = waiting.elapsed();
        if pause >= if waiting.is_cheap() { WATCH.1 } else { WATCH.0 } {
            break;
        }
    }

    let of_retention = |retention| Learned { facts: vec![Fact::Retention(retention)], gaps: Vec::new() };
    let mut learned = Vec::from_iter(retentions.into_iter().map(of_retention));
    for index in watched {
        let store = &stores[index];
        let Some(newest) = store.items.borrow().last().cloned() else { continue };
        if let Ok(Some(suspect)) = store.review_one(&newest).await {
            learned[index].extend(stability::unstable_rules(store, &[suspect]));
        }
    }
    learned
}

/// `None` if the server does not say.
async fn state_of_newest(store: &Store<'_>) -> Option<State> {
    let item = store.items.borrow().last()?.clone();
    let look = async || store.look_at(&item).await.ok()??.state;
    match look().await? {
        State::Absent => {
            // The session may have expired in place of the item.
            store.session.renew_login();
            look().await
        }
        present => Some(present),
    }
}

pub(crate) fn is_missing(suspect: &Suspect) -> bool {
    matches!(suspect.anomaly, Anomaly::Lost | Anomaly::Unreadable) && !suspect.shown_by.is_outage()
}

/// Why items are missing.
pub(crate) enum Absence {
    Lost,
    Expired,
    /// New items disappear too, but the pilot run does not explain that.
    Unclear,
}

/// A new item that is left alone until it is as old as the youngest missing one.
pub(crate) struct Control {
    item: Item,
    age: Duration,
    /// Whether an item that is older than a missing one is still there.
    has_survivor: bool,
}

impl Control {
    pub(crate) async fn begin(store: &Store<'_>, process: u64, suspects: &[Suspect]) -> Option<Self> {
        let missing = suspects.iter().filter(|suspect| is_missing(suspect));
        let age = missing.map(|suspect| since(suspect.item.writes[0].call.sent_ns)).min()?;
        let is_survivor = |item: &Item| {
            let must_exist = item.is_acknowledged(State::Created) && item.write(State::Absent).is_none();
            let is_older = since(item.writes[0].call.sent_ns) > age + CLEARLY_OLDER;
            must_exist && is_older && suspects.iter().all(|suspect| suspect.item.marker != item.marker)
        };
        // An update can renew a lifetime, and so can the children of the first item.
        let is_untouched = |item: &&Item| item.writes.len() == 1 && !item.is_reserved;
        let has_survivor = store.items.borrow().iter().filter(is_untouched).any(is_survivor);

        let item = store.create(process).await;
        item.is_acknowledged(State::Created).then_some(Self { item, age, has_survivor })
    }

    pub(crate) async fn explain(&self, store: &Store<'_>) -> Absence {
        let Retention { kept_for, expires } = store.collection.retention;
        let is_too_young = self.age < kept_for;
        let may_be_cleaned = expires || !is_too_young;

        let has_gone = self.has_disappeared(store).await || may_be_cleaned && self.meets_cleanup(store).await;
        if !has_gone {
            return Absence::Lost;
        }

        match (expires, is_too_young) {
            // Only a read that has renewed its lifetime would explain the older item.
            (true, false) if self.has_survivor => Absence::Unclear,
            (true, false) => Absence::Expired,
            // A jump of the clock, or a cleanup at each start, can remove young items.
            (true, true) => Absence::Unclear,
            (false, true) => Absence::Lost,
            (false, false) if has_older_item(store).await => Absence::Lost,
            (false, false) => Absence::Unclear,
        }
    }

    async fn has_disappeared(&self, store: &Store<'_>) -> bool {
        sleep((self.age + CLEANUP).saturating_sub(since(self.item.writes[0].call.sent_ns))).await;
        store.session.renew_login();
        store.shows(&self.item, State::Absent).await
    }

    /// Whether a rare job removes items that are as young as the missing ones. A lifetime would remove only the oldest.
    async fn meets_cleanup(&self, store: &Store<'_>) -> bool {
        let expires = store.collection.retention.expires;
        let waiting = Waiting::endless(store.session.context);
        let is_affordable = || waiting.is_cheap() || expires && waiting.elapsed() < WATCH.1;
        let step = CLEANUP.max(self.age / 4);
        let age_of = |item: &Item| since(item.writes[0].call.sent_ns);

        let mut younger = vec![self.item.clone()];
        while waiting.elapsed() < RARE_CLEANUP && is_affordable() && !store.collection.has_quota {
            let mut item = Item::new(store.session.context);
            let write = store.send(&mut item, &store.collection.create, State::Created).await;
            if write.call.is_accepted() {
                item.writes.push(write);
                younger.push(item);
            }

            sleep(step).await;
            if !store.shows(&self.item, State::Absent).await {
                continue;
            }
            store.session.renew_login();
            let peer = younger.iter().rfind(|item| age_of(item) >= self.age + step).unwrap_or(&self.item);
            return store.shows(peer, State::Absent).await;
        }
        false
    }
}

/// Whether the first item of the run is still there. It would have been the first to expire.
async fn has_older_item(store: &Store<'_>) -> bool {
    match &store.witness {
        Some(witness) => store.shows(witness, State::Created).await,
        None => false,
    }
}
