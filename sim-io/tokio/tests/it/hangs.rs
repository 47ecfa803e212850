//! The report of a hang names the lines at which tasks wait, and states a cause only where it has evidence.

mod controls;
mod evidence;
mod executors;

use std::future::{pending, poll_fn};
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use sim_tokio::{Category, Scenario, Simulation, cancellable, on_tokio, on_tokio_task};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, Notify, Semaphore, mpsc, oneshot};
use tokio::task::{JoinSet, LocalSet, spawn_blocking, spawn_local, yield_now};
use tokio::time::{sleep, timeout};

use crate::outputs::output_in;

const MS: Duration = Duration::from_millis(1);

type Program = fn() -> BoxFuture<'static, ()>;

fn in_task(program: Program) -> Simulation {
    Simulation::new("task").workloads(1, move |_| on_tokio_task(program()))
}

fn in_process(program: Program) -> Simulation {
    Simulation::new("process").workloads(1, move |_| on_tokio(program()))
}

fn spawned(task: impl Future<Output = ()> + Send + 'static) -> BoxFuture<'static, ()> {
    async { tokio::spawn(task).await.unwrap() }.boxed()
}

/// The line of this file that ends with the comment `mark`.
fn line(mark: &str) -> String {
    let comment = format!("// {mark}");
    let number =
        include_str!("hangs.rs").lines().position(|line| line.ends_with(&comment)).expect("a line has it");
    format!("hangs.rs:{}", number + 1)
}

#[track_caller]
fn output_of(failing_body: &str, variables: &[(&str, &str)]) -> String {
    output_in(Path::new("."), &format!("hangs::bodies::{failing_body}"), variables, false)
}

#[track_caller]
fn report(simulation: &Simulation, seed: u64) -> String {
    let report = simulation.run_seed(seed);
    let failure = report.findings.first().expect("the run hangs");
    assert_eq!(failure.category, Category::Stuck, "{failure:?}");

    let text = failure.evidence.clone();
    assert!(!text.contains("different course"), "the examined run has another digest: {text}");
    assert!(!text.contains("sim-runtime/src") && !text.contains("tokio/src"), "{text}");
    text
}

/// In both kinds of node, with tokio's order and with others: the first line has `headline`, and each of `waits` has a line with the
/// words and with the marked line.
#[track_caller]
fn assert_report(program: Program, headline: &str, waits: &[(&str, &str)]) {
    for (simulation, seeds) in [(in_task(program), 1..=6), (in_process(program), 1..=2)] {
        for seed in seeds {
            let text = report(&simulation, seed);
            assert!(
                text.split_inclusive('\n').next().is_some_and(|first| first.contains(headline)),
                "seed {seed}: {text}"
            );
            for (words, mark) in waits {
                let is_there = text.lines().any(|it| it.contains(words) && it.contains(&line(mark)));
                assert!(is_there, "seed {seed} lacks `{words}` at {}: {text}", line(mark));
            }
        }
    }
}

async fn transfer(from: Arc<Mutex<()>>, to: Arc<Mutex<()>>) {
    let _from = from.lock().await;
    sleep(50 * MS).await;
    let _to = to.lock().await; // the second lock
}

async fn transfers_in_a_ring(accounts: usize) {
    let locks = Vec::from_iter((0..accounts).map(|_| Arc::<Mutex<()>>::default()));
    let transfers = (0..accounts).map(|at| transfer(locks[at].clone(), locks[(at + 1) % accounts].clone()));
    JoinSet::from_iter(transfers).join_all().await; // all transfers
}

#[sim_tokio::test]
fn tasks_that_wait_for_each_other_are_shown_with_what_they_hold() {
    let waits = [("holds it", "the second lock"), ("waits for a set of tasks", "all transfers")];
    assert_report(|| transfers_in_a_ring(2).boxed(), "2 tasks wait for each other", &waits);
    assert_report(|| transfers_in_a_ring(5).boxed(), "5 tasks wait for each other", &waits[..1]);

    let text = report(&in_task(|| transfers_in_a_ring(2).boxed()), 1);
    assert!(
        text.contains("hangs::transfer`) waits for a Mutex") && text.contains("task 2 holds it"),
        "{text}"
    );
    assert!(text.contains("since 5"), "{text}");
}

#[sim_tokio::test]
fn a_circle_is_found_behind_others_in_the_queue_of_a_lock() {
    async fn program() {
        let [one, other] = [(); 2].map(|()| Arc::<Mutex<()>>::default());
        let transfers =
            [transfer(one.clone(), other.clone()), transfer(other, one.clone())].map(tokio::spawn);
        sleep(25 * MS).await;
        for lock in [one.clone(), one] {
            tokio::spawn(async move { drop(lock.lock().await) });
        }
        futures::future::join_all(transfers).await;
    }
    assert_report(|| program().boxed(), "2 tasks wait for each other", &[("holds it", "the second lock")]);
}

#[sim_tokio::test]
fn a_kept_sender_is_named_with_its_holder() {
    async fn program() {
        let (_sender, mut inbox) = mpsc::channel::<u8>(1);
        let worker = tokio::spawn(async move {
            while inbox.recv().await.is_some() {} // the inbox
        });
        worker.await.unwrap(); // the worker
    }
    let waits = [("the main future holds the sender", "the inbox"), ("that is task 1", "the worker")];
    assert_report(|| program().boxed(), "2 tasks wait for each other", &waits);
}

#[sim_tokio::test]
fn a_kept_receiver_is_named_with_its_holder() {
    async fn program() {
        let (sender, _inbox) = mpsc::channel::<u8>(1);
        let watcher = async move { sender.closed().await }; // the closing
        tokio::spawn(watcher).await.unwrap();
    }
    let waits =
        [("waits for the closing of a channel", "the closing"), ("holds the receiver", "the closing")];
    assert_report(|| program().boxed(), "2 tasks wait for each other", &waits);
}

/// As the crate `want` does, which hyper's client uses.
#[sim_tokio::test]
fn a_future_that_wakes_the_waker_that_it_replaces_is_at_rest() {
    async fn program() {
        let mut stored = None::<Waker>;
        let wanted = poll_fn(|cx| {
            if !stored.as_ref().is_some_and(|stored| stored.will_wake(cx.waker())) {
                stored.replace(cx.waker().clone()).into_iter().for_each(Waker::wake); // the replacement
            }
            Poll::<()>::Pending
        });
        tokio::join!(wanted, sleep(MS));
    }
    assert_report(|| spawned(program()), "2 tasks wait", &[("task 1", "the replacement")]);
}

/// Waits for ever. `change` gets the stored waker and the current one if they differ.
async fn watch_waker(change: fn(&mut Option<Waker>, &Waker)) {
    let mut stored = None::<Waker>;
    poll_fn(|cx| {
        if !stored.as_ref().is_some_and(|stored| stored.will_wake(cx.waker())) {
            change(&mut stored, cx.waker()); // the change
        }
        Poll::<()>::Pending
    })
    .await;
}

fn wake_then_clone(stored: &mut Option<Waker>, new: &Waker) {
    stored.take().into_iter().for_each(Waker::wake);
    *stored = Some(new.clone());
}

#[sim_tokio::test]
fn the_other_ways_to_wake_a_replaced_waker_get_their_line_and_no_cause() {
    fn by_reference_then_clone(stored: &mut Option<Waker>, new: &Waker) {
        stored.iter().for_each(Waker::wake_by_ref);
        *stored = Some(new.clone());
    }
    fn clone_then_by_reference(stored: &mut Option<Waker>, new: &Waker) {
        stored.replace(new.clone()).iter().for_each(Waker::wake_by_ref);
    }

    let programs: [Program; 3] = [
        || spawned(watch_waker(wake_then_clone)),
        || spawned(watch_waker(by_reference_then_clone)),
        || spawned(watch_waker(clone_then_by_reference)),
    ];
    for program in programs {
        let text = report(&in_task(program), 1);
        assert!(text.starts_with("2 tasks wait\n") && text.contains(&line("the change")), "{text}");
    }
}

#[sim_tokio::test]
fn a_bystander_that_wakes_its_replaced_waker_does_not_hide_a_circle() {
    async fn program() {
        tokio::spawn(async { tokio::join!(watch_waker(wake_then_clone), sleep(MS)) });
        transfers_in_a_ring(2).await;
    }
    for simulation in [in_task(|| program().boxed()), in_process(|| program().boxed())] {
        let findings = simulation.run_seed(1).findings;
        let text = &findings.first().expect("the run hangs").evidence;
        assert!(text.contains("wait for each other"), "{text}");
    }
}

#[sim_tokio::test]
fn a_hang_that_needs_equal_wakers_says_why_it_has_no_view() {
    async fn program() {
        let mut stored = None::<Waker>;
        let mut wants_another = poll_fn(|cx| match stored.replace(cx.waker().clone()) {
            Some(before) if !before.will_wake(cx.waker()) => Poll::Ready(()),
            _ => Poll::Pending,
        });
        _ = futures::poll!(&mut wants_another);
        wants_another.await;
    }
    let text = report(&in_task(|| spawned(program())), 1);
    assert!(text.starts_with("the waiting tasks are not known") && text.contains("will_wake"), "{text}");
}

/// Two idle tasks hold each other's senders, and the main future holds the sender of a second branch. Neither is the cause.
#[sim_tokio::test]
fn a_leaked_permit_gets_its_line_and_no_cause() {
    async fn relay(mut inbox: mpsc::Receiver<u8>, _outbox: mpsc::Sender<u8>) {
        inbox.recv().await;
    }
    async fn program() {
        let [(to_one, one), (to_other, other)] = [(); 2].map(|()| mpsc::channel(1));
        drop([relay(one, to_other), relay(other, to_one)].map(tokio::spawn));

        let permits = Semaphore::new(1);
        permits.acquire().await.unwrap().forget();
        let (_stop, stopped) = oneshot::channel::<()>();
        let user = async move {
            let acquire = async { drop(permits.acquire().await) }; // the permit
            tokio::select! { () = acquire.boxed() => {}, _ = stopped => {} }
        };
        tokio::spawn(user).await.unwrap();
    }
    assert_report(|| program().boxed(), "4 tasks wait\n", &[("a permit of a Semaphore", "the permit")]);
}

#[derive(Default)]
struct Flag(std::sync::Mutex<(bool, Option<Waker>)>);

impl Flag {
    async fn wait(&self) {
        poll_fn(|cx| {
            let mut state = self.0.lock().unwrap();
            state.1 = Some(cx.waker().clone());
            if state.0 { Poll::Ready(()) } else { Poll::Pending }
        })
        .await // the flag
    }
}

/// The bug is that it wakes nobody.
async fn wait_for_flag(is_set: bool, in_main: bool) {
    let flag = Arc::<Flag>::default();
    let of_setter = flag.clone();
    tokio::spawn(async move {
        sleep(50 * MS).await;
        of_setter.0.lock().unwrap().0 = is_set;
    });

    let waiter = async move {
        flag.wait().await;
        if in_main {
            Notify::new().notified().await
        }
    };
    if in_main { waiter.await } else { tokio::spawn(waiter).await.unwrap() }
}

#[sim_tokio::test]
fn a_lost_wake_is_shown_by_one_more_poll() {
    let waits = [("waits for a wake", "the flag")];
    assert_report(|| wait_for_flag(true, false).boxed(), "lost wake-up: task 2", &waits);
    assert_report(|| wait_for_flag(false, false).boxed(), "2 tasks wait\n", &waits);
    assert_report(|| wait_for_flag(true, true).boxed(), "lost wake-up: the main future", &waits);
    assert_report(|| wait_for_flag(false, true).boxed(), "1 task waits", &waits);
}

#[sim_tokio::test]
fn a_missing_waker_is_no_cause() {
    assert_report(|| pending().boxed(), "1 task waits", &[]);
    assert!(report(&in_task(|| pending().boxed()), 1).contains("has not cloned its waker"));

    async fn after_a_sleep() {
        sleep(MS).await; // the last clone
        pending().await
    }
    let text = report(&in_task(|| after_a_sleep().boxed()), 1);
    assert!(text.contains("it made the last one at ") && text.contains(&line("the last clone")), "{text}");
}

async fn futurelock(drops_first: bool) {
    let lock = Arc::new(Mutex::new(()));
    let guard = lock.clone().lock_owned().await;
    tokio::spawn(async move {
        sleep(50 * MS).await;
        if drops_first { std::mem::forget(guard) } else { drop(guard) }
    });

    let mut first = Box::pin(async { drop(lock.lock().await) }); // the first future
    tokio::select! {
        () = &mut first => {}
        () = sleep(MS) => {}
    }
    if drops_first {
        drop(first);
    }
    drop(lock.lock().await); // the lock again
}

#[sim_tokio::test]
fn a_future_that_was_given_a_lock_and_is_not_polled_is_a_futurelock() {
    let waits = [("waits for a Mutex", "the lock again"), ("was woken at", "the first future")];
    assert_report(|| futurelock(false).boxed(), "futurelock: the main future", &waits);
    assert_report(|| spawned(futurelock(false)), "futurelock: task 1", &waits);
    assert_report(|| futurelock(true).boxed(), "1 task waits", &waits[..1]);
}

#[sim_tokio::test]
fn a_buffered_stream_can_be_a_futurelock() {
    async fn program() {
        let lock = Mutex::new(());
        let work = |_| async {
            let _guard = lock.lock().await; // in the stream
            sleep(MS).await;
        };
        let mut results = pin!(stream::iter(0..3).map(work).buffer_unordered(3));
        while results.next().await.is_some() {
            drop(lock.lock().await); // in its consumer
        }
    }
    let waits = [("waits for a Mutex", "in its consumer"), ("was woken at", "in the stream")];
    assert_report(|| program().boxed(), "futurelock", &waits);
}

#[sim_tokio::test]
fn a_future_that_may_hold_a_lock_gets_no_cause() {
    async fn write(lock: &Mutex<()>) {
        let _guard = lock.lock().await;
        sleep(50 * MS).await; // under the lock
    }
    async fn program(is_bare_timer: bool) {
        let lock = Mutex::new(());
        let _guard = is_bare_timer.then(|| lock.try_lock().unwrap());
        let mut work = if is_bare_timer { sleep(50 * MS).boxed() } else { write(&lock).boxed() };
        tokio::select! {
            () = &mut work => {}
            () = sleep(MS) => {}
        }
        drop(lock.lock().await); // after the select
    }
    let waits = [("waits for a Mutex", "after the select"), ("was woken at", "under the lock")];
    assert_report(|| program(false).boxed(), "1 task waits", &waits);
    assert_report(|| program(true).boxed(), "1 task waits", &waits[..1]);
}

#[sim_tokio::test]
fn a_client_of_an_idle_server_is_in_no_circle() {
    async fn program() {
        let (requests, mut inbox) = mpsc::channel(1);
        tokio::spawn(async move {
            let _unanswered = (inbox.recv().await, inbox.recv().await);
        });
        let (reply, answer) = oneshot::channel::<()>();
        requests.send(reply).await.unwrap();
        answer.await.unwrap(); // the answer
    }
    assert_report(|| program().boxed(), "2 tasks wait\n", &[("task 1 holds the sender", "the answer")]);
}

/// One future of the `join!` gets its lock and ends. The other then still waits for a lock of the same type.
#[sim_tokio::test]
fn a_future_that_has_used_its_lock_is_no_futurelock() {
    async fn program(is_set: bool) {
        let [used, leaked] = [(); 2].map(|()| Arc::new(Mutex::new(())));
        std::mem::forget(leaked.lock().await);
        let guard = used.clone().lock_owned().await;
        tokio::spawn(sleep(50 * MS).map(|()| drop(guard)));

        let one = async { drop(used.lock().await) };
        let other = async { drop(leaked.lock().await) }; // the leaked lock
        if is_set {
            stream::FuturesUnordered::from_iter([one.boxed(), other.boxed()]).count().await;
        } else {
            tokio::join!(one, other);
        }
    }
    assert_report(|| program(false).boxed(), "1 task waits", &[("a Mutex", "the leaked lock")]);
    assert_report(|| program(true).boxed(), "1 task waits", &[("a Mutex", "the leaked lock")]);
}

#[sim_tokio::test]
fn a_call_that_blocks_has_its_line() {
    async fn program(in_job: bool) {
        let (_sender, inbox) = std::sync::mpsc::channel::<()>();
        let receive = move || _ = inbox.recv(); // the call
        let _ =
            if in_job { spawn_blocking(receive).await } else { tokio::spawn(async move { receive() }).await };
    }
    assert_report(
        || program(false).boxed(),
        "task 1 blocks the only thread",
        &[("Receiver::recv", "the call")],
    );
    assert_report(
        || program(true).boxed(),
        "2 tasks wait",
        &[("a job of `spawn_blocking` blocks", "the call")],
    );
}

#[sim_tokio::test]
fn a_loop_of_yields_is_the_cause() {
    async fn spin() {
        loop {
            yield_now().await; // the loop
        }
    }
    let simulation = in_task(|| spawned(spin())).duration(Duration::ZERO).grace(100 * MS);
    let text = report(&simulation, 1);
    assert!(text.starts_with("task 1 is in a loop") && text.contains(&line("the loop")), "{text}");
}

#[sim_tokio::test]
fn waits_are_seen_in_sockets_local_sets_and_marked_futures() {
    async fn sockets() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(async move {
            let _first = listener.accept().await;
            let _second = listener.accept().await; // the listener
        });
        let reply = async { _ = client.read_u8().await }; // the reply
        cancellable(reply).await;
        pending().await
    }
    let text = report(&in_task(|| sockets().boxed()).duration(Duration::ZERO), 1);
    let place =
        |words: &str, mark| text.lines().position(|it| it.contains(words) && it.contains(&line(mark)));
    assert_eq!(
        [place("a socket", "the reply"), place("to accept", "the listener")],
        [Some(1), Some(2)],
        "{text}"
    );

    let local = async || {
        let task = async { Notify::new().notified().await }; // the local task
        LocalSet::new().run_until(async { spawn_local(task).await }).await.unwrap()
    };
    let text = report(&Simulation::new("local").workloads(1, move |_| on_tokio_task(local())), 1);
    assert!(text.contains("a notification") && text.contains(&line("the local task")), "{text}");
}

