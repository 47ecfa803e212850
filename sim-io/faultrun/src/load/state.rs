//! The progress of the load in one run. It stands for the control node of a test, so no fault touches it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use faultrun_common::test_output::pipelines::Pipelines;
use faultrun_http::context::study::Study;
use sim_io::NodeId;
use sim_process::Explanation;
use sim_runtime::Handle;
use sim_runtime::details::Details;

use super::tally::Tally;
use super::workload::open_calls::OpenCall;
use crate::model::parameters::Rules;
use crate::model::prepared::{Prepared, Suite};
use crate::model::workload::Ledger;
use crate::model::{Run, pace};
use crate::services::status::Obstacle;
use crate::services::{Services, Shared};

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Makes the first start and the set-up. No client runs.
    Installation,
    /// Measures the pace: clients write without end, and nothing is judged.
    Pilot,
    Test,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) clients: BTreeMap<NodeId, ClientState>,
    /// The clients without a workload that have exited with 0.
    pub(crate) succeeded_clients: Vec<(NodeId, Pipelines)>,
    pub(crate) is_set_up: bool,
    pub(crate) setup_error: Option<Explanation>,
    /// The evidence for a run that gets stuck in its current step; see [`Context::awaiting`].
    pub(crate) awaited: Option<Obstacle>,
    /// The current step has time limits of its own.
    pub(crate) is_unlimited: bool,
    study: Study,
    /// What the pilot run has learned of the command `tests`.
    pub(crate) suite: Option<Suite>,
    /// The pilot run needs writes now.
    pub(crate) is_measuring: bool,
    /// The items that the HTTP client has named.
    pub(crate) markers: u64,
    /// The HTTP client has sent its last pair of requests.
    pub(crate) have_pairs_ended: bool,
    pub(crate) ledger: Ledger,
    /// When the newest acknowledged write was invoked.
    pub(crate) last_write_ns: Option<u64>,
    /// The acknowledged writes that began after the faults.
    pub(crate) writes_after_faults: u64,
    /// Whether `max_latency` applies from now on.
    pub(crate) is_latency_bounded: bool,
    pub(crate) tally: Tally,
    pub(crate) round: super::round::Progress,
    /// `recovery_timeout` counts from this time, if that is after the faults; see [`Context::allow`].
    pub(crate) waits_from_ns: u64,
    /// The first server that lacked acknowledged writes when its time was up, as notes for the evidence.
    pub(crate) overdue: Vec<String>,
    /// The note of `dead_calls` at that time.
    pub(crate) dead_call: Option<String>,
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum Stage {
    #[default]
    Starting,
    Working,
    /// It needs one acknowledged write after the faults.
    Writing,
    /// It is ready for the calls that `max_latency` bounds.
    Recovered,
    Reading,
    Finished,
}

#[derive(Default)]
pub(crate) struct ClientState {
    pub(crate) stage: Stage,
    /// The number of its last planned operation.
    pub(crate) last_planned: u64,
    /// Its writes outside the plan, without probes.
    pub(crate) further_writes: u64,
    /// The host that its program is given, once that is another than its own.
    pub(crate) further_server: Option<NodeId>,
    /// The result of its last operation, unless that was `ok`.
    pub(crate) trouble: Option<Details>,
    /// Its last operation had no answer in time.
    pub(crate) has_timed_out: bool,
    /// It has asked for the lock since its last successful `release`, and was not refused.
    pub(crate) may_hold_lock: bool,
    /// The calls of earlier programs that have not returned, oldest first.
    pub(crate) open_calls: Vec<OpenCall>,
}

/// The load of a cluster in one run.
#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) cluster: Arc<Prepared>,
    pub(crate) run: Run,
    pub(crate) services: Services,
    pub(crate) state: Shared<State>,
    pub(crate) mode: Mode,
    /// Whether a failure of the load counts.
    pub(crate) is_judged: bool,
    /// Whether calls can outlast `operation_timeout`, pauses and long outages; see [`Rules::Applications`].
    pub(crate) is_patient: bool,
}

impl Context {
    pub(crate) fn new(cluster: &Arc<Prepared>, mode: Mode, run: &Run) -> Self {
        Self {
            cluster: cluster.clone(),
            run: run.clone(),
            services: Services::new(cluster, run),
            state: Shared::of(run),
            mode,
            is_judged: mode == Mode::Test,
            is_patient: run.parameters().rules == Rules::Applications,
        }
    }

