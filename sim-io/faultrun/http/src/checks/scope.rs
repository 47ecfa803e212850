//! Declares the checks of the requests, and lists what they leave out.
//!
//! | check | it holds if |
//! |---|---|
//! | `pages` | the pages of the run answer as before (`pages`) |
//! | `data of /notes` | the collection accepts an item, and has all that was acknowledged (`final_reads`) |
//! | `concurrent requests` | two requests at once end as they do in series (`pairs`) |
//!
//! Invariants: a gap that keeps a campaign from passing has a row of its own, whose name a user can accept. A seed that is meant to make
//! a check raises its need, so that some run must judge it; any other seed says that it leaves the check to others.

use std::cell::RefCell;
use std::collections::BTreeSet;

use sim_runtime::Handle;
use sim_runtime::check::{CheckHandle, Need, Reason, Why};
use sim_runtime::words::counted;

use crate::client::call::Call;
use crate::context::Context;
use crate::context::world::leave_out;
use crate::plan::fields::NewField;
use crate::plan::gaps::{Gap, Topic};
use crate::plan::hosts::Hosts;
use crate::plan::learned::{COLLECTIONS_PER_RUN, Collection, NewCreate, NewPage, NewPort, Plan, View};
use crate::plan::request::{ID, braced_words};

pub(crate) const PAGES: &str = "pages";
/// Stands for all collections, if none is checked.
pub(crate) const DATA: &str = "data";
/// The check and the property of a server that has only errors.
pub(crate) const REQUESTS: &str = "requests";

pub(crate) const PAIRS: &str = "concurrent requests";
/// Stands for the writes that the rows of a database would judge, if those cannot be read.
pub(crate) const ROWS: &str = "rows of the database";
/// The property of a run in which almost no write was acknowledged.
pub const ACKNOWLEDGED_WRITES: &str = "acknowledged writes";

const MOST_NAMES: usize = 4;
/// The gaps of one topic take at most so many rows.
const MOST_ROWS: [(Topic, usize); 3] = [(Topic::Other, 4), (Topic::Collection, 3), (Topic::Page, 1)];

/// The name of the check for which the client waits.
#[derive(Default)]
struct Awaited(RefCell<Option<String>>);

pub(crate) fn await_check(context: &Context, name: &str) {
    context.shared::<Awaited>().0.replace(Some(name.to_owned()));
}

/// The check whose request has last had a wrong answer.
pub fn awaited_check(context: &Context) -> Option<String> {
    context.shared::<Awaited>().0.borrow().clone()
}

/// The name of a `collection` without the usual method.
pub(crate) fn short_name(collection: &str) -> &str {
    collection.trim_prefix("POST ")
}

pub(crate) fn name_of_data(collection: &str) -> String {
    format!("data of {}", short_name(collection))
}

pub(crate) fn check_of_data(collection: &Collection) -> CheckHandle {
    Handle::current().check(&name_of_data(&collection.name))
}

/// Explains why a seed leaves a check to others. A campaign shows this if none of its seeds has the check.
pub(crate) fn left_to_others(why: &str) -> Why {
    Why::with_help(why, "only some seeds have this check; run more seeds")
}

/// The reason for a check whose `call` was refused.
pub(crate) fn reason_of(call: &Call) -> Reason {
    if call.is_throttled() { Reason::RateLimited } else { Reason::Refused }
}

/// The same at the beginning of a run, which has no time to wait until a correct rate limit ends.
pub(crate) fn reason_before_faults(call: &Call) -> Reason {
    if call.is_throttled() { Reason::Incomplete } else { Reason::Refused }
}

/// `template` with `{parent}` for the keys of parents, whose numbers change with the document.
pub(crate) fn with_plain_keys(template: &str) -> String {
    let keys = braced_words(template).map(|(_, name)| name).filter(|name| name.starts_with("{#"));
    keys.fold(template.to_owned(), |text, key| text.replace(key, "{parent}"))
}

