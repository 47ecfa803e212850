//! Finds threads that a value of [`Run::shared`](crate::run::Run::shared) remembers, such as those of a pool that the first node creates.
//!
//! Such a value lasts for one run, so a plain repeat starts the same threads. The run is therefore repeated with separate values for
//! each start of a node. A node that then starts a thread of a kind that it had left to another node has used the thread of that one.
//! Nodes that only write to those values, for the test to observe, run as before.

use std::sync::Arc;

use sim_ordered::OrderedSet;
use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::{Handle, NodeId, Owner};

use super::{Site, StartedThreads};
use crate::simulation::core::Program;
use crate::simulation::{Core, CoreRun, Node};

/// Who has started threads at which sites.
pub(super) type Starters = OrderedSet<(Owner, Site)>;

/// Another node has started a thread at `site`, and this one has not. It does not tell one restart from the next.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    site: Site,
    node: NodeId,
    is_restarted: bool,
}

/// The starts of nodes in a run that is over. Empty if nothing can have shared a thread.
pub(super) fn possible_users(world: &Handle, run: &CoreRun, starters: &Starters) -> Vec<Owner> {
    if starters.is_empty() || !run.has_shared_values() {
        return Vec::new();
    }
    let starts = |node| (1..=world.incarnation(node)).map(move |incarnation| Owner { node, incarnation });
    (1..world.node_count()).map(NodeId).flat_map(starts).collect()
}

pub(super) fn gaps(users: &[Owner], starters: &Starters) -> Vec<Gap> {
    let sites = OrderedSet::from_iter(starters.iter().map(|(_, site)| *site));
    let pairs = users.iter().flat_map(|user| sites.iter().map(|site| (*user, *site)));
    pairs
        .filter(|pair| !starters.contains(pair))
        .map(|(user, site)| Gap { site, node: user.node, is_restarted: user.incarnation > 1 })
        .collect()
}

/// Describes a thread that one of `users` starts only with `separate` values.
///
/// Sites are compared by their lines: two nodes reach a pool from different callers, and a recorded run has further frames.
pub(super) fn evidence(
    users: &[Owner],
    together: &Starters,
    separate: &Starters,
    line_of: &dyn Fn(Site) -> Option<String>,
) -> Option<String> {
    let sites_of = |starters: &Starters, user: Owner| {
        Vec::from_iter(starters.iter().filter(|(owner, _)| *owner == user).map(|(_, site)| *site))
    };

    users.iter().find_map(|&user| {
        let (before, after) = (sites_of(together, user), sites_of(separate, user));
        if after.len() <= before.len() {
            return None;
        }

        after.iter().find_map(|&site| {
            let line = line_of(site);
            let count = |sites: &[Site]| sites.iter().filter(|site| line_of(**site) == line).count();
            if count(&after) <= count(&before) {
                return None;
            }
            let (starter, _) =
                together.iter().find(|(owner, site)| *owner != user && line_of(*site) == line)?;
            Some(describe(*starter, user, line))
        })
    })
}

fn describe(starter: Owner, user: Owner, line: Option<String>) -> String {
    let place = line.map(|line| format!(" at {line}")).unwrap_or_default();
    let other =
        if user.node == starter.node { "a later start of it".to_owned() } else { user.node.to_string() };
    format!(
        "{} starts a thread{place}, and {other} does so only if the nodes do not share the values of `me.shared()`. So they may \
         share that thread, which has the sockets and files of one node, and dies with it\n  \
         help: give each start of a node its own threads and pools, whatever `me.shared()` holds",
        starter.node
    )
}

impl Core {
    /// The same simulation with separate values for each start of a node. Those may wait for each other, so runs end at `end_ns`.
    pub(in crate::simulation) fn with_separate_values(&self, end_ns: u64) -> Self {
        let separate = |program: Program| -> Program {
            Arc::new(move |Node { id, incarnation, run }| {
                program(Node { id, incarnation, run: run.with_values_of(Owner { node: id, incarnation }) })
            })
        };

        let mut core = self.clone();
        core.process = separate(core.process);
        core.workload = separate(core.workload);
        core.observers.push(Arc::new(move |_, world| _ = world.handle().at(end_ns, StartedThreads::ID, 0)));
        core
    }
}
