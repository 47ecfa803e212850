//! The story of a run of any program: recorded, explained, drawn.
//!
//! ```text
//!   timeline ──record──► Recorded ──Plain, reader of messages──► entries, proof ──run without each fault──► lines
//! ```
//!
//! Not here: what is told, and in which words (`crate::story`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use sim_runner::callers::{callers_at, of_panics};
use sim_runner::hang::{self, Examiner, View};
use sim_runner::isolation::{as_repeat, isolated};
use sim_runner::overrun::{self, Cutoff};
use sim_runner::scenario::{Scenario, run_in};
use sim_runner::shrink;
use sim_runtime::counter::Counter;
use sim_runtime::decision::DecisionKind;
use sim_runtime::details::Stall;
use sim_runtime::observer::RunContext;
use sim_runtime::trace::{NodeDown, Payload};
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::{Handle, NodeId, World};

use super::core::{ReadRun, TellState};
use super::struck::Struck;
use super::{
    Core, CoreConfig, CoreRecorded, CoreTimeline, Parameters, Recorded, Simulation, SimulationConfig,
    SimulationTimeline, erase_timeline, typed_timeline,
};
use crate::checks::KeptOperations;
use crate::diagnoser::Diagnoser;
use crate::plan::{self, FaultKind};
use crate::story::code::Code;
use crate::story::diagnosis::{Case, Reruns, Subject, note_answers};
use crate::story::necessity::explain;
use crate::story::operations::note_operations;
use crate::story::suspects::{Suspects, is_about_recovery};
use crate::story::traffic::decode_sessions;
use crate::story::{
    Cause, Framing, Outline, Plain, Proof, Reads, Removable, Rerun, Story, Tape, TimelineEntries, removable,
};

/// A run of node processes with at least so many steps or records can take a second or more.
const COSTLY_STEPS: u64 = 2_000;
/// Such a run is repeated without at most so many faults and conditions, unless it was shrunk.
const MOST_TRIED: usize = 4;

impl<P: Parameters> Simulation<P> {
    /// What its messages say in words, for explanations: datagrams, and the messages of streams. Text, HTTP/1 and frames that begin with
    /// their length are recognised in a stream without help; a message is given without that length. With `sim-tokio` or `sim-process`,
    /// so are the protocols of PostgreSQL, MySQL and Redis.
    #[must_use]
    pub fn reading(mut self, message: Reads) -> Self {
        self.core.reads = Some(message);
        self
    }

    /// How long the first message of a stream is, its header included, where it is complete: for explanations of programs whose
    /// streams are not recognised.
    #[must_use]
    pub fn framing(mut self, first_message: Framing) -> Self {
        self.core.framing = Some(first_message);
        self
    }

    /// Names the processes and workloads, for explanations, pages and [`Run::node_name`](super::Run::node_name). The names change nothing
    /// in a run. The function gets the configuration, because shrinking removes nodes and numbers the others anew.
    ///
    /// ```
    /// # use sim_io::simulation::Simulation;
    /// let simulation = Simulation::new("shop").node_names(|config, node| match node.0.saturating_sub(config.processes) {
    ///     0 => format!("store-{}", node.0),
    ///     client => format!("client-{client}"),
    /// });
    /// ```
    #[must_use]
    pub fn node_names(
        mut self,
        name: impl Fn(&SimulationConfig<P>, NodeId) -> String + Send + Sync + 'static,
    ) -> Self {
        self.core.node_names = Some(Arc::new(move |config| {
            let (nodes, config) = (1..=config.processes.saturating_add(config.workloads), config.typed());
            nodes.map(NodeId).map(|node| (node, name(&config, node))).collect()
        }));
        self
    }

    /// The explanation of a run in the program's own words, in place of the usual ones. Programs write it with a
    /// [`crate::story::Program`], which knows their records.
    #[must_use]
    pub fn story(mut self, read: impl Fn(&Recorded<P>) -> Story + Send + Sync + 'static) -> Self {
        self.core.story = Some(reader(read));
        self
    }

