//! The HTTP client of faultrun. It runs as tasks of the client node.
//!
//! | module | contents |
//! |---|---|
//! | `wire`, `html`, `answer`, `curl`, `call` | one request and its answer |
//! | `cookies`, `tokens`, `session`, `departure`, `setup`, `waiting` | the requests to one server, with its login |
//! | `record`, `item`, `fields`, `ids`, `listing`, `store` | the items of a collection, and their rules |
//! | `lookups`, `fixtures`, `cycles`, `replicas` | existing parents, items of `setup`, and writes one at a time at each server |
//! | `ports`, `document`, `account`, `server_errors`, `exploration` | the first start finds what could be requested |
//! | `repairs`, `learning`, `trial`, `changes`, `contradictions`, `capacity`, `stability`, `expiry`, `rehearsal` | the pilot run keeps what works without faults |
//! | `new_version` | a first start of the new version shows what an upgrade may drop |
//! | `pages`, `operations`, `final_reads`, `history`, `causes`, `progress`, `retrial` | a seed with faults |
//! | `pairs` | a seed that sends two requests at once |
//! | `scope` | the checks, and what they leave out |
//!
//! Invariant: no answer during the faults is a failure. It can only acknowledge a write.

mod wire;
mod html;
mod answer;
mod curl;
mod call;
mod cookies;
mod tokens;
mod session;
mod departure;
mod waiting;
mod setup;
mod record;
mod item;
mod fields;
mod ids;
mod listing;
mod store;
mod lookups;
mod fixtures;
mod cycles;
mod replicas;
mod ports;
mod document;
mod account;
pub(crate) mod server_errors;
mod exploration;
mod repairs;
mod learning;
mod trial;
mod changes;
mod contradictions;
mod capacity;
mod stability;
mod expiry;
mod rehearsal;
mod new_version;
mod pages;
mod operations;
mod final_reads;
mod retrial;
mod causes;
pub(crate) mod progress;
pub(crate) mod pairs;
pub(crate) mod history;
pub(crate) mod scope;

use std::rc::Rc;

use futures::future::join_all;
use sim_io::time::sleep;
use sim_io::{Category, Phase};
use sim_runtime::Handle;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;

use super::{Context, Mode, NoLoad, Steps, note, tally};
use crate::model::Node;
use crate::model::http::Http;
use crate::model::http::gaps::Gap;
use crate::model::http::plan::{COLLECTIONS_PER_RUN, Collection};
use crate::services::state::since;
use crate::services::status::Obstacle;
use crate::services::{first_start, give_up};
use call::Call;
use final_reads::NoItem;
use pages::Pages;
use session::Session;
use store::Store;

const NO_ANSWER: &str = "a request of the HTTP client gets no answer";
const ADD_A_LOGIN: &str = "add `login` under `http`";
const NO_FRESH_INSTALLATION: &str = "faultrun excuses what the new version also lacks on empty disks, so let that version start and serve there";

pub(crate) struct Client<'a> {
    context: &'a Context,
    http: &'a Http,
    /// One for each site of the plan. The same goes for `pages`.
    sessions: Vec<Rc<Session<'a>>>,
    pages: Vec<Pages<'a>>,
    stores: Vec<Store<'a>>,
}

impl Steps for Client<'_> {
    async fn work(&mut self, context: &Context, me: &Node) {
        let requests = context.run.parameters().requests;
        if requests.is_some() || context.mode == Mode::Pilot {
            context.awaiting(NO_ANSWER.to_owned(), self.begin()).await;
        }
        NoLoad.work(context, me).await;
        if !context.is_judged {
            return context.learn(self.learn()).await;
        }
        self.report_pilot_run();
        if let Some(plan) = &context.run.parameters().pairs {
            context.without_limit(pairs::run(context, &self.stores, &self.sessions, plan)).await;
            context.state.change(|state| state.have_pairs_ended = true);
            return self.leave_to_other_seeds();
        }
        if context.cluster.has_pairs() && requests.is_some() {
            pairs::check().not_applicable(scope::left_to_others("other seeds send them"));
        }

        let is_empty = self.stores.is_empty() && self.pages.iter().all(|pages| pages.chosen.is_empty());
        let Some(requests) = requests.filter(|_| !is_empty) else { return };
        let workers =
            join_all((0..operations::WORKERS).map(|worker| operations::work(self, me, requests, worker)));
        context.without_limit(workers).await;
        me.until(Phase::Recovery).await;
        context.services.all_hosts_healthy().await;
        context.awaiting(NO_ANSWER.to_owned(), self.recover()).await;
    }

    async fn finish(&mut self) {
        for pages in &self.pages {
            self.context.awaiting(NO_ANSWER.to_owned(), pages.judge()).await;
        }
        for store in self.stores.iter().filter(|store| store.session.is_gone()) {
            store.session.report_absence(&scope::check_of_data(&store.collection));
        }
        if !self.stores.is_empty() {
            final_reads::judge(self.context, &self.stores, &self.sessions).await;
        }
    }
}

