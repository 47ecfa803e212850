//! Servers, clients and faults together, with simple checks of safety and durability.
//!
//! Not here: the project's oracles (crate `oracles`), which depend on this crate.

mod faults;

use raft_async::mutant::Mutant;
use raft_async::trace::Became;
use raft_async::types::{
    Command, Index, Key, Op, OpReply, RoleKind, Sequence, ServerId, SessionId, Term, Value,
};
use raft_async::{Client, ClientConfig, Config, Halt, Kv, Malformed, Planted, Sessions, StateMachine, run};
use sim_io::fs::{DiskConfig, Disks};
use sim_io::net::{Net, NetConfig, addr_of};
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::rng::Stream;
use sim_runtime::time::{Instant, sleep};
use sim_runtime::verdict::Findings;
use sim_runtime::{Handle, JoinHandle, NodeId, Options, World};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use test_support::quick_or_full;

const LIST: Key = Key(1);
const REGISTER: Key = Key(2);

/// The applied entries of all servers.
#[derive(Default)]
struct Applied {
    log: BTreeMap<Index, (Term, u64)>,
    by_node: BTreeMap<NodeId, Index>,
    disagreement: Option<String>,
}

/// "If a server has applied a log entry at a given index to its state machine, no other server will ever apply
/// a different log entry for the same index" (Figure 3).
struct RecordingMachine {
    sessions: Sessions<Kv>,
    applied: Rc<RefCell<Applied>>,
}

impl StateMachine for RecordingMachine {
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply> {
        let mut applied = self.applied.borrow_mut();
        let node = sim_runtime::node::id();
        let this = (term, command.digest());
        let first = *applied.log.entry(index).or_insert(this);
        if first != this {
            applied.disagreement = Some(format!("{node} applies another entry at {index}"));
        }
        applied.by_node.insert(node, index);
        drop(applied);
        self.sessions.apply(index, term, command)
    }

    fn query(&self, op: &Op) -> OpReply {
        self.sessions.query(op)
    }

    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        self.sessions.cached_reply(session, sequence)
    }

    fn save(&self) -> Vec<u8> {
        self.sessions.save()
    }

    fn restore(&mut self, index: Index, state: &[u8]) -> Result<(), Malformed> {
        self.applied.borrow_mut().by_node.insert(sim_runtime::node::id(), index);
        self.sessions.restore(index, state)
    }
}

/// "At most one leader can be elected in a given term" (Figure 3), an incarnation being a server of its own.
#[derive(Default)]
struct ElectionSafety {
    leaders: BTreeMap<u64, (NodeId, u32)>,
}

impl Invariant for ElectionSafety {
    fn name(&self) -> &'static str {
        "election safety"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for record in view.fresh() {
            let Some(Became { role: RoleKind::Leader, term, .. }) = record.get() else { continue };
            let leader = (record.node, record.incarnation);
            if *self.leaders.entry(term).or_insert(leader) != leader {
                found.violation("election safety", "two leaders", format!("term {term}: {leader:?}"));
            }
        }
    }
}

#[derive(Clone, Debug)]
struct TestCase {
    servers: u16,
    clients: u16,
    outstanding: u16,
    /// For how long faults come.
    fault_time: Duration,
    faults: bool,
    planted: Planted,
    config: Config,
    net: NetConfig,
    disk: DiskConfig,
}

impl TestCase {
    fn without_faults(servers: u16) -> Self {
        let at = (1..=servers).map(|id| (ServerId(id), addr_of(NodeId(id), 7000))).collect();
        Self {
            servers,
            clients: 2,
            outstanding: 1,
            fault_time: Duration::from_secs(3),
            faults: false,
            planted: Planted::NONE,
            config: Config::new(ServerId(1), at),
            net: NetConfig::reliable(),
            disk: DiskConfig::default(),
        }
    }

