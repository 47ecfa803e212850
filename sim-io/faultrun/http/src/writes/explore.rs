//! Builds the base, and finds the writes that change it.
//!
//! ```text
//!   the sign-up, as a visitor ──► the pages of the user ──► the operations of a document ──► each write again, from the final base
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::NodeId;
use sim_io::time::sleep;
use sim_runtime::check::Why;

use super::bench::{Bench, Trial};
use super::bookkeeping;
use super::crawl::{Crawl, Found, outline};
use super::effect::{Effect, WrittenRow};
use super::look::is_unauthorized;
use super::omissions::Omission;
use super::operations;
use super::submission::{has_marker_in, is_create};
use super::write::{Recipe, Source, Write};
use crate::client::cookies::Cookies;
use crate::client::filling::IDENTIFYING;
use crate::plan::has_word;
use crate::plan::markers::has_marker;
use crate::plan::request::Request;
use crate::plan::writes::Sources;

/// The crawl ends at the first of these limits. Effort counts system calls, so it misses the time that a server takes to render.
const MOST_EFFORT: u64 = 180_000;
const MOST_PAGES: usize = 120;
const MOST_WRITES: usize = 48;
/// The limits are so many times as high while a wanted write is missing.
const EXTENSION: usize = 3;
/// Beyond the entrances.
const MOST_PAGES_OF_VISITOR: usize = 6;

impl Bench<'_, '_> {
    /// Builds the base, and returns the writes that change it, the most promising first. It lists what it has not reached.
    ///
    /// Each `variant` explores a large site in another order, and the odd ones also keep the actions that work only once. The search
    /// goes on for longer while it lacks one of the `wanted` names.
    pub(crate) async fn explore(
        &self,
        sources: &Sources,
        variant: u64,
        wanted: &[String],
    ) -> Result<Vec<Write>, Why> {
        let session = self.sessions[0];
        let search = async {
            session.log_in().await.map_err(|call| session.why_refused(&call))?;
            self.keep().await?;
            self.jobs.settle(&*self.database).await?;

            let mut found = self.crawl(&sources.entrances, variant, wanted).await?;
            for (name, request) in operations::explore(self, sources).await? {
                if found.iter().all(|other| other.name != name) {
                    found.extend(self.try_operation(name, request).await?);
                }
            }
            found.retain(|it| wanted.is_empty() || wanted.contains(&it.name));
            self.confirm_all(found).await
        };
        let mut writes = session.context.without_limit(search).await?;

        self.jobs.noise().iter().for_each(|name| self.omit(Omission::Noise, name, None));
        if wanted.is_empty() {
            self.omissions.borrow().list();
        }

        // Of the writes that do the same, as the forms for twenty kinds of webhook may, one comes early.
        let mut seen = BTreeSet::new();
        writes.sort_by_cached_key(|write| (!seen.insert(outline(&write.effect)), rank(&write.effect)));
        Ok(writes)
    }

    async fn crawl(&self, entrances: &[String], variant: u64, wanted: &[String]) -> Result<Vec<Found>, Why> {
        let context = self.sessions[0].context;
        let began = context.effort();
        let mut crawl = Crawl::new(self, variant);

        crawl.begin(entrances, 0, Some(Cookies::default()));
        while crawl.frontier.visits < entrances.len() + MOST_PAGES_OF_VISITOR && crawl.step().await? {}

        crawl.begin(entrances, variant, None);
        while crawl.step().await? {
            let is_found =
                |name: &String| self.has_error_of(name) || crawl.found.iter().any(|it| it.name == *name);
            let has_wanted = wanted.iter().all(is_found);
            // Two different writes may find the item that they share only on a later page.
            if has_wanted && matches!(wanted, [first, second] if first == second) {
                break;
            }

            let factor = if has_wanted { 1 } else { EXTENSION };
            if context.effort() - began >= MOST_EFFORT * factor as u64
                || crawl.frontier.visits >= MOST_PAGES * factor
                || crawl.found.len() >= MOST_WRITES * factor
            {
                break;
            }
        }

        tracing::info!(target: "faultrun::forms", pages = crawl.frontier.visits, effort = context.effort() - began, "crawled");
        crawl.frontier.unvisited().for_each(|kind| self.omit(Omission::BeyondBudget, kind, None));
        Ok(crawl.found)
    }

    async fn try_operation(&self, name: String, request: Request) -> Result<Option<Found>, Why> {
        let mut recipe = Recipe::new(Source::Document(request), None);
        let trial = self.repeat(&mut recipe, false).await?;
        if !trial.has_effect() {
            self.omit(Omission::of(&trial.call), &name, Some(&trial.call));
            return Ok(None);
        }
        Ok(Some(Found { name, recipes: vec![recipe], lag: trial.lag, outline: outline(&trial.effect) }))
    }

    /// The base has grown since each write was found, and its effect was undone only in the database.
    async fn confirm_all(&self, found: Vec<Found>) -> Result<Vec<Write>, Why> {
        self.jobs.await_stragglers(&*self.database).await?;
        self.restore().await?;

        let mut reached = Vec::new();
        let mut writes = Vec::new();
        for Found { name, recipes, lag, .. } in found {
            for (position, mut recipe) in recipes.into_iter().enumerate().rev() {
                let trial = self.repeat(&mut recipe, position == 0).await?;
                tracing::info!(target: "faultrun::forms", form = name, has_effect = trial.has_effect(), lag = ?trial.lag, "repeated");
                if !trial.has_effect() {
                    self.omit(Omission::NotRepeatable, &name, Some(&trial.call));
                    continue;
                }

                self.omissions.borrow_mut().remove(&name);
                let status = trial.call.status();
                reached.push(trial.call.reached);
                writes.push(Write {
                    name,
                    effect: trial.effect,
                    data_tables: trial.data_tables,
                    lag: lag.max(trial.lag),
                    status,
                    recipes: [recipe.clone().into(), Recipe { loaded: None, ..recipe }.into()],
                });
                break;
            }
        }

        // The lag behind a worker that polls is a matter of chance, and a pair gives it two jobs.
        for write in writes.iter_mut().filter(|write| write.lag > Duration::ZERO) {
            write.lag = 2 * self.jobs.longest.get();
        }
        self.list_other_stores(&reached);
        self.open_second_browser(&writes).await?;
        self.try_replica(&writes).await?;
        Ok(writes)
    }

