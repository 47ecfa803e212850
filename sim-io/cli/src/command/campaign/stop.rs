//! When a campaign starts no further seed.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use sim_io::parts::FirstStart;
use sim_runner::campaign::Settings;
use sim_runtime::verdict::{Findings, RunReport};
use sim_world::test_results::SERVER_ERROR;

use super::options::CampaignOptions;
use crate::command::time_limit;
use crate::files::outcome::Stopped;

/// Whether the failure that gives a run its verdict is marked as one of a first start.
pub(super) fn is_of_first_start(findings: &Findings) -> bool {
    findings.first().is_some_and(|failure| failure.details().has::<FirstStart>())
}

/// Ends the supply of seeds at the time limit or, with `--fail-fast`, at the first failure. Runs in progress are
/// finished, so the set of failures may differ between campaigns.
#[derive(Clone)]
pub(super) struct StopCondition {
    started: Instant,
    /// The part of `--time` that was left then.
    time: Option<Duration>,
    /// After a failure, the seeds end so much earlier, which leaves time to save and shrink it.
    reserve: Duration,
    fail_fast: bool,
    /// So many seeds run even after a failure.
    least_seeds: u64,
    failed: Arc<AtomicBool>,
    has_given_up: Arc<AtomicBool>,
    reason: Arc<Mutex<Option<Stopped>>>,
}

impl StopCondition {
    /// `rest_of_lap` counts the seeds that are left of the [first lap](crate::forecast::Forecast::first_lap).
    pub(super) fn new(
        options: &CampaignOptions,
        rest_of_lap: u64,
        started: Instant,
        reserve: Duration,
        settings: &Settings,
    ) -> Self {
        let failed = if options.fail_fast { settings.failed.clone() } else { Arc::default() };
        let fail_fast = options.fail_fast || options.stops_by_default;
        Self {
            started,
            time: time_limit::time_left(),
            reserve,
            fail_fast,
            least_seeds: if options.fail_fast { 0 } else { rest_of_lap },
            failed,
            has_given_up: Arc::default(),
            reason: Arc::default(),
        }
    }

    /// A run has a failure that is not known. It has no report if it has hung.
    pub(super) fn note(&self, report: Option<&RunReport>) {
        let is_minor = |findings: &Findings| findings.first().is_some_and(|it| it.property == SERVER_ERROR);
        let goes_on = report.is_some_and(|it| is_of_first_start(&it.findings) || is_minor(&it.findings));
        self.failed.fetch_or(!goes_on, Ordering::Relaxed);
    }

    /// The failures so far make further seeds useless.
    pub(super) fn give_up(&self) {
        self.has_given_up.store(true, Ordering::Relaxed);
    }

    /// `seeds`, until a limit is reached.
    pub(super) fn limit(
        &self,
        seeds: impl Iterator<Item = u64> + Send + 'static,
    ) -> impl Iterator<Item = u64> + Send + 'static {
        let condition = self.clone();
        let mut begun = 0;
        seeds.take_while(move |_| {
            let reached = condition.reached(begun);
            begun += 1;
            *condition.reason.lock().unwrap_or_else(PoisonError::into_inner) = reached;
            reached.is_none()
        })
    }

    fn reached(&self, begun: u64) -> Option<Stopped> {
        let stops_at_failure = self.fail_fast && begun >= self.least_seeds;
        let has_failed = stops_at_failure && self.failed.load(Ordering::Relaxed);
        if has_failed || self.has_given_up.load(Ordering::Relaxed) {
            return Some(Stopped::Failure);
        }

        let reserve = if self.failed.load(Ordering::Relaxed) { self.reserve } else { Duration::ZERO };
        let is_over = self.time.is_some_and(|time| self.started.elapsed() >= time.saturating_sub(reserve));
        // The first seed may still end within the grace period.
        (is_over && begun > 0).then_some(Stopped::Time)
    }

    /// Why seeds were left out without a signal, if the campaign `lacks_seeds`.
    pub(super) fn reason(&self, lacks_seeds: bool) -> Option<Stopped> {
        let reason = *self.reason.lock().unwrap_or_else(PoisonError::into_inner);
        reason.or(lacks_seeds.then_some(Stopped::Time))
    }
}
