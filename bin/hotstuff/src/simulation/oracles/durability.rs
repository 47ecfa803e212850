//! Durable before sent. The oracle reads the durable side of the disk, and does not trust the replica's syncs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use sim_io::fs::{Disks, Side};
use sim_io::runtime::trace::Record;
use sim_io::{Findings, NodeId, View};

use super::property::Property;
use crate::block::BlockId;
use crate::journal::{self, Entry};
use crate::records::{Proposed, TimedOut, Voted};
use crate::safety::SafetyState;

#[derive(Default)]
pub struct Durability(BTreeMap<NodeId, Durable>);

/// What a replica would recover after a power loss.
#[derive(Default)]
struct Durable {
    read_bytes: usize,
    state: SafetyState,
    blocks: BTreeSet<BlockId>,
}

impl Durability {
    pub fn observe(&mut self, at: u64, record: &Record, world: &View<'_>, found: &mut Findings) {
        let node = record.node;
        let (message, view, is_durable) = if let Some(Voted { view, block, parent_view }) = record.get() {
            let Durable { state, blocks, .. } = self.read(node, world);
            ("vote", view, state.voted >= view && state.high_view() >= parent_view && blocks.contains(&block))
        } else if let Some(TimedOut { view }) = record.get() {
            ("timeout", view, self.read(node, world).state.timed_out >= view)
        } else if let Some(Proposed { view }) = record.get() {
            ("proposal", view, self.read(node, world).state.proposed >= view)
        } else {
            return;
        };
        if !is_durable {
            let evidence =
                format!("{node} sends its {message} of view {view}, which a power loss would make it forget");
            found.because([at]).violation(Property::Durability.name(), message, evidence);
        }
    }

    fn read(&mut self, node: NodeId, world: &View<'_>) -> &Durable {
        let durable = self.0.entry(node).or_default();
        world.device::<Disks>().look_at(node, Side::Durable, Path::new("/"), |files| {
            let journal = files.iter().find(|(name, _)| *name == journal::FILE);
            durable.update(journal.map_or(&[], |(_, bytes)| bytes));
        });
        durable
    }
}

impl Durable {
    fn update(&mut self, journal: &[u8]) {
        if journal.len() < self.read_bytes {
            *self = Self::default();
        }
        let mut rest = &journal[self.read_bytes..];
        while let Some(entry) = Entry::take(&mut rest) {
            match entry {
                Entry::Block(block) => self.blocks.extend([block.id()]),
                Entry::State(state) => self.state = state.into_owned(),
            }
        }
        self.read_bytes = journal.len() - rest.len();
    }
}
