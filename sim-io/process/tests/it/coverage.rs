//! The counters of `-Cinstrument-coverage` include the code that ran in node processes, exactly once.
#![allow(unsafe_code, reason = "a static stands in for LLVM's counters, and fork is C's")]
#![expect(clippy::disallowed_methods, reason = "in a node process, threads and processes are simulated")]

use std::os::unix::process::CommandExt;
use std::process::{self, Command};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{ptr, thread};

use sim_io::{NodeId, Scenario, Simulation, script};
use sim_process::process;

#[unsafe(link_section = "__llvm_prf_cnts")]
static COUNTER: AtomicU64 = AtomicU64::new(0);

fn count() {
    COUNTER.fetch_add(1, Ordering::Relaxed);
}

fn counted_in(simulation: Simulation) -> u64 {
    const INHERITED: u64 = 1_000;

    COUNTER.store(INHERITED, Ordering::Relaxed);
    assert_eq!(simulation.run_seed(1).findings.first(), None);
    COUNTER.load(Ordering::Relaxed) - INHERITED
}

fn counted_in_workload(main: fn()) -> u64 {
    counted_in(Simulation::new("covered").workloads(1, move |_| process(main)))
}

#[sim_io::test]
fn a_node_that_returns_or_exits_is_counted() {
    assert_eq!(counted_in_workload(count), 1);

    let exit = || {
        count();
        process::exit(0)
    };
    assert_eq!(counted_in_workload(exit), 1);
}

#[sim_io::test]
fn a_server_is_counted_when_it_is_killed_and_when_the_run_ends() {
    let serve = || {
        count();
        thread::sleep(Duration::from_secs(1_000_000));
    };
    let simulation =
        Simulation::new("covered").processes(1, move |_| process(serve)).workloads(1, |_| async {
            sim_io::time::sleep(Duration::from_secs(1)).await;
            script::kill(NodeId(1)).lasts(Duration::from_secs(1));
            sim_io::time::sleep(Duration::from_secs(5)).await;
        });

    assert_eq!(counted_in(simulation), 2);
}

#[sim_io::test]
fn forks_are_counted_until_they_execute_a_program() {
    let main = || {
        count();
        // This child shares the counters of its parent.
        assert!(Command::new("true").status().unwrap().success());

        // SAFETY: no other thread holds a lock.
        if unsafe { libc::fork() } == 0 {
            count();
            // Only Linux finds that the argument is too long.
            let _ = Command::new("true").arg("x".repeat(200_000)).exec();
            count();
            panic!("{}", Command::new("true").exec());
        }
        // SAFETY: the status may be null.
        unsafe { libc::wait(ptr::null_mut()) };
    };

    assert_eq!(counted_in_workload(main), 3);
}

// It is weak, so that this executable can be instrumented too.
#[cfg(target_arch = "x86_64")]
std::arch::global_asm!(".weak __llvm_profile_write_file", "__llvm_profile_write_file:", "jmp {}", sym count);

#[cfg(target_arch = "x86_64")]
#[sim_io::test]
fn a_node_writes_no_profile() {
    unsafe extern "C" {
        safe fn __llvm_profile_write_file();
    }

    assert_eq!(counted_in_workload(|| __llvm_profile_write_file()), 0);
}
