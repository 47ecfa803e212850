//! Requests to one server, as a browser or an API client makes them: with cookies, redirects, forms and a login.
//!
//! Invariants: a request goes only to this server, wherever a link points; one that writes is repeated only after a refusal.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures::lock::Mutex;
use serde_json::Value;
use sim_io::time::{Instant, sleep, timeout};
use sim_runtime::Handle;
use sim_runtime::check::Why;

use super::answer::{Answer, Silence};
use super::call::{Call, fate_of};
use super::cookies::Cookies;
use super::html::{resolve, without_query};
use super::masks::{self, MASK};
use super::{advice, credentials, tokens, wire};
use crate::context::Context;
use crate::context::testbed::Exception;
use crate::context::world::since;
use crate::plan::access::Account;
use crate::plan::learned::Site;
use crate::plan::request::{Body, Headers, Method, Request, Values};
use crate::plan::{Http, Login, Server, has_word, is_secret, paths};

/// Of a request while no faults occur. The first one can make an application load or connect.
const CALM_TIMEOUT: Duration = Duration::from_secs(30);
/// Rate limits are awaited for this long. Most count per minute.
const LONGEST_THROTTLE: Duration = Duration::from_secs(130);
/// A check gives up on a rate limit that outlasts this pause.
const LONGEST_RATE_LIMIT: Duration = Duration::from_secs(3_600);
/// nginx has status 503 for its rate limit.
const UNAVAILABLE: (u16, Duration) = (503, Duration::from_secs(2));
const MOST_REDIRECTS: usize = 6;
/// The last two are Laravel's and Microsoft's.
const NOT_LOGGED_IN: [u16; 4] = [401, 403, 419, 440];
/// With one of these words in its body, status 400 means the same.
const ABOUT_LOGIN: &str = "token jwt session";

pub(crate) struct Session<'a> {
    pub(crate) context: &'a Context,
    pub(crate) server: Server,
    http: &'a Http,
    /// If its headers and its login apply to this server.
    declared: Option<&'a Http>,
    /// Those that requests have saved, and the ids of parents.
    pub(crate) values: RefCell<Values>,
    /// That of the file, or of an account that the client has found.
    login: Login,
    pub(crate) has_account_by_forms: bool,
    /// The answers to the steps of the last login.
    pub(crate) login_answers: RefCell<Vec<Value>>,
    /// The page in HTML to which the last login has led.
    pub(crate) landing: RefCell<Option<String>>,
    pub(crate) cookies: RefCell<Cookies>,
    logged_in: Cell<Option<Instant>>,
    /// The login that the server has not refused, while the next one is due.
    replaced_login: Cell<Option<Instant>>,
    /// A rate limit has outlasted our wait.
    is_exhausted: Cell<bool>,
    /// The server has a rate limit, so optional requests are left out.
    pub(crate) was_throttled: Cell<bool>,
    /// The client closes the connection of its next request after this time.
    pub(crate) leaves_after: Cell<Option<Duration>>,
    /// Held for a login, and in a pilot run for each request.
    turn: Mutex<()>,
}

impl<'a> Session<'a> {
    pub(crate) fn new(context: &'a Context, http: &'a Http, site: &Site, values: &Values) -> Self {
        let login = match &site.account {
            Some(found) => credentials::login_of(found, context, &site.server),
            None if site.is_main => http.login.clone(),
            None => Login::default(),
        };
        Self {
            context,
            server: site.server.clone(),
            http,
            declared: site.is_main.then_some(http),
            values: values.clone().into(),
            login,
            has_account_by_forms: site.account.as_ref().is_some_and(Account::is_by_forms),
            login_answers: RefCell::default(),
            landing: RefCell::default(),
            cookies: RefCell::default(),
            logged_in: Cell::new(None),
            replaced_login: Cell::new(None),
            is_exhausted: Cell::new(false),
            was_throttled: Cell::new(false),
            leaves_after: Cell::new(None),
            turn: Mutex::new(()),
        }
    }

    /// As in `web-1:8000`.
    pub(crate) fn name(&self) -> String {
        self.server.name(&self.context.cluster)
    }

    pub(crate) fn skips(&self, path: &str) -> bool {
        self.http.skipped.iter().any(|beginning| path.starts_with(beginning))
    }

    pub(crate) fn declares(&self, page: &str) -> bool {
        self.declared.is_some_and(|http| http.pages.iter().any(|other| other == page))
    }

