//! Transmission: sends bytes, decides when they arrive, acknowledges them, and sends lost ones again.
//!
//! ```text
//!   write ──► half stream ──push──► flight ──latency──► arrive ──► receive buffer ──► read
//!               ▲               │ lost: hole                   │        │
//!               │               ▼                              └─ack────┴─window─┐
//!               └── retry: 200 ms, doubled ◄── no credit ◄── lost ◄──────────────┴──► credit
//! ```
//!
//! A segment here is all that was sent at one instant. Loss becomes delay: what a lossy or cut link took, and all
//! after it, is sent again when the sender's patience ends. No timer runs for what goes well: the sender's
//! patience (RTO) is armed by whoever sees a segment or an acknowledgement lost, which the sender does not
//! know before the timer fires.
//!
//! Simpler than the real thing, and not to be seen from a program: no congestion window, no fast retransmit, no
//! delayed acknowledgements, a fixed window; an acknowledgement counts as arrived if its link was open when it left.
//!
//! Invariants: bytes arrive in order, once, or not at all; an end that is not open sends nothing but resets.
//! Not here: closing (`connection.rs`).

use std::io::ErrorKind;

use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::rng::mix;

use super::Tcp;
use super::connection::{Connection, Event, Outside, Phase};
use super::half_stream::Flight;
use crate::moments::{Fate, MomentKind};
use crate::records::{Ended, FlightDelivered, FlightSent, Lost};

const MS: u64 = 1_000_000;

impl Connection {
    /// Adds bytes to the half stream of `side`, which has room for them.
    #[inline(always)]
    pub(super) fn write(&mut self, side: usize, bytes: &[u8], out: &mut Outside<'_>) {
        let half = &mut self.sides[side].half;
        half.bytes.append(bytes);
        half.written += bytes.len() as u64;
        if let Some(contents) = &mut out.net.contents {
            let (_, to) = self.way(side);
            contents.written(self.id, to, bytes);
        }
        if out.net.moments.is_some() && !bytes.is_empty() {
            self.push_watched(side, out);
        } else {
            self.push_written(side, out);
        }
        // What the window keeps back waits for room that may have been announced already.
        self.await_credit(side, out);
    }

    /// The receiver takes `count` bytes from the half stream of `side`.
    #[inline(always)]
    pub(super) fn consume(&mut self, side: usize, count: usize, out: &mut Outside<'_>) {
        if out.net.moments.is_some() && count > 0 {
            self.pass(MomentKind::Receive, 1 - side, false, out);
        }
        let half = &mut self.sides[side].half;
        half.consume(count);
        let window_bytes = half.window(&out.net.config.tcp) as u64;
        // Linux too is silent about small amounts of new room.
        if half.read + window_bytes >= half.announced_end + (window_bytes / 4).max(1) {
            self.announce_room(side, out);
        }
    }

    /// Sends what the window lets out of the half stream of `side`.
    pub(super) fn push(&mut self, side: usize, out: &mut Outside<'_>) {
        if let Some((begin, end)) = self.let_out(side, out) {
            self.launch_again(side, begin, end, out);
        }
    }

    /// The same, where it is done most.
    #[inline(always)]
    pub(super) fn push_written(&mut self, side: usize, out: &mut Outside<'_>) {
        if let Some((begin, end)) = self.let_out(side, out) {
            self.launch(side, (begin, end), Fate::Usual, out);
        }
    }

    /// The same, where the write is a moment.
    #[cold]
    fn push_watched(&mut self, side: usize, out: &mut Outside<'_>) {
        let places = self.let_out(side, out);
        let fate = self.pass(MomentKind::Send, side, places.is_some() && !self.sides[side].half.hole, out);
        if let Some(places) = places {
            self.launch(side, places, fate, out);
        }
    }

    /// From where to where the window lets anything out that is not sent: it counts as sent from now on.
    #[inline]
    fn let_out(&mut self, side: usize, out: &mut Outside<'_>) -> Option<(u64, u64)> {
        let half = &mut self.sides[side].half;
        let all_fits = half.written <= half.window_end;
        let limit = if all_fits { half.end() } else { half.window_end };
        if all_fits {
            half.window_full = false;
        } else if !half.window_full {
            half.window_full = true;
            out.kernel.counts.windows_filled += 1;
        }
        let begin = half.sent;
        if begin >= limit {
            return None;
        }
        half.sent = limit;
        Some((begin, limit))
    }

