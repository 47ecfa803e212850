//! The TCP ports that the sockets of one node's processes hold, and Linux's rules for sharing them.
//!
//! A bound socket has a lease, and so has each end of a connection. The latter outlives its process, and lasts through
//! TIME_WAIT if that end closed first.

use std::collections::VecDeque;
use std::net::SocketAddr;

use sim_ordered::OrderedMap;

use crate::net::posix::{BoundIp, Options};

const TIME_WAIT_NS: u64 = 60_000_000_000;
/// `tcp_max_tw_buckets`: further connections skip TIME_WAIT.
const MAX_TIME_WAITS: usize = 65_536;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LeaseKey {
    pub(super) port: u16,
    serial: u64,
}

/// What a port is held for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Purpose {
    Bound,
    Listening,
    Connected(SocketAddr),
    TimeWait,
}

#[derive(Copy, Clone, Debug)]
pub(super) struct Lease {
    pub(super) ip: BoundIp,
    pub(super) purpose: Purpose,
    reuse_address: bool,
    reuse_port: bool,
}

impl Lease {
    pub(super) fn new(ip: BoundIp, purpose: Purpose, options: &Options) -> Self {
        Self { ip, purpose, reuse_address: options.reuse_address, reuse_port: options.reuse_port }
    }

    fn conflicts_with(&self, held: &Self) -> bool {
        let shares_address = self.reuse_address && held.reuse_address && held.purpose != Purpose::Listening;
        let shares_port = self.reuse_port && held.reuse_port;
        self.ip.overlaps(held.ip) && !shares_address && !shares_port
    }
}

#[derive(Debug, Default)]
pub(super) struct Leases {
    held: OrderedMap<LeaseKey, Lease>,
    /// When each TIME_WAIT ends, in order.
    time_waits: VecDeque<(u64, LeaseKey)>,
    issued: u64,
}

impl Leases {
    pub(super) fn at(&self, port: u16) -> impl Iterator<Item = (&LeaseKey, &Lease)> {
        self.held.range(LeaseKey { port, serial: 0 }..=LeaseKey { port, serial: u64::MAX })
    }

    /// Whether a lease other than `own` keeps `wanted` from the port.
    pub(super) fn conflicts(&self, port: u16, wanted: &Lease, own: Option<LeaseKey>) -> bool {
        self.at(port).any(|(key, held)| Some(*key) != own && wanted.conflicts_with(held))
    }

    /// Whether a client cannot choose the port. TIME_WAIT does not count, as with `tcp_tw_reuse`.
    pub(super) fn is_active(&self, port: u16) -> bool {
        self.at(port).any(|(_, held)| held.purpose != Purpose::TimeWait)
    }

    pub(super) fn add(&mut self, port: u16, lease: Lease) -> LeaseKey {
        self.issued += 1;
        let key = LeaseKey { port, serial: self.issued };
        self.held.insert(key, lease);
        key
    }

    pub(super) fn set_purpose(&mut self, key: LeaseKey, purpose: Purpose) {
        self.held.entry(key).and_modify(|lease| lease.purpose = purpose);
    }

    pub(super) fn set_options(&mut self, key: LeaseKey, options: &Options) {
        self.held.entry(key).and_modify(|lease| *lease = Lease::new(lease.ip, lease.purpose, options));
    }

    pub(super) fn release(&mut self, key: LeaseKey) {
        self.held.remove(&key);
    }

    pub(super) fn begin_time_wait(&mut self, key: LeaseKey, now_ns: u64) {
        self.expire(now_ns);
        if self.time_waits.len() == MAX_TIME_WAITS {
            return self.release(key);
        }
        self.set_purpose(key, Purpose::TimeWait);
        self.time_waits.push_back((now_ns.saturating_add(TIME_WAIT_NS), key));
    }

    /// Releases the ports whose TIME_WAIT is over.
    pub(super) fn expire(&mut self, now_ns: u64) {
        while let Some(&(_, key)) = self.time_waits.front().filter(|(end_ns, _)| *end_ns <= now_ns) {
            self.time_waits.pop_front();
            self.release(key);
        }
    }

    /// The processes of the node have ended. The kernel keeps their connections.
    pub(super) fn release_sockets(&mut self) {
        self.held.retain(|_, lease| matches!(lease.purpose, Purpose::Connected(_) | Purpose::TimeWait));
    }

    pub(super) fn release_connections(&mut self) {
        self.held.retain(|_, lease| matches!(lease.purpose, Purpose::Bound | Purpose::Listening));
        self.time_waits.clear();
    }

    pub(super) fn release_all(&mut self) {
        self.held.clear();
        self.time_waits.clear();
    }
}
