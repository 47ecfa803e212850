//! Runs leave nothing behind in the process that they share.
#![expect(clippy::disallowed_methods, reason = "the test looks at its own process")]

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;
use std::{env, fs, thread};

use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::simulation::Simulation;
use sim_io::{Category, Scenario};
use sim_process::process;
use test_support::quick_or_full;

fn answer_requests() {
    let listener = TcpListener::bind("0.0.0.0:80").unwrap();
    for stream in listener.incoming().flatten() {
        thread::spawn(move || {
            let mut stream = stream;
            let mut byte = [0];
            while stream.read_exact(&mut byte).is_ok() && stream.write_all(&byte).is_ok() {}
        });
    }
}

fn ask() {
    for _ in 0..5 {
        if let Ok(mut stream) = TcpStream::connect("10.0.0.1:80") {
            // The server may be gone without a word.
            stream.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
            let _ = stream.write_all(&[1]).and_then(|()| stream.read_exact(&mut [0]));
        }
        thread::sleep(Duration::from_millis(300));
    }
}

/// Open files, child processes, and pages of memory.
fn resources() -> [usize; 3] {
    let children =
        fs::read_to_string(format!("/proc/self/task/{}/children", std::process::id())).unwrap_or_default();
    let pages = fs::read_to_string("/proc/self/statm").unwrap();
    let pages = pages.split(' ').nth(1).unwrap().parse().unwrap();
    [fs::read_dir("/proc/self/fd").unwrap().count(), children.split(' ').count(), pages]
}

#[sim_io::test]
fn memory_and_open_files_do_not_grow() {
    let seeds = env::var("SIM_SEEDS").map_or(quick_or_full(30, 200), |seeds| seeds.parse().unwrap());
    let simulation = Simulation::new("growth")
        .processes(1, |_| process(answer_requests))
        .workloads(2, |_| process(ask))
        .faults(PlanConfig::only(&[FaultKind::Kill, FaultKind::Isolate]));
    let mut early = [0; 3];
    for seed in 1..=seeds {
        let report = simulation.run_seed(seed);
        assert_eq!(report.findings.category(), Category::Pass, "seed {seed}: {:?}", report.findings);
        if seed == seeds / 5 {
            early = resources();
        }
    }
    let [files, children, pages] = resources();
    println!("after {} and {seeds} seeds: {early:?} {:?}", seeds / 5, [files, children, pages]);
    assert!(files <= early[0] + 2 && children <= early[1] + 8, "{early:?} {files} {children}");
    // 4 MB.
    assert!(pages <= early[2] + 1_000, "{early:?} {pages}");
}
