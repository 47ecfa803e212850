//! Objects with timers, tasks and threads.

use std::cell::Cell;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use sim_calls::{Object, Oracle, Search, Token};
use tokio::sync::{Notify, Semaphore, mpsc, oneshot};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::{kinds, report, run_test, steps};

const SEQUENCES: u64 = 300;
const SECOND: Duration = Duration::from_secs(1);

/// How an actor spends the time between a request and its answer.
#[derive(Copy, Clone, Debug)]
enum Work {
    None,
    Yields,
    Sleeps(Duration),
    /// It answers at the next tick of a task that never ends.
    Ticks(Duration),
    Job,
}

type Request = (Token, oneshot::Sender<Token>);

/// `answer` ends each request.
fn actor(work: Work, answer: fn(Request)) -> Search {
    let declaration = async move |object: &mut Object| {
        let (tx, mut requests) = mpsc::channel::<Request>(1);
        let tick = Arc::new(Notify::new());
        if let Work::Ticks(period) = work {
            let tick = tick.clone();
            tokio::spawn(async move {
                loop {
                    sleep(period).await;
                    tick.notify_waiters();
                }
            });
        }
        tokio::spawn(async move {
            while let Some(request) = requests.recv().await {
                match work {
                    Work::None => {}
                    Work::Yields => yield_now().await,
                    Work::Sleeps(time) => sleep(time).await,
                    Work::Ticks(_) => tick.notified().await,
                    Work::Job => tokio::task::spawn_blocking(|| ()).await.unwrap(),
                }
                answer(request);
            }
        });

        object
            .handle("actor", tx)
            .cloned()
            .op("ask", async |actor, call| {
                let (reply, answer) = oneshot::channel();
                actor.send((call.token(), reply)).await.ok()?;
                answer.await.ok()
            })
            .must_end()
            .check("an empty mailbox", async |actor| actor.capacity() == 1);
    };
    Search::new(declaration).sequences(SEQUENCES)
}

fn answer((token, reply): Request) {
    let _ = reply.send(token);
}

fn answer_or_panic((token, reply): Request) {
    reply.send(token).expect("the caller waits");
}

#[test]
fn correct_actors_pass_however_they_work() {
    let slow = [Work::Sleeps(600 * SECOND), Work::Ticks(SECOND / 10), Work::Ticks(30 * SECOND), Work::Job];
    for work in [Work::None, Work::Yields, Work::Sleeps(SECOND / 200)].into_iter().chain(slow) {
        actor(work, answer).sequences(100).run();
    }
}

#[test]
fn the_panic_of_a_task_fails_its_sequence() {
    let report = report(actor(Work::Yields, answer_or_panic));
    assert!(report.contains("the caller waits"), "{report}");
    assert_eq!(steps(&report), ["call 1: actor.ask()", "cancel call 1"]);
}

#[test]
fn a_task_may_panic_without_that_oracle_or_with_resume_unwind() {
    actor(Work::Yields, answer_or_panic).without(Oracle::Panic).run();
    actor(Work::Yields, |_| std::panic::resume_unwind(Box::new(()))).run();
}

#[test]
fn a_forgotten_request_never_ends_beside_a_periodic_task() {
    let report = report(actor(Work::Ticks(SECOND / 10), std::mem::forget).sequences(10));
    assert_eq!(kinds(&report), ["never ends: ask"]);
    assert_eq!(steps(&report), ["call 1: actor.ask()"]);
    assert!(report.contains("beside a periodic task, the oracle has waited only"), "{report}");
}

#[test]
fn calls_that_timers_end_raise_no_alarm() {
    // It polls for its condition.
    let polling = async |object: &mut Object| {
        object.handle("flag", Cell::new(false)).op("set", async |flag, _| flag.set(true)).op(
            "wait",
            async |flag, _| {
                while !flag.get() {
                    sleep(SECOND / 2).await;
                }
            },
        );
    };
    // One of two equal calls gets the item, long after the last step.
    let delayed = async |object: &mut Object| {
        object
            .handle("queue", Arc::new(Semaphore::new(0)))
            .op("put later", async |queue, call| {
                let queue = queue.clone();
                let delay = SECOND * call.choose([1, 2, 60]);
                drop(tokio::spawn(async move {
                    sleep(delay).await;
                    queue.add_permits(1);
                }));
            })
            .op("take", async |queue, _| queue.acquire().await.unwrap().forget());
    };
    let limited = async |object: &mut Object| {
        object
            .handle("it", ())
            .op("wait", async |(), _| timeout(30 * SECOND, pending::<()>()).await)
            .must_end();
    };
    Search::new(polling).sequences(50).run();
    Search::new(delayed).sequences(SEQUENCES).run();
    Search::new(limited).sequences(SEQUENCES).run();
}