    /// A case with everything in it, different for each seed.
    fn with_faults(seed: u64) -> Self {
        let mut stream = Stream::derive(seed, "scene");
        let mut case = Self::without_faults(*stream.pick(&[1, 3, 3, 3, 3, 5, 5]));
        case.faults = true;
        case.fault_time = Duration::from_secs(4);
        case.clients = stream.range(1, 3) as u16;
        case.outstanding = *stream.pick(&[1, 1, 4]);
        let config = &mut case.config;
        config.election_timeout_min_ms = *stream.pick(&[40, 80, 150]);
        config.election_timeout_max_ms = 2 * config.election_timeout_min_ms;
        config.heartbeat_ms = config.election_timeout_min_ms / 4;
        config.max_entries_per_append = *stream.pick(&[1, 2, 8, 64]);
        config.max_inflight_appends = *stream.pick(&[1, 4, 8]);
        config.segment_bytes = *stream.pick(&[512, 2048, 65536]);
        config.step_down_after_ms = *stream.pick(&[None, Some(config.election_timeout_max_ms * 2)]);
        config.apply_delay_us = *stream.pick(&[0, 0, 3000]);
        config.snapshot_interval = *stream.pick(&[None, Some(3), Some(20), Some(100)]);
        config.snapshot_chunk_bytes = *stream.pick(&[100, 1_000, 20_000]);
        case.net = NetConfig { loss_per_million: *stream.pick(&[0, 5_000, 50_000]), ..NetConfig::default() };
        case.net.duplicate_per_million = *stream.pick(&[0, 5_000, 100_000]);
        case.net.reorder_per_million = *stream.pick(&[0, 10_000, 200_000]);
        case.disk.stall_per_million = *stream.pick(&[0, 0, 50_000]);
        case.disk.fsync_error_per_million = *stream.pick(&[0, 0, 0, 3_000]);
        case
    }

    fn plant(mut self, mutant: Mutant) -> Self {
        self.planted = Planted::one(mutant);
        self
    }

    /// Plays the case; an `Err` says which promise was broken.
    fn run_seed(self, seed: u64) -> Result<Report, String> {
        let options = Options { limit_ns: 120_000_000_000, ..Options::default() };
        let mut world = World::new(seed, options);
        world.watch(ElectionSafety::default());
        let handle = world.handle();
        handle.device::<Net>().configure(self.net);
        handle.device::<Disks>().configure(self.disk.clone());
        let applied = Rc::new(RefCell::new(Applied::default()));
        for id in 1..=self.servers {
            let config = Config { id: ServerId(id), planted: self.planted, ..self.config.clone() };
            let applied = applied.clone();
            let node = handle.add_node("server", move || {
                let (config, applied) = (config.clone(), applied.clone());
                let planted = config.planted;
                async move {
                    let sessions = Sessions::new(Kv::default(), planted);
                    let halt = run(config, RecordingMachine { sessions, applied }).await;
                    assert!(matches!(halt, Halt::DiskFailed(_)), "server {id} halted: {halt}");
                }
            });
            handle.boot(node);
        }
        let outcome = {
            let (case, applied) = (self.clone(), applied.clone());
            world.run(async move { Cluster { case, handle: Handle::current(), applied }.run().await })
        };
        let report = world.report();
        if let Some(failure) = report.findings.failures.first() {
            return Err(format!("{}: {}", failure.property, failure.evidence));
        }
        if let Some(disagreement) = applied.borrow().disagreement.clone() {
            return Err(disagreement);
        }
        let outcome = outcome.ok_or("the run did not end by itself")??;
        Ok(Report {
            digest: report.digest(),
            datagrams: report.coverage.get("datagrams sent"),
            installs: report.coverage.get("snapshots installed"),
            records: report.records,
            steps: report.steps,
            ..outcome
        })
    }
}

#[derive(Copy, Clone, Default, PartialEq, Eq, Debug)]
struct Report {
    digest: u64,
    done: u64,
    unknown: u64,
    crashes: u64,
    datagrams: u64,
    /// Snapshots that followers got from their leaders.
    installs: u64,
    records: u64,
    steps: u64,
}

struct Cluster {
    case: TestCase,
    handle: Handle,
    applied: Rc<RefCell<Applied>>,
}

/// The items that a client appended, and whether each was acknowledged.
type Appended = Vec<(u64, bool)>;

impl Cluster {
    async fn run(self) -> Result<Report, String> {
        let clients: Vec<JoinHandle<Appended>> = (1..=self.case.clients)
            .map(|n| sim_runtime::task("client").key(n.into()).spawn(work(self.case.clone(), n)))
            .collect();
        let mut report = Report::default();
        if self.case.faults {
            report.crashes = self.inject_faults().await;
        } else {
            sleep(self.case.fault_time).await;
        }
        self.heal();
        let mut appended = Vec::new();
        for client in clients {
            appended.push(client.await.map_err(|e| e.to_string())?);
        }
        let list = self.settle().await?;
        for (item, acknowledged) in appended.iter().flatten() {
            let times = list.iter().filter(|found| *found == item).count();
            match (acknowledged, times) {
                (_, 1) | (false, 0) => {}
                (true, 0) => return Err(format!("item {item} was acknowledged and is lost")),
                (_, times) => return Err(format!("item {item} is there {times} times")),
            }
        }
        report.done = appended.iter().flatten().filter(|(_, done)| *done).count() as u64;
        report.unknown = appended.iter().flatten().filter(|(_, done)| !done).count() as u64;
        Ok(report)
    }