    /// Lets the program name the cause of a failure: the nodes that are stuck, or the records at which a wrong state was produced.
    ///
    /// `find` is called for each failing run that is explained. Without a cause, the explanation goes by the tasks that are blocked, and by
    /// the records that the invariant has named.
    ///
    /// ```
    /// # use sim_io::{Simulation, story::Cause};
    /// let simulation = Simulation::new("queue").cause(|run| {
    ///     let full = run.tape.events.iter().rfind(|event| event.name == "queue is full")?;
    ///     Some(Cause::new(format!("{} does not empty its queue.", full.node)).stuck([full.node]).in_task("consumer"))
    /// });
    /// ```
    #[must_use]
    pub fn cause(mut self, find: impl Fn(&Recorded<P>) -> Option<Cause> + Send + Sync + 'static) -> Self {
        self.core.find_cause = Some(reader(find));
        self
    }

    /// Runs a timeline and returns its report and its explanation: events, messages, crashes and faults, and why a failure needs
    /// each fault, where these are few. Needs nothing of the program but its `tracing` events.
    pub fn tell(&self, timeline: &SimulationTimeline<P>) -> (RunReport, Story) {
        self.core.tell(&erase_timeline(timeline))
    }

    /// Runs a timeline, keeps everything, and returns what `read` makes of it.
    pub fn record<T: Send>(
        &self,
        timeline: &SimulationTimeline<P>,
        read: impl FnOnce(Recorded<P>) -> T + Send,
    ) -> T {
        self.core.record(&erase_timeline(timeline), |recorded| read(recorded.typed()))
    }
}

/// `read`, for runs whose parameters have lost their type.
fn reader<P: Parameters, T>(read: impl Fn(&Recorded<P>) -> T + Send + Sync + 'static) -> ReadRun<T> {
    Arc::new(move |recorded: CoreRecorded| {
        let timeline = recorded.timeline.clone();
        let run = recorded.run.clone();
        let typed = recorded.typed();
        let result = read(&typed);
        (typed.with(timeline, run), result)
    })
}

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Adds lines to the evidence in the usual story of a failure.
    #[must_use]
    pub fn telling_state(mut self, state: TellState) -> Self {
        self.core.tell_state = Some(state);
        self
    }

    /// [`Simulation::tell`] for a timeline that was shrunk. If shrinking was cut short, some faults may be left that the
    /// failure does not need. The story is of the timeline without them, which is returned, too.
    pub fn tell_shrunk(&self, timeline: &SimulationTimeline<P>) -> (SimulationTimeline<P>, RunReport, Story) {
        let (timeline, report, story) = self.core.tell_shrunk(&erase_timeline(timeline));
        (typed_timeline(&timeline), report, story)
    }
}

impl Core {
    /// See [`Simulation::tell`].
    pub fn tell(&self, timeline: &CoreTimeline) -> (RunReport, Story) {
        let mut told = self.read_run(timeline, false);
        let is_costly = !told.tape.contents.disks.thread_ids.is_empty()
            && told.report.steps.max(told.report.records) >= COSTLY_STEPS;
        let has_untried_faults =
            is_costly && told.removable.iter().filter(|one| !one.is_condition).count() > MOST_TRIED;
        if is_costly {
            told.removable.truncate(if has_untried_faults { 0 } else { MOST_TRIED });
        }
        let (_, report, mut story) =
            told.explained(self, |other| as_repeat(|| self.read_run(other, false)).into());
        story.diagnosis.has_untried_faults = has_untried_faults;
        (report, story)
    }

    /// The explanation of a timeline that can run only once in this process. It lacks all that further runs would show.
    pub fn tell_once(&self, timeline: &CoreTimeline) -> (RunReport, Story) {
        let Told { report, story, .. } = self.read_run(timeline, false);
        (report, story)
    }

    /// See [`Simulation::tell_shrunk`].
    pub fn tell_shrunk(&self, timeline: &CoreTimeline) -> (CoreTimeline, RunReport, Story) {
        self.tell_without_needless(self.read_run(timeline, true))
    }

