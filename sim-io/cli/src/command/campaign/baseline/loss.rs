//! Decides whether a figure is clearly worse than in the baseline.
//!
//! Any edit changes the schedule, so a run differs from its baseline as two runs of the same settings do. A loss must be larger than a
//! fixed [`margin`], and must stand out from that noise in one of two ways:
//!
//! | loss | evidence | finds |
//! |---|---|---|
//! | of many runs | nearly all runs that meet a condition are worse, which is too many for chance | losses that are no larger than the noise of a run |
//! | of single runs | further runs of the same settings are all worse, by several times their own spread | losses that need a rare setting |
//!
//! Sizes are logarithms of ratios, and positive if the new figure is worse.

use std::collections::{BTreeMap, BTreeSet};
use std::f64::consts::LN_2;

use sim_io::simulation::Measure;

use super::runs::Runner;
use super::settings::Settings;
use crate::files::costs::RunCosts;

/// The probability with which chance may make so many runs of a group worse. A comparison tries some thousand groups and figures, of
/// which most overlap. It takes 20 runs to reach it.
const CHANCE: f64 = 1e-6;

/// A suspect gets a few further runs, which clear most of them, and then all.
const FIRST_RUNS: u64 = 2;
const ALL_RUNS: u64 = 20;

/// So many suspects get the first runs, and so many the others. A large baseline adds one for each further run that a loss needs.
const MOST_SUSPECTS: usize = 40;
const MOST_CONFIRMATIONS: usize = 12;

/// The baseline is this many spreads away from the further runs. A normal figure is so far once in 4,000 times, with a spread that is
/// estimated from ten runs.
const SPREADS: f64 = 5.0;

/// A loss of single runs is so many margins. Among a hundred settings, some are very sensitive to any change.
const MARGINS_OF_SINGLE_RUNS: f64 = 1.5;

/// A loss of single runs needs one in so many runs, or one that is twice as bad. Where servers work in lock-step, the order within
/// one instant decides a batch: one more `yield_now` in a follower of the Raft costs up to 39 % in 7 settings of 2,500. Further runs
/// confirm such a loss, so only its share tells it from a defect. At twice that rate, five of 125 runs have it in one comparison of 1,000.
const RUNS_PER_SINGLE_RUN: usize = 25;

/// A small baseline needs so many runs, or a tenth of all.
const FEWEST_SINGLE_RUNS: usize = 3;

/// The result of the further runs of a suspect.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Confirmation {
    None,
    Worse,
    TwiceAsBad,
}

/// A calm run in the baseline and now, with the same settings.
#[derive(Copy, Clone)]
pub(super) struct Pair<'a> {
    pub(super) seed: u64,
    pub(super) before: &'a RunCosts,
    pub(super) now: &'a RunCosts,
}

impl Pair<'_> {
    pub(super) fn size(&self, measure: Measure) -> Option<f64> {
        size(measure, self.before, self.now)
    }
}

/// A figure that is clearly worse.
pub(super) struct Loss<'a> {
    pub(super) measure: Measure,
    /// The runs in which it is worse by the margin.
    pub(super) seeds: BTreeSet<u64>,
    pub(super) example: Pair<'a>,
    /// The figures of the further runs of the example, if they have confirmed it.
    pub(super) further: Vec<u64>,
}

/// The size of the least loss that fails. Smaller ones are the usual price of a feature.
pub(super) fn margin(measure: Measure) -> f64 {
    let ratio: f64 = match measure {
        Measure::Rate | Measure::Latency | Measure::Messages | Measure::Syncs => 1.1,
        // One more field adds a fifth to a short message. The others rest on a part of the operations.
        Measure::BytesSent | Measure::BytesWritten | Measure::Successes | Measure::LatencyP25 => 1.25,
        Measure::LatencyP99 => 1.35,
    };
    ratio.ln()
}

