//! Says what a run without a client does not check, and marks one that has checked no recovery.

use sim_io::moments::is_pilot_of_sweep;
use sim_io::{Category, NodeId};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use crate::model::cluster::Host;
use crate::services::state::{HostState, Services};

const ADD_A_WORKLOAD: &str = "To add a workload, set `client` and `workload` under `x-faultrun`; `faultrun init FOLDER` writes an example";

/// For a cluster that is ready. Faults do not stop the hosts in `spared`.
pub(super) fn report(services: &Services, spared: &[NodeId]) {
    let (cluster, world) = (&services.cluster, Handle::current());
    let not_checked = |property: &str| world.count(Counter::NotChecked(property).interned(), 1);
    if cluster.test.load.templates().is_empty() {
        let what = if cluster.test.check.is_some() {
            "answers during the faults"
        } else {
            "answers and stored data"
        };
        not_checked(&format!("{what}, because no client uses the services. {ADD_A_WORKLOAD}"));
    }
    if cluster.test.faults.is_empty() {
        not_checked("recovery, because no fault is enabled");
    }
    let of_services = |text: &str, fits: &dyn Fn(&Host, &HostState) -> bool| {
        let fits = |host: &&Host| {
            services.state.read(|state| state.hosts.get(&host.node).is_some_and(|state| fits(host, state)))
        };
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
        state.has_started
            && !state.has_completed
            && cluster.service_of(host).health.is_none()
            && !spared.contains(&host.node)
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
        &|_, state| state.has_completed,
    );
    of_services("kills and power losses of {}, where test commands run and no port is open", &|host, _| {
        spared.contains(&host.node)
    });
    if services.running_hosts().next().is_none() {
        world.fail(
            Category::Idle,
            "services",
            "none runs",
            "all services had exited before the faults".to_owned(),
        );
    }
}

/// For a run that is over.
pub(crate) fn judge(services: &Services) {
    let needs_fault = !services.cluster.test.faults.is_empty() && !is_pilot_of_sweep(&Handle::current());
    if needs_fault
        && !services.cluster.test.load.has_client()
        && !services.state.read(|state| state.has_had_fault)
    {
        let evidence = "no fault began while the services ran".to_owned();
        Handle::current().fail(Category::Idle, "faults", "none began", evidence);
    }
}