    /// The same for a caller whose time may run out. Before any run without a fault, `preview` gets the story with its cause, and then
    /// with its code.
    pub fn tell_shrunk_with_previews(
        &self,
        timeline: &CoreTimeline,
        preview: &dyn Fn(&RunReport, &Story),
    ) -> (CoreTimeline, RunReport, Story) {
        let mut told = self.read_run(timeline, true);
        preview(&told.report, &told.story);
        told.find_code(self);
        preview(&told.report, &told.story);
        self.tell_without_needless(told)
    }

    fn tell_without_needless(&self, mut told: Told) -> (CoreTimeline, RunReport, Story) {
        let mut next = 0;
        let mut has_untried_faults = false;
        let mut reruns = 'smaller: loop {
            let mut reruns = Vec::new();
            let count = told.removable.len();
            // Those that have not been tried yet come first.
            for place in (next..count).chain(0..next.min(count)) {
                // The rest of the command's time is better spent on the story and its code.
                if count > MOST_TRIED && overrun::is_past(Cutoff::Search) {
                    told.removable.clear();
                    told.subject.is_shrunk = false;
                    has_untried_faults = true;
                    break;
                }

                let (_, without) = &told.removable[place].without[0];
                let rerun = self.read_run(without, true);
                if rerun.fails_like(&told) && rerun.report.findings.harm() <= told.report.findings.harm() {
                    (told, next) = (rerun, place);
                    continue 'smaller;
                }
                reruns.push((rerun.timeline.clone(), Rerun::from(rerun)));
            }
            break reruns;
        };
        let (timeline, report, mut story) = told.explained(self, |other| {
            let known = reruns.iter().position(|(timeline, _)| timeline == other);
            known.map_or_else(|| self.read_run(other, true).into(), |at| reruns.swap_remove(at).1)
        });
        story.diagnosis.has_untried_faults = has_untried_faults;
        (timeline, report, story)
    }

    /// [`Core::run_with_strikes`], with the explanation of the same run. This is for a shrunk timeline that has no fault to leave out.
    pub fn tell_with_strikes(
        &self,
        timeline: &CoreTimeline,
        observe: Box<dyn FnOnce(&mut World) + Send + '_>,
    ) -> (RunReport, Struck, Story) {
        let (told, struck) = isolated(|context| {
            let (recorded, struck) = self.play_with_strikes(timeline, &context, true, observe);
            (Told { removable: Vec::new(), ..self.told(recorded, true) }, struck)
        });
        let (_, report, story) = told.explained(self, |other| self.read_run(other, true).into());
        (report, struck, story)
    }

    /// Runs a timeline in `context`, and outlines its failure if it has one. This makes no further run.
    pub fn run_outlined(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
    ) -> (RunReport, Option<Outline>) {
        let recorded = self.play(timeline, context, true, Box::new(|_| {}));
        let report = recorded.report.clone();
        let Some(failure) = report.findings.first() else { return (report, None) };

        let outline = || {
            let subject = self.subject(timeline, false);
            let (recorded, story) = self.read(recorded, subject);
            let case = Case::new(&story.entries, &story.proof, &recorded.tape, failure, subject);
            case.outline(&case.diagnose(&report.findings, &Reruns::default(), false))
        };
        // A program's own words for stories may panic. That must not change the verdict of its run.
        let outline = catch_unwind(AssertUnwindSafe(outline)).ok();
        (report, outline)
    }

    /// The fail points, the dropped futures, the freedoms of tokio and the orders of tasks that the failure needs.
    fn blame(
        &self,
        timeline: &CoreTimeline,
        report: &RunReport,
        case: &Case<'_>,
        name: &dyn Fn(NodeId) -> String,
    ) -> Vec<String> {
        let is_firing = |(counter, count)| matches!(counter, Counter::FailPoint(_)) && count > 0;
        let has_firings = report.coverage.counters().any(is_firing);
        // Beside faults, any change can hide a failure by moving them. So only shrinking looks for an order there.
        let is_suspect = |kind: &DecisionKind| match (kind.pinned_in(&timeline.overrides), kind) {
            (Some(kept), _) => !kept.is_empty(),
            (None, DecisionKind::FailPoint | DecisionKind::Firing) => has_firings && case.has_few_faults(),
            (None, DecisionKind::Cancellation) => {
                Handle::cancelled_in(&report.coverage) > 0 && case.has_few_faults()
            }
            (None, DecisionKind::Freedom) => {
                sim_runtime::freedom::is_taken_in(&report.coverage) && case.has_no_faults()
            }
            (None, DecisionKind::TokioOrder) => {
                sim_runtime::tokio_order::is_changed_in(&report.coverage) && case.has_no_faults()
            }
            (None, _) => case.has_only_tasks_to_blame(),
        };
        // A run that hangs takes long, and ends by real time.
        let is_repeatable = report.findings.category() != Category::Hung;
        let is_affordable =
            |kind: &DecisionKind| !self.is_costly || kind.pinned_in(&timeline.overrides).is_some();

        let mut kinds = vec![
            DecisionKind::FailPoint,
            DecisionKind::Firing,
            DecisionKind::Cancellation,
            DecisionKind::Freedom,
            DecisionKind::Order,
            DecisionKind::TokioOrder,
        ];
        kinds.retain(|kind| is_repeatable && is_affordable(kind) && is_suspect(kind));
        as_repeat(|| shrink::blame(self, timeline, &kinds, name, None))
    }

    /// The code that has made the records of a story's cause and violation.
    fn code_of_records(
        &self,
        timeline: &CoreTimeline,
        report: &RunReport,
        tape: &Tape,
        subject: Subject,
        story: &Story,
    ) -> Code {
        let run = |context: &RunContext| run_in(self, timeline, context);
        let find = |records: &[u64], before| callers_at(&run, report, records, before);
        let suspects = Suspects::of(&report.findings, story, tape, subject.last_server, &find);
        Code::new(&suspects, &story.entries)
    }

    /// Adds the code of a stall or a slowdown to a story, and the futures that were dropped in the middle of I/O. Returns the tasks that
    /// wait in a run that is stuck, stalls or has met a timeout.
    fn tell_waits(
        &self,
        timeline: &CoreTimeline,
        report: &RunReport,
        tape: &Tape,
        story: &mut Story,
    ) -> Option<View> {
        let run = |context: &RunContext| run_in(self, timeline, context);
        let examiner = Examiner { run: &run, report, node_name: &|node| story.entries.name(node) };
        let goes_down = |node, time_ns| {
            tape.records.iter().any(|it| (it.kind, it.node, it.time_ns) == (NodeDown::KIND, node, time_ns))
        };

        story.diagnosis.code.panics = of_panics(&run, report);

        let mut of_stall = None;
        if let Some(stall) = stall_of(timeline, report, story) {
            let cause = story.cause.as_ref();
            let nodes = cause.map_or(&[][..], |cause| &cause.nodes);
            let suspects = hang::Suspects { nodes, task: cause.and_then(|cause| cause.task) };
            let found = examiner.of_stall(&stall, suspects, &goes_down);

            let code = &mut story.diagnosis.code;
            (code.stuck, code.blocked, code.lost_work) = (found.nodes, found.cause, found.sentences);
            // Only the check of progress knows that the other tasks of these nodes have work.
            of_stall = found
                .other_waits
                .filter(|_| report.findings.first().is_some_and(|it| it.details().has::<Stall>()));
        } else {
            story.diagnosis.code.lost_work = examiner.of_slowdown();
            story.diagnosis.code.dropped = examiner.dropped_io(&goes_down);
        }

        examiner.of_stuck_run().or(of_stall).or_else(|| examiner.of_timeout())
    }

    /// The tasks that wait after everything up to `time_ns`. `None` if the run has only programs whose tasks we do not know.
    pub fn waits_at(&self, timeline: &CoreTimeline, time_ns: u64) -> Option<View> {
        let report = as_repeat(|| self.replay(timeline));
        let names = self.names_of_nodes(timeline);
        let node_name = |node: NodeId| names.get(&node).cloned().unwrap_or_else(|| node.to_string());
        Examiner { run: &|context| run_in(self, timeline, context), report: &report, node_name: &node_name }
            .at(time_ns)
    }

    fn subject(&self, timeline: &CoreTimeline, is_shrunk: bool) -> Subject {
        Subject {
            last_server: NodeId(timeline.config.processes),
            reads_messages: self.reads.is_some(),
            has_own_words: self.story.is_some(),
            is_shrunk,
        }
    }

    fn read_run(&self, timeline: &CoreTimeline, is_shrunk: bool) -> Told {
        self.record(timeline, |recorded| self.told(recorded, is_shrunk))
    }

    fn told(&self, recorded: CoreRecorded, is_shrunk: bool) -> Told {
        let subject = self.subject(&recorded.timeline, is_shrunk);
        let (recorded, mut story) = self.read(recorded, subject);
        story.operations = recorded.run.shared::<KeptOperations>().timed();
        let Recorded { timeline, report, tape, stored_form, .. } = recorded;
        let before = |end: u64| {
            removable_from(&timeline, stored_form.as_ref(), end, &tape, &|node| story.entries.name(node))
        };
        // Faults between a violation and the check that finds it explain nothing, but a shrunk run should lose them.
        let removable = report.findings.first().map_or_else(Vec::new, |failure| {
            let all = is_shrunk.then(|| before(failure.record)).filter(|all| !all.is_empty());
            all.unwrap_or_else(|| before(story.proof.noticed.unwrap_or(failure.record)))
        });
        Told { timeline, report, tape, subject, story, removable, has_code: false, waits: None }
    }

    /// See [`Simulation::record`].
    pub fn record<T: Send>(&self, timeline: &CoreTimeline, read: impl FnOnce(CoreRecorded) -> T + Send) -> T {
        self.record_in(timeline, &|context| (context, ()), |recorded, ()| read(recorded))
    }

    fn read(&self, recorded: CoreRecorded, subject: Subject) -> (CoreRecorded, Story) {
        let (recorded, mut story) = match &self.story {
            Some(read) => read(recorded),
            None => self.read_plainly(recorded, subject),
        };
        story.begin_with_origin(&recorded.report.findings);

        let has_failed = recorded.report.findings.first().is_some();
        let Some(find) = self.find_cause.as_ref().filter(|_| has_failed) else { return (recorded, story) };
        let (recorded, cause) = find(recorded);
        (recorded, cause.into_iter().fold(story, Story::with_cause))
    }

    fn read_plainly(&self, recorded: CoreRecorded, subject: Subject) -> (CoreRecorded, Story) {
        let mut program = self.in_words().naming(recorded.run.node_names().clone());
        let mut entries = TimelineEntries::read(&recorded.tape, &mut program);
        if self.reads.is_none() && self.framing.is_none() {
            decode_sessions(&mut entries, &recorded.tape);
        }
        note_answers(&mut entries, &recorded.tape, subject);
        note_operations(&mut entries, &recorded.run.shared::<KeptOperations>().timed());
        let mut proof = Proof::of_first(&recorded.report.findings, &entries, &recorded.tape);
        if let (Some(state), Some(failure)) = (self.tell_state, recorded.report.findings.first()) {
            proof.sentences.extend(state(&recorded.run.processes(), &recorded.tape, failure));
        }
        (recorded, Story::new(entries, proof, program))
    }

    pub(super) fn in_words(&self) -> Plain {
        Plain::reading(self.reads).framing(self.framing)
    }
}

