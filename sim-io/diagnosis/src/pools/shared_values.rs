//! Finds threads that a value of [`Run::shared`](sim_io::simulation::Run::shared) remembers, such as those of a pool that its first user creates.
//!
//! Such a value lasts for one run, so a plain repeat starts the same threads. But only one start of a node, the *creator*, starts that
//! thread, and leaves it running. So the run is repeated with separate values for the creator. If another start then takes its place,
//! it has relied on the creator's thread.
//!
//! The other nodes still share their values, so their flags and counters work as before. But they may wait for a flag of the creator,
//! so further repeats separate one type of value each.

use std::any::TypeId;

use sim_io::simulation::Core;
use sim_ordered::OrderedSet;
use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::{Handle, NodeId, Owner};
use sim_world::run::{CoreNode, CoreRun, Node, Separation};

use super::{Site, StartedThreads};

/// Which start of a node has started which threads in a run.
#[derive(Clone, Default)]
pub(super) struct Starters {
    started: OrderedSet<(Owner, Site)>,
    /// The sites at which a thread has ended by itself. Those are no pools, even if the run ends before their latest thread.
    with_ends: OrderedSet<Site>,
    /// All starts of nodes. Empty if they cannot have shared a thread.
    all: Vec<Owner>,
    /// Of the shared values.
    types: Vec<TypeId>,
}

/// A thread that only its creator has started, and left running.
#[derive(Copy, Clone)]
pub(super) struct SoleThread {
    pub(super) creator: Owner,
    site: Site,
}

/// A node that may use the thread of a site. It does not tell one restart from the next.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PossibleUser {
    site: Site,
    node: NodeId,
    is_restarted: bool,
}

impl Starters {
    pub(super) fn note_start(&mut self, owner: Owner, site: Site) {
        self.started.insert((owner, site));
    }

    pub(super) fn note_end(&mut self, site: Site) {
        self.with_ends.insert(site);
    }

    /// At the end of the run.
    pub(super) fn note_nodes(&mut self, world: &Handle, run: &CoreRun) {
        if self.started.is_empty() {
            return;
        }
        self.types = run.types_of_shared_values();
        if self.types.is_empty() {
            return;
        }
        let starts = |node| (1..=world.incarnation(node)).map(move |incarnation| Owner { node, incarnation });
        self.all = (1..world.node_count()).map(NodeId).flat_map(starts).collect();
    }

    pub(super) fn separations(&self) -> impl Iterator<Item = Separation> {
        let single = self.types.iter().filter(|_| self.types.len() > 1);
        [Separation::All].into_iter().chain(single.copied().map(Separation::Only))
    }

    pub(super) fn sole_threads(&self) -> impl Iterator<Item = SoleThread> {
        let is_sole = |site: Site| self.started.iter().filter(|(_, other)| *other == site).count() == 1;
        self.left_behind()
            .filter(move |(_, site)| is_sole(*site))
            .map(|(creator, site)| SoleThread { creator, site })
    }

    pub(super) fn possible_users(
        &self,
        SoleThread { creator, site }: SoleThread,
    ) -> OrderedSet<PossibleUser> {
        let others = self.all.iter().filter(|owner| **owner != creator);
        others
            .map(|owner| PossibleUser { site, node: owner.node, is_restarted: owner.incarnation > 1 })
            .collect()
    }

    /// Describes a start that has taken the place of the creator of `thread` in the `separate` run.
    ///
    /// Sites are compared by their lines: two nodes reach a pool from different callers, and a recorded run has further frames.
    pub(super) fn evidence(
        &self,
        thread: SoleThread,
        separate: &Self,
        line_of: &dyn Fn(Site) -> Option<String>,
    ) -> Option<String> {
        let sites_of = |starters: &Self, user: Owner| {
            Vec::from_iter(starters.started.iter().filter(|(owner, _)| *owner == user).map(|(_, site)| *site))
        };
        let is_alike = |site: Site| line_of(site) == line_of(thread.site);
        let count_alike = |sites: Vec<Site>| sites.into_iter().filter(|site| is_alike(*site)).count();

        let (user, _) = separate.left_behind().find(|&(user, site)| {
            let before = sites_of(self, user);
            let after = sites_of(separate, user);
            let is_other = user != thread.creator && self.all.contains(&user);
            // The lines come last, since they need debug information.
            is_other
                && after.len() > before.len()
                && is_alike(site)
                && count_alike(after) > count_alike(before)
        })?;
        Some(describe(thread.creator.node, user.node, line_of(thread.site)))
    }

    fn left_behind(&self) -> impl Iterator<Item = (Owner, Site)> {
        self.started.iter().copied().filter(|(_, site)| !self.with_ends.contains(site))
    }
}

fn describe(creator: NodeId, user: NodeId, line: Option<String>) -> String {
    let place = line.map(|line| format!(" at {line}")).unwrap_or_default();
    let user = if user == creator { "a later start of it".to_owned() } else { user.to_string() };
    format!(
        "{creator} starts a thread{place}, and {user} leaves that out because of what {creator} has stored in `me.shared()`. So both \
         may use that thread, which has the sockets and files of one node, and dies with it\n  \
         help: keep threads and pools out of `me.shared()`. If a shared value only says which node needs the thread, start it in \
         each, and read that value within it"
    )
}

/// The same simulation, in which `creator` has values of its own. Nodes may then wait in vain, so runs end at `end_ns`.
pub(super) fn with_separate_values(core: &Core, creator: Owner, separation: Separation, end_ns: u64) -> Core {
    let separate = move |Node { id, incarnation, run }: CoreNode| {
        let is_creator = Owner { node: id, incarnation } == creator;
        Node { id, incarnation, run: if is_creator { run.with_separate_values(separation) } else { run } }
    };
    core.with_changed_nodes(separate)
        .with_observer(move |world| _ = world.handle().at(end_ns, StartedThreads::ID, 0))
}
