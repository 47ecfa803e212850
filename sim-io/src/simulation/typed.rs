//! Implements [`Scenario`] for [`Simulation`]: each method converts its timelines, and calls that of [`Core`](super::Core).

use serde_json::Value;
use sim_runner::explore::Signature;
use sim_runner::known::KnownFailures;
use sim_runner::scenario::Scenario;
use sim_runner::shrink::LargeReduction;
use sim_runner::testing::Test;
use sim_runner::variables::Logged;
use sim_runtime::NodeId;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Failure, RunReport};

use super::{
    CoreTimeline, Parameters, Simulation, SimulationConfig, SimulationTimeline, erase_timeline,
    typed_timeline,
};
use crate::nemesis::Plan;

fn all_typed<P: Parameters>(timelines: &[CoreTimeline]) -> Vec<SimulationTimeline<P>> {
    timelines.iter().map(typed_timeline).collect()
}

impl<P: Parameters> Scenario for Simulation<P> {
    type Config = SimulationConfig<P>;
    type Plan = Plan;

    fn config(&self, seed: u64) -> SimulationConfig<P> {
        self.core.config(seed).typed()
    }

    fn plan(&self, seed: u64, config: &SimulationConfig<P>) -> Plan {
        self.core.plan(seed, &config.erased())
    }

    fn timeline(&self, seed: u64) -> SimulationTimeline<P> {
        typed_timeline(&self.core.timeline(seed))
    }

    fn run(&self, timeline: &SimulationTimeline<P>, context: &RunContext) -> RunReport {
        self.core.run(&erase_timeline(timeline), context)
    }

    fn replay(&self, timeline: &SimulationTimeline<P>) -> RunReport {
        self.core.replay(&erase_timeline(timeline))
    }

    fn run_seed(&self, seed: u64) -> RunReport {
        self.core.note_threads_of_caller();
        self.core.run_seed(seed)
    }

    fn known_failures(&self) -> Option<&KnownFailures> {
        Some(&self.core.known)
    }

    fn has_cheap_decisions(&self) -> bool {
        self.core.has_cheap_decisions()
    }

    fn run_as_test(self, test: &Test) {
        self.into_core().run_as_test(test);
    }

    fn explain(&self, timeline: &SimulationTimeline<P>) -> (RunReport, Vec<String>) {
        self.core.explain(&erase_timeline(timeline))
    }

    fn explain_shrunk(&self, timeline: SimulationTimeline<P>) -> (SimulationTimeline<P>, Vec<String>) {
        let (timeline, lines) = self.core.explain_shrunk(erase_timeline(&timeline));
        (typed_timeline(&timeline), lines)
    }

    fn page(&self, timeline: &SimulationTimeline<P>) -> Option<String> {
        self.core.page(&erase_timeline(timeline))
    }

    fn log_lines(&self, timeline: &SimulationTimeline<P>, logged: &Logged) -> Result<Vec<String>, String> {
        self.core.log_lines(&erase_timeline(timeline), logged)
    }

    fn without_faults(&self, timeline: &SimulationTimeline<P>) -> Option<SimulationTimeline<P>> {
        self.core.without_faults(&erase_timeline(timeline)).as_ref().map(typed_timeline)
    }

    fn simpler(&self, plan: &Plan) -> Vec<Plan> {
        self.core.simpler(plan)
    }

    fn reductions(&self, timeline: &SimulationTimeline<P>, failure: &Failure) -> Vec<SimulationTimeline<P>> {
        all_typed(&self.core.reductions(&erase_timeline(timeline), failure))
    }

    fn coarse_reductions(
        &self,
        timeline: &SimulationTimeline<P>,
        failure: &Failure,
    ) -> Vec<SimulationTimeline<P>> {
        all_typed(&self.core.coarse_reductions(&erase_timeline(timeline), failure))
    }

    fn large_reductions(
        &self,
        timeline: &SimulationTimeline<P>,
        failure: &Failure,
    ) -> Vec<LargeReduction<SimulationConfig<P>, Plan>> {
        let large = self.core.large_reductions(&erase_timeline(timeline), failure);
        large.into_iter().map(|reduction| reduction.map(typed_timeline)).collect()
    }

    fn concrete(&self, timeline: &SimulationTimeline<P>) -> Vec<SimulationTimeline<P>> {
        all_typed(&self.core.concrete(&erase_timeline(timeline)))
    }

    fn section(&self, counter: &str) -> &'static str {
        self.core.section(counter)
    }

    fn asserting(&self) -> Vec<&str> {
        self.core.asserting()
    }

    fn signature(&self) -> Box<dyn Signature> {
        self.core.signature()
    }

    fn plan_edit(
        &self,
        timeline: &SimulationTimeline<P>,
        node: NodeId,
        at_ns: u64,
        stream: &mut Stream,
    ) -> Option<Value> {
        self.core.plan_edit(&erase_timeline(timeline), node, at_ns, stream)
    }

    fn edit_timeline(
        &self,
        timeline: &SimulationTimeline<P>,
        node: NodeId,
        at_ns: u64,
        edit: &Value,
    ) -> Option<SimulationTimeline<P>> {
        self.core.edit_timeline(&erase_timeline(timeline), node, at_ns, edit).as_ref().map(typed_timeline)
    }

    fn explored_until_ns(&self, timeline: &SimulationTimeline<P>) -> u64 {
        self.core.explored_until_ns(&erase_timeline(timeline))
    }
}
