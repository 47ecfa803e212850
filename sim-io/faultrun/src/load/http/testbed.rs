//! Tells the HTTP client about the services of a run.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use faultrun_common::secrets_of;
use faultrun_http::checks::scope::awaited_check;
use faultrun_http::context as client;
use faultrun_http::context::database::{Database, Pending};
use faultrun_http::context::study::Study;
use faultrun_http::context::testbed::{Awaited, Exception, Fate, HostState, Shown, Testbed};
use faultrun_http::context::{Limits, Purpose};
use faultrun_http::plan::hosts::{self, Hosts};
use faultrun_http::plan::learned::Plan;
use faultrun_http::plan::pairs::Pairs;
use sim_io::simulation::attempts::note_verdict;
use sim_io::{Category, NodeId};
use sim_runtime::verdict::Failure;
use sim_runtime::{Handle, secrets};

use super::database;
use crate::load::{Context, Mode, blame, note};
use crate::model::Parameters;
use crate::model::choices::Part;
use crate::model::cluster::{Cluster, Condition, Version};
use crate::services::deploy::Stage;
use crate::services::requests::Sent;
use crate::services::state::{effort_of_run, work};
use crate::services::status::Obstacle;
use crate::services::{first_start, give_up, peers, resolver};

impl Context {
    /// This run, as the HTTP client sees it.
    pub(crate) fn for_http(&self) -> client::Context {
        let cluster = &self.cluster;
        let test = &cluster.test;
        let parameters = self.run.parameters();
        let purpose = match self.mode {
            Mode::Installation if cluster.starts_upgraded => Purpose::FirstStartOfNewVersion,
            Mode::Installation => Purpose::FirstStart,
            Mode::Pilot => Purpose::Pilot,
            Mode::Test => Purpose::Seed,
        };

        client::Context {
            testbed: Box::new(self.clone()),
            cluster: hosts_of(cluster),
            purpose,
            limits: Limits {
                start_timeout: test.start_timeout,
                operation_timeout: test.operation_timeout,
                settle: test.settle,
            },
            memory: self.run.shared(),
            masked: cluster.masked.clone(),
            pairs: parameters.pairs.clone(),
            has_holds: parameters.choices.as_ref().is_some_and(|choices| choices.has(Part::Holds)),
            has_saved_disks: first_start::saved_disks(&self.services).is_some(),
            upgrade: cluster.has_deploys().then(|| Version::New.deploy()),
            has_final_check: test.check.is_some(),
            has_only_main: cluster.postponed.is_some(),
        }
    }

    /// The old version may not work with the new schema. That is no failure, since few applications promise otherwise.
    fn note_error_in_deploy(&self, server: NodeId, fate: Fate) {
        let Self { cluster, services, .. } = self;
        if let Fate::Answered(status @ 500..) = fate
            && let Some(deploy) =
                services.state.read(|it| it.deploys.get(it.finished_deploys).map(|it| it.deploy()))
            && let Some(host) = cluster.host(server)
            && services.read_host(host.node, |host| host.stage == Stage::Settled)
            && peers::end_of_faults(services).is_none()
        {
            let name = &cluster.service_of(host).name;
            note(&format!(
                "{name} answered with status {status} during the {deploy}, although no fault had been injected"
            ));
        }
    }
}

fn hosts_of(cluster: &Cluster) -> Hosts {
    let hosts = cluster.hosts.iter().map(|host| hosts::Host {
        node: host.node,
        name: host.name.clone(),
        address: cluster.address_of(host.node),
        service: host.service,
    });
    let services = cluster.services.iter().enumerate().map(|(id, service)| hosts::Service {
        name: service.name.clone(),
        family: service.family().to_owned(),
        program: (
            service.image.as_ref().map(|image| image.digest().to_string()),
            service.command.first().cloned(),
        ),
        published: service.published.clone(),
        environment: service.environment.clone(),
        dependencies: cluster.dependencies_of(id),
        is_job: cluster.awaits(id, Condition::Completed),
    });
    Hosts { hosts: hosts.collect(), services: services.collect() }
}

impl Testbed for Context {
    fn plan(&self) -> &Plan {
        &self.cluster.plan
    }

    fn study(&self) -> Study {
        Context::study(self)
    }

    fn has_faults(&self) -> bool {
        self.services.state.read(|state| state.has_faults)
    }

    fn work(&self) -> u64 {
        work(self.run.processes())
    }

