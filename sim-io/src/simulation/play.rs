//! One run: builds the world, and leads it through its phases.
//!
//! ```text
//!   boot all ──► nemesis ──► heal, repair ──► workloads finish ──► processes settle ──► end
//!                faults      recovery                              settling
//! ```

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use sim_ordered::OrderedSet;
use sim_runner::isolation::isolated;
use sim_runner::scenario::Scenario;
use sim_runtime::check::{Check, CheckHandle, Reason, State};
use sim_runtime::decision::check_fail_points;
use sim_runtime::observer::RunContext;
use sim_runtime::remark::Topic;
use sim_runtime::sync::Notify;
use sim_runtime::time::{Instant, sleep};
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::{Handle, NodeId, Options, World, waiting_loops};
use sim_world::circumstances::{Circumstances, Current};
use sim_world::holds::{FunctionSite, Holds, Shift};
use sim_world::nemesis::scripted::Script;
use sim_world::nemesis::{self, Begun, Deploy, OutageWatch};

use super::core::Pacer;
use super::operator::Operator;
use super::scripts::HostScript;
use super::stored::StoredForm;
use super::throughput::Comparison;
use super::{
    Core, CoreRecorded, CoreRun, CoreTimeline, Distance, MS, Node, Parameters, Phase, PhaseHook, Quorum,
    Readiness, Run, Simulation, SimulationTimeline, check, erase_timeline, idle, lasting, typed_timeline,
};
use crate::config::configure_devices;
use crate::diagnoser::ThreadsOfRun;
use crate::net::Net;
use crate::plan::{Plan, Table};
use crate::run::{Prober, WorkloadWatch};
use crate::story::{Recording, Tape};

/// Counts the workloads that finished.
const FINISHED: &str = "workloads finished";
sim_runtime::declare_counters!(Nodes: FINISHED);

const COPIES_ENDED: &str = "second copies of a process that ended with an error";

/// The check of a program that declares none.
const RUNS_TO_ITS_END: &str = "the program runs to its end";

/// A world with its observers, and without nodes.
struct BuiltWorld {
    world: World,
    run: CoreRun,
    deploy: Rc<Deploy>,
    recording: Option<Recording>,
    /// The check [`RUNS_TO_ITS_END`], if the observers have declared no other.
    only_check: Option<CheckHandle>,
    comparison: Option<Rc<Comparison>>,
}

/// A run that is over.
#[derive(Debug)]
pub struct Recorded<P = ()> {
    /// The timeline that was run.
    pub timeline: SimulationTimeline<P>,
    /// The verdict and all that was counted.
    pub report: RunReport,
    /// Everything that happened; empty when the run was not recorded.
    pub tape: Tape,
    /// The run with its shared values.
    pub run: Run<P>,
    /// The faults as they struck.
    pub(super) struck: Plan,
    /// The checks that had not judged yet when a timeline without a recovery ended.
    pub(super) cut_off: Vec<String>,
    pub(super) stored_form: Option<StoredForm>,
}

impl<P> Recorded<P> {
    /// The same with another type of parameters.
    pub(super) fn with<Q>(self, timeline: SimulationTimeline<Q>, run: Run<Q>) -> Recorded<Q> {
        Recorded {
            timeline,
            report: self.report,
            tape: self.tape,
            run,
            struck: self.struck,
            cut_off: self.cut_off,
            stored_form: self.stored_form,
        }
    }
}

impl CoreRecorded {
    pub(super) fn typed<P: Parameters>(self) -> Recorded<P> {
        let (timeline, run) = (typed_timeline(&self.timeline), self.run.typed());
        self.with(timeline, run)
    }
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Runs a timeline under the eyes of another observer, which must change nothing.
    pub fn run_observed(
        &self,
        timeline: &SimulationTimeline<P>,
        observe: impl FnOnce(&mut World) + Send,
    ) -> RunReport {
        self.core.run_observed(&erase_timeline(timeline), Box::new(observe))
    }
}

impl Core {
    /// See [`Simulation::run_observed`].
    pub fn run_observed(
        &self,
        timeline: &CoreTimeline,
        observe: Box<dyn FnOnce(&mut World) + Send + '_>,
    ) -> RunReport {
        isolated(|context| self.run_observed_in(timeline, &context, observe))
    }