    /// Whether `call` was refused or led to a password, and the file has no login.
    pub(crate) fn lacks_login(&self, call: &Call) -> bool {
        let is_login = |page: &Answer| {
            let is_named = has_word(&page.path, "login signin sign") && page.path != call.shown.path;
            page.status == 401 || page.status == 403 || is_named || page.html().asks_for_password()
        };
        !self.has_login() && call.answer().is_some_and(is_login)
    }

    /// Whether any host runs another version than in the pilot run.
    pub(crate) fn is_upgraded(&self) -> bool {
        self.context.is_upgraded()
    }

    /// For a check that cannot judge, since the server keeps refusing `call`.
    pub(crate) fn why_refused(&self, call: &Call) -> Why {
        let fact = format!("{} while no fault occurs", call.sentence());
        advice::given_up(&fact, call, advice::for_call(call, self.has_login()))
    }

    /// The error that the server has printed since `call` was sent.
    pub(crate) fn exception_after(&self, call: &Call) -> Option<Exception> {
        self.context.exception_since(self.server.node, call.sent_ns)
    }

    /// Sends nothing for so long that our own requests no longer count for a rate limit.
    pub(crate) async fn outlast_rate_limit(&self) {
        self.context.without_limit(sleep(LONGEST_RATE_LIMIT)).await;
    }

    pub(crate) async fn get(&self, path: &str) -> Call {
        self.send(&Request::get(path), &Values::new()).await
    }

    /// Logs in if that is needed, and again if the server asks for it.
    pub(crate) async fn send(&self, request: &Request, values: &Values) -> Call {
        let mut is_repeated = false;
        loop {
            let turn = self.turn.lock().await;
            if let Err(call) = self.log_in().await {
                return *call;
            }
            let (_turn, login) = ((!self.context.is_judged()).then_some(turn), self.logged_in.get());
            let mut call = self.perform(request, values, &self.login.headers).await;
            let is_sent_to_login = self.is_sent_to_login(&call);
            if is_sent_to_login {
                call.flaw = Some("a redirect to the login".to_owned());
            }
            if is_repeated || !is_sent_to_login && !self.has_expired(&call) {
                return call;
            }
            if login == self.logged_in.get() {
                self.log_out();
            }
            is_repeated = true;
        }
    }

    /// For the requests that precede the first user.
    pub(crate) async fn send_without_login(&self, request: &Request) -> Call {
        self.perform(request, &Values::new(), &Headers::new()).await
    }

    /// The next request logs in again. Some servers treat an expired session as a visitor's, and say nothing.
    pub(crate) fn log_out(&self) {
        self.logged_in.set(None);
        self.replaced_login.set(None);
    }

    /// As [`Self::log_out`], but the present login stays if a rate limit refuses the next.
    pub(crate) fn renew_login(&self) {
        self.replaced_login.set(self.logged_in.take().or(self.replaced_login.get()));
    }

    pub(crate) fn has_login(&self) -> bool {
        !self.http.login.is_empty() || !self.login.is_empty()
    }

    /// The runs that follow the set-up do not have its cookies.
    pub(crate) fn forget_cookies(&self) {
        self.cookies.take();
        self.log_out();
    }

    /// The headers that identify the user, with their secrets.
    pub(crate) fn login_headers(&self) -> Headers {
        let headers =
            self.login.headers.iter().chain(self.declared.into_iter().flat_map(|http| &http.headers));
        Request { headers: headers.cloned().collect(), ..Request::default() }
            .filled(&self.values.borrow())
            .headers
    }

    pub(crate) fn login_steps(&self) -> &[Request] {
        &self.login.steps
    }

    fn is_sent_to_login(&self, call: &Call) -> bool {
        let target = call
            .answer()
            .filter(|it| it.status / 100 == 3)
            .and_then(|it| self.local(it, it.header("location")?));
        let is_login = |path: &str, step: &Request| {
            // Some sites show their login in place of the page to which it leads.
            let is_landing = self.landing.borrow().as_deref().map(without_query) == Some(path);
            step.path != "/" && path == step.path && !is_landing || has_word(path, "login signin")
        };
        target.is_some_and(|path| self.login_steps().iter().any(|step| is_login(without_query(&path), step)))
    }

