//! Shared values and node processes under another allocator than glibc's.
#![cfg(all(target_os = "linux", target_env = "gnu"))]
#![allow(unsafe_code, reason = "it has an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::RefCell;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use sim_tokio::{Node, Simulation, process};

/// Puts zeros before each allocation, where glibc has its length.
struct Padded;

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
