//! A search of the crate `sim-calls` under `multi_thread`, where its calls overlap.
//!
//! Each defect here needs a switch within a poll, and has a twin without it.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use sim_calls::{Object, Oracle, Search, Token};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{self, Notify, Semaphore, mpsc, oneshot, watch};

use crate::outputs::{assert_has, assert_lacks, output_in};

#[derive(Copy, Clone, PartialEq, Eq)]
enum Version {
    Correct,
    Racy,
}

use Version::{Correct, Racy};

/// The racy one does not look at its flag again after it has registered a waker.
async fn event(object: &mut Object, version: Version) {
    object
        .handle("event", (AtomicBool::new(false), Mutex::new(Vec::<Waker>::new())))
        .on_threads()
        .op("set", async |(is_set, wakers), _| {
            is_set.store(true, SeqCst);
            wakers.lock().unwrap().drain(..).for_each(Waker::wake); // the wakers are taken
        })
        .op("wait", async move |(is_set, wakers), _| {
            poll_fn(|cx| {
                if is_set.load(SeqCst) {
                    return Poll::Ready(());
                }
                wakers.lock().unwrap().push(cx.waker().clone()); // the waker is registered
                if version == Correct && is_set.load(SeqCst) { Poll::Ready(()) } else { Poll::Pending }
            })
            .await
        });
}

/// The racy one loses an update.
async fn counter(object: &mut Object, version: Version) {
    object
        .handle("counter", (AtomicUsize::new(0), AtomicUsize::new(0)))
        .on_threads()
        .op("add", async move |(sum, expected), call| {
            let amount = call.choose(1..=3);
            expected.fetch_add(amount, SeqCst);
            match version {
                Correct => _ = sum.fetch_add(amount, SeqCst),
                Racy => sum.store(sum.load(SeqCst) + amount, SeqCst),
            }
        })
        .check("has the sum", async |(sum, expected)| sum.load(SeqCst) == expected.load(SeqCst));
}

/// The racy one unlocks between its look at the first value and its removal, and so delivers that value twice.
async fn queue(object: &mut Object, version: Version) {
    let received = Mutex::new(Vec::new());
    object
        .handle("queue", Mutex::new(VecDeque::<Token>::new()))
        .on_threads()
        .op("push", async |queue, call| queue.lock().unwrap().push_back(call.token()))
        .op("pop", async move |queue, _| {
            let first = queue.lock().unwrap().front().cloned();
            let removed = queue.lock().unwrap().pop_front();
            let token = if version == Racy { first } else { removed }?;

            let mut received = received.lock().unwrap();
            assert!(!received.contains(&token), "a value is delivered twice");
            received.push(token.clone());
            Some(token)
        });
}

/// The racy one copies its messages, and then clears them. That loses one which comes in between.
async fn mailbox(object: &mut Object, version: Version) {
    object.require_delivery();
    object
        .handle("mailbox", Mutex::new(Vec::<Token>::new()))
        .on_threads()
        .op("push", async |mailbox, call| mailbox.lock().unwrap().push(call.token()))
        .op("take_all", async move |mailbox, _| {
            let count = mailbox.lock().unwrap().len();
            let mut all = std::mem::take(&mut *mailbox.lock().unwrap());
            if version == Racy {
                all.truncate(count);
            }
            all
        })
        .receives();
}

async fn piped(object: &mut Object) {
    object.require_delivery();
    let (near, far) = object.pipe("near", "far");
    object.handle("writer", sync::Mutex::new(near)).on_threads().op("send", async |near, call| {
        let mut near = near.lock().await;
        near.write_all(&call.bytes()).await?;
        near.flush().await
    });
    object
        .handle("reader", far)
        .on_threads()
        .op_mut("read", async |far, call| {
            let mut buffer = vec![0; 5_000];
            far.read(&mut buffer).await.map(|count| call.received(&buffer[..count]))
        })
        .receives();
}

