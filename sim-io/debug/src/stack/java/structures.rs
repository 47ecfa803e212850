//! The tables in which HotSpot describes its own structures, and its compressed numbers.

use sim_ordered::OrderedMap;

use crate::binary::registers::ReadWord;

const MAX_ENTRIES: u64 = 4_096;
const MAX_NAME_BYTES: u64 = 200;

/// By `Type::field`, the offset of a field or the address of a static one. By `Type`, its size.
#[derive(Clone)]
pub(crate) struct Structures(pub(super) OrderedMap<String, u64>);

impl Structures {
    /// From the addresses of `gHotSpotVMStructs` and `gHotSpotVMTypes`.
    pub(crate) fn read(fields: u64, types: u64, read: ReadWord) -> Option<Self> {
        let word = |table: u64, index: u64| read(table.wrapping_add(8 * index));
        let name = |address: Option<u64>| text(address?, MAX_NAME_BYTES, read);
        let (fields, types) = (read(fields)?, read(types)?);
        let field = |entry| {
            let [owner, own, _, _, offset, address] =
                [0, 1, 2, 3, 4, 5].map(|at| word(fields, 6 * entry + at));
            Some((format!("{}::{}", name(owner)?, name(own)?), offset? | address?))
        };
        let size = |entry| name(word(types, 5 * entry)).zip(word(types, 5 * entry + 4));
        Some(Self((0..MAX_ENTRIES).map_while(field).chain((0..MAX_ENTRIES).map_while(size)).collect()))
    }
}

/// At most `len` bytes, up to a zero. `None` if there are none.
pub(super) fn text(address: u64, len: u64, read: ReadWord) -> Option<String> {
    let words = (0..).step_by(8).map_while(|at| read(address.wrapping_add(at)));
    let bytes = words.flat_map(u64::to_le_bytes).take(len.min(MAX_NAME_BYTES) as usize);
    let bytes: Vec<u8> = bytes.take_while(|byte| *byte != 0).collect();
    (!bytes.is_empty()).then(|| String::from_utf8_lossy_owned(bytes))
}

/// Reads the encoding UNSIGNED5.
pub(super) struct Numbers<'a> {
    pub(super) read: ReadWord<'a>,
    pub(super) address: u64,
    /// From JDK 20 on, no byte of a number is zero.
    pub(super) excludes_zero: bool,
}

impl Numbers<'_> {
    pub(super) fn byte(&mut self) -> Option<u8> {
        let byte = (self.read)(self.address)? as u8;
        self.address = self.address.wrapping_add(1);
        Some(byte)
    }

    pub(super) fn unsigned(&mut self) -> Option<u64> {
        const FIRST_CONTINUED: u8 = 192;
        let mut sum = 0;
        for shift in [0, 6, 12, 18, 24] {
            let byte = self.byte()?;
            sum += u64::from(byte.checked_sub(self.excludes_zero.into())?) << shift;
            if byte < FIRST_CONTINUED {
                break;
            }
        }
        Some(sum)
    }

    pub(super) fn signed(&mut self) -> Option<i64> {
        self.unsigned().map(u64::cast_signed).map(|number| number >> 1 ^ -(number & 1))
    }
}
