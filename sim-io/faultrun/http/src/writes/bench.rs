//! A server with its database, to which the same writes can be sent again and again.
//!
//! Restored rows keep ids, sessions and tokens valid. Those that live elsewhere, or expire, are renewed here.
//!
//! Invariant: the cookies of the user belong to the base. They change only when the rows are kept.
//! Not here: the search for writes (`explore`).

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::time::{Instant, sleep};
use sim_runtime::check::Why;

use super::bookkeeping;
use super::effect::Effect;
use super::jobs::Jobs;
use super::look::{Look, is_unauthorized};
use super::offer::{as_browser, is_logout, local, may_stop_server};
use super::omissions::{LoneError, Omission, Omissions, answer_of};
use super::paths::Ids;
use super::write::{Recipe, Write};
use crate::client::call::Call;
use crate::client::cookies::Cookies;
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::context::database::{Database, RowChange};
use crate::plan::request::Request;

/// Few tokens expire sooner. Those that do cost one attempt, whose refusal halves this time.
const TOKEN_LIFETIME: Duration = Duration::from_secs(120);
const SHORTEST_TOKEN_LIFETIME: Duration = Duration::from_secs(20);
/// Most rate limits count per minute.
const THROTTLE_PAUSE: Duration = Duration::from_secs(61);
/// The time between two attempts, once a rate limit has refused one.
const PACE: Duration = Duration::from_secs(10);
const MOST_REDIRECTS: usize = 3;

pub(crate) struct Bench<'a, 'b> {
    /// The first request of a pair goes to the first, and the second to a replica, if the server has one.
    pub(crate) sessions: [&'b Session<'a>; 2],
    pub(crate) database: Box<dyn Database>,
    pub(super) jobs: Jobs,
    pub(super) omissions: RefCell<Omissions>,
    pub(crate) lone_errors: RefCell<Vec<LoneError>>,
    /// For each kind of page that has worked for the user, a path.
    pub(crate) working_pages: RefCell<Vec<(String, String)>>,
    /// The tables that a view of a page has changed.
    pub(super) viewed_tables: RefCell<BTreeSet<String>>,
    /// A page that tells the user from a visitor, and how it looks to the user.
    pub(super) private_page: RefCell<Option<(String, Look)>>,
    /// False if the replica has sessions or rows of its own.
    pub(super) uses_replica: Cell<bool>,
    /// The cookies with which the second request of a pair is sent, if it needs a session of its own.
    pub(crate) second_browser: RefCell<Option<Cookies>>,
    /// A write uses up its token, or replaces that of the session.
    pub(super) spends_tokens: Cell<bool>,
    is_rate_limited: Cell<bool>,
    /// The number of requests that have failed in the search for writes.
    outages: Cell<usize>,
    /// Tokens from before this time are not trusted.
    valid_since: Cell<Instant>,
    token_lifetime: Cell<Duration>,
    attempt: RefCell<Attempt>,
}

/// What has happened since the last `prepare`.
#[derive(Default)]
struct Attempt {
    /// The statuses that its writes get alone.
    usual: Vec<Option<u16>>,
    senders: Vec<Sender>,
    ends_session: bool,
    has_usual_answer: bool,
    has_refusal: bool,
    is_unauthorized: bool,
    is_throttled: bool,
}

#[derive(Clone)]
pub(super) struct Sender {
    cookies: Cookies,
    is_user: bool,
}

/// One request that was sent alone.
pub(super) struct Trial {
    pub(super) call: Call,
    /// All changes since the base, without bookkeeping.
    pub(super) effect: Effect,
    /// Those of its tables whose names suggest bookkeeping.
    pub(super) data_tables: BTreeSet<String>,
    /// The number of tables that it has written, with bookkeeping.
    pub(super) breadth: usize,
    pub(super) lag: Duration,
}

impl Trial {
    pub(super) fn has_effect(&self) -> bool {
        self.call.is_accepted() && self.effect.is_write()
    }

    /// Whether its effect may only be the record of a refusal.
    pub(super) fn is_doubtful(&self) -> bool {
        !self.effect.of_tables(|table| !self.data_tables.contains(table)).is_write()
    }
}