    fn effort(&self) -> u64 {
        effort_of_run()
    }

    fn count_item(&self) -> u64 {
        self.state.change(|state| {
            state.markers += 1;
            state.markers
        })
    }

    fn patience(&self) -> Duration {
        Context::patience(self)
    }

    fn allow(&self, pause: Duration) {
        Context::allow(self, pause);
    }

    fn set_unlimited(&self, is_unlimited: bool) -> bool {
        let was_unlimited = self.state.read(|state| state.is_unlimited);
        self.state.change_quietly(|state| state.is_unlimited = is_unlimited);
        was_unlimited
    }

    fn await_as(&self, Awaited { subject, cause, details }: Awaited) {
        self.state
            .change_quietly(|state| state.awaited = Some(Obstacle { subject, cause: Some(cause), details }));
    }

    fn end_as_awaited(&self) {
        let awaited = self.state.change(|state| state.awaited.take());
        let Obstacle { subject, cause, mut details } = awaited.expect("a wrong answer has preceded");
        let opening = format!("{:?} after its recovery ({}), ", self.patience(), self.source_of_patience());
        details.sentence.insert_str(0, &opening);

        if let Some(check) = awaited_check(&self.for_http()) {
            blame(self, &check, "recovery");
        }
        give_up(Category::Stuck, "recovery", &format!("{subject}: {}", cause.unwrap_or_default()), details);
    }

    fn blame(&self, check: &str, property: &str) {
        blame(self, check, property);
    }

    fn find_database(&self, server: NodeId) -> Pending<'_, String> {
        Box::pin(database::find(&self.services, server))
    }

    fn open_database(&self, server: NodeId) -> Pending<'_, Box<dyn Database>> {
        Box::pin(database::open(&self.services, server))
    }

    fn host_state(&self, node: NodeId) -> HostState {
        let has_had_command = self.services.state.read(|state| state.has_had_command);
        self.services.read_host(node, |host| match host.is_gone() {
            true if host.is_lost() || has_had_command => HostState::Removed,
            true => HostState::Exited,
            false if host.has_started() && !host.is_job && Handle::current().is_up(node) => {
                HostState::Running
            }
            false => HostState::Resting,
        })
    }

    fn is_healthy(&self) -> bool {
        self.services.unhealthy_nodes().is_empty()
    }

    fn is_upgraded(&self) -> bool {
        self.cluster.starts_upgraded || self.services.state.read(|state| state.is_upgraded())
    }

    fn has_new_version(&self, node: NodeId) -> bool {
        self.services.read_host(node, |host| host.version == Some(Version::New))
    }

    fn called(&self, node: NodeId) -> BTreeSet<NodeId> {
        peers::called(&self.services, node)
    }

    fn asked_since(&self, node: NodeId, from_ns: u64) -> BTreeSet<NodeId> {
        peers::asked_since(&self.services, node, from_ns)
    }

    fn has_looked_outside(&self, span_ns: RangeInclusive<u64>) -> bool {
        resolver::has_looked_outside(span_ns)
    }

    fn last_lines(&self, node: NodeId) -> Option<String> {
        self.services.last_lines(node)
    }

    fn exception_since(&self, node: NodeId, from_ns: u64) -> Option<Exception> {
        let of_host = |node| {
            let line = self.services.read_host(node, |host| host.error_lines.clearest_since(from_ns))?;
            Some((line, self.cluster.host(node)?.name.clone()))
        };
        let (line, host) =
            self.asked_since(node, from_ns).into_iter().chain([node]).filter_map(of_host).max()?;
        Some(Exception { host, line: secrets::current().masked_output(&line.text).into_owned() })
    }

    fn note_request(&self, server: NodeId, request: Box<dyn Shown>) -> Box<dyn FnOnce(Fate) + '_> {
        let sent = Sent::begin(&self.services, server, request);
        Box::new(move |fate| {
            sent.end(fate);
            self.note_error_in_deploy(server, fate);
        })
    }

    fn mask(&self, token: &str) {
        Handle::current().mask_issued(&secrets_of(&[("TOKEN".to_owned(), token.to_owned())].into()));
    }

    fn note_verdict(&self, failure: &Failure) {
        note_verdict(&self.run, failure);
    }

    fn parameters_with(&self, pairs: Pairs) -> Option<String> {
        let parameters = Parameters { pairs: Some(pairs), ..self.run.parameters().clone() };
        Some(serde_json::Value::from(parameters).to_string())
    }
}
