//! Members, leaders and sessions of a running cluster come and go.

use futures::future::{join, join_all};
use raft_async::membership::Members;
use raft_async::moments::LEADER;
use raft_async::operator::{NotReached, Operator};
use raft_async::status::Status;
use raft_async::types::{Index, Key, Op, OpReply, Sequence, ServerId, SessionId, Term, Value};
use raft_async::wire::{
    self, Answer, Ballot, ClientRequest, Goal, GoalState, Message, OperatorReply, OperatorRequest,
    SessionAnswer, SessionReply, TimeoutNow, VoteRequest,
};
use raft_async::{Client, ClientConfig, Config, Kv, Limits, Planted, Sessions, Unknown, run_with};
use sim_io::fs::{DiskConfig, Disks};
use sim_io::net::{Net, UdpSocket, addr_of};
use sim_runtime::time::{sleep, timeout};
use sim_runtime::verdict::RunReport;
use sim_runtime::{Handle, NodeId, Options, World};
use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::time::Duration;

pub const LIMIT: Duration = Duration::from_secs(10);

pub const OPEN_FILES: u64 = 64;

pub fn voters(ids: &[u16]) -> Members {
    ids.iter().copied().map(ServerId).collect()
}

/// A client and an operator of a cluster.
pub struct Cluster {
    pub world: Handle,
    pub servers: BTreeMap<ServerId, SocketAddr>,
    pub operator: Operator,
    pub client: Client,
}

impl Cluster {
    pub async fn lead(&self, server: u16) {
        assert_eq!(self.operator.transfer_leadership(ServerId(server), LIMIT).await, Ok(()));
    }

    pub async fn put(&self, value: u64) {
        let reply = self.client.call(Op::Put { key: Key(1), value }, LIMIT).await;
        assert!(matches!(reply, Ok(OpReply::Done { .. })), "{reply:?}");
    }

    async fn value(&self) -> Option<Value> {
        match self.client.call(Op::Get { key: Key(1) }, LIMIT).await {
            Ok(OpReply::Value(value)) => value,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a server the first request of an operator, and returns the answer.
    pub async fn late_request(&self, server: u16, voters: Members) -> GoalState {
        self.request_after(Index(0), server, voters).await
    }

    /// The same for an operator that has seen the configuration at this index.
    pub async fn request_after(&self, configuration: Index, server: u16, voters: Members) -> GoalState {
        let (goal, reached_from) = (Goal::Voters(voters), Index(0));
        let late = OperatorRequest { number: 1, goal, configuration, reached_from };
        self.ask(server, Message::OperatorRequest(late), |reply| match reply {
            Message::OperatorReply(OperatorReply { state, .. }) => Some(state),
            _ => None,
        })
        .await
    }

    /// Sends a message to a server, and returns the text of the reply.
    async fn ask<T>(&self, server: u16, message: Message<'_>, read: fn(Message<'_>) -> Option<T>) -> T {
        let socket = UdpSocket::bind("0.0.0.0:0").await.expect("a port is free");
        let (mut frame, mut reply) = (Vec::new(), vec![0; 1_000]);
        wire::encode(&message, &mut frame);
        socket.send_to(&frame, self.servers[&ServerId(server)]).await.expect("it is sent");
        let (len, _) = socket.recv_from(&mut reply).await.expect("there is a reply");
        wire::decode(&reply[..len]).ok().and_then(read).expect("the reply fits")
    }
}

/// Runs five servers, of which the first three found the cluster.
pub fn with_cluster<F: Future<Output = ()> + 'static>(
    configure: fn(&mut Config),
    scene: impl FnOnce(Cluster) -> F + 'static,
) -> RunReport {
    let mut world = World::new(1, Options::default());
    let servers: BTreeMap<_, _> = (1..=5).map(|id| (ServerId(id), addr_of(NodeId(id), 7_000))).collect();
    for id in 1..=5 {
        let mut config = Config::new(ServerId(id), servers.clone());
        (config.founders, config.protect_leader) = (voters(&[1, 2, 3]), true);
        configure(&mut config);
        let node = world.handle().add_node("server", move || {
            let config = config.clone();
            async move {
                sim_io::fs::limit_open_files(OPEN_FILES);
                let limits = Limits::default().open_files(OPEN_FILES);
                run_with(config, Sessions::new(Kv::default(), Planted::NONE), limits).await;
            }
        });
        world.handle().boot(node);
    }
    let (handle, mut of_servers) = (world.handle(), Config::new(ServerId(1), servers.clone()));
    configure(&mut of_servers);
    let ended = world.run(async move {
        let config = ClientConfig {
            transport: of_servers.transport,
            ..ClientConfig::new(SessionId(1), servers.clone())
        };
        let operator = Operator::new(&config).await.expect("a port is free");
        let client = Client::new(config).await.expect("a port is free");
        scene(Cluster { world: handle, servers, operator, client }).await;
    });
    let report = world.report();
    assert_eq!(report.findings.failures, []);
    ended.expect("the run goes to its end");
    report
}

