//! The code of the stub, and the conventions of executables, on x86-64.
#![allow(unsafe_code, reason = "the code is written in assembly")]

use sim_binary::Segment;
use sim_tasks::layout::{WORD, header};

use super::stub::{CODE_BYTES, Entry, FRAME_BYTES, IS_BUSY, PASSES};
use super::task;
use crate::native::host_call::HostCall;

/// The address of the stub, near the vDSO.
pub(super) const CODE: u64 = 0x6fff_0001_0000;

/// From the thread pointer to the executable's thread-local variables, which end there.
pub(super) fn offset_of_locals(segment: &Segment) -> Option<u64> {
    segment.memory_bytes.checked_next_multiple_of(segment.alignment).map(u64::wrapping_neg)
}

/// `mov eax, number; movabs r11, original; jmp entry`, where the entry is at `distance` from the thunk.
pub(super) fn thunk(number: u32, original: u64, distance: i32) -> Vec<u8> {
    const BYTES: i32 = 20;
    let parts: [&[u8]; 6] = [
        &[0xb8],
        &number.to_le_bytes(),
        &[0x49, 0xbb],
        &original.to_le_bytes(),
        &[0xe9],
        &(distance - BYTES).to_le_bytes(),
    ];
    parts.concat()
}

// A thunk leaves the number of its hook in `rax`, and the original function in `r11`.
std::arch::global_asm!(
    ".pushsection .rodata.sim_process_tokio_stub, \"a\"",
    ".globl sim_process_tokio_stub",
    ".hidden sim_process_tokio_stub",
    "sim_process_tokio_stub:",
    // `r11` and `rcx` are the result, unless the reply has another.
    "2:  push rbp",
    "    mov rbp, rsp",
    "    sub rsp, {frame_bytes}",
    "    mov [rsp], r11",
    "    mov [rsp + 8], rcx",
    "3:  xor edx, edx",
    "    mov [rsp + 16], rdx",
    "    mov [rsp + 32], rdx",
    "    mov [rsp + 40], rdx",
    "    mov r10, rax",
    "    mov r8, rdi",
    "    mov r9, fs:[0]",
    "    mov rsi, rsp",
    "    mov edi, {host_call}",
    "    mov eax, {write}",
    "    syscall",
    "4:  mov rax, [rsp + 40]",
    "    cmp rax, [rsp + 32]",
    "    jae 5f",
    "    inc qword ptr [rsp + 40]",
    "    shl rax, 4",
    "    mov rdi, [rsp + rax + 56]",
    "    call [rsp + rax + 48]",
    "    jmp 4b",
    "5:  mov rax, [rsp + 16]",
    "    mov rdi, [rsp + 24]",
    "    test rax, rax",
    "    jnz 3b",
    "    mov rax, [rsp]",
    "    mov rdx, [rsp + 8]",
    "    leave",
    "    ret",
    //
    ".org sim_process_tokio_stub + {offer}",
    "    mov rcx, [rdi + {owner}]",
    "    movzx edx, cl",
    "    shl edx, 4",
    "    movabs rsi, {passes}",
    "    cmp [rsi + rdx], rcx",
    "    jne 2b",
    "    cmp qword ptr [rsi + rdx + 8], 0",
    "    jle 2b",
    "    dec qword ptr [rsi + rdx + 8]",
    "    jmp r11",
    //
    ".org sim_process_tokio_stub + {when_busy}",
    "    movabs rsi, {is_busy}",
    "    cmp qword ptr [rsi], 0",
    "    jne 2b",
    "    jmp r11",
    //
    ".org sim_process_tokio_stub + {clone}",
    "    push rbp",
    "    mov rbp, rsp",
    "    push rax",
    "    push rdi",
    "    call r11",
    "    mov r11, rax",
    "    mov rcx, rdx",
    "    pop rdi",
    "    pop rax",
    "    pop rbp",
    "    jmp 2b",
    //
    ".org sim_process_tokio_stub + {sentinel}",
    "    cmp qword ptr [rdi + {rounds}], 0",
    "    je 2b",
    "    dec qword ptr [rdi + {rounds}]",
    "    jmp [rdi + {schedule}]",
    ".org sim_process_tokio_stub + {code_bytes}",
    ".popsection",
    frame_bytes = const FRAME_BYTES,
    host_call = const HostCall::Tokio as i32,
    write = const libc::SYS_write,
    offer = const Entry::Offer as u64,
    when_busy = const Entry::WhenBusy as u64,
    clone = const Entry::Clone as u64,
    sentinel = const Entry::Sentinel as u64,
    code_bytes = const CODE_BYTES,
    owner = const header::OWNER as u64 * WORD,
    passes = const PASSES,
    is_busy = const IS_BUSY,
    rounds = const task::ROUNDS as u64 * WORD,
    schedule = const (task::OWN_TABLE as u64 + 1) * WORD,
);
