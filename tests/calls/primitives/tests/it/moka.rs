use futures_util::FutureExt;
use moka::future::Cache;
use moka::ops::compute::Op;
use sim_calls::{Object, Oracle, Search, Token};

use crate::finds;
use crate::jobs::{load, pause, try_load};

#[test]
fn loads() {
    let declaration = async |object: &mut Object| {
        object
            .handle("cache", Cache::<u8, Token>::new(2))
            .op("get_with", async |cache, call| cache.get_with(0, load(&call)).await)
            .must_end()
            .op("try_get_with", async |cache, call| cache.try_get_with(0, try_load(&call)).await)
            .must_end()
            .op("optionally_get_with", async |cache, call| {
                cache.optionally_get_with(0, try_load(&call).map(Result::ok)).await
            })
            .must_end()
            .op("or_insert_with_if", async |cache, call| {
                cache.entry(0).or_insert_with_if(load(&call), |_| true).await.into_value()
            })
            .must_end()
            .op("get", async |cache, _| cache.get(&0).await)
            .must_end()
            .op("insert", async |cache, call| cache.insert(0, call.token()).await)
            .must_end()
            .op("remove", async |cache, _| cache.remove(&0).await)
            .must_end()
            .op("run_pending_tasks", async |cache, _| cache.run_pending_tasks().await)
            .must_end();
    };
    // A call that waits for a load goes on waiting, although a new call finds the value that another call has inserted.
    let search = Search::new(declaration).sequences(3_000).without(Oracle::SecondCall);
    finds(search, &["panic: moka-0.12.16/src/future/cache.rs:1597"]);
}

#[test]
fn computes() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object
            .handle("cache", Cache::<u8, u8>::new(2))
            .op("and_upsert_with", async |cache, call| {
                cache.entry(0).and_upsert_with(|_| call.hold(()).map(|()| 1)).await.into_value()
            })
            .must_end()
            .op("and_compute_with", async |cache, call| {
                let operation = call.choose([Op::Put(2), Op::Remove, Op::Nop]);
                cache.entry(0).and_compute_with(|_| call.hold(()).map(|()| operation)).await
            })
            .must_end()
            .op("and_try_compute_with", async |cache, call| {
                let outcome = call.choose([Ok(Op::Put(3)), Err(())]);
                cache.entry(0).and_try_compute_with(|_| call.hold(()).map(|()| outcome)).await
            })
            .must_end()
            .op("and_try_compute_if_nobody_else", async |cache, call| {
                let outcome = call.choose([Ok(Op::Put(4)), Ok(Op::Remove), Err(())]);
                cache.entry(0).and_try_compute_if_nobody_else(|_| call.hold(()).map(|()| outcome)).await
            })
            .must_end();
    };
    Search::new(declaration).run();
}

#[test]
fn eviction_listener() {
    let declaration = async |object: &mut Object| {
        let milliseconds = object.choose("listener's ms", [0, 5]);
        let capacity = object.choose("capacity", 1..=2);
        let cache = Cache::<u8, ()>::builder()
            .max_capacity(capacity)
            .support_invalidation_closures()
            .async_eviction_listener(move |_, _, _| pause(milliseconds).boxed())
            .build();
        object
            .handle("cache", cache)
            .op("insert", async |cache, call| cache.insert(call.choose(0..=2), ()).await)
            .must_end()
            .op("get", async |cache, call| cache.get(&call.choose(0..=2)).await)
            .must_end()
            .op("get_with", async |cache, call| cache.get_with(call.choose(0..=2), call.hold(())).await)
            .must_end()
            .op("remove", async |cache, call| cache.remove(&call.choose(0..=2)).await)
            .must_end()
            .op("invalidate_all", async |cache, _| cache.invalidate_all())
            .op("invalidate_entries_if", async |cache, _| {
                cache.invalidate_entries_if(|key, _| *key == 0).is_ok()
            })
            .op("run_pending_tasks", async |cache, _| cache.run_pending_tasks().await)
            .must_end()
            .check("counts its entries, within its capacity", async move |cache| {
                cache.run_pending_tasks().await;
                cache.run_pending_tasks().await;
                cache.entry_count() == cache.iter().count() as u64 && cache.entry_count() <= capacity
            });
    };
    // A call that waits for a load goes on waiting, although a new call finds the value that another call has inserted.
    let search = Search::new(declaration).sequences(3_000).without(Oracle::SecondCall);
    finds(search, &["never ends: insert, after a cancelled run_pending_tasks", "check: counts its entries"]);
}
