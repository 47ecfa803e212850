//! HotStuff as a program under test.
//!
//! | module | contents |
//! |---|---|
//! | `workload` | the commands of a client |
//! | `lies` | the false messages of traitors |
//! | `oracles` | the properties |
//! | `story` | explanations in the protocol's words |

mod workload;
mod lies;
mod oracles;
mod story;

use std::io;
use std::ops::RangeInclusive;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use sim_io::byzantine::{Adversary, Key, Leaders, Signer, Socket, Traitors, tolerated};
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::Aim;
use sim_io::simulation::{self, Draws, ENDLESS_OPERATIONS, SimulationConfig, SimulationTimeline};
use sim_io::time::Duration;
use sim_io::{FaultKind, Node, PlanConfig, Simulation};

use crate::client::Client;
use crate::committee::Committee;
use crate::mutant::{Mutant, Planted};
use crate::replica;
use lies::Liar;
pub use oracles::Property;
use oracles::{Answers, Oracles, Progress};

/// The largest number of replicas: a record has one word for the signers of a certificate.
pub const MOST_REPLICAS: u16 = 63;

const PORT: u16 = 7_100;
const VIEW_TIMEOUT_MS: u64 = 30;
const BEHAVIOURS_LAST: RangeInclusive<Duration> = Duration::from_millis(50)..=Duration::from_millis(380);

/// The parameters that each seed draws.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Parameters {
    /// The leader of each view.
    pub leaders: Leaders,
    /// A client waits up to this long between two commands.
    pub think_ms: u16,
}

type MakeSigner = fn(&Node<Parameters>) -> Rc<dyn Signer>;

/// Builds the simulation. By default it has 4 or 7 correct replicas, f Byzantine servers, and simulated keys.
#[derive(Clone, Debug)]
#[must_use]
pub struct HotStuff {
    replicas: Vec<u16>,
    traitors: Traitors,
    nodes: Nodes,
}

impl Default for HotStuff {
    fn default() -> Self {
        let nodes = Nodes { planted: Planted::default(), signer: |me| Rc::new(Key::own(me)) };
        Self { replicas: vec![4, 4, 4, 7], traitors: Traitors::tolerated(), nodes }
    }
}

impl HotStuff {
    /// Sets the number of replicas.
    ///
    /// # Panics
    /// Unless it is from 1 to [`MOST_REPLICAS`].
    pub fn replicas(self, count: u16) -> Self {
        check_replicas(count).unwrap_or_else(|why| panic!("{why}"));
        Self { replicas: vec![count], ..self }
    }

    /// Sets the number of Byzantine servers and their behaviours. Each behaviour lasts 50 to 380 ms, whatever `traitors` says.
    pub fn traitors(self, traitors: Traitors) -> Self {
        Self { traitors, ..self }
    }

    /// Plants a defect. It has no effect without the feature `mutants`.
    pub fn mutant(mut self, mutant: Mutant) -> Self {
        self.nodes.planted = Planted(Some(mutant));
        self
    }

    /// Replaces the simulated keys of replicas and clients.
    pub fn signer(mut self, signer: MakeSigner) -> Self {
        self.nodes.signer = signer;
        self
    }

    /// The program under test.
    pub fn simulation(self) -> Simulation<Parameters> {
        let Self { replicas, traitors, nodes } = self;
        Simulation::with_parameters("hotstuff", Parameters::default())
            .processes(replicas[0], move |me| nodes.replica(me))
            .workloads(2, move |me| nodes.client(me))
            .operations(ENDLESS_OPERATIONS)
            .configure(|config| config.timeout_ms = VIEW_TIMEOUT_MS)
            .observe(|run, world| world.watch(Answers::of(run)))
            .observe(|run, world| {
                world.attach(Oracles::new(run, &world.handle(), run.parameters().leaders.clone()))
            })
            .rule(
                oracles::VOTE_AFTER_TIMEOUT,
                "a replica does not vote in a view after its timeout for that view",
            )
            .settling(Progress::replicas_behind)
            .story(story::read)
            .checking(check)
            .faults(faults())
            .traitors(traitors.lasts(BEHAVIOURS_LAST))
            .lasting_faults(10)
            .quorum(|run, living| {
                let honest = living.iter().filter(|node| Adversary::of(run).is_honest(**node));
                honest.count() >= usize::from(run.config().processes - tolerated(run.config().processes))
            })
            .duration(Duration::from_millis(1_200))
            .swarm(&replicas)
            .draw(draw)
    }
}