    /// The same on this thread, so that `observe` can keep parts of the world.
    pub fn run_observed_in(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        observe: Box<dyn FnOnce(&mut World) + '_>,
    ) -> RunReport {
        self.play(timeline, context, false, observe).report
    }

    /// Records a timeline in the context that `prepare` makes, and calls `read` on the thread of its last run.
    pub(super) fn record_in<S, T: Send>(
        &self,
        timeline: &CoreTimeline,
        prepare: &(dyn Fn(RunContext) -> (RunContext, S) + Sync),
        read: impl FnOnce(CoreRecorded, S) -> T + Send,
    ) -> T {
        let mut read = Some(read);
        loop {
            let result = isolated(|context| {
                let (context, state) = prepare(context);
                let recorded = self.play(timeline, &context, true, Box::new(|_| {}));
                let read = read.take_if(|_| !waiting_loops::has_found(&recorded.report))?;
                Some(read(recorded, state))
            });
            if let Some(result) = result {
                return result;
            }
        }
    }

    /// The checks that the run of `seed` declares before its first step. No node is started.
    pub fn declared_checks(&self, seed: u64) -> Vec<Check> {
        let timeline = self.timeline(seed);
        isolated(|context| self.build_world(&timeline, &context, false).world.handle().declared_checks())
    }

    fn build_world(&self, timeline: &CoreTimeline, context: &RunContext, is_recorded: bool) -> BuiltWorld {
        let config = &timeline.config;
        let run = CoreRun::new(
            config.clone(),
            self.node_names.as_ref().map(|names| names(config)).unwrap_or_default(),
        );
        run.make_current();
        let from_ns = timeline.plan.heal_at_ns.max(config.work_from_ms.saturating_mul(MS));
        let from_ns = from_ns.saturating_add(self.longest_comparison_ns(timeline));
        let deploy = Rc::new(Deploy::new(self.shutdown_grace));
        let watch = WorkloadWatch::new(run.clone(), from_ns, deploy.clone());
        let options = Options {
            overrides: timeline.overrides.clone(),
            schedule: config.schedule,
            hold_per_million: config.hold_per_million,
            long_hold_per_million: config.long_hold_per_million,
            fail_points: self.choices.permits_fail_points(config),
            keep_trace: is_recorded,
            panic_ends_run: self.panic_ends_run,
            limit_ns: watch.limit_ns(),
            ..Options::default()
        };
        let mut world = context.world(timeline.seed, options);
        let circumstances = Circumstances::of(&timeline.overrides);
        if let Some(time) = circumstances.start.or(self.start_time) {
            world.handle().set_start_time(time);
        }
        world.handle().use_waiting_loops(self.found_loops());
        self.custom_faults.install(&world.handle(), &run);
        if self.choices.has_fail_points() && !self.is_calm {
            let crates = self.asserting.iter().chain(&self.crates_of_test).copied();
            world.handle().list_fail_points(&Vec::from_iter(crates));
        }
        let nodes = (1..=config.processes.saturating_add(config.workloads)).map(NodeId);
        let names = nodes.map(|node| (node, run.node_name(node))).collect();
        Script::of(&world.handle()).introduce(names, config.processes);
        let holds = Holds::of(&world.handle());
        holds.focus.replace(FunctionSite::all_in(&timeline.overrides));
        holds.shifts.replace(Shift::all_in(&timeline.overrides));
        Current::of(&world.handle()).given.replace(circumstances);
        self.allow_twins(&run);
        if self.node_names.is_some() {
            let run = run.clone();
            world.handle().describe_nodes(move |node, summary| summary.name = run.node_name(node));
        }
        let recording = is_recorded.then(|| Recording::start(&mut world));
        self.observers.iter().for_each(|observer| observer(&run, &mut world));
        world.attach(watch);

        let has_checks = !world.handle().declared_checks().is_empty();
        let only_check = (!has_checks).then(|| world.handle().check(RUNS_TO_ITS_END));
        self.scripts.iter().for_each(|script| _ = script.check(&world.handle()));
        let comparison = self.prepare_comparison(timeline, &run, &mut world).map(Rc::new);
        self.rules.mark_checks(&world.handle());
        BuiltWorld { world, run, deploy, recording, only_check, comparison }
    }