    /// Sends `recipe` from the base, with a new login or new tokens if it needs them, and restores the base. It `is_used` if it was
    /// sent before.
    async fn repeat(&self, recipe: &mut Recipe, is_used: bool) -> Result<Trial, Why> {
        let send = async |recipe: &mut Recipe| {
            if self.is_stale(recipe) {
                self.reload(recipe).await?;
            }
            let trial = self.trial_as(&recipe.request(), recipe.visitor.as_ref()).await?;
            self.restore().await?;
            if recipe.ends_session {
                self.revive_session(true).await?;
            }
            Ok::<_, Why>(trial)
        };

        // Only a second use shows whether new tokens last.
        let has_new_tokens = !is_used || self.is_stale(recipe);
        let mut trial = send(recipe).await?;
        if trial.has_effect() && has_new_tokens {
            trial = send(recipe).await?;
        }
        if trial.has_effect() {
            return Ok(trial);
        }

        let is_revived = self.revive_session(is_unauthorized(&trial.call)).await?;
        recipe.ends_session |= is_revived;
        recipe.needs_new_tokens = recipe.offer().is_some();
        if is_revived || recipe.needs_new_tokens { send(recipe).await } else { Ok(trial) }
    }

    /// `reached` has the hosts that each write has asked.
    fn list_other_stores(&self, reached: &[BTreeSet<NodeId>]) {
        const STORES: [&str; 14] = [
            "redis", "valkey", "keydb", "cache", "mongo", "search", "solr", "minio", "s3", "rabbit", "kafka",
            "nats", "queue", "broker",
        ];

        let cluster = &self.sessions[0].context.cluster;
        for host in reached.iter().flatten().filter_map(|node| cluster.host(*node)) {
            let service = cluster.service_of(host);
            let names = || [&service.name].into_iter().chain(&service.program.1);
            if STORES.iter().any(|store| names().any(|name| name.contains(store))) {
                self.omit(Omission::OtherStore, &format!("`{}`", service.name), None);
            }
        }
    }

    /// Two requests of one session cannot race if the server locks that session, as PHP does, or if the first spends its token.
    async fn open_second_browser(&self, writes: &[Write]) -> Result<(), Why> {
        /// Longer cookies hold the session themselves, so there is nothing to lock.
        const LONGEST_ID_BYTES: usize = 64;

        let session = self.sessions[0];
        let has_forms = writes.iter().any(|write| write.recipes[0].borrow_mut().offer().is_some());
        let has_id = session.cookies.borrow().longest_bytes().is_some_and(|bytes| bytes <= LONGEST_ID_BYTES);
        if !has_forms || !has_id && !self.spends_tokens.get() {
            return Ok(());
        }

        self.second_browser.replace(Some(Cookies::default()));
        session.log_out();
        let has_login = matches!(self.in_second_browser(session.log_in()).await, Some(Ok(())));
        let changes = self.database.changes().await?;
        let is_in_rows = changes.iter().any(|it| it.before.is_none() && has_word(&it.table.name, "session"));

        // Some servers allow one session for each user.
        let is_needed = self.spends_tokens.get() || !is_in_rows;
        if has_login && is_needed && self.is_logged_in().await != Some(false) {
            return self.keep().await;
        }
        self.second_browser.replace(None);
        self.restore().await?;
        self.revive_session(false).await.map(drop)
    }

    async fn try_replica(&self, writes: &[Write]) -> Result<(), Why> {
        let has_replica = !std::ptr::eq(self.sessions[0], self.sessions[1]);
        let write = writes.iter().min_by_key(|write| write.recipes[0].borrow().visitor.is_some());
        let Some(write) = write.filter(|_| has_replica) else { return Ok(()) };
        let Some(requests) = self.prepare(&[write]).await? else { return Ok(()) };

        let call = self.send(1, &requests[0]).await;
        sleep(write.lag).await;
        let effect = Effect::new(self.jobs.changes(&*self.database).await?);
        let effect = bookkeeping::without(&effect, &[&call.shown.path], &write.data_tables);
        self.uses_replica.set(call.is_accepted() && effect.is_write());
        self.restore().await
    }
}

/// Creates with names that may be unique come first. Then follow actions such as a vote, deletes, edits, and other creates.
fn rank(effect: &Effect) -> u8 {
    let has_marker_under = |words| {
        let mut cells = effect.changed().filter(|row| row.is_added()).filter_map(WrittenRow::now).flatten();
        cells.any(|(column, value)| has_word(column, words) && value.as_deref().is_some_and(has_marker))
    };

    match is_create(effect) {
        true if has_marker_under(IDENTIFYING) => 0,
        true if has_marker_under("name") => 1,
        true if !has_marker_in(effect) => 2,
        true => 5,
        false if effect.changed().any(WrittenRow::is_deleted) => 3,
        false => 4,
    }
}
