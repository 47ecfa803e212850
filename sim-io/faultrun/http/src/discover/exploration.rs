//! The part of the client in the first start: it finds the servers, sets the application up, and collects pages and candidates.
//!
//! Invariant: apart from the requests of the file and those that give it an account, it only reads, since the disks of this run are saved.

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::time::Instant;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;

use super::forms::roles::{is_installer, names_sign_up};
use super::forms::search::ADD_A_SETUP;
use super::{account, document, entrances, entry, ports, visit};
use crate::checks::server_errors;
use crate::client::call::{Call, refusal};
use crate::client::session::Session;
use crate::client::setup;
use crate::context::Context;
use crate::context::waiting::Waiting;
use crate::plan::access::Account;
use crate::plan::gaps::{ADD_A_LOGIN, Gap, Topic, needing_login};
use crate::plan::hosts::Hosts;
use crate::plan::learned::{NewPage, Page, Plan, Site};
use crate::plan::request::Request;
use crate::plan::{Api, Http, Server, is_secret, paths};

/// Of one server.
const MOST_PAGES: usize = 24;
const MAX_PAGE_BYTES: usize = 1 << 20;
/// A server can answer 5xx while it starts. It has this time, and `start_timeout` while waiting is cheap.
const WARM_UP: Duration = Duration::from_secs(30);

/// Begins the name of a gap that concerns a whole server.
const APPLICATION: &str = "application at ";

/// The error says which request of the file does not work.
pub(crate) async fn run(context: &Context, http: &Http, plan: &mut Plan) -> Result<(), Details> {
    let (cluster, servers) = (&context.cluster, ports::servers(context, http, plan).await);
    if servers.is_empty() && http.is_declared {
        let advice = "name it with `url`. It must listen on 0.0.0.0, without TLS".to_owned();
        return Err(
            Details::new("`http` needs a server, and no port speaks HTTP".to_owned()).advice([advice])
        );
    }
    let mut failing = Vec::new();
    for server in &servers {
        let is_main = server.is_replica_of(&servers[0], cluster);
        let mut site = Site::new(server.clone(), is_main);
        let session = Session::new(context, http, &site, &plan.saved);
        let further = (servers.len() > 1 && http.server.is_none())
            .then(|| format!("several ports speak HTTP; if {} is the wrong one, set `url`", session.name()));
        let error = explore(&session, http, &mut site, plan).await.map_err(|it| it.advice(further))?;
        failing.extend(error.map(|call| (server, call)));
        plan.sites.push(site);
    }
    // A standby answers 503 where its primary serves.
    failing.retain(|(server, call)| {
        call.status() != Some(503)
            || plan
                .sites
                .iter()
                .all(|site| !site.server.may_replace(server, cluster) || site.pages.is_empty())
    });
    let serves = |site: &Site| site.pages.iter().any(|page| page.usual.is_success());
    // A port for management may answer any unknown path with an error.
    let (minor, grave): (Vec<_>, Vec<_>) = failing
        .iter()
        .partition(|(server, _)| plan.sites.iter().any(|it| it.server.node == server.node && serves(it)));
    for (server, _) in minor {
        plan.leave_out(format!("{APPLICATION}{}", server.name(cluster)), "it answers only with errors (5xx)");
    }
    if let Some((server, call)) = grave.first() {
        plan.failing =
            Some(format!("{} answers only with errors (5xx), even without faults", server.name(cluster)));
        plan.failing_notes = vec![call.note()];
        plan.failing_notes.extend(context.last_lines(server.node));
    }
    let broken = Vec::from_iter(failing.iter().map(|(server, _)| (*server).clone()));
    keep_pages_of_all_replicas(cluster, &broken, plan);
    Ok(())
}