    fn has_expired(&self, call: &Call) -> bool {
        let Some(answer) = call.outcome.as_ref().ok().filter(|_| !self.login_steps().is_empty()) else {
            return false;
        };
        // Status 403 also means that this user may never do it, and logins are slow and limited.
        let is_recent = self.logged_in.get().is_some_and(|time| time.elapsed() < Duration::from_secs(1));
        let is_elsewhere =
            call.shown.method == Method::Get && (call.is_preliminary || answer.path != call.shown.path);
        let is_refused = match answer.status {
            _ if call.is_throttled() => false,
            400 => has_word(&answer.text, ABOUT_LOGIN),
            403 => !is_recent,
            status => NOT_LOGGED_IN.contains(&status),
        };
        is_refused || is_elsewhere && answer.html().asks_for_password()
    }

    /// The error is the step that has failed.
    pub(crate) async fn log_in(&self) -> Result<(), Box<Call>> {
        if self.logged_in.get().is_some() || self.login_steps().is_empty() {
            return Ok(());
        }
        // A page of a login has no form for a user whose session is still valid.
        let earlier = self.cookies.take();
        self.login_answers.take();
        self.landing.take();
        let mut previous = None::<Call>;
        for (index, step) in self.login_steps().iter().enumerate() {
            let continued = previous.as_ref().and_then(|call| self.continuation(call.answer()?, step));
            let mut call = self.send_without_login(continued.as_ref().unwrap_or(step)).await;
            let is_accepted = call.is_accepted();
            call = self.arrive(call).await;

            // The second step may repeat the name, and an administrator may land at a form for further users.
            let next = self.login_steps().get(index + 1);
            let has_advanced = |page: &Answer| {
                self.has_account_by_forms && page.html().offers_logout()
                    || next.is_some_and(|it| self.continuation(page, it).is_some())
            };
            if !call.answer().is_some_and(has_advanced) {
                note_rejected_form(step, &mut call);
            }
            self.login_answers.borrow_mut().extend(call.success().map(|answer| answer.json().clone()));
            // The page that follows a login often does not exist.
            let has_landed = is_accepted && call.answer().is_some_and(|it| it.status == 404);
            if !call.is_accepted() && !has_landed {
                self.cookies.replace(earlier);
                if call.is_throttled() && self.replaced_login.get().is_some() {
                    self.logged_in.set(self.replaced_login.take());
                    return Ok(());
                }
                return Err(Call { is_preliminary: true, ..call }.into());
            }
            if let Some(page) = call.success().filter(|page| page.is_markup()) {
                self.landing.replace(Some(page.path.clone()));
            }
            previous = Some(call);
        }
        self.logged_in.set(Some(Instant::now()));
        Ok(())
    }

    /// Sends one of several steps without a login, and follows its redirect. The step before it has led to `page`.
    pub(crate) async fn send_step(&self, page: Option<&Answer>, step: &Request) -> Call {
        let continued = page.and_then(|page| self.continuation(page, step));
        self.arrive(self.send_without_login(continued.as_ref().unwrap_or(step)).await).await
    }

    /// The request for `step`, if it submits a form of `page`. Loading that page again could lead back to the first step.
    pub(crate) fn continuation(&self, page: &Answer, step: &Request) -> Option<Request> {
        let is_there =
            step.method == Method::Submit && paths::matches(&paths::pattern_of(&step.path), &page.path);
        let submission = is_there.then(|| self.submission(page, step))??;
        Some(Request { saves: step.saves.clone(), ..submission })
    }

    /// Follows the redirect after a write.
    pub(crate) async fn arrive(&self, call: Call) -> Call {
        if call.shown.method == Method::Get || call.is_preliminary {
            return call;
        }
        self.follow(call, Request::default(), &Headers::new()).await
    }

    async fn perform(&self, template: &Request, values: &Values, login: &Headers) -> Call {
        // The values can be those of an earlier run.
        self.mask_saved_tokens();

        let mut request = template.filled(values).filled(&self.values.borrow());
        if !self.context.study().begin(format!("{template} at {}", self.name())) {
            return self.call(request, Err(Silence::Invalid("a service has failed after it".to_owned())), 0);
        }
        if request.method == Method::Submit {
            let page = self.fetch(Request::get(&request.path), login).await;
            match page
                .answer()
                .filter(|it| it.may_have_form())
                .map(|answer| self.submission(answer, &request))
            {
                Some(Some(submission)) => request = submission,
                Some(None) => {
                    let flaw = Some("a page without a form for these fields".to_owned());
                    return Call { flaw, is_preliminary: true, ..page };
                }
                None => return Call { is_preliminary: true, ..page },
            }
        }
        let mut call = self.fetch(request, login).await;
        for (name, path) in &template.saves {
            match call.answer().filter(|_| call.is_accepted()).map(|answer| path.find(answer.json())) {
                Some(Some(value)) => {
                    self.values.borrow_mut().insert(name.clone(), value);
                    self.mask_saved_tokens();
                }
                Some(None) => call.flaw = Some(format!("an answer without `{path}`")),
                None => {}
            }
        }
        call
    }

