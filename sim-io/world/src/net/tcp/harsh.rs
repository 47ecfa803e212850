//! The faults `short_reads` and `short_writes`: bytes that arrive in pieces, and send buffers that are full early.
//!
//! Neither changes the result of a call alone. A read is short because the rest has not arrived, and a write because the buffer stays
//! full until an acknowledgement arrives. So readiness agrees with the calls, and an edge follows each short one.
//!
//! Invariants: a stall ends without the help of the receiving program, and at the latest with its fault; a write is never refused while
//! all earlier bytes are acknowledged.
//! Not here: the short calls that the configuration causes at any time (`ShortIo` in `half_stream.rs`).

use sim_runtime::Handle;
use sim_runtime::condition::Sample;
use sim_runtime::device::DeviceApi;

use super::connection::{CLIENT, Connection, Outside, SERVER};
use super::{PARTIAL_READ, PARTIAL_WRITE, Tcp};
use crate::moments::Fate;
use crate::net::LinkFault;
use crate::records::WriteCut;

/// With nothing unacknowledged, Linux takes this much however short it is of memory: the minimum of `net.ipv4.tcp_wmem`.
const CERTAIN_BYTES: usize = 4_096;
/// Code that resumes a write wrongly may need several stalls within one message.
const STALLS_IN_A_ROW: u8 = 3;
/// After these, a writer is spared for so many times as long as they took. So it keeps two thirds of its throughput.
const RESPITE_FACTOR: u64 = 2;
/// A header can be incomplete twice. Each further piece costs a wakeup of the reader.
const MOST_CUTS: u64 = 2;

/// The times at which a fault has kept a send buffer full.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// The buffer is full until the bytes before this place are acknowledged.
    pub(super) full_until: u64,
    /// The beginning of a stall whose duration is not counted yet.
    since_ns: Option<u64>,
    count: u8,
    total_ns: u64,
    spared_until_ns: u64,
}

impl Stalls {
    /// Counts the latest stall, if `acked` has ended it.
    #[inline]
    pub(super) fn settle(&mut self, acked: u64, now_ns: u64) {
        let Some(since_ns) = self.since_ns.take_if(|_| acked >= self.full_until) else { return };
        self.count += 1;
        self.total_ns += now_ns - since_ns;

        if self.count == STALLS_IN_A_ROW {
            *self = Self { spared_until_ns: now_ns + RESPITE_FACTOR * self.total_ns, ..Self::default() };
        }
    }
}

/// A place at which to cut `len` bytes, from 1 to `len - 1`. Headers and terminators are short, so most cuts are near an end.
fn cut(sample: Sample, len: u64) -> u64 {
    let up_to = |most: u64| sample.split(0).range(1, most.min(len - 1));
    match sample.range(0, 7) {
        0 | 1 => up_to(4),
        2 | 3 => up_to(32),
        4 | 5 => len - up_to(4),
        _ => up_to(len),
    }
}

impl Connection {
    /// How many of the bytes that fit a write of `side` takes, if it does not block. If that is fewer, the buffer is full after it.
    #[inline]
    pub(super) fn accepted(&mut self, side: usize, fits: usize, out: &mut Outside<'_>) -> usize {
        if fits > 0 && out.net.links.has_harsh_streams() { self.stall(side, fits, out) } else { fits }
    }

