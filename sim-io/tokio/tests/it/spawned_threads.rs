//! The threads that task nodes of a `Simulation` start: their turns, their deaths, and pools that outlive their node.
#![expect(
    clippy::disallowed_methods,
    reason = "those of a node are simulated, and a test looks at real files"
)]

use std::future::pending;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Condvar, LazyLock, Mutex, OnceLock, mpsc};
use std::thread;
use std::time::Duration;

use sim_tokio::{Category, Node, PlanConfig, Scenario, Simulation, on_tokio_task, script};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::outputs::{assert_has, assert_lacks, output_in};
use crate::task_nodes::alone;

const MS: Duration = Duration::from_millis(1);

#[track_caller]
fn passes_and_repeats(simulation: &Simulation) {
    for seed in 1..=8 {
        let report = simulation.run_seed(seed);
        assert_eq!(report.findings.first(), None, "seed {seed}");
        assert_eq!(simulation.run_seed(seed).digest(), report.digest(), "seed {seed}");
    }
}

#[track_caller]
fn assert_needs_process(simulation: &Simulation, seed: u64, words: &str) {
    let report = simulation.run_seed(seed);
    let failure = report.findings.first().expect(words);
    assert!(failure.category == Category::Undecided && failure.evidence.contains(words), "{failure:?}");
}

type Job = Box<dyn FnOnce() + Send>;

/// Its thread ends when it is dropped.
struct Pool(mpsc::Sender<Job>);

impl Pool {
    fn new() -> Self {
        let (jobs, queue) = mpsc::channel::<Job>();
        thread::spawn(move || queue.into_iter().for_each(|job| job()));
        Self(jobs)
    }

    fn double(&self, number: u32) -> tokio::sync::oneshot::Receiver<u32> {
        let (answer, answered) = tokio::sync::oneshot::channel();
        self.0.send(Box::new(move || _ = answer.send(2 * number))).unwrap();
        answered
    }
}

#[test]
fn threads_wait_for_each_other_in_virtual_time() {
    passes_and_repeats(&alone(|| async {
        let began = std::time::Instant::now();
        let count = Arc::new((Mutex::new(0), Condvar::new()));
        thread::scope(|scope| {
            for seconds in 1..=3 {
                let count = count.clone();
                scope.spawn(move || {
                    let mut held = count.0.lock().unwrap();
                    thread::sleep(Duration::from_secs(seconds));
                    *held += 1;
                    count.1.notify_all();
                });
            }
            drop(count.1.wait_while(count.0.lock().unwrap(), |count| *count < 3));
        });
        assert_eq!(began.elapsed().as_secs(), 6);
        assert_eq!(Pool::new().double(4).await, Ok(8));
    }));
}

fn assume_an_order_of_threads() {
    let (sender, receiver) = mpsc::channel();
    for number in 0..2 {
        let sender = sender.clone();
        thread::spawn(move || sender.send(number));
    }
    assert_eq!(receiver.recv(), Ok(0));
}

#[test]
fn the_seed_decides_which_thread_runs_first() {
    let simulation = alone(|| async { assume_an_order_of_threads() });
    let failures = (1..=40).filter(|seed| simulation.run_seed(*seed).findings.first().is_some()).count();
    assert!((1..40).contains(&failures), "{failures}");
}

/// A thread for each connection, which stores a byte and returns it.
async fn store_with_threads() {
    let listener = TcpListener::bind("0.0.0.0:7").unwrap();
    thread::spawn(move || {
        while let Ok((mut stream, _)) = listener.accept() {
            thread::spawn(move || {
                let mut byte = [0];
                stream.read_exact(&mut byte)?;
                let mut file = std::fs::File::create("byte of a thread")?;
                file.write_all(&byte)?;
                file.sync_all()?;
                stream.write_all(&byte)
            });
        }
    });
    pending().await
}

fn store_under_faults() -> Simulation {
    let ask = |byte: u8| {
        let mut stream = TcpStream::connect_timeout(&resolve("n1:7")?, 200 * MS)?;
        stream.set_read_timeout(Some(200 * MS))?;
        stream.write_all(&[byte])?;
        let mut answer = [0];
        stream.read_exact(&mut answer).map(|()| assert_eq!(answer, [byte]))
    };
    let client = move || {
        for byte in 0..10 {
            while ask(byte).is_err() {
                thread::sleep(100 * MS);
            }
            thread::sleep(300 * MS);
        }
    };
    Simulation::new("store")
        .processes(1, |_| on_tokio_task(store_with_threads()))
        .workloads(1, move |_| on_tokio_task(async move { spawn_blocking(client).await.unwrap() }))
        .faults(PlanConfig::all())
}

fn resolve(name: &str) -> std::io::Result<std::net::SocketAddr> {
    Ok(std::net::ToSocketAddrs::to_socket_addrs(name)?.next().expect("a name has an address"))
}

