//! Bodies with threads, whose seeds are forks in which a thread can be suspended at each atomic operation.
#![expect(
    clippy::disallowed_methods,
    reason = "those of a node are simulated, and a test looks at real files"
)]

use std::path::Path;

use crate::outputs::{AS_PROCESS, assert_has, assert_lacks, output_in};

#[track_caller]
fn output_of(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    output_in(folder, &format!("threads::bodies::{test}"), variables, passes)
}

/// The place of the one line below that has `code`.
#[track_caller]
fn line_of(code: &str) -> String {
    let (before, bodies) = include_str!("threads.rs").rsplit_once("\nmod bodies {").unwrap();
    let [(index, _)] = Vec::from_iter(bodies.lines().enumerate().filter(|(_, line)| line.contains(code)))[..]
    else {
        panic!("no single line has `{code}`")
    };
    format!("threads.rs:{}", before.split('\n').count() + 1 + index)
}

#[track_caller]
fn failing_seed(text: &str) -> &str {
    text.split_once("SIM_SEED=").and_then(|(_, rest)| rest.split(' ').next()).expect("it names a seed")
}

/// The lines of a report about its race, and the sides in them.
#[track_caller]
fn race_of(text: &str) -> &str {
    let (_, race) = text.split_once("\n  race: ").unwrap_or_else(|| panic!("no race in {text}"));
    race.split_once("can happen").unwrap().0
}

#[test]
fn correct_bodies_with_threads_pass_in_task_nodes() {
    for test in [
        "workers_and_sockets",
        "thread_beside_one_runtime",
        "block_in_place",
        "lock_in_a_static",
        "pool_in_a_static",
        "counter_under_a_lock",
        "thread_that_never_ends",
        "spin_for_a_timer",
        "second_runtime",
    ] {
        assert_lacks(&output_of(test, &[("SIM_SEEDS", "24")], true), &[AS_PROCESS]);
    }
    output_of("thread_beside_one_runtime", &[("SIM_SEEDS", "4"), ("SIM_TOKIO", "task")], true);
}

#[test]
fn a_race_names_both_sides_and_has_the_same_report_alone() {
    let text = output_of("check_and_update", &[], false);
    assert_has(
        &text,
        &["the last item was taken twice", "threads switch within a poll", "in this test, as it is"],
    );
    assert_has(race_of(&text), &["thread 2", "thread 3", &line_of("*stock.lock().unwrap() -= 1")]);
    assert_eq!(text.matches("printed once").count(), 1, "{text}");

    let shrunk =
        output_of("check_and_update", &[("SIM_SEED", failing_seed(&text)), ("SIM_SHRINK", "1")], false);
    assert_has(&shrunk, &["this failure is not shrunk"]);

    let page = tempfile::NamedTempFile::new().unwrap();
    let variables =
        [("SIM_SEED", failing_seed(&text)), ("SIM_LOGS", "1"), ("SIM_HTML", page.path().to_str().unwrap())];
    let alone = output_of("check_and_update", &variables, false);
    assert_eq!(race_of(&alone), race_of(&text));
    assert_has(&alone, &["takes an item"]);
    assert_has(&std::fs::read_to_string(page.path()).unwrap(), &["the last item was taken twice"]);
}

#[test]
fn a_lost_update_fails_within_ten_seeds() {
    let text = output_of("lost_update", &[("SIM_SEEDS", "10")], false);
    assert_has(&text, &["an update is lost"]);
    assert_has(race_of(&text), &[&line_of("count.swap(")]);
}

#[test]
fn a_test_that_keeps_its_order_has_no_switches() {
    output_of("check_and_update_in_kept_order", &[("SIM_SEEDS", "150")], true);
}

#[test]
fn a_message_is_left_in_a_channel_of_tokio_whose_receiver_is_dropped_meanwhile() {
    let text = output_of("send_beside_drop", &[], false);
    assert_has(&text, &["the test waits", &line_of("answered.await")]);
    assert_has(race_of(&text), &[&line_of("sender.send(answer)"), &line_of("drop(receiver)")]);
}

