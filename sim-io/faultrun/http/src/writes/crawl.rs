//! Loads each kind of page, submits each kind of form, and follows what the new rows offer.
//!
//! Invariant: between two steps, the rows are those of the base.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use sim_io::time::Instant;
use sim_runtime::check::Why;

use super::bench::{Bench, Trial};
use super::bookkeeping;
use super::effect::{Effect, WrittenRow};
use super::frontier::{Frontier, Link};
use super::look::{Look, is_unauthorized};
use super::offer::{Offer, REMOVING, is_login, is_logout, is_signup, local, may_stop_server};
use super::omissions::{Omission, answer_of};
use super::paths::{Ids, Owner, differ_in_slug};
use super::submission::{MARKERS_PER_FORM, Submitter, has_marker_in, is_create};
use super::write::{Recipe, Source};
use crate::client::answer::Answer;
use crate::client::call::Call;
use crate::client::cookies::Cookies;
use crate::plan::has_word;
use crate::plan::request::{Body, Method};

/// The markers of forms lie apart from those of collections.
const FIRST_MARKER: u64 = 60_000;
/// A form without an effect is tried so often: for other items, or after the base has grown.
const MOST_TRIES: usize = 3;
/// So many pages are compared with what a visitor gets, to find one that needs the login.
const MOST_COMPARISONS: usize = 8;
const MOST_FORMS_PER_PAGE: usize = 24;
const ACTIONS: &str =
    "like vote upvote downvote join follow toggle redeem claim accept approve done complete";

/// A write that has worked once.
pub(super) struct Found {
    pub(super) name: String,
    /// The same write for several items, the best last.
    pub(super) recipes: Vec<Recipe>,
    pub(super) lag: Duration,
    /// What it changes.
    pub(super) outline: BTreeSet<String>,
}

/// The name of a form, and those of its fields.
type FormKind = (String, Vec<String>);

enum Status {
    /// With its position among the found writes, and the owner of its best item.
    Works(usize, Owner),
    /// For each try, its address and a count that grows with the base.
    Failed(Vec<(String, usize)>),
    /// It does the same as another, or is left out.
    Dropped,
}

pub(super) struct Crawl<'a, 'b, 'c> {
    bench: &'c Bench<'a, 'b>,
    submitter: Submitter<'a, 'b, 'c>,
    pub(super) frontier: Frontier,
    pub(super) found: Vec<Found>,
    /// Set while it looks for the sign-up.
    visitor: Option<Cookies>,
    /// The pages to which sign-ups lead. No entrance may link to them.
    welcome_pages: Vec<String>,
    ids: Ids,
    forms: BTreeMap<FormKind, Status>,
    /// Forms that have turned out to differ from another only in a slug.
    with_slugs: Vec<FormKind>,
    tries: u64,
    kept_items: usize,
    comparisons: usize,
}

/// The tables and columns that `effect` changes, as in `+teams` and `users.name`.
pub(super) fn outline(effect: &Effect) -> BTreeSet<String> {
    let of_row = |row: &WrittenRow| match &row.id.table {
        table if row.is_added() => vec![format!("+{table}")],
        table if row.is_deleted() => vec![format!("-{table}")],
        table => row.updates().map(|(column, ..)| format!("{table}.{column}")).collect(),
    };
    effect.changed().filter(|row| row.is_substantial()).flat_map(of_row).collect()
}

impl<'a, 'b, 'c> Crawl<'a, 'b, 'c> {
    pub(super) fn new(bench: &'c Bench<'a, 'b>, variant: u64) -> Self {
        Self {
            bench,
            submitter: Submitter::new(bench, variant % 2 == 1),
            frontier: Frontier::default(),
            found: Vec::new(),
            visitor: None,
            welcome_pages: Vec::new(),
            ids: Ids::default(),
            forms: BTreeMap::new(),
            with_slugs: Vec::new(),
            tries: 0,
            kept_items: 0,
            comparisons: 0,
        }
    }

    pub(super) fn begin(&mut self, entrances: &[String], variant: u64, visitor: Option<Cookies>) {
        self.visitor = visitor;
        self.frontier = Frontier::new(variant);
        for path in entrances.iter().chain(&self.welcome_pages).filter(|path| self.bench.may_request(path)) {
            self.frontier.add_first(
                Link { path: path.clone(), from: "/".to_owned(), depth: 0, is_plain: false },
                false,
                &self.ids,
            );
        }
    }

