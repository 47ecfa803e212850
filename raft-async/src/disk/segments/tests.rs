//! Power losses while the files of the log change.

use super::*;
use crate::disk::{image, storage};
use crate::entries::Entry;
use crate::types::{Command, ServerId};
use sim_io::fs::{DiskConfig, Disks};
use sim_io::net::addr_of;
use sim_runtime::time::sleep;
use sim_runtime::{NodeId, World};
use std::time::Duration;

/// Fills three pages with frames, each of which states that those before it are durable. Then cuts them in the first page.
async fn write_and_cut(config: Config) {
    let storage::Recovered { mut segments, mut entries, .. } =
        storage::recover(&config, &Handle::current()).await.expect("the disk works");
    while segments.end() < 3 * PAGE_BYTES {
        entries.append(Entry { term: Term(0), command: Command::Noop });
        segments.encode_batch(&entries);
        segments.write().await.expect("the disk works");
    }
    segments.cut(Index(2)).await.expect("the disk works");
}

#[test]
fn a_power_loss_during_a_cut_leaves_a_log_that_can_be_recovered() {
    let servers = [(ServerId(1), addr_of(NodeId(1), 7000))].into();
    let config = Config { segment_bytes: 1 << 20, ..Config::new(ServerId(1), servers) };
    let mut uncut_logs = 0;
    for seed in 0..40 {
        let mut world = World::new(seed, Default::default());
        let (handle, disks) = (world.handle(), world.handle().device::<Disks>());
        disks.configure(DiskConfig { journalled: seed % 2 == 0, ..DiskConfig::default() });
        let of_node = config.clone();
        let node = handle.add_node("server", move || write_and_cut(of_node.clone()));
        world.run(async move {
            let cut = probe::next(moments::LOG_CUT, None);
            handle.boot(node);
            cut.await;
            sleep(Duration::from_micros(seed * 50)).await;
            handle.power_off(&[node], seed);
        });
        let image = image::decode(&disks.durable_image(node).files, &config.dir, Planted::NONE);
        let image = image.unwrap_or_else(|corrupt| panic!("seed {seed}: {corrupt}"));
        uncut_logs += u32::from(image.entries.get(Index(3)).is_some());
    }
    assert!(uncut_logs > 0, "every power loss came after the cut");
}

fn with_segments_of(segment_bytes: u64) -> Config {
    Config { segment_bytes, ..Config::new(ServerId(1), [(ServerId(1), addr_of(NodeId(1), 7000))].into()) }
}

async fn recover_and_append(config: Config) {
    let storage::Recovered { mut segments, mut entries, .. } =
        storage::recover(&config, &Handle::current()).await.expect("the files are sound");
    entries.append(Entry { term: Term(0), command: Command::Noop });
    segments.encode_batch(&entries);
    segments.write().await.expect("the disk works");
}

fn last_durable(world: &World, node: NodeId) -> Result<Index, Corrupt> {
    let files = world.handle().device::<Disks>().durable_image(node).files;
    image::decode(&files, "/raft".as_ref(), Planted::NONE).map(|image| image.entries.last().index)
}

/// A segment with a torn tail is full only if segments have become shorter.
#[test]
fn the_cut_of_a_torn_tail_is_durable_before_the_next_segment() {
    let mut world = World::new(1, Default::default());
    let node = world.handle().add_node("server", || async {
        recover_and_append(with_segments_of(1_024)).await;
        let file = open("/raft/log-00000001".as_ref()).await.expect("it exists");
        file.write_all_at(b"torn", 100).await.expect("the disk works");
        recover_and_append(with_segments_of(1)).await;
    });
    world.handle().boot(node);
    world.run(async { sleep(Duration::from_secs(1)).await });
    assert_eq!(last_durable(&world, node), Ok(Index(2)));
}

#[test]
fn recovery_marks_a_segment_as_the_end_only_when_its_name_is_durable() {
    for seed in 0..100 {
        let mut world = World::new(seed, Default::default());
        let handle = world.handle();
        let node = handle.add_node("server", || async {
            storage::recover(&with_segments_of(1), &Handle::current()).await.expect("the disk works");
            // The state after a kill before the first sync of a new segment.
            let mut header = Vec::new();
            SegmentHeader::FIRST.encode(&mut header);
            fs::write("/raft/log-00000001", header).await.expect("the disk works");
            probe::point(moments::SEGMENT_CREATED);
            recover_and_append(with_segments_of(1)).await;
        });
        world.run(async move {
            let created = probe::next(moments::SEGMENT_CREATED, None);
            handle.boot(node);
            created.await;
            sleep(Duration::from_micros(seed * 100)).await;
            handle.power_off(&[node], seed);
        });
        assert_eq!(last_durable(&world, node).err(), None, "seed {seed}");
    }
}

#[test]
fn a_log_that_ends_in_a_missing_snapshot_is_lost() {
    let mut world = World::new(1, Default::default());
    let halt = world.run(async {
        let config = with_segments_of(1);
        Segments::recover(&config, &Handle::current(), &[], &[End::Snapshot], Base::default()).await.err()
    });
    assert!(matches!(halt, Some(Some(Halt::Corrupt(Corrupt::Lost)))), "{halt:?}");
}
