//! Raft as a program under test: servers, clients and oracles of a [`Simulation`].
//!
//! | module | contents |
//! |---|---|
//! | `flags` | the profile and the other flags of the command line |
//! | [`parameters`] | configuration of servers and clients |
//! | `swarm`, `plans` | parameters and fault plans of the swarm profile |
//! | `strikes` | its faults in combinations, and after broken premises |
//! | `calm` | its seeds whose faults end early |
//! | `throughput` | its seeds that compare throughput |
//! | `load` | the clients of the calm runs that measure costs |
//! | `lost_files`, `idle_connections` | faults of a server's folder and of its open files |
//! | `settings` | a fault: other settings at each start |
//! | `clients` | closed-loop clients of the key-value store |
//! | `patience` | seeds whose clients do not ask again while a server owes them a reply |
//! | `stored` | the form that those clients have in timeline files and digests |
//! | `probes` | a write and a read at every server after each election |
//! | `flapping` | links that fail while the cluster is idle |
//! | `operator`, `answers` | an operator that changes leaders and members, and a check of the answers that it gets |
//! | `model` | the judge's model of the servers, for checks and faults |
//! | `progress`, `compaction` | checks: sound servers make progress, and compact their logs |
//! | `renames` | a check: the renames of a recovery are safe in a power loss |
//! | `footprint`, `session_table` | checks: a store and its sessions keep no more than they need |
//! | `cluster_stats` | statistics of the cluster |
//! | `state_signature` | signature of a cluster state, for searches |
//! | [`story`] | explanation of a run in Raft's words |
//!
//! Modules import each other in one direction only, and none imports from this file.
//!
//! Not here: phases, faults, shrinking (`sim_io::simulation`), the properties (crate `oracles`), the command line (`bin`, which
//! is not optimised).

mod flags;
pub mod parameters;
pub mod story;
mod swarm;
mod pursuit;
mod plans;
mod strikes;
mod calm;
mod throughput;
mod load;
mod lost_files;
mod idle_connections;
mod settings;
mod clients;
mod patience;
mod stored;
mod probes;
mod flapping;
mod operator;
mod answers;
mod model;
mod progress;
mod compaction;
mod renames;
mod footprint;
mod session_table;
mod cluster_stats;
mod state_signature;
#[cfg(test)]
mod defective_servers;

use std::time::Duration;

use oracles::internal::records::{Healed, Quiesced, Settled};
use oracles::internal::{Instrumented, Judge, JudgeConfig, Recorder, Sweeps};
use raft_async::trace::{CONNECTION_LOST, MALFORMED_FRAME};
use raft_async::{ELECTION_TIMEOUT, Halt, Kv, Limits, Planted, Sessions, Transport, moments};
use sim_io::fs::{DiskConfig, FSYNC_IN_FLIGHT};
use sim_io::nemesis::{Action, FaultKind, PlanConfig};
use sim_io::net::{Net, NetConfig};
use sim_io::simulation::{self, LastingFault, Phase, Run, Simulation};
use sim_io::{CustomFault, checks};
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, World};

pub use clients::{allow_recovery, whole_lane};
use cluster_stats::{ClusterStats, ReplicationLag};
pub use flags::{Profile, Raft};
use footprint::Measured;
use model::Model;
pub use parameters::{Config, Parameters, RaftTimeline};
use parameters::{Node, loses_data};
use session_table::CheckedSessions;
use state_signature::StateSignature;

impl Raft {
    /// The program under test.
    pub fn simulation(&self) -> Simulation<Parameters> {
        let mut parameters = Parameters::default();
        parameters.raft.planted = self.planted;
        let raft = Simulation::with_parameters("raft", parameters)
            .processes(self.servers.unwrap_or(5), server)
            .workloads(self.clients.unwrap_or(3), clients::run)
            .node_names(|config, node| match node.0.saturating_sub(config.processes) {
                0 => node.to_string(),
                client => format!("c{client}"),
            })
            .operations(simulation::ENDLESS_OPERATIONS)
            .shrink_to(&[3, 5])
            .probes(probes::definition())
            .custom_fault(operator::favour())
            .custom_fault(operator::reliance())
            .custom_fault(lost_files::definition())
            .custom_fault(idle_connections::definition())
            .custom_fault(CustomFault::old_datagrams().weight(0))
            .custom_fault(settings::definition())
            .custom_fault(stored::definition())
            .stored_form(stored::write, stored::read)
            .observe(judge)
            .progress(if self.profile == Profile::Swarm {
                progress::watched_obligations
            } else {
                progress::obligations
            })
            .compare_throughput(self.percent_of_comparisons(), Some(moments::LEADER))
            .at_phase(report_phase)
            .settling_in_steps(|run| {
                let lag = run.shared::<ReplicationLag>().total(&run.processes());
                (lag, run.shared::<Model>().new_chunks())
            })
            .quorum(|run, living| run.shared::<ReplicationLag>().is_core(living))
            .signature(|| Box::new(StateSignature::default()))
            .story(story::read)
            .checking(check)
            .asserting_in("raft_async")
            .asserting_in("oracles")
            .clock_drift(self.clock_drift_percent)
            .bad_disks(if self.disk_errors { 100 } else { 0 });
        let rules = oracles::internal::assumptions().chain([footprint::RULE]);
        let raft = rules.fold(raft, |raft, (name, design)| raft.rule(name, design));
        let flags = self.clone();
        let raft = raft.draw_calm(move |draws, config| load::configure(draws, config, &flags));
        let raft = match self.profile {
            Profile::Reference => self.reference(raft),
            Profile::Swarm => self.swarm(raft),
        };
        match self.duration_ms {
            Some(duration_ms) => raft.duration(Duration::from_millis(duration_ms)),
            None => raft,
        }
    }

