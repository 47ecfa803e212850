//! Holds of threads in tokio nodes. Their places are drawn from all code of the executable, so these tests have a small one.
#![cfg(all(target_os = "linux", target_env = "gnu"))]

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use sim_tokio::{Simulation, hold_threads, on_tokio};

/// Two blocking tasks take an id, again and again.
async fn take_ids(is_atomic: bool) {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let take = move || {
        if is_atomic {
            return NEXT.fetch_add(1, SeqCst);
        }
        let id = NEXT.load(SeqCst);
        NEXT.store(id + 1, SeqCst);
        id
    };
    for _ in 0..50 {
        let [one, other] = [take; 2].map(tokio::task::spawn_blocking);
        assert_ne!(one.await.unwrap(), other.await.unwrap(), "an id was taken twice");
        tokio::time::sleep(Duration::from_millis(40)).await;
    }
}

#[cfg(target_arch = "x86_64")]
#[sim_tokio::test]
fn holds_find_a_race_and_repeat() {
    use sim_tokio::Scenario;

    let with_fault: fn(bool) -> Simulation = |is_atomic| {
        let simulation = Simulation::new("ids").processes(1, move |_| on_tokio(take_ids(is_atomic)));
        simulation.duration(Duration::from_secs(2)).custom_fault(hold_threads())
    };
    let with_switches = |is_atomic| {
        Simulation::new("ids").workloads(1, move |_| on_tokio(take_ids(is_atomic)).switches_at_atomics())
    };
    for simulation in [with_fault, with_switches] {
        let is_found = |seed| {
            let [report, again] = [(); 2].map(|()| simulation(false).run_seed(seed));
            assert_eq!((report.behaviour, report.draws), (again.behaviour, again.draws), "seed {seed}");
            assert_eq!(simulation(true).run_seed(seed).findings.first(), None);
            report.findings.first().is_some_and(|failure| failure.evidence.contains("taken twice"))
        };
        // The share of seeds that find it depends on the layout of the executable.
        assert!((1..=400).any(is_found));
    }
}

#[test]
fn a_pass_says_whether_instructions_were_covered() {
    let mut test = std::process::Command::new(std::env::current_exe().unwrap());
    let output = test.args(["atomic_ids_are_unique", "--exact"]).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    let has_warning = text.contains("not covered: switches of threads between two instructions");
    assert!(output.status.success() && has_warning != cfg!(target_arch = "x86_64"), "{text}");
}

#[sim_tokio::test(seeds = 3)]
fn atomic_ids_are_unique() -> Simulation {
    Simulation::new("ids").workloads(1, |_| on_tokio(take_ids(true)).switches_at_atomics())
}

#[sim_tokio::test(seeds = 2)]
fn holds_need_no_server() -> Simulation {
    let simulation = Simulation::new("alone").workloads(1, |_| on_tokio(take_ids(true)));
    simulation.duration(Duration::from_secs(2)).custom_fault(hold_threads())
}
