//! Implements [`Scenario`] for [`Core`], for campaigns, shrinking and searches.

use serde::Deserialize;
use serde_json::{Value, json};
use sim_runner::explore::Signature;
use sim_runner::hang::Examiner;
use sim_runner::isolation::isolated;
use sim_runner::known::KnownFailures;
use sim_runner::scenario::{Scenario, run_in};
use sim_runner::shrink::LargeReduction;
use sim_runner::testing::{self, Test};
use sim_runner::variables::Logged;
use sim_runtime::NodeId;
use sim_runtime::counter::{Counter, Section};
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Category, Failure, RunReport};

use super::{Core, CoreConfig, CoreTimeline, reduce, throughput};
use crate::draw::{Configured, PlanEdit};
use crate::plan::{FaultKind, Plan};
use crate::story::{Limit, Style};

impl Core {
    /// Prepares it for the seeds of a test. With `SIM_DEBUG`, it runs the debugger first.
    #[must_use]
    pub fn for_test(mut self, test: &Test) -> Self {
        self.is_test = true;
        self.crates_of_test = test.crates().into();
        super::debugging::debug_test_if_asked(&self);
        self
    }

    pub(super) fn configured(&self, seed: u64) -> Configured {
        self.choices.configure(seed, &self.config, &self.custom_faults.table, &self.custom_faults.candidates)
    }

    fn draw_timeline(&self, configured: Configured) -> CoreTimeline {
        let draws = configured.draws.clone();
        let mut timeline = self.choices.timeline(configured);
        if draws.compares_throughput() {
            throughput::add_comparison(&draws, &self.config.faults, &mut timeline);
        }
        if self.is_calm { self.calmed(&draws, &timeline) } else { timeline }
    }

    /// [`Scenario::concrete`] for a timeline whose faults are known to strike so.
    pub(super) fn as_struck(&self, timeline: &CoreTimeline, mut struck: Plan) -> Vec<CoreTimeline> {
        let plan = &timeline.plan;
        if self.readiness.is_some() {
            // A fault that was held back keeps its time. Otherwise shrinking would move it forth and back without end.
            for fault in &mut struck.faults {
                let planned = plan.faults.iter().find(|planned| planned.id == fault.id);
                if let Some(planned) = planned.filter(|planned| !planned.trigger.is_aimed()) {
                    (fault.from_ns, fault.trigger) = (planned.from_ns, planned.trigger);
                }
            }
        }
        plan.concrete(&struck).into_iter().map(|plan| timeline.with_plan(plan)).collect()
    }
}

impl Scenario for Core {
    type Config = CoreConfig;
    type Plan = Plan;

    fn config(&self, seed: u64) -> CoreConfig {
        self.configured(seed).config
    }

    fn plan(&self, seed: u64, config: &CoreConfig) -> Plan {
        let drawn = self.configured(seed);
        let long_outage =
            drawn.long_outage.filter(|_| config.faults.heal_at_ms == drawn.config.faults.heal_at_ms);
        self.draw_timeline(Configured { config: config.clone(), long_outage, ..drawn }).plan
    }

    fn timeline(&self, seed: u64) -> CoreTimeline {
        self.draw_timeline(self.configured(seed))
    }

    fn run(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        self.play(timeline, context, false, Box::new(|_| {})).report
    }

    // The trait has such bodies too, but those are compiled again in each crate that calls them.
    fn replay(&self, timeline: &CoreTimeline) -> RunReport {
        self.found_loops().until_known(timeline.seed, || isolated(|context| run_in(self, timeline, &context)))
    }

    fn run_seed(&self, seed: u64) -> RunReport {
        let run = |context: &RunContext| run_in(self, &self.timeline(seed), context);
        let report = self.found_loops().until_known(seed, || isolated(|context| run(&context)));
        // The executor names its own tasks, but one run says nothing about those of a node. Costly runs are examined only for a report.
        let hosts = &report.findings.hosts;
        if hosts.runtimes.is_empty() && hosts.rust_programs.is_empty() || self.is_costly {
            return report;
        }
        let examiner = Examiner { run: &run, report: &report, node_name: &|node| node.to_string() };
        examiner.amended_report().unwrap_or(report)
    }

