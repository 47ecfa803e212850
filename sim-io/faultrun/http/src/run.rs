//! The steps of the client in one run.
//!
//! ```text
//!   first start, pilot run   begin ──► learn
//!   seed with pairs          begin ──► send_pairs
//!   seed with faults         begin ──► perform, again and again ──► recover ──► judge_pages ──► judge_data
//! ```

use std::collections::BTreeMap;
use std::rc::Rc;

use sim_io::Category;
use sim_io::time::sleep;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;

use crate::checks::scope;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::client::{advice, setup};
use crate::context::world::{give_up, since};
use crate::context::{Context, Purpose};
use crate::discover::exploration;
use crate::items::ledger::Ledger;
use crate::items::store::Store;
use crate::items::{lookups, repeats};
use crate::judge::final_reads::{self, NoItem};
use crate::judge::history;
use crate::judge::operations::{self, Operation};
use crate::judge::pages::{self, Pages};
use crate::learn::{new_version, rehearsal};
use crate::pairs;
use crate::plan::Http;
use crate::plan::gaps::ONLY_ERRORS;
use crate::plan::learned::{COLLECTIONS_PER_RUN, Collection};
use crate::plan::pairs::Pairs;

pub struct Client<'a> {
    context: &'a Context,
    http: &'a Http,
    /// One for each site of the plan. The same goes for `pages`.
    sessions: Vec<Rc<Session<'a>>>,
    pages: Vec<Pages<'a>>,
    stores: Vec<Store<'a>>,
}

impl<'a> Client<'a> {
    pub fn new(context: &'a Context, http: &'a Http) -> Self {
        let plan = context.plan();
        let sessions = plan.sites.iter().map(|site| Session::new(context, http, site, &plan.saved).into());
        Self { context, http, sessions: sessions.collect(), pages: Vec::new(), stores: Vec::new() }
    }

    /// Puts the plan that it learns into the study of the run. The error says which request of the file does not work.
    pub async fn learn(&self) -> Result<(), Details> {
        let Self { context, http, sessions, .. } = self;
        let mut plan = context.plan().clone();
        match context.purpose {
            Purpose::FirstStart => exploration::run(context, http, &mut plan).await?,
            Purpose::FirstStartOfNewVersion => new_version::run(http, sessions, &mut plan).await?,
            Purpose::Pilot | Purpose::Seed => rehearsal::run(context, http, sessions, &mut plan).await?,
        }
        repeats::excuse_seen(context, &mut plan);
        context.study().change(|lessons| lessons.plan = plan);
        Ok(())
    }

    /// Chooses the pages and collections of this run, and uses each before the faults. It begins with the collection `first`.
    pub async fn begin(&mut self, first: usize) {
        let (plan, seed) = (self.context.plan(), Handle::current().seed());
        self.set_up().await;
        let mut stream = Stream::derive(seed, "pages");
        for (site, session) in plan.sites.iter().zip(&self.sessions) {
            let mut pages = Pages::draw(session, site, &mut stream);
            pages.until_served().await;
            self.pages.push(pages);
        }
        let mut chosen = Vec::from_iter(plan.collections());
        // Parents are used anyway, so those of the main item must not take its place in the first seed.
        let main =
            plan.sites.first().and_then(|site| site.collections.iter().position(|it| it.offered.is_main));
        let parents = main.map_or(0, |main| chosen[main].parents.len().min(main));
        chosen.rotate_left(parents.saturating_sub(COLLECTIONS_PER_RUN - 1));
        chosen.rotate_left(first);
        match &self.context.pairs {
            Some(plan) => chosen.retain(|collection| pairs::uses(plan, collection)),
            None => chosen.truncate(COLLECTIONS_PER_RUN),
        }
        for (site, session) in plan.sites.iter().zip(&self.sessions) {
            let mut refusals = Refusals::new();
            for lookup in
                site.lookups.iter().filter(|it| chosen.iter().any(|used| used.parents.contains(&it.key)))
            {
                refusals
                    .extend(lookups::resolve(session, lookup).await.map(|call| (lookup.key.clone(), call)));
            }
            for collection in &site.collections {
                let is_used = chosen
                    .iter()
                    .any(|it| it.name == collection.name || it.parents.contains(&collection.key));
                if !is_used {
                    scope::check_of_data(collection)
                        .not_applicable(scope::left_to_others("other seeds use it"));
                } else if let Some(store) = open(session, collection, &mut refusals).await {
                    self.stores.push(store);
                }
            }
        }
    }

    pub async fn send_pairs(&mut self, plan: &Pairs) {
        self.context.without_limit(pairs::run(self.context, &self.stores, &self.sessions, plan)).await;
        self.leave_to_other_seeds();
    }