/// "joint consensus allows the cluster to continue servicing client requests throughout the configuration change" (§6).
#[test]
fn all_servers_can_be_replaced() {
    for snapshots in [false, true] {
        let configure: fn(&mut Config) =
            if snapshots { |config| config.snapshot_interval = Some(3) } else { |_| {} };
        with_cluster(configure, |cluster| async move {
            for value in 1..=10 {
                cluster.put(value).await;
            }
            assert_eq!(cluster.operator.change_voters(voters(&[3, 4, 5]), LIMIT).await, Ok(()));
            for server in [1, 2] {
                cluster.world.power_off(&[NodeId(server)], 0);
            }
            assert_eq!(cluster.value().await, Some(Value::Register(10)));
            cluster.world.power_off(&[NodeId(3)], 0);
            cluster.put(11).await;
            assert_eq!(cluster.value().await, Some(Value::Register(11)), "4 and 5 are a majority");
        });
    }
}

#[test]
fn an_operator_chooses_the_leader() {
    with_cluster(
        |config| config.pre_vote = true,
        |cluster| async move {
            for server in [2, 1, 3] {
                cluster.put(server.into()).await;
                assert_eq!(cluster.operator.transfer_leadership(ServerId(server), LIMIT).await, Ok(()));
            }
            let learner = cluster.operator.transfer_leadership(ServerId(5), LIMIT).await;
            assert_eq!(learner, Err(NotReached::Impossible));
            assert_eq!(cluster.value().await, Some(Value::Register(3)));
        },
    );
}

#[test]
fn a_change_to_unknown_or_no_servers_is_refused() {
    with_cluster(
        |_| {},
        |cluster| async move {
            for impossible in [voters(&[]), voters(&[1, 2, 9])] {
                let changed = cluster.operator.change_voters(impossible, LIMIT).await;
                assert_eq!(changed, Err(NotReached::Impossible));
            }
        },
    );
}

/// A new server that never catches up holds up the change, and the operator can take it back.
#[test]
fn a_change_can_be_taken_back_until_new_servers_have_caught_up() {
    with_cluster(
        |_| {},
        |cluster| async move {
            cluster.world.power_off(&[NodeId(4)], 0);
            let second = Duration::from_secs(1);
            let (old, new) = (voters(&[1, 2, 3]), voters(&[2, 3, 4]));
            assert_eq!(cluster.operator.change_voters(new, second).await, Err(NotReached::TimedOut));
            let another = cluster.operator.change_voters(voters(&[1, 2]), second).await;
            assert_eq!(another, Err(NotReached::Busy));
            assert_eq!(cluster.operator.change_voters(old, second).await, Ok(()));
            assert_eq!(cluster.operator.change_voters(voters(&[1, 2]), second).await, Ok(()));
        },
    );
}

/// The network may deliver a request long after the operator has gone on.
#[test]
fn a_late_request_does_not_take_back_a_newer_change() {
    with_cluster(
        |_| {},
        |cluster| async move {
            assert_eq!(cluster.operator.change_voters(voters(&[1, 2, 4]), LIMIT).await, Ok(()));
            assert_eq!(cluster.operator.transfer_leadership(ServerId(4), LIMIT).await, Ok(()));
            assert_eq!(cluster.late_request(4, voters(&[1, 2, 3])).await, GoalState::Outdated);
        },
    );
}

/// The members are those that the operator wants, but an earlier request may still arrive.
#[test]
fn a_late_request_does_not_change_what_the_operator_was_told() {
    with_cluster(
        |_| {},
        |cluster| async move {
            let (present, other) = (voters(&[1, 2, 3]), voters(&[1, 2]));
            let net = cluster.world.device::<Net>();
            (1..=5).for_each(|server| net.cut(NodeId::HOST, NodeId(server)));
            let lost = cluster.operator.change_voters(other, Duration::from_secs(1)).await;
            assert_eq!(lost, Err(NotReached::TimedOut));
            net.heal_all();
            assert_eq!(cluster.operator.change_voters(present, LIMIT).await, Ok(()));
            assert_eq!(cluster.operator.transfer_leadership(ServerId(1), LIMIT).await, Ok(()));
            assert_eq!(cluster.late_request(1, other).await, GoalState::Outdated);
        },
    );
}