impl<'a, 'b> Bench<'a, 'b> {
    pub(crate) fn new(sessions: [&'b Session<'a>; 2], database: Box<dyn Database>) -> Self {
        Self {
            sessions,
            database,
            jobs: Jobs::default(),
            omissions: RefCell::default(),
            lone_errors: RefCell::default(),
            working_pages: RefCell::default(),
            viewed_tables: RefCell::default(),
            private_page: RefCell::default(),
            uses_replica: Cell::new(true),
            second_browser: RefCell::default(),
            spends_tokens: Cell::new(false),
            is_rate_limited: Cell::new(false),
            outages: Cell::new(0),
            valid_since: Cell::new(Instant::now()),
            token_lifetime: Cell::new(TOKEN_LIFETIME),
            attempt: RefCell::default(),
        }
    }

    /// Restores the base, and returns a request that is valid now for each of the `writes`. A write always has the same values, apart
    /// from tokens. `None` if one of them is not offered any more.
    pub(crate) async fn prepare(&self, writes: &[&Write]) -> Result<Option<Vec<Request>>, Why> {
        let last = self.attempt.take();
        if self.is_rate_limited.get() {
            let pause = if last.is_throttled { THROTTLE_PAUSE } else { PACE };
            self.sessions[0].context.allow(pause);
            sleep(pause).await;
        }
        self.restore().await?;

        let was_refused = last.has_refusal && !last.has_usual_answer;
        if was_refused {
            self.token_lifetime.set(SHORTEST_TOKEN_LIFETIME.max(self.token_lifetime.get() / 2));
        }
        let is_due = was_refused || self.valid_since.get().elapsed() > self.token_lifetime.get();
        if is_due {
            self.valid_since.set(Instant::now());
        }
        if is_due || last.ends_session {
            let seems_ended = last.is_unauthorized || last.ends_session;
            self.revive_session(seems_ended).await?;
            self.in_second_browser(self.revive_session(seems_ended)).await.transpose()?;
        }

        let mut attempt = Attempt::default();
        let mut requests = Vec::new();
        for (side, write) in writes.iter().enumerate() {
            let mut ready = None;
            if side == 1 {
                ready = self.in_second_browser(self.ready(&write.recipes[1])).await.transpose()?.flatten();
            }
            if ready.is_none() {
                ready = self.ready(&write.recipes[0]).await?;
            }
            let Some((request, sender)) = ready else { return Ok(None) };

            requests.push(self.sessions[0].signed(request, &sender.cookies, sender.is_user));
            attempt.senders.push(sender);
            attempt.usual.push(write.status);
            attempt.ends_session |= write.recipes[0].borrow().ends_session;
        }
        self.attempt.replace(attempt);
        Ok(Some(requests))
    }

    async fn ready(&self, stored: &RefCell<Recipe>) -> Result<Option<(Request, Sender)>, Why> {
        let mut recipe = stored.borrow().clone();
        if self.is_stale(&recipe) && !self.reload(&mut recipe).await? {
            return Ok(None);
        }

        let ready = (recipe.request(), self.sender(recipe.visitor.as_ref()));
        stored.replace(recipe);
        Ok(Some(ready))
    }

    /// Runs `step` with the cookies of the second browser, if there is one.
    pub(super) async fn in_second_browser<T>(&self, step: impl Future<Output = T>) -> Option<T> {
        let cookies = &self.sessions[0].cookies;
        let first = cookies.replace(self.second_browser.take()?);
        let result = step.await;

        self.second_browser.replace(Some(cookies.replace(first)));
        Some(result)
    }

    pub(super) fn sender(&self, visitor: Option<&Cookies>) -> Sender {
        let cookies = visitor.cloned().unwrap_or_else(|| self.sessions[0].cookies.borrow().clone());
        Sender { cookies, is_user: visitor.is_none() }
    }