    /// Puts the places from `begin` to `end` on their way, or finds them lost.
    #[inline(always)]
    fn launch(&mut self, side: usize, places: (u64, u64), fate: Fate, out: &mut Outside<'_>) {
        if out.net.links.has_harsh_streams() {
            return self.launch_in_pieces(side, places, fate, out);
        }
        self.launch_piece(side, places, fate, 0, out);
    }

    /// The same for places that arrive together, at least `gap_ns` after all earlier ones.
    #[inline(always)]
    pub(super) fn launch_piece(
        &mut self,
        side: usize,
        (begin, end): (u64, u64),
        fate: Fate,
        gap_ns: u64,
        out: &mut Outside<'_>,
    ) {
        let now_ns = out.world.now_ns();
        let (_, to) = self.way(side);
        let ack = self.sides[1 - side].half.say(&out.net.config.tcp);
        let half = &self.sides[side].half;
        let (len, hash) = half.hash(begin, end);
        let (connection, owner) = (self.id, self.sides[side].end.owner);
        let sent = |arrives_ns| FlightSent { connection, to, len, payload: hash, begin, arrives_ns };
        // Behind a hole it would wait at the receiver for what is missing; it is sent again with that.
        let way = if half.hole { Err(None) } else { self.segment_with(fate, side, out).map_err(Some) };
        let after_ns = match way {
            Ok(after_ns) => after_ns,
            Err(why) => return self.launch_in_vain(side, end, sent(0), why, out),
        };
        let half = &mut self.sides[side].half;
        let latest_ns = half.last_arrival_ns;
        let arrives_ns = (now_ns + after_ns).max(latest_ns) + gap_ns;
        half.last_arrival_ns = arrives_ns;
        out.world.emit_for(owner, sent(arrives_ns));
        if let Some(last) = half.air.last_mut()
            && (last.sent_ns, latest_ns, last.end) == (now_ns, arrives_ns, begin)
        {
            last.end = end;
            last.hash = mix(last.hash, hash);
            last.ack = ack;
            return;
        }
        out.kernel.counts.flights += 1;
        half.air.push(Flight { begin, end, sent_ns: now_ns, hash, ack });
        self.schedule(arrives_ns, Event::Arrive, side, out);
    }

    /// The same, where it is not done for every write.
    #[inline(never)]
    fn launch_again(&mut self, side: usize, begin: u64, end: u64, out: &mut Outside<'_>) {
        self.launch(side, (begin, end), Fate::Usual, out);
    }

    /// A flight is not sent in truth, or gets lost at once.
    #[cold]
    fn launch_in_vain(
        &mut self,
        side: usize,
        end: u64,
        sent: FlightSent,
        why: Option<Lost>,
        out: &mut Outside<'_>,
    ) {
        out.world.emit_for(self.sides[side].end.owner, sent);
        if let Some(why) = why {
            out.kernel.counts.flights += 1;
            self.lose(side, (sent.begin, end), out.world.now_ns(), why, out);
        }
    }

    /// Places of the half stream of `side` did not arrive. Its kernel will notice, if it still has one.
    #[cold]
    fn lose(
        &mut self,
        side: usize,
        (begin, end): (u64, u64),
        sent_ns: u64,
        why: Lost,
        out: &mut Outside<'_>,
    ) {
        self.note_lost(side, why, out);
        let half = &mut self.sides[side].half;
        // A probe that is lost leaves no hole.
        if begin < end && !half.hole {
            half.hole = true;
            out.kernel.counts.stalled += u64::from(why == Lost::Cut && half.retries == 0);
        }
        self.arm_retry(side, sent_ns, out);
    }

