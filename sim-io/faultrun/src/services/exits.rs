//! What the exit of a server means: a failure, the end of a job, or a restart.
//!
//! Invariant: an unexpected exit is a failure, or a note with its cause.

use std::time::Duration;

use sim_io::Category;
use sim_process::{Explanation, ProcessError};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::child_crashes::{count_restart, crash_signal, signal_of};
use super::launch::error_text;
use super::peers::{self, Miss};
use super::restarts::STABLE_AFTER;
use super::sparing::how_to_spare;
use super::state::{Services, Trouble, since};
use super::{give_up, output};
use crate::model::cluster::{Host, Restart, Service};

/// The pilot run, and a thorough seed, watch the services for at least this time. Scripts wait up to a minute for other services.
pub(crate) const OBSERVED: Duration = Duration::from_secs(60);

/// No policy covers these. SIGABRT is not among them, since programs abort on purpose.
const CRASHES: [&str; 4] = ["ILL", "BUS", "FPE", "SEGV"];

pub(super) const START: &str = "a server cannot start";
const RESTART: &str = "a server cannot restart";
const EXITED: &str = "a server exited";
/// The properties of exits outside a deploy.
pub(crate) const PROPERTIES: [&str; 3] = [START, RESTART, EXITED];

/// The property of a pilot run in which a service still fails when `start_timeout` is over.
pub(crate) const KEEPS_FAILING: &str = "a server keeps failing";

pub(super) struct Exit<'a> {
    pub(super) services: &'a Services,
    pub(super) host: &'a Host,
    pub(super) explanation: Explanation,
    pub(super) lifetime: Duration,
    /// As a shell reports it.
    status: Option<u8>,
    has_come_up: bool,
    /// A fault had killed one of its processes.
    has_lost_process: bool,
    /// It was failing to reach another host.
    miss: Option<Miss>,
    /// It has ended with 0, and is not known to keep running otherwise.
    is_end_of_job: bool,
}

pub(super) enum Consequence {
    Failure { advice: Option<String> },
    Completion,
    Restart(Reason),
}

/// Why a program that is restarted has ended.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Reason {
    EndOfJob,
    /// A fault or the absence of a peer explains it.
    Fault,
    /// We have restarted it while a peer was away, and no policy tries again. An operator would, and `docker compose up` would have
    /// waited for `depends_on`.
    RestartedEarly,
    Unknown,
}

impl<'a> Exit<'a> {
    /// Notes in the state that the program of `host` has ended.
    pub(super) fn record(
        services: &'a Services,
        host: &'a Host,
        error: Option<&ProcessError>,
        lifetime: Duration,
    ) -> Self {
        let (world, node, miss) = (Handle::current(), host.node, peers::miss(services, host.node));
        // A program that has outlived its observation may be a long job.
        let is_premature = lifetime.as_secs() < services.run.parameters().lasting.seconds
            || miss.is_some()
            || services.ready_ns().is_none();
        let is_end_of_job =
            error.is_none() && !(is_premature && services.run.parameters().lasting.hosts.contains(&node));
        let explanation =
            error.map_or_else(|| Explanation::of_success(&output::last_lines(services, node)), error_text);
        services.change_host(node, |state| {
            (state.running, state.healthy, state.trouble) =
                (None, None, Some(Trouble::Exit(explanation.clone())));
            Self {
                services,
                host,
                explanation,
                lifetime,
                status: error.map_or(Some(0), ProcessError::status),
                has_come_up: state.has_come_up,
                has_lost_process: state.lost_process.take() == Some(world.incarnation(node)),
                miss,
                is_end_of_job,
            }
        })
    }

    fn service(&self) -> &Service {
        self.services.cluster.service_of(self.host)
    }

    /// The program has been restarted so many times since the boot of its host.
    pub(super) async fn consequence(&self, restarts: u32) -> Consequence {
        let (services, policy, has_failed) = (self.services, self.service().restart, self.status != Some(0));
        if signal_of(self.status, &CRASHES).is_some() {
            return Consequence::Failure { advice: None };
        }
        let is_covered = match policy {
            Restart::Always => true,
            Restart::OnFailure(most) => has_failed && most.is_none_or(|most| restarts < u32::from(most)),
            // As after the fault `kill`.
            Restart::Never => self.has_lost_process,
        };
        // A correct server stops when its disk fails.
        let may_lack_disk = has_failed && services.cluster.test.faults.fail_disks_of(self.host.service);
        if is_covered || may_lack_disk {
            let is_struck = self.has_lost_process || may_lack_disk && services.healed_ns().is_none();
            let is_unproven = self.service().health.is_some()
                && !services.read_host(self.host.node, |host| host.was_healthy);
            return Consequence::Restart(if self.is_end_of_job && !is_struck && !is_unproven {
                Reason::EndOfJob
            } else if is_struck || self.miss.is_some() {
                Reason::Fault
            } else {
                Reason::Unknown
            });
        }
        if !has_failed && !self.has_lost_process && self.may_end() {
            Consequence::Completion
        } else if self.was_interrupted()
            || (has_failed || policy == Restart::Never && self.is_unanswered())
                && self.was_restarted_early(restarts).await
        {
            Consequence::Restart(Reason::RestartedEarly)
        } else {
            Consequence::Failure { advice: self.advice() }
        }
    }

    /// Whether it may stay down after an exit with 0.
    fn may_end(&self) -> bool {
        if !self.services.has_served(self.host) {
            return self.is_end_of_job;
        }
        // A job can have a port, for example for its metrics.
        let may_be_job =
            self.is_end_of_job && self.service().published.is_empty() && self.service().health.is_none();
        self.services.state.read(|state| {
            state.has_had_command || may_be_job && !state.has_faults && state.healed_ns.is_none()
        })
    }

