//! A cluster goes on serving while servers are missing, links are cut, and connections pile up.

use crate::members::{LIMIT, OPEN_FILES, voters, with_cluster};
use futures::future::join;
use raft_async::operator::NotReached;
use raft_async::types::ServerId;
use raft_async::{Config, Transport};
use sim_io::net::{Net, TcpStream};
use sim_runtime::NodeId;
use sim_runtime::time::{Instant, sleep};
use std::time::Duration;

fn over_tcp(config: &mut Config) {
    (config.transport, config.segment_bytes) = (Transport::Tcp, 64);
}

#[test]
fn voters_of_which_no_majority_answers_are_refused() {
    with_cluster(
        |_| {},
        |cluster| async move {
            cluster.lead(1).await;
            cluster.world.kill(NodeId(2), 0);
            assert_eq!(
                cluster.operator.change_voters(voters(&[1, 2]), LIMIT).await,
                Err(NotReached::Impossible)
            );
            cluster.put(1).await;
            assert_eq!(cluster.operator.change_voters(voters(&[1, 3]), LIMIT).await, Ok(()));
        },
    );
}

#[test]
fn a_transfer_to_a_dead_server_refuses_no_write() {
    with_cluster(
        |_| {},
        |cluster| async move {
            cluster.lead(1).await;
            cluster.put(0).await;
            cluster.world.kill(NodeId(2), 0);
            let (began, limit) = (Instant::now(), Duration::from_secs(3));
            let writing = async {
                let mut writes = 0;
                while began.elapsed() < limit {
                    cluster.put(1).await;
                    writes += 1;
                }
                writes
            };
            let (answer, writes) =
                join(cluster.operator.transfer_leadership(ServerId(2), limit), writing).await;
            assert_eq!(answer, Err(NotReached::TimedOut));
            assert!(writes > 120, "{writes}");
        },
    );
}

/// Linux would send the data again only after 205 s.
#[test]
fn writes_resume_soon_after_a_long_partition() {
    with_cluster(over_tcp, |cluster| async move {
        cluster.put(1).await;
        let net = cluster.world.device::<Net>();
        for (from, to) in [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)] {
            net.cut(NodeId(from), NodeId(to));
        }
        sleep(Duration::from_secs(110)).await;
        net.heal_all();
        cluster.put(2).await;
    });
}

/// The log also gets more segments than a server may have open files.
#[test]
fn idle_connections_stop_no_server() {
    with_cluster(over_tcp, |cluster| async move {
        cluster.lead(1).await;
        let mut idle = Vec::new();
        for _ in 0..2 * OPEN_FILES {
            idle.push(TcpStream::connect(cluster.servers[&ServerId(1)]).await.expect("the kernel accepts"));
        }
        for value in 0..2 * OPEN_FILES {
            cluster.put(value).await;
        }
        assert!((1..=3).all(|server| cluster.world.is_up(NodeId(server))));
    });
}
