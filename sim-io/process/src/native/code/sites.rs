//! Finds the instructions of a function that other threads may notice: calls, and accesses to memory outside the stack.
//!
//! Invariant: a breakpoint in data or within an instruction would change the program. So a function has sites only if all of it
//! decodes, and each of its jumps within itself leads to an instruction.

/// More than the longest instruction.
pub(super) const CONTEXT_BYTES: usize = 16;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 is decoded"))]
pub(crate) enum SiteKind {
    Read,
    Write,
    Atomic,
    /// With the offset of its target, if that is fixed.
    Call(Option<u64>),
}

#[derive(Copy, Clone, Debug)]
pub(crate) struct Site {
    /// In its file.
    pub(crate) offset: u64,
    pub(crate) kind: SiteKind,
    pub(super) len: u8,
    /// The instruction, and at least one byte of the next.
    pub(super) context: [u8; CONTEXT_BYTES],
    pub(super) context_len: u8,
}

#[cfg(target_arch = "x86_64")]
impl Site {
    /// The address of the instruction counts from the start of `code`, which is at `offset`.
    pub(super) fn new(code: &[u8], offset: u64, instruction: &iced_x86::Instruction) -> Self {
        use iced_x86::{Mnemonic, OpKind};
        let kind = match instruction.mnemonic() {
            _ if instruction.has_lock_prefix() => SiteKind::Atomic,
            Mnemonic::Xchg => SiteKind::Atomic,
            Mnemonic::Call => SiteKind::Call(
                instruction.is_call_near().then(|| offset.wrapping_add(instruction.near_branch_target())),
            ),
            Mnemonic::Cmp | Mnemonic::Test => SiteKind::Read,
            _ if instruction.op0_kind() == OpKind::Memory => SiteKind::Write,
            _ => SiteKind::Read,
        };
        let rest = &code[instruction.ip() as usize..];
        Self {
            offset: offset + instruction.ip(),
            kind,
            len: instruction.len() as u8,
            context: std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0)),
            context_len: rest.len().min(CONTEXT_BYTES) as u8,
        }
    }
}

/// `code` is a whole function, at `offset` in its file.
#[cfg(target_arch = "x86_64")]
pub(super) fn sites_in(code: &[u8], offset: u64) -> Option<Vec<Site>> {
    use iced_x86::{Code, Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};
    let all: Vec<Instruction> = Decoder::new(64, code, DecoderOptions::NONE).into_iter().collect();
    let is_sound = |it: &Instruction| {
        let target = it.near_branch_target();
        let is_zeros = code[it.ip() as usize..].starts_with(&[0, 0]);
        let is_ordinary = !it.is_invalid() && !it.is_privileged() && !is_zeros;
        is_ordinary
            && (target >= code.len() as u64 || all.binary_search_by_key(&target, Instruction::ip).is_ok())
    };
    let has_frame_pointer = all.iter().any(|it| {
        let is_from_stack = it.op1_register() == Register::RSP
            || it.code() == Code::Lea_r64_m && it.memory_base() == Register::RSP;
        it.op0_register() == Register::RBP && is_from_stack
    });
    let site = |it: &Instruction| {
        let is_private = it.memory_base() == Register::RSP
            || it.memory_base() == Register::RBP && has_frame_pointer
            || it.segment_prefix() == Register::FS;
        let accesses = it.op_kinds().any(|kind| kind == OpKind::Memory)
            && !matches!(it.mnemonic(), Mnemonic::Lea | Mnemonic::Nop | Mnemonic::Jmp);
        (accesses && !is_private || it.mnemonic() == Mnemonic::Call).then(|| Site::new(code, offset, it))
    };
    // A thread passes a breakpoint with the help of one at the next instruction.
    let (_, with_next) = all.split_last()?;
    all.iter().all(is_sound).then(|| with_next.iter().filter_map(site).collect())
}

#[cfg(not(target_arch = "x86_64"))]
pub(super) fn sites_in(_code: &[u8], _offset: u64) -> Option<Vec<Site>> {
    None
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use super::*;

    #[test]
    fn only_a_function_without_data_has_sites() {
        let offsets =
            |parts: &[&[u8]]| Some(sites_in(&parts.concat(), 100)?.iter().map(|it| it.offset).collect());
        let (load, load_from_stack, lock_inc, ret) = ([0x8b, 7], [0x8b, 4, 0x24], [0xf0, 0xff, 7], [0xc3]);
        assert_eq!(offsets(&[&load, &load_from_stack, &lock_inc, &ret]), Some(vec![100, 105]));
        let (jump_over_prefix, table) = ([0x74, 1], [0, 0, 0, 0]);
        assert_eq!(offsets(&[&jump_over_prefix, &lock_inc, &ret]), None);
        assert_eq!(offsets(&[&load, &ret, &table]), None);
    }
}