    pub(crate) fn advance(&self, client: NodeId, stage: Stage) {
        self.change_client(client, |client| client.stage = client.stage.max(stage));
    }

    pub(crate) async fn until_all_reach(&self, stage: Stage) {
        self.state.until(|state| self.client_before(stage, state).is_none()).await;
    }

    /// Waits for `step`. If a deadline ends the run meanwhile, it gives `evidence` as the cause.
    pub(crate) async fn awaiting<T>(&self, evidence: String, step: impl Future<Output = T>) -> T {
        let obstacle = Obstacle::new(&evidence, Details::new(evidence.clone()));
        self.state.change_quietly(|state| state.awaited = Some(obstacle));
        let result = step.await;
        self.state.change_quietly(|state| state.awaited = None);
        result
    }

    /// Waits for a `step` to which `recovery_timeout` does not apply.
    pub(crate) async fn without_limit<T>(&self, step: impl Future<Output = T>) -> T {
        let was_unlimited = self.state.read(|state| state.is_unlimited);
        self.state.change_quietly(|state| state.is_unlimited = true);
        let result = step.await;
        self.state.change_quietly(|state| state.is_unlimited = was_unlimited);
        self.allow(Duration::ZERO);
        result
    }

    /// The load of this run puts what it learns into `study`.
    pub(crate) fn with_study(self, study: Study) -> Self {
        self.state.change_quietly(|state| state.study = study);
        self
    }

    pub(crate) fn study(&self) -> Study {
        self.state.read(|state| state.study.clone())
    }

    /// Tells the load that the services have settled, and waits until it has learned.
    pub(crate) async fn let_load_learn(&self) {
        if self.cluster.test.load.learns() {
            self.state.change(|state| state.study.change(|lessons| lessons.has_begun = true));
            self.until_all_reach(Stage::Finished).await;
        }
    }

    /// The other side of [`Context::let_load_learn`].
    pub(super) async fn learn(&self, attempts: impl Future<Output = Result<(), Details>>) {
        self.state.until(|state| state.study.change(|lessons| lessons.has_begun)).await;
        let failure = attempts.await.err();

        let masked = |text: &str| self.cluster.masked.masked_output(text).into_owned();
        self.study().change(|lessons| {
            lessons.error = failure.as_ref().map(|details| masked(&details.to_string()));
            lessons.error_headline = failure.as_ref().map(|details| masked(&details.sentence));
            lessons.has_ended = true;
        });
    }

    pub(crate) fn change_client<T>(&self, node: NodeId, change: impl FnOnce(&mut ClientState) -> T) -> T {
        self.state.change(|state| change(state.clients.entry(node).or_default()))
    }

    /// The time between readiness and the first fault.
    pub(crate) fn calm(&self) -> Duration {
        match self.run.parameters().has_early_faults {
            true => Duration::ZERO,
            false => pace::calm(&self.cluster.test, self.services.recovery()),
        }
    }

    /// How long each step after the faults may take.
    pub(crate) fn patience(&self) -> Duration {
        self.cluster.test.recovery_timeout + self.outage_allowance()
    }

    /// The part of [`Context::patience`] that a long outage has added.
    pub(crate) fn outage_allowance(&self) -> Duration {
        if self.is_patient { self.services.outage_allowance() } else { Duration::ZERO }
    }

    /// The words for [`Context::patience`].
    pub(crate) fn source_of_patience(&self) -> &'static str {
        pace::source_of_limit(self.outage_allowance())
    }

    /// The recovery has made a step, and the next one begins after `pause`. It has the whole `recovery_timeout`.
    pub(crate) fn allow(&self, pause: Duration) {
        let from_ns = Handle::current().now_ns() + pause.as_nanos() as u64;
        self.state.change(|state| state.waits_from_ns = state.waits_from_ns.max(from_ns));
    }

    /// The client nodes of this run; shrinking removes some.
    pub(crate) fn clients(&self) -> impl Iterator<Item = NodeId> + use<> {
        let config = self.run.config();
        (config.processes + 1..=config.processes + config.workloads).map(NodeId)
    }

    /// The first client that has not reached `stage`.
    pub(crate) fn client_before(&self, stage: Stage, state: &State) -> Option<NodeId> {
        self.clients().find(|client| state.clients.get(client).is_none_or(|client| client.stage < stage))
    }
}
