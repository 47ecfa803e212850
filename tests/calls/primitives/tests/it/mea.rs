use std::sync::Arc;

use mea::admission::FairShare;
use mea::barrier::Barrier;
use mea::condvar::Condvar;
use mea::latch::Latch;
use mea::mutex::{Mutex, MutexGuard, OwnedMutexGuard};
use mea::once::{Once, OnceCell, OnceMap};
use mea::rwlock::{OwnedRwLockWriteGuard, RwLock, RwLockWriteGuard};
use mea::semaphore::Semaphore;
use mea::shutdown::ShutdownWatch;
use mea::waitgroup::{Wait, WaitGroup};
use sim_calls::{Object, Search, Token};

use crate::ALL;
use crate::jobs::{load, try_load};

#[test]
fn mutex() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object.require_sequential_order();
        object
            .handle("mutex", Arc::new(Mutex::new(())))
            .op("lock", async |mutex, call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("map", async |mutex, call| {
                call.hold(MutexGuard::map(mutex.lock().await, |value| value)).await
            })
            .must_end()
            .op("map owned", async |mutex, call| {
                call.hold(OwnedMutexGuard::map(mutex.clone().lock_owned().await, |value| value)).await
            })
            .must_end()
            .op("try_lock", async |mutex, call| Some(call.hold(mutex.try_lock()?).await))
            .check("free", async |mutex| mutex.try_lock().is_some());
    };
    Search::new(declaration).run();
}

#[test]
fn rw_lock() {
    let declaration = async |object: &mut Object| {
        let readers = object.choose("readers", [ALL, 1, 2]);
        object.limit_holders(readers);
        object.require_sequential_order();
        object
            .handle("lock", Arc::new(RwLock::with_max_readers((), readers.try_into().unwrap())))
            .op("read", async |lock, call| call.hold(lock.read().await).await)
            .must_end()
            .op("write", async move |lock, call| call.hold_units(lock.write().await, readers).await)
            .must_end()
            .op("read_owned", async |lock, call| call.hold(lock.clone().read_owned().await).await)
            .must_end()
            .op("try_read", async |lock, call| Some(call.hold(lock.try_read()?).await))
            .op("try_write", async move |lock, call| Some(call.hold_units(lock.try_write()?, readers).await))
            .op("downgrade", async move |lock, call| {
                let guard = lock.write().await;
                call.hold_units(&guard, readers).await;
                call.hold(guard.downgrade()).await;
            })
            .must_end()
            .op("downgrade mapped", async move |lock, call| {
                let guard = RwLockWriteGuard::map(lock.write().await, |value| value);
                call.hold_units(&guard, readers).await;
                call.hold(guard.downgrade()).await;
            })
            .must_end()
            .op("downgrade owned and mapped", async move |lock, call| {
                let guard = OwnedRwLockWriteGuard::map(lock.clone().write_owned().await, |value| value);
                call.hold_units(&guard, readers).await;
                call.hold(guard.downgrade()).await;
            })
            .must_end()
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
                call.hold_units(semaphore.acquire(amount).await, amount).await
            })
            .must_end()
            .op("acquire_owned and split", async move |semaphore, call| {
                let part = semaphore.clone().acquire_owned(permits).await.split(1);
                call.hold(part).await
            })
            .must_end()
            .op("try_acquire", async move |semaphore, call| {
                let amount = call.choose(0..=permits);
                Some(call.hold_units(semaphore.try_acquire(amount)?, amount).await)
            })
            .op("forget for a while", async move |semaphore, call| {
                let amount = semaphore.forget(call.choose(1..=permits));
                call.hold_units(Debt(semaphore, amount), amount).await
            })
            .op("forget_exact for a while", async move |semaphore, call| {
                let amount = call.choose(1..=permits);
                semaphore.forget_exact(amount);
                call.hold_units(Debt(semaphore, amount), 0).await
            })
            .check("all permits are back", async move |semaphore| semaphore.available_permits() == permits);
    };
    Search::new(declaration).run();
}

/// Gives forgotten permits back when it is dropped.
struct Debt<'a>(&'a Semaphore, usize);

impl Drop for Debt<'_> {
    fn drop(&mut self) {
        self.0.release(self.1);
    }
}

