//! Chooses among large reductions by what a run is expected to gain.
//!
//! ```text
//!   chance that a reduction is kept = chance that the failure repeats × chance that it needs none of the removed parts
//!   next candidate: the greatest chance × gain ──not kept──► each of its parts is more likely to be needed (Bayes' rule)
//! ```
//!
//! So halves are tried before single faults, a promising reduction gets a second seed before a small one gets its first, and
//! what was learned about a part outlasts the steps that remove others.
//!
//! Invariant: the order depends only on which earlier candidates were kept, so it can be computed ahead for many threads.
//! Not here: which reductions there are ([`Scenario::large_reductions`](crate::scenario::Scenario::large_reductions)).

use sim_ordered::OrderedMap;

use crate::scenario::Timeline;

/// Something that a reduction removes: a fault, a node, a stretch of time.
#[derive(Copy, Clone, PartialEq, Debug)]
pub struct Part {
    id: u64,
    needed: f64,
}

impl Part {
    /// `id` names the part in all timelines that shrinking makes. `needed` is the probability that the failure needs it, before
    /// anything was tried.
    ///
    /// # Panics
    /// Unless `needed` is between 0 and 1, both excluded.
    pub fn new(id: u64, needed: f64) -> Self {
        assert!(needed > 0.0 && needed < 1.0, "{needed} is no probability of an uncertain event");
        Self { id, needed }
    }
}

/// A timeline that lacks some parts of another one.
#[derive(Clone, PartialEq, Debug)]
pub struct LargeReduction<C, P> {
    pub(super) timeline: Timeline<C, P>,
    parts: Vec<Part>,
    pub(super) gain: f64,
    keeps_beginning: bool,
    /// So many of its runs cost as much as one of the timeline, and together have its chance to fail.
    brevity: u32,
    /// No more seeds than this are tried.
    most_seeds: u32,
    /// Another seed applies from this time on. `None`: it replaces the seed of the timeline.
    pub(super) reseeded_from_ns: Option<u64>,
}

impl<C, P> LargeReduction<C, P> {
    /// `timeline` lacks `parts`, which is worth as much as `gain` faults less.
    pub fn new(timeline: Timeline<C, P>, parts: Vec<Part>, gain: f64) -> Self {
        Self {
            timeline,
            parts,
            gain,
            keeps_beginning: false,
            brevity: 1,
            most_seeds: MOST_SEEDS,
            reseeded_from_ns: None,
        }
    }

    /// It only cuts off the end: under its own seed, the run is the same up to there.
    #[must_use]
    pub fn keeping_the_beginning(self) -> Self {
        Self { keeps_beginning: true, ..self }
    }

    /// It is one of so many `stretches` of the run. It costs that much less and is that much less likely to fail, so it gets more seeds.
    #[must_use]
    pub fn as_one_of(self, stretches: u32) -> Self {
        assert!(stretches > 0, "a run has at least one stretch");
        Self { brevity: stretches, most_seeds: self.most_seeds * stretches, ..self }
    }

    /// Its run is unchanged before `from_ns`, so another seed applies only from then on. `most_seeds` includes its own.
    #[must_use]
    pub fn reseeded(self, from_ns: u64, most_seeds: u32) -> Self {
        Self { reseeded_from_ns: Some(from_ns), most_seeds, ..self }
    }

    /// The reduced timeline.
    pub fn timeline(&self) -> &Timeline<C, P> {
        &self.timeline
    }

    /// The same with another type of configuration.
    pub fn map<D>(self, convert: impl FnOnce(&Timeline<C, P>) -> Timeline<D, P>) -> LargeReduction<D, P> {
        let Self { timeline, parts, gain, keeps_beginning, brevity, most_seeds, reseeded_from_ns } = self;
        LargeReduction {
            timeline: convert(&timeline),
            parts,
            gain,
            keeps_beginning,
            brevity,
            most_seeds,
            reseeded_from_ns,
        }
    }
}

/// The chance that a failure repeats in a run that is the same up to its last needed part.
const REPEATS_AFTER_A_CUT: f64 = 0.9;

/// A candidate is worth a run if it promises this share of the gain of removing a fault that is certainly not needed.
const LEAST_WORTH: f64 = 0.08;

