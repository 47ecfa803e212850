//! Schedulers: how ready tasks are ranked.
//!
//! A [`Scheduler`] gives each ready task a rank. The highest runs first, ties in order of waking. The default rank is a hash
//! of the task, the time bucket, and the number of the task's polls in that bucket. So every order can occur, and the order of two
//! tasks at one moment does not depend on earlier buckets or on other tasks.
//!
//! Not here: the queue of ready tasks (`executor/run_queue.rs`); held wakes (`executor/held_wakes.rs`), without which
//! two tasks are almost never ready at once.

use serde::{Deserialize, Serialize};
use sim_ordered::CompactSort;

use crate::node::Owner;
use crate::rng::{Stream, hash_name, mix};

/// The facts about a task that a scheduler sees.
#[derive(Copy, Clone, Debug)]
pub struct TaskInfo {
    /// Hash of (node, spawn path, name, key): the same in every run in which the task exists.
    pub identity: u64,
    /// The incarnation that it belongs to.
    pub owner: Owner,
}

/// Ranks ready tasks, each once after it was woken, in the order of waking. A value: schedulers wrap each other.
///
/// It is asked while the executor's queues are in use, so it must not call the world: that panics, which ends the run.
pub trait Scheduler {
    /// The rank of `task`, which became ready at `now_ns`; the highest runs first.
    fn rank(&mut self, task: TaskInfo, now_ns: u64) -> u64;
}

/// Which scheduler a run uses, as data.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Schedule {
    /// In any order that is possible: also among the tasks of one loop, and between their steps within one instant.
    #[default]
    #[serde(alias = "field")]
    Shuffled,
    /// In order of waking.
    Fifo,
    /// By priorities that hold for the whole run, and drop at a few moments: see [`Pct`].
    Pct {
        /// How many ordering constraints the bugs that are looked for need; `depth - 1` priorities drop.
        depth: u32,
        /// Within how much virtual time, from the beginning of the run, they drop.
        horizon_ms: u64,
    },
}

/// The first nanosecond of the bucket that contains `now_ns`. Buckets have about 2 ms, and a width that takes no division.
#[inline(always)]
pub(crate) fn bucket_start_ns(now_ns: u64) -> u64 {
    now_ns & !((1 << 21) - 1)
}

/// The number of the next of some events, after the one with the number `latest`. Counting begins anew in each bucket, at the
/// bucket's start time, so that one more event changes no number in a later bucket.
#[inline(always)]
pub(crate) fn next_in_bucket(latest: u64, now_ns: u64) -> u64 {
    latest.wrapping_add(1).max(bucket_start_ns(now_ns))
}

/// A ready task, as the given schedulers see it.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Contender {
    pub(crate) info: TaskInfo,
    /// Differs also between tasks of one identity.
    pub(crate) instance: u64,
    /// The number of its next poll; see [`next_in_bucket`].
    pub(crate) step: u64,
}

/// The scheduler in use; the given ones are called directly.
pub(crate) enum Ranking {
    Shuffled(Shuffle),
    Fifo,
    Pct(Box<Pct>),
    Custom(Box<dyn Scheduler>),
}

impl Ranking {
    pub(crate) fn new(schedule: Schedule, seed: u64) -> Self {
        match schedule {
            Schedule::Shuffled => Self::Shuffled(Shuffle::new(seed)),
            Schedule::Fifo => Self::Fifo,
            Schedule::Pct { depth, horizon_ms } => Self::Pct(Box::new(Pct::new(seed, depth, horizon_ms))),
        }
    }

    /// Whether a rank depends on nothing but the task and the time, so that it may be asked for later or never.
    #[inline]
    pub(crate) fn is_pure(&self) -> bool {
        matches!(self, Self::Shuffled(_) | Self::Fifo)
    }

    #[inline(always)]
    pub(crate) fn rank(&mut self, task: Contender, now_ns: u64) -> u64 {
        match self {
            Self::Shuffled(shuffle) => shuffle.rank(task, now_ns),
            Self::Fifo => 0,
            Self::Pct(pct) => pct.rank(task.info, now_ns),
            Self::Custom(scheduler) => scheduler.rank(task.info, now_ns),
        }
    }
}

