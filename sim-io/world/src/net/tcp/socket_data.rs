//! The bytes of a `TcpSocket`: sending, receiving, urgent data and counters.
//!
//! Between nodes, a transfer may be cut short at the boundary of a segment. A new edge follows, as if the next segment or
//! acknowledgement had arrived just after the call.

use std::io;
use std::task::Poll;
use std::time::Duration;

use super::connection::{Connection, Outside, Phase};
use super::socket::{Stage, TcpSocket};
use super::socket_end::{TcpState, Urgent};
use crate::net::errors::os_error;
use crate::net::posix::{Change, fail};

/// The payload of a segment on Ethernet.
const SEGMENT_BYTES: usize = 1_448;
/// The send buffer that Linux begins with. A write that fits into it is never cut short.
const INITIAL_BUFFER_BYTES: u64 = 16_384;

/// The figures of `TCP_INFO`.
#[derive(Copy, Clone, Debug, Default)]
pub struct TcpInfo {
    /// Of a listener: the connections that wait, and the backlog.
    pub accept_queue: Option<(usize, u32)>,
    /// The size of a segment.
    pub segment_bytes: usize,
    /// The size of the send buffer.
    pub send_buffer_bytes: usize,
    /// The size of the receive buffer.
    pub receive_buffer_bytes: usize,
    /// Written and not acknowledged. A FIN counts as one.
    pub unacknowledged_bytes: u64,
    /// Written and not sent.
    pub unsent_bytes: u64,
    /// Acknowledged so far.
    pub acknowledged_bytes: u64,
    /// Received so far.
    pub received_bytes: u64,
    /// Retransmissions in a row.
    pub retries: u32,
    /// Unanswered keepalive probes.
    pub probes: u32,
    /// The time since the peer was last heard.
    pub silence: Duration,
    /// The usual round-trip time.
    pub round_trip: Duration,
    /// The first retransmission timeout.
    pub retry_timeout: Duration,
}

impl TcpSocket {
    /// How many of `wanted` bytes [`Self::send`] must be given now. Faults shorten only a call that `is_nonblocking`.
    pub fn room(&mut self, wanted: usize, is_nonblocking: bool) -> io::Result<usize> {
        let room = self.with(|connection, side, out| {
            let end = &mut connection.sides[side].end;
            match (end.error.take(), end.phase) {
                (Some(error), _) => return Err(os_error(error)),
                (None, Phase::SynSent) => return fail(libc::EAGAIN),
                (None, Phase::Open) if !connection.socket(side).shut.write => {}
                _ => return fail(libc::EPIPE),
            }
            let half = &connection.sides[side].half;
            let fits = half.room(half.buffer(&out.net.config.tcp)).min(wanted);
            let accepted = if is_nonblocking { connection.accepted(side, fits, out) } else { fits };
            if accepted == 0 && wanted > 0 {
                out.kernel.counts.writers_stalled += 1;
                return fail(libc::EAGAIN);
            }
            if accepted < fits {
                return Ok(accepted);
            }

            let half = &connection.sides[side].half;
            let outstanding = half.end() - half.acked.max(1);
            let certain = SEGMENT_BYTES.max(INITIAL_BUFFER_BYTES.saturating_sub(outstanding) as usize);
            let optional = if connection.is_immediate { 0 } else { fits.saturating_sub(certain) };
            let granted =
                connection.granted_write(side, optional.div_ceil(SEGMENT_BYTES), out) * SEGMENT_BYTES;
            if granted >= optional {
                return Ok(fits);
            }
            out.kernel.notices.add(&self.observer, Change::Writable);
            Ok(certain + granted)
        });
        room.unwrap_or_else(|| self.take_error().map_or(fail(libc::EPIPE), Err))
    }