    #[cold]
    fn stall(&mut self, side: usize, fits: usize, out: &mut Outside<'_>) -> usize {
        let chance = |fault: &LinkFault| match *fault {
            LinkFault::ShortWrites { per_million } => Some(per_million),
            _ => None,
        };
        let Some(per_million) = out.net.links.faults(self.way(side)).filter_map(chance).max() else {
            return fits;
        };

        let (key, now_ns) = (self.field_key(side), out.world.now_ns());
        let half = &mut self.sides[side].half;
        half.stalls.settle(half.acked, now_ns);
        let held = half.unacknowledged();
        let certain = if held == 0 { CERTAIN_BYTES } else { 0 };
        if fits <= certain || now_ns < half.stalls.spared_until_ns {
            return fits;
        }

        // The writes of one instant differ in what they follow.
        let sample = out.world.sample(PARTIAL_WRITE, key).split(1).split(held);
        let optional = (fits - certain) as u64;
        let takes_part = optional > 1 && sample.split(0).chance(500_000);
        let count = certain + if takes_part { cut(sample.split(1), optional) as usize } else { 0 };
        let full_until = half.written + count as u64;
        // Bytes beyond the window are acknowledged only when the peer reads, and it may be waiting for this write.
        if !sample.chance(per_million) || full_until > half.window_end {
            return fits;
        }

        (half.stalls.full_until, half.stalls.since_ns) = (full_until, Some(now_ns));
        out.kernel.counts.writes_cut += u64::from(count > 0);
        out.kernel.counts.writes_refused += u64::from(count == 0);
        let record = WriteCut { to: self.way(side).1, taken: count as u64, fitting: fits as u64 };
        out.world.emit_for(self.sides[side].end.owner, record);
        // Otherwise a refusal, which moves no byte, would not be noticed, and its end would be no edge.
        if let Some(socket) = &mut self.sides[side].end.socket {
            socket.note_new_settings();
        }
        count
    }

    /// Puts the places from `begin` to `end` on their way, perhaps in pieces that arrive one after the other.
    #[cold]
    pub(super) fn launch_in_pieces(
        &mut self,
        side: usize,
        (mut begin, end): (u64, u64),
        fate: Fate,
        out: &mut Outside<'_>,
    ) {
        let Some(sample) = self.draw_pieces(side, (begin, end), out) else {
            return self.launch_piece(side, (begin, end), fate, 0, out);
        };
        out.kernel.counts.flights_split += 1;

        let longest_gap_ns = (out.net.config.latency_max_us * 1_000 / 2).max(1);
        let gap_ns = sample.split(0).range(1, longest_gap_ns);
        let mut gap_before_ns = 0;
        for nth in 1..=sample.split(1).range(1, MOST_CUTS) {
            if end - begin < 2 {
                break;
            }
            let middle = begin + cut(sample.split(1 + nth), end - begin);
            self.launch_piece(side, (begin, middle), fate, gap_before_ns, out);
            (begin, gap_before_ns) = (middle, gap_ns);
        }
        self.launch_piece(side, (begin, end), fate, gap_ns, out);
    }

    /// The sample that decides the pieces of a flight; `None` if it stays whole.
    fn draw_pieces(&self, side: usize, (begin, end): (u64, u64), out: &Outside<'_>) -> Option<Sample> {
        let chance = |fault: &LinkFault| match *fault {
            LinkFault::ShortReads { per_million } => Some(per_million),
            _ => None,
        };
        let per_million = out.net.links.faults(self.way(side)).filter_map(chance).max()?;

        let half = &self.sides[side].half;
        // Each gap delays all that follows, so the gaps of a busy stream would add up without this limit.
        let is_behind = half.last_arrival_ns > out.world.now_ns() + out.net.config.latency_max_us * 1_000;
        if begin == 0 || end - begin < 2 || half.hole || is_behind {
            return None;
        }

        let ahead = begin.saturating_sub(half.delivered);
        let sample = out.world.sample(PARTIAL_READ, self.field_key(side)).split(1).split(ahead);
        sample.chance(per_million).then_some(sample)
    }
}

impl Tcp {
    /// Ends the stalls on links that no longer have the fault. An acknowledgement from a peer that is down would never do so.
    pub(crate) fn end_stalls(&self, world: &Handle) {
        self.for_each(world, |connection, out| {
            for side in [CLIENT, SERVER] {
                let is_stalling = |fault: &LinkFault| matches!(fault, LinkFault::ShortWrites { .. });
                if out.net.links.faults(connection.way(side)).any(is_stalling) {
                    continue;
                }

                let own = &mut connection.sides[side];
                let stalls = std::mem::take(&mut own.half.stalls);
                if own.half.acked < stalls.full_until {
                    own.end.write_waiting.move_to(&mut out.kernel.woken);
                    own.end.socket.iter_mut().for_each(|socket| socket.note_new_settings());
                }
            }
        });
    }
}
