//! In a node process: everything before and after its main function.
//!
//! ```text
//!   fork ──► system calls handed over ──► clocks, events ──► the main function ──► RETURNED
//! ```

use std::ffi::c_int;
use std::io::{self, Write};
use std::process;
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicI32, Ordering};

use sim_io::simulation::read_phase_with;
use sim_runtime::event::export_events;
use sim_runtime::export::{Exported, export_with};
use sim_world::questions::{Manner, ask_with};

use super::host_call::HostCall;
use super::seccomp::{self, Unsupervised};
use super::start::Main;
use super::{fresh, tsc, vdso};
use crate::abi::{SigAction, SigSet, Signal};

/// Runs the program of a node. The simulation answers the system calls of this thread and its children from now on. `listener` is set
/// to the number through which it does, or to that of an error below 0.
pub(crate) fn run(main: Main, listener: &AtomicI32, unsupervised: Unsupervised) -> ! {
    sim_guard::link();
    let inherited = Inherited::take();
    tsc::trap();
    super::stack::install_handler();
    let number = seccomp::hand_over_system_calls(unsupervised);
    let number = number.unwrap_or_else(|error| -error.raw_os_error().unwrap_or(libc::ENOSYS));
    listener.store(number, Ordering::Relaxed);
    if number < 0 {
        // The program must not run on the real machine. The first thread reports the error, and the simulation kills the process.
        loop {
            std::thread::park();
        }
    }
    sim_guard::set_process_clock(vdso::read_clock);
    read_phase_with(vdso::read_phase);
    ask_with(|manner, question| match manner {
        Manner::Call => HostCall::Question.exchange(question),
        Manner::Silent => HostCall::SilentQuestion.exchange(question),
    });
    inherited.register();
    export_with(export);
    // On every thread, whatever subscriber the program sets.
    export_events();
    sim_guard::set_thread_hook(export_events);
    fresh::begin_program();
    end(main());
}

/// The state that the main thread has set up with the real kernel, and that the simulation must know.
struct Inherited {
    /// Where the C library keeps the id of the thread. Mutexes have a copy, which may be in a file.
    id_address: *mut c_int,
    robust_list: [usize; 2],
    actions: Vec<(c_int, SigAction)>,
}

#[allow(unsafe_code, reason = "the state is the C library's")]
impl Inherited {
    /// The signals for which std and glibc set actions of their own. The others may come from the shell or the test.
    const KEPT: SigSet = SigSet::of(&[libc::SIGSEGV, libc::SIGBUS, libc::SIGPIPE, 32, 33]);

    /// Also resets all signals.
    fn take() -> Self {
        let mut state = Self { id_address: null_mut(), robust_list: [0; 2], actions: Vec::new() };
        let [head, len] = state.robust_list.each_mut().map(std::ptr::from_mut);
        let (default, size) = (SigAction::default(), size_of::<SigSet>());
        // SAFETY: each pointer is to a value of the type that its call reads or writes.
        unsafe {
            libc::prctl(libc::PR_GET_TID_ADDRESS, &raw mut state.id_address);
            libc::syscall(libc::SYS_get_robust_list, 0, head, len);
            libc::syscall(libc::SYS_set_tid_address, null::<u8>());
            libc::syscall(libc::SYS_set_robust_list, null::<u8>(), *len);
            libc::syscall(
                libc::SYS_rt_sigprocmask,
                libc::SIG_SETMASK,
                &raw const default.mask,
                null::<u8>(),
                size,
            );
            for signal in 1..=Signal::LAST {
                let mut old = default;
                libc::syscall(libc::SYS_rt_sigaction, signal, &raw const default, &raw mut old, size);
                // std ignores SIGPIPE. Any other ignored signal is inherited: glibc's `posix_spawn` ignores 32 and 33.
                let is_inherited = old.handler == libc::SIG_IGN && signal != libc::SIGPIPE;
                if Self::KEPT.contains(Signal(signal)) {
                    state.actions.push((signal, if is_inherited { default } else { old }));
                }
            }
        }
        state
    }

    fn register(self) {
        // SAFETY: the calls restore what `take` has read, and the address is that of an integer of the C library.
        unsafe {
            // Where the kernel does not tell the address, the id differs from run to run.
            let id = libc::syscall(libc::SYS_set_tid_address, self.id_address);
            if !self.id_address.is_null() {
                *self.id_address = id as c_int;
            }
            libc::syscall(libc::SYS_set_robust_list, self.robust_list[0], self.robust_list[1]);
            for (signal, action) in self.actions {
                libc::syscall(
                    libc::SYS_rt_sigaction,
                    signal,
                    &raw const action,
                    null::<u8>(),
                    size_of::<SigSet>(),
                );
            }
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
