//! One sequence: a new object, some steps, and the oracles.
//!
//! ```text
//!   declaration ──► steps, from a seed or a text ──► oracles ──► everything is dropped ──► sequential order
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `clock` | the runtime's tasks and time, or their absence |
//! | `wakers` | one waker for each call, which so stands for a task |
//! | `world` | the object with its open calls; applies steps |
//! | `declaration` | runs the declaration, which may wait for ever |
//! | `rest` | runs it until nothing happens |
//! | `generate` | draws steps |
//! | `oracles` | judges it after the last step |
//! | `refusal` | which results refuse a call |
//! | `order` | looks for a sequential order of its calls |
//! | `pipes` | draws and applies the steps on pipes, and looks for a missing flush |
//! | `delivery` | checks that what was sent arrives |
//! | `threads` | runs its calls on threads, under `multi_thread` |

#[cfg_attr(not(feature = "tokio"), path = "no_clock.rs")]
pub(crate) mod clock;
mod wakers;
mod world;
mod declaration;
mod rest;
mod generate;
mod oracles;
mod refusal;
mod order;
mod pipes;
mod delivery;
pub(crate) mod threads;

use std::mem::ManuallyDrop;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use self::threads::crew::Crew;
use self::threads::parts::Threads;
use self::world::World;
use crate::alarm::{Alarm, Oracle, Rule};
use crate::counts::{CheckRow, Counts};
use crate::declare::object::Object;
use crate::declare::shared::Shared;
use crate::declare::token::Ledger;
use crate::panics::{self, WatchOfAll};
use crate::random::Random;
use crate::step::Step;
use crate::story::{Line, Listener, Story};

pub(crate) type Declaration =
    dyn for<'a> Fn(&'a mut Object) -> Pin<Box<dyn Future<Output = ()> + 'a>> + Send + Sync;

/// What all sequences of a search have in common.
pub(crate) struct Setup {
    pub(crate) declaration: Box<Declaration>,
    pub(crate) without: Vec<Oracle>,
    pub(crate) most_steps: Option<usize>,
    /// [`Care::ManyTicks`] waits until the runtime has parked so often.
    pub(crate) most_parks: u64,
    /// The real time for which a declaration may wait for another thread.
    pub(crate) time_for_threads: fn() -> Duration,
}

impl Setup {
    pub(crate) fn checks(&self, rule: Rule) -> bool {
        rule.oracle().is_none_or(|oracle| !self.without.contains(&oracle))
    }
}

#[derive(Copy, Clone)]
pub(crate) enum Plan<'a> {
    Seed(u64),
    Steps(&'a [Step], Care),
}

/// How sure the oracles must be that a call waits for ever.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Care {
    /// A later timer could still end it. Most sequences pass, and waiting for all timers would double their time.
    Quick,
    /// No timer of the runtime ends it, unless a periodic task makes the wait for that timer expensive.
    AllTimers,
    /// The same at a much greater expense.
    ManyTicks,
    /// Nor does another thread, within a short real time.
    RealTime,
}

/// The result of a sequence.
#[derive(Clone, Default)]
pub struct Attempt {
    pub story: Vec<Line>,
    pub alarm: Option<Alarm>,
    /// The last lines that the user's code has printed.
    pub output: Vec<String>,
}

impl Attempt {
    /// The steps that took place, with all their choices.
    pub fn steps(&self) -> Vec<Step> {
        self.story.iter().filter_map(Line::own_step).cloned().collect()
    }

    pub(crate) fn fails_like(&self, alarm: &Alarm) -> bool {
        self.alarm.as_ref().is_some_and(|own| own.is_like(alarm))
    }
}

static PROGRESS: AtomicU64 = AtomicU64::new(0);

/// A number that grows as long as the user's code returns.
pub(crate) fn progress() -> u64 {
    PROGRESS.load(Ordering::Relaxed)
}

pub(crate) fn note_progress() {
    PROGRESS.fetch_add(1, Ordering::Relaxed);
}

/// To replace the calls that wait shows some bugs, and cures others, such as a stale waker. So only one seed in this many does it, and
/// a replay runs both ways.
const SEEDS_PER_REPLACING: u64 = 4;

/// The result of one [`World`], with some of its fields.
struct Run {
    attempt: Attempt,
    is_cut_short: bool,
    checks: Vec<CheckRow>,
    is_suspicion: bool,
    could_replace_calls: bool,
}

pub(crate) struct Sequence<'a> {
    pub(crate) setup: &'a Setup,
    pub(crate) counts: &'a mut Counts,
    pub(crate) listener: Option<Listener>,
    /// After a failure, the object stays, and the caller's own task waits for the call that has failed.
    pub(crate) shows_waits: bool,
    /// Only under `multi_thread`.
    pub(crate) crew: Option<Rc<Crew>>,
}

