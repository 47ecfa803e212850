//! Points: the atomic operations of the executable, before each of which a fiber can be suspended.
//!
//! ```text
//!   site ──jump──► trampoline ──► stub ──the thread's gate is open──► Kernel::point
//!    ▲                 │ the instructions that the jump has replaced
//!    └─────────────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `sites` | finds the operations |
//! | `trampolines` | writes the jumps, and the code to which they lead |
//! | `statics` | the variables whose operations are no points |
//! | `origins` | tells the program's operations from those of `Arc`, std's threads, tokio's runtime and the simulator |
//!
//! Invariant: a thread whose gate is closed computes the same as without the jumps. It is open only on the fibers of a node with
//! threads, and not within a point.

mod sites;
mod trampolines;
mod statics;
mod origins;

use std::arch::{asm, global_asm};
use std::cell::Cell;
use std::fs::File;
use std::hint::black_box;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use sim_binary::Elf;
use sim_guard::watch::if_watched;

pub(crate) use self::origins::origin_of;
use super::{Access, CURRENT, Caller, Probe};
use crate::native::fresh::freed;

/// A trampoline sets this bit of the address if its operation only reads. No address of a program has it.
const READS: u64 = 1 << 63;
/// It sets this one if the code may not use the address at all. A mutex, for example, may be freed before its wake-up begins.
const IS_GUESS: u64 = 1 << 62;

// Above the return address, a stub finds the address of its site, the saved `rdi` and the red zone. So an unwinder goes straight from
// the stub to the site, and the trampoline needs no table.
global_asm!(
    ".pushsection .tbss.sim_point_gate, \"awT\", @nobits",
    ".globl sim_point_gate",
    ".hidden sim_point_gate",
    ".type sim_point_gate, @object",
    "sim_point_gate: .zero 1",
    ".popsection",
    ".pushsection .text.sim_point, \"ax\", @progbits",
    ".globl sim_point_at_entry, sim_point_within",
    // At the entry of a function, only its integer arguments are in use.
    "sim_point_at_entry:",
    "    .cfi_startproc",
    "    .cfi_signal_frame",
    "    .cfi_def_cfa 7, 152",
    "    .cfi_offset 16, -144",
    "    mov rax, [rip + sim_point_gate@GOTTPOFF]",
    "    cmp byte ptr fs:[rax], 0",
    "    jne 2f",
    "    ret",
    "2:  mov byte ptr fs:[rax], 0",
    "    push rbp",
    "    mov rbp, rsp",
    "    .cfi_def_cfa 6, 160",
    "    .cfi_offset 6, -160",
    "    push rax; push rsi; push rdx; push rcx; push r8; push r9",
    "    and rsp, -16",
    // The function has no frame yet, so its caller stands for it.
    "    mov rsi, [rbp + 160]",
    "    dec rsi",
    "    lea rdx, [rbp + 168]",
    "    call {point}",
    "    lea rsp, [rbp - 48]",
    "    pop r9; pop r8; pop rcx; pop rdx; pop rsi; pop rax",
    "    pop rbp",
    "    .cfi_def_cfa 7, 152",
    "    .cfi_same_value 6",
    "    mov byte ptr fs:[rax], 1",
    "    ret",
    "    .cfi_endproc",
    // Within a function, every register and flag may be in use.
    "sim_point_within:",
    "    .cfi_startproc",
    "    .cfi_signal_frame",
    "    .cfi_def_cfa 7, 152",
    "    .cfi_offset 16, -144",
    "    push rcx",
    "    .cfi_def_cfa 7, 160",
    "    mov rcx, [rip + sim_point_gate@GOTTPOFF]",
    "    movzx ecx, byte ptr fs:[rcx]",
    "    jrcxz 3f",
    "    jmp 4f",
    "3:  pop rcx",
    "    .cfi_def_cfa 7, 152",
    "    ret",
    "    .cfi_def_cfa 7, 160",
    "4:  push rbp",
    "    mov rbp, rsp",
    "    .cfi_def_cfa 6, 168",
    "    .cfi_offset 6, -168",
    "    pushfq",
    "    push rax; push rsi; push rdx; push r8; push r9; push r10; push r11",
    "    mov rcx, [rip + sim_point_gate@GOTTPOFF]",
    "    mov byte ptr fs:[rcx], 0",
    "    sub rsp, {vector_bytes}",
    "    and rsp, -64",
    // `xrstor` refuses a header whose reserved words are not zero.
    "    xor edx, edx",
    "    .irp at, 512, 520, 528, 536, 544, 552, 560, 568",
    "    mov [rsp + \\at], rdx",
    "    .endr",
    "    mov eax, {vectors}",
    "    xsave64 [rsp]",
    "    mov rsi, [rbp + 24]",
    "    lea rdx, [rbp + 168]",
    "    call {point}",
    "    xor edx, edx",
    "    mov eax, {vectors}",
    "    xrstor64 [rsp]",
    "    mov rcx, [rip + sim_point_gate@GOTTPOFF]",
    "    mov byte ptr fs:[rcx], 1",
    "    lea rsp, [rbp - 64]",
    "    pop r11; pop r10; pop r9; pop r8; pop rdx; pop rsi; pop rax",
    "    popfq",
    "    pop rbp",
    "    .cfi_def_cfa 7, 160",
    "    .cfi_same_value 6",
    "    pop rcx",
    "    .cfi_def_cfa 7, 152",
    "    ret",
    "    .cfi_endproc",
    ".popsection",
    point = sym point,
    // The registers of SSE, AVX and AVX-512, and the size of their area.
    vectors = const 0xe6,
    vector_bytes = const 2_688,
);

