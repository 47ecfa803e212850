//! The requests that set an application up, in its first start.

use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::details::Details;

use super::answer::Answer;
use super::call::{Call, refusal};
use super::credentials::values_of;
use super::session::{Session, note_rejected_form};
use crate::context::waiting::Waiting;
use crate::plan::Http;
use crate::plan::learned::Site;
use crate::plan::request::{Method, Request, Values};

/// An application may restart after its installer, and answer with any status meanwhile.
const PATIENCE: Duration = Duration::from_secs(30);
/// Some sites refuse a sign-up within four seconds of its page.
const TYPING: Duration = Duration::from_secs(5);

pub(crate) async fn run(session: &Session<'_>, http: &Http) -> Result<(), Details> {
    let mut previous = None;
    for request in &http.setup {
        let call = match continued(session, previous, request).await {
            Some(call) => call,
            None => until_accepted(session, http, request).await?,
        };
        // A step on the page at hand has only cookies, and not the headers of a login.
        previous = (request.method == Method::Submit && http.login.headers.is_empty()).then_some(call);
    }
    session.forget_cookies();
    Ok(())
}

async fn until_accepted(session: &Session<'_>, http: &Http, request: &Request) -> Result<Call, Details> {
    let waiting = Waiting::new(session.context, PATIENCE, session.context.limits.start_timeout / 2);
    let mut first = None;
    loop {
        let call = attempt(session, http, request).await;
        if call.is_accepted() {
            return Ok(call);
        }
        if !call.is_outage() && waiting.elapsed() >= PATIENCE || !waiting.pause().await {
            let earlier = first.filter(|first: &Call| first.result() != call.result());
            let details = refusal("a request of `setup`", &call).notes(earlier.map(|it| it.note()));
            return Err(details.notes(session.context.last_lines(session.server.node)));
        }
        first.get_or_insert(call);
    }
}

/// Creates the account that the client has made up for `site`, if any. The login shows whether that has worked.
pub(crate) async fn sign_up(session: &Session<'_>, site: &Site) {
    let Some(account) = site.account.as_ref().filter(|account| !account.signup.is_empty()) else { return };
    let context = session.context;
    let values = values_of(&account.credentials, context, &site.server);
    session.forget_cookies();

    let mut previous = None::<Call>;
    for step in account.signup.iter().map(|step| step.filled(&values)) {
        let waiting = Waiting::new(context, PATIENCE, context.limits.start_timeout / 2);
        loop {
            let call = match step.method {
                Method::Submit => {
                    send_unhurried(session, previous.as_ref().and_then(Call::answer), &step).await
                }
                _ => session.send_without_login(&step).await,
            };
            if !previous.insert(call).is_outage() || !waiting.pause().await {
                break;
            }
        }
    }
    session.forget_cookies();
}

/// As [`Session::send_step`], but with the time that a user needs to fill the form.
pub(crate) async fn send_unhurried(session: &Session<'_>, page: Option<&Answer>, step: &Request) -> Call {
    if page.is_some_and(|page| session.continuation(page, step).is_some()) {
        sleep(TYPING).await;
        return session.send_step(page, step).await;
    }

    let loaded = session.send_without_login(&Request::get(&step.path)).await;
    let Some(page) = loaded.answer().filter(|page| page.may_have_form()) else {
        return Call { is_preliminary: true, ..loaded };
    };
    sleep(TYPING).await;
    session.send_step(Some(page), &Request { path: page.path.clone(), ..step.clone() }).await
}

/// Submits `request` on the page to which the `previous` form has led, if that is its page. `None` if that does not work.
async fn continued(session: &Session<'_>, previous: Option<Call>, request: &Request) -> Option<Call> {
    let page = session.arrive(previous.filter(|_| request.method == Method::Submit)?).await;
    let mut call = session.send_without_login(&session.continuation(page.answer()?, request)?).await;
    note_rejected_form(request, &mut call);
    Some(call).filter(Call::is_accepted)
}

/// With the login, or else without: the request may be the one that creates its user.
async fn attempt(session: &Session<'_>, http: &Http, request: &Request) -> Call {
    let mut call = session.send(request, &Values::new()).await;
    if !http.login.is_empty() && (call.is_preliminary || matches!(call.status(), Some(401 | 403))) {
        let without = session.send_without_login(request).await;
        // A login that fails is the better explanation of a refusal.
        if !matches!(without.status(), Some(401 | 403)) {
            call = without;
        }
    }
    note_rejected_form(request, &mut call);
    call
}
