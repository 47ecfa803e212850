//! Tries the ways to an account, those to an administrator first.
//!
//! ```text
//!   the account at a replica ──► an installer ──► an account in the environment ──► a sign-up
//! ```
//!
//! Invariant: a first start in which an installer has stopped halfway is discarded, so that no seed begins with its disks.

use std::time::Duration;

use super::entries::Entries;
use super::pages::Pages;
use super::proof;
use super::roles::{self, Role, is_installer};
use super::walk::{self, Walk, sends};
use crate::client::call::Call;
use crate::client::credentials::values_of;
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::discover::account::GIVE_AN_ACCOUNT;
use crate::discover::variables;
use crate::plan::access::{Account, Credentials, EMAIL, OWN_PASSWORD, OWN_USER, PASSWORD, USER};
use crate::plan::gaps::{Gap, Topic};
use crate::plan::learned::Site;
use crate::plan::request::{Method, Request};
use crate::plan::{Http, Login};

const OWN: Credentials = Credentials::Own { user_is_email: false };
/// Of each role.
const MOST_PAGES: usize = 2;
/// An application may restart after its installer.
const RESTART: Duration = Duration::from_secs(30);
pub(crate) const ADD_A_SETUP: &str = "add `setup` under `http`";

/// An account with its session. After an installer, it may lack a login.
pub(crate) struct Member<'a> {
    pub(crate) account: Account,
    pub(crate) session: Session<'a>,
}

pub(crate) struct Search<'a, 'b> {
    visitor: &'b Session<'a>,
    http: &'a Http,
    site: &'b Site,
    pages: Pages<'a, 'b>,
    /// The paths that have worked for a visitor, and must also work for the user.
    needed: Vec<String>,
    /// The steps of an installer that is complete.
    installation: Vec<Request>,
    /// Why the last attempt has failed.
    obstacle: Option<Gap>,
}

impl<'a, 'b> Search<'a, 'b> {
    /// `known` are the pages that the `visitor` has requested.
    pub(crate) fn new(
        visitor: &'b Session<'a>,
        http: &'a Http,
        site: &'b Site,
        known: &[(String, Call)],
    ) -> Self {
        let root = known.iter().filter(|(path, call)| path == "/" && !call.is_outage()).map(|(path, _)| path);
        let needed = root.chain(site.pages.iter().map(|page| &page.path)).cloned().collect();
        Self {
            visitor,
            http,
            site,
            pages: Pages::new(visitor, known),
            needed,
            installation: Vec::new(),
            obstacle: None,
        }
    }

    /// `earlier` is the account at a server that may have the same users. The gap says why there is no login.
    pub(crate) async fn run(mut self, earlier: Option<&Account>) -> (Option<Member<'a>>, Option<Gap>) {
        if let Some(gap) = self.visitor.context.study().why_avoided(&self.name_of_attempt()) {
            return (None, Some(gap));
        }
        let member = self.find(earlier).await;
        self.visitor.forget_cookies();
        if member.is_some() {
            return (member, None);
        }

        let account =
            Account { signup: self.installation.clone(), login: Login::default(), credentials: OWN };
        ((!account.signup.is_empty()).then(|| self.member(account)), self.obstacle)
    }

    fn name_of_attempt(&self) -> String {
        format!("the installer of {}", self.visitor.name())
    }

    async fn find(&mut self, earlier: Option<&Account>) -> Option<Member<'a>> {
        if let Some(account) = earlier.filter(|it| !it.login.is_empty())
            && let Ok(member) = self.confirm(Account { signup: Vec::new(), ..account.clone() }).await
        {
            return Some(member);
        }

        // `/` may have no link to the application.
        for page in self.site.pages.iter().filter(|page| page.usual.media_type.contains("html")) {
            self.pages.request(&page.path, None).await;
        }

        let given = variables::accounts(self.visitor);
        let is_locked = !self.pages.locked.is_empty();
        let expects_login = is_locked || given.iter().any(variables::is_administrator);
        let has_login = !self.pages.with(Role::Login, expects_login).await.is_empty();