    /// Runs a timeline; `is_recorded` says whether everything is kept for a story.
    pub(super) fn play(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        is_recorded: bool,
        observe: Box<dyn FnOnce(&mut World) + '_>,
    ) -> CoreRecorded {
        let (mut recorded, threads) = self.play_once(timeline, context, is_recorded, observe);
        if let Some(threads) = threads {
            threads.judge(self, timeline, context, &mut recorded.report);
        }
        recorded
    }

    /// [`Core::run_observed_in`] for the repeats that the check of threads makes, which are not checked in turn.
    pub fn run_unchecked(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        observe: Box<dyn FnOnce(&mut World) + '_>,
    ) -> RunReport {
        self.play_once(timeline, context, false, observe).0.report
    }

    fn play_once(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        is_recorded: bool,
        observe: Box<dyn FnOnce(&mut World) + '_>,
    ) -> (CoreRecorded, Option<Rc<dyn ThreadsOfRun>>) {
        let table = self.custom_faults.table.clone();
        if let Err(why) = check::custom_faults(timeline, &table).and(check_fail_points(&timeline.overrides)) {
            panic!("invalid timeline: {why}");
        }
        let config = &timeline.config;
        let BuiltWorld { mut world, run, deploy, recording, only_check, comparison } =
            self.build_world(timeline, context, is_recorded);
        observe(&mut world);
        self.pass_on_interim_reports(&world.handle(), context);
        let threads = self.thread_check.clone().map(|check| check.watch(&world.handle()));

        let operator = Rc::new(Operator::new(run.clone()));
        // Digests have the records of the faults that stand for parameters.
        let plan = self.encoded(timeline).plan;
        let probes = self.probes.clone().filter(|_| plan.is_probed());
        let prober = probes.map(|probes| Prober::new(probes, run.clone()));
        let unfinished = self.add_nodes(&world.handle(), &run, &operator, prober.is_some());
        configure_devices(&world.handle(), run.config());
        super::old_datagrams::prepare(&world.handle(), &plan);
        let begun = Begun::default();
        let director = Director {
            run: run.clone(),
            operator,
            prober,
            unfinished,
            begun: begun.clone(),
            scripts: self.scripts.clone(),
            phase_hook: self.phase_hook.clone(),
            distance: self.distance.clone(),
            readiness: self.readiness.clone(),
            last_check_of_facts: self.last_check_of_facts.clone(),
            pacing: self.pacing.clone(),
            quorum: self.quorum.clone(),
            comparison: comparison.clone(),
            may_drop_futures: !self.is_calm,
        };
        let planned = plan.clone();
        let has_ended = world.run(async move { director.lead(plan, table, deploy).await }).is_some();
        if let Some(check) = only_check {
            // The program may have ended the run itself. Any other early end is a failure.
            check.held((has_ended || !world.handle().has_failures()).into(), "run");
        }
        self.note_unjudged_facts(&world.handle());
        let mut struck = begun.in_place_of(planned);
        if self.is_test {
            self.check_strikes(&world.handle(), timeline, &struck);
            self.check_marked_futures(&world.handle());
        }
        let scripted = Script::of(&world.handle()).struck(world.handle().now_ns());
        let sample = world.handle().device::<Net>().take_sample();
        let traffic = (sample.count, self.in_words().frequent(sample.messages.into()));
        if let Some(threads) = &threads {
            threads.note_end_of_run(&world.handle(), &run, self.is_test);
        }
        let mut report = world.finish();
        report.findings.traffic = traffic;
        self.rules.apply(&mut report.findings);
        let mut cut_off = Vec::new();
        if !config.recovers {
            let is_open = |check: &Check| matches!(check.state, State::Undecided(Reason::NotReached, _));
            cut_off.extend(report.findings.checks().into_iter().filter(is_open).map(|check| check.name));
            report.findings.excuse_early_end();
        }
        idle::judge(&mut report, config.processes.saturating_add(config.workloads));
        self.known.mark(&mut report, run.phase() == Phase::End);
        self.remember_lead(timeline, &report);
        let faults = || {
            let mut all = struck.faults.clone();
            all.extend(scripted);
            all.extend(comparison.iter().flat_map(|comparison| comparison.struck()));
            all
        };
        let tape = recording.map(|recording| recording.into_tape(faults())).unwrap_or_default();
        if self.stored_form.is_some() {
            let planned = OrderedSet::from_iter(timeline.plan.faults.iter().map(|planned| planned.id));
            struck.faults.retain(|fault| planned.contains(&fault.id));
        }
        let stored_form = self.stored_form.clone();
        (Recorded { timeline: timeline.clone(), report, tape, run, struck, cut_off, stored_form }, threads)
    }

