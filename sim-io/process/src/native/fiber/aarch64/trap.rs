//! Traps the system calls of fibers on AArch64, where Linux has no syscall user dispatch.
//!
//! ```text
//!   svc #0 ──becomes a jump──► its stub: is the thread's byte set? ──no──► svc #0 ──► has it made memory executable? ──► back
//!                                         └──yes──► save the registers ──► dispatch::answer ──► back
//! ```
//!
//! A seccomp filter would need no changed code, but it cannot be switched off, and children inherit it.
//!
//! Invariant: a fiber runs only while each `svc #0` of the process has its stub, but for those of `real_call` and the vDSO.

#[path = "sites.rs"]
mod sites;

use std::arch::global_asm;
use std::cell::Cell;
use std::ffi::c_long;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Mutex, PoisonError};

use sim_runtime::external::without_watchdog;

use super::dispatch::answer;
use super::switch::{Registers, thread_pointer};

/// Only code that was there before a fiber is resumed has stubs.
pub(super) const TRAPS_NEW_CODE: bool = false;

/// The instructions of a stub, and the place of the one that jumps back.
const INSTRUCTIONS: usize = 20;
const BACK: usize = 15;

/// The stubs store another value than 0 here.
static MAY_HAVE_NEW_CODE: AtomicU8 = AtomicU8::new(1);
/// Set while that code is searched, which the fibers of other runs have to await.
static IS_SEARCHING: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// A fiber has one of its own, which is always set.
    static IS_TRAPPING: Cell<bool> = const { Cell::new(false) };
}

// Linux keeps all registers but `x0`, and the flags too. No code keeps data below the stack pointer.
global_asm!(
    ".pushsection .rodata.sim_fiber_stub, \"a\"",
    ".p2align 3",
    ".globl sim_fiber_stub",
    ".hidden sim_fiber_stub",
    "sim_fiber_stub:",
    "    stp x16, x17, [sp, #-16]!",
    "    mrs x16, tpidr_el0; ldr x17, 5f; ldrb w16, [x16, x17]",
    "    cbnz w16, 4f",
    "    ldp x16, x17, [sp], #16",
    "    svc #0",
    // Bit 2 is `PROT_EXEC`, and `mprotect` comes four numbers after `mmap`.
    "    tbz x2, #2, 3f",
    "    stp x16, x17, [sp, #-16]!",
    "    sub x16, x8, #{mmap}; and x16, x16, #~4",
    "    cbnz x16, 2f",
    "    ldr x16, 6f; strb w8, [x16]",
    "2:  ldp x16, x17, [sp], #16",
    ".org sim_fiber_stub + {back} * 4",
    "3:  udf #0",
    "4:  adr x17, 2b; ldr x16, 7f; br x16",
    // The other fields of `Stub`.
    ".org sim_fiber_stub + {instructions} * 4",
    "5:  .quad 0",
    "6:  .quad 0",
    "7:  .quad 0",
    ".popsection",
    //
    // The stub has pushed `x16` and `x17`, and goes on at `x17`. To an unwinder, the code after the call is the caller of this.
    ".pushsection .text.sim_fiber_trap, \"ax\", @progbits",
    ".p2align 2",
    ".globl sim_fiber_trap",
    ".hidden sim_fiber_trap",
    "sim_fiber_trap:",
    "    .cfi_startproc",
    "    .cfi_return_column x16",
    "    hint #34", // `bti c`
    "    sub sp, sp, #784",
    "    .cfi_def_cfa_offset 800",
    "    stp x0, x1, [sp, #0]; stp x2, x3, [sp, #16]; stp x4, x5, [sp, #32]; stp x6, x7, [sp, #48]",
    "    stp x8, x9, [sp, #64]; stp x10, x11, [sp, #80]; stp x12, x13, [sp, #96]; stp x14, x15, [sp, #112]",
    "    stp q0, q1, [sp, #272]; stp q2, q3, [sp, #304]; stp q4, q5, [sp, #336]; stp q6, q7, [sp, #368]",
    "    stp q8, q9, [sp, #400]; stp q10, q11, [sp, #432]; stp q12, q13, [sp, #464]; stp q14, q15, [sp, #496]",
    "    stp q16, q17, [sp, #528]; stp q18, q19, [sp, #560]; stp q20, q21, [sp, #592]; stp q22, q23, [sp, #624]",
    "    stp q24, q25, [sp, #656]; stp q26, q27, [sp, #688]; stp q28, q29, [sp, #720]; stp q30, q31, [sp, #752]",
    "    stp x17, x18, [sp, #136]; stp x19, x20, [sp, #152]; stp x21, x22, [sp, #168]; stp x23, x24, [sp, #184]",
    "    stp x25, x26, [sp, #200]; stp x27, x28, [sp, #216]; stp x29, x30, [sp, #232]",
    "    ldr x16, [x17, #{to_next}]; str x16, [sp, #248]",
    "    .cfi_offset x30, -560; .cfi_offset x16, -552",
    "    mrs x9, nzcv; mrs x10, fpsr; stp x9, x10, [sp, #256]",
    "    mov x0, sp",
    "    bl {on_trap}",
    "    ldp x9, x10, [sp, #256]; msr nzcv, x9; msr fpsr, x10",
    "    ldp x17, x18, [sp, #136]; ldr x30, [sp, #240]",
    "    ldp x0, x1, [sp, #0]; ldp x2, x3, [sp, #16]; ldp x4, x5, [sp, #32]; ldp x6, x7, [sp, #48]",
    "    ldp x8, x9, [sp, #64]; ldp x10, x11, [sp, #80]; ldp x12, x13, [sp, #96]; ldp x14, x15, [sp, #112]",
    "    ldp q0, q1, [sp, #272]; ldp q2, q3, [sp, #304]; ldp q4, q5, [sp, #336]; ldp q6, q7, [sp, #368]",
    "    ldp q8, q9, [sp, #400]; ldp q10, q11, [sp, #432]; ldp q12, q13, [sp, #464]; ldp q14, q15, [sp, #496]",
    "    ldp q16, q17, [sp, #528]; ldp q18, q19, [sp, #560]; ldp q20, q21, [sp, #592]; ldp q22, q23, [sp, #624]",
    "    ldp q24, q25, [sp, #656]; ldp q26, q27, [sp, #688]; ldp q28, q29, [sp, #720]; ldp q30, q31, [sp, #752]",
    "    add sp, sp, #784",
    "    ret x17",
    "    .cfi_endproc",
    ".popsection",
    mmap = const libc::SYS_mmap,
    back = const BACK,
    instructions = const INSTRUCTIONS,
    to_next = const std::mem::offset_of!(Stub, next) - (BACK - 1) * 4,
    on_trap = sym on_trap,
);

