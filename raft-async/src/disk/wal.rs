//! The log file format: segments of chained frames, and their recovery after a crash.
//!
//! ```text
//!   segment = header │ frame │ frame │ …          named `log-00000001`, `log-00000002`, …
//!   header  = magic │ CRC-32 │ number │ base position │ first index │ chain
//!   frame   = length │ CRC-32 │ chain │ durable position │ index │ term │ command
//! ```
//!
//! A *position* counts bytes from the start of the first segment, as if all segments were one file. The *chain* of a
//! frame is the CRC of the previous frame, so frames are valid only in the order in which they were written. An intact
//! frame of an earlier, removed tail does not fit the new frames. Each frame contains the position up to which the log was
//! *durable* when its batch was written.
//!
//! This distinguishes a torn tail from corruption. A crash damages only data that was not durable. If no later frame states
//! that a damaged frame was durable, it is a torn tail: it was never acknowledged, and it is cut. Otherwise durable data is
//! lost, and the server refuses to start. (Damage to the last batch looks like a torn write, because no frame follows.)
//!
//! The front of the log is removed once a snapshot covers it (§7). So the first segment may begin at any entry up to the
//! one after the snapshot.
//!
//! Invariants: recovery is a pure function that returns a log or an error for any bytes; a new segment is created only when
//! all earlier ones are durable, so its existence proves that, too.
//! Not here: files and syncs (`storage.rs`).

use crate::codec::{Fields, MAX_ENTRY_BYTES, Malformed, Put, Reader, crc32};
use crate::entries::{Base, Entry, SPARE_ENTRIES};
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::types::Index;
use crc32fast::Hasher;
use std::sync::LazyLock;

mod rereader;

pub(crate) use rereader::Rereader;

/// Length of a segment's header.
pub const SEGMENT_HEADER_BYTES: usize = 36;

/// Length of a frame up to its payload.
pub const FRAME_HEADER_BYTES: usize = 20;

const MAGIC: u32 = 0x4753_5452;
const MIN_PAYLOAD_BYTES: usize = 8 + 8 + 1;
const MAX_PAYLOAD_BYTES: usize = 8 + MAX_ENTRY_BYTES;

/// Used to estimate the number of entries in a segment.
const TYPICAL_FRAME_BYTES: usize = 72;

/// The name of segment number `number`.
pub fn segment_name(number: u64) -> String {
    // Padding by `format!` takes three times the instructions.
    let digits = number.to_string();
    let zeros = "00000000".get(digits.len()..).unwrap_or_default();

    ["log-", zeros, &digits].concat()
}

/// The inverse of [`segment_name`].
pub fn segment_number(name: &str) -> Option<u64> {
    let digits = name.strip_prefix("log-")?;
    (digits.len() >= 8 && digits.bytes().all(|b| b.is_ascii_digit())).then(|| digits.parse().ok())?
}

/// Header of a segment: how it continues the previous one.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct SegmentHeader {
    /// Its number, as in its name.
    pub number: u64,
    /// The position of its first byte.
    pub base: u64,
    /// The index of its first entry.
    pub first: Index,
    /// The CRC of the last frame before it.
    pub chain: u32,
}

impl SegmentHeader {
    /// The header of the first segment of an empty log.
    pub const FIRST: Self = Self { number: 1, base: 0, first: Index(1), chain: 0 };

    /// Appends its bytes to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let start = out.len();
        out.put_u32(MAGIC);
        out.put_u32(0);
        out.put_u64(self.number);
        out.put_u64(self.base);
        out.put_u64(self.first.0);
        out.put_u32(self.chain);
        let checksum = crc32(&out[start + 8..]);
        out[start + 4..start + 8].copy_from_slice(&checksum.to_le_bytes());
    }

    fn decode(segment: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader(segment.get(..SEGMENT_HEADER_BYTES).ok_or(Malformed)?);
        let (magic, checksum) = (r.u32()?, r.u32()?);
        if magic != MAGIC || crc32(r.0) != checksum {
            return Err(Malformed);
        }
        Ok(Self { number: r.u64()?, base: r.u64()?, first: Index(r.u64()?), chain: r.u32()? })
    }

    /// Whether this may be the first segment: all entries before it are covered by a snapshot up to `covered`.
    fn follows_snapshot(&self, number: u64, covered: Index) -> bool {
        self.number == number && self.first > Index(1) && self.first <= covered.next()
    }
}

/// Appends a frame to `out`, and returns its CRC, which is the chain of the next frame. `durable` is the position up to
/// which the log was durable when the frame's batch was encoded.
pub(crate) fn encode_frame(out: &mut Vec<u8>, chain: u32, durable: u64, index: Index, entry: &Entry) -> u32 {
    let mut frame = Fields::new();
    frame.put(&[0; 8]);
    frame.put_u32(chain);
    frame.put_u64(durable);
    frame.put_u64(index.0);
    frame.put_entry(entry);
    let (front, rest) = frame.bytes_mut().split_at_mut(8);
    let length = (front.len() + rest.len() - FRAME_HEADER_BYTES) as u32;
    let checksum = frame_checksum(length, rest);
    front[..4].copy_from_slice(&length.to_le_bytes());
    front[4..].copy_from_slice(&checksum.to_le_bytes());
    out.put(frame.bytes());
    checksum
}

