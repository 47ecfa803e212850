//! One program as the target of `gdbstub`. It can be read and not written, so the run stays the recorded one.

use std::os::unix::ffi::OsStrExt;

use gdbstub::common::{Pid, Signal, Tid};
use gdbstub::outputln;
use gdbstub::target::ext::auxv::{Auxv, AuxvOps};
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{
    MultiThreadBase, MultiThreadResume, MultiThreadResumeOps, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::base::reverse_exec::{ReverseCont, ReverseContOps, ReverseStep, ReverseStepOps};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, HwWatchpoint, HwWatchpointOps, SwBreakpoint, SwBreakpointOps, WatchKind,
};
use gdbstub::target::ext::exec_file::{ExecFile, ExecFileOps};
use gdbstub::target::ext::host_io::HostIoOps;
use gdbstub::target::ext::monitor_cmd::{ConsoleOutput, MonitorCmd, MonitorCmdOps};
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetError, TargetResult};
use sim_ordered::OrderedMap;
use sim_process::inspect::{ThreadView, Watchpoint};
use sim_runtime::words::escaped;

use super::registers::{Packet, X86_64};
use super::traveller::Traveller;
use crate::replay::{Breakpoint, Traps};
use crate::session::{describe, say};

/// The processor has four, and one is needed to return to a position.
const WATCHPOINTS: usize = 3;

/// What gdb has asked for last.
#[derive(Copy, Clone, Debug)]
pub(super) enum Motion {
    Forward { step: Option<u32>, is_alone: bool },
    ReverseStep(u32),
    ReverseContinue,
}

pub(super) struct Debuggee {
    pub(super) traveller: Traveller,
    pub(super) traps: Traps,
    pub(super) motion: Motion,
    /// The contents of the files that gdb has open.
    pub(super) open_files: OrderedMap<u32, Vec<u8>>,
    /// The code at all breakpoints so far. Going back can come to a time before its library was loaded.
    known_code: OrderedMap<u64, [u8; 4]>,
}

impl Debuggee {
    pub(super) fn new(traveller: Traveller) -> Self {
        let motion = Motion::Forward { step: None, is_alone: false };
        Self {
            traveller,
            traps: Traps::default(),
            motion,
            open_files: OrderedMap::new(),
            known_code: OrderedMap::new(),
        }
    }

    /// The current thread comes first.
    pub(super) fn threads(&self) -> Vec<Tid> {
        let all =
            self.traveller.look(|process| process.threads().iter().map(ThreadView::id).collect::<Vec<_>>());
        let (current, others): (Vec<_>, Vec<_>) =
            all.into_iter().flatten().partition(|id| *id == self.traveller.thread);
        current.into_iter().chain(others).filter_map(|id| Tid::new(id as usize)).collect()
    }

    pub(super) fn of_thread<T: Send + 'static>(
        &self,
        id: Tid,
        look: impl FnOnce(&ThreadView) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        self.traveller
            .look(move |process| look(process.threads().iter().find(|it| it.id() == number(id))?))?
    }

    fn read(&self, address: u64, into: &mut [u8]) -> usize {
        let mut bytes = vec![0; into.len()];
        let read = self.traveller.look(move |process| {
            let len = process.read(address, &mut bytes);
            bytes.truncate(len);
            bytes
        });
        copy(&read.unwrap_or_default(), 0, into.len(), into)
    }

    fn refuse_write(&self) -> TargetResult<(), Self> {
        say(
            "note: gdb cannot change memory or registers, or call functions, since that would change the run",
        );
        Err(TargetError::NonFatal)
    }
}

fn number(thread: Tid) -> u32 {
    thread.get() as u32
}

pub(super) fn copy(bytes: &[u8], offset: u64, most: usize, into: &mut [u8]) -> usize {
    let rest = bytes.get(offset as usize..).unwrap_or_default();
    let len = rest.len().min(most).min(into.len());
    into[..len].copy_from_slice(&rest[..len]);
    len
}