    /// Loads the next page, and tries its forms. Returns false if none is left.
    pub(super) async fn step(&mut self) -> Result<bool, Why> {
        let bench = self.bench;
        let Some(link) = self.frontier.pop() else { return Ok(false) };
        let kind = self.ids.kind(&link.path);

        let mut call = bench.get(&link.path, self.visitor.as_ref()).await;
        if self.visitor.is_none() && is_unauthorized(&call) {
            bench.restore().await?;
            if !bench.revive_session(false).await? {
                return Ok(true);
            }
            call = bench.get(&link.path, None).await;
        }
        if link.is_plain {
            match bench.examine_page(&kind, call, self.visitor.as_ref()).await {
                Some(last) => call = last,
                None => return bench.restore().await.map(|()| true),
            }
        }

        // A page may count its views, or store a token. A link that acts must not change the base.
        let changes = bench.database.changes().await?;
        if !changes.is_empty() {
            let whole = Effect::new(bench.jobs.without_noise(changes));
            let effect = bookkeeping::without(&whole, &[&link.path], &BTreeSet::new());
            let acts = bench.redirect(0, &call).is_some()
                || effect.changed().any(WrittenRow::is_deleted)
                || (has_word(&kind, ACTIONS) || has_word(&kind, REMOVING)) && !self.has_own_form(&call);
            if effect.is_write() && acts && link.depth > 0 {
                bench.restore().await?;
                self.consider(Offer::of_link(&link.from, &link.path), &link).await?;
                self.follow(&call, &link, false);
                return Ok(true);
            }
            bench.jobs.note_noise(&effect);
            bench.viewed_tables.borrow_mut().extend(whole.tables().into_iter().map(str::to_owned));
            bench.keep().await?;
        }
        bench.keep_cookies(&call, &mut self.visitor);
        self.follow(&call, &link, false);

        let known = self.found.len();
        if let Some(page) = call.success() {
            if self.visitor.is_none() {
                bench.working_pages.borrow_mut().push((kind.clone(), link.path.clone()));
            }
            self.compare_with_visitor(&call).await?;
            self.add_links(page, &link);
            self.try_forms(page, &link).await?;
        }
        if self.found[known..]
            .iter()
            .all(|new| self.found[..known].iter().any(|it| it.outline == new.outline))
        {
            self.frontier.note_repetition(&kind);
        }
        Ok(true)
    }

    fn has_own_form(&self, call: &Call) -> bool {
        let has =
            |page| Offer::all_on(page, self.bench.sessions[0]).iter().any(|it| it.form.action == it.page);
        call.success().is_some_and(has)
    }

    fn follow(&mut self, call: &Call, link: &Link, has_changed: bool) {
        if let Some(path) = self.bench.redirect(0, call).filter(|path| self.bench.may_request(path)) {
            // Only a form that has worked is known to have had the values of a user.
            let is_plain = has_changed || link.is_plain && call.shown.method == Method::Get;
            self.frontier.add_first(Link { path, is_plain, ..link.clone() }, has_changed, &self.ids);
        }
    }

    async fn compare_with_visitor(&mut self, call: &Call) -> Result<(), Why> {
        let bench = self.bench;
        let is_needed = bench.private_page.borrow().is_none() && !bench.sessions[0].login_steps().is_empty();
        if !is_needed || self.visitor.is_some() || self.comparisons == MOST_COMPARISONS {
            return Ok(());
        }

        self.comparisons += 1;
        let path = &call.shown.path;
        if Look::of(&bench.get(path, Some(&Cookies::default())).await) != Look::of(call) {
            bench.private_page.replace(Some((path.clone(), Look::of(call))));
        }
        bench.restore().await
    }

    fn add_links(&mut self, page: &Answer, link: &Link) {
        let html = page.html();
        let texts = html.link_texts.iter().map(String::as_str).chain(std::iter::repeat(""));

        for (target, text) in html.links.iter().chain(&html.parts).chain(&html.next).zip(texts) {
            let session = self.bench.sessions[0];
            let Some(path) = local(session, page, target) else {
                let domain = format!(".{}", session.authority());
                if target.split('/').nth(2).is_some_and(|host| host.ends_with(&domain)) {
                    self.bench.omit(Omission::Subdomain, &format!("*{domain}"), None);
                }
                continue;
            };

            let leads_in = || [&path, text].iter().any(|it| is_signup(it) || is_login(it));
            if (self.visitor.is_none() || leads_in()) && !is_logout(text) && self.bench.may_request(&path) {
                let is_plain = html.links.contains(target) && !html.scripted_links.contains(target);
                let next = Link { path, from: link.path.clone(), depth: link.depth + 1, is_plain };
                self.frontier.add(next, text, &self.ids);
            }
        }
    }

