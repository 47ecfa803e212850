//! Atomic operations on freed memory, in bodies with threads.
#![expect(clippy::disallowed_methods, reason = "the threads of a node are simulated")]
#![allow(unsafe_code, reason = "safe code cannot use freed memory")]

use std::path::Path;

use crate::outputs::{AS_PROCESS, assert_has, assert_lacks, output_in};

#[track_caller]
fn output_of(test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    output_in(Path::new("."), &format!("freed_memory::bodies::{test}"), variables, passes)
}

/// The line of this file that ends with the comment `mark`.
fn line(mark: &str) -> String {
    let lines = include_str!("freed_memory.rs").lines();
    let (number, _) = (1..).zip(lines).find(|(_, line)| line.ends_with(&format!("// {mark}"))).expect(mark);
    format!("freed_memory.rs:{number}\n")
}

/// The report has the lines with the comments `operation` and `free`, each in its stack.
#[track_caller]
fn assert_places(text: &str, operation: &str, free: &str) {
    let (_, places) = text.split_once("use after free: ").expect(text);
    let (of_operation, rest) = places.split_once("has freed the memory").expect(text);
    assert_has(of_operation, &[&line(operation)]);
    assert_has(rest.split("race: ").next().unwrap(), &[&line(free)]);
}

#[test]
fn a_use_after_free_that_needs_a_switch_has_both_lines_and_its_race() {
    let text = output_of("publish_and_touch", &[], false);
    assert_places(&text, "the state is touched", "the state is freed");
    assert_has(&text, &["thread 2 makes the operation", "the test's thread has freed", "race: "]);
}

#[test]
fn an_element_of_a_large_vector_that_has_moved_is_found() {
    assert_places(&output_of("grown_vector", &[], false), "the element is used", "the vector moves");
}

#[test]
fn some_seeds_reuse_a_block_at_once_and_the_free_of_its_later_owner_is_not_blamed() {
    let reused = output_of("two_blocks_in_a_row", &[], false);
    assert_has(&reused, &["the block is reused at once"]);

    let (_, seed) = reused.split_once("SIM_SEED=").expect(&reused);
    let text = output_of("block_with_a_later_owner", &[("SIM_SEED", seed.split(' ').next().unwrap())], false);
    assert_places(&text, "the lock is taken", "the first owner ends");
}

#[test]
fn an_allocation_after_the_free_does_not_hide_the_use() {
    let text = output_of("block_that_may_be_in_use_again", &[], false);
    assert_places(&text, "a counter in the middle is used", "the counters are dropped");
}

#[test]
fn correct_bodies_that_free_and_reuse_memory_pass() {
    for test in ["churn", "lock_that_its_last_user_frees"] {
        assert_lacks(&output_of(test, &[], true), &[AS_PROCESS, "freed memory"]);
    }
}

/// Another test runs each of these, and reads its output.
mod bodies {
    use std::hint::black_box;
    use std::sync::atomic::Ordering::SeqCst;
    use std::sync::atomic::{AtomicPtr, AtomicUsize};
    use std::sync::{Arc, Mutex};
    use std::thread;
    use std::time::Duration;

    /// An optimised build, too, has room for a point here.
    #[inline(never)]
    unsafe fn count(counter: *const AtomicUsize) -> usize {
        // SAFETY: says the caller.
        black_box(unsafe { (*counter).fetch_add(1, SeqCst) })
    }

