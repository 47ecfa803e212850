//! Threads that wait for a lock without a system call.

use std::hint::spin_loop;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use sim_io::simulation::Simulation;
use sim_process::process;

static LOCK: AtomicBool = AtomicBool::new(false);
static COUNT: AtomicU32 = AtomicU32::new(0);

/// Makes system calls while it holds the lock, so that another thread may go on, and spin. One of the calls takes time.
#[expect(clippy::disallowed_methods, reason = "the program uses std as programs do")]
fn count() {
    while LOCK.swap(true, Ordering::Acquire) {
        spin_loop();
    }
    for _ in 0..5 {
        assert!(Path::new("/").exists());
    }
    thread::sleep(Duration::from_millis(1));
    COUNT.fetch_add(1, Ordering::Relaxed);
    LOCK.store(false, Ordering::Release);
}

#[sim_io::test(seeds = 1, check_determinism)]
fn threads_that_spin_do_not_hang_the_run() -> Simulation {
    Simulation::new("spin lock").workloads(1, |_| {
        process(|| {
            thread::scope(|scope| (0..3).for_each(|_| drop(scope.spawn(count))));
            assert_eq!(COUNT.load(Ordering::Relaxed), 3, "threads that had the lock");
        })
    })
}
