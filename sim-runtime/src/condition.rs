//! Conditions: how the simulated world treats a link, a disk or a task at a time.
//!
//! A condition is a pure function of the seed, the thing that it concerns and the time, in buckets of about 2 ms. It has no
//! state. So when one message, task or fault is removed from a run, every condition keeps its value, and the rest of the run
//! stays recognisable. A counter ("message 17 on this link") would change with every edit.
//!
//! ```text
//!   seed + condition + key + bucket ──hash──► Sample ──chance, range──► a decision
//! ```
//!
//! Invariants: no float reaches a decision; every read enters the digest of draws.
//! Not here: which conditions exist (each device declares its own); random streams (`rng.rs`).

use serde::{Deserialize, Serialize};

use crate::observer::ConditionRead;
use crate::rng::{Draws, below, hash_name, mix};

/// The usual width of a time bucket.
pub const BUCKET_NS: u64 = 2_000_000;

/// A kind of condition, such as the loss of messages on a link.
#[derive(Copy, Clone, Debug)]
pub struct Condition {
    name: &'static str,
    id: u64,
    bucket_ns: u64,
}

impl Condition {
    /// A condition with buckets of 2 ms. Two conditions of one name are the same.
    pub const fn new(name: &'static str) -> Self {
        Self { name, id: hash_name(name), bucket_ns: BUCKET_NS }
    }

    /// The same condition with buckets of `bucket_ns`.
    pub const fn with_bucket(self, bucket_ns: u64) -> Self {
        assert!(bucket_ns > 0);
        Self { bucket_ns, ..self }
    }

    /// Its name.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// The number of the bucket that contains `at_ns`.
    #[inline]
    pub const fn bucket(&self, at_ns: u64) -> u64 {
        at_ns / self.bucket_ns
    }

    /// When the bucket that contains `at_ns` ends.
    #[inline]
    pub const fn bucket_end_ns(&self, at_ns: u64) -> u64 {
        (at_ns / self.bucket_ns + 1) * self.bucket_ns
    }
}

/// A condition at one key. Devices that read it for every message keep this, which saves two hashes a read.
#[derive(Copy, Clone, Debug)]
pub struct ConditionKey {
    name: &'static str,
    key: u64,
    base: u64,
}

impl ConditionKey {
    /// Eight bytes from which [`ConditionKey::with_base`] makes the same value again.
    pub fn base(&self) -> u64 {
        self.base
    }

    /// `condition` at `key`, with a known base.
    #[inline]
    pub fn with_base(condition: Condition, key: u64, base: u64) -> Self {
        Self { name: condition.name, key, base }
    }
}

/// The value of a condition at a key and a time.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    bits: u64,
    is_disabled: bool,
}

impl Sample {
    /// True with `per_million` chances in a million; never if the condition is disabled.
    #[inline]
    pub fn chance(&self, per_million: u32) -> bool {
        !self.is_disabled && below(self.bits, 1_000_000) < u64::from(per_million)
    }

    /// A number in `low..=high`; `low` if the condition is disabled.
    #[inline]
    pub fn range(&self, low: u64, high: u64) -> u64 {
        debug_assert!(low <= high, "empty range {low}..={high}");
        if self.is_disabled { low } else { low + below(self.bits, (high - low).saturating_add(1)) }
    }

    /// Another sample, independent of this one: number `n`. `chance` and `range` of one sample are correlated, so code that
    /// decides two things splits.
    #[inline]
    pub fn split(&self, n: u64) -> Self {
        Self { bits: mix(self.bits, n), is_disabled: self.is_disabled }
    }

    /// The raw bits.
    #[inline]
    pub fn bits(&self) -> u64 {
        self.bits
    }

    /// Whether an override disables the condition here.
    #[inline]
    pub fn is_disabled(&self) -> bool {
        self.is_disabled
    }
}

/// Names every condition in an [`Override`], and the streams of programs too.
pub const ALL_CONDITIONS: &str = "*";

/// An edit of a timeline: sets a condition for an interval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Override {
    /// The name of the condition, or [`ALL_CONDITIONS`].
    #[serde(alias = "field")]
    pub condition: String,
    /// The link, disk, node or task that it concerns; all of them if absent.
    pub key: Option<u64>,
    /// The start of the interval, in nanoseconds of global virtual time.
    pub from_ns: u64,
    /// The end of the interval (exclusive).
    pub to_ns: u64,
    /// The new value.
    pub set: Set,
}

/// The value that an [`Override`] sets.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Set {
    /// Nothing happens: every chance fails, every range gives its low end.
    #[serde(alias = "calm")]
    Disabled,
    /// These bits.
    Bits(u64),
    /// As if under another seed.
    Reseed(u64),
}

