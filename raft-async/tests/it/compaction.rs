//! Compaction beside other work of the log writer. One follower runs, and the test plays its leaders.

use raft_async::disk::snapshot::{SNAPSHOT_FILE, Snapshot};
use raft_async::disk::{image, wal};
use raft_async::entries::{Entries, Entry};
use raft_async::types::{Command, Index, ServerId, Term};
use raft_async::wire::{self, AppendOutcome, AppendRequest, Message, SnapshotChunk};
use raft_async::{Config, Kv, Planted, Sessions, StateMachine, run};
use sim_io::fs::{self, DiskConfig, Disks};
use sim_io::net::{Net, NetConfig, UdpSocket, addr_of};
use sim_runtime::time::{sleep, timeout};
use sim_runtime::{Handle, NodeId, Options, World, node};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

const FOLLOWER: NodeId = NodeId(1);
const LEADER: ServerId = ServerId(2);
const DIR: &str = "/raft";
/// A fifth of a sync, so that a test sees every state of the disk.
const TICK: Duration = Duration::from_millis(1);

/// A log with `first` entries of term 1 and `second` of term 2.
fn log(first: usize, second: usize) -> Entries {
    let terms = [vec![Term(1); first], vec![Term(2); second]].concat();
    terms.into_iter().map(|term| Entry { term, command: Command::Noop }).collect()
}

fn machine() -> impl StateMachine {
    Sessions::new(Kv::default(), Planted::NONE)
}

fn snapshot_of(log: &Entries, index: u64) -> Snapshot {
    Snapshot::new(log.base_at(Index(index)).expect("it is in the log"), &machine().save())
}

fn segments(disk: &fs::Image) -> BTreeSet<u64> {
    disk.files.keys().filter_map(|path| wal::segment_number(path.file_name()?.to_str()?)).collect()
}

struct FakeLeader {
    world: Handle,
    socket: UdpSocket,
}

impl FakeLeader {
    /// Sends all entries after `prev`, in the term of the last one.
    fn append(&self, log: &Entries, prev: u64, commit: u64) {
        let head = AppendRequest {
            term: log.last().term,
            leader: LEADER,
            prev: log.ending_at(Index(prev)).expect("it is in the log"),
            commit: Index(commit),
            round: 0,
            entries: wire::Entries::NONE,
        };
        let mut frame = Vec::new();
        wire::encode_append(&head, log.batch(Index(prev + 1), usize::MAX), &mut frame);
        self.send(&frame);
    }

    fn install(&self, snapshot: &Snapshot) {
        let (id, bytes, mut frame) = (snapshot.id(), snapshot.file(), Vec::new());
        let chunk = SnapshotChunk { term: id.last.term, leader: LEADER, id, offset: 0, bytes };
        wire::encode(&Message::Snapshot(chunk), &mut frame);
        self.send(&frame);
    }

    fn send(&self, frame: &[u8]) {
        self.socket.try_send_to(frame, addr_of(FOLLOWER, 7_000)).expect("it is sent");
    }

    async fn acknowledged(&self, index: u64) {
        let (mut frame, outcome) = ([0; 1_000], AppendOutcome::Matched(Index(index)));
        loop {
            let (len, _) = self.socket.recv_from(&mut frame).await.expect("there is a reply");
            if matches!(wire::decode(&frame[..len]), Ok(Message::AppendReply(r)) if r.outcome == outcome) {
                return;
            }
        }
    }

    /// The follower's disk after a kill, and after a power loss.
    fn disks(&self) -> [fs::Image; 2] {
        let disks = self.world.device::<Disks>();
        [disks.visible_image(FOLLOWER), disks.durable_image(FOLLOWER)]
    }

    fn has_segment(&self, number: u64) -> bool {
        segments(&self.disks()[0]).contains(&number)
    }

    /// Commits 40 entries, and waits until the follower has removed the first of their segments.
    async fn begin_compaction(&self) {
        self.append(&log(44, 0), 44, 40);
        while self.has_segment(1) {
            sleep(TICK).await;
        }
    }

    /// Checks that a crash at any time leaves a prefix of the old log or of `new`, and all of `new` in the end.
    async fn expect_safe_change_to(&self, new: &Entries) {
        let (old, mut digest) = (log(44, 0), 0);
        for _ in 0..600 {
            for disk in self.disks() {
                let found =
                    image::decode(&disk.files, Path::new(DIR), Planted::NONE).expect("the files are sound");
                let last = found.entries.last();
                digest = found.entries.digest();
                let is_prefix = [&old, new].iter().any(|log| log.digest_at(last.index) == Some(digest));
                assert!(is_prefix, "the files hold a log that no leader had, up to {last:?}");
            }
            sleep(TICK).await;
        }
        assert_eq!(digest, new.digest());
    }
}

