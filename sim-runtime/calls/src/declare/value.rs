//! Values to be stored.

use std::fmt;

use crate::random::Random;

/// Within a sector of a disk, across two or three, and across two pages.
pub const SIZES_BYTES: [usize; 5] = [20, 100, 600, 1_500, 5_000];

/// An argument of a call.
pub(super) struct Size(pub(super) usize);

impl fmt::Debug for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0)
    }
}

/// `size` bytes: `label`, and letters that follow from both. They do not repeat, so that no compression hides the size, and no sector
/// can stand for another.
pub fn text(label: &str, size: usize) -> String {
    let mut random =
        Random::new(label.bytes().fold(size as u64, |seed, byte| seed.wrapping_mul(257) ^ u64::from(byte)));

    let mut bytes = format!("{label} ").into_bytes();
    while bytes.len() < size {
        // Eight letters from `a` to `p`.
        let word = (random.below(usize::MAX) as u64 & 0x0f0f_0f0f_0f0f_0f0f) + 0x6161_6161_6161_6161;
        bytes.extend_from_slice(&word.to_le_bytes());
    }
    bytes.truncate(size);
    String::from_utf8(bytes).expect("labels are ASCII")
}