#[sim_tokio::test]
fn ten_thousand_equal_waits_share_a_line() {
    async fn program() {
        let never = Arc::new(Notify::new());
        let wait = |never: Arc<Notify>| async move { never.notified().await };
        JoinSet::from_iter((0..10_000).map(|_| wait(never.clone()))).join_all().await;
    }
    let text = report(&in_task(|| program().boxed()), 1);
    assert!(text.lines().count() <= 4 && text.contains("10,000 tasks ("), "{text}");
}

#[sim_tokio::test]
fn a_story_and_its_page_have_the_view() {
    let simulation = in_task(|| transfers_in_a_ring(2).boxed());
    let story = simulation.explain(&simulation.timeline(1)).1.join("\n");
    let page = simulation.page(&simulation.timeline(1)).expect("a simulation has a page");
    for text in [story, page] {
        assert!(
            text.contains("2 tasks wait for each other") && text.contains(&line("the second lock")),
            "{text}"
        );
    }
}

#[sim_tokio::test]
fn the_tasks_of_our_executor_get_lines_and_causes() {
    use sim_tokio::sync::Mutex;

    async fn transfer(from: std::rc::Rc<Mutex<()>>, to: std::rc::Rc<Mutex<()>>) {
        let _from = from.lock().await;
        sim_tokio::time::sleep(500 * MS).await;
        let _to = to.lock().await; // our second lock
    }
    let simulation = Simulation::new("own").duration(Duration::ZERO).workloads(1, |_| async {
        let [one, other] = [(); 2].map(|()| std::rc::Rc::new(Mutex::new(())));
        let first = sim_tokio::runtime::task("first").spawn(transfer(one.clone(), other.clone()));
        let _ = futures::join!(first, sim_tokio::spawn(transfer(other, one)));
    });

    let story = simulation.explain(&simulation.timeline(1)).1.join(" ");
    let story = Vec::from_iter(story.split_whitespace()).join(" ");
    assert!(story.contains("2 tasks wait for each other") && !story.contains("different course"), "{story}");
    assert!(story.contains("task `first` waits for a Mutex at"), "{story}");
    assert!(story.contains(&line("our second lock")) && story.contains("task `first` holds it"), "{story}");
}