/// Runs a follower with 44 uncommitted entries of term 1, one in each segment. It takes a snapshot after 20 entries.
fn with_follower(
    before_restart: impl AsyncFn() + Copy + 'static,
    scene: impl AsyncFnOnce(FakeLeader) + 'static,
) {
    let mut world = World::new(1, Options::default());
    let handle = world.handle();
    handle.device::<Net>().configure(NetConfig::reliable());
    handle.device::<Disks>().configure(DiskConfig {
        fsync_min_us: 5_000,
        fsync_max_us: 5_000,
        ..DiskConfig::default()
    });
    let leader_address = addr_of(NodeId::HOST, 7_000);
    handle.boot(handle.add_node("follower", move || async move {
        if node::incarnation() > 1 {
            before_restart().await;
        }
        let servers = [(ServerId(1), addr_of(FOLLOWER, 7_000)), (LEADER, leader_address)];
        let config = Config {
            election_timeout_min_ms: 60_000,
            election_timeout_max_ms: 60_000,
            segment_bytes: 1,
            snapshot_interval: Some(20),
            ..Config::new(ServerId(1), servers.into())
        };
        let halt = run(config, machine()).await;
        panic!("{halt}");
    }));
    let ended = world.run(async move {
        let socket = UdpSocket::bind(leader_address).await.expect("the port is free");
        let leader = FakeLeader { world: handle, socket };
        sleep(100 * TICK).await;
        leader.append(&log(44, 0), 0, 0);
        leader.acknowledged(44).await;
        timeout(Duration::from_secs(10), scene(leader)).await.is_ok()
    });
    assert_eq!(world.report().findings.failures, []);
    assert_eq!(ended, Some(true));
}

async fn nothing() {}

#[test]
fn a_log_that_is_cut_during_compaction_is_cut_on_disk_before_it_grows() {
    with_follower(nothing, async |leader| {
        leader.begin_compaction().await;
        let new = log(42, 4);
        leader.append(&new, 42, 40);
        leader.expect_safe_change_to(&new).await;
    });
}

#[test]
fn a_snapshot_that_is_installed_during_compaction_leaves_no_gap() {
    with_follower(nothing, async |leader| {
        leader.begin_compaction().await;
        let new = log(42, 20);
        leader.install(&snapshot_of(&new, 60));
        leader.acknowledged(60).await;
        leader.append(&new, 60, 60);
        leader.expect_safe_change_to(&new).await;
    });
}

#[test]
fn entries_are_acknowledged_while_segments_are_removed() {
    with_follower(nothing, async |leader| {
        leader.begin_compaction().await;
        leader.append(&log(45, 0), 44, 40);
        leader.acknowledged(45).await;
        assert!(leader.has_segment(10), "the write has waited for the compaction");
        leader.expect_safe_change_to(&log(45, 0)).await;
        assert_eq!(
            segments(&leader.disks()[1]),
            (31..=45).collect(),
            "half an interval stays behind the snapshot"
        );
    });
}

#[test]
fn a_snapshot_that_overtakes_the_log_writer_does_not_interrupt_it() {
    with_follower(nothing, async |leader| {
        leader.append(&log(70, 0), 44, 69);
        leader.acknowledged(70).await;
        assert!(leader.has_segment(70), "the writer has stopped to remove all segments");
    });
}

/// A power loss can keep the second of two unsynced removals and undo the first, which leaves a gap.
#[test]
fn recovery_removes_one_segment_at_a_time() {
    /// The files after a power loss between storing a leader's snapshot and installing it, while a segment was created.
    async fn interrupted_installation() {
        let snapshot = snapshot_of(&log(60, 0), 60);
        for (name, bytes) in [(SNAPSHOT_FILE, snapshot.file()), (&wal::segment_name(45), &[0; 8])] {
            fs::write(Path::new(DIR).join(name), bytes).await.expect("the disk works");
        }
    }
    with_follower(interrupted_installation, async |leader| {
        leader.world.kill(FOLLOWER, 0);
        leader.world.boot(FOLLOWER);
        while leader.has_segment(1) {
            let [visible, durable] = leader.disks().map(|disk| segments(&disk));
            let unsynced = &durable - &visible;
            assert!(unsynced.len() <= 1, "the removals of {unsynced:?} are not durable");
            sleep(TICK).await;
        }
    });
}

#[test]
fn a_snapshot_that_waited_for_the_file_does_not_replace_a_newer_one() {
    with_follower(
        async || {},
        async |leader| {
            let new = log(60, 0);
            // The follower gets both messages before its snapshot writer runs.
            leader.world.pause(FOLLOWER);
            leader.append(&log(44, 0), 44, 30);
            sleep(10 * TICK).await;
            leader.install(&snapshot_of(&new, 60));
            sleep(10 * TICK).await;
            leader.world.resume(FOLLOWER);
            leader.expect_safe_change_to(&new).await;
        },
    );
}