    /// The form of `page`, with the fields of `request` in place of its own.
    fn submission(&self, page: &Answer, request: &Request) -> Option<Request> {
        let Body::Form { fields: given, is_multipart } = &request.body else { return None };
        let form = page.html().form_near(given, request.form.map(|it| it.position.into()))?;
        let named = form.buttons().position(|button| given.iter().any(|field| field.name == button.name));
        let button = request.form.map(|it| it.button.into()).or(named).unwrap_or(0);
        let untouched = form.fields_with(button, |_, control| control.values.clone());

        let kept = untouched.into_iter().filter(|field| given.iter().all(|other| other.name != field.name));
        let fields = kept.chain(given.iter().cloned()).collect();
        let referer =
            ("Referer".to_owned(), format!("http://{}{}", self.authority(), wire::escaped(&page.path)));
        Some(Request {
            headers: [referer].into_iter().chain(request.headers.clone()).collect(),
            ..Request::new(
                Method::Post,
                &resolve(&page.path, &form.action)?.1,
                Body::Form { fields, is_multipart: *is_multipart || form.is_multipart },
            )
        })
    }

    pub(crate) fn authority(&self) -> &str {
        let mut headers = self.declared.into_iter().flat_map(|http| &http.headers);
        headers.find(|(name, _)| name.eq_ignore_ascii_case("host")).map_or(&self.server.authority, |it| &it.1)
    }

    /// The path of a link on `page`, if it leads to this server. Applications often take themselves for `localhost`.
    pub(crate) fn local(&self, page: &Answer, link: &str) -> Option<String> {
        let (authority, path) = resolve(&page.path, link)?;
        let host = |authority: &str| authority.split(':').next().unwrap_or_default().to_lowercase();
        let is_own =
            |other| [&*host(self.authority()), "localhost", "127.0.0.1", "0.0.0.0"].contains(&&*host(other));
        authority.is_none_or(is_own).then_some(path)
    }

    async fn fetch(&self, request: Request, login: &Headers) -> Call {
        self.follow(self.within_limits(&request, login).await, request, login).await
    }

    /// Sends `request` to the targets of redirects. A write follows only those that ask for it again.
    async fn follow(&self, mut call: Call, mut request: Request, login: &Headers) -> Call {
        let statuses = if request.method == Method::Get { 301..=308 } else { 307..=308 };
        for _ in 0..MOST_REDIRECTS {
            let redirect = call.answer().filter(|answer| statuses.contains(&answer.status));
            let Some(path) = redirect.and_then(|it| self.local(it, it.header("location")?)) else { break };
            request.path = path;
            let next = self.within_limits(&request, login).await;
            call.reached.extend(next.reached);
            call.outcome = next.outcome;
        }
        call
    }

    fn is_calm(&self) -> bool {
        !self.context.has_faults()
    }

    /// Waits for rate limits, unless faults occur.
    async fn within_limits(&self, request: &Request, login: &Headers) -> Call {
        let began = Instant::now();
        loop {
            let call = self.exchange(request, login).await;
            self.was_throttled.set(self.was_throttled.get() || call.is_throttled());
            let limit = match call.status() {
                _ if !self.is_calm() => return call,
                _ if call.is_throttled() && !self.is_exhausted.get() => LONGEST_THROTTLE,
                Some(status)
                    if status == UNAVAILABLE.0
                        && (request.method == Method::Get || !self.context.is_judged()) =>
                {
                    UNAVAILABLE.1
                }
                _ => Duration::ZERO,
            };
            let asked = call.answer().and_then(|answer| answer.header("retry-after")?.parse::<u32>().ok());
            let pause = Duration::from_secs(asked.unwrap_or(0).max(1).into()).max(began.elapsed() / 2);
            if began.elapsed() + pause > limit {
                self.is_exhausted.set(call.is_throttled());
                self.context.study().change(|lessons| lessons.request_time += began.elapsed());
                return call;
            }
            if call.is_throttled() {
                self.context.allow(pause);
            }
            sleep(pause).await;
        }
    }

