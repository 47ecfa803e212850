//! Finds threads of task nodes that a static remembers, such as those of a global pool.
//!
//! Such a thread dies with its node, and no later seed starts another. Nothing within one run need show that, since the thread may poll
//! for its work. So a run that leaves a thread behind at a new [`Site`] becomes a *witness*, and is repeated: a program that does not
//! start the thread again has remembered it. A pool may grow for some seeds, so a failing run repeats the witnesses of the sites that it lacks.
//!
//! Invariant: once such a thread is known, every run of the simulation is `undecided`, and so is every failure of another one in
//! this process. `shared_values` finds threads that are remembered for one run only, and `real_threads` those that no node has started.
//! Neither kind harms another simulation.
//! Not here: the signs of a shared pool within a run (`task/spawned.rs` in crate `sim-process`).

mod process;
pub mod real_threads;
mod shared_values;

use std::backtrace::Backtrace;
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use sim_io::diagnoser::{ThreadCheck, ThreadsOfRun};
use sim_io::simulation::{Core, CoreTimeline};
use sim_ordered::{OrderedMap, OrderedSet};
use sim_runner::isolation::{as_repeat, awaiting_other_runs, isolated};
use sim_runtime::device::{Device, DeviceId};
use sim_runtime::frames::Frames;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, Failure, NEEDS_PROCESS, RunReport};
use sim_runtime::{Handle, Owner, World};
use sim_world::run::{CoreRun, Separation};

use self::process::{Finder, Suspicion};
use self::real_threads::{Contact, Pauses, RealThreads, Signs, with_pauses};
use self::shared_values::{PossibleUser, Starters, with_separate_values};

/// A hash of the stack with which a thread is started.
pub type Site = u64;

/// How a timeline runs again.
#[derive(Copy, Clone)]
enum Repeat {
    Unchanged,
    WithSeparateValues { creator: Owner, separation: Separation, end_ns: u64 },
    WithPauses(Pauses),
}

impl Repeat {
    fn run(self, core: &Core, timeline: &CoreTimeline) -> (RunReport, Census) {
        let core = match self {
            Self::Unchanged => core,
            Self::WithSeparateValues { creator, separation, end_ns } => {
                &with_separate_values(core, creator, separation, end_ns)
            }
            Self::WithPauses(pauses) => &with_pauses(core, pauses),
        };
        let run = |context| {
            let mut threads = None;
            let observe = |world: &mut World| threads = Some(world.handle().device::<StartedThreads>());
            let report = core.run_unchecked(timeline, &context, Box::new(observe));
            (report, threads.expect("the function was called").take().census)
        };
        as_repeat(|| isolated(run))
    }
}

type RunAgain<'a> = &'a dyn Fn(&CoreTimeline, Repeat) -> (RunReport, Census);

/// What the runs of one simulation have found.
#[derive(Default)]
pub(crate) struct Pools {
    state: Mutex<State>,
    suspicion: Suspicion,
    /// Describes the first thread that was not started again.
    remembered: OnceLock<String>,
    real_threads: RealThreads,
}

#[derive(Default)]
struct State {
    backtraces: OrderedMap<Site, Arc<Backtrace>>,
    witnesses: Vec<Arc<Witness>>,
    /// The sites at which those have left threads behind.
    witnessed: OrderedSet<Site>,
    /// A run with separate values has shown that each does not rely on that thread.
    cleared: OrderedSet<PossibleUser>,
    /// Such a run has shown a shared thread. From then on none counts as cleared, so that its seed repeats.
    has_shared_thread: bool,
}

struct Witness {
    timeline: CoreTimeline,
    census: Census,
}

/// The threads of a run.
#[derive(Clone, Default)]
struct Census {
    starts: usize,
    /// How many of each site have not ended by themselves.
    living: OrderedMap<Site, usize>,
    starters: Starters,
    signs: Signs,
}

impl Census {
    fn left_behind(&self) -> impl Iterator<Item = Site> {
        self.living.iter().filter(|(_, count)| **count > 0).map(|(site, _)| *site)
    }

    /// A site that `repeat` lacks. That alone proves nothing, since a recorded run polls its tasks through further functions.
    fn forgotten_in(&self, repeat: &Self) -> Option<Site> {
        self.left_behind().find(|site| repeat.starts < self.starts && !repeat.living.contains_key(site))
    }
}

/// Counts the threads that the task nodes of one run start.
#[derive(Default)]
pub struct StartedThreads {
    pools: OnceCell<Arc<Pools>>,
    census: RefCell<Census>,
    finder: RefCell<Option<Finder>>,
    contact: Rc<Contact>,
}

