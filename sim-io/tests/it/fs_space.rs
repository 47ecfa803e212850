//! Room on a disk: writes that do not fit, holes, files that are much longer than memory. Each case quotes the rule of
//! Linux.

use std::cell::RefCell;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::rc::Rc;
use std::time::Duration;

use futures::io::{AsyncSeekExt, AsyncWriteExt};
use sim_io::fs::{self, DiskConfig, Disks, File};
use sim_runtime::{NodeId, Options, World, node, time};

use crate::errors::errno;

const GIB: u64 = 1 << 30;
const TIB: u64 = 1 << 40;

/// Runs `body` on a machine whose disk has room for so many bytes.
fn with_room<T: 'static>(seed: u64, room: Option<u64>, body: impl AsyncFn(Rc<Disks>) -> T + 'static) -> T {
    let mut world = World::new(seed, Options::default());
    let disks: Rc<Disks> = world.handle().device();
    disks.configure(DiskConfig { capacity_bytes: room, ..DiskConfig::default() });
    let result = world.run(async move { body(disks).await }).expect("it comes to its end");
    assert_eq!(world.report().findings.failures, []);
    result
}

async fn open(path: &str) -> File {
    File::options().read(true).write(true).create(true).open(path).await.expect("opened")
}

fn is_full<T>(result: io::Result<T>) -> bool {
    let error = result.err().expect("it does not fit");
    assert_eq!(error.kind(), ErrorKind::StorageFull);
    errno(&error) == Some(libc::ENOSPC)
}

/// write(2): "The number of bytes written may be less than count if, for example, there is insufficient space on the
/// underlying physical medium". ENOSPC: "The device containing the file referred to by fd has no room for the data."
#[test]
fn a_write_to_a_full_disk_writes_what_fits_and_the_next_one_fails() {
    with_room(1, Some(1_000), async |_| {
        let mut file = open("/f").await;
        assert_eq!(file.write(&[1; 600]).await.expect("it fits"), 600);
        assert_eq!(file.write(&[2; 600]).await.expect("a part fits"), 400);
        assert!(is_full(file.write(&[3; 600]).await));
        assert_eq!(file.stream_position().await.expect("asked"), 1_000);
        assert_eq!(fs::read("/f").await.expect("read"), [[1; 600].as_slice(), &[2; 400]].concat());
        assert_eq!(file.write_at(&[4; 600], 800).await.expect("what is there has its room"), 200);
    });
}

/// `write_all` is write(2) until all is written: when it fails, a part has been.
#[test]
fn what_fitted_of_a_failed_write_stays() {
    with_room(1, Some(250), async |_| {
        assert!(is_full(fs::write("/a", [1; 300]).await));
        assert_eq!(fs::metadata("/a").await.expect("asked").len(), 250);
        fs::remove_file("/a").await.expect("removed");
        let file = open("/b").await;
        assert_eq!(file.append(&[1; 100]).await.expect("it fits"), 0);
        assert!(is_full(file.append(&[2; 200]).await));
        assert_eq!(file.len().await.expect("asked"), 250);
        assert!(is_full(file.write_all_at(&[3; 10], 250).await));
        file.write_all_at(&[3; 250], 0).await.expect("overwriting needs no room");
    });
}

/// unlink(2): "the file is deleted and the space it was using is made available for reuse", or, if it is open, when "the
/// last file descriptor referring to it is closed".
#[test]
fn a_removed_file_makes_room_when_it_is_closed() {
    with_room(1, Some(100), async |_| {
        let old = open("/old").await;
        old.append(&[1; 100]).await.expect("it fits");
        fs::remove_file("/old").await.expect("removed");
        assert!(is_full(fs::write("/new", b"x").await));
        drop(old);
        fs::write("/new", [2; 100]).await.expect("there is room now");
    });
}

/// ftruncate(2) extends a file without blocks; lseek(2): the gap is "a hole", and writing there needs room.
#[test]
fn a_hole_takes_no_room_until_it_is_written() {
    with_room(1, Some(100), async |_| {
        let file = open("/f").await;
        file.set_len(TIB).await.expect("a hole takes no room");
        assert_eq!(file.write_at(&[1; 60], 10 * GIB).await.expect("it fits"), 60);
        assert_eq!(file.write_at(&[1; 60], 5).await.expect("a part fits"), 40);
        assert!(is_full(file.write_at(b"x", 100).await));
        file.write_all_at(&[2; 60], 10 * GIB).await.expect("overwriting needs no room");
        file.set_len(10).await.expect("cut");
        file.write_all_at(&[3; 90], 10).await.expect("what was cut off has made room");
    });
}