/// The stall that the failure is, unless its records already name code.
///
/// Only the check of progress knows nodes and a time. Other failures to make progress concern the time after the faults.
fn stall_of(timeline: &CoreTimeline, report: &RunReport, story: &Story) -> Option<Stall> {
    let failure = report.findings.first()?;
    if story.diagnosis.code.has_blame() {
        return None;
    }
    if let Some(stall) = failure.details().part::<Stall>() {
        return Some(stall.clone());
    }

    let since_ns = timeline.plan.heal_at_ns;
    if !is_about_recovery(failure) || failure.time_ns <= since_ns {
        return None;
    }
    let cited =
        story.proof.roots.iter().map(|root| story.entries[*root].node).filter(|node| *node != NodeId::HOST);
    Some(Stall { nodes: cited.chain((1..=timeline.config.processes).map(NodeId)).collect(), since_ns })
}

/// The lost change with which a story begins. The program's own cause, a broken rule and the waits of a stall say more.
///
/// A process has no code to show, so its observations follow the failure anyway.
fn lost_change(story: &Story, report: &RunReport, code: &Code) -> Option<Cause> {
    let found = &report.findings;
    let is_stall = code.blocked.is_some() || !code.lost_work.is_empty();
    let is_explained = story.cause.is_some() || found.origin().is_some() || is_stall;

    let cause = story.diagnosis.lost_change().filter(|_| !is_explained)?;
    let node = story.entries[*cause.records.first()?].node;
    (!found.hosts.programs.contains(&node)).then(|| cause.clone())
}

