use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use lockable::{AsyncLimit, LockPool, LockableHashMap, LockableLruCache};

use crate::waiting;

/// A waiter that is cancelled after the holder has left makes its key count as locked, although nobody holds it.
#[tokio::test]
async fn a_cancelled_lock_leaves_its_key_behind() {
    let pool = LockPool::new();
    let holder = pool.async_lock(7).await;
    let waiter = waiting(pool.async_lock(7)).await;
    drop(holder);
    drop(waiter);
    assert_eq!(pool.locked_keys(), [7]);
}

/// The key that a cancelled waiter has left behind makes `into_entries_unordered` panic.
#[tokio::test]
#[should_panic(expected = "Invariant 2 violated")]
async fn a_cancelled_lock_makes_into_entries_panic() {
    let map = LockableHashMap::<u8, ()>::new();
    let holder = map.async_lock(7, AsyncLimit::no_limit()).await;
    let waiter = waiting(map.async_lock(7, AsyncLimit::no_limit())).await;
    drop(holder);
    drop(waiter);
    map.into_entries_unordered().count();
}

/// A dropped stream of `lock_all_entries` leaves such a key too, on which the search for old entries blocks its thread.
#[test]
fn a_cancelled_lock_of_all_entries_blocks_a_later_thread() {
    let (progress, reports) = mpsc::channel();
    std::thread::spawn(move || {
        let cache = LockableLruCache::<u8, ()>::new();
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
            let holder = cache.async_lock(7, AsyncLimit::no_limit()).await;
            let waiter = waiting(futures_util::StreamExt::count(cache.lock_all_entries().await)).await;
            drop(holder);
            drop(waiter);
        });
        progress.send(cache.num_entries_or_locked()).unwrap();
        progress.send(cache.lock_entries_unlocked_for_at_least(Duration::ZERO).count()).unwrap();
    });
    assert_eq!(reports.recv(), Ok(1));
    assert_eq!(reports.recv_timeout(Duration::from_secs(2)), Err(RecvTimeoutError::Timeout));
}
