//! The first try: tests of documented promises, written before the causes of the bugs were read. Do not tune them.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};

use postage::prelude::{Sink, Stream};
use tokio::task::yield_now;
use tokio::time::sleep;

use super::{MS, finish, leak, tasks};
use crate::cancellable;

/// Messages reach a waiting receiver, arrive once and are freed. A cancelled receiver may take one with it.
macro_rules! channel {
    ($name:ident, $bounded:path, $send:ident, $recv:ident) => {
        #[crate::test]
        async fn $name() {
            for capacity in [2, 1, 0] {
                let (sender, receiver) = $bounded(capacity);
                let payload = Arc::new(());

                let senders = tasks(3, |task| {
                    let sender = sender.clone();
                    let payload = payload.clone();
                    async move {
                        let mut sent = Vec::new();
                        for id in 3 * task..3 * task + 3 {
                            if let Some(result) = cancellable(sender.$send((id, payload.clone()))).await {
                                assert!(result.is_ok(), "a send fails on an open channel");
                                sent.push(id);
                            }
                            sleep(task * MS).await;
                        }
                        sent
                    }
                });

                // Receiver 0 stays to the end. The others leave when they are cancelled.
                let receivers = tasks(3, |task| {
                    let receiver = receiver.clone();
                    async move {
                        let mut received = Vec::new();
                        loop {
                            let next = receiver.$recv();
                            let result = if task == 0 { Some(next.await) } else { cancellable(next).await };
                            let Some(Ok((id, _))) = result else { return (received, result.is_none()) };
                            received.push(id);
                        }
                    }
                });

                let sent = finish("senders", senders.join_all()).await.concat();
                sleep(10 * MS).await;
                assert!(receiver.is_empty(), "a receiver sleeps beside a message");

                drop((sender, receiver));
                let mut received = BTreeSet::new();
                let mut cancelled = 0;
                for (ids, was_cancelled) in finish("receivers", receivers.join_all()).await {
                    assert!(ids.into_iter().all(|id| received.insert(id)), "a message arrives twice");
                    cancelled += usize::from(was_cancelled);
                }

                let lost = sent.iter().filter(|id| !received.contains(*id)).count();
                assert!(lost <= cancelled, "a message is lost");
                assert_eq!(Arc::strong_count(&payload), 1, "a message is not freed exactly once");
            }
        }
    };
}

channel!(kanal, kanal::bounded_async, send, recv);
channel!(loole_drop, loole_drop::bounded, send_async, recv_async);
channel!(loole_wake, loole_wake::bounded, send_async, recv_async);

struct Database;

#[async_trait::async_trait]
impl bb8::ManageConnection for Database {
    /// Whether it is broken.
    type Connection = bool;
    type Error = io::Error;

    async fn connect(&self) -> io::Result<bool> {
        sleep(MS).await;
        Ok(false)
    }

    async fn is_valid(&self, _: &mut bool) -> io::Result<()> {
        sleep(MS).await;
        Ok(())
    }

    fn has_broken(&self, is_broken: &mut bool) -> bool {
        *is_broken
    }
}

/// Every user gets a sound connection, although some connections break.
#[crate::test]
async fn bb8() {
    for size in [2, 1] {
        let pool = leak(bb8::Pool::builder().max_size(size).build(Database).await.unwrap());

        let users = tasks(4, |task| async move {
            for round in 0..3 {
                let Some(connection) = cancellable(pool.get()).await else { continue };
                let mut is_broken = connection.unwrap();
                assert!(!*is_broken, "the pool lends a broken connection");
                assert!(pool.state().connections <= size, "the pool exceeds its size");

                sleep(MS).await;
                *is_broken = task == round;
            }
        });

        finish("users", users.join_all()).await;
        finish("a later user", pool.get()).await.unwrap();
    }
}

/// No item is lost, and the counters of a queue at rest are right.
#[crate::test]
async fn deadqueue() {
    let queue = leak(deadqueue::limited::Queue::new(2));

    let users = tasks(6, |task| async move {
        let mut added = 0;
        for _ in 0..3 {
            let operation = async {
                if task % 2 == 0 {
                    queue.push(()).await;
                    1
                } else {
                    queue.pop().await;
                    -1
                }
            };

            // After a cancellation, an operation may have no counterpart.
            if let Ok(Some(change)) = tokio::time::timeout(20 * MS, cancellable(operation)).await {
                added += change;
            }
            yield_now().await;
        }
        added
    });

    let stored: isize = finish("users", users.join_all()).await.iter().sum();
    assert_eq!(queue.len() as isize, stored, "wrong length");
    assert_eq!(queue.available(), stored, "wrong number of available items");
}

/// A mutex, which the documentation suggests as a use, never leaves a waiter behind.
#[crate::test]
async fn event_listener() {
    let unlocked = leak(event_listener::Event::new());
    let is_locked = leak(AtomicBool::new(false));

    let lock = move || async move {
        while is_locked.swap(true, SeqCst) {
            let listener = unlocked.listen();
            if is_locked.load(SeqCst) {
                listener.await;
            }
        }
    };

    let users = tasks(4, |task| async move {
        for _ in 0..3 {
            if cancellable(lock()).await.is_some() {
                sleep(MS).await;
                is_locked.store(false, SeqCst);
                unlocked.notify(1);
            }
            sleep(task * MS).await;
        }
    });

    finish("users", users.join_all()).await;
}

/// The receiver of a oneshot channel gets the value, or `None` if the sender is dropped.
#[crate::test]
async fn postage() {
    let (mut sender, mut receiver) = postage::oneshot::channel();

    let sent = tokio::spawn(cancellable(async move {
        yield_now().await;
        sender.send(7).await.unwrap();
        7
    }));
    let received = tokio::spawn(async move { receiver.recv().await });

    assert_eq!(finish("receiver", received).await.unwrap(), sent.await.unwrap());
}

/// Loads, inserts and removals end, return values of the right key, and keep the counters right.
#[crate::test]
async fn quick_cache() {
    let cache = leak(quick_cache::sync::Cache::<u32, (u32, u32)>::new(10));
    let versions = leak(AtomicU32::new(0));
    let value = move |key| (key, versions.fetch_add(1, SeqCst));

    let users = tasks(5, |task| async move {
        for key in [0, 1, 0, 1] {
            match task {
                0 => {
                    let value = value(key);
                    cache.insert(key, value);
                    assert_eq!(cache.get(&key), Some(value), "an insert has no effect");
                }
                1 => {
                    cache.remove(&key);
                    assert_eq!(cache.get(&key), None, "a removal has no effect");
                }
                _ => {
                    let load = async {
                        sleep(MS).await;
                        io::Result::Ok(value(key))
                    };
                    if let Some(loaded) = cancellable(cache.get_or_insert_async(&key, load)).await {
                        assert_eq!(loaded.unwrap().0, key, "the value of another key");
                    }
                }
            }
            sleep(MS).await;
        }
    });
    finish("users", users.join_all()).await;

    let present = (0..2).filter_map(|key| cache.peek(&key)).count();
    assert_eq!((cache.len(), cache.weight()), (present, present as u64), "wrong counters");
}
