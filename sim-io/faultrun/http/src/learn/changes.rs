//! Searches for an update and a delete that work without faults.
//!
//! Updates are tried in this order: the bodies of the document, bodies like the item itself (`examples`), and at last those of both
//! kinds that change the name in its path.
//!
//! Not here: whether one request has worked (`verdicts`).

use std::rc::Rc;

use sim_runtime::check::Reason;

use super::assembly::{Draft, Fact, Learned};
use super::rules::{MOST_REPAIRS, rule_gap, waiting_after};
use super::verdicts::{Experiment, FailedWrite, Obstacle, rule_name};
use super::{examples, repairs};
use crate::checks::server_errors;
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::effects::{self, Until};
use crate::items::ids::{Origin, distinct_guesses};
use crate::items::item::{Item, State};
use crate::items::learning::{self, Sample};
use crate::items::store::Store;
use crate::plan::gaps::Gap;
use crate::plan::learned::IdSource;
use crate::plan::request::{ID, Method, Request, VALUE, text_of};

pub(super) struct ChangesFound {
    pub(super) learned: Learned,
    /// The item that was left alone.
    pub(super) witness: Item,
    /// The first write that the server has refused.
    pub(super) refused: Option<Rc<Call>>,
}

struct Guess {
    request: Request,
    /// Only the failure of a request of the document or the file says anything about the server.
    is_offered: bool,
}

/// Updates the second item of `store`, and deletes the third. `samples` show all three.
pub(super) async fn learn(store: &Store<'_>, samples: &[Sample]) -> ChangesFound {
    let found = ChangeSearch::new(Draft::new(store)).run(samples).await;
    if found.has_any() || found.learned.gaps.is_empty() {
        return found;
    }

    let Some(draft) = with_listed_ids(store, samples) else { return found };
    let with_listed_ids = ChangeSearch::new(draft).run(samples).await;
    if with_listed_ids.has_any() { with_listed_ids } else { found }
}

impl ChangesFound {
    fn has_any(&self) -> bool {
        self.learned.facts.iter().any(|fact| matches!(fact, Fact::Update(_) | Fact::Delete(_)))
    }
}

/// Gives the items the ids that the list has for them. `None` if these are no news, or a read has confirmed the present ones.
fn with_listed_ids<'a>(store: &Store<'a>, samples: &[Sample]) -> Option<Draft<'a>> {
    if store.collection.read.is_some() {
        return None;
    }

    let mut origins = Vec::new();
    for sample in samples {
        origins.push(Origin { json: &sample.records.first()?.json, location: None, marker: "" });
    }
    let is_new = |sources: &Vec<IdSource>| origins[0].ids(sources) != store.items.borrow()[0].ids;
    let sources =
        distinct_guesses(&origins, &store.collection.offered.id).into_iter().next().filter(is_new)?;

    let mut draft = Draft::new(store);
    for (item, origin) in draft.store.items.get_mut().iter_mut().zip(origins) {
        item.ids = origin.ids(&sources);
    }
    draft.note(Fact::ListedIds(sources));
    draft.note(Fact::IdsOnlyInList);
    Some(draft)
}

struct ChangeSearch<'a> {
    draft: Draft<'a>,
    refused: Option<Rc<Call>>,
}

impl<'a> ChangeSearch<'a> {
    fn new(draft: Draft<'a>) -> Self {
        Self { draft, refused: None }
    }

    async fn run(mut self, samples: &[Sample]) -> ChangesFound {
        let items = self.draft.store.items.borrow().clone();
        self.draft.store.set_witness(items[0].clone());

        let updates = self.updates(&items[1], samples);
        let delete = self.draft.store.collection.offered.delete.clone();
        let deletes = Vec::from_iter(delete.map(|request| Guess { request, is_offered: true }));
        let updated = self.try_all(&items[1], &updates, State::Updated).await;
        let deleted = self.try_all(&items[2], &deletes, State::Absent).await;

        // A wrong guess of a body explains a conflict of an update, but not that of a delete too.
        if let Some(call) = conflict(&updated).filter(|_| deletes.is_empty() || conflict(&deleted).is_some())
        {
            let cause = "a new item is locked against every change that the document offers";
            let gap = rule_gap("changes", &self.draft.store.collection, cause).after(call);
            self.draft.learned.gaps.push(gap.required_if(true, Reason::Refused));
        }

        if let Ok(item) = updated
            && self.deletes(item).await
        {
            self.draft.note(Fact::DeletesUpdated);
        }
        ChangesFound { learned: self.draft.learned, witness: items[0].clone(), refused: self.refused }
    }