/// The reader gives up after 50 ms, and then reads again. The writer sends `parts` with 100 ms between them.
fn reader_with_timeout(parts: &'static [&'static [u8]], syncs: bool) -> String {
    use futures::{AsyncReadExt, AsyncWriteExt};
    use sim_tokio::time::{sleep, timeout};
    use sim_tokio::{fs, net};

    let program = move || async move {
        let listener = net::TcpListener::bind("127.0.0.1:80").await.unwrap();
        let mut writer = net::TcpStream::connect("127.0.0.1:80").await.unwrap();
        let (mut reader, _) = listener.accept().await.unwrap();
        sim_tokio::spawn(async move {
            for part in parts {
                writer.write_all(part).await.unwrap();
                sleep(100 * MS).await;
            }
        });

        let mut frame = [0; 8];
        for _ in 0..4 {
            let read = async { reader.read_exact(&mut frame).await }; // the frame
            _ = timeout(50 * MS, read).await;
        }
        let file = fs::File::create("log").await.unwrap();
        file.append(b"entry").await.unwrap();
        let sync = async { file.sync_all().await }; // the sync
        _ = timeout(if syncs { 1_000 * MS } else { Duration::from_nanos(1) }, sync).await;
        // What a node drops at its end is no defect.
        sleep(MS).await;
        Err::<(), _>("the end")
    };
    let simulation = Simulation::new("frames").duration(Duration::ZERO).workloads(1, move |_| program());
    simulation.tell(&simulation.timeline(1)).1.observations().join("\n")
}