/// All conditions of a run.
#[derive(Debug)]
pub(crate) struct Conditions {
    seed: u64,
    overrides: Vec<Override>,
    /// The keys of those that concern one key of one condition, each with its index, in order. A timeline can have thousands.
    by_key: Vec<(u64, usize)>,
    /// The indices of the others.
    general: Vec<usize>,
    /// Neither overrides nor an observer: one branch for the usual case.
    plain: bool,
    draws: Draws,
}

impl Conditions {
    pub(crate) fn new(seed: u64, overrides: Vec<Override>, draws: Draws) -> Self {
        let plain = overrides.is_empty() && !draws.is_observed();
        let seed = mix(seed, hash_name("fields"));

        let key_at =
            |index: usize| overrides[index].key.filter(|_| overrides[index].condition != ALL_CONDITIONS);
        let mut by_key =
            Vec::from_iter((0..overrides.len()).filter_map(|index| Some((key_at(index)?, index))));
        by_key.sort_unstable();
        let general = (0..overrides.len()).filter(|index| key_at(*index).is_none()).collect();
        Self { seed, overrides, by_key, general, plain, draws }
    }

    /// Reads `condition` at `key` in the bucket of `at_ns`.
    #[inline]
    pub(crate) fn read(&self, condition: Condition, key: u64, at_ns: u64) -> Sample {
        self.read_bucket(condition, key, condition.bucket(at_ns), at_ns)
    }

    /// Reads `condition` at `key`, where it does not change with time. `at_ns` only selects the overrides.
    #[inline]
    pub(crate) fn read_fixed(&self, condition: Condition, key: u64, at_ns: u64) -> Sample {
        self.read_bucket(condition, key, u64::MAX, at_ns)
    }

    #[inline]
    fn read_bucket(&self, condition: Condition, key: u64, bucket: u64, at_ns: u64) -> Sample {
        self.read_key(self.key(condition, key), bucket, at_ns)
    }

    #[inline]
    pub(crate) fn key(&self, condition: Condition, key: u64) -> ConditionKey {
        ConditionKey::with_base(condition, key, mix(mix(self.seed, condition.id), key))
    }

    /// Reads a condition in the bucket number `bucket`, which contains `at_ns`.
    #[inline]
    pub(crate) fn read_key(&self, at: ConditionKey, bucket: u64, at_ns: u64) -> Sample {
        if self.plain {
            let bits = mix(at.base, bucket);
            self.draws.note(bits);
            return Sample { bits, is_disabled: false };
        }
        // Word by word: for a pointer to it, the key would be put into memory in the plain case too.
        self.read_edited(at.name, at.key, at.base, bucket, at_ns)
    }

    #[cold]
    fn read_edited(&self, name: &'static str, key: u64, base: u64, bucket: u64, at_ns: u64) -> Sample {
        let at = ConditionKey { name, key, base };
        let sample = Sample { bits: mix(base, bucket), is_disabled: false };
        let sample = match self.draws.continuation() {
            Some(seed) => Sample { bits: mix(sample.bits, seed), ..sample },
            None => self.overridden(sample, at, bucket, at_ns),
        };
        self.draws.note_condition(ConditionRead { name, key, bucket, bits: sample.bits });
        sample
    }

    /// The number with which streams of programs are reseeded at this time, if they are.
    #[inline]
    pub(crate) fn reseeded_streams(&self, now_ns: u64) -> Option<u64> {
        if self.plain { None } else { self.reseeded_by(now_ns) }
    }

    #[cold]
    fn reseeded_by(&self, now_ns: u64) -> Option<u64> {
        self.general.iter().rev().map(|index| &self.overrides[*index]).find_map(|o| match o.set {
            Set::Reseed(by) if o.condition == ALL_CONDITIONS && (o.from_ns..o.to_ns).contains(&now_ns) => {
                Some(by)
            }
            _ => None,
        })
    }

    /// Later overrides win.
    fn overridden(&self, sample: Sample, at: ConditionKey, bucket: u64, at_ns: u64) -> Sample {
        let ConditionKey { name, key, base } = at;
        let holds = |index: &usize| {
            let o = &self.overrides[*index];
            (o.condition == name || o.condition == ALL_CONDITIONS)
                && o.key.is_none_or(|k| k == key)
                && (o.from_ns..o.to_ns).contains(&at_ns)
        };
        let up_to_key = &self.by_key[..self.by_key.partition_point(|(other, _)| *other <= key)];
        let mut of_key =
            up_to_key.iter().rev().take_while(|(other, _)| *other == key).map(|(_, index)| *index);
        let latest = of_key.find(holds).max(self.general.iter().rev().copied().find(holds));
        match latest.map(|index| self.overrides[index].set) {
            None => sample,
            Some(Set::Disabled) => Sample { is_disabled: true, ..sample },
            Some(Set::Bits(bits)) => Sample { bits, is_disabled: false },
            Some(Set::Reseed(seed)) => Sample { bits: mix(mix(base, seed), bucket), is_disabled: false },
        }
    }
}

#[cfg(test)]
mod tests;