    /// Gives each interim report the verdict that the run would have if it ended then.
    fn pass_on_interim_reports(&self, world: &Handle, context: &RunContext) {
        let Some(listener) = context.interim_listener() else { return };
        let known = self.known.clone();
        let rules = self.rules.clone();

        world.report_interim_to(Box::new(move |mut report| {
            rules.apply(&mut report.findings);
            known.mark(&mut report, false);
            listener(report);
        }));
    }

    fn add_nodes(
        &self,
        world: &Handle,
        run: &CoreRun,
        operator: &Rc<Operator>,
        has_probes: bool,
    ) -> Rc<Unfinished> {
        let config = run.config();
        #[cfg(target_os = "linux")]
        let statics = self.watch_statics(config);
        let node = move |world: &Handle, id: NodeId, run: &CoreRun| {
            #[cfg(target_os = "linux")]
            statics.inspect(|statics| statics.note_start(world, id));
            Node { id, incarnation: world.incarnation(id), run: run.clone() }
        };
        for id in run.processes() {
            let (process, run, operator) = (self.process.clone(), run.clone(), operator.clone());
            world.add_node_from(self.places.processes, &format!("process {}", id.0), move || {
                let world = Handle::current();
                let is_copy = world.copies(id) > 0;
                let main = process(node(&world, id, &run));
                let operator = operator.clone();
                async move {
                    let error = main.await;
                    note_returned(id, error.as_ref());
                    match error {
                        // A second copy is right to end where the first has locked its files or ports.
                        Some(_) if is_copy => Handle::current().count(COPIES_ENDED, 1),
                        Some(error) => operator.process_failed(id, &error),
                        None => {}
                    }
                }
            });
        }
        let unfinished =
            Rc::new(Unfinished { workloads: Cell::new(config.workloads), one_less: Notify::new() });
        if config.workloads > 0 {
            world.count(FINISHED, 0);
        }
        let begins = Duration::from_millis(config.work_from_ms);
        for number in 1..=config.workloads {
            let (workload, run, unfinished) = (self.workload.clone(), run.clone(), unfinished.clone());
            let id = NodeId(config.processes + number);
            let name = format!("workload {number}");
            let added = world.add_node_from(self.places.workloads, &name, move || {
                let (workload, run, unfinished) = (workload.clone(), run.clone(), unfinished.clone());
                let is_copy = Handle::current().copies(id) > 0;
                async move {
                    let world = Handle::current();
                    // Of a client that is started again, only what is left.
                    let left = begins.saturating_sub(Duration::from_nanos(world.now_ns()));
                    if !left.is_zero() {
                        sleep(left).await;
                    }
                    let error = workload(node(&world, id, &run)).await;
                    note_returned(id, error.as_ref());
                    if is_copy {
                        // The workload is finished when its first copy is.
                        return error.into_iter().for_each(|_| world.count(COPIES_ENDED, 1));
                    }
                    if let Some(error) = error {
                        world.fail_for_error("a workload failed", format!("{id} returned {error}"));
                    }
                    if has_probes {
                        // They need its node.
                        run.until(Phase::Recovery).await;
                    }
                    world.count(FINISHED, 1);
                    unfinished.remove_one();
                }
            });
            world.expect_end_of(added);
        }
        unfinished
    }
}

fn note_returned(id: NodeId, error: Option<&String>) {
    let world = Handle::current();
    world.note_output("returned", || format!("{id}: {error:?}"));
    if let Some(error) = error {
        world.remark(Topic::Error, &|| {
            format!("exited with an error: {}", error.lines().next().unwrap_or_default())
        });
    }
}