/// The racy one tests its flag, and then sets it.
async fn try_lock(object: &mut Object, version: Version) {
    object.limit_holders(1);
    object.handle("lock", AtomicBool::new(false)).on_threads().op(
        "try_lock",
        async move |is_locked, call| {
            let was_locked = match version {
                Correct => is_locked.swap(true, SeqCst),
                Racy => is_locked.load(SeqCst),
            };
            if !was_locked {
                is_locked.store(true, SeqCst);
                call.hold(()).await;
                is_locked.store(false, SeqCst);
            }
        },
    );
}

/// The racy one takes its locks in both orders.
async fn accounts(object: &mut Object, version: Version) {
    let accounts = [Mutex::new(()), Mutex::new(())];
    object.handle("accounts", accounts).on_threads().op("transfer", async move |accounts, call| {
        let from = call.choose(0..2);
        let first = if version == Racy { from } else { 0 };
        let _first = accounts[first].lock().unwrap();
        let _second = accounts[1 - first].lock().unwrap();
    });
}

/// The racy one misses a release between its attempt and its wait. No poll ends that wait.
async fn notified_lock(object: &mut Object, version: Version) {
    object
        .handle("lock", (AtomicBool::new(false), Notify::new()))
        .on_threads()
        .op("lock", async move |(is_locked, released), call| {
            loop {
                let early = released.notified();
                if !is_locked.swap(true, SeqCst) {
                    break;
                }
                if version == Racy { released.notified().await } else { early.await }
            }
            call.hold(()).await;
            is_locked.store(false, SeqCst);
            released.notify_waiters();
        })
        .must_end();
}

/// Each call of `work` starts a task, and the racy ones can be within their section together.
async fn spawner(object: &mut Object, version: Version) {
    let state = Arc::new((Mutex::new(()), AtomicUsize::new(0)));
    object.handle("spawner", state).on_threads().op("work", async move |state, _| {
        let state = state.clone();
        drop(tokio::spawn(async move {
            let _guard = if version == Correct { Some(state.0.lock().unwrap()) } else { None };
            assert_eq!(state.1.fetch_add(1, SeqCst), 0, "two tasks are in the section");
            state.1.fetch_sub(1, SeqCst);
        }));
    });
}

async fn channel(object: &mut Object) {
    let (tx, rx) = mpsc::channel(object.choose("capacity", 1..=2));
    object
        .handle("tx", tx)
        .on_threads()
        .cloned()
        .op("send", async |tx, call| tx.send(call.token()).await)
        .op("reserve", async |tx, call| call.hold(tx.reserve().await).await)
        .op("downgrade", async |tx, call| call.keep("weak", tx.downgrade()));
    object.kind::<mpsc::WeakSender<Token>>("weak").on_threads();
    object.handle("rx", rx).on_threads().op_mut("recv", async |rx, _| rx.recv().await);
}

async fn one_value(object: &mut Object) {
    let (tx, rx) = oneshot::channel();
    object.handle("tx", tx).on_threads().op_once("send", async |tx, call| tx.send(call.token()));
    object.handle("rx", rx).on_threads().op_once("recv", async |rx, _| rx.await);
}

async fn watched(object: &mut Object) {
    let (tx, rx) = watch::channel(0);
    object.handle("tx", tx).on_threads().op("send", async |tx, call| tx.send(call.choose(1..=2)));
    object.handle("rx", rx).on_threads().cloned().op_mut("changed", async |rx, _| rx.changed().await);
}

async fn semaphore(object: &mut Object) {
    object.limit_holders(2);
    object
        .handle("semaphore", Semaphore::new(2))
        .on_threads()
        .op("acquire", async |semaphore, call| {
            let permits = call.choose(1..=2);
            call.hold_units(semaphore.acquire_many(permits).await, permits as usize).await;
        })
        .must_end()
        .check("has its permits", async |semaphore| semaphore.available_permits() == 2);
}

/// Its futures and its guards are not `Send`.
async fn lock(object: &mut Object) {
    object.limit_holders(3);
    object
        .handle("lock", sync::RwLock::with_max_readers((), 3))
        .on_threads()
        .op("read", async |lock, call| call.hold(Rc::new(lock.read().await)).await)
        .must_end()
        .op("write", async |lock, call| call.hold_units(Rc::new(lock.write().await), 3).await)
        .must_end();
}

