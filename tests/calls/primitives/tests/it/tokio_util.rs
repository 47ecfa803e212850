use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use sim_calls::{Call, Object, Search, Token};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, PollSemaphore, PollSender};
use tokio_util::task::{JoinMap, JoinQueue, TaskTracker};
use tokio_util::time::DelayQueue;
use tokio_util::time::delay_queue::Key;

use crate::finds;
use crate::jobs::job;

#[test]
fn cancellation_token() {
    let declaration = async |object: &mut Object| {
        object.require_sequential_order();
        object
            .handle("token", CancellationToken::new())
            .cloned()
            .op("child_token", async |token, call| call.keep("token", token.child_token()))
            .op("cancel", async |token, _| token.cancel())
            .op("is_cancelled", async |token, _| token.is_cancelled())
            .op("cancelled", async |token, _| token.cancelled().await)
            .op("cancelled_owned", async |token, _| token.clone().cancelled_owned().await)
            .op("run_until_cancelled", async |token, _| {
                token.run_until_cancelled(std::future::pending::<()>()).await
            })
            .op("drop_guard", async |token, call| call.hold(token.clone().drop_guard()).await);
    };
    Search::new(declaration).run();
}

#[test]
fn poll_semaphore() {
    let declaration = async |object: &mut Object| {
        let permits = object.choose("permits", 1..=3u32);
        object.limit_holders(permits as usize);
        object
            .handle("semaphore", PollSemaphore::new(Arc::new(Semaphore::new(permits as usize))))
            .cloned()
            .op_mut("next", async |semaphore, call| Some(call.hold(semaphore.next().await?).await))
            .op_mut("poll_acquire_many", async move |semaphore, call| {
                let amount = call.choose(1..=permits);
                let permit = poll_fn(|cx| semaphore.poll_acquire_many(cx, amount)).await?;
                assert_eq!(permit.num_permits(), amount as usize);
                Some(call.hold_units(permit, amount as usize).await)
            })
            .op("close", async |semaphore, _| semaphore.close());
    };
    Search::new(declaration).run();
}

#[test]
fn poll_sender() {
    let declaration = async |object: &mut Object| {
        let (sender, receiver) = mpsc::channel::<Token>(object.choose("capacity", 1..=2));
        object
            .handle("sender", PollSender::new(sender))
            .cloned()
            .op_mut("send", async |sender, call| sender.send(call.token()).await)
            .op_mut("poll_reserve", async |sender, _| poll_fn(|cx| sender.poll_reserve(cx)).await)
            .op_mut("flush", async |sender, _| sender.flush().await)
            .must_end()
            .op_mut("abort_send", async |sender, _| sender.abort_send())
            .op_mut("close", async |sender, _| PollSender::close(sender));
        object
            .handle("receiver", receiver)
            .op_mut("recv", async |receiver, _| receiver.recv().await)
            .op_mut("close", async |receiver, _| receiver.close());
    };
    Search::new(declaration).run();
}

#[test]
fn task_tracker() {
    let declaration = async |object: &mut Object| {
        object
            .handle("tracker", TaskTracker::new())
            .op("wait", async |tracker, _| tracker.wait().await)
            .op("close", async |tracker, _| tracker.close())
            .op("reopen", async |tracker, _| tracker.reopen())
            .op("token", async |tracker, call| call.hold(tracker.token()).await)
            .op("track_future", async |tracker, call| tracker.track_future(call.hold(())).await)
            .op("spawn", async |tracker, call| drop(tracker.spawn(job(&call))))
            .check("empty", async |tracker| tracker.is_empty());
    };
    Search::new(declaration).run();
}

