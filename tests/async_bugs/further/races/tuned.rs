//! The races on which the scheduler was tuned.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::thread;

use sim_calls::{Object, Search, Token};

mod bodies {
    use std::sync::Condvar;

    use super::*;
    include!("bodies.rs");
}

crate::tests_of_bodies!(lost_update check_then_act check_then_wait lock_order two_switches three_switches after_100 late_round last_owner);

async fn in_two_tasks(harmless_rounds: u32) {
    let shared = Arc::new((AtomicU32::new(0), AtomicU32::new(0)));
    let tasks = [(); 2].map(|()| {
        let shared = shared.clone();
        tokio::spawn(async move {
            for _ in 0..harmless_rounds {
                shared.0.fetch_add(1, SeqCst);
            }
            shared.1.store(shared.1.load(SeqCst) + 1, SeqCst);
        })
    });
    for task in tasks {
        task.await.unwrap();
    }
    assert_eq!(shared.1.load(SeqCst), 2);
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_lost_update() {
    in_two_tasks(0).await
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_after_100() {
    in_two_tasks(50).await
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_notify() {
    let shared = Arc::new((AtomicBool::new(false), tokio::sync::Notify::new()));
    let of_waiter = shared.clone();
    let waiter = tokio::spawn(async move {
        if !of_waiter.0.load(SeqCst) {
            of_waiter.1.notified().await;
        }
    });
    shared.0.store(true, SeqCst);
    shared.1.notify_waiters();
    waiter.await.unwrap();
}

/// event-listener#116.
#[sim_tokio::test]
async fn listener_4() {
    #[derive(Default)]
    struct Mailbox {
        letters: Mutex<VecDeque<u32>>,
        shut: AtomicBool,
        news: listener4::Event,
    }
    let mailbox = Arc::new(Mailbox::default());
    let of_reader = mailbox.clone();
    let reader = thread::spawn(move || {
        while !of_reader.shut.load(SeqCst) {
            let mut news = of_reader.news.listen();
            let letter = of_reader.letters.lock().unwrap().pop_front();
            if letter.is_none() {
                news.as_mut().wait();
            }
        }
    });
    for letter in 0..3 {
        mailbox.letters.lock().unwrap().push_back(letter);
        mailbox.news.notify(1);
    }
    mailbox.shut.store(true, SeqCst);
    mailbox.news.notify(usize::MAX);
    reader.join().unwrap();
}

/// `recv_async` reports the end of the channel, although a message is left.
#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flume_direct() {
    let (tx, rx) = flume_last::bounded(1);
    let sender = tokio::spawn(async move { tx.send_async(1).await.unwrap() });
    // Only a second poll has the window, as in a `select!` whose other branch wakes the task.
    let mut message = pin!(rx.recv_async());
    let first = poll_fn(|cx| Poll::Ready(message.as_mut().poll(cx))).await;
    assert_eq!(if let Poll::Ready(result) = first { result } else { message.await }, Ok(1));
    sender.await.unwrap();
}

/// The same race, by a declaration.
#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flume_declared() {
    async fn channel(o: &mut Object) {
        let (tx, rx) = flume_last::bounded::<Token>(o.choose("capacity", 1..=2));
        o.handle("tx", tx).on_threads().op("send", async |tx, c| tx.send_async(c.token()).await);
        o.handle("rx", rx).on_threads().op("recv", async |rx, _| {
            let message = rx.recv_async().await;
            assert!(message.is_ok() || rx.is_empty(), "the end, before a message");
            message
        });
    }
    Search::new(channel).await;
}
