//! Sends one update or delete without faults, and judges it by what the views then show.
//!
//! Invariant: a write whose answer claims an effect that a view contradicts is never left out in silence. Its gap is required.

use std::rc::Rc;

use sim_runtime::check::Reason;

use super::assembly::{Draft, Fact, Learned, assuming};
use super::rules::{rule_gap, waiting_after};
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::effects::{self, Until, Views};
use crate::items::item::{Item, Sighting, State};
use crate::items::record::Leaf;
use crate::items::store::Store;
use crate::items::{learning, tombstones};
use crate::plan::has_word;
use crate::plan::learned::{Change, View};
use crate::plan::request::{ID, Request, text_of};

/// Why an update or a delete is not used.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Obstacle {
    NoId,
    Refused,
    /// It is accepted, and nothing shows an effect. Either the request or the server is wrong.
    NoEffect,
    /// The server says that it has had an effect, and it has had none.
    Ignored,
    HidesItem,
    ChangesOthers,
}

pub(super) struct FailedWrite {
    pub(super) obstacle: Obstacle,
    pub(super) call: Rc<Call>,
}

/// An item, and the effect that a write should have on it.
pub(super) struct Experiment<'a, 'b> {
    /// Its other items must stay as they are.
    pub(super) store: &'b Store<'a>,
    pub(super) item: &'b Item,
    pub(super) effect: State,
    /// What the views have shown of the item before a delete.
    pub(super) before: &'b Views,
    /// All guesses of one write share it. A server can accept many, and ignore each.
    pub(super) budget: &'b Waiting<'a>,
}

impl Experiment<'_, '_> {
    /// Returns the facts that follow if `request` has the effect, and the item with that write.
    pub(super) async fn run(&self, request: &Request) -> Result<(Learned, Item), FailedWrite> {
        let mut item = self.item.clone();
        if item.ids.is_empty() && request.has(ID) {
            return Err(FailedWrite { obstacle: Obstacle::NoId, call: item.writes.remove(0).call });
        }

        let mut change = Change { request: request.clone(), receipt: None };
        let write = self.store.send(&mut item, &change, self.effect).await;
        let call = write.call.clone();
        let failed = |obstacle| FailedWrite { obstacle, call: call.clone() };
        let answer = call.answer().filter(|_| call.is_accepted()).ok_or_else(|| failed(Obstacle::Refused))?;
        change.receipt = answer.receipt(&item.marker);

        let mut draft = Draft::new(self.store);
        let views = self.watch(&mut draft, &call).await;
        let verdict = match self.effect {
            State::Updated => self.judge_update(&mut draft, change, &call, &views).await,
            _ => self.judge_delete(&mut draft, change, &call, &views).await,
        };
        verdict.map_err(failed)?;

        let witness = self.store.witness.as_ref().expect("the trial has set it");
        if !draft.store.shows(witness, State::Created).await {
            return Err(failed(Obstacle::ChangesOthers));
        }

        if self.is_contradicted(&call, &views) {
            let cause = "the read and the list disagree for over a minute after it";
            let gap = rule_gap(rule_name(self.effect), &self.store.collection, cause).after(&*call);
            draft.learned.gaps.push(gap.required_if(true, Reason::Inconclusive));
        }
        item.writes.push(write);
        Ok((draft.learned, item))
    }

    /// What the read and the list show, when both show the effect of `call` or the time is over.
    pub(super) async fn watch(&self, draft: &mut Draft<'_>, call: &Call) -> Views {
        let mut usual = waiting_after(self.store, call, false);
        if self.store.collection.lag.is_zero() {
            usual = usual.sharing_budget(self.budget);
        }
        let for_cache = waiting_after(self.store, call, true);
        let waiting = |views: &Views| if self.is_contradicted(call, views) { &for_cache } else { &usual };

        let store = assuming(self.store, (self.effect == State::Updated).then_some(Fact::UpdateRenames));
        let (views, lag) = effects::watch(&store, self.item, Until::AllShow(self.effect), waiting).await;
        draft.note(Fact::Lag(lag));

        // A list of versions has an item once more after each write.
        let [_, listed] = &views;
        if listed.as_ref().zip(store.collection.mentions).is_some_and(|(it, usual)| it.mentions >= 2 * usual)
        {
            draft.note(Fact::Mentions(None));
        }
        views
    }

    fn is_contradicted(&self, call: &Call, views: &Views) -> bool {
        match self.effect {
            State::Updated => has_stale_view(self.item, call, views),
            _ => has_unchanged_view(self.before, views),
        }
    }