    pub fn leave_pairs_to_other_seeds(&self) {
        if self.context.has_pairs() {
            // A campaign also shows this if its seeds with pairs have found no write that works.
            let help = "only some seeds have this check, and it needs a write that works alone";
            pairs::check().not_applicable(Why::with_help("no pair was judged", help));
        }
    }

    /// Whether this run has nothing to request.
    pub fn is_idle(&self) -> bool {
        self.stores.is_empty() && self.pages.iter().all(|pages| pages.chosen.is_empty())
    }

    /// Does `operation`, or else the most similar one. Returns whether that was a write, and whether it succeeded.
    pub async fn perform(&self, worker: u64, operation: Operation, stream: &mut Stream) -> (bool, bool) {
        operations::perform(&self.pages, &self.stores, worker, operation, stream).await
    }

    /// The writes for which [`Self::perform`] has returned no success, and which a later read has acknowledged.
    pub fn late_acknowledgements(&self) -> u64 {
        self.context.shared::<Ledger>().count_late_planned()
    }

    pub async fn judge_pages(&self) {
        for pages in &self.pages {
            pages.judge().await;
        }
    }

    pub async fn judge_data(&self) {
        for store in self.stores.iter().filter(|store| store.session.is_gone()) {
            store.session.report_absence(&scope::check_of_data(&store.collection));
        }
        if !self.stores.is_empty() {
            final_reads::judge(self.context, &self.stores, &self.sessions).await;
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
        let sites = &self.context.plan().sites;
        let has_signup =
            sites.iter().filter_map(|site| site.account.as_ref()).any(|it| !it.signup.is_empty());
        let has_requests = has_signup || !self.http.setup.is_empty();
        let is_needed = has_requests && !self.context.has_saved_disks;
        let Some((main, others)) = self.sessions.split_first().filter(|_| is_needed) else { return };
        sleep(self.context.plan().setup_from.saturating_sub(since(0))).await;
        if let Err(details) = setup::run(main, self.http).await {
            give_up(Category::Stuck, "start", "a request of `setup` fails", details);
            std::future::pending().await
        }
        others.iter().for_each(|session| session.values.borrow_mut().clone_from(&main.values.borrow()));

        for (site, session) in sites.iter().zip(&self.sessions) {
            setup::sign_up(session, site).await;
        }
    }

    /// Returns when the servers answer as before the faults.
    pub async fn recover(&self) {
        for pages in &self.pages {
            _ = pages.until_recovered(pages::STREAK).await;
        }
        for store in &self.stores {
            self.context.allow(store.collection.lag * 2);
            final_reads::recover(store).await;
        }
    }

    /// Reports what was already wrong without faults.
    pub fn report_pilot_run(&self) {
        let plan = self.context.plan();
        plan.defects.iter().for_each(history::report_defect);
        if let Some(sentence) = &plan.failing {
            let details = Details::new(sentence.clone())
                .notes(plan.failing_notes.clone())
                .advice([ONLY_ERRORS.to_owned()]);
            Handle::current().fail_with(Category::Idle, scope::REQUESTS, "only errors", details);
        }
    }
}

/// For the key of each parent that has no id: the request that should have given one.
type Refusals = BTreeMap<String, Rc<Call>>;

/// Gives `collection` its first item. If that fails, its check says why.
async fn open<'a>(
    session: &Rc<Session<'a>>,
    collection: &Collection,
    refusals: &mut Refusals,
) -> Option<Store<'a>> {
    let check = scope::check_of_data(collection);
    let has_parents = collection.parents.iter().all(|key| session.values.borrow().contains_key(key));
    if !has_parents && !session.is_gone() {
        let fact = "its parents could not be created before the faults";
        let why = match collection.parents.iter().find_map(|key| refusals.get(key)) {
            Some(call) if call.is_accepted() => advice::shown_by(fact, call, "create a parent under `setup`"),
            Some(call) => advice::shown_by(fact, call, advice::for_call(call, session.has_login())),
            None => fact.into(),
        };
        check.undecided(Reason::Incomplete, why);
        return None;
    }

    let mut store = Store::new(session, collection.clone());
    match final_reads::until_accepted(&store).await {
        Ok(item) => {
            check.covers(&[scope::ACKNOWLEDGED_WRITES]);
            store.set_witness(item);
            operations::before_faults(&store).await;
            return Some(store);
        }
        Err(NoItem::ServerGone) => session.report_absence(&check),
        Err(NoItem::Refused(call)) => {
            check.undecided(scope::reason_before_faults(&call), session.why_refused(&call));
            refusals.insert(collection.key.clone(), call);
        }
    }
    None
}