    /// Sends bytes for which there is [`Self::room`]. If `is_urgent`, the last one is out of band.
    pub fn send(&self, bytes: &[u8], is_urgent: bool) {
        let Some(&last) = bytes.last() else { return };
        self.with(|connection, side, out| {
            if is_urgent && connection.sides[1 - side].end.socket.is_some() {
                connection.skip_urgent(1 - side, out);
                let place = connection.sides[side].half.written + bytes.len() as u64 - 1;
                connection.socket_mut(1 - side).urgent = Some(Urgent { place, byte: Some(last) });
            }
            out.net.sample.note(bytes);
            connection.write(side, bytes, out);
        });
    }

    /// The next bytes, at most `limit`; none at the end of the stream. They stay until [`Self::consume`].
    pub fn peek(&mut self, limit: usize, may_be_short: bool) -> io::Result<Vec<u8>> {
        let bytes = self.with(|connection, side, out| {
            let skipped = usize::from(connection.skips_next(side));
            let inbound = &connection.sides[1 - side].half;
            let there =
                connection.before_mark(side).filter(|count| *count > 0).unwrap_or(inbound.available());
            if there > skipped {
                let mut count = (there - skipped).min(limit);
                if may_be_short
                    && connection.may_lose_unread(side)
                    && !connection.ready(side, out).is_read_closed
                {
                    let granted = connection.granted_read(1 - side, count.div_ceil(SEGMENT_BYTES), out);
                    if granted * SEGMENT_BYTES < count {
                        count = granted * SEGMENT_BYTES;
                        out.kernel.notices.add(&self.observer, Change::Readable);
                    }
                }
                connection.reveal(side, count);
                return Ok(connection.sides[1 - side].half.bytes.rest()[skipped..][..count].to_vec());
            }
            // After a FIN, the error is kept for a write.
            if !inbound.is_ended()
                && let Some(error) = connection.sides[side].end.error.take()
            {
                return Err(os_error(error));
            }
            if connection.ready(side, out).is_read_closed { Ok(Vec::new()) } else { fail(libc::EAGAIN) }
        });
        bytes.unwrap_or_else(|| match self.stage {
            Stage::Listening(_) => fail(libc::ENOTCONN),
            _ => self
                .take_error()
                .map_or(if self.shut.read { Ok(Vec::new()) } else { fail(libc::ENOTCONN) }, Err),
        })
    }

    /// Takes bytes that [`Self::peek`] has just returned.
    pub fn consume(&self, count: usize) {
        self.with(|connection, side, out| {
            connection.skip_urgent(side, out);
            connection.consume(1 - side, count, out);
        });
    }

