//! A node process starts anew at every boot, and shares nothing with other nodes or with the simulation.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use std::{env, process, thread};

use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::simulation::{Node, Simulation};
use sim_io::{Category, Scenario};
use sim_process::process;
use test_needs::quick;
use test_support::quick_or_full;

/// How often this process has counted.
static COUNT: AtomicU32 = AtomicU32::new(0);

fn kills() -> PlanConfig {
    PlanConfig::only(&[FaultKind::Kill])
}

/// Every boot begins with a fresh static, whatever ran before in any node.
#[quick(seeds = 6)]
#[sim_io::test(seeds = 50)]
fn statics_end_with_their_process() -> Simulation {
    let count_once = |_: Node| {
        process(|| {
            assert_eq!(COUNT.fetch_add(1, Ordering::Relaxed), 0);
            assert!(env::var_os("LEFT_BY_ANOTHER_NODE").is_none());
            // SAFETY: the process has one thread.
            unsafe { env::set_var("LEFT_BY_ANOTHER_NODE", "1") };
            // Threads that are never joined end with their process.
            thread::spawn(|| {
                loop {
                    thread::sleep(Duration::from_millis(10))
                }
            });
            thread::sleep(Duration::from_secs(3600));
        })
    };
    Simulation::new("statics").processes(3, count_once).faults(kills()).duration(Duration::from_secs(3))
}

/// A service that acknowledges what it holds in memory only.
fn store_in_memory() -> io::Result<()> {
    static STORED: Mutex<Vec<u8>> = Mutex::new(Vec::new());
    let listener = TcpListener::bind("0.0.0.0:80")?;
    loop {
        let (mut stream, _) = listener.accept()?;
        let mut request = [0];
        if stream.read_exact(&mut request).is_ok() {
            let mut stored = STORED.lock().unwrap();
            stored.push(request[0]);
            let _ = stream.write_all(&[stored.len() as u8]);
        }
    }
}

/// Each acknowledged write must make the store larger.
fn write_and_compare() {
    let mut acknowledged = 0;
    for request in 0..50 {
        let mut answer = [0];
        let write = |answer: &mut [u8]| {
            let mut stream = TcpStream::connect("10.0.0.1:80")?;
            stream.write_all(&[request])?;
            stream.read_exact(answer)
        };
        if write(&mut answer).is_ok() {
            assert!(
                answer[0] > acknowledged,
                "{acknowledged} writes were acknowledged, {} are there",
                answer[0]
            );
            acknowledged = answer[0];
        }
        thread::sleep(Duration::from_millis(50));
    }
}

#[sim_io::test]
fn a_service_that_stores_in_a_static_fails() {
    let simulation = |faults| {
        let store = Simulation::new("store").processes(1, |_| process(store_in_memory));
        store.workloads(1, |_| process(write_and_compare)).faults(faults)
    };
    let failing = (1..=20).find(|seed| {
        let report = simulation(kills()).run_seed(*seed);
        report.findings.category() == Category::Crash
            && report.findings.failures.iter().any(|failure| failure.evidence.contains("were acknowledged"))
    });
    assert!(failing.is_some_and(|seed| seed <= 5), "found with seed {failing:?}");
    let calm = simulation(PlanConfig::only(&[])).run_seed(1);
    assert_eq!(calm.findings.category(), Category::Pass, "{:?}", calm.findings);
}

#[sim_io::test]
fn the_end_of_a_process_is_told() {
    let ended = |main: fn()| {
        let report = Simulation::new("ends").processes(1, move |_| process(main)).run_seed(1);
        report.findings.failures.first().map(|failure| failure.evidence.clone()).unwrap_or_default()
    };
    assert_eq!(ended(|| process::exit(0)), "");
    assert!(ended(|| process::exit(3)).contains("exit status 3"));
    assert!(ended(|| process::abort()).contains("signal 6"));
    let panic = ended(|| panic!("out of ink"));
    assert!(panic.contains("out of ink") && panic.contains("isolation.rs"), "{panic}");
}

/// A panic that the program survives is a failure all the same, unless the simulation says otherwise.
#[sim_io::test]
fn a_panicking_thread_is_told() {
    let simulation = || {
        Simulation::new("threads").processes(1, |_| {
            process(|| {
                let _ = thread::spawn(|| panic!("a worker died")).join();
            })
        })
    };
    let report = simulation().run_seed(1);
    assert!(report.findings.failures[0].evidence.contains("a worker died"), "{:?}", report.findings);
    assert_eq!(simulation().survive_panics().run_seed(1).findings.category(), Category::Pass);
}

/// Threads outside of simulations go on with real files and sockets.
#[sim_io::test]
fn real_threads_are_not_affected() {
    let simulation =
        || Simulation::new("beside").processes(3, |_| process(|| thread::sleep(Duration::from_secs(5))));
    let is_over = AtomicU32::new(0);
    thread::scope(|scope| {
        for number in 0..32_u8 {
            let is_over = &is_over;
            scope.spawn(move || {
                let path = env::temp_dir().join(format!("sim-process-{}-{number}", process::id()));
                let listener = TcpListener::bind("127.0.0.1:0").unwrap();
                let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
                let (mut server, _) = listener.accept().unwrap();
                while is_over.load(Ordering::Relaxed) == 0 {
                    std::fs::write(&path, [number; 100]).unwrap();
                    assert_eq!(std::fs::read(&path).unwrap(), [number; 100]);
                    client.write_all(&[number]).unwrap();
                    let mut received = [0];
                    server.read_exact(&mut received).unwrap();
                    assert_eq!(received, [number]);
                    thread::sleep(Duration::from_millis(1));
                }
                std::fs::remove_file(path).unwrap();
            });
        }
        for seed in 1..=quick_or_full(15, 100) {
            let report = simulation().run_seed(seed);
            assert_eq!(report.findings.category(), Category::Pass, "{:?}", report.findings);
        }
        is_over.store(1, Ordering::Relaxed);
    });
}

#[test]
#[should_panic(expected = "the executable has no such test")]
#[expect(unnameable_test_items, reason = "the harness must not find it")]
fn a_test_that_its_process_does_not_find_is_no_pass() {
    #[sim_io::test]
    fn nested() {}
    nested();
}

#[test]
fn a_test_runs_alone_in_a_moved_executable() {
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("tests");
    // A copy by this process could still be open for writing in the fork of another test.
    let script = r#"cp "$0" "$1" && "$1" exec::c_functions_read_the_simulated_clock"#;
    let mut command = std::process::Command::new("sh");
    let output =
        command.args(["-c", script]).args([std::env::current_exe().unwrap(), copy]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}
