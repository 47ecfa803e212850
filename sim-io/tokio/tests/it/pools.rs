//! Pools of threads that seeds, starts or nodes share, and programs that only look as if they had one.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "those of a node are simulated")]

use std::collections::{BTreeMap, VecDeque};
use std::future::{Future, pending, poll_fn};
use std::io::Write;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU32, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Condvar, LazyLock, Mutex, OnceLock, RwLock, mpsc};
use std::task::{Poll, Waker};
use std::thread;
use std::time::{Duration, Instant};

use sim_tokio::{Category, Node, Scenario, Simulation, on_tokio_task};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::outputs::assert_has;
use crate::shared_pools;
use crate::task_nodes::alone;

pub(crate) type Job = Box<dyn FnOnce() + Send>;
pub(crate) type Queue = Mutex<VecDeque<Job>>;

pub(crate) fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// For each seed: whether its first finding is undecided, and the text of that finding.
fn outcomes(simulation: &Simulation) -> Vec<Option<(bool, String)>> {
    let mut all = Vec::new();
    for seed in 1..=4 {
        let report = simulation.run_seed(seed);
        let first = report.findings.first();
        all.push(first.map(|it| (it.category == Category::Undecided, format!("seed {seed}: {it:?}"))));
    }
    all
}

#[track_caller]
pub(crate) fn assert_undecided(simulation: &Simulation) {
    let all = outcomes(simulation);
    assert!(all.iter().flatten().all(|it| it.0), "a false failure: {all:#?}");
    assert!(all.iter().flatten().any(|it| it.0), "no seed is undecided");
}

#[track_caller]
pub(crate) fn assert_passes(simulation: &Simulation) {
    let all = outcomes(simulation);
    assert!(all.iter().all(|it| it.is_none()), "a correct program has a finding: {all:#?}");
}

#[track_caller]
pub(crate) fn assert_fails(simulation: &Simulation) {
    let all = outcomes(simulation);
    assert!(all.iter().flatten().all(|it| !it.0), "a seed is undecided: {all:#?}");
    assert!(all.iter().flatten().any(|it| !it.0), "the bug is not found");
}

/// A server that runs `main` at each of its two starts, and then stays up. It is told if the start is the first.
fn restarted<F: Future<Output = ()> + 'static>(
    main: impl Fn(bool) -> F + Send + Sync + 'static,
) -> Simulation {
    shared_pools::restarted(move |me| main(me.incarnation == 1))
}

/// Nodes that begin `main` one after the other, with their id, and stay up until all have done it.
fn several<F: Future<Output = ()> + 'static>(main: impl Fn(u32) -> F + Send + Sync + 'static) -> Simulation {
    shared_pools::several(move |me| main(me.id.0.into()))
}

fn doubling(number: u32) -> (Job, oneshot::Receiver<u32>) {
    let (answer, answered) = oneshot::channel();
    let job: Job = Box::new(move || {
        let _ = answer.send(2 * number);
    });
    (job, answered)
}

fn poll_for_ever(queue: &Queue, pause: Duration) {
    loop {
        let next = queue.lock().unwrap().pop_front();
        match next {
            Some(job) => job(),
            None => thread::sleep(pause),
        }
    }
}

/// A pool that belongs to its caller. Its thread polls, and is never joined.
pub(crate) fn own_pool() -> Arc<Queue> {
    let queue: Arc<Queue> = Arc::default();
    let of_worker = queue.clone();
    thread::spawn(move || poll_for_ever(&of_worker, ms(10)));
    queue
}

pub(crate) async fn double_in(queue: &Queue, number: u32) -> u32 {
    let (job, answered) = doubling(number);
    queue.lock().unwrap().push_back(job);
    answered.await.unwrap()
}

pub(crate) fn append(path: &str, line: &str) -> std::io::Result<()> {
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())?;
    file.sync_all()
}

// Shared pools. Each needs a process of its own, since it makes the failures of other simulations undecided.

