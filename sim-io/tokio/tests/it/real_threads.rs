//! Real threads beside task nodes: those on which nodes depend, and harmless ones. Each test has its own process, which has its threads.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "these threads are real")]

use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::thread;
use std::time::Duration;

use sim_tokio::runtime::{Handle, switches};
use sim_tokio::{Category, Node, Scenario, Simulation, on_tokio};
use tokio::io::AsyncReadExt;
use tokio::net::UnixStream;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::outputs::assert_has;
use crate::pools::{Job, assert_fails, assert_passes, assert_undecided, double_in, ms, own_pool};
use crate::shared_pools::{result_of, several, submit};

/// A thread that sleeps until it gets a job.
#[derive(Clone)]
struct Worker(mpsc::Sender<Job>);

impl Worker {
    fn start() -> Self {
        let (sender, jobs) = mpsc::channel::<Job>();
        thread::spawn(move || jobs.into_iter().for_each(|job| job()));
        Self(sender)
    }

    fn send(&self, job: impl FnOnce() + Send + 'static) {
        self.0.send(Box::new(job)).unwrap();
    }

    async fn answer_after(&self, real_ms: u64) {
        let (answer, answered) = oneshot::channel();
        self.send(move || {
            thread::sleep(ms(real_ms));
            let _ = answer.send(()); // Wakes.
        });
        answered.await.unwrap();
    }

    fn blocking_answer<T: Send + 'static>(&self, value: T) -> T {
        let (answer, answered) = mpsc::channel();
        self.send(move || _ = answer.send(value));
        answered.recv().unwrap()
    }
}

/// Starts a thread that increments `ticks` after each period, for ever.
fn tick(ticks: Arc<AtomicU32>, period: Duration) {
    thread::spawn(move || {
        loop {
            thread::sleep(period);
            ticks.fetch_add(1, SeqCst);
        }
    });
}

fn ticks(period: Duration) -> Arc<AtomicU32> {
    let ticks = Arc::default();
    tick(Arc::clone(&ticks), period);
    ticks
}

/// Nodes that poll for `more` further ticks, for at most `limit`.
fn awaiting_ticks(ticks: Arc<AtomicU32>, more: u32, limit: Duration) -> Simulation {
    several(move |_| {
        let ticks = ticks.clone();
        async move {
            let wanted = ticks.load(SeqCst) + more;
            let polling = async {
                while ticks.load(SeqCst) < wanted {
                    sleep(ms(100)).await;
                }
            };
            timeout(limit, polling).await.expect("no tick");
        }
    })
}

fn runtime() -> Runtime {
    Builder::new_multi_thread().thread_name("of the test").worker_threads(1).enable_all().build().unwrap()
}

/// Two nodes that use a worker of the test.
fn with_worker(main: impl AsyncFn(Worker) + Copy + Send + Sync + 'static) -> Simulation {
    let worker = Worker::start();
    several(move |_| {
        let worker = worker.clone();
        async move { main(worker).await }
    })
}

/// Asserts that the last of four seeds is undecided, and returns why.
#[track_caller]
fn evidence_of(simulation: &Simulation) -> String {
    assert_undecided(simulation);
    let report = simulation.run_seed(4);
    let failure = report.findings.first().expect("it stays undecided");
    assert_eq!(failure.category, Category::Undecided);
    failure.evidence.clone()
}

fn line_of(mark: &str) -> String {
    let ends_with_mark = |line: &str| line.ends_with(&format!("// {mark}"));
    let index = include_str!("real_threads.rs").lines().position(ends_with_mark).expect(mark);
    format!("real_threads.rs:{}", index + 1)
}

// Nodes that depend on a real thread.

#[sim_tokio::test]
fn worker_of_the_test_wakes_tasks_and_its_line_is_named() {
    let evidence = evidence_of(&with_worker(async |worker| worker.answer_after(0).await));
    assert_has(&evidence, &["a real thread wakes a node", &line_of("Wakes."), "within the node's future"]);

    assert_fails(&several(|_| async { panic!("a bug of its own") }));
}

#[sim_tokio::test]
fn late_worker_causes_a_timeout_which_is_told_but_is_no_failure() {
    let simulation =
        with_worker(async |worker| timeout(ms(500), worker.answer_after(600)).await.expect("too late"));
    assert_has(&evidence_of(&simulation), &["may have caused this failure", "too late"]);
}