#[test]
fn join_map() {
    let declaration = async |object: &mut Object| {
        object
            .handle("map", JoinMap::<u8, Token>::new())
            .op_mut("spawn", async |map, call| map.spawn(call.choose(0..=1), job(&call)))
            .op_mut("join_next", async |map, _| {
                let joined = map.join_next().await;
                assert!(joined.is_some() || map.is_empty());
                joined.map(|(key, outcome)| (key, outcome.ok()))
            })
            .must_end()
            .op_mut("try_join_next", async |map, _| {
                map.try_join_next().map(|(key, outcome)| (key, outcome.ok()))
            })
            .op_mut("abort", async |map, call| map.abort(&call.choose(0..=1)))
            .op_mut("abort_all", async |map, _| map.abort_all())
            .op_mut("detach_all", async |map, _| map.detach_all())
            .op_mut("shutdown", async |map, _| {
                map.shutdown().await;
                assert!(map.is_empty(), "the map is not empty after its shutdown");
            })
            .must_end()
            .check("len", async |map| map.len() == map.keys().count() && map.is_empty() == (map.len() == 0));
    };
    Search::new(declaration).run();
}

#[test]
fn join_queue() {
    let declaration = async |object: &mut Object| {
        object
            .handle("queue", JoinQueue::<Token>::new())
            .op_mut("spawn", async |queue, call| drop(queue.spawn(job(&call))))
            .op_mut("join_next", async |queue, _| queue.join_next().await.map(Result::ok))
            .must_end()
            .op_mut("try_join_next", async |queue, _| queue.try_join_next().map(Result::ok))
            .op_mut("abort_all", async |queue, _| queue.abort_all())
            .op_mut("detach_all", async |queue, _| queue.detach_all())
            .op_mut("shutdown", async |queue, _| queue.shutdown().await)
            .must_end();
    };
    Search::new(declaration).run();
}

/// A queue, with the key and the deadline of each of its entries.
#[derive(Default)]
struct Delays {
    queue: DelayQueue<Token>,
    entries: Vec<(Key, Instant)>,
}

fn deadline(call: &Call) -> Instant {
    Instant::now() + Duration::from_millis(call.choose([0, 1, 70, 5_000]))
}

impl Delays {
    fn choose_entry(&self, call: &Call) -> Option<usize> {
        (!self.entries.is_empty()).then(|| call.choose(0..self.entries.len()))
    }
}

#[test]
fn delay_queue() {
    let declaration = async |object: &mut Object| {
        object
            .handle("delays", Delays::default())
            .op_mut("insert_at", async |delays, call| {
                let deadline = deadline(&call);
                delays.entries.push((delays.queue.insert_at(call.token(), deadline), deadline));
            })
            .op_mut("reset_at", async |delays, call| {
                let index = delays.choose_entry(&call)?;
                let entry = &mut delays.entries[index];
                entry.1 = deadline(&call);
                Some(delays.queue.reset_at(&entry.0, entry.1))
            })
            .op_mut("remove", async |delays, call| {
                let (key, _) = delays.entries.remove(delays.choose_entry(&call)?);
                Some(delays.queue.remove(&key).into_inner())
            })
            .op_mut("next", async |delays, _| {
                let peeked = delays.queue.peek();
                let peeked_deadline = peeked.map(|key| delays.queue.deadline(&key));
                let expired = delays.queue.next().await;
                assert_eq!(expired.is_none(), delays.entries.is_empty());
                let expired = expired?;
                let index =
                    delays.entries.iter().position(|(key, _)| *key == expired.key()).expect("a known key");
                assert!(delays.entries.remove(index).1 <= Instant::now(), "the entry is early");
                assert!(peeked_deadline <= Some(expired.deadline()), "`peek` has named a later entry");
                assert_eq!(peeked, Some(expired.key()), "`peek` has named another entry");
                Some(expired.into_inner())
            })
            .must_end()
            .op_mut("compact", async |delays, _| delays.queue.compact())
            .op_mut("shrink_to_fit", async |delays, _| delays.queue.shrink_to_fit())
            .op_mut("clear", async |delays, _| {
                delays.queue.clear();
                delays.entries.clear();
            })
            .check("len", async |delays| delays.queue.len() == delays.entries.len());
    };
    finds(Search::new(declaration), &["panic: tests/it/tokio_util.rs"]);
}
