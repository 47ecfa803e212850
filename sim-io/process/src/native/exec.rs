//! The auxiliary vector of a new program, through which Linux would show it the real machine.
//!
//! ```text
//!   execve ──► new memory, stopped ──► stack: arguments, variables, auxiliary vector
//!                                                                     └──► our vDSO, the node's user, random bytes of the seed
//! ```

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::ffi::{OsStrExt, OsStringExt};

use super::loader::LinkedProgram;
use super::memory::Memory;
use super::rdrand::Replacements;
use super::tracee::Tracee;
use super::vdso;
use crate::abi::{Credentials, Errno, Result};

const WORD: u64 = 8;

/// The features that every processor of the architecture has: fpu, tsc, cx8, cmov, mmx, fxsr, sse and sse2, or fp and asimd.
const BASELINE_FEATURES: u64 = if cfg!(target_arch = "x86_64") { 0x0780_8111 } else { 0b11 };
/// More than a signal frame takes with AMX, or with the longest vectors of SVE.
const SIGNAL_FRAME_BYTES: u64 = 12 << 10;

pub(super) struct AuxiliaryVector {
    pub(super) address: u64,
    /// Keys and values, without the final `AT_NULL`.
    pub(super) entries: Vec<[u64; 2]>,
}

impl AuxiliaryVector {
    /// `stack` is where a program begins: the number of arguments, the arguments, 0, the variables, 0, and the vector.
    pub(super) fn read(memory: Memory, stack: u64) -> Result<Self> {
        let mut address = stack + (memory.get::<u64>(stack)? + 2) * WORD;
        // Keys are small. `unsetenv` leaves more than one 0 behind the variables.
        while !(1..4_096).contains(&memory.get::<u64>(address)?) {
            address += WORD;
        }
        let entries = (address..).step_by(2 * WORD as usize).map(|entry| memory.get::<[u64; 2]>(entry));
        let entries = entries.take_while(|entry| !matches!(entry, Ok([libc::AT_NULL, _])));
        Ok(Self { address, entries: entries.collect::<Result<_>>()? })
    }

    /// Puts in the vDSO and the user of a node.
    pub(super) fn virtualise(&mut self, credentials: &Credentials) {
        self.set_vdso(vdso::ADDRESS);
        for [key, value] in &mut self.entries {
            match *key {
                libc::AT_UID => *value = credentials.user.real.into(),
                libc::AT_EUID => *value = credentials.user.effective.into(),
                libc::AT_GID => *value = credentials.group.real.into(),
                libc::AT_EGID => *value = credentials.group.effective.into(),
                libc::AT_SECURE => *value = credentials.is_elevated().into(),
                _ => {}
            }
        }
    }

    fn hide_processor(&mut self) {
        for [key, value] in &mut self.entries {
            match *key {
                libc::AT_HWCAP => *value &= BASELINE_FEATURES,
                libc::AT_HWCAP2 => *value = 0,
                libc::AT_MINSIGSTKSZ => *value = SIGNAL_FRAME_BYTES.max(*value),
                _ => {}
            }
        }
    }

    /// Makes `name` the value of `AT_EXECFN`. Arguments, variables and the vector move down the stack to make room for it.
    fn set_name(&mut self, thread: &Tracee, name: &OsStr) -> Result<()> {
        let (memory, registers) = (thread.memory(), thread.registers()?);
        let (stack, end) =
            (registers.stack_pointer(), self.address + (self.entries.len() as u64 + 1) * 2 * WORD);
        let room = (name.len() as u64 + 1).next_multiple_of(2 * WORD);
        let moved = memory.bytes(stack, (end - stack) as usize)?;
        memory.write(stack - room, &[&moved, name.as_bytes(), b"\0"].concat())?;
        self.address -= room;
        for [_, value] in self.entries.iter_mut().filter(|[key, _]| *key == libc::AT_EXECFN) {
            *value = end - room;
        }
        thread.set_registers(registers.with_stack_pointer(stack - room))
    }

    fn set_vdso(&mut self, address: Option<u64>) {
        let is_vdso = |[key, _]: &&mut [u64; 2]| matches!(*key, libc::AT_SYSINFO_EHDR | libc::AT_IGNORE);
        if let Some(entry) = self.entries.iter_mut().find(is_vdso) {
            *entry = address.map_or([libc::AT_IGNORE, 0], |address| [libc::AT_SYSINFO_EHDR, address]);
        }
    }

    fn write(&self, memory: Memory, random: [u8; 16]) -> Result<()> {
        let [_, place] =
            self.entries.iter().find(|[key, _]| *key == libc::AT_RANDOM).ok_or(Errno(libc::EINVAL))?;
        memory.write(*place, &random)?;
        memory.put_all(self.address, &self.entries)
    }
}

/// Makes glibc's linker search for libraries in the same folders on all current x86-64 processors.
///
/// It asks `cpuid` for the level, which cannot be trapped, and tries subfolders for each one. Without MOVBE the level is
/// x86-64-v2 and the platform is not `haswell`. Programs that are built for a higher level still start.
pub(crate) fn pin_glibc_level(environment: &mut Vec<OsString>) {
    const NAME: &[u8] = b"GLIBC_TUNABLES=";
    const PINNED: &[u8] = b"glibc.cpu.hwcaps=-MOVBE:glibc.cpu.hwcap_mask=0";
    let Some(variable) = environment.iter_mut().find(|variable| variable.as_bytes().starts_with(NAME)) else {
        return environment.push(OsString::from_vec([NAME, PINNED].concat()));
    };
    let own = &variable.as_bytes()[NAME.len()..];
    if !own.windows(PINNED.len()).any(|part| part == PINNED) {
        // Of two settings of a tunable, the later one counts.
        *variable = OsString::from_vec([NAME, PINNED, b":", own].concat());
    }
}

/// How a new program differs from the one that Linux has loaded.
pub(crate) struct Start<'a> {
    pub(crate) program: &'a File,
    /// The value of `AT_RANDOM`.
    pub(crate) random: [u8; 16],
    /// The program, if Linux has loaded only its linker.
    pub(crate) linked: Option<LinkedProgram<'a>>,
    /// The path by which it was started, in place of that of the real file.
    pub(crate) name: Option<&'a OsStr>,
    /// The vector shows no optional feature of the processor.
    pub(crate) hides_processor: bool,
}

/// For a thread of a node that is stopped at the first instruction of a program.
pub(crate) fn prepare_program(thread: &Tracee, start: &Start, credentials: &Credentials) -> Result<()> {
    let memory = thread.memory();
    let mut vector = AuxiliaryVector::read(memory, thread.registers()?.stack_pointer())?;
    vector.virtualise(credentials);
    if let Some(linked) = &start.linked {
        linked.map(thread, &mut vector.entries)?;
    }
    if let Some([_, entry]) = vector.entries.iter().find(|[key, _]| *key == libc::AT_ENTRY) {
        Replacements::in_program(start.program).apply(memory, *entry);
    }
    if let Some(name) = start.name {
        vector.set_name(thread, name)?;
    }
    if start.hides_processor {
        vector.hide_processor();
    }
    vector.write(memory, start.random)?;
    vdso::map(thread)?;
    vdso::save_auxiliary_vector(memory, &vector.entries)
}

/// For the process of a test, whose forks must inherit neither the kernel's vDSO nor its random bytes.
pub(super) fn prepare_test(memory: Memory, stack: u64) -> Result<()> {
    let mut vector = AuxiliaryVector::read(memory, stack)?;
    vector.set_vdso(None);
    vector.write(memory, [0; 16])
}