/// Declares all that the runs without faults have shown.
pub fn declare(context: &Context, has_requests: bool, world: &Handle) {
    let cluster = &context.cluster;
    let plan = context.plan();

    if has_requests {
        declare_pages(cluster, plan, world);
        declare_data(plan, context.has_only_main, world);
        if context.has_pairs() {
            declare_pairs(plan, world);
        }
    }
    for defect in &plan.defects {
        world.check(&name_of_data(&defect.collection)).scope("it breaks a rule even without faults");
    }
    if let Some(sentence) = &plan.failing {
        let why = Why::with_help(sentence.as_str(), crate::plan::gaps::ONLY_ERRORS);
        world.check(REQUESTS).undecided(Reason::NothingToJudge, why);
    }

    declare_gaps(plan, has_requests && context.has_pairs(), world);
    if plan.has_requests() {
        list_unreached(cluster, plan, world);
        list_dropped(cluster, plan, world);
    }
}

fn declare_pairs(plan: &Plan, world: &Handle) {
    let mut scope = "two requests at once end as they do one after the other".to_owned();
    let databases = BTreeSet::from_iter(plan.sites.iter().filter_map(|site| site.sources.database.as_ref()));
    if !databases.is_empty() {
        scope += &format!(
            "; forms and writes without a read are judged by the rows of {}",
            some(databases.iter())
        );
    }
    world.check(PAIRS).scope(&scope);
}

fn declare_pages(cluster: &Hosts, plan: &Plan, world: &Handle) {
    let sites = Vec::from_iter(plan.sites.iter().filter(|site| !site.pages.is_empty()));
    let servers = some(sites.iter().map(|site| site.server.name(cluster)));
    let pages = Vec::from_iter(sites.iter().flat_map(|site| &site.pages));
    let count = counted(pages.len() as u64, "page");

    let scope = match sites.len() {
        0 => return,
        _ if !pages.iter().any(|page| page.usual.is_success()) => format!("`/` of {servers} gets no 5xx"),
        1 => format!("{count} of {servers}: {}", some(pages.iter().map(|page| &page.path))),
        _ => format!("{count} of {servers}"),
    };
    world.check(PAGES).scope(&scope);
}

fn declare_data(plan: &Plan, lacks_some: bool, world: &Handle) {
    let is_in_every_run = !lacks_some && plan.collections().count() <= COLLECTIONS_PER_RUN;
    for collection in plan.collections() {
        let has_excuse = |it: &Collection| it.retention.expires || it.new_create == NewCreate::Dropped;
        let mut family =
            plan.collections().filter(|it| it.key == collection.key || collection.parents.contains(&it.key));
        let must_apply = is_in_every_run && !family.any(has_excuse);

        let need = if must_apply { Need::Expected } else { Need::Required };
        world.check(&name_of_data(&collection.name)).need(need).scope(&rules_of(collection));

        if collection.retention.expires {
            let name = format!("old items of {}", short_name(&collection.name));
            leave_out(world, &name, "an item disappears even without faults, which is taken for expiry");
        }
    }
}

fn rules_of(collection: &Collection) -> String {
    let can_read = |read: &View| !read.request.has(ID) || !collection.listed_ids.is_empty();
    let fields = collection.views().flat_map(|view| &view.fields).filter(|field| field.is_compared_member());
    let fields = BTreeSet::from_iter(fields.map(|field| &field.name));
    let of_fields = format!("fields keep their values ({})", some(fields.iter()));

    let of_progress =
        collection.progress.as_ref().map(|it| format!("`{}` does not stay {:?}", it.field, it.first));

    let rules = [
        (true, if collection.mentions.is_some() { "created items stay, once" } else { "created items stay" }),
        (collection.update.is_some(), "updates are not undone"),
        (collection.delete.is_some(), "deleted items stay deleted"),
        (
            collection.read.as_ref().is_some_and(can_read) && collection.list.is_some(),
            "listed items can be read",
        ),
        (!fields.is_empty(), &of_fields),
        (of_progress.is_some(), of_progress.as_deref().unwrap_or_default()),
        (!collection.fixtures.is_empty(), "items of `setup` stay"),
        (!collection.replicas.is_empty(), "all replicas agree"),
        (collection.retention.expires, "old items may expire"),
    ];
    Vec::from_iter(rules.into_iter().filter_map(|(holds, rule)| holds.then_some(rule))).join("; ")
}