    /// Sends a prepared `request` once, as the first or the second of a pair. Its answer changes no cookie, and causes no login.
    pub(crate) async fn send(&self, side: usize, request: &Request) -> Call {
        let call = self.session_of(side).send_signed(request).await;

        let mut attempt = self.attempt.borrow_mut();
        let is_usual = attempt.usual.contains(&call.status()) && !is_unauthorized(&call);
        attempt.has_usual_answer |= is_usual;
        attempt.has_refusal |= !is_usual && !call.is_outage();
        attempt.is_unauthorized |= is_unauthorized(&call);
        attempt.is_throttled |= call.is_throttled();
        self.is_rate_limited.set(self.is_rate_limited.get() || call.is_throttled());
        call
    }

    /// The page to which the redirect of `call` leads, with the cookies that it has set. `None` without such a redirect.
    pub(crate) async fn landing(&self, side: usize, call: &Call) -> Option<Call> {
        let sender = self.attempt.borrow().senders.get(side)?.clone();
        self.follow(side, call, sender).await
    }

    pub(super) async fn follow(&self, side: usize, call: &Call, sender: Sender) -> Option<Call> {
        let Sender { mut cookies, is_user } = sender;
        let mut landing = None;

        for _ in 0..MOST_REDIRECTS {
            let last = landing.as_ref().unwrap_or(call);
            let Some(path) = self.redirect(side, last).filter(|path| self.may_request(path)) else { break };
            cookies.keep_from(last.answer()?);

            let request = as_browser(Request::get(&path), &call.shown.path);
            let request = self.sessions[0].signed(request, &cookies, is_user);
            landing = Some(self.session_of(side).send_signed(&request).await);
        }
        landing
    }

    pub(super) fn redirect(&self, side: usize, call: &Call) -> Option<String> {
        let answer = call.answer()?;
        let location = answer.header("location").filter(|_| answer.status / 100 == 3);
        local(self.session_of(side), answer, location.or(answer.header("hx-redirect"))?)
    }

    pub(super) fn may_request(&self, path: &str) -> bool {
        let kind = Ids::default().kind(path);
        !self.sessions[0].skips(path) && !is_logout(&kind) && !may_stop_server(&kind)
    }

