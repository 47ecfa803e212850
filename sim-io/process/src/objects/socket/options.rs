//! The table of socket options, and their values for one socket.
//!
//! An option is in [`MODELLED`] or [`HARMLESS`], is answered by its protocol, or is refused.

use std::ffi::c_int;
use std::rc::Rc;
use std::time::Duration;

use Kind::{Buffer, Flag, Hops, Linger, LowWater, Number, Privileged, Time};
use libc::{SOL_IP, SOL_IPV6, SOL_NETLINK, SOL_SOCKET, SOL_TCP, SOL_UDP};
use sim_ordered::OrderedMap;
use sim_world::net::posix::{self, Keepalive};

use super::address::{field, int_at, ints};
use crate::abi::{Errno, Result, require};
use crate::objects::refuse_with;

/// The level and the number of an option or a control message.
pub(crate) type Name = (c_int, c_int);

/// `rmem_default`, `rmem_max`, and the same for writing.
const BUFFER_BYTES: c_int = 212_992;

/// The values that an option accepts.
#[derive(Copy, Clone)]
enum Kind {
    Flag,
    /// From and to.
    Number(c_int, c_int),
    /// From this to 255, or -1 for the default.
    Hops(c_int),
    /// A size that is doubled, and then at least this.
    Buffer(c_int),
    LowWater,
    /// A `timeval`. Stored in microseconds; negative for no wait at all.
    Time,
    /// A `linger`. Stored as twice the seconds, plus 1 if it is on.
    Linger,
    /// Only root may set it.
    Privileged,
}

const ANY: Kind = Number(c_int::MIN, c_int::MAX);
const NATURAL: Kind = Number(0, c_int::MAX);

/// Level, number, kind and default.
type Row = (c_int, c_int, Kind, c_int);

const MODELLED: &[Row] = &[
    (SOL_SOCKET, libc::SO_REUSEADDR, Flag, 0),
    (SOL_SOCKET, libc::SO_REUSEPORT, Flag, 0),
    (SOL_SOCKET, libc::SO_KEEPALIVE, Flag, 0),
    (SOL_SOCKET, libc::SO_BROADCAST, Flag, 0),
    (SOL_SOCKET, libc::SO_OOBINLINE, Flag, 0),
    (SOL_SOCKET, libc::SO_PASSCRED, Flag, 0),
    (SOL_SOCKET, libc::SO_TIMESTAMP, Flag, 0),
    (SOL_SOCKET, libc::SO_TIMESTAMPNS, Flag, 0),
    (SOL_SOCKET, libc::SO_SNDBUF, Buffer(4_608), BUFFER_BYTES),
    (SOL_SOCKET, libc::SO_RCVBUF, Buffer(2_304), BUFFER_BYTES),
    (SOL_SOCKET, libc::SO_RCVLOWAT, LowWater, 1),
    (SOL_SOCKET, libc::SO_RCVTIMEO, Time, 0),
    (SOL_SOCKET, libc::SO_SNDTIMEO, Time, 0),
    (SOL_SOCKET, libc::SO_LINGER, Linger, 0),
    (SOL_SOCKET, libc::SO_SNDBUFFORCE, Privileged, 0),
    (SOL_SOCKET, libc::SO_RCVBUFFORCE, Privileged, 0),
    (SOL_SOCKET, libc::SO_MARK, Privileged, 0),
    (SOL_TCP, libc::TCP_KEEPIDLE, Number(1, 32_767), 7_200),
    (SOL_TCP, libc::TCP_KEEPINTVL, Number(1, 32_767), 75),
    (SOL_TCP, libc::TCP_KEEPCNT, Number(1, 127), 9),
    (SOL_TCP, libc::TCP_USER_TIMEOUT, NATURAL, 0),
    (SOL_TCP, libc::TCP_SYNCNT, Number(1, 127), 6),
    (SOL_TCP, libc::TCP_LINGER2, ANY, 60),
    (SOL_UDP, libc::UDP_CORK, Flag, 0),
    (SOL_UDP, libc::UDP_SEGMENT, Number(0, 65_535), 0),
    (SOL_IP, libc::IP_TOS, ANY, 0),
    (SOL_IP, libc::IP_TTL, Hops(1), 64),
    (SOL_IP, libc::IP_MTU_DISCOVER, Number(0, 5), 1),
    (SOL_IP, libc::IP_PKTINFO, Flag, 0),
    (SOL_IP, libc::IP_RECVTOS, Flag, 0),
    (SOL_IP, libc::IP_RECVTTL, Flag, 0),
    (SOL_IP, libc::IP_RECVORIGDSTADDR, Flag, 0),
    (SOL_IP, libc::IP_RECVERR, Flag, 0),
    (SOL_IP, libc::IP_FREEBIND, Flag, 0),
    (SOL_IP, libc::IP_TRANSPARENT, Privileged, 0),
    (SOL_IP, libc::IP_MULTICAST_TTL, Hops(0), 1),
    (SOL_IP, libc::IP_MULTICAST_LOOP, Flag, 1),
    (SOL_IP, libc::IP_MULTICAST_ALL, Number(0, 1), 1),
    (SOL_IPV6, libc::IPV6_V6ONLY, Flag, 0),
    (SOL_IPV6, libc::IPV6_TCLASS, Hops(0), 0),
    (SOL_IPV6, libc::IPV6_UNICAST_HOPS, Hops(0), 64),
    (SOL_IPV6, libc::IPV6_RECVPKTINFO, Flag, 0),
    (SOL_IPV6, libc::IPV6_RECVTCLASS, Flag, 0),
    (SOL_IPV6, libc::IPV6_RECVHOPLIMIT, Flag, 0),
    (SOL_IPV6, libc::IPV6_RECVERR, Flag, 0),
    (SOL_IPV6, libc::IPV6_FREEBIND, Flag, 0),
];