    /// Whether a fault has struck during the start of a new container. An operator would repeat the deploy.
    fn was_interrupted(&self) -> bool {
        self.services.is_starting_anew(self.host)
            && peers::end_of_faults(self.services).is_some_and(|end_ns| since(end_ns) <= self.lifetime)
    }

    fn is_unanswered(&self) -> bool {
        self.miss.is_some_and(|miss| !miss.was_answered)
    }

    async fn was_restarted_early(&self, restarts: u32) -> bool {
        let (services, node) = (self.services, self.host.node);
        let is_our_restart = Handle::current().incarnation(node) > 1
            || restarts > 0 && self.service().restart == Restart::Never;
        // Nothing else shows when a worker has started.
        let is_connecting =
            self.is_unanswered() && services.read_host(node, |host| host.usual_ports.is_empty());
        let is_starting = !self.has_come_up || self.lifetime < STABLE_AFTER || is_connecting;
        is_our_restart
            && is_starting
            && (self.miss.is_some() || peers::has_called_unhealthy(services, node).await)
    }

    fn advice(&self) -> Option<String> {
        let text = match (self.status, self.service().restart) {
            _ if self.services.is_starting_anew(self.host) => return None,
            (Some(0), _) if self.has_lost_process => {
                "a fault has killed one of its processes, and `restart: on-failure` needs another status"
            }
            (Some(0), _) => "if this exit is intended, set `restart: always`",
            (_, Restart::OnFailure(Some(most))) => {
                &format!("it has used up the restarts of `on-failure:{most}`")
            }
            _ if !self.has_come_up => &format!(
                "{} was not healthy yet; wait for it with `depends_on` and `condition: service_healthy`, or set `restart: on-failure`",
                self.starting_peer()?
            ),
            _ if crash_signal(self.status).is_some() => return None,
            _ => "if this exit is intended, set `restart: on-failure`",
        };
        Some(text.to_owned())
    }

    /// A likely cause for the failure of a first start: a host that it has called, and that is not healthy yet.
    fn starting_peer(&self) -> Option<String> {
        let (services, called) = (self.services, peers::called(self.services, self.host.node));
        let peer = services.unhealthy_nodes().into_iter().find(|node| called.contains(node))?;
        services.ready_ns().is_none().then(|| services.cluster.name_of(peer))
    }

    /// Ends the run, since the cluster cannot become whole again.
    pub(super) fn fail(mut self, advice: Option<String>) {
        let (services, host) = (self.services, self.host);
        let has_started = self.has_come_up || self.has_lost_process;
        let (property, verb) = match (has_started, Handle::current().incarnation(host.node) > 1) {
            _ if services.is_starting_anew(host) => ("a deploy fails", "exits with"),
            (false, true) => (RESTART, "cannot restart:"),
            (false, false) if services.ready_ns().is_none() => (START, "cannot start:"),
            _ => (EXITED, "exits with"),
        };
        // A program that has served before does not lack a hidden file.
        if !has_started
            && services.read_host(host.node, |state| state.was_healthy && state.upgraded_from.is_none())
        {
            self.explanation.hidden_files = None;
        }
        let [shape, former] = [self.explanation.kind(), self.explanation.former_cause()]
            .map(|cause| format!("{}: {cause}", self.service().name));
        let peer =
            self.miss.map(|miss| format!("it was failing to reach {}", services.cluster.name_of(miss.peer)));
        let sparing = how_to_spare(services, host).filter(|_| peer.is_none());
        let details = (self.explanation.to_details(format!("{} {verb}", host.name)).on(host.node))
            .notes(peer)
            .advice([advice, sparing].into_iter().flatten())
            .formerly(Category::Crash, property, &former)
            // Health checks came at other times.
            .formerly(Category::Crash, if property == EXITED { RESTART } else { EXITED }, &former);
        give_up(Category::Crash, property, &shape, details);
    }

    pub(super) fn complete(&self) {
        let has_left = self.services.ready_ns().is_some() && !self.services.is_starting_anew(self.host);
        if has_left {
            self.note("exited by itself");
        }
        self.services.change_host(self.host.node, |host| {
            (host.has_completed, host.is_job, host.has_left) = (true, true, has_left);
        });
    }

    pub(super) fn note_restart(&self, reason: Reason) {
        let (status, kind) = (self.explanation.summary.as_str(), self.explanation.kind());
        if reason == Reason::RestartedEarly && self.services.is_starting_anew(self.host) {
            tracing::warn!(status, "exits during a deploy that a fault has disturbed, and is tried again");
            self.note(&format!("was tried again in a disturbed deploy, after `{kind}`"));
        } else if reason == Reason::RestartedEarly {
            tracing::warn!(status, "cannot restart yet, and is tried again");
            self.note(&format!(
                "could not restart while other services were away, and was tried again after `{kind}`"
            ));
        } else {
            tracing::warn!(status, "exits by itself, and is restarted");
            self.note("exited by itself");
            count_restart(&self.host.name, self.status);
            if reason != Reason::EndOfJob || self.services.has_served(self.host) {
                self.note(&format!("was restarted after `{kind}`"));
            }
        }
        // A worker may end with 0 while it waits for the others.
        let is_typical = self.services.ready_ns().is_some() && self.miss.is_none();
        self.services.state.change(|state| {
            let host = state.host(self.host.node);
            host.is_periodic = reason == Reason::EndOfJob;
            host.is_job |= host.is_periodic && is_typical;
            if reason == Reason::Unknown {
                state.note_relapse(self.lifetime);
            }
        });
    }

    fn note(&self, event: &str) {
        Handle::current().count(Counter::Note(&format!("{} {event}", self.service().name)).interned(), 1);
    }
}
