//! The requests that set an application up, in its first start.

use std::time::Duration;

use sim_runtime::details::Details;

use super::call::Call;
use super::session::{Session, note_rejected_form};
use crate::context::waiting::Waiting;
use crate::plan::Http;
use crate::plan::learned::Site;
use crate::plan::request::{Request, Values};

/// An application may restart after its installer, and answer with any status meanwhile.
const PATIENCE: Duration = Duration::from_secs(30);

pub(crate) async fn run(session: &Session<'_>, http: &Http) -> Result<(), Details> {
    for request in &http.setup {
        let waiting = Waiting::new(session.context, PATIENCE, session.context.limits.start_timeout / 2);
        let mut first = None;
        while let call = attempt(session, http, request).await
            && !call.is_accepted()
        {
            if !call.is_outage() && waiting.elapsed() >= PATIENCE || !waiting.pause().await {
                let earlier = first.filter(|first: &Call| first.result() != call.result());
                let details = crate::client::call::refusal("a request of `setup`", &call)
                    .notes(earlier.map(|it| it.note()));
                return Err(details.notes(session.context.last_lines(session.server.node)));
            }
            first.get_or_insert(call);
        }
    }
    session.forget_cookies();
    Ok(())
}

/// Creates the account that the client has made up for `site`, if any. The login shows whether that has worked.
pub(crate) async fn sign_up(session: &Session<'_>, site: &Site) {
    let Some(signup) = site.account.as_ref().and_then(|account| account.signup.as_ref()) else { return };
    let waiting = Waiting::new(session.context, PATIENCE, session.context.limits.start_timeout / 2);

    while session.send_without_login(signup).await.is_outage() && waiting.pause().await {}
    session.forget_cookies();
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
