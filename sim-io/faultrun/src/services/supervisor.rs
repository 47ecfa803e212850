//! The life of a server on its host: it waits for its dependencies, becomes healthy, and is restarted by its policy.
//!
//! Not here: restarts after faults, which boot the node again.

use std::convert::Infallible;
use std::time::Duration;

use sim_io::net::Tcp;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, NodeId, select};
use sim_process::{Explanation, ProcessError};
use sim_runtime::counter::Counter;
use sim_runtime::verdict::NOTE;
use sim_runtime::{Handle, Owner};

use super::exits::{Exit, advice_on_start};
use super::launch::{self, error_text, exit_without_error};
use super::sparing::{NoteOfEnd, how_to_spare};
use super::state::{HostState, Services, State};
use super::{child_crashes, first_start, ports};
use crate::model::cluster::{Condition, HealthCheck, Host, Restart, Service};

/// Docker's delays between restarts, and the time after which it returns to the first.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const LONGEST_DELAY: Duration = Duration::from_secs(60);
pub(crate) const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Without a health check, a program that listens on no TCP port is healthy after this time.
const SILENT_START: Duration = Duration::from_secs(2);
const LISTEN_POLL: Duration = Duration::from_millis(10);

/// An engine takes about this long to start a container. Many files rely on that, with `depends_on` and no condition.
const HEAD_START: Duration = Duration::from_secs(1);
/// The range of pauses between health checks whose `interval` affects no other service.
const QUICK_CHECKS: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));

/// The main task of a host.
pub(crate) async fn run(services: Services, node: NodeId, is_judged: bool) {
    let cluster = services.cluster.clone();
    let host = cluster.host(node).expect("a process is a host");
    let service = cluster.service_of(host);
    let exits = Counter::Note(&format!("{} exited by itself", service.name)).interned();
    let _end = NoteOfEnd::of(&services, node);
    first_start::until_interrupted(&services, host).await;
    services.state.until(|state| may_start(&services, host, state)).await;
    let (world, is_clientless) = (Handle::current(), !cluster.test.load.has_client());
    let owner = Owner { node, incarnation: world.incarnation(node) };
    if is_clientless
        && owner.incarnation == 1
        && service.depends_on.iter().any(|(_, on)| *on == Condition::Started)
    {
        sleep(HEAD_START).await;
    }
    let (mut delay, mut restarts, mut has_failed) = (FIRST_DELAY, 0, false);
    loop {
        let is_upgraded = services.change_host(node, |state| {
            (state.has_started, state.healthy) = (true, None);
            state.running = Some((owner, world.now_ns()));
            state.upgraded_from.is_some()
        });
        let upgrade =
            cluster.test.upgrades.iter().find(|(upgraded, _)| is_upgraded && *upgraded == host.service);
        let (upgrade, began) = (upgrade.map(|(_, command)| command), Instant::now());
        let error = select! {
            ended = launch::server(&cluster, host, upgrade, first_start::saved_disks(&services)) => ended.err(),
            never = watch_health(&services, host, has_failed && is_judged) => match never {},
        };
        let was_healthy = services.change_host(node, |state| {
            state.running = None;
            state.healthy.take().is_some()
        });
        let exit = Exit::of(&services, host, error.as_ref(), began, was_healthy);
        let (status, error) = (error.as_ref().and_then(ProcessError::status), error.as_ref().map(error_text));
        has_failed = error.is_some();
        let restarts_it = match service.restart {
            Restart::Always => true,
            // A correct server stops when its disk fails.
            _ if cluster.test.faults.fail_disks_of(host.service) && error.is_some() => true,
            _ if matches!(exit, Exit::AfterProcessKill) => true,
            Restart::OnFailure(most) => error.is_some() && most.is_none_or(|most| restarts < u32::from(most)),
            Restart::Never => false,
        };
        match (error, restarts_it, &exit) {
            (Some(error), _, Exit::Crash) => return fail(&services, host, was_healthy, error, None),
            (None, false, Exit::EndOfService) => {
                return fail(&services, host, was_healthy, exit_without_error(), Some(intended("always")));
            }
            (None, false, Exit::Unnoticed) => {
                let advice =
                    "a fault has killed one of its processes, and `restart: on-failure` needs another status";
                return fail(&services, host, true, exit_without_error(), Some(advice.to_owned()));
            }
            (Some(error), false, Exit::RestartedEarly) => {
                tracing::warn!(status = error.summary.as_str(), "cannot restart yet, and is tried again");
                let note = format!(
                    "{} could not restart while other services were away, and was tried again",
                    service.name
                );
                world.count(Counter::Note(&note).interned(), 1);
                services.change_host(node, |state| state.trouble = Some(format!("it exits with {error}")));
            }
            (Some(error), false, _) => {
                let advice = match (service.restart, was_healthy) {
                    (Restart::OnFailure(Some(most)), _) => {
                        Some(format!("it has used up the restarts of `on-failure:{most}`"))
                    }
                    (_, true) if child_crashes::crash_signal(status).is_some() => None,
                    (_, true) => Some(intended("on-failure")),
                    (_, false) => advice_on_start(&services, host).filter(|_| owner.incarnation == 1),
                };
                return fail(&services, host, was_healthy, error, advice);
            }
            (None, false, _) => {
                if services.ready_ns().is_some() {
                    Handle::current().count(exits, 1);
                    services.change_host(node, |state| state.has_left = true);
                }
                return services.change_host(node, |state| state.has_completed = true);
            }
            (error, true, _) => {
                let error = error.unwrap_or_else(exit_without_error);
                tracing::warn!(status = error.summary.as_str(), "exits by itself, and is restarted");
                Handle::current().count(exits, 1);
                child_crashes::count_restart(&host.name, status);
                services.change_host(node, |state| {
                    state.trouble = Some(format!("it exits with {error}"));
                    if has_failed {
                        state.last_failure = Some((world.now_ns(), error.to_string()));
                    }
                });
            }
        }
        services.change_host(node, |state| state.is_periodic = matches!(exit, Exit::EndOfJob));
        if began.elapsed() >= STABLE_AFTER {
            delay = FIRST_DELAY;
        }
        sleep(delay).await;
        (delay, restarts) = ((delay * 2).min(LONGEST_DELAY), restarts + 1);
    }
}