    /// A server that has not applied all entries.
    fn lagging_server(&self) -> Option<NodeId> {
        let applied = self.applied.borrow();
        let last = applied.log.keys().next_back().copied().unwrap_or_default();
        self.nodes().find(|node| applied.by_node.get(node) != Some(&last))
    }

    /// Everybody applies everything, and the list is read.
    async fn settle(&self) -> Result<Vec<u64>, String> {
        let servers = self.case.config.servers.clone();
        let client =
            Client::new(ClientConfig::new(SessionId(1000), servers)).await.map_err(|e| e.to_string())?;
        let timeout = Duration::from_secs(20);
        client
            .call(Op::Put { key: Key(9), value: 9 }, timeout)
            .await
            .map_err(|_| "no progress after healing")?;
        let read = client.call(Op::Get { key: LIST }, timeout).await;
        let end = Instant::now() + Duration::from_secs(20);
        while let Some(node) = self.lagging_server() {
            if Instant::now() > end {
                return Err(format!("{node} does not catch up"));
            }
            sleep(Duration::from_millis(20)).await;
        }
        match read {
            Ok(OpReply::Value(Some(Value::List(items)))) => Ok(items.to_vec()),
            Ok(OpReply::Value(None)) => Ok(vec![]),
            other => Err(format!("the list reads as {other:?}")),
        }
    }
}

/// A client's work: appends of items of its own, mixed with others, until the fault_time is over.
async fn work(case: TestCase, n: u16) -> Appended {
    let config = ClientConfig::new(SessionId(n.into()), case.config.servers.clone());
    let client = Rc::new(Client::new(config).await.expect("a port is free"));
    let end = Instant::now() + case.fault_time;
    let tasks: Vec<_> = (0..case.outstanding)
        .map(|task| {
            let client = client.clone();
            sim_runtime::task("task").key(task.into()).spawn(async move {
                let mut appended = Vec::new();
                let mut item = u64::from(n) * 1_000_000 + u64::from(task) * 10_000;
                while Instant::now() < end {
                    item += 1;
                    let op = match item % 4 {
                        0 => Op::Get { key: LIST },
                        1 => Op::Cas { key: REGISTER, expected: None, new: item },
                        2 => Op::Delete { key: REGISTER },
                        _ => Op::Append { key: LIST, item },
                    };
                    let reply = client.call(op, Duration::from_secs(1)).await;
                    if let Op::Append { item, .. } = op {
                        appended.push((item, reply.is_ok()));
                    }
                }
                appended
            })
        })
        .collect();
    let mut appended = Vec::new();
    for task in tasks {
        appended.extend(task.await.expect("a task runs to its end"));
    }
    appended
}

#[test]
fn a_calm_cluster_serves_its_clients() {
    for servers in [1, 3, 5] {
        let report = TestCase::without_faults(servers).run_seed(1).expect("nothing goes wrong");
        assert_eq!(report.unknown, 0, "{servers} servers");
        assert!(report.done > 50, "{servers} servers did {report:?}");
    }
}

#[test]
fn the_same_seed_gives_the_same_run() {
    let run_seed = |seed| TestCase::with_faults(seed).run_seed(seed);
    assert_eq!(run_seed(3), run_seed(3));
    assert_ne!(run_seed(3).map(|r| r.digest), run_seed(4).map(|r| r.digest));
}

#[test]
fn a_stormy_cluster_keeps_its_promises() {
    let mut failures = Vec::new();
    let mut total = Report::default();
    for seed in 1..=quick_or_full(25, 100) {
        match TestCase::with_faults(seed).run_seed(seed) {
            Ok(report) => {
                total.done += report.done;
                total.unknown += report.unknown;
                total.crashes += report.crashes;
                total.installs += report.installs;
            }
            Err(why) => failures.push((seed, why)),
        }
    }
    eprintln!("{total:?}");
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(total.done > 100 * total.unknown.min(1));
    assert!(total.installs > 0, "no follower was sent a snapshot");
}

/// Controls: changes that break nothing.
#[test]
fn the_controls_raise_no_alarm() {
    let controls = [
        Mutant::ControlExtraFsync,
        Mutant::ControlRedundantTruncate,
        Mutant::ControlSlowHeartbeat,
        Mutant::ControlDuplicateSend,
        Mutant::ControlLateReply,
    ];
    for control in controls {
        for seed in 1..=10 {
            let outcome = TestCase::with_faults(seed).plant(control).run_seed(seed);
            assert!(outcome.is_ok(), "{control} at seed {seed}: {outcome:?}");
        }
    }
}

#[cfg(feature = "mutants")]
#[test]
fn the_canary_dies() {
    assert!(TestCase::without_faults(3).plant(Mutant::Canary).run_seed(1).is_err());
}
