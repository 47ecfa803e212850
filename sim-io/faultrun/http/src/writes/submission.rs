//! Finds values with which one form changes rows, and adds its item to the base if that takes no write away.

use std::cell::Cell;

use sim_runtime::check::Why;

use super::bench::{Bench, Trial};
use super::effect::{Effect, WrittenRow};
use super::look::is_unauthorized;
use super::write::Recipe;
use crate::client::filling::{Filling, Style};
use crate::client::form::Control;
use crate::plan::markers::has_marker;
use crate::plan::words_of;

/// Of one form, in all styles and with all corrections.
const MOST_SUBMISSIONS: usize = 7;
const MOST_CORRECTIONS: usize = 3;
/// A form has one marker as a write, one for the test whether it works twice, and one for its item in the base.
pub(super) const MARKERS_PER_FORM: u64 = 3;

pub(super) struct Submitter<'a, 'b, 'c> {
    bench: &'c Bench<'a, 'b>,
    /// Whether an action that works only once is kept. The base then lacks that write, but offers those that follow it.
    keeps_single_actions: bool,
    /// A token has worked twice, so a form needs no new page for each submission.
    tokens_last: Cell<bool>,
}

/// A filling that has only changed tables whose names suggest bookkeeping. A success writes more tables than a refusal.
struct DoubtfulFilling {
    filling: Filling,
    breadth: usize,
}

/// Whether `effect` adds rows, and changes others only as a counter, a position or a cache does.
pub(super) fn is_create(effect: &Effect) -> bool {
    // An entry of a cache is deleted, and inserted again with the new item.
    let is_edited = |row: &WrittenRow| {
        !row.versions.contains(&None) && row.updates().any(|(_, _, new)| new.is_some_and(has_marker))
    };
    let added = Vec::from_iter(effect.changed().filter(|row| row.is_added()).map(|row| &row.id.table));
    let may_clear_cache = has_marker_in(effect);
    let is_lost = |row: &WrittenRow| row.is_deleted() && (!may_clear_cache || added.contains(&&row.id.table));

    !added.is_empty() && !effect.changed().any(|row| is_lost(row) || is_edited(row))
}

/// Whether a field of the form goes into an existing row. The added rows then only record an edit, which the base must not have.
fn sets_column(recipe: &mut Recipe, effect: &Effect) -> bool {
    let Some(offer) = recipe.offer() else { return false };
    let is_field =
        |column: &str| offer.form.controls.iter().any(|it| words_of(&it.name).ends_with(&words_of(column)));
    let added = || effect.changed().filter(|row| row.is_added()).filter_map(WrittenRow::now);

    let mut columns = effect.changed().flat_map(WrittenRow::updates).map(|(column, ..)| column);
    columns.any(|column| is_field(column) && added().all(|row| !row.contains_key(column)))
}

fn has_token(recipe: &mut Recipe) -> bool {
    recipe.offer().is_some_and(|offer| offer.form.controls.iter().any(Control::is_token))
}

fn with_later_marker(recipe: &Recipe, steps: u64) -> Recipe {
    let mut recipe = recipe.clone();
    if let Some(offer) = recipe.offer() {
        offer.filling.number += steps;
    }
    recipe
}

impl<'a, 'b, 'c> Submitter<'a, 'b, 'c> {
    pub(super) fn new(bench: &'c Bench<'a, 'b>, keeps_single_actions: bool) -> Self {
        Self { bench, keeps_single_actions, tokens_last: Cell::new(false) }
    }

    async fn send(&self, recipe: &Recipe) -> Result<Trial, Why> {
        self.bench.trial_as(&recipe.request(), recipe.visitor.as_ref()).await
    }

    /// Returns the trial that has had an effect, whose rows are still there, or else the first one.
    pub(super) async fn find_values(&self, name: &str, recipe: &mut Recipe) -> Result<Trial, Why> {
        let mut doubtful = None;
        let trial = self.try_fillings(name, recipe, &mut doubtful).await?;
        let is_certain = trial.has_effect() && !trial.is_doubtful();

        match doubtful.zip(recipe.offer()).filter(|_| !is_certain) {
            Some((DoubtfulFilling { filling, .. }, offer)) => offer.filling = filling,
            None => return Ok(trial),
        }
        self.bench.reload(recipe).await?;
        let trial = self.send(recipe).await?;
        if !trial.has_effect() {
            self.bench.restore().await?;
        }
        Ok(trial)
    }

