//! Finds `rdrand` and `rdseed` in an ELF file.
//!
//! Their bytes also occur within other instructions, and in tables among the code. So a match counts only if decoding from far
//! before it comes to an instruction there, and either the code after it tests the carry, as users of the instruction should, or it is in
//! a long sequence of valid instructions.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use sim_binary::Header;

use super::Instruction;
use crate::native::code::{ByFile, IS_DECODED};

const OPCODE: [u8; 2] = [0x0f, 0xc7];
/// Decoding from a wrong start finds the true boundaries well within so many bytes.
const CONTEXT_BYTES: usize = 128;
const CHUNK_BYTES: usize = 1 << 18;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Site {
    pub(super) offset: u64,
    /// Its address less that of the entry point, modulo 2^64.
    pub(super) from_entry: u64,
    pub(super) instruction: Instruction,
}

pub(super) fn sites_of(file: &File) -> Arc<[Site]> {
    static KNOWN: ByFile<Arc<[Site]>> = ByFile::new();
    if !IS_DECODED {
        return Arc::default();
    }
    KNOWN.get(file, || code_of(file).unwrap_or_default().iter().flat_map(|code| code.scan(file)).collect())
}

/// A section or segment with instructions.
struct Code {
    offset: u64,
    from_entry: u64,
    len: u64,
}

/// Sections are exact. Without them, a segment can also hold constants.
fn code_of(file: &File) -> Option<Vec<Code>> {
    const EXECUTABLE_SECTION: u64 = 4;
    let header = Header::of(file).filter(|header| header.is_native)?;
    let code =
        |offset, address: u64, len| Code { offset, from_entry: address.wrapping_sub(header.entry), len };
    let mut sections = header.sections(file);
    sections.retain(|section| section.flags & EXECUTABLE_SECTION != 0);
    if !sections.is_empty() {
        return Some(sections.iter().map(|it| code(it.offset, it.address, it.len)).collect());
    }
    let mut segments = header.segments(file);
    segments.retain(|segment| segment.kind == libc::PT_LOAD && segment.flags & libc::PF_X != 0);
    Some(segments.iter().map(|it| code(it.offset, it.address, it.file_bytes)).collect())
}

impl Code {
    fn scan(&self, file: &File) -> Vec<Site> {
        let (mut sites, mut buffer) = (Vec::new(), vec![0; CHUNK_BYTES + 2 * CONTEXT_BYTES]);
        for start in (0..self.len).step_by(CHUNK_BYTES) {
            let before = CONTEXT_BYTES.min(start as usize);
            let first = start - before as u64;
            let room =
                &mut buffer[..(self.len - first).min((before + CHUNK_BYTES + CONTEXT_BYTES) as u64) as usize];
            let Ok(len @ 1..) = file.read_at(room, self.offset.wrapping_add(first)) else { break };
            let bytes = &room[..len];
            let matches = memchr::memmem::find_iter(bytes, &OPCODE)
                .filter(|at| (before..before + CHUNK_BYTES).contains(at));
            sites.extend(matches.filter_map(|at| instruction_around(bytes, at)).map(|(at, instruction)| {
                let at = first + at as u64;
                Site {
                    offset: self.offset.wrapping_add(at),
                    from_entry: self.from_entry.wrapping_add(at),
                    instruction,
                }
            }));
        }
        sites
    }
}

/// The instruction whose opcode is at `at`, and its start.
#[cfg(target_arch = "x86_64")]
fn instruction_around(bytes: &[u8], at: usize) -> Option<(usize, Instruction)> {
    use iced_x86::{Decoder, DecoderOptions, Mnemonic, RflagsBits};
    /// Compilers store the result before they test the carry.
    const MOST_BEFORE_TEST: usize = 8;
    /// Random bytes decode to this many valid instructions less often than to a test of the carry.
    const LONG_SEQUENCE: usize = 40;
    // The operand is a register.
    bytes.get(at + 2).filter(|operand| **operand >= 0xf0)?;
    let first = at.saturating_sub(CONTEXT_BYTES);
    let mut decoded = Decoder::with_ip(64, &bytes[first..], first as u64, DecoderOptions::NONE).into_iter();
    let mut earlier = Vec::new();
    let found = decoded.by_ref().inspect(|it| earlier.push(*it)).find(|it| it.next_ip() > at as u64)?;
    if !matches!(found.mnemonic(), Mnemonic::Rdrand | Mnemonic::Rdseed) || found.len() > 6 {
        return None;
    }
    let later: Vec<_> = decoded.take_while(is_ordinary).take(LONG_SEQUENCE).collect();
    let concerns_carry =
        |it: &iced_x86::Instruction| (it.rflags_read() | it.rflags_modified()) & RflagsBits::CF != 0;
    let test = later.iter().copied().take(MOST_BEFORE_TEST).find(concerns_carry);
    let is_tested = test.is_some_and(|test| test.rflags_read() & RflagsBits::CF != 0);
    // Random bytes rarely give a row of instructions that a program may run.
    let before = earlier.iter().rev().take_while(|it| is_ordinary(it));
    // Zero bytes decode as `add`, and are no evidence of code.
    let valid = before.clone().chain(&later).filter(|it| it.code() != iced_x86::Code::Add_rm8_r8).count();
    let is_code =
        before.count() >= earlier.len().min(MOST_BEFORE_TEST) && (is_tested || valid >= LONG_SEQUENCE);
    let register = found.op0_register();
    let instruction = Instruction {
        register: register.number() as u8,
        result_bytes: register.size() as u8,
        len: found.len() as u8,
    };
    is_code.then_some((found.ip() as usize, instruction))
}

