//! A Raft cluster under steady load needs no more memory and disk after an hour than after some minutes.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_async::types::{Key, Op, OpReply, ServerId, SessionId};
use raft_async::{Client, ClientConfig, Config, Kv, Planted, Sessions, run};
use sim_io::fs::Disks;
use sim_io::net::addr_of;
use sim_runtime::time::{Instant, sleep};
use sim_runtime::{Handle, NodeId, Options, World, task};
use tests::memory::{self, Counting};

#[global_allocator]
static ALLOCATOR: Counting = Counting;

const SERVERS: u16 = 3;
const LIMIT: Duration = Duration::from_secs(10);
const HOUR: Duration = Duration::from_secs(3_600);

/// Uses a session for a minute, and then opens another one.
async fn client(config: ClientConfig) {
    loop {
        let client = Client::open_session(config.clone(), LIMIT).await.expect("the cluster is healthy");
        let until = Instant::now() + Duration::from_secs(60);
        for value in 0.. {
            let reply = client.call(Op::Put { key: Key(value % 10), value }, LIMIT).await;
            assert!(matches!(reply, Ok(OpReply::Done { .. })), "{reply:?}");
            sleep(Duration::from_millis(100)).await;
            if Instant::now() > until {
                break;
            }
        }
    }
}

/// Bytes in memory, of the simulator as well, and on the disks.
fn sizes(world: &Handle) -> [usize; 2] {
    let disks = world.device::<Disks>();
    let on_disk = (1..=SERVERS).flat_map(|id| disks.durable_image(NodeId(id)).files.into_values());
    let on_disk = on_disk.map(|bytes| bytes.len()).sum();
    [memory::in_use(), on_disk]
}

#[test]
fn servers_do_not_grow() {
    let mut world = World::new(1, Options::default());
    let handle = world.handle();
    let servers: BTreeMap<_, _> =
        (1..=SERVERS).map(|id| (ServerId(id), addr_of(NodeId(id), 7_000))).collect();
    for id in 1..=SERVERS {
        let mut config = Config::new(ServerId(id), servers.clone());
        (config.snapshot_interval, config.session_timeout_ms) = (Some(500), Some(60_000));
        let node = handle.add_node("server", move || {
            let config = config.clone();
            async move {
                run(config, Sessions::new(Kv::default(), Planted::NONE)).await;
            }
        });
        handle.boot(node);
    }
    let measured = world.run(async move {
        for session in 1..=3 {
            task("client").key(session).spawn(client(ClientConfig::new(SessionId(session), servers.clone())));
        }
        let mut most = Vec::new();
        for _ in 0..6 {
            // Sizes rise until a snapshot is taken.
            let mut highest = [0, 0];
            for _ in 0..100 {
                sleep(HOUR / 600).await;
                let now = sizes(&handle);
                highest = [0, 1].map(|at| now[at].max(highest[at]));
            }
            most.push(highest);
        }
        most
    });
    let measured = measured.expect("nothing ends the run before");
    println!("most bytes in memory and on disks, every ten minutes: {measured:?}");
    let (first, last) = (measured[1], measured[5]);
    for at in [0, 1] {
        assert!(last[at] <= first[at] + first[at] / 20, "{measured:?}");
    }
}
