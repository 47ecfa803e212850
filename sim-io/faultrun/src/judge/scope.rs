//! Declares the checks of a run, and lists what it leaves out.
//!
//! Not here: the checks of HTTP requests (`load::http`) and of upgrades (`faults::upgrade`).

use std::collections::BTreeSet;

use faultrun_http::checks::scope as http_scope;
use sim_io::{Category, NodeId};
use sim_runtime::Handle;
use sim_runtime::check::{CheckHandle, Why};
use sim_world::test_results::TestLog;

use crate::load::{Context, Stage, leave_out, program, templates, tests, workload};
use crate::model::cluster::{Cluster, Host, Load};
use crate::services::host::{Duty, HostState};
use crate::services::state::Services;
use crate::services::{deploy, exits, ports};

const SERVICES_RECOVER: &str = "services recover";
/// Takes its place if no fault is enabled.
const SERVICES_STAY_HEALTHY: &str = "services stay healthy";
pub(super) const FINAL_CHECK: &str = "final check";

const ADD_A_WORKLOAD: &str =
    "set `client` and `workload` under `x-faultrun`; `faultrun init --workload set` drafts both";

/// Declares what is known while the world is built.
pub(crate) fn declare(context: &Context, world: &Handle) {
    let cluster = &context.cluster;
    check_of_services(cluster, world).covers(&["start", "recovery", "services"]).covers(&exits::PROPERTIES);

    match &cluster.test.load {
        Load::Tests(_) => tests::declare(cluster, world),
        Load::Templates(all) => templates::declare(all, world),
        Load::Program(_) => program::declare(world),
        Load::Workload(_, kind) => workload::declare(context, *kind, world),
        Load::None | Load::Http(_) if has_requests(&context.services) || cluster.plan.failing.is_some() => {}
        Load::None | Load::Http(_) => {
            let name = if cluster.test.check.is_some() { "answers" } else { "answers and stored data" };
            leave_out(world, name, Why::with_help("no client uses the services", ADD_A_WORKLOAD));
        }
    }
    if let Load::Http(_) = cluster.test.load {
        http_scope::declare(&context.for_http(), context.run.parameters().requests.is_some(), world);
    }
    if cluster.test.check.is_some() {
        world.check(FINAL_CHECK).scope("`check` exits with 0").covers(&["check"]);
    }

    if let Some(why) = &cluster.why_unsettled {
        leave_out(world, "a settled installation", format!("each seed makes the first start: {why}"));
    }
    if cluster.test.faults.is_empty() && !has_client(cluster) {
        leave_out(world, SERVICES_RECOVER, "no fault is enabled");
    }
}

/// Without its health check, a broken service may seem to start and to recover. So a fix of such a failure must keep them.
pub(crate) fn list_health_checks(cluster: &Cluster, world: &Handle) {
    let log = TestLog::of(world);
    for service in cluster.services.iter().filter(|service| service.health.is_some()) {
        let name = format!("health check of {}", service.name);
        log.has_part(&name);
        log.needs_part("start", &name);
        log.needs_part("recovery", &name);
    }
}

fn check_of_services(cluster: &Cluster, world: &Handle) -> CheckHandle {
    world.check(if cluster.test.faults.is_empty() { SERVICES_STAY_HEALTHY } else { SERVICES_RECOVER })
}

fn has_client(cluster: &Cluster) -> bool {
    cluster.test.load.has_client() || matches!(cluster.test.load, Load::Tests(_))
}

fn has_requests(services: &Services) -> bool {
    services.run.parameters().requests.is_some() && services.cluster.plan.has_requests()
}

/// Lists what only a ready cluster shows, and marks a run that has nothing to check. Faults do not stop the hosts in `spared`.
pub(super) fn report(services: &Services, spared: &[NodeId]) {
    let world = Handle::current();
    let cluster = &services.cluster;
    report_ports(services, &world);
    report_health(services, spared, &world);

    let is_finished_job = |host: &Host, state: &HostState| {
        state.is_gone() && !(cluster.has_deploys() && deploy::takes_part(services, host))
    };
    if let Some(names) = names_of(services, is_finished_job) {
        leave_out(&world, "jobs under faults", format!("{names} had exited with status 0 before the faults"));
    }
    if let Some(names) = names_of(services, |host, _| spared.contains(&host.node)) {
        leave_out(
            &world,
            "kills of test hosts",
            format!("test commands run on {names}, where no port is open"),
        );
    }

    if services.running_hosts().next().is_none() && !has_client(cluster) {
        world.fail(Category::Idle, "services", "none runs", ALL_EXITED.to_owned());
    }
}