    /// A comparison chooses its own duration, and needs sound disks.
    fn percent_of_comparisons(&self) -> u32 {
        let has_room = self.profile == Profile::Swarm && self.duration_ms.is_none() && !self.disk_errors;
        if has_room { throughput::PERCENT_OF_SEEDS } else { 0 }
    }

    /// The reference profile.
    fn reference(&self, raft: Simulation<Parameters>) -> Simulation<Parameters> {
        let kinds = [
            (FaultKind::Kill, 20),
            (FaultKind::PowerOff, 30),
            (FaultKind::Pause, 10),
            (FaultKind::Partition, 20),
            (FaultKind::Isolate, 10),
            (FaultKind::CutLink, 10),
            (FaultKind::CutOneWay, 5),
        ];
        let faults = PlanConfig {
            kinds: kinds.into(),
            aims: plans::aims(
                &[FSYNC_IN_FLIGHT, moments::ELECTION_IN_PROGRESS],
                &[moments::VOTE_GRANTED, moments::APPEND_SENT],
            ),
            roles: vec![moments::LEADER],
            lasts_max_us: 1_900_000,
            ..PlanConfig::none()
        };
        let (transport, snapshot_interval) = (self.transport.unwrap_or_default(), self.snapshot_every);
        raft.faults(faults)
            .rare_moments(0)
            .fail_points(0)
            .network(NetConfig { slow_per_million: 0, ..NetConfig::default() })
            .disk(DiskConfig { lying_fsync: self.lying_fsync, ..DiskConfig::default() })
            .configure(|config| {
                config.parameters.raft.transport = transport;
                config.parameters.raft.snapshot_interval = snapshot_interval;
                clients::allow_recovery(config);
            })
    }
}

/// Runs a server. After a disk failure, the operator restarts it.
async fn server(me: Node) -> Result<(), Halt> {
    let mut config = parameters::server_config(&me);
    settings::change(&me, &mut config);
    // The folder is missing if the whole disk was lost, too.
    let _ = lost_files::remove(&me).await;
    let open_files = idle_connections::open_files(me.config());
    sim_io::fs::limit_open_files(open_files);
    let sessions =
        Sessions::new(Instrumented::of(Measured::new(&me, Kv::without_tombstones)), config.planted);
    let machine = Instrumented::of(CheckedSessions::new(&me, sessions));
    let halt = raft_async::run_with(config, machine, Limits::default().open_files(open_files)).await;
    let world = Handle::current();
    let loses_data = me.config().bad_disks.get(&me.id).is_some_and(loses_data);
    match &halt {
        Halt::Shutdown => return Ok(()),
        Halt::DiskFailed(_) => world.count("servers halted: disk failed", 1),
        Halt::Corrupt(_) => world.count("servers halted: files corrupt", 1),
        Halt::NoAddress(_) | Halt::TaskFailed => world.count("servers halted: otherwise", 1),
    }
    world.count("servers halted", 1);
    if matches!(halt, Halt::Corrupt(_)) && !loses_data {
        let shape = "a server calls sound files corrupt";
        world.fail(Category::Invariant, "liveness", shape, format!("{}: {halt}", me.id));
    }
    if matches!(halt, Halt::DiskFailed(_)) { Err(halt) } else { Ok(()) }
}

