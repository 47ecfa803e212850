//! Committed blocks are from their leaders. Executed commands are from their clients, and are executed once.

use std::collections::{BTreeMap, BTreeSet};

use sim_io::byzantine::Leaders;
use sim_io::runtime::trace::Record;
use sim_io::{Findings, NodeId};

use super::property::Property;
use crate::records::{Committed, Executed, Requested};

pub struct Validity {
    leaders: Leaders,
    replicas: u16,
    /// Digests of commands.
    requested: BTreeSet<u64>,
    /// By replica, incarnation and digest: the ordinal of the record.
    executed: BTreeMap<(NodeId, u32, u64), u64>,
}

impl Validity {
    pub fn new(leaders: Leaders, replicas: u16) -> Self {
        Self { leaders, replicas, requested: BTreeSet::new(), executed: BTreeMap::new() }
    }

    pub fn observe(&mut self, at: u64, record: &Record, found: &mut Findings) {
        let (node, property) = (record.node, Property::Validity.name());
        if let Some(Requested { digest }) = record.get() {
            self.requested.insert(digest);
        } else if let Some(Executed { client, number, digest }) = record.get() {
            if !self.requested.contains(&digest) {
                let evidence = format!("{node} executes a command {number} that {client} never sent");
                found.because([at]).violation(property, "an invented command", evidence);
            }
            if let Some(first_at) = self.executed.insert((node, record.incarnation, digest), at) {
                let evidence = format!("{node} executes command {number} of {client} twice");
                found.because([first_at, at]).violation(property, "a repeated command", evidence);
            }
        } else if let Some(Committed { block, view, author, .. }) = record.get() {
            let leader = self.leaders.of(view, self.replicas);
            if author != leader {
                let evidence = format!("{node} commits {block} by {author}, but {leader} leads view {view}");
                found.because([at]).violation(property, "a block that is not the leader's", evidence);
            }
        }
    }
}
