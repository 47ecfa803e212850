//! Shared values, node processes and freed memory under another allocator than glibc's.
#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![allow(unsafe_code, reason = "it has an allocator")]

#[cfg(target_arch = "x86_64")]
#[path = "it/outputs.rs"]
#[expect(dead_code, reason = "the other executable uses the rest")]
mod outputs;

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::RefCell;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use sim_tokio::{Node, Simulation, process};

/// Puts zeros before each allocation, where glibc has its length.
struct Padded;

/// With this variable, it keeps the freed blocks of one rare length, as a pool would.
const KEEPS_BLOCKS: &str = "KEEPS_BLOCKS";
const KEPT_BYTES: usize = 488;

fn padded(layout: Layout) -> (Layout, usize) {
    let offset = layout.align().max(16);
    (Layout::from_size_align(layout.size() + offset, offset).unwrap(), offset)
}

// SAFETY: each block lies within one of the system, whose alignment is at least the same.
unsafe impl GlobalAlloc for Padded {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (outer, offset) = padded(layout);
        // SAFETY: the size is not zero.
        let block = unsafe { System.alloc_zeroed(outer) };
        if block.is_null() { block } else { block.wrapping_add(offset) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if layout.size() == KEPT_BYTES && std::env::var_os(KEEPS_BLOCKS).is_some() {
            return;
        }
        let (outer, offset) = padded(layout);
        // SAFETY: `alloc` has made it so.
        unsafe { System.dealloc(block.wrapping_sub(offset), outer) }
    }
}

#[global_allocator]
static ALLOCATOR: Padded = Padded;

#[sim_tokio::test(seeds = 1)]
#[should_panic(expected = "a node process cannot share a value")]
fn an_arc_in_a_collection_is_no_pass() -> Simulation {
    Simulation::new("table").workloads(1, |me: Node| {
        let counts = vec![Arc::new(AtomicU32::new(0))];
        me.shared::<RefCell<Vec<Arc<AtomicU32>>>>().borrow_mut().extend(counts.clone());
        process(move || _ = counts[0].fetch_add(1, SeqCst))
    })
}

#[sim_tokio::test(seeds = 2)]
fn values_without_inner_arcs_pass() -> Simulation {
    Simulation::new("plain").workloads(2, |me: Node| {
        me.shared::<RefCell<Vec<(String, [u8; 2])>>>().borrow_mut().push(("started".to_owned(), [1, 2]));
        me.shared::<Arc<Mutex<Vec<u64>>>>().lock().unwrap().push(1);
        let starts = me.shared::<AtomicU32>().fetch_add(1, SeqCst);
        process(move || assert!(starts < 100))
    })
}

#[sim_tokio::test(flavor = "multi_thread", worker_threads = 1, seeds = 1)]
#[ignore = "another test reads its output"]
async fn use_after_free() {
    let words = Box::into_raw(Box::new([const { AtomicU32::new(0) }; KEPT_BYTES / 4]));
    // SAFETY: none. That is the defect.
    unsafe {
        drop(Box::from_raw(std::hint::black_box(words)));
        std::hint::black_box((*words)[100].fetch_add(1, SeqCst));
    }
}

#[cfg(target_arch = "x86_64")]
#[test]
fn a_use_after_free_is_found_unless_the_allocator_keeps_blocks_and_then_it_is_not_covered() {
    const WARNING: &str = "warning: not covered: atomic operations on freed memory";
    let output_with =
        |variables, passes| outputs::output_in(".".as_ref(), "use_after_free", variables, passes);

    let found = output_with(&[], false);
    outputs::assert_has(&found, &["an atomic operation uses freed memory", "has freed the memory"]);
    outputs::assert_lacks(&found, &[WARNING]);
    outputs::assert_has(&output_with(&[(KEEPS_BLOCKS, "1")], true), &[WARNING]);
}
