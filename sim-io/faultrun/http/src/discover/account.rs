//! Finds an account for a server whose document describes a login, if the file has none.
//!
//! ```text
//!   an account in the environment of the service ──► otherwise a sign-up ──► a login ──► a page that was refused works
//! ```
//!
//! Invariant: credentials go only to the simulated services.

use serde_json::Value;

use super::variables;
use crate::client::call::Call;
use crate::client::credentials::{login_of, values_of};
use crate::client::session::Session;
use crate::items::item::{Item, State};
use crate::items::record::Record;
use crate::plan::access::{Account, BASIC, Credentials, OWN_USER, TOKEN};
use crate::plan::gaps::{Gap, Topic};
use crate::plan::learned::Site;
use crate::plan::request::{JsonPath, MARKER, Request, VALUE, Values, braced_words};
use crate::plan::{Api, Http, Login, has_word, may_harm, words_of};

/// So many pages are requested to see whether a login is needed, and whether it works.
const MOST_PROBES: usize = 6;
/// The words in the name of a token, the most likely first.
const TOKEN_NAMES: [&str; 5] = ["access", "token", "jwt", "key", "bearer"];

pub(super) const GIVE_AN_ACCOUNT: &str =
    "let a new user log in at once, or give an existing account as `login` under `http`";

/// The request at which the search for an account has ended. `None` if there was nothing to try.
pub(crate) type Obstacle = Option<Box<Gap>>;

/// `step` is as in "the sign-up".
fn obstacle(step: &str, call: &Call) -> Obstacle {
    let lack = if call.is_accepted() { ", but no token or cookie" } else { "" };
    let gap = Gap::new(Topic::Other, "login", format!("{step} {}{lack}", call.sentence()));
    Some(gap.after(call).help(GIVE_AN_ACCOUNT).into())
}

/// Of several refusals, the first that says more than that a guess was wrong.
fn most_telling(calls: &[Call]) -> Option<&Call> {
    calls.iter().min_by_key(|call| {
        let is_about_account = has_word(
            &call.body(),
            "confirm confirmed unconfirmed verify verified unverified activate activated inactive approval",
        );
        (!call.is_server_error(), !is_about_account, call.is_unknown_to_server())
    })
}

/// `visitor` has no login. `earlier` is the account at another server, which may have the same users.
pub(crate) async fn find(
    visitor: &Session<'_>,
    http: &Http,
    site: &Site,
    api: &Api,
    earlier: Option<&Account>,
) -> Result<Account, Obstacle> {
    let access = &api.access;
    if access.logins.is_empty() && !access.has_basic {
        return Err(None);
    }
    let search = Search { visitor, http, site, api, locked: locked_pages(visitor, api).await };
    let needs_user = api.candidates.iter().any(|it| it.is_main && !it.as_own.is_empty());
    if search.locked.is_empty() && !access.is_required && !needs_user {
        return Err(None);
    }

    let known =
        earlier.map(|account| account.credentials.clone()).filter(|it| matches!(it, Credentials::Own { .. }));
    let given = variables::accounts(visitor).into_iter().filter(Credentials::has_user);
    let mut refused = Vec::new();
    for credentials in given.chain(known) {
        match search.log_in(credentials).await {
            Ok(account) => return Ok(account),
            Err(calls) => refused.extend(calls),
        }
    }

    let signup = search.sign_up().await.map_err(|calls| {
        // A create of users that needs a login itself is no sign-up.
        match most_telling(&calls).filter(|call| call.status() != Some(401)) {
            Some(call) => obstacle("the sign-up", call),
            None => obstacle("with the account in the environment, the login", most_telling(&refused)?),
        }
    })?;

    refused.clear();
    for user_is_email in [false, true] {
        match search.log_in(Credentials::Own { user_is_email }).await {
            Ok(account) => return Ok(Account { signup: vec![signup], ..account }),
            Err(calls) => refused.extend(calls),
        }
    }
    Err(most_telling(&refused).and_then(|call| obstacle("after the sign-up, the login", call)))
}

/// The login of the document for the account of `site`, if the API refuses its `member`.
pub(super) async fn further_login(
    member: &Session<'_>,
    http: &Http,
    site: &Site,
    api: &Api,
) -> Option<Login> {
    let account = site.account.as_ref().filter(|it| it.login.headers.is_empty())?;
    if api.access.logins.is_empty() && !api.access.has_basic {
        return None;
    }

    let stranger = Site { account: None, ..site.clone() };
    let visitor = &Session::new(member.context, http, &stranger, &Values::new());
    let locked = locked_pages(visitor, api).await;
    if !matches!(member.get(locked.first()?).await.status(), Some(401 | 403)) {
        return None;
    }

    let search = Search { visitor, http, site, api, locked };
    if let Ok(found) = search.log_in(account.credentials.clone()).await {
        return Some(found.login);
    }
    let Credentials::Own { .. } = account.credentials else { return None };
    let found = search.log_in(Credentials::Own { user_is_email: true }).await.ok()?;
    Some(login_of(&found, member.context, &site.server))
}