#[sim_tokio::test]
fn shared_channel_that_is_set_before_its_thread_starts() {
    static JOBS: OnceLock<mpsc::Sender<Job>> = OnceLock::new();

    fn submit(job: Job) {
        let (sender, receiver) = mpsc::channel::<Job>();
        if JOBS.set(sender).is_ok() {
            thread::spawn(move || {
                loop {
                    match receiver.try_recv() {
                        Ok(job) => job(),
                        Err(mpsc::TryRecvError::Empty) => thread::sleep(ms(5)),
                        Err(mpsc::TryRecvError::Disconnected) => break,
                    }
                }
            });
        }
        JOBS.get().unwrap().send(job).expect("the pool is alive");
    }

    assert_undecided(&alone(|| async {
        let call = || {
            let (answer, answered) = mpsc::channel::<u32>();
            submit(Box::new(move || {
                let _ = answer.send(42);
            }));
            answered.recv_timeout(ms(500))
        };
        assert_eq!(spawn_blocking(call).await.unwrap(), Ok(42));
    }));
}

#[sim_tokio::test]
fn shared_batcher_with_a_condvar_that_is_notified_only_when_full() {
    struct State {
        is_started: bool,
        batch: Vec<Job>,
    }
    static STATE: Mutex<State> = Mutex::new(State { is_started: false, batch: Vec::new() });
    static FULL: Condvar = Condvar::new();

    fn work() {
        loop {
            let batch = {
                let state = STATE.lock().unwrap_or_else(|error| error.into_inner());
                let (mut state, _) =
                    FULL.wait_timeout(state, ms(20)).unwrap_or_else(|error| error.into_inner());
                std::mem::take(&mut state.batch)
            };
            for job in batch {
                job();
            }
        }
    }

    fn submit(job: Job) {
        let (was_started, length) = {
            let mut state = STATE.lock().unwrap_or_else(|error| error.into_inner());
            state.batch.push(job);
            (std::mem::replace(&mut state.is_started, true), state.batch.len())
        };
        if !was_started {
            thread::Builder::new().name("batcher".to_owned()).spawn(work).unwrap();
        }
        if length >= 64 {
            FULL.notify_one();
        }
    }

    assert_undecided(&alone(|| async {
        let (job, answered) = doubling(3);
        submit(job);
        assert_eq!(timeout(ms(1_000), answered).await.expect("the batch is run in time"), Ok(6));
    }));
}

#[sim_tokio::test]
fn shared_mailbox_of_atomics_after_a_restart() {
    static IS_STARTED: AtomicBool = AtomicBool::new(false);
    static REQUEST: AtomicU32 = AtomicU32::new(0);
    static RESPONSE: AtomicU32 = AtomicU32::new(0);

    async fn square(number: u32) -> Option<u32> {
        if !IS_STARTED.swap(true, SeqCst) {
            thread::spawn(|| {
                loop {
                    match REQUEST.swap(0, SeqCst) {
                        0 => thread::park_timeout(ms(10)),
                        number => RESPONSE.store(number * number, SeqCst),
                    }
                }
            });
        }
        REQUEST.store(number, SeqCst);
        for _ in 0..30 {
            sleep(ms(10)).await;
            let response = RESPONSE.swap(0, SeqCst);
            if response != 0 {
                return Some(response);
            }
        }
        None
    }

    assert_undecided(&restarted(|_| async { assert_eq!(square(7).await, Some(49)) }));
}

#[sim_tokio::test]
fn shared_pool_of_one_run_works_for_a_second_node() {
    let user = |me: Node| {
        let slot = me.shared::<Mutex<Option<Arc<Queue>>>>();
        let id = u32::from(me.id.0);
        on_tokio_task(async move {
            sleep(ms(200) * id).await;
            let pool: Arc<Queue> = slot.lock().unwrap().get_or_insert_with(own_pool).clone();
            let (answer, answered) = oneshot::channel::<bool>();
            let job: Job = Box::new(move || {
                let _ = answer.send(append("snapshot", "state").is_ok());
            });
            pool.lock().unwrap().push_back(job);
            assert_eq!(answered.await, Ok(true));
            sleep(ms(2_000)).await;
        })
    };
    assert_undecided(&Simulation::new("one pool").workloads(2, user));
}

#[sim_tokio::test]
fn shared_queue_to_which_each_node_adds_a_worker() {
    static QUEUE: LazyLock<Queue> = LazyLock::new(|| Mutex::new(VecDeque::new()));

    assert_undecided(&several(|_| async {
        thread::spawn(|| poll_for_ever(&QUEUE, ms(7)));
        let mut answers = Vec::new();
        for number in 0..20 {
            let (job, answered) = doubling(number);
            let slow: Job = Box::new(move || {
                thread::sleep(ms(10));
                job();
            });
            QUEUE.lock().unwrap().push_back(slow);
            answers.push((number, answered));
        }
        for (number, answered) in answers {
            assert_eq!(answered.await, Ok(2 * number));
        }
    }));
}