/// It answers after about as long as the oracles wait for rest, so its task and their polls meet.
async fn slow_actor(object: &mut Object) {
    let delay = Duration::from_millis(object.choose("delay", [0, 1, 1_005, 1_006, 1_007, 1_008]));
    let (tx, mut requests) = mpsc::channel::<oneshot::Sender<()>>(1);
    tokio::spawn(async move {
        while let Some(reply) = requests.recv().await {
            tokio::time::sleep(delay).await;
            _ = reply.send(());
        }
    });
    object
        .handle("actor", tx)
        .on_threads()
        .op("ask", async |actor, _| {
            let (reply, answer) = oneshot::channel();
            actor.send(reply).await.ok()?;
            answer.await.ok()
        })
        .must_end();
}

/// A periodic task settles its debts, but only after the second for which a short rest waits.
async fn debtor(object: &mut Object) {
    let debts = Arc::new(AtomicUsize::new(0));
    let weak = Arc::downgrade(&debts);
    tokio::spawn(async move {
        for tick in 1.. {
            tokio::time::sleep(Duration::from_millis(500)).await;
            let Some(debts) = weak.upgrade() else { break };
            if tick % 20 == 0 {
                debts.store(0, SeqCst);
            }
        }
    });
    object
        .handle("debtor", debts)
        .on_threads()
        .op("borrow", async |debts, call| debts.fetch_add(usize::from(call.choose(0..20) == 0), SeqCst))
        .op("wait", async |_, _| std::future::pending::<()>().await)
        .check("is settled", async |debts| debts.load(SeqCst) == 0);
}

const OVERLAP: &str = "
    in parallel, on thread A:
    call 1: event.wait()
    in parallel, on thread B:
    call 2: event.set()";

/// Another test runs each of these, and reads its output.
mod bodies {
    use super::*;

    macro_rules! racy {
        ($($object:ident),*) => {$(
            #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[ignore = "it fails"]
            async fn $object() {
                Search::new(async |object| super::$object(object, Racy).await).await;
            }
        )*};
    }
    racy!(event, counter, queue, mailbox, try_lock, accounts, notified_lock, spawner);

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "it fails"]
    async fn replay() {
        Search::new(async |object| super::event(object, Racy).await).replay(OVERLAP).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
    #[ignore = "it fails"]
    async fn panic_after_a_choice() {
        let declaration = async |object: &mut Object| {
            object
                .handle("it", ())
                .on_threads()
                .op("pick", async |(), call| assert_eq!(call.choose(1..=2), 1));
        };
        Search::new(declaration).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 4)]
    #[ignore = "only its output shows what it has checked"]
    async fn periodic() {
        Search::new(debtor).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 2)]
    #[ignore = "only its output shows what it has checked"]
    async fn passes() {
        let declaration = async |object: &mut Object| {
            object.require_sequential_order();
            semaphore(object).await;
        };
        Search::new(declaration).without(Oracle::SecondCall).await;
    }
}

fn output_of(body: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(Path::new("."), &format!("calls_on_threads::bodies::{body}"), variables, passes)
}

/// The line of this file that ends with the comment `mark`.
fn line(mark: &str) -> String {
    let lines = include_str!("calls_on_threads.rs").lines();
    let (number, _) = (1..).zip(lines).find(|(_, line)| line.ends_with(&format!("// {mark}"))).expect(mark);
    format!("calls_on_threads.rs:{number}")
}

#[track_caller]
fn assert_finds(body: &str, failure: &str) {
    assert_has(&output_of(body, &[], false), &[failure, "in parallel, on thread"]);
}

#[test]
fn a_wake_up_that_is_lost_before_the_registration_is_found() {
    assert_finds("event", "failure: lost wake-up: wait\n");
}

#[test]
fn a_lost_wake_up_that_no_poll_cures_is_found() {
    assert_finds("notified_lock", "failure: never ends: lock\n");
}

#[test]
fn a_lost_update_is_found() {
    assert_finds("counter", "failure: check: has the sum\n");
}