    /// The owner frees the state as soon as it is published, and the other thread then writes to it once more.
    #[sim_tokio::test]
    #[ignore = "it fails"]
    async fn publish_and_touch() {
        let state = Box::into_raw(Box::new((AtomicUsize::new(0), AtomicUsize::new(0))));
        let shared = AtomicPtr::new(state);
        // SAFETY: none. That is the defect.
        let waker = thread::spawn(move || unsafe {
            let state = shared.into_inner();
            count(&raw const (*state).0);
            count(&raw const (*state).1); // the state is touched
        });
        // SAFETY: as above.
        unsafe {
            if count(&raw const (*state).0) > 0 {
                drop(Box::from_raw(state)); // the state is freed
            }
        }
        waker.join().unwrap();
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1, seeds = 1)]
    #[ignore = "it fails"]
    async fn grown_vector() {
        let mut counters = Vec::with_capacity(1 << 18);
        counters.push(AtomicUsize::new(0));
        let first = black_box(counters.as_ptr());
        black_box(&mut counters).reserve(1 << 19); // the vector moves
        // SAFETY: none. That is the defect.
        unsafe { count(first) }; // the element is used
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1, seeds = 20)]
    #[ignore = "it fails"]
    async fn two_blocks_in_a_row() {
        let address = || std::ptr::from_ref(&*black_box(Box::new([0_u8; 700]))).addr();
        assert_ne!(address(), address(), "the block is reused at once");
    }

    /// Only the seeds that delay reuse can find it.
    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1, seeds = 20)]
    #[ignore = "it fails"]
    async fn block_that_may_be_in_use_again() {
        let counter = Box::into_raw(Box::new([const { AtomicUsize::new(0) }; 90]));
        // SAFETY: none. That is the defect.
        unsafe {
            drop(Box::from_raw(black_box(counter))); // the counters are dropped
            let _next = black_box(Box::new([0_usize; 90]));
            count(&raw const (*counter)[45]); // a counter in the middle is used
        }
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 1)]
    #[ignore = "it fails"]
    async fn block_with_a_later_owner() {
        let first = Box::new(Mutex::new([0_u8; 700]));
        let lock = black_box(&raw const *first);
        drop(first); // the first owner ends
        drop(black_box(Box::new(Mutex::new([0_u8; 700]))));
        // SAFETY: none. That is the defect.
        drop(unsafe { (*lock).lock() }); // the lock is taken
    }

    /// More blocks than are held, of many sizes, also aligned ones and ones that move. Another thread frees them.
    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2, seeds = 6)]
    #[ignore = "only its output shows that nothing is left out"]
    async fn churn() {
        #[repr(align(256))]
        struct Aligned(AtomicUsize);

        let (sender, mut receiver) = tokio::sync::mpsc::channel::<Vec<AtomicUsize>>(4);
        let consumer = tokio::spawn(async move {
            while let Some(counters) = receiver.recv().await {
                assert_eq!(counters.last().unwrap().load(SeqCst), 1);
            }
        });
        for round in 0..40 {
            let mut counters = Vec::new();
            for len in [1, 3, 130, 1 + round % 4 * 3_000] {
                counters.resize_with(len, AtomicUsize::default);
                counters.shrink_to_fit();
                counters.last().unwrap().store(1, SeqCst);
            }
            sender.send(counters).await.unwrap();
            for _ in 0..30 {
                assert_eq!(Arc::new(Aligned(AtomicUsize::new(0))).0.fetch_add(1, SeqCst), 0);
            }
        }
        drop(sender);
        consumer.await.unwrap();
    }

    /// The other thread has unlocked it by then, but may not have made its wake-up yet, which only names the address.
    #[sim_tokio::test(seeds = 40)]
    #[ignore = "only its output shows that nothing is left out"]
    async fn lock_that_its_last_user_frees() {
        let is_done = Box::into_raw(Box::new(Mutex::new(false)));
        let shared = AtomicPtr::new(is_done);
        // SAFETY: it is freed only after the other thread has unlocked it.
        unsafe {
            let guard = (*is_done).lock().unwrap();
            let other = thread::spawn(move || *(*shared.into_inner()).lock().unwrap() = true);
            // A thread that has waited for a lock makes a wake-up when it unlocks.
            thread::sleep(Duration::from_millis(50));
            drop(guard);

            while !(*is_done).try_lock().is_ok_and(|is_done| *is_done) {
                thread::yield_now();
            }
            drop(Box::from_raw(is_done));
            other.join().unwrap();
        }
    }
}