    fn updates(&self, item: &Item, samples: &[Sample]) -> Vec<Guess> {
        let collection = &self.draft.store.collection;
        let offered = &collection.offered;
        let mut guesses =
            Vec::from_iter(offered.updates.iter().map(|it| Guess { request: it.clone(), is_offered: true }));
        if offered.is_declared {
            return guesses;
        }

        // An update for which the document has no text is among the actions.
        let is_at_item =
            |action: &&Request| offered.read.iter().chain(&offered.delete).any(|it| it.path == action.path);
        let operations =
            Vec::from_iter(offered.updates.iter().chain(offered.actions.iter().filter(is_at_item)).cloned());
        let like_item = examples::updates(&operations, &collection.create.request, samples);
        guesses.extend(like_item.into_iter().map(|request| Guess { request, is_offered: false }));

        // A `PUT` that also creates brings a deleted item back in series too, so it would show fewer races.
        let creates_with_put = collection.create.request.method == Method::Put;
        guesses.sort_by_key(|guess| {
            (!guess.is_offered, creates_with_put && guess.request.method == Method::Put)
        });

        // Two renames of one item cannot both succeed, so they would show fewer races.
        let leaves = samples[1].records.iter().flat_map(|record| record.leaves());
        let names = Vec::from_iter(leaves.filter(|leaf| item.has_id(&leaf.value)).map(|leaf| &leaf.name));
        guesses.sort_by_cached_key(|guess| {
            learning::inputs(&guess.request)
                .iter()
                .any(|it| names.contains(&&it.name) && text_of(&it.template).contains(VALUE))
        });
        guesses
    }

    /// Returns the item after the first of the `guesses` that works. Otherwise it notes a gap.
    async fn try_all(
        &mut self,
        item: &Item,
        guesses: &[Guess],
        effect: State,
    ) -> Result<Item, Vec<FailedWrite>> {
        let budget = Waiting::endless(self.draft.store.session.context);
        let offered = Vec::from_iter(guesses.iter().filter(|it| it.is_offered).map(|it| it.request.clone()));
        let mut item = item.clone();
        let mut failures: Vec<FailedWrite> = Vec::new();
        let mut last_of_own = None;

        let is_delete = effect == State::Absent && !guesses.is_empty();
        let before = &if is_delete { effects::look(&self.draft.store, &item).await } else { [None, None] };

        for Guess { mut request, is_offered } in self.spellings(&item, guesses) {
            // A body of our own that works must not hide an update that the server has lost.
            if !is_offered && failures.iter().any(|it| it.obstacle == Obstacle::Ignored) {
                continue;
            }

            for _ in 0..=MOST_REPAIRS {
                let store = &self.draft.store;
                let failure = match (Experiment { store, item: &item, effect, before, budget: &budget })
                    .run(&request)
                    .await
                {
                    Ok((Learned { facts, gaps }, changed)) => {
                        facts.into_iter().for_each(|fact| self.draft.note(fact));
                        self.draft.learned.gaps.extend(gaps);
                        return Ok(changed);
                    }
                    Err(failure) => failure,
                };

                if failure.obstacle == Obstacle::HidesItem {
                    item = new_item(store).await.unwrap_or(item);
                }
                let may_correct = failure.obstacle == Obstacle::Refused && !store.collection.is_declared;
                let corrected = repairs::corrected(&request, &failure.call, &offered).filter(|_| may_correct);
                if is_offered {
                    failures.push(failure);
                } else {
                    last_of_own = Some(failure);
                }

                let Some(corrected) = corrected else { break };
                request = corrected;
            }
        }

        let gap = self.gap_of_offered(&failures, effect).await;
        let gap = gap.or_else(|| Some(self.gap(&last_of_own?, effect)));
        self.draft.learned.gaps.extend(gap);
        Err(failures)
    }

