//! The life of a server on its host: it waits for its dependencies, becomes healthy, and is restarted by its policy.
//!
//! Not here: restarts after faults, which boot the node again.

use std::convert::Infallible;
use std::time::Duration;

use sim_io::net::Tcp;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, NodeId, select};
use sim_process::{Explanation, ProcessError};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::verdict::NOTE;

use super::child_crashes;
use super::launch::{error_text, exit_without_error, on_host};
use super::state::{Context, HostState, State};
use crate::cluster::{Condition, HealthCheck, Host, Restart, Service};

/// Docker's delays between restarts, and the time after which it returns to the first.
const FIRST_DELAY: Duration = Duration::from_millis(100);
const LONGEST_DELAY: Duration = Duration::from_secs(60);
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// Without a health check, a program that listens on no TCP port is healthy after this time.
const SILENT_START: Duration = Duration::from_secs(2);
const LISTEN_POLL: Duration = Duration::from_millis(10);

/// The counter of a service's own exits that were no failure.
pub(crate) fn exit_counter(service: &Service) -> &'static str {
    Counter::Note(&format!("{} exited by itself", service.name)).interned()
}

/// The main task of a host. `exits` is its [`exit_counter`].
pub(crate) async fn run(context: Context, node: NodeId, exits: &'static str) {
    let cluster = context.cluster.clone();
    let host = cluster.host(node).expect("a process is a host");
    let service = cluster.service_of(host);
    context.until(|state| may_start(&context, host, state)).await;
    let (mut delay, mut restarts) = (FIRST_DELAY, 0);
    loop {
        let is_upgraded = context.change_host(node, |state| {
            (state.has_started, state.healthy) = (true, None);
            state.upgraded_from.is_some()
        });
        let upgrade =
            cluster.test.upgrades.iter().find(|(upgraded, _)| is_upgraded && *upgraded == host.service);
        let (command, began) = (upgrade.map_or(&service.command, |(_, command)| command), Instant::now());
        let error = select! {
            ended = on_host(&cluster, host, command) => ended.err(),
            never = watch_health(&context, host) => match never {},
        };
        let (status, error) = (error.as_ref().and_then(ProcessError::status), error.as_ref().map(error_text));
        let was_healthy = context.change_host(node, |state| state.healthy.take().is_some());
        let restarts_it = match service.restart {
            Restart::Always => true,
            // A correct server stops when its disk fails.
            _ if cluster.test.faults.fail_disks() => error.is_some(),
            Restart::OnFailure(most) => error.is_some() && most.is_none_or(|most| restarts < u32::from(most)),
            Restart::Never => false,
        };
        match (error, restarts_it) {
            (Some(error), false) => return fail(&context, host, was_healthy, error),
            (None, false) => {
                if context.read(|state| state.ready_ns.is_some()) {
                    Handle::current().count(exits, 1);
                }
                return context.change_host(node, |state| state.has_completed = true);
            }
            (error, true) => {
                let error = error.unwrap_or_else(exit_without_error);
                tracing::warn!(status = error.summary.as_str(), "exits by itself, and is restarted");
                Handle::current().count(exits, 1);
                child_crashes::count_restart(&host.name, status);
                context.change_host(node, |state| state.trouble = Some(format!("it exits with {error}")));
            }
        }
        if began.elapsed() >= STABLE_AFTER {
            delay = FIRST_DELAY;
        }
        sleep(delay).await;
        (delay, restarts) = ((delay * 2).min(LONGEST_DELAY), restarts + 1);
    }
}

/// Dependencies concern the first start only, so their conditions never become false again.
fn may_start(context: &Context, host: &Host, state: &State) -> bool {
    let service = context.cluster.service_of(host);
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
            .all(|(on, condition)| context.cluster.hosts_of(*on).all(|other| holds(other, *condition)))
}

/// Marks the host as healthy once it is, and again whenever [`check_health_again`] has removed the mark.
async fn watch_health(context: &Context, host: &Host) -> Infallible {
    let (world, began) = (Handle::current(), Instant::now());
    let check = context.cluster.service_of(host).health.as_ref();
    match check {
        Some(check) => sleep(check.interval).await,
        None => {
            while !world.device::<Tcp>().is_listening(host.node) && began.elapsed() < SILENT_START {
                sleep(LISTEN_POLL).await;
            }
        }
    }
    loop {
        if let Some(check) = check {
            pass_check(context, host, check, began).await;
        }
        context.change_host(host.node, |state| {
            (state.healthy, state.was_healthy, state.trouble) =
                (Some(world.incarnation(host.node)), true, None);
        });
        context.until(|state| state.hosts[&host.node].healthy.is_none()).await;
    }
}

/// Returns when all hosts are healthy, and each health check has passed once more.
pub(super) async fn check_health_again(context: &Context) {
    let cluster = &context.cluster;
    for host in cluster.hosts.iter().filter(|host| cluster.service_of(host).health.is_some()) {
        context.change_host(host.node, |state| state.healthy = None);
    }
    context.all_hosts_healthy().await;
}

/// The program of the host was started at `began`.
async fn pass_check(context: &Context, host: &Host, check: &HealthCheck, began: Instant) {
    loop {
        // Each check starts a process, and nobody asks for the result during faults.
        context.until(|state| !state.has_faults).await;
        let trouble = match timeout(check.timeout, on_host(&context.cluster, host, &check.test)).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => format!("its health check ends with {}", error_text(&error)),
            Err(_) => format!("its health check takes more than {:?}", check.timeout),
        };
        let is_awaited = || {
            let awaits = |other: &Service| other.depends_on.contains(&(host.service, Condition::Healthy));
            context.cluster.services.iter().any(awaits)
        };
        if began.elapsed() >= check.allowance
            && is_awaited()
            && context.read(|state| state.ready_ns.is_none())
        {
            let evidence =
                format!("{} is unhealthy, and another service depends on it: {trouble}", host.name);
            super::deadlines::give_up(Category::Stuck, "start", "unhealthy dependency", evidence);
        }
        context.change_host(host.node, |state| state.trouble = Some(trouble));
        sleep(check.interval).await;
    }
}

/// The run ends, since the cluster cannot become whole again.
fn fail(context: &Context, host: &Host, was_healthy: bool, mut error: Explanation) {
    let world = Handle::current();
    let has_served = context.read(|state| state.ready_ns.is_some());
    let (property, verb) = match (was_healthy, world.incarnation(host.node) > 1) {
        (false, true) => ("a server cannot restart", "cannot restart:"),
        (false, false) if !has_served => ("a server cannot start", "cannot start:"),
        _ => ("a server exited", "exits with"),
    };
    // A program that has served before does not lack a hidden file.
    let has_same_needs =
        context.change_host(host.node, |state| state.was_healthy && state.upgraded_from.is_none());
    if has_same_needs && !was_healthy {
        error.hidden_files = None;
    }
    let shape = format!("{}: {}", context.cluster.service_of(host).name, cause(&error.to_string()));
    let help = if was_healthy {
        format!("{NOTE}if this exit is intended, set `restart: on-failure`")
    } else {
        String::new()
    };
    super::deadlines::give_up(
        Category::Crash,
        property,
        &shape,
        format!("{} {verb} {error}{help}", host.name),
    );
}

/// The plain words of the line that most likely names the cause of an exit. Failures that share them count as one kind.
pub(super) fn cause(error: &str) -> String {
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
