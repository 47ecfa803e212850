//! Copies the real processes of a run, for a fork of the simulator.
//!
//! ```text
//!   snapshot:  original ──injected fork──► copy with one thread, untraced, in a call
//!   branch:                                   └──► traced again ──injected clones──► all threads, with their registers
//! ```
//!
//! Descriptors, signals, timers and ids are simulated, so a process has only its memory and registers to copy.
//!
//! Invariants: an original never runs again once it has a copy; a copy does not outlive the snapshot.

use std::ffi::{c_int, c_long};
use std::io;
use std::ops::Range;
use std::os::fd::AsFd;
use std::time::Duration;

use sim_ordered::OrderedSet;

use super::child_signal::{self, Polled};
use super::mappings::{Area, areas_of};
use super::memory::COPIES;
use super::ptrace::{self, Resume};
use super::registers::{CALL_INSTRUCTION, Registers};
use super::seccomp::SystemCall;
use super::shared_pages::{SavedPages, Shared};
use super::tracee::{State, Tracee};
use super::vdso::SCRATCH;

/// The flags of mappings that a fork does not copy, with the advice that sets and clears each.
const NOT_INHERITED: [(&str, c_int, c_int); 2] =
    [("dc", libc::MADV_DONTFORK, libc::MADV_DOFORK), ("wf", libc::MADV_WIPEONFORK, libc::MADV_KEEPONFORK)];
/// Where a `stack_t` is passed. The instruction for calls precedes it.
const ARGUMENT: u64 = SCRATCH + 8;

impl Tracee {
    /// Makes a call with an instruction outside the program, which may have stopped anywhere.
    fn call_aside(&self, number: c_long, [a, b, c]: [u64; 3]) -> io::Result<i64> {
        self.aside(|| Ok(self.call(number, [a, b, c, 0, 0, 0], None).map_err(|denial| denial.errno())?))
    }

    fn spawn_aside(&self, flags: c_int) -> io::Result<Self> {
        self.aside(|| Ok(self.spawn(flags, 0, 0).map_err(|denial| denial.errno())?))
    }

    fn aside<T>(&self, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let saved = self.registers()?;
        // Linux does not change a signal stack that is in use.
        let aside =
            saved.with_instruction_pointer(SCRATCH + CALL_INSTRUCTION.len() as u64).with_stack_pointer(0);
        self.set_registers(aside)?;
        let result = call();
        self.set_registers(saved)?;
        result
    }

    pub(super) fn advise(&self, range: &Range<u64>, advice: c_int) -> io::Result<()> {
        self.call_aside(libc::SYS_madvise, [range.start, range.end - range.start, advice as u64]).map(drop)
    }
}

struct SavedThread<'a> {
    real: &'a Tracee,
    registers: Registers,
    extended_state: Vec<u8>,
    signal_stack: [u64; 3],
}

impl<'a> SavedThread<'a> {
    fn of(real: &'a Tracee) -> io::Result<Self> {
        real.hold()?;
        if real.has_traps() {
            return Err(io::Error::other("a thread has breakpoints"));
        }
        real.call_aside(libc::SYS_sigaltstack, [0, ARGUMENT, 0])?;
        let (registers, signal_stack) = (real.registers()?, real.memory().get(ARGUMENT)?);
        Ok(Self { real, registers, extended_state: ptrace::extended_state(real.id())?, signal_stack })
    }

    /// From now on, `copy` is the thread.
    fn move_to(&self, copy: &Tracee) -> io::Result<()> {
        copy.memory().put(ARGUMENT, self.signal_stack)?;
        copy.call_aside(libc::SYS_sigaltstack, [ARGUMENT, 0, 0])?;
        copy.set_registers(self.registers)?;
        ptrace::set_extended_state(copy.id(), &self.extended_state)?;
        self.real.process.set(copy.process.get());
        self.real.id.set(copy.id());
        Ok(())
    }
}

struct Original<'a> {
    threads: Vec<SavedThread<'a>>,
    areas: Vec<Area>,
}

impl<'a> Original<'a> {
    fn of(threads: &[&'a Tracee]) -> io::Result<Self> {
        let memory = threads[0].memory();
        memory.write(SCRATCH, CALL_INSTRUCTION)?;
        let threads = threads.iter().copied().map(SavedThread::of).collect::<io::Result<_>>()?;
        Ok(Self { threads, areas: areas_of(memory)? })
    }

    fn first(&self) -> &'a Tracee {
        self.threads[0].real
    }

    fn set_inherited(&self, is_inherited: bool) -> io::Result<()> {
        for (flag, set, clear) in NOT_INHERITED {
            for area in self.areas.iter().filter(|area| area.flags.contains(flag)) {
                self.first().advise(&area.mapping.addresses, if is_inherited { clear } else { set })?;
            }
        }
        Ok(())
    }

