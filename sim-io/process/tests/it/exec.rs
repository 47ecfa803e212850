//! Executables that were built without the simulator, as nodes, and C functions.
#![allow(unsafe_code, reason = "the clock is C's")]

use std::process::Command;
use std::thread;

use sim_io::simulation::Simulation;
use sim_io::{Cursor, Findings, Invariant, Scenario, View};
use sim_process::{Process, exec, process};
use sim_runtime::verdict::RunReport;
use test_needs::quick;

/// The output of a node, in one piece.
struct Prints {
    expected: &'static str,
    seen: Cursor,
    printed: String,
}

/// The node prints `expected`, and ends.
fn prints(expected: &'static str) -> impl Fn() -> Prints {
    move || Prints { expected, seen: Cursor::default(), printed: String::new() }
}

impl Invariant for Prints {
    fn name(&self) -> &'static str {
        "prints"
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        for event in view.since("stdout", &mut self.seen) {
            self.printed += event.text("line").unwrap_or_default();
        }
    }

    fn finish(&mut self, _view: &View<'_>, found: &mut Findings) {
        if self.printed != self.expected {
            found.violation("prints", "", format!("{:?} instead of {:?}", self.printed, self.expected));
        }
    }
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn a_program_of_the_system_reads_the_simulated_clock() -> Simulation {
    Simulation::new("date")
        .workloads(1, |_| exec(Command::new("date").args(["--utc", "+%F %T"])))
        .invariant(prints("2020-01-01 00:00:00"))
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 3, check_determinism)]
fn a_program_reads_its_input() -> Simulation {
    let lines = ["one", "two", "three"];
    Simulation::new("sort")
        .workloads(1, move |_| exec(&mut Command::new("sort")).input(lines))
        .invariant(prints("onethreetwo"))
}

/// Repeats a run outside the conditions of a test: there the real kernel chooses addresses at random.
#[track_caller]
fn is_the_same_each_time(command: impl Fn() -> Process + Send + Sync + 'static) {
    let simulation = Simulation::new("repeated").workloads(1, move |_| command());
    // SAFETY: only integers.
    unsafe { libc::personality(0) };
    let reports = [(); 3].map(|()| simulation.run_seed(1));
    assert_eq!(reports[0].findings.first(), None);
    assert_eq!(reports.each_ref().map(RunReport::digest), [reports[0].digest(); 3]);
}

/// The dynamic linker prints the addresses of libraries.
#[sim_io::test]
fn a_program_has_the_same_addresses_each_time() {
    is_the_same_each_time(|| exec(Command::new("true").env("LD_TRACE_LOADED_OBJECTS", "1")));
}

#[sim_io::test]
fn the_kernel_generates_the_same_ids_each_time() {
    is_the_same_each_time(|| exec(Command::new("cat").arg("/proc/sys/kernel/random/uuid")));
}

/// A mutex has the number of the thread that holds it, which must not be the real kernel's.
#[expect(clippy::disallowed_methods, reason = "the program uses std as programs do")]
fn prints_owners() {
    fn owner() -> i32 {
        let mut mutex = libc::PTHREAD_MUTEX_INITIALIZER;
        // SAFETY: the mutex is initialised. Its third number is the owner.
        unsafe {
            libc::pthread_mutex_lock(&raw mut mutex);
            (&raw const mutex).cast::<i32>().add(2).read()
        }
    }
    println!("{}", owner());
    println!("{}", thread::spawn(owner).join().expect("it does not panic"));
}

#[sim_io::test(seeds = 1)]
fn threads_have_the_same_numbers_each_time() -> Simulation {
    Simulation::new("mutexes").workloads(1, |_| process(prints_owners)).invariant(prints("10001001"))
}

/// `time` is not a function that the simulator replaces, and without a system call it would read the real clock.
fn reads_clock_of_c() {
    // SAFETY: a null pointer asks for nothing to be stored.
    let seconds = unsafe { libc::time(std::ptr::null_mut()) };
    println!("{seconds}");
}

#[sim_io::test(seeds = 3)]
fn c_functions_read_the_simulated_clock() -> Simulation {
    Simulation::new("time").workloads(1, |_| process(reads_clock_of_c)).invariant(prints("1577836800"))
}
