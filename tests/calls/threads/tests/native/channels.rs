use postage::sink::Sink;

use crate::stress::{Task, race};

/// The send comes between the receiver's look at the queue and its return to the list of waiters.
#[test]
fn flume_receiver_sleeps_beside_a_message() {
    race(
        || {
            let (tx, rx) = flume::unbounded();
            let receiver = Task::waiting(rx.clone().into_recv_async());
            // This wakes it, and another receiver is faster.
            tx.send(1).unwrap();
            rx.try_recv().unwrap();
            (receiver, tx)
        },
        Task::poll,
        |tx| tx.send(2).unwrap(),
        |mut receiver, tx| receiver.sleeps() && tx.len() == 1,
    );
}

/// The receiver stores its new waker after it has released the lock, and the sender wakes the old one.
#[test]
fn kanal_wakes_the_previous_waker() {
    race(
        || {
            let (tx, rx) = kanal::bounded_async::<u8>(1);
            let mut receiver = Task::waiting(async move { rx.recv().await });
            // The old waker stays alive, since the sender may read it while the receiver drops it.
            let old_waker = receiver.replace_waker();
            (receiver, (tx, old_waker))
        },
        Task::poll,
        |(tx, _)| assert!(tx.try_send(1).unwrap()),
        |mut receiver, _tx| receiver.sleeps(),
    );
}

/// The receiver leaves between the sender's check for that and its look at the count of notifications.
#[test]
fn postage_sender_misses_the_close() {
    race(
        || {
            let (mut tx, rx) = postage::mpsc::channel(1);
            tx.try_send(1).unwrap();
            (Task::new(async move { tx.send(2).await }), Some(rx))
        },
        Task::poll,
        |rx| *rx = None,
        |mut sender, _| sender.sleeps(),
    );
}
