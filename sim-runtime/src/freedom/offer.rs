//! How often a seed takes each freedom, and how much of it.
//!
//! Most seeds take one or two kinds, since one freedom can hide the bug that another shows: a spurious poll makes up for a lost wake.

use serde::{Deserialize, Serialize};

use super::{Freedom, Reply, Request, Subject};
use crate::rng::{hash_name, mix};

/// Rates are so many parts.
const WHOLE: u64 = 16;

/// After so many decisions of one freedom, its rate falls with the square of their number. They then cost a long run little time, and
/// still reach its end.
const AT_FULL_RATE: u64 = 8;

/// tokio's budget is 128 operations.
const MOST_DOUBLINGS_OF_BUDGET: u64 = 7;
/// The delay of a job is this, multiplied by four up to seven times. The longest, 16 ms, is usual on a busy machine.
const SHORTEST_DELAY_NS: u64 = 1_000;

/// Sixteenths. A seed draws one entry of each row, so five seeds in eight never gather.
///
/// Tasks rarely exceed their budget or change their wakers in production, but jobs and threads overlap all the time.
fn rates_of(freedom: Freedom) -> [u64; 8] {
    match freedom {
        Freedom::Gather => [0, 0, 0, 0, 0, 4, 12, 16],
        Freedom::Budget => [0, 0, 0, 0, 0, 2, 8, 14],
        Freedom::NewWaker => [0, 0, 0, 0, 0, 0, 4, 12],
        Freedom::LateJob => [0, 0, 0, 0, 2, 8, 8, 12],
        Freedom::Switches => [0, 16, 16, 16, 16, 16, 16, 16],
    }
}

/// The freedoms that a run offers to one start of a node.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Offer {
    /// Tells the node's keys from those of others.
    owner: u64,
    /// `None` if a timeline decides.
    seed: Option<u64>,
    rates: [u64; Freedom::ALL.len()],
}

impl Offer {
    /// `None` if the calling node has no freedom in this run.
    pub fn of_run() -> Option<Self> {
        match Request::Offer.send() {
            Reply::Offer(offer) => Some(offer),
            Reply::Nothing | Reply::Granted(_) => None,
        }
    }

    pub(super) fn drawn(seed: u64, owner: u64) -> Self {
        let seed = mix(seed, hash_name("freedoms of tokio"));
        let rates = Freedom::ALL.map(|freedom| rates_of(freedom)[(mix(seed, freedom as u64) % 8) as usize]);
        Self { owner, seed: Some(seed), rates }
    }

    pub(crate) fn pinned(owner: u64) -> Self {
        Self { owner, seed: None, rates: [WHOLE; Freedom::ALL.len()] }
    }

    /// For a process in which fewer freedoms can be taken. More seeds gather then, which most orders of tasks that yield need.
    #[must_use]
    pub fn with_more_gathering(mut self) -> Self {
        const RATES: [u64; 8] = [0, 0, 0, 8, 12, 16, 16, 16];
        if let Some(seed) = self.seed {
            self.rates[Freedom::Gather as usize] = RATES[(mix(seed, Freedom::Gather as u64) % 8) as usize];
        }
        self
    }

    /// Whether any step may take `freedom`.
    #[inline]
    pub fn has(&self, freedom: Freedom) -> bool {
        self.rates[freedom as usize] > 0
    }

    /// The key of a decision. It has no line and no address, so a stored timeline survives an edit.
    pub fn key(&self, freedom: Freedom, subject: Subject) -> u64 {
        let of_subject = match subject {
            Subject::Task(step) => mix(step.task, step.polls),
            Subject::OfTest(salt, step) => mix(salt, mix(step.task, step.polls)),
            Subject::Marked(step, number) => mix(mix(step.task, step.polls), number),
            Subject::Job(number) => number,
            Subject::Process => 0,
        };
        mix(mix(self.owner, freedom as u64), of_subject)
    }

    /// The amount to ask for, after the freedom has been `taken` so many times. A timeline answers with its own amount, or refuses.
    pub fn draw(&self, freedom: Freedom, key: u64, taken: u64) -> Option<u64> {
        let Some(seed) = self.seed else { return Some(0) };
        let bits = mix(seed, key);

        let excess = taken.max(AT_FULL_RATE).pow(2);
        let happens = bits % (WHOLE * excess) < self.rates[freedom as usize] * AT_FULL_RATE.pow(2);
        happens.then(|| match freedom {
            // Two stops in three come at the next operation, and any later one is possible.
            Freedom::Budget => {
                let doublings = u64::from(mix(bits, 1).trailing_zeros()).min(MOST_DOUBLINGS_OF_BUDGET);
                mix(bits, 2) % (1 << doublings)
            }
            Freedom::LateJob => SHORTEST_DELAY_NS << (2 * (mix(bits, 1) % 8)),
            Freedom::Gather | Freedom::NewWaker | Freedom::Switches => 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_seeds_take_few_of_the_freedoms_of_polls() {
        let count = |seed| {
            let of_polls = [Freedom::Gather, Freedom::Budget, Freedom::NewWaker];
            of_polls.into_iter().filter(|freedom| Offer::drawn(seed, 0).has(*freedom)).count()
        };
        let with_at_most_one = (0..1_000).filter(|seed| count(*seed) <= 1).count();
        assert!((700..850).contains(&with_at_most_one), "{with_at_most_one}");
    }

    #[test]
    fn a_long_run_takes_few_freedoms_but_some_near_its_end() {
        let offer = Offer { rates: [WHOLE; 5], ..Offer::drawn(1, 0) };
        let mut taken = Vec::new();
        for poll in 0..100_000 {
            taken.extend(offer.draw(Freedom::Budget, poll, taken.len() as u64).map(|_| poll));
        }
        assert!(taken.len() < 400 && taken.last() > Some(&95_000), "{taken:?}");
    }
}
