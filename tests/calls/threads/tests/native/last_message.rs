//! A receiver finds its channel empty, the last sender sends and leaves, and the receiver reports the end.
//!
//! The receiver must stall between two loads for as long as the sender takes. So it tries in a loop, where an interrupt can meet it.

use std::iter::repeat_with;

use mea::broadcast::overflow::TryRecvError;
use postage::sink::Sink;
use postage::stream::{Stream, TryRecvError::Closed, TryRecvError::Pending};

use crate::stress::race;

fn first_besides<T: PartialEq>(empty: T, receive: impl FnMut() -> T) -> T {
    repeat_with(receive).find(|result| *result != empty).unwrap()
}

fn postage_ends_early<S, R>(channel: impl Fn() -> (S, R))
where
    S: Sink<Item = u8> + Unpin + Send,
    R: Stream<Item = u8> + Unpin,
{
    race(
        || {
            let (tx, rx) = channel();
            ((rx, false), Some(tx))
        },
        |(rx, has_ended)| *has_ended = first_besides(Err(Pending), || rx.try_recv()) == Err(Closed),
        |tx| tx.take().unwrap().try_send(7).unwrap(),
        |(mut rx, has_ended), _| has_ended && rx.try_recv() == Ok(7),
    );
}

#[test]
fn postage_mpsc() {
    postage_ends_early(|| postage::mpsc::channel(1));
}

#[test]
fn postage_dispatch() {
    postage_ends_early(|| postage::dispatch::channel(1));
}

#[test]
fn postage_broadcast() {
    postage_ends_early(|| postage::broadcast::channel(2));
}

#[test]
fn postage_watch() {
    postage_ends_early(|| {
        let (tx, mut rx) = postage::watch::channel();
        assert_eq!(rx.try_recv(), Ok(0));
        (tx, rx)
    });
}

#[test]
fn mea_broadcast() {
    race(
        || {
            let (tx, rx) = mea::broadcast::overflow::channel(1);
            ((rx, false), Some(tx))
        },
        |(rx, has_ended)| {
            *has_ended =
                first_besides(Err(TryRecvError::Empty), || rx.try_recv()) == Err(TryRecvError::Disconnected)
        },
        |tx| tx.take().unwrap().send(7),
        |(mut rx, has_ended), _| has_ended && rx.try_recv() == Ok(7),
    );
}

#[test]
fn async_priority_channel() {
    use async_priority_channel::TryRecvError::{Closed, Empty};
    race(
        || {
            let (tx, rx) = async_priority_channel::bounded(1);
            ((rx, false), Some(tx))
        },
        |(rx, has_ended)| *has_ended = first_besides(Err(Empty), || rx.try_recv()) == Err(Closed),
        |tx| tx.take().unwrap().try_send(7, 0).unwrap(),
        |(rx, has_ended), _| has_ended && rx.try_recv() == Ok((7, 0)),
    );
}
