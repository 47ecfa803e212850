//! Multi-decree Paxos over `sim-io`, after Lamport's *Paxos Made Simple* (2001); sections in comments are the paper's.
//!
//! ```text
//!   client ──Request──► proposer ──Prepare──► acceptor        phase 1, once for all slots
//!                          │  ◄────Promise───────┘
//!                          └──────Accept────► acceptor        phase 2, once for each slot
//!   client ◄──Done── learner ◄───Accepted───────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | [`terms`] | slots, proposal numbers, values, majorities |
//! | [`message`] | messages and sockets |
//! | [`journal`] | stable storage |
//! | [`proposer`] | proposer |
//! | [`acceptor`] | acceptor |
//! | [`learner`] | learner and state machine |
//! | [`client`] | client |
//! | [`mutant`] | defects that can be planted |
//! | [`invariants`] | safety properties |
//! | [`fault_coverage`] | which phase was hit by which fault |
//!
//! Limit: a promise carries all accepted proposals in one datagram, so logs are at most some hundred slots long.

pub mod terms;
pub mod message;
pub mod journal;
pub mod proposer;
pub mod acceptor;
pub mod learner;
pub mod client;
pub mod mutant;
pub mod invariants;
pub mod fault_coverage;

use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::{Aim, PlanConfig};
use sim_io::simulation::{Draws, Simulation};

pub use mutant::{Mutant, Planted};

/// A server or client, with its timing.
pub type Node = sim_io::simulation::Node<Timing>;

/// How long servers and clients wait.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Timing {
    /// Election timeout: drawn between this and twice this. Then the server starts phase 1.
    pub patience_ms: u64,
    /// Interval between a leader's heartbeats.
    pub heartbeat_ms: u64,
    /// Interval at which a learner asks the others for values that it does not know.
    pub report_ms: u64,
    /// A client waits for a reply, and then asks another server.
    pub attempt_ms: u64,
    /// A client waits up to this long between two requests.
    pub think_us: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self { patience_ms: 60, heartbeat_ms: 15, report_ms: 40, attempt_ms: 100, think_us: 5_000 }
    }
}

impl Timing {
    fn draw(draws: &Draws) -> Self {
        Self {
            patience_ms: draws.pick("patience", &[60, 40, 100]),
            heartbeat_ms: draws.pick("heartbeat", &[15, 10, 25]),
            report_ms: draws.pick("report", &[40, 20, 150]),
            attempt_ms: draws.pick("attempt", &[100, 40]),
            think_us: draws.pick("think", &[5_000, 0, 40_000]),
        }
    }
}

/// "Each process plays the role of proposer, acceptor, and learner" (§2.5).
///
/// # Cancel safety
/// Not cancel safe: dropping the future stops all three roles, and leaves their files as a kill does.
pub async fn server(me: Node, planted: Planted) -> io::Result<()> {
    let learned = learner::Learned::default();
    let proposer = proposer::run(me.clone(), learned.clone(), planted);
    let learner = learner::run(me.clone(), learned, planted);
    futures::try_join!(proposer, acceptor::run(me, planted), learner).map(drop)
}

/// Three or five servers, up to three clients, and all that can go wrong.
pub fn simulation(planted: Planted) -> Simulation<Timing> {
    let aims = [
        Aim::Window(proposer::PHASE_1),
        Aim::Window(FSYNC_IN_FLIGHT),
        Aim::Point(proposer::LEADER_ELECTED),
        Aim::Point(acceptor::PROMISE_SENT),
        Aim::Point(proposer::PROPOSAL_SENT),
        Aim::Point(acceptor::ACCEPTANCE_SENT),
    ];
    Simulation::with_parameters("paxos", Timing::default())
        .processes(3, move |me| server(me, planted))
        .workloads(3, client::run)
        .operations(20)
        .reading(message::Message::read)
        .observe(|run, world| world.watch(invariants::Agreement::of(run.processes().len())))
        .invariant(invariants::Validity::default)
        .invariant(invariants::Persistence::default)
        .invariant(invariants::Prefixes::default)
        .invariant(invariants::Clients::default)
        .rule(invariants::LEARNED_MEANS_CHOSEN, "a value is learned only after a majority has accepted it")
        .observe(|_, world| world.attach(fault_coverage::Regimes::default()))
        .faults(PlanConfig {
            every_min_ms: 20,
            every_max_ms: 200,
            lasts_max_us: 300_000,
            aims: aims.into(),
            roles: vec![proposer::LEADER],
            ..PlanConfig::all()
        })
        .duration(Duration::from_secs(2))
        .swarm(&[3, 3, 5])
        .draw(|draws, config| {
            config.operations = draws.pick("requests", &[10, 20, 40]);
            config.parameters = Timing::draw(draws);
        })
}