impl Sequence<'_> {
    /// Runs within the caller's runtime.
    pub(crate) async fn run(&mut self, plan: Plan<'_>) -> Attempt {
        let Plan::Seed(seed) = plan else { return self.run_both_ways(plan).await.attempt };

        let mut run = self.run_once(plan, seed % SEEDS_PER_REPLACING == 0).await;
        if run.is_suspicion && self.crew.is_none() {
            run = self.run_both_ways(Plan::Steps(&run.attempt.steps(), Care::AllTimers)).await;
        }

        self.counts.sequences += 1;
        self.counts.cut_short += u64::from(run.is_cut_short);
        run.checks.into_iter().for_each(|row| self.counts.add_check(row));
        run.attempt
    }

    async fn run_both_ways(&mut self, plan: Plan<'_>) -> Run {
        let run = self.run_once(plan, false).await;
        if run.attempt.alarm.is_none() && run.could_replace_calls {
            return self.run_once(plan, true).await;
        }
        run
    }

    async fn run_once(&mut self, plan: Plan<'_>, replaces_calls: bool) -> Run {
        let _watch = self.crew.as_ref().map(|_| WatchOfAll::begin());
        let shared = new_shared(plan, self.listener);
        // After a panic or a double drop, destructors could abort the process, and so hide the first failure.
        let mut world = ManuallyDrop::new(World::new(self.setup, shared.clone(), plan));
        world.replaces_calls = replaces_calls;
        world.shows_waits = self.shows_waits;
        if let Some(crew) = &self.crew {
            world.threads = Some(Threads::new(crew.clone()));
            // No second run can confirm a suspicion.
            world.care = world.care.max(Care::AllTimers);
        }
        let mut of_replay = Counts::default();
        let counts = if matches!(plan, Plan::Seed(_)) { &mut *self.counts } else { &mut of_replay };
        let result = panics::catch(Box::pin(run_and_judge(&mut world, plan, counts))).await;
        world.add_counts_to(counts);

        let is_cut_short = result.as_ref().is_err_and(|alarm| !self.setup.checks(alarm.rule));
        let mut alarm = result.err().filter(|_| !is_cut_short);
        if let Some((alarm, waited)) =
            alarm.as_mut().zip(world.shortened_rest).filter(|it| it.0.rule.needs_rest())
        {
            alarm.note_shortened_rest(waited);
        }
        let waits_for_ever = |alarm: &Alarm| alarm.rule.needs_rest() || alarm.is_hung_declaration();
        if alarm.as_ref().is_some_and(|alarm| waits_for_ever(alarm) && alarm.rule != Rule::Unflushed) {
            world.note_unflushed_bytes();
        }
        let checks = std::mem::take(&mut world.checks);
        let World { is_suspicion, could_replace_calls, .. } = *world;

        if self.shows_waits && alarm.is_some() {
            world.wait_for_failed_call().await;
        } else if !world.is_broken {
            panics::ignore(|| {
                world.drop_object();
                drop(ManuallyDrop::into_inner(world));
            });
        }

        if let Some(crew) = self.crew.as_ref().filter(|_| alarm.is_some() || is_cut_short) {
            crew.dismiss();
        }

        let story = std::mem::take(&mut shared.story.borrow_mut().lines);
        let attempt = Attempt { story, alarm, output: Vec::new() };
        Run { attempt, is_cut_short, checks, is_suspicion, could_replace_calls }
    }
}

fn new_shared(plan: Plan<'_>, listener: Option<Listener>) -> Rc<Shared> {
    let random = match plan {
        Plan::Seed(seed) => Some(Random::new(seed)),
        Plan::Steps(..) => None,
    };
    Rc::new(Shared {
        kinds: Default::default(),
        story: Story::new(listener).into(),
        checks_names: random.is_none(),
        random: random.into(),
        ledger: Ledger::for_new_object(),
        contents: Default::default(),
    })
}

async fn run_and_judge(world: &mut World<'_>, plan: Plan<'_>, counts: &mut Counts) -> Result<(), Alarm> {
    // It stays set if a panic leaves this function.
    world.is_broken = true;
    let result = async {
        world.declare().await?;
        match plan {
            Plan::Seed(_) if world.threads.is_some() => threads::generate::apply_steps(world).await?,
            Plan::Steps(steps, _) if world.threads.is_some() => world.replay_on_threads(steps).await?,
            Plan::Seed(_) => generate::apply_steps(world).await?,
            Plan::Steps(steps, _) => {
                for step in steps {
                    world.apply(step).await?;
                }
            }
        }
        oracles::judge(world, counts).await
    };
    let result = result.await;

    world.is_broken = matches!(&result, Err(Alarm { rule: Rule::Panic | Rule::DroppedTwice, .. }));
    result
}
