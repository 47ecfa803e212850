//! The lease of a leader: how long no other server can have been elected (thesis, §6.4.1).
//!
//! ```text
//!   heartbeats sent ──────── a majority has answered ──────────────── lease ends │ followers may vote
//!         └─────────────────────── shortest election timeout, less clock drift ──┘
//! ```
//!
//! Servers that have heard a leader ignore vote requests for the shortest election timeout. Their timeouts begin after the
//! heartbeats were sent, so the lease counts from there, and not from the answers.
//!
//! Not here: its length (`rules/reads.rs`).

use crate::mutant::Mutant;
use crate::planted::Planted;
use sim_runtime::time::{self, Instant};
use std::collections::VecDeque;
use std::time::Duration;

/// Maximum number of unanswered rounds that are remembered.
const ROUNDS: usize = 64;

/// The heartbeat rounds of a leadership, and the lease that they renew.
#[derive(Debug)]
pub(super) struct Lease {
    planted: Planted,
    /// Rounds that no majority has answered, each with the time before its first message.
    unanswered: VecDeque<(u64, Duration)>,
    next_round_at: Duration,
    /// The beginning of the latest round that a majority has answered.
    confirmed: Option<Duration>,
    /// Another server may campaign at any time, because this one has asked it to.
    given_up: bool,
    /// [`Mutant::LeaseTimerOnly`]: whether the lease was valid when the last round began.
    was_valid: bool,
}

impl Lease {
    pub(super) fn new(planted: Planted) -> Self {
        let (unanswered, next_round_at) = (VecDeque::new(), Duration::ZERO);
        Self { planted, unanswered, next_round_at, confirmed: None, given_up: false, was_valid: false }
    }

    fn now(&self) -> Duration {
        if self.planted.has(Mutant::LeaseWallClock) { time::wall_now() } else { Instant::now().since_boot() }
    }

    /// Whether a heartbeat interval has passed since the last round began.
    pub(super) fn is_round_due(&self) -> bool {
        self.now() >= self.next_round_at
    }

    pub(super) fn begin_round(&mut self, round: u64, heartbeat: Duration, length: Duration) {
        let now = self.now();
        self.was_valid = self.lasts(length);
        if self.unanswered.len() == ROUNDS {
            self.unanswered.pop_front();
        }
        self.unanswered.push_back((round, now));
        self.next_round_at = now + heartbeat;
    }

    /// A majority has answered this round. Returns whether it is newer than the last one.
    pub(super) fn confirm(&mut self, round: u64) -> bool {
        let mut is_news = false;
        while let Some((known, began)) = self.unanswered.front().copied()
            && known <= round
        {
            let from_reply = self.planted.has(Mutant::LeaseFromReplyTime);
            self.confirmed = Some(if from_reply { self.now() } else { began });
            self.unanswered.pop_front();
            is_news = true;
        }
        is_news
    }

    /// This server has asked another one to campaign. That request may arrive at any time in this term.
    pub(super) fn give_up(&mut self) {
        self.given_up = !self.planted.has(Mutant::LeaseSurvivesTransfer);
    }

    /// Whether reads may be answered without asking.
    pub(super) fn is_valid(&self, length: Duration) -> bool {
        if self.planted.has(Mutant::LeaseTimerOnly) {
            return self.was_valid && !self.given_up;
        }
        self.lasts(length) && !self.given_up
    }

    fn lasts(&self, length: Duration) -> bool {
        self.confirmed.is_some_and(|began| self.now() < began + length)
    }
}
