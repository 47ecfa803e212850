//! A connection: its two ends, a half stream in each direction, and how each end closes.
//!
//! ```text
//!   client  SynSent ────────► Open ──FIN both ways──► Done ─┐
//!                                └──RST, time, power──► Gone ├─► nobody holds either end: forgotten
//!   server  Gone ► SynReceived ► Open ──────────────────────┘
//! ```
//!
//! Both ends stand in one place, and yet each knows only what has reached it: that an end is gone, its peer learns
//! from a segment that arrives, or never (half-open).
//!
//! Invariants: an end acts only while its phase says so; what a program still holds of an end that is gone
//! answers errors; an end without a program (closed, not finished) is carried on by the kernel alone.
//! Not here: beginning (`handshake.rs`), bytes (`transmit.rs`).

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};

use sim_runtime::condition::Condition;
use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::timer::TimerKey;
use sim_runtime::{Handle, NodeId, Owner};

use super::Tcp;
use super::device::Kernel;
use super::half_stream::HalfStream;
use super::ports::ListenerKey;
use super::socket_end::{SocketEnd, TcpState};
use crate::net::link::link_key;
use crate::net::network_state::NetworkState;
use crate::net::socket::Waiting;
use crate::records::{ConnectionEnded, Ended, Lost};

/// Whether a reset destroys what is unread, by [`stream_key`].
pub(crate) const RESET_DESTROYS: Condition = Condition::new("tcp reset destroys");
/// Whether a killed process resets a connection that it has read to the end, by [`stream_key`].
pub(crate) const KILL_RESETS: Condition = Condition::new("tcp kill resets");

/// The key of a stream in the fields of TCP. The client's port is no part of it: that would be a count of the
/// connections before.
#[inline]
pub(crate) const fn stream_key(from: NodeId, to: NodeId, server_port: u16) -> u64 {
    link_key(from, to) << 16 | server_port as u64
}

pub(super) const CLIENT: usize = 0;
pub(super) const SERVER: usize = 1;

/// Names an end of a connection. A stale key is recognised.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Key {
    pub(super) slot: u32,
    pub(super) serial: u32,
    pub(super) side: u8,
}

/// What happens to a connection at a point in virtual time.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(super) enum Event {
    /// What `side` sent arrives at the other.
    Arrive = 0,
    /// An acknowledgement arrives at `side`, which waits for it.
    Credit = 1,
    /// `side` sends again what was not acknowledged.
    Retry = 2,
    Request = 3,
    RequestAgain = 4,
    Answer = 5,
    /// A reset by `side` arrives at the other.
    Reset = 6,
    /// The server has heard nothing since its answer.
    AnswerAgain = 7,
    /// The timer of the socket at `side` fires.
    Timeout = 8,
    /// A keepalive probe by `side` arrives at the other.
    Probe = 9,
    ProbeAnswer = 10,
}

/// What the kernel of an end thinks of the connection.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    SynSent,
    SynReceived,
    Open,
    /// Over in both directions. Segments that come late are acknowledged (TIME_WAIT).
    Done,
    /// The kernel knows nothing of it. Segments are answered with a reset.
    Gone,
}

/// One side of a connection.
#[derive(Debug)]
pub(super) struct End {
    pub(super) owner: Owner,
    pub(super) port: u16,
    pub(super) phase: Phase,
    /// A program holds it, or a listener for whoever accepts.
    pub(super) held: bool,
    /// Its machine lost power: the peer was not told.
    pub(super) vanished: bool,
    /// While `SynReceived`.
    pub(super) listener: Option<ListenerKey>,
    /// What the next call will be told, once.
    pub(super) error: Option<ErrorKind>,
    pub(super) read_waiting: Waiting,
    pub(super) write_waiting: Waiting,
    /// If it belongs to a node process.
    pub(super) socket: Option<Box<SocketEnd>>,
}

/// An end, and what it sends.
#[derive(Debug)]
pub(super) struct Side {
    pub(super) end: End,
    pub(super) half: HalfStream,
    /// The link that its half stream leads over, once it is known.
    pub(super) place: Option<u32>,
}

