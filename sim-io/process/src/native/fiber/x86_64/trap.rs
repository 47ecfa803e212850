//! Traps the system calls of fibers with Linux's *syscall user dispatch*, which turns them into SIGSYS while a byte is set.

use std::cell::Cell;
use std::ffi::c_int;
use std::io;

use libc::{REG_R8, REG_R9, REG_R10, REG_RAX, REG_RDI, REG_RDX, REG_RIP, REG_RSI};

use super::dispatch::answer;
use super::switch::{real_call, signal_return, untrapped_code};
use crate::native::signal_mask;

const PR_SET_SYSCALL_USER_DISPATCH: u64 = 59;
const PR_SYS_DISPATCH_ON: u64 = 1;
const SYS_USER_DISPATCH: c_int = 2;
const SA_RESTORER: c_int = 0x0400_0000;
const HWCAP2_FSGSBASE: u64 = 2;

/// Linux traps a call wherever its instruction is.
pub(super) const TRAPS_NEW_CODE: bool = true;

thread_local! {
    static IS_TRAPPING: Cell<bool> = const { Cell::new(false) };
    static ENABLED: Cell<Option<Selector>> = const { Cell::new(None) };
}

/// The byte of a real thread that Linux reads at each of its system calls.
#[derive(Copy, Clone)]
pub(super) struct Selector(*mut bool);

impl Selector {
    #[inline(always)]
    pub(super) fn enabled() -> Option<Self> {
        ENABLED.get()
    }

    /// Enables it if necessary. Threads and processes do not inherit that.
    pub(super) fn of_this_thread() -> io::Result<Self> {
        if let Some(selector) = Self::enabled() {
            return Ok(selector);
        }
        // SAFETY: only integers.
        if unsafe { libc::getauxval(libc::AT_HWCAP2) } & HWCAP2_FSGSBASE == 0 {
            return Err(io::Error::other("the processor lacks the instruction `wrfsbase`"));
        }

        // The return from a trap restores the mask of its start. So this includes what node processes would unblock meanwhile.
        signal_mask::unblock_all(&[libc::SIGSYS, libc::SIGCHLD, libc::SIGSEGV]);

        let selector = Self(IS_TRAPPING.with(Cell::as_ptr));
        let code = untrapped_code();
        // A fiber can be suspended within the handler, so that must block no signal.
        let flags = libc::SA_SIGINFO | libc::SA_NODEFER | SA_RESTORER;
        let action = [on_trap as *const () as u64, flags as u64, signal_return(), 0];
        let dispatch = [
            PR_SET_SYSCALL_USER_DISPATCH,
            PR_SYS_DISPATCH_ON,
            code.start,
            code.end - code.start,
            selector.0 as u64,
            0,
        ];
        // SAFETY: the action has Linux's layout, and the byte lives as long as the thread.
        let result = unsafe {
            real_call(libc::SYS_rt_sigaction, &[libc::SIGSYS as u64, action.as_ptr() as u64, 0, 8, 0, 0]);
            real_call(libc::SYS_prctl, &dispatch)
        };
        if result != 0 {
            return Err(io::Error::other("this Linux lacks syscall user dispatch"));
        }

        ENABLED.set(Some(selector));
        Ok(selector)
    }

    /// There is nothing to prepare.
    #[inline(always)]
    pub(super) fn cover_new_code(self) -> io::Result<()> {
        Ok(())
    }

    #[inline(always)]
    pub(super) fn trap(self) {
        // SAFETY: the byte belongs to the real thread, which a selector cannot leave.
        unsafe { *self.0 = true };
    }

    #[inline(always)]
    pub(super) fn allow(self) {
        // SAFETY: as above.
        unsafe { *self.0 = false };
    }
}

extern "C" fn on_trap(_signal: c_int, info: &libc::siginfo_t, context: *mut libc::ucontext_t) {
    if info.si_code != SYS_USER_DISPATCH {
        std::process::abort();
    }

    // SAFETY: Linux passes the registers of a system call, whose contract its caller keeps.
    unsafe {
        let registers = &mut (*context).uc_mcontext.gregs;
        if registers[REG_RAX as usize] == libc::SYS_rt_sigreturn {
            // Another signal has interrupted the fiber. This call needs the stack of its caller.
            registers[REG_RIP as usize] = signal_return() as i64;
            return;
        }

        let arguments =
            [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9].map(|name| registers[name as usize] as u64);
        registers[REG_RAX as usize] = answer(registers[REG_RAX as usize], arguments, registers);
    }
}