    fn session_of(&self, side: usize) -> &Session<'a> {
        self.sessions[if self.uses_replica.get() { side } else { 0 }]
    }

    /// Waits once for a rate limit. It follows no redirect, and changes no cookie.
    async fn exchange(&self, request: Request, visitor: Option<&Cookies>) -> Call {
        let sender = self.sender(visitor);
        let request = self.sessions[0].signed(request, &sender.cookies, sender.is_user);
        let call = self.sessions[0].send_signed(&request).await;
        self.outages.update(|count| count + usize::from(call.is_outage()));
        if !call.is_throttled() {
            return call;
        }
        self.sessions[0].context.allow(THROTTLE_PAUSE);
        sleep(THROTTLE_PAUSE).await;
        self.sessions[0].send_signed(&request).await
    }

    pub(super) async fn get(&self, path: &str, visitor: Option<&Cookies>) -> Call {
        self.exchange(as_browser(Request::get(path), "/"), visitor).await
    }

    /// Why an error may be the fault of faultrun, and not of the server.
    pub(crate) fn excuse_for_errors(&self) -> Option<Why> {
        (self.database.closed_connections() > 0).then(|| {
            Why::with_help(
                "requests fail since faultrun has closed a connection to the database, whose open transaction had locked a table",
                "let the application commit after it reads, as with `autocommit=True`, or let it connect again after an error",
            )
        })
    }

    /// Whether more requests have failed than one for each connection that was closed.
    pub(crate) fn keeps_failing(&self) -> bool {
        self.outages.get() > self.database.closed_connections()
    }

    /// Loads the first page that has worked, which no write should break.
    pub(crate) async fn load_entrance(&self) -> Option<Call> {
        let (_, path) = self.working_pages.borrow().first()?.clone();
        Some(self.get(&path, None).await)
    }

    /// Sends `request` as the user, and waits for its jobs. The caller keeps or restores the rows.
    pub(super) async fn trial(&self, request: &Request) -> Result<Trial, Why> {
        self.trial_as(request, None).await
    }

    pub(super) async fn trial_as(&self, request: &Request, visitor: Option<&Cookies>) -> Result<Trial, Why> {
        let call = self.exchange(request.clone(), visitor).await;
        let (changes, lag) = self.jobs.outcome(&*self.database, &call, self.sessions[0].context).await?;

        let whole = Effect::new(changes);
        let data_tables = bookkeeping::data_tables(&whole, &call, &self.viewed_tables.borrow());
        let effect = bookkeeping::without(&whole, &[without_query(&request.path)], &data_tables);
        Ok(Trial { call, effect, data_tables, breadth: whole.tables().len(), lag })
    }

    /// Leaves out the changes that need no write.
    pub(crate) fn without_noise(&self, changes: Vec<RowChange>) -> Vec<RowChange> {
        self.jobs.without_noise(changes)
    }

    pub(crate) fn is_noisy(&self, table: &str, column: &str) -> bool {
        self.jobs.is_noisy(table, column)
    }

    pub(super) async fn keep(&self) -> Result<(), Why> {
        self.database.keep().await
    }

    pub(super) async fn restore(&self) -> Result<(), Why> {
        self.database.restore().await
    }

    pub(super) fn keep_cookies(&self, call: &Call, visitor: &mut Option<Cookies>) {
        let Some(answer) = call.answer() else { return };
        visitor.as_mut().unwrap_or(&mut self.sessions[0].cookies.borrow_mut()).keep_from(answer);
    }

    pub(super) fn omit(&self, omission: Omission, name: &str, call: Option<&Call>) {
        let answer = call.map(|call| {
            let exception = self.sessions[0].exception_after(call).filter(|_| call.is_outage());
            answer_of(call) + &exception.map(|it| format!("; {}", it.note())).unwrap_or_default()
        });
        self.omissions.borrow_mut().add(omission, name, answer);
    }

    pub(super) fn is_stale(&self, recipe: &Recipe) -> bool {
        recipe.needs_new_tokens || recipe.loaded < Some(self.valid_since.get())
    }

    /// Gets new tokens for `recipe`, and adds their rows to the base. Returns whether its page still offers it.
    pub(super) async fn reload(&self, recipe: &mut Recipe) -> Result<bool, Why> {
        for is_repeated in [false, true] {
            // A sign-up may have logged its visitor in. Only a later step of one needs the old cookies.
            let mut new = recipe.clone();
            new.visitor = new.visitor.map(|old| if is_repeated { old } else { Cookies::default() });
            if self.renew_tokens(&mut new).await {
                *recipe = new;
                self.keep().await?;
                return Ok(true);
            }

            self.restore().await?;
            if is_repeated || recipe.visitor.is_none() && !self.revive_session(false).await? {
                break;
            }
        }
        Ok(false)
    }

    /// The same, but the caller keeps or restores the rows and the cookies.
    pub(super) async fn renew_tokens(&self, recipe: &mut Recipe) -> bool {
        let visitor = recipe.visitor.clone();
        let Some(offer) = recipe.offer() else { return true };

        let call = self.get(&offer.page, visitor.as_ref()).await;
        let is_offered = call.success().is_some_and(|page| offer.renew(page, self.sessions[0]));
        if is_offered {
            self.keep_cookies(&call, &mut recipe.visitor);
            recipe.loaded = Some(Instant::now());
        }
        is_offered
    }

    /// `None` if no page tells.
    pub(super) async fn is_logged_in(&self) -> Option<bool> {
        let (path, usual) = self.private_page.borrow().clone()?;
        Some(Look::of(&self.get(&path, None).await) == usual)
    }

    /// Logs in if the session has ended, and returns whether it has done so. The rows must be those of the base.
    pub(super) async fn revive_session(&self, seems_ended: bool) -> Result<bool, Why> {
        let session = self.sessions[0];
        if session.login_steps().is_empty() {
            return Ok(false);
        }

        if !self.is_logged_in().await.unwrap_or(!seems_ended) {
            session.log_out();
            if session.log_in().await.is_ok() {
                self.valid_since.set(Instant::now());
                return self.keep().await.map(|()| true);
            }
        }
        self.restore().await.map(|()| false)
    }
}