/// Starts replicas and clients.
#[derive(Copy, Clone, Debug)]
struct Nodes {
    planted: Planted,
    signer: MakeSigner,
}

impl Nodes {
    fn committee(self, me: &Node<Parameters>) -> Committee {
        let leaders = me.parameters().leaders.clone();
        Committee { replicas: me.processes(), leaders, signer: (self.signer)(me), planted: self.planted }
    }

    async fn replica(self, me: Node<Parameters>) -> io::Result<()> {
        let committee = self.committee(&me);
        let socket = Socket::bind(&me, PORT).await?.with_forger(Liar(committee.clone()));
        replica::run(committee, socket, Duration::from_millis(me.config().timeout_ms)).await
    }

    async fn client(self, me: Node<Parameters>) -> io::Result<()> {
        let retry_after = Duration::from_millis(me.config().timeout_ms) * 4;
        let client =
            Client { committee: self.committee(&me), socket: Socket::bind(&me, PORT).await?, retry_after };
        workload::run(&me, &client, me.parameters().think_ms).await
    }
}

/// Partitions last for several views. Restarts can be shorter than one.
fn faults() -> PlanConfig {
    let kinds = [
        (FaultKind::Kill, 15),
        (FaultKind::PowerOff, 20),
        (FaultKind::Pause, 15),
        (FaultKind::Partition, 15),
        (FaultKind::Isolate, 20),
        (FaultKind::CutLink, 5),
        (FaultKind::CutOneWay, 10),
    ];
    PlanConfig {
        kinds: kinds.into(),
        first_ms: 20,
        every_min_ms: 30,
        every_max_ms: 500,
        lasts_min_us: 1_500,
        lasts_max_us: 150_000,
        aims: vec![
            Aim::Point(replica::VOTE_SENT),
            Aim::Point(replica::CERTIFICATE_FORMED),
            Aim::Window(FSYNC_IN_FLIGHT),
        ],
        ..PlanConfig::none()
    }
}

fn draw(draws: &Draws, config: &mut SimulationConfig<Parameters>) {
    config.parameters.leaders = Leaders::draw(draws, config.processes);
    config.parameters.think_ms = draws.pick("think time", &[20, 100, 200]);
    // The protocol runs as fast as links and disks allow. These bounds keep a run at about a hundred views.
    let SimulationConfig { network, disk, .. } = config;
    (network.latency_min_us, network.latency_max_us) =
        draws.pick("latencies", &[(500, 1_500), (1_000, 3_000), (200, 5_000)]);
    (disk.fsync_min_us, disk.fsync_max_us) = draws.pick("syncs", &[(100, 500), (200, 1_000), (500, 2_500)]);
}

fn check_replicas(count: u16) -> Result<(), String> {
    if !(1..=MOST_REPLICAS).contains(&count) {
        return Err(format!("invalid number of replicas {count}: expected 1 to {MOST_REPLICAS}"));
    }
    Ok(())
}

fn check(timeline: &SimulationTimeline<Parameters>) -> Result<(), String> {
    simulation::check(timeline, Some(&[]))?;
    if timeline.config.timeout_ms == 0 {
        return Err("timeout_ms is 0: must be greater than zero".to_owned());
    }
    check_replicas(timeline.config.processes)
}
