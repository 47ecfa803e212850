//! Incremental recovery, for oracles that read the log of a running server.

use super::{Corrupt, Recovered, SegmentBytes, TYPICAL_FRAME_BYTES, recover_rest};
use crate::entries::{Base, Entries, SPARE_ENTRIES};
use crate::planted::Planted;
use crate::types::Index;

/// Reads a changing log repeatedly. Each time costs only as much as the new data.
#[derive(Default, Debug)]
pub(crate) struct Rereader {
    /// The contents at the last call, by segment number.
    seen: Vec<(u64, Vec<u8>)>,
    /// The log in them, up to the first damage.
    pub(super) log: Recovered,
}

impl Rereader {
    /// As [`recover`], for a snapshot that ends with `base`. Updates `entries`, the result of the last call: the log after
    /// the snapshot, up to the first damage.
    ///
    /// # Errors
    /// As [`recover`].
    pub(crate) fn recover(
        &mut self,
        segments: &[SegmentBytes<'_>],
        base: Base,
        entries: &mut Entries,
    ) -> Result<(), Corrupt> {
        if self.log.before > base.last.index {
            self.seen.clear();
        }
        let kept = self.keep_common_prefix(segments);
        if kept == 0 {
            self.log.before = Index::ZERO;
            self.log.entries.reserve(SPARE_ENTRIES);
            self.log.places.reserve(SPARE_ENTRIES);
        }
        let outcome = recover_rest(&mut self.log, segments, base.last.index, Planted::NONE);
        let unchanged = self.log.before.plus(kept as u64);
        if entries.base() != base || unchanged < base.last.index || unchanged > entries.last().index {
            *entries = Entries::after(base, []);
        }
        let after = self.log.after(base).unwrap_or_default();
        let known = unchanged.min(entries.last().index).0.saturating_sub(base.last.index.0) as usize;
        entries.truncate(base.last.index.plus(known as u64).next());
        entries.extend(after[known.min(after.len())..].iter().copied());
        outcome
    }

    /// Removes all entries after the common prefix of the old and the new contents.
    fn keep_common_prefix(&mut self, segments: &[SegmentBytes<'_>]) -> usize {
        self.seen.truncate(segments.len());
        let (mut same_segments, mut same_bytes) = (0, 0);
        for (i, segment) in segments.iter().enumerate() {
            if self.seen.len() <= i {
                let room = SPARE_ENTRIES * TYPICAL_FRAME_BYTES;
                self.seen.push((segment.number, Vec::with_capacity(room)));
            }
            let (number, seen) = &mut self.seen[i];
            let same = if *number == segment.number { common_prefix(seen, segment.bytes) } else { 0 };
            let whole = same == seen.len() && same == segment.bytes.len();
            if same_segments == i {
                (same_segments, same_bytes) = if whole { (i + 1, 0) } else { (i, same) };
            }
            *number = segment.number;
            seen.truncate(same);
            seen.extend_from_slice(&segment.bytes[same..]);
        }
        let log = &mut self.log;
        let front = (same_segments, same_bytes);
        let kept = log.places.partition_point(|place| {
            let (segment, end) = (place.segment as usize, place.end() as usize);
            segment < front.0 || segment == front.0 && end <= front.1
        });
        log.entries.truncate(kept);
        log.places.truncate(kept);
        log.segments.truncate(log.places.last().map_or(0, |place| place.segment as usize + 1));
        (log.cut, log.headerless) = (None, None);
        kept
    }
}

/// Length of the common prefix.
fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let shorter = a.len().min(b.len());
    if a[..shorter] == b[..shorter] {
        return shorter;
    }
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}