    async fn try_forms(&mut self, page: &Answer, link: &Link) -> Result<(), Why> {
        let session = self.bench.sessions[0];
        let mut offers = Offer::all_on(page, session);
        offers.sort_by_cached_key(|offer| self.ids.owner(&offer.address()));

        let limit = self.tries + MOST_FORMS_PER_PAGE as u64;
        let loaded = Instant::now();
        for offer in offers {
            if self.tries >= limit {
                self.bench.omit(Omission::BeyondBudget, &self.ids.kind(&link.path), None);
                break;
            }
            let known = BTreeSet::from_iter(page.html().forms.iter().map(|form| &form.names));
            let Some(refusal) = self.consider_since(offer, link, loaded).await? else { continue };

            let next = refusal.success().map(|answer| Offer::all_on(answer, session)).unwrap_or_default();
            for offer in next.into_iter().filter(|it| !known.contains(&it.form.names)).take(2) {
                self.consider(Offer { page: link.path.clone(), is_second_step: true, ..offer }, link).await?;
            }
        }
        Ok(())
    }

    async fn consider(&mut self, offer: Offer, link: &Link) -> Result<Option<Call>, Why> {
        self.consider_since(offer, link, Instant::now()).await
    }

    /// Tries `offer` unless its kind is known. Returns the answer if it has had no effect.
    async fn consider_since(
        &mut self,
        mut offer: Offer,
        link: &Link,
        loaded: Instant,
    ) -> Result<Option<Call>, Why> {
        let kind = (offer.name(&self.ids), offer.field_names());
        if !self.may_submit(&offer, &kind) {
            return Ok(None);
        }

        let visitor = self.visitor.clone();
        let recipe_of = |offer: Offer| Recipe {
            loaded: Some(loaded),
            ..Recipe::new(Source::Page(offer.into()), visitor)
        };
        let owner = self.ids.owner(&offer.address());
        let this_try = (offer.address(), if offer.has_texts() { choices(&offer) } else { self.kept_items });
        match self.forms.entry(kind.clone()).or_insert(Status::Failed(Vec::new())) {
            Status::Failed(tries) if tries.len() < MOST_TRIES && !tries.contains(&this_try) => {
                tries.push(this_try)
            }
            Status::Works(position, best) if owner < *best => {
                *best = owner;
                let recipes = &mut self.found[*position].recipes;
                offer.filling = recipes[0].offer().map(|it| it.filling.clone()).unwrap_or_default();
                recipes.push(Recipe { ends_session: recipes[0].ends_session, ..recipe_of(offer) });
                return Ok(None);
            }
            _ => return Ok(None),
        }

        offer.filling.number = FIRST_MARKER + self.tries * MARKERS_PER_FORM;
        self.tries += 1;
        if let Some(password) = self.password().filter(|_| self.visitor.is_none()) {
            offer.confirm_with(password);
        }

        let mut recipe = recipe_of(offer.clone());
        let trial = self.submitter.find_values(&kind.0, &mut recipe).await?;
        if trial.has_effect() {
            let status = self.adopt(&kind, &offer, recipe, &trial, link).await?;
            self.forms.insert(kind, status);
            return Ok(None);
        }

        tracing::info!(target: "faultrun::forms", form = kind.0, answer = answer_of(&trial.call), "no effect");

        // A cart, or the first step of a sign-up, may live in the session.
        let fills_cart = has_word(&offer.wording(), "cart basket") && has_word(&offer.wording(), "add");
        let is_step =
            trial.call.is_accepted() && (fills_cart || self.visitor.is_some() && !offer.form.has_password);
        if is_step {
            self.bench.reload(&mut recipe).await?;
            self.visitor.clone_from(&recipe.visitor);
            let again = self.bench.trial_as(&recipe.request(), self.visitor.as_ref()).await?;
            self.bench.keep_cookies(&again.call, &mut self.visitor);
            self.bench.keep().await?;
            self.kept_items += 1;
            self.frontier.note_new_rows(link, &["cart", "basket", "checkout"]);
        } else if !self.bench.has_error_of(&kind.0) {
            self.bench.omit(Omission::of(&trial.call), &kind.0, Some(&trial.call));
        }
        self.follow(&trial.call, link, is_step);
        Ok(Some(trial.call))
    }