/// Adds the oracles.
fn judge(run: &Run<Parameters>, world: &mut World) {
    let bad_disks = &run.config().bad_disks;
    let mut judging = JudgeConfig::new(run.processes(), "/raft");
    judging.clients = Some(Recorder::clone(&run.shared()));
    judging.halts_allowed = !bad_disks.is_empty();
    judging.sweeps = if bad_disks.values().any(loses_data) { Sweeps::NONE } else { Sweeps::ALL };
    let lasting = run.config().lasting.as_ref();
    if let Some(LastingFault::Cut(one, other)) = lasting {
        judging.cut_off = Some((*one, *other));
    }
    judging.leaders_stay = run.config().settle_ms > 0;
    let mut judge = Judge::new(judging).repeating_decisions(run.parameters().raft.clone());
    let Parameters { raft, operator, .. } = run.parameters();
    if raft.pre_vote || raft.protect_leader || operator.is_some() {
        judge = judge.comparing_beliefs(Duration::from_millis(raft.election_timeout_min_ms));
    }
    if let Some(least) = parameters::shortest_session(run.config()) {
        judge = judge.sessions_last(least);
    }
    Model::install(run, world, judge.with(ClusterStats::new(run.shared(), lasting.is_some())));

    patience::watch(run, world);
    if raft.transport == Transport::Tcp {
        world.watch(checks::broken_connections(CONNECTION_LOST, MALFORMED_FRAME));
    }
}

fn report_phase(run: &Run<Parameters>, phase: Phase) {
    let world = Handle::current();
    match phase {
        Phase::Faults => {}
        Phase::Recovery => {
            let grace = parameters::recovery_time(run.config());
            world.emit(Healed { grace_ns: u64::try_from(grace.as_nanos()).unwrap_or(u64::MAX) });
        }
        Phase::Settling => {
            world.emit(Quiesced {});
            if run.config().settle_ms > 0 {
                // From now on, elections are due to the servers and not to lost messages.
                world.device::<Net>().configure(run.config().network.without_faults());
                flapping::begin(run);
            }
        }
        Phase::End => {
            world.emit(Settled {});
            world.note_output("client history", || format!("{:?}", run.shared::<Recorder>().history()));
        }
    }
}

/// Checks a timeline from a file.
///
/// # Errors
/// A message that names the first invalid value.
pub fn check(timeline: &RaftTimeline) -> Result<(), String> {
    let parameters = &timeline.config.parameters;
    if parameters.raft.planted != Planted::NONE && !cfg!(feature = "mutants") {
        return Err(
            "it has a planted defect, but this binary was built without the feature `mutants`".to_owned()
        );
    }
    parameters.check()?;
    // Clients record their operations in memory, so a killed one would lose their outcomes.
    let is_client = |node: &sim_io::NodeId| node.0 > timeline.config.processes;
    let stops_client =
        |action: &Action| action.is(FaultKind::takes_down) && action.nodes().iter().any(is_client);
    if let Some(fault) = timeline.plan.faults.iter().find(|fault| stops_client(&fault.action)) {
        return Err(format!("fault {}: clients cannot be killed or lose power", fault.id));
    }
    simulation::check(
        timeline,
        Some(&[ELECTION_TIMEOUT, clients::OPERATION, clients::THINK, operator::ACTION, flapping::CUT]),
    )
}

#[cfg(test)]
mod tests {
    use sim_io::nemesis::faults::Kill;
    use sim_io::nemesis::{PlannedFault, Target, When};
    use sim_runner::scenario::Scenario;
    use sim_runtime::NodeId;

    use super::*;

    #[test]
    fn timelines_of_seeds_are_valid() {
        for profile in [Profile::Reference, Profile::Swarm] {
            let raft = Raft { disk_errors: true, clock_drift_percent: 5, ..Raft::of(profile) }.simulation();
            assert!((1..=300).all(|seed| check(&raft.timeline(seed)) == Ok(())));
        }
    }

    #[test]
    fn invalid_parameters_and_faults_are_named() {
        let refused = |edit: fn(&mut RaftTimeline)| {
            let mut timeline = Raft::of(Profile::Reference).simulation().timeline(1);
            edit(&mut timeline);
            check(&timeline).expect_err("it is invalid")
        };
        assert!(refused(|t| t.config.parameters.registers = 0).contains("registers"));
        assert!(refused(|t| t.config.parameters.raft.heartbeat_ms = 0).contains("heartbeat_ms"));
        assert!(refused(|t| t.config.parameters.raft.election_timeout_max_ms = 1).contains("election"));
        let kill_client = |t: &mut RaftTimeline| {
            let what = Kill { target: Target::Nodes(vec![NodeId(6)]) }.into();
            t.plan.faults =
                vec![PlannedFault { id: 7, when: When::At { at_ns: 1 }, what, lasts_us: 1 }.into()];
        };
        assert!(refused(kill_client).contains("fault 7: clients"));
    }
}
