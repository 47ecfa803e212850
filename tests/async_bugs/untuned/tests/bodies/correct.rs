use std::collections::{HashMap, VecDeque};
use std::ptr;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Barrier, Condvar, Mutex, RwLock, Weak};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

// Smallest margin: about 980 ms (20 ms of start-up under a 1 s timeout).
#[test_attribute]
async fn condvar_reports_service_ready() {
    let state = Arc::new((Mutex::new(None::<u32>), Condvar::new()));
    let service = {
        let state = Arc::clone(&state);
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(20));
            *state.0.lock().unwrap() = Some(7);
            state.1.notify_all();
        })
    };

    let (lock, ready) = &*state;
    let (id, result) =
        ready.wait_timeout_while(lock.lock().unwrap(), Duration::from_secs(1), |id| id.is_none()).unwrap();
    assert!(!result.timed_out(), "the service never became ready");
    assert_eq!(*id, Some(7));
    drop(id);
    service.join().unwrap();
}

// Smallest margin: none.
#[test_attribute]
async fn barrier_keeps_rounds_in_step() {
    const THREADS: usize = 4;
    const ROUNDS: usize = 5;
    let barrier = Arc::new(Barrier::new(THREADS));
    let arrivals = Arc::new(AtomicUsize::new(0));

    let mut handles = Vec::new();
    for id in 0..THREADS {
        let barrier = Arc::clone(&barrier);
        let arrivals = Arc::clone(&arrivals);
        handles.push(thread::spawn(move || {
            let mut seen = Vec::new();
            for _ in 0..ROUNDS {
                thread::sleep(Duration::from_millis(2 * id as u64));
                arrivals.fetch_add(1, Ordering::Relaxed);
                barrier.wait();
                seen.push(arrivals.load(Ordering::Relaxed));
                barrier.wait();
            }
            seen
        }));
    }

    let expected: Vec<usize> = (1..=ROUNDS).map(|round| round * THREADS).collect();
    for handle in handles {
        assert_eq!(handle.join().unwrap(), expected);
    }
}

// Smallest margin: 50 ms (a 10 ms timeout must expire before a reply that takes 60 ms).
#[test_attribute]
async fn slow_reply_times_out_and_then_arrives() {
    let (request_tx, request_rx) = mpsc::channel::<u32>();
    let (reply_tx, reply_rx) = mpsc::channel::<u32>();
    let backend = thread::spawn(move || {
        for request in request_rx {
            thread::sleep(Duration::from_millis(60));
            reply_tx.send(request * 2).unwrap();
        }
    });

    request_tx.send(21).unwrap();
    assert_eq!(reply_rx.recv_timeout(Duration::from_millis(10)), Err(RecvTimeoutError::Timeout));
    assert_eq!(reply_rx.recv_timeout(Duration::from_secs(1)), Ok(42));

    drop(request_tx);
    assert_eq!(reply_rx.recv_timeout(Duration::from_secs(1)), Err(RecvTimeoutError::Disconnected));
    backend.join().unwrap();
}

// Smallest margin: 500 ms (from the unpark to the end of the join).
#[test_attribute]
async fn unpark_interrupts_a_long_backoff() {
    let cancelled = Arc::new(AtomicBool::new(false));
    let retrier = {
        let cancelled = Arc::clone(&cancelled);
        thread::spawn(move || {
            let deadline = Instant::now() + Duration::from_secs(5);
            while !cancelled.load(Ordering::Acquire) {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return "expired";
                }
                thread::park_timeout(left);
            }
            "cancelled"
        })
    };

    tokio::time::sleep(Duration::from_millis(15)).await;
    let start = Instant::now();
    cancelled.store(true, Ordering::Release);
    retrier.thread().unpark();
    assert_eq!(retrier.join().unwrap(), "cancelled");
    assert!(start.elapsed() < Duration::from_millis(500));
}