/// See the head of the file.
#[derive(Debug)]
pub(super) struct Connection {
    /// In records.
    pub(super) id: u64,
    pub(super) slot: u32,
    pub(super) serial: u32,
    pub(super) sides: [Side; 2],
    pub(super) ips: [IpAddr; 2],
    /// One of its ends belongs to a node process.
    pub(super) has_socket: bool,
    /// A node process connected to its own node: segments take no time.
    pub(super) is_immediate: bool,
    pub(super) request_again: Option<TimerKey>,
    pub(super) requests: u32,
    /// How often the server has answered again after the client's end.
    pub(super) answers_again: u32,
    pub(super) connect_until_ns: u64,
}

/// What a connection touches outside of itself.
pub(super) struct Outside<'a> {
    pub(super) world: &'a Handle,
    pub(super) net: &'a mut NetworkState,
    pub(super) kernel: &'a mut Kernel,
}

impl Side {
    pub(super) fn new(end: End, half: HalfStream) -> Self {
        Self { end, half, place: None }
    }
}

impl End {
    pub(super) fn new(owner: Owner, port: u16, phase: Phase) -> Self {
        Self {
            owner,
            port,
            phase,
            held: phase == Phase::SynSent,
            vanished: false,
            listener: None,
            error: None,
            read_waiting: Waiting::default(),
            write_waiting: Waiting::default(),
            socket: None,
        }
    }

    fn is_over(&self) -> bool {
        !self.held && matches!(self.phase, Phase::Done | Phase::Gone)
    }
}

impl Connection {
    pub(super) fn key(&self, side: usize) -> Key {
        Key { slot: self.slot, serial: self.serial, side: side as u8 }
    }

    /// The address of `side`.
    pub(super) fn addr(&self, side: usize) -> SocketAddr {
        SocketAddr::new(self.ips[side], self.sides[side].end.port)
    }

    /// Keeps for a story that this new connection asks for an address that the server has left.
    #[cold]
    pub(super) fn note_former_address(&self, out: &mut Outside<'_>) {
        if self.has_moved(SERVER, out)
            && let Some(contents) = &mut out.net.contents
        {
            contents.former_addresses.insert(self.id, self.ips[SERVER]);
        }
    }

    /// Whether the node of `side` no longer has the address of this connection.
    pub(super) fn has_moved(&self, side: usize, out: &Outside<'_>) -> bool {
        !out.net.addresses.has(self.sides[side].end.owner.node, self.ips[side])
    }

    /// Lets a segment arrive at `at_ns`.
    #[inline(always)]
    pub(super) fn schedule(&self, at_ns: u64, event: Event, side: usize, out: &mut Outside<'_>) {
        if self.is_immediate {
            out.kernel.due.push_back((event, side));
        } else {
            out.world.at(at_ns, Tcp::ID, self.token(event, side));
        }
    }

    /// The nodes that the half stream of `side` leads from and to.
    #[inline]
    pub(super) fn way(&self, side: usize) -> (NodeId, NodeId) {
        (self.sides[side].end.owner.node, self.sides[1 - side].end.owner.node)
    }

    /// How long a segment that `side` sends now takes, or why it gets lost.
    #[inline(always)]
    pub(super) fn segment(&mut self, side: usize, out: &mut Outside<'_>) -> Result<u64, Lost> {
        if self.is_immediate {
            return Ok(0);
        }
        let (from, to) = self.way(side);
        let place = *self.sides[side].place.get_or_insert_with(|| out.net.links.place(from, to));
        out.net.segment(out.world, (from, to), place)
    }

    pub(super) fn field_key(&self, side: usize) -> u64 {
        let (from, to) = self.way(side);
        stream_key(from, to, self.sides[SERVER].end.port)
    }

    /// Whether neither kernel nor program has anything to do with it any more.
    pub(super) fn is_over(&self) -> bool {
        self.sides[CLIENT].end.is_over() && self.sides[SERVER].end.is_over()
    }