#[sim_tokio::test]
fn shared_runtime_in_the_background_that_drains_on_a_tick() {
    static CLIENT: RwLock<Option<tokio::sync::mpsc::UnboundedSender<Job>>> = RwLock::new(None);

    fn client() -> tokio::sync::mpsc::UnboundedSender<Job> {
        let known = CLIENT.read().unwrap().clone();
        if let Some(sender) = known {
            return sender;
        }
        let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel::<Job>();
        *CLIENT.write().unwrap() = Some(sender.clone());
        thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
            runtime.block_on(async move {
                let mut ticks = tokio::time::interval(ms(25));
                while !receiver.is_closed() {
                    ticks.tick().await;
                    while let Ok(job) = receiver.try_recv() {
                        job();
                    }
                }
            });
        });
        sender
    }

    assert_undecided(&alone(|| async {
        for number in 1..=3 {
            let (job, answered) = doubling(number);
            assert!(client().send(job).is_ok(), "the background runtime is gone");
            assert_eq!(answered.await, Ok(2 * number));
        }
    }));
}

#[sim_tokio::test]
fn shared_log_writer_that_is_leaked_and_flushed_with_a_deadline() {
    #[derive(Default)]
    struct Writer {
        lines: Mutex<Vec<String>>,
        accepted: AtomicU64,
        written: AtomicU64,
    }
    static WRITER: AtomicPtr<Writer> = AtomicPtr::new(std::ptr::null_mut());

    #[allow(unsafe_code, reason = "libraries keep their singletons so")]
    fn writer() -> &'static Writer {
        // SAFETY: The pointer is null or that of a leaked writer, which is only used by shared references.
        if let Some(known) = unsafe { WRITER.load(SeqCst).as_ref() } {
            return known;
        }
        let new: &'static Writer = Box::leak(Box::new(Writer::default()));
        WRITER.store(std::ptr::from_ref(new).cast_mut(), SeqCst);
        thread::spawn(move || {
            loop {
                thread::sleep(ms(50));
                let lines = std::mem::take(&mut *new.lines.lock().unwrap());
                for line in lines {
                    let _ = append("audit.log", &line);
                    new.written.fetch_add(1, SeqCst);
                }
            }
        });
        new
    }

    assert_undecided(&alone(|| async {
        let log = writer();
        log.lines.lock().unwrap().push("paid".to_owned());
        let target = log.accepted.fetch_add(1, SeqCst) + 1;
        let deadline = Instant::now() + ms(3_000);
        while log.written.load(SeqCst) < target && Instant::now() < deadline {
            thread::sleep(ms(20));
        }
        assert_eq!(std::fs::read_to_string("audit.log").expect("the log exists"), "paid\n");
    }));
}

#[sim_tokio::test]
fn shared_elastic_pool_that_counts_dead_threads_as_idle() {
    static QUEUE: Queue = Mutex::new(VecDeque::new());
    static IDLE: AtomicU32 = AtomicU32::new(0);

    fn work() {
        let mut pause = 1;
        while pause < 60_000 {
            let next = QUEUE.lock().unwrap().pop_front();
            if let Some(job) = next {
                job();
                pause = 1;
            } else {
                IDLE.fetch_add(1, SeqCst);
                thread::sleep(ms(pause));
                IDLE.fetch_sub(1, SeqCst);
                pause *= 2;
            }
        }
    }

    fn submit(job: Job) {
        QUEUE.lock().unwrap().push_back(job);
        if IDLE.load(SeqCst) == 0 {
            thread::spawn(work);
        }
    }

    assert_undecided(&restarted(|_| async {
        for number in 1..=2 {
            let (job, answered) = doubling(number);
            submit(job);
            assert_eq!(timeout(ms(500), answered).await.expect("an idle thread takes it"), Ok(2 * number));
            sleep(ms(20)).await;
        }
    }));
}

