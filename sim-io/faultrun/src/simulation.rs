//! A cluster as an ordinary [`Simulation`]: hosts are its processes, and clients its workloads.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sim_io::fs::{DiskConfig, FSYNC_IN_FLIGHT};
use sim_io::nemesis::Aim;
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_io::{FaultKind, PlanConfig};
use sim_process::METADATA_CHANGED;

use crate::cluster::{Cluster, Condition, ServiceId, Test};
use crate::faults::Fault;
use crate::pace::Pace;
pub(crate) use crate::parameters::Parameters;
use crate::parameters::Rules;
use crate::prepare;
use crate::run::first_start::{self, FreshStart};
use crate::run::{
    Context, Mode, antithesis, client, client_pauses, clientless, deadlines, devices, driver, early_answers,
    early_kill, history, host, losses, operator, probes, status,
};
use crate::saved::Steps;

pub(crate) type Simulation = sim_io::Simulation<Parameters>;
pub(crate) type SimulationConfig = sim_io::simulation::SimulationConfig<Parameters>;
pub(crate) type Run = sim_io::simulation::Run<Parameters>;
pub(crate) type Node = sim_io::Node<Parameters>;
pub(crate) type Probes = sim_io::simulation::Probes<Parameters>;
pub(crate) type CustomFault = sim_io::CustomFault<Parameters>;

/// A cluster with its pace, which is measured when a seed first needs it. A timeline file does not.
pub(crate) struct Subject {
    pub(crate) cluster: Arc<Cluster>,
    steps: Steps,
    pace: OnceLock<Result<Pace, String>>,
}

impl Subject {
    /// Runs the `prepare` commands, and saves first starts.
    pub(crate) fn new(cluster: Cluster) -> Result<Arc<Self>, String> {
        let (steps, cluster) = (Steps::new(&cluster), Arc::new(cluster));
        prepare::all(&cluster, &steps)?;
        crate::first_start::save(&cluster, &steps)?;
        Ok(Arc::new(Self { cluster, steps, pace: OnceLock::new() }))
    }

    pub(crate) fn pace(&self) -> Result<Pace, String> {
        let measure =
            || self.steps.result(&self.cluster, "pilot run", |runs| Pace::measure(&self.cluster, runs));
        self.pace.get_or_init(measure).clone()
    }

    pub(crate) fn simulation(self: &Arc<Self>) -> Simulation {
        let (cluster, test, subject) = (&self.cluster, &self.cluster.test, self.clone());
        let context = contexts(cluster, Mode::Test);
        let (at_start, at_phase) = (context.clone(), context.clone());
        let mut simulation = nodes(cluster, Mode::Test)
            .faults(faults(cluster))
            .faults_after(move |run| deadlines::before_faults(at_start(&run)))
            .at_phase(move |run, phase| deadlines::at_phase(at_phase(run), phase))
            .asserting_in(antithesis::ORIGIN)
            .without_premises()
            .with_costly_runs()
            .enabled_faults(possible_faults(cluster))
            .swarm(&[cluster.hosts.len() as u16])
            .draw(move |draws, config| {
                let test = &subject.cluster.test;
                config.workloads = test.clients;
                // Calls that change files take a microsecond each.
                config.faults.behind_point_us = draws.pick("calls behind a point", &[10, 100, 1_000]);
                subject.pace().unwrap_or_else(|_| Pace::unmeasured(test)).apply(test, draws, config);
                if test.client.is_none() {
                    favour_restarts(test, draws, &mut config.faults);
                }
                first_start::draw(&subject.cluster, draws, config);
            });
        if let Some(workload) = test.workload {
            let context = context.clone();
            simulation = simulation
                .operations(test.operations.into())
                .observe(move |run, world| history::watch(context(run), workload, world));
        }
        simulation = operator::faults(cluster).into_iter().fold(simulation, Simulation::custom_fault);
        if test.workload.is_some() {
            simulation = simulation.probes(probes::definition(context));
        }
        simulation = losses::faults(cluster).into_iter().fold(simulation, Simulation::custom_fault);
        simulation = simulation.custom_fault(client_pauses::definition());
        let (drawn, subject) = (cluster.clone(), self.clone());
        simulation = simulation.draw_any_faults(move |draws, timeline| {
            if drawn.test.faults.has(&Fault::PauseClient) {
                client_pauses::draw(draws, timeline);
            }
            losses::draw_absent_peers(&drawn, draws, timeline);
            early_answers::draw(&drawn, draws, timeline);
            if subject.pace().is_ok_and(|pace| pace.has_stalled) {
                early_kill::draw(&drawn, timeline);
            }
        });
        let subject = self.clone();
        let longest =
            move || subject.pace().map_or(Duration::ZERO, |pace| pace.longest_outage(&subject.cluster.test));
        simulation = aimed(cluster, simulation).long_outages_of(Arc::new(longest));
        let (hosts, clients) = (cluster.hosts.len() as u16, test.clients);
        simulation.also_checking(move |timeline: &SimulationTimeline<Parameters>| {
            if let Some(FreshStart::Interrupted { node, .. }) = timeline.config.parameters.fresh_start
                && !(1..=hosts).contains(&node.0)
            {
                return Err(format!("it interrupts the first start of {node}, which is no host"));
            }
            match (timeline.config.processes, timeline.config.workloads) {
                (had, _) if had != hosts => {
                    Err(format!("its number of hosts is {had}, and that of the cluster file is {hosts}"))
                }
                (_, had) if !(1..=clients).contains(&had) => {
                    Err(format!("its number of clients is {had}, and that of the cluster file is {clients}"))
                }
                _ => Ok(()),
            }
        })
    }
}