#[sim_tokio::test]
fn node_blocks_for_a_slow_worker_of_the_test() {
    let simulation = with_worker(async |worker| {
        let (answer, answered) = mpsc::channel();
        worker.send(move || {
            thread::sleep(ms(250));
            let _ = answer.send(());
        });
        answered.recv().unwrap(); // Blocks.
    });
    assert_has(&evidence_of(&simulation), &["n1 waits for a real thread", &line_of("Blocks.")]);
}

#[sim_tokio::test]
fn node_blocks_for_a_worker_within_a_method_named_send() {
    struct Client<T>(Worker, T);
    impl<T: Copy + Send + 'static> Client<T> {
        fn send(&self) -> T {
            self.0.blocking_answer(self.1)
        }
    }

    let simulation = with_worker(async |worker| assert_eq!(Client(worker, 7).send(), 7));
    assert_has(&evidence_of(&simulation), &["n1 waits for a real thread"]);
}

#[sim_tokio::test]
fn node_blocks_for_a_worker_within_an_initialiser() {
    let simulation =
        with_worker(async |worker| _ = OnceLock::new().get_or_init(|| worker.blocking_answer(7)));
    assert_has(&evidence_of(&simulation), &["n1 waits for a real thread"]);
}

#[sim_tokio::test]
fn worker_that_another_thread_of_the_process_has_started() {
    let worker = thread::spawn(Worker::start).join().unwrap();
    assert_undecided(&several(move |_| {
        let worker = worker.clone();
        async move {
            let mut answer = Box::pin(worker.answer_after(1));
            while timeout(ms(1), &mut answer).await.is_err() {}
        }
    }));
}

#[sim_tokio::test]
fn closure_of_each_node_starts_its_worker() {
    assert_undecided(&several(|_| {
        let worker = Worker::start();
        async move { worker.answer_after(0).await }
    }));
}

#[sim_tokio::test]
fn closure_starts_a_worker_in_a_shared_value() {
    assert_undecided(&several(|me: Node| {
        let worker = me.shared::<std::cell::OnceCell<Worker>>().get_or_init(Worker::start).clone();
        async move { worker.answer_after(0).await }
    }));
}

#[sim_tokio::test]
fn pool_of_the_test_polls_and_wakes() {
    let pool = own_pool();
    assert_undecided(&several(move |_| {
        let pool = pool.clone();
        async move { assert_eq!(double_in(&pool, 2).await, 4) }
    }));
}

#[sim_tokio::test]
fn pool_of_the_test_polls_and_so_do_the_nodes() {
    let pool = own_pool();
    let simulation = several(move |_| {
        let pool = pool.clone();
        async move { result_of(submit(&pool, || ())).await }
    });
    assert_has(&evidence_of(&simulation), &["takes another course while such threads stand still"]);
}

#[sim_tokio::test]
fn node_expects_that_a_worker_is_done_after_a_sleep() {
    let simulation = with_worker(async |worker| {
        let done = Arc::new(AtomicU32::new(0));
        let of_job = done.clone();
        worker.send(move || {
            thread::sleep(ms(50));
            of_job.store(1, SeqCst);
        });
        sleep(ms(100)).await;
        assert_eq!(done.load(SeqCst), 1, "not flushed");
    });
    assert_has(&evidence_of(&simulation), &["takes another course", "not flushed"]);
}

#[sim_tokio::test(seeds = 4)]
#[should_panic(expected = "a node depends on a real thread")]
fn node_polls_for_an_answer_that_comes_in_time() -> Simulation {
    with_worker(async |worker| {
        let (answer, answered) = mpsc::channel();
        worker.send(move || _ = answer.send(()));
        // A probe holds the worker for five real seconds at most, in which even a busy machine must make all polls of the run.
        while answered.try_recv().is_err() {
            sleep(ms(50)).await;
        }
    })
}

#[sim_tokio::test]
fn node_wakes_a_runtime_of_the_test() {
    let runtime = Arc::new(runtime());
    let simulation = several(move |_| {
        // Its worker must have gone to sleep.
        sim_tokio::runtime::ambient::real_threads::pause(ms(100));
        let runtime = runtime.clone();
        async move { runtime.spawn(async {}).await.unwrap() }
    });
    assert_has(
        &evidence_of(&simulation),
        &["n1 wakes a runtime that has real threads", "within the node's future"],
    );
}