/// Covers the length, too: otherwise a torn length could select a shorter valid frame.
fn frame_checksum(length: u32, after_checksum: &[u8]) -> u32 {
    // One hasher per payload length. Cloning it avoids the detection of processor features.
    static BLANK: LazyLock<Vec<Hasher>> =
        LazyLock::new(|| (0..=MAX_PAYLOAD_BYTES as u32).map(Hasher::new_with_initial).collect());
    let mut hasher = BLANK[length as usize].clone();
    hasher.update(after_checksum);
    hasher.finalize()
}

/// A decoded frame.
struct Frame {
    checksum: u32,
    intact: bool,
    chain: u32,
    durable: u64,
    index: Index,
    entry: Entry,
    bytes: usize,
}

/// Reads the frame at the front of `bytes`. A frame that does not match its checksum is returned with `intact: false`.
fn read_frame(bytes: &[u8]) -> Result<Frame, Malformed> {
    let mut header = Reader(Reader(bytes).chunk::<FRAME_HEADER_BYTES>()?);
    let (length, checksum) = (header.u32()?, header.u32()?);
    let (chain, durable) = (header.u32()?, header.u64()?);
    if !(MIN_PAYLOAD_BYTES..=MAX_PAYLOAD_BYTES).contains(&(length as usize)) {
        return Err(Malformed);
    }
    let total = FRAME_HEADER_BYTES + length as usize;
    let intact = frame_checksum(length, bytes.get(8..total).ok_or(Malformed)?) == checksum;
    let mut r = Reader(&bytes[FRAME_HEADER_BYTES..total]);
    let (index, entry) = (Index(r.u64()?), r.entry()?);
    r.end()?;
    Ok(Frame { checksum, intact, chain, durable, index, entry, bytes: total })
}

/// Location of an entry's frame.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct Place {
    /// Position of the segment, from 0.
    pub segment: u32,
    /// Offset in the segment.
    pub offset: u32,
    /// Length of the frame.
    pub len: u32,
    /// The frame's CRC: the chain of the next one.
    pub chain: u32,
}

impl Place {
    /// The offset after the frame.
    pub fn end(&self) -> u32 {
        self.offset + self.len
    }
}

/// The contents of a segment.
#[derive(Copy, Clone, Debug)]
pub struct SegmentBytes<'a> {
    /// The number in its name.
    pub number: u64,
    /// All its bytes.
    pub bytes: &'a [u8],
}

/// A recovered log.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Recovered {
    /// The last entry before its first segment.
    pub before: Index,
    /// The entries after it.
    pub entries: Vec<Entry>,
    /// The location of each entry.
    pub(crate) places: Vec<Place>,
    /// Its segments, in order.
    pub segments: Vec<SegmentHeader>,
    /// If the last segment has a torn tail: its length without it.
    pub cut: Option<u64>,
    /// The number of a last segment without a complete header, which must be removed.
    pub headerless: Option<u64>,
    /// The highest position that is known to be durable. Later data may exist only in the page cache.
    pub known_durable: u64,
}

impl Recovered {
    /// The index of the next entry.
    fn next(&self) -> Index {
        self.before.plus(self.entries.len() as u64).next()
    }

    /// The entries after the snapshot that ends with `base`. `None` if the files do not continue it: they end before it, or
    /// hold another entry there. A server that restarts while it installs a snapshot finds such files.
    pub fn after(&self, base: Base) -> Option<&[Entry]> {
        let covered = base.last.index.0.checked_sub(self.before.0)? as usize;
        let last = covered.checked_sub(1).map(|at| self.entries.get(at).map(|entry| entry.term));
        if last.is_none_or(|term| term == Some(base.last.term)) { self.entries.get(covered..) } else { None }
    }
}

fn proof_of_durability(durable: u64) -> String {
    if durable == u64::MAX {
        "a later segment follows, so this one was durable".to_owned()
    } else {
        format!("the log was durable up to {durable}")
    }
}

/// Durable data is damaged or missing. The server must not start: it would vote as if the lost entries had never
/// existed.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Corrupt {
    /// A frame that was durable is damaged.
    #[error("segment {segment}: damaged frame at byte {offset} (position {position}; {})", proof_of_durability(*.durable))]
    DurableFrame {
        /// Number of the segment.
        segment: u64,
        /// The frame's first byte in it.
        offset: u64,
        /// The frame's position.
        position: u64,
        /// The position up to which the log was durable. `u64::MAX` if a later segment shows that all of this one was.
        durable: u64,
    },
    /// The header of a segment with durable frames is damaged.
    #[error("segment {segment}: damaged header before durable frames")]
    DurableHeader {
        /// Number of the segment.
        segment: u64,
    },
    /// A segment does not continue the previous one.
    #[error("segment {segment}: begins at position {found}, expected {expected}")]
    Gap {
        /// Number of the segment.
        segment: u64,
        /// The end of the previous segment.
        expected: u64,
        /// The position in its header.
        found: u64,
    },
}

