//! Gives a site the account that its forms lead to, and lets that account use the API too.

use sim_io::time::Instant;

use super::account;
use super::forms::search::{Member, Search};
use crate::client::call::Call;
use crate::client::session::Session;
use crate::plan::access::Account;
use crate::plan::gaps::Gap;
use crate::plan::learned::Site;
use crate::plan::{Api, Http};

/// Gives `site` its account, or the reason why it has none. Returns the session of that account.
pub(super) async fn by_forms<'a>(
    visitor: &Session<'a>,
    http: &'a Http,
    site: &mut Site,
    known: &[(String, Call)],
    earlier: Option<&Account>,
    gaps: &mut Vec<Gap>,
) -> Option<Session<'a>> {
    let began = Instant::now();
    let (member, obstacle) = Search::new(visitor, http, site, known).run(earlier).await;
    gaps.extend(
        obstacle.clone().map(|gap| Gap { name: format!("account at {}", visitor.name()), ..gap }.major()),
    );
    let Some(Member { account, session }) = member else {
        site.login_obstacle = site.login_obstacle.take().or(obstacle);
        return None;
    };

    visitor.context.study().change(|lessons| lessons.setup_time += began.elapsed());
    site.login_obstacle = obstacle;
    site.account = Some(account);
    Some(session)
}

/// An API may know the user of the forms, but refuse its cookie. Then this adds the login of the document, and returns a new session.
pub(super) async fn with_token<'a>(
    member: &Session<'a>,
    http: &'a Http,
    site: &mut Site,
    api: &Api,
) -> Option<Session<'a>> {
    let login = account::further_login(member, http, site, api).await?;
    let account = site.account.as_mut()?;
    account.login.steps.extend(login.steps);
    account.login.headers = login.headers;

    site.login_obstacle = None;
    Some(Session::new(member.context, http, site, &member.values.borrow()))
}