fn declare_gaps(plan: &Plan, has_pairs: bool, world: &Handle) {
    // Another server can have a collection of the same name.
    let is_checked =
        |gap: &&Gap| gap.topic == Topic::Collection && plan.collections().any(|it| it.name == gap.name);
    // A row has one need, so an optional gap must not take the row of a required one.
    let is_outranked = |gap: &&Gap| {
        let is_required_namesake = |other: &Gap| other.undecided.is_some() && name_of(other) == name_of(gap);
        gap.undecided.is_none() && plan.gaps.iter().any(is_required_namesake)
    };
    let gaps = plan.gaps.iter().filter(|gap| !is_checked(gap) && !is_outranked(gap));
    let gaps = Vec::from_iter(gaps.map(|gap| with_races(gap.clone(), plan, has_pairs)));

    for gap in &gaps {
        if let Some(reason) = gap.undecided {
            world.check(&name_of(gap)).undecided(reason, why_of(gap));
        }
    }

    let has_data = plan.collections().next().is_some() || !plan.defects.is_empty();
    let is_data_explained = gaps.iter().any(|gap| gap.name == DATA);
    let has_required_data = gaps.iter().any(|gap| gap.topic == Topic::Collection && gap.undecided.is_some());
    if plan.has_requests() && !has_data && !is_data_explained && !has_required_data {
        let help = "name an `openapi` document, or declare requests that write under `data` in `http`";
        let why =
            if plan.has_rows() { "no request writes any during faults" } else { "no request writes any" };
        leave_out(world, DATA, Why::with_help(why, help));
    }

    // Each of these weakens a check that is reported as held, so none may hide in the row of another.
    for gap in gaps.iter().filter(|gap| gap.topic == Topic::Rule && gap.undecided.is_none()) {
        leave_out(world, &name_of(gap), why_of(gap));
    }

    for (topic, most_rows) in MOST_ROWS {
        let is_repetition = topic == Topic::Collection && is_data_explained && !has_data;
        if !is_repetition {
            let optional = gaps.iter().filter(|gap| gap.topic == topic && gap.undecided.is_none());
            list_by_cause(optional, most_rows, world);
        }
    }
}

/// `gap`, with the part of it that the rows of a database still check.
fn with_races(mut gap: Gap, plan: &Plan, has_pairs: bool) -> Gap {
    if has_pairs
        && gap.topic == Topic::Collection
        && plan.sites.iter().any(|site| site.sources.races(&gap.name))
    {
        gap.cause = format!("only their races are checked: {}", gap.cause);
    }
    gap
}

/// Gives each cause a row. The last row also has the gaps that would need further ones.
fn list_by_cause<'a>(gaps: impl Iterator<Item = &'a Gap>, most_rows: usize, world: &Handle) {
    let mut groups: Vec<Vec<&Gap>> = Vec::new();
    for gap in gaps {
        match groups.iter_mut().find(|group| group[0].cause == gap.cause) {
            Some(group) if group.iter().any(|other| other.name == gap.name) => {}
            Some(group) if gap.is_major => group.insert(0, gap),
            Some(group) => group.push(gap),
            None => groups.push(vec![gap]),
        }
    }
    // A user can do most about a gap with an answer and a cure.
    groups.sort_by_key(|group| (!group[0].is_major, group[0].help.is_none(), group[0].answer.is_none()));
    let others: usize = groups.iter().skip(most_rows).map(Vec::len).sum();

    for (row, group) in (1..=most_rows).zip(&groups) {
        let others = if row == most_rows { others } else { 0 };
        let name = match group.len() - 1 + others {
            0 => name_of(group[0]),
            more => format!("{} and {more} more", name_of(group[0])),
        };

        let mut why = why_of(group[0]);
        if others > 0 {
            why.text += &format!(" ({others} for other reasons)");
        }
        leave_out(world, &name, why);
    }
}