#[test]
fn a_seed_with_its_log_is_the_same_run() {
    let found = output_of("counter", &[], false);
    let seed = found.split_once("SIM_SEED=").and_then(|(_, rest)| rest.split(' ').next()).expect(&found);

    let logged = output_of("counter", &[("SIM_SEED", seed), ("SIM_LOGS", "1")], false);
    assert_has(&logged, &["failure: check: has the sum\n"]);
    assert_lacks(&logged, &["a new sequence:"]);
}

#[test]
fn a_value_that_is_delivered_twice_is_found() {
    assert_finds("queue", "a value is delivered twice");
}

#[test]
fn a_message_that_a_race_loses_is_found() {
    assert_finds("mailbox", "failure: not delivered: push\n");
}

#[test]
fn two_holders_of_a_lock_are_found() {
    assert_finds("try_lock", "failure: too many holders\n");
}

#[test]
fn a_panic_on_a_worker_is_found() {
    assert_has(&output_of("spawner", &[], false), &["failure: panic: ", "two tasks are in the section"]);
}

#[test]
fn a_deadlock_within_polls_has_its_story_with_the_arguments_of_the_blocked_calls() {
    let output = output_of("accounts", &[], false);
    assert_has(&output, &["failure: hung\n"]);
    for call in ["transfer(0)", "transfer(1)"] {
        let is_blocked = |line: &str| line.contains(call) && line.contains("the thread is blocked");
        assert!(output.lines().any(is_blocked), "{output}");
    }
}

#[test]
fn a_call_that_panics_has_its_arguments() {
    let output = output_of("panic_after_a_choice", &[], false);
    assert!(output.lines().any(|line| line.contains("it.pick(2)") && line.contains("// panics")), "{output}");
}

#[test]
fn a_story_is_replayed_with_the_switches_of_each_seed_and_the_report_names_both_sides() {
    let output = output_of("replay", &[], false);
    let (story, race) = output.split_once("race: ").expect(&output);
    assert_has(story, &["in parallel, on thread A:\n    call 1: event.wait()  // waits", "lost wake-up"]);
    assert_has(
        race,
        &["`calls A`", "`calls B`", &line("the wakers are taken"), &line("the waker is registered")],
    );
}

#[test]
fn a_pass_has_the_sequences_of_all_seeds_and_names_its_oracles_in_each_kind_of_node() {
    for kind in ["task", "process"] {
        let output = output_of("passes", &[("SIM_TOKIO", kind)], true);
        let parts = [
            "20 sequences without a new failure",
            "steps in parallel: ",
            "oracles on threads: lost wake-up, no rest, ",
            "not on threads: token lost, no sequential order",
            "not covered: the sequential order",
        ];
        assert_has(&output, &parts);
        assert_lacks(&output, &["second call", "not covered: steps in parallel", "sim-calls totals"]);
        assert_eq!(output.matches("oracles on threads").count(), 1, "{output}");
    }
}

/// So each of them needs a switch within a poll.
#[test]
fn the_same_declarations_pass_on_one_thread() {
    Search::new(async |object| event(object, Racy).await).sequences(200).run();
    Search::new(async |object| counter(object, Racy).await).sequences(200).run();
    Search::new(async |object| queue(object, Racy).await).sequences(200).run();
    Search::new(async |object| try_lock(object, Racy).await).sequences(200).run();
    Search::new(async |object| accounts(object, Racy).await).sequences(200).run();
    Search::new(async |object| notified_lock(object, Racy).await).sequences(200).run();
    Search::new(async |object| spawner(object, Racy).await).sequences(200).run();
    Search::new(channel).sequences(200).run();
    Search::new(one_value).sequences(200).run();
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 15)]
async fn the_correct_twins_pass() {
    Search::new(async |object| event(object, Correct).await).await;
    Search::new(async |object| counter(object, Correct).await).await;
    Search::new(async |object| queue(object, Correct).await).await;
    Search::new(async |object| try_lock(object, Correct).await).await;
    Search::new(async |object| accounts(object, Correct).await).await;
    Search::new(async |object| notified_lock(object, Correct).await).await;
    Search::new(async |object| spawner(object, Correct).await).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 15)]