fn intended(policy: &str) -> String {
    format!("if this exit is intended, set `restart: {policy}`")
}

/// Dependencies concern the first start only, so their conditions never become false again.
fn may_start(services: &Services, host: &Host, state: &State) -> bool {
    let service = services.cluster.service_of(host);
    let holds = |other: &Host, condition| {
        state.hosts.get(&other.node).is_some_and(|other: &HostState| match condition {
            Condition::Started => other.has_started,
            Condition::Healthy => other.was_healthy,
            Condition::Completed => other.has_completed,
        })
    };
    (!service.is_spare || state.started_spares.contains(&host.service))
        && service
            .depends_on
            .iter()
            .all(|(on, condition)| services.cluster.hosts_of(*on).all(|other| holds(other, *condition)))
}

/// Marks the host as healthy once it is, and again whenever [`check_health_again`] has removed the mark.
async fn watch_health(services: &Services, host: &Host, has_failed: bool) -> Infallible {
    let (world, began) = (Handle::current(), Instant::now());
    run_hooks(services, host).await;
    // No client would notice a program that keeps failing soon after it has become healthy.
    let is_judged = services.ready_ns().is_some();
    if has_failed && is_judged && !services.cluster.test.load.has_client() {
        sleep(STABLE_AFTER).await;
    }
    let check = services.cluster.service_of(host).health.as_ref();
    match check {
        Some(check) => sleep(pause_before_check(services, host, check, began)).await,
        None => {
            while !world.device::<Tcp>().is_listening(host.node) && began.elapsed() < SILENT_START {
                sleep(LISTEN_POLL).await;
            }
        }
    }
    loop {
        match check {
            Some(check) => pass_check(services, host, check, began).await,
            None => ports::until_open_again(services, host.node).await,
        }
        services.change_host(host.node, |state| {
            (state.healthy, state.was_healthy, state.trouble) =
                (Some(world.incarnation(host.node)), true, None);
            state.is_periodic = false;
        });
        services.state.until(|state| state.hosts[&host.node].healthy.is_none()).await;
    }
}

/// Runs the commands of `post_start`. Compose does so when it starts a container, and the engine does not when it restarts one.
async fn run_hooks(services: &Services, host: &Host) {
    for (index, hook) in services.cluster.service_of(host).post_start.iter().enumerate() {
        if services.state.read(|state| state.hosts[&host.node].finished_hooks > index) {
            continue;
        }
        // The program of the service starts first.
        sleep(LISTEN_POLL).await;
        if let Err(error) = launch::hook(&services.cluster, host, hook).await {
            let evidence = format!("`post_start` of {} ends with {}", host.name, error_text(&error));
            super::give_up(Category::Crash, "a server cannot start", "post_start", evidence);
            return std::future::pending().await;
        }
        services.change_host(host.node, |state| state.finished_hooks += 1);
    }
}

/// Returns when all hosts are healthy, and each health check has passed once more.
pub(crate) async fn check_health_again(services: &Services) {
    let cluster = &services.cluster;
    let is_checked =
        |host: &&Host| cluster.service_of(host).health.is_some() || !cluster.test.load.has_client();
    for host in cluster.hosts.iter().filter(is_checked) {
        services.change_host(host.node, |state| state.healthy = None);
    }
    services.all_hosts_healthy().await;
}

