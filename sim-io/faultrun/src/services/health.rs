//! The health of a running program: its health check, or else its ports.
//!
//! ```text
//!   starting ──a check passes──► healthy ──the faults end──► unknown ──a check passes──► healthy
//!                                                               ▲                          │
//!                                                               └── `retries` checks fail ─┘
//! ```
//!
//! Each check starts a process, so only a deploy has some during the faults, and few while they pass.
//!
//! Invariant: checks can be more frequent than in Docker, but failures count only as often as Docker would check.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use sim_io::net::Tcp;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, select};
use sim_process::time_shares;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::exits::OBSERVED;
use super::host::{Health, Trouble};
use super::launch::{error_text, health_check};
use super::restarts::STABLE_AFTER;
use super::state::{Services, State, Watch, effort};
use super::{give_up, ports, status};
use crate::model::cluster::{Condition, HealthCheck, Host};

/// Without a health check, a program that listens on no TCP port is healthy after this time.
const SILENT_START: Duration = Duration::from_secs(2);
const PORT_POLL: Duration = Duration::from_millis(10);
/// The range of pauses while a host is not healthy. The longest is also Docker's during `start_period`.
const SHORTEST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// The `interval` and `retries` of ports.
const PORT_CHECKS: (Duration, u32) = (Duration::from_secs(5), 3);

/// Checks of a healthy host cost at most about so many system calls a second.
const CALLS_PER_SECOND: u64 = 250;
/// A check that costs more loads a framework, and takes a good part of a seed.
const DEAR_CHECK: u64 = 10_000;

/// Accompanies a program that was started at `began`.
pub(super) async fn monitor(services: &Services, host: &Host, began: Instant) -> ! {
    let monitor = Monitor { services, host, began, check: services.version_of(host).health.as_ref() };
    if monitor.check.is_some() {
        sleep(monitor.pause(Duration::ZERO)).await;
    } else {
        while !Handle::current().device::<Tcp>().is_listening(host.node) && began.elapsed() < SILENT_START {
            sleep(PORT_POLL).await;
        }
    }
    monitor.until_healthy().await;
    if services.healed_ns().is_none() {
        services.state.until(|state| state.healed_ns.is_some()).await;
        if !monitor.passes_dear_check().await {
            services.change_host(host.node, |host| host.set_health(Health::Up));
            monitor.until_healthy().await;
        }
    }
    loop {
        monitor.until_unhealthy().await;
        monitor.until_healthy().await;
    }
}

/// Checks `host` once, in a task of its node.
pub(super) async fn probe(services: &Services, host: &Host) -> Result<(), Trouble> {
    let Some(check) = &services.version_of(host).health else {
        return ports::closed(services, host).map(Trouble::ClosedPort).map_or(Ok(()), Err);
    };
    let (before, mut process) = (effort(host.node), pin!(health_check(&services.cluster, host, check)));
    let counted = poll_fn(|cx| {
        if services.ready_ns().is_none() {
            return process.as_mut().poll(cx);
        }
        let part = time_shares::begin_part(Some("health checks"));
        let result = process.as_mut().poll(cx);
        time_shares::begin_part(part);
        result
    });
    let result = timeout(check.timeout, counted).await;
    match result {
        Ok(Ok(())) => {
            let cost = services
                .read_host(host.node, |it| it.cost_of_check)
                .unwrap_or(u64::MAX)
                .min(effort(host.node) - before);
            services.state.change_quietly(|state| state.host(host.node).cost_of_check = Some(cost));
            Ok(())
        }
        Ok(Err(error)) => Err(Trouble::FailedCheck(error_text(&error))),
        Err(_) => Err(Trouble::SlowCheck(check.timeout)),
    }
}

struct Monitor<'a> {
    services: &'a Services,
    host: &'a Host,
    check: Option<&'a HealthCheck>,
    /// When the program was started.
    began: Instant,
}

