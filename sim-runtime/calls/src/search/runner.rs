//! Where sequences run.

use std::ops::RangeInclusive;
use std::rc::Rc;

use super::parent::Workers;
use crate::alarm::Alarm;
use crate::counts::Counts;
use crate::sequence::threads::crew::Crew;
use crate::sequence::{Attempt, Care, Plan, Sequence, Setup, clock};
use crate::step::Step;
use crate::story::Listener;

pub(super) enum Runner<'a> {
    /// In another process, which may hang or crash.
    Workers(Box<Workers>),
    /// On this thread, each on a runtime of its own.
    Here(&'a Setup),
    /// On the runtime of a simulated node. Under `multi_thread`, a crew runs the calls.
    #[cfg_attr(not(feature = "tokio"), expect(dead_code, reason = "a node needs tokio"))]
    Node(&'a Setup, Option<Listener>, Option<Rc<Crew>>),
    /// In the simulations of a store's crash test.
    #[cfg_attr(not(feature = "stores"), expect(dead_code, reason = "only `parts` makes one"))]
    Store(&'a mut dyn Sequences),
}

/// Runs the sequences of a store.
pub trait Sequences {
    /// Runs the sequences of `seed`, and returns one for each of their alarms.
    fn search(&mut self, seed: u64) -> Vec<Attempt>;

    /// Runs `steps` with each crash point that they allow, until one fails. The shrinker says which alarm it `wants`.
    fn replay(&mut self, steps: &[Step], wants: Option<&Alarm>) -> Attempt;

    /// The same for a story that will be shown, with all that explains it.
    fn explain(&mut self, steps: &[Step], alarm: &Alarm) -> Attempt;

    /// Whether the search may begin another seed.
    fn may_search(&self) -> bool;

    /// Whether the shrinker may try another candidate for `alarm`.
    fn may_shrink(&self, alarm: &Alarm) -> bool;
}

/// The simulator limits the work of a test. So each part of a search begins no sequence after so many parks of its runtime.
#[derive(Copy, Clone)]
pub(super) enum Budget {
    Search = 4_000,
    Shrinking = 14_000,
}

impl Runner<'_> {
    /// Takes some of the `seeds`, and returns those that fail.
    pub(super) async fn search(
        &mut self,
        seeds: &mut RangeInclusive<u64>,
        counts: &mut Counts,
    ) -> Vec<(u64, Attempt)> {
        if let Self::Workers(workers) = self {
            return workers.search(seeds, counts);
        }
        let Some(seed) = seeds.next() else { return Vec::new() };
        if let Self::Store(store) = self {
            counts.sequences += 1;
            return store.search(seed).into_iter().map(|attempt| (seed, attempt)).collect();
        }
        let attempt = self.run(Plan::Seed(seed), counts).await;
        if attempt.alarm.is_some() { vec![(seed, attempt)] } else { Vec::new() }
    }

    pub(super) async fn replay(&mut self, steps: &[Step]) -> Attempt {
        self.run(Plan::Steps(steps, Care::AllTimers), &mut Counts::default()).await
    }

    /// The same for a shrinker. The steps of a store stand for many runs, which may raise different alarms.
    pub(super) async fn replay_for(&mut self, steps: &[Step], alarm: &Alarm) -> Attempt {
        match self {
            Self::Store(store) => store.replay(steps, Some(alarm)),
            _ => self.replay(steps).await,
        }
    }

    /// A replay that owes nothing to earlier sequences, or to a lack of real time.
    pub(super) async fn confirm(&mut self, steps: &[Step], care: Care) -> Attempt {
        match self {
            Self::Workers(workers) => workers.confirm(steps, care),
            _ => self.run(Plan::Steps(steps, care), &mut Counts::default()).await,
        }
    }

    pub(super) async fn run(&mut self, plan: Plan<'_>, counts: &mut Counts) -> Attempt {
        match self {
            Self::Workers(workers) => workers.run(plan, counts),
            Self::Here(setup) => run_here(setup, plan, counts, None),
            Self::Node(setup, listener, crew) => {
                Sequence { setup, counts, listener: *listener, shows_waits: false, crew: crew.clone() }
                    .run(plan)
                    .await
            }
            Self::Store(store) => match plan {
                Plan::Steps(steps, _) => store.replay(steps, None),
                Plan::Seed(_) => unreachable!("only a hang in real time repeats a seed"),
            },
        }
    }

    pub(super) fn is_simulated(&self) -> bool {
        !matches!(self, Self::Workers(_) | Self::Here(_))
    }

    /// Whether the speed of the machine has decided where the latest [`search`](Self::search) has stopped.
    pub(super) fn is_within_batch(&self) -> bool {
        matches!(self, Self::Workers(workers) if workers.is_within_batch())
    }

    pub(super) fn has_threads(&self) -> bool {
        matches!(self, Self::Node(.., Some(_)))
    }

    pub(super) fn has(&self, budget: Budget) -> bool {
        match self {
            Self::Store(store) => store.may_search(),
            _ => !self.is_simulated() || clock::parks() < budget as u64,
        }
    }

    pub(super) fn may_shrink(&self, alarm: &Alarm) -> bool {
        match self {
            Self::Store(store) => store.may_shrink(alarm),
            _ => self.has(Budget::Shrinking),
        }
    }

    /// See [`Workers::allow_more_time`].
    pub(super) fn allow_more_time(&mut self) -> bool {
        match self {
            Self::Workers(workers) => workers.allow_more_time(),
            _ => false,
        }
    }
}

pub(super) fn run_here(
    setup: &Setup,
    plan: Plan<'_>,
    counts: &mut Counts,
    listener: Option<Listener>,
) -> Attempt {
    let mut sequence = Sequence { setup, counts, listener, shows_waits: false, crew: None };
    // Without the box, an unoptimised build copies the future at each function that it passes through.
    clock::block_on(Box::pin(sequence.run(plan)))
}
