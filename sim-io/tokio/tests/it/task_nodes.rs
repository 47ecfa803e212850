//! Tokio runtimes within the simulator: their sockets, files, jobs and kills, and what they cannot do.
#![allow(clippy::disallowed_methods, reason = "task nodes simulate or refuse these")]

use std::cell::Cell;
use std::future::pending;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use sim_tokio::net::NetConfig;
use sim_tokio::probe::{self, Moment};
use sim_tokio::{
    Category, Cursor, Findings, Invariant, Node, PlanConfig, Scenario, Simulation, View, cancellable,
    on_tokio, on_tokio_task, script,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::{Notify, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

const MS: Duration = Duration::from_millis(1);

pub(crate) fn alone<F: Future<Output = ()> + 'static>(
    main: impl Fn() -> F + Send + Sync + 'static,
) -> Simulation {
    Simulation::new("alone").workloads(1, move |_| on_tokio_task(main()))
}

#[track_caller]
fn passes(simulation: &Simulation) {
    for seed in 1..=5 {
        assert_eq!(simulation.run_seed(seed).findings.first(), None, "seed {seed}");
    }
}

/// Leaves an event when it is dropped.
struct Farewell(u16);

impl Drop for Farewell {
    fn drop(&mut self) {
        tracing::info!(port = self.0, "dropped");
    }
}

/// Stores each byte, and returns it.
async fn store() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    let file = Arc::new(Mutex::new(std::fs::File::create("bytes")?));
    loop {
        let (mut stream, peer) = listener.accept().await?;
        let file = file.clone();
        tokio::spawn(async move {
            let _farewell = Farewell(peer.port());
            while let Ok(byte) = stream.read_u8().await {
                let file = file.clone();
                let append = move || {
                    let mut file = file.lock().unwrap();
                    file.write_all(&[byte]).and_then(|()| file.sync_all())
                };
                spawn_blocking(append).await??;
                stream.write_u8(byte).await?;
            }
            io::Result::Ok(())
        });
    }
}

async fn send_bytes() {
    let mut kept_open = Vec::new();
    for byte in 0..10 {
        let mut ask = async || {
            let mut stream = TcpStream::connect("n1:7").await?;
            stream.write_u8(byte).await?;
            assert_eq!(stream.read_u8().await?, byte);
            kept_open.push(stream);
            io::Result::Ok(())
        };
        while !matches!(timeout(500 * MS, ask()).await, Ok(Ok(()))) {
            sleep(100 * MS).await;
        }
        sleep(100 * MS).await;
    }
}

fn under_faults(simulation: Simulation) -> Simulation {
    simulation.faults(PlanConfig::all()).duration(1_500 * MS)
}

#[sim_tokio::test]
fn a_cluster_repeats_under_all_faults_also_beside_other_runs() {
    let cluster = Simulation::new("store").processes(1, |_| on_tokio_task(store()));
    let cluster = under_faults(cluster.workloads(3, |_| on_tokio_task(send_bytes())));
    let digests = || {
        let reports = (1..=15).map(|seed| cluster.run_seed(seed));
        Vec::from_iter(reports.inspect(|it| assert_eq!(it.findings.first(), None)).map(|it| it.digest()))
    };

    let expected = digests();
    thread::scope(|scope| {
        for thread in [scope.spawn(digests), scope.spawn(digests)] {
            assert_eq!(thread.join().unwrap(), expected);
        }
    });
}

#[sim_tokio::test(seeds = 3, check_determinism = 1)]
fn a_process_and_task_nodes_form_one_cluster() -> Simulation {
    let cluster = Simulation::new("mixed").processes(1, |_| on_tokio(store()));
    under_faults(cluster.workloads(1, |_| on_tokio_task(send_bytes())))
}

#[sim_tokio::test(seeds = 2)]
fn a_node_can_start_a_process_after_a_task_node() -> Simulation {
    Simulation::new("in turn").workloads(1, |_| async {
        on_tokio_task(async { std::fs::write("note", "kept") }).await.unwrap();
        on_tokio(async { assert_eq!(std::fs::read("note").unwrap(), b"kept") }).await
    })
}