    /// [`Self::room`] and [`Self::send`] in one step. Returns false, and sends nothing, unless the bytes are one segment that is sure to fit.
    pub fn send_segment(&self, bytes: &[u8]) -> bool {
        let send = |connection: &mut Connection, side: usize, out: &mut Outside<'_>| {
            let half = &connection.sides[side].half;
            let fits = !out.net.links.has_harsh_streams()
                && connection.is_undisturbed(side)
                && half.room(half.buffer(&out.net.config.tcp)) >= bytes.len();
            if fits {
                out.net.sample.note(bytes);
                connection.write(side, bytes, out);
            }
            fits
        };
        bytes.len() <= SEGMENT_BYTES && matches!(self.with(send), Some(true))
    }

    /// [`Self::peek`] and [`Self::consume`] in one step, for a `limit` above 0. `None` if the read could fail or be short.
    pub fn receive_segment(&self, limit: usize, take: impl FnOnce(&[u8])) -> Option<Poll<usize>> {
        let available = self.ask(|connection, side, _| {
            let inbound = &connection.sides[1 - side].half;
            (connection.is_undisturbed(side) && !inbound.is_ended()).then_some(inbound.available())
        })??;

        match available.min(limit) {
            0 => Some(Poll::Pending),
            count @ ..=SEGMENT_BYTES => self.with(|connection, side, out| {
                connection.reveal(side, count);
                take(&connection.sides[1 - side].half.bytes.rest()[..count]);
                connection.consume(1 - side, count, out);
                Poll::Ready(count)
            }),
            _ => None,
        }
    }

    /// `recv` with `MSG_OOB`.
    pub fn receive_urgent(&self, is_taken: bool) -> io::Result<u8> {
        let byte = self.with(|connection, side, _| {
            let urgent = connection.urgent(side).filter(|_| !self.options().urgent_inline)?;
            if is_taken {
                connection.socket_mut(side).urgent = Some(Urgent { byte: None, ..urgent });
            }
            urgent.byte
        });
        let error = if self.state() == TcpState::Listen { libc::ENOTCONN } else { libc::EINVAL };
        byte.flatten().map_or(fail(error), Ok)
    }

    /// `SIOCATMARK`.
    pub fn is_at_mark(&self) -> bool {
        self.ask(|connection, side, _| connection.is_at_mark(side)).unwrap_or(false)
    }

    /// `FIONREAD`.
    pub fn unread_bytes(&self) -> usize {
        let count = self.with(|connection, side, _| {
            let before_mark = connection.before_mark(side).filter(|_| !self.options().urgent_inline);
            let count = before_mark.unwrap_or(connection.sides[1 - side].half.available());
            connection.reveal(side, count);
            count
        });
        count.unwrap_or(0)
    }

    /// `TCP_INFO`.
    pub fn info(&self) -> TcpInfo {
        let config = self.tcp.network.borrow().net.config;
        let mut unconnected = TcpInfo {
            segment_bytes: 536,
            send_buffer_bytes: config.tcp.send_buffer_bytes,
            receive_buffer_bytes: config.tcp.receive_buffer_bytes,
            ..TcpInfo::default()
        };
        if let Stage::Listening(key) = self.stage {
            unconnected.accept_queue =
                self.ports(|ports| Some((ports.get(key)?.queue.len(), ports.socket(key)?.backlog)));
        }
        let connected = self.ask(|connection, side, out| {
            let (outbound, inbound) = (&connection.sides[side].half, &connection.sides[1 - side].half);
            let timeouts = &connection.socket(side).timeouts;
            let (segment_bytes, round_trip_us) = if connection.is_immediate {
                (32_768, 20)
            } else {
                (SEGMENT_BYTES, config.latency_min_us + config.latency_max_us)
            };
            TcpInfo {
                accept_queue: None,
                segment_bytes,
                send_buffer_bytes: outbound.buffer(&config.tcp),
                receive_buffer_bytes: inbound.window(&config.tcp),
                unacknowledged_bytes: outbound.end() - outbound.acked.max(1),
                unsent_bytes: outbound.end() - outbound.sent.max(1),
                acknowledged_bytes: outbound.acked.saturating_sub(1),
                received_bytes: inbound.delivered.saturating_sub(1),
                retries: outbound.retries,
                probes: timeouts.probes,
                silence: Duration::from_nanos(out.world.now_ns() - timeouts.heard_ns),
                round_trip: Duration::from_micros(round_trip_us),
                retry_timeout: Duration::from_millis(config.tcp.rto_min_ms),
            }
        });
        connected.unwrap_or(unconnected)
    }
}

impl Connection {
    /// Whether `side` is open both ways, without an error or urgent data.
    #[inline]
    fn is_undisturbed(&self, side: usize) -> bool {
        let end = &self.sides[side].end;
        let socket = self.socket(side);
        let is_open = matches!(end.phase, Phase::Open) && !socket.shut.read && !socket.shut.write;
        is_open && end.error.is_none() && socket.urgent.is_none()
    }

    /// How many unread bytes precede the urgent one.
    fn before_mark(&self, side: usize) -> Option<usize> {
        self.urgent(side).map(|urgent| (urgent.place - self.sides[1 - side].half.read) as usize)
    }

    fn skip_urgent(&mut self, side: usize, out: &mut Outside<'_>) {
        if self.skips_next(side) {
            self.consume(1 - side, 1, out);
        }
    }

    /// The program learns that the next `count` bytes have arrived.
    #[inline]
    fn reveal(&mut self, side: usize, count: usize) {
        let until = self.sides[1 - side].half.read + count as u64;
        let socket = self.socket_mut(side);
        socket.known_until = socket.known_until.max(until);
    }
}
