use std::pin::pin;

use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use remoc::codec::Default as Codec;
use remoc::rch::base;
use remoc::robj::rw_lock::Owner;
use remoc::{Cfg, Connect};
use tokio::time::sleep;

use crate::{SECOND, hangs};

async fn connect(config: Cfg) -> Option<(base::Sender<u8>, base::Receiver<u8>)> {
    let (near_input, far_output) = tokio::io::duplex(4_096);
    let (far_input, near_output) = tokio::io::duplex(4_096);
    let (near, far) = tokio::join!(
        Connect::io::<_, _, u8, (), Codec>(config.clone(), near_input, near_output),
        Connect::io::<_, _, (), u8, Codec>(config, far_input, far_output),
    );
    let (near_connection, sender, _) = near.ok()?;
    let (far_connection, _, receiver) = far.ok()?;
    tokio::spawn(near_connection);
    tokio::spawn(far_connection);
    Some((sender, receiver))
}

/// The handshake fails with a `chunk_size` of 4 or 8, which the documentation allows.
#[tokio::test(start_paused = true)]
async fn remoc_cannot_connect_with_a_small_chunk_size() {
    for chunk_size in [4, 8, 32] {
        assert_eq!(connect(Cfg { chunk_size, ..Cfg::default() }).await.is_some(), chunk_size == 32);
    }
}

/// `all_received` still waits when every item has been received, until the receiver asks for another one.
#[tokio::test(start_paused = true)]
async fn remoc_all_received_waits_for_one_more_recv() {
    let (mut sender, mut receiver) = connect(Cfg::default()).await.unwrap();
    sender.send(1).await.unwrap();
    assert_eq!(receiver.recv().await.unwrap(), Some(1));
    let mut all_received = sender.all_received();
    assert!(hangs(&mut all_received).await);
    tokio::spawn(async move { receiver.recv().await });
    assert!(!hangs(all_received).await);
}

/// An `all_received` that waits does not end when the receiver closes the channel, although a new one ends at once.
#[tokio::test(start_paused = true)]
async fn remoc_all_received_misses_the_close() {
    let (mut sender, mut receiver) = connect(Cfg::default()).await.unwrap();
    sender.send(1).await.unwrap();
    let waiting = tokio::spawn(sender.all_received());
    sleep(SECOND).await;
    receiver.close().await;
    sender.closed().await;
    assert!(!hangs(sender.all_received()).await);
    assert!(hangs(waiting).await);
}

/// A read that meets an invalidated cache keeps it while it asks the owner, who waits for that cache to be dropped.
#[tokio::test(start_paused = true)]
async fn remoc_rw_lock_deadlocks_with_two_readers_and_a_writer() {
    for readers in [1, 2] {
        let owner = Owner::<u8, Codec>::new(0);
        let lock = owner.rw_lock();
        let mut reads = Box::pin(join_all((0..readers).map(|_| lock.read().map(drop))));
        assert!(reads.as_mut().now_or_never().is_none());
        sleep(SECOND).await;

        // The owner has answered the first read, and now invalidates that answer before it is taken.
        let mut write = pin!(lock.write());
        assert!(write.as_mut().now_or_never().is_none());
        sleep(SECOND).await;
        assert_eq!(hangs(join(reads, write.map(drop))).await, readers == 2);
    }
}
