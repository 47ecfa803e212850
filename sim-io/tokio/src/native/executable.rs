//! tokio's symbols and tables in the executable of this process.

use std::fs::File;
use std::sync::atomic::{AtomicU64, Ordering};

use sim_binary::Elf;
use sim_tasks::layout::{Symbols, Tables, WORD, Word};

#[derive(Default)]
pub(super) struct Executable {
    /// The address at which it is loaded. The addresses of the symbols and tables count from there.
    pub(super) base: u64,
    pub(super) symbols: Symbols,
    pub(super) tables: Tables,
}

impl Executable {
    /// Also makes the tables writable. `None` if it is stripped.
    #[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
    pub(super) fn of_process() -> Option<Self> {
        let elf = Elf::of(File::open("/proc/self/exe").ok()?)?;
        let symbols = Symbols::of(&elf.symbols()?);
        let section = elf.section(Tables::SECTION)?;
        // SAFETY: only integers.
        let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(elf.header.entry)?;

        // The dynamic linker has put the values in place, so the relocations need not be read.
        let word = |index: usize| {
            let offset = index as u64 * WORD;
            if offset + WORD > section.len {
                return None;
            }
            let source = section.address + offset;
            // SAFETY: the section is mapped, and nothing writes to it yet.
            let value = unsafe { ((base + source) as *const u64).read_unaligned() };
            // An offset in a table is no address, and is far below the program.
            Some(Word { value: value.checked_sub(base).unwrap_or(value), source })
        };
        let is_writable = make_writable(base + section.address, section.len);
        let tables =
            if is_writable { Tables::among(section.address, &word, &symbols) } else { Tables::default() };
        Some(Self { base, symbols, tables })
    }

    /// The address in this process.
    pub(super) fn loaded(&self, address: u64) -> usize {
        (self.base + address) as usize
    }

    /// # Safety
    /// `word` is of one of the tables, and `function` keeps the contract of the one that it replaces.
    pub(super) unsafe fn replace(&self, word: Word, function: usize) {
        // SAFETY: the word is writable. Another thread sees the old function or the new, and both work.
        let slot = unsafe { AtomicU64::from_ptr(self.loaded(word.source) as *mut u64) };
        slot.store(function as u64, Ordering::Release);
    }
}

/// The last page may also hold variables, so they all stay writable.
fn make_writable(address: u64, len: u64) -> bool {
    // SAFETY: only integers.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
    let start = address / page_bytes * page_bytes;
    // SAFETY: more access to the executable's own data harms no code.
    unsafe {
        libc::mprotect(start as _, (address + len - start) as usize, libc::PROT_READ | libc::PROT_WRITE) == 0
    }
}

/// The address of the `Arc` to which `runtime` refers. It is the last word of an enum of such pointers, which `self_test` checks.
pub(super) fn address_of(runtime: &tokio::runtime::Handle) -> u64 {
    let words = size_of_val(runtime) / WORD as usize;
    // SAFETY: that word is within the handle.
    unsafe { std::ptr::from_ref(runtime).cast::<u64>().add(words - 1).read() }
}
