//! The registers of x86-64, in the order in which gdb expects them on Linux.

use gdbstub::arch::{Arch, Registers};

pub(super) enum X86_64 {}

impl Arch for X86_64 {
    type Usize = u64;
    type Registers = Packet;
    type BreakpointKind = usize;
    type RegId = ();

    fn target_description_xml() -> Option<&'static str> {
        Some(
            r#"<target version="1.0"><architecture>i386:x86-64</architecture><osabi>GNU/Linux</osabi></target>"#,
        )
    }
}

/// The indexes in `user_regs_struct`.
pub(super) const RIP: usize = 16;
pub(super) const RSP: usize = 19;
pub(super) const FS_BASE: usize = 21;
/// `rax`, `rbx`, `rcx`, `rdx`, `rsi`, `rdi`, `rbp`, `rsp`, `r8` to `r15`, `rip`
const GENERAL: [usize; 17] = [10, 5, 11, 12, 13, 14, 4, RSP, 9, 8, 7, 6, 3, 2, 1, 0, RIP];
/// `eflags`, `cs`, `ss`, `ds`, `es`, `fs`, `gs`
const NARROW: [usize; 7] = [18, 17, 20, 23, 24, 25, 26];
/// `orig_rax`, `fs_base`, `gs_base`
const OF_LINUX: [usize; 3] = [15, FS_BASE, 22];

/// The bytes of the answer to `g`.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Packet(Vec<u8>);

impl Packet {
    /// `float` has the layout of `fxsave`.
    pub(super) fn new(general: &[u64], float: &[u8]) -> Option<Self> {
        let float = float.get(..416)?;
        let mut bytes: Vec<u8> = GENERAL.iter().flat_map(|index| general[*index].to_le_bytes()).collect();
        bytes.extend(NARROW.iter().flat_map(|index| (general[*index] as u32).to_le_bytes()));
        bytes.extend(float[32..160].chunks(16).flat_map(|register| &register[..10]));
        // `fxsave` has one bit for each register that is in use, and gdb two bits that are set for an empty one.
        let tags: u16 =
            (0..8).filter(|register| float[4] >> register & 1 == 0).map(|register| 3 << (2 * register)).sum();
        // `fctrl`, `fstat`, `ftag`, `fiseg`, `fioff`, `foseg`, `fooff`, `fop`
        let control = [
            &float[..2],
            &float[2..4],
            &tags.to_le_bytes(),
            &float[12..16],
            &float[8..12],
            &float[20..24],
            &float[16..20],
            &float[6..8],
        ];
        bytes.extend(control.iter().flat_map(|value| value.iter().copied().chain([0; 2]).take(4)));
        // The vector registers, and `mxcsr`.
        bytes.extend(float[160..].iter().chain(&float[24..28]));
        bytes.extend(OF_LINUX.iter().flat_map(|index| general[*index].to_le_bytes()));
        Some(Self(bytes))
    }
}

impl Registers for Packet {
    type ProgramCounter = u64;

    fn pc(&self) -> u64 {
        self.0.as_chunks().0.get(GENERAL.len() - 1).copied().map_or(0, u64::from_le_bytes)
    }

    fn gdb_serialize(&self, write_byte: impl FnMut(Option<u8>)) {
        self.0.iter().copied().map(Some).for_each(write_byte);
    }

    fn gdb_deserialize(&mut self, bytes: &[u8]) -> Result<(), ()> {
        self.0 = bytes.to_vec();
        Ok(())
    }
}
