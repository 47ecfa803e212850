//! Tries the candidates of one server in their order, until enough of them work.
//!
//! Invariant: no later candidate takes a place in the first seed while an earlier one waits for its parents.

use std::rc::Rc;

use futures::future::join_all;
use sim_runtime::details::Details;

use super::operations;
use super::rules::{Rejection, rule_gap};
use super::trial::Trial;
use crate::checks::server_errors;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::items::lookups;
use crate::items::store::Store;
use crate::plan::gaps::{Gap, Topic, needing_login};
use crate::plan::learned::{COLLECTIONS_PER_RUN, Collection, MOST_COLLECTIONS, Plan, Site};
use crate::plan::request::Method;
use crate::plan::request::Request;
use crate::plan::{Api, Candidate, Lookup, Operation, Source};

/// Of one document.
const MOST_TRIALS: usize = 36;
/// So many trials share their waits.
const TRIALS_AT_ONCE: usize = 4;
/// A run has as many operations as cost so many system calls, which take 2 to 10 s.
pub(super) const CALLS_OF_OPERATIONS: u64 = 30_000;

pub(super) const DECLARE_IT: &str = "declare requests that work under `data` in `http`";
const GIVE_RIGHTS: &str = "give an account that may do this as `login` under `http`";

/// Returns the collections that work, in the order of their candidates. `site` keeps only the lookups that have given a value.
pub(super) async fn run<'a>(
    session: &Rc<Session<'a>>,
    site: &mut Site,
    plan: &mut Plan,
) -> Result<Vec<Store<'a>>, Details> {
    let mut waiting = std::mem::take(&mut site.candidates);
    let order = Vec::from_iter(waiting.iter().map(|candidate| candidate.key.clone()));
    let lookups = std::mem::take(&mut site.lookups);
    let mut selection = Selection { session, site, lookups, stores: Vec::new() };

    loop {
        let trials_left = MOST_TRIALS.saturating_sub(order.len() - waiting.len());
        let batch = selection.next_batch(&mut waiting, trials_left);
        if batch.is_empty() {
            break;
        }

        let mut failed_lookups = Vec::new();
        for candidate in &batch {
            failed_lookups.push(selection.look_up_parents(candidate).await);
        }
        let results = join_all(batch.iter().map(|candidate| selection.trial(candidate))).await;

        for ((candidate, result), lookup) in batch.iter().zip(results).zip(failed_lookups) {
            match selection.or_as_own(candidate, result).await {
                Ok(Trial { mut store, gaps, .. }) => {
                    // An upgrade compares it with the candidate of the new document, and not with a variant.
                    *store.collection.offered = candidate.clone();
                    plan.gaps.extend(with_unused_changes(gaps, &store.collection));
                    selection.stores.push(store);
                }
                Err(Rejection { defect: Some(defect), .. }) => plan.defects.push(*defect),
                Err(Rejection { reason, calls, .. }) if candidate.is_declared => {
                    let details =
                        Details::new(format!("{} in `data` does not work: {reason}", candidate.name));
                    return Err(details.notes(calls.iter().map(|call| call.note())));
                }
                Err(rejection) => {
                    if may_have_effect(&rejection) {
                        selection.site.sources.operations.extend(operations::all_of(candidate));
                    }
                    let gap = selection.gap(&candidate.name, rejection, lookup).await;
                    plan.gaps.push(Gap { is_major: candidate.is_main, ..gap });
                }
            }
        }
    }

    let mut stores = selection.stores;
    if session.context.has_only_main && stores.len() >= COLLECTIONS_PER_RUN && !waiting.is_empty() {
        session.context.study().change(|lessons| lessons.has_postponed = true);
        let parents = waiting.iter().map(|it| Operation { is_raced: false, ..operations::create_of(it) });
        site.sources.operations.extend(parents);
    } else {
        plan.gaps.extend(waiting.iter().map(|it| Gap::new(Topic::Collection, &it.name, Api::TOO_MANY)));
        site.sources.operations.extend(waiting.iter().flat_map(operations::all_of));
    }
    stores.sort_by_key(|store| order.iter().position(|key| *key == store.collection.key));
    Ok(stores)
}

/// Whether the create of a rejected candidate may still add rows, without harm and at a usual cost.
fn may_have_effect(rejection: &Rejection) -> bool {
    rejection.calls.iter().all(|call| {
        let is_answered_read = call.shown.method == Method::Get && call.status().is_some();
        is_answered_read || call.is_accepted() && call.cost <= CALLS_OF_OPERATIONS
    })
}

struct Selection<'a, 'b> {
    session: &'b Rc<Session<'a>>,
    site: &'b mut Site,
    /// All that the document offers.
    lookups: Vec<Lookup>,
    stores: Vec<Store<'a>>,
}

