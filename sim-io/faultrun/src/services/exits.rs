//! Where the exit of a server means something else than its `restart` policy says. With a client, only a fault
//! that has killed one of its processes does that.

use sim_io::time::Instant;
use sim_process::ProcessError;
use sim_runtime::Handle;

use super::child_crashes::signal_of;
use super::state::Services;
use super::supervisor::STABLE_AFTER;
use crate::model::cluster::{Host, Restart};

/// SIGABRT is not among them, since programs abort on purpose.
const CRASHES: [&str; 4] = ["ILL", "BUS", "FPE", "SEGV"];

pub(crate) enum Exit {
    /// The policy decides.
    Usual,
    /// No policy covers it.
    Crash,
    /// Status 0, from a program that has served others.
    EndOfService,
    /// Status 0, from any other program.
    EndOfJob,
    /// We have restarted it after a fault, while a service that it may need was away. An operator would try again, and
    /// `docker compose up` would have waited for `depends_on`.
    RestartedEarly,
    /// A fault has killed one of its processes, and it has no policy. It is restarted, as after the fault `kill`.
    AfterProcessKill,
    /// After such a fault, status 0 keeps `on-failure` from restarting it.
    Unnoticed,
}

impl Exit {
    /// Of a program that has run since `began`.
    pub(crate) fn of(
        services: &Services,
        host: &Host,
        error: Option<&ProcessError>,
        began: Instant,
        was_healthy: bool,
    ) -> Self {
        let is_restarting =
            Handle::current().incarnation(host.node) > 1 && (!was_healthy || began.elapsed() < STABLE_AFTER);
        let is_crash = signal_of(error.and_then(ProcessError::status), &CRASHES).is_some();
        let policy = services.cluster.service_of(host).restart;
        let has_lost_process = services.change_host(host.node, |host| host.lost_process.take())
            == Some(Handle::current().incarnation(host.node));
        match error {
            _ if has_lost_process && policy == Restart::Never && !is_crash => Self::AfterProcessKill,
            None if has_lost_process && matches!(policy, Restart::OnFailure(_)) => Self::Unnoticed,
            _ if services.cluster.test.load.has_client() => Self::Usual,
            None if has_served(services, host) => Self::EndOfService,
            None => Self::EndOfJob,
            Some(_) if is_crash => Self::Crash,
            Some(_) if is_restarting && may_have_missed_others(services, host, began) => Self::RestartedEarly,
            Some(_) => Self::Usual,
        }
    }
}

fn has_served(services: &Services, host: &Host) -> bool {
    let has_check = services.cluster.service_of(host).health.is_some();
    services.state.read(|state| {
        let known = &state.hosts[&host.node];
        state.ready_ns.is_some() && (has_check && known.was_healthy || !known.usual_ports.is_empty())
    })
}

fn may_have_missed_others(services: &Services, host: &Host, began: Instant) -> bool {
    // A database listens before it answers, so a recent start counts, too.
    let since_ns =
        Handle::current().now_ns().saturating_sub((began.elapsed() + STABLE_AFTER).as_nanos() as u64);
    let is_other = |other: &&Host| other.node != host.node;
    services.state.read(|state| {
        let mut starts =
            services.cluster.hosts.iter().filter(is_other).map(|other| state.running_since(other.node));
        let is_disturbed = state.has_faults
            || state.healed_ns > Some(since_ns)
            || starts.any(|start| start > Some(since_ns))
            || services.unhealthy_hosts(state).any(|other| is_other(&other));
        is_disturbed && state.callers.contains(&host.node)
    })
}

/// A likely cause for the failure of a first start: a service that the host may have called was not healthy yet.
pub(crate) fn advice_on_start(services: &Services, host: &Host) -> Option<String> {
    services.state.read(|state| {
        let is_starting = |other: &&Host| other.service != host.service && state.running_since(other.node).is_some();
        let other = services.unhealthy_hosts(state).find(is_starting).filter(|_| state.callers.contains(&host.node))?;
        Some(format!(
            "{} was not healthy yet; wait for it with `depends_on` and `condition: service_healthy`, or set `restart: on-failure`",
            other.name
        ))
    })
}