#[sim_tokio::test]
fn a_story_shows_a_future_that_was_dropped_in_the_middle_of_io() {
    let has =
        |text: &str, words: &str, mark| text.lines().any(|it| it.contains(words) && it.contains(&line(mark)));
    let torn = reader_with_timeout(&[b"abc", b"defgh"], false);
    assert!(has(&torn, "in the middle of a read", "the frame"), "{torn}");
    assert!(has(&torn, "in the middle of an fsync", "the sync"), "{torn}");

    let whole = reader_with_timeout(&[b"abcdefgh", b"abcdefgh"], true);
    assert!(!whole.contains("in the middle"), "{whole}");
}

/// Two calls of one function stand at different lines. Neither has left the other.
#[sim_tokio::test]
fn two_calls_of_one_function_are_both_shown() {
    async fn step(is_first: bool) {
        if is_first {
            Notify::new().notified().await; // the first call
        }
        drop(Semaphore::new(0).acquire().await); // the second call
    }
    let waits = [("a notification", "the first call"), ("a permit", "the second call")];
    assert_report(|| async { _ = tokio::join!(step(true), step(false)) }.boxed(), "1 task waits", &waits);
    assert_report(
        || futures::future::join_all([true, false].map(step)).map(drop).boxed(),
        "1 task waits",
        &waits,
    );
}

