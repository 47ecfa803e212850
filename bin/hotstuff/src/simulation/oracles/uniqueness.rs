//! One block for each height, one certificate for each view, and one vote of each replica in a view.

use std::collections::BTreeMap;

use sim_io::runtime::trace::Record;
use sim_io::{Findings, NodeId};

use super::property::Property;
use crate::block::{BlockId, View};
use crate::records::{Certified, Committed, Signers, TimedOut, Voted};

pub const VOTE_AFTER_TIMEOUT: &str = "no vote after a timeout";

/// The first of each, after the ordinal of its record.
#[derive(Default)]
pub struct Uniqueness {
    commits: BTreeMap<u64, (u64, NodeId, Committed)>,
    certificates: BTreeMap<View, (u64, Certified)>,
    votes: BTreeMap<(View, NodeId), (u64, BlockId)>,
    /// The highest view that each replica has given up.
    timeouts: BTreeMap<NodeId, View>,
}

impl Uniqueness {
    pub fn observe(&mut self, at: u64, record: &Record, found: &mut Findings) {
        let node = record.node;
        if let Some(new @ Committed { height, block, view, .. }) = record.get() {
            let (first_at, other, first) = *self.commits.entry(height).or_insert((at, node, new));
            if first.block != block {
                let evidence = format!(
                    "fork at height {height}: {other} commits {} of view {}, and {node} commits {block} of view {view}",
                    first.block, first.view
                );
                found.because([first_at, at]).violation(Property::Agreement.name(), "a fork", evidence);
            }
        } else if let Some(new @ Certified { view, block, signers }) = record.get() {
            let (first_at, first) = *self.certificates.entry(view).or_insert((at, new));
            if first.block != block {
                let culprits = Signers(first.signers.0 & signers.0);
                let evidence = format!(
                    "view {view} has certificates for {} and {block}; signers of both: {culprits}",
                    first.block
                );
                found.because([first_at, at]).violation(
                    Property::OneCertificate.name(),
                    "two blocks",
                    evidence,
                );
            }
        } else if let Some(TimedOut { view }) = record.get() {
            self.timeouts.insert(node, view);
        } else if let Some(Voted { view, block, .. }) = record.get() {
            if self.timeouts.get(&node) >= Some(&view) {
                found.premise(VOTE_AFTER_TIMEOUT, || format!("{node} votes in view {view}"));
            }
            let (first_at, first) = *self.votes.entry((view, node)).or_insert((at, block));
            if first != block {
                let evidence = format!("{node} votes for {first} and {block} in view {view}");
                found.because([first_at, at]).violation(Property::OneVote.name(), "two blocks", evidence);
            }
        }
    }
}