unsafe extern "C" {
    fn sim_point_at_entry();
    fn sim_point_within();
}

thread_local! {
    /// The points of a thread that is no fiber. Only the self-test opens the gate of one.
    static COUNTED: Cell<u32> = const { Cell::new(0) };
}

/// `operand` is 0 for the instruction `pause`. The other two are those of [`Caller`].
extern "C" fn point(operand: u64, instruction: u64, stack_pointer: u64) {
    let address = operand & !(READS | IS_GUESS);
    if statics::is_ignored(address) {
        return;
    }
    let Some((_, kernel)) = CURRENT.get() else { return COUNTED.set(COUNTED.get() + 1) };

    let access = match operand {
        0 => Access::Pause,
        READS.. => Access::Read(address),
        _ => Access::Write(address),
    };
    // SAFETY: see `CURRENT`.
    let kernel = unsafe { &*kernel };
    if_watched(|| {
        kernel.point(access, Caller { instruction, stack_pointer });
        // Only now, since another thread may have freed the memory while this one stood at the point.
        let free = freed::free_at(address);
        if free != 0 && operand & IS_GUESS == 0 {
            kernel.use_freed(free);
        }
    });
}

/// Lets the atomic operations of the calling thread be points, or not.
#[inline(always)]
pub(crate) fn set_gate(is_open: bool) {
    replace_gate(is_open);
}

/// The same. Returns whether the gate was open.
#[inline(always)]
pub(in crate::native) fn replace_gate(is_open: bool) -> bool {
    let before: u32;
    // SAFETY: the byte is a thread-local, which only the stubs use otherwise.
    unsafe {
        asm!(
            "mov {offset}, [rip + sim_point_gate@GOTTPOFF]",
            "movzx {before:e}, byte ptr fs:[{offset}]",
            "mov byte ptr fs:[{offset}], {is_open}",
            offset = out(reg) _,
            before = out(reg) before,
            is_open = in(reg_byte) is_open as u8,
            options(nostack, preserves_flags),
        );
    }
    before != 0
}

/// Makes points of the executable's atomic operations, once. No other thread may be running meanwhile.
///
/// The `probes` are loads and stores of code that is not optimised. A compiler could give its functions for these other names.
pub fn install(probes: &[Probe]) -> Result<(), &'static str> {
    static RESULT: LazyLock<Result<(), &str>> = LazyLock::new(|| {
        if !std::is_x86_feature_detected!("xsave") {
            return Err("the processor lacks the instruction `xsave`");
        }
        patch_executable().ok_or("the executable has no symbols, or its code cannot be changed")?;
        let finds_updates = is_point(|value| _ = black_box(value.fetch_add(1, Ordering::AcqRel)));
        finds_updates.then_some(()).ok_or("the atomic operations of this executable were not found")
    });
    (*RESULT)?;

    let finds_all = probes.iter().copied().all(is_point);
    finds_all.then_some(()).ok_or("this compiler's functions for atomic loads and stores are not known")
}

#[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
fn patch_executable() -> Option<()> {
    let elf = Elf::of(File::open("/proc/self/exe").ok()?)?;
    let symbols = elf.symbols()?;
    // SAFETY: only integers.
    let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(elf.header.entry)?;
    let text = elf.section(".text")?;
    let text = base + text.address..base + text.address + text.len;

    statics::find(&symbols, base);
    let stubs = [sim_point_at_entry as *const () as u64, sim_point_within as *const () as u64];
    // SAFETY: the symbols are those of this process, whose code is at `text`.
    unsafe {
        origins::find(&symbols, base, &text);
        trampolines::write(&sites::find(&symbols, base, &text), &text, stubs)
    }
}

fn is_point(probe: Probe) -> bool {
    set_gate(true);
    black_box(probe)(&AtomicU64::new(0));
    set_gate(false);
    COUNTED.take() == 1
}
