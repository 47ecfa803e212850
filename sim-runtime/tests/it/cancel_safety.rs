//! The claims of the sections "Cancel safety": a future is dropped while it waits, or after its wake.

use std::pin::Pin;
use std::rc::Rc;

use futures::{FutureExt, poll};
use sim_runtime::sync::{Mutex, Notify, mpsc, oneshot, watch};
use sim_runtime::time::{Duration, Instant, interval, sleep, timeout};
use sim_runtime::{Handle, NodeId, Options, World, node, select, spawn, yield_now};

fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

/// Runs `body` on the host. A lost wake leaves it stuck, which fails the test.
fn run(body: impl Future<Output = ()> + 'static) {
    let options = Options { hold_per_million: 0, long_hold_per_million: 0, ..Options::default() };
    let mut world = World::new(1, options);
    let end = world.run(body);

    assert_eq!(world.report().findings.failures, []);
    assert_eq!(end, Some(()));
}

/// Polls `future` once. It must wait.
async fn waiting<F: Future>(future: F) -> Pin<Box<F>> {
    let mut future = Box::pin(future);
    assert!(poll!(&mut future).is_pending());
    future
}

#[test]
fn a_dropped_recv_takes_no_value() {
    run(async {
        let (sender, mut receiver) = mpsc::unbounded::<u8>();
        let recv = waiting(receiver.recv()).await;
        sender.send(1).expect("the receiver is there");
        drop(recv);

        assert_eq!(receiver.recv().await, Some(1));
    });
}

#[test]
fn a_dropped_send_sends_nothing_and_leaves_its_room_to_the_next() {
    run(async {
        let (sender, mut receiver) = mpsc::bounded::<u8>(1);
        sender.send(1).expect("the receiver is there");
        let first = waiting(sender.send_when_free(2)).await;
        let other = sender.clone();
        let second = spawn(async move { other.send_when_free(3).await });
        yield_now().await;

        assert_eq!(receiver.try_recv(), Some(1));
        drop(first);

        assert_eq!(second.await, Ok(Ok(())));
        assert_eq!((receiver.try_recv(), receiver.try_recv()), (Some(3), None));
    });
}

#[test]
fn a_dropped_lock_call_passes_the_lock_on() {
    for is_woken in [false, true] {
        run(async move {
            let mutex = Rc::new(Mutex::new(()));
            let guard = mutex.lock().await;
            let first = waiting(mutex.lock()).await;
            let shared = mutex.clone();
            let second = spawn(async move { drop(shared.lock().await) });
            yield_now().await;

            if is_woken {
                drop(guard);
                drop(first);
            } else {
                drop(first);
                drop(guard);
            }

            assert_eq!(second.await, Ok(()));
            assert!(mutex.lock().now_or_never().is_some());
        });
    }
}

#[test]
fn a_dropped_waiter_passes_on_only_a_notification_for_one() {
    run(async {
        let notify = Notify::new();
        let first = waiting(notify.notified()).await;
        let second = waiting(notify.notified()).await;
        notify.notify_one();
        drop(first);
        drop(second);
        assert_eq!(notify.notified().now_or_never(), Some(()), "passed on, then stored");

        let waiter = waiting(notify.notified()).await;
        notify.notify_waiters();
        drop(waiter);
        assert_eq!(notify.notified().now_or_never(), None);
    });
}

#[test]
fn a_dropped_wait_for_a_change_does_not_mark_it_as_seen() {
    run(async {
        let (sender, mut receiver) = watch::channel(0_u8);
        let changed = waiting(receiver.changed()).await;
        sender.send(1);
        drop(changed);

        assert_eq!(receiver.changed().now_or_never(), Some(Ok(())));
    });
}

#[test]
fn a_borrowed_receiver_and_a_borrowed_join_handle_keep_their_results() {
    run(async {
        let (sender, mut receiver) = oneshot::channel::<u8>();
        let mut task = spawn(async move { sender.send(1) });
        let waits = (waiting(&mut receiver).await, waiting(&mut task).await);
        yield_now().await;
        drop(waits);

        assert_eq!(receiver.await, Ok(1));
        assert_eq!(task.await, Ok(Ok(())));
    });
}

#[test]
fn a_dropped_tick_is_not_used_up() {
    run(async {
        let mut ticks = interval(ms(10));
        let first = ticks.tick().await;
        let tick = waiting(ticks.tick()).await;
        sleep(ms(15)).await;
        drop(tick);

        assert_eq!(ticks.tick().await, first + ms(10));
    });
}

#[test]
fn a_borrowed_sleep_outlives_its_timeout() {
    run(async {
        let began = Instant::now();
        let mut long = sleep(ms(10));
        assert!(timeout(ms(4), &mut long).await.is_err());
        long.await;

        assert_eq!(began.elapsed(), ms(10));
    });
}

#[test]
fn select_drops_a_woken_loser_before_the_arm_runs() {
    run(async {
        let (winner, loser) = (Notify::new(), Notify::new());
        let selecting = waiting(async {
            select! {
                () = winner.notified() => loser.notified().now_or_never(),
                () = loser.notified() => None,
            }
        })
        .await;
        loser.notify_one();
        winner.notify_one();

        assert_eq!(selecting.await, Some(()));
    });
}

#[test]
fn a_shutdown_request_outlives_a_dropped_wait() {
    run(async {
        let wait = waiting(node::shutdown_requested()).await;
        Handle::current().shutdown(NodeId::HOST);
        drop(wait);

        assert_eq!(node::shutdown_requested().now_or_never(), Some(()));
    });
}
