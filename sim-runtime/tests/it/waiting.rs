//! What the list of a stuck run says that a task waits for, however it waits for several futures at once.

use std::future::Future;
use std::time::Duration;

use futures::future::{join_all, select};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt, pin_mut};
use sim_runtime::sync::{Notify, mpsc, oneshot};
use sim_runtime::time::sleep;
use sim_runtime::{Options, World, spawn};

/// What the main task of a run that gets stuck is said to wait for.
fn reason<F: Future<Output = ()> + 'static>(main: F) -> String {
    let mut world = World::new(1, Options::default());
    assert!(world.run(main).is_none());
    let evidence = world.report().findings.failures[0].evidence.clone();
    let first = evidence.split("; ").next().expect("a task is listed");
    first.rsplit_once(" waits for ").expect("it says for what").1.to_owned()
}

fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

#[test]
fn the_last_future_of_an_unordered_set_is_named() {
    for number_of_sleeps in [1, 50] {
        let told = reason(async move {
            let (_sender, mut receiver) = mpsc::unbounded::<()>();
            let mut set = FuturesUnordered::new();
            set.push(async { receiver.recv().map(|_| ()).await }.boxed_local());
            (1..=number_of_sleeps).for_each(|n| set.push(sleep(ms(n)).boxed_local()));
            while set.next().await.is_some() {}
        });
        assert_eq!(told, "a channel value", "after {number_of_sleeps} sleeps");
    }
}

#[test]
fn a_future_of_an_unordered_set_is_named_by_its_latest_wait() {
    let told = reason(async {
        let never = Notify::new();
        let (sender, receiver) = oneshot::channel::<()>();
        let steps = async {
            sleep(ms(1)).await;
            let _ = receiver.await;
            never.notified().await;
        };
        let mut set = FuturesUnordered::from_iter([steps.boxed_local()]);
        let _other = spawn(async move {
            sleep(ms(5)).await;
            drop(sender);
        });
        set.next().await;
    });
    assert_eq!(told, "a notification");
}

/// A set that was dropped has left its wakers behind; the task waits for something else by now.
#[test]
fn futures_that_were_dropped_are_not_named() {
    let told = reason(async {
        let (_sender, mut receiver) = mpsc::unbounded::<()>();
        let mut set =
            FuturesUnordered::from_iter([async { receiver.recv().map(|_| ()).await }.boxed_local()]);
        assert!(set.next().now_or_never().is_none());
        sleep(ms(1)).await;
        drop(set);
        Notify::new().notified().await;
    });
    assert_eq!(told, "a notification");
}

#[test]
fn joined_and_selected_futures_are_named() {
    for count in [2, 100] {
        let told = reason(async move {
            let never = Notify::new();
            let wait = |n: u64| async move { sleep(ms(n)).await }.boxed_local();
            let last = never.notified().boxed_local();
            join_all((1..count).map(wait).chain([last])).await;
        });
        assert_eq!(told, "a notification", "{count} futures");
    }
    let told = reason(async {
        let (_sender, receiver) = oneshot::channel::<()>();
        let never = Notify::new();
        let notified = never.notified();
        pin_mut!(notified);
        select(receiver, notified).await;
    });
    assert_eq!(told, "a notification");
}

#[test]
fn a_wait_that_the_simulation_does_not_know_is_said_to_be_one() {
    let told = reason(async {
        let (_sender, receiver) = futures::channel::oneshot::channel::<()>();
        let _ = receiver.await;
    });
    assert_eq!(told, "something that the simulation does not know");
}
