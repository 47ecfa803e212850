//! A server with its database, to which the same writes can be sent again and again.
//!
//! Restored rows keep ids, sessions and tokens valid. Those that live elsewhere, or expire, are renewed here.
//!
//! Invariant: the cookies of the user belong to the base. They change only when the rows are kept.
//! Not here: the search for writes (`explore`).

use std::cell::{Cell, RefCell};
use std::time::Duration;

use sim_io::time::{Instant, sleep};
use sim_runtime::check::Why;

use super::effect::Effect;
use super::jobs::Jobs;
use super::offer::{as_browser, is_login, is_logout, local, may_stop_server};
use super::omissions::{Omission, Omissions};
use super::paths::Ids;
use super::write::{Recipe, Write};
use crate::client::call::Call;
use crate::client::cookies::Cookies;
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::context::database::Database;
use crate::plan::request::Request;

/// Few tokens expire sooner. Those that do cost one attempt, whose refusal leads to their renewal.
const TOKEN_LIFETIME: Duration = Duration::from_secs(270);
/// Most rate limits count per minute.
const THROTTLE_PAUSE: Duration = Duration::from_secs(61);
const MOST_REDIRECTS: usize = 3;

pub(crate) struct Bench<'a, 'b> {
    /// The first request of a pair goes to the first, and the second to a replica, if the server has one.
    pub(crate) sessions: [&'b Session<'a>; 2],
    pub(crate) database: Box<dyn Database>,
    pub(super) jobs: Jobs,
    pub(super) omissions: RefCell<Omissions>,
    /// A page that tells the user from a visitor, and how it looks to the user.
    pub(super) private_page: RefCell<Option<(String, Look)>>,
    /// False if the replica has sessions or rows of its own.
    pub(super) uses_replica: Cell<bool>,
    /// Tokens from before this time are not trusted.
    valid_since: Cell<Instant>,
    attempt: RefCell<Attempt>,
}

/// What has happened since the last `prepare`.
#[derive(Default)]
struct Attempt {
    /// The statuses that its writes get alone.
    usual: Vec<Option<u16>>,
    /// The paths that visitors request, with their cookies.
    visitors: Vec<(String, Cookies)>,
    ends_session: bool,
    has_usual_answer: bool,
    has_refusal: bool,
    is_unauthorized: bool,
    is_throttled: bool,
}

/// The features of an answer that depend on a login.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct Look {
    status: Option<u16>,
    asks_for_login: bool,
    offers_logout: bool,
}

impl Look {
    pub(super) fn of(call: &Call) -> Self {
        let html = call.answer().map(|answer| answer.html());
        let forms = html.iter().flat_map(|html| html.forms.iter().chain(&html.actions));
        let mut targets = html.iter().flat_map(|html| &html.links).chain(forms.map(|form| &form.action));
        Self {
            status: call.status(),
            asks_for_login: is_unauthorized(call) || html.is_some_and(|html| html.asks_for_password()),
            offers_logout: targets.any(|target| is_logout(target)),
        }
    }
}

pub(super) fn is_unauthorized(call: &Call) -> bool {
    let location = call.answer().and_then(|answer| answer.header("location"));
    matches!(call.status(), Some(401 | 403 | 419 | 440)) || location.is_some_and(is_login)
}

/// One request that was sent alone.
pub(super) struct Trial {
    pub(super) call: Call,
    /// All changes since the base, without bookkeeping.
    pub(super) effect: Effect,
    pub(super) lag: Duration,
}

impl Trial {
    pub(super) fn has_effect(&self) -> bool {
        self.call.is_accepted() && self.effect.is_write()
    }
}

impl<'a, 'b> Bench<'a, 'b> {
    pub(crate) fn new(sessions: [&'b Session<'a>; 2], database: Box<dyn Database>) -> Self {
        Self {
            sessions,
            database,
            jobs: Jobs::default(),
            omissions: RefCell::default(),
            private_page: RefCell::default(),
            uses_replica: Cell::new(true),
            valid_since: Cell::new(Instant::now()),
            attempt: RefCell::default(),
        }
    }

