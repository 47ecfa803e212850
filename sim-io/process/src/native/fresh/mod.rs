//! Removes the history of the test process from a fork of it, so that a seed runs alone as it does within a campaign.
//!
//! | module | contents |
//! |---|---|
//! | `thread_id` | Rust's counter of threads |
//! | `rseq` | the kernel's record of the real processor |
//! | `heap`, `size_classes` | the addresses of allocations, stacks and mappings |
//! | `freed` | which blocks of that heap are free, in a test with threads |
//! | `redirect` | puts that heap in the place of glibc's, and disables the kernel's vDSO |
//!
//! Not here: descriptors and mapped files (`inherited`), signals (`node`), resource limits (`limits`).
#![allow(unsafe_code, reason = "the state belongs to std, glibc and the kernel")]

mod thread_id;
mod rseq;
#[cfg(target_arch = "x86_64")]
mod heap;
#[cfg(target_arch = "x86_64")]
mod size_classes;
#[cfg(target_arch = "x86_64")]
pub(super) mod freed;
#[cfg(target_arch = "x86_64")]
mod redirect;

use std::ffi::{c_int, c_void};
use std::mem::zeroed;
use std::ptr::null_mut;
use std::sync::{Once, OnceLock};
use std::{fs, io};

use sim_guard::real_threads::unlisted;

use self::rseq::{Rseq, StaysRegistered};
use super::exec::AuxiliaryVector;
use super::limits::STACK_BYTES;
use super::memory::Memory;
use super::{coverage, vdso};
use crate::abi::{Credentials, Result};

unsafe extern "C" {
    /// The stack pointer with which the process began.
    safe static __libc_stack_end: u64;
    fn pthread_setattr_default_np(attributes: *const libc::pthread_attr_t) -> c_int;
}

/// The results of the searches that are too slow to repeat in each node.
pub(super) struct Prepared {
    vector: AuxiliaryVector,
    rseq: Option<Rseq>,
}

/// In the simulation, before each fork.
pub(super) fn prepare() -> io::Result<&'static Prepared> {
    static PREPARED: OnceLock<Result<Prepared>> = OnceLock::new();
    let prepared = PREPARED.get_or_init(|| {
        prepare_for_task_node();
        let mut vector = AuxiliaryVector::read(Memory(std::process::id() as c_int), __libc_stack_end)?;
        vector.virtualise(&Credentials::default());
        vdso::map_here(&vector.entries)?;
        Ok(Prepared { vector, rseq: Rseq::find() })
    });
    prepared.as_ref().map_err(|errno| (*errno).into())
}

/// The part of [`prepare`] that the fork for a task node needs.
pub(super) fn prepare_for_task_node() {
    static PREPARED: Once = Once::new();
    PREPARED.call_once(|| {
        thread_id::find_counter();
        #[cfg(target_arch = "x86_64")]
        redirect::find_functions();
        // The first use probes for `statx`, which a node would repeat or not, depending on the test.
        let _ = fs::metadata("/");
    });
}

/// In that fork. The simulator runs there too, and allocates apart from the node's threads.
///
/// # Safety
/// The process is a new fork with one thread, which uses nothing on the stacks of the others.
pub(super) unsafe fn reset_for_task_node() {
    thread_id::reset_counter();
    // SAFETY: says the caller.
    unsafe {
        // Where the system forbids it, addresses differ.
        #[cfg(target_arch = "x86_64")]
        let _ = redirect::apply();
        // Otherwise the guard takes a backtrace, for which each fork would map the tables of the unwinder anew.
        unlisted(|| reset_stacks());
    }
}

impl Prepared {
    /// In the new process.
    ///
    /// # Safety
    /// The process is a new fork with one thread.
    pub(super) unsafe fn reset(&self) -> std::result::Result<(), StaysRegistered> {
        thread_id::reset_counter();
        self.rseq.map_or(Ok(()), Rseq::unregister)?;
        // SAFETY: see above. The vector is written where it was read.
        unsafe {
            let AuxiliaryVector { address, entries } = &self.vector;
            (*address as *mut [u64; 2]).copy_from(entries.as_ptr(), entries.len());
            // Where the system forbids it, addresses differ.
            #[cfg(target_arch = "x86_64")]
            let _ = redirect::apply();
            let _ = coverage::disable_writing();
            reset_stacks();
        }
        Ok(())
    }
}

/// glibc would reuse the stacks of the test's threads, and has taken its default size from the shell's limit.
unsafe fn reset_stacks() {
    /// A returned stack that exceeds the limit of glibc's cache, 40 MiB, empties the cache.
    const OVERSIZED_BYTES: usize = 41 << 20;
    extern "C" fn nothing(_: *mut c_void) -> *mut c_void {
        null_mut()
    }
    // SAFETY: the attributes are initialised first, and the thread is joined once.
    unsafe {
        let (mut attributes, mut thread) = (zeroed(), zeroed());
        libc::pthread_attr_init(&raw mut attributes);
        libc::pthread_attr_setstacksize(&raw mut attributes, OVERSIZED_BYTES);
        if libc::pthread_create(&raw mut thread, &raw const attributes, nothing, null_mut()) == 0 {
            libc::pthread_join(thread, null_mut());
        }
        libc::pthread_attr_setstacksize(&raw mut attributes, STACK_BYTES as usize);
        pthread_setattr_default_np(&raw const attributes);
    }
}

/// In the new process, just before its main function.
pub(super) fn begin_program() {
    #[cfg(target_arch = "x86_64")]
    heap::begin_program();
}

/// In the fork for a task node: from now on, each free of the program gets a number, and marks its block.
///
/// A block is reused only after up to `held_blocks` further frees of its size. The free with the number `wanted` calls `on_wanted`.
#[cfg_attr(not(target_arch = "x86_64"), expect(unused_variables, reason = "only x86-64 has that heap"))]
pub(crate) fn watch_frees(held_blocks: usize, wanted: u64, on_wanted: fn()) {
    #[cfg(target_arch = "x86_64")]
    freed::watch(held_blocks, wanted, on_wanted);
}

/// In such a fork, which can run no node afterwards: whether the frees of Rust's global allocator mark their blocks.
pub(crate) fn are_frees_seen() -> bool {
    cfg_select! {
        target_arch = "x86_64" => freed::are_frees_seen(),
        _ => false,
    }
}