    /// The same, but it goes on after an effect that is `doubtful`, and keeps the best filling with one.
    async fn try_fillings(
        &self,
        name: &str,
        recipe: &mut Recipe,
        doubtful: &mut Option<DoubtfulFilling>,
    ) -> Result<Trial, Why> {
        let mut styles = Style::ALL.into_iter().skip(1);
        let mut corrections = 0;
        let mut sent = Vec::<Filling>::new();
        let mut first = None;

        loop {
            if self.bench.is_stale(recipe) || has_token(recipe) && !self.tokens_last.get() {
                self.bench.reload(recipe).await?;
            }
            let trial = self.send(recipe).await?;
            if trial.has_effect() && !trial.is_doubtful() {
                return Ok(trial);
            }
            if trial.has_effect() && doubtful.as_ref().is_none_or(|best| best.breadth < trial.breadth) {
                let filling = recipe.offer().map(|offer| offer.filling.clone());
                *doubtful = filling.map(|filling| DoubtfulFilling { filling, breadth: trial.breadth });
            }

            // Many servers show their errors on the page to which they redirect.
            let has_texts = recipe.offer().is_some_and(|offer| offer.has_texts());
            let landing = if has_texts {
                self.bench.follow(0, &trial.call, self.bench.sender(recipe.visitor.as_ref())).await
            } else {
                None
            };
            self.bench.restore().await?;
            self.bench.examine_form(name, recipe, &trial.call).await?;
            if first.is_none() && is_unauthorized(&trial.call) {
                self.bench.revive_session(false).await?;
                self.bench.reload(recipe).await?;
                first = Some(trial);
                continue;
            }

            let Some(offer) = recipe.offer() else { return Ok(trial) };
            sent.push(offer.filling.clone());
            let refusal = landing.as_ref().unwrap_or(&trial.call).answer().filter(|it| it.status < 500);
            let is_corrected = corrections < MOST_CORRECTIONS
                && refusal.is_some_and(|it| offer.filling.correct(&offer.form, it));
            corrections += usize::from(is_corrected);

            let is_new =
                |it: &Filling| sent.iter().all(|old| old.fields(&offer.form) != it.fields(&offer.form));
            let is_hopeless = matches!(trial.call.status(), None | Some(401 | 403 | 405 | 429));
            let next = if is_corrected {
                Some(offer.filling.clone())
            } else {
                corrections = 0;
                styles.by_ref().map(|style| Filling { style, ..sent[0].clone() }).find(is_new)
            };
            match next.filter(|_| sent.len() < MOST_SUBMISSIONS && !is_hopeless) {
                Some(filling) => offer.filling = filling,
                None => return Ok(first.unwrap_or(trial)),
            }
            first.get_or_insert(trial);
        }
    }

    /// Adds an item of `recipe` to the base, and returns the trial that has done so. The rows of its `first` trial must still be there.
    pub(super) async fn keep_item(&self, recipe: &mut Recipe, first: &Trial) -> Result<Option<Trial>, Why> {
        let bench = self.bench;
        let only_adds = !first.effect.changed().any(WrittenRow::is_deleted);
        let is_kept = self.works_again(recipe, first).await? || self.keeps_single_actions && only_adds;
        bench.restore().await?;
        if !is_kept || sets_column(recipe, &first.effect) {
            return Ok(None);
        }

        let mut kept = with_later_marker(recipe, 2);
        let mut trial = self.send(&kept).await?;
        if !trial.has_effect() {
            bench.restore().await?;
            bench.reload(&mut kept).await?;
            trial = self.send(&kept).await?;
        }

        let cookies = bench.sessions[0].cookies.borrow().clone();
        bench.keep_cookies(&trial.call, &mut kept.visitor);
        if trial.has_effect() && is_create(&trial.effect) && bench.is_logged_in().await != Some(false) {
            recipe.visitor = kept.visitor;
            return bench.keep().await.map(|()| Some(trial));
        }
        bench.sessions[0].cookies.replace(cookies);
        bench.restore().await.map(|()| None)
    }

    /// Whether a second submission adds to the `first`. A vote does not, nor does a form that replaces its own values.
    async fn works_again(&self, recipe: &Recipe, first: &Trial) -> Result<bool, Why> {
        let added = |effect: &Effect| effect.changed().filter(|row| row.is_added()).count();
        let adds = |second: &Trial| {
            let later =
                Effect::new(second.effect.changes.iter().skip(first.effect.changes.len()).cloned().collect());
            let is_count =
                |value: Option<&str>| value.is_some_and(|it| it.parse::<u32>().is_ok_and(|it| it > 1));
            let counts_up = later.rows.iter().filter(|it| it.is_substantial()).any(|row| {
                first.effect.row(&row.id).is_some_and(WrittenRow::is_added)
                    && row.updates().any(|it| is_count(it.2))
            });
            second.call.is_accepted()
                && (added(&second.effect) > added(&first.effect) || counts_up && !has_marker_in(&later))
        };

        let mut second = with_later_marker(recipe, 1);
        if adds(&self.send(&second).await?) {
            self.tokens_last.set(self.tokens_last.get() || has_token(&mut second));
            return Ok(true);
        }

        let cookies = self.bench.sessions[0].cookies.borrow().clone();
        self.bench.keep_cookies(&first.call, &mut second.visitor);
        let works = self.bench.renew_tokens(&mut second).await && adds(&self.send(&second).await?);
        self.bench.sessions[0].cookies.replace(cookies);
        self.bench.spends_tokens.set(self.bench.spends_tokens.get() || works);
        Ok(works)
    }
}

/// Whether `effect` has stored a marker.
pub(super) fn has_marker_in(effect: &Effect) -> bool {
    effect.changed().any(|row| {
        let added = row.now().filter(|_| row.is_added()).into_iter().flat_map(|now| now.values().flatten());
        added.map(String::as_str).chain(row.updates().filter_map(|(_, _, new)| new)).any(has_marker)
    })
}