impl<'a> Client<'a> {
    pub(crate) fn new(context: &'a Context, http: &'a Http) -> Self {
        let plan = &context.cluster.plan;
        let sessions = plan.sites.iter().map(|site| Session::new(context, http, site, &plan.saved).into());
        Self { context, http, sessions: sessions.collect(), pages: Vec::new(), stores: Vec::new() }
    }

    async fn learn(&self) -> Result<(), Details> {
        let mut plan = self.context.cluster.plan.clone();
        match self.context.mode {
            Mode::Installation if self.context.cluster.starts_upgraded => {
                new_version::run(self, &mut plan).await?
            }
            Mode::Installation => exploration::run(self.context, self.http, &mut plan).await?,
            Mode::Pilot | Mode::Test => rehearsal::run(self, &mut plan).await?,
        }
        self.context.study().change(|lessons| lessons.plan = plan);
        Ok(())
    }

    /// Chooses the pages and collections of this run, and uses each before the faults.
    async fn begin(&mut self) {
        let (plan, seed) = (&self.context.cluster.plan, Handle::current().seed());
        self.set_up().await;
        let mut stream = Stream::derive(seed, "pages");
        for (site, session) in plan.sites.iter().zip(&self.sessions) {
            let mut pages = Pages::draw(session, site, &mut stream);
            pages.until_served().await;
            self.pages.push(pages);
        }
        let mut chosen = Vec::from_iter(plan.collections());
        let checks = self.context.services.run.parameters().checks(seed);
        let first = checks.first_collection(COLLECTIONS_PER_RUN, chosen.len());
        chosen.rotate_left(first);
        match &self.context.run.parameters().pairs {
            Some(plan) => chosen.retain(|collection| pairs::uses(plan, collection)),
            None => chosen.truncate(COLLECTIONS_PER_RUN),
        }
        for (site, session) in plan.sites.iter().zip(&self.sessions) {
            for lookup in
                site.lookups.iter().filter(|it| chosen.iter().any(|used| used.parents.contains(&it.key)))
            {
                lookups::resolve(session, lookup).await;
            }
            for collection in &site.collections {
                let is_used = chosen
                    .iter()
                    .any(|it| it.name == collection.name || it.parents.contains(&collection.key));
                if !is_used {
                    scope::check_of_data(collection)
                        .not_applicable(scope::left_to_others("other seeds use it"));
                } else if let Some(store) = open(session, collection).await {
                    self.stores.push(store);
                }
            }
        }
    }

    /// A seed with pairs has no faults, so it judges neither pages nor stored items.
    fn leave_to_other_seeds(&mut self) {
        const WHY: &str = "this seed has no faults";

        if self.pages.drain(..).any(|pages| !pages.chosen.is_empty()) {
            Handle::current().check(scope::PAGES).not_applicable(scope::left_to_others(WHY));
        }
        for store in self.stores.drain(..) {
            scope::check_of_data(&store.collection).not_applicable(scope::left_to_others(WHY));
        }
    }