fn size(measure: Measure, before: &RunCosts, now: &RunCosts) -> Option<f64> {
    // In thousandths. It is added to both figures, so that a change from next to nothing is not a large one.
    let negligible = match measure {
        Measure::Rate => 1.0,
        Measure::Messages | Measure::Syncs => 20.0,
        Measure::Successes | Measure::BytesSent | Measure::BytesWritten => 2_000.0,
        Measure::Latency | Measure::LatencyP25 | Measure::LatencyP99 => 10_000.0,
    };
    let logarithm = |run: &RunCosts| Some((*run.figures.get(&measure)? as f64 + negligible).ln());
    let growth = logarithm(now)? - logarithm(before)?;
    Some(if matches!(measure, Measure::Rate | Measure::Successes) { -growth } else { growth })
}

/// The clear losses, the one with most runs first. `None` if the further runs were cut short.
pub(super) fn find<'a>(pairs: &[Pair<'a>], settings: &Settings, runner: &Runner) -> Option<Vec<Loss<'a>>> {
    let measures = BTreeSet::from_iter(pairs.iter().flat_map(|pair| pair.before.figures.keys().copied()));
    let mut suspects = Vec::from_iter(pairs.iter().filter_map(|pair| Suspect::of(*pair, &measures)));
    if suspects.is_empty() {
        return Some(Vec::new());
    }

    let seeds = Vec::from_iter(pairs.iter().map(|pair| pair.seed));
    let mut groups = Vec::from_iter(settings.conditions(&seeds).into_iter().map(|(_, meeting)| meeting));
    groups.push(seeds);
    let mut of_many = measures.clone();
    of_many.retain(|measure| is_loss_of_many(*measure, pairs, &groups));

    // Then further runs only have to find an example.
    let most = if of_many.is_empty() { MOST_SUSPECTS } else { MOST_CONFIRMATIONS };
    let needed = if of_many.is_empty() { needed_runs(pairs.len()) } else { 1 };
    let confirmed = confirm(&mut suspects, most, needed, runner)?;

    let loss_of = |measure: Measure| {
        let is_clear = of_many.contains(&measure) || is_loss_of_single_runs(measure, &confirmed, needed);
        is_clear.then(|| Loss::new(measure, pairs, &confirmed))
    };
    let mut losses = Vec::from_iter(measures.into_iter().filter_map(loss_of));
    losses.sort_by_key(|loss| (loss.further.is_empty(), usize::MAX - loss.seeds.len()));
    Some(losses)
}

impl<'a> Loss<'a> {
    fn new(measure: Measure, pairs: &[Pair<'a>], confirmed: &[Suspect<'a>]) -> Self {
        let lost = || pairs.iter().filter(|pair| pair.size(measure) >= Some(margin(measure)));
        let size = |pair: &&Pair<'_>| pair.size(measure).unwrap_or_default();
        let worst = lost().max_by(|one, other| size(one).total_cmp(&size(other))).expect("a loss has runs");

        let example = confirmed.iter().find(|suspect| suspect.confirmation(measure) != Confirmation::None);
        let further = example.iter().flat_map(|it| &it.further).filter_map(|run| run.figures.get(&measure));
        Self {
            measure,
            seeds: lost().map(|pair| pair.seed).collect(),
            example: example.map_or(*worst, |suspect| suspect.pair),
            further: further.copied().collect(),
        }
    }
}