#[test]
fn datagrams_and_unknown_names_are_simulated() {
    let server = async || {
        let socket = UdpSocket::bind("0.0.0.0:9").await?;
        let (_, peer) = socket.recv_from(&mut [0]).await?;
        socket.send_to(peer.ip().to_string().as_bytes(), peer).await.map(drop)
    };
    let client = || async {
        assert!(tokio::net::lookup_host("nobody.invalid:9").await.is_err());
        sleep(100 * MS).await;

        let socket = UdpSocket::bind("0.0.0.0:0").await.unwrap();
        socket.send_to(b"?", "n1:9").await.unwrap();
        let mut answer = [0; 8];
        socket.recv(&mut answer).await.unwrap();
        assert_eq!(&answer, b"10.0.0.2");
    };
    passes(
        &alone(client)
            .processes(1, move |_| on_tokio_task(async move { server().await }))
            .network(NetConfig::reliable()),
    );
}

#[test]
fn a_stream_is_exact_for_small_and_large_transfers() {
    fn bytes() -> Vec<u8> {
        (0..300_000_u32).map(|number| (number % 251) as u8).collect()
    }
    let server = |_| {
        on_tokio_task(async {
            let (mut stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
            for (part, size) in bytes().chunks(100_000).zip([1_000, 1_449, 100_000]) {
                for piece in part.chunks(size) {
                    stream.write_all(piece).await?;
                }
            }
            io::Result::Ok(())
        })
    };
    let client = || async {
        sleep(100 * MS).await;
        let mut stream = TcpStream::connect("n1:7").await.unwrap();
        let mut received = vec![0; 70_000];
        for piece in received.chunks_mut(700) {
            stream.read_exact(piece).await.unwrap();
        }
        stream.read_to_end(&mut received).await.unwrap();
        assert!(received == bytes());
    };
    passes(&alone(client).processes(1, server).network(NetConfig::reliable()));
}

#[test]
fn a_power_loss_takes_only_unsynced_data() {
    let server = |me: Node, syncs| async move {
        if me.incarnation > 1 {
            assert_eq!(tokio::fs::read("data").await?, b"kept");
        }
        let mut file = tokio::fs::File::create("data").await?;
        std::fs::File::open(".")?.sync_all()?;
        file.write_all(b"kept").await?;
        if syncs {
            file.sync_all().await?
        } else {
            file.flush().await?
        }

        if me.incarnation == 1 {
            script::power_off(me.id).lasts(MS);
        }
        pending::<io::Result<()>>().await
    };
    let disk = |syncs| Simulation::new("disk").processes(1, move |me| on_tokio_task(server(me, syncs)));

    passes(&disk(true));
    assert!((1..=20).any(|seed| disk(false).run_seed(seed).findings.category() == Category::Crash));
}

#[test]
fn jobs_sleep_and_wait_for_tasks_in_virtual_time() {
    passes(&alone(|| async {
        let (sender, mut receiver) = mpsc::channel(1);
        let began = Instant::now();
        let job = spawn_blocking(move || {
            thread::sleep(10_000 * MS);
            std::iter::from_fn(|| receiver.blocking_recv()).sum::<u32>()
        });

        sleep(MS).await;
        assert!(began.elapsed() < 1_000 * MS);
        for number in 1..=4 {
            sender.send(number).await.unwrap();
        }
        drop(sender);
        assert_eq!(job.await.unwrap(), 10);
        assert_eq!(began.elapsed().as_secs(), 10);
    }));
}

#[test]
fn a_loop_of_yields_lets_time_pass() {
    passes(&alone(|| async {
        let sleeper = tokio::spawn(sleep(5 * MS));
        while !sleeper.is_finished() {
            tokio::task::yield_now().await;
        }
    }));
}

#[test]
fn many_yields_take_no_longer_than_in_reality() {
    let simulation = alone(|| async {
        let began = Instant::now();
        for _ in 0..200_000 {
            tokio::task::yield_now().await;
        }
        assert!(began.elapsed() < 2_000 * MS);
    });
    assert_eq!(simulation.run_seed(1).findings.first(), None);
}

#[test]
fn nodes_and_plain_tasks_wake_each_other_through_shared_memory() {
    let waiter = |me: Node| async move {
        me.shared::<[Notify; 2]>()[usize::from(me.id.0 - 1)].notified().await;
        sim_tokio::spawn(sim_tokio::time::sleep(MS)).await.unwrap();
        me.shared::<[Notify; 2]>()[1].notify_one();
    };
    passes(&Simulation::new("shared").workloads(2, move |me| on_tokio_task(waiter(me))).script(
        |run| async move {
            sim_tokio::time::sleep(100 * MS).await;
            run.shared::<[Notify; 2]>()[0].notify_one();
        },
    ));
}

#[test]
fn an_invariant_sees_an_arc_of_the_nodes() {
    struct OneHolder(Arc<AtomicU32>, Cursor);
    impl Invariant for OneHolder {
        fn name(&self) -> &'static str {
            "one holder"
        }

        fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
            view.events(&mut self.1);
            assert!(self.0.load(SeqCst) < 2, "two nodes hold the lock");
        }
    }

    let holders = Arc::new(AtomicU32::new(0));
    let seen = holders.clone();
    let take = |holders: Arc<AtomicU32>| async move { _ = holders.fetch_add(1, SeqCst) };
    let simulation = Simulation::new("lock").workloads(2, move |_| on_tokio_task(take(holders.clone())));
    let report = simulation.invariant(move || OneHolder(seen.clone(), Cursor::default())).run_seed(1);
    assert!(report.findings.first().is_some_and(|it| it.evidence.contains("two nodes hold")), "{report:?}");
}