/// Returns an error of the server, if it has no other answers.
async fn explore<'a>(
    session: &Session<'a>,
    http: &'a Http,
    site: &mut Site,
    plan: &mut Plan,
) -> Result<Option<Call>, Details> {
    if plan.sites.is_empty() {
        let began = Instant::now();
        setup::run(session, http).await?;
        session.context.study().change(|lessons| lessons.setup_time = began.elapsed());
        plan.saved = session.values.borrow().clone();
        site.candidates.clone_from(&http.data);
    }
    if site.is_main {
        site.pages = declared_pages(session, http).await?;
    }
    let root = if session.skips("/") { None } else { Some(when_started(session, "/").await) };
    if let Some(call) =
        root.as_ref().filter(|it| it.status().is_none() && site.pages.is_empty() && http.data.is_empty())
        && http.server.as_ref() == Some(&site.server)
    {
        return Err(refusal("`url`", call));
    }
    let Survey { member, api, mut calls } = survey(session, http, root, site, plan).await?;
    let session = member.as_ref().unwrap_or(session);

    if site.is_main && http.login.steps.is_empty() && !http.login.is_empty() && http.data.is_empty() {
        check_credentials(session, &calls, &site.pages).await?;
    }
    if may_submit_forms(session, http, plan) {
        let is_html = |page: &&Page| page.usual.media_type.contains("html");
        let mut declared = Vec::from_iter(site.pages.iter().filter(is_html).map(|page| page.path.clone()));
        let signup = site.account.as_ref().filter(|it| it.is_by_forms()).and_then(|it| it.signup.first());
        declared.extend(signup.map(|step| step.path.clone()).filter(|path| names_sign_up(path)));
        site.sources.entrances = entrances::find(session, &calls, &declared).await;
    }
    calls.retain(|(path, _)| !session.declares(path));
    if session.has_account_by_forms && session.has_login() {
        // Each request for a page that leads to a password would cost a login.
        let asks_again = |path: &str, call: &Call| {
            call.success().is_some_and(|it| it.path != path && it.html().asks_for_password())
        };
        calls.retain(|(path, call)| path == "/" || !asks_again(path, call));
    }
    // A file that names its requests has said what matters.
    if http.document.is_some() || (http.pages.is_empty() && http.data.is_empty()) {
        plan.gaps.extend(failing_operations(session, &api, &mut calls).await);
    }
    choose_pages(session, http, &calls, site, plan);
    if session.has_account_by_forms {
        // Each first start gives the account other ids.
        site.pages.retain(|page| session.declares(&page.path) || !paths::has_random_id(&page.path));
        site.pages.iter_mut().for_each(|page| page.usual.landing = paths::pattern_of(&page.usual.landing));
    }
    // Status 501 means that the server has no `GET`.
    let error =
        calls.into_iter().map(|(_, call)| call).find(|call| matches!(call.status(), Some(500 | 502..)));
    let serves =
        site.pages.iter().any(|page| page.usual.is_success()) || site.is_main && !http.data.is_empty();
    Ok(error.filter(|_| !serves))
}

/// What a server shows with the best access that the client has got.
struct Survey<'a> {
    /// The session of an account that the client has found.
    member: Option<Session<'a>>,
    api: Api,
    calls: Vec<(String, Call)>,
}

/// Gives `site` its candidates, and an account from its document or else from its forms.
async fn survey<'a>(
    visitor: &Session<'a>,
    http: &'a Http,
    root: Option<Call>,
    site: &mut Site,
    plan: &mut Plan,
) -> Result<Survey<'a>, Details> {
    // A login may remove the reasons why no document is found.
    let mut of_document = Plan::default();
    let (mut api, mut error) = match document::find(visitor, http, site, &mut of_document).await {
        Ok(api) => (api, None),
        Err(error) => (Api::default(), Some(error)),
    };
    let first_gap = plan.gaps.len();
    add_candidates(visitor, http, &api, site, plan);

    match find_account(visitor, http, site, &api, plan).await {
        Ok(account) => site.account = Some(account),
        Err(obstacle) => site.login_obstacle = obstacle.map(|gap| *gap),
    }
    let mut member = site.account.as_ref().map(|_| Session::new(visitor.context, http, site, &plan.saved));
    let mut calls = Vec::new();
    if member.is_none() {
        calls = visit::pages(visitor, root, &[], &api).await;
        member = enter_by_forms(visitor, http, &calls, site, plan).await;
    }

    if let Some(session) = member.as_mut().filter(|it| it.has_account_by_forms) {
        if api.pages.is_empty() && api.candidates.is_empty() && api.operations.is_empty() {
            of_document.gaps.clear();
            api = document::find(session, http, site, &mut of_document).await?;
            site.has_private_document = error.take().is_none();
            add_candidates(session, http, &api, site, plan);
        }
        if let Some(with_token) = entry::with_token(session, http, site, &api).await {
            *session = with_token;
        }
        if site.is_main {
            site.pages = declared_pages(session, http).await?;
        }
    }
    if let Some(session) = &member {
        let root = if session.skips("/") { None } else { Some(session.get("/").await) };
        calls = visit::pages(session, root, &calls, &api).await;
    }
    plan.gaps.splice(first_gap..first_gap, of_document.gaps);
    error.map_or(Ok(Survey { member, api, calls }), Err)
}

