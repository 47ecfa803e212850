//! Says what a run does not check, and marks one that has nothing to check.

use sim_io::{Category, NodeId};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use crate::model::cluster::{Host, Load};
use crate::services::state::{HostState, Services};
use crate::services::{deploy, ports};

const ADD_A_WORKLOAD: &str = "To add a workload, set `client` and `workload` under `x-faultrun`; `faultrun init --workload set` drafts both";

/// For a cluster that is ready. Faults do not stop the hosts in `spared`.
pub(super) fn report(services: &Services, spared: &[NodeId]) {
    let (cluster, world) = (&services.cluster, Handle::current());
    let not_checked = |property: &str| world.count(Counter::NotChecked(property).interned(), 1);
    let has_client = cluster.test.load.has_client() || matches!(cluster.test.load, Load::Tests(_));
    let has_requests = services.run.parameters().requests.is_some() && cluster.plan.has_requests();
    if let Some(why) = &cluster.why_unsettled {
        not_checked(&format!("a settled installation, so each seed has made the first start: {why}"));
    }
    if matches!(cluster.test.load, Load::None | Load::Http(_))
        && !has_requests
        && cluster.plan.failing.is_none()
    {
        let what = if cluster.test.check.is_some() {
            "answers during the faults"
        } else {
            "answers and stored data"
        };
        not_checked(&format!("{what}, because no client uses the services. {ADD_A_WORKLOAD}"));
    }
    if cluster.test.faults.is_empty() && !has_client {
        not_checked("recovery, because no fault is enabled");
    }
    for host in services.running_hosts().filter(|host| host.index == 1) {
        if let unopened @ [_, ..] = &ports::unopened(services, host)[..] {
            let (ports, name) = (ports::listed(unopened), &cluster.service_of(host).name);
            not_checked(&format!(
                "the published {ports} of `{name}`, where nothing listened before the faults"
            ));
        }
    }
    let of_services = |text: &str, fits: &dyn Fn(&Host, &HostState) -> bool| {
        let fits = |host: &&Host| services.read_host(host.node, |state| fits(host, state));
        let mut names: Vec<_> = cluster
            .hosts
            .iter()
            .filter(fits)
            .map(|host| format!("`{}`", cluster.service_of(host).name))
            .collect();
        names.dedup();
        if !names.is_empty() {
            not_checked(&text.replace("{}", &names.join(", ")));
        }
    };
    let lacks_check = |host: &Host, state: &HostState| {
        // The answers to a client say more.
        let is_used = has_client || has_requests && cluster.plan.reached().contains(&host.node);
        let is_running = state.has_started && !state.has_completed && !spared.contains(&host.node);
        is_running && !is_used && cluster.service_of(host).health.is_none()
    };
    of_services(
        "the health of {}: with no `healthcheck`, listening on the same ports again is enough",
        &|host, state| lacks_check(host, state) && !state.usual_ports.is_empty(),
    );
    of_services(
        "the health of {}: with no `healthcheck` and no TCP port, not failing is enough",
        &|host, state| lacks_check(host, state) && state.usual_ports.is_empty(),
    );
    of_services(
        "{} under faults: a service that exits with status 0 before them counts as a finished job",
        &|host, state| state.has_completed && !(cluster.has_deploys() && deploy::takes_part(services, host)),
    );
    of_services("kills and power losses of {}, where test commands run and no port is open", &|host, _| {
        spared.contains(&host.node)
    });
    if services.running_hosts().next().is_none() && !has_client {
        world.fail(
            Category::Idle,
            "services",
            "none runs",
            "all services had exited before the faults".to_owned(),
        );
    }
}
