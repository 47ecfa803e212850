//! Callers of a moka cache are aborted while they compute the value of one key.

mod common;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use common::{abort_soon, join_unless_aborted, no_hang};
use moka::{Entry, future::Cache};
use tokio::{spawn, task::yield_now};

const KEY: u32 = 0;

async fn get_or_initialise(cache: Cache<u32, u32>, value: u32) -> u32 {
    let initialiser = async move {
        yield_now().await;
        yield_now().await;
        value
    };
    cache.get_with(KEY, initialiser).await
}

async fn increment(cache: Cache<u32, u32>, finished: Arc<AtomicU32>) {
    let add_one = |old: Option<Entry<u32, u32>>| async move {
        yield_now().await;
        old.map_or(0, Entry::into_value) + 1
    };
    cache.entry(KEY).and_upsert_with(add_one).await;
    finished.fetch_add(1, SeqCst);
}

/// `get_with`: concurrent calls "are coalesced into one evaluation of the `init` future".
#[tokio::test]
async fn aborted_initialisers_leave_one_value() {
    no_hang(async {
        let cache = Cache::builder().build();
        let callers: Vec<_> = (0..5).map(|value| spawn(get_or_initialise(cache.clone(), value))).collect();

        abort_soon(&callers[0]);
        abort_soon(&callers[1]);

        for caller in callers {
            if let Some(value) = join_unless_aborted(caller).await {
                assert_eq!(cache.get(&KEY).await, Some(value));
            }
        }
    })
    .await
}

/// `and_upsert_with`: "concurrent calls on the same key are executed serially".
#[tokio::test]
async fn aborted_upserts_lose_no_finished_update() {
    no_hang(async {
        let cache = Cache::builder().build();
        let finished = Arc::new(AtomicU32::new(0));
        let callers: Vec<_> = (0..5).map(|_| spawn(increment(cache.clone(), finished.clone()))).collect();

        abort_soon(&callers[0]);
        abort_soon(&callers[2]);

        for caller in callers {
            join_unless_aborted(caller).await;
        }

        let count = cache.get(&KEY).await.unwrap();
        assert!((finished.load(SeqCst)..=5).contains(&count));
    })
    .await
}
