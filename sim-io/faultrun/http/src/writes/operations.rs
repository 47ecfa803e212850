//! Finds a request that changes rows for each operation of a document, and adds the items that they need to the base.
//!
//! Invariant: it creates its own parents, so the check of a fix, which uses no collection, has the same writes as the seed.

use std::collections::BTreeSet;

use serde_json::Value;
use sim_runtime::check::Why;

use super::bench::{Bench, Trial};
use super::look::is_unauthorized;
use super::omissions::Omission;
use super::references::{References, Referent};
use crate::client::call::Call;
use crate::items::item::{Item, State};
use crate::items::lookups;
use crate::learn::repairs;
use crate::learn::rules::MOST_REPAIRS;
use crate::plan::Operation;
use crate::plan::request::{Request, Values};
use crate::plan::writes::Sources;

/// Of one operation, with all its bodies, ids and repairs.
const MOST_TRIALS: usize = 12;
/// So many values are tried as the id of an item.
const MOST_GUESSES: usize = 3;
/// An operation that is accepted so often without an effect keeps its data elsewhere, or only computes.
const MOST_WITHOUT_EFFECT: usize = 4;

struct Search<'a, 'b, 'c> {
    bench: &'c Bench<'a, 'b>,
    sources: &'c Sources,
}

/// Returns the name and the request of each operation that works, and lists the others.
pub(super) async fn explore(bench: &Bench<'_, '_>, sources: &Sources) -> Result<Vec<(String, Request)>, Why> {
    let search = Search { bench, sources };
    let needed = BTreeSet::from_iter(sources.operations.iter().flat_map(Operation::keys));
    let mut references = References::default();
    let mut found = Vec::new();

    for operation in &sources.operations {
        search.look_up(operation, &mut references).await?;
        let is_parent = operation.key().is_some_and(|key| needed.contains(key));
        let has_item = is_parent && search.keep_item(operation, &mut references).await?;
        if !operation.is_raced {
            continue;
        }

        let mut attempt = search.attempt(operation, &references).await?;
        if has_item && !attempt.trial.has_effect() {
            // The item of the base may be the only one that its parents allow, as a vote is.
            attempt =
                search.attempt(operation, &search.with_new_parents(operation, &references).await?).await?;
        }

        let Attempt { request, trial, .. } = attempt;
        if trial.has_effect() {
            bench.restore().await?;
            found.push((operation.name.clone(), request));
        } else {
            bench.omit(Omission::of(&trial.call), &operation.name, Some(&trial.call));
        }
    }
    Ok(found)
}

struct Attempt {
    request: Request,
    marker: String,
    trial: Trial,
}

impl Search<'_, '_, '_> {
    /// Takes the items that `operation` needs, and that no other has created, from a list or from the login.
    async fn look_up(&self, operation: &Operation, references: &mut References) -> Result<(), Why> {
        let session = self.bench.sessions[0];
        let mut missing = operation.keys();
        missing.retain(|key| !references.0.contains_key(key));

        for lookup in self.sources.lookups.iter().filter(|it| missing.contains(&it.key)) {
            lookups::resolve(session, lookup).await;
            let id = session.values.borrow().get(&lookup.key).cloned();
            references.0.insert(lookup.key.clone(), Referent::with_id(id));

            // Its requests may have renewed the login.
            self.bench.keep().await?;
        }
        Ok(())
    }

    /// Adds an item of the create `operation` to the base. Returns whether that has worked.
    async fn keep_item(&self, operation: &Operation, references: &mut References) -> Result<bool, Why> {
        let Some((key, hint)) = &operation.item else { return Ok(false) };
        let Attempt { marker, trial, .. } = self.attempt(operation, references).await?;
        if trial.has_effect() {
            self.bench.keep().await?;
            references.0.insert(key.clone(), Referent::created(&trial.call, &trial.effect, hint, &marker));
        }
        Ok(trial.has_effect())
    }

    async fn with_new_parents(&self, child: &Operation, references: &References) -> Result<References, Why> {
        let keys = child.keys();
        let mut renewed = references.clone();
        for parent in
            self.sources.operations.iter().filter(|it| it.key().is_some_and(|key| keys.contains(key)))
        {
            self.keep_item(parent, &mut renewed).await?;
        }
        Ok(renewed)
    }

    /// Returns the first attempt with an effect, whose rows are still there, or else the last repair of the best request.
    async fn attempt(&self, operation: &Operation, references: &References) -> Result<Attempt, Why> {
        let session = self.bench.sessions[0];
        let item = Item::new(session.context);
        let values = item.values_with(State::Created, &session.values.borrow());
        let alternatives = alternatives(operation, references, &values);

        let mut sent = Vec::new();
        let mut without_effect = 0;
        let mut best = None;
        'search: for (rank, mut template) in alternatives.iter().cloned().enumerate() {
            for _ in 0..=MOST_REPAIRS {
                if sent.contains(&template) {
                    break;
                }
                let request = template.filled(&values);
                let trial = self.send(&request, sent.is_empty()).await?;
                let attempt = Attempt { request, marker: item.marker.clone(), trial };
                if attempt.trial.has_effect() {
                    return Ok(attempt);
                }
                self.bench.restore().await?;

                let call = &attempt.trial.call;
                let repaired = repaired(&template, call, &alternatives);
                sent.push(template);
                without_effect += usize::from(call.is_accepted());
                let is_hopeless = matches!(call.status(), None | Some(401 | 405 | 429 | 501));
                if rank == 0 {
                    best = Some(attempt);
                }
                if is_hopeless || sent.len() == MOST_TRIALS || without_effect == MOST_WITHOUT_EFFECT {
                    break 'search;
                }

                let Some(repaired) = repaired else { break };
                template = repaired;
            }
        }
        Ok(best.expect("an operation has a request"))
    }

    /// An earlier operation may have ended a session that is kept outside the database, so the first request `may_log_in`.
    async fn send(&self, request: &Request, may_log_in: bool) -> Result<Trial, Why> {
        let trial = self.bench.trial(request).await?;
        if may_log_in && is_unauthorized(&trial.call) {
            self.bench.restore().await?;
            if self.bench.revive_session(true).await? {
                return self.bench.trial(request).await;
            }
        }
        Ok(trial)
    }
}

/// The requests of `operation` with ids. An answer seldom says whether the body or an id was wrong, so both change in turn.
fn alternatives(operation: &Operation, references: &References, values: &Values) -> Vec<Request> {
    let of_body = |body| (0..MOST_GUESSES).map(move |guess| (body, guess));
    let mut choices = Vec::from_iter((0..operation.requests.len()).flat_map(of_body));
    choices.sort_by_key(|(body, guess)| (body + 1) * (guess + 1));

    choices
        .into_iter()
        .map(|(body, guess)| references.bind(&operation.requests[body], guess, values))
        .collect()
}

/// The request to try after `template` has had no effect.
fn repaired(template: &Request, call: &Call, alternatives: &[Request]) -> Option<Request> {
    if !call.is_accepted() {
        return repairs::corrected(template, call, alternatives);
    }

    // Our flags are the defaults of the document, which the row may have already.
    let body = template.body.edited(&mut |_, value| {
        if let Value::Bool(flag) = value {
            *flag = !*flag;
        }
        true
    });
    Some(Request { body, ..template.clone() })
}
