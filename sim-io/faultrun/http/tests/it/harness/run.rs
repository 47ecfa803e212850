//! Builds the world of one run, and restarts its servers.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use faultrun_http::checks::{scope, server_errors};
use faultrun_http::context::Purpose;
use faultrun_http::context::testbed::Testbed;
use faultrun_http::judge::history;
use faultrun_http::pairs;
use sim_io::net::{Net, NetConfig};
use sim_io::sync::Notify;
use sim_io::time::{Instant, sleep};
use sim_io::{Findings, Invariant, NodeId, View};
use sim_runner::isolation::isolated;
use sim_runtime::rng::Stream;
use sim_runtime::trace::Kind;
use sim_runtime::verdict::RunReport;
use sim_runtime::{Handle, Options, World};

use super::load;
use super::server::{self, Process};
use super::testbed::{DURATION, FakeTestbed, Faults, RunSettings, UPGRADE};

/// faultrun has the same limit.
const LONGEST_RUN: Duration = Duration::from_secs(12 * 3_600);

pub(super) fn run(settings: RunSettings) -> RunReport {
    isolated(|context| {
        let options = Options { limit_ns: LONGEST_RUN.as_nanos() as u64, ..Options::default() };
        let mut world = context.world(settings.seed, options);
        let testbed = FakeTestbed { settings: settings.into(), state: Rc::default() };
        match testbed.settings.purpose {
            Purpose::Seed => add_checks(&testbed, &mut world),
            Purpose::FirstStartOfNewVersion => {
                testbed.state.upgraded.borrow_mut().extend(testbed.settings.cluster.nodes());
            }
            Purpose::FirstStart | Purpose::Pilot => {}
        }

        let faults_begin = Rc::new(Notify::new());
        add_servers(&testbed, &world.handle());
        add_client(testbed.clone(), faults_begin.clone(), &world.handle());
        let network = NetConfig { latency_min_us: 300, latency_max_us: 900, ..NetConfig::default() };
        world.handle().device::<Net>().configure(network.without_faults());

        world.run(async move {
            let world = Handle::current();
            (1..world.node_count()).for_each(|node| world.boot(NodeId(node)));

            faults_begin.notified().await;
            match &testbed.settings.cluster.faults {
                Faults::None => sleep(DURATION).await,
                Faults::Restarts => restart_servers(&testbed).await,
                Faults::Outage(seconds) => interrupt_server(seconds).await,
            }
            testbed.state.has_faults.set(false);
            std::future::pending::<()>().await;
        });
        world.finish()
    })
}

fn add_checks(testbed: &FakeTestbed, world: &mut World) {
    let has_requests = testbed.plan().has_requests();
    scope::declare(&testbed.context(), has_requests, &world.handle());
    if has_requests {
        history::watch(testbed.context(), world, Vec::new);
    }
    world.attach(AtEnd(testbed.clone(), world.handle()));
}

fn add_servers(testbed: &FakeTestbed, world: &Handle) {
    for node in testbed.settings.cluster.nodes() {
        let testbed = testbed.clone();
        world.add_node("web", move || {
            let process = Process {
                replica: node.0,
                is_restarted: Handle::current().incarnation(node) > 1,
                is_new_version: testbed.has_new_version(node),
                storage: testbed.state.storage.clone(),
                memory: Rc::default(),
            };

            let FakeTestbed { settings, state } = testbed.clone();
            async move {
                (settings.cluster.at_boot)(&process);
                server::serve(process, settings.cluster.handler.clone(), &state.served).await;
            }
        });
    }
}

fn add_client(testbed: FakeTestbed, faults_begin: Rc<Notify>, world: &Handle) {
    world.add_node("client", move || {
        let testbed = testbed.clone();
        let faults_begin = faults_begin.clone();
        async move {
            let begin_faults = || {
                testbed.state.has_faults.set(true);
                faults_begin.notify_one();
            };
            Box::pin(load::run(&testbed, begin_faults)).await;
            Handle::current().end_run();
        }
    });
}

/// Restarts each replica in turn. An upgrade does that once and early; other seeds do it once or twice, at any time.
async fn restart_servers(testbed: &FakeTestbed) {
    let world = Handle::current();
    let cluster = &testbed.settings.cluster;
    let began = Instant::now();

    let mut stream = Stream::derive(world.seed(), "restarts");
    let rounds = if cluster.has_upgrade { 1 } else { 1 + stream.below(2) as u32 };
    let span = if cluster.has_upgrade { DURATION / 3 } else { DURATION };
    let turn = span / rounds / u32::from(cluster.replicas);
    let mut up_to = |most: Duration| most / 4 + most * stream.below(750) as u32 / 1_000;

    for node in (0..rounds).flat_map(|_| cluster.nodes()) {
        sleep(up_to(turn)).await;
        world.kill(node, 0);
        sleep(up_to(turn / 6)).await;

        testbed.state.upgraded.borrow_mut().extend(cluster.has_upgrade.then_some(node));
        world.boot(node);
    }
    if cluster.has_upgrade {
        world.check(UPGRADE).held(1, "deploy");
    }
    sleep(DURATION.saturating_sub(began.elapsed()).max(Duration::from_millis(100))).await;
}

async fn interrupt_server(seconds: &Range<u64>) {
    let world = Handle::current();
    let began = Instant::now();

    sleep(Duration::from_secs(seconds.start)).await;
    world.kill(NodeId(1), 0);
    sleep(Duration::from_secs(seconds.end - seconds.start)).await;
    world.boot(NodeId(1));
    sleep(DURATION.saturating_sub(began.elapsed()) + Duration::from_secs(1)).await;
}

/// Completes the failures of a seed that has ended.
struct AtEnd(FakeTestbed, Handle);

impl Invariant for AtEnd {
    fn name(&self) -> &'static str {
        "end of the run"
    }

    fn concerns(&self, _kind: Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, _view: &View<'_>, found: &mut Findings) {
        let Self(testbed, world) = self;
        let context = &testbed.context();
        pairs::conclude(context, "exited", found);
        server_errors::report(context, testbed.settings.cluster.known.patterns(), world, found);
    }
}