#[test]
fn fair_share() {
    let declaration = async |object: &mut Object| {
        let permits = object.choose("permits", 1..=3);
        object.limit_holders(permits);
        object
            .handle("share", Arc::new(FairShare::<u8>::new(permits)))
            .op("acquire", async |share, call| call.hold(share.acquire(call.choose(0..=1)).await).await)
            .must_end()
            .op("acquire_owned", async |share, call| {
                call.hold(share.clone().acquire_owned(call.choose(0..=1)).await).await
            })
            .must_end()
            .op("try_acquire", async |share, call| {
                Some(call.hold(share.try_acquire(call.choose(0..=1))?).await)
            })
            .check("idle", async move |share| {
                share.available_permits() == permits && share.num_waiters() == 0
            });
    };
    Search::new(declaration).run();
}

#[test]
fn barrier() {
    let declaration = async |object: &mut Object| {
        let barrier = Barrier::new(object.choose("tasks", 0..=3));
        object.handle("barrier", barrier).op("wait", async |barrier, _| barrier.wait().await.is_leader());
    };
    Search::new(declaration).run();
}

#[test]
fn condvar() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object
            .handle("condvar", (Condvar::new(), Arc::new(Mutex::new(0))))
            .op("wait", async |(condvar, mutex), call| {
                call.hold(condvar.wait(mutex.lock().await).await).await
            })
            .op("wait_owned", async |(condvar, mutex), call| {
                call.hold(condvar.wait_owned(mutex.clone().lock_owned().await).await).await
            })
            .op("take one", async |(condvar, mutex), _| {
                *condvar.wait_while(mutex.lock().await, |count| *count == 0).await -= 1
            })
            .op("add one", async |(condvar, mutex), _| {
                *mutex.lock().await += 1;
                condvar.notify_all();
            })
            .must_end()
            .op("lock", async |(_, mutex), call| call.hold(mutex.lock().await).await)
            .must_end()
            .op("notify_one", async |(condvar, _), _| condvar.notify_one())
            .op("notify_all", async |(condvar, _), _| condvar.notify_all());
    };
    Search::new(declaration).run();
}

#[test]
fn latch() {
    let declaration = async |object: &mut Object| {
        let latch = Latch::new(object.choose("count", 0..=3));
        object.require_sequential_order();
        object
            .handle("latch", Arc::new(latch))
            .op("wait", async |latch, _| latch.wait().await)
            .op("wait_owned", async |latch, _| latch.clone().wait_owned().await)
            .op("try_wait", async |latch, _| latch.try_wait())
            .op("count_down", async |latch, _| latch.count_down())
            .op("arrive", async |latch, call| latch.arrive(call.choose(0..=2)));
    };
    Search::new(declaration).run();
}

#[test]
fn wait_group() {
    let declaration = async |object: &mut Object| {
        object
            .handle("group", WaitGroup::new())
            .cloned()
            .op_once("await", async |group, _| group.await)
            .op_once("into_future", async |group, call| call.keep("wait", group.into_future()));
        object
            .kind::<Wait>("wait")
            .cloned()
            .op("await a clone", async |wait, _| wait.clone().await)
            .op_mut("await", async |wait, _| wait.await);
    };
    Search::new(declaration).run();
}

#[test]
fn shutdown() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mea::shutdown::new_pair();
        object
            .handle("sender", sender)
            .cloned()
            .op("shutdown", async |sender, _| sender.shutdown())
            .op_once("await_shutdown", async |sender, _| sender.await_shutdown().await)
            .op("await_shutdown of a clone", async |sender, _| sender.clone().await_shutdown().await);
        object
            .handle("receiver", receiver)
            .cloned()
            .op("is_shutdown", async |receiver, _| receiver.is_shutdown().await)
            .op("watch", async |receiver, call| call.keep("watch", receiver.watch()));
        object
            .kind::<ShutdownWatch>("watch")
            .op("is_shutdown_owned", async |watch, _| watch.is_shutdown_owned().await);
    };
    Search::new(declaration).run();
}

#[test]
fn once() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object
            .handle("once", Once::new())
            .op("call_once", async |once, call| {
                once.call_once(async || call.hold(()).await).await;
                assert!(once.is_completed());
            })
            .must_end()
            .op("wait", async |once, _| {
                once.wait().await;
                assert!(once.is_completed());
            });
    };
    Search::new(declaration).run();
}

