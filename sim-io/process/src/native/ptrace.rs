//! The requests of `ptrace`, by real thread id. All but `seize` and `interrupt` need a stopped thread.
#![allow(unsafe_code, reason = "ptrace is C's")]

use std::ffi::{c_int, c_uint};
use std::io;

use super::registers::Registers;
use crate::abi::{Result, SigInfo, SigSet};

/// # Safety
/// `address` and `data` are what `request` is documented with.
unsafe fn ptrace(request: c_uint, thread: c_int, address: usize, data: usize) -> Result<()> {
    // SAFETY: see above.
    match unsafe { libc::ptrace(request as _, thread, address, data) } {
        -1 => Err(io::Error::last_os_error().into()),
        _ => Ok(()),
    }
}

/// Traces `thread` and all its descendants. Linux kills them when the calling thread ends.
pub(super) fn seize(thread: c_int) -> Result<()> {
    const OPTIONS: c_int = libc::PTRACE_O_EXITKILL
        | libc::PTRACE_O_TRACECLONE
        | libc::PTRACE_O_TRACEFORK
        | libc::PTRACE_O_TRACEEXEC
        | libc::PTRACE_O_TRACESYSGOOD;
    // SAFETY: only integers.
    unsafe { ptrace(libc::PTRACE_SEIZE, thread, 0, OPTIONS as usize) }
}

/// Stops `thread` before its next instruction.
pub(super) fn interrupt(thread: c_int) -> Result<()> {
    // SAFETY: only integers.
    unsafe { ptrace(libc::PTRACE_INTERRUPT, thread, 0, 0) }
}

/// How far a stopped thread runs.
#[derive(Copy, Clone, Debug)]
#[repr(u32)]
pub(super) enum Resume {
    Freely = libc::PTRACE_CONT,
    /// To the entry or exit of a system call.
    ToCall = libc::PTRACE_SYSCALL,
    OneInstruction = libc::PTRACE_SINGLESTEP,
    Untraced = libc::PTRACE_DETACH,
}

/// A thread that has stopped for a signal gets `signal` instead, or none for 0.
pub(super) fn resume(thread: c_int, how: Resume, signal: c_int) -> Result<()> {
    // SAFETY: only integers.
    unsafe { ptrace(how as c_uint, thread, 0, signal as usize) }
}

fn transfer_registers(request: c_uint, thread: c_int, mut registers: Registers) -> Result<Registers> {
    let mut vector =
        libc::iovec { iov_base: registers.0.as_mut_ptr().cast(), iov_len: size_of::<Registers>() };
    // SAFETY: both requests access only the memory that the vector names.
    unsafe { ptrace(request, thread, libc::NT_PRSTATUS as usize, &raw mut vector as usize) }?;
    Ok(registers)
}

pub(super) fn registers(thread: c_int) -> Result<Registers> {
    transfer_registers(libc::PTRACE_GETREGSET, thread, Registers::ZERO)
}

pub(super) fn set_registers(thread: c_int, registers: Registers) -> Result<()> {
    transfer_registers(libc::PTRACE_SETREGSET, thread, registers).map(drop)
}

/// The floating-point and vector registers, up to those of AVX-512.
pub(super) fn vector_registers(thread: c_int) -> Result<Vec<u8>> {
    const NT_X86_XSTATE: usize = 0x202;
    /// It tells which registers the processor takes to be unused, which a context switch may change.
    const XSTATE_HEADER: std::ops::Range<usize> = 464..576;
    let mut bytes = vec![0_u8; 2_688];
    let mut vector = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: the request writes only the memory that the vector names.
    let mut read = |set| unsafe { ptrace(libc::PTRACE_GETREGSET, thread, set, &raw mut vector as usize) };
    match read(NT_X86_XSTATE) {
        Ok(()) => bytes[XSTATE_HEADER].fill(0),
        Err(_) => read(libc::NT_PRFPREG as usize)?,
    }
    Ok(bytes)
}

/// The register set `NT_PRFPREG`.
pub(super) fn float_registers(thread: c_int) -> Result<Vec<u8>> {
    let mut bytes = vec![0_u8; 1_024];
    let mut vector = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: the request writes only the memory that the vector names, and its length.
    unsafe { ptrace(libc::PTRACE_GETREGSET, thread, libc::NT_PRFPREG as usize, &raw mut vector as usize) }?;
    bytes.truncate(vector.iov_len);
    Ok(bytes)
}

/// Writes a word, also to memory that is not writable.
pub(super) fn poke(thread: c_int, address: u64, word: [u8; 8]) -> Result<()> {
    // SAFETY: the address is in the other process.
    unsafe { ptrace(libc::PTRACE_POKETEXT, thread, address as usize, usize::from_ne_bytes(word)) }
}

#[cfg(target_arch = "x86_64")]
pub(super) fn set_debug_register(thread: c_int, number: usize, value: u64) -> Result<()> {
    let offset = std::mem::offset_of!(libc::user, u_debugreg) + number * size_of::<u64>();
    // SAFETY: only integers.
    unsafe { ptrace(libc::PTRACE_POKEUSER, thread, offset, value as usize) }
}

#[cfg(target_arch = "x86_64")]
pub(super) fn debug_register(thread: c_int, number: usize) -> Result<u64> {
    let offset = std::mem::offset_of!(libc::user, u_debugreg) + number * size_of::<u64>();
    let mut value = 0_u64;
    // SAFETY: unlike the function of libc, the system call stores the word at the address that it is given.
    match unsafe { libc::syscall(libc::SYS_ptrace, libc::PTRACE_PEEKUSER, thread, offset, &raw mut value) } {
        -1 => Err(io::Error::last_os_error().into()),
        _ => Ok(value),
    }
}

#[cfg(not(target_arch = "x86_64"))]
pub(super) fn set_debug_register(_thread: c_int, _number: usize, _value: u64) -> Result<()> {
    Err(crate::abi::Errno(libc::ENOTSUP))
}

#[cfg(not(target_arch = "x86_64"))]
pub(super) fn debug_register(_thread: c_int, _number: usize) -> Result<u64> {
    Err(crate::abi::Errno(libc::ENOTSUP))
}

pub(super) fn signal_info(thread: c_int) -> Result<SigInfo> {
    let mut info = SigInfo::default();
    // SAFETY: `SigInfo` has the size of `siginfo_t`.
    unsafe { ptrace(libc::PTRACE_GETSIGINFO, thread, 0, &raw mut info as usize) }?;
    Ok(info)
}

pub(super) fn set_signal_info(thread: c_int, info: SigInfo) -> Result<()> {
    // SAFETY: `SigInfo` has the size of `siginfo_t`.
    unsafe { ptrace(libc::PTRACE_SETSIGINFO, thread, 0, &raw const info as usize) }
}

/// Empties the real signal mask, and returns the old one.
pub(super) fn take_signal_mask(thread: c_int) -> Result<SigSet> {
    const GET: c_uint = 0x420a;
    const SET: c_uint = 0x420b;
    let (mut old, empty) = (SigSet::default(), SigSet::default());
    // SAFETY: both sets have the size that is passed.
    unsafe {
        ptrace(GET, thread, size_of::<SigSet>(), &raw mut old as usize)?;
        ptrace(SET, thread, size_of::<SigSet>(), &raw const empty as usize)?;
    }
    Ok(old)
}
