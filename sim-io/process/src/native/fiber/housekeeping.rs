//! The calls with which glibc and allocators manage memory and threads.
//!
//! They depend on the history of the process, so a run must not see them.
//!
//! Invariant: nothing is allocated here, since the caller may be `malloc`.

use std::ffi::{CStr, c_int, c_long};

use sim_guard::watch::if_watched;

use super::switch::real_call;
use super::trap::TRAPS_NEW_CODE;
use super::with_current;

/// `malloc` reads these while it holds a lock, and does without them.
const FILES_OF_MALLOC: [&CStr; 2] = [c"/proc/sys/vm/overcommit_memory", c"/sys/devices/system/cpu/online"];

/// How glibc's messages about a damaged heap begin.
const DAMAGED_HEAP: [&str; 7] = [
    "corrupted ",
    "double free",
    "free(): ",
    "malloc",
    "munmap_chunk(): ",
    "realloc(): ",
    "tcache_thread_shutdown",
];

/// As many as a node process has by default.
pub(crate) const PROCESSORS: usize = 4;

/// `None` for any other call.
///
/// # Safety
/// The call is valid.
pub(super) unsafe fn answer(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    let [first, second, third, fourth, ..] = arguments;
    // SAFETY: says the caller.
    let real = || unsafe { real_call(number, &arguments) };
    let put = |address: u64, word: u64| {
        // SAFETY: it is used for the words that a call writes, unless their address is null.
        (address != 0).then(|| unsafe { (address as *mut u64).write_unaligned(word) })
    };
    // SAFETY: it is used for arguments that are paths.
    let is_of_malloc =
        |path: u64| path != 0 && FILES_OF_MALLOC.contains(&unsafe { CStr::from_ptr(path as _) });

    Some(match number {
        _ if generates_untrapped_code(number, arguments) => return None,
        // A thread that ends gives the pages of its stack back, which the next one would fault in again.
        libc::SYS_madvise if with_current(|fiber, _| fiber.stack.contains(&first)) == Some(true) => 0,
        libc::SYS_brk | libc::SYS_munmap | libc::SYS_mremap | libc::SYS_mprotect | libc::SYS_madvise => {
            real()
        }
        libc::SYS_membarrier => real(),
        libc::SYS_mmap if fourth as c_int & libc::MAP_ANONYMOUS != 0 => real(),
        libc::SYS_prctl if first as c_int == libc::PR_SET_VMA => real(),
        libc::SYS_futex if is_wake(second as c_int) => {
            let wake = || with_current(|_, kernel| kernel.wake(first, third as u32));
            let fibers = sim_guard::unwatched(wake).unwrap_or(0);
            let real_threads = real();
            if real_threads > 0 {
                if_watched(|| with_current(|_, kernel| kernel.note_real_wake(first)));
            }
            i64::from(fibers) + real_threads
        }
        libc::SYS_openat if is_of_malloc(second) => -i64::from(libc::ENOENT),
        // SAFETY: these arguments are the parts of the text, and their number.
        libc::SYS_writev if first == 2 && third > 0 && unsafe { tells_of_damaged_heap(second) } => {
            real();
            abort_really()
        }

        // These would change the real thread.
        libc::SYS_rseq | libc::SYS_set_robust_list => 0,
        libc::SYS_sigaltstack if first != 0 => 0,
        libc::SYS_sigaltstack => real(),
        libc::SYS_rt_sigprocmask => {
            let before = with_current(|fiber, _| fiber.signal_mask.get()).unwrap_or(0);
            // SAFETY: this argument is the new set of signals, or null.
            if let Some(given) = (second != 0).then(|| unsafe { (second as *const u64).read_unaligned() }) {
                let after = match first as c_int {
                    libc::SIG_BLOCK => before | given,
                    libc::SIG_UNBLOCK => before & !given,
                    _ => given,
                };
                with_current(|fiber, _| fiber.signal_mask.set(after));
            }
            put(third, before);
            0
        }
        libc::SYS_sched_getaffinity if second >= 8 => {
            put(third, (1 << PROCESSORS) - 1);
            8
        }
        // After a fault, std's handler removes itself, so that the process dies of it.
        libc::SYS_rt_sigaction if [libc::SIGSEGV, libc::SIGBUS].contains(&(first as c_int)) && third == 0 => {
            real()
        }
        _ => return None,
    })
}