// Smallest margin: about 2 s (a 5 ms sleep under a 2 s deadline).
#[test_attribute]
async fn spinning_reader_sees_the_published_value() {
    let value = Arc::new(AtomicU64::new(0));
    let published = Arc::new(AtomicBool::new(false));
    let writer = {
        let value = Arc::clone(&value);
        let published = Arc::clone(&published);
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(5));
            value.store(0xC0FFEE, Ordering::Relaxed);
            published.store(true, Ordering::Release);
        })
    };

    let start = Instant::now();
    while !published.load(Ordering::Acquire) {
        assert!(start.elapsed() < Duration::from_secs(2), "nothing was published");
        std::hint::spin_loop();
    }
    assert_eq!(value.load(Ordering::Relaxed), 0xC0FFEE);
    writer.join().unwrap();
}

// Smallest margin: 80 ms (four parallel sleeps of 40 ms must end within 120 ms).
#[test_attribute]
async fn scoped_threads_process_chunks_in_parallel() {
    let mut data: Vec<u64> = (1..=100).collect();
    let total = Mutex::new(0u64);

    let start = Instant::now();
    thread::scope(|scope| {
        for chunk in data.chunks_mut(25) {
            let total = &total;
            scope.spawn(move || {
                thread::sleep(Duration::from_millis(40));
                for item in chunk.iter_mut() {
                    *item *= 2;
                }
                let sum: u64 = chunk.iter().sum();
                *total.lock().unwrap() += sum;
            });
        }
    });
    let elapsed = start.elapsed();

    assert_eq!(total.into_inner().unwrap(), 10_100);
    assert_eq!(data[99], 200);
    assert!(elapsed >= Duration::from_millis(40));
    assert!(elapsed < Duration::from_millis(120), "took {elapsed:?}");
}

// Smallest margin: about 2 s (about 15 ms of work under a 2 s timeout).
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn worker_pool_drains_its_queue_on_shutdown() {
    struct Queue {
        jobs: VecDeque<u32>,
        closed: bool,
    }

    fn next_job(shared: &(Mutex<Queue>, Condvar)) -> Option<u32> {
        let mut queue = shared.0.lock().unwrap();
        loop {
            if let Some(job) = queue.jobs.pop_front() {
                return Some(job);
            }
            if queue.closed {
                return None;
            }
            queue = shared.1.wait_timeout(queue, Duration::from_millis(50)).unwrap().0;
        }
    }

    let queue = Queue { jobs: VecDeque::new(), closed: false };
    let shared = Arc::new((Mutex::new(queue), Condvar::new()));
    let mut workers = Vec::new();
    for _ in 0..3 {
        let shared = Arc::clone(&shared);
        workers.push(thread::spawn(move || {
            let mut done: Vec<u32> = Vec::new();
            while let Some(job) = next_job(&shared) {
                thread::sleep(Duration::from_millis(2));
                done.push(job);
            }
            done
        }));
    }

    for job in 0..20 {
        shared.0.lock().unwrap().jobs.push_back(job);
        shared.1.notify_one();
    }
    shared.0.lock().unwrap().closed = true;
    shared.1.notify_all();

    let shutdown = tokio::task::spawn_blocking(move || {
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect::<Vec<u32>>()
    });
    let mut done =
        tokio::time::timeout(Duration::from_secs(2), shutdown).await.expect("the shutdown hung").unwrap();
    done.sort_unstable();
    assert_eq!(done, (0..20).collect::<Vec<u32>>());
}

// Smallest margin: 50 ms (a second job must start while another sleeps for 50 ms).
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn blocking_jobs_overlap_up_to_the_limit() {
    let permits = Arc::new(tokio::sync::Semaphore::new(3));
    let running = Arc::new(AtomicUsize::new(0));
    let peak = Arc::new(AtomicUsize::new(0));

    let mut jobs = Vec::new();
    for id in 0..6usize {
        let permit = Arc::clone(&permits).acquire_owned().await.unwrap();
        let running = Arc::clone(&running);
        let peak = Arc::clone(&peak);
        jobs.push(tokio::task::spawn_blocking(move || {
            let now = running.fetch_add(1, Ordering::SeqCst) + 1;
            peak.fetch_max(now, Ordering::SeqCst);
            thread::sleep(Duration::from_millis(50));
            running.fetch_sub(1, Ordering::SeqCst);
            drop(permit);
            id
        }));
    }
    for (id, job) in jobs.into_iter().enumerate() {
        assert_eq!(job.await.unwrap(), id);
    }

    let peak = peak.load(Ordering::SeqCst);
    assert!((2..=3).contains(&peak), "the peak was {peak}");
    assert_eq!(running.load(Ordering::SeqCst), 0);
}