/// Reads a log from its segments, which must be in the order of their numbers. Entries up to `covered` may be missing,
/// because a snapshot covers them.
///
/// # Errors
/// [`Corrupt`] if durable data is damaged or missing.
pub fn recover(
    segments: &[SegmentBytes<'_>],
    covered: Index,
    planted: Planted,
) -> Result<Recovered, Corrupt> {
    let mut log = Recovered::default();
    let bytes: usize = segments.iter().map(|segment| segment.bytes.len()).sum();
    // Capacity for the entries that follow after the boot.
    log.entries.reserve(bytes / TYPICAL_FRAME_BYTES + SPARE_ENTRIES);
    log.places.reserve(bytes / TYPICAL_FRAME_BYTES + SPARE_ENTRIES);
    recover_rest(&mut log, segments, covered, planted)?;
    Ok(log)
}

/// Continues after the end of `log`, which was read from the front of the same segments.
fn recover_rest(
    log: &mut Recovered,
    segments: &[SegmentBytes<'_>],
    covered: Index,
    planted: Planted,
) -> Result<(), Corrupt> {
    let last = log.places.last().copied();
    let first = last.map_or(0, |place| place.segment as usize);
    let mut chain = last.map_or(SegmentHeader::FIRST.chain, |place| place.chain);
    let mut end = last.map_or(0, |_| log.segments[first].base);

    for (i, segment) in segments.iter().enumerate().skip(first) {
        let is_last = i + 1 == segments.len();
        let bytes = segment.bytes;
        let mut offset = match last {
            Some(place) if i == first => place.end() as usize,
            _ => SEGMENT_HEADER_BYTES,
        };
        if offset == SEGMENT_HEADER_BYTES {
            let expected = SegmentHeader { number: segment.number, base: end, first: log.next(), chain };
            match SegmentHeader::decode(bytes) {
                Ok(header) if header == expected => log.segments.push(header),
                Ok(header) if i == 0 && header.follows_snapshot(segment.number, covered) => {
                    (end, chain, log.before) = (header.base, header.chain, header.first.prev());
                    log.segments.push(header);
                }
                Ok(header) => {
                    return Err(Corrupt::Gap { segment: segment.number, expected: end, found: header.base });
                }
                Err(Malformed) if is_last && highest_durable(bytes) <= end => {
                    log.headerless = Some(segment.number);
                    return Ok(());
                }
                Err(Malformed) => return Err(Corrupt::DurableHeader { segment: segment.number }),
            }
        }
        while offset < bytes.len() {
            let Some(frame) = next_frame(&bytes[offset..], chain, log.next(), planted) else {
                let position = end + offset as u64;
                let durable = if is_last { highest_durable(&bytes[offset + 1..]) } else { u64::MAX };
                if durable > position {
                    let (segment, offset) = (segment.number, offset as u64);
                    return Err(Corrupt::DurableFrame { segment, offset, position, durable });
                }
                log.cut = Some(offset as u64);
                return Ok(());
            };
            chain = frame.checksum;
            log.known_durable = log.known_durable.max(frame.durable);
            log.entries.push(frame.entry);
            log.places.push(Place {
                segment: i as u32,
                offset: offset as u32,
                len: frame.bytes as u32,
                chain,
            });
            offset += frame.bytes;
        }
        end += bytes.len() as u64;
    }
    Ok(())
}

/// The frame at the front of `bytes`, if it is valid and continues the log.
fn next_frame(bytes: &[u8], chain: u32, index: Index, planted: Planted) -> Option<Frame> {
    let frame = read_frame(bytes).ok()?;
    let good = (frame.intact || planted.has(Mutant::WalNoCrc))
        && (frame.chain == chain || planted.has(Mutant::WalNoChain))
        && frame.index == index;
    good.then_some(frame)
}

/// The highest durable position in the intact frames of `bytes`. A damaged frame precedes them, so their offsets are not
/// known, and every offset is tried.
fn highest_durable(bytes: &[u8]) -> u64 {
    let mut highest = 0;
    let mut offset = 0;
    while offset + FRAME_HEADER_BYTES < bytes.len() {
        match read_frame(&bytes[offset..]) {
            Ok(frame) if frame.intact => {
                highest = highest.max(frame.durable);
                offset += frame.bytes;
            }
            _ => offset += 1,
        }
    }
    highest
}

#[cfg(test)]
mod tests;