    async fn judge_update(
        &self,
        draft: &mut Draft<'_>,
        change: Change,
        call: &Call,
        views: &Views,
    ) -> Result<(), Obstacle> {
        let Self { store, item, .. } = *self;
        if !views.iter().flatten().all(Sighting::is_present) {
            return Err(Obstacle::HidesItem);
        }
        if !effects::any_shows(views, State::Updated) {
            return Err(if self.is_contradicted(call, views) {
                Obstacle::Ignored
            } else {
                Obstacle::NoEffect
            });
        }

        if !item.renamed().ids.is_empty() && store.shows(item, State::Absent).await {
            draft.note(Fact::UpdateRenames);
        }

        let created = store.sample(item, State::Created, Vec::new()).values;
        revise_views(draft, |view, index| {
            let records = views[index].iter().flat_map(|sighting| sighting.records.clone());
            let after = store.sample(item, State::Updated, records.collect());
            learning::learn_update(view, &change.request, &created, &after);
        });
        draft.note(Fact::Update(change));
        Ok(())
    }

    async fn judge_delete(
        &self,
        draft: &mut Draft<'_>,
        change: Change,
        call: &Call,
        views: &Views,
    ) -> Result<(), Obstacle> {
        let mut others = Vec::new();
        if views.iter().flatten().any(Sighting::is_present) {
            let items = self.store.items.borrow().clone();
            for other in items.iter().filter(|other| other.marker != self.item.marker) {
                others.push(effects::look(self.store, other).await);
            }
        }

        revise_views(draft, |view, index| {
            let Some(sighting) = &views[index] else { return };
            let live = Vec::from_iter(
                others.iter().filter_map(|views| views[index].as_ref()?.records.first().cloned()),
            );

            view.tombstone = tombstones::find(&sighting.records, &live);
            view.shows_delete = sighting.state == Some(State::Absent) || view.tombstone.is_some();
        });
        if !draft.store.collection.views().any(|view| view.shows_delete) {
            // A job has had over a minute.
            let claims_effect = change.receipt.is_some() || call.status() == Some(202);
            let is_ignored = claims_effect && self.is_contradicted(call, views);
            return Err(if is_ignored { Obstacle::Ignored } else { Obstacle::NoEffect });
        }

        draft.note(Fact::Delete(change));
        Ok(())
    }
}

pub(super) fn rule_name(effect: State) -> &'static str {
    if effect == State::Updated { "update" } else { "delete" }
}

/// Calls `revise` with the read and the list, each with its index in [`Views`].
fn revise_views(draft: &mut Draft<'_>, revise: impl Fn(&mut View, usize)) {
    let mut read = draft.store.collection.read.clone();
    read.iter_mut().for_each(|view| revise(view, 0));
    draft.note(Fact::Read(read));

    let mut list = draft.store.collection.list.clone();
    list.iter_mut().for_each(|view| revise(view, 1));
    draft.note(Fact::List(list));
}

/// Whether a view has only the old value of `item`, although the other view or the answer to the `update` has only the new one.
fn has_stale_view(item: &Item, update: &Call, views: &Views) -> bool {
    let [old, new] = [State::Created, State::Updated].map(|state| item.value(state));
    let answer = update.success().filter(|it| it.status != 202).map(|it| it.text.to_ascii_lowercase());
    let of_views = views.iter().flatten().flat_map(|view| &view.records).map(|record| &record.lowercase);

    let is_replaced =
        answer.iter().chain(of_views.clone()).any(|text| text.contains(&new) && !text.contains(&old));
    let is_stale = |view: &Sighting| {
        view.state == Some(State::Created)
            && view.records.iter().any(|record| record.lowercase.contains(&old))
    };
    is_replaced && views.iter().flatten().any(is_stale)
}

/// Whether a view has the item as `before`, apart from times and counters. A soft delete would have marked it.
fn has_unchanged_view(before: &Views, views: &Views) -> bool {
    // A mark begins as nothing or zero, or else it is a status.
    let is_running = |leaf: &Leaf| {
        let text = text_of(&leaf.value);
        let is_set = text.contains(|digit| ('1'..='9').contains(&digit)) && !text.starts_with("000");
        is_set && !has_word(&leaf.name, learning::PROGRESS)
    };
    let is_kept = |(old, new): (&Leaf, &Leaf)| {
        let is_counter = !old.name.is_empty() && is_running(old) && is_running(new);
        old.place == new.place && (old.value == new.value || is_counter)
    };

    let first_record = |view: &Option<Sighting>| view.as_ref()?.records.first().cloned();
    let mut records =
        before.iter().zip(views).filter_map(|(old, new)| first_record(old).zip(first_record(new)));
    records.any(|(old, new)| {
        old.leaves().len() == new.leaves().len() && old.leaves().iter().zip(new.leaves()).all(is_kept)
    })
}