/// The program of the host was started at `began`.
async fn pass_check(services: &Services, host: &Host, check: &HealthCheck, began: Instant) {
    loop {
        // Each check starts a process, and nobody asks for the result during faults.
        services.state.until(|state| !state.has_faults).await;
        let trouble = match timeout(check.timeout, launch::health_check(&services.cluster, host, check)).await
        {
            Ok(Ok(())) => return,
            Ok(Err(error)) => format!("its health check ends with {}", error_text(&error)),
            Err(_) => format!("its health check takes more than {:?}", check.timeout),
        };
        if began.elapsed() >= check.allowance && is_awaited(services, host) {
            let notes = services.last_lines(host.node) + &super::status::notes_on_start(services, Vec::new());
            let evidence =
                format!("{} is unhealthy, and another service depends on it: {trouble}{notes}", host.name);
            super::give_up(Category::Stuck, "start", "unhealthy dependency", evidence);
        }
        services.change_host(host.node, |state| state.trouble = Some(trouble));
        sleep(pause_before_check(services, host, check, began)).await;
    }
}

/// Whether the start of another service depends on its health check.
fn is_awaited(services: &Services, host: &Host) -> bool {
    let awaits = |other: &Service| other.depends_on.contains(&(host.service, Condition::Healthy));
    services.cluster.services.iter().any(awaits) && services.ready_ns().is_none()
}

/// A file for an engine has intervals of up to minutes. They are kept where another service waits, since an earlier check might pass
/// on the temporary server of an entrypoint.
fn pause_before_check(services: &Services, host: &Host, check: &HealthCheck, began: Instant) -> Duration {
    if services.cluster.test.load.has_client() || is_awaited(services, host) {
        return check.interval;
    }
    (began.elapsed() / 4).clamp(QUICK_CHECKS.0, QUICK_CHECKS.1)
}

/// The run ends, since the cluster cannot become whole again.
fn fail(services: &Services, host: &Host, was_healthy: bool, mut error: Explanation, advice: Option<String>) {
    let world = Handle::current();
    let has_served = services.ready_ns().is_some();
    let (property, verb) = match (was_healthy, world.incarnation(host.node) > 1) {
        (false, true) => ("a server cannot restart", "cannot restart:"),
        (false, false) if !has_served => ("a server cannot start", "cannot start:"),
        _ => ("a server exited", "exits with"),
    };
    // A program that has served before does not lack a hidden file.
    let has_same_needs =
        services.change_host(host.node, |state| state.was_healthy && state.upgraded_from.is_none());
    if has_same_needs && !was_healthy {
        error.hidden_files = None;
    }
    let shape = format!("{}: {}", services.cluster.service_of(host).name, cause(&error.to_string()));
    let help = advice.map(|advice| format!("{NOTE}{advice}")).unwrap_or_default();
    super::give_up(
        Category::Crash,
        property,
        &shape,
        format!(
            "{} {verb} {error}{help}{}{}",
            host.name,
            first_start::note(services),
            how_to_spare(services, host)
        ),
    );
}

/// A note on each host that has gone for good since the cluster was ready.
pub(crate) fn absent(services: &Services) -> String {
    let note = |host: &Host| {
        if services.read_host(host.node, |host| host.is_lost) {
            Some(format!("{NOTE}{} was lost for good (`lost_host`)", host.name))
        } else {
            let has_left = services.read_host(host.node, |host| host.has_left);
            has_left.then(|| format!("{NOTE}{} has exited with status 0, and is not restarted", host.name))
        }
    };
    services.cluster.hosts.iter().filter_map(note).collect()
}

/// The plain words of the line that most likely names the cause of an exit. Failures that share them count as one kind.
pub(crate) fn cause(error: &str) -> String {
    const SIGNS: [&[&str]; 2] = [&["panic", "fatal", "assert", "abort"], &["exception", "error"]];
    const WORDS: usize = 8;
    let lines: Vec<_> = error.lines().map(str::to_lowercase).collect();
    let line =
        SIGNS.iter().find_map(|signs| lines.iter().find(|line| signs.iter().any(|sign| line.contains(sign))));
    let words = line.or(lines.first()).into_iter().flat_map(|line| line.split_whitespace());
    let words = words.map(|word| word.trim_matches(|end: char| end.is_ascii_punctuation()));
    words
        .filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic))
        .take(WORDS)
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use super::cause;

    #[test]
    fn exits_differ_by_their_message_and_not_by_its_values() {
        let exit = |line| {
            cause(&format!(
                "exit status 2; it printed:\n2020-01-01 00:00:03 started\n{line}\n\tmain.go:17 +0x3f"
            ))
        };
        assert_eq!(
            exit("panic: index 7 of /data/0af1.wal is missing"),
            exit("panic: index 19 of /data/77.wal is missing")
        );
        assert_ne!(exit("panic: index 7 is missing"), exit("panic: nil pointer"));
    }
}