unsafe extern "C" {
    safe static sim_fiber_stub: [u32; INSTRUCTIONS];
    fn sim_fiber_trap();
}

/// What stands in for one `svc #0`.
#[repr(C)]
struct Stub {
    code: [u32; INSTRUCTIONS],
    offset_of_selector: u64,
    may_have_new_code: u64,
    trap: u64,
    /// The address after that instruction.
    next: u64,
}

impl Stub {
    /// For the instruction at `site`. It has to be stored at `address`.
    fn new(site: u64, address: u64) -> Self {
        let mut code = sim_fiber_stub;
        code[BACK] = sites::jump(address + BACK as u64 * 4, site + 4);
        Self {
            code,
            offset_of_selector: offset_of_selector(),
            may_have_new_code: MAY_HAVE_NEW_CODE.as_ptr() as u64,
            trap: sim_fiber_trap as *const () as u64,
            next: site + 4,
        }
    }
}

extern "C" fn on_trap(registers: &mut Registers) {
    let arguments = *registers.general.first_chunk().expect("there are more registers");
    // SAFETY: these are the registers of a system call, whose contract its caller keeps.
    registers.general[0] = unsafe { answer(registers.general[8] as c_long, arguments, registers) } as u64;
}

/// A thread-local of the executable has the same offset in all threads.
fn offset_of_selector() -> u64 {
    (IS_TRAPPING.with(Cell::as_ptr) as u64).wrapping_sub(thread_pointer())
}

/// # Safety
/// `thread_pointer` is that of a fiber that has not begun.
pub(super) unsafe fn trap_always(thread_pointer: u64) {
    // SAFETY: says the caller.
    unsafe { *(thread_pointer.wrapping_add(offset_of_selector()) as *mut bool) = true };
}

/// The byte of a real thread that the stubs read at each of its system calls.
#[derive(Copy, Clone)]
pub(super) struct Selector(*mut bool);

impl Selector {
    #[inline(always)]
    pub(super) fn enabled() -> Option<Self> {
        Some(Self(IS_TRAPPING.with(Cell::as_ptr)))
    }

    pub(super) fn of_this_thread() -> io::Result<Self> {
        Ok(Self(IS_TRAPPING.with(Cell::as_ptr)))
    }

    /// Gives stubs to the libraries that were loaded since the last call.
    ///
    /// # Errors
    /// There is code that cannot get them.
    #[inline(always)]
    pub(super) fn cover_new_code(self) -> io::Result<()> {
        if MAY_HAVE_NEW_CODE.load(Ordering::SeqCst) != 0 || IS_SEARCHING.load(Ordering::SeqCst) {
            return without_watchdog(|| sim_guard::unwatched(search_new_code));
        }
        Ok(())
    }

    #[inline(always)]
    pub(super) fn trap(self) {
        // SAFETY: the byte belongs to the real thread, which a selector cannot leave. Only the stubs read it.
        unsafe { self.0.write_volatile(true) };
    }

    #[inline(always)]
    pub(super) fn allow(self) {
        // SAFETY: as above.
        unsafe { self.0.write_volatile(false) };
    }
}

#[cold]
fn search_new_code() -> io::Result<()> {
    static STUBS: Mutex<sites::Stubs> = Mutex::new(sites::Stubs::NONE);
    let mut stubs = STUBS.lock().unwrap_or_else(PoisonError::into_inner);

    IS_SEARCHING.store(true, Ordering::SeqCst);
    let result =
        if MAY_HAVE_NEW_CODE.swap(0, Ordering::SeqCst) != 0 { stubs.cover_process() } else { Ok(()) };
    MAY_HAVE_NEW_CODE.fetch_or(result.is_err().into(), Ordering::SeqCst);
    IS_SEARCHING.store(false, Ordering::SeqCst);
    result
}