/// The threads of a run that is over.
struct Counted {
    census: Census,
    finder: Option<Finder>,
}

impl Device for StartedThreads {
    const ID: DeviceId = DeviceId(14);

    fn new(_world: &Handle) -> Self {
        Self::default()
    }

    /// Only a run with separate values sets a timer.
    fn fire(&self, world: &Handle, _token: u64) {
        world.end_run();
    }
}

impl StartedThreads {
    /// A task node starts.
    pub fn note_task_node(world: &Handle) -> Rc<Contact> {
        let this = world.device::<Self>();
        this.pools.get().inspect(|pools| this.contact.note_task_node(&pools.real_threads));
        this.contact.clone()
    }

    /// Describes a thread that the test has started without the seccomp filter of runs, if one lives.
    pub fn unconfined_thread(world: &Handle) -> Option<String> {
        world.device::<Self>().pools.get()?.real_threads.unconfined_thread()
    }

    /// The caller is about to start a thread.
    pub fn note_start(world: &Handle, site: Site) {
        let this = world.device::<Self>();
        let mut census = this.census.borrow_mut();
        let is_first = !census.living.contains_key(&site);
        *census.living.entry(site).or_default() += 1;
        census.starts += 1;
        census.starters.note_start(world.owner(), site);

        let Some(pools) = this.pools.get().filter(|_| is_first) else { return };
        let mut state = pools.state();
        if state.backtraces.contains_key(&site) {
            return;
        }
        state.backtraces.insert(site, Arc::new(Backtrace::force_capture()));
        this.finder.borrow_mut().get_or_insert_with(Finder::new);
    }

    /// Such a thread has ended, while its node lives.
    pub fn note_end(world: &Handle, site: Site) {
        let this = world.device::<Self>();
        let mut census = this.census.borrow_mut();
        census.living.entry(site).and_modify(|living| *living -= 1);
        census.starters.note_end(site);
    }

    /// After the run. A thread that never ends keeps its world, and so this device.
    fn take(&self) -> Counted {
        Counted { census: self.census.take(), finder: self.finder.take() }
    }
}

impl ThreadsOfRun for StartedThreads {
    fn note_end_of_run(&self, world: &Handle, run: &CoreRun, is_test: bool) {
        self.contact.pause_at_end(world.now_ns());
        let mut census = self.census.borrow_mut();
        census.starters.note_nodes(world, run);
        census.signs = self.contact.signs(is_test);
    }

    fn judge(&self, core: &Core, timeline: &CoreTimeline, context: &RunContext, report: &mut RunReport) {
        let counted = self.take();
        // An examination changes the course of a run.
        if !context.is_examined() {
            let pools = self.pools.get().expect("the run was watched");
            pools.judge(timeline, counted, report, &|timeline, how| how.run(core, timeline));
        }
    }
}

impl ThreadCheck for Pools {
    fn note_threads_of_caller(&self) {
        self.real_threads.add_those_of_caller();
    }

    fn watch(self: Arc<Self>, world: &Handle) -> Rc<dyn ThreadsOfRun> {
        let threads = world.device::<StartedThreads>();
        threads.pools.get_or_init(|| self);
        threads
    }
}

impl Pools {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes `report` undecided if the program remembers a thread. `repeat` makes another run of a timeline.
    fn judge(
        &self,
        timeline: &CoreTimeline,
        Counted { census, finder }: Counted,
        report: &mut RunReport,
        repeat: RunAgain<'_>,
    ) {
        let new_witness = self.add_witness(timeline, &census);

        let is_refused = report.findings.first().is_some_and(|failure| failure.property == NEEDS_PROCESS);
        match new_witness {
            // A node that was refused stands still, maybe with a lock that a second run would need.
            Some(_) if is_refused => self.suspicion.raise(),
            Some(witness) => self.repeat(&witness, repeat),
            None => {}
        }
        drop(finder);

        if report.findings.category().is_failure() {
            Finder::await_all();
            let witnesses = self.state().witnesses.clone();
            let has_other_threads = |witness: &&Arc<Witness>| {
                witness.census.left_behind().any(|site| !census.living.contains_key(&site))
            };
            witnesses.iter().filter(has_other_threads).for_each(|witness| self.repeat(witness, repeat));
        }
        let of_static = self.remembered.get().cloned().or_else(|| self.doubt(report));
        let probe = |pauses| repeat(timeline, Repeat::WithPauses(pauses)).0;
        let of_others = || {
            self.real_threads.evidence(census.signs, report, &probe).or_else(|| {
                let evidence = self.shared_thread(timeline, &census.starters, report, repeat)?;
                Some(evidence + &note_of_failure(report).unwrap_or_default())
            })
        };
        if let Some(evidence) = of_static.or_else(|| if is_refused { None } else { of_others() }) {
            let failure = Failure::new(Category::Undecided, NEEDS_PROCESS, "remembered thread", evidence);
            report.findings.failures = vec![failure.at(report.virtual_ns, report.records)];
        }
    }