// Smallest margin: about 3 s (about 30 ms of work under a 3 s timeout).
#[test_attribute]
async fn poller_sees_a_whole_file_after_the_rename() {
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
    let dir = std::env::temp_dir().join(format!("config-poller-{}-{nanos}", std::process::id()));
    tokio::fs::create_dir_all(&dir).await.unwrap();
    let target = dir.join("config.toml");

    let writer = {
        let staging = dir.join("config.toml.tmp");
        let target = target.clone();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(20)).await;
            tokio::fs::write(&staging, "workers = 4\n").await.unwrap();
            tokio::fs::rename(&staging, &target).await.unwrap();
        })
    };

    let contents = tokio::time::timeout(Duration::from_secs(3), async {
        loop {
            match tokio::fs::read_to_string(&target).await {
                Ok(text) => break text,
                Err(error) => assert_eq!(error.kind(), std::io::ErrorKind::NotFound),
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;

    writer.await.unwrap();
    tokio::fs::remove_dir_all(&dir).await.unwrap();
    assert_eq!(contents.expect("the file never appeared"), "workers = 4\n");
}

// Smallest margin: 50 ms (a beat every 10 ms against a 60 ms watchdog).
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn watchdog_fires_only_after_the_heartbeats_stop() {
    let (beat_tx, mut beat_rx) = tokio::sync::mpsc::unbounded_channel::<()>();
    let watchdog = tokio::spawn(async move {
        let mut beats = 0u32;
        loop {
            match tokio::time::timeout(Duration::from_millis(60), beat_rx.recv()).await {
                Ok(Some(())) => beats += 1,
                Ok(None) => return None,
                Err(_) => return Some(beats),
            }
        }
    });

    let heart = {
        let beat_tx = beat_tx.clone();
        thread::spawn(move || {
            for _ in 0..8 {
                beat_tx.send(()).expect("the watchdog fired early");
                thread::sleep(Duration::from_millis(10));
            }
        })
    };

    let fired_after = tokio::time::timeout(Duration::from_secs(2), watchdog)
        .await
        .expect("the watchdog never fired")
        .unwrap();
    assert_eq!(fired_after, Some(8));
    heart.join().unwrap();
    drop(beat_tx);
}

// Smallest margin: 160 ms (90 ms of pacing must end within 250 ms).
#[test_attribute]
async fn rate_limiter_paces_several_threads() {
    struct Limiter {
        next: Mutex<Instant>,
        gap: Duration,
    }

    impl Limiter {
        fn acquire(&self) {
            let slot = {
                let mut next = self.next.lock().unwrap();
                let slot = Instant::now().max(*next);
                *next = slot + self.gap;
                slot
            };
            thread::sleep(slot.saturating_duration_since(Instant::now()));
        }
    }

    let start = Instant::now();
    let limiter = Limiter { next: Mutex::new(start), gap: Duration::from_millis(10) };
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                for _ in 0..5 {
                    limiter.acquire();
                }
            });
        }
    });

    let elapsed = start.elapsed();
    assert!(elapsed >= Duration::from_millis(90), "too fast: {elapsed:?}");
    assert!(elapsed < Duration::from_millis(250), "too slow: {elapsed:?}");
}

