//! The parts of a campaign that run on different machines, and how schedulers number them.
//!
//! | scheduler | shard | count |
//! |---|---|---|
//! | Slurm | `SLURM_ARRAY_TASK_ID`; task 0 is the last shard | `SIM_SHARDS`, or else the size of the array |
//! | Kubernetes | `JOB_COMPLETION_INDEX` + 1 | `SIM_SHARDS` |
//!
//! Slurm's task 0 does not shift the others, because an array that repeats some tasks does not tell where the first began.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const COUNT: &str = "SIM_SHARDS";
const SLURM_TASK: &str = "SLURM_ARRAY_TASK_ID";
const KUBERNETES_INDEX: &str = "JOB_COMPLETION_INDEX";

/// One of several equal parts of a campaign: `2/3` is the second of three.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Shard {
    /// Which, from 1.
    pub number: u64,
    /// Of how many.
    pub of: u64,
}

impl Shard {
    /// All there is.
    pub const WHOLE: Self = Self { number: 1, of: 1 };

    /// How many of `count` belong to it.
    pub fn share(&self, count: u64) -> u64 {
        count.saturating_sub(self.number - 1).div_ceil(self.of)
    }

    /// Whether what stands at place `index`, from 0, belongs to it.
    pub fn has(&self, index: usize) -> bool {
        index as u64 % self.of == self.number - 1
    }

    fn from_numbers(text: &str) -> Option<Self> {
        let (number, of) = text.split_once('/')?;
        let (number, of) = (number.parse().ok()?, of.parse().ok()?);
        (1..=of).contains(&number).then_some(Self { number, of })
    }

    fn from_scheduler(variable: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let number = |name: &str| {
            let parse = |text: String| {
                text.trim()
                    .parse::<u64>()
                    .map_err(|_| format!("invalid {name} `{text}`: expected a whole number"))
            };
            variable(name).map(parse).transpose()
        };
        let (name, index, number, of) = match (number(SLURM_TASK)?, number(KUBERNETES_INDEX)?, number(COUNT)?)
        {
            (Some(task), _, count) => {
                let array = ["MIN", "MAX", "COUNT"].map(|end| number(&format!("SLURM_ARRAY_TASK_{end}")));
                let of = match (count, array) {
                    (Some(count), _) => count,
                    (None, [Ok(Some(first @ 0..=1)), Ok(Some(last)), Ok(Some(count))])
                        if count.checked_sub(1) == last.checked_sub(first) =>
                    {
                        count
                    }
                    _ => {
                        return Err(format!("the job array is not 1-N: set {COUNT} to the number of shards"));
                    }
                };
                (SLURM_TASK, task, if task == 0 { of } else { task }, of)
            }
            (None, Some(index), Some(of)) => (KUBERNETES_INDEX, index, index.saturating_add(1), of),
            (None, Some(_), None) => return Err(format!("set {COUNT} to the `completions` of the Job")),
            (None, None, _) => {
                return Err(format!("neither {SLURM_TASK} nor {KUBERNETES_INDEX} is set: use I/N instead"));
            }
        };
        match (1..=of).contains(&number) {
            true => Ok(Self { number, of }),
            false => Err(format!("{name} is {index}, which is too large for {COUNT}={of}")),
        }
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

/// The argument of `--shard`: `I/N`, or `auto`, which reads the scheduler's variables.
impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "auto" {
            return Self::from_scheduler(variable);
        }
        let expected = "expected I/N with 1 <= I <= N, for example 2/3, or `auto`";
        Self::from_numbers(text).ok_or_else(|| expected.to_owned())
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> Self {
        shard.to_string()
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::from_numbers(&text)
            .ok_or_else(|| format!("invalid shard `{text}`: expected I/N with 1 <= I <= N"))
    }
}

/// The system that started a shard.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Scheduler {
    Slurm,
    Kubernetes,
}

impl Scheduler {
    /// The scheduler that started this process as one of several.
    pub(crate) fn current() -> Option<Self> {
        let known = [(SLURM_TASK, Self::Slurm), (KUBERNETES_INDEX, Self::Kubernetes)];
        known.into_iter().find_map(|(name, scheduler)| variable(name).map(|_| scheduler))
    }

    /// How to run these shards of `of` again.
    pub(crate) fn advice(self, shards: &ShardSet, of: u64) -> String {
        let list = shards.notation(Some(self));
        match self {
            Self::Slurm => format!("submit the job again with {COUNT}={of} and `--array={list}`"),
            Self::Kubernetes => {
                format!("create the Job again; these completion indexes have runs left: {list}")
            }
        }
    }
}

