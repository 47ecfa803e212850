//! One end of a remoc channel is closed or dropped while values are on their way.

mod common;

use std::ops::Range;

use common::no_hang;
use remoc::RemoteSend;
use remoc::rch::{base, mpsc, watch};
use tokio::{io::DuplexStream, spawn, task::yield_now};

async fn connect<T: RemoteSend>(pipe: DuplexStream) -> (base::Sender<T>, base::Receiver<T>) {
    let (input, output) = tokio::io::split(pipe);
    let (connection, sender, receiver) =
        remoc::Connect::io(remoc::Cfg::default(), input, output).await.unwrap();
    spawn(connection);

    (sender, receiver)
}

/// Moves `item` to the other end of a new connection. The second result keeps the base channels open.
async fn transfer<T: RemoteSend>(item: T) -> (T, impl Sized) {
    let (near_pipe, far_pipe) = tokio::io::duplex(1024);
    let (mut near, mut far) = tokio::join!(connect::<T>(near_pipe), connect::<T>(far_pipe));

    let (sent, received) = tokio::join!(near.0.send(item), far.1.recv());
    assert!(sent.is_ok());

    (received.unwrap().unwrap(), (near, far))
}

/// Sends `values` until the channel closes, and returns those that count as transferred.
async fn send_until_closed(sender: mpsc::Sender<u32>, values: Range<u32>) -> Vec<u32> {
    let mut sendings = Vec::new();
    for value in values {
        let Ok(sending) = sender.send(value).await else { break };
        sendings.push((value, sending));
    }

    sender.closed().await;

    let mut transferred = Vec::new();
    for (value, sending) in sendings {
        if sending.await.is_ok() {
            transferred.push(value);
        }
    }
    transferred
}

async fn close_after_first_value(mut receiver: mpsc::Receiver<u32>) -> Vec<u32> {
    let mut received = vec![receiver.recv().await.unwrap().unwrap()];
    receiver.close();

    while let Some(value) = receiver.recv().await.unwrap() {
        received.push(value);
    }
    received
}

async fn final_value(mut receiver: watch::Receiver<u32>) -> u32 {
    while receiver.changed().await.is_ok() {}
    *receiver.borrow().unwrap()
}

/// `Receiver::close`: "Outstanding queued values can still be received afterwards".
/// `Sender::send`: its handle tells "whether the transfer completed".
#[tokio::test]
async fn mpsc_close_drains_transferred_values() {
    no_hang(async {
        let (sender, receiver): (mpsc::Sender<u32>, mpsc::Receiver<u32>) = mpsc::channel();
        let (receiver, _base) = transfer(receiver).await;

        let producers =
            [0..10, 100..110, 200..210].map(|values| spawn(send_until_closed(sender.clone(), values)));
        drop(sender);
        let received = spawn(close_after_first_value(receiver)).await.unwrap();

        for producer in producers {
            for value in producer.await.unwrap() {
                assert!(received.contains(&value), "{value} was transferred but not received: {received:?}");
            }
        }
    })
    .await
}

/// `rch::watch`: "the latest value is always eventually delivered".
#[tokio::test]
async fn watch_final_value_survives_sender_drop() {
    no_hang(async {
        let (sender, receiver): (watch::Sender<u32>, watch::Receiver<u32>) = watch::channel(0);
        let producer = spawn(async move {
            for value in 1..=5 {
                sender.send(value).unwrap();
                yield_now().await;
            }
            sender.send(6).unwrap();
        });

        let (receiver, _base) = transfer(receiver).await;
        let watchers: Vec<_> = (0..3).map(|_| spawn(final_value(receiver.clone()))).collect();

        producer.await.unwrap();
        for watcher in watchers {
            assert_eq!(watcher.await.unwrap(), 6);
        }
    })
    .await
}
