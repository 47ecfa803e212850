//! Messages from our code in a node process to the simulation: writes to descriptors that no process has.
//!
//! Containers refuse system calls with numbers of our own. They allow every `write`.
#![allow(unsafe_code, reason = "system calls are C's")]

use std::ffi::c_int;

use crate::native::seccomp::SystemCall;

/// What a message is about.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(i32)]
pub(crate) enum HostCall {
    /// Something that the run has to know: see `sim_runtime::export`.
    Exported = -1_000_000,
    /// The main function has returned.
    Returned,
    /// The program does nothing but read clocks.
    Busy,
    /// The stack of the thread that was asked for it.
    Stack,
    /// A question, which the answer replaces: see `sim_world::questions`.
    Question,
    /// The program is about to read a watched clock.
    Reading,
    /// A question that does not count as a call of the thread.
    SilentQuestion,
    /// The same from the stub in a program with tokio: see [`super::tokio`].
    Tokio,
    /// A test asks whether `faultrun test` runs it, or sends its name if it is left out: see `sim_runner::nested`.
    NestedTest,
    /// A simulation within this one has tried to start a node.
    NestedNode,
    /// The thread is about to drop its runtime, because its main future has panicked.
    Unwinding,
}

/// In a node process, it is declared after the runtime. It tells the run if a panic drops that.
pub struct UnwindingWatch;

impl Drop for UnwindingWatch {
    fn drop(&mut self) {
        if std::thread::panicking() {
            HostCall::Unwinding.send(&[]);
        }
    }
}

impl HostCall {
    /// In the order of their numbers.
    const ALL: [Self; 11] = [
        Self::Exported,
        Self::Returned,
        Self::Busy,
        Self::Stack,
        Self::Question,
        Self::Reading,
        Self::SilentQuestion,
        Self::Tokio,
        Self::NestedTest,
        Self::NestedNode,
        Self::Unwinding,
    ];

    /// Sends `bytes`.
    pub(crate) fn send(self, bytes: &[u8]) {
        self.try_send(bytes);
    }

    /// The same, and returns whether a simulation has accepted them.
    pub(crate) fn try_send(self, bytes: &[u8]) -> bool {
        // SAFETY: the bytes are there. No other kernel than the simulation takes them.
        unsafe { libc::syscall(libc::SYS_write, self as c_int, bytes.as_ptr(), bytes.len()) >= 0 }
    }

    /// Sends `bytes`, which the simulation overwrites with its answer.
    pub(crate) fn exchange(self, bytes: &mut [u8]) {
        // SAFETY: the bytes are there and borrowed exclusively. The simulation writes no others.
        unsafe { libc::syscall(libc::SYS_write, self as c_int, bytes.as_mut_ptr(), bytes.len()) };
    }

    /// The message that `call` is, if it is one.
    pub(crate) fn of(call: &SystemCall) -> Option<Self> {
        let index = (call.arguments[0] as c_int).wrapping_sub(Self::Exported as c_int);
        Self::ALL.get(index as usize).copied().filter(|_| call.number == libc::SYS_write)
    }
}
