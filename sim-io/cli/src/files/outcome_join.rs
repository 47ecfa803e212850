//! Adds up the outcomes of parts of one campaign.
//!
//! Not here: whether the parts belong together (`campaign_part.rs`, `parts.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use sim_runner::exercised::unreached;

use super::checked::{checked, not_checked};
use super::costs::{self, Compared};
use super::distribution::Distribution;
use super::outcome::{Outcome, refused_calls};
use super::suspicion;
use crate::numbers::per_second;

impl Outcome {
    /// Adds the outcome of another shard of the same campaign.
    pub fn merge(&mut self, other: Self) -> Result<(), NotADigest> {
        // A part without runs does not know what the invariants look for.
        match (self.runs, other.runs) {
            (0, _) => self.events_missing = other.events_missing,
            (_, 0) => {}
            _ => self.events_missing.retain(|missing| other.events_missing.contains(missing)),
        }
        self.runs += other.runs;
        self.digest = format!("{:016x}", digest(&self.digest)?.wrapping_add(digest(&other.digest)?));
        // Parts run side by side.
        self.wall_ms = self.wall_ms.max(other.wall_ms);
        self.seeds_per_second = per_second(self.runs, Duration::from_millis(self.wall_ms));
        self.run_digests.extend(other.run_digests);
        self.stopped = self.stopped.max(other.stopped);
        self.interrupted |= other.interrupted;
        self.abandoned_seeds.extend(other.abandoned_seeds);
        self.late_seeds.extend(other.late_seeds);
        keep_lowest(&mut self.first_seed_by_note, other.first_seed_by_note);
        self.traffic.merge(other.traffic);
        add(&mut self.verdicts, other.verdicts);
        self.coverage.merge(&other.coverage);
        self.refused_calls = refused_calls(&self.coverage);
        self.checks.merge(&other.checks);
        let suspicious_seeds = suspicion::seeds(&self.checks);
        self.suspicious_runs.extend(other.suspicious_runs);
        self.suspicious_runs.retain(|seed, _| suspicious_seeds.contains(seed));
        self.checked = checked(&self.checks, &self.coverage);
        self.not_checked = not_checked(&self.checks, &self.coverage);
        for (name, theirs) in other.distributions {
            let ours = self.distributions.entry(name).or_default();
            let mut runs = std::mem::take(&mut ours.runs);
            add(&mut runs, theirs.runs);
            *ours = Distribution::of(runs);
        }
        self.unreached = unreached(&self.coverage).map(str::to_owned).collect();
        // What one part has reached is reached.
        self.assertions_unreached.retain(|gap| other.assertions_unreached.contains(gap));
        add(&mut self.assertions_true, other.assertions_true);
        self.assertion_limits.extend(other.assertion_limits);
        add(&mut self.premise, other.premise);
        self.records += other.records;
        self.steps += other.steps;
        self.virtual_ns = self.virtual_ns.saturating_add(other.virtual_ns);
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|failed| failed.seed);
        self.keep_first_outlines();
        self.costs = costs::merged(self.costs.take(), other.costs);
        self.baseline = Compared::merged(self.baseline.take(), other.baseline);
        match (&mut self.corpus, other.corpus) {
            (Some(ours), Some(theirs)) => ours.merge(theirs),
            (ours, theirs) => *ours = ours.take().or(theirs),
        }
        Ok(())
    }

    /// Leaves each kind only the outline of its lowest seed. Which others were repeated depends on the workers and the shards.
    pub(crate) fn keep_first_outlines(&mut self) {
        let mut kinds = BTreeSet::new();
        for failed in &mut self.failures {
            if !kinds.insert(failed.fingerprint.clone()) {
                failed.outline = None;
            }
        }
    }
}

/// An invalid digest in a file.
#[derive(Debug, thiserror::Error)]
#[error("invalid digest `{0}`")]
pub struct NotADigest(String);

pub(crate) fn digest(text: &str) -> Result<u64, NotADigest> {
    u64::from_str_radix(text, 16).map_err(|_| NotADigest(text.to_owned()))
}

pub(crate) fn keep_lowest(seeds: &mut BTreeMap<String, u64>, more: impl IntoIterator<Item = (String, u64)>) {
    for (key, seed) in more {
        let lowest = seeds.entry(key).or_insert(seed);
        *lowest = seed.min(*lowest);
    }
}

fn add<K: Ord>(sums: &mut BTreeMap<K, u64>, more: BTreeMap<K, u64>) {
    for (key, n) in more {
        *sums.entry(key).or_default() += n;
    }
}