/// A run with its story, before it is compared with others.
struct Told {
    timeline: CoreTimeline,
    report: RunReport,
    tape: Tape,
    subject: Subject,
    story: Story,
    removable: Vec<Removable<CoreTimeline>>,
    /// Whether [`Told::find_code`] has run.
    has_code: bool,
    /// The tasks that it has found waiting.
    waits: Option<View>,
}

impl Told {
    /// Adds the code behind the failure to the story. That takes repeats of this run, and no other.
    fn find_code(&mut self, core: &Core) {
        let Self { timeline, report, tape, subject, story, has_code, waits, .. } = self;
        if std::mem::replace(has_code, true) || report.findings.first().is_none() {
            return;
        }

        story.diagnosis.code = core.code_of_records(timeline, report, tape, *subject, story);
        *waits = core.tell_waits(timeline, report, tape, story);
    }

    /// Completes the story with what the runs without each fault show.
    fn explained(
        mut self,
        core: &Core,
        run: impl FnMut(&CoreTimeline) -> Rerun,
    ) -> (CoreTimeline, RunReport, Story) {
        self.find_code(core);
        let Self { timeline, report, tape, subject, mut story, removable, waits, .. } = self;
        let mut code = std::mem::take(&mut story.diagnosis.code);
        if let Some(failure) = report.findings.first() {
            let case = Case::new(&story.entries, &story.proof, &tape, failure, subject);
            let failing = (!case.is_opaque()).then_some((&story.entries, &story.proof));
            let mut reruns = Reruns::default();
            let needs = explain(failing, &report, removable, &mut reruns, run);
            story.diagnosis = case.diagnose(&report.findings, &reruns, !needs.is_empty());
            // A test that was shrunk to an order of its tasks has no race of threads.
            let has_pins =
                |kind: DecisionKind| kind.pinned_in(&timeline.overrides).is_some_and(|kept| !kept.is_empty());
            let has_task_order =
                core.is_costly && (has_pins(DecisionKind::TokioOrder) || has_pins(DecisionKind::Freedom));
            let focus = case.focus().filter(|focus| !has_task_order || !focus.holds.is_empty());
            if let Some((focus, diagnoser)) = focus.zip(Diagnoser::linked()) {
                let race = (diagnoser.explain_race)(
                    core,
                    &timeline,
                    &report,
                    focus,
                    subject.is_shrunk,
                    &story.entries,
                );
                case.tell_race(race, &mut story.diagnosis);
            }

            let blame = core.blame(&timeline, &report, &case, &|node| story.entries.name(node));
            story.diagnosis.tell_decisions(blame);
            story.proof.needs = needs;

            // Only the reruns show which loss matters, so the code that was found before them gives way.
            if let Some(cause) = lost_change(&story, &report, &code) {
                story.cause = Some(cause);
                let (dropped, panics) = (std::mem::take(&mut code.dropped), std::mem::take(&mut code.panics));
                code = core.code_of_records(&timeline, &report, &tape, subject, &story);
                (code.dropped, code.panics) = (dropped, panics);
            }
            story.diagnosis.tell_code(code);
            if let Some(view) = waits {
                story.proof.show_waits(&view, &report.findings, &story.entries);
            }
        }
        (timeline, report, story)
    }

