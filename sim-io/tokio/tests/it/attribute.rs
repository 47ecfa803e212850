//! The attribute on the body of a `#[tokio::test]`. Each test here starts one of `user`, and reads its output.

use std::process::{Command, Stdio};

use crate::outputs::{AS_PROCESS, assert_has, output_in};

const HAS_THREADS_IN_TASK_NODES: bool = cfg!(target_arch = "x86_64");

/// The output of a test, which must pass or fail as given.
#[track_caller]
fn output(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(".".as_ref(), &format!("attribute::user::{test}"), variables, passes)
}

#[test]
fn usual_bodies_need_no_process() {
    for test in [
        "sockets_and_files",
        "paused",
        "local",
        "long_sleep",
        "joined_panic",
        "late_tokio",
        "deferred_wake",
        "elapsed",
        "strict_mock",
        "polite_request",
    ] {
        let text = output(test, &[], true);
        assert!(!text.contains(AS_PROCESS) && !text.contains("warning"), "{text}");
    }
}

#[test]
fn a_body_that_needs_a_process_gets_one_and_says_so_once() {
    for (test, why) in
        [("program", "starts a program"), ("once", "statics"), ("once_without_runtime", "statics")]
    {
        let text = output(test, &[], true);
        assert!(text.matches(AS_PROCESS).count() == 1 && text.contains(why), "{text}");
    }
    for test in ["thread", "only_thread", "workers"] {
        let text = output(test, &[], true);
        assert_eq!(text.matches(AS_PROCESS).count(), usize::from(!HAS_THREADS_IN_TASK_NODES), "{text}");
    }
    assert_has(&output("program", &[("SIM_TOKIO", "task")], false), &["a task node needs a process"]);
    assert_has(&output("thread", &[("SIM_TOKIO", "x")], false), &["expected `task`, `process` or `native`"]);
    output("sockets_and_files", &[("SIM_TOKIO", "process")], true);
}

#[test]
fn a_failure_names_its_order_and_repeats_in_the_same_kind_of_node() {
    let with_thread = if HAS_THREADS_IN_TASK_NODES { "task" } else { "process" };
    for (test, kind) in
        [("order", "task"), ("order_beside_program", "process"), ("order_beside_thread", with_thread)]
    {
        let text = output(test, &[], false);
        assert_has(&text, &["unusual order", "keep_task_order", &format!("SIM_TOKIO={kind} cargo test")]);

        let seed = text.split("SIM_SEED=").nth(1).and_then(|rest| rest.split(' ').next()).unwrap();
        let again = output(test, &[("SIM_SEED", seed), ("SIM_TOKIO", kind)], false);
        assert_has(&again, &["the second task was first", "ran before"]);
    }
    assert_has(&output("order_with_workers", &[], false), &["the second task was first", "not covered"]);
}

#[test]
fn each_way_to_fail_is_a_failure_in_both_kinds_of_node() {
    let cases = [
        ("error", "the test returned \"broken\""),
        ("unwrapped_panic", "the panic before it was at"),
        ("deadlock", "stuck"),
        ("cancelled", "a permit is lost"),
    ];
    for (test, words) in cases {
        let text = output(test, &[], false);
        assert_has(&text, &[words, "SIM_TOKIO=task"]);
        assert!(!text.contains("unusual order"), "{text}");

        assert_has(&output(test, &[("SIM_TOKIO", "process")], false), &[words]);
    }
}

#[test]
fn a_body_that_begins_with_a_thread_writes_no_real_file() {
    let file = format!("/tmp/sim-tokio-early-{}", std::process::id());
    for variables in [&[("FILE", &*file)][..], &[("FILE", &file), ("SIM_TOKIO", "process")]] {
        output("early_thread", variables, true);
        assert!(std::fs::remove_file(&file).is_err());
    }
}

#[test]
fn a_segmentation_fault_gets_its_seed() {
    assert_has(
        &output("fault", &[], false),
        &["a task node has crashed", "SIGSEGV", "SIM_SEED=1 SIM_TOKIO=process"],
    );
}

#[test]
fn a_damaged_heap_ends_the_test() {
    assert_has(&output("double_free", &[], false), &["a task node has crashed"]);
}

