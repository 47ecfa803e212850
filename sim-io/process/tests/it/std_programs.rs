//! Programs written for std only, as nodes.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use sim_io::simulation::Simulation;
use sim_process::process;
use test_support::quick_or_full;

/// Answers every connection on a thread of its own.
fn echo_server() -> io::Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7")?;
    loop {
        let (mut stream, _) = listener.accept()?;
        thread::spawn(move || {
            let mut bytes = [0; 64];
            while let Ok(count @ 1..) = stream.read(&mut bytes) {
                thread::sleep(Duration::from_millis(30));
                if stream.write_all(&bytes[..count]).is_err() {
                    break;
                }
            }
        });
    }
}

fn echo_client() -> io::Result<()> {
    let mut stream = TcpStream::connect("10.0.0.1:7")?;
    for number in 0..10_u8 {
        let since = Instant::now();
        stream.write_all(&[number; 64])?;
        let mut answer = [0; 64];
        stream.read_exact(&mut answer)?;
        assert_eq!(answer, [number; 64]);
        tracing::info!(number, after_ms = since.elapsed().as_millis() as u64, "answered");
    }
    Ok(())
}

#[sim_io::test(seeds = 20)]
fn threads_sockets_and_clocks_of_std_are_simulated() -> Simulation {
    Simulation::new("echo").processes(1, |_| process(echo_server)).workloads(2, |_| process(echo_client))
}

/// The first thread asks for the number of the other one while that begins.
#[sim_io::test(seeds = 1, check_determinism)]
fn threads_that_are_joined_at_once_are_deterministic() -> Simulation {
    Simulation::new("joins").workloads(1, |_| {
        process(|| {
            (0..quick_or_full(50, 200)).for_each(|_| thread::spawn(|| ()).join().expect("it does not panic"))
        })
    })
}

/// A simulation whose name others have, too.
fn fails_with(error: &'static str) -> Simulation {
    Simulation::new("fails").workloads(1, move |_| process(move || Err::<(), _>(error)))
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "one error")]
fn a_test_runs_its_own_program() -> Simulation {
    fails_with("one error")
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "another error")]
fn a_test_runs_its_own_program_beside_one_of_the_same_name() -> Simulation {
    fails_with("another error")
}

/// Reports numbers in the order of a `HashMap`.
#[expect(clippy::disallowed_types, reason = "its order is the point")]
fn report_in_hash_order() {
    for number in (0..100_u64).collect::<std::collections::HashSet<_>>() {
        tracing::info!(number, "reports");
    }
}

#[sim_io::test(seeds = 1, check_determinism = 1, accept = "hash order: host_call")]
fn a_known_cause_of_other_runs_is_accepted() -> Simulation {
    Simulation::new("reports").workloads(1, |_| process(report_in_hash_order))
}

/// Events of every thread reach the checks of the run.
#[sim_io::test(seeds = 1)]
#[should_panic(expected = "at most once: n1 reports \"paid\"")]
fn a_thread_reports_an_event_twice() -> Simulation {
    let pay = || tracing::info!(order = 7, "paid");
    Simulation::new("payments")
        .processes(1, move |_| process(move || (0..2).for_each(|_| thread::spawn(pay).join().unwrap())))
        .invariant(|| sim_io::checks::at_most_once("paid", "order"))
}