#[cfg(target_arch = "x86_64")]
fn is_ordinary(instruction: &iced_x86::Instruction) -> bool {
    // The entry point of a C program ends with `hlt`.
    !instruction.is_invalid()
        && (!instruction.is_privileged() || instruction.mnemonic() == iced_x86::Mnemonic::Hlt)
}

#[cfg(not(target_arch = "x86_64"))]
fn instruction_around(_bytes: &[u8], _at: usize) -> Option<(usize, Instruction)> {
    None
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;
    use crate::native::memory::create_memory_file;

    const SETC: [u8; 3] = [0x0f, 0x92, 0xc0];

    fn found(parts: &[&[u8]]) -> Option<(usize, Instruction)> {
        let bytes = parts.concat();
        instruction_around(&bytes, memchr::memmem::find(&bytes, &OPCODE).unwrap())
    }

    #[test]
    fn in_short_code_only_an_instruction_whose_carry_is_tested_counts() {
        let rdseed_r9 = [0x49, 0x0f, 0xc7, 0xf9];
        let instruction = Instruction { register: 9, result_bytes: 8, len: 4 };
        assert_eq!(found(&[&[0x90], &rdseed_r9, &SETC]), Some((1, instruction)));
        assert_eq!(Instruction::of_replacement(instruction.replacement()), Some(instruction));
        let (mov_eax, xor_eax, rdpid) = ([0xb8], [0x31, 0xc0], [0xf3, 0x0f, 0xc7, 0xf8]);
        assert_eq!(found(&[&mov_eax, &rdseed_r9, &SETC]), None);
        assert_eq!(found(&[&rdseed_r9, &xor_eax, &SETC]), None);
        assert_eq!(found(&[&rdpid, &SETC]), None);
    }

    #[test]
    fn an_untested_rdrand_is_found_in_code_but_not_in_a_table() {
        let untested = [0x0f, 0xc7, 0xf0, 0x31, 0xd2];
        assert!(found(&[&[0x90; 20], &untested, &[0x90; 20]]).is_some());
        assert_eq!(found(&[&[0; 100], &untested, &[0; 100]]), None);
        let is_taken_for_code = |seed: &u64| {
            let mut table: Vec<_> = (0..=u8::MAX).map(|at| hash_bytes(*seed, &[at]) as u8).collect();
            table[CONTEXT_BYTES..][..untested.len()].copy_from_slice(&untested);
            instruction_around(&table, CONTEXT_BYTES).is_some()
        };
        let wrong = (0..2_000).filter(is_taken_for_code).count();
        assert!(wrong < 10, "{wrong}");
    }

    #[test]
    fn a_site_is_found_once_at_every_distance_from_the_end_of_a_chunk() {
        let file = create_memory_file("code").unwrap();
        for at in CHUNK_BYTES - 8..CHUNK_BYTES + 2 {
            let bytes = [&vec![0x90; at][..], &[0x48, 0x0f, 0xc7, 0xf0], &SETC].concat();
            file.write_all_at(&bytes, 0).unwrap();
            let sites = Code { offset: 0, from_entry: 0, len: bytes.len() as u64 }.scan(&file);
            assert_eq!(sites.iter().map(|site| site.offset).collect::<Vec<_>>(), [at as u64]);
        }
    }

    #[test]
    fn a_damaged_file_has_sites_only_within_it() {
        let intact = std::fs::read("/bin/true").unwrap();
        let (file, mut scanned) = (create_memory_file("program").unwrap(), 0);
        for seed in 0..200 {
            let random = |draw: u8| hash_bytes(seed, &[draw]) as usize;
            let mut bytes = intact.clone();
            // The headers are at both ends.
            for draw in 0..16 {
                let at = (intact.len() - 2_000 + random(draw) % 2_200) % intact.len();
                bytes[at] = random(draw + 16) as u8;
            }
            file.write_all_at(&bytes, 0).unwrap();
            scanned += usize::from(code_of(&file).is_some_and(|code| !code.is_empty()));
            assert!(sites_of(&file).iter().all(|site| site.offset < bytes.len() as u64), "seed {seed}");
        }
        assert!(scanned > 100, "{scanned}");
    }
}
