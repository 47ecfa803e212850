//! When a program that has exited starts again.
//!
//! ```text
//!   equal exits   1       2       3     4      5
//!   delay         0.1 s   0.2 s   5 s   40 s   until the time limit, since a lock may still expire
//! ```
//!
//! Other exits have Docker's delays. With those, a crash loop would cost dozens of starts that show nothing new.
//!
//! Invariant: a start that is postponed has the whole time limit to become healthy (`judge::services`).

use std::future::pending;
use std::time::Duration;

use sim_io::time::sleep;
use sim_io::{Category, select};
use sim_runtime::Handle;
use sim_runtime::details::Details;

use super::exit_rules::Reason;
use super::exits::{Exit, KEEPS_FAILING};
use super::state::{Services, State};
use crate::model::cluster::{Host, Restart};
use crate::model::prepared::FailedStart;

/// Docker's delays between restarts, and the time after which it returns to the first.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const LONGEST_DELAY: Duration = Duration::from_secs(60);
pub(super) const STABLE_AFTER: Duration = Duration::from_secs(10);

/// So many equal exits in a row are a loop.
const LOOP: usize = 3;
const DELAYS_IN_LOOP: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(40)];

/// What is known of the restarts of a host. It outlasts boots.
#[derive(Default)]
pub(crate) struct Restarts {
    /// The number of its exits, without those of a job.
    pub(crate) failures: u32,
    /// The last one had a cause outside the program.
    pub(crate) is_explained: bool,
    /// Its program has failed, and has not started again.
    pub(crate) is_due: bool,
    /// The time of its last start that came later than in Docker.
    pub(crate) postponed_ns: Option<u64>,
    /// `failures` when the time limit gave it a last start.
    pub(crate) last_start: Option<u32>,
    /// The number of its last exits that were equal, their kind, and the lifetime before the last.
    pub(super) equal: usize,
    kind: String,
    lifetime: Duration,
}

impl Restarts {
    fn add(&mut self, exit: &Exit<'_>, reason: Reason) {
        let kind = exit.explanation.kind();
        // A program that has run much longer than before had recovered.
        let is_repeated = kind == self.kind && exit.lifetime < self.lifetime * 2 + STABLE_AFTER;
        self.is_explained = reason != Reason::Unknown;
        self.equal = match (self.is_explained, is_repeated) {
            (true, _) => 0,
            (false, false) => 1,
            (false, true) => self.equal + 1,
        };
        self.is_due = reason != Reason::EndOfJob;
        self.failures += u32::from(self.is_due);
        (self.kind, self.lifetime) = (kind, exit.lifetime);
    }
}

/// Docker's state of a container, which begins anew with each boot.
#[derive(Default)]
pub(super) struct Backoff {
    pub(super) restarts: u32,
    delay: Duration,
}

impl Backoff {
    /// Returns when the program is to start again.
    pub(super) async fn wait(&mut self, exit: &Exit<'_>, reason: Reason) {
        let Exit { services, host, explanation, lifetime, .. } = exit;
        self.restarts += 1;
        self.delay = if *lifetime >= STABLE_AFTER {
            FIRST_DELAY
        } else {
            (self.delay * 2).clamp(FIRST_DELAY, LONGEST_DELAY)
        };
        services.change_host(host.node, |host| host.restarts.add(exit, reason));
        if let Some(failed) = repeated_failure(exit) {
            let world = Handle::current();
            let details = Details::new(failed.evidence.clone()).with_unknown_cause(failed.has_unknown_cause);
            world.fail_with(Category::Stuck, KEEPS_FAILING, &failed.shape, details);
            world.end_run();
            return pending().await;
        }
        if services.read_host(host.node, |host| host.restarts.equal) == LOOP {
            let cause =
                explanation.cause.as_ref().map(|cause| format!(": {}", cause.line)).unwrap_or_default();
            let when = match services.read_host(host.node, |host| host.version) {
                Some(version) => format!("after the {}, ", version.deploy()),
                None if Handle::current().incarnation(host.node) > 1 => "after its restart, ".to_owned(),
                None => String::new(),
            };
            let line = || format!("{when}{} keeps exiting with {}{cause}", host.name, explanation.summary);
            Handle::current().announce(&format!("{} {}", host.service, explanation.kind()), &line);
        }
        until_due(services, host, self.delay).await;
    }
}

/// The failure of the first start, if the pilot run has just met the same exit. Neither the date nor the seed is its cause then,
/// and the first start has shown that waiting does not cure it.
fn repeated_failure<'a>(exit: &Exit<'a>) -> Option<&'a FailedStart> {
    let Exit { services, host, .. } = *exit;
    let failed = services.cluster.failed_start.as_ref()?;
    let shape =
        format!("{} is not healthy: {}", services.cluster.service_of(host).name, exit.explanation.kind());
    let is_same = failed.shape == shape && Handle::current().incarnation(host.node) == 1;

    let has_other_cause = services.state.read(|state| {
        let mut others = services.unhealthy_hosts(state).filter(|other| other.service != host.service);
        state.hosts[&host.node].restarts.is_explained || others.any(|other| is_starting(state, other))
    });
    (is_same && !has_other_cause).then_some(failed)
}

/// A start that is postponed stays so when a fault restarts the host.
pub(super) async fn after_boot(services: &Services, host: &Host) {
    if is_postponed(services, host) {
        return until_due(services, host, Duration::ZERO).await;
    }
    services.state.change_quietly(|state| {
        let restarts = &mut state.host(host.node).restarts;
        if !std::mem::take(&mut restarts.is_due) {
            restarts.equal = 0;
        }
    });
}

/// A longer delay must neither make a limited number of restarts last longer, nor make a client give up after the faults.
fn is_postponed(services: &Services, host: &Host) -> bool {
    let is_in_loop =
        |restarts: &Restarts| restarts.is_due && restarts.equal >= LOOP && restarts.last_start.is_none();
    services.read_host(host.node, |host| is_in_loop(&host.restarts))
        && !matches!(services.cluster.service_of(host).restart, Restart::OnFailure(Some(_)))
        && !services.state.read(|state| state.is_in_use && state.healed_ns.is_some())
}

async fn until_due(services: &Services, host: &Host, usual: Duration) {
    let (is_postponed, equal) =
        (is_postponed(services, host), services.read_host(host.node, |host| host.restarts.equal));
    let delay = async {
        match if is_postponed { DELAYS_IN_LOOP.get(equal - LOOP) } else { Some(&usual) } {
            Some(delay) => sleep(*delay).await,
            None => pending().await,
        }
    };
    let was_calm = services.state.read(|state| is_calm(services, state));
    let is_called = |state: &State| {
        let restarts = &state.hosts[&host.node].restarts;
        restarts.is_due && restarts.last_start == Some(restarts.failures)
            || is_postponed && !was_calm && is_calm(services, state)
    };
    select! {
        () = delay => {},
        () = services.state.until(is_called) => {},
    }
    services.change_host(host.node, |host| {
        host.restarts.is_due = false;
        if is_postponed {
            host.restarts.postponed_ns = Some(Handle::current().now_ns());
        }
    });
}

/// Whether no fault and no starting host can be the cause of a loop.
fn is_calm(services: &Services, state: &State) -> bool {
    !state.has_faults && !services.unhealthy_hosts(state).any(|host| is_starting(state, host))
}

/// Whether a host that is not healthy may still become so.
fn is_starting(state: &State, host: &Host) -> bool {
    state.hosts.get(&host.node).is_some_and(|host| host.has_started() && host.restarts.equal < LOOP)
}