// Smallest margin: 35 ms (events 5 ms apart in a 40 ms quiet window).
#[test_attribute]
async fn debouncer_emits_the_last_event_of_each_burst() {
    let (event_tx, event_rx) = mpsc::channel::<u32>();
    let (output_tx, mut output_rx) = tokio::sync::mpsc::unbounded_channel::<u32>();
    let debouncer = thread::spawn(move || {
        while let Ok(mut latest) = event_rx.recv() {
            while let Ok(event) = event_rx.recv_timeout(Duration::from_millis(40)) {
                latest = event;
            }
            output_tx.send(latest).unwrap();
        }
    });

    for base in [10u32, 20] {
        for offset in 0..4u32 {
            event_tx.send(base + offset).unwrap();
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let emitted = tokio::time::timeout(Duration::from_secs(1), output_rx.recv())
            .await
            .expect("nothing was emitted");
        assert_eq!(emitted, Some(base + 3));
    }

    drop(event_tx);
    assert_eq!(output_rx.recv().await, None);
    debouncer.join().unwrap();
}

// Smallest margin: 60 ms (some writer must make one transfer during the 60 ms run).
#[test_attribute]
async fn transfers_preserve_the_total_under_stress() {
    let accounts = Arc::new(RwLock::new([1_000i64; 4]));
    let stop = Arc::new(AtomicBool::new(false));

    let mut writers = Vec::new();
    for id in 0..2usize {
        let accounts = Arc::clone(&accounts);
        let stop = Arc::clone(&stop);
        writers.push(thread::spawn(move || {
            let mut transfers = 0usize;
            while !stop.load(Ordering::Relaxed) {
                let from = (id + transfers) % 4;
                let mut balances = accounts.write().unwrap();
                balances[from] -= 5;
                balances[(from + 1) % 4] += 5;
                transfers += 1;
            }
            transfers
        }));
    }
    let auditor = {
        let accounts = Arc::clone(&accounts);
        let stop = Arc::clone(&stop);
        thread::spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                let total: i64 = accounts.read().unwrap().iter().sum();
                assert_eq!(total, 4_000);
                thread::yield_now();
            }
        })
    };

    tokio::time::sleep(Duration::from_millis(60)).await;
    stop.store(true, Ordering::Relaxed);

    let transfers: usize = writers.into_iter().map(|writer| writer.join().unwrap()).sum();
    auditor.join().unwrap();
    assert!(transfers > 0);
    let total: i64 = accounts.read().unwrap().iter().sum();
    assert_eq!(total, 4_000);
}

// Smallest margin: about 1 s for all of the 100 round trips (10 ms for each).
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn task_and_thread_play_ping_pong() {
    let (ping_tx, mut ping_rx) = tokio::sync::mpsc::channel::<u32>(1);
    let (pong_tx, mut pong_rx) = tokio::sync::mpsc::channel::<u32>(1);
    let partner = thread::spawn(move || {
        while let Some(ball) = ping_rx.blocking_recv() {
            if pong_tx.blocking_send(ball + 1).is_err() {
                break;
            }
        }
    });

    let rally = tokio::spawn(async move {
        let mut ball = 0u32;
        for _ in 0..100 {
            ping_tx.send(ball).await.unwrap();
            ball = pong_rx.recv().await.unwrap();
        }
        ball
    });

    let ball = tokio::time::timeout(Duration::from_secs(1), rally).await.expect("the rally stalled").unwrap();
    assert_eq!(ball, 100);
    partner.join().unwrap();
}