/// Whether the call makes memory executable, on a processor where the system calls of that code would be real.
pub(crate) fn generates_untrapped_code(number: c_long, [_, _, protection, ..]: [u64; 6]) -> bool {
    let sets_protection = matches!(number, libc::SYS_mmap | libc::SYS_mprotect);
    !TRAPS_NEW_CODE && sets_protection && protection as c_int & libc::PROT_EXEC != 0
}

/// # Safety
/// `parts` is the address of an `iovec` that can be read.
unsafe fn tells_of_damaged_heap(parts: u64) -> bool {
    // SAFETY: says the caller.
    let first = unsafe { (parts as *const libc::iovec).read_unaligned() };
    // SAFETY: a part that is not empty points to its bytes.
    let text = || unsafe { std::slice::from_raw_parts(first.iov_base.cast::<u8>(), first.iov_len) };
    first.iov_len > 0 && DAMAGED_HEAP.iter().any(|start| text().starts_with(start.as_bytes()))
}

/// Ends the process as `abort` does. `malloc` holds its lock, so a report of the run would wait for ever. A test that crashes starts
/// again with node processes.
fn abort_really() -> i64 {
    const DEFAULT_ACTION: [u64; 4] = [0; 4];
    let signal = libc::SIGABRT as u64;
    // SAFETY: the action has Linux's layout, and the other calls take integers.
    unsafe {
        real_call(libc::SYS_rt_sigaction, &[signal, DEFAULT_ACTION.as_ptr() as u64, 0, 8, 0, 0]);
        let thread = real_call(libc::SYS_gettid, &[0; 6]);
        real_call(libc::SYS_tkill, &[thread as u64, signal, 0, 0, 0, 0])
    }
}

fn is_wake(operation: c_int) -> bool {
    matches!(operation & libc::FUTEX_CMD_MASK, libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET)
}

/// Has Linux run the call if it is a write to the standard output or error.
pub(crate) fn write_to_terminal(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    let is_output =
        matches!(number, libc::SYS_write | libc::SYS_writev) && matches!(arguments[0] as c_int, 1 | 2);
    // SAFETY: these calls only read memory, and Linux checks their addresses.
    is_output.then(|| unsafe { real_call(number, &arguments) })
}

/// Adds 1 to a real `eventfd`.
pub(crate) fn signal_real_event(descriptor: c_int) {
    let one = 1_u64;
    // SAFETY: the call only reads that number.
    unsafe { real_call(libc::SYS_write, &[descriptor as u64, &raw const one as u64, 8, 0, 0, 0]) };
}

/// Has Linux run a call of `mmap`, with the real `descriptor` in place of the program's.
pub(crate) fn map_file(mut arguments: [u64; 6], descriptor: c_int) -> i64 {
    arguments[4] = descriptor as u64;
    // SAFETY: the program has made this call, and answers for its address.
    unsafe { real_call(libc::SYS_mmap, &arguments) }
}

/// Reads a variable of the process. Unlike `env::var_os`, it takes no lock, which the caller of `getenv` may hold.
pub(crate) fn real_variable<R>(name: &CStr, read: impl FnOnce(Option<&CStr>) -> R) -> R {
    // SAFETY: the name ends with a zero, and so does the value. Whoever sets a variable must make sure that nobody reads one.
    unsafe {
        let value = sim_guard::unwatched(|| libc::getenv(name.as_ptr()));
        read((!value.is_null()).then(|| CStr::from_ptr(value)))
    }
}
