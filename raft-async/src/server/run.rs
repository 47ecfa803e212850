//! Main function of a server: recovery, then one role after another, until it halts.
//!
//! ```text
//!   recover ──► follower ◄──► candidate ──► leader ──┐
//!                  ▲                                 │
//!                  └─────────────────────────────────┘
//! ```
//!
//! Three tasks run as long as the server: roles, the writers of log and snapshots, and the applier. The main task waits until
//! one of them ends.

use crate::config::{Config, Limits};
use crate::disk::hard_state::HardState;
use crate::disk::storage::{self, Recovered};
use crate::halt::Halt;
use crate::machine::StateMachine;
use crate::mutant::Mutant;
use crate::network::{Inbox, Network};
use crate::server::candidate::campaign;
use crate::server::follower::follow;
use crate::server::leader::lead;
use crate::server::log::{self, Log};
use crate::server::node::{Node, Role};
use crate::server::snapshots::{self, Snapshots};
use crate::server::{applier, planted};
use crate::trace::{self, Became, Halted};
use crate::types::RoleKind;
use crate::wire::Ballot;
use futures::future::try_join3;
use sim_runtime::{Handle, JoinHandle, node, select, task};
use std::convert::Infallible;
use std::rc::Rc;

/// Runs a server until it halts, and returns the reason.
///
/// `machine` must be in its initial state: after each start, it is restored from the snapshot, and the log after that is
/// applied again.
///
/// # Panics
/// Outside a run, and if the configuration is invalid: a server that is not in its own cluster, or a period of zero.
///
/// # Cancel safety
/// Dropping the future aborts the tasks of the server, and leaves its files as a kill does. Its port is free only after the executor
/// has dropped those tasks.
pub async fn run<S: StateMachine + 'static>(config: Config, machine: S) -> Halt {
    run_with(config, machine, Limits::default()).await
}

/// [`run`] within the limits of its machine.
///
/// # Panics
/// As [`run`].
///
/// # Cancel safety
/// As [`run`].
pub async fn run_with<S: StateMachine + 'static>(config: Config, machine: S, limits: Limits) -> Halt {
    config.assert_usable();
    let world = Handle::current();
    let halt = match serve(config, limits, Box::new(machine), &world).await {
        Ok(never) => match never {},
        Err(halt) => halt,
    };
    world.emit(Halted { reason: halt.code() });
    world.set_role(sim_runtime::probe::Role::NONE);
    halt
}

async fn serve(
    config: Config,
    limits: Limits,
    machine: Box<dyn StateMachine>,
    world: &Handle,
) -> Result<Infallible, Halt> {
    // The port comes first: if another process serves on it, that one owns the files, and recovery would cut its log.
    let network = Network::bind(&config, limits).await.map_err(Halt::NoAddress)?;
    let Recovered { hard_state, snapshot, segments, entries } = storage::recover(&config, world).await?;
    let HardState { term, voted_for } = hard_state.get();
    world.emit(trace::Recovered {
        term: term.0,
        vote: voted_for.map_or(0, |server| server.0.into()),
        last_index: entries.last().index.0,
        last_term: entries.last().term.0,
        log_digest: entries.digest(),
    });
    trace::name_founders(world, &config);
    let inbox = Inbox::new(&network, config.id, world);
    let log = Log::new(world.clone(), &config, entries);
    let snapshot = snapshot.map(Rc::new);
    let snapshots = Snapshots::new(snapshot.clone());
    let node = Rc::new(Node::new(config, world.clone(), hard_state, log, network, machine, snapshots));
    if let Some(snapshot) = snapshot {
        node.restore(&snapshot)?;
        if node.planted().has(Mutant::ReapplyOnRestart) {
            planted::reapply_files(&node).await?;
        }
    }
    if node.planted().has(Mutant::Canary) {
        claim_leadership(&node);
    }

    let mut writer = {
        let node = node.clone();
        let remover = segments.remover();
        let writers = async move {
            try_join3(log::write(&node, segments), snapshots::write(&node), remover.run()).await
        };
        AbortOnDrop(task("log writer").spawn(writers))
    };
    let mut applier = {
        let node = node.clone();
        AbortOnDrop(task("applier").spawn(async move { applier::apply(&node).await }))
    };
    let mut roles = AbortOnDrop(task("role").spawn(run_roles(node, inbox)));
    select! {
        halt = &mut roles.0 => halt.unwrap_or(Err(Halt::TaskFailed)),
        _ = &mut applier.0 => Err(Halt::TaskFailed),
        halt = &mut writer.0 => match halt.unwrap_or(Err(Halt::TaskFailed)) {
            Ok((never, ..)) => match never {},
            Err(halt) => Err(halt),
        },
        () = node::shutdown_requested() => Err(Halt::Shutdown),
    }
}

async fn run_roles(node: Rc<Node>, mut inbox: Inbox) -> Result<Infallible, Halt> {
    let (node, inbox) = (&node, &mut inbox);
    let mut role = Role::Follower;
    loop {
        role = match role {
            Role::Follower => follow(node, inbox, false).await?,
            Role::PreCandidate => follow(node, inbox, true).await?,
            Role::Candidate => campaign(node, inbox, Ballot::Election).await?,
            Role::Successor => campaign(node, inbox, Ballot::Transfer).await?,
            Role::Leader => lead(node, inbox).await?,
        };
        if role == Role::Follower && node.planted().has(Mutant::VoteForgottenOnRoleChange) {
            node.hard_state.set_unsaved(HardState { voted_for: None, ..node.hard_state.get() });
        }
    }
}

/// [`Mutant::Canary`]: every server reports that it leads term 1.
fn claim_leadership(node: &Node) {
    let last = node.log.last();
    node.world.emit(Became {
        role: RoleKind::Leader,
        term: 1,
        last_index: last.index.0,
        last_term: last.term.0,
        commit: 0,
    });
}

/// A task that is aborted when this is dropped.
struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