#[test]
fn a_kill_at_a_mark_frees_the_node_and_stops_its_jobs() {
    const READY: Moment = Moment::new("ready");
    thread_local!(static STARTS: Cell<u32> = const { Cell::new(0) });
    let memory = Arc::new(());
    let late_steps = Arc::new(AtomicU32::new(0));

    let server = |memory: Arc<()>, late_steps: Arc<AtomicU32>| async move {
        assert_eq!(STARTS.replace(1), 0, "each start has its own thread-locals");
        let _listener = TcpListener::bind("0.0.0.0:7").await.unwrap();
        let (_sender, receiver) = std::sync::mpsc::channel::<()>();
        let of_job = memory.clone();
        spawn_blocking(move || (receiver.recv(), of_job));
        let of_sleeper = memory.clone();
        spawn_blocking(move || {
            thread::sleep(60_000 * MS);
            late_steps.fetch_add(1, SeqCst);
            of_sleeper
        });
        tokio::spawn(async move { (pending::<()>().await, memory) });

        sleep(200 * MS).await;
        probe::point(READY);
        pending::<()>().await
    };
    let client = || async {
        for _ in 0..2 {
            script::restart(probe::next(READY, None).await.node);
        }
    };
    let parts = (memory.clone(), late_steps.clone());
    passes(&alone(client).processes(1, move |_| on_tokio_task(server(parts.0.clone(), parts.1.clone()))));

    assert_eq!(Arc::strong_count(&memory), 1);
    assert_eq!(late_steps.load(SeqCst), 0);
}

#[test]
fn a_dropped_future_is_named() {
    let simulation = alone(|| async {
        let permits = AtomicU32::new(8);
        for _ in 0..8 {
            cancellable(crate::use_a_permit(&permits)).await;
        }
        assert_eq!(permits.into_inner(), 8);
    });
    let seed = (1..=20).find(|seed| simulation.run_seed(*seed).findings.category() == Category::Crash);
    let told = simulation.tell(&simulation.timeline(seed.expect("a seed fails"))).1.observations().join("\n");
    assert!(told.contains("at the `.await` in `it::use_a_permit`"), "{told}");
}

#[test]
fn the_panic_of_a_detached_task_or_job_fails_the_run() {
    let starts: [fn(); 2] =
        [|| drop(tokio::spawn(async { panic!("lost") })), || drop(spawn_blocking(|| panic!("lost")))];
    for start in starts {
        let simulation = alone(move || async move {
            start();
            sleep(100 * MS).await;
        });
        let failures = simulation.run_seed(2).findings.failures;
        assert!(
            matches!(&failures[..], [it] if it.evidence.contains("task_nodes.rs") && it.evidence.ends_with("lost"))
        );
    }
}

#[test]
#[allow(unsafe_code, reason = "a raw system call")]
fn no_file_or_connection_is_real_also_by_a_raw_system_call() {
    let folder = format!("/tmp/sim-tokio-{}\0", std::process::id());
    let path = folder.trim_end_matches('\0').to_owned();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();

    passes(&alone(move || {
        let folder = folder.clone();
        async move {
            // SAFETY: the path ends with a zero.
            unsafe {
                #[cfg(target_arch = "aarch64")]
                std::arch::asm!("svc #0", in("x8") libc::SYS_mkdirat, inout("x0") i64::from(libc::AT_FDCWD) => _,
                    in("x1") folder.as_ptr(), in("x2") 0o700_u64);
                #[cfg(target_arch = "x86_64")]
                std::arch::asm!("syscall", inout("rax") libc::SYS_mkdir => _, in("rdi") folder.as_ptr(), in("rsi") 0o700,
                    out("rcx") _, out("r11") _);
            }
            assert!(std::fs::exists(folder.trim_end_matches('\0')).unwrap());
            assert_eq!(
                std::net::TcpStream::connect(address).unwrap_err().kind(),
                io::ErrorKind::ConnectionRefused
            );
        }
    }));
    assert!(!std::fs::exists(path).unwrap());
}