    fn fails_like(&self, other: &Self) -> bool {
        let failure = |told: &Self| told.report.findings.first().map(Failure::fingerprint);
        let origin = |told: &Self| told.report.findings.origin().map(Failure::fingerprint);
        failure(self) == failure(other) && origin(other).is_none_or(|wanted| origin(self) == Some(wanted))
    }
}

impl From<Told> for Rerun {
    fn from(told: Told) -> Self {
        Self { report: told.report, entries: told.story.entries }
    }
}

impl<P: Parameters> Recorded<P> {
    /// The faults and conditions that a failure may have needed, each with the timeline that lacks it.
    pub fn removable(&self, name: impl Fn(NodeId) -> String) -> Vec<Removable<SimulationTimeline<P>>> {
        let Some(failure) = self.report.findings.first() else { return Vec::new() };
        let all = removable_from(
            &erase_timeline(&self.timeline),
            self.stored_form.as_ref(),
            failure.record,
            &self.tape,
            &name,
        );
        let typed = |Removable { fault, is_condition, without }: Removable<CoreTimeline>| {
            let without = without.iter().map(|(how, timeline)| (*how, typed_timeline(timeline))).collect();
            Removable { fault, is_condition, without }
        };
        all.into_iter().map(typed).collect()
    }
}

fn removable_from(
    timeline: &CoreTimeline,
    form: Option<&super::stored::StoredForm>,
    end: u64,
    tape: &Tape,
    name: &dyn Fn(NodeId) -> String,
) -> Vec<Removable<CoreTimeline>> {
    let all_of = |timeline: &CoreTimeline| {
        removable::all_before(timeline, &timeline.config.network, conditions(timeline, name), end, tape, name)
    };
    let Some(form) = form else { return all_of(timeline) };

    // The tape also has the faults that stand for parameters. Leaving one out clears its parameter.
    let mut all = all_of(&(form.write)(timeline));
    for (_, without) in all.iter_mut().flat_map(|removable| &mut removable.without) {
        *without = (form.read)(without);
    }
    all
}

