//! Shows a passive run (`waits::passive` in crate `sim-runtime`) the panics, threads and wakers of a program in Rust.
//!
//! ```text
//!   table of a waker ──► an address without memory ──fault──► the call is noted ──► the thread goes on in the real function
//! ```
//!
//! That needs no code in the process, and works for a fork of the test as for any executable.
//! Invariant: such a fault takes no virtual time, draws nothing, and lets no other thread run.

use std::fs::File;
use std::ops::Range;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use sim_runtime::query::StackFrame;
use sim_runtime::waits::passive::{self, Stand, WakerCall};
use sim_runtime::{Handle, NodeId, external};

use crate::abi::SigInfo;
use crate::inspect::Location;
use crate::machine::{AddressSpace, Process, Thread};
use crate::native::seccomp::SystemCall;
use crate::native::vdso;
use crate::native::wakers::{FUNCTIONS, WakerWatch, Wakers};
use crate::tokio_tasks::TestRole;

/// Linux maps nothing here. Each function of a waker gets one instruction's worth of addresses.
const TRAPS: Range<u64> = 0x2000..0x1_0000;
const TRAP_BYTES: u64 = 4;

/// `thread` has not begun, or stands in `call`.
pub(super) fn note_stop(thread: &Thread, call: Option<&SystemCall>) {
    if passive::wants_waits() {
        watch_wakers(&thread.process);
    }

    // Rust's own hook asks for the id of the thread that panics. A fork of the test reports its panics itself.
    let may_panic = call.is_some_and(|call| call.number == libc::SYS_gettid);
    if may_panic && passive::wants_panics() && thread.process.space().image.executable.is_some() {
        let frames = frames_of(thread);
        if frames.iter().any(|(function, _)| function.contains("panicking::default_hook")) {
            let test = role_of(thread).and_then(|role| role.test());
            passive::note_panic(None, test, Some(&|| frames.clone()));
        }
    }
}

fn watch_wakers(process: &Rc<Process>) {
    let space = process.space();
    let mut watch = space.wakers.borrow_mut();
    if let WakerWatch::New = *watch {
        *watch = match wakers_of(process) {
            Some(wakers) => {
                let (process, space) = (Rc::downgrade(process), Rc::downgrade(&space));
                let node = Handle::current().owner().node;
                WakerWatch::Loading(
                    passive::add_process(Box::new(move || threads(node, &process, &space))),
                    wakers,
                )
            }
            None => WakerWatch::NotOfRust,
        };
    }
    if let WakerWatch::Loading(number, wakers) = &*watch
        && set_traps(process, wakers).is_some()
    {
        *watch = WakerWatch::Watched(*number);
    }
}

#[expect(clippy::disallowed_methods, reason = "the process is real")]
fn wakers_of(process: &Process) -> Option<Arc<Wakers>> {
    let is_tool = process.space().image.executable.as_deref().is_some_and(crate::tokio_tasks::is_tool);
    let file = sim_guard::unwatched(|| File::open(format!("/proc/{}/exe", process.memory.0))).ok();
    Wakers::of(&file.filter(|_| !is_tool)?)
}

/// `None` while the program is not relocated.
fn set_traps(process: &Process, wakers: &Wakers) -> Option<()> {
    let vector = vdso::auxiliary_vector(process.memory).ok()?;
    let words = Vec::from_iter(vector.as_chunks().0.iter().map(|word| u64::from_ne_bytes(*word)));
    let [_, entry] = words.as_chunks().0.iter().find(|[key, _]| *key == libc::AT_ENTRY)?;
    let base = entry.wrapping_sub(wakers.entry);

    // Our own code in a fork of the test may have replaced a function, and calls the original. The stub for tokio keeps its tables.
    let is_fork = process.space().image.executable.is_none();
    let mut is_relocated = false;
    for table in &wakers.tables {
        let mut functions: [u64; 4] = process.memory.get(base.wrapping_add(table.address)).ok()?;
        let is_inherited = TRAPS.contains(&functions[0]) && functions[0] != table.functions[0];
        let is_original = functions == table.functions.map(|function| base.wrapping_add(function));
        is_relocated |= is_inherited || is_original || is_fork;
        if is_inherited || !is_original && !is_fork {
            continue;
        }

        let machine = process.machine();
        let mut trapped = machine.trapped_wakers.borrow_mut();
        if TRAPS.contains(&(TRAPS.start + (trapped.len() + functions.len()) as u64 * TRAP_BYTES)) {
            for row in functions.iter_mut().zip(FUNCTIONS) {
                let known =
                    trapped.iter().position(|(function, purpose)| (function, *purpose) == (&*row.0, row.1));
                let index = known.unwrap_or_else(|| {
                    trapped.push((*row.0, row.1));
                    trapped.len() - 1
                });
                *row.0 = TRAPS.start + index as u64 * TRAP_BYTES;
            }
            table.replace(&process.code_memory(), base, functions);
        }
    }
    is_relocated.then_some(())
}

/// Returns whether `fault` is the call of a waker. The thread then stands at the start of the real function.
pub(super) async fn pass_waker(thread: &Thread, fault: &SigInfo) -> bool {
    let address =
        fault.fault_address().filter(|address| fault.number == libc::SIGSEGV && TRAPS.contains(address));
    let Some((address, registers)) = address.zip(thread.real.registers().ok()) else { return false };
    let index = ((address - TRAPS.start) / TRAP_BYTES) as usize;
    let trapped = thread.process.machine().trapped_wakers.borrow().get(index).copied();
    let Some((function, purpose)) = trapped.filter(|_| registers.instruction_pointer() == address) else {
        return false;
    };

    // A child can call a waker before its first system call.
    watch_wakers(&thread.process);
    external::note_progress();
    let call = WakerCall {
        purpose,
        waker: registers.arguments()[0],
        stack: registers.stack_pointer(),
        // The threads of an executor may serve all tests.
        test: &|| role_of(thread).filter(|role| matches!(role, TestRole::Test(_)))?.test(),
        in_process: Some(&|| frames_of(thread)),
    };
    let watch = thread.process.space().wakers.borrow().clone();
    if let WakerWatch::Watched(number) = watch
        && !passive::note_waker(number, &call)
    {
        std::future::pending().await
    }

    // A thread that is dead is noticed when it is resumed.
    let _ = thread.real.set_registers(registers.with_instruction_pointer(function));
    true
}

/// `None` once the process has ended, or has begun another program.
fn threads(node: NodeId, process: &Weak<Process>, space: &Weak<AddressSpace>) -> Option<Vec<Stand>> {
    let process =
        process.upgrade().filter(|it| !it.has_ended() && space.ptr_eq(&Rc::downgrade(&it.space())))?;
    let stand = |thread: Rc<Thread>| {
        let test = match role_of(&thread) {
            Some(TestRole::Harness) => return None,
            Some(TestRole::LeftBehind(_)) | None => None,
            Some(role) => role.test(),
        };
        Some(Stand::of_thread(node, test, thread.blocked_since_ns.get(), frames_of(&thread)))
    };
    Some(process.threads().into_iter().filter_map(stand).collect())
}

fn role_of(thread: &Thread) -> Option<TestRole> {
    thread.process.launch.tokio.as_ref()?.role_of(thread.id())
}

fn frames_of(thread: &Thread) -> Vec<StackFrame> {
    Location::of(thread, false).into_frames()
}