/// Stored and returned, without an effect.
const HARMLESS: &[Row] = &[
    // These tune when segments leave and how large they are. Here each write leaves at once.
    (SOL_TCP, libc::TCP_NODELAY, Flag, 0),
    (SOL_TCP, libc::TCP_CORK, Flag, 0),
    (SOL_TCP, libc::TCP_QUICKACK, Flag, 1),
    (SOL_TCP, libc::TCP_MAXSEG, Number(0, 32_767), 536),
    (SOL_TCP, libc::TCP_WINDOW_CLAMP, ANY, 0),
    (SOL_TCP, libc::TCP_NOTSENT_LOWAT, ANY, 0),
    (SOL_SOCKET, libc::SO_PRIORITY, ANY, 0),
    // These permit an optimisation that a program cannot rely on.
    (SOL_TCP, libc::TCP_DEFER_ACCEPT, ANY, 0),
    (SOL_TCP, libc::TCP_FASTOPEN, NATURAL, 0),
    (SOL_TCP, libc::TCP_FASTOPEN_CONNECT, Number(0, 1), 0),
    (SOL_UDP, libc::UDP_GRO, Flag, 0),
    (SOL_IP, libc::IP_BIND_ADDRESS_NO_PORT, Flag, 0),
    (SOL_SOCKET, libc::SO_BUSY_POLL, NATURAL, 0),
    (SOL_SOCKET, libc::SO_INCOMING_CPU, ANY, -1),
    // The network has no routers and corrupts nothing, and IPv6 stays within a node.
    (SOL_SOCKET, libc::SO_DONTROUTE, Flag, 0),
    (SOL_SOCKET, libc::SO_NO_CHECK, Flag, 0),
    (SOL_IPV6, libc::IPV6_MTU_DISCOVER, Number(0, 5), 1),
    (SOL_IPV6, libc::IPV6_DONTFRAG, Flag, 0),
    (SOL_IPV6, libc::IPV6_FLOWINFO_SEND, Flag, 0),
    (SOL_IPV6, libc::IPV6_MULTICAST_HOPS, Hops(0), 1),
    (SOL_IPV6, libc::IPV6_MULTICAST_LOOP, Number(0, 1), 1),
    (SOL_IPV6, libc::IPV6_MULTICAST_ALL, Flag, 1),
    (SOL_IPV6, libc::IPV6_MULTICAST_IF, NATURAL, 0),
    // These ask for more diagnostics.
    (SOL_SOCKET, libc::SO_DEBUG, Flag, 0),
    (SOL_NETLINK, libc::NETLINK_EXT_ACK, Flag, 0),
];

/// The kind and the default of an option.
fn find(name: Name) -> Option<(Kind, c_int)> {
    MODELLED.iter().chain(HARMLESS).find(|row| row.0 == name.0 && row.1 == name.1).map(|row| (row.2, row.3))
}

/// Reports an option or a control message that is not simulated.
pub(super) fn refuse_name(error: c_int, call: &str, (level, number): Name) -> Errno {
    let level = match level {
        SOL_SOCKET => "SOL_SOCKET",
        SOL_TCP => "SOL_TCP",
        SOL_UDP => "SOL_UDP",
        SOL_IP => "SOL_IP",
        SOL_IPV6 => "SOL_IPV6",
        _ => "SOL_NETLINK",
    };
    // Linux has no higher numbers either.
    if (1..128).contains(&number) {
        refuse_with(error, format!("{call}({level}, {number})"))
    } else {
        Errno(error)
    }
}

/// The options that a program has set.
#[derive(Clone, Default)]
pub(super) struct Options(OrderedMap<Name, i64>);

impl Options {
    pub(super) fn chosen(&self, name: Name) -> Option<i64> {
        self.0.get(&name).copied()
    }

    pub(super) fn get(&self, name: Name) -> i64 {
        self.chosen(name).unwrap_or_else(|| find(name).expect("the option is in the table").1.into())
    }

    pub(super) fn is_on(&self, name: Name) -> bool {
        self.get(name) != 0
    }