#[test]
fn a_crash_that_no_process_repeats_is_no_pass() {
    for test in ["late_fault", "late_abort"] {
        assert_has(&output(test, &[], false), &["not a pass: the test crashes in a task node"]);
        output(test, &[("SIM_TOKIO", "process")], true);
    }
}

#[test]
fn a_failure_that_no_process_repeats_is_no_pass() {
    assert_has(&output("first_run_fails", &[], false), &["not a pass: the test fails in a task node"]);
}

#[test]
fn a_stack_overflow_repeats() {
    assert_has(
        &output("recursion", &[], false),
        &["seed 1: crash", "thread 'attribute::user::recursion' has overflowed its stack"],
    );
}

#[test]
fn a_refusal_is_reported_although_other_seeds_wait_for_its_lock() {
    assert_has(&output("signal", &[], false), &["handles a signal"]);
}

#[test]
fn should_panic_accepts_only_a_failure() {
    for test in ["panic_beside_thread", "panic_beside_program", "expected_panic"] {
        output(test, &[], true);
    }

    for (test, variable) in [
        ("panic_beside_program", ("SIM_TOKIO", "task")),
        ("panic_beside_thread", ("SIM_SEEDS", "many")),
        ("deadlock_for_panic", ("SIM_SEEDS", "1")),
        ("refusal_for_panic", ("SIM_SEEDS", "1")),
        ("deadlock_without_runtime", ("SIM_SEEDS", "1")),
        ("deadlock_of_our_tasks", ("SIM_SEEDS", "1")),
        ("abort_for_panic", ("SIM_SEEDS", "1")),
        ("panic_of_task", ("SIM_TOKIO", "task")),
        ("panic_of_task", ("SIM_TOKIO", "process")),
        ("named_overflow", ("SIM_SEEDS", "1")),
        ("blind_check", ("SIM_SEEDS", "10")),
    ] {
        assert_has(&output(test, &[variable], false), &["not the panic that `#[should_panic]` expects"]);
    }
}

#[test_needs::needs(gdb)]
#[test]
fn gdb_stops_in_a_task_node_as_the_manual_says() {
    let mut gdb = Command::new("gdb");
    gdb.args(["-batch", "-nx", "-iex", "set debuginfod enabled off"]);
    for command in
        ["handle SIGSYS nostop noprint pass", "break it::attribute::user::double", "run", "continue"]
    {
        gdb.args(["-ex", command]);
    }
    gdb.arg("--args").arg(std::env::current_exe().unwrap());
    gdb.args(["attribute::user::local", "--exact", "--ignored"])
        .envs([("SIM_SEED", "2"), ("SIM_TOKIO", "task")]);

    let output = gdb.stdin(Stdio::null()).output().unwrap();
    assert_has(&String::from_utf8_lossy(&output.stdout), &["double (number=7)", "1 passed"]);
}

#[test]
fn an_early_exit_is_no_pass() {
    assert_has(
        &output("exit", &[("SIM_TOKIO", "process")], false),
        &["before the body of the test had ended"],
    );
    assert_has(
        &output("exit", &[("SIM_TOKIO", "task")], false),
        &["the program called `exit`", "SIM_TOKIO=process"],
    );
}

#[allow(clippy::disallowed_methods, reason = "users call these")]
mod user {
    use std::sync::OnceLock;
    use std::sync::atomic::AtomicU32;
    use std::time::Duration;
    use std::{io, thread};

    use futures::stream::FuturesUnordered;
    use futures::{FutureExt, StreamExt};
    use sim_tokio::{Simulation, on_tokio_task};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio::runtime::Handle;
    use tokio::task::spawn_local;
    use tokio::time::{Instant, sleep};

    const DAY: Duration = Duration::from_secs(86_400);

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn sockets_and_files() -> io::Result<()> {
        let listener = TcpListener::bind("localhost:0").await?;
        let mut client = TcpStream::connect(listener.local_addr()?).await?;
        client.write_all(&tokio::fs::read("Cargo.toml").await?).await?;
        assert_eq!(listener.accept().await?.0.read_u8().await?, b'[');

        tokio::fs::File::create_new("new in each seed").await.map(drop)
    }

    #[sim_tokio::test(seeds = 3, flavor = "current_thread", start_paused = true, crate = "tokio")]
    #[ignore = "its caller runs it"]
    async fn paused() {
        let began = Instant::now();
        tokio::time::advance(DAY).await;
        tokio::spawn(sleep(DAY)).await.unwrap();
        assert_eq!(began.elapsed(), 2 * DAY);
    }

