use std::future::pending;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use async_singleflight::UnaryGroup;
use eyeball::{Observable, SharedObservable};
use leaky_bucket::RateLimiter;

use crate::stress::{Task, race};

fn shared<T>(value: T) -> (Arc<T>, Arc<T>) {
    let value = Arc::new(value);
    (value.clone(), value)
}

/// A fast path that fails writes back the state that it has read, which may be the zero of another thread's critical section.
#[test]
fn leaky_bucket_loses_its_tokens() {
    let limiter =
        || RateLimiter::builder().fair(false).max(3).initial(2).interval(Duration::from_secs(3600)).build();
    let refused = |limiter: &mut Arc<RateLimiter>| assert!(!limiter.try_acquire(3));
    race(|| shared(limiter()), refused, refused, |limiter, _| !limiter.try_acquire(1));
}

/// A leader that has finished removes the entry of its key, which by then belongs to the next leader.
#[test]
fn singleflight_runs_two_computations() {
    type Flights = Arc<(UnaryGroup<u8, ()>, AtomicU32)>;
    let endless = |flights: Flights| {
        Task::new(async move {
            let computation = async {
                flights.1.fetch_add(1, SeqCst);
                pending().await
            };
            flights.0.work(&0, computation).await
        })
    };
    race(
        || {
            let (flights, of_first): (Flights, _) = shared((UnaryGroup::new(), AtomicU32::new(0)));
            let first = Task::new(async move { of_first.0.work(&0, async {}).await });
            (first, (endless(flights.clone()), flights))
        },
        Task::poll,
        |(second, _)| second.poll(),
        |mut first, (mut second, flights)| {
            first.sleeps();
            second.sleeps();
            first.sleeps();
            let mut third = endless(flights.clone());
            third.sleeps() && flights.1.load(SeqCst) == 2
        },
    );
}

/// Each of the last two clones sees the other, so neither closes the observable.
#[test]
fn eyeball_is_never_closed() {
    race(
        || {
            let first = SharedObservable::new(0);
            let mut subscriber = first.subscribe();
            let next = Task::waiting(async move { subscriber.next().await });
            ((Some(first.clone()), next), Some(first))
        },
        |(clone, _)| *clone = None,
        |first| *first = None,
        |(_, mut next), _| next.sleeps(),
    );
}

/// The last item leaves between the waiter's look at the queue and its subscription.
#[test]
fn deadqueue_sleeps_on_an_empty_queue() {
    race(
        || {
            let (queue, of_waiter) = shared(deadqueue::unlimited::Queue::from_iter([1]));
            (Task::new(async move { of_waiter.wait_empty().await }), queue)
        },
        Task::poll,
        |queue| assert_eq!(queue.try_pop(), Some(1)),
        |mut waiter, _| waiter.sleeps(),
    );
}

/// The observable closes between the subscriber's look at its version and the registration of the waker.
#[test]
fn eyeball_subscriber_misses_the_close() {
    race(
        || {
            let observable = Observable::new(0);
            let mut subscriber = Observable::subscribe(&observable);
            (Task::new(async move { subscriber.next().await }), Some(observable))
        },
        Task::poll,
        |observable| *observable = None,
        |mut next, _| next.sleeps(),
    );
}

/// A cancelled leader lets the next one begin before it drops its own computation.
#[test]
fn singleflight_begins_before_the_cancelled_computation_is_gone() {
    type Flights = Arc<(UnaryGroup<u8, bool>, tokio::sync::Mutex<()>)>;
    race(
        || {
            let (flights, of_leader): (Flights, _) = shared(Default::default());
            let leader = Task::waiting(async move {
                let computation = async {
                    let _running = of_leader.1.lock().await;
                    pending().await
                };
                of_leader.0.work(&0, computation).await
            });
            let next =
                Task::new(async move { flights.0.work(&0, async { flights.1.try_lock().is_err() }).await });
            (Some(leader), next)
        },
        |leader| *leader = None,
        Task::poll,
        |_, next| next.output == Some(true),
    );
}

/// `close` empties the queue between the permit of `get` and its `pop`.
#[test]
fn deadpool_panics_in_get() {
    race(
        || {
            let pool = deadpool::unmanaged::Pool::from([1]);
            let of_task = pool.clone();
            ((Task::new(async move { of_task.get().await.is_ok() }), false), pool)
        },
        |(get, has_panicked)| *has_panicked = catch_unwind(AssertUnwindSafe(|| get.poll())).is_err(),
        |pool| pool.close(),
        |(_, has_panicked), _| has_panicked,
    );
}

/// `close` changes the state without the lock, under which `wake_all` expects it to stay.
#[test]
fn maitake_panics_in_wake_all() {
    race(
        || {
            let (queue, of_closer) = shared(maitake_sync::WaitQueue::new());
            let waiter = Task::waiting(queue.wait_owned());
            ((queue, false), (of_closer, waiter))
        },
        |(queue, has_panicked)| *has_panicked = catch_unwind(AssertUnwindSafe(|| queue.wake_all())).is_err(),
        |(queue, _)| queue.close(),
        |(_, has_panicked), _| has_panicked,
    );
}