    /// Unless the disks of this run have the set-up.
    async fn set_up(&self) {
        let sites = &self.context.cluster.plan.sites;
        let has_signup = sites.iter().filter_map(|site| site.account.as_ref()).any(|it| it.signup.is_some());
        let has_requests = has_signup || !self.http.setup.is_empty();
        let is_needed = has_requests && first_start::saved_disks(&self.context.services).is_none();
        let Some((main, others)) = self.sessions.split_first().filter(|_| is_needed) else { return };
        sleep(self.context.cluster.plan.setup_from.saturating_sub(since(0))).await;
        if let Err(details) = setup::run(main, self.http).await {
            give_up(Category::Stuck, "start", "a request of `setup` fails", details);
            std::future::pending().await
        }
        others.iter().for_each(|session| session.values.borrow_mut().clone_from(&main.values.borrow()));

        for (site, session) in sites.iter().zip(&self.sessions) {
            setup::sign_up(session, site).await;
        }
    }

    async fn recover(&self) {
        for pages in &self.pages {
            _ = pages.until_recovered(pages::STREAK).await;
        }
        for store in &self.stores {
            self.context.allow(store.collection.lag * 2);
            final_reads::recover(store).await;
        }
    }

    /// Reports what was already wrong without faults.
    fn report_pilot_run(&self) {
        let plan = &self.context.cluster.plan;
        plan.defects.iter().for_each(history::report_defect);
        if let Some(sentence) = &plan.failing {
            let details = Details::new(sentence.clone())
                .notes(plan.failing_notes.clone())
                .advice([exploration::ONLY_ERRORS.to_owned()]);
            Handle::current().fail_with(Category::Idle, scope::REQUESTS, "only errors", details);
        }
    }
}

/// Gives `collection` its first item. If that fails, its check says why.
async fn open<'a>(session: &Rc<Session<'a>>, collection: &Collection) -> Option<Store<'a>> {
    let check = scope::check_of_data(collection);
    let has_parents = collection.parents.iter().all(|key| session.values.borrow().contains_key(key));
    if !has_parents && !session.is_gone() {
        check.undecided(Reason::Incomplete, "its parents could not be created before the faults");
        return None;
    }

    let mut store = Store::new(session, collection.clone());
    match final_reads::until_accepted(&store).await {
        Ok(item) => {
            check.covers(&[tally::PROPERTY]);
            store.set_witness(item);
            operations::before_upgrade(&store).await;
            return Some(store);
        }
        Err(NoItem::ServerGone) => session.report_absence(&check),
        Err(NoItem::Refused(call)) => {
            check.undecided(scope::reason_before_faults(&call), session.why_refused(&call))
        }
    }
    None
}

/// `gap`, with the missing login as its cause.
fn needing_login(gap: Gap) -> Gap {
    Gap { cause: "a login is needed".to_owned(), ..gap }.help(ADD_A_LOGIN)
}

/// The error for a part of the file that does not work.
fn refusal(part: &str, call: &Call) -> Details {
    Details::new(format!("{part} fails: {}", call.sentence())).notes([call.note()])
}

/// Keeps the evidence for a run whose time ends before this server answers as it should.
fn await_as(session: &Session<'_>, check: &str, cause: String, details: Details) {
    let (context, node) = (session.context, session.server.node);
    let service = context.cluster.host(node).map(|host| context.cluster.service_of(host).name.as_str());
    let obstacle = Obstacle {
        subject: format!("{} does not answer as before", service.unwrap_or_default()),
        cause: Some(cause),
        details: details.on(node).notes(context.services.last_lines(node)),
    };
    context.state.change_quietly(|state| state.awaited = Some(obstacle));
    scope::await_check(context, check);
}

/// Ends the run as stuck, with the evidence of the last [`await_as`]. This is for a step that has a time limit of its own.
async fn end_as_awaited(context: &Context) {
    let awaited = context.state.change(|state| state.awaited.take());
    let Obstacle { subject, cause, mut details } = awaited.expect("a wrong answer has preceded");
    let opening = format!("{:?} after its recovery ({}), ", context.patience(), context.source_of_patience());
    details.sentence.insert_str(0, &opening);

    if let Some(check) = scope::awaited_check(context) {
        super::blame(context, &check, "recovery");
    }
    give_up(Category::Stuck, "recovery", &format!("{subject}: {}", cause.unwrap_or_default()), details);
    std::future::pending().await
}