#[test]
fn a_deadlock_that_needs_a_switch_names_the_lock_of_each_thread() {
    let text = output_of("locks_in_two_orders", &[], false);
    let waits = text.split_once("\n  race: ").unwrap().0;
    assert_has(
        waits,
        &["every thread waits", "Mutex::lock", &line_of("first_then_second"), &line_of("second_then_first")],
    );
}

#[test]
fn races_within_the_slow_paths_of_std_and_between_system_calls_are_found() {
    for (test, line) in [
        ("notify_without_the_lock", "is_set.wait(guard)"),
        ("read_twice_beside_a_writer", "_both_reads"),
        ("check_and_create", "two threads have created it"),
    ] {
        assert_has(&output_of(test, &[], false), &[&line_of(line), "race: "]);
    }
}

#[test]
fn a_hang_has_its_waits_whether_or_not_it_repeats_without_fresh_statics() {
    assert_has(&output_of("plain_hang", &[], false), &["waits for a oneshot value", &line_of("plain.await")]);
    assert_has(
        &output_of("hang_with_a_static", &[], false),
        &["the test waits", &line_of("with_static.await")],
    );
}

#[test]
fn a_crash_after_a_switch_fails_its_seed_with_its_output() {
    for (test, words) in [("abort_after_a_switch", "has aborted"), ("fault_after_a_switch", "with SIGSEGV")] {
        let text = output_of(test, &[], false);
        assert_has(&text, &[words, "printed before the crash", "threads switch within a poll", "race: "]);
        assert_lacks(&text, &[AS_PROCESS]);

        let last_step = text.split_once("it happens on").and_then(|(_, rest)| rest.split_once("race: "));
        assert_eq!(
            last_step.is_some_and(|(stack, _)| stack.contains("tests/it/threads.rs:")),
            words == "with SIGSEGV",
            "{text}"
        );
    }
}

#[test]
fn a_page_that_cannot_be_made_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("run.html");
    assert_has(
        &output_of("fault_after_a_switch", &[("SIM_HTML", page.to_str().unwrap())], false),
        &["has no page"],
    );
}

#[test]
fn a_hang_beside_a_thread_that_never_rests_names_its_await() {
    let text = output_of("lost_wake_beside_ticker", &[("SIM_WORK_LIMIT", "300")], false);
    assert_has(&text, &["undecided: work limit", "the test may hang", &line_of("// beside the ticker")]);
}

#[test]
fn no_thread_changes_a_real_file() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("kept"), "real").unwrap();
    output_in(folder.path(), "threads::bodies::files", &[("SIM_SEEDS", "8")], true);

    assert_eq!(std::fs::read_to_string(folder.path().join("kept")).unwrap(), "real");
    assert!(!folder.path().join("new").exists());
}

#[test]
fn what_threads_cannot_do_in_a_task_node_moves_the_test_to_processes() {
    for (test, why) in [("small_stack", "a small stack"), ("checked_for_determinism", "`check_determinism`")]
    {
        assert_has(&output_of(test, &[("SIM_SEEDS", "1")], true), &[AS_PROCESS, why]);
    }
}

#[test]
#[ignore = "slow"]
fn slow_a_short_test_gets_more_seeds_unless_it_names_their_number() {
    assert_has(&output_of("short", &[("SIM_REPORT", "1")], true), &[": 1000 runs"]);
    assert_has(&output_of("short_with_seeds", &[("SIM_REPORT", "1")], true), &[": 100 runs"]);
}

/// The tests of this crate have optimised dependencies.
#[test]
fn an_optimised_build_says_what_it_hides() {
    let text = output_of("short", &[("SIM_SEEDS", "1")], true);
    assert_has(&text, &["not covered: switches of threads at atomic loads and stores", "opt-level = 0"]);
}