/// Workloads that have not finished.
struct Unfinished {
    workloads: Cell<u16>,
    one_less: Notify,
}

impl Unfinished {
    fn remove_one(&self) {
        self.workloads.set(self.workloads.get() - 1);
        self.one_less.notify_one();
    }

    /// Calls `on_change` whenever one has finished.
    async fn none_is_left(&self, on_change: impl Fn()) {
        while self.workloads.get() > 0 {
            self.one_less.notified().await;
            on_change();
        }
    }
}

/// Leads a run through its phases.
struct Director {
    run: CoreRun,
    operator: Rc<Operator>,
    prober: Option<Rc<Prober>>,
    unfinished: Rc<Unfinished>,
    begun: Begun,
    scripts: Vec<HostScript>,
    phase_hook: Option<PhaseHook>,
    distance: Option<Distance>,
    readiness: Option<Readiness>,
    last_check_of_facts: Option<Readiness>,
    pacing: Option<Pacer>,
    quorum: Quorum,
    comparison: Option<Rc<Comparison>>,
    may_drop_futures: bool,
}

impl Director {
    async fn lead(self, mut plan: Plan, table: Table, deploy: Rc<Deploy>) {
        let world = Handle::current();
        if let Some(comparison) = &self.comparison {
            comparison.note_start();
        }
        world.permit_cancellation(self.may_drop_futures);
        (1..world.node_count()).for_each(|id| world.boot(NodeId(id)));
        if let Some(ready) = &self.readiness {
            world.permit_cancellation(false);
            ready(self.run.clone()).await;
            world.permit_cancellation(self.may_drop_futures);
            if world.now_ns() >= plan.heal_at_ns {
                plan.faults.clear();
            }
        }
        self.prober.iter().for_each(Prober::start);
        let outages = self.prober.clone().map(|prober| prober as Rc<dyn OutageWatch>);
        let strikes_clients = self.run.config().faults.clients_struck_per_million > 0;
        let pacing = self.pacing.as_ref().map(|pacing| pacing(&self.run)).unwrap_or_default();
        let scripts: Vec<_> = self.scripts.iter().map(|script| (script, script.start(&self.run))).collect();
        nemesis::run_full(plan, table, deploy, self.begun.clone(), outages, strikes_clients, pacing).await;
        scripts.iter().for_each(|(script, task)| script.stop(task));
        world.permit_cancellation(false);
        if !self.run.config().recovers {
            return;
        }
        let end_scripted_faults = || Script::of(&world).repair(&world);
        end_scripted_faults();
        self.operator.repair_disks();
        if let Some(comparison) = &self.comparison {
            comparison.carry_out().await;
        }
        lasting::begin(&self.run, &self.quorum);
        self.begin(Phase::Recovery);
        self.unfinished.none_is_left(end_scripted_faults).await;
        self.begin(Phase::Settling);
        if self.run.config().settle_ms > 0 {
            sleep(Duration::from_millis(self.run.config().settle_ms)).await;
        }
        if let Some(distance) = &self.distance {
            self.settle(distance).await;
        }
        if let Some(check) = &self.last_check_of_facts {
            check(self.run.clone()).await;
        }
        self.begin(Phase::End);
    }

    fn begin(&self, phase: Phase) {
        self.run.begin(phase);
        if let Some(hook) = &self.phase_hook {
            hook(&self.run, phase);
        }
    }

    async fn settle(&self, distance: &Distance) {
        const LOOK_EVERY: Duration = Duration::from_millis(20);
        // Stored fingerprints and `known` patterns have these words.
        const SHAPE: &str = "left and none fewer for";
        let grace = Duration::from_millis(self.run.config().grace_ms);
        let ((mut least, mut steps), mut since) = (distance(&self.run), Instant::now());
        while least > 0 {
            if since.elapsed() >= grace {
                let evidence = format!(
                    "the servers do not catch up after the workload has ended: their lag has stayed at {least} for {grace:?}"
                );
                return Handle::current().fail(Category::Stuck, "settling", SHAPE, evidence);
            }
            sleep(LOOK_EVERY).await;
            let (left, steps_now) = distance(&self.run);
            if left < least || steps_now > steps {
                (least, steps, since) = (least.min(left), steps_now, Instant::now());
            }
        }
    }
}
