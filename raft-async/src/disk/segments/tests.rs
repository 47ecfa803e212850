//! Power losses while the files of the log change.

use super::*;
use crate::disk::{image, storage};
use crate::types::{Command, Entry, ServerId};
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