#[test]
fn a_long_timer_beside_a_quick_periodic_task_ends_its_call() {
    let declaration = async |object: &mut Object| {
        tokio::spawn(async {
            loop {
                sleep(SECOND / 100).await;
            }
        });
        object.handle("it", ()).op("wait", async |(), _| sleep(30 * SECOND).await).must_end();
    };
    Search::new(declaration).sequences(3).steps(2).run();
}

#[test]
fn a_timeout_does_not_hide_a_lost_wake_up() {
    let declaration = async |object: &mut Object| {
        object.handle("flag", Cell::new(false)).op("set", async |flag, _| flag.set(true)).op(
            "wait",
            async |flag, _| {
                let is_set = std::future::poll_fn(|_| {
                    if flag.get() { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
                });
                timeout(30 * SECOND, is_set).await
            },
        );
    };
    assert_eq!(
        kinds(&report(Search::new(declaration).sequences(SEQUENCES))),
        ["lost wake-up: wait, after set"]
    );
}

#[test]
fn a_lost_wake_up_before_a_further_wait_is_not_cured_by_its_oracle() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("call", async |(), _| {
            let mut was_polled = false;
            let forgets = |_: &mut std::task::Context<'_>| match std::mem::replace(&mut was_polled, true) {
                true => std::task::Poll::Ready(()),
                false => std::task::Poll::Pending,
            };
            std::future::poll_fn(forgets).await;
            tokio::spawn(yield_now()).await.unwrap();
        });
    };
    assert_eq!(kinds(&report(Search::new(declaration).sequences(20))), ["lost wake-up: call"]);
}

#[test]
fn a_timer_just_after_the_rest_is_no_lost_wake_up() {
    let declaration = async |object: &mut Object| {
        tokio::spawn(pending::<()>());
        object.handle("it", ()).op("sleep", async |(), call| {
            sleep(Duration::from_millis(call.choose(995..1_020))).await;
        });
    };
    Search::new(declaration).sequences(2_000).run();
}

#[test]
fn a_bug_that_needs_time_between_calls_is_found() {
    let declaration = async |object: &mut Object| {
        let made = tokio::time::Instant::now();
        object
            .handle("lease", made)
            .op("use", async |made, _| assert!(made.elapsed() < 5 * SECOND, "expired"));
    };
    let report = report(Search::new(declaration).sequences(SEQUENCES));
    assert_eq!(steps(&report), ["wait 10 s", "call 1: lease.use()"]);
}

#[test]
fn a_failure_that_depends_on_select_is_shrunk() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("other", async |(), _| ()).op("race", async |(), _| {
            tokio::select! {
                () = async {} => {}
                () = async {} => panic!("the second branch"),
            }
        });
    };
    // Ten tries of a candidate miss it once in a thousand times.
    assert!(steps(&report(Search::new(declaration).sequences(SEQUENCES))).len() <= 2);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the object uses a real thread")]
fn a_call_that_waits_for_a_thread_is_no_failure_and_no_pass() {
    let declaration = async |object: &mut Object| {
        let operation = async |_: &(), _| {
            let (done, wait) = oneshot::channel();
            std::thread::spawn(|| {
                std::thread::sleep(Duration::from_millis(5));
                done.send(())
            });
            wait.await
        };
        object.handle("it", ()).op("compute", operation).must_end();
    };
    let report = report(Search::new(declaration).sequences(20).steps(3));
    assert!(report.starts_with("not a pass: ") && kinds(&report).is_empty(), "{report}");
}

#[test]
#[ignore = "`tasks_that_wake_each_other_for_ever_hang` runs it"]
fn never_idle() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("start", async |(), _| {
            drop(tokio::spawn(async {
                loop {
                    yield_now().await;
                }
            }));
        });
    };
    Search::new(declaration).sequences(3).steps(2).run();
}

#[test]
fn tasks_that_wake_each_other_for_ever_hang() {
    let (passes, output) = run_test("tasks::never_idle", &[("SIM_HUNG_AFTER", "1")]);
    assert!(!passes && output.contains(": hung: background tasks"), "{output}");
}

#[test]
fn a_failure_that_earlier_sequences_cause_says_so() {
    static OBJECTS: AtomicU32 = AtomicU32::new(0);
    let declaration = async |object: &mut Object| {
        assert_ne!(OBJECTS.fetch_add(1, Ordering::Relaxed), 20);
        object.handle("it", ()).op("a", async |(), _| ());
    };
    let report = report(Search::new(declaration).sequences(SEQUENCES));
    assert!(report.contains("note: replays pass"), "{report}");
}

#[tokio::test]
#[should_panic(expected = "the caller waits")]
async fn an_async_test_awaits_its_search() {
    actor(Work::None, answer_or_panic).await;
}