/// Some pages that a visitor may not see.
async fn locked_pages(visitor: &Session<'_>, api: &Api) -> Vec<String> {
    let locked = locked_among(visitor, api.pages.iter().cloned()).await;
    if !locked.is_empty() {
        return locked;
    }

    // Most servers check the login before they look for an item or its parent, so any id will do.
    let with_ids =
        |path: &String| braced_words(path).fold(path.clone(), |path, (_, name)| path.replace(name, "1"));
    let views = api.candidates.iter().filter_map(|it| it.list.as_ref().or(it.read.as_ref()));
    locked_among(visitor, views.filter(|view| view.path.contains('{')).map(|view| with_ids(&view.path))).await
}

async fn locked_among(visitor: &Session<'_>, paths: impl Iterator<Item = String>) -> Vec<String> {
    let mut locked = Vec::new();
    for path in paths.filter(|path| !may_harm(path) && !visitor.skips(path)).take(MOST_PROBES) {
        if matches!(visitor.get(&path).await.status(), Some(401 | 403)) {
            locked.push(path);
        }
    }
    locked
}

struct Search<'a, 'b> {
    visitor: &'b Session<'a>,
    http: &'b Http,
    site: &'b Site,
    api: &'b Api,
    locked: Vec<String>,
}

impl Search<'_, '_> {
    /// Returns the request that was accepted, or else those that were refused.
    async fn sign_up(&self) -> Result<Request, Vec<Call>> {
        let context = self.visitor.context;
        let mut values = Item::new(context).values(State::Created);
        values.extend([MARKER, VALUE].map(|name| (name.to_owned(), OWN_USER.into())));
        values.extend(values_of(&Credentials::Own { user_is_email: false }, context, &self.site.server));

        let mut refused = Vec::new();
        for signup in self.api.access.signups.iter().filter(|it| !self.visitor.skips(&it.path)) {
            let request = signup.filled(&values);
            let call = self.visitor.send_without_login(&request).await;
            if call.is_accepted() {
                return Ok(request);
            }
            refused.push(call);
        }
        Err(refused)
    }

    /// The error has the requests that have given no access.
    async fn log_in(&self, credentials: Credentials) -> Result<Account, Vec<Call>> {
        let access = &self.api.access;
        let account = |login| Account { signup: Vec::new(), login, credentials: credentials.clone() };
        let values = values_of(&credentials, self.visitor.context, &self.site.server);

        let mut refused = Vec::new();
        for step in access.logins.iter().filter(|it| !self.visitor.skips(&it.path)) {
            let call = self.visitor.send_without_login(&step.filled(&values)).await;
            self.visitor.forget_cookies();
            let Some(answer) = call.answer().filter(|_| call.is_accepted()) else {
                refused.push(call);
                continue;
            };

            let mut logins = Vec::new();
            if let Some(path) = token_in(answer.json()) {
                let steps = vec![Request { saves: vec![(TOKEN.to_owned(), path)], ..step.clone() }];
                let with_header =
                    |header: &_| Login { steps: steps.clone(), headers: vec![Clone::clone(header)] };
                logins.extend(access.token_headers.iter().map(with_header));
            }
            if answer.header("set-cookie").is_some() {
                logins.push(Login { steps: vec![step.clone()], headers: Vec::new() });
            }

            for login in &logins {
                if self.open_a_page(account(login.clone())).await.is_ok() {
                    return Ok(account(login.clone()));
                }
            }
            // The pages may be open to all, or only to administrators.
            if let Some(login) = logins.into_iter().next() {
                return Ok(account(login));
            }
            refused.push(call);
        }

        let headers = vec![("Authorization".to_owned(), format!("Basic {BASIC}"))];
        let basic = account(Login { steps: Vec::new(), headers });
        if access.has_basic {
            match self.open_a_page(basic.clone()).await {
                Ok(()) => return Ok(basic),
                Err(calls) => refused.extend(calls),
            }
        }
        Err(refused)
    }

    async fn open_a_page(&self, account: Account) -> Result<(), Vec<Call>> {
        let site = Site { account: Some(account), ..self.site.clone() };
        let session = Session::new(self.visitor.context, self.http, &site, &Values::new());
        let mut refused = Vec::new();
        for path in &self.locked {
            let call = session.get(path).await;
            match call.status() {
                Some(200..300 | 404) => return Ok(()),
                Some(401) => return Err(vec![call]),
                _ => refused.push(call),
            }
        }
        Err(refused)
    }
}

/// The place of the token in the answer to a login.
fn token_in(answer: &Value) -> Option<JsonPath> {
    let record = Record::new(answer.clone());
    let ranked = record.leaves().iter().filter(|leaf| leaf.value.is_string()).filter_map(|leaf| {
        let words = words_of(&leaf.name);
        let rank = TOKEN_NAMES.iter().position(|name| words.iter().any(|word| word == name))?;
        let is_other = has_word(&leaf.name, "refresh type expires expiry csrf");
        (!is_other).then_some((rank, &leaf.place.0))
    });

    let steps = ranked.min()?.1.split('/').skip(1).map(|key| format!("[{}]", Value::from(key)));
    JsonPath::parse(&format!("${}", String::from_iter(steps)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_token_is_found_among_similar_members() {
        for answer in [
            json!({ "refresh_token": "a", "token_type": "bearer", "access_token": "right" }),
            json!({ "refresh": "a", "access": "right" }),
            json!({ "user": { "email": "a", "token": "right" } }),
        ] {
            assert_eq!(token_in(&answer).unwrap().find(&answer).unwrap(), "right");
        }
        assert!(token_in(&json!({ "ok": true })).is_none());
    }
}