    fn gap(&self, FailedWrite { obstacle, call }: &FailedWrite, effect: State) -> Gap {
        let cause = match obstacle {
            Obstacle::NoId => "the answer to a create has no id",
            Obstacle::Refused => &format!("it gets {}", call.result()),
            Obstacle::NoEffect | Obstacle::Ignored => "no read or list shows its effect",
            Obstacle::HidesItem => "the item is not found after it",
            Obstacle::ChangesOthers => "it changes other items",
        };
        rule_gap(rule_name(effect), &self.draft.store.collection, cause).after(&**call)
    }

    /// The gap for the most telling of the `failures`, and whether a pass needs it.
    async fn gap_of_offered(&mut self, failures: &[FailedWrite], effect: State) -> Option<Gap> {
        let failure = failures
            .iter()
            .min_by_key(|it| (it.obstacle != Obstacle::Ignored, it.call.status() == Some(415)))?;
        let gap = self.gap(failure, effect);
        if failure.obstacle == Obstacle::Refused {
            self.refused.get_or_insert(failure.call.clone());
        }

        // A refusal shows that the server can judge a request, so our guess may be the cause of its errors.
        let Store { session, collection, .. } = &self.draft.store;
        let mut of_known_media = failures.iter().filter(|it| it.call.status() != Some(415));
        if failure.call.is_server_error() && of_known_media.all(|it| it.call.is_server_error()) {
            let gap = gap.required_if(true, Reason::Refused);
            return Some(server_errors::or_steady(session, gap, &failure.call).await);
        }

        let is_required = match failure.obstacle {
            Obstacle::NoId | Obstacle::Refused => false,
            Obstacle::NoEffect | Obstacle::HidesItem | Obstacle::ChangesOthers => collection.is_declared,
            Obstacle::Ignored => true,
        };
        Some(gap.required_if(is_required, Reason::Inconclusive))
    }

    /// The `guesses`, with a `/` in an id written as the read has it, or else in both ways.
    fn spellings(&self, item: &Item, guesses: &[Guess]) -> Vec<Guess> {
        let has_slash = item.ids.iter().any(|id| text_of(id).contains('/'));
        let ways = match &self.draft.store.collection.read {
            Some(read) if read.request.has(ID) => vec![read.request.escapes_slashes],
            _ => [false].into_iter().chain(has_slash.then_some(true)).collect(),
        };
        let spelled = |escapes_slashes| {
            guesses
                .iter()
                .map(move |it| Guess { request: Request { escapes_slashes, ..it.request.clone() }, ..*it })
        };
        ways.into_iter().flat_map(spelled).collect()
    }

    /// Whether the delete removes `item` from all views that follow deletes.
    async fn deletes(&mut self, mut item: Item) -> bool {
        let store = &self.draft.store.at(&self.draft.store.session);
        let Some(delete) = &store.collection.delete else { return false };
        let call = store.send(&mut item, delete, State::Absent).await.call;
        if !call.is_accepted() {
            return false;
        }

        let budget = &Waiting::endless(store.session.context);
        let experiment =
            Experiment { store, item: &item, effect: State::Absent, before: &[None, None], budget };
        let sightings = experiment.watch(&mut self.draft, &call).await;

        [&store.collection.read, &store.collection.list].into_iter().zip(sightings).all(|(view, sighting)| {
            let follows = view.as_ref().is_some_and(|view| view.shows_delete);
            !follows || sighting.is_some_and(|it| !it.is_present())
        })
    }
}

/// A request of a failed search that has got status 409 or 423.
fn conflict(result: &Result<Item, Vec<FailedWrite>>) -> Option<&Call> {
    let mut calls = result.as_ref().err()?.iter().map(|failure| &*failure.call);
    calls.rfind(|call| matches!(call.status(), Some(409 | 423)))
}

/// Replaces an item that a wrong guess has made useless for the next.
async fn new_item(store: &Store<'_>) -> Option<Item> {
    let item = Some(store.create(0).await).filter(|item| item.writes[0].call.is_accepted())?;
    let waiting = waiting_after(store, &item.writes[0].call, !store.collection.lag.is_zero());

    effects::watch(store, &item, Until::AllShow(State::Created), |_| &waiting).await;
    Some(item)
}