    fn fork(&self) -> io::Result<SystemCall> {
        // A branch that truncates a file also discards these pages of the original.
        let changed_kib = |areas: &[Area]| -> u64 {
            areas.iter().filter(|it| it.mapping.name.starts_with("/memfd:")).map(|it| it.own_kib).sum()
        };
        let before_kib = changed_kib(&self.areas);
        if before_kib > 0 && changed_kib(&areas_of(self.first().memory())?) < before_kib {
            return Err(io::Error::other("a run has truncated a file that a process maps"));
        }
        let copy = self.first().spawn_aside(0)?;
        copy.call_aside(libc::SYS_prctl, [libc::PR_SET_PDEATHSIG as u64, libc::SIGKILL as u64, 0])?;
        // Yama lets only ancestors trace it, and the branch is a sibling. Without Yama, the call fails.
        _ = copy.call_aside(libc::SYS_prctl, [libc::PR_SET_PTRACER as u64, std::process::id().into(), 0]);
        copy.set_registers(copy.registers()?.with_call(SCRATCH, libc::SYS_getpid, [0; 6]))?;
        ptrace::resume(copy.id(), Resume::Untraced, 0)?;
        // The listener stays open even if the copy is killed, since the original has it too.
        let listener = &copy.tree.listener;
        let has_call =
            |_: &u32| child_signal::poll(listener.as_fd(), Duration::from_secs(1)) == Polled::Readable;
        (0..30).filter(has_call).find_map(|_| listener.receive()).ok_or(io::ErrorKind::TimedOut.into())
    }

    fn move_to(&self, copy: &Tracee) -> io::Result<()> {
        for thread in &self.threads {
            if thread.real.id() == thread.real.process.get() {
                thread.move_to(copy)?;
            } else {
                thread.move_to(&copy.spawn_aside(libc::CLONE_THREAD | libc::CLONE_VM)?)?;
            }
        }
        self.set_inherited(false)
    }
}

/// All processes of a run, stopped.
pub(crate) struct Originals<'a> {
    processes: Vec<Original<'a>>,
    shared: Vec<SavedPages<'a>>,
}

impl<'a> Originals<'a> {
    /// Takes the threads of each process, and the memory files that they may map. After an error, they can go on.
    pub(crate) fn of(processes: &[Vec<&'a Tracee>], mut shared: Vec<Shared<'a>>) -> io::Result<Self> {
        let processes =
            processes.iter().map(|threads| Original::of(threads)).collect::<io::Result<Vec<_>>>()?;
        let mut known = OrderedSet::new();
        for process in &processes {
            for Area { mapping, .. } in process.areas.iter().filter(|area| area.mapping.is_shared()) {
                let part = (mapping.inode, mapping.offset, mapping.addresses.end - mapping.addresses.start);
                let is_anonymous = ["/dev/zero", "[anon_shmem", "/anon_hugepage"]
                    .iter()
                    .any(|it| mapping.name.starts_with(it));
                if !is_anonymous || !known.insert(part) {
                    continue;
                }
                if !mapping.permissions.starts_with("rw") {
                    return Err(io::Error::other("a process has shared memory that it cannot write"));
                }
                shared.push(Shared::Anonymous(process.first(), mapping.addresses.clone()));
            }
        }
        Ok(Self { processes, shared: shared.into_iter().map(SavedPages::of).collect::<io::Result<_>>()? })
    }

    /// Once, before the first [`Originals::fork`].
    pub(crate) fn prepare(&self) -> io::Result<()> {
        self.processes.iter().try_for_each(|process| process.set_inherited(true))
    }

    /// Returns the calls in which new copies wait. The earlier ones must have ended.
    pub(crate) fn fork(&self) -> io::Result<Vec<SystemCall>> {
        self.shared.iter().try_for_each(SavedPages::restore)?;
        self.processes.iter().map(Original::fork).collect()
    }

    /// In the fork of the simulator: the run goes on with the `copies`.
    pub(crate) fn replace_by(&self, copies: &[SystemCall]) -> io::Result<()> {
        child_signal::renew_alarm();
        COPIES.get_or_init(|| self.ids().zip(copies.iter().map(|call| call.thread)).collect());
        let trees = || self.processes.iter().map(|process| &process.first().tree);
        trees().for_each(|tree| tree.group.forget_members());
        for ((process, tree), call @ SystemCall { thread: id, .. }) in
            self.processes.iter().zip(trees()).zip(copies)
        {
            ptrace::seize(*id)?;
            tree.group.add(*id);
            let copy = Tracee::new(tree.clone(), *id, *id, State::InCall(*call));
            copy.hold()?;
            process.move_to(&copy)?;
        }
        Ok(())
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = c_int> {
        self.processes.iter().map(|process| process.first().process.get())
    }
}
