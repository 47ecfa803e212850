//! The line tables of CPython's code objects.

/// The distance from the first line of a function to the line of the instruction at the byte `offset`.
pub(super) fn distance(minor: u64, table: &[u8], offset: i64) -> i64 {
    /// The change of a range that belongs to no line, in 3.10.
    const NO_LINE: i8 = -128;
    let pairs = table.as_chunks().0.iter().map(|[bytes, change]: &[u8; 2]| (*bytes, change.cast_signed()));
    // The length of each range of instructions, and the change of the line at its start.
    let ranges: Vec<(u8, i64)> = match minor {
        ..=9 => pairs.flat_map(|(bytes, change)| [(bytes, 0), (0, change.into())]).collect(),
        10 => {
            pairs.map(|(bytes, change)| (bytes, if change == NO_LINE { 0 } else { change.into() })).collect()
        }
        _ => table.chunk_by(|_, next| next & 0x80 == 0).map(location).collect(),
    };
    let (mut start, mut distance) = (0, 0);
    for (bytes, change) in ranges {
        if start > offset {
            break;
        }
        start += i64::from(bytes);
        distance += change;
    }
    distance
}

/// An entry of 3.11 and later. Its first byte has its form and its number of instructions.
fn location(entry: &[u8]) -> (u8, i64) {
    let change = match entry[0] >> 3 & 15 {
        form @ 10..=12 => i64::from(form - 10),
        13 | 14 => signed_varint(&entry[1..]),
        _ => 0,
    };
    (2 * ((entry[0] & 7) + 1), change)
}

fn signed_varint(bytes: &[u8]) -> i64 {
    let mut value = 0;
    for (byte, shift) in bytes.iter().zip((0..32).step_by(6)) {
        value |= i64::from(byte & 63) << shift;
        if byte & 64 == 0 {
            break;
        }
    }
    if value & 1 == 0 { value >> 1 } else { -(value >> 1) }
}
