//! Hashes: of words, bytes and names. The same on every machine and in every run.
//!
//! With checksums and the conditions of links, they take about 9 % of a Raft seed. Faster ones would change every digest.

/// Mixes two words into one. The mixer behind every field, identity and digest.
///
/// The finaliser of splitmix64 (Steele, Lea, Flood 2014) over `a * odd + b`.
#[inline(always)]
pub const fn mix(a: u64, b: u64) -> u64 {
    let mut z = a.wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(b).wrapping_add(0x9E37_79B9_7F4A_7C15);
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

/// Multiplies to 128 bits and folds: two words at the price of one multiplication.
#[inline]
pub(crate) const fn fold(a: u64, b: u64) -> u64 {
    let product = (a as u128).wrapping_mul(b as u128);
    (product as u64) ^ ((product >> 64) as u64)
}

const HASH: [u64; 4] =
    [0xA076_1D64_78BD_642F, 0xE703_7ED1_A0B4_28DB, 0x8EBC_6AF0_9C88_C6E3, 0x5899_65CC_7537_4CC3];

/// A 64-bit hash of `bytes`; every byte and the length matter. Two lanes, so that the multiplications overlap.
#[inline]
pub fn hash_bytes(seed: u64, bytes: &[u8]) -> u64 {
    match bytes.last_chunk() {
        Some(last) => hash_long(seed, bytes, last),
        None => hash_short(seed, bytes),
    }
}

/// Apart from [`hash_long`], whose loop needs registers to be saved.
#[inline(never)]
fn hash_short(seed: u64, bytes: &[u8]) -> u64 {
    let lanes = Lanes::new(seed, bytes.len());

    if bytes.is_empty() { lanes } else { lanes.with(padded(bytes)) }.finish()
}

#[inline(never)]
fn hash_long(seed: u64, bytes: &[u8], last: &[u8; 32]) -> u64 {
    let mut lanes = Lanes::new(seed, bytes.len());
    let (blocks, rest) = bytes.as_chunks::<32>();
    for block in blocks {
        lanes = lanes.with(words(block));
    }

    // The last 32 bytes, some of them for the second time; the length tells such inputs apart.
    if rest.is_empty() { lanes } else { lanes.with(words(last)) }.finish()
}

/// The state of [`hash_bytes`].
struct Lanes {
    left: u64,
    right: u64,
}

impl Lanes {
    #[inline(always)]
    fn new(seed: u64, len: usize) -> Self {
        let left = mix(seed, len as u64);

        Self { left, right: left ^ HASH[2] }
    }

    #[inline(always)]
    fn with(self, [a, b, c, d]: [u64; 4]) -> Self {
        let Self { left, right } = self;

        Self {
            left: fold(a ^ HASH[0] ^ left, b ^ HASH[1]).wrapping_add(left.rotate_left(23)),
            right: fold(c ^ HASH[2] ^ right, d ^ HASH[3]).wrapping_add(right.rotate_left(29)),
        }
    }

    #[inline(always)]
    fn finish(self) -> u64 {
        mix(self.left, self.right)
    }
}

/// Fewer than 32 bytes, followed by zeros. A copy to a buffer takes 25 instructions more, and half of all inputs are short.
#[inline(always)]
fn padded(bytes: &[u8]) -> [u64; 4] {
    let (whole, rest) = bytes.as_chunks::<8>();
    let last = match bytes.last_chunk() {
        Some(word) => u64::from_le_bytes(*word) >> 8 >> (56 - 8 * rest.len()),
        None => rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
    };

    let word = u64::from_le_bytes;
    match *whole {
        [] => [last, 0, 0, 0],
        [a] => [word(a), last, 0, 0],
        [a, b] => [word(a), word(b), last, 0],
        [a, b, c, ..] => [word(a), word(b), word(c), last],
    }
}

#[inline]
fn words(block: &[u8; 32]) -> [u64; 4] {
    let (words, _) = block.as_chunks::<8>();
    [0, 1, 2, 3].map(|at| u64::from_le_bytes(words[at]))
}

/// A hash of a name that can be computed in a constant.
pub const fn hash_name(name: &str) -> u64 {
    let bytes = name.as_bytes();
    let mut hash = 0xCBF2_9CE4_8422_2325;
    let mut at = 0;
    while at < bytes.len() {
        hash = mix(hash, bytes[at] as u64);
        at += 1;
    }
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_inputs_are_padded_with_zeros() {
        for len in 0..32 {
            let block = std::array::from_fn(|at| if at < len { mix(len as u64, at as u64) as u8 } else { 0 });

            assert_eq!(padded(&block[..len]), words(&block), "{len} bytes");
        }
    }
}
