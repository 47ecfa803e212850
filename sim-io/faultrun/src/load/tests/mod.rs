//! A team's own integration tests. They repeat during the faults, where they may fail, and must pass afterwards.
//!
//! A test that is interrupted can leave data behind, on which later ones fail for ever. So a failure after the faults counts only if
//! - it is like the first failure of its run, and that came after the faults too. Every third seed runs no tests during the faults,
//!   so that this can happen; or
//! - it points to a service that is away or answers 5xx, and a restart of the services that call others cures it. That leaves
//!   the data in their stores alone.
//!
//! Any other lasting failure leaves the check undecided. So does a pass that skips tests which ran without faults.

pub(crate) mod report;

use std::time::Duration;

pub(crate) use faultrun_common::test_output::CHECK;
use faultrun_common::test_output::pipelines::Pipelines;
use faultrun_common::test_output::{Success, TestTotals, results, why_empty};
use sim_io::probe::point;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, NodeId, Phase};
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};
use sim_runtime::details::Details;
use sim_runtime::words::counted;

use super::{CALLED, Context, Mode, NoLoad, Steps, leave_out, note};
use crate::model::Node;
use crate::model::cluster::{Host, Words};
use crate::model::prepared::{Prepared, Suite};
use crate::services::launch::{error_text, on_client};
use crate::services::state::{since, work};
use crate::services::{give_up, peers};
use report::Report;

/// Tests often have no timeouts. A run of them is stopped after three times its usual time, and this.
const GRACE: Duration = Duration::from_secs(30);
/// Between two tries after the faults.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// A failure that may come from leftovers, and does not point to an outage, is tried so many times.
const TRIES_WITH_LEFTOVERS: usize = 4;
/// A cheap suite runs up to 12 times during the faults, for about so many system calls.
const CALLS_OF_ROUNDS: u64 = 60_000;
const ROUNDS: (u64, u64) = (2, 12);

pub(super) const PROPERTY: &str = "tests";

pub(crate) fn declare(cluster: &Prepared, world: &Handle) {
    let check = world.check(CHECK);
    check.covers(&[PROPERTY]);
    if let Some(why) = cluster.suite.and_then(|suite| why_empty(suite.totals?)) {
        check.undecided(Reason::NothingToJudge, why);
    }

    let why = match cluster.suite {
        Some(suite) if suite.is_repeatable => return,
        Some(_) => "they do not pass twice in a row without faults",
        None => "they have not passed in the calibration run",
    };
    leave_out(world, "tests during the faults", why);
}

pub(crate) struct Tests<'a> {
    pub(crate) context: &'a Context,
    pub(crate) node: NodeId,
    pub(crate) command: &'a Words,
    /// The name of the check that they decide.
    pub(crate) check: &'static str,
    /// Whether a run of them has failed during the faults.
    pub(crate) were_interrupted: bool,
}

impl Steps for Tests<'_> {
    async fn work(&mut self, context: &Context, me: &Node) {
        let (suite, requests) = (context.cluster.suite, context.run.parameters().requests);
        let is_repeatable = context.is_judged && suite.is_some_and(|suite| suite.is_repeatable);
        if is_repeatable && requests.is_none() {
            // It opens the connections and writes the data that the faults then strike.
            self.were_interrupted = self
                .run_once(self.limit())
                .await
                .inspect_err(|_| note("the tests failed before the faults"))
                .is_err();
        }
        NoLoad.work(context, me).await;
        match context.mode {
            Mode::Installation => return,
            Mode::Pilot => return context.learn(self.learn()).await,
            Mode::Test => {}
        }
        let rounds = async {
            for (number, requests) in me.operations().filter_map(|number| Some((number, requests?))) {
                let times = (requests.from_ms * 1_000_000, requests.gap_us * 1_000);
                let (from_ns, gap_ns) = context.times_of_rounds().unwrap_or(times);
                let due_ns = from_ns + (number - 1) * gap_ns;
                let left = |delay_ns| Some(Duration::from_nanos(due_ns + delay_ns).saturating_sub(since(0)));
                // They cost too much for attempts.
                let due = async { while context.next_attempt(1, 0, left).await.is_some() {} };
                sim_io::select! {
                    () = me.until(Phase::Recovery) => {},
                    () = due => {},
                }
                if me.phase() != Phase::Faults {
                    return;
                }
                point(CALLED);
                self.were_interrupted |=
                    self.run_once(self.limit()).await.inspect_err(|_| note(INTERRUPTED)).is_err();
            }
        };
        context.without_limit(rounds).await;
    }

    async fn finish(&mut self) {
        self.context.without_limit(self.judge()).await;
    }
}

