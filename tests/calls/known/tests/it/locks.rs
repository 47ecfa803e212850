use std::time::Duration;

use async_lock::{RwLockUpgradableReadGuard, RwLockWriteGuard};
use sim_calls::{Object, Search};

use crate::finds;

/// The units of a writer, and of a reader that excludes others of its kind.
const ALL: usize = 100;
const MOST: usize = 51;

#[test]
fn async_lock() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(ALL);
        object
            .handle("lock", async_lock::RwLock::new(()))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .op("write", async |lock, call| call.hold_units(lock.write().await, ALL).await)
            .op("try_read", async |lock, call| Some(call.hold(lock.try_read()?).await))
            .op("try_write", async |lock, call| Some(call.hold_units(lock.try_write()?, ALL).await))
            .op("upgrade", async |lock, call| {
                let guard = lock.upgradable_read().await;
                call.hold_units(&guard, MOST).await;
                call.hold_units(RwLockUpgradableReadGuard::upgrade(guard).await, ALL).await;
            })
            .op("downgrade", async |lock, call| {
                let guard = lock.write().await;
                call.hold_units(&guard, ALL).await;
                call.hold(RwLockWriteGuard::downgrade(guard)).await;
            })
            .op("downgrade_to_upgradable", async |lock, call| {
                let guard = lock.write().await;
                call.hold_units(&guard, ALL).await;
                call.hold_units(RwLockWriteGuard::downgrade_to_upgradable(guard), MOST).await;
            });
    };
    finds(
        Search::new(declaration),
        &["second call: read, after a released downgrade_to_upgradable", "no rest: read"],
    );
}

#[test]
fn futures_locks() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(ALL);
        object.require_sequential_order();
        object
            .handle("lock", futures_locks::RwLock::new(()))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .op("write", async |lock, call| call.hold_units(lock.write().await, ALL).await)
            .op("try_read", async |lock, call| Some(call.hold(lock.try_read().ok()?).await))
            .op("try_write", async |lock, call| Some(call.hold_units(lock.try_write().ok()?, ALL).await));
    };
    finds(Search::new(declaration), &["no sequential order, after a cancelled read"]);
}

#[test]
fn leaky_bucket() {
    let declaration = async |object: &mut Object| {
        let limiter = leaky_bucket::RateLimiter::builder()
            .max(3)
            .initial(object.choose("initial", 0..=2))
            .refill(1)
            .interval(Duration::from_secs(1))
            .fair(object.choose("fair", [true, false]))
            .build();
        object
            .handle("limiter", limiter)
            .op("acquire", async |limiter, call| limiter.acquire(call.choose(1..=3)).await)
            .op("try_acquire", async |limiter, call| limiter.try_acquire(call.choose(1..=3)));
    };
    finds(Search::new(declaration), &["lost wake-up: acquire, after a cancelled acquire"]);
}