async fn messages_in_parallel_have_no_order_and_are_delivered() {
    Search::new(async |object| mailbox(object, Correct).await).await;
    Search::new(piped).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 15)]
async fn the_channels_and_locks_of_tokio_pass() {
    Search::new(channel).await;
    Search::new(one_value).await;
    Search::new(watched).await;
    Search::new(semaphore).await;
    Search::new(lock).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 15)]
async fn a_task_that_runs_beside_the_poll_of_an_oracle_is_no_lost_wake_up() {
    Search::new(slow_actor).await;
}

#[test]
fn beside_a_periodic_task_a_seed_runs_its_sequences_and_a_false_check_gets_time() {
    let output = output_of("periodic", &[], true);
    assert_has(&output, &["not covered: the second call beside a periodic task"]);

    // Each of its four seeds has ten, unless it has spent its budget before the last ones.
    let sequences = output.lines().find_map(|line| line.strip_suffix(" sequences without a new failure"));
    assert!((34..=40).contains(&sequences.expect(&output).parse::<u32>().unwrap()), "{output}");
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 10)]
async fn the_search_goes_on_with_new_threads_after_a_known_failure() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).on_threads().op("pick", async |(), call| match call.choose(0..30) {
            0 => panic!("a known panic"),
            1 => loop {
                std::thread::park();
            },
            _ => {}
        });
    };
    Search::new(declaration).known_failure("a known panic").known_failure("hung").await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
#[should_panic(expected = "add `.on_threads()` before the operations of `cell`")]
async fn a_handle_without_the_bounds_is_refused() {
    Search::new(async |object| _ = object.handle("cell", Rc::new(())).op("read", async |_, _| ())).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
#[should_panic(expected = "a kept handle needs a declaration")]
async fn a_kept_handle_without_the_bounds_is_refused() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).on_threads().op("make", async |(), call| call.keep("cell", Rc::new(())));
    };
    Search::new(declaration).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
#[should_panic(expected = "`cancel call 1` cannot run in parallel on thread B")]
async fn a_story_cannot_move_a_future_to_another_thread() {
    let story = "call 1: event.wait() \n in parallel, on thread B: \n cancel call 1";
    Search::new(async |object| event(object, Correct).await).replay(story).await;
}

#[test]
#[should_panic(expected = "`in parallel, on thread A:` needs a test with")]
fn a_story_with_threads_does_not_pass_without_them() {
    Search::new(async |object| event(object, Racy).await).replay(OVERLAP).run();
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
#[should_panic(expected = "the task has no answer")]
async fn the_panic_of_a_task_is_told_in_place_of_the_thread_that_it_blocks() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).on_threads().op("ask", async |(), _| {
            let (reply, answer) = std::sync::mpsc::channel::<()>();
            drop(tokio::spawn(async { panic!("the task has no answer") }));
            (answer.recv(), reply).0
        });
    };
    Search::new(declaration).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 3)]
async fn a_call_that_panics_on_purpose_ends() {
    let declaration = async |object: &mut Object| {
        tokio::spawn(tokio::task::yield_now()).await.unwrap();
        object
            .handle("it", ())
            .on_threads()
            .op_mut("load", async |(), _| -> () { std::panic::resume_unwind(Box::new("the loader fails")) })
            .must_end()
            .check("is usable", async |()| true);
    };
    Search::new(declaration).await;
}

/// Six steps, and three of each thread, stay below its limit.
async fn limited(object: &mut Object) {
    let count = async |calls: &AtomicUsize, _| assert!(calls.fetch_add(1, SeqCst) < 15, "a sixteenth call");
    object.handle("it", AtomicUsize::new(0)).on_threads().op("count", count);
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 10)]
async fn a_sequence_is_short() {
    Search::new(limited).await;
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 3)]
#[should_panic(expected = "a sixteenth call")]
async fn steps_makes_it_longer() {
    Search::new(limited).steps(100).await;
}
