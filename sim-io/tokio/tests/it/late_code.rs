//! Code that arrives after the first task node. On AArch64, its system calls are real until it has been changed.
#![allow(unsafe_code, reason = "it loads and generates code")]

use std::ffi::c_void;
use std::ptr::null_mut;

use sim_tokio::{Category, Scenario, Simulation, on_tokio_task};

/// The id of the first process of a node.
fn simulated_id() -> u32 {
    let (sender, receiver) = std::sync::mpsc::channel();
    assert_eq!(run(move || sender.send(std::process::id()).unwrap()), Ok(()));
    receiver.recv().unwrap()
}

/// Calls `code` in a task node. The error is the evidence of an undecided run.
fn run(code: impl Fn() + Clone + Send + Sync + 'static) -> Result<(), String> {
    let main = move |_| {
        let code = code.clone();
        on_tokio_task(async move { code() })
    };
    let report = Simulation::new("late").workloads(1, main).run_seed(1);
    let Some(failure) = report.findings.first() else { return Ok(()) };
    assert_eq!(failure.category, Category::Undecided, "{failure:?}");
    Err(failure.evidence.clone())
}

/// A function that makes the system call `getpid`.
fn generated_getpid() -> extern "C" fn() -> u32 {
    let code: &[u8] = if cfg!(target_arch = "aarch64") {
        b"\x88\x15\x80\xd2\x01\x00\x00\xd4\xc0\x03\x5f\xd6"
    } else {
        b"\xb8\x27\x00\x00\x00\x0f\x05\xc3"
    };
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: the page is new, and gets a whole function.
    unsafe {
        let page = libc::mmap(null_mut(), code.len(), libc::PROT_READ | libc::PROT_WRITE, flags, -1, 0);
        page.cast::<u8>().copy_from(code.as_ptr(), code.len());
        assert_eq!(libc::mprotect(page, code.len(), libc::PROT_READ | libc::PROT_EXEC), 0);
        std::mem::transmute::<*mut c_void, extern "C" fn() -> u32>(page)
    }
}

#[track_caller]
fn assert_trapped_or_refused(result: Result<(), String>, why: &str) {
    let expected = if cfg!(target_arch = "aarch64") { Err(true) } else { Ok(()) };
    assert_eq!(result.clone().map_err(|evidence| evidence.contains(why)), expected, "{result:?}");
}

#[sim_tokio::test]
fn generated_code_is_trapped_or_needs_a_process() {
    let id = simulated_id();
    assert_trapped_or_refused(run(move || assert_eq!(generated_getpid()(), id)), "generates code");

    let getpid = generated_getpid();
    assert_trapped_or_refused(run(move || assert_eq!(getpid(), id)), "the process has generated code");
}

#[sim_tokio::test]
fn a_library_that_is_loaded_later_is_trapped() {
    let id = simulated_id();
    // SAFETY: a new namespace gets its own copy of the C library, whose `getpid` has this type.
    let getpid = unsafe {
        let library = libc::dlmopen(libc::LM_ID_NEWLM, c"libc.so.6".as_ptr(), libc::RTLD_NOW);
        assert!(!library.is_null());
        std::mem::transmute::<*mut c_void, extern "C" fn() -> u32>(libc::dlsym(library, c"getpid".as_ptr()))
    };

    assert_eq!(getpid(), std::process::id());
    assert_eq!(run(move || assert_eq!(getpid(), id)), Ok(()));
}
