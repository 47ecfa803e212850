use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use lockable::{AsyncLimit, LockPool, LockableHashMap, LockableLruCache, SyncLimit};
use sim_calls::{Object, Search, Token};

use crate::finds;
use crate::jobs::pause;

#[test]
fn lock_pool() {
    let declaration = async |object: &mut Object| {
        let keys = object.choose("keys", 1..=2);
        object.limit_holders(keys);
        object.require_sequential_order();
        object
            .handle("pool", LockPool::<usize>::new())
            .op("async_lock", async move |pool, call| {
                call.hold(pool.async_lock(call.choose(0..keys)).await).await
            })
            .must_end()
            .op("try_lock", async move |pool, call| {
                Some(call.hold(pool.try_lock(call.choose(0..keys))?).await)
            })
            .check("no key is locked", async |pool| pool.num_locked() == 0 && pool.locked_keys().is_empty());
    };
    finds(Search::new(declaration), &["check: no key is locked, after a cancelled async_lock"]);
}

/// The two maps have the same methods, but no trait for them.
macro_rules! map_operations {
    ($object:expr, $map:expr) => {{
        let keys = $object.choose("keys", 1..=2);
        $object.limit_holders(keys);
        $object
            .handle("map", Arc::new($map))
            .op("lock", async move |map, call| {
                call.hold(map.async_lock(call.choose(0..keys), AsyncLimit::no_limit()).await.unwrap()).await
            })
            .must_end()
            .op("insert", async move |map, call| {
                let mut guard =
                    map.async_lock_owned(call.choose(0..keys), AsyncLimit::no_limit()).await.unwrap();
                guard.insert(call.token());
                call.hold(guard).await
            })
            .must_end()
            .op("remove", async move |map, call| {
                let mut guard = map.async_lock(call.choose(0..keys), AsyncLimit::no_limit()).await.unwrap();
                guard.remove();
                call.hold(guard).await
            })
            .must_end()
            .op("try_lock", async move |map, call| {
                Some(call.hold(map.try_lock(call.choose(0..keys), SyncLimit::no_limit()).unwrap()?).await)
            })
            .op("lock with a limit", async move |map, call| {
                let limit = AsyncLimit::SoftLimit {
                    max_entries: NonZeroUsize::MIN,
                    on_evict: |guards: Vec<_>| async move {
                        pause(1).await;
                        for mut guard in guards {
                            lockable::Guard::remove(&mut guard);
                        }
                        Ok::<_, ()>(())
                    },
                };
                call.hold(map.async_lock_owned(call.choose(0..keys), limit).await.unwrap()).await
            })
            .must_end()
            .op("lock_all_entries", async |map, call| {
                let mut guards = pin!(map.lock_all_entries().await);
                while let Some(guard) = guards.next().await {
                    call.hold(guard).await;
                }
            })
            .must_end()
            .op_once("into_entries", async |map, _| {
                Some(Arc::into_inner(map)?.into_entries_unordered().count())
            })
            .check("only entries are counted", async |map| {
                let counted = map.num_entries_or_locked();
                counted == map.lock_all_entries().await.count().await
            })
    }};
}

#[test]
fn hash_map() {
    let declaration = async |object: &mut Object| {
        map_operations!(object, LockableHashMap::<usize, Token>::new());
    };
    // `lock_all_entries` takes only the keys that exist at its start, so a later call may get a guard first.
    // Few sequences, since each hang costs three seconds.
    let search = Search::new(declaration).sequences(1_000).known_failure("second call: lock_all_entries");
    finds(search, &["lockable_map_impl.rs:618", "lockable_map_impl.rs:647"]);
}

#[test]
fn lru_cache() {
    let declaration = async |object: &mut Object| {
        map_operations!(object, LockableLruCache::<usize, Token>::new()).op(
            "lock the unlocked",
            async |map, call| {
                let guards: Vec<_> = map.lock_entries_unlocked_for_at_least(Duration::ZERO).collect();
                call.hold_units(&guards, guards.len()).await;
            },
        );
    };
    // `lock_all_entries` takes only the keys that exist at its start, so a later call may get a guard first.
    // Few sequences, since each hang costs three seconds.
    let search = Search::new(declaration).sequences(100).known_failure("second call: lock_all_entries");
    finds(search, &["hung: lock the unlocked", "lockable_map_impl.rs:618"]);
}