const INTERRUPTED: &str = "the tests failed during the faults";

impl<'a> Tests<'a> {
    /// For the key `tests`.
    pub(crate) fn new(context: &'a Context, node: NodeId, command: &'a Words) -> Self {
        Self { context, node, command, check: CHECK, were_interrupted: false }
    }

    fn limit(&self) -> Duration {
        let cluster = &self.context.cluster;
        cluster.suite.map_or(cluster.test.start_timeout, |suite| suite.time * 3 + GRACE)
    }

    async fn run_once(&self, limit: Duration) -> Result<Success, Box<Report>> {
        self.output_of_run(limit).await.map(|(success, _)| success)
    }

    async fn output_of_run(&self, limit: Duration) -> Result<(Success, Vec<String>), Box<Report>> {
        let command = results::begin(self.check, self.command);
        let pipelines = Pipelines::default();
        let process = pipelines.watch(on_client(&self.context.cluster, self.node, &command));

        let ended = timeout(limit, process).await;
        let has_passed = matches!(ended, Ok(Ok(())));
        let report = self.report(ended.ok().and_then(Result::err).map(|error| error_text(&error))).await;
        if has_passed {
            Ok((Success::of_output(&report.lines).with_pipelines(&pipelines), report.lines))
        } else {
            Err(report.into())
        }
    }

    pub(crate) async fn report(&self, exit: Option<sim_process::Explanation>) -> Report {
        Report { exit, lines: report::take_lines(self.context, self.node).await }
    }

    async fn learn(&self) -> Result<(), Details> {
        let cost = || work(self.context.run.processes().into_iter().chain([self.node]));
        let (began, before) = (Instant::now(), cost());
        let first =
            self.run_once(self.limit()).await.map_err(|report| report.details("in the calibration run"))?;
        let rounds = (CALLS_OF_ROUNDS / cost().saturating_sub(before).max(1)).clamp(ROUNDS.0, ROUNDS.1);
        let time = began.elapsed();

        let second = self.run_once(self.limit()).await.ok();
        // A test may skip itself because it has run before.
        let is_repeatable = second.is_some_and(|second| newly_skipped(first.totals, second.totals) == 0);
        self.context.state.change_quietly(|state| {
            state.suite = Some(Suite { time, rounds, is_repeatable, totals: first.totals })
        });
        Ok(())
    }

    /// Runs the tests until they pass, or `recovery_timeout` is over.
    async fn judge(&self) {
        let (began, mut failures) = (Instant::now(), Vec::<Box<Report>>::new());
        loop {
            let ended = self.output_of_run(self.limit()).await;
            let last = match ended {
                Err(last) => last,
                // Tests often skip themselves while a service is out of reach.
                Ok((success, _))
                    if self.newly_skipped(success.totals) > 0
                        && began.elapsed() < self.context.patience() =>
                {
                    self.pause(began).await;
                    continue;
                }
                Ok((success, lines)) => {
                    results::record(self.check, &lines, None);
                    return self.report_pass(&success);
                }
            };

            // A dead connection of a pool can interrupt a test, too. Without output, all failures look alike.
            let can_compare = !last.lines.is_empty() || self.callers().is_empty();
            let is_certain = !self.were_interrupted
                && can_compare
                && failures.first().is_none_or(|first| first.is_like(&last));
            let is_hopeless = !is_certain
                && !self.may_be_outage(&last)
                && !last.mentions_outage()
                && failures.len() + 1 >= TRIES_WITH_LEFTOVERS;
            if is_hopeless || began.elapsed() >= self.context.patience() {
                return self.conclude(&last, is_certain).await;
            }
            failures.push(last);
            self.pause(began).await;
        }
    }