    /// Restores the base, and returns a request that is valid now for each of the `writes`. A write always has the same values, apart
    /// from tokens. `None` if one of them is not offered any more.
    pub(crate) async fn prepare(&self, writes: &[&Write]) -> Result<Option<Vec<Request>>, Why> {
        let last = self.attempt.take();
        if last.is_throttled {
            self.sessions[0].context.allow(THROTTLE_PAUSE);
            sleep(THROTTLE_PAUSE).await;
        }
        self.restore().await?;

        let was_refused = last.has_refusal && !last.has_usual_answer;
        if was_refused || self.valid_since.get().elapsed() > TOKEN_LIFETIME {
            self.valid_since.set(Instant::now());
            self.revive_session(last.is_unauthorized || last.ends_session).await?;
        } else if last.ends_session {
            self.revive_session(true).await?;
        }

        let mut recipes = Vec::new();
        for write in writes {
            let mut recipe = write.recipe.borrow().clone();
            if self.is_stale(&recipe) && !self.reload(&mut recipe).await? {
                return Ok(None);
            }
            write.recipe.replace(recipe.clone());
            recipes.push(recipe);
        }

        self.attempt.replace(Attempt {
            usual: writes.iter().map(|write| write.status).collect(),
            visitors: recipes
                .iter()
                .filter_map(|it| Some((it.visitor.clone()?, it)))
                .map(|(cookies, it)| (it.request().path, cookies))
                .collect(),
            ends_session: recipes.iter().any(|recipe| recipe.ends_session),
            ..Attempt::default()
        });
        Ok(Some(recipes.iter().map(|it| self.signed(it.request(), it.visitor.as_ref())).collect()))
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
        call
    }

    /// The page to which the redirect of `call` leads, with the cookies that it has set. `None` without such a redirect.
    pub(crate) async fn landing(&self, side: usize, call: &Call) -> Option<Call> {
        let visitor = self.attempt.borrow().visitors.iter().find(|it| it.0 == call.shown.path).cloned();
        self.follow(side, call, visitor.as_ref().map(|(_, cookies)| cookies)).await
    }

    pub(super) async fn follow(&self, side: usize, call: &Call, visitor: Option<&Cookies>) -> Option<Call> {
        let mut cookies = visitor.cloned().unwrap_or_else(|| self.sessions[0].cookies.borrow().clone());
        let mut landing = None;

        for _ in 0..MOST_REDIRECTS {
            let last = landing.as_ref().unwrap_or(call);
            let Some(path) = self.redirect(side, last).filter(|path| self.may_request(path)) else { break };
            cookies.keep_from(last.answer()?);

            let request = as_browser(Request::get(&path), &call.shown.path);
            let request = self.sessions[0].signed(request, &cookies, visitor.is_none());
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

    fn signed(&self, request: Request, visitor: Option<&Cookies>) -> Request {
        let session = self.sessions[0];
        session.signed(request, visitor.unwrap_or(&session.cookies.borrow()), visitor.is_none())
    }

    /// Waits once for a rate limit. It follows no redirect, and changes no cookie.
    async fn exchange(&self, request: Request, visitor: Option<&Cookies>) -> Call {
        let request = self.signed(request, visitor);
        let call = self.sessions[0].send_signed(&request).await;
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

    /// Sends `request` as the user, and waits for its jobs. The caller keeps or restores the rows.
    pub(super) async fn trial(&self, request: &Request) -> Result<Trial, Why> {
        self.trial_as(request, None).await
    }

    pub(super) async fn trial_as(&self, request: &Request, visitor: Option<&Cookies>) -> Result<Trial, Why> {
        let call = self.exchange(request.clone(), visitor).await;
        let (changes, lag) = self.jobs.outcome(&*self.database, &call).await?;
        Ok(Trial {
            call,
            effect: Effect::new(changes).without_bookkeeping(&[without_query(&request.path)]),
            lag,
        })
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
        self.omissions.borrow_mut().add(omission, name, call);
    }

    pub(super) fn is_stale(&self, recipe: &Recipe) -> bool {
        recipe.needs_new_tokens || recipe.loaded < self.valid_since.get()
    }

    /// Gets new tokens for `recipe`, and adds their rows to the base. Returns whether its page still offers it.
    pub(super) async fn reload(&self, recipe: &mut Recipe) -> Result<bool, Why> {
        for is_repeated in [false, true] {
            // A sign-up may have logged its visitor in.
            let mut new =
                Recipe { visitor: recipe.visitor.as_ref().map(|_| Cookies::default()), ..recipe.clone() };
            if self.renew_tokens(&mut new).await {
                *recipe = new;
                self.keep().await?;
                return Ok(true);
            }

            self.restore().await?;
            if is_repeated || !self.revive_session(false).await? {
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
            recipe.loaded = Instant::now();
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