/// No reduction is tried under more seeds than this.
const MOST_SEEDS: u32 = 32;

/// What the candidates so far say about the parts.
#[derive(Clone)]
pub(super) struct Estimates {
    /// The assumed chance that the failure repeats in another run that has all needed parts.
    repeats: f64,
    /// By part: the factor by which the odds that it is needed have grown.
    evidence: OrderedMap<u64, f64>,
    /// By place of a reduction of the current timeline: under how many seeds it was tried.
    seeds: OrderedMap<usize, u32>,
}

impl Estimates {
    pub(super) fn new(repeats: f64) -> Self {
        Self { repeats, evidence: OrderedMap::new(), seeds: OrderedMap::new() }
    }

    /// A candidate was kept, so there are other reductions now.
    pub(super) fn forget_reductions(&mut self) {
        self.seeds.clear();
    }

    /// The best candidate, as the place of its reduction and the number of its seed. Assumes that it is not kept.
    pub(super) fn next<C, P>(&mut self, reductions: &[LargeReduction<C, P>]) -> Option<(usize, u32)> {
        let candidates = reductions.iter().enumerate().filter_map(|(place, reduction)| {
            let seed = self.seeds.get(&place).copied().unwrap_or(0);
            let repeats =
                if seed == 0 && reduction.keeps_beginning { REPEATS_AFTER_A_CUT } else { self.repeats };
            let chance =
                reduction.parts.iter().map(|part| 1.0 - self.needed(part)).product::<f64>() * repeats;
            let worth = chance * reduction.gain;
            (worth >= LEAST_WORTH * self.repeats && seed < reduction.most_seeds).then_some((
                worth,
                seed,
                place,
                chance / f64::from(reduction.brevity),
            ))
        });
        let (_, seed, place, chance) = candidates.min_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)))?;
        for part in &reductions[place].parts {
            // The candidate is certainly not kept if this part is needed.
            let chance_if_not_needed = chance / (1.0 - self.needed(part));
            *self.evidence.entry(part.id).or_insert(1.0) /= 1.0 - chance_if_not_needed;
        }
        self.seeds.insert(place, seed + 1);
        Some((place, seed))
    }

    fn needed(&self, part: &Part) -> f64 {
        let odds = part.needed / (1.0 - part.needed) * self.evidence.get(&part.id).unwrap_or(&1.0);
        odds / (1.0 + odds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without(parts: &[u64]) -> LargeReduction<(), ()> {
        let timeline = Timeline { seed: 1, config: (), plan: (), overrides: Vec::new() };
        LargeReduction::new(
            timeline,
            parts.iter().map(|id| Part::new(*id, 0.1)).collect(),
            parts.len() as f64,
        )
    }

    #[test]
    fn a_half_gets_a_second_seed_before_a_single_part_gets_its_first_and_all_get_one() {
        let reductions = [without(&[9]), without(&[1, 2, 3, 4]), without(&[5, 6, 7, 8])];
        let mut estimates = Estimates::new(0.5);
        let order: Vec<_> = std::iter::from_fn(|| estimates.next(&reductions)).collect();
        assert_eq!(order[..4], [(1, 0), (2, 0), (1, 1), (2, 1)]);
        assert!(order.contains(&(0, 0)) && order.len() < 3 * MOST_SEEDS as usize, "{order:?}");
    }

    #[test]
    fn a_short_stretch_gets_as_many_more_seeds_as_it_is_shorter() {
        let seeds = |reduction| {
            let (reductions, mut estimates) = ([reduction], Estimates::new(0.5));
            std::iter::from_fn(|| estimates.next(&reductions)).count()
        };
        let whole = seeds(without(&[1]));
        let stretch = seeds(without(&[1]).as_one_of(16));
        assert!((12 * whole..24 * whole).contains(&stretch), "{whole}, {stretch}");
    }

    #[test]
    fn a_part_that_seems_needed_is_left_alone_after_a_step() {
        let mut estimates = Estimates::new(0.5);
        while estimates.next(&[without(&[1])]).is_some() {}
        estimates.forget_reductions();
        assert_eq!(estimates.next(&[without(&[1, 2, 3]), without(&[2])]), Some((1, 0)));
    }
}
