use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

use maitake_sync::semaphore::TryAcquireError;
use maitake_sync::{Mutex, RwLock, Semaphore, WaitCell, WaitMap, WaitQueue};
use sim_calls::{Object, Search, Token};

use crate::ALL;

#[test]
fn mutex() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object.require_sequential_order();
        object
            .handle("mutex", Arc::new(Mutex::new(())))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("lock_owned", async |mutex, call| call.hold(mutex.clone().lock_owned().await).await)
            .must_end()
            .op("try_lock", async |mutex, call| Some(call.hold(mutex.try_lock()?).await))
            .op("try_lock_owned", async |mutex, call| {
                Some(call.hold(mutex.clone().try_lock_owned().ok()?).await)
            })
            .check("free", async |mutex| mutex.try_lock().is_some());
    };
    Search::new(declaration).run();
}

#[test]
fn rw_lock() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(ALL);
        object.require_sequential_order();
        object
            .handle("lock", Arc::new(RwLock::new(())))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .must_end()
            .op("write", async |lock, call| call.hold_units(lock.write().await, ALL).await)
            .must_end()
            .op("read_owned", async |lock, call| call.hold(lock.read_owned().await).await)
            .must_end()
            .op("write_owned", async |lock, call| call.hold_units(lock.write_owned().await, ALL).await)
            .must_end()
            .op("try_read", async |lock, call| Some(call.hold(lock.try_read()?).await))
            .op("try_write", async |lock, call| Some(call.hold_units(lock.try_write()?, ALL).await))
            .check("free", async |lock| lock.try_write().is_some());
    };
    Search::new(declaration).run();
}

#[test]
fn semaphore() {
    let declaration = async |object: &mut Object| {
        let permits = object.choose("permits", 1..=3);
        object.limit_holders(permits);
        object
            .handle("semaphore", Arc::new(Semaphore::new(permits)))
            .op("acquire", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.acquire(amount).await.ok()?, amount).await)
            })
            .must_end()
            .op("acquire_owned", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.acquire_owned(amount).await.ok()?, amount).await)
            })
            .must_end()
            .op("try_acquire", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.try_acquire(amount).ok()?, amount).await)
            })
            .op("forget and add", async |semaphore, _| {
                semaphore.try_acquire_owned(1).ok()?.forget();
                Some(semaphore.add_permits(1))
            })
            .op("close", async |semaphore, _| semaphore.close())
            .check("all permits are back", async move |semaphore| {
                semaphore.available_permits() == permits
                    || matches!(semaphore.try_acquire(1), Err(TryAcquireError::Closed))
            });
    };
    Search::new(declaration).run();
}

#[test]
fn wait_queue() {
    let declaration = async |object: &mut Object| {
        object
            .handle("queue", (Arc::new(WaitQueue::new()), AtomicBool::new(false)))
            .op("wait", async |(queue, _), _| queue.wait().await)
            .op("wait_owned", async |(queue, _), _| queue.wait_owned().await)
            .op("subscribe and wait", async |(queue, _), call| {
                let mut wait = pin!(queue.wait());
                let _ = wait.as_mut().subscribe();
                call.hold(()).await;
                wait.await
            })
            .op("wait_for", async |(queue, flag), _| queue.wait_for(|| flag.load(SeqCst)).await)
            .op("set and wake_all", async |(queue, flag), _| {
                flag.store(true, SeqCst);
                queue.wake_all();
            })
            .op("wake", async |(queue, _), _| queue.wake())
            .op("wake_all", async |(queue, _), _| queue.wake_all())
            .op("close", async |(queue, _), _| queue.close());
    };
    Search::new(declaration).run();
}

#[test]
fn wait_cell() {
    let declaration = async |object: &mut Object| {
        let cell = Arc::new((WaitCell::new(), AtomicBool::new(false)));
        // The cell is for one waiting task.
        object
            .handle("waiter", cell.clone())
            .op_mut("wait", async |cell, _| cell.0.wait().await)
            .op_mut("subscribe and wait", async |cell, call| {
                let wait = cell.0.subscribe().await;
                call.hold(()).await;
                wait.await
            })
            .op_mut("wait_for", async |cell, _| cell.0.wait_for(|| cell.1.load(SeqCst)).await);
        object
            .handle("waker", cell)
            .op("wake", async |cell, _| cell.0.wake())
            .op("set and wake", async |cell, _| {
                cell.1.store(true, SeqCst);
                cell.0.wake()
            })
            .op("close", async |cell, _| cell.0.close());
    };
    Search::new(declaration).run();
}

#[test]
fn wait_map() {
    let declaration = async |object: &mut Object| {
        object
            .handle("map", Arc::new(WaitMap::<u8, Token>::new()))
            .op("wait", async |map, call| map.wait(call.choose(0..=1)).await)
            .op("wait_owned", async |map, call| map.wait_owned(call.choose(0..=1)).await)
            .op("subscribe and wait", async |map, call| {
                let mut wait = pin!(map.wait(call.choose(0..=1)));
                wait.as_mut().subscribe().await?;
                call.hold(()).await;
                wait.await
            })
            .op("wake", async |map, call| map.wake(&call.choose(0..=1), call.token()))
            .op("close", async |map, _| map.close());
    };
    // Nothing promises that a value outlives its cancelled waiter.
    Search::new(declaration).known_failure("token lost: wait").run();
}
