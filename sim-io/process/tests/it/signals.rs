//! Signals that a process sends itself. Each program runs on the real kernel, too.
#![allow(unsafe_code, reason = "signals are C's")]
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::ffi::c_int;
use std::os::unix::thread::JoinHandleExt;
use std::panic::catch_unwind;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::thread;
use std::time::Duration;

use sim_io::Scenario;
use sim_io::simulation::Simulation;
use sim_process::{exec, process};
use test_needs::quick;

use crate::native;

static LAST: AtomicI32 = AtomicI32::new(0);

extern "C" fn note(signal: c_int) {
    LAST.store(signal, Ordering::SeqCst);
}

fn handle(signal: c_int, flags: c_int) {
    // SAFETY: the structure is valid without more, and the handler only stores a number.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = note as *const () as usize;
        action.sa_flags = flags;
        assert_eq!(libc::sigaction(signal, &raw const action, std::ptr::null_mut()), 0);
    }
}

/// The handler has run when `raise` and `kill` return.
fn signals_to_the_own_thread() {
    handle(libc::SIGUSR1, 0);
    // SAFETY: only integers.
    unsafe { libc::raise(libc::SIGUSR1) };
    assert_eq!(LAST.swap(0, Ordering::SeqCst), libc::SIGUSR1);
    // SAFETY: only integers.
    unsafe {
        assert_eq!(libc::kill(libc::getpid(), libc::SIGWINCH), 0, "it is ignored");
        assert_eq!(libc::kill(libc::getpid(), 0), 0);
        assert_eq!(libc::kill(libc::getpid(), 99), -1);
    }
    assert_eq!(LAST.load(Ordering::SeqCst), 0);
}

/// A signal ends the sleep of another thread, or has it wait on.
fn signals_to_a_sleeping_thread(pause: Duration) {
    for (flags, is_ended) in [(0, true), (libc::SA_RESTART, false)] {
        handle(libc::SIGUSR2, flags);
        let mut ends = [0; 2];
        // SAFETY: there is room for two numbers.
        assert_eq!(unsafe { libc::pipe(ends.as_mut_ptr()) }, 0);
        let [reading, writing] = ends;
        let reader = thread::spawn(move || {
            let mut byte = 0_u8;
            // SAFETY: there is room for a byte.
            let count = unsafe { libc::read(reading, (&raw mut byte).cast(), 1) };
            (count, std::io::Error::last_os_error().raw_os_error())
        });
        thread::sleep(pause);
        // SAFETY: the thread has not been joined.
        unsafe { libc::pthread_kill(reader.as_pthread_t(), libc::SIGUSR2) };
        thread::sleep(pause);
        assert_eq!(LAST.swap(0, Ordering::SeqCst), libc::SIGUSR2);
        // SAFETY: the byte is there.
        unsafe { libc::write(writing, [1_u8].as_ptr().cast(), 1) };
        let (count, error) = reader.join().expect("it does not panic");
        assert_eq!((count, is_ended), if is_ended { (-1, true) } else { (1, false) });
        assert!(!is_ended || error == Some(libc::EINTR));
    }
}

/// An interrupt from the terminal reaches the process group of the simulation. It ends the campaign, and must not look like a crash.
#[sim_io::test]
fn signals_to_the_simulation_do_not_reach_its_nodes() {
    let simulation = Simulation::new("sort").workloads(1, |_| exec(&mut Command::new("sort")).input(["one"]));
    // SAFETY: only integers. Cargo is in the old group.
    assert_eq!(unsafe { libc::setpgid(0, 0) }, 0);
    test_support::signals::reset();
    handle(libc::SIGINT, libc::SA_RESTART);
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                // SAFETY: only integers.
                unsafe { libc::kill(0, libc::SIGINT) };
                thread::sleep(Duration::from_micros(500));
            }
        });
        let failed = (1..=20).find_map(|seed| simulation.run_seed(seed).findings.first().cloned());
        is_over.store(true, Ordering::Relaxed);
        assert_eq!(failed, None);
    });
}

fn both(pause: Duration) {
    signals_to_the_own_thread();
    signals_to_a_sleeping_thread(pause);
}

#[sim_io::test]
fn signals_on_the_real_kernel() {
    test_support::signals::reset();
    native::with_longer_pauses(|pause| catch_unwind(|| both(pause))).unwrap();
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 5, check_determinism)]
fn signals_in_a_node() -> Simulation {
    Simulation::new("signals").workloads(1, |_| process(|| both(Duration::from_millis(50))))
}

fn ends_by_signal() {
    // SAFETY: only integers.
    unsafe {
        libc::signal(libc::SIGTERM, libc::SIG_DFL);
        libc::raise(libc::SIGTERM);
    }
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "signal 15")]
fn a_signal_without_a_handler_ends_the_process() -> Simulation {
    Simulation::new("terminated").workloads(1, |_| process(ends_by_signal))
}
