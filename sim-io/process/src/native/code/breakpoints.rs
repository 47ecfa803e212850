//! Breakpoint instructions that stay in the memory of a process.
//!
//! ```text
//!   hit ──pass──► the instruction is restored, and the next one traps ──the thread halts, for any reason──► as before
//! ```
//!
//! A single step would be slower in a virtual machine, and a debugger would miss that instruction.
//! Invariant: a breakpoint is written only over its own instruction, since a library can be unloaded without the simulator.

use std::fs::File;
use std::os::unix::fs::FileExt;

use sim_guard::unwatched;
use sim_ordered::OrderedMap;

use super::sites::{CONTEXT_BYTES, Site};
use crate::abi::SigInfo;
use crate::native::memory::Memory;
use crate::native::tracee::Tracee;
use crate::native::traps::INT3;

/// The memory of a process, with the right to change its code. Unlike `ptrace`, it needs no stopped thread.
pub(crate) struct CodeMemory(Option<File>);

impl CodeMemory {
    pub(crate) fn open(Memory(process): Memory) -> Self {
        Self(unwatched(|| File::options().read(true).write(true).open(format!("/proc/{process}/mem"))).ok())
    }

    pub(in crate::native) fn read(&self, address: u64, into: &mut [u8]) -> bool {
        self.0.as_ref().is_some_and(|file| unwatched(|| file.read_exact_at(into, address)).is_ok())
    }

    pub(in crate::native) fn write(&self, address: u64, bytes: &[u8]) -> bool {
        self.0.as_ref().is_some_and(|file| unwatched(|| file.write_all_at(bytes, address)).is_ok())
    }
}

/// Why a thread has run into a breakpoint instruction.
pub(crate) enum Trap {
    /// It is before the site with this address.
    Hit(u64),
    Passed,
}

#[derive(Clone, Default)]
pub(crate) struct Breakpoints {
    /// All that have ever been set, by address, and whether they are.
    sites: OrderedMap<u64, (Site, bool)>,
    /// The one that the running thread passes.
    passing: Option<u64>,
}

impl Breakpoints {
    pub(crate) fn is_empty(&self) -> bool {
        self.sites.is_empty()
    }

    pub(crate) fn is_passing(&self) -> bool {
        self.passing.is_some()
    }

    fn is_set(&self, address: u64) -> bool {
        self.sites.get(&address).is_some_and(|(_, is_set)| *is_set)
    }

    pub(crate) fn set(&mut self, memory: &CodeMemory, address: u64, site: Site) {
        let found = &mut [0; CONTEXT_BYTES][..site.context_len.into()];
        if memory.read(address, found) {
            self.hide_in(address, found);
            if site.context.starts_with(found) && memory.write(address, &[INT3]) {
                self.sites.insert(address, (site, true));
            }
        }
    }

    pub(crate) fn set_again(&mut self, memory: &CodeMemory, address: u64) {
        if let Some(&(site, false)) = self.sites.get(&address) {
            self.set(memory, address, site);
        }
    }

    /// Of one that has just been hit.
    pub(crate) fn clear(&mut self, memory: &CodeMemory, address: u64) {
        if let Some((site, is_set)) = self.sites.get_mut(&address) {
            *is_set = false;
            memory.write(address, &site.context[..1]);
        }
    }

    /// Lets the thread that runs next execute the instruction at `address`. [`Breakpoints::note_halt`] must follow.
    pub(crate) fn pass(&mut self, memory: &CodeMemory, address: u64) {
        if let Some(&(Site { mut context, len, .. }, true)) = self.sites.get(&address) {
            context[usize::from(len)] = INT3;
            memory.write(address, &context[..=len.into()]);
            self.passing = Some(address);
        }
    }

    /// A thread has halted. If its `fault` is due to these breakpoints, it is moved back to the instruction.
    pub(crate) fn note_halt(
        &mut self,
        memory: &CodeMemory,
        thread: &Tracee,
        fault: Option<&SigInfo>,
    ) -> Option<Trap> {
        let passed_to = self.passing.take().and_then(|address| {
            let (Site { mut context, len, .. }, _) = *self.sites.get(&address)?;
            let next = address + u64::from(len);
            context[0] = INT3;
            memory.write(address, &context[..usize::from(len) + usize::from(!self.is_set(next))]);
            Some(next).filter(|next| !self.is_set(*next))
        });
        fault.filter(|fault| (fault.number, fault.code) == (libc::SIGTRAP, libc::SI_KERNEL))?;
        let registers = thread.registers().ok()?;
        let address = registers.instruction_pointer().wrapping_sub(1);
        let trap = if passed_to == Some(address) {
            Trap::Passed
        } else {
            // A program that patches its code for a while may have put a breakpoint back.
            self.sites.get_mut(&address)?.1 = true;
            Trap::Hit(address)
        };
        thread.set_registers(registers.with_instruction_pointer(address)).ok().map(|()| trap)
    }

    /// Puts the program's own instructions into `bytes`, which were read at `start`.
    pub(crate) fn hide_in(&self, start: u64, bytes: &mut [u8]) {
        let range = start..start.saturating_add(bytes.len() as u64);
        let set = self.sites.range(range.clone()).filter(|(_, (_, is_set))| *is_set);
        let next = self.passing.and_then(|address| {
            let (site, _) = self.sites.get(&address)?;
            Some((address + u64::from(site.len), site.context[usize::from(site.len)]))
        });
        for (address, original) in set.map(|(address, (site, _))| (*address, site.context[0])).chain(next) {
            if range.contains(&address) && bytes[(address - start) as usize] == INT3 {
                bytes[(address - start) as usize] = original;
            }
        }
    }
}