        if let Some(path) = self.pages.with(Role::Installer, is_locked).await.first() {
            match self.install(path).await {
                Some(walk) if sends(&walk.steps, PASSWORD) => {
                    if let Some(member) =
                        self.log_in_after(&walk, &[], "after the installer, the login").await
                    {
                        return Some(member);
                    }
                }
                Some(walk) => self.pages.renew(&walk.last).await,
                None => {}
            }
        }
        for credentials in given {
            if let Some(member) = self.log_in_as_given(&credentials).await {
                return Some(member);
            }
        }
        for path in self.pages.with(Role::SignUp, has_login).await.iter().take(MOST_PAGES) {
            let walk = self.walk(path, Role::SignUp, &self.entries(&OWN)).await;
            let has_password = sends(&walk.steps, PASSWORD);
            if has_password
                && let Some(member) =
                    self.log_in_after(&walk, &walk.steps, "after the sign-up, the login").await
            {
                return Some(member);
            }
            if walk.is_refused || !has_password {
                self.obstacle = Some(obstacle("the sign-up", &walk.last));
            }
            if has_password {
                break;
            }
        }
        None
    }

    fn entries(&self, credentials: &Credentials) -> Entries {
        let server = &self.site.server;
        Entries::new(
            values_of(credentials, self.visitor.context, server),
            format!("http://{}", server.authority),
        )
    }

    async fn walk(&self, path: &str, role: Role, entries: &Entries) -> Walk {
        self.visitor.forget_cookies();
        walk::run(self.visitor, self.visitor.get(path).await, role, entries).await
    }

    /// `None` if the installer has accepted nothing.
    async fn install(&mut self, path: &str) -> Option<Walk> {
        let context = self.visitor.context;
        let before = self.visitor.get("/").await;
        let walk = self.walk(path, Role::Installer, &self.entries(&OWN)).await;
        let forms = walk.steps.iter().filter(|step| step.method == Method::Submit).count();
        if forms == 0 {
            return None;
        }

        self.visitor.forget_cookies();
        let is_refused = walk.is_refused && !walk.last.is_outage();
        let serves = |root: &Call| !is_installer(root) && !root.is_outage();
        let waiting = Waiting::new(context, RESTART, RESTART);
        let mut root = self.visitor.get("/").await;
        while !serves(&root) && !is_refused && waiting.pause().await {
            root = self.visitor.get("/").await;
        }
        let is_complete = serves(&root) && (!walk.is_refused || is_installer(&before));
        if is_complete && self.lost_page(self.visitor).await.is_none() {
            self.installation.clone_from(&walk.steps);
            return Some(walk);
        }

        let gap = obstacle("the installer", &walk.last).help(ADD_A_SETUP);
        if forms > 1 || !is_refused || root.status() != before.status() {
            context.study().avoid(self.name_of_attempt(), gap.clone());
            context.study().discard_run().await;
        }
        self.obstacle = Some(gap);
        None
    }

    async fn log_in_as_given(&mut self, credentials: &Credentials) -> Option<Member<'a>> {
        const STEP: &str = "with the account in the environment, the login";
        let entries = Entries { new_password: OWN_PASSWORD, ..self.entries(credentials) };
        let first = self.pages.with(Role::Login, !self.installation.is_empty()).await.into_iter().next()?;
        if let Some(member) = self.log_in(&first, credentials, &entries, &[], STEP).await {
            return Some(member);
        }

        // Administrators may have a login of their own.
        self.visitor.forget_cookies();
        self.pages.request("/admin/", None).await;
        let other =
            self.pages.known(Role::Login).into_iter().find(|it| *it != first && it.contains("admin"))?;
        self.log_in(&other, credentials, &entries, &[], STEP).await
    }

    /// Logs in as the user that `creation` has made. `signup` are its steps, unless they belong to the installation.
    async fn log_in_after(&mut self, creation: &Walk, signup: &[Request], step: &str) -> Option<Member<'a>> {
        self.visitor.forget_cookies();
        if self.pages.known(Role::Login).is_empty() {
            self.pages.renew(&creation.last).await;
        }
        let Some(path) = self.pages.with(Role::Login, true).await.into_iter().next() else {
            let cause = format!("no form for a login was found after {}", creation.last.request());
            self.obstacle = Some(Gap { cause, ..obstacle(step, &creation.last) });
            return None;
        };

        let has_user = sends(&creation.steps, USER);
        let mut users = Vec::from_iter(creation.fixed_user.as_deref().or(has_user.then_some(USER)).map(Some));
        users.extend(sends(&creation.steps, EMAIL).then_some(Some(EMAIL)));
        if !has_user {
            users.extend(sends(&creation.steps, OWN_USER).then_some(Some(USER)));
            users.extend((users.is_empty() || signup.is_empty()).then_some(None));
        }

        // The answer to the likeliest name says most.
        let mut first = None;
        for user in users {
            let entries = Entries { user: user.map(str::to_owned), ..self.entries(&OWN) };
            if let Some(member) = self.log_in(&path, &OWN, &entries, signup, step).await {
                return Some(member);
            }
            first = first.or(self.obstacle.take());
        }
        self.obstacle = first;
        None
    }

    /// Also meets the demands that follow the first login. `step` names it in a report.
    async fn log_in(
        &mut self,
        path: &str,
        credentials: &Credentials,
        entries: &Entries,
        signup: &[Request],
        step: &str,
    ) -> Option<Member<'a>> {
        let Walk { mut steps, last, is_refused, .. } = self.walk(path, Role::Login, entries).await;
        self.obstacle = Some(obstacle(step, &last));
        if is_refused && !last.success().is_some_and(|it| it.html().offers_logout())
            || !sends(&steps, PASSWORD)
        {
            return None;
        }

        let mut signup = [&self.installation, signup].concat();
        if last.success().is_some_and(roles::is_demand) {
            let demand = walk::run(self.visitor, last, Role::SignUp, entries).await;
            signup.extend(steps.iter().chain(&demand.steps).cloned());
            if sends(&demand.steps, OWN_PASSWORD) {
                self.obstacle = Some(obstacle("the change of the password", &demand.last));
                let changed = [(PASSWORD.to_owned(), OWN_PASSWORD.into())].into();
                steps = steps.iter().map(|step| step.filled(&changed)).collect();
            }
        }

        let login = Login { steps, headers: Vec::new() };
        match self.confirm(Account { signup, login, credentials: credentials.clone() }).await {
            Ok(member) => return Some(member),
            Err(Some(call)) => self.obstacle = Some(obstacle("after the login, the request", &call)),
            Err(None) => {}
        }
        None
    }

    fn member(&self, account: Account) -> Member<'a> {
        let site = Site { account: Some(account.clone()), ..self.site.clone() };
        let session = Session::new(self.visitor.context, self.http, &site, &self.visitor.values.borrow());
        Member { account, session }
    }

    /// Logs in as later runs will. The error has a page that only a visitor can use, if that is the reason.
    async fn confirm(&self, account: Account) -> Result<Member<'a>, Option<Box<Call>>> {
        let member = self.member(account);
        let session = &member.session;
        if session.log_in().await.is_err()
            || !proof::is_logged_in(session, self.visitor, &self.pages.locked).await
        {
            return Err(None);
        }

        match self.lost_page(session).await {
            Some(call) => Err(Some(call.into())),
            None => Ok(member),
        }
    }

    /// The answer for a needed page that `session` does not get.
    async fn lost_page(&self, session: &Session<'_>) -> Option<Call> {
        for path in &self.needed {
            let call = session.get(path).await;
            if call.is_outage() || session.declares(path) && call.success().is_none() {
                return Some(call);
            }
        }
        None
    }
}

/// `step` is as in "the sign-up".
fn obstacle(step: &str, call: &Call) -> Gap {
    let lack = if call.is_accepted() { ", but gives no access" } else { "" };
    let cause = format!("{step} {}{lack}", call.sentence());
    Gap::new(Topic::Other, "login", cause).after_form(call).help(GIVE_AN_ACCOUNT)
}
