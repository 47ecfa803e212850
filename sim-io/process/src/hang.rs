//! Names what a node process does that makes no system call for too long.
//!
//! ```text
//!   watchdog ──► thread of the run, which waits for the process ──signal──► the thread that runs there
//!                        ◄──────────────────── its stack, as a host call ──────────┘
//! ```
//!
//! Invariant: the process is killed afterwards: it would go on for ever.
//! Not here: how long is too long (`SIM_HUNG_AFTER`).
#![allow(unsafe_code, reason = "signals are C's")]

use std::backtrace::Backtrace;
use std::cell::RefCell;
use std::ffi::c_int;
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::frames::Frames;
use sim_runtime::monitor::describe_wait_with;

use crate::host_call::HostCall;
use crate::native::policy::Reply;
use crate::native::seccomp::{Answer, Next};
use crate::start::Started;

/// No program uses it: it stands for an error of a processor that nobody has.
const SIGNAL: c_int = libc::SIGSTKFLT;

const PATIENCE: Duration = Duration::from_secs(4);

/// A backtrace takes a few calls for each library. A program that blocks the signal may never stop making calls.
const MAX_CALLS: u32 = 10_000;

thread_local! {
    /// The process that this thread waits for.
    static AWAITED: RefCell<Option<Rc<Started>>> = const { RefCell::new(None) };
}

/// Notes that this thread waits for `process`, or for none.
pub(crate) fn await_process(process: Option<Rc<Started>>) {
    if process.is_some() {
        describe_wait_with(describe);
    }
    // Dropped outside the borrow.
    drop(AWAITED.replace(process));
}

/// Asks the process for the stack of the thread that runs, and kills it.
fn describe() -> Option<String> {
    let process = AWAITED.with_borrow(Clone::clone)?;
    // SAFETY: only integers.
    unsafe { libc::syscall(libc::SYS_tgkill, process.id, process.running.get(), SIGNAL) };
    let mut stack = None;
    for _ in 0..MAX_CALLS {
        let Next::Call(call) = process.listener.next_within(PATIENCE) else { break };
        if HostCall::of(&call) == Some(HostCall::Stack) {
            let [_, address, len, ..] = call.arguments;
            let text = process.memory().bytes(address, len as usize).unwrap_or_default();
            stack = Some(String::from_utf8_lossy(&text).into_owned());
            break;
        }
        // The handler makes none of these calls, so the program has gone on instead.
        if matches!(
            call.number,
            libc::SYS_exit | libc::SYS_exit_group | libc::SYS_execve | libc::SYS_clone | libc::SYS_clone3
        ) {
            break;
        }
        // The handler reads its own executable, for the names of functions. glibc aborts if a futex call fails.
        let answer = if call.number == libc::SYS_futex { Answer::Value(0) } else { Answer::Native };
        let reply = process.policy.check(&call, answer);
        process.reply(reply.unwrap_or_else(|denial| Reply::error(&call, denial.errno())));
    }
    process.kill();
    let stack = stack.unwrap_or_else(|| "its stack is not known".to_owned());
    Some(format!("a node process runs without a system call:\n{stack}"))
}

/// In a node process: answers that question.
pub(crate) fn tell_stack_when_asked() {
    extern "C" fn on_signal(_signal: c_int) {
        let stack = Frames::parse(&Backtrace::force_capture().to_string()).to_string();
        HostCall::Stack.send(stack.as_bytes());
    }
    // SAFETY: the handler has the signature that `signal` asks for. It allocates, which can only fail in a process that is about
    // to be killed.
    unsafe { libc::signal(SIGNAL, on_signal as *const () as libc::sighandler_t) };
}