/// Otherwise it sends clients to a server that does not lead any more, for ever.
#[test]
fn a_removed_server_forgets_its_leader() {
    with_cluster(
        |_| {},
        |cluster| async move {
            assert_eq!(cluster.operator.change_voters(voters(&[2, 3, 4]), LIMIT).await, Ok(()));
            sleep(Duration::from_secs(1)).await;
            let request = ClientRequest {
                session: SessionId(2),
                sequence: Sequence(1),
                ack_below: Sequence(1),
                op: Op::Get { key: Key(1) },
            };
            let answer = cluster
                .ask(1, Message::ClientRequest(request), |reply| match reply {
                    Message::ClientReply(reply) => Some(reply.answer),
                    _ => None,
                })
                .await;
            assert_eq!(answer, Answer::NotLeader { hint: None });
        },
    );
}

/// The removed servers never get the last configuration, so they campaign for ever.
#[test]
fn removed_servers_do_not_depose_a_sole_voter() {
    let report = with_cluster(
        |_| {},
        |cluster| async move {
            cluster.lead(1).await;
            assert_eq!(cluster.operator.change_voters(voters(&[1]), LIMIT).await, Ok(()));
            for _ in 0..500 {
                sleep(Duration::from_millis(10)).await;
                assert_eq!(cluster.world.latest_with_role(LEADER), Some(NodeId(1)));
            }
            cluster.put(1).await;
            assert_eq!(cluster.operator.change_voters(voters(&[1, 2, 3]), LIMIT).await, Ok(()));
        },
    );
    assert!(report.coverage.get("vote requests ignored, because there is a leader") > 10);
}

/// The second read waits for a round of its own, to which no follower replies.
#[test]
fn a_sole_voter_answers_all_reads_that_waited_for_its_first_entry() {
    with_cluster(
        |config| config.founders = voters(&[1]),
        |cluster| async move {
            let slow = DiskConfig { fsync_min_us: 50_000, fsync_max_us: 50_000, ..DiskConfig::default() };
            cluster.world.device::<Disks>().configure(slow);
            while cluster.world.latest_with_role(LEADER).is_none() {
                sleep(Duration::from_millis(1)).await;
            }
            let reads = [1, 2].map(Sequence).map(|sequence| {
                let op = Op::Get { key: Key(1) };
                let request = ClientRequest { session: SessionId(2), sequence, ack_below: Sequence(1), op };
                cluster.ask(1, Message::ClientRequest(request), |reply| match reply {
                    Message::ClientReply(reply) => Some(reply.answer),
                    _ => None,
                })
            });
            let answers = timeout(LIMIT, join_all(reads)).await.expect("both are answered");
            assert_eq!(answers, vec![Answer::Done(OpReply::Value(None)); 2]);
        },
    );
}

#[test]
fn duplicates_of_a_refusal_cause_no_requests() {
    let ended = World::new(1, Options::default()).run(async {
        let address = addr_of(NodeId::HOST, 7_000);
        let server = UdpSocket::bind(address).await.expect("the port is free");
        let config = ClientConfig::new(SessionId(1), [(ServerId(1), address)].into());
        let refuse_once = async {
            let (answer, mut refusal) = (SessionAnswer::NotLeader { hint: None }, Vec::new());
            wire::encode(&Message::SessionReply(SessionReply { number: 1, answer }), &mut refusal);
            let (_, client) = server.recv_from(&mut [0; 64]).await.expect("the client asks");
            for _ in 0..10 {
                server.send_to(&refusal, client).await.expect("it is sent");
            }
            let mut retries = 0;
            while timeout(LIMIT, server.recv_from(&mut [0; 64])).await.is_ok() {
                retries += 1;
            }
            retries
        };
        let one_attempt = Duration::from_millis(config.attempt_timeout_ms);
        join(Client::open_session(config, one_attempt), refuse_once).await.1
    });
    assert_eq!(ended, Some(1));
}

/// Otherwise the servers would remember every client for ever.
#[test]
fn idle_sessions_end_and_used_ones_do_not() {
    with_cluster(
        |config| config.session_timeout_ms = Some(1_000),
        |cluster| async move {
            let config = ClientConfig::new(SessionId(0), cluster.servers.clone());
            let open = || Client::open_session(config.clone(), LIMIT);
            let (used, idle) = (open().await.expect("a session"), open().await.expect("a session"));
            assert_ne!(used.session(), idle.session());
            let put = |value| Op::Put { key: Key(1), value };
            assert_eq!(idle.call(put(0), LIMIT).await, Ok(OpReply::Done { version: 1 }));
            for value in 1..=10 {
                assert_eq!(used.call(put(value), LIMIT).await, Ok(OpReply::Done { version: value + 1 }));
                sleep(Duration::from_millis(300)).await;
            }
            assert_eq!(idle.call(put(11), LIMIT).await, Err(Unknown::SessionEnded));
            assert_eq!(cluster.value().await, Some(Value::Register(10)));
        },
    );
}