/// The aligned parts of a range. `None` if there are too many, or the processor has no such kind.
fn watchpoints(mut address: u64, len: u64, kind: WatchKind) -> Option<Vec<Watchpoint>> {
    /// Linux refuses the addresses of the kernel.
    const USER_BYTES: u64 = (1 << 47) - 4_096;
    let (end, mut parts) = (address.checked_add(len).filter(|end| *end <= USER_BYTES)?, Vec::new());
    while address < end && parts.len() < WATCHPOINTS {
        let len =
            [8, 4, 2, 1].into_iter().find(|len| address.is_multiple_of(*len) && address + len <= end)?;
        parts.push(Watchpoint { address, len: len as u8, includes_reads: kind != WatchKind::Write });
        address += len;
    }
    (address == end && kind != WatchKind::Read).then_some(parts)
}

/// Implements the methods by which `gdbstub` finds an extension.
macro_rules! supports {
    ($($method:ident: $operations:ty),* $(,)?) => {$(
        fn $method(&mut self) -> Option<$operations> {
            Some(self)
        }
    )*};
}
pub(super) use supports;

impl Target for Debuggee {
    type Arch = X86_64;
    type Error = !;

    fn base_ops(&mut self) -> BaseOps<'_, X86_64, !> {
        BaseOps::MultiThread(self)
    }

    supports! {
        support_breakpoints: BreakpointsOps<'_, Self>,
        support_auxv: AuxvOps<'_, Self>,
        support_exec_file: ExecFileOps<'_, Self>,
        support_host_io: HostIoOps<'_, Self>,
        support_monitor_cmd: MonitorCmdOps<'_, Self>,
    }
}

impl MultiThreadBase for Debuggee {
    fn read_registers(&mut self, into: &mut Packet, thread: Tid) -> TargetResult<(), Self> {
        let packet =
            self.of_thread(thread, |thread| Packet::new(&thread.registers()?, &thread.float_registers()?));
        *into = packet.ok_or(TargetError::NonFatal)?;
        Ok(())
    }

    fn write_registers(&mut self, _registers: &Packet, _thread: Tid) -> TargetResult<(), Self> {
        self.refuse_write()
    }

    fn read_addrs(&mut self, address: u64, into: &mut [u8], _thread: Tid) -> TargetResult<usize, Self> {
        Some(self.read(address, into)).filter(|len| *len > 0).ok_or(TargetError::NonFatal)
    }

    fn write_addrs(&mut self, _address: u64, bytes: &[u8], _thread: Tid) -> TargetResult<(), Self> {
        if bytes.is_empty() { Ok(()) } else { self.refuse_write() }
    }

    fn list_active_threads(&mut self, found: &mut dyn FnMut(Tid)) -> Result<(), !> {
        self.threads().into_iter().for_each(found);
        Ok(())
    }

    supports! { support_resume: MultiThreadResumeOps<'_, Self>, support_thread_extra_info: ThreadExtraInfoOps<'_, Self> }
}

/// The seed decides which thread runs, and which signals it gets.
impl MultiThreadResume for Debuggee {
    fn resume(&mut self) -> Result<(), !> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> Result<(), !> {
        self.motion = Motion::Forward { step: None, is_alone: false };
        Ok(())
    }

    fn set_resume_action_continue(&mut self, _thread: Tid, _signal: Option<Signal>) -> Result<(), !> {
        Ok(())
    }

    supports! {
        support_single_step: MultiThreadSingleStepOps<'_, Self>,
        support_scheduler_locking: MultiThreadSchedulerLockingOps<'_, Self>,
        support_reverse_step: ReverseStepOps<'_, Tid, Self>,
        support_reverse_cont: ReverseContOps<'_, Tid, Self>,
    }
}

impl MultiThreadSingleStep for Debuggee {
    fn set_resume_action_step(&mut self, thread: Tid, _signal: Option<Signal>) -> Result<(), !> {
        self.motion = Motion::Forward { step: Some(number(thread)), is_alone: false };
        Ok(())
    }
}