/// The tests below run these.
mod bodies {
    use super::*;

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn times_out() {
        let result = timeout(1_000 * MS, transfers_in_a_ring(2)).await;
        assert!(result.is_ok());
    }

    #[sim_tokio::test(start_paused = true)]
    #[ignore = "it fails"]
    async fn times_out_with_a_paused_clock() {
        timeout(1_000 * MS, transfers_in_a_ring(2)).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn times_out_and_cleans_up() {
        let result = timeout(1_000 * MS, transfers_in_a_ring(2)).await;
        tokio::spawn(async {}).await.unwrap();
        sleep(10 * MS).await;
        result.unwrap();
    }

    async fn wait_for_an_idle_worker() -> Result<(), tokio::time::error::Elapsed> {
        let (_sender, mut inbox) = mpsc::channel::<u8>(1);
        let worker = tokio::spawn(async move { while inbox.recv().await.is_some() {} });
        timeout(50 * MS, worker).await.map(drop)
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn keeps_a_sender() {
        wait_for_an_idle_worker().await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn fails_after_an_expected_timeout() {
        assert!(wait_for_an_idle_worker().await.is_err());
        panic!("it is not about the worker, but about the state Elapsed(3)");
    }

    #[sim_tokio::test(start_paused = true)]
    #[ignore = "it hangs"]
    async fn outlasts_the_limit_with_a_paused_clock() {
        #[expect(clippy::disallowed_methods, reason = "the sleep of a job is simulated")]
        spawn_blocking(|| std::thread::sleep(Duration::from_secs(20 * 365 * 86_400))).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn fails_after_a_sleep() {
        let _transfers = tokio::spawn(transfers_in_a_ring(2));
        sleep(1_000 * MS).await;
        panic!("it is not about the transfers");
    }

    #[sim_tokio::test]
    #[ignore = "it hangs"]
    async fn hangs_in_some_orders() {
        let signal = Arc::new(Notify::new());
        let of_waiter = signal.clone();
        let waiter = tokio::spawn(async move { of_waiter.notified().await }); // the signal
        tokio::spawn(async move { signal.notify_waiters() });
        waiter.await.unwrap();
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 1)]
    #[ignore = "it fails"]
    async fn times_out_while_a_task_spins() {
        let spin = poll_fn(|cx| {
            // A loop that makes no call at all is only recognised after seconds of real time.
            std::hint::black_box(tokio::time::Instant::now());
            cx.waker().wake_by_ref(); // the spin
            Poll::<()>::Pending
        });
        timeout(200 * MS, tokio::spawn(spin)).await.unwrap().unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it hangs"]
    async fn has_a_futurelock() {
        futurelock(false).await;
    }

    /// The second task panics only if it runs first, and the third always does.
    #[sim_tokio::test]
    #[ignore = "it warns"]
    async fn has_tasks_that_panic() {
        let is_ready = Arc::new(std::sync::OnceLock::new());
        let of_first = is_ready.clone();
        tokio::spawn(async move { of_first.set(()) });
        tokio::spawn(async move { *is_ready.get().expect("too early") });
        tokio::spawn(async { panic!("on purpose") });
        sleep(MS).await;
    }
}

#[test]
fn a_spin_in_a_process_is_named_and_not_followed_to_its_end() {
    let output = output_of("times_out_while_a_task_spins", &[("SIM_TOKIO", "process")]);
    let spins = output.lines().find(|it| it.contains(" spins at ")).unwrap_or_default();
    assert!(spins.contains(&line("the spin")), "{output}");
    assert!(output.contains("before the time ran out") && output.contains("too slow to follow"), "{output}");
}

#[test]
fn a_timeout_that_fails_the_body_has_the_view() {
    for body in ["times_out", "times_out_with_a_paused_clock", "times_out_and_cleans_up"] {
        let output = output_of(body, &[]);
        assert!(output.contains("when the time ran out: 2 tasks wait for each other"), "{output}");
        assert!(output.contains(&line("the second lock")), "{output}");
    }

    let output = output_of("fails_after_a_sleep", &[]);
    assert!(output.contains("not about the transfers") && !output.contains("time ran out"), "{output}");
}

#[test]
fn a_timeout_that_may_be_expected_is_no_deadlock() {
    let output = output_of("keeps_a_sender", &[]);
    assert!(output.contains("2 tasks wait for each other"), "{output}");

    let output = output_of("fails_after_an_expected_timeout", &[]);
    assert!(output.contains("not about the worker") && !output.contains("each other"), "{output}");
}

#[test]
fn a_paused_test_is_not_told_to_pause() {
    let output = output_of("outlasts_the_limit_with_a_paused_clock", &[]);
    assert!(
        output.contains("the test has not ended after") && !output.contains("add `start_paused"),
        "{output}"
    );
}

#[test]
fn the_attribute_hides_no_futurelock() {
    let output = output_of("has_a_futurelock", &[]);
    assert!(
        output.contains("futurelock: the main future") && output.contains(&line("the first future")),
        "{output}"
    );
}

#[test]
fn a_hang_is_no_assumption_of_the_test() {
    let output = output_of("hangs_in_some_orders", &[]);
    assert!(output.contains("unusual order of tasks") && output.contains(&line("the signal")), "{output}");
    assert!(!output.contains("keep_task_order"), "{output}");
}

#[test]
fn a_panic_that_nobody_joins_gets_a_warning_unless_seed_1_has_it() {
    let output = output_in(Path::new("."), "hangs::bodies::has_tasks_that_panic", &[], true);
    let warnings = Vec::from_iter(output.lines().filter(|line| line.contains("passes, but a task panics")));
    assert!(warnings.len() == 1, "{output}");
    assert!(warnings[0].contains("too early") && warnings[0].contains("reproduce: SIM_SEED="), "{output}");
}

#[test]
fn the_debugger_shows_the_tasks_at_its_moment() {
    let at = |moment: &str| {
        output_of("times_out", &[("SIM_SEED", "1"), ("SIM_DEBUG", &format!("--stacks --at {moment}"))])
    };
    let (early, late) = (at("20ms"), at("500ms"));
    assert!(early.contains("2 tasks (") && !early.contains("a Mutex"), "{early}");
    assert!(late.contains("a Mutex") && late.contains(&line("the second lock")), "{late}");
}

#[sim_tokio::test(seeds = 1)]
#[should_panic(expected = "waits for a socket, timer or waker")]
fn a_released_expectation_of_a_hang_still_matches() -> Simulation {
    in_task(|| transfers_in_a_ring(2).boxed())
}