    fn known_failures(&self) -> Option<&KnownFailures> {
        Some(&self.known)
    }

    fn has_cheap_decisions(&self) -> bool {
        !self.is_costly
    }

    fn run_as_test(self, test: &Test) {
        testing::run_seeds(test, self.for_test(test));
    }

    fn explain(&self, timeline: &CoreTimeline) -> (RunReport, Vec<String>) {
        let (report, story) = self.tell(timeline);
        let passes = report.findings.category() == Category::Pass;
        let lines =
            if passes { story.plain_lines() } else { story.lines(Limit::default(), Style::default()) };
        (report, lines)
    }

    fn explain_shrunk(&self, timeline: CoreTimeline) -> (CoreTimeline, Vec<String>) {
        let (timeline, _, story) = self.tell_shrunk(&timeline);
        (timeline, story.lines(Limit::default(), Style::default()))
    }

    fn page(&self, timeline: &CoreTimeline) -> Option<String> {
        Some(self.tell(timeline).1.page(&format!("{}, seed {}", self.name(), timeline.seed)))
    }

    fn log_lines(&self, timeline: &CoreTimeline, logged: &Logged) -> Result<Vec<String>, String> {
        self.log_for_test(timeline, logged)
    }

    fn without_faults(&self, timeline: &CoreTimeline) -> Option<CoreTimeline> {
        Some(reduce::without_faults(timeline))
    }

    fn simpler(&self, plan: &Plan) -> Vec<Plan> {
        plan.simpler(&self.custom_faults.table)
    }

    fn reductions(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        self.reducer().all(timeline, failure)
    }

    fn coarse_reductions(&self, timeline: &CoreTimeline, failure: &Failure) -> Vec<CoreTimeline> {
        self.reducer().coarse(timeline, failure)
    }

    fn large_reductions(
        &self,
        timeline: &CoreTimeline,
        failure: &Failure,
    ) -> Vec<LargeReduction<CoreConfig, Plan>> {
        self.reducer().large(timeline, failure)
    }

    fn concrete(&self, timeline: &CoreTimeline) -> Vec<CoreTimeline> {
        let struck = isolated(|context| self.play(timeline, &context, false, Box::new(|_| {})).struck);
        self.as_struck(timeline, struck)
    }

    fn section(&self, counter: &str) -> &'static str {
        section(counter).map_or(self.name, Section::title)
    }

    fn asserting(&self) -> Vec<&str> {
        self.asserting.iter().copied().collect()
    }

    fn signature(&self) -> Box<dyn Signature> {
        (self.signature)()
    }

    fn plan_edit(
        &self,
        timeline: &CoreTimeline,
        node: NodeId,
        at_ns: u64,
        stream: &mut Stream,
    ) -> Option<Value> {
        let table = self.configured(timeline.seed).table;
        let edit = PlanEdit::draw(&timeline.plan, &timeline.config.faults, &table, node, at_ns, stream)?;
        Some(json!(edit))
    }

    fn edit_timeline(
        &self,
        timeline: &CoreTimeline,
        node: NodeId,
        at_ns: u64,
        edit: &Value,
    ) -> Option<CoreTimeline> {
        // A plan cannot name the node of a twin.
        if node.0 > timeline.config.processes + timeline.config.workloads {
            return None;
        }
        let edit = PlanEdit::deserialize(edit).ok()?;
        let table = self.configured(timeline.seed).table;
        let plan = edit.apply(&timeline.plan, &timeline.config.faults, &table, node, at_ns)?;
        Some(timeline.with_plan(plan))
    }

    fn explored_until_ns(&self, timeline: &CoreTimeline) -> u64 {
        timeline.plan.heal_at_ns
    }
}

/// The section of a counter that is not the program's own.
fn section(counter: &str) -> Option<Section> {
    let is_of_fault = FaultKind::ALL.into_iter().any(|kind| kind.counters().contains(&counter));
    if is_of_fault { Some(Section::Faults) } else { Counter::of_stored_name(counter).section() }
}
