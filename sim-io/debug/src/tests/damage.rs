//! Damaged binaries and stacks give a bounded result.

use std::fs;

use sim_process::inspect::Mapping;
use sim_runtime::rng::hash_bytes;
use test_needs::needs;
use test_support::quick_or_full;

use super::Program;
use crate::binary::Binary;
use crate::binary::elf::Elf;
use crate::binary::registers::Registers;
use crate::bytes::u64_at;
use crate::stack::walk::{Space, walk};

const BASE: u64 = 0x5000_0000;

/// The whole file is code, and all other memory is random. Most words are addresses of its functions.
struct RandomSpace {
    seed: u64,
    binary: Binary,
    mapping: Mapping,
    text: [u64; 2],
}

impl Space for RandomSpace {
    fn word(&self, address: u64) -> Option<u64> {
        let random = hash_bytes(self.seed, &address.to_le_bytes());
        match random % 32 {
            0 => None,
            1 => Some(random),
            2 => Some(u64::MAX - (random >> 60)),
            3 => Some(u64::from_le_bytes(*b"\xb8\x0f\0\0\0\x0f\x05\0")),
            4..8 => Some(address.wrapping_add(random >> 56)),
            _ => Some(BASE + self.text[0] + (random >> 8) % self.text[1]),
        }
    }

    fn code_at(&self, address: u64) -> Option<&Mapping> {
        Some(&self.mapping).filter(|mapping| mapping.range.contains(&address))
    }

    fn with_binary(&self, _: &Mapping, look: &mut dyn FnMut(&Binary)) {
        look(&self.binary);
    }
}

/// The name, the offset and the length of each section of an intact file, and of its headers.
fn parts(file: &fs::File, bytes: &[u8]) -> Vec<(Vec<u8>, [u64; 2])> {
    let elf = sim_binary::Elf::of(file).unwrap();
    let table = [u64_at(bytes, 40).unwrap(), 64 * elf.sections().count() as u64];
    let named = elf.sections().map(|(name, it)| (name.to_vec(), [it.offset, it.len]));
    named.chain([(b"header".to_vec(), [0, 512]), (b"header".to_vec(), table)]).collect()
}

/// Damages the parts whose names contain one of `words`, in turn.
fn fuzz(program: &Program, words: &[&str], seeds: u64) {
    let intact = fs::read(&program.path).unwrap();
    let mut parts = parts(&fs::File::open(&program.path).unwrap(), &intact);
    let text = parts.iter().find(|(name, _)| *name == b".text").unwrap().1;
    parts.retain(|(name, _)| words.iter().any(|word| String::from_utf8_lossy(name).contains(word)));
    let mut named = 0;
    for seed in 0..seeds {
        let random = |draw: u64| hash_bytes(seed, &draw.to_le_bytes());
        let (mut bytes, [start, len]) = (intact.clone(), parts[seed as usize % parts.len()].1);
        for draw in 0..1 + random(0) % 4 * (1 + len / 200) {
            let at = start + random(draw + 1) % if draw == 0 { len.min(72) } else { len };
            bytes[at as usize] = [0, 0x80, 0xff, random(!draw) as u8][random(!draw) as usize >> 8 & 3];
        }
        fs::write(&program.path, &bytes).unwrap();
        let Some(elf) = Elf::open(&program.path) else { continue };
        _ = elf.debug_path();
        let mapping =
            Mapping { range: BASE..BASE + bytes.len() as u64, path: Some("a".into()), ..Mapping::default() };
        let space = RandomSpace { seed, binary: Binary::new(&elf, None), mapping, text };
        for thread in 0..4_u64 {
            let registers = std::array::from_fn(|number| space.word(thread << 8 | number as u64));
            let stack = walk(&space, Registers(registers));
            assert!(stack.lines().len() <= 33, "seed {seed}");
            assert!(stack.lines().iter().all(|line| line.len() < 4_000 && !line.contains(char::is_control)));
            named += stack.frames.iter().filter(|frame| frame.function.is_some()).count() as u64;
        }
    }
    assert!(named > seeds, "only {named} frames have a name");
}

#[test]
fn a_damaged_program_of_c_and_a_random_stack_give_a_bounded_result() {
    let words = ["header", "debug", "eh_frame", "sym", "str", "build-id"];
    for flags in ["-g -O1", "-g -gz -O1 -fno-asynchronous-unwind-tables"] {
        fuzz(&Program::of_c(flags), &words, quick_or_full(200, 20_000));
    }
}

#[needs(go)]
#[test]
fn so_does_a_damaged_program_of_go() {
    fuzz(&Program::of_go(), &["gopclntab"], quick_or_full(50, 3_000));
}
