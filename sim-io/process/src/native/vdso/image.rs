//! The code of the vDSO, and the smallest ELF file around it that glibc, musl, Go and rustix accept.
#![allow(unsafe_code, reason = "the code runs in programs of any language")]

use std::arch::global_asm;
use std::mem::offset_of;

use super::{DATA, Data, PAGE_BYTES};
use crate::native::host_call::HostCall;

/// The function at index `i` begins at byte `i * SLOT_BYTES` of the code.
const FUNCTIONS: [&str; 4] = ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time", "__vdso_getcpu"];
const SLOT_BYTES: usize = 128;
const CODE_BYTES: usize = (FUNCTIONS.len() + 1) * SLOT_BYTES;

/// Sets of clock ids.
const WALL_CLOCKS: u32 = 1 << libc::CLOCK_REALTIME | 1 << libc::CLOCK_REALTIME_COARSE | 1 << libc::CLOCK_TAI;
const CLOCKS: u32 = WALL_CLOCKS
    | 1 << libc::CLOCK_MONOTONIC
    | 1 << libc::CLOCK_MONOTONIC_RAW
    | 1 << libc::CLOCK_MONOTONIC_COARSE
    | 1 << libc::CLOCK_BOOTTIME;

global_asm!(
    r"
    // Announces the reading of a watched clock. A stack can be read only while the return address is on its top.
    .macro sim_process_read_clock
        movabs r8, {DATA}
        bt qword ptr [r8 + {WATCHED}], r9
        jnc 8f
        mov r10, rdi
        mov edi, {ANNOUNCEMENT}
        xor edx, edx
        mov eax, {SYS_WRITE}
        syscall
        mov rdi, r10
    8:  call 9f
    .endm

    .pushsection .rodata.sim_process_vdso
    .globl sim_process_vdso
    .hidden sim_process_vdso
    sim_process_vdso:

    // clock_gettime(clock: edi, time: rsi)
        cmp edi, 32
        jae 2f
        mov eax, {CLOCKS}
        bt eax, edi
        jnc 2f
        mov r9d, {MONOTONIC}
        mov eax, {WALL_CLOCKS}
        bt eax, edi
        mov eax, {WALL}
        cmovc r9d, eax
        sim_process_read_clock
        mov [rsi], rax
        mov [rsi + 8], rdx
        xor eax, eax
        ret
    2:  mov eax, {SYS_CLOCK_GETTIME}
        syscall
        ret

    // gettimeofday(time: rdi, zone: rsi)
    .org sim_process_vdso + {SLOT}
        test rdi, rdi
        jz 2f
        mov r9d, {WALL}
        sim_process_read_clock
        mov [rdi], rax
        mov eax, edx
        xor edx, edx
        mov ecx, 1000
        div ecx
        mov [rdi + 8], rax
    2:  xor eax, eax
        test rsi, rsi
        jz 3f
        mov [rsi], rax
    3:  ret

    // time(seconds: rdi)
    .org sim_process_vdso + 2 * {SLOT}
        mov r9d, {WALL}
        sim_process_read_clock
        test rdi, rdi
        jz 2f
        mov [rdi], rax
    2:  ret

    // getcpu(processor: rdi, node: rsi)
    .org sim_process_vdso + 3 * {SLOT}
        test rdi, rdi
        jz 2f
        movabs r8, {DATA}
        mov eax, [r8 + {PROCESSOR}]
        mov [rdi], eax
    2:  xor eax, eax
        test rsi, rsi
        jz 3f
        mov [rsi], eax
    3:  ret

    // Reads the clock at offset r9: seconds in rax, nanoseconds in rdx. Keeps rdi and rsi.
    .org sim_process_vdso + 4 * {SLOT}
    9:  movabs r8, {DATA}
        dec qword ptr [r8 + {FREE_READINGS}]
        jns 2f
        mov r10, rdi
        mov edi, {BUSY}
        xor edx, edx
        mov eax, {SYS_WRITE}
        syscall
        mov rdi, r10
    2:  mov rax, [r8 + {READING}]
        xadd [r8 + {LEAD}], rax
        add rax, [r8 + r9]
        xor edx, edx
        mov ecx, 1000000000
        div rcx
        ret

    .org sim_process_vdso + {CODE_BYTES}
    .popsection
    .purgem sim_process_read_clock
    ",
    CLOCKS = const CLOCKS,
    WALL_CLOCKS = const WALL_CLOCKS,
    DATA = const DATA,
    MONOTONIC = const offset_of!(Data, monotonic_ns),
    WALL = const offset_of!(Data, wall_ns),
    LEAD = const offset_of!(Data, lead_ns),
    READING = const offset_of!(Data, reading_ns),
    PROCESSOR = const offset_of!(Data, processor),
    FREE_READINGS = const offset_of!(Data, free_readings),
    WATCHED = const offset_of!(Data, watched_clocks),
    ANNOUNCEMENT = const HostCall::Reading as i32,
    BUSY = const HostCall::Busy as i32,
    SYS_CLOCK_GETTIME = const libc::SYS_clock_gettime,
    SYS_WRITE = const libc::SYS_write,
    SLOT = const SLOT_BYTES,
    CODE_BYTES = const CODE_BYTES,
);

