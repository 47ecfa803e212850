//! The position of a thread that hangs: its backtrace in the test's own code, and its instruction in any program.
#![allow(unsafe_code, reason = "signal handlers are C's")]

use std::backtrace::Backtrace;
use std::ffi::c_int;
use std::fs;

use sim_runtime::frames::Frames;

use super::host_call::HostCall;
use super::tracee::Tracee;
use crate::abi::{Result, SigInfo, SigSet, Signal};

/// Linux never sends it.
const SIGNAL: c_int = libc::SIGSTKFLT;

extern "C" fn send_backtrace(_signal: c_int) {
    HostCall::Stack.send(Frames::parse(&Backtrace::force_capture().to_string()).to_string().as_bytes());
}

/// In a node process, before the simulation answers its calls. The program does not see the handler.
pub(super) fn install_handler() {
    // SAFETY: the handler has the signature that `signal` asks for. It allocates, which can only fail in a process that is about
    // to be killed.
    unsafe { libc::signal(SIGNAL, send_backtrace as *const () as libc::sighandler_t) };
}

/// Makes a stopped thread send its backtrace when it is resumed. Its process must be a fork of this one.
pub(crate) fn ask(thread: &Tracee) -> Result<()> {
    thread.enter_handler(
        SigInfo::from_kernel(Signal(SIGNAL)),
        send_backtrace as *const () as usize,
        SigSet::default(),
    )
}

/// The real file and the offset of the next instruction of a stopped thread.
pub(crate) fn instruction(thread: &Tracee) -> Option<(String, u64)> {
    let address = thread.registers().ok()?.instruction_pointer();
    let maps = sim_guard::unwatched(|| fs::read_to_string(format!("/proc/{}/maps", thread.id()))).ok()?;
    maps.lines().find_map(|line| {
        let mut fields = line.split(' ');
        let ((start, end), offset) = (fields.next()?.split_once('-')?, fields.nth(1)?);
        let [start, end, offset] = [start, end, offset].map(|number| u64::from_str_radix(number, 16).ok());
        let (range, offset, file) = (start?..end?, offset?, &line[line.find('/')?..]);
        range.contains(&address).then(|| (file.to_owned(), address - range.start + offset))
    })
}
