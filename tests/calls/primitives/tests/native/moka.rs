use std::time::Duration;

use futures_util::FutureExt;
use moka::future::Cache;
use tokio::time::sleep;

use crate::{hangs, waiting};

fn work() -> tokio::time::Sleep {
    sleep(Duration::from_millis(5))
}

fn cache_with_listener(capacity: u64) -> Cache<u8, u8> {
    Cache::builder()
        .max_capacity(capacity)
        .support_invalidation_closures()
        .async_eviction_listener(|_, _, _| work().boxed())
        .build()
}

/// `get_with` panics if it waits for a `try_get_with` of its key that fails with the error type `()`.
#[tokio::test(start_paused = true)]
#[should_panic(expected = "entered unreachable code")]
async fn get_with_panics_behind_a_try_get_with_that_fails() {
    let cache = Cache::<u8, u8>::new(2);
    let failing = waiting(cache.try_get_with(0, work().map(|()| Err(())))).await;
    let waiter = waiting(cache.get_with(0, async { 1 })).await;
    assert!(failing.await.is_err());
    waiter.await;
}

/// Maintenance that is cancelled in the eviction listener keeps the key locked, so its `insert` waits until another call resumes it.
#[tokio::test(start_paused = true)]
async fn insert_hangs_after_cancelled_maintenance() {
    let cache = cache_with_listener(1);
    cache.insert(0, 0).await;
    cache.insert(1, 0).await;
    drop(waiting(cache.run_pending_tasks()).await);
    assert!(hangs(cache.insert(1, 1)).await);
    cache.run_pending_tasks().await;
    assert!(!hangs(cache.insert(1, 1)).await);
}

async fn entry_count_after_maintenance(cache: &Cache<u8, u8>) -> u64 {
    for _ in 0..10 {
        cache.run_pending_tasks().await;
    }
    cache.entry_count()
}

/// Maintenance skips an entry whose update waits for the listener and retires the predicate, so the invalidated value comes back.
#[tokio::test(start_paused = true)]
async fn a_value_invalidated_during_its_update_comes_back() {
    let cache = cache_with_listener(2);
    cache.insert(0, 0).await;
    cache.insert(1, 0).await;
    let update = waiting(cache.insert(0, 7)).await;
    assert_eq!(cache.get(&0).await, Some(7));
    cache.invalidate_entries_if(|key, _| *key == 0).unwrap();
    assert_eq!(cache.get(&0).await, None);
    cache.run_pending_tasks().await;
    update.await;
    assert_eq!(cache.get(&0).await, Some(7));
}

/// If the entry that maintenance has skipped is the only one, no later maintenance evicts it.
#[tokio::test(start_paused = true)]
async fn a_lone_value_invalidated_during_its_update_is_not_evicted() {
    let cache = cache_with_listener(2);
    cache.insert(0, 0).await;
    let update = waiting(cache.insert(0, 7)).await;
    cache.invalidate_entries_if(|key, _| *key == 0).unwrap();
    cache.run_pending_tasks().await;
    update.await;
    assert_eq!(entry_count_after_maintenance(&cache).await, 1);
    assert_eq!(cache.iter().count(), 0);
}

/// An entry that `invalidate_all` meets during its update queues behind a newer one, and maintenance does not evict it.
#[tokio::test(start_paused = true)]
async fn invalidate_all_leaves_an_updated_entry_behind_a_newer_one() {
    let cache = cache_with_listener(2);
    cache.insert(0, 0).await;
    let update = waiting(cache.insert(0, 7)).await;
    cache.invalidate_all();
    // The cache has a real clock, which must tell the next entry from the invalidation.
    std::thread::sleep(Duration::from_millis(1));
    cache.insert(1, 0).await;
    update.await;
    assert_eq!(entry_count_after_maintenance(&cache).await, 2);
    assert_eq!(cache.iter().count(), 1);
}