#[sim_tokio::test]
fn what_needs_a_process_ends_the_run_and_names_the_cure() {
    static REAL_FILE: Mutex<Option<std::fs::File>> = Mutex::new(None);
    *REAL_FILE.lock().unwrap() = std::fs::File::create("/dev/null").ok();

    let cases: [(&str, fn()); 5] = [
        ("with a small stack", || drop(thread::Builder::new().stack_size(64 << 10).spawn(|| {}))),
        ("handles a signal", || drop(tokio::signal::unix::signal(tokio::signal::unix::SignalKind::hangup()))),
        ("ends its process", || std::process::abort()),
        ("has not opened", || drop(REAL_FILE.lock().unwrap().take().unwrap().write(b"x"))),
        ("starts a program", || drop(std::process::Command::new("true").status())),
    ];
    for (words, act) in cases {
        let report = alone(move || async move { act() }).run_seed(1);
        let failure = report.findings.first().expect(words);
        assert_eq!(failure.category, Category::Undecided);
        assert!(
            failure.evidence.contains(words) && failure.evidence.contains("use `on_tokio`"),
            "{failure:?}"
        );
    }
}

/// Leaves eight tasks that wait.
async fn leave_tasks(port_of: fn(u16) -> u16) {
    for farewell in (0..8).map(port_of).map(Farewell) {
        tokio::spawn(async move { (pending::<()>().await, farewell) });
    }
    tokio::spawn(sleep(MS)).await.unwrap();
}

#[test]
fn tasks_are_dropped_in_the_same_order_in_each_run() {
    let simulation = alone(|| leave_tasks(|number| number));
    let first = simulation.run_seed(2).digest();
    assert!((0..4).all(|_| simulation.run_seed(2).digest() == first));
}

#[test]
fn checks_see_the_destructors_of_a_node_that_ends_but_not_of_a_killed_one() {
    let verdict = |is_killed: bool| {
        let server = move |me: Node| async move {
            leave_tasks(|_| 7).await;
            if is_killed {
                script::kill(me.id);
                pending().await
            }
        };
        let simulation = Simulation::new("kill").processes(1, move |me| on_tokio_task(server(me)));
        simulation
            .invariant(|| sim_tokio::checks::at_most_once("dropped", "port"))
            .run_seed(1)
            .findings
            .category()
    };
    assert_eq!(verdict(false), Category::Invariant);
    assert!(!verdict(true).is_failure());
}

#[sim_tokio::test]
fn a_static_that_the_end_of_a_run_has_poisoned_is_no_failure() {
    static LOCK: Mutex<()> = Mutex::new(());
    let server = || async {
        let _held = LOCK.lock().unwrap();
        std::net::TcpListener::bind("0.0.0.0:7").unwrap().accept().unwrap();
    };
    let simulation = Simulation::new("poison").processes(1, move |_| on_tokio_task(server()));
    let verdicts = [1, 2].map(|seed| simulation.run_seed(seed).findings.category());
    assert_eq!(verdicts, [Category::Pass, Category::Undecided]);
}

#[sim_tokio::test]
fn after_a_cut_in_the_handshake_only_keepalive_ends_a_read() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let client = |has_keepalive| async move {
        sleep(100 * MS).await;
        let socket = tokio::net::TcpSocket::new_v4()?;
        socket.set_keepalive(has_keepalive)?;
        let mut stream = socket.connect(([10, 0, 0, 1], 7).into()).await?;
        script::partition("n1", "n2");

        // By default, the first probe is sent after two hours.
        assert!(timeout(2 * HOUR, stream.read_u8()).await.is_err());
        assert_eq!(timeout(HOUR, stream.read_u8()).await.is_ok(), has_keepalive);
        io::Result::Ok(())
    };

    for has_keepalive in [false, true] {
        let cluster = Simulation::new("cut").grace(4 * HOUR).processes(1, |_| on_tokio_task(store()));
        passes(&cluster.workloads(1, move |_| on_tokio_task(client(has_keepalive))));
    }
}
