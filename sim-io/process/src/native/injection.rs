//! System calls and signal handlers that the simulator starts in a thread of a node.
//!
//! ```text
//!   hold ──set registers──► entry stop ──► filter ──► Linux runs the call ──► exit stop ──restore registers──► Stopped
//! ```
//!
//! Invariants: the policy approves each call first. No instruction of the program runs, and the thread is stopped afterwards.

use std::ffi::{c_int, c_long};
use std::os::fd::RawFd;

use super::policy::Denial;
use super::ptrace::{self, Resume};
use super::registers::{CALL_INSTRUCTION, Registers};
use super::seccomp::{Answer, SystemCall};
use super::tracee::{LOOK_EVERY, State, Stop, Tracee};
use crate::abi::{self, Errno, SigInfo, SigSet, Signal, require};

type Result<T> = std::result::Result<T, Denial>;

/// The index of an argument, and the simulator's descriptor that it stands for.
pub(crate) type Lent = Option<(usize, RawFd)>;

/// The real number of a lent descriptor in the node.
const LENT_NUMBER: RawFd = 3;

impl Tracee {
    /// Runs a call, and restores the registers.
    pub(crate) fn call(&self, number: c_long, arguments: [u64; 6], lent: Lent) -> Result<i64> {
        self.hold()?;
        let saved = self.registers()?;
        let (memory, len) = (self.memory(), CALL_INSTRUCTION.len());
        let result = if memory.bytes(saved.call_address(), len).is_ok_and(|bytes| bytes == CALL_INSTRUCTION) {
            self.run_call(saved, saved.call_address(), number, arguments, lent)
        } else {
            let address = saved.instruction_pointer() & !7;
            let original: [u8; 8] = memory.get(address)?;
            let mut patched = original;
            patched[..len].copy_from_slice(CALL_INSTRUCTION);
            ptrace::poke(self.id(), address, patched)?;
            let result = self.run_call(saved, address, number, arguments, lent);
            ptrace::poke(self.id(), address, original)?;
            result
        };
        self.set_registers(saved)?;
        decode(result?)
    }

    /// Ends the thread's call, and leaves the thread stopped.
    pub(crate) fn answer_and_hold(&self, call: &SystemCall, answer: Answer) -> Result<()> {
        self.hold()?;
        self.held_call.take();
        let result = match answer {
            Answer::Value(value) => value,
            Answer::Error(number) => -i64::from(number),
            Answer::Native => self.call(call.number, call.arguments, None)?,
            // Only `mmap` is answered so.
            Answer::NativeWith { descriptor, .. } => {
                self.call(call.number, call.arguments, Some((4, descriptor)))?
            }
            Answer::Restart => {
                let registers = self.registers()?;
                return Ok(self.set_registers(registers.with_call(
                    registers.call_address(),
                    call.number,
                    call.arguments,
                ))?);
            }
            Answer::NoReturn => return Ok(()),
        };
        Ok(self.set_registers(self.registers()?.with_result(result))?)
    }

    /// In a call: makes a thread or a process, which is stopped where that call returns 0. Only the flags for memory, threads and
    /// `tls` count: the simulation has the other effects.
    pub(crate) fn spawn(&self, flags: c_int, stack: u64, tls: u64) -> Result<Self> {
        const THREAD: c_int = libc::CLONE_THREAD | libc::CLONE_SIGHAND | libc::CLONE_FILES | libc::CLONE_FS;
        let is_thread = flags & libc::CLONE_THREAD != 0;
        let flags = flags & (libc::CLONE_VM | libc::CLONE_SETTLS)
            | if is_thread { THREAD } else { libc::CLONE_PARENT };
        // The architectures differ in the position of `tls`. The other one is unused.
        let id = self.call(libc::SYS_clone, [flags as u64, stack, 0, tls, tls, 0], None)? as c_int;
        if !is_thread {
            self.tree.group.add(id);
        }
        if flags & libc::CLONE_VM == 0 && self.tree.group.coverage.contains(self.process) {
            self.tree.group.coverage.begin(id);
        }
        let child =
            Self::new(self.tree.clone(), if is_thread { self.process } else { id }, id, State::Stopped);
        // The wait for the parent may have consumed the child's first stop.
        let registers = child.registers().or_else(|_| child.next_stop().and_then(|_| child.registers()))?;
        child.set_registers(registers.with_arguments(self.registers()?.arguments()).with_result(0))?;
        Ok(child)
    }

