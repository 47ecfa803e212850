//! Random choices of one seed, for its configuration.
//!
//! Invariant: each name has a stream of its own, so one choice more changes none of the others.

use sim_runtime::rng::Stream;

/// What a seed draws its configuration from; see `Simulation::draw`.
#[derive(Clone, Debug)]
pub struct Draws {
    pub(super) seed: u64,
    pursuit: Option<&'static str>,
    pub(super) compares_throughput: bool,
}

impl Draws {
    pub(super) fn set_pursuit(&mut self, name: &'static str) {
        self.pursuit = Some(name);
    }

    /// The moments that the faults of this seed are after; see `Simulation::pursuit`.
    pub fn pursuit(&self) -> Option<&'static str> {
        self.pursuit
    }

    /// Whether this seed compares throughput, and has no other faults; see `Simulation::compare_throughput`.
    pub fn compares_throughput(&self) -> bool {
        self.compares_throughput
    }

    /// The stream of `name`.
    pub fn stream(&self, name: &str) -> Stream {
        Stream::derive(self.seed, &format!("swarm: {name}"))
    }

    /// One of `choices`.
    ///
    /// # Panics
    /// If there is none.
    pub fn pick<T: Copy>(&self, name: &str, choices: &[T]) -> T {
        *self.stream(name).pick(choices)
    }

    /// True in so many seeds of a million.
    pub fn chance(&self, name: &str, per_million: u32) -> bool {
        self.stream(name).chance(per_million)
    }

    /// From `least` to `most`, heavy-tailed: every doubling is as likely as the next.
    pub fn doubling(&self, name: &str, least: u64, most: u64) -> u64 {
        let (least, most) = (least.max(1), most.max(1));
        let mut stream = self.stream(name);
        let low = least << stream.below(u64::from((most / least).max(1).ilog2()) + 1);
        stream.range(low.min(most), (low * 2).min(most))
    }

    /// `usual`, in one of these percents.
    pub fn percent_of(&self, usual: u64, name: &str, percents: &[u64]) -> u64 {
        usual.saturating_mul(self.pick(name, percents)) / 100
    }
}

#[doc(hidden)]
impl Draws {
    pub fn new(seed: u64) -> Self {
        Self { seed, pursuit: None, compares_throughput: false }
    }

    /// For choices that seeds take in turn.
    pub fn seed(&self) -> u64 {
        self.seed
    }
}