#[sim_tokio::test]
fn shared_timer_thread_that_wakes_futures() {
    static TICKS: AtomicU64 = AtomicU64::new(0);
    static SLEEPERS: Mutex<Vec<Waker>> = Mutex::new(Vec::new());
    static IS_RUNNING: AtomicBool = AtomicBool::new(false);

    async fn delay(ticks: u64) {
        if IS_RUNNING.compare_exchange(false, true, SeqCst, SeqCst).is_ok() {
            thread::spawn(|| {
                loop {
                    thread::sleep(ms(10));
                    TICKS.fetch_add(1, SeqCst);
                    let sleepers = std::mem::take(&mut *SLEEPERS.lock().unwrap());
                    sleepers.into_iter().for_each(Waker::wake);
                }
            });
        }
        let end = TICKS.load(SeqCst) + ticks;
        poll_fn(move |context| {
            SLEEPERS.lock().unwrap().push(context.waker().clone());
            if TICKS.load(SeqCst) >= end { Poll::Ready(()) } else { Poll::Pending }
        })
        .await
    }

    assert_undecided(&alone(|| async {
        // The program also has a thread of its own, in each seed.
        let pool = own_pool();
        assert_eq!(double_in(&pool, 2).await, 4);
        delay(5).await;
    }));
}

#[sim_tokio::test]
fn shared_registry_of_pools_that_is_filled_at_startup() {
    static POOLS: Mutex<BTreeMap<&'static str, Vec<Arc<Queue>>>> = Mutex::new(BTreeMap::new());

    fn init(name: &'static str) {
        let is_known = POOLS.lock().unwrap().contains_key(name);
        if !is_known {
            // A helper starts the workers, and ends.
            let shards = thread::spawn(|| vec![own_pool(), own_pool(), own_pool()]).join().unwrap();
            POOLS.lock().unwrap().insert(name, shards);
        }
    }

    assert_undecided(&alone(|| async {
        init("hashing");
        sleep(ms(300)).await;
        let shards: Vec<Arc<Queue>> = POOLS.lock().unwrap().get("hashing").unwrap().clone();
        let mut result = None;
        for shard in &shards {
            if let Ok(number) = timeout(ms(200), double_in(shard, 5)).await {
                result = Some(number);
                break;
            }
        }
        assert_eq!(result, Some(10), "all attempts have timed out");
    }));
}

fn with_global_pool(then: fn()) -> Simulation {
    static POOL: LazyLock<Arc<Queue>> = LazyLock::new(own_pool);
    alone(move || async move {
        assert_eq!(double_in(&POOL, 1).await, 2);
        then();
    })
}

#[track_caller]
fn assert_doubted(simulation: &Simulation) {
    let report = simulation.run_seed(1);
    let failure = report.findings.first().expect("the pool is dead");
    assert!(failure.category == Category::Undecided, "{failure:?}");
    assert_has(&failure.evidence, &["another `Simulation` of this process", "run this test alone"]);
}

#[sim_tokio::test]
fn shared_pool_of_an_earlier_simulation() {
    assert_undecided(&with_global_pool(|| {}));
    assert_doubted(&with_global_pool(|| {}));
    assert_passes(&alone(|| async { assert_eq!(double_in(&own_pool(), 1).await, 2) }));
}

#[sim_tokio::test]
fn shared_pool_of_a_simulation_that_was_refused_for_another_reason() {
    let refused = with_global_pool(|| drop(std::process::Command::new("true").spawn()));
    assert_eq!(refused.run_seed(1).findings.category(), Category::Undecided);
    assert_doubted(&with_global_pool(|| {}));
}

#[sim_tokio::test]
fn shared_pool_of_simulations_that_run_at_once() {
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_undecided(&with_global_pool(|| {})));
        }
    });
}

// Correct programs.

#[test]
fn correct_pollers_count_in_static_metrics() {
    static BEATS: AtomicU64 = AtomicU64::new(0);
    static BY_NAME: Mutex<BTreeMap<&'static str, u64>> = Mutex::new(BTreeMap::new());

    fn count(name: &'static str) {
        *BY_NAME.lock().unwrap().entry(name).or_insert(0) += 1;
    }

    assert_passes(&several(|id| async move {
        let before = BEATS.load(SeqCst);
        thread::spawn(|| {
            loop {
                BEATS.fetch_add(1, SeqCst);
                count("beats");
                thread::sleep(ms(30));
            }
        });
        let pool = own_pool();
        for _ in 0..3 {
            count("requests");
            assert_eq!(double_in(&pool, id).await, 2 * id);
        }
        sleep(ms(100)).await;
        assert!(BEATS.load(SeqCst) > before);
    }));
}

