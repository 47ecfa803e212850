//! In a node process: everything before and after its main function.
//!
//! ```text
//!   fork ──► system calls handed over ──► clocks, events ──► the main function ──► RETURNED
//! ```

use std::ffi::c_int;
use std::io::{self, Write};
use std::process;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicI32, AtomicU32, AtomicU64, Ordering};

use sim_guard::Clock;
use sim_io::nemesis::query_faults_with;
use sim_io::simulation::read_phase_with;
use sim_runtime::event::export_events;
use sim_runtime::export::{Exported, export_with};

use crate::hang;
use crate::host_call::{HostCall, bytes_of};
use crate::kernel::PROCESS_ID;
use crate::native::seccomp;
use crate::start::Main;

/// Nanoseconds on the monotonic and on the wall clock, and the phase of the run. The simulation writes them.
static CLOCKS: [AtomicU64; 3] = [const { AtomicU64::new(0) }; 3];

/// Readings of clocks that take no time.
const FREE_READINGS: u32 = 10_000;

fn read_clock(clock: Clock) -> u64 {
    static READINGS: AtomicU32 = AtomicU32::new(0);
    if READINGS.fetch_add(1, Ordering::Relaxed) == FREE_READINGS {
        READINGS.store(0, Ordering::Relaxed);
        HostCall::Busy.send(&[]);
    }
    CLOCKS[usize::from(clock == Clock::Wall)].load(Ordering::Relaxed)
}

/// Runs the program of a node. The simulation answers the system calls of this thread and its children from now on. `listener` is set
/// to the number through which it does, or to that of an error below 0.
pub(crate) fn run(main: Main, listener: &AtomicI32) -> ! {
    sim_guard::link();
    set_thread_number();
    let number = seccomp::hand_over_system_calls();
    let number = number.unwrap_or_else(|error| -error.raw_os_error().unwrap_or(libc::ENOSYS));
    listener.store(number, Ordering::Relaxed);
    HostCall::Clocks.send(bytes_of(&CLOCKS));
    sim_guard::set_process_clock(read_clock);
    read_phase_with(|| CLOCKS[2].load(Ordering::Relaxed));
    query_faults_with(|query| HostCall::Fault.exchange(query));
    hang::tell_stack_when_asked();
    export_with(export);
    // On every thread, whatever subscriber the program sets.
    export_events();
    sim_guard::set_thread_hook(export_events);
    end(main());
}

/// The C library has the real number of this thread. Mutexes have a copy, which may be in a file.
#[allow(unsafe_code, reason = "the place is C's")]
fn set_thread_number() {
    let mut place: *mut c_int = null_mut();
    // SAFETY: the kernel fills in where it writes 0 at the end of this thread, which is an integer of the C library.
    unsafe {
        // Where the kernel does not say it, the number differs from run to run.
        if libc::prctl(libc::PR_GET_TID_ADDRESS, &raw mut place) == 0 && !place.is_null() {
            *place = PROCESS_ID as c_int;
        }
    }
}

/// The main function has returned: the process ends.
fn end(error: Option<String>) -> ! {
    // What it printed last may have no line end.
    let _ = io::stdout().flush();
    // An error is never empty, and without one the text is.
    HostCall::Returned.send(error.unwrap_or_default().as_bytes());
    process::exit(0);
}

fn export(exported: &Exported) {
    HostCall::Exported.send(&serde_json::to_vec(exported).expect("it is plain data"));
}