#[sim_tokio::test]
fn rare_tick_comes_within_the_virtual_time_of_an_early_failure() {
    let simulation = awaiting_ticks(ticks(ms(1_600)), 1, ms(2_500));
    assert_has(&evidence_of(&simulation), &["takes another course", "no tick"]);
}

#[sim_tokio::test]
fn late_failure_is_quoted_if_a_descendant_of_the_test_may_still_answer() {
    let ticks = thread::spawn(|| ticks(ms(600_000))).join().unwrap();
    let simulation = awaiting_ticks(ticks, 1, ms(10_000));
    assert_has(
        &evidence_of(&simulation),
        &["works, sleeps or waits for input", "this failure is true", "no tick"],
    );
}

#[sim_tokio::test]
fn thread_that_starts_after_the_simulation_was_built() {
    let ticks = Arc::new(AtomicU32::new(0));
    let simulation = awaiting_ticks(ticks.clone(), 1, ms(1_000));
    tick(ticks, ms(300));
    assert_undecided(&simulation);
}

#[sim_tokio::test]
fn stuck_run_is_undecided_while_a_runtime_of_the_test_waits_for_input() {
    let _idle = Vec::from_iter((0..100).map(|_| Worker::start()));
    let runtime = runtime();
    let (mut input, _peer) = runtime.block_on(async { UnixStream::pair() }).unwrap();
    runtime.spawn(async move { input.read_u8().await });

    let report = several(|_| pending::<()>()).run_seed(1);
    assert_eq!(report.findings.category(), Category::Undecided);
    assert_has(&report.findings.failures[0].evidence, &["the real thread `of the test` works"]);
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_true_failures_do_not_use_up_the_repeats_for_a_false_one() {
    let simulation = with_worker(async |worker| {
        assert!(Handle::current().seed() > 2, "a bug of its own");
        let done = Arc::new(AtomicU32::new(0));
        let of_job = done.clone();
        worker.send(move || {
            thread::sleep(ms(200));
            of_job.store(1, SeqCst);
        });
        sleep(ms(300)).await;
        assert_eq!(done.load(SeqCst), 1, "not flushed");
    });
    let categories = [1, 2, 3].map(|seed| simulation.run_seed(seed).findings.category());
    assert_eq!(categories, [Category::Crash, Category::Crash, Category::Undecided]);
}

// Harmless threads.

#[sim_tokio::test]
fn late_failures_stand_beside_idle_threads() {
    let _idle = runtime();
    assert_fails(&with_worker(async |writer| {
        writer.send(|| thread::sleep(ms(20)));
        timeout(ms(60_000), pending::<()>()).await.expect("a bug of its own");
    }));
    assert_fails(&several(|_| pending::<()>()));
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_late_failure_leaves_passes_and_early_failures_as_they_are() {
    let _watchdog = ticks(ms(600_000));
    let simulation = several(|_| async {
        match Handle::current().seed() {
            1 => pending().await,
            2 => panic!("a bug of its own"),
            _ => {}
        }
    });
    let categories = [1, 2, 3].map(|seed| simulation.run_seed(seed).findings.category());
    assert_eq!(categories, [Category::Undecided, Category::Crash, Category::Pass]);
}

#[sim_tokio::test]
fn pass_warns_of_a_thread_of_the_test_only_if_there_is_one() {
    let warnings = || switches::warnings(&several(|_| async {}).run_seed(1).coverage).concat();
    assert_eq!(warnings(), "");
    let _writer = Worker::start();
    assert_has(&warnings(), &["not covered: a thread that the test has started"]);
}

#[sim_tokio::test(seeds = 4)]
fn node_only_sends() -> Simulation {
    with_worker(async |writer| writer.send(|| {}))
}

#[sim_tokio::test]
fn lock_and_full_channel_of_a_collector_take_no_virtual_time() {
    let samples = Arc::new(Mutex::new(0));
    let (sender, receiver) = mpsc::sync_channel(1);
    let of_collector = samples.clone();
    thread::spawn(move || {
        for () in receiver {
            let _locked = of_collector.lock().unwrap();
            thread::sleep(ms(1));
        }
    });

    assert_passes(&several(move |_| {
        let samples = samples.clone();
        let sender = sender.clone();
        async move {
            let began = tokio::time::Instant::now();
            for _ in 0..4 {
                sender.send(()).unwrap();
                *samples.lock().unwrap() += 1;
            }
            assert_eq!(began.elapsed(), ms(0));
        }
    }));
}

#[sim_tokio::test]
fn lock_that_a_real_thread_holds_for_long_takes_no_virtual_time() {
    let lock = Arc::new(Mutex::new(()));
    let of_holder = lock.clone();
    let (locked, is_locked) = mpsc::channel();
    let is_wanted = Arc::new(AtomicU32::new(0));
    let seen = is_wanted.clone();
    thread::spawn(move || {
        let _locked = of_holder.lock().unwrap();
        locked.send(()).unwrap();
        while seen.load(SeqCst) == 0 {
            thread::sleep(ms(1));
        }
        thread::sleep(ms(150));
    });
    is_locked.recv().unwrap();

    assert_passes(&several(move |_| {
        let lock = lock.clone();
        let is_wanted = is_wanted.clone();
        async move {
            let began = tokio::time::Instant::now();
            is_wanted.store(1, SeqCst);
            drop(lock.lock());
            assert_eq!(began.elapsed(), ms(0));
        }
    }));
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_runs_that_differ_for_another_reason_are_not_blamed_on_a_poller() {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let _poller = own_pool();
    assert_fails(&several(|_| async {
        sleep(ms(1) * STARTS.fetch_add(1, SeqCst)).await;
        panic!("a bug of its own");
    }));
}

/// Its pipe for signals is older than that which the simulator would make.
#[sim_tokio::test]
fn nodes_build_their_runtimes_after_the_test_has_had_one() {
    drop(runtime());
    assert_passes(&Simulation::new("process").workloads(1, |_| on_tokio(async { sleep(ms(1)).await })));
    assert_passes(&several(|_| async { thread::spawn(|| drop(runtime())).join().unwrap() }));
}

#[sim_tokio::test]
fn writer_of_logs_only_receives_and_no_seed_runs_twice() {
    static LINES: AtomicU32 = AtomicU32::new(0);
    assert_passes(&with_worker(async |writer| {
        for _ in 0..5 {
            LINES.fetch_add(1, SeqCst);
            writer.send(|| {});
            sleep(ms(10)).await;
        }
    }));
    assert_eq!(LINES.load(SeqCst), 4 * 2 * 5);
}

#[sim_tokio::test]
fn node_logs_and_then_blocks_for_its_own_thread() {
    assert_passes(&with_worker(async |writer| {
        let own = thread::spawn(|| thread::sleep(ms(10)));
        writer.send(|| {});
        own.join().unwrap();
    }));
}

#[sim_tokio::test]
fn thread_of_the_test_samples_a_counter() {
    let counter = Arc::new(AtomicU32::new(0));
    let sampled = counter.clone();
    thread::spawn(move || {
        while sampled.load(SeqCst) < u32::MAX {
            thread::sleep(Duration::from_micros(50));
        }
    });
    assert_passes(&several(move |_| {
        let counter = counter.clone();
        async move { _ = counter.fetch_add(1, SeqCst) }
    }));
}

#[sim_tokio::test]
fn shared_value_wakes_a_dead_node_at_its_drop() {
    type Senders = std::cell::RefCell<Vec<Box<dyn std::any::Any>>>;
    struct WakeOnDrop(std::task::Waker);
    impl Drop for WakeOnDrop {
        fn drop(&mut self) {
            self.0.wake_by_ref();
        }
    }

    let _idle = Worker::start();
    assert_fails(&several(|me: Node| async move {
        let waker = std::future::poll_fn(|cx| std::task::Poll::Ready(cx.waker().clone())).await;
        me.shared::<Senders>().borrow_mut().push(Box::new(WakeOnDrop(waker)));
        assert_eq!(me.id.0, 1, "a bug of its own");
    }));
}

#[sim_tokio::test]
fn bug_beside_a_writer_of_logs_and_a_poller_is_a_failure() {
    let _poller = own_pool();
    assert_fails(&with_worker(async |writer| {
        writer.send(|| {});
        timeout(ms(100), pending::<()>()).await.expect("a bug of its own");
    }));
}