#[test]
fn correct_own_pools_fill_a_static_cache() {
    static CACHE: LazyLock<RwLock<BTreeMap<u64, u64>>> = LazyLock::new(|| RwLock::new(BTreeMap::new()));

    fn triangle(number: u64) -> u64 {
        let known = CACHE.read().unwrap().get(&number).copied();
        known.unwrap_or_else(|| {
            thread::sleep(ms(3));
            let sum: u64 = (1..=number).sum();
            CACHE.write().unwrap().insert(number, sum);
            sum
        })
    }

    assert_passes(&several(|id| async move {
        let pool = own_pool();
        for number in [10, 20, 10, 100 + u64::from(id)] {
            let (answer, answered) = oneshot::channel::<u64>();
            let job: Job = Box::new(move || {
                let _ = answer.send(triangle(number));
            });
            pool.lock().unwrap().push_back(job);
            assert_eq!(answered.await, Ok(number * (number + 1) / 2));
            assert_eq!(triangle(number), number * (number + 1) / 2);
        }
    }));
}

#[test]
fn correct_threads_log_to_a_static_ring_across_restarts() {
    static RECENT: Mutex<VecDeque<String>> = Mutex::new(VecDeque::new());

    fn log(line: &str) {
        let mut recent = RECENT.lock().unwrap();
        if recent.len() == 16 {
            recent.pop_front();
        }
        recent.push_back(line.to_owned());
    }

    assert_passes(&restarted(|_| async {
        log("starting");
        thread::spawn(|| {
            loop {
                log("nothing to compact");
                thread::sleep(ms(100));
            }
        });
        let pool = own_pool();
        assert_eq!(timeout(ms(500), double_in(&pool, 8)).await.ok(), Some(16));
        log("ready");
    }));
}

#[test]
fn correct_watchers_poll_static_settings_that_each_node_sets() {
    static SHUTS_DOWN: AtomicBool = AtomicBool::new(false);
    static PERIOD: AtomicU64 = AtomicU64::new(50);
    static LEVEL: RwLock<String> = RwLock::new(String::new());

    assert_passes(&several(|_| async {
        PERIOD.store(20, SeqCst);
        *LEVEL.write().unwrap() = "info".to_owned();
        let rounds = Arc::new(AtomicU32::new(0));
        let of_watcher = rounds.clone();
        thread::spawn(move || {
            while !SHUTS_DOWN.load(SeqCst) {
                let is_on = !LEVEL.read().unwrap().is_empty();
                of_watcher.fetch_add(u32::from(is_on), SeqCst);
                thread::sleep(ms(PERIOD.load(SeqCst)));
            }
        });
        while rounds.load(SeqCst) < 5 {
            sleep(ms(15)).await;
        }
        // A timeout that the program expects.
        assert!(timeout(ms(100), pending::<()>()).await.is_err());
    }));
}

#[test]
fn correct_constants_are_initialised_by_threads_that_then_wait_for_ever() {
    static SQUARES: LazyLock<Vec<u32>> = LazyLock::new(|| (0..64u32).map(|it| it * it).collect());
    static BANNER: OnceLock<String> = OnceLock::new();
    static NEXT_ID: AtomicU64 = AtomicU64::new(1);

    assert_passes(&restarted(|_| async {
        let mut answers = Vec::new();
        for index in 0..3usize {
            let (answer, answered) = oneshot::channel::<(u32, usize)>();
            let name = format!("worker-{}", NEXT_ID.fetch_add(1, SeqCst));
            let work = move || {
                let banner = BANNER.get_or_init(|| "v1.0".to_owned());
                let _ = answer.send((SQUARES[index + 2], banner.len()));
                loop {
                    thread::park();
                }
            };
            let _: thread::JoinHandle<()> = thread::Builder::new().name(name).spawn(work).unwrap();
            answers.push(answered);
        }
        for (answered, square) in answers.into_iter().zip([4u32, 9, 16]) {
            assert_eq!(answered.await, Ok((square, 4)));
        }
        assert_eq!(SQUARES.len(), 64);
    }));
}

#[test]
fn correct_own_pools_recycle_buffers_through_a_static_list() {
    static FREE: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());

    assert_passes(&several(|id| async move {
        let pool = own_pool();
        for round in 1..=4usize {
            let mut buffer = FREE.lock().unwrap().pop().unwrap_or_default();
            buffer.resize(round, id as u8);
            let (answer, answered) = oneshot::channel::<u32>();
            let job: Job = Box::new(move || {
                let sum: u32 = buffer.drain(..).map(u32::from).sum();
                FREE.lock().unwrap().push(buffer);
                let _ = answer.send(sum);
            });
            pool.lock().unwrap().push_back(job);
            assert_eq!(answered.await, Ok(id * (round as u32)));
        }
    }));
}

