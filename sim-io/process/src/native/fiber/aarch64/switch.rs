//! The assembly of fibers, for AArch64.

use std::arch::{asm, global_asm};
use std::ffi::c_long;
use std::ops::Range;

/// As they were at a system call.
#[repr(C)]
pub(super) struct Registers {
    /// `x0` to `x30`.
    pub(super) general: [u64; 31],
    /// The address of the instruction after the call.
    pub(super) next: u64,
}

global_asm!(
    ".pushsection .text.sim_fiber, \"ax\", @progbits",
    ".p2align 2",
    ".globl sim_fiber_swap, sim_fiber_birth, sim_fiber_call, sim_fiber_end",
    ".hidden sim_fiber_swap, sim_fiber_birth, sim_fiber_call, sim_fiber_end",
    "sim_fiber_swap:",
    "    sub sp, sp, #176",
    "    stp x19, x20, [sp]; stp x21, x22, [sp, #16]; stp x23, x24, [sp, #32]",
    "    stp x25, x26, [sp, #48]; stp x27, x28, [sp, #64]; stp x29, x30, [sp, #80]",
    "    stp d8, d9, [sp, #96]; stp d10, d11, [sp, #112]; stp d12, d13, [sp, #128]; stp d14, d15, [sp, #144]",
    "    mrs x9, tpidr_el0; str x9, [sp, #160]",
    "    ldr x9, [x0]; mov x10, sp; str x10, [x0]; mov sp, x9",
    "    ldr x9, [sp, #160]; msr tpidr_el0, x9",
    "    ldp d8, d9, [sp, #96]; ldp d10, d11, [sp, #112]; ldp d12, d13, [sp, #128]; ldp d14, d15, [sp, #144]",
    "    ldp x19, x20, [sp]; ldp x21, x22, [sp, #16]; ldp x23, x24, [sp, #32]",
    "    ldp x25, x26, [sp, #48]; ldp x27, x28, [sp, #64]; ldp x29, x30, [sp, #80]",
    "    add sp, sp, #176",
    "    ret",
    // Calls a function, and then returns from `clone` as the child.
    "sim_fiber_birth:",
    "    ldp x0, x9, [sp], #16; blr x9",
    "    ldr x1, [sp, #8]; ldp x2, x3, [sp, #16]; ldp x4, x5, [sp, #32]; ldp x6, x7, [sp, #48]",
    "    ldp x8, x9, [sp, #64]; ldp x10, x11, [sp, #80]; ldp x12, x13, [sp, #96]; ldp x14, x15, [sp, #112]",
    "    ldp x30, x16, [sp, #128]; add sp, sp, #144",
    "    mov x0, #0",
    "    ret x16",
    "sim_fiber_call:",
    "    .cfi_startproc",
    "    mov x8, x0; mov x9, x1",
    "    ldp x0, x1, [x9]; ldp x2, x3, [x9, #16]; ldp x4, x5, [x9, #32]",
    "    svc #0",
    "    ret",
    "    .cfi_endproc",
    "sim_fiber_end:",
    ".popsection",
);

unsafe extern "C" {
    /// Exchanges the stack pointer with the one at `other`, and with it the registers and thread-locals.
    #[link_name = "sim_fiber_swap"]
    pub(super) fn swap_stacks(other: *mut usize);
    /// A system call that is never trapped. An error is its negated number.
    #[link_name = "sim_fiber_call"]
    pub(super) fn real_call(number: c_long, arguments: &[u64; 6]) -> i64;
    fn sim_fiber_birth();
    fn sim_fiber_end();
}

/// The address by which the caller finds its thread-locals.
pub(super) fn thread_pointer() -> u64 {
    let pointer;
    // SAFETY: the instruction only reads.
    unsafe { asm!("mrs {}, tpidr_el0", out(reg) pointer) };
    pointer
}

/// # Safety
/// `function` may use the thread-locals at `pointer`, and does not panic.
pub(super) unsafe fn call_with_thread_pointer(pointer: u64, function: &dyn Fn()) {
    let own = thread_pointer();
    // SAFETY: says the caller. The function is not inlined, so it finds its thread-locals between the two changes.
    unsafe {
        asm!("msr tpidr_el0, {}", in(reg) pointer);
        std::hint::black_box(function)();
        asm!("msr tpidr_el0, {}", in(reg) own);
    }
}

/// The code whose system calls are never trapped.
pub(super) fn untrapped_code() -> Range<u64> {
    real_call as *const () as u64..sim_fiber_end as *const () as u64
}

/// Prepares a stack for [`swap_stacks`], and returns its pointer. It will call `begin`, and then go on with `registers`.
///
/// # Safety
/// `top` is the end of an unused stack, and a multiple of 16. `thread_pointer` is that of a new thread.
pub(super) unsafe fn first_frame<T>(
    top: u64,
    thread_pointer: u64,
    registers: &Registers,
    begin: extern "C" fn(&T),
    argument: *const T,
) -> usize {
    const FLOATS: [u64; 8] = [0; 8];
    const ALIGNMENT: u64 = 0;
    let Registers { general, next } = registers;
    let frame = [
        &general[19..30],
        &[sim_fiber_birth as *const () as u64],
        &FLOATS,
        &[thread_pointer, ALIGNMENT, argument as u64, begin as usize as u64],
        &general[..16],
        &[general[30], *next],
    ]
    .concat();

    // SAFETY: says the caller.
    unsafe {
        super::trap::trap_always(thread_pointer);
        let start = (top as *mut u64).sub(frame.len());
        start.copy_from(frame.as_ptr(), frame.len());
        start as usize
    }
}