fn has_credentials(http: &Http) -> bool {
    !http.login.is_empty() || http.headers.iter().any(|(name, _)| is_secret(name))
}

/// Only if the file says nothing about logins, and the client may write. Replicas have an account if the first of them has one.
async fn enter_by_forms<'a>(
    visitor: &Session<'a>,
    http: &'a Http,
    known: &[(String, Call)],
    site: &mut Site,
    plan: &mut Plan,
) -> Option<Session<'a>> {
    let replica =
        plan.sites.iter().find(|it| it.server.is_replica_of(&site.server, &visitor.context.cluster));
    let related = || plan.sites.iter().filter(|it| shares_data(visitor, it));
    let is_wanted = match replica {
        Some(first) => first.account.as_ref().is_some_and(Account::is_by_forms),
        None if related().any(|it| it.login_obstacle.is_some()) => false,
        None => may_submit_forms(visitor, http, plan) || http.data.is_empty() && !site.candidates.is_empty(),
    };
    if has_credentials(http) || !is_wanted {
        return None;
    }

    let earlier = related().find_map(|it| it.account.clone().filter(Account::is_by_forms));
    entry::by_forms(visitor, http, site, known, earlier.as_ref(), &mut plan.gaps).await
}

/// Repeats the `calls` of documented pages that have got 5xx. Returns the gaps for those that keep getting it.
async fn failing_operations(session: &Session<'_>, api: &Api, calls: &mut [(String, Call)]) -> Vec<Gap> {
    let is_failing = |(path, call): &&mut (String, Call)| {
        path != "/" && api.pages.contains(path) && server_errors::is_unexplained(session, call)
    };
    let mut failing = Vec::from_iter(calls.iter_mut().filter(is_failing));

    let waiting = Waiting::new(session.context, WARM_UP, WARM_UP);
    while !failing.is_empty() && waiting.pause().await {
        for (path, call) in &mut failing {
            *call = session.get(path).await;
        }
        failing.retain(is_failing);
    }
    failing.iter().map(|(path, call)| server_errors::gap(session, Topic::Page, path, call)).collect()
}

/// Only if the file says nothing about logins, and the client is going to write at this server or at a replica.
async fn find_account(
    session: &Session<'_>,
    http: &Http,
    site: &Site,
    api: &Api,
    plan: &Plan,
) -> Result<Account, account::Obstacle> {
    let cluster = &session.context.cluster;
    let mut replicas = plan.sites.iter().filter(|other| other.server.is_replica_of(&site.server, cluster));
    let earlier = replicas.find_map(|other| other.account.as_ref());

    let has_guesses =
        site.candidates.iter().any(|candidate| !candidate.is_declared) || !site.sources.operations.is_empty();
    if has_credentials(http) || earlier.is_some_and(Account::is_by_forms) || !has_guesses && earlier.is_none()
    {
        return Err(None);
    }

    let began = Instant::now();
    let account = account::find(session, http, site, api, earlier).await?;
    session.context.study().change(|lessons| lessons.setup_time += began.elapsed());
    Ok(account)
}

/// A proxy, its backend and their replicas have the same data.
fn shares_data(session: &Session<'_>, earlier: &Site) -> bool {
    let other = &earlier.server;
    other.node == session.server.node
        || other.is_replica_of(&session.server, &session.context.cluster)
        || session.context.called(other.node).contains(&session.server.node)
}

