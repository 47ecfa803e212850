//! The settings of a campaign, and the state of one of its runs as the client sees it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use faultrun_http::checks::scope::awaited_check;
use faultrun_http::context::database::{Database, Pending};
use faultrun_http::context::study::Study;
use faultrun_http::context::testbed::{Awaited, Exception, HostState, Testbed};
use faultrun_http::context::{Context, Limits, Memory, Purpose};
use faultrun_http::plan::Http;
use faultrun_http::plan::hosts::{Environment, Host, Hosts, Service};
use faultrun_http::plan::learned::Plan;
use faultrun_http::plan::pairs::Pairs;
use sim_io::net::addr_of;
use sim_io::time::sleep;
use sim_io::{Category, NodeId};
use sim_runner::known::KnownFailures;
use sim_runtime::Handle;
use sim_runtime::details::Details;
use sim_runtime::secrets::Secrets;

use super::database::FakeDatabase;
use super::server::{Handler, LastError, PORT, Process, SpentCalls, Values};

/// The name of the check of the upgrade.
pub(super) const UPGRADE: &str = "upgrade";
/// The time for which faults strike. The cluster file of the Python server has the same, and the same timeout.
pub(super) const DURATION: Duration = Duration::from_secs(6);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(70);
/// A small server makes about so many system calls for a request.
const CALLS_OF_REQUEST: u64 = 15;

/// What a cluster file would say. The only service is `web`.
pub(super) struct Cluster {
    pub(super) handler: Handler,
    pub(super) at_boot: Box<dyn Fn(&Process) + Send + Sync>,
    pub(super) http: Http,
    pub(super) environment: Environment,
    pub(super) replicas: u16,
    pub(super) has_upgrade: bool,
    pub(super) has_database: bool,
    /// Whether a first start of the new version works.
    pub(super) has_fresh_installation: bool,
    pub(super) faults: Faults,
    /// The time between the recovery and the last reads.
    pub(super) watch: Duration,
    pub(super) known: KnownFailures,
}

/// The faults of each seed without pairs.
pub(crate) enum Faults {
    None,
    /// Each replica is restarted, at times that the seed chooses.
    Restarts,
    /// The first replica is down during these seconds. They count from the beginning of the requests, which take six seconds.
    Outage(Range<u64>),
}

impl Cluster {
    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.replicas).map(NodeId)
    }

    fn hosts(&self) -> Hosts {
        let host = |node: NodeId| {
            let IpAddr::V4(address) = addr_of(node, PORT).ip() else { panic!("{node} has no IPv4 address") };
            let name = if self.replicas == 1 { "web".to_owned() } else { format!("web-{}", node.0) };
            Host { node, name, address, service: 0 }
        };
        let service = Service {
            name: "web".to_owned(),
            family: "web".to_owned(),
            environment: self.environment.clone(),
            ..Service::default()
        };
        Hosts { hosts: self.nodes().map(host).collect(), services: vec![service] }
    }
}

/// All that is fixed before a run begins.
pub(super) struct RunSettings {
    pub(super) cluster: Arc<Cluster>,
    pub(super) seed: u64,
    pub(super) purpose: Purpose,
    pub(super) plan: Plan,
    pub(super) study: Study,
    pub(super) pairs: Option<Pairs>,
}

#[derive(Default)]
pub(super) struct RunState {
    pub(super) has_faults: Cell<bool>,
    pub(super) upgraded: RefCell<BTreeSet<NodeId>>,
    pub(super) served: Cell<u64>,
    pub(super) awaited: RefCell<Option<Awaited>>,
    pub(super) storage: Rc<Values>,
    items: Cell<u64>,
    waits_from_ns: Cell<u64>,
    is_unlimited: Cell<bool>,
    memory: Rc<Memory>,
}

#[derive(Clone)]
pub(super) struct FakeTestbed {
    pub(super) settings: Rc<RunSettings>,
    pub(super) state: Rc<RunState>,
}

impl FakeTestbed {
    pub(super) fn context(&self) -> Context {
        let RunSettings { cluster, purpose, pairs, .. } = &*self.settings;
        Context {
            testbed: Box::new(self.clone()),
            cluster: cluster.hosts(),
            purpose: *purpose,
            limits: Limits {
                start_timeout: Duration::from_secs(300),
                operation_timeout: Duration::from_secs(5),
                settle: None,
            },
            memory: self.state.memory.clone(),
            masked: Default::default(),
            pairs: pairs.clone(),
            has_holds: false,
            has_saved_disks: false,
            upgrade: cluster.has_upgrade.then_some(UPGRADE),
            has_final_check: false,
            has_only_main: false,
        }
    }

