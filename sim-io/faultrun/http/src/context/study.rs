//! What the load learns in the runs that precede a campaign.
//!
//! Trying a port or a request can harm a service. Such a run is discarded, and is repeated without that attempt.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::plan::gaps::Gap;
use crate::plan::learned::Plan;

/// A service that fails in so many runs does so for reasons of its own.
const MOST_RUNS: usize = 6;

#[derive(Clone, Default)]
pub struct Study(Arc<Mutex<Lessons>>);

#[derive(Clone, Default)]
pub struct Lessons {
    pub plan: Plan,
    /// Something that the file asks for does not work.
    pub error: Option<String>,
    /// The error without output and notes.
    pub error_headline: Option<String>,
    /// Something does not work, which may be due to the saved installation.
    pub doubt: Option<String>,
    /// A create has had no answer, or 5xx. The installation or our guess of its body may be the cause.
    pub has_failed_creates: bool,
    /// Collections were left for a later run.
    pub has_postponed: bool,
    /// The services have settled, so attempts can begin.
    pub has_begun: bool,
    pub has_ended: bool,
    /// Of the requests of `setup`.
    pub setup_time: Duration,
    /// Each attempt with the reason, if the client knows it.
    avoided: BTreeMap<String, Option<Gap>>,
    last_attempt: Option<String>,
    pub requests: u32,
    /// Of those requests: their system calls in all hosts, and their time with that of rate limits.
    pub request_calls: u64,
    pub(crate) request_time: Duration,
}

impl Study {
    /// Calls `run`, each time with `plan`, until its attempts have done no harm.
    pub fn until_harmless<T>(plan: &Plan, mut run: impl FnMut(&Self) -> T) -> (T, Lessons) {
        let mut avoided = BTreeMap::new();
        let mut runs = 1;
        loop {
            let study = Self::default();
            study.change(|lessons| (lessons.plan, lessons.avoided) = (plan.clone(), avoided.clone()));
            let (result, mut lessons) = (run(&study), study.change(std::mem::take));
            lessons
                .avoided
                .extend(lessons.last_attempt.take().filter(|_| !lessons.has_ended).map(|it| (it, None)));
            if lessons.avoided.len() == avoided.len() || runs == MOST_RUNS {
                return (result, lessons);
            }
            (avoided, runs) = (lessons.avoided, runs + 1);
        }
    }

    pub fn change<T>(&self, change: impl FnOnce(&mut Lessons) -> T) -> T {
        change(&mut self.0.lock().expect("no holder panics"))
    }

    /// Returns whether `attempt` may be made. It gets the blame if the run ends before the next one.
    pub(crate) fn begin(&self, attempt: String) -> bool {
        self.change(|lessons| {
            let is_allowed = !lessons.avoided.contains_key(&attempt);
            if is_allowed && lessons.has_begun {
                lessons.last_attempt = Some(attempt);
            }
            is_allowed
        })
    }

    pub(crate) fn avoid_last_attempt(&self) {
        self.change(|lessons| lessons.avoided.extend(lessons.last_attempt.take().map(|it| (it, None))));
    }

    /// Tells the repetitions of this run `why` they must not make `attempt`.
    pub(crate) fn avoid(&self, attempt: String, why: Gap) {
        self.change(|lessons| lessons.avoided.insert(attempt, Some(why)));
    }

    pub(crate) fn why_avoided(&self, attempt: &str) -> Option<Gap> {
        self.change(|lessons| lessons.avoided.get(attempt).cloned().flatten())
    }

    /// Ends the run, so that it is repeated.
    pub(crate) async fn discard_run(&self) {
        self.change(|lessons| lessons.last_attempt = None);
        sim_runtime::Handle::current().end_run();
        std::future::pending().await
    }

    pub(crate) fn count_request(&self, calls: u64) {
        self.change(|it| (it.requests, it.request_calls) = (it.requests + 1, it.request_calls + calls));
    }
}