impl MultiThreadSchedulerLocking for Debuggee {
    fn set_resume_action_scheduler_lock(&mut self) -> Result<(), !> {
        if let Motion::Forward { is_alone, .. } = &mut self.motion {
            *is_alone = true;
        }
        Ok(())
    }
}

impl ReverseStep<Tid> for Debuggee {
    fn reverse_step(&mut self, thread: Tid) -> Result<(), !> {
        self.motion = Motion::ReverseStep(number(thread));
        Ok(())
    }
}

impl ReverseCont<Tid> for Debuggee {
    fn reverse_cont(&mut self) -> Result<(), !> {
        self.motion = Motion::ReverseContinue;
        Ok(())
    }
}

impl Breakpoints for Debuggee {
    supports! { support_sw_breakpoint: SwBreakpointOps<'_, Self>, support_hw_watchpoint: HwWatchpointOps<'_, Self> }
}

impl SwBreakpoint for Debuggee {
    fn add_sw_breakpoint(&mut self, address: u64, _kind: usize) -> TargetResult<bool, Self> {
        let mut code = [0; 4];
        if self.read(address, &mut code) > 0 {
            self.known_code.insert(address, code);
        }
        let breakpoint = self.known_code.get(&address).map(|code| Breakpoint { address, code: *code });
        self.traps.breakpoints.extend(breakpoint);
        Ok(breakpoint.is_some())
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _kind: usize) -> TargetResult<bool, Self> {
        self.traps.breakpoints.retain(|breakpoint| breakpoint.address != address);
        Ok(true)
    }
}

impl HwWatchpoint for Debuggee {
    fn add_hw_watchpoint(&mut self, address: u64, len: u64, kind: WatchKind) -> TargetResult<bool, Self> {
        if kind == WatchKind::Read {
            say(
                "note: `rwatch` is not available, since the processor cannot watch reads alone; use `awatch`",
            );
        }
        let has_room = |parts: &Vec<_>| self.traps.watchpoints.len() + parts.len() <= WATCHPOINTS;
        let Some(parts) = watchpoints(address, len, kind).filter(has_room) else { return Ok(false) };
        self.traps.watchpoints.extend(parts);
        Ok(true)
    }

    fn remove_hw_watchpoint(&mut self, address: u64, len: u64, kind: WatchKind) -> TargetResult<bool, Self> {
        for part in watchpoints(address, len, kind).unwrap_or_default() {
            if let Some(index) = self.traps.watchpoints.iter().position(|watchpoint| *watchpoint == part) {
                self.traps.watchpoints.remove(index);
            }
        }
        Ok(true)
    }
}

impl Auxv for Debuggee {
    fn get_auxv(&self, offset: u64, most: usize, into: &mut [u8]) -> TargetResult<usize, Self> {
        Ok(copy(
            &self.traveller.look(|process| process.auxiliary_vector()).unwrap_or_default(),
            offset,
            most,
            into,
        ))
    }
}

impl ExecFile for Debuggee {
    fn get_exec_file(
        &self,
        _: Option<Pid>,
        offset: u64,
        most: usize,
        into: &mut [u8],
    ) -> TargetResult<usize, Self> {
        let path = self.traveller.look(|process| process.executable()).unwrap_or_default();
        Ok(copy(path.as_os_str().as_bytes(), offset, most, into))
    }
}

impl ThreadExtraInfo for Debuggee {
    fn thread_extra_info(&self, thread: Tid, into: &mut [u8]) -> Result<usize, !> {
        let text = self.of_thread(thread, |thread| {
            Some(thread.name() + &thread.call().map(|call| format!(", in {call}")).unwrap_or_default())
        });
        Ok(copy(escaped(&text.unwrap_or_default()).as_bytes(), 0, into.len(), into))
    }
}

impl MonitorCmd for Debuggee {
    fn handle_monitor_cmd(&mut self, command: &[u8], mut out: ConsoleOutput<'_>) -> Result<(), !> {
        match command {
            b"time" => outputln!(out, "{}", describe(&self.traveller.stop)),
            _ => outputln!(out, "`monitor time` prints the virtual time and the last record"),
        }
        Ok(())
    }
}
