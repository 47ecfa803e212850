use std::sync::Arc;

use async_weighted_semaphore::{Semaphore, TryAcquireError};
use sim_calls::{Object, Search};

use crate::finds;

#[test]
fn semaphore() {
    let declaration = async |object: &mut Object| {
        let permits = object.choose("permits", 1..=3);
        object.limit_holders(permits);
        object.require_sequential_order();
        object
            .handle("semaphore", Arc::new(Semaphore::new(permits)))
            .op("acquire", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.acquire(amount).await.ok()?, amount).await)
            })
            .must_end()
            .op("acquire_arc", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.acquire_arc(amount).await.ok()?, amount).await)
            })
            .must_end()
            .op("try_acquire", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.try_acquire(amount).ok()?, amount).await)
            })
            .op("split", async move |semaphore, call| {
                let mut guard = semaphore.try_acquire_arc(permits).ok()?;
                let part = guard.split(1).ok()?;
                drop(guard);
                Some(call.hold(part).await)
            })
            .op("forget and release", async |semaphore, _| {
                let amount = semaphore.try_acquire(1).ok()?.forget();
                semaphore.release(amount);
                Some(())
            })
            .op("poison", async |semaphore, _| semaphore.poison())
            .check("all permits are back", async move |semaphore| {
                !matches!(semaphore.try_acquire(permits), Err(TryAcquireError::WouldBlock))
            });
    };
    finds(Search::new(declaration), &["no sequential order, after a cancelled acquire"]);
}