// SAFETY: the assembly above defines that many constant bytes.
unsafe extern "C" {
    #[link_name = "sim_process_vdso"]
    safe static CODE: [u8; CODE_BYTES];
}

/// Offsets of the parts of the file. They are also their addresses.
const SEGMENTS: usize = 0x40;
const DYNAMIC: usize = 0x100;
const HASH_TABLE: usize = 0x200;
const VERSIONS: usize = 0x240;
const SYMBOL_VERSIONS: usize = 0x260;
const SYMBOLS: usize = 0x280;
const NAMES: usize = 0x380;
const TEXT: usize = 0x400;

/// The index of the only version. Go crashes on a vDSO without versions.
const VERSION: usize = 2;

pub(super) fn build() -> Vec<u8> {
    let mut names = b"\0linux-vdso.so.1\0".to_vec();
    let version = version_definition(names.len());
    names.extend(b"LINUX_2.6\0");
    let mut symbols = vec![0; size_of::<libc::Elf64_Sym>()];
    for (index, name) in FUNCTIONS.into_iter().enumerate() {
        const GLOBAL_FUNCTION: usize = 0x12;
        const ANY_SECTION: usize = 1;
        symbols.extend(integers::<4>(&[names.len()]));
        symbols.extend(integers::<2>(&[GLOBAL_FUNCTION, ANY_SECTION]));
        symbols.extend(integers::<8>(&[TEXT + index * SLOT_BYTES, SLOT_BYTES]));
        names.extend(name.bytes().chain([0]));
    }
    // One bucket, whose chain leads from the last symbol to the first.
    let last = FUNCTIONS.len();
    let hash_table: Vec<_> = [1, last + 1, last, 0].into_iter().chain(0..last).collect();
    let dynamic = [
        [4, HASH_TABLE],                    // DT_HASH
        [5, NAMES],                         // DT_STRTAB
        [6, SYMBOLS],                       // DT_SYMTAB
        [10, names.len()],                  // DT_STRSZ
        [11, size_of::<libc::Elf64_Sym>()], // DT_SYMENT
        [14, 1],                            // DT_SONAME
        [0x6fff_fff0, SYMBOL_VERSIONS],     // DT_VERSYM
        [0x6fff_fffc, VERSIONS],            // DT_VERDEF
        [0x6fff_fffd, 1],                   // DT_VERDEFNUM
        [0, 0],
    ];
    let segments = [
        segment(libc::PT_LOAD, libc::PF_R | libc::PF_X, 0, PAGE_BYTES),
        segment(libc::PT_DYNAMIC, libc::PF_R, DYNAMIC, size_of_val(&dynamic)),
    ];
    let mut file = header(segments.len());
    for (offset, part) in [
        (SEGMENTS, segments.concat()),
        (DYNAMIC, integers::<8>(dynamic.as_flattened())),
        (HASH_TABLE, integers::<4>(&hash_table)),
        (VERSIONS, version),
        (SYMBOL_VERSIONS, integers::<2>(&[VERSION; FUNCTIONS.len() + 1])),
        (SYMBOLS, symbols),
        (NAMES, names),
        (TEXT, CODE.to_vec()),
    ] {
        assert!(file.len() <= offset, "the part before {offset:#x} is too long");
        file.resize(offset, 0);
        file.extend(part);
    }
    file
}

/// An `Elf64_Ehdr` without sections.
fn header(segments: usize) -> Vec<u8> {
    [
        b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec(),
        integers::<2>(&[libc::ET_DYN.into(), libc::EM_X86_64.into()]),
        integers::<4>(&[libc::EV_CURRENT as usize]),
        integers::<8>(&[0, SEGMENTS, 0]),
        integers::<4>(&[0]),
        integers::<2>(&[size_of::<libc::Elf64_Ehdr>(), size_of::<libc::Elf64_Phdr>(), segments]),
        integers::<2>(&[size_of::<libc::Elf64_Shdr>(), 0, 0]),
    ]
    .concat()
}

/// An `Elf64_Verdef` and its `Elf64_Verdaux`. `name` is the offset of "LINUX_2.6".
fn version_definition(name: usize) -> Vec<u8> {
    const HASH_OF_NAME: usize = 0x03ae_75f6;
    const VERDEF_BYTES: usize = 20;
    [integers::<2>(&[1, 0, VERSION, 1]), integers::<4>(&[HASH_OF_NAME, VERDEF_BYTES, 0, name, 0])].concat()
}

/// An `Elf64_Phdr`.
fn segment(kind: u32, flags: u32, offset: usize, len: usize) -> Vec<u8> {
    [integers::<4>(&[kind as usize, flags as usize]), integers::<8>(&[offset, offset, offset, len, len, 8])]
        .concat()
}

fn integers<const BYTES: usize>(values: &[usize]) -> Vec<u8> {
    values.iter().flat_map(|value| value.to_le_bytes().into_iter().take(BYTES)).collect()
}