#[sim_tokio::test]
fn threads_have_the_sockets_and_files_of_their_node_and_free_their_stacks() {
    let mappings = || std::fs::read_to_string("/proc/self/maps").unwrap().lines().count();
    let simulation = store_under_faults();
    passes_and_repeats(&simulation);

    let before = mappings();
    for seed in 10..110 {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
    assert!(mappings() < before + 50, "{before} mappings have become {}", mappings());
    assert!(!Path::new("byte of a thread").exists());
}

#[test]
fn threads_die_with_their_node() {
    let server = |me: Node| {
        let ticks = Arc::clone(&me.shared::<Arc<[AtomicU32; 2]>>());
        let index = me.incarnation as usize - 1;
        on_tokio_task(async move {
            thread::spawn(move || {
                loop {
                    thread::sleep(10 * MS);
                    ticks[index].fetch_add(1, SeqCst);
                }
            });
            pending::<()>().await
        })
    };
    let judge = |me: Node| async move {
        let ticks = me.shared::<Arc<[AtomicU32; 2]>>();
        sim_tokio::runtime::time::sleep(500 * MS).await;
        script::restart("n1");
        let at_kill = ticks[0].load(SeqCst);
        sim_tokio::runtime::time::sleep(5_000 * MS).await;
        assert!(at_kill > 0 && ticks[0].load(SeqCst) == at_kill && ticks[1].load(SeqCst) > 0, "{ticks:?}");
    };
    passes_and_repeats(&Simulation::new("ticks").processes(1, server).workloads(1, judge));
}

/// Each task says which of two ready branches tokio and `futures` have chosen.
#[cfg(target_arch = "x86_64")]
#[expect(clippy::disallowed_macros, reason = "a node seeds it")]
fn choose_on_workers() -> Simulation {
    let choose = || async {
        let by_tokio = tokio::select! { () = async {} => 0, () = async {} => 1 };
        let ready = || futures::future::ready(());
        let by_futures = futures::select! { () = ready() => 0, () = ready() => 1 };
        tokio::task::block_in_place(|| thread::sleep(MS));
        sleep(MS * (1 + by_tokio + 2 * by_futures)).await;
        tracing::info!(by_tokio, by_futures, "chosen");
    };
    let program = move || {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(3).enable_all().build().unwrap();
        let tasks = Vec::from_iter((0..8).map(|_| runtime.spawn(choose())));
        runtime.block_on(futures::future::try_join_all(tasks)).unwrap();
    };
    Simulation::new("workers")
        .workloads(2, move |_| on_tokio_task(async move { thread::spawn(program).join().unwrap() }))
}

#[cfg(target_arch = "x86_64")]
#[sim_tokio::test]
fn a_runtime_with_workers_repeats_beside_other_runs() {
    let digests = || {
        Vec::from_iter((1..=10).map(|seed| {
            let report = choose_on_workers().run_seed(seed);
            assert_eq!(report.findings.first(), None, "seed {seed}");
            report.digest()
        }))
    };
    let alone = digests();
    thread::scope(|scope| {
        for other in [scope.spawn(digests), scope.spawn(digests), scope.spawn(digests)] {
            assert_eq!(other.join().unwrap(), alone);
        }
    });
}

#[sim_tokio::test]
fn a_pool_that_outlives_its_node_makes_the_run_undecided() {
    static LAZY: LazyLock<Pool> = LazyLock::new(Pool::new);
    let with_lazy = alone(|| async { _ = LAZY.double(1).await });
    assert_needs_process(&with_lazy, 1, NOT_AGAIN);

    static LOCKED: Mutex<Option<Pool>> = Mutex::new(None);
    let with_locked = alone(|| async {
        let answer = LOCKED.lock().unwrap().get_or_insert_with(Pool::new).double(1);
        assert_eq!(answer.await, Ok(2));
    });
    assert_needs_process(&with_locked, 1, NOT_AGAIN);
    assert_needs_process(&with_locked, 2, NOT_AGAIN);

    let user = |me: Node| {
        let pool = me.shared::<Mutex<Option<Pool>>>();
        on_tokio_task(async move {
            sleep(100 * MS * u32::from(me.id.0)).await;
            let answer = pool.lock().unwrap().get_or_insert_with(Pool::new).double(1);
            assert_eq!(answer.await, Ok(2));
            sleep(1_000 * MS).await;
        })
    };
    assert_needs_process(&Simulation::new("shared").workloads(2, user), 1, "a thread of another node");
}

/// Its threads are never woken, since they poll for work.
#[derive(Default)]
struct PolledPool {
    jobs: Arc<Mutex<Vec<Job>>>,
    threads: usize,
}

impl PolledPool {
    /// Each call starts a thread, until there are `most`. Each thread has a queue of its own, and the latest gets the job.
    fn run(pool: &Mutex<Option<Self>>, most: usize) -> tokio::sync::oneshot::Receiver<()> {
        let mut pool = pool.lock().unwrap();
        let pool = pool.get_or_insert_default();
        if pool.threads < most {
            pool.threads += 1;
            pool.jobs = Arc::default();
            let jobs = pool.jobs.clone();
            thread::spawn(move || {
                loop {
                    thread::sleep(10 * MS);
                    let job = jobs.lock().unwrap().pop();
                    job.into_iter().for_each(|job| job());
                }
            });
        }

        let (answer, answered) = tokio::sync::oneshot::channel();
        pool.jobs.lock().unwrap().push(Box::new(move || _ = answer.send(())));
        answered
    }
}

const NOT_AGAIN: &str = "but not when that seed is repeated";

#[sim_tokio::test]
fn a_static_pool_that_polls_makes_the_run_undecided() {
    static SINGLE: Mutex<Option<PolledPool>> = Mutex::new(None);
    let single = alone(|| async { PolledPool::run(&SINGLE, 1).await.unwrap() });
    for seed in 1..=3 {
        assert_needs_process(&single, seed, NOT_AGAIN);
        assert_needs_process(&single, seed, "spawned_threads.rs");
    }

    // The first seed and its repeat start two of the threads.
    static GROWING: Mutex<Option<PolledPool>> = Mutex::new(None);
    let growing = alone(|| async { PolledPool::run(&GROWING, 3).await.unwrap() });
    (0..2).for_each(|_| assert_eq!(growing.run_seed(1).findings.first(), None));
    assert_needs_process(&growing, 1, NOT_AGAIN);

    let user = |me: Node| {
        let pool = me.shared::<Mutex<Option<PolledPool>>>();
        on_tokio_task(async move {
            sleep(100 * MS * u32::from(me.id.0)).await;
            PolledPool::run(&pool, 1).await.unwrap();
            sleep(1_000 * MS).await;
        })
    };
    assert_needs_process(&Simulation::new("shared").workloads(2, user), 1, "let only tasks wake other nodes");
}

#[test]
fn a_pool_that_its_node_starts_on_first_use_is_not_shared() {
    passes_and_repeats(&alone(|| async {
        let pool = OnceLock::new();
        assert_eq!(pool.get_or_init(Pool::new).double(1).await, Ok(2));
        std::mem::forget(pool);
    }));
}

#[test]
fn a_check_of_determinism_leaves_a_shared_pool_to_its_own_report() {
    let text = output_of("checked_pool", &[], false);
    assert_has(&text, &["seed 1: undecided: a task node needs a process", NOT_AGAIN]);
    assert_lacks(&text, &["nondeterministic"]);
}

#[test]
fn a_failure_beside_a_thread_that_each_seed_starts_stays_a_failure() {
    let simulation = alone(|| async {
        assume_an_order_of_threads();
        PolledPool::run(&Mutex::default(), 1).await.unwrap();
    });
    let categories = Vec::from_iter((1..=20).map(|seed| simulation.run_seed(seed).findings.category()));
    assert!(categories.contains(&Category::Pass) && categories.contains(&Category::Crash), "{categories:?}");
    assert!(!categories.contains(&Category::Undecided), "{categories:?}");
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_threads_that_wait_for_ever_are_limited() {
    let simulation = alone(|| async {
        for _ in 0..5_001 {
            thread::Builder::new()
                .stack_size(256 << 10)
                .spawn(|| {
                    loop {
                        thread::park()
                    }
                })
                .unwrap();
        }
        sleep(MS).await;
    });
    // The first run is made twice.
    (0..3).for_each(|_| assert_eq!(simulation.run_seed(1).findings.first(), None));
    assert_needs_process(&simulation, 1, "earlier runs have left too many");
}

#[test]
fn seeds_that_run_beside_the_first_use_of_a_pool_do_not_fail() {
    for _ in 0..5 {
        let text = output_of("polled_pool", &[], false);
        assert_has(&text, &["undecided: a task node needs a process", NOT_AGAIN]);
        assert_lacks(&text, &["stuck"]);
    }
}

#[track_caller]
fn output_of(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    output_in(folder, &format!("spawned_threads::simulations::{test}"), variables, passes)
}

#[test]
fn a_deadlock_has_the_lines_of_its_threads_and_not_those_of_an_earlier_start() {
    let line_of = |mark: &str| {
        let ends_with_mark = |line: &str| line.ends_with(&format!("// {mark}"));
        let index = include_str!("spawned_threads.rs").lines().position(ends_with_mark).expect(mark);
        format!("spawned_threads.rs:{}", index + 1)
    };
    let text = output_of("deadlock", &[], false);
    let line_at = |mark: &str| text.lines().find(|line| line.contains(&line_of(mark))).unwrap_or(&text);

    for mark in ["Credit.", "Debit."] {
        assert_has(line_at(mark), &["a thread of n1 blocks in", "lock", &line_of(mark), "since 101."]);
    }
    assert_has(line_at("Idle."), &["3 threads of n1 block in", "park"]);
}

#[test]
fn a_panic_of_a_thread_has_its_line_and_none_of_the_simulator() {
    let report = alone(|| async { _ = thread::spawn(|| panic!("a bug")).join() }).run_seed(1);
    let evidence = &report.findings.first().expect("it fails").evidence;
    assert_has(evidence, &["n1 (in a thread) panicked at ", "spawned_threads.rs:"]);
}

#[test]
fn a_killed_thread_prints_nothing() {
    assert_lacks(&output_of("last_words", &[], true), &["the sleep has failed"]);
}

#[test]
fn a_pass_names_a_real_thread_that_was_started_before_the_future() {
    const WARNING: &str = "not covered: a thread that a node has started outside the future";
    assert_has(&output_of("thread_of_closure", &[], true), &[WARNING]);
    assert_lacks(&output_of("pool", &[], true), &[WARNING]);
}

#[test]
fn a_pass_says_that_races_are_not_covered_unless_the_node_keeps_its_order() {
    const WARNING: &str = "not covered: races between the threads of a task node";
    assert_has(&output_of("pool", &[], true), &[WARNING]);
    assert_lacks(&output_of("pool_in_kept_order", &[], true), &[WARNING]);
}

#[test]
fn a_spin_for_another_thread_is_undecided() {
    let text = output_of("spin", &[("SIM_HUNG_AFTER", "1")], false);
    assert_has(&text, &["undecided: a task node needs a process", "a loop that waits for one cannot end"]);
}

mod simulations {
    use super::*;

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "another test runs it"]
    fn pool() -> Simulation {
        alone(|| async { assert_eq!(Pool::new().double(2).await, Ok(4)) })
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "another test runs it"]
    fn last_words() -> Simulation {
        alone(|| async {
            thread::spawn(|| {
                let _ = std::panic::catch_unwind(|| thread::sleep(1_000 * MS));
                let _ = std::io::stderr().write_all(b"the sleep has failed\n");
            });
            sleep(MS).await;
        })
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "another test runs it"]
    fn thread_of_closure() -> Simulation {
        Simulation::new("closure").workloads(1, |_: Node| {
            thread::spawn(|| {}).join().unwrap();
            on_tokio_task(async { sleep(MS).await })
        })
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "another test runs it"]
    fn deadlock() -> Simulation {
        let server = |_: Node| {
            on_tokio_task(async {
                for _ in 0..3 {
                    thread::spawn(|| {
                        loop {
                            thread::park(); // Idle.
                        }
                    });
                }

                let accounts = Arc::new([Mutex::new(0), Mutex::new(0)]);
                let of_credit = accounts.clone();
                thread::spawn(move || {
                    let _held = of_credit[0].lock().unwrap();
                    thread::sleep(MS);
                    *of_credit[1].lock().unwrap() += 1; // Credit.
                });
                thread::spawn(move || {
                    let _held = accounts[1].lock().unwrap();
                    thread::sleep(MS);
                    *accounts[0].lock().unwrap() -= 1; // Debit.
                });
                pending::<()>().await
            })
        };
        let operator = |_: Node| async {
            sim_tokio::runtime::time::sleep(100 * MS).await;
            script::restart("n1");
            pending::<()>().await
        };
        Simulation::new("deadlock").processes(1, server).workloads(1, operator)
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "another test runs it"]
    fn pool_in_kept_order() -> Simulation {
        alone(|| async {
            sim_tokio::keep_task_order();
            assert_eq!(Pool::new().double(2).await, Ok(4));
        })
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    fn polled_pool() -> Simulation {
        static POOL: Mutex<Option<PolledPool>> = Mutex::new(None);
        alone(|| async { PolledPool::run(&POOL, 1).await.unwrap() })
    }

    #[sim_tokio::test(check_determinism = 3)]
    #[ignore = "another test runs it"]
    fn checked_pool() -> Simulation {
        static POOL: LazyLock<Pool> = LazyLock::new(Pool::new);
        alone(|| async { assert_eq!(POOL.double(2).await, Ok(4)) })
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "another test runs it"]
    fn spin() -> Simulation {
        alone(|| async {
            let is_done = Arc::new(AtomicBool::new(false));
            let of_thread = is_done.clone();
            thread::spawn(move || of_thread.store(true, SeqCst));
            while !is_done.load(SeqCst) {
                std::hint::spin_loop();
            }
        })
    }
}