    fn may_submit(&self, offer: &Offer, (name, fields): &FormKind) -> bool {
        let is_known =
            self.with_slugs.iter().any(|other| other.1 == *fields && differ_in_slug(&other.0, name));
        let is_for_user = self.visitor.is_some() && !offer.is_signup() && !offer.form.has_password;
        if is_known
            || is_for_user
            || offer.is_login_or_logout()
            || self.bench.sessions[0].skips(&offer.form.action)
        {
            return false;
        }

        let is_avoided = offer.changes_password() || may_stop_server(&offer.wording());
        if is_avoided {
            self.bench.omit(Omission::Avoided, name, None);
        }
        !is_avoided
    }

    fn password(&self) -> Option<&str> {
        self.bench.sessions[0].login_steps().iter().find_map(|step| {
            let Body::Form { fields, .. } = &step.body else { return None };
            let field =
                fields.iter().find(|it| has_word(&it.name, "password passwd pass pwd pw passphrase"))?;
            Some(field.value.as_str())
        })
    }

    /// Records a form whose `trial` has had an effect, and keeps an item of it or restores the rows.
    async fn adopt(
        &mut self,
        kind: &FormKind,
        offer: &Offer,
        mut recipe: Recipe,
        trial: &Trial,
        link: &Link,
    ) -> Result<Status, Why> {
        let bench = self.bench;
        let outline = outline(&trial.effect);
        let alike = Vec::from_iter(self.found.iter().filter(|it| it.outline == outline).map(|it| &it.name));
        let has_slug = alike.iter().any(|name| differ_in_slug(name, &kind.0));
        let is_repetition = has_slug || alike.contains(&&kind.0) && has_marker_in(&trial.effect);

        let mut columns = trial.effect.rows.iter().flat_map(WrittenRow::updates).map(|(column, ..)| column);
        let sets_password = offer.form.has_password
            && !has_word(&offer.wording(), REMOVING)
            && columns.any(|column| has_word(column, "password passwd"));
        let may_log_in = offer.form.has_password && (self.visitor.is_some() || is_signup(&offer.wording()));
        let is_new_item = is_create(&trial.effect) && alike.len() < 2 && !is_repetition && !may_log_in;

        let kept = if is_new_item { self.submitter.keep_item(&mut recipe, trial).await? } else { None };
        tracing::info!(target: "faultrun::forms", form = kind.0, changes = ?outline, is_kept = kept.is_some(), "effect");
        if let Some(kept) = kept {
            self.visitor.clone_from(&recipe.visitor);
            self.note_item(&kept, link);
        } else {
            bench.restore().await?;
            recipe.ends_session = self.may_end_session(trial) && bench.revive_session(false).await?;
        }

        self.welcome_pages.extend(bench.redirect(0, &trial.call).filter(|_| may_log_in));
        self.with_slugs.extend(has_slug.then(|| kind.clone()));
        if sets_password {
            bench.omit(Omission::Avoided, &kind.0, None);
        }
        if is_repetition || sets_password {
            return Ok(Status::Dropped);
        }
        self.found.push(Found {
            name: self.unique_name(kind),
            recipes: vec![recipe],
            lag: trial.lag,
            outline,
        });
        Ok(Status::Works(self.found.len() - 1, self.ids.owner(&offer.address())))
    }

    fn note_item(&mut self, kept: &Trial, link: &Link) {
        self.kept_items += 1;
        self.ids.learn(&kept.effect);

        let added = kept.effect.rows.iter().filter(|row| row.is_added());
        if self.visitor.is_none() {
            self.frontier.note_new_rows(link, &Vec::from_iter(added.map(|row| row.id.table.as_str())));
        }
        self.follow(&kept.call, link, true);
        if let Some(page) = kept.call.success() {
            self.add_links(page, link);
        }
    }

    fn may_end_session(&self, trial: &Trial) -> bool {
        let is_of_user =
            |row: &WrittenRow| has_word(&row.id.table, "user account member customer people profile");
        let leads_out =
            is_unauthorized(&trial.call) || self.bench.redirect(0, &trial.call).is_some_and(|it| it == "/");
        self.visitor.is_none() && (leads_out || trial.effect.changed().any(is_of_user))
    }

    fn unique_name(&self, (name, fields): &FormKind) -> String {
        let details = fields.iter().cloned().chain((2..).map(|count: usize| count.to_string()));
        let mut names =
            std::iter::once(name.clone()).chain(details.map(|detail| format!("{name} ({detail})")));
        names.find(|name| self.found.iter().all(|it| it.name != *name)).expect("the numbers do not end")
    }
}

/// A form that has failed may work once one of its choices offers a new item.
fn choices(offer: &Offer) -> usize {
    offer.form.controls.iter().filter(|control| control.options.iter().any(|it| !it.is_empty())).count()
}