/// lseek(2): "subsequent reads of the data in the gap (a 'hole') return null bytes"; stat(2) has the whole length.
#[test]
fn a_file_may_be_much_longer_than_memory() {
    with_room(1, None, async |disks| {
        let mut file = open("/f").await;
        for n in 1..=100 {
            file.seek(io::SeekFrom::Start(n * 100 * GIB)).await.expect("sought");
            file.write_all(&[n as u8; 10]).await.expect("written");
        }
        assert_eq!(fs::metadata("/f").await.expect("asked").len(), 10_000 * GIB + 10);
        let mut bytes = [7; 30];
        file.read_exact_at(&mut bytes, 4_200 * GIB - 10).await.expect("read");
        assert_eq!(bytes, [[0; 10], [42; 10], [0; 10]].concat()[..]);
        file.sync_all().await.expect("synced");
        assert!(disks.is_data_durable(NodeId::HOST, file.id(), 0..10_000 * GIB));
        let whole = fs::read("/f").await.expect_err("it does not fit into memory");
        assert_eq!(whole.kind(), ErrorKind::OutOfMemory);
        file.set_len(TIB / 2).await.expect("cut");
        file.set_len(15 * TIB).await.expect("extended");
        file.read_exact_at(&mut bytes, 4_200 * GIB).await.expect("read");
        assert_eq!(bytes, [0; 30], "what was cut off does not come back");
    });
}

/// EFBIG: "An attempt was made to write a file that exceeds the implementation-defined maximum file size", of ext4 16 TiB.
#[test]
fn a_file_ends_at_16_tib() {
    with_room(1, None, async |_| {
        let largest = 16 * TIB - 4_096;
        let file = open("/f").await;
        assert_eq!(file.write_at(&[1; 100], largest - 60).await.expect("a part fits"), 60);
        for error in [file.write_at(b"x", largest).await.map(drop), file.set_len(largest + 1).await] {
            assert_eq!(errno(&error.expect_err("too large")), Some(libc::EFBIG));
        }
    });
}

/// Writes around large holes, synced and then not.
async fn write_far_apart() {
    let file = open("/f").await;
    file.write_all_at(&[1; 700], 0).await.expect("written");
    file.write_all_at(&[2; 700], TIB).await.expect("written");
    file.sync_all().await.expect("synced");
    fs::sync_dir("/").await.expect("synced");
    file.write_all_at(&[3; 2_000], 3 * TIB).await.expect("written");
    pending::<()>().await;
}

/// Holes are treated as zeros: a power loss keeps what was synced on both sides of one, and of an unsynced write far behind
/// the end some of the bytes.
#[test]
fn a_power_loss_keeps_holes_and_what_is_between_them() {
    let (mut shorter, mut whole, mut torn) = (0, 0, 0);
    for seed in 0..200 {
        let mut world = World::new(seed, Options::default());
        let handle = world.handle();
        let found = Rc::new(RefCell::new(Vec::new()));
        let finds = found.clone();
        let node = handle.add_node("n1", move || {
            let finds = finds.clone();
            async move {
                if node::incarnation() == 1 {
                    return write_far_apart().await;
                }
                let file = open("/f").await;
                for (from, count) in [(0, 800), (TIB - 100, 800), (3 * TIB, 2_000)] {
                    let mut bytes = vec![7; count];
                    let count = file.read_at(&mut bytes, from).await.expect("read");
                    finds.borrow_mut().push(bytes[..count].to_vec());
                }
            }
        });
        handle.boot(node);
        world.run(async move {
            time::sleep(Duration::from_millis(100)).await;
            handle.power_off(&[node], 1);
            handle.boot(node);
            time::sleep(Duration::from_millis(100)).await;
        });
        let found = found.borrow();
        assert_eq!(found[0], [[1; 700].as_slice(), &[0; 100]].concat(), "seed {seed}");
        assert_eq!(found[1], [[0; 100].as_slice(), &[2; 700]].concat(), "seed {seed}");
        let kept = found[2].iter().filter(|byte| **byte == 3).count();
        assert!(found[2].iter().all(|byte| [0, 3].contains(byte)), "seed {seed}");
        match found[2].len() {
            0 => shorter += 1,
            2_000 if kept == 2_000 => whole += 1,
            2_000 => torn += 1,
            other => panic!("seed {seed}: a length that the file never had, {other} behind 3 TiB"),
        }
    }
    assert!(shorter > 20 && whole > 20 && torn > 20, "{shorter}, {whole}, {torn}");
}