/// Numbers of shards, as ascending ranges.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct ShardSet(Vec<RangeInclusive<u64>>);

impl ShardSet {
    /// The numbers from 1 to `of` without those in `present`, which ascend.
    pub(crate) fn all_but(present: impl IntoIterator<Item = u64>, of: u64) -> Self {
        let (mut ranges, mut last) = (Vec::new(), 0);
        for number in present {
            ranges.push(last + 1..=number - 1);
            last = number;
        }
        ranges.extend((last < of).then(|| last + 1..=of));
        ranges.retain(|range| !range.is_empty());
        Self(ranges)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number, if there is exactly one.
    pub(crate) fn only(&self) -> Option<u64> {
        match &self.0[..] {
            [range] if range.start() == range.end() => Some(*range.start()),
            _ => None,
        }
    }

    /// `3,7-9`, as Slurm writes tasks and Kubernetes completion indexes. The latter count from 0.
    pub(crate) fn notation(&self, scheduler: Option<Scheduler>) -> String {
        let shift = u64::from(scheduler == Some(Scheduler::Kubernetes));
        let range = |range: &RangeInclusive<u64>| match (range.start() - shift, range.end() - shift) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        self.0.iter().map(range).collect::<Vec<_>>().join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_counted_from_one() {
        let shard: Shard = "2/3".parse().expect("a shard");
        let has: Vec<usize> = (0..7).filter(|index| shard.has(*index)).collect();
        assert_eq!((has, shard.share(7), shard.share(1)), (vec![1, 4], 2, 0));
        for text in ["0/3", "4/3", "1", "1/0", "a/b", "1/2/3", ""] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
        assert!(Shard::try_from("auto".to_owned()).is_err_and(|error| error.contains("expected I/N")));
    }

    #[test]
    fn auto_reads_the_variables_of_the_scheduler() {
        for (variables, expected) in [
            ("_ID=2 _MIN=1 _MAX=6 _COUNT=6", "2/6"),
            ("_ID=2 _MIN=0 _MAX=5 _COUNT=6", "2/6"),
            ("_ID=0 _MIN=0 _MAX=5 _COUNT=6", "6/6"),
            ("_ID=3 _MIN=3 _MAX=17 _COUNT=2 SIM_SHARDS=20", "3/20"),
            ("_ID=3 _MIN=3 _MAX=4 _COUNT=2", "the job array is not 1-N: set SIM_SHARDS"),
            ("_ID=1 _MIN=1 _MAX=4 _COUNT=2", "the job array is not 1-N"),
            ("_ID=7 SIM_SHARDS=6", "SLURM_ARRAY_TASK_ID is 7, which is too large for SIM_SHARDS=6"),
            ("_ID=0 SIM_SHARDS=0", "SLURM_ARRAY_TASK_ID is 0, which is too large"),
            ("JOB_COMPLETION_INDEX=0 SIM_SHARDS=4", "1/4"),
            ("JOB_COMPLETION_INDEX=4 SIM_SHARDS=4", "JOB_COMPLETION_INDEX is 4, which is too large"),
            ("JOB_COMPLETION_INDEX=0", "set SIM_SHARDS to the `completions`"),
            ("JOB_COMPLETION_INDEX=0 SIM_SHARDS=many", "invalid SIM_SHARDS `many`"),
            ("SIM_SHARDS=4", "neither SLURM_ARRAY_TASK_ID nor JOB_COMPLETION_INDEX is set"),
        ] {
            let variable = |name: &str| {
                let name = name.trim_start_matches("SLURM_ARRAY_TASK");
                variables
                    .split(' ')
                    .find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            let found = Shard::from_scheduler(variable).map_or_else(|error| error, String::from);
            assert!(found.starts_with(expected), "{variables}: {found}");
        }
    }

    #[test]
    fn missing_shards_are_written_as_ranges() {
        let missing = ShardSet::all_but([1, 2, 4, 5, 6, 10], 11);
        assert_eq!(missing.notation(Some(Scheduler::Slurm)), "3,7-9,11");
        assert_eq!(missing.notation(Some(Scheduler::Kubernetes)), "2,6-8,10");
        assert_eq!(ShardSet::all_but([u64::MAX], u64::MAX).notation(None), format!("1-{}", u64::MAX - 1));
        assert!(ShardSet::all_but([1, 2], 2).is_empty());
    }
}