// Smallest margin: none.
#[test_attribute]
async fn lock_free_stack_loses_no_values() {
    struct Node {
        value: usize,
        next: AtomicPtr<Node>,
        next_retired: AtomicPtr<Node>,
    }

    // Popped nodes are freed only when the stack is dropped, so no address is reused (no ABA).
    struct Stack {
        head: AtomicPtr<Node>,
        retired: AtomicPtr<Node>,
    }

    impl Stack {
        fn push(&self, value: usize) {
            let node = Box::into_raw(Box::new(Node {
                value,
                next: AtomicPtr::new(ptr::null_mut()),
                next_retired: AtomicPtr::new(ptr::null_mut()),
            }));
            // SAFETY: nodes live until the stack is dropped.
            let entry = unsafe { &*node };
            loop {
                let head = self.head.load(Ordering::Acquire);
                entry.next.store(head, Ordering::Relaxed);
                if self.head.compare_exchange_weak(head, node, Ordering::AcqRel, Ordering::Acquire).is_ok() {
                    return;
                }
            }
        }

        fn pop(&self) -> Option<usize> {
            loop {
                let head = self.head.load(Ordering::Acquire);
                if head.is_null() {
                    return None;
                }
                // SAFETY: nodes live until the stack is dropped.
                let entry = unsafe { &*head };
                let next = entry.next.load(Ordering::Relaxed);
                if self.head.compare_exchange_weak(head, next, Ordering::AcqRel, Ordering::Acquire).is_ok() {
                    let previous = self.retired.swap(head, Ordering::AcqRel);
                    entry.next_retired.store(previous, Ordering::Relaxed);
                    return Some(entry.value);
                }
            }
        }
    }

    impl Drop for Stack {
        fn drop(&mut self) {
            while self.pop().is_some() {}
            let mut node = *self.retired.get_mut();
            while !node.is_null() {
                // SAFETY: access is exclusive, and each node was retired exactly once.
                let owned = unsafe { Box::from_raw(node) };
                node = owned.next_retired.load(Ordering::Relaxed);
            }
        }
    }

    let stack =
        Arc::new(Stack { head: AtomicPtr::new(ptr::null_mut()), retired: AtomicPtr::new(ptr::null_mut()) });
    let mut handles = Vec::new();
    for id in 0..4usize {
        let stack = Arc::clone(&stack);
        handles.push(thread::spawn(move || {
            let mut popped: Vec<usize> = Vec::new();
            for step in 0..250usize {
                stack.push(id * 250 + step);
                if step % 2 == 1 {
                    popped.extend(stack.pop());
                }
            }
            popped
        }));
    }

    let mut values: Vec<usize> = Vec::new();
    for handle in handles {
        values.extend(handle.join().unwrap());
    }
    while let Some(value) = stack.pop() {
        values.push(value);
    }
    values.sort_unstable();
    assert_eq!(values, (0..1_000).collect::<Vec<usize>>());
}

// Smallest margin: none.
#[test_attribute]
async fn weak_cache_drops_every_entry_after_churn() {
    struct Entry {
        key: usize,
        live: Arc<AtomicUsize>,
    }

    impl Drop for Entry {
        fn drop(&mut self) {
            self.live.fetch_sub(1, Ordering::Relaxed);
        }
    }

    let live = Arc::new(AtomicUsize::new(0));
    let cache: Mutex<HashMap<usize, Weak<Entry>>> = Mutex::new(HashMap::new());
    let lookup = |key: usize| -> Arc<Entry> {
        let mut map = cache.lock().unwrap();
        if let Some(entry) = map.get(&key).and_then(|weak| weak.upgrade()) {
            return entry;
        }
        live.fetch_add(1, Ordering::Relaxed);
        let entry = Arc::new(Entry { key, live: Arc::clone(&live) });
        map.insert(key, Arc::downgrade(&entry));
        entry
    };

    let deadline = Instant::now() + Duration::from_millis(30);
    thread::scope(|scope| {
        for id in 0..3usize {
            let lookup = &lookup;
            scope.spawn(move || {
                let mut key = id;
                while Instant::now() < deadline {
                    let first = lookup(key);
                    let second = lookup(key);
                    assert_eq!(first.key, key);
                    assert!(Arc::ptr_eq(&first, &second));
                    key = (key + 1) % 4;
                }
            });
        }
    });

    assert_eq!(live.load(Ordering::Relaxed), 0);
    let map = cache.lock().unwrap();
    assert!(map.values().all(|weak| weak.upgrade().is_none()));
}

