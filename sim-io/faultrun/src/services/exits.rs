//! Collects the facts of a server's exit, and acts on its verdict.
//!
//! Invariant: an unexpected exit is a failure, or a note with its cause.
//! Not here: the verdict (`exit_rules`).

use std::time::Duration;

use faultrun_common::signals::{crash_signal, signal_of};
use sim_io::Category;
use sim_process::{Explanation, ProcessError};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

use super::child_crashes::count_restart;
use super::exit_rules::{Check, Ending, Facts, FaultFacts, Peers, Phase, Reason, ServiceFacts, Verdict};
use super::host::{Duty, Program, Trouble};
use super::launch::error_text;
use super::peers::{self, Miss};
use super::requests::LastRequests;
use super::sparing::how_to_spare;
use super::state::{Services, since};
use super::{exit_report, give_up, output};
use crate::model::cluster::{Host, Restart, Service};

/// The pilot run, and a thorough seed, watch the services for at least this time. Scripts wait up to a minute for other services.
pub(crate) const OBSERVED: Duration = Duration::from_secs(60);

/// No policy covers these. SIGABRT is not among them, since programs abort on purpose.
const CRASHES: [&str; 4] = ["ILL", "BUS", "FPE", "SEGV"];

pub(super) const START: &str = "a server cannot start";
const RESTART: &str = "a server cannot restart";
pub(crate) const EXITED: &str = "a server exited";
/// The properties of exits outside a deploy.
pub(crate) const PROPERTIES: [&str; 3] = [START, RESTART, EXITED];

/// The property of a pilot run in which a service still fails when `start_timeout` is over.
pub(crate) const KEEPS_FAILING: &str = "a server keeps failing";

pub(super) struct Exit<'a> {
    pub(super) services: &'a Services,
    pub(super) host: &'a Host,
    pub(super) explanation: Explanation,
    pub(super) lifetime: Duration,
    /// The exit status, as a shell reports it.
    status: Option<u8>,
    has_come_up: bool,
    /// A fault had killed one of its processes.
    has_lost_process: bool,
    /// It was failing to reach another host.
    miss: Option<Miss>,
    requests: LastRequests,
}

impl<'a> Exit<'a> {
    /// Notes in the state that the program of `host` has ended.
    pub(super) fn record(
        services: &'a Services,
        host: &'a Host,
        error: Option<&ProcessError>,
        lifetime: Duration,
    ) -> Self {
        let node = host.node;
        let miss = peers::miss(services, node);
        let requests = LastRequests::of(services, node, lifetime);
        let explanation =
            error.map_or_else(|| Explanation::of_success(&output::last_lines(services, node)), error_text);
        let status = error.map_or(Some(0), ProcessError::status);

        services.change_host(node, |state| {
            let has_come_up = state.has_come_up();
            let has_lost_process = state.lost_process.take() == Some(Handle::current().incarnation(node));
            state.program = Program::Exited;
            state.trouble = Some(Trouble::Exit(explanation.clone()));
            Self {
                services,
                host,
                explanation,
                lifetime,
                status,
                has_come_up,
                has_lost_process,
                miss,
                requests,
            }
        })
    }

    fn service(&self) -> &Service {
        self.services.cluster.service_of(self.host)
    }

    /// Judges the exit of a program that has been restarted so many times since the boot of its host.
    pub(super) async fn verdict(&self, restarts: u32) -> Verdict {
        let facts = self.facts(restarts);
        let usual = facts.verdict();

        // The health checks of its peers start processes, so they run only if they can change the verdict.
        let with_unhealthy_peer = Facts { peers: Peers::Unhealthy, ..facts }.verdict();
        let depends_on_checks = facts.peers == Peers::Reached && with_unhealthy_peer != usual;
        if depends_on_checks && peers::has_called_unhealthy(self.services, self.host.node).await {
            return with_unhealthy_peer;
        }
        usual
    }

    fn facts(&self, restarts: u32) -> Facts {
        let ending = match self.status {
            Some(0) => Ending::Success,
            status if signal_of(status, &CRASHES).is_some() => Ending::Crash,
            _ => Ending::Error,
        };
        let peers = match self.miss {
            None => Peers::Reached,
            Some(miss) if miss.was_answered => Peers::Lost,
            Some(_) => Peers::Unanswered,
        };
        let phase = self.services.state.read(|state| match (state.ready_ns, state.healed_ns) {
            (None, _) => Phase::Start,
            (Some(_), Some(_)) => Phase::Recovery,
            (Some(_), None) if state.has_faults => Phase::Faults,
            (Some(_), None) => Phase::Calm,
        });

        Facts {
            ending,
            lifetime: self.lifetime,
            has_come_up: self.has_come_up,
            peers,
            service: self.facts_of_service(),
            faults: self.facts_of_faults(),
            phase,
            restarts,
        }
    }

