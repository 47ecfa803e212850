//! A cluster as an ordinary [`Simulation`]: hosts are its processes, and clients its workloads.

use std::sync::Arc;
use std::time::Duration;

use faultrun_common::devices::{usual_disk, usual_network};
use faultrun_http::checks::server_errors;
use faultrun_http::plan::learned::Plan;
use sim_io::Findings;
use sim_io::fs::DiskConfig;
use sim_io::simulation::SimulationTimeline;

use crate::faults::{self, Pilots};
use crate::judge::{self, deadlines, scope};
use crate::load::tests::report::OutputKeeper;
use crate::load::workload::history;
use crate::load::{Context, Mode, http, status};
use crate::model::cluster::{Cluster, Load};
use crate::model::parameters::{Rules, Start};
use crate::model::prepared::Prepared;
use crate::model::{Parameters, Run, Simulation};
use crate::services::at_end::AtEnd;
use crate::services::engine::Engine;
use crate::services::{antithesis, deploy, first_start, output, peers, supervisor};

/// With faults and checks.
pub(super) fn whole(cluster: &Arc<Prepared>, pilots: Arc<dyn Pilots>) -> Simulation {
    let test = &cluster.test;
    let first = cluster.clone();
    let of_runs = pilots.clone();
    let of_parameters = move |parameters: &Parameters| match first.postponed {
        Some(_) if !needs_only(&first.plan, parameters) => of_runs.completed().cluster.clone(),
        _ => first.clone(),
    };
    let of_file = of_parameters.clone();
    let context = move |run: &Run| Context::new(&of_parameters(run.parameters()), Mode::Test, run);

    let [at_start, at_phase, at_end] = [(); 3].map(|()| context.clone());
    let of_checks = context.clone();
    let nodes = nodes_with(cluster, Mode::Test, context.clone()).observe(move |run, world| {
        let context = of_checks(run);
        world.handle().mask(&context.cluster.masked);
        scope::declare(&context, &world.handle());
        faults::upgrade::declare(&context.cluster, &world.handle());
        world.attach(antithesis::report_unheard(world.handle()));
    });
    let mut simulation = faults::add(cluster, nodes, pilots)
        .faults_after(move |run| deadlines::before_faults(at_start(&run)))
        .at_phase(move |run, phase| deadlines::at_phase(at_phase(run), phase))
        .asserting_in(antithesis::ORIGIN)
        .without_premises()
        .with_attempts(super::leads::PairAttempts(cluster.clone()))
        .with_costly_runs();
    if let Some(workload) = test.load.workload() {
        simulation = simulation
            .operations(test.operations.into())
            .observe(move |run, world| history::watch(context(run), workload, world));
    } else if let Load::Http(_) = test.load {
        simulation = simulation.observe(move |run, world| http::watch(context(run), world));
    }
    simulation = simulation.observe(move |run, world| {
        let context = at_end(run);
        let services = context.services.clone();
        let handle = world.handle();
        world.attach(AtEnd("first start", move |found: &mut Findings| {
            faults::upgrade::conclude(&services, &handle, found);
            deploy::mark_failures(&services, found);
            first_start::mark_failures(&services, found);
            scope::list_health_checks(&services.cluster, &handle);
            server_errors::report(&context.for_http(), &services.cluster.test.known, &handle, found);
        }));
    });
    let (hosts, clients) = (cluster.hosts.len() as u16, test.clients);
    simulation.also_checking(move |timeline: &SimulationTimeline<Parameters>| {
        if let Some(Start::Interrupted { node, .. }) = timeline.config.parameters.start
            && !(1..=hosts).contains(&node.0)
        {
            return Err(format!("it interrupts the first start of {node}, which is no host"));
        }
        if timeline
            .config
            .parameters
            .requests
            .is_some_and(|it| it.gap_us == 0 || it.gap_us.max(it.from_ms) > u32::MAX.into())
        {
            return Err("the times of its requests are out of range".to_owned());
        }
        match (timeline.config.processes, timeline.config.workloads) {
            (had, _) if had != hosts => {
                Err(format!("its number of hosts is {had}, and that of the cluster file is {hosts}"))
            }
            (_, had) if !(1..=clients).contains(&had) => {
                Err(format!("its number of clients is {had}, and that of the cluster file is {clients}"))
            }
            _ => {
                // Any pilot run then precedes the run, and does not count as a part of its time.
                of_file(&timeline.config.parameters);
                Ok(())
            }
        }
    })
}

/// Whether the `main` collections suffice for a run.
fn needs_only(main: &Plan, parameters: &Parameters) -> bool {
    let Some(pairs) = parameters.pairs.as_ref().filter(|pairs| pairs.main_collections) else { return false };
    // After an edit, the collection of a timeline's pair may no longer be among them.
    main.collections().any(|collection| faultrun_http::pairs::uses(pairs, collection))
}

/// The nodes with their network and disks, without faults and checks.
pub(crate) fn nodes(cluster: &Arc<Prepared>, mode: Mode) -> Simulation {
    let of_runs = cluster.clone();
    nodes_with(cluster, mode, move |run| Context::new(&of_runs, mode, run))
}

fn nodes_with(
    cluster: &Arc<Prepared>,
    mode: Mode,
    context: impl Fn(&Run) -> Context + Clone + Send + Sync + 'static,
) -> Simulation {
    let test = &cluster.test;
    let (of_host, of_client, named) = (context.clone(), context.clone(), cluster.clone());
    let network = usual_network();
    // Shrinking tries these parameters in place of those of a timeline, so they have the rules.
    let rules = if mode == Mode::Test && test.load.workload().is_some() {
        Rules::Applications
    } else {
        Rules::Databases
    };
    let start = cluster.installation.as_ref().map(|_| Start::Saved);
    let simulation =
        Simulation::with_parameters("cluster", Parameters { start, rules, ..Parameters::default() })
            .processes(cluster.hosts.len() as u16, move |me| supervisor::run(of_host(&me).services, me.id))
            .workloads(test.clients, move |me| judge::run(of_client(&me), me))
            .node_names(move |_, node| named.name_of(node))
            .observe(move |run, world| {
                Engine::install(context(run).services, &world.handle());
                status::describe_nodes(context(run), &world.handle());
                world.attach(output::LineCounter(context(run).services, Default::default()));
                world.attach(peers::CallObserver(context(run).services));
                if let Load::Tests(_) | Load::Program(_) = context(run).cluster.test.load {
                    world.attach(OutputKeeper(context(run), Default::default()));
                }
            })
            .network(if test.faults.is_empty() || mode != Mode::Test {
                network.without_faults()
            } else {
                network
            });
    surroundings(cluster, simulation)
}

/// Sets the disks, the date and the time limits.
pub(crate) fn surroundings(cluster: &Cluster, simulation: Simulation) -> Simulation {
    let test = &cluster.test;
    let disk = DiskConfig { journalled: test.is_journalled, ..usual_disk() };
    // The limits of the file end a run before that.
    let mut simulation = simulation.disk(disk).grace(Duration::from_secs(12 * 3_600));
    if let Some(grace) = cluster.services.iter().filter_map(|service| service.stop_grace).max() {
        simulation = simulation.shutdown_grace(grace);
    }
    match test.date {
        Some((year, month, day)) => simulation.start_date(year, month, day),
        None => simulation,
    }
}
