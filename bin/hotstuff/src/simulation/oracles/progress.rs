//! Progress: after the faults, every honest replica commits a block that none had committed when the clients finished.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;

use sim_io::byzantine::Adversary;
use sim_io::runtime::Handle;
use sim_io::runtime::trace::Record;
use sim_io::simulation::Run;
use sim_io::{NodeId, View};

use super::checks::PROGRESS;
use crate::block;
use crate::records::Committed;

#[derive(Default)]
pub struct Progress {
    /// The view of each replica's latest committed block.
    views: RefCell<BTreeMap<NodeId, block::View>>,
    highest: Cell<block::View>,
    goal: OnceCell<block::View>,
    blocks: Cell<u64>,
    blocks_under_attack: Cell<u64>,
}

impl Progress {
    pub(super) fn observe(&self, record: &Record, adversary: &Adversary) {
        let Some(Committed { view, .. }) = record.get() else { return };
        self.views.borrow_mut().insert(record.node, view);
        if view > self.highest.get() {
            self.highest.set(view);
            self.blocks.update(|blocks| blocks + 1);
            self.blocks_under_attack.update(|blocks| blocks + u64::from(adversary.is_acting()));
        }
    }

    /// The number of running honest replicas that have not reached the goal. The first call sets it.
    pub fn replicas_behind<P>(run: &Run<P>) -> u64 {
        let (progress, adversary, world) = (run.shared::<Self>(), Adversary::of(run), Handle::current());
        let (goal, views) = (progress.goal.get_or_init(|| progress.highest.get()), progress.views.borrow());
        let honest =
            run.processes().into_iter().filter(|node| adversary.is_honest(*node) && world.is_up(*node));
        let behind = honest.clone().filter(|node| views.get(node).is_none_or(|view| view <= goal)).count();

        if behind == 0 {
            world.check(PROGRESS).held(honest.count() as u64, "replica");
        }
        behind as u64
    }

    /// Adds to the coverage. A run in which traitors only stop the protocol tests little.
    pub(super) fn count(&self, view: &View<'_>) {
        let under_attack = self.blocks_under_attack.get();
        view.count("blocks committed", self.blocks.get());
        if under_attack > 0 {
            view.count("blocks committed while traitors act", under_attack);
        }
        if under_attack >= 20 {
            view.count("runs with 20 or more blocks while traitors act", 1);
        }
    }
}