// Smallest margin: none (the paused clock does not auto-advance while a blocking job runs).
#[test_attribute(start_paused = true)]
async fn paused_clock_waits_for_a_blocking_job() {
    let start = tokio::time::Instant::now();
    let refresh = tokio::spawn(async {
        tokio::time::sleep(Duration::from_secs(3_600)).await;
        "refreshed"
    });
    let job = tokio::task::spawn_blocking(|| {
        thread::sleep(Duration::from_millis(25));
        (1..=100u32).sum::<u32>()
    });

    let sum = tokio::time::timeout(Duration::from_secs(30), job)
        .await
        .expect("the clock ran ahead of the job")
        .unwrap();
    assert_eq!(sum, 5_050);
    assert!(!refresh.is_finished());

    assert_eq!(refresh.await.unwrap(), "refreshed");
    assert!(start.elapsed() >= Duration::from_secs(3_600));
}

// Smallest margin: 5 ms of virtual time (around a total backoff of 700 ms); none of real time.
#[test_attribute(start_paused = true)]
async fn blocking_call_is_retried_with_backoff() {
    let calls = Arc::new(AtomicUsize::new(0));
    let start = tokio::time::Instant::now();
    let mut backoff = Duration::from_millis(100);

    let reply = loop {
        let calls = Arc::clone(&calls);
        let attempt = tokio::task::spawn_blocking(move || {
            thread::sleep(Duration::from_millis(5));
            if calls.fetch_add(1, Ordering::SeqCst) >= 3 { Some("ok") } else { None }
        });
        if let Some(reply) = attempt.await.unwrap() {
            break reply;
        }
        tokio::time::sleep(backoff).await;
        backoff *= 2;
    };

    assert_eq!(reply, "ok");
    assert_eq!(calls.load(Ordering::SeqCst), 4);
    let elapsed = start.elapsed();
    assert!(elapsed >= Duration::from_millis(700), "waited {elapsed:?}");
    assert!(elapsed <= Duration::from_millis(705), "waited {elapsed:?}");
}

// Smallest margin: about 19 ms (a flush every 1 ms must happen within a 20 ms sleep).
#[test_attribute]
async fn background_flusher_empties_the_buffer() {
    let buffer = Arc::new(Mutex::new(Vec::<u32>::new()));
    let flushed = Arc::new(Mutex::new(Vec::<u32>::new()));
    let (stop_tx, stop_rx) = mpsc::channel::<()>();
    let (started_tx, started_rx) = tokio::sync::oneshot::channel::<()>();
    let flusher = {
        let buffer = Arc::clone(&buffer);
        let flushed = Arc::clone(&flushed);
        thread::spawn(move || {
            started_tx.send(()).unwrap();
            while stop_rx.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
                let batch: Vec<u32> = buffer.lock().unwrap().drain(..).collect();
                flushed.lock().unwrap().extend(batch);
            }
        })
    };
    started_rx.await.unwrap();

    buffer.lock().unwrap().extend([1u32, 2, 3]);
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert_eq!(*flushed.lock().unwrap(), vec![1u32, 2, 3]);
    assert!(buffer.lock().unwrap().is_empty());

    stop_tx.send(()).unwrap();
    flusher.join().unwrap();
}

// Smallest margin: 95 ms (a 5 ms replica must beat a 100 ms replica).
#[test_attribute(flavor = "multi_thread", worker_threads = 2)]
async fn hedged_request_takes_the_fast_replica() {
    fn query(name: &'static str, millis: u64) -> tokio::task::JoinHandle<&'static str> {
        tokio::task::spawn_blocking(move || {
            thread::sleep(Duration::from_millis(millis));
            name
        })
    }

    let mut slow = query("slow", 100);
    let mut fast = query("fast", 5);
    let winner = tokio::select! {
        reply = &mut slow => reply.unwrap(),
        reply = &mut fast => reply.unwrap(),
        _ = tokio::time::sleep(Duration::from_secs(1)) => "nobody",
    };

    assert_eq!(winner, "fast");
    assert_eq!(slow.await.unwrap(), "slow");
}
