//! The assembly of fibers, for x86-64.

use std::arch::{asm, global_asm};
use std::ffi::c_long;
use std::ops::Range;

use libc::{
    REG_R8, REG_R9, REG_R10, REG_R12, REG_R13, REG_R14, REG_R15, REG_RBP, REG_RBX, REG_RDI, REG_RDX, REG_RIP,
    REG_RSI,
};

/// As a signal handler gets them.
pub(super) type Registers = [libc::greg_t; 23];

global_asm!(
    ".pushsection .text.sim_fiber, \"ax\", @progbits",
    ".globl sim_fiber_swap, sim_fiber_birth, sim_fiber_call, sim_fiber_return, sim_fiber_end",
    "sim_fiber_swap:",
    "    push rbp; push rbx; push r12; push r13; push r14; push r15",
    "    push qword ptr fs:[0]",
    "    mov rax, [rdi]; mov [rdi], rsp; mov rsp, rax",
    "    pop rax; wrfsbase rax",
    "    pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp",
    "    ret",
    // Calls a function, and then returns from `clone` as the child.
    "sim_fiber_birth:",
    "    pop rdi; pop rax; call rax",
    "    pop rcx; pop rdi; pop rsi; pop rdx; pop r10; pop r8; pop r9",
    "    xor eax, eax",
    "    ret",
    "sim_fiber_call:",
    "    .cfi_startproc",
    "    mov rax, rdi; mov r11, rsi",
    "    mov rdi, [r11]; mov rsi, [r11 + 8]; mov rdx, [r11 + 16]",
    "    mov r10, [r11 + 24]; mov r8, [r11 + 32]; mov r9, [r11 + 40]",
    "    syscall",
    "    ret",
    "    .cfi_endproc",
    "    nop",
    // `mov rax, 15; syscall`. Unwinders know the return from a signal handler by these very bytes.
    "sim_fiber_return:",
    "    .byte 0x48, 0xc7, 0xc0, 0x0f, 0, 0, 0, 0x0f, 0x05",
    "    ud2",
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
    fn sim_fiber_return();
    fn sim_fiber_end();
}

/// The address by which the caller finds its thread-locals.
pub(super) fn thread_pointer() -> u64 {
    let pointer;
    // SAFETY: the instruction only reads.
    unsafe { asm!("mov {}, fs:0", out(reg) pointer) };
    pointer
}

/// # Safety
/// `function` may use the thread-locals at `pointer`, and does not panic.
pub(super) unsafe fn call_with_thread_pointer(pointer: u64, function: &dyn Fn()) {
    let own = thread_pointer();
    // SAFETY: says the caller. The function is not inlined, so it finds its thread-locals between the two changes.
    unsafe {
        asm!("wrfsbase {}", in(reg) pointer);
        std::hint::black_box(function)();
        asm!("wrfsbase {}", in(reg) own);
    }
}

/// The address of an `rt_sigreturn` that is never trapped.
pub(super) fn signal_return() -> u64 {
    sim_fiber_return as *const () as u64
}

/// The code whose system calls are never trapped.
pub(super) fn untrapped_code() -> Range<u64> {
    real_call as *const () as u64..sim_fiber_end as *const () as u64
}

/// Prepares a stack for [`swap_stacks`], and returns its pointer. It will call `begin`, and then go on with `registers`.
///
/// # Safety
/// `top` is the end of an unused stack, and a multiple of 16.
pub(super) unsafe fn first_frame<T>(
    top: u64,
    thread_pointer: u64,
    registers: &Registers,
    begin: extern "C" fn(&T),
    argument: *const T,
) -> usize {
    const ALIGNMENT: u64 = 0;
    let read = |name| registers[name as usize] as u64;
    let frame = [
        &[thread_pointer][..],
        &[REG_R15, REG_R14, REG_R13, REG_R12, REG_RBX, REG_RBP].map(read),
        &[sim_fiber_birth as *const () as u64, argument as u64, begin as usize as u64, ALIGNMENT],
        &[REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9, REG_RIP].map(read),
    ]
    .concat();

    // SAFETY: says the caller.
    unsafe {
        let start = (top as *mut u64).sub(frame.len());
        start.copy_from(frame.as_ptr(), frame.len());
        start as usize
    }
}
