//! Notes which statics of the executable simulated code changes, and where.
//!
//! ```text
//!   statics are read-only ──a write──► SIGSEGV: take the backtrace, make them writable ──one instruction──► SIGTRAP: read-only again
//! ```
//!
//! The signals and the pages belong to the whole process, so this is only for a process that exists for one experiment. A program that
//! has its own handlers, or its own allocator, can crash in it. Off Linux on x86-64, no change is seen.
//! Not here: which change matters (`determinism/statics.rs` in crate `sim-runner`).
#![allow(unsafe_code, reason = "signals and the protection of pages are C's")]

/// Eight bytes of the statics, by their distance from the first. They are the same variable in each process of one executable.
pub type Offset = usize;

/// A word of the statics that has another value than before.
#[derive(Debug)]
pub struct Change {
    /// Where it is.
    pub word: Offset,
    /// Of the first write to it, as std prints it.
    pub backtrace: String,
}

pub use system::{changes_in, undoing};

#[cfg(not(all(interposed, target_os = "linux", target_arch = "x86_64")))]
mod system {
    use super::{Change, Offset};

    pub fn changes_in(run: &mut dyn FnMut()) -> Vec<Change> {
        run();
        Vec::new()
    }

    /// # Safety
    /// It does nothing unsafe on this system.
    pub unsafe fn undoing(_words: &[Offset], run: &mut dyn FnMut()) {
        run();
    }
}

#[cfg(all(interposed, target_os = "linux", target_arch = "x86_64"))]
mod system {
    use std::backtrace::Backtrace;
    use std::collections::BTreeMap;
    use std::ffi::{c_int, c_void};
    use std::mem::{take, zeroed};
    use std::ops::Range;
    use std::ptr::{null_mut, with_exposed_provenance_mut};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::{Mutex, PoisonError};

    use super::{Change, Offset};

    const PAGE: usize = 4_096;
    const WORD: usize = size_of::<u64>();
    /// With this bit of its flags, the processor traps after the next instruction.
    const TRAP_FLAG: i64 = 1 << 8;
    /// A large table in a static would otherwise take a backtrace for each of its words.
    const MOST_WORDS: usize = 4_096;

    unsafe extern "C" {
        // The C runtime and the linker put these around `.data` and `.bss`.
        safe static __data_start: u8;
        safe static _end: u8;
    }

    static IS_WATCHING: AtomicBool = AtomicBool::new(false);
    /// The value that each word had before its first write, and the backtrace of that write.
    static WRITES: Mutex<BTreeMap<Offset, (u64, Backtrace)>> = Mutex::new(BTreeMap::new());

    /// Calls `run`, and returns what the watched threads have changed meanwhile.
    pub fn changes_in(run: &mut dyn FnMut()) -> Vec<Change> {
        handle(libc::SIGSEGV, before_write);
        handle(libc::SIGTRAP, after_write);

        IS_WATCHING.store(true, Ordering::SeqCst);
        protect(libc::PROT_READ);
        run();
        IS_WATCHING.store(false, Ordering::SeqCst);
        protect(libc::PROT_READ | libc::PROT_WRITE);

        let writes = take(&mut *WRITES.lock().unwrap_or_else(PoisonError::into_inner));
        let changed = writes.into_iter().filter(|(word, (before, _))| read(*word) != *before);
        changed.map(|(word, (_, backtrace))| Change { word, backtrace: below_handler(&backtrace) }).collect()
    }

    /// Calls `run`, and then gives `words` the values that they had before.
    ///
    /// # Safety
    /// If `words` are only a part of a value, it can become invalid. The process must be one whose crash does no harm.
    pub unsafe fn undoing(words: &[Offset], run: &mut dyn FnMut()) {
        let before = Vec::from_iter(words.iter().map(|word| read(*word)));
        run();
        for (word, value) in words.iter().zip(before) {
            // SAFETY: the address is valid, and the caller accepts the new value.
            unsafe { address_of(*word).write_volatile(value) };
        }
    }