    /// `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    pub(super) fn timeout(&self, number: c_int) -> Option<Duration> {
        let micros = self.chosen((SOL_SOCKET, number)).filter(|micros| *micros != 0)?;
        Some(Duration::from_micros(micros.max(0) as u64))
    }

    pub(super) fn linger(&self) -> Option<Duration> {
        let stored = self.chosen((SOL_SOCKET, libc::SO_LINGER)).filter(|stored| stored & 1 == 1)?;
        Some(Duration::from_secs(stored as u64 / 2))
    }

    /// `getsockopt`.
    pub(super) fn read(&self, name: Name) -> Result<Vec<u8>> {
        let (kind, _) = find(name).ok_or_else(|| refuse_name(libc::ENOPROTOOPT, "getsockopt", name))?;
        let value = self.get(name);
        Ok(match kind {
            Time => [value.max(0) / 1_000_000, value.max(0) % 1_000_000].map(i64::to_ne_bytes).concat(),
            Linger => ints(&[(value & 1) as c_int, (value / 2) as c_int]),
            _ => ints(&[value as c_int]),
        })
    }

    /// `setsockopt`.
    pub(super) fn write(&mut self, name: Name, bytes: &[u8]) -> Result<()> {
        let (kind, default) = find(name).ok_or_else(|| refuse_name(libc::ENOPROTOOPT, "setsockopt", name))?;
        let number = match int_at(bytes, 0) {
            Err(_) if name.0 == SOL_IP => bytes.first().map_or(0, |byte| c_int::from(*byte)),
            number => number?,
        };
        let within =
            |low, high| require((low..=high).contains(&number), libc::EINVAL).map(|()| i64::from(number));
        let value = match kind {
            Flag => i64::from(number != 0),
            Number(low, high) => within(low, high)?,
            Hops(_) if number == -1 => default.into(),
            Hops(low) => within(low, 255)?,
            Buffer(least) => (2 * within(0, BUFFER_BYTES).unwrap_or(BUFFER_BYTES.into())).max(least.into()),
            LowWater => within(0, c_int::MAX).unwrap_or(c_int::MAX.into()).max(1),
            Time => {
                let [seconds, micros] = [field(bytes, 0)?, field(bytes, 8)?].map(i64::from_ne_bytes);
                require((0..1_000_000).contains(&micros), libc::EDOM)?;
                seconds.saturating_mul(1_000_000).saturating_add(micros)
            }
            Linger => {
                let seconds = i64::from(int_at(bytes, 4)? as u32);
                if number == 0 { self.get(name) & !1 } else { 2 * seconds + 1 }
            }
            Privileged => return Err(Errno(libc::EPERM)),
        };
        self.0.insert(name, value);
        Ok(())
    }

    /// The options as the network reads them.
    pub(super) fn for_network(self: Rc<Self>) -> posix::Options {
        let is_on = |level, number| self.is_on((level, number));
        let chosen = |level, number| self.chosen((level, number)).filter(|value| *value != 0);
        let seconds = |number| Duration::from_secs(self.get((SOL_TCP, number)) as u64);
        posix::Options {
            reuse_address: is_on(SOL_SOCKET, libc::SO_REUSEADDR),
            reuse_port: is_on(SOL_SOCKET, libc::SO_REUSEPORT),
            v6_only: is_on(SOL_IPV6, libc::IPV6_V6ONLY),
            free_bind: is_on(SOL_IP, libc::IP_FREEBIND) || is_on(SOL_IPV6, libc::IPV6_FREEBIND),
            send_buffer_bytes: chosen(SOL_SOCKET, libc::SO_SNDBUF).map(|bytes| bytes as usize),
            receive_buffer_bytes: chosen(SOL_SOCKET, libc::SO_RCVBUF).map(|bytes| bytes as usize),
            low_water_bytes: self.get((SOL_SOCKET, libc::SO_RCVLOWAT)) as usize,
            keepalive: is_on(SOL_SOCKET, libc::SO_KEEPALIVE).then(|| Keepalive {
                idle: seconds(libc::TCP_KEEPIDLE),
                interval: seconds(libc::TCP_KEEPINTVL),
                probes: self.get((SOL_TCP, libc::TCP_KEEPCNT)) as u32,
            }),
            user_timeout: chosen(SOL_TCP, libc::TCP_USER_TIMEOUT).map(|ms| Duration::from_millis(ms as u64)),
            syn_retries: chosen(SOL_TCP, libc::TCP_SYNCNT).map(|count| count as u8),
            fin_timeout: chosen(SOL_TCP, libc::TCP_LINGER2)
                .map(|time| Duration::from_secs(time.clamp(0, 120) as u64)),
            resets_on_close: self.linger() == Some(Duration::ZERO),
            urgent_inline: is_on(SOL_SOCKET, libc::SO_OOBINLINE),
            broadcast: is_on(SOL_SOCKET, libc::SO_BROADCAST),
            queues_errors: is_on(SOL_IP, libc::IP_RECVERR) || is_on(SOL_IPV6, libc::IPV6_RECVERR),
            multicast_loop: is_on(SOL_IP, libc::IP_MULTICAST_LOOP),
            multicast_all: is_on(SOL_IP, libc::IP_MULTICAST_ALL),
            multicast_interface: None,
            record: Some(self),
        }
    }
}