/// A file that names `data` has said what matters, and further items could fail a final `check`.
fn may_submit_forms(session: &Session<'_>, http: &Http, plan: &Plan) -> bool {
    let is_forbidden = session.context.has_final_check && !http.is_declared;
    let is_covered = plan.sites.iter().any(|it| shares_data(session, it) && !it.sources.entrances.is_empty());
    http.data.is_empty() && !is_forbidden && !is_covered
}

fn add_candidates(session: &Session<'_>, http: &Http, api: &Api, site: &mut Site, plan: &mut Plan) {
    let earlier =
        Vec::from_iter(plan.sites.iter().filter(|other| shares_data(session, other)).chain([&*site]));
    let is_replaced = !http.data.is_empty()
        && earlier.iter().any(|it| it.is_main)
        && !(site.is_main && http.document.is_some());
    let known = BTreeSet::from_iter(earlier.iter().flat_map(|it| &it.candidates).map(|it| it.name.clone()));
    let operations = earlier.iter().flat_map(|it| &it.sources.operations);
    let known = BTreeSet::from_iter(known.into_iter().chain(operations.map(|it| it.name.clone())));
    let is_wanted = |name: &String| {
        !is_replaced && !known.contains(name) && !session.skips(name.split_once(' ').unwrap_or_default().1)
    };
    let unused = api.unused.iter().filter(|(name, _)| is_wanted(name));
    plan.gaps.extend(unused.map(|(name, why)| Gap::new(Topic::Collection, name, why)));

    let is_forbidden = session.context.has_final_check && !http.is_declared;
    site.sources
        .operations
        .extend(api.operations.iter().filter(|it| !is_forbidden && is_wanted(&it.name)).cloned());
    site.sources.lookups.clone_from(&api.lookups);
    for candidate in api.candidates.iter().filter(|it| is_wanted(&it.name)) {
        if is_forbidden {
            let gap = Gap::new(Topic::Collection, &candidate.name, "further items could fail `check`");
            plan.gaps.push(gap.help("`http: true` allows them"));
        } else {
            site.candidates.push(candidate.clone());
        }
    }
    site.lookups.clone_from(&api.lookups);
}

/// Fixed credentials are wrong if a page refuses them, and none needs them.
async fn check_credentials(
    session: &Session<'_>,
    calls: &[(String, Call)],
    declared: &[Page],
) -> Result<(), Details> {
    let Some((_, refused)) = calls.iter().find(|(_, call)| call.status() == Some(401)) else { return Ok(()) };
    let open = calls.iter().filter(|(_, call)| call.success().is_some()).map(|(path, _)| path);
    for path in declared.iter().map(|page| &page.path).chain(open) {
        if session.send_without_login(&Request::get(path)).await.success().is_none() {
            return Ok(());
        }
    }
    Err(refusal("the login", refused)
        .advice(["if it is not meant for this path, add that to `skip`".to_owned()]))
}

pub(crate) async fn when_started(session: &Session<'_>, path: &str) -> Call {
    let waiting = Waiting::new(session.context, WARM_UP, session.context.limits.start_timeout);
    loop {
        let call = session.get(path).await;
        if !call.is_outage() || call.status() == Some(501) || !waiting.pause().await {
            return call;
        }
    }
}

async fn declared_pages(session: &Session<'_>, http: &Http) -> Result<Vec<Page>, Details> {
    let waiting = Waiting::new(session.context, WARM_UP, WARM_UP);
    while let Err(call) = session.log_in().await {
        if !call.is_outage() || !waiting.pause().await {
            return Err(refusal("the login", &call));
        }
    }
    let mut pages = Vec::new();
    for path in &http.pages {
        let call = when_started(session, path).await;
        let page = page_of(path, &call).filter(|page| page.usual.is_success());
        pages.push(page.ok_or_else(|| refusal("an item of `pages`", &call))?);
    }
    Ok(pages)
}

fn page_of(path: &str, call: &Call) -> Option<Page> {
    Some(Page {
        path: path.to_owned(),
        usual: call.answer()?.appearance(),
        reached: call.reached.clone(),
        new_answer: NewPage::Unknown,
    })
}

