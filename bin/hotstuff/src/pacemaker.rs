//! The end of a view: its timer, and the collection of votes and timeouts until a quorum has sent them.

use std::collections::BTreeMap;

use sim_io::NodeId;
use sim_io::byzantine::Signature;
use sim_io::time::{Duration, Instant};

use crate::block::{BlockId, View};
use crate::certificate::{Certificate, Timeout, TimeoutCertificate, Vote};
use crate::safety::SafetyState;

/// A view lasts at most this many times the base timeout.
const LONGEST_BACKOFF: u64 = 4;

pub struct Pacemaker {
    quorum: usize,
    base: Duration,
    deadline: Instant,
    votes: BTreeMap<(View, BlockId), BTreeMap<NodeId, Signature>>,
    /// Of the current view.
    timeouts: BTreeMap<NodeId, Timeout>,
}

impl Pacemaker {
    pub fn new(quorum: usize, base: Duration) -> Self {
        Self {
            quorum,
            base,
            deadline: Instant::now() + base,
            votes: BTreeMap::new(),
            timeouts: BTreeMap::new(),
        }
    }

    pub fn time_left(&self) -> Duration {
        self.deadline.duration_since(Instant::now())
    }

    /// Begins the view of `state`. Views grow longer while they fail, so that a slow network can finish one.
    pub fn enter(&mut self, state: &SafetyState) {
        let failed_views = state.ended - state.high_view();
        self.deadline = Instant::now() + self.base * (1 + failed_views / 3).min(LONGEST_BACKOFF) as u32;
        self.timeouts.clear();
        self.votes.retain(|(view, _), _| *view > state.high_view());
    }

    /// Sets the time at which the replica repeats its timeout.
    pub fn repeat_later(&mut self) {
        self.deadline = Instant::now() + self.base;
    }

    /// Adds a valid vote.
    pub fn add_vote(&mut self, Vote { view, block, signer, signature }: Vote) -> Option<Certificate> {
        let votes = self.votes.entry((view, block)).or_default();
        votes.insert(signer, signature);
        (votes.len() >= self.quorum).then(|| Certificate {
            view,
            block,
            votes: votes.clone().into_iter().collect(),
        })
    }

    /// Adds a valid timeout of the current view.
    pub fn add_timeout(&mut self, timeout: Timeout) -> Option<TimeoutCertificate> {
        let view = timeout.view;
        self.timeouts.insert(timeout.signer, timeout);
        (self.timeouts.len() >= self.quorum)
            .then(|| TimeoutCertificate { view, timeouts: self.timeouts.values().cloned().collect() })
    }

    /// The number of replicas that have given up the current view.
    pub fn timed_out(&self) -> usize {
        self.timeouts.len()
    }
}
