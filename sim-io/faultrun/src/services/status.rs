//! What each host waits for: for the status of a slow run, and as notes on a start that has failed.
//!
//! Invariant: all of this only reads.

use faultrun_common::status::{note, refused_calls};
use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::device::Coverage;
use sim_runtime::stacks::as_note;

use super::host::{Duty, Trouble};
use super::state::{Services, State};
use crate::model::cluster::{Condition, Host};

/// What a run waits for when its time is up.
#[derive(Clone)]
pub(crate) struct Obstacle {
    /// The shape of the failure is `subject: cause`. Up to the release bafe595, it was the subject.
    pub(crate) subject: String,
    pub(crate) cause: Option<String>,
    pub(crate) details: Details,
}

impl Obstacle {
    pub(crate) fn new(subject: &str, details: Details) -> Self {
        Self { subject: subject.to_owned(), cause: None, details }
    }
}

impl Trouble {
    /// As the end of `sentence`.
    pub(crate) fn details(&self, sentence: &str) -> Details {
        match self {
            Self::Exit(error) => error.to_details(format!("{sentence}: it exits with")),
            Self::FailedCheck(error) => error.to_details(format!("{sentence}: its health check ends with")),
            Self::SlowCheck(limit) => {
                Details::new(format!("{sentence}: its health check takes more than {limit:?}"))
            }
            Self::ClosedPort(port) => Details::new(format!(
                "{sentence}: it listened on port {port} before the faults, and does not now"
            )),
        }
    }

    /// For the shape of a failure.
    pub(crate) fn kind(&self) -> String {
        match self {
            Self::Exit(error) => error.kind(),
            Self::FailedCheck(error) => format!("its health check fails: {}", error.kind()),
            Self::SlowCheck(_) => "its health check times out".to_owned(),
            Self::ClosedPort(_) => "a port is closed".to_owned(),
        }
    }
}

pub(crate) fn of_host(services: &Services, host: &Host, state: &State) -> String {
    let service = services.cluster.service_of(host);
    let Some(known) = state.hosts.get(&host.node).filter(|known| known.has_started()) else {
        return match awaited_dependencies(services, host, state) {
            Some(awaited) => format!("waits for {awaited}"),
            None => "has not started".to_owned(),
        };
    };
    let last = known.trouble.as_ref().map(|trouble| trouble.details("").sentence).unwrap_or_default();
    if known.is_gone() {
        "has exited with status 0".to_owned()
    } else if state.running_since(host.node).is_none() {
        format!("waits to be restarted{last}")
    } else if known.is_healthy() {
        "is healthy".to_owned()
    } else if known.finished_hooks < service.post_start.len() {
        "waits for `post_start`".to_owned()
    } else if service.health.is_some() {
        format!("waits for its health check{last}")
    } else {
        format!("has no open port yet{last}")
    }
}

/// The conditions of `depends_on` that do not hold yet.
pub(crate) fn awaited_dependencies(services: &Services, host: &Host, state: &State) -> Option<String> {
    let awaited = |other: &Host, condition: Condition| {
        let known = state.hosts.get(&other.node);
        let (holds, verb) = match condition {
            Condition::Started => (known.is_some_and(|known| known.has_started()), "start"),
            Condition::Healthy => (known.is_some_and(|known| known.was_healthy), "be healthy"),
            Condition::Completed => (known.is_some_and(|known| known.is_gone()), "complete"),
        };
        (!holds).then(|| format!("{} to {verb}", other.name))
    };
    let all: Vec<_> = (services.cluster.service_of(host).depends_on.iter())
        .flat_map(|(on, condition)| {
            services.cluster.hosts_of(*on).filter_map(move |other| awaited(other, *condition))
        })
        .collect();
    (!all.is_empty()).then(|| format!("{} (`depends_on`)", all.join(", ")))
}

/// A note with the calls in which the processes of a node wait.
pub(crate) fn waits(node: NodeId) -> Option<String> {
    note(
        &format!("the processes of {}", Handle::current().node_summary(node).name),
        &sim_process::waits_of(node),
    )
}

/// Adds the stacks of a program that does not end to the failure. Returns a note if none of its threads can go on.
pub(crate) fn note_threads(node: NodeId) -> Option<String> {
    sim_process::note_all_stacks(node);
    sim_process::is_deadlocked(node)
        .then(|| "every thread waits without a timeout, as in a deadlock".to_owned())
}

/// Notes on a cluster that is not ready: the waits of the nodes that hold it up, and all refused calls.
pub(crate) fn notes_on_start(services: &Services, of_load: Vec<NodeId>) -> Vec<String> {
    const SHOWN_NODES: usize = 3;
    let hosts = services.unhealthy_nodes();
    let nodes = if hosts.is_empty() { of_load } else { hosts };
    nodes.into_iter().filter_map(waits).take(SHOWN_NODES).chain(refused_calls(&Handle::current())).collect()
}

/// A note on each host that has gone for good since the cluster was ready.
pub(crate) fn absent(services: &Services) -> Vec<String> {
    let note = |host: &Host| match services.read_host(host.node, |host| host.duty) {
        Duty::Lost => Some(format!("{} was lost for good (`lost_host`)", host.name)),
        Duty::Completed { has_left: true } => {
            Some(format!("{} has exited with status 0, and is not restarted", host.name))
        }
        _ => None,
    };
    services.cluster.hosts.iter().filter_map(note).collect()
}

/// The notes of a run that has no summary.
pub(crate) fn notes(coverage: &Coverage) -> Vec<String> {
    let notes = coverage.counters().filter(|(counter, _)| matches!(counter, Counter::Note(_)));
    notes.map(|(counter, _)| counter.shown().to_string()).collect()
}

/// The stacks of the crashes in a run without a failure, as notes for the end of an error.
pub(crate) fn stacks(coverage: &Coverage) -> String {
    let note = |(counter, _)| if let Counter::Stack(text) = counter { Some(as_note(text)) } else { None };
    coverage.counters().filter_map(note).collect()
}