    /// `request` with `cookies`, and with the headers of the login if it `is_of_user`.
    pub(crate) fn signed(&self, mut request: Request, cookies: &Cookies, is_of_user: bool) -> Request {
        let login = Request { headers: self.login.headers.clone(), ..Request::default() };
        request
            .headers
            .extend(login.filled(&self.values.borrow()).headers.into_iter().filter(|_| is_of_user));
        request.headers.extend(cookies.headers_for(&request));
        request
    }

    /// Sends a request that this session or that of a replica has signed, once. A `Referer` that is a path gets this server's name.
    pub(crate) async fn send_signed(&self, request: &Request) -> Call {
        let is_hidden = |name: &String| is_secret(name) || self.login.headers.iter().any(|it| it.0 == *name);
        let (secret, mut headers): (Headers, Headers) =
            request.headers.iter().cloned().partition(|it| is_hidden(&it.0));

        if let Some((_, page)) = headers.iter_mut().find(|it| it.0 == "Referer" && it.1.starts_with('/')) {
            let origin = format!("http://{}", self.authority());
            *page = format!("{origin}{}", wire::escaped(page));
            headers.extend((request.method != Method::Get).then(|| ("Origin".to_owned(), origin)));
        }
        self.transmit(&Request { headers, ..request.clone() }, secret).await
    }

    async fn exchange(&self, request: &Request, login: &Headers) -> Call {
        let secret = [login.clone(), self.cookies.borrow().headers_for(request)].concat();
        let call = self.transmit(request, secret).await;
        if let Ok(answer) = &call.outcome {
            self.cookies.borrow_mut().keep_from(answer);
        }
        call
    }

    /// Reports show only the names of the `secret` headers.
    async fn transmit(&self, request: &Request, secret: Headers) -> Call {
        let (cluster, sent_ns) = (&self.context.cluster, Handle::current().now_ns());
        let mut shown =
            Request { headers: vec![("Host".to_owned(), self.server.authority.clone())], ..request.clone() };
        shown.headers.extend(
            self.declared.into_iter().flat_map(|http| &http.headers).chain(&request.headers).cloned(),
        );
        let mut sent = shown.clone();
        shown.headers.extend(secret.iter().map(|(name, _)| (name.clone(), MASK.to_owned())));
        sent.headers.extend(secret);
        let sent = sent.filled(&self.values.borrow());
        masks::mask_sent(self.context, &sent);
        let limit = self.context.limits.operation_timeout.max(if self.is_calm() {
            CALM_TIMEOUT
        } else {
            Duration::ZERO
        });
        let limit = self.leaves_after.take().unwrap_or(limit);
        let address = (cluster.address_of(self.server.node), self.server.port).into();
        let before = self.context.work();
        let note_end = self.context.note_request(self.server.node, Box::new(shown.clone()));
        let outcome =
            timeout(limit, wire::exchange(address, &sent)).await.unwrap_or(Err(Silence::TimedOut(limit)));
        note_end(fate_of(&outcome));
        let cost = self.context.work().saturating_sub(before);
        if let Ok(answer) = &outcome {
            tokens::mask_issued(self.context, sent.method, answer);
            masks::mask_shown(self.context, answer);
            self.context.study().count_request(cost);
        }
        let call = Call { cost, ..self.call(shown, outcome, sent_ns) };
        // The target is a part of the digest, so it must not follow the name of this module.
        tracing::info!(target: "faultrun::load::http::session", server = self.name(), request = call.sentence(), "http");
        call
    }

    fn mask_saved_tokens(&self) {
        tokens::mask_saved(self.context, &self.login, &self.http.setup, &self.values.borrow());
    }

    fn call(&self, shown: Request, outcome: Result<Answer, Silence>, sent_ns: u64) -> Call {
        let reached = self.context.asked_since(self.server.node, sent_ns);
        Call {
            shown,
            outcome,
            flaw: None,
            is_preliminary: false,
            sent_ns,
            latency: since(sent_ns),
            cost: 0,
            reached,
        }
    }
}

/// A form with a password that comes back has been rejected.
pub(crate) fn note_rejected_form(request: &Request, call: &mut Call) {
    if let (Body::Form { fields, .. }, Some(answer)) = (&request.body, call.success())
        && let Some(form) = answer.html().form_with(fields)
        && form.has_password
        && fields.iter().all(|field| form.names.contains(&field.name))
    {
        call.flaw = Some("the same form again".to_owned());
    }
}
