//! A follower that was down catches up, while the leader takes snapshots.

use crate::members::{Cluster, LIMIT, with_cluster};
use futures::future::join_all;
use raft_async::disk::image;
use raft_async::types::{Key, Op};
use raft_async::{Config, Planted};
use sim_io::fs::Disks;
use sim_runtime::NodeId;
use std::path::Path;

const LEADER: NodeId = NodeId(1);
const FOLLOWER: NodeId = NodeId(3);
const INTERVAL: u64 = 20;

/// With 300 keys, the transfer of a snapshot lasts for several intervals.
fn slow_transfers(config: &mut Config) {
    (config.snapshot_interval, config.snapshot_chunk_bytes, config.segment_bytes) =
        (Some(INTERVAL), 32, 1_024);
}

async fn write_keys(cluster: &Cluster, count: u64) {
    for value in 0..count {
        let put = Op::Put { key: Key(value % 300), value };
        cluster.client.call(put, LIMIT).await.expect("a majority runs");
    }
}

/// The index of a server's snapshot, and of its last entry.
fn stored(cluster: &Cluster, server: NodeId) -> (u64, u64) {
    let files = cluster.world.device::<Disks>().durable_image(server).files;
    let log = image::decode(&files, Path::new("/raft"), Planted::NONE).expect("the files are sound").entries;
    (log.base().last.index.0, log.last().index.0)
}

fn lag(cluster: &Cluster) -> u64 {
    stored(cluster, LEADER).1.saturating_sub(stored(cluster, FOLLOWER).1)
}

fn files_of_leader(cluster: &Cluster) -> usize {
    cluster.world.device::<Disks>().durable_image(LEADER).files.len()
}

async fn miss_entries(cluster: &Cluster, count: u64) {
    cluster.world.kill(FOLLOWER, 0);
    write_keys(cluster, count).await;
    cluster.world.boot(FOLLOWER);
}

#[test]
fn a_follower_that_is_slightly_behind_a_snapshot_gets_entries() {
    let report = with_cluster(slow_transfers, |cluster| async move {
        cluster.lead(LEADER.0).await;
        write_keys(&cluster, INTERVAL - 4 - stored(&cluster, LEADER).1).await;
        miss_entries(&cluster, 8).await;
        assert!(stored(&cluster, LEADER).0 > stored(&cluster, FOLLOWER).1);
        cluster.lead(FOLLOWER.0).await;
    });
    assert_eq!(report.coverage.get("snapshots installed"), 0);
}

#[test]
fn a_restarted_follower_catches_up_under_steady_load() {
    let report = with_cluster(slow_transfers, |cluster| async move {
        cluster.lead(LEADER.0).await;
        miss_entries(&cluster, 300).await;
        write_keys(&cluster, 600).await;
        assert!(lag(&cluster) < INTERVAL, "it is {} entries behind", lag(&cluster));
        assert!(files_of_leader(&cluster) < 10, "the entries that were kept for it are removed");
    });
    assert_eq!(report.coverage.get("snapshots installed"), 1);
}

#[test]
fn entries_are_not_kept_for_ever_for_a_follower_that_stops_during_a_transfer() {
    let small_window = |config: &mut Config| {
        slow_transfers(config);
        (config.max_entries_per_append, config.max_inflight_appends) = (1, 1);
    };
    with_cluster(small_window, |cluster| async move {
        cluster.lead(LEADER.0).await;
        miss_entries(&cluster, 300).await;
        assert!(files_of_leader(&cluster) < 10, "nothing is kept for a follower that is down");
        write_keys(&cluster, 30).await;
        cluster.world.kill(FOLLOWER, 0);
        write_keys(&cluster, 1_000).await;
        assert!(files_of_leader(&cluster) > 50, "it could still return");
        write_keys(&cluster, 4_000).await;
        assert!(files_of_leader(&cluster) < 10);
    });
}

/// More entries arrive during the transfer than the 4,096 that are kept for any snapshot.
#[test]
fn a_follower_catches_up_after_a_very_long_transfer() {
    let tiny_chunks = |config: &mut Config| {
        (config.snapshot_interval, config.snapshot_chunk_bytes) = (Some(100), 4);
        (config.max_entries_per_append, config.max_inflight_appends) = (32, 64);
    };
    let report = with_cluster(tiny_chunks, |cluster| async move {
        cluster.lead(LEADER.0).await;
        miss_entries(&cluster, 300).await;
        join_all((0..8).map(|_| write_keys(&cluster, 2_000))).await;
        assert!(lag(&cluster) < 100, "it is {} entries behind", lag(&cluster));
    });
    assert_eq!(report.coverage.get("snapshots installed"), 1);
}