// Programs with a bug of their own.

#[test]
fn buggy_threads_lose_an_update_beside_a_static_heartbeat() {
    static BEATS: AtomicU64 = AtomicU64::new(0);
    static DEPOSITS: AtomicU64 = AtomicU64::new(0);

    assert_fails(&alone(|| async {
        thread::spawn(|| {
            loop {
                BEATS.fetch_add(1, SeqCst);
                thread::sleep(ms(10));
            }
        });
        sleep(ms(50)).await;
        let balance = AtomicU32::new(0);
        thread::scope(|scope| {
            for _ in 0..2 {
                scope.spawn(|| {
                    let old = balance.load(SeqCst);
                    thread::sleep(ms(20));
                    balance.store(old + 10, SeqCst);
                    DEPOSITS.fetch_add(1, SeqCst);
                });
            }
        });
        assert_eq!(balance.load(SeqCst), 20, "a deposit is lost");
    }));
}

#[test]
fn buggy_own_worker_forgets_a_job_and_the_caller_is_stuck() {
    static LOG: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());
    static POLLS: AtomicU64 = AtomicU64::new(0);

    assert_fails(&alone(|| async {
        LOG.lock().unwrap().push("started");
        let queue: Arc<Queue> = Arc::default();
        let of_worker = queue.clone();
        thread::spawn(move || {
            loop {
                thread::sleep(ms(100));
                POLLS.fetch_add(1, SeqCst);
                // The bug: `> 1` leaves the last job in the queue.
                let next = {
                    let mut jobs = of_worker.lock().unwrap();
                    if jobs.len() > 1 { jobs.pop_front() } else { None }
                };
                if let Some(job) = next {
                    LOG.lock().unwrap().push("working");
                    job();
                }
            }
        });
        assert_eq!(futures::future::join(double_in(&queue, 1), double_in(&queue, 2)).await, (2, 4));
    }));
}

#[test]
fn buggy_second_node_times_out_on_a_shard_without_a_worker() {
    static SHARDS: LazyLock<Vec<u32>> = LazyLock::new(|| vec![0, 1]);
    static WORKERS: AtomicU32 = AtomicU32::new(0);
    static IS_PAUSED: AtomicBool = AtomicBool::new(false);

    assert_fails(&several(|id| async move {
        let queues: Vec<Arc<Queue>> = SHARDS.iter().map(|_| Arc::new(Mutex::new(VecDeque::new()))).collect();
        // The bug: shard 0 gets no worker.
        for queue in queues.iter().skip(1) {
            let queue = queue.clone();
            thread::spawn(move || {
                WORKERS.fetch_add(1, SeqCst);
                while !IS_PAUSED.load(SeqCst) {
                    let next = queue.lock().unwrap().pop_front();
                    match next {
                        Some(job) => job(),
                        None => thread::sleep(ms(10)),
                    }
                }
            });
        }
        let shard = &queues[(id as usize) % SHARDS.len()];
        assert_eq!(timeout(ms(500), double_in(shard, id)).await.expect("the shard answers"), 2 * id);
    }));
}

#[test]
fn buggy_write_behind_loses_an_acknowledged_line_at_a_restart() {
    static ROUNDS: AtomicU64 = AtomicU64::new(0);
    static PATH: OnceLock<String> = OnceLock::new();

    fn path() -> &'static str {
        PATH.get_or_init(|| "orders".to_owned())
    }

    assert_fails(&restarted(|is_first| async move {
        let unwritten: Arc<Mutex<Vec<String>>> = Arc::default();
        let of_writer = unwritten.clone();
        thread::spawn(move || {
            loop {
                thread::sleep(ms(50));
                ROUNDS.fetch_add(1, SeqCst);
                // The bug: a batch that is not full is never written.
                let batch: Vec<String> = {
                    let mut lines = of_writer.lock().unwrap();
                    if lines.len() >= 8 { std::mem::take(&mut *lines) } else { Vec::new() }
                };
                for line in batch {
                    let _ = append(path(), &line);
                }
            }
        });
        if is_first {
            unwritten.lock().unwrap().push("order 1".to_owned());
        } else {
            sleep(ms(200)).await;
            let stored = std::fs::read_to_string(path()).unwrap_or_default();
            assert_eq!(stored, "order 1\n", "an acknowledged order is lost");
        }
    }));
}