impl Monitor<'_> {
    async fn until_healthy(&self) {
        let (world, services, node) = (Handle::current(), self.services, self.host.node);
        let (mut began, mut streak) = (Instant::now(), self.awaited_check().map(Streak::new));
        loop {
            if let Some(check) = self.check
                && services.state.read(|state| state.has_faults)
                && !services.is_starting_anew(self.host)
            {
                select! {
                    () = services.state.until(|state| !state.has_faults) => {},
                    never = self.watch_ports(check) => match never {},
                }
                began = Instant::now();
            }
            let before = self.began.elapsed();
            let Err(trouble) = probe(services, self.host).await else { break };
            if streak.as_mut().is_some_and(|streak| streak.is_exhausted_by(before, self.began.elapsed())) {
                self.fail_dependents(&trouble);
            }
            services.change_host(node, |host| {
                host.set_periodic(host.is_periodic() && began.elapsed() < OBSERVED);
                // In a crash loop, the exit says more than the checks between two exits.
                if host.restarts.equal < 2 || host.trouble.is_none() {
                    host.trouble = Some(trouble);
                }
            });
            sleep(self.pause(began.elapsed())).await;
        }
        services.state.change(|state| {
            let host = state.host(node);
            let was_periodic = host.is_periodic();
            host.set_health(Health::Healthy);
            host.set_periodic(false);
            host.was_healthy = true;
            host.trouble = None;
            if !was_periodic {
                state.recovered_ns = world.now_ns();
            }
        });
    }

    /// Of one check. Timelines of earlier releases keep their checks, whatever those cost.
    fn cost(&self) -> u64 {
        let cost = self.services.read_host(self.host.node, |host| host.cost_of_check);
        cost.filter(|_| self.services.run.parameters().has_deadlines).unwrap_or(0)
    }

    /// For a program that has run through the faults: its first check waits to be the last one, too, but not until the load gives up.
    async fn passes_dear_check(&self) -> bool {
        let (services, node) = (self.services, self.host.node);
        if self.cost() < DEAR_CHECK || services.cluster.test.max_latency.is_some() {
            return false;
        }
        let is_asked = |state: &State| matches!(state.watch, Watch::LastCheck(_));
        _ = timeout(services.cluster.test.recovery_timeout / 2, services.state.until(is_asked)).await;
        let (checked_ns, has_passed) = (Handle::current().now_ns(), probe(services, self.host).await.is_ok());
        if has_passed {
            services.change_host(node, |host| host.checked_ns = checked_ns);
        }
        has_passed
    }

    /// While no check runs, its ports show when the start is over.
    async fn watch_ports(&self, check: &HealthCheck) -> ! {
        while ports::closed(self.services, self.host).is_some() {
            sleep(LONGEST_PAUSE).await;
        }
        sleep(STABLE_AFTER.max(check.start_period)).await;
        self.services.change_host(self.host.node, |host| host.set_health(Health::Up));
        std::future::pending().await
    }

    /// Its check, if the start of another service depends on it.
    fn awaited_check(&self) -> Option<&HealthCheck> {
        let services = self.services;
        let is_first =
            services.ready_ns().is_none() && !services.read_host(self.host.node, |host| host.was_healthy);
        self.check.filter(|_| is_first && services.cluster.awaits(self.host.service, Condition::Healthy))
    }

    /// Before the next check of a host that has not been healthy for `waited`. A first start keeps the pause of the file, since an
    /// earlier check might pass on the temporary server of an entrypoint.
    fn pause(&self, waited: Duration) -> Duration {
        match self.check {
            None => (waited / 8).clamp(PORT_POLL, SHORTEST_PAUSE),
            Some(check) if self.awaited_check().is_some() => check.poll,
            Some(check) if self.services.is_starting_anew(self.host) && waited < OBSERVED => check.poll,
            Some(check) if self.services.ready_ns().is_none() && waited < OBSERVED => {
                check.poll.min(LONGEST_PAUSE)
            }
            Some(check) => {
                // A long outage extends the time limit by as much.
                let longest =
                    LONGEST_PAUSE.max(self.services.state.read(|it| it.longest_round).min(waited) / 16);
                (waited / 4).clamp(check.poll.min(SHORTEST_PAUSE), longest)
            }
        }
    }

    /// As `docker compose up` does.
    fn fail_dependents(&self, trouble: &Trouble) {
        const SHAPE: &str = "unhealthy dependency";
        let (services, host) = (self.services, self.host);
        let details = (trouble
            .details(&format!("{} is unhealthy, and another service depends on it", host.name)))
        .on(host.node)
        .notes(services.last_lines(host.node))
        .notes(status::notes_on_start(services, Vec::new()))
        .advice([format!(
            "if it needs more than {} s to start, raise `start_period` or `retries`",
            self.began.elapsed().as_secs()
        )])
        .formerly(Category::Stuck, "start", SHAPE);
        let shape = format!("{SHAPE} {}: {}", services.cluster.service_of(host).name, trouble.kind());
        give_up(Category::Stuck, "start", &shape, details);
    }

    /// For a host that is healthy after the faults.
    async fn until_unhealthy(&self) {
        let (services, node, began) = (self.services, self.host.node, Instant::now());
        let (interval, retries) = self.check.map_or(PORT_CHECKS, |check| (check.interval, check.retries));
        let is_asked = |state: &State| matches!(state.watch, Watch::LastCheck(from_ns) if state.hosts[&node].checked_ns < from_ns);
        let trouble = loop {
            let is_close = services.is_thorough() || services.state.read(|state| state.relapse.is_some());
            let pause = match is_close && began.elapsed() < OBSERVED {
                true => interval.clamp(Duration::from_secs(1), LONGEST_PAUSE),
                false => (began.elapsed() / 3).max(LONGEST_PAUSE),
            };
            let affordable = self.cost() / CALLS_PER_SECOND;
            _ = timeout(pause.max(Duration::from_secs(affordable)), services.state.until(is_asked)).await;
            services.state.until(|state| state.watch != Watch::Passed).await;
            if let Err(trouble) = self.pass_within(retries, interval, began.elapsed()).await {
                break trouble;
            }
        };
        tracing::warn!("becomes unhealthy");
        services.change_host(node, |host| {
            host.set_health(Health::Up);
            host.trouble = Some(trouble);
            host.flaps += 1;
        });
    }

    /// Checks until one passes or `retries` have failed. Files can ask for hours, so the recovery's time limit ends that, too.
    async fn pass_within(
        &self,
        retries: u32,
        interval: Duration,
        healthy_for: Duration,
    ) -> Result<(), Trouble> {
        let (world, services, began) = (Handle::current(), self.services, Instant::now());
        for failures in 1.. {
            let checked_ns = world.now_ns();
            let Err(trouble) = probe(services, self.host).await else {
                services.change_host(self.host.node, |host| host.checked_ns = checked_ns);
                break;
            };
            let note = format!(
                "{} failed a check after it had recovered",
                services.cluster.service_of(self.host).name
            );
            world.count(Counter::Note(&note).interned(), 1);
            let is_unhealthy =
                failures >= retries || began.elapsed() >= services.cluster.test.health_timeout.max(OBSERVED);
            services
                .state
                .change(|state| state.note_relapse(if is_unhealthy { healthy_for } else { Duration::ZERO }));
            if is_unhealthy {
                return Err(trouble);
            }
            sleep(interval.min(OBSERVED)).await;
        }
        Ok(())
    }
}

/// The failed checks of a first start, as Docker would count them. Times are ages of the program.
struct Streak {
    left: u32,
    interval: Duration,
    /// Docker's next check that counts.
    next: Duration,
}

impl Streak {
    fn new(check: &HealthCheck) -> Self {
        let HealthCheck { interval, retries, start_period, .. } = *check;
        let next = if start_period.is_zero() {
            interval
        } else {
            start_period.saturating_add(interval.min(LONGEST_PAUSE))
        };
        Self { left: retries, interval, next }
    }

    /// Adds a check that has failed.
    fn is_exhausted_by(&mut self, began: Duration, ended: Duration) -> bool {
        if began >= self.next {
            (self.left, self.next) = (self.left.saturating_sub(1), ended.saturating_add(self.interval));
        }
        self.left == 0
    }
}