    /// In a call: runs `execve` or `execveat`. On success the thread is at the first instruction of the new program.
    pub(crate) fn execute(&self, number: c_long, arguments: [u64; 6], lent: Lent) -> Result<()> {
        self.hold()?;
        let saved = self.registers()?;
        let was_counting = self.tree.group.coverage.end(self.process);
        self.is_executing.set(true);
        let result = self.run_call(saved, saved.call_address(), number, arguments, lent).and_then(decode);
        self.is_executing.set(false);
        if result.is_err() {
            if was_counting {
                self.tree.group.coverage.begin(self.process);
            }
            self.set_registers(saved)?;
        }
        result.map(drop)
    }

    /// Moves a stopped thread to the start of `handler`, which is installed for the signal. Its return restores `saved_mask`.
    /// Fails if the stack has no room.
    pub(crate) fn enter_handler(&self, info: SigInfo, handler: usize, saved_mask: SigSet) -> abi::Result<()> {
        /// Sending it has no side effects, unlike SIGCONT. It is replaced before its delivery.
        const CARRIER: c_int = libc::SIGURG;
        self.tree.group.signal(self.process, self.id(), CARRIER);
        self.run_until(Resume::Freely, Stop::Signal(Signal(CARRIER)))?;
        ptrace::set_signal_info(self.id(), info)?;
        ptrace::interrupt(self.id())?;
        self.resume_as(Resume::Freely, info.number)?;
        self.next_stop()?;
        ptrace::take_signal_mask(self.id())?;
        let registers = self.registers()?;
        require(registers.instruction_pointer() == handler as u64, libc::EFAULT)?;
        // The frame has the thread's last trap. That can be a single step of the spin detector, which depends on real time.
        #[cfg(target_arch = "x86_64")]
        if !info.is_fault() {
            self.memory().put(registers.last_trap_address(), [0_u64; 2])?;
        }
        self.memory().put(registers.saved_mask_address(), saved_mask)
    }

    /// Runs the thread's `rt_sigreturn`, and returns the mask that it restores.
    pub(crate) fn leave_handler(&self) -> Result<SigSet> {
        self.hold()?;
        let registers = self.registers()?;
        self.run_call(registers, registers.call_address(), libc::SYS_rt_sigreturn, [0; 6], None)?;
        Ok(ptrace::take_signal_mask(self.id())?)
    }

    /// Returns the register with the result. `address` is that of a system call instruction.
    fn run_call(
        &self,
        registers: Registers,
        address: u64,
        number: c_long,
        mut arguments: [u64; 6],
        lent: Lent,
    ) -> Result<i64> {
        let answer = lent.map_or(Answer::Native, |(index, descriptor)| {
            arguments[index] = LENT_NUMBER as u64;
            Answer::NativeWith { descriptor, number: LENT_NUMBER }
        });
        let planned = SystemCall::planned(self.id(), number, arguments);
        let reply = self.tree.policy.check(self.process, &planned, answer)?;
        self.set_registers(registers.with_call(address, number, arguments))?;
        self.run_until(Resume::ToCall, Stop::Call)?;
        self.resume_as(Resume::ToCall, 0)?;
        let mut stop = None;
        while self.tree.policy.is_supervised(&planned) && matches!(self.state.get(), State::Running) {
            stop = self.next_call_or_stop(LOOK_EVERY);
        }
        match self.state.get() {
            State::InCall(call) => self.tree.listener.reply(reply.of_received(&call))?,
            State::Killed(_) => return Err(Errno(libc::ESRCH).into()),
            State::Running | State::Stopped => {}
        }
        if stop.map_or_else(|| self.next_stop(), Ok)? != Stop::Call {
            self.run_until(Resume::ToCall, Stop::Call)?;
        }
        Ok(self.registers()?.result())
    }

    fn run_until(&self, how: Resume, expected: Stop) -> abi::Result<()> {
        loop {
            self.resume_as(how, 0)?;
            match self.next_stop()? {
                stop if stop == expected => return Ok(()),
                Stop::Signal(Signal(libc::SIGSEGV)) => return Err(Errno(libc::EFAULT)),
                _ => {}
            }
        }
    }
}

fn decode(result: i64) -> Result<i64> {
    if (-4_095..0).contains(&result) { Err(Errno(-result as c_int).into()) } else { Ok(result) }
}