mod bodies {
    use std::sync::atomic::Ordering::SeqCst;
    use std::sync::atomic::{AtomicBool, AtomicU32};
    use std::sync::{Arc, Condvar, LazyLock, Mutex, RwLock, mpsc};
    use std::thread;
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::oneshot;

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn workers_and_sockets() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let number = stream.read_u32().await.unwrap();
            stream.write_u32(number + 1).await.unwrap();
        });

        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_u32(1).await.unwrap();
        assert_eq!(stream.read_u32().await.unwrap(), 2);
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn thread_beside_one_runtime() {
        let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
        let thread = thread::spawn(move || (1..=3).for_each(|number| sender.blocking_send(number).unwrap()));
        let sum = tokio::spawn(async move {
            let mut sum = 0;
            while let Some(number) = receiver.recv().await {
                sum += number;
                tokio::task::yield_now().await;
            }
            sum
        });
        assert_eq!(sum.await.unwrap() + tokio::task::spawn_blocking(|| 1).await.unwrap(), 7);
        thread.join().unwrap();
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1)]
    #[ignore = "another test runs it"]
    async fn block_in_place() {
        let (sender, receiver) = mpsc::channel();
        let blocked = tokio::spawn(async move { tokio::task::block_in_place(|| receiver.recv()) });
        tokio::spawn(async move { sender.send(7) });
        assert_eq!(blocked.await.unwrap(), Ok(7));
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn lost_wake_beside_ticker() {
        thread::spawn(|| {
            loop {
                thread::sleep(Duration::from_secs(1))
            }
        });
        let shared = Arc::new((AtomicBool::new(false), tokio::sync::Notify::new()));
        let of_thread = shared.clone();
        thread::spawn(move || {
            of_thread.0.store(true, SeqCst);
            of_thread.1.notify_waiters();
        });
        if !shared.0.load(SeqCst) {
            shared.1.notified().await; // beside the ticker
        }
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn lock_in_a_static() {
        static COUNT: Mutex<u32> = Mutex::new(0);
        let add = || {
            let mut count = COUNT.lock().unwrap();
            thread::sleep(Duration::from_secs(60));
            *count += 1;
        };
        thread::scope(|scope| drop([scope.spawn(add), scope.spawn(add)]));
        assert_eq!(*COUNT.lock().unwrap(), 2);
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn pool_in_a_static() {
        static POOL: LazyLock<mpsc::Sender<oneshot::Sender<u32>>> = LazyLock::new(|| {
            let (jobs, queue) = mpsc::channel::<oneshot::Sender<u32>>();
            thread::spawn(move || queue.iter().zip(1..).for_each(|(job, number)| job.send(number).unwrap()));
            jobs
        });
        let (job, result) = oneshot::channel();
        POOL.send(job).unwrap();
        assert_eq!(result.await, Ok(1));
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn counter_under_a_lock() {
        let count = Mutex::new(0);
        let add = || {
            for _ in 0..200 {
                tracing::info_span!("add").in_scope(|| tracing::info!(before = *count.lock().unwrap()));
                *count.lock().unwrap() += 1;
            }
        };
        thread::scope(|scope| drop([scope.spawn(add), scope.spawn(add), scope.spawn(add)]));
        assert_eq!(count.into_inner().unwrap(), 600);
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn thread_that_never_ends() {
        thread::spawn(|| {
            loop {
                thread::sleep(Duration::from_millis(1));
            }
        });
        tokio::time::sleep(Duration::from_millis(5)).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn spin_for_a_timer() {
        let is_due = Arc::new(AtomicBool::new(false));
        let flag = is_due.clone();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            flag.store(true, SeqCst);
        });
        while !is_due.load(SeqCst) {
            tokio::task::yield_now().await;
        }
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn second_runtime() {
        let sleep = || {
            let runtime =
                tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
            runtime
                .block_on(runtime.spawn(async { tokio::time::sleep(Duration::from_secs(1)).await }))
                .unwrap();
        };
        thread::spawn(sleep).join().unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn notify_without_the_lock() {
        let (flag, lock, is_set) = (AtomicBool::new(false), Mutex::new(()), Condvar::new());
        thread::scope(|scope| {
            scope.spawn(|| {
                let mut guard = lock.lock().unwrap();
                while !flag.fetch_or(false, SeqCst) {
                    guard = is_set.wait(guard).unwrap();
                }
            });
            flag.swap(true, SeqCst);
            is_set.notify_one();
        });
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn read_twice_beside_a_writer() {
        let lock = RwLock::new(());
        thread::scope(|scope| {
            scope.spawn(|| drop(lock.write()));
            let _both_reads = (lock.read(), lock.read());
        });
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn check_and_create() {
        let create = || {
            if !std::fs::exists("folder").unwrap() {
                std::fs::create_dir("folder").expect("two threads have created it");
            }
        };
        thread::scope(|scope| drop([scope.spawn(create), scope.spawn(create)]));
    }

    /// The optimised dependencies of these tests can hide plain loads and stores.
    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn lost_update() {
        let count = AtomicU32::new(0);
        let add = || count.swap(count.fetch_add(0, SeqCst) + 1, SeqCst);
        thread::scope(|scope| drop([scope.spawn(add), scope.spawn(add)]));
        assert_eq!(count.into_inner(), 2, "an update is lost");
    }

    async fn take_the_last_item_twice() {
        let stock = Arc::new(Mutex::new(1));
        let tasks = [stock.clone(), stock.clone()].map(|stock| {
            tokio::spawn(async move {
                if *stock.lock().unwrap() > 0 {
                    *stock.lock().unwrap() -= 1;
                    tracing::info!("takes an item");
                }
            })
        });
        for task in tasks {
            task.await.unwrap();
        }
        println!("printed once");
        assert_eq!(*stock.lock().unwrap(), 0, "the last item was taken twice");
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn check_and_update() {
        take_the_last_item_twice().await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn check_and_update_in_kept_order() {
        sim_tokio::keep_task_order();
        for _ in 0..10 {
            take_the_last_item_twice().await;
        }
    }

    /// The race of hyper's issue 4143: a request stays in the channel for as long as a sender lives.
    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn send_beside_drop() {
        let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
        let (answer, answered) = oneshot::channel::<()>();
        tokio::spawn(async move { drop(receiver) });
        drop(sender.send(answer));
        answered.await.unwrap_err();
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn locks_in_two_orders() {
        let (first, second) = (Mutex::new(()), Mutex::new(()));
        thread::scope(|scope| {
            scope.spawn(|| {
                let _second_then_first = (second.lock(), first.lock());
            });
            let _first_then_second = (first.lock(), second.lock());
        });
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn plain_hang() {
        let (_sender, plain) = oneshot::channel::<()>();
        plain.await.unwrap();
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "another test runs it"]
    async fn hang_with_a_static() {
        static HAS_RUN: AtomicBool = AtomicBool::new(false);
        let (_sender, with_static) = oneshot::channel::<()>();
        if !HAS_RUN.swap(true, SeqCst) {
            with_static.await.unwrap();
        }
    }

    fn crash_after_a_switch(crash: fn()) {
        println!("printed before the crash");
        let users = AtomicU32::new(0);
        let use_alone = || {
            if users.fetch_add(1, SeqCst) > 0 {
                crash();
            }
            users.fetch_sub(1, SeqCst);
        };
        thread::scope(|scope| drop([scope.spawn(use_alone), scope.spawn(use_alone)]));
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn abort_after_a_switch() {
        crash_after_a_switch(|| std::process::abort());
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    #[allow(unsafe_code, reason = "it is meant to crash")]
    async fn fault_after_a_switch() {
        // SAFETY: it is not. No page is mapped there.
        crash_after_a_switch(|| unsafe { std::ptr::dangling_mut::<u64>().write_volatile(1) });
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn files() {
        let change = || {
            assert_eq!(std::fs::read_to_string("kept").unwrap(), "real");
            std::fs::remove_file("kept").unwrap();
            std::fs::write("new", "simulated").unwrap();
        };
        thread::spawn(change).join().unwrap();
        assert_eq!(std::fs::read_to_string("new").unwrap(), "simulated");
    }

    #[sim_tokio::test]
    #[ignore = "another test runs it"]
    async fn small_stack() {
        thread::Builder::new().stack_size(128 << 10).spawn(|| {}).unwrap().join().unwrap();
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, check_determinism = 1)]
    #[ignore = "another test runs it"]
    async fn checked_for_determinism() {}

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1)]
    #[ignore = "another test runs it"]
    async fn short() {}

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1, seeds = 100)]
    #[ignore = "another test runs it"]
    async fn short_with_seeds() {}
}