    /// Says that a thread of another simulation may have caused the failure in `report`, if so.
    fn doubt(&self, report: &RunReport) -> Option<String> {
        let failure = report.findings.first().filter(|failure| failure.category.is_failure())?;
        self.suspicion.is_raised_elsewhere().then(|| {
            format!(
                "another `Simulation` of this process is undecided, and a static may remember its dead threads. They can be the \
                 cause of this failure: {}: {}\n  \
                 help: run this test alone, or give it a process of its own with `#[sim_tokio::test]`",
                failure.property, failure.evidence
            )
        })
    }

    /// `None` unless the run is the first to leave a thread behind at some site.
    fn add_witness(&self, timeline: &CoreTimeline, census: &Census) -> Option<Arc<Witness>> {
        census.left_behind().find(|site| !self.state().witnessed.contains(site))?;

        let witness = Arc::new(Witness { timeline: timeline.clone(), census: census.clone() });
        let mut state = self.state();
        state.witnessed.extend(census.left_behind());
        state.witnesses.push(witness.clone());
        Some(witness)
    }

    /// Describes a thread that the nodes of this run share through a value. A passing run is repeated only for a new possible user.
    fn shared_thread(
        &self,
        timeline: &CoreTimeline,
        starters: &Starters,
        report: &RunReport,
        repeat: RunAgain<'_>,
    ) -> Option<String> {
        let failure = report.findings.first().filter(|failure| failure.category.is_failure());
        // A failure can have kept a node from starting its own thread within the same instant.
        let end_ns = report.virtual_ns.saturating_add(u64::from(failure.is_none()));
        let mut separate_runs = OrderedMap::new();

        starters.sole_threads().find_map(|thread| {
            let users = starters.possible_users(thread);
            let is_cleared = {
                let state = self.state();
                failure.is_none() && !state.has_shared_thread && users.is_subset(&state.cleared)
            };
            if users.is_empty() || is_cleared {
                return None;
            }

            let creator = thread.creator;
            let evidence = starters.separations().enumerate().find_map(|(number, separation)| {
                let how = Repeat::WithSeparateValues { creator, separation, end_ns };
                let separate = separate_runs
                    .entry((creator, number))
                    .or_insert_with(|| repeat(timeline, how).1.starters);
                starters.evidence(thread, separate, &|site| self.line_of(site))
            });

            let mut state = self.state();
            state.has_shared_thread |= evidence.is_some();
            state.cleared.extend(users.iter().copied());
            evidence
        })
    }

    fn line_of(&self, site: Site) -> Option<String> {
        let backtrace = self.state().backtraces[&site].clone();
        awaiting_other_runs(|| Frames::line_of_caller(&backtrace.to_string()))
    }

    fn repeat(&self, witness: &Witness, repeat: RunAgain<'_>) {
        if self.remembered.get().is_some() {
            return;
        }
        let Some(site) = witness.census.forgotten_in(&repeat(&witness.timeline, Repeat::Unchanged).1) else {
            return;
        };
        self.suspicion.raise();

        let place = self.line_of(site).map(|line| format!(", at {line}")).unwrap_or_default();
        self.remembered.get_or_init(|| {
            format!(
                "a node starts a thread in seed {}{place}, but not when that seed is repeated. So a static remembers a thread that \
                 dies with its node, as a global pool does\n  \
                 help: give each start of a node its own threads and pools, or use `on_tokio` in place of `on_tokio_task`",
                witness.timeline.seed
            )
        });
    }
}

fn note_of_failure(report: &RunReport) -> Option<String> {
    let failure = report.findings.first().filter(|it| it.category.is_failure())?;
    // The list of all that waits in a stuck run would hide the rest.
    let details = if failure.category == Category::Stuck { "the run is stuck" } else { &failure.evidence };
    Some(format!("\n  note: that may have caused this failure: {}: {details}", failure.property))
}