impl<'a> Selection<'a, '_> {
    /// Removes from `waiting` the candidates that are tried next.
    fn next_batch(&self, waiting: &mut Vec<Candidate>, trials_left: usize) -> Vec<Candidate> {
        let most = if self.session.context.has_only_main { COLLECTIONS_PER_RUN } else { MOST_COLLECTIONS };
        let needed = waiting.iter().rposition(|it| it.is_declared || it.is_main).map_or(0, |last| last + 1);
        let room = most.saturating_sub(self.stores.len()).min(trials_left).max(needed);

        let untried = Vec::from_iter(waiting.iter().map(|candidate| candidate.key.clone()));
        let is_due =
            |it: &mut Candidate| it.is_declared || !it.parents.iter().any(|key| untried.contains(key));
        waiting.extract_if(..room.min(untried.len()), is_due).take(TRIALS_AT_ONCE).collect()
    }

    async fn trial(&self, candidate: &Candidate) -> Result<Trial<'a>, Rejection> {
        // A parent that works as a variant has other parents than the document suggests.
        let mut candidate = candidate.clone();
        for Store { collection, .. } in &self.stores {
            if candidate.parents.contains(&collection.key) {
                candidate.parents.extend(collection.parents.clone());
            }
        }
        candidate.parents.sort();
        candidate.parents.dedup();

        // The main collections are checked at any cost.
        let is_minor =
            !candidate.is_declared && !candidate.is_main && self.stores.len() >= COLLECTIONS_PER_RUN;
        Trial::run(self.session, candidate, if is_minor { CALLS_OF_OPERATIONS } else { u64::MAX }).await
    }

    /// If `result` is a rejection, tries the variants of `candidate` for the user who is logged in.
    async fn or_as_own(
        &mut self,
        candidate: &Candidate,
        mut result: Result<Trial<'a>, Rejection>,
    ) -> Result<Trial<'a>, Rejection> {
        for variant in &candidate.as_own {
            let Err(Rejection { defect: None, calls, .. }) = &result else { break };
            self.look_up_parents(variant).await;
            match self.trial(variant).await {
                // The first rejection with an answer is reported.
                Err(next) if next.defect.is_none() && (next.calls.is_empty() || !calls.is_empty()) => {}
                next => result = next,
            }
        }
        result
    }

    /// Looks up the parents of `candidate` that were not created. Returns a request that has found none.
    async fn look_up_parents(&mut self, candidate: &Candidate) -> Option<Rc<Call>> {
        let create = candidate.creates.first()?;
        let value = |lookup: &Lookup| self.session.values.borrow().get(&lookup.key).cloned();

        let mut failed = None;
        for lookup in
            self.lookups.iter().filter(|it| candidate.parents.contains(&it.key) && value(it).is_none())
        {
            // A number in a body may be no reference at all, and many tables have a row 1.
            let is_in_body = create.has(&lookup.key) && !Request::get(&create.path).has(&lookup.key);
            let may_guess = is_in_body && matches!(lookup.source, Source::List(..));
            let fallback = lookup.fallback.clone().or(may_guess.then(|| 1.into()));
            let lookup = Lookup { fallback, ..lookup.clone() };

            failed = failed.or(lookups::resolve(self.session, &lookup).await);
            if let found @ Some(_) = value(&lookup) {
                self.site.lookups.push(Lookup { found, ..lookup });
            }
        }
        failed
    }

    /// The gap for the candidate `name`. `lookup` has found no parent for it.
    async fn gap(
        &self,
        name: &str,
        Rejection { reason, calls, .. }: Rejection,
        lookup: Option<Rc<Call>>,
    ) -> Gap {
        let session = self.session;
        session
            .context
            .study()
            .change(|it| it.has_failed_creates |= calls.iter().any(|call| call.is_outage()));
        if let Some(call) = calls.iter().find(|call| server_errors::is_unexplained(session, call)) {
            let once = Gap { error: None, ..server_errors::gap(session, Topic::Collection, name, call) };
            return server_errors::or_steady(session, once, call).await;
        }

        let cause = match lookup.as_ref().filter(|_| calls.is_empty()) {
            Some(call) => format!("{reason}, and {}", call.sentence()),
            None => reason,
        };
        let last = calls.last().or(lookup.as_ref()).map(Rc::as_ref);
        let gap = Gap::new(Topic::Collection, name, cause).after(last);

        // Without an account, `{username}` has no value, so nothing was sent.
        let obstacle = self.site.login_obstacle.as_ref();
        if calls.iter().chain(&lookup).any(|call| session.lacks_login(call))
            || last.is_none() && obstacle.is_some()
        {
            return needing_login(gap, obstacle);
        }
        gap.help(if matches!(last.and_then(Call::status), Some(401 | 403)) {
            GIVE_RIGHTS
        } else {
            DECLARE_IT
        })
    }
}

/// Adds a gap for an update or a delete that the document seems to have, unless `collection` uses it or one of the `gaps` explains it.
fn with_unused_changes(mut gaps: Vec<Gap>, collection: &Collection) -> Vec<Gap> {
    let changes = [
        ("update", &collection.offered.apparent_update, &collection.update, "change a text of"),
        ("delete", &collection.offered.apparent_delete, &collection.delete, "remove"),
    ];
    for (rule, apparent, used, effect) in changes {
        let Some(request) = apparent.as_ref().filter(|_| used.is_none()) else { continue };
        let gap = rule_gap(
            rule,
            collection,
            format!("the document does not say how {request} can {effect} one item"),
        );
        if gaps.iter().all(|other| other.name != gap.name) {
            gaps.push(gap.help(DECLARE_IT));
        }
    }

    // Two updates of the whole item cannot show that one is lost.
    let patch = collection.offered.apparent_update.as_ref().filter(|it| it.method == Method::Patch);
    if let Some((patch, used)) = patch.zip(collection.update.as_ref())
        && used.request.method != Method::Patch
    {
        let cause = format!(
            "no body was found that works for {patch}, so updates use {}",
            used.request.method.name()
        );
        gaps.push(rule_gap("partial update", collection, cause).help(DECLARE_IT));
    }
    gaps
}