    /// What `side` sent at `since_ns` will not be acknowledged: its patience runs.
    #[cold]
    pub(super) fn arm_retry(&mut self, side: usize, since_ns: u64, out: &mut Outside<'_>) {
        if self.sides[side].end.phase != Phase::Open || self.sides[side].half.retry.is_some() {
            return;
        }
        let tcp = &out.net.config.tcp;
        let half = &self.sides[side].half;
        // An acknowledgement that is under way will end the back-off before this wait is over.
        let retries = if half.next_credit_ns().is_some() { 0 } else { half.retries };
        let patience_ms = tcp.rto_min_ms.saturating_mul(1 << retries.min(30));
        let patience_ns = patience_ms.min(tcp.rto_max_ms).max(1) * MS;
        let token = self.token(Event::Retry, side);
        let half = &mut self.sides[side].half;
        let latest_ns = half.gives_up_ns().map_or(u64::MAX, |at_ns| at_ns.max(out.world.now_ns()));
        half.retry = Some(out.world.at(latest_ns.min(since_ns + patience_ns), Tcp::ID, token));
        half.has_news = false;
        self.await_credit(side, out);
    }

    /// The patience of `side` has ended.
    pub(super) fn retry(&mut self, side: usize, out: &mut Outside<'_>) {
        let half = &mut self.sides[side].half;
        half.retry = None;
        half.settle(out.world.now_ns());
        if self.sides[side].end.phase != Phase::Open {
            return;
        }
        if half.acked == half.end() {
            half.hole = false;
            return self.progress(side, out);
        }
        let socket = self.sides[side].end.socket.as_ref();
        let has_own_limit = socket.is_some_and(|socket| socket.options.user_timeout.is_some());
        let (tcp, now_ns) = (&out.net.config.tcp, out.world.now_ns());
        if half.has_only_hello() && half.retries >= tcp.retries {
            // The server has long given up. The client learns that when it sends something.
            half.hole = false;
            half.retries = 0;
            if self.sides[1 - side].end.phase == Phase::SynReceived {
                self.finish(1 - side, Ended::TimedOut, None, out);
            }
            return;
        }
        let gives_up = match half.gives_up_ns() {
            Some(at_ns) => now_ns >= at_ns,
            None => half.retries >= tcp.retries && !has_own_limit,
        };
        if gives_up {
            return self.finish(side, Ended::TimedOut, Some(ErrorKind::TimedOut), out);
        }
        if half.retries == 0 {
            half.stalled_ns = now_ns.saturating_sub(tcp.rto_min_ms.saturating_mul(MS));
        }
        half.retries += 1;
        half.hole = false;
        // Empty when only acknowledgements are missing, or the window is shut: a probe, to be answered.
        let (begin, end) = (half.delivered, half.sent);
        out.kernel.counts.sent_again += 1;
        self.launch_again(side, begin, end, out);
    }

    /// The oldest flight of the half stream of `side` arrives.
    #[inline]
    pub(super) fn arrive(&mut self, side: usize, out: &mut Outside<'_>) {
        let flight = self.sides[side].half.air.take_first().expect("each flight has one timer");
        if let Some(why) = self.lost_on_arrival(side, out) {
            return self.lose(side, (flight.begin, flight.end), flight.sent_ns, why, out);
        }
        let other = 1 - side;
        match self.sides[other].end.phase {
            Phase::SynReceived if self.awaits_room_to_accept(flight.begin, out) => {
                return self.lose(side, (flight.begin, flight.end), flight.sent_ns, Lost::BufferFull, out);
            }
            Phase::SynReceived if flight.begin == 0 => self.enqueue(out),
            Phase::Open | Phase::Done => {}
            Phase::SynReceived | Phase::SynSent | Phase::Gone => {
                self.send_reset(other, out);
                // The reset may get lost.
                return self.arm_retry(side, flight.sent_ns, out);
            }
        }
        self.sides[other].half.hear(flight.ack);
        if self.is_waiting(other) {
            self.progress(other, out);
        }
        let half = &mut self.sides[side].half;
        // Behind a hole it does not count: it is sent again with what fills the hole.
        if flight.begin <= half.delivered && flight.end > half.delivered {
            let had_bytes = half.delivered.min(half.written);
            half.delivered = flight.end;
            let len = (flight.end.min(half.written) - had_bytes.max(1).min(half.written)) as u32;
            if half.delivered == half.sent {
                half.hole = false;
            }
            if len > 0 && !self.sides[other].end.held {
                // Bytes for a program that has closed: as Linux, a reset says that nobody will read them.
                return self.abort(other, out);
            }
            if self.has_socket && len > 0 && self.is_shut_both_ways(other) {
                self.sides[side].half.delivered = had_bytes;
                self.send_reset(other, out);
                return self.finish(other, Ended::Reset, Some(ErrorKind::ConnectionReset), out);
            }
            self.sides[other].end.read_waiting.move_to(&mut out.kernel.woken);
            out.kernel.counts.delivered += 1;
            out.kernel.counts.bytes_delivered += u64::from(len);
            let (connection, (from, _)) = (self.id, self.way(side));
            let record = FlightDelivered { connection, from, len, payload: flight.hash, end: flight.end };
            out.world.emit_for(self.sides[other].end.owner, record);
        }
        self.acknowledge(side, flight.sent_ns, out);
        self.tidy(other, out);
    }