fn choose_pages(
    session: &Session<'_>,
    http: &Http,
    calls: &[(String, Call)],
    site: &mut Site,
    plan: &mut Plan,
) {
    let (name, mut found) = (session.name(), Vec::<Page>::new());
    // An API can be open although `/` is forbidden, or is the login of its user interface.
    let others = || calls.iter().filter(|(path, _)| path != "/").map(|(_, call)| call);
    let is_open = others().any(|call| call.success().is_some_and(|it| !it.is_markup()))
        && !others().any(|call| session.lacks_login(call))
        && !site.candidates.is_empty();
    for (path, call) in calls {
        let lacks_login = !is_open && session.lacks_login(call);
        let gap = |cause: &str| Gap::new(Topic::Page, path, cause);
        match page_of(path, call).filter(|_| call.success().is_some_and(|it| it.text.len() <= MAX_PAGE_BYTES))
        {
            // Many links lead to the login, or to the installer.
            Some(page)
                if !path.starts_with(&page.usual.landing)
                    && found.iter().any(|it| it.usual.is_like(&page.usual)) => {}
            Some(page) => found.push(page),
            None if lacks_login => {
                plan.gaps.push(needing_login(gap("").after(call), site.login_obstacle.as_ref()))
            }
            None if call.success().is_some() => plan.gaps.push(gap("it is larger than 1 MiB")),
            None if path == "/" && !call.is_outage() => {}
            None => {
                // A file that names its requests has said what matters.
                let is_front_page =
                    path == "/" && site.is_main && http.pages.is_empty() && http.data.is_empty();
                let is_broken = is_front_page && call.status() == Some(500);

                let gap = gap(&format!("{name} gives {}", call.result())).after(call);
                plan.gaps.push(gap.required_if(is_broken, Reason::Refused));
            }
        }
    }
    found.sort_by_key(|page| (page.path != "/", page.reached.is_empty()));
    site.pages.extend(found.into_iter().take(MOST_PAGES));
    let Some((_, root)) = calls.first().filter(|(path, _)| path == "/") else { return };
    let (application, has_data) = (format!("{APPLICATION}{name}"), !site.candidates.is_empty());
    let gap = |cause: &str| Gap::new(Topic::Other, &application, cause);
    if is_installer(root) {
        plan.gaps.push(gap("it shows only its installer").help(ADD_A_SETUP));
    } else if !is_open && session.lacks_login(root) {
        plan.gaps.push(gap("it shows only its login").help(ADD_A_LOGIN));
    } else if site.is_main
        && site.pages.is_empty()
        && !has_data
        && root.status().is_some_and(|it| it < 500 || it == 501)
    {
        plan.gaps.push(
            gap(&format!("`/` gets {}", root.result())).after(root).help("name other `pages` under `http`"),
        );
    }
    // It must at least answer again.
    site.pages.extend(page_of("/", root).filter(|_| site.pages.is_empty() && !root.is_outage()));
}

/// What only some replicas answer depends on their roles, which faults change.
fn keep_pages_of_all_replicas(cluster: &Hosts, broken: &[Server], plan: &mut Plan) {
    let (all, mut dropped) = (plan.sites.clone(), Vec::new());
    for Site { server, pages, .. } in &mut plan.sites {
        let is_rival = |other: &&Site| {
            let is_standby =
                other.pages.iter().all(|page| page.usual.status / 100 == 3 || page.usual.status == 429)
                    && !broken.contains(&other.server);
            other.server.is_replica_of(server, cluster)
                || is_standby && other.server.may_replace(server, cluster)
        };
        let has = |other: &Site, page: &Page| {
            other.pages.iter().any(|it| it.path == page.path && it.usual.is_like(&page.usual))
        };
        dropped
            .extend(pages.extract_if(.., |page| !all.iter().filter(is_rival).all(|other| has(other, page))));
    }
    plan.gaps
        .extend(dropped.iter().map(|page| Gap::new(Topic::Page, &page.path, "replicas answer differently")));
}
