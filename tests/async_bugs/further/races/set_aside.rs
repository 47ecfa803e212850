//! Races that were written before the scheduler was tuned, and measured only afterwards.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};
use std::sync::{Arc, Mutex, RwLock, mpsc};
use std::thread;

use tokio::sync::{Semaphore, oneshot, watch};

/// The second thread is the test's own.
fn beside(first: impl FnOnce() + Send, second: impl FnOnce()) {
    thread::scope(|scope| {
        scope.spawn(first);
        second();
    });
}

#[sim_tokio::test]
async fn fill_cache_twice() {
    let cache = RwLock::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                if cache.read().unwrap().is_empty() {
                    cache.write().unwrap().push(());
                }
            });
        }
    });
    assert_eq!(cache.into_inner().unwrap().len(), 1);
}

#[sim_tokio::test]
async fn publish_early() {
    let is_ready = AtomicBool::new(false);
    let value = AtomicU32::new(0);
    let publish = || {
        is_ready.store(true, SeqCst);
        value.store(7, SeqCst);
    };
    beside(publish, || assert!(!is_ready.load(SeqCst) || value.load(SeqCst) == 7));
}

#[sim_tokio::test]
async fn last_message() {
    let (sender, receiver) = mpsc::channel();
    let is_done = AtomicBool::new(false);
    let produce = || {
        (0..3).for_each(|number| sender.send(number).unwrap());
        is_done.store(true, SeqCst);
    };
    beside(produce, || {
        let mut count = 0;
        loop {
            match receiver.try_recv() {
                Ok(_) => count += 1,
                Err(_) if is_done.load(SeqCst) => break,
                Err(_) => thread::yield_now(),
            }
        }
        assert_eq!(count, 3);
    });
}

#[sim_tokio::test]
async fn torn_transfer() {
    let accounts = [Mutex::new(50), Mutex::new(50)];
    let transfer = || {
        *accounts[0].lock().unwrap() -= 10;
        *accounts[1].lock().unwrap() += 10;
    };
    beside(transfer, || assert_eq!(accounts.iter().map(|it| *it.lock().unwrap()).sum::<i32>(), 100));
}

#[sim_tokio::test]
async fn register_late() {
    let is_set = AtomicBool::new(false);
    let waiter = Mutex::new(None);
    let wait = || {
        if !is_set.load(SeqCst) {
            *waiter.lock().unwrap() = Some(thread::current());
            thread::park();
        }
    };
    beside(wait, || {
        is_set.store(true, SeqCst);
        waiter.lock().unwrap().as_ref().inspect(|thread| thread.unpark());
    });
}

/// A stack of the slots 1 to 3, whose `pop` does not notice that its top has left and come back.
#[sim_tokio::test]
async fn stack_aba() {
    let top = AtomicUsize::new(1);
    let below = [0, 2, 3, 0].map(AtomicUsize::new);
    let pop = || top.try_update(SeqCst, SeqCst, |slot| Some(below[slot].load(SeqCst))).unwrap();
    let push = |slot: usize| {
        _ = top.try_update(SeqCst, SeqCst, |old| {
            below[slot].store(old, SeqCst);
            Some(slot)
        });
    };

    let mut kept = 0;
    beside(
        || _ = pop(),
        || {
            let returned = pop();
            kept = pop();
            push(returned);
        },
    );
    assert_ne!(top.into_inner(), kept);
}

/// Within `Arc`.
#[sim_tokio::test]
async fn unwrap_twice() {
    let shared = Arc::new(());
    let threads = [shared.clone(), shared].map(|shared| thread::spawn(|| Arc::try_unwrap(shared).is_ok()));
    assert!(threads.map(|thread| thread.join().unwrap()).contains(&true));
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_permit() {
    let semaphore = Arc::new(Semaphore::new(1));
    let tasks = [semaphore.clone(), semaphore].map(|semaphore| {
        tokio::spawn(async move {
            if semaphore.available_permits() > 0 {
                semaphore.try_acquire().unwrap().forget();
            }
        })
    });
    for task in tasks {
        task.await.unwrap();
    }
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn tasks_watch() {
    let sender = watch::Sender::new(0);
    let tasks = [(); 4].map(|()| {
        let sender = sender.clone();
        tokio::spawn(async move {
            tokio::task::yield_now().await;
            let next = *sender.borrow() + 1;
            sender.send_replace(next);
        })
    });
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!(*sender.borrow(), 4);
}

/// Within tokio's channel.
#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_send_beside_drop() {
    let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
    let (answer, answered) = oneshot::channel::<()>();
    tokio::spawn(async move { drop(receiver) });
    drop(sender.send(answer));
    answered.await.unwrap_err();
}

/// Within tokio's runtime.
#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_not_yet_finished() {
    let (sender, receiver) = oneshot::channel();
    let task = tokio::spawn(async move { sender.send(()) });
    receiver.await.unwrap();
    assert!(task.is_finished());
}