    fn facts_of_service(&self) -> ServiceFacts {
        let node = self.host.node;
        let lasting = &self.services.run.parameters().lasting;
        let check = match self.service().health {
            None => Check::None,
            Some(_) if self.services.read_host(node, |host| host.was_healthy) => Check::Passed,
            Some(_) => Check::NeverPassed,
        };

        ServiceFacts {
            policy: self.service().restart,
            lasted_in_pilot_run: lasting.hosts.contains(&node).then(|| Duration::from_secs(lasting.seconds)),
            check,
            publishes_ports: !self.service().published.is_empty(),
            has_ports: self.services.read_host(node, |host| !host.usual_ports.is_empty()),
            has_served: self.services.has_served(self.host),
        }
    }

    fn facts_of_faults(&self) -> FaultFacts {
        let services = self.services;
        let has_met_fault =
            || peers::end_of_faults(services).is_some_and(|end_ns| since(end_ns) <= self.lifetime);

        FaultFacts {
            has_rebooted: Handle::current().incarnation(self.host.node) > 1,
            has_lost_process: self.has_lost_process,
            may_fail_disk: services.cluster.test.faults.fail_disks_of(self.host.service),
            has_disturbed_deploy: services.is_starting_anew(self.host) && has_met_fault(),
            has_had_command: services.state.read(|state| state.has_had_command),
        }
    }

    /// A seed with pairs of requests may hold threads, as any busy machine does.
    fn needs_no_fault(&self) -> bool {
        self.services.run.parameters().pairs.is_some() || peers::end_of_faults(self.services).is_none()
    }

    fn advice(&self) -> Option<String> {
        let text = match (self.status, self.service().restart) {
            _ if self.services.is_starting_anew(self.host) => return None,
            _ if signal_of(self.status, &CRASHES).is_some() => return None,
            // A restart is no cure for a request that ends the server.
            (status, _) if status != Some(0) && self.needs_no_fault() && !self.requests.is_empty() => {
                return None;
            }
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
    pub(super) fn fail(mut self) {
        let advice = self.advice();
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
        let sparing = how_to_spare(services, host).filter(|_| peer.is_none() && !self.needs_no_fault());

        let sentence = format!("{} {verb}", host.name);
        let whole = self.explanation.clone();
        let former_evidence = whole.to_details(sentence.clone()).to_string();
        // Before the cluster is ready, the user may need all output to get it running.
        let is_brief = property == EXITED && self.needs_no_fault() && services.ready_ns().is_some();
        let mut shown = if is_brief { exit_report::brief(whole) } else { whole };
        exit_report::remove_colours(&mut shown);
        let mut details = shown.to_details(sentence);
        exit_report::name_requests(&mut details, &self.requests);

        let details = details
            .on(host.node)
            .notes(peer)
            .advice([advice, sparing].into_iter().flatten())
            .formerly(Category::Crash, property, &former)
            // Health checks came at other times.
            .formerly(Category::Crash, if property == EXITED { RESTART } else { EXITED }, &former)
            // A user's pattern may quote any line that the evidence used to have.
            .formerly(Category::Crash, property, &former_evidence);
        give_up(Category::Crash, property, &shape, details);
    }

    pub(super) fn complete(&self) {
        let has_left = self.services.ready_ns().is_some() && !self.services.is_starting_anew(self.host);
        if has_left {
            self.note("exited by itself");
        }
        self.services.change_host(self.host.node, |host| {
            host.duty = Duty::Completed { has_left };
            host.is_job = true;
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
            host.set_periodic(reason == Reason::EndOfJob);
            host.is_job |= reason == Reason::EndOfJob && is_typical;
            if reason == Reason::Unknown {
                state.note_relapse(self.lifetime);
            }
        });
    }

    fn note(&self, event: &str) {
        Handle::current().count(Counter::Note(&format!("{} {event}", self.service().name)).interned(), 1);
    }
}