    /// The program lets go of its end, as `close` does: unread bytes make it a reset, else the end of the
    /// stream follows what was written.
    pub(super) fn let_go(&mut self, side: usize, out: &mut Outside<'_>) {
        self.sides[side].end.held = false;
        match self.sides[side].end.phase {
            // A request under way finds nobody who wants its answer.
            Phase::SynSent => self.finish(side, Ended::Aborted, None, out),
            Phase::SynReceived => self.abort(side, out),
            Phase::Open => {
                self.sides[side].half.settle(out.world.now_ns());
                let all_over = self.sides[side].half.is_finished() && self.sides[1 - side].half.is_ended();
                let resets =
                    self.sides[side].end.socket.as_ref().is_some_and(|it| it.options.resets_on_close);
                if (resets || self.sides[1 - side].half.available() > 0) && !all_over {
                    return self.abort(side, out);
                }
                self.shut_down(side, out);
                self.tidy(side, out);
            }
            Phase::Done | Phase::Gone => {}
        }
    }

    /// Ends the half stream of `side` after what was written.
    pub(super) fn shut_down(&mut self, side: usize, out: &mut Outside<'_>) {
        let half = &mut self.sides[side].half;
        if !half.fin {
            half.fin = true;
            // A write that waits in another task finds out.
            self.sides[side].end.write_waiting.move_to(&mut out.kernel.woken);
            self.push(side, out);
        }
        self.await_credit(side, out);
    }

    /// An end that only the kernel carries on is done when all has been said.
    #[inline]
    pub(super) fn tidy(&mut self, side: usize, out: &mut Outside<'_>) {
        let end = &self.sides[side].end;
        if !end.held
            && end.phase == Phase::Open
            && self.sides[side].half.is_finished()
            && self.sides[1 - side].half.is_ended()
        {
            self.finish(side, Ended::Closed, None, out);
        }
    }

    /// Ends the connection for `side` and tells the other by a reset.
    #[cold]
    pub(super) fn abort(&mut self, side: usize, out: &mut Outside<'_>) {
        self.send_reset(side, out);
        self.finish(side, Ended::Aborted, None, out);
    }

    /// The machine of `side` loses power: what it has sent goes on, and nobody is told.
    pub(super) fn vanish(&mut self, side: usize, out: &mut Outside<'_>) {
        self.sides[side].end.held = false;
        match self.sides[side].end.phase {
            Phase::Gone => {}
            Phase::Done => self.sides[side].end.phase = Phase::Gone,
            Phase::SynSent | Phase::SynReceived | Phase::Open => {
                self.finish(side, Ended::PowerLost, None, out);
            }
        }
    }

    /// The end of `side`.
    #[cold]
    pub(super) fn finish(
        &mut self,
        side: usize,
        how: Ended,
        error: Option<ErrorKind>,
        out: &mut Outside<'_>,
    ) {
        if let Some(moments) = &out.net.moments {
            moments.remove_caller(self.id);
        }
        let field_key = self.field_key(1 - side);
        let may_lose_unread = self.may_lose_unread(side);
        let end = &mut self.sides[side].end;
        if let Some(listener) = end.listener.take()
            && let Some(listener) = out.kernel.listeners.get(listener)
        {
            listener.half_done -= 1;
        }
        end.phase = if how == Ended::Closed { Phase::Done } else { Phase::Gone };
        end.vanished = how == Ended::PowerLost;
        end.error = error;
        end.read_waiting.move_to(&mut out.kernel.woken);
        end.write_waiting.move_to(&mut out.kernel.woken);
        let timers = [self.sides[side].half.retry.take(), self.request_again.take_if(|_| side == CLIENT)];
        for timer in timers.into_iter().flatten() {
            out.world.cancel(timer);
        }
        if side == CLIENT {
            out.kernel.listeners.release(end.owner.node, end.port);
        }

        let inbound = &mut self.sides[1 - side].half;
        let unread = inbound.available();
        let is_read_on = end.held && how == Ended::Reset && unread > 0 && {
            let destroys = out.net.config.tcp.reset_destroys_unread_per_million;
            destroys == 0 || !may_lose_unread || !out.world.sample(RESET_DESTROYS, field_key).chance(destroys)
        };
        let is_read_on = is_read_on || end.held && how == Ended::TimedOut;
        let destroyed = if is_read_on { 0 } else { unread };
        inbound.consume(destroyed);
        let counts = &mut out.kernel.counts;
        let count = match how {
            Ended::Refused => &mut counts.refused,
            Ended::TimedOut => &mut counts.timed_out,
            Ended::Reset => &mut counts.reset,
            Ended::Aborted => &mut counts.aborted,
            Ended::Closed => &mut counts.closed,
            Ended::PowerLost => &mut counts.power_lost,
        };
        *count += 1;
        if how == Ended::Reset {
            counts.destroyed += destroyed as u64;
        }
        let (connection, destroyed) = (self.id, destroyed as u64);
        out.world.emit_for(end.owner, ConnectionEnded { connection, how, side: side as u64, destroyed });
        if self.sides[1 - side].end.phase == Phase::SynReceived {
            self.await_third_segment(out);
        }
        // A peer that has something to say will say it again until it finds out, should it not be told.
        let outbound = &self.sides[1 - side].half;
        if how != Ended::Closed && outbound.acked < outbound.end() {
            self.arm_retry(1 - side, out.world.now_ns(), out);
        }
    }