/// The names of the enabled faults that a cluster of this size can have.
fn possible_faults(cluster: &Cluster) -> Vec<String> {
    let nodes = cluster.hosts.len() + usize::from(cluster.test.clients);
    let enabled = cluster
        .test
        .faults
        .enabled
        .iter()
        .filter(|fault| nodes > 2 || **fault != Fault::Kind(FaultKind::Bridge));
    enabled.map(|fault| fault.name().to_owned()).collect()
}

/// Tells the simulation which hosts each kind of fault may strike, and which do the same job.
fn aimed(cluster: &Cluster, mut simulation: Simulation) -> Simulation {
    let faults = &cluster.test.faults;
    let hosts = |fits: &dyn Fn(ServiceId) -> bool| -> Vec<_> {
        cluster.hosts.iter().filter(|host| fits(host.service)).map(|host| host.node).collect()
    };
    for kind in FaultKind::ALL {
        let struck = hosts(&|service| faults.strikes(&Fault::Kind(kind), service));
        let spared = hosts(&|service| faults.spares(kind, service));
        if !struck.is_empty() && struck.len() + spared.len() < cluster.hosts.len() {
            simulation = simulation.strike_only(&struck, &[kind]);
        }
        simulation = simulation.spare(&spared, &[kind]);
    }
    // A job that ends before the faults would waste the seeds that strike only it.
    let is_awaited =
        |id| cluster.services.iter().any(|other| other.depends_on.contains(&(id, Condition::Completed)));
    let lasting =
        cluster.services.iter().enumerate().filter(|(id, service)| !service.is_spare && !is_awaited(*id));
    for family in lasting.map(|(_, service)| service.family()).collect::<BTreeSet<_>>() {
        simulation = simulation.service(&hosts(&|service| cluster.services[service].family() == family));
    }
    simulation
}

fn contexts(cluster: &Arc<Cluster>, mode: Mode) -> impl Fn(&Run) -> Context + Clone + use<> {
    let cluster = cluster.clone();
    move |run| Context::new(&cluster, mode, run)
}

/// The nodes with their network and disks, without faults and checks.
pub(crate) fn nodes(cluster: &Arc<Cluster>, mode: Mode) -> Simulation {
    let (test, context) = (&cluster.test, contexts(cluster, mode));
    let (of_host, of_client, named) = (context.clone(), context.clone(), cluster.clone());
    let of_activity = context.clone();
    let exits: Vec<&'static str> =
        cluster.hosts.iter().map(|host| host::exit_counter(cluster.service_of(host))).collect();
    let network = devices::usual_network();
    // Shrinking tries these parameters in place of those of a timeline, so they have the rules.
    let rules =
        if mode == Mode::Test && test.workload.is_some() { Rules::Applications } else { Rules::Databases };
    let simulation = Simulation::with_parameters("cluster", Parameters { rules, ..Parameters::default() })
        .processes(cluster.hosts.len() as u16, move |me| {
            host::run(of_host(&me), me.id, exits[me.id.index() - 1])
        })
        .workloads(test.clients, move |me| client::run(of_client(&me), me))
        .node_names(move |_, node| named.name_of(node))
        .observe(move |run, world| status::describe_nodes(context(run), &world.handle()))
        .observe(move |run, world| {
            let context = of_activity(run);
            if context.cluster.test.client.is_none() {
                world.watch(clientless::Activity(context));
            }
        })
        .network(if test.faults.is_empty() || mode == Mode::Pilot {
            network.without_faults()
        } else {
            network
        });
    surroundings(cluster, simulation)
}

/// Sets the disks, the date and the time limits.
pub(crate) fn surroundings(cluster: &Cluster, simulation: Simulation) -> Simulation {
    let test = &cluster.test;
    let disk = DiskConfig { journalled: test.is_journalled, ..devices::usual_disk() };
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

/// Services that nobody uses show most in their restarts, and only then reach the moments at which faults are aimed.
fn favour_restarts(test: &Test, draws: &Draws, faults: &mut PlanConfig) {
    faults.aimed_per_million = faults.aimed_per_million.min(400_000);
    if draws.chance("restarts", 750_000) {
        let outages = faults.kinds.iter().filter(|(kind, _)| !kind.has_own_sequence());
        let (weight, enabled) =
            (outages.map(|(_, weight)| weight).sum::<u32>().div_ceil(2).max(1), test.faults.plan().kinds);
        for kind in
            [FaultKind::Kill, FaultKind::PowerOff].into_iter().filter(|kind| enabled.contains_key(kind))
        {
            *faults.kinds.entry(kind).or_default() += weight;
        }
    }
}

fn faults(cluster: &Cluster) -> PlanConfig {
    let mut aims = vec![Aim::Window(FSYNC_IN_FLIGHT), Aim::Point(METADATA_CHANGED)];
    aims.extend(cluster.test.workload.map(|_| Aim::Point(driver::ACKNOWLEDGED)));
    PlanConfig { aims, take_turns: true, ..cluster.test.faults.plan() }
}
