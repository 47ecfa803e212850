//! The lines of a result that say what the requests check, and what was left out.

use std::collections::BTreeSet;

use sim_io::NodeId;
use sim_runtime::words::counted;

use crate::model::cluster::{Cluster, Condition};
use crate::model::http::plan::{Collection, Plan, Site, View};
use crate::model::http::request::ID;

/// Begins the name of a gap that concerns a whole server.
pub(super) const APPLICATION: &str = "the application at ";
const MOST_NAMES: usize = 5;

fn some<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = names.len().checked_sub(MOST_NAMES + 1).map(|more| format!(" and {} more", more + 1));
    Vec::from_iter(names.take(MOST_NAMES).map(String::as_str)).join(", ") + &more.unwrap_or_default()
}

fn reach(cluster: &Cluster, nodes: impl IntoIterator<Item = NodeId>) -> String {
    let names = BTreeSet::from_iter(nodes.into_iter().map(|node| cluster.name_of(node)));
    if names.is_empty() { String::new() } else { format!("; the requests reach {}", some(names.iter())) }
}

pub(super) fn of_pages(cluster: &Cluster, Site { server, pages, .. }: &Site) -> String {
    if !pages.iter().any(|page| page.usual.is_success()) {
        return format!("{} answers `/` without 5xx", server.name(cluster));
    }
    format!(
        "{} of {} must answer as before: {}{}",
        counted(pages.len() as u64, "page"),
        server.name(cluster),
        some(pages.iter().map(|page| &page.path)),
        reach(cluster, pages.iter().flat_map(|page| page.reached.clone()))
    )
}

pub(super) fn of_collection(cluster: &Cluster, collection: &Collection) -> String {
    let can_read = |read: &View| !read.request.has(ID) || !collection.listed_ids.is_empty();
    let rules = [
        (true, if collection.mentions.is_some() { "created items stay, once" } else { "created items stay" }),
        (collection.update.is_some(), "updates are not undone"),
        (collection.delete.is_some(), "deleted items stay deleted"),
        (
            collection.read.as_ref().is_some_and(can_read) && collection.list.is_some(),
            "listed items can be read",
        ),
    ];
    let rules = Vec::from_iter(rules.into_iter().filter_map(|(holds, rule)| holds.then_some(rule)));
    format!("{}: {}{}", collection.name, rules.join("; "), reach(cluster, collection.reached.clone()))
}

/// What is not checked.
pub(crate) fn gaps(cluster: &Cluster, plan: &Plan) -> Vec<String> {
    let mut lines =
        Vec::from_iter(plan.gaps.iter().map(|(why, what)| format!("{}: {why}", some(what.iter()))));
    if !plan.has_requests() {
        return lines;
    }
    if plan.collections().next().is_none() {
        lines.push("stored data, since no request writes any. `faultrun init` drafts `openapi` and `data` under `http`".to_owned());
    }
    let reached = plan.reached();
    let servers = plan.sites.iter().filter_map(|site| cluster.host(site.server.node));
    for service in BTreeSet::from_iter(servers.flat_map(|host| cluster.dependencies_of(host.service))) {
        let is_job = cluster.awaits(service, Condition::Completed);
        if !is_job && cluster.hosts_of(service).all(|host| !reached.contains(&host.node)) {
            lines.push(format!("the use of `{}`, which no request reaches", cluster.services[service].name));
        }
    }
    lines
}

/// For the beginning of a campaign.
pub(crate) fn summary(plan: &Plan) -> Vec<String> {
    let pages = counted(plan.sites.iter().map(|site| site.pages.len() as u64).sum(), "page");
    let collections = counted(plan.collections().count() as u64, "collection");
    let requests = counted(plan.operations, "request");
    let counts = format!("HTTP: {pages} and {collections} work without faults; each run plans {requests}");
    let gaps = plan.gaps.iter().flat_map(|(why, all)| all.iter().map(move |what| (what, why)));
    let unused =
        gaps.filter(|(what, _)| what.starts_with(APPLICATION)).map(|(what, why)| format!("{what}: {why}"));
    let failing = plan.failing.iter().filter_map(|evidence| Some(evidence.lines().next()?.to_owned()));
    let warnings = failing.chain(unused).map(|text| format!("warning: {text}"));
    plan.has_requests().then_some(counts).into_iter().chain(warnings).collect()
}