    #[sim_tokio::test(seeds = 3, check_determinism = 1)]
    #[ignore = "its caller runs it"]
    async fn long_sleep() {
        let began = Instant::now();
        sleep(30 * DAY).await;
        assert_eq!(began.elapsed().as_secs(), 30 * DAY.as_secs());
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn joined_panic() {
        assert!(tokio::spawn(async { panic!("expected") }).await.is_err_and(|error| error.is_panic()));
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn late_tokio() {
        sim_tokio::time::sleep(DAY).await;
        tokio::spawn(async {}).await.unwrap();
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn thread() {
        let runtime = Handle::current();
        assert_eq!(thread::spawn(move || runtime.spawn(async { 7 })).join().unwrap().await.unwrap(), 7);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn program() {
        assert!(std::process::Command::new("true").status().unwrap().success());
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn once() {
        static LOGGER: OnceLock<()> = OnceLock::new();
        LOGGER.set(()).unwrap();
        sleep(DAY).await;
    }

    #[sim_tokio::test(seeds = 2, flavor = "multi_thread", worker_threads = 3)]
    #[ignore = "its caller runs it"]
    async fn workers() {
        assert_eq!(Handle::current().metrics().num_workers(), 3);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn polite_request() {
        Handle::try_current()
            .ok()
            .map(|runtime| runtime.spawn(async {}))
            .expect("no executor")
            .await
            .unwrap();
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn once_without_runtime() {
        static LOGGER: OnceLock<()> = OnceLock::new();
        LOGGER.set(()).unwrap();
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn early_thread() {
        thread::spawn(|| {}).join().unwrap();
        std::fs::write(std::env::var("FILE").unwrap(), "").unwrap();
        sleep(DAY).await;
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    #[allow(unsafe_code, reason = "the defect")]
    async fn fault() {
        sleep(DAY).await;
        unsafe { std::ptr::dangling_mut::<u8>().write_volatile(0) };
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn first_run_fails() {
        static FIRST: std::sync::Once = std::sync::Once::new();
        let mut is_first = false;
        FIRST.call_once(|| is_first = true);
        sleep(DAY).await;
        assert!(!(is_first && sim_process::task::is_inside()));
    }

    /// A block of this size is freed under the lock of its arena.
    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    #[allow(unsafe_code, reason = "the defect")]
    async fn double_free() {
        sleep(DAY).await;
        unsafe {
            let [block, _after] = [(); 2].map(|()| std::hint::black_box(libc::malloc(20_000)));
            libc::free(std::hint::black_box(block));
            libc::free(std::hint::black_box(block));
        }
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn elapsed() {
        let began = Instant::now();
        sleep(DAY).await;
        assert!(began.elapsed() > DAY);

        let began = Instant::now();
        tokio::spawn(async {}).await.unwrap();
        assert!(began.elapsed().as_micros() > 0);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn strict_mock() {
        struct Unused;
        impl Drop for Unused {
            fn drop(&mut self) {
                panic!("the mock was not used");
            }
        }

        let mock = Unused;
        sleep(DAY).await;
        std::mem::forget(mock);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn only_thread() {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        thread::spawn(move || {
            thread::sleep(DAY);
            sender.send(7)
        });
        assert_eq!(receiver.await, Ok(7));
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn deferred_wake() {
        let mut futures = FuturesUnordered::from_iter([tokio::task::yield_now()]);
        for _ in 0..2 {
            assert_eq!(futures.next().now_or_never(), None);
        }
        tokio::task::yield_now().await;
        assert_eq!(futures.next().now_or_never(), Some(Some(())));
    }

    #[inline(never)]
    fn double(number: u32) -> u32 {
        2 * number
    }

    #[sim_tokio::test(seeds = 10, flavor = "local")]
    #[ignore = "its caller runs it"]
    async fn local() {
        let number = std::rc::Rc::new(7);
        assert_eq!(spawn_local(async move { double(*number) }).await.unwrap(), 14);

        let nested = tokio::spawn(async { spawn_local(sleep(DAY)).await });
        nested.await.unwrap().unwrap();
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    #[allow(unsafe_code, reason = "the defect")]
    async fn late_fault() {
        static FREED: OnceLock<()> = OnceLock::new();
        sleep(DAY).await;
        if FREED.set(()).is_err() {
            unsafe { std::ptr::dangling_mut::<u8>().write_volatile(0) };
        }
    }

    #[should_panic]
    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn panic_beside_thread() {
        sleep(DAY).await;
        thread::spawn(|| panic!("expected")).join().unwrap()
    }

    #[should_panic]
    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn panic_beside_program() {
        sleep(DAY).await;
        assert!(std::process::Command::new("false").status().unwrap().success());
    }

    #[sim_tokio::test]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn deadlock_for_panic() {
        tokio::spawn(std::future::pending::<()>()).await.unwrap();
    }

    #[sim_tokio::test]
    #[should_panic]
    #[ignore = "its caller runs it"]
    fn refusal_for_panic() -> Simulation {
        let start = || thread::Builder::new().stack_size(64 << 10).spawn(|| {});
        Simulation::new("thread").workloads(1, move |_| on_tokio_task(async move { drop(start()) }))
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn late_abort() {
        static USED: OnceLock<()> = OnceLock::new();
        sleep(DAY).await;
        USED.set(()).unwrap_or_else(|()| std::process::abort());
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    async fn recursion() {
        fn depth(level: u64) -> u64 {
            if level == 0 { 0 } else { std::hint::black_box(depth(level + 1)) }
        }

        sleep(DAY).await;
        depth(1);
    }

    #[sim_tokio::test(seeds = 3)]
    #[ignore = "its caller runs it"]
    fn signal() -> Simulation {
        Simulation::new("signal").workloads(1, |_| on_tokio_task(tokio::signal::ctrl_c()))
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic = "is full"]
    #[ignore = "its caller runs it"]
    async fn expected_panic() {
        sleep(DAY).await;
        panic!("the queue is full");
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn deadlock_of_our_tasks() {
        sim_tokio::spawn(std::future::pending::<()>()).await.unwrap();
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn deadlock_without_runtime() {
        tokio::sync::Notify::new().notified().await;
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic]
    #[ignore = "its caller runs it"]
    async fn abort_for_panic() {
        sleep(DAY).await;
        std::process::abort();
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic(expected = "is full")]
    #[ignore = "its caller runs it"]
    async fn panic_of_task() {
        assert!(tokio::spawn(async { panic!("the queue is full") }).await.is_ok(), "another text");
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic(expected = "overflow")]
    #[ignore = "its caller runs it"]
    async fn named_overflow() {
        panic!("another text");
    }

    #[sim_tokio::test(seeds = 3)]
    #[should_panic(expected = "never twice")]
    #[ignore = "its caller runs it"]
    fn blind_check() -> Simulation {
        Simulation::new("blind")
            .workloads(1, |_| on_tokio_task(async {}))
            .invariant(|| sim_tokio::checks::never_twice("charged", "order"))
    }

    async fn rely_on_order() {
        let (first, mut receiver) = tokio::sync::mpsc::unbounded_channel();
        let second = first.clone();
        tokio::spawn(async move { first.send(0) });
        tokio::spawn(async move { second.send(1) });
        assert_eq!(receiver.recv().await, Some(0), "the second task was first");
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn order() {
        rely_on_order().await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn order_beside_program() {
        std::process::Command::new("true").status().unwrap();
        rely_on_order().await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn order_beside_thread() {
        thread::spawn(|| {}).join().unwrap();
        rely_on_order().await;
    }

    #[sim_tokio::test(flavor = "multi_thread")]
    #[ignore = "its caller runs it"]
    async fn order_with_workers() {
        rely_on_order().await;
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn error() -> Result<(), &'static str> {
        tokio::spawn(async { Err("broken") }).await.unwrap()
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn unwrapped_panic() {
        tokio::spawn(async { panic!("broken") }).await.unwrap()
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn exit() {
        sleep(DAY).await;
        std::process::exit(0);
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn deadlock() {
        tokio::spawn(std::future::pending::<()>()).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "its caller runs it"]
    async fn cancelled() {
        sleep(DAY).await;
        let permits = AtomicU32::new(1);
        sim_tokio::cancellable(crate::use_a_permit(&permits)).await;
        assert_eq!(permits.into_inner(), 1, "a permit is lost");
    }
}
