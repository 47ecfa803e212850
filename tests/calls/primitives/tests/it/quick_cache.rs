use quick_cache::sync::{Cache, EntryAction, EntryResult};
use sim_calls::{Object, Search, Token};

use crate::ALL;
use crate::jobs::try_load;

#[test]
fn cache() {
    let declaration = async |object: &mut Object| {
        let keys = object.choose("keys", 1..=3);
        // A load that is invalidated goes on beside the next one.
        let invalidates = object.choose("invalidates", [false, true]);
        let cache = Cache::<usize, Token>::new(object.choose("capacity", [8, 1, 2]));
        object.limit_holders(if invalidates { ALL } else { keys });
        object
            .handle("cache", cache)
            .op("get_or_insert_async", async move |cache, call| {
                cache.get_or_insert_async(&call.choose(0..keys), try_load(&call)).await
            })
            .must_end()
            .op("get_value_or_guard_async", async move |cache, call| {
                let guard = match cache.get_value_or_guard_async(&call.choose(0..keys)).await {
                    Ok(value) => return Ok(value),
                    Err(guard) => guard,
                };
                call.hold(&guard).await;
                Err(guard.insert(call.token()))
            })
            .must_end()
            .op("entry_async", async move |cache, call| {
                let action = match call.choose(["retain", "remove", "replace"]) {
                    "retain" => EntryAction::Retain(()),
                    "remove" => EntryAction::Remove,
                    _ => EntryAction::ReplaceWithGuard,
                };
                let entry = cache.entry_async(&call.choose(0..keys), |_, _| action).await;
                let (EntryResult::Vacant(guard) | EntryResult::Replaced(guard, _)) = entry else {
                    return None;
                };
                call.hold(&guard).await;
                Some(guard.insert(call.token()))
            })
            .must_end()
            .op("get", async move |cache, call| cache.get(&call.choose(0..keys)))
            .op("replace", async move |cache, call| cache.replace(call.choose(0..keys), call.token(), false))
            .op("insert", async move |cache, call| {
                invalidates.then(|| cache.insert(call.choose(0..keys), call.token()))
            })
            .op("remove", async move |cache, call| invalidates.then(|| cache.remove(&call.choose(0..keys))))
            .op("clear", async move |cache, _| invalidates.then(|| cache.clear()))
            .op("drain", async move |cache, _| invalidates.then(|| cache.drain().count()))
            .op("retain none", async |cache, _| cache.retain(|_, _| false))
            .op("set_capacity", async |cache, call| cache.set_capacity(call.choose(0..=2)))
            .check("len", async |cache| {
                cache.len() == cache.iter().count() && cache.weight() == cache.len() as u64
            });
    };
    Search::new(declaration).run();
}