    /// The receiver of the half stream of `side` says how far it is and what there is room for, because of what was
    /// sent at `since_ns`.
    #[inline(always)]
    pub(super) fn acknowledge(&mut self, side: usize, since_ns: u64, out: &mut Outside<'_>) {
        if self.sides[side].end.phase != Phase::Open {
            return;
        }
        let half = &mut self.sides[side].half;
        let ack = half.say(&out.net.config.tcp);
        half.announced_end = half.announced_end.max(ack.window_end);
        match self.segment(1 - side, out) {
            Ok(after_ns) => {
                let now_ns = out.world.now_ns();
                let half = &mut self.sides[side].half;
                half.settle(now_ns);
                half.credit(now_ns + after_ns, ack);
                self.await_credit(side, out);
            }
            Err(_) => self.arm_retry(side, since_ns, out),
        }
    }

    /// Whether `side` can do something with an acknowledgement.
    #[inline]
    fn is_waiting(&self, side: usize) -> bool {
        let (end, half) = (&self.sides[side].end, &self.sides[side].half);
        half.sent < half.end()
            || half.retry.is_some()
            || !end.write_waiting.is_empty()
            || !end.held && half.acked < half.end()
            || end.socket.is_some()
    }

    /// Sets a timer for the next acknowledgement, if `side` waits for it.
    #[inline]
    pub(super) fn await_credit(&mut self, side: usize, out: &mut Outside<'_>) {
        if !self.sides[side].half.credit_awaited && self.is_waiting(side) {
            self.set_credit_timer(side, out);
        }
    }

    fn set_credit_timer(&mut self, side: usize, out: &mut Outside<'_>) {
        let half = &self.sides[side].half;
        // All that was sent is acknowledged, the window is shut, and the receiver has said that it is open: that got
        // lost, and nothing on its way will repeat it. The sender asks (the persist timer of RFC 9293, 3.8.6.1).
        if half.next_credit_ns().is_none()
            && half.retry.is_none()
            && half.acked == half.sent
            && half.sent < half.end()
            && half.announced_end > half.window_end
        {
            return self.arm_retry(side, out.world.now_ns(), out);
        }
        if let Some(at_ns) = half.next_credit_ns() {
            self.schedule(at_ns, Event::Credit, side, out);
            self.sides[side].half.credit_awaited = true;
        }
    }

    /// An acknowledgement that `side` waits for arrives.
    pub(super) fn credit_arrives(&mut self, side: usize, out: &mut Outside<'_>) {
        self.sides[side].half.credit_awaited = false;
        self.sides[side].half.settle(out.world.now_ns());
        self.progress(side, out);
    }

    /// `side` does what its new knowledge allows.
    fn progress(&mut self, side: usize, out: &mut Outside<'_>) {
        if self.sides[side].end.phase != Phase::Open {
            return;
        }
        // Patience with what is still missing begins anew (RFC 6298, 5.3).
        let half = &mut self.sides[side].half;
        if std::mem::take(&mut half.has_news)
            && let Some(timer) = half.retry.take()
        {
            out.world.cancel(timer);
            if half.acked < half.end() {
                self.arm_retry(side, out.world.now_ns(), out);
            } else {
                half.hole = false;
            }
        }
        let half = &mut self.sides[side].half;
        half.stalls.settle(half.acked, out.world.now_ns());
        if half.room(half.buffer(&out.net.config.tcp)) > 0 {
            self.sides[side].end.write_waiting.move_to(&mut out.kernel.woken);
        }
        self.push(side, out);
        self.tidy(side, out);
        self.await_credit(side, out);
    }
}
