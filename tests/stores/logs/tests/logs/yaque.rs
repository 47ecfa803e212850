//! A queue for two processes, with a module that recovers it after a kill.

use std::path::Path;
use std::{fs, io};

use sim_tokio::stores::Survives::Kill;
use sim_tokio::stores::{Result, Store};
use yaque::{Receiver, Sender, SenderBuilder, TryRecvError};

use crate::{expect, set_len};

struct Queue {
    sender: Sender,
    receiver: Receiver,
}

impl Queue {
    fn open(folder: &Path) -> io::Result<Self> {
        // `recover` leaves this lock, on which `open` would spin forever.
        _ = fs::remove_file(folder.join("version/lock"));
        Self::open_as_documented(folder)
    }

    fn open_as_documented(folder: &Path) -> io::Result<Self> {
        if fs::read_dir(folder)?.next().is_some() {
            yaque::recovery::recover(folder)?;
        }
        Ok(Self {
            sender: SenderBuilder::new().segment_size(4_096).open(folder)?,
            receiver: Receiver::open(folder)?,
        })
    }

    /// Receives up to `count` items, and commits or rolls back.
    fn receive(&mut self, count: usize, commits: bool) -> io::Result<Vec<Vec<u8>>> {
        let guard = match self.receiver.try_recv_batch_up_to(count) {
            Ok(guard) => guard,
            Err(TryRecvError::QueueEmpty) => return Ok(Vec::new()),
            Err(TryRecvError::Io(error)) => return Err(error),
        };
        let items = guard.to_vec();
        if commits { guard.commit() } else { guard.rollback() }?;
        Ok(items)
    }
}

fn store() -> Store<Queue> {
    store_with(Queue::open)
}

fn store_with(open: fn(&Path) -> io::Result<Queue>) -> Store<Queue> {
    Store::new(async move |folder| Ok(open(folder)?), async |queue| Ok(queue.receive(100, false)?))
        .op("send", Kill, async |queue, call| Ok(queue.sender.send(call.bytes()).await?))
        .op("send_batch", Kill, async |queue, call| {
            Ok(queue.sender.send_batch([call.bytes(), call.bytes()]).await?)
        })
        .op("receive_and_save", Kill, async |queue, _| {
            queue.receive(1, true)?;
            Ok(queue.receiver.save()?)
        })
}

#[sim_tokio::test]
fn a_kill_within_save_stops_recovery() {
    let story = "
        call 1: store.send(20 bytes)
        call 2: store.receive_and_save()
        kill";
    expect(store().replay(story), "failed to fill whole buffer");
}

#[test]
fn natively_a_kill_within_save_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut queue = Queue::open(folder)?;
    assert!(queue.sender.try_send(b"a").is_ok());
    queue.receiver.save()?;
    drop(queue);

    // `save` truncates the file before it writes.
    set_len(&folder.join("recv-metadata"), 0)?;
    assert_eq!(Queue::open(folder).err().map(|error| error.kind()), Some(io::ErrorKind::UnexpectedEof));
    Ok(())
}

#[sim_tokio::test]
fn a_batch_is_not_atomic() {
    let story = "
        call 1: store.send_batch(5000 bytes, 5000 bytes)
        kill";
    expect(store().replay(story), "wrong contents");
}

#[test]
fn natively_a_batch_is_not_atomic() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut queue = Queue::open(folder)?;
    let crashed = tempfile::tempdir()?;
    // The iterator runs within the call, and copies the segment as a kill would leave it.
    let copy = |_: &Vec<u8>| _ = fs::copy(folder.join("0.q"), crashed.path().join("0.q")).unwrap();
    let batch = [vec![1; 5_000], vec![2; 5_000], vec![3; 20]];
    assert!(queue.sender.try_send_batch(batch.iter().inspect(|item| copy(item))).is_ok());

    assert_eq!(Queue::open(crashed.path())?.receive(100, false)?, batch[..1]);
    Ok(())
}

#[sim_tokio::test]
fn a_stale_lock_makes_open_spin() {
    expect(store_with(Queue::open_as_documented).replay("kill"), "crash during creation: hang");
}

#[test]
fn natively_recovery_leaves_a_stale_lock() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    drop(Queue::open(folder)?);

    // `open` tries to take this mutex until it succeeds.
    fs::write(folder.join("version/lock"), "")?;
    yaque::recovery::recover(folder)?;
    assert!(yaque::mutex::Mutex::open(folder.join("version"))?.try_lock()?.is_none());
    Ok(())
}

#[sim_tokio::test]
fn an_empty_lock_stops_recovery() {
    expect(
        store().replay("call 1: store.send(20 bytes)\nclose\nstart again\nkill"),
        "failed to parse recv lock file",
    );
}

#[test]
#[should_panic(expected = "failed to parse recv lock file")]
fn natively_an_empty_lock_stops_recovery() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    drop(Queue::open(folder).unwrap());

    // A lock is created before its owner is written.
    fs::write(folder.join("recv.lock"), "").unwrap();
    _ = Queue::open(folder);
}

#[sim_tokio::test]
fn a_queue_without_a_segment_never_delivers() {
    expect(store().replay("kill\ncall 1: store.send(20 bytes)"), "crash during creation: in later calls");
}

#[test]
fn natively_a_queue_without_a_segment_never_delivers() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();

    // The creation begins with this folder.
    fs::create_dir(folder.join("version"))?;
    let mut queue = Queue::open(folder)?;
    assert!(queue.sender.try_send(b"a").is_ok());
    assert!(queue.receive(100, false)?.is_empty());
    Ok(())
}
