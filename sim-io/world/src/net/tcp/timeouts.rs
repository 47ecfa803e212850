//! The timeouts of a `TcpSocket`, as tcp(7) describes them: keepalive, `TCP_USER_TIMEOUT`, and FIN_WAIT2 after `close`.
//!
//! An end has one timer. Traffic moves the deadline but not the timer, which is set again if it fires early.
//! Not here: retransmission (`transmit.rs`), the handshake (`handshake.rs`).

use std::io::ErrorKind;
use std::time::Duration;

use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::timer::TimerKey;

use super::Tcp;
use super::connection::{Connection, Event, Outside, Phase};
use super::socket_end::TcpState;
use crate::records::Ended;

/// `tcp_fin_timeout`.
const FIN_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Timeouts {
    timer: Option<(u64, TimerKey)>,
    /// When the peer was last heard.
    pub(super) heard_ns: u64,
    /// Keepalive probes since then.
    pub(super) probes: u32,
    probed_ns: u64,
    /// When keepalive was switched on.
    keepalive_ns: Option<u64>,
    /// Since when data is outstanding and none was acknowledged.
    stalled_ns: Option<u64>,
    /// Since when the end is in FIN_WAIT2 without a program.
    orphaned_ns: Option<u64>,
    arrived: u64,
    acked: u64,
}

impl Timeouts {
    pub(super) fn new(now_ns: u64) -> Self {
        Self { heard_ns: now_ns, ..Self::default() }
    }

    fn hear(&mut self, now_ns: u64) {
        (self.heard_ns, self.probes) = (now_ns, 0);
    }
}

fn after(since_ns: u64, time: Duration) -> u64 {
    since_ns.saturating_add(time.as_nanos().try_into().unwrap_or(u64::MAX))
}

impl Connection {
    /// Notes when `side` has last heard its peer, and since when it waits for an acknowledgement.
    #[inline(always)]
    pub(super) fn note_progress(&mut self, side: usize, out: &Outside<'_>) {
        let now_ns = out.world.now_ns();
        let arrived = self.sides[1 - side].half.delivered;
        let acked = self.sides[side].half.acked;
        let is_idle = self.sides[side].half.has_only_hello() && self.sides[side].end.phase == Phase::Open;
        let is_outstanding = acked < self.sides[side].half.end() && !is_idle;

        let timeouts = &mut self.socket_mut(side).timeouts;
        if arrived != timeouts.arrived || acked != timeouts.acked {
            timeouts.hear(now_ns);
        }
        timeouts.stalled_ns = match timeouts.stalled_ns {
            _ if !is_outstanding => None,
            Some(since_ns) if acked == timeouts.acked => Some(since_ns),
            _ => Some(now_ns),
        };
        timeouts.arrived = arrived;
        timeouts.acked = acked;
    }

    /// Makes sure that the timer of `side` fires by its deadline.
    pub(super) fn arm_timeout(&mut self, side: usize, out: &mut Outside<'_>) {
        let now_ns = out.world.now_ns();
        let is_orphan = !self.sides[side].end.held && self.state(side) == TcpState::FinWait2;
        let has_keepalive = self.socket(side).options.keepalive.is_some();
        let timeouts = &mut self.socket_mut(side).timeouts;
        let since = |holds: bool, since_ns: Option<u64>| holds.then(|| since_ns.unwrap_or(now_ns));
        timeouts.orphaned_ns = since(is_orphan, timeouts.orphaned_ns);
        timeouts.keepalive_ns = since(has_keepalive, timeouts.keepalive_ns);

        let (deadline_ns, token) = (self.deadline_ns(side, out), self.token(Event::Timeout, side));
        let timer = &mut self.socket_mut(side).timeouts.timer;
        if let Some((_, key)) = timer.take_if(|(at_ns, _)| deadline_ns.is_none_or(|due_ns| due_ns < *at_ns)) {
            out.world.cancel(key);
        }
        if timer.is_none() {
            *timer = deadline_ns.map(|at_ns| (at_ns, out.world.at(at_ns, Tcp::ID, token)));
        }
    }

    fn deadline_ns(&self, side: usize, out: &Outside<'_>) -> Option<u64> {
        let (options, timeouts) = (&self.socket(side).options, &self.socket(side).timeouts);
        if matches!(self.state(side), TcpState::Closed | TcpState::SynReceived) {
            return None;
        }
        if let Some(since_ns) = timeouts.orphaned_ns {
            return Some(after(since_ns, options.fin_timeout.unwrap_or(FIN_TIMEOUT)));
        }
        // Keepalive rests while data is outstanding. Linux checks the user timeout when it retransmits.
        if let Some(since_ns) = timeouts.stalled_ns {
            let first_retry = Duration::from_millis(out.net.config.tcp.rto_min_ms);
            return Some(after(since_ns, options.user_timeout?.max(first_retry)));
        }
        let keepalive = options.keepalive?;
        Some(match timeouts.probes {
            0 => after(timeouts.heard_ns.max(timeouts.keepalive_ns?), keepalive.idle),
            _ => after(timeouts.probed_ns, keepalive.interval),
        })
    }

    /// The timer of `side` fires.
    pub(super) fn time_out(&mut self, side: usize, out: &mut Outside<'_>) {
        let now_ns = out.world.now_ns();
        self.socket_mut(side).timeouts.timer = None;
        if self.deadline_ns(side, out).is_none_or(|deadline_ns| deadline_ns > now_ns) {
            return;
        }
        let socket = self.socket_mut(side);
        let (options, timeouts) = (&socket.options, &mut socket.timeouts);
        if let (None, None, Some(keepalive)) = (timeouts.orphaned_ns, timeouts.stalled_ns, options.keepalive)
        {
            let is_dead = match options.user_timeout {
                Some(limit) => timeouts.probes > 0 && now_ns >= after(timeouts.heard_ns, limit),
                None => timeouts.probes >= keepalive.probes,
            };
            if !is_dead {
                (timeouts.probes, timeouts.probed_ns) = (timeouts.probes + 1, now_ns);
                return self.send_empty(Event::Probe, side, out);
            }
            self.send_reset(side, out);
        }
        self.finish(side, Ended::TimedOut, Some(ErrorKind::TimedOut), out);
    }

    fn send_empty(&mut self, event: Event, side: usize, out: &mut Outside<'_>) {
        if let Ok(after_ns) = self.segment(side, out) {
            self.schedule(out.world.now_ns() + after_ns, event, side, out);
        }
    }

    /// A keepalive probe of `side` arrives, or its answer to one.
    pub(super) fn probe_arrives(&mut self, event: Event, side: usize, out: &mut Outside<'_>) {
        if self.lost_on_arrival(side, out).is_some() {
            return;
        }
        let receiver = &mut self.sides[1 - side].end;
        match (event, &mut receiver.socket) {
            (Event::Probe, _) if receiver.phase == Phase::Gone => self.send_reset(1 - side, out),
            (Event::Probe, _) => self.send_empty(Event::ProbeAnswer, 1 - side, out),
            (_, Some(socket)) => socket.timeouts.hear(out.world.now_ns()),
            (_, None) => {}
        }
    }
}