/// The ranks of [`Schedule::Shuffled`].
///
/// A step of a task gets its rank when it is woken, and keeps it until it runs. Each bucket has one of three ways to draw ranks:
///
/// | share | the rank of a step | good at |
/// |---|---|---|
/// | 5/8 | is random | every order. A step stays behind `k` steps of another task with a chance of 1 in `k + 1` |
/// | 1/8 | falls with the task's steps so far, give or take three | short delays. Tasks take turns, which `n` random ranks make them do once in `n!` |
/// | 2/8 | is the same for all steps of the task, and near that of tasks with its identity | long delays. A task and its helpers stay ahead for any number of steps |
///
/// The first is that of Yuan, Yang and Gu: "Partial Order Aware Concurrency Sampling", CAV 2018.
pub(crate) struct Shuffle {
    seed: u64,
    /// The bucket that was ranked last, and its random bits.
    bucket_start_ns: u64,
    salt: u64,
}

impl Shuffle {
    fn new(seed: u64) -> Self {
        let seed = mix(seed, hash_name("schedule"));
        Self { seed, bucket_start_ns: 0, salt: mix(seed, 0) }
    }

    #[inline(always)]
    fn rank(&mut self, task: Contender, now_ns: u64) -> u64 {
        let start_ns = bucket_start_ns(now_ns);
        if start_ns != self.bucket_start_ns {
            self.bucket_start_ns = start_ns;
            self.salt = mix(self.seed, start_ns);
        }

        let random = || mix(self.salt ^ task.instance, task.step);
        match self.salt & 7 {
            0 | 1 => mix(self.salt, task.info.identity) << 32 | mix(self.salt, task.instance) >> 32,
            2 => !(task.step.wrapping_sub(start_ns) << 32).wrapping_add((random() >> 32) * 3),
            _ => random(),
        }
    }
}

/// Probabilistic concurrency testing (Burckhardt, Kothari, Musuvathi, Nagarakatte: "A Randomized Scheduler with
/// Probabilistic Guarantees of Finding Bugs", ASPLOS 2010), in virtual time.
///
/// Each task has a priority for the whole run, a hash of its identity; of the ready tasks the one of the
/// highest runs. At `depth - 1` moments, drawn evenly from the horizon before the run, a priority drops: that of
/// the task which becomes ready first from then on, below all that have none of these drops (to the k-th lowest
/// at the k-th moment drawn). A bug of depth d, one that needs d pairs of events in a certain order, is met by
/// d - 1 well-placed drops. [`Schedule::Shuffled`], which draws a new order in every bucket, meets shallow bugs as
/// soon, and never keeps one task behind all others for long; this one does.
///
/// Differences from the paper: the moments are points in virtual time and not numbers of steps, so that they
/// stay where they are when the program is edited; the guarantee, 1 in (tasks × steps^(depth - 1)), is therefore
/// one over moments at which tasks compete and not over steps. Tasks of one identity share a priority, in their
/// next incarnation too.
#[derive(Clone, Debug)]
pub struct Pct {
    seed: u64,
    /// Later drops, the next one last: time and new priority.
    drops: Vec<(u64, u64)>,
    /// Identities that have dropped, the latest last.
    dropped: Vec<(u64, u64)>,
}

impl Pct {
    /// For the run of `seed`. A depth of 0 or 1 has priorities and no drops.
    pub fn new(seed: u64, depth: u32, horizon_ms: u64) -> Self {
        let mut stream = Stream::derive(seed, "pct drops");
        let horizon_ns = horizon_ms.saturating_mul(1_000_000);
        let mut drops: Vec<_> = (1..depth).map(|k| (stream.range(0, horizon_ns), u64::from(k))).collect();
        drops.compact_sort_by(|one, other| other.cmp(one));
        Self { seed: mix(seed, hash_name("pct priorities")), drops, dropped: Vec::new() }
    }
}

impl Scheduler for Pct {
    fn rank(&mut self, task: TaskInfo, now_ns: u64) -> u64 {
        if let Some((at_ns, priority)) = self.drops.last().copied()
            && at_ns <= now_ns
        {
            self.drops.pop();
            self.dropped.push((task.identity, priority));
        }
        match self.dropped.iter().rev().find(|(identity, _)| *identity == task.identity) {
            Some((_, priority)) => *priority,
            None => mix(self.seed, task.identity) | TOP_BIT,
        }
    }
}

/// Above every priority that has dropped.
const TOP_BIT: u64 = 1 << 63;