    /// Five minutes have about 20 tries. Each dead connection of a pool can fail one.
    async fn pause(&self, began: Instant) {
        let left = self.context.patience().saturating_sub(began.elapsed());
        sleep(SHORTEST_PAUSE.max(began.elapsed() / 3).min(left)).await;
    }

    fn newly_skipped(&self, totals: Option<TestTotals>) -> u64 {
        newly_skipped(self.context.cluster.suite.and_then(|suite| suite.totals), totals)
    }

    fn report_pass(&self, success: &Success) {
        let check = Handle::current().check(self.check);
        let skipped = self.newly_skipped(success.totals);
        if skipped == 0 {
            return success.report(&check);
        }

        let text = format!(
            "after the faults, the command skips {} that it ran without them",
            counted(skipped, "test")
        );
        check.undecided(
            Reason::Inconclusive,
            Why::with_help(text, "let a test fail if a service does not work"),
        );
    }

    async fn conclude(&self, last: &Report, is_certain: bool) {
        let context = self.context;
        let moment = format!("{:?} after the faults ({})", context.patience(), context.source_of_patience());
        let reason = if is_certain {
            "no test was interrupted by a fault"
        } else if self.may_be_outage(last) && self.pass_after_restart().await {
            "the tests pass after a restart of the services that call others"
        } else {
            let why = Why::with_help(
                format!("after an interrupted test, `{}` kept failing", last.kind()),
                "the cause is a bug, or data that the test has left behind; let each test use new names, or clean up first",
            );
            return Handle::current().check(self.check).undecided(Reason::Inconclusive, why);
        };
        let details = last.details(&moment).on(self.node).notes([reason.to_owned()]);
        results::record(self.check, &last.lines, Some(&last.kind()));
        give_up(Category::Stuck, PROPERTY, &last.kind(), details);
    }

    fn may_be_outage(&self, report: &Report) -> bool {
        !self.callers().is_empty() && (!self.were_interrupted || report.mentions_outage())
    }

    /// The hosts that call others, and may be restarted.
    fn callers(&self) -> Vec<&Host> {
        let Context { services, cluster, .. } = self.context;
        let hosts = services.running_hosts().filter(|host| cluster.test.faults.may_restart(host.service));
        hosts.filter(|host| !peers::called(services, host.node).is_empty()).collect()
    }

    async fn pass_after_restart(&self) -> bool {
        let (services, world) = (&self.context.services, Handle::current());
        tracing::info!("services are restarted, to see whether the tests fail because of stored data");
        let mut hosts = self.callers();
        hosts.sort_by_key(|host| services.cluster.dependencies_of(host.service).len());
        hosts.iter().for_each(|host| world.kill(host.node, 0));
        let restart = async {
            for host in hosts {
                world.boot(host.node);
                let is_healthy =
                    |state: &_| services.unhealthy_hosts(state).all(|other| other.node != host.node);
                _ = timeout(GRACE, services.state.until(is_healthy)).await;
            }
            services.all_hosts_healthy().await;
        };
        _ = timeout(services.cluster.test.health_timeout, restart).await;
        self.run_once(self.limit()).await.is_ok()
    }
}

/// The number of tests that ran `earlier`, and are skipped `later`.
fn newly_skipped(earlier: Option<TestTotals>, later: Option<TestTotals>) -> u64 {
    match earlier.zip(later) {
        Some((earlier, later)) if later.skipped > earlier.skipped => earlier.ran.saturating_sub(later.ran),
        _ => 0,
    }
}