#[test]
fn a_new_leader_with_a_slow_state_machine_reads_the_latest_write() {
    let second_is_slow = |config: &mut Config| {
        config.apply_delay_us = if config.id == ServerId(2) { 2_000_000 } else { 0 };
    };
    with_cluster(second_is_slow, |cluster| async move {
        cluster.lead(1).await;
        cluster.put(1).await;
        cluster.put(2).await;
        cluster.lead(2).await;
        assert_eq!(cluster.value().await, Some(Value::Register(2)));
    });
}

/// "the minimum election timeout of hearing from a current leader" (§6) does not begin again with each read of a client.
#[test]
fn a_leader_without_a_quorum_hears_candidates_although_clients_read() {
    with_cluster(
        |config| config.step_down_after_ms = None,
        |cluster| async move {
            cluster.lead(1).await;
            cluster.put(1).await;
            cluster.world.power_off(&[NodeId(2), NodeId(3)], 0);
            sleep(Duration::from_secs(1)).await;
            let read = cluster.client.call(Op::Get { key: Key(1) }, Duration::from_millis(20)).await;
            assert!(read.is_err(), "{read:?}");
            // A candidate that the leader does not know as a member cannot depose it by a reply.
            let (term, candidate) = (Term(100), ServerId(4));
            let request = VoteRequest { ballot: Ballot::Election, term, candidate, last: Default::default() };
            let _ = timeout(
                Duration::from_millis(50),
                cluster.ask(1, Message::VoteRequest(request), |_| Some(())),
            )
            .await;
            let config = ClientConfig::new(SessionId(0), cluster.servers.clone());
            let status = Status::ask(&config, ServerId(1), LIMIT).await.expect("it runs");
            assert_eq!(status.term, term);
            assert!(status.last_term.is_some_and(|last| Term(0) < last && last < term), "{status:?}");
        },
    );
}

#[test]
fn a_new_leader_ends_idle_sessions_although_nobody_writes() {
    with_cluster(
        |config| config.session_timeout_ms = Some(1_000),
        |cluster| async move {
            cluster.lead(1).await;
            let config = ClientConfig::new(SessionId(0), cluster.servers.clone());
            let idle = Client::open_session(config, LIMIT).await.expect("a session");
            cluster.lead(2).await;
            sleep(Duration::from_secs(5)).await;
            assert_eq!(idle.call(Op::Put { key: Key(1), value: 1 }, LIMIT).await, Err(Unknown::SessionEnded));
        },
    );
}

/// If each leader continued from the time that it has applied, the time would go back and then jump ahead.
#[test]
fn leaders_with_slow_state_machines_end_no_session_early() {
    let two_are_slow = |config: &mut Config| {
        config.session_timeout_ms = Some(4_000);
        config.apply_delay_us = match config.id.0 {
            2 => 10_000_000,
            3 => 3_000_000,
            _ => 0,
        };
    };
    with_cluster(two_are_slow, |cluster| async move {
        cluster.lead(1).await;
        let config = ClientConfig::new(SessionId(0), cluster.servers.clone());
        let client = Client::open_session(config, LIMIT).await.expect("a session");
        let put = || client.call(Op::Put { key: Key(1), value: 1 }, LIMIT);
        for version in 1..=25 {
            sleep(Duration::from_secs(1)).await;
            assert_eq!(put().await, Ok(OpReply::Done { version }));
        }
        for slow in [2, 3] {
            cluster.lead(slow).await;
            sleep(Duration::from_millis(1_200)).await;
        }
        cluster.lead(1).await;
        assert_eq!(put().await, Ok(OpReply::Done { version: 26 }));
    });
}

/// A successor is elected without regard to leases, and only the leader that asked it has given up its own.
#[test]
fn a_handover_of_an_earlier_term_does_not_break_a_lease() {
    with_cluster(
        |config| config.lease_drift_percent = Some(1),
        |cluster| async move {
            cluster.lead(3).await;
            let mut config = ClientConfig::new(SessionId(2), cluster.servers.clone());
            let term = Status::ask(&config, ServerId(3), LIMIT).await.expect("it runs").term;
            cluster.lead(1).await;
            cluster.put(1).await;
            sleep(Duration::from_secs(1)).await;
            let net = cluster.world.device::<Net>();
            for other in [2, 3].map(NodeId) {
                net.cut(NodeId(1), other);
                net.cut(other, NodeId(1));
            }
            let late = Message::TimeoutNow(TimeoutNow { term, leader: ServerId(3) });
            let _ = timeout(Duration::from_millis(40), cluster.ask(2, late, |_| Some(()))).await;
            config.servers.retain(|id, _| [2, 3].contains(&id.0));
            let writer = Client::new(config).await.expect("a port is free");
            writer.call(Op::Put { key: Key(1), value: 2 }, LIMIT).await.expect("two servers are a quorum");
            assert_eq!(cluster.value().await, Some(Value::Register(2)));
        },
    );
}