    fn pages() -> Range<usize> {
        (&raw const __data_start).addr() / PAGE * PAGE..(&raw const _end).addr().next_multiple_of(PAGE)
    }

    fn address_of(word: Offset) -> *mut u64 {
        assert!(word < pages().len() && word.is_multiple_of(WORD), "no static has the offset {word}");
        with_exposed_provenance_mut(pages().start + word)
    }

    fn read(word: Offset) -> u64 {
        // SAFETY: the address is aligned, and its page is always readable.
        unsafe { address_of(word).read_volatile() }
    }

    fn protect(access: c_int) {
        // SAFETY: the pages stay readable, and `before_write` lets each write through.
        unsafe { libc::mprotect(address_of(0).cast(), pages().len(), access) };
    }

    type Handler = extern "C" fn(c_int, &libc::siginfo_t, *mut c_void);

    fn handle(signal: c_int, handler: Handler) {
        // SAFETY: zeros are a valid action, and the handler has the signature that goes with the flags.
        unsafe {
            let mut action: libc::sigaction = zeroed();
            action.sa_sigaction = handler as usize;
            // Another thread can protect the pages again while a handler writes its own statics.
            action.sa_flags = libc::SA_SIGINFO | libc::SA_NODEFER;
            libc::sigaction(signal, &raw const action, null_mut());
        }
    }

    fn register(context: *mut c_void, name: c_int) -> *mut i64 {
        // SAFETY: the kernel passes a handler the context of the interrupted thread.
        unsafe { &raw mut (*context.cast::<libc::ucontext_t>()).uc_mcontext.gregs[name as usize] }
    }

    extern "C" fn before_write(signal: c_int, info: &libc::siginfo_t, context: *mut c_void) {
        // SAFETY: a SIGSEGV has an address.
        let address = unsafe { info.si_addr() }.addr();
        if !pages().contains(&address) {
            // SAFETY: the instruction runs again, and then ends the process as usual.
            unsafe { libc::signal(signal, libc::SIG_DFL) };
            return;
        }
        protect(libc::PROT_READ | libc::PROT_WRITE);

        let (instruction, flags) = (register(context, libc::REG_RIP), register(context, libc::REG_EFL));
        // SAFETY: both point into the context, and the address of the instruction is put back.
        unsafe {
            // std takes each address of a backtrace for one of a return, and looks up the byte before it.
            instruction.write_volatile(instruction.read_volatile() + 1);
            crate::watch::if_watched(|| note_write((address - pages().start) / WORD * WORD));
            instruction.write_volatile(instruction.read_volatile() - 1);
            *flags |= TRAP_FLAG;
        }
    }

    fn note_write(word: Offset) {
        let mut writes = WRITES.lock().unwrap_or_else(PoisonError::into_inner);
        if writes.len() < MOST_WORDS {
            writes.entry(word).or_insert_with(|| (read(word), Backtrace::force_capture()));
        }
    }

    extern "C" fn after_write(_signal: c_int, _info: &libc::siginfo_t, context: *mut c_void) {
        // SAFETY: it points into the context.
        unsafe { *register(context, libc::REG_EFL) &= !TRAP_FLAG };
        if IS_WATCHING.load(Ordering::SeqCst) {
            protect(libc::PROT_READ);
        }
    }

    /// The frames of the interrupted code. Between them and the handler is one frame of the C library.
    fn below_handler(backtrace: &Backtrace) -> String {
        let text = backtrace.to_string();
        let is_place = |line: &&str| line.trim_start().starts_with("at ");

        let below = text.rsplit_once("before_write").map_or("", |(_, below)| below);
        let from_library = below.lines().skip(1).skip_while(is_place);
        from_library.skip(1).skip_while(is_place).flat_map(|line| [line, "\n"]).collect()
    }
}