    /// Tells the other side that this one wants nothing more. Nobody sends a reset again.
    #[cold]
    pub(super) fn send_reset(&mut self, side: usize, out: &mut Outside<'_>) {
        if self.has_moved(side, out) {
            return;
        }
        match self.segment(side, out) {
            Ok(after_ns) => {
                let arrives_ns = (out.world.now_ns() + after_ns).max(self.sides[side].half.last_arrival_ns);
                self.schedule(arrives_ns, Event::Reset, side, out);
            }
            Err(_) => out.kernel.counts.lost += 1,
        }
    }

    /// A reset that `side` sent arrives.
    pub(super) fn reset_arrives(&mut self, side: usize, out: &mut Outside<'_>) {
        let (from, to) = self.way(side);
        if out.net.links.is_cut(from, to) || !out.net.answers(out.world, to) {
            out.kernel.counts.lost += 1;
            return;
        }
        let state = self.sides[1 - side].end.socket.is_some().then(|| self.state(1 - side));
        match self.sides[1 - side].end.phase {
            _ if state == Some(TcpState::Closed) => {}
            Phase::SynSent => {
                self.finish(1 - side, Ended::Refused, Some(ErrorKind::ConnectionRefused), out);
            }
            Phase::SynReceived | Phase::Open => {
                out.kernel.counts.half_open_found += u64::from(self.sides[side].end.vanished);
                // As Linux: whoever knew that the other will write no more is told that nobody reads, either.
                let ended =
                    self.sides[side].half.is_ended() && state.is_none_or(|it| it == TcpState::CloseWait);
                let error = if ended { ErrorKind::BrokenPipe } else { ErrorKind::ConnectionReset };
                self.finish(1 - side, Ended::Reset, Some(error), out);
            }
            Phase::Done | Phase::Gone => {}
        }
    }

    #[inline]
    pub(super) fn token(&self, event: Event, side: usize) -> u64 {
        u64::from(self.slot) << 40 | u64::from(self.serial) << 8 | (event as u64) << 1 | side as u64
    }
}

impl Event {
    /// The slot, serial number, event and side of a token.
    #[inline]
    pub(super) fn of(token: u64) -> (u32, u32, Self, usize) {
        let event = match token >> 1 & 15 {
            0 => Self::Arrive,
            1 => Self::Credit,
            2 => Self::Retry,
            3 => Self::Request,
            4 => Self::RequestAgain,
            5 => Self::Answer,
            6 => Self::Reset,
            7 => Self::AnswerAgain,
            8 => Self::Timeout,
            9 => Self::Probe,
            _ => Self::ProbeAnswer,
        };
        ((token >> 40) as u32, (token >> 8) as u32, event, (token & 1) as usize)
    }
}