/// Clocks and disks that are bad throughout a run, and faults that are not repaired.
fn conditions(timeline: &CoreTimeline, name: impl Fn(NodeId) -> String) -> Vec<Removable<CoreTimeline>> {
    let condition = |node: &NodeId, what: &str, remove: &dyn Fn(&mut CoreConfig)| {
        let mut without = timeline.clone();
        remove(&mut without.config);
        removable::condition(&format!("{}'s {what}", name(*node)), without)
    };
    let SimulationConfig { clocks, bad_disks, .. } = &timeline.config;
    let drifting = clocks.iter().filter(|(_, clock)| clock.drift_ppm != 0).map(|(node, clock)| {
        let what = format!("clock runs {}", plan::speed(clock.drift_ppm));
        condition(node, &what, &|config| config.clocks.retain(|other, _| other != node))
    });
    let failing = bad_disks.keys().map(|node| {
        condition(node, "disk is bad", &|config| config.bad_disks.retain(|other, _| other != node))
    });
    let lasting = timeline.config.lasting.iter().map(|fault| {
        let mut without = timeline.clone();
        without.config.lasting = None;
        removable::condition(&fault.to_string(), without)
    });
    let loses_power =
        timeline.plan.faults.iter().any(|fault| fault.action.kind() == Some(FaultKind::PowerOff));
    let weak = (loses_power && !timeline.config.disk.journalled).then(|| {
        let mut without = timeline.clone();
        without.config.disk.journalled = true;
        removable::condition("disks keep only what POSIX promises, which is less than ext4 keeps", without)
    });
    drifting.chain(failing).chain(lasting).chain(weak).collect()
}