    /// Returns when the current step has had its time.
    pub(super) async fn until_overdue(&self, limit: Duration) {
        loop {
            let now = Duration::from_nanos(Handle::current().now_ns());
            let end = Duration::from_nanos(self.state.waits_from_ns.get()) + limit;
            let left = if self.state.is_unlimited.get() { limit } else { end.saturating_sub(now) };
            if left.is_zero() {
                return;
            }
            sleep(left).await;
        }
    }

    pub(super) fn end_as_stuck(&self, property: &str) {
        const NO_ANSWER: &str = "a request of the HTTP client gets no answer";

        let (shape, details) = match self.state.awaited.take() {
            Some(Awaited { subject, cause, details }) => (format!("{subject}: {cause}"), details),
            None => (NO_ANSWER.to_owned(), Details::new(NO_ANSWER.to_owned())),
        };
        if let Some(check) = awaited_check(&self.context()) {
            self.blame(&check, property);
        }

        let world = Handle::current();
        world.fail_with(Category::Stuck, property, &shape, details);
        world.end_run();
    }
}

impl Testbed for FakeTestbed {
    fn plan(&self) -> &Plan {
        &self.settings.plan
    }

    fn study(&self) -> Study {
        self.settings.study.clone()
    }

    fn has_faults(&self) -> bool {
        self.state.has_faults.get()
    }

    fn work(&self) -> u64 {
        self.state.served.get() * CALLS_OF_REQUEST + self.state.storage.get::<SpentCalls>().0.get()
    }

    fn effort(&self) -> u64 {
        self.work()
    }

    fn count_item(&self) -> u64 {
        self.state.items.set(self.state.items.get() + 1);
        self.state.items.get()
    }

    fn patience(&self) -> Duration {
        RECOVERY_TIMEOUT
    }

    fn allow(&self, pause: Duration) {
        let from_ns = Handle::current().now_ns() + pause.as_nanos() as u64;
        self.state.waits_from_ns.set(self.state.waits_from_ns.get().max(from_ns));
    }

    fn set_unlimited(&self, is_unlimited: bool) -> bool {
        self.state.is_unlimited.replace(is_unlimited)
    }

    fn await_as(&self, awaited: Awaited) {
        self.state.awaited.replace(Some(awaited));
    }

    fn end_as_awaited(&self) {
        assert!(self.state.awaited.borrow().is_some(), "no wrong answer has preceded");
        self.end_as_stuck("recovery");
    }

    fn blame(&self, check: &str, property: &str) {
        Handle::current().check(check).reports(property);
    }

    fn find_database(&self, _server: NodeId) -> Pending<'_, String> {
        let name = self.settings.cluster.has_database.then(|| "the fake database".to_owned());
        Box::pin(async { name.ok_or_else(|| "no database was found".into()) })
    }

    fn open_database(&self, server: NodeId) -> Pending<'_, Box<dyn Database>> {
        Box::pin(async move {
            self.find_database(server).await?;
            let database: Box<dyn Database> = Box::new(FakeDatabase(self.state.storage.get()));
            database.keep().await?;
            Ok(database)
        })
    }

    fn exception_since(&self, _node: NodeId, from_ns: u64) -> Option<Exception> {
        let last = self.state.storage.get::<RefCell<LastError>>();
        let LastError(time_ns, line) = &*last.borrow();
        (*time_ns > from_ns).then(|| Exception { host: "web".to_owned(), line: line.clone() })
    }

    fn mask(&self, token: &str) {
        Handle::current().mask_issued(&Secrets::new(vec![token.to_owned()]));
    }

    fn parameters_with(&self, pairs: Pairs) -> Option<String> {
        serde_json::to_string(&pairs).ok()
    }

    fn host_state(&self, node: NodeId) -> HostState {
        if Handle::current().is_up(node) { HostState::Running } else { HostState::Resting }
    }

    fn is_upgraded(&self) -> bool {
        !self.state.upgraded.borrow().is_empty()
    }

    fn has_new_version(&self, node: NodeId) -> bool {
        self.state.upgraded.borrow().contains(&node)
    }
}
