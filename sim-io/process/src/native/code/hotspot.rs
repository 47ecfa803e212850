//! The sites in the interpreter that a HotSpot JVM generates at its start: accesses to fields and arrays, locks, and calls of methods.
//!
//! The interpreter stays as it is. Compiled methods get no breakpoint, because the JVM reads, patches and replaces their code.

use std::ops::Range;

use super::sites::Site;
use crate::native::memory::Memory;
use crate::native::tracee::Tracee;

/// A dispatch table has an address for each of 256 bytecodes in each of ten states.
const TABLE_WORDS: usize = 2_560;
/// The variables beside a table may point to other code.
const MARGIN_WORDS: usize = 32;
/// More than the code of one bytecode.
const LAST_TEMPLATE_BYTES: u64 = 4_096;

/// `variables` is the zeroed data of libjvm, and `generated` a mapping of its code. Returns the address from which the
/// offsets of the sites count. `None` until the interpreter exists.
pub(crate) fn interpreter_sites(
    memory: Memory,
    variables: &Range<u64>,
    generated: &Range<u64>,
) -> Option<(u64, Vec<Site>)> {
    let words = memory
        .array::<u64>(variables.start, ((variables.end - variables.start).min(2 << 20) / 8) as usize)
        .ok()?;
    let tables = words.split(|word| !generated.contains(word)).find(|run| run.len() >= TABLE_WORDS)?;
    let entries = &tables[MARGIN_WORDS..tables.len() - MARGIN_WORDS];
    let (start, last) = (*entries.iter().min()?, *entries.iter().max()?);
    let code = memory.bytes(start, (last - start + LAST_TEMPLATE_BYTES) as usize).ok()?;
    Some((start, reachable_sites(&code, entries.iter().map(|entry| entry - start).collect())))
}

/// Whether a thread that is stopped at such a site calls a method that has been compiled.
pub(crate) fn enters_compiled_method(thread: &Tracee) -> Option<bool> {
    /// `mov [rbp - 16], r13; jmp [rbx + ..]` has the method in this register. Its compiled code is in the field before its entry.
    const RBX: usize = 5;
    let (registers, memory) = (thread.registers().ok()?, thread.memory());
    let [0xff, 0x63, entry] = memory.get::<[u8; 3]>(registers.instruction_pointer() + 4).ok()? else {
        return None;
    };
    Some(memory.get::<u64>(registers.0[RBX].wrapping_add(entry.into()).wrapping_sub(8)).ok()? != 0)
}

/// There is data between the bytecodes, so this follows the flow of control from their `entries`.
#[cfg(target_arch = "x86_64")]
fn reachable_sites(code: &[u8], mut entries: Vec<u64>) -> Vec<Site> {
    use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic, Register};
    // These hold the stack, the bytecode and the local variables. A scale of 8 is for the JVM's own tables.
    let is_in_object = |it: &Instruction| {
        it.memory_index() != Register::None
            && it.memory_index_scale() < 8
            && it.mnemonic() != Mnemonic::Lea
            && it.mnemonic() != Mnemonic::Nop
            && ![Register::RSP, Register::RBP, Register::R13, Register::R14].contains(&it.memory_base())
    };
    let enters_method = |it: &Instruction| it.is_jmp_near_indirect() && it.memory_base() == Register::RBX;
    let (mut is_seen, mut sites) = (vec![false; code.len()], Vec::new());
    while let Some(entry) = entries.pop() {
        if is_seen.get(entry as usize) != Some(&false) {
            continue;
        }
        let mut previous = None;
        for it in Decoder::with_ip(64, &code[entry as usize..], entry, DecoderOptions::NONE) {
            if std::mem::replace(&mut is_seen[it.ip() as usize], true)
                || it.is_invalid()
                || it.is_privileged()
            {
                break;
            }
            let is_site =
                |before: &Instruction| before.has_lock_prefix() || is_in_object(before) || enters_method(&it);
            sites.extend(previous.replace(it).filter(is_site).map(|before| Site::new(code, 0, &before)));
            let flow = it.flow_control();
            if matches!(flow, FlowControl::ConditionalBranch | FlowControl::UnconditionalBranch) {
                entries.push(it.near_branch_target());
            }
            if !matches!(
                flow,
                FlowControl::Next
                    | FlowControl::ConditionalBranch
                    | FlowControl::Call
                    | FlowControl::IndirectCall
            ) {
                break;
            }
        }
    }
    sites
}

#[cfg(not(target_arch = "x86_64"))]
fn reachable_sites(_code: &[u8], _entries: Vec<u64>) -> Vec<Site> {
    Vec::new()
}