/// Whether half of the runs of a group are worse by the margin, and a sign test rules out chance.
fn is_loss_of_many(measure: Measure, pairs: &[Pair<'_>], groups: &[Vec<u64>]) -> bool {
    let sizes = BTreeMap::from_iter(pairs.iter().filter_map(|pair| Some((pair.seed, pair.size(measure)?))));
    let margin = margin(measure);
    if sizes.values().all(|size| *size < margin) {
        return false;
    }

    groups.iter().any(|group| {
        let sizes = Vec::from_iter(group.iter().filter_map(|seed| sizes.get(seed).copied()));
        let count = |least: f64| sizes.iter().filter(|size| **size >= least).count();
        2 * count(margin) > sizes.len() && chance_of(count(f64::EPSILON), sizes.len()) <= CHANCE
    })
}

/// The probability of at least so many heads in so many throws of a coin.
fn chance_of(heads: usize, throws: usize) -> f64 {
    let mut logarithm = -(throws as f64) * LN_2;
    let mut sum = 0.0;
    for tails in 0..=throws - heads {
        sum += logarithm.exp();
        logarithm += ((throws - tails) as f64 / (tails + 1) as f64).ln();
    }
    sum
}

/// The number of confirmed runs that are a loss, among so many calm runs.
fn needed_runs(runs: usize) -> usize {
    runs.div_ceil(RUNS_PER_SINGLE_RUN).max(FEWEST_SINGLE_RUNS.min(runs.div_ceil(10)))
}

fn is_loss_of_single_runs(measure: Measure, confirmed: &[Suspect<'_>], needed: usize) -> bool {
    let count = |wanted| confirmed.iter().filter(|suspect| suspect.confirmation(measure) == wanted).count();
    count(Confirmation::TwiceAsBad) > 0 || count(Confirmation::Worse) >= needed
}

/// Gives the `most` suspects with the largest losses further runs, until a loss is clear. Returns those that have had all.
fn confirm<'a>(
    suspects: &mut Vec<Suspect<'a>>,
    most: usize,
    needed: usize,
    runner: &Runner,
) -> Option<Vec<Suspect<'a>>> {
    let worst_first = |one: &Suspect<'_>, other: &Suspect<'_>| other.margins().total_cmp(&one.margins());
    suspects.sort_by(worst_first);
    let more = needed.saturating_sub(FEWEST_SINGLE_RUNS);
    suspects.truncate(most + more);

    let ids = suspects.iter().flat_map(|it| (1..=FIRST_RUNS).map(|number| (it.pair.seed, number)));
    let runs = runner.run(ids.collect())?;
    for (suspect, runs) in suspects.iter_mut().zip(runs.chunks(FIRST_RUNS as usize)) {
        suspect.add(runs.to_vec());
    }
    suspects.retain(|suspect| suspect.margins() >= MARGINS_OF_SINGLE_RUNS.midpoint(1.0));
    suspects.sort_by(worst_first);

    let mut confirmed = Vec::new();
    for mut suspect in suspects.drain(..).take(MOST_CONFIRMATIONS + more) {
        let seed = suspect.pair.seed;
        suspect.add(runner.run((FIRST_RUNS + 1..=ALL_RUNS).map(|number| (seed, number)).collect())?);
        let measures = suspect.measures.clone();
        confirmed.push(suspect);
        if measures.into_iter().any(|measure| is_loss_of_single_runs(measure, &confirmed, needed)) {
            break;
        }
    }
    Some(confirmed)
}

/// A run that is worse than its baseline by a margin.
struct Suspect<'a> {
    pair: Pair<'a>,
    /// Those that are also worse in each further run.
    measures: Vec<Measure>,
    further: Vec<RunCosts>,
}

impl<'a> Suspect<'a> {
    fn of(pair: Pair<'a>, measures: &BTreeSet<Measure>) -> Option<Self> {
        let is_worse = |measure: &Measure| pair.size(*measure) >= Some(margin(*measure));
        let measures = Vec::from_iter(measures.iter().copied().filter(is_worse));
        (!measures.is_empty()).then_some(Self { pair, measures, further: Vec::new() })
    }

    fn add(&mut self, runs: Vec<RunCosts>) {
        let before = self.pair.before;
        // A loss that depends on the schedule may be smaller in some runs.
        let is_worse =
            |measure, run| size(measure, before, run).is_none_or(|size| size >= margin(measure) / 2.0);
        self.measures.retain(|measure| runs.iter().all(|run| is_worse(*measure, run)));
        self.further.extend(runs);
    }

