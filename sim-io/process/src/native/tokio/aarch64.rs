//! The code of the stub, and the conventions of executables, on AArch64.
#![allow(unsafe_code, reason = "the code is written in assembly")]

use sim_binary::Segment;
use sim_tasks::layout::{WORD, header};

use super::stub::{CODE_BYTES, Entry, FRAME_BYTES, IS_BUSY, PASSES};
use super::task;
use crate::native::host_call::HostCall;

/// The address of the stub, near the pages of the clocks. It is the start of a page of any size.
pub(super) const CODE: u64 = 0x4f_0001_0000;

/// From the thread pointer to the executable's thread-local variables, which follow two words of the C library.
pub(super) fn offset_of_locals(segment: &Segment) -> Option<u64> {
    (2 * WORD).checked_next_multiple_of(segment.alignment)
}

/// `ldr w9, number; ldr x16, original; b entry` and those two constants, where the entry is at `distance` from the thunk.
pub(super) fn thunk(number: u32, original: u64, distance: i32) -> Vec<u8> {
    let jump = 0x1400_0000 | ((distance - 8) >> 2) as u32 & 0x03ff_ffff;
    let words = [0x1800_0069, 0x5800_0070, jump, number];
    words.into_iter().flat_map(u32::to_le_bytes).chain(original.to_le_bytes()).collect()
}

// A thunk leaves the number of its hook in `x9`, and the original function in `x16`.
std::arch::global_asm!(
    ".pushsection .rodata.sim_process_tokio_stub, \"a\"",
    ".p2align 2",
    ".globl sim_process_tokio_stub",
    ".hidden sim_process_tokio_stub",
    "sim_process_tokio_stub:",
    // `x16` and `x17` are the result, unless the reply has another.
    "2:  stp x29, x30, [sp, #-16]!",
    "    mov x29, sp",
    "    sub sp, sp, #{frame_bytes}",
    "    stp x16, x17, [sp]",
    "3:  str xzr, [sp, #16]",
    "    stp xzr, xzr, [sp, #32]",
    "    mov x3, x9",
    "    mov x4, x0",
    "    mrs x5, tpidr_el0",
    "    mov x1, sp",
    "    mov x2, #0",
    "    movz w0, #({host_call} & 0xffff)",
    "    movk w0, #({host_call} >> 16), lsl #16",
    "    mov x8, #{write}",
    "    svc #0",
    "4:  ldp x10, x9, [sp, #32]",
    "    cmp x9, x10",
    "    b.hs 5f",
    "    add x10, x9, #1",
    "    str x10, [sp, #40]",
    "    add x9, sp, x9, lsl #4",
    "    ldp x16, x0, [x9, #48]",
    "    blr x16",
    "    b 4b",
    "5:  ldp x9, x0, [sp, #16]",
    "    cbnz x9, 3b",
    "    ldp x0, x1, [sp]",
    "    mov sp, x29",
    "    ldp x29, x30, [sp], #16",
    "    ret",
    //
    ".org sim_process_tokio_stub + {offer}",
    "    ldr x10, [x0, #{owner}]",
    "    adr x11, 2b + {passes}",
    "    add x11, x11, w10, uxtb #4",
    "    ldp x12, x13, [x11]",
    "    cmp x12, x10",
    "    b.ne 2b",
    "    subs x13, x13, #1",
    "    b.lt 2b",
    "    str x13, [x11, #8]",
    "    br x16",
    //
    ".org sim_process_tokio_stub + {when_busy}",
    "    adr x11, 2b + {is_busy}",
    "    ldr x11, [x11]",
    "    cbnz x11, 2b",
    "    br x16",
    //
    ".org sim_process_tokio_stub + {clone}",
    "    stp x29, x30, [sp, #-16]!",
    "    mov x29, sp",
    "    stp x9, x0, [sp, #-16]!",
    "    blr x16",
    "    mov x16, x0",
    "    mov x17, x1",
    "    ldp x9, x0, [sp], #16",
    "    ldp x29, x30, [sp], #16",
    "    b 2b",
    //
    ".org sim_process_tokio_stub + {sentinel}",
    "    ldr x10, [x0, #{rounds}]",
    "    cbz x10, 2b",
    "    sub x10, x10, #1",
    "    str x10, [x0, #{rounds}]",
    "    ldr x16, [x0, #{schedule}]",
    "    br x16",
    ".org sim_process_tokio_stub + {code_bytes}",
    ".popsection",
    frame_bytes = const FRAME_BYTES,
    host_call = const HostCall::Tokio as i32 as u32,
    write = const libc::SYS_write,
    offer = const Entry::Offer as u64,
    when_busy = const Entry::WhenBusy as u64,
    clone = const Entry::Clone as u64,
    sentinel = const Entry::Sentinel as u64,
    code_bytes = const CODE_BYTES,
    owner = const header::OWNER as u64 * WORD,
    passes = const PASSES - CODE,
    is_busy = const IS_BUSY - CODE,
    rounds = const task::ROUNDS as u64 * WORD,
    schedule = const (task::OWN_TABLE as u64 + 1) * WORD,
);