#[test]
fn once_cell() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object
            .handle("cell", OnceCell::<Token>::new())
            .op("get_or_init", async |cell, call| cell.get_or_init(async || load(&call).await).await.clone())
            .must_end()
            .op("get_or_try_init", async |cell, call| {
                cell.get_or_try_init(async || try_load(&call).await).await.cloned()
            })
            .must_end()
            .op("set", async |cell, call| cell.set(call.token()).await)
            .must_end()
            .op("get", async |cell, _| cell.get().cloned())
            .op_mut("get_mut_or_init", async |cell, call| {
                cell.get_mut_or_init(async || load(&call).await).await.clone()
            })
            .must_end()
            .op_mut("take", async |cell, _| cell.take());
    };
    Search::new(declaration).run();
}

#[test]
fn once_map() {
    let declaration = async |object: &mut Object| {
        // A removal during a computation may let a second one begin.
        let removes = object.choose("removes", [false, true]);
        object.limit_holders(if removes { ALL } else { 1 });
        object
            .handle("map", OnceMap::<u8, Token>::new())
            .op("compute", async |map, call| map.compute(0, async || load(&call).await).await)
            .must_end()
            .op("try_compute", async |map, call| map.try_compute(0, async || try_load(&call).await).await)
            .must_end()
            .op("get", async |map, _| map.get(&0))
            .op("remove", async move |map, _| removes.then(|| map.remove(&0)));
    };
    // After `remove`, a new call computes anew, while an older one still waits for the first computation.
    Search::new(declaration)
        .known_failure("second call: compute, after remove")
        .known_failure("second call: try_compute, after remove")
        .run();
}

#[test]
fn singleflight() {
    let declaration = async |object: &mut Object| {
        let forgets = object.choose("forgets", [false, true]);
        object.limit_holders(if forgets { ALL } else { 1 });
        object
            .handle("group", mea::singleflight::Group::<u8, Token>::new())
            .op("work", async |group, call| group.work(0, async || load(&call).await).await)
            .must_end()
            .op("try_work", async |group, call| group.try_work(0, async || try_load(&call).await).await)
            .must_end()
            .op("forget", async move |group, _| forgets.then(|| group.forget(&0)));
    };
    // `forget` is documented to let new calls pass those that wait.
    Search::new(declaration)
        .known_failure("second call: work, after forget")
        .known_failure("second call: try_work, after forget")
        .run();
}

#[test]
fn bounded() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mea::mpsc::bounded::<Token>(object.choose("capacity", 1..=2));
        object.require_sequential_order();
        object
            .handle("sender", sender)
            .cloned()
            .op("send", async |sender, call| sender.send(call.token()).await)
            .op("try_send", async |sender, call| sender.try_send(call.token()));
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv());
    };
    Search::new(declaration).run();
}

#[test]
fn unbounded() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mea::mpsc::unbounded::<Token>();
        object.require_sequential_order();
        object.handle("sender", sender).cloned().op("send", async |sender, call| sender.send(call.token()));
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv());
    };
    Search::new(declaration).run();
}

#[test]
fn oneshot() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mea::oneshot::channel::<Token>();
        object
            .handle("sender", sender)
            .op_once("send", async |sender, call| sender.send(call.token()).is_ok())
            .op("is_closed", async |sender, _| sender.is_closed());
        object
            .handle("receiver", receiver)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv())
            .op_mut("has_message", async |receiver, _| receiver.has_message())
            .op_once("await", async |receiver, _| receiver.await);
    };
    Search::new(declaration).run();
}

#[test]
fn broadcast() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mea::broadcast::overflow::channel::<Token>(object.choose("capacity", 1..=3));
        object.require_sequential_order();
        object
            .handle("sender", sender)
            .cloned()
            .op("send", async |sender, call| sender.send(call.token()))
            .op("subscribe", async |sender, call| call.keep("receiver", sender.subscribe()));
        object
            .handle("receiver", receiver)
            .cloned()
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("try_recv", async |receiver, _| receiver.try_recv())
            .op("resubscribe", async |receiver, call| call.keep("receiver", receiver.resubscribe()));
    };
    Search::new(declaration).run();
}