    /// Of all its runs, the smallest first.
    fn sizes(&self, measure: Measure) -> Vec<f64> {
        let runs = self.further.iter().chain([self.pair.now]);
        let mut sizes = Vec::from_iter(runs.filter_map(|run| size(measure, self.pair.before, run)));
        sizes.sort_by(f64::total_cmp);
        sizes
    }

    /// Its largest median loss, in margins.
    fn margins(&self) -> f64 {
        let of_measure = |measure: &Measure| {
            let sizes = self.sizes(*measure);
            sizes[sizes.len() / 2] / margin(*measure)
        };
        self.measures.iter().map(of_measure).fold(0.0, f64::max)
    }

    fn confirmation(&self, measure: Measure) -> Confirmation {
        let sizes = self.sizes(measure);
        if !self.measures.contains(&measure) || sizes.len() <= ALL_RUNS as usize / 2 {
            return Confirmation::None;
        }

        // The question is whether the baseline can be a lucky run, so only the better half counts. A defect often widens the other.
        let (better, worse) = sizes.split_at(sizes.len() / 2);
        let median = worse[0];
        let variance = better.iter().map(|size| (median - size).powi(2)).sum::<f64>() / better.len() as f64;
        let threshold = (MARGINS_OF_SINGLE_RUNS * margin(measure)).max(SPREADS * variance.sqrt());
        if median >= LN_2.max(2.0 * threshold) {
            Confirmation::TwiceAsBad
        } else if median >= threshold {
            Confirmation::Worse
        } else {
            Confirmation::None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(latency_us: u64) -> RunCosts {
        let figures = [(Measure::Latency, latency_us * 1_000)].into();
        RunCosts {
            settings: String::new(),
            figures,
            waits: BTreeMap::new(),
            sources: BTreeMap::new(),
            failure: None,
        }
    }

    /// Its further runs begin at `least_us`.
    fn suspect<'a>(
        before: &'a RunCosts,
        now: &'a RunCosts,
        least_us: u64,
        step_us: u64,
    ) -> Option<Suspect<'a>> {
        let mut suspect = Suspect::of(Pair { seed: 1, before, now }, &[Measure::Latency].into())?;
        suspect.add((0..ALL_RUNS).map(|number| run(least_us + number * step_us)).collect());
        Some(suspect)
    }

    #[test]
    fn a_loss_must_exceed_the_margin_and_the_spread() {
        let confirmation = |least_us: u64, step_us: u64| {
            let before = run(10_000);
            let now = run(least_us + 10 * step_us);
            let suspect = suspect(&before, &now, least_us, step_us);
            suspect.map_or(Confirmation::None, |suspect| suspect.confirmation(Measure::Latency))
        };
        assert_eq!(confirmation(11_000, 0), Confirmation::None);
        assert_eq!(confirmation(12_000, 10), Confirmation::Worse);
        assert_eq!(confirmation(21_000, 10), Confirmation::TwiceAsBad);
        assert_eq!(confirmation(11_000, 400), Confirmation::None);
    }

    #[test]
    fn a_moderate_loss_needs_a_share_of_the_runs() {
        let is_loss = |now_us: u64, losing: usize, runs: usize| {
            let before = run(10_000);
            let now = run(now_us);
            let confirmed = Vec::from_iter((0..losing).filter_map(|_| suspect(&before, &now, now_us, 10)));
            is_loss_of_single_runs(Measure::Latency, &confirmed, needed_runs(runs))
        };
        for (runs, needed) in [(8, 1), (24, 3), (125, 5), (1_000, 40)] {
            assert!(!is_loss(15_000, needed - 1, runs) && is_loss(15_000, needed, runs), "{runs} runs");
            assert!(is_loss(21_000, 1, runs), "{runs} runs");
        }
    }

    #[test]
    fn chances_are_those_of_a_coin() {
        assert!((chance_of(3, 4) - 5.0 / 16.0).abs() < 1e-12);
        assert!(chance_of(20, 20) < CHANCE && chance_of(19, 19) > CHANCE);
    }
}