const ALL_EXITED: &str = "all services had exited before the faults";

fn report_ports(services: &Services, world: &Handle) {
    let unopened_of = |host: &Host| {
        let unopened = ports::unopened(services, host);
        let name = &services.cluster.service_of(host).name;
        (!unopened.is_empty()).then(|| format!("{} of `{name}`", ports::listed(&unopened)))
    };
    let unopened: Vec<_> =
        services.running_hosts().filter(|host| host.index == 1).filter_map(unopened_of).collect();

    if !unopened.is_empty() {
        let why = format!("nothing listened on {} before the faults", unopened.join(", "));
        leave_out(world, "published ports", why);
    }
}

fn report_health(services: &Services, spared: &[NodeId], world: &Handle) {
    let cluster = &services.cluster;
    let lacks_check = |host: &Host, state: &HostState| {
        // The answers to a client say more.
        let is_used =
            has_client(cluster) || has_requests(services) && cluster.plan.reached().contains(&host.node);
        let is_running = state.has_started() && !state.is_gone() && !spared.contains(&host.node);
        is_running && !is_used && cluster.service_of(host).health.is_none()
    };
    let demand = |(has_ports, verb): (bool, &str)| {
        let fits = |host: &Host, state: &HostState| {
            lacks_check(host, state) && state.usual_ports.is_empty() != has_ports
        };
        names_of(services, fits).map(|names| format!("{names} need only {verb}"))
    };
    let demands: Vec<_> =
        [(true, "listen again"), (false, "keep running")].into_iter().filter_map(demand).collect();

    if !demands.is_empty() {
        leave_out(world, "health", format!("with no `healthcheck`, {}", demands.join(", and ")));
    }
}

/// The services with a host that `fits`, as in `` `web`, `db` ``.
fn names_of(services: &Services, fits: impl Fn(&Host, &HostState) -> bool) -> Option<String> {
    let cluster = &services.cluster;
    let hosts = cluster.hosts.iter().filter(|host| services.read_host(host.node, |state| fits(host, state)));
    let mut names: Vec<_> = hosts.map(|host| format!("`{}`", cluster.service_of(host).name)).collect();
    names.dedup();
    (!names.is_empty()).then(|| names.join(", "))
}

/// The services have passed their watch after the faults. A job that had ended before the faults is no evidence.
pub(super) fn report_recovery(services: &Services) {
    let was_watched = |state: &HostState| {
        state.has_started() && !matches!(state.duty, Duty::Lost | Duty::Completed { has_left: false })
    };
    let hosts = services.cluster.hosts.iter().filter(|host| services.read_host(host.node, was_watched));
    let watched: BTreeSet<_> = hosts.map(|host| host.service).collect();

    let check = check_of_services(&services.cluster, &Handle::current());
    match watched.len() {
        0 => check.not_applicable(ALL_EXITED),
        count => check.held(count as u64, "service"),
    }
}

/// The check that is broken if the load runs out of time while the services are healthy.
pub(super) fn waiting_check(context: &Context) -> Option<String> {
    let has_load_ended = context
        .state
        .read(|state| state.awaited.is_none() && context.client_before(Stage::Finished, state).is_none());
    let name = match context.cluster.test.load {
        _ if has_load_ended && context.cluster.test.check.is_some() => FINAL_CHECK,
        Load::None => return None,
        Load::Http(_) => return http_scope::awaited_check(&context.for_http()).filter(|_| !has_load_ended),
        Load::Tests(_) => tests::CHECK,
        Load::Templates(_) => templates::CHECK,
        Load::Program(_) => program::CHECK,
        Load::Workload(..) => workload::ANSWERS,
    };
    Some(name.to_owned())
}
