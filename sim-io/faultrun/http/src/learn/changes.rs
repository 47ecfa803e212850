//! Tries the update and the delete of a candidate without faults, and learns which views follow them.
//!
//! Invariant: a write whose answer claims an effect that a view contradicts is never left out in silence. Its gap is required.

use std::rc::Rc;
use std::slice;
use std::time::Duration;

use sim_runtime::check::Reason;

use super::repairs;
use super::rules::{MOST_REPAIRS, rule_gap, waiting_after};
use crate::checks::server_errors;
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::item::{Item, Sighting, State};
use crate::items::learning;
use crate::items::store::Store;
use crate::plan::Candidate;
use crate::plan::gaps::Gap;
use crate::plan::learned::{Change, View};
use crate::plan::request::{ID, Request, text_of};

/// The results besides those in the collection.
#[derive(Default)]
pub(crate) struct Tried {
    pub(crate) gaps: Vec<Gap>,
    /// The first write that the server has refused.
    pub(crate) refused: Option<Rc<Call>>,
}

/// Why an update or a delete is not used.
enum Unusable {
    Refused(Rc<Call>),
    /// The client cannot send it, or cannot tell its outcome.
    Unclear(&'static str),
    /// It is accepted, and does not do what it should. Either the request or the server is wrong.
    WrongEffect(&'static str),
    /// The server says that it has had an effect, and it has had none.
    Ignored(&'static str),
}

/// What the read and the list show of an item.
type Views = [Option<Sighting>; 2];

/// Updates the item `first`, and deletes `second`.
pub(crate) async fn run(store: &mut Store<'_>, candidate: &Candidate, first: &Item, second: &Item) -> Tried {
    let budget = Waiting::endless(store.session.context);
    let mut changes = Changes { store, budget, tried: Tried::default(), conflicts: Vec::new() };
    let deletes = Vec::from_iter(candidate.delete.clone());
    let update = changes.try_all(first, &candidate.updates, State::Updated).await;
    let delete = changes.try_all(second, &deletes, State::Absent).await;

    // A wrong guess of a body explains a conflict of an update, but not that of a delete too.
    let has_conflict = |effect| changes.conflicts.contains(&effect);
    if has_conflict(State::Updated) && (deletes.is_empty() || has_conflict(State::Absent)) {
        let cause = "a new item is locked against every change that the document offers";
        let gap = rule_gap("changes", &changes.store.collection, cause);
        changes.tried.gaps.push(gap.required_if(true, Reason::Refused));
    }

    if let Some(delete) = delete.as_ref().filter(|_| update.is_some()) {
        changes.store.collection.deletes_updated = changes.deletes(first, &delete.request).await;
    }
    changes.store.collection.update = update;
    changes.store.collection.delete = delete;
    changes.tried
}

struct Changes<'a, 'b> {
    store: &'b mut Store<'a>,
    /// All guesses of one write share it. A server can accept many, and ignore each.
    budget: Waiting<'a>,
    tried: Tried,
    /// The effects of the writes that have not worked, and have got status 409 or 423.
    conflicts: Vec<State>,
}

impl Changes<'_, '_> {
    async fn try_all(&mut self, item: &Item, requests: &[Request], effect: State) -> Option<Change> {
        let is_declared = self.store.collection.is_declared;
        self.budget = Waiting::endless(self.store.session.context);

        let mut reasons = Vec::new();
        for mut request in self.spellings(item, requests) {
            for _ in 0..=MOST_REPAIRS {
                let reason = match self.try_one(item, &request, effect).await {
                    Ok(change) => return Some(change),
                    Err(reason) => reason,
                };
                let corrected = match &reason {
                    Unusable::Refused(call) if !is_declared => repairs::corrected(&request, call, requests),
                    _ => None,
                };
                reasons.push(reason);

                let Some(corrected) = corrected else { break };
                request = corrected;
            }
        }

        let is_conflict =
            |it: &Unusable| matches!(it, Unusable::Refused(call) if matches!(call.status(), Some(409 | 423)));
        if reasons.iter().any(is_conflict) {
            self.conflicts.push(effect);
        }

        // A refusal shows that the server can judge a request, so our guess may be the cause of its errors.
        let has_only_errors =
            reasons.iter().all(|it| matches!(it, Unusable::Refused(call) if call.is_server_error()));
        let rule = if effect == State::Updated { "update" } else { "delete" };
        let gap = |cause: &str| rule_gap(rule, &self.store.collection, cause);
        let gap = match reasons.into_iter().min_by_key(|reason| !matches!(reason, Unusable::Ignored(_)))? {
            Unusable::Refused(call) => {
                let mut gap =
                    gap(&format!("it gets {}", call.result())).required_if(has_only_errors, Reason::Refused);
                if has_only_errors {
                    gap = server_errors::or_steady(&self.store.session, gap, &call).await;
                }
                self.tried.refused.get_or_insert(call);
                gap
            }
            Unusable::Unclear(cause) => gap(cause),
            Unusable::WrongEffect(cause) => gap(cause).required_if(is_declared, Reason::Inconclusive),
            Unusable::Ignored(cause) => gap(cause).required_if(true, Reason::Inconclusive),
        };
        self.tried.gaps.push(gap);
        None
    }

    /// The `requests`, with a `/` in an id written as the read has it, or else in both ways.
    fn spellings(&self, item: &Item, requests: &[Request]) -> Vec<Request> {
        let has_slash = item.ids.iter().any(|id| text_of(id).contains('/'));
        let ways = match &self.store.collection.read {
            Some(read) if read.request.has(ID) => vec![read.request.escapes_slashes],
            _ => [false].into_iter().chain(has_slash.then_some(true)).collect(),
        };
        let spelled =
            |escapes_slashes| requests.iter().map(move |it| Request { escapes_slashes, ..it.clone() });
        ways.into_iter().flat_map(spelled).collect()
    }

    async fn try_one(&mut self, item: &Item, request: &Request, effect: State) -> Result<Change, Unusable> {
        if item.ids.is_empty() && request.has(ID) {
            return Err(Unusable::Unclear("the answer to a create has no id"));
        }
        let call = Rc::new(self.store.session.send(request, &item.values(effect)).await);
        let Some(answer) = call.answer().filter(|_| call.is_accepted()) else {
            return Err(Unusable::Refused(call));
        };

        let receipt = answer.receipt(&item.marker);
        let views = self.views_after(item, &call, effect).await;
        if effect == State::Updated {
            self.judge_update(item, request, &call, &views)?;
        } else {
            self.judge_delete(item, receipt.is_some(), &views)?;
        }

        let witness = self.store.witness.clone().expect("the trial has set it");
        if !self.store.shows(&witness, State::Created).await {
            return Err(Unusable::WrongEffect("it changes other items"));
        }
        Ok(Change { request: request.clone(), receipt })
    }

    fn judge_update(
        &mut self,
        item: &Item,
        request: &Request,
        call: &Call,
        views: &Views,
    ) -> Result<(), Unusable> {
        const NO_EFFECT: &str = "no read or list shows its effect";

        let is_stale = has_stale_view(item, call, views);
        if !views.iter().flatten().any(|view| view.state == Some(State::Updated)) {
            return Err(if is_stale {
                Unusable::Ignored(NO_EFFECT)
            } else {
                Unusable::WrongEffect(NO_EFFECT)
            });
        }
        if !views.iter().flatten().all(Sighting::is_present) {
            return Err(Unusable::WrongEffect("the item is not found after it"));
        }
        if is_stale {
            self.note_disagreement("update");
        }

        let created = self.store.sample(item, State::Created, Vec::new()).values;
        let records =
            |view: &Option<Sighting>| view.as_ref().map(|it| it.records.clone()).unwrap_or_default();
        let samples = views.each_ref().map(|view| self.store.sample(item, State::Updated, records(view)));
        for (view, after) in self.views_mut().into_iter().zip(&samples) {
            view.iter_mut().for_each(|view| learning::learn_update(view, request, &created, after));
        }
        Ok(())
    }

    fn judge_delete(&mut self, item: &Item, has_receipt: bool, views: &Views) -> Result<(), Unusable> {
        const NO_EFFECT: &str = "no read or list shows its effect";

        let is_gone =
            |view: &Option<Sighting>| view.as_ref().is_some_and(|it| it.state == Some(State::Absent));
        if !views.iter().any(is_gone) {
            let is_ignored = has_receipt && has_unchanged_view(item, views);
            return Err(if is_ignored {
                Unusable::Ignored(NO_EFFECT)
            } else {
                Unusable::WrongEffect(NO_EFFECT)
            });
        }
        if !has_receipt && self.store.collection.read.is_some() {
            return Err(Unusable::Unclear("its answer does not say whether it has succeeded"));
        }
        if has_unchanged_view(item, views) {
            self.note_disagreement("delete");
        }

        for (view, sighting) in self.views_mut().into_iter().zip(views) {
            view.iter_mut().for_each(|view| view.shows_delete = is_gone(sighting));
        }
        Ok(())
    }

    fn note_disagreement(&mut self, rule: &str) {
        let cause = "the read and the list disagree for over a minute after it";
        let gap = rule_gap(rule, &self.store.collection, cause);
        self.tried.gaps.push(gap.required_if(true, Reason::Inconclusive));
    }

    fn views_mut(&mut self) -> [&mut Option<View>; 2] {
        [&mut self.store.collection.read, &mut self.store.collection.list]
    }

    /// Whether `request` removes `item` from all views that follow deletes.
    async fn deletes(&mut self, item: &Item, request: &Request) -> bool {
        let call = self.store.session.send(request, &item.values(State::Absent)).await;
        if !call.is_accepted() {
            return false;
        }

        let views = self.views_after(item, &call, State::Absent).await;
        let follows = self.views_mut().map(|view| view.as_ref().is_some_and(|view| view.shows_delete));
        let is_gone = |sighting: &Option<Sighting>| sighting.as_ref().is_some_and(|it| !it.is_present());
        views.iter().zip(follows).all(|(sighting, follows)| !follows || is_gone(sighting))
    }

    /// What the read and the list show of `item`, when both show the `effect` of `call` or the time is over.
    async fn views_after(&mut self, item: &Item, call: &Call, effect: State) -> Views {
        let mut usual = waiting_after(self.store, call, false);
        if self.store.collection.lag.is_zero() {
            usual = usual.sharing_budget(&self.budget);
        }
        let for_cache = waiting_after(self.store, call, true);
        let mut lag = Duration::ZERO;
        let mut before = None;
        loop {
            let read = self.store.read(item).await.ok().flatten();
            let listed = self.store.listed(slice::from_ref(item)).await.ok().and_then(|mut all| all.pop()?);
            let collection = &mut self.store.collection;
            // A list of versions has an item once more after each write.
            collection.mentions.take_if(|usual| listed.as_ref().is_some_and(|it| it.mentions >= 2 * *usual));

            let views = [read, listed];
            let states = views.each_ref().map(|sighting| sighting.as_ref().map(|it| it.state));
            if before.replace(states) != Some(states) {
                collection.lag = collection.lag.max(lag);
            }

            let is_stale = match effect {
                State::Updated => has_stale_view(item, call, &views),
                _ => has_unchanged_view(item, &views),
            };
            let waiting = if is_stale { &for_cache } else { &usual };
            if states.iter().flatten().all(|state| *state == Some(effect)) || !waiting.pause().await {
                return views;
            }
            lag = usual.elapsed();
        }
    }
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

/// Whether a view has `item` exactly as the answer to its create had it. A soft delete would have marked it.
fn has_unchanged_view(item: &Item, views: &Views) -> bool {
    let created = item.writes[0].call.success().map(|answer| answer.json());
    views.iter().flatten().flat_map(|view| &view.records).any(|record| Some(&record.json) == created)
}