pub(crate) fn name_of_page(path: &str) -> String {
    format!("page {path}")
}

pub(crate) fn name_of(gap: &Gap) -> String {
    match gap.topic {
        Topic::Collection => name_of_data(&gap.name),
        Topic::Page => name_of_page(&gap.name),
        Topic::Rule | Topic::Other => gap.name.clone(),
    }
}

/// A gap on which the user must act also gets advice, and its last request.
fn why_of(gap: &Gap) -> Why {
    let must_act = gap.undecided.is_some() || gap.is_major;
    let attempt = gap.attempt.as_ref().filter(|_| must_act);

    let text = match attempt.map(|it| &it.excerpt).or(gap.answer.as_ref()).filter(|it| !it.is_empty()) {
        Some(answer) => format!("{}: {answer}", gap.cause),
        None => gap.cause.clone(),
    };
    let usual = match gap.topic {
        Topic::Page => "fix the page, or add its path to `skip` under `http`",
        _ => {
            "this happens without faults: fix the server, or declare the right requests under `data` in `http`"
        }
    };
    let help = gap.help.as_deref().or(must_act.then_some(usual)).map(|help| match attempt {
        Some(attempt) => format!("{help}. This request got {}: {}", attempt.result, attempt.command),
        None => help.to_owned(),
    });
    Why { text, help }
}

fn list_unreached(cluster: &Hosts, plan: &Plan, world: &Handle) {
    let reached = plan.reached();
    let servers = plan.sites.iter().filter_map(|site| cluster.host(site.server.node));
    let mut services =
        BTreeSet::from_iter(servers.flat_map(|host| cluster.service_of(host).dependencies.clone()));
    services.retain(|service| {
        let is_job = cluster.services[*service].is_job;
        !is_job && cluster.hosts_of(*service).all(|host| !reached.contains(&host.node))
    });

    if !services.is_empty() {
        let names = some(services.iter().map(|service| format!("`{}`", cluster.services[*service].name)));
        leave_out(world, "use of dependencies", format!("no request reaches {names}"));
    }
}

fn list_dropped(cluster: &Hosts, plan: &Plan, world: &Handle) {
    let pages = plan.sites.iter().flat_map(|site| &site.pages).filter(|it| it.new_answer == NewPage::Dropped);
    let ports = plan.sites.iter().filter(|site| site.new_port == NewPort::Closed);
    let mut names = BTreeSet::from_iter(pages.map(|page| page.path.clone()));
    names.extend(ports.map(|site| site.server.name(cluster)));

    for collection in plan.collections() {
        let name = short_name(&collection.name);
        let fields = collection
            .views()
            .flat_map(|view| &view.fields)
            .filter(|it| it.in_new_version == NewField::Dropped);
        names.extend(fields.map(|field| format!("the field `{}` of {name}", field.name)));
        let has_other_create = matches!(collection.new_create, NewCreate::Refused | NewCreate::Dropped);
        names.extend(has_other_create.then(|| collection.name.clone()));
        names
            .extend((collection.new_changes == NewCreate::Refused).then(|| format!("the changes of {name}")));
    }

    if !names.is_empty() {
        let why = format!("on empty disks, the new version lacks {}", Vec::from_iter(names).join(", "));
        leave_out(world, "dropped requests", why);
    }
}

pub(crate) fn some(names: impl ExactSizeIterator<Item = impl ToString>) -> String {
    let more = names.len().saturating_sub(MOST_NAMES);
    let shown = Vec::from_iter(names.take(MOST_NAMES).map(|name| name.to_string())).join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} more") }
}
