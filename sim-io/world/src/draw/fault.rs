//! Random choices for one fault of a plan: kind, duration, trigger, targets.
//!
//! ```text
//!   stream of its own ──► kind (where kinds share a sequence) ──► duration ──► trigger ──► targets and parameters
//! ```
//!
//! Invariants: draws depend on the configuration and on earlier draws of the same stream, and on nothing else.
//! Not here: how many faults, and from which streams (`sequences.rs`); the order of the draws for each kind (`kind.rs`).

use sim_ordered::CompactSort;
use sim_runtime::NodeId;
use sim_runtime::rng::Stream;

use crate::plan::{Aim, FaultKind, Impact, Links, PlanConfig, Target, Trigger};

/// Faults that only cut links or pause nodes last this many times longer than a restart.
const NOTICEABLE: u64 = 20;

/// FaultDraws one fault from its own stream.
pub(super) struct FaultDraws<'a> {
    pub(super) config: &'a PlanConfig,
    pub(super) stream: Stream,
    /// Whether [`Target::Hit`] means somebody.
    pub(super) hit_is_known: bool,
}

impl<'a> FaultDraws<'a> {
    pub(super) fn new(config: &'a PlanConfig, stream: Stream) -> Self {
        Self { config, stream, hit_is_known: false }
    }

    /// One of the kinds that share a sequence, by weight.
    pub(super) fn kind(&mut self) -> FaultKind {
        let weights = || self.config.kinds.iter().filter(|(kind, _)| !kind.has_own_sequence());
        let mut left = self.stream.below(weights().map(|(_, weight)| u64::from(*weight)).sum());
        for (kind, weight) in weights() {
            match left.checked_sub(u64::from(*weight)) {
                Some(rest) => left = rest,
                None => return *kind,
            }
        }
        unreachable!("the draw is below the sum of the weights")
    }

    /// What only cuts links or pauses lasts as long as an election at least, or nobody would notice.
    pub(super) fn lasts_us(&mut self, impact: Impact) -> u64 {
        let least = self.config.lasts_min_us.max(1) * if impact == Impact::Down { 1 } else { NOTICEABLE };
        self.heavy_tailed(least, self.config.lasts_max_us.max(least))
    }

    /// Every doubling from `least`, which is 1 or more, to `most` is as likely as the next.
    pub(super) fn heavy_tailed(&mut self, least: u64, most: u64) -> u64 {
        let doublings = u64::from((most / least).ilog2());
        let low = least << self.stream.below(doublings + 1);
        self.stream.range(low, (low * 2).min(most))
    }

    /// The longest time that a fault lasts.
    pub(super) fn longest_us(&self) -> u64 {
        self.config.lasts_max_us.max(self.config.lasts_min_us.max(1) * NOTICEABLE)
    }

    /// Heavy-tailed: `least` to twice that, doubled up to `doublings` times.
    pub(super) fn doubled(&mut self, least: u64, doublings: u64) -> u64 {
        let low = least << self.stream.below(doublings + 1);
        self.stream.range(low, low * 2)
    }

    /// Everything in half of the cases, else a tenth to nine.
    pub(super) fn mostly(&mut self) -> u32 {
        let part = self.stream.range(100_000, 900_000) as u32;
        if self.coin() { 1_000_000 } else { part }
    }

    pub(super) fn coin(&mut self) -> bool {
        self.stream.chance(500_000)
    }

    pub(super) fn either_way(&mut self, by: i64) -> i64 {
        if self.coin() { by } else { -by }
    }

    /// All links of a server, those of two nodes, or one way between them.
    pub(super) fn links(&mut self) -> Links {
        let draw = self.stream.below(100);
        let (one, other) = self.two();
        match draw {
            0..50 => Links::Of(one),
            50..75 => Links::Between { one, other },
            75..88 => Links::OneWay { from: one, to: other },
            _ => Links::OneWay { from: other, to: one },
        }
    }

    pub(super) fn trigger(&mut self) -> Trigger {
        // All draws are made whether or not they are used, so that what follows stays the same.
        let is_aimed = self.stream.chance(self.config.aimed_per_million);
        let aim = self.stream.below(self.config.aims.len().max(1) as u64) as usize;
        let fraction_per_mille = self.stream.below(1_000) as u32;
        let delay_us = self.stream.below(self.config.behind_point_us);
        match self.config.aims.get(aim).filter(|_| is_aimed) {
            None => Trigger::Time,
            Some(Aim::Window(name)) => Trigger::of_window(*name, None, fraction_per_mille),
            Some(Aim::Point(name)) => Trigger::of_point(*name, delay_us),
            Some(Aim::Role(role)) => Trigger::Role(*role),
        }
    }

    /// One node: the one that the aim hit, one with a role, or any.
    pub(super) fn one(&mut self) -> Target {
        let (by_role, role) = (self.stream.chance(300_000), self.stream.below(1_000) as usize);
        let any = self.any();
        if self.hit_is_known {
            return Target::Hit;
        }
        match self.config.roles.len() {
            0 => Target::Nodes(vec![any]),
            roles if by_role => Target::Role(self.config.roles[role % roles]),
            _ => Target::Nodes(vec![any]),
        }
    }

    /// A server; or a client, where clients are struck too.
    fn any(&mut self) -> NodeId {
        let (servers, clients) = self.config.targets_and_clients();
        let server = NodeId(self.stream.range(1, servers.into()) as u16);
        let clients_struck_per_million = self.config.clients_struck_per_million;
        // No draw where they are not: what follows stays the same.
        if clients == 0 || clients_struck_per_million == 0 || !self.stream.chance(clients_struck_per_million)
        {
            return server;
        }
        NodeId(servers + self.stream.range(1, clients.into()) as u16)
    }

    /// One node, or several servers or all with these chances.
    pub(super) fn one_several_or_all(&mut self, several_per_million: u32, all_per_million: u32) -> Target {
        let draw = self.stream.below(1_000_000);
        let several = u64::from(several_per_million);
        let one = self.one();
        let mut servers = self.servers();
        let how_many = self.stream.range(2, (servers.len() as u64).max(3) - 1) as usize;
        if draw < several && servers.len() > 2 {
            servers.truncate(how_many);
            servers.compact_sort();
            Target::Nodes(servers)
        } else if draw < several + u64::from(all_per_million) {
            servers.compact_sort();
            if self.config.servers == 0 { Target::Nodes(servers) } else { Target::AllServers }
        } else {
            one
        }
    }

    /// [`FaultDraws::one`], and another node (a client, now and then).
    pub(super) fn two(&mut self) -> (Target, Target) {
        let one = self.one();
        let nodes = self.config.servers + self.config.clients;
        let avoid = if let Target::Nodes(nodes) = &one { nodes[0].0 } else { 0 };
        let other = 1 + (avoid + self.stream.below(u64::from(nodes.max(2)) - 1) as u16) % nodes;
        (one, Target::Nodes(vec![NodeId(other)]))
    }

    /// The servers in random order.
    fn servers(&mut self) -> Vec<NodeId> {
        let (servers, _) = self.config.targets_and_clients();
        let mut servers: Vec<NodeId> = (1..=servers).map(NodeId).collect();
        self.stream.shuffle(&mut servers);
        servers
    }

    /// Two sides with at least a server each, where there are two; each client on one of them.
    pub(super) fn halves(&mut self) -> Vec<Vec<NodeId>> {
        let mut left = self.servers();
        let at = self.stream.range(1, (left.len() as u64).max(2) - 1) as usize;
        let right = left.split_off(at);
        self.with_clients(left, right)
    }

    /// Two sides that have one server in common.
    pub(super) fn bridge(&mut self) -> Vec<Vec<NodeId>> {
        let mut left = self.servers();
        let at = left.len().div_ceil(2);
        let mut right = left.split_off(at);
        right.extend(left.last());
        self.with_clients(left, right)
    }

    fn with_clients(&mut self, mut left: Vec<NodeId>, mut right: Vec<NodeId>) -> Vec<Vec<NodeId>> {
        let (_, clients) = self.config.targets_and_clients();
        for client in 1..=clients {
            let side = if self.stream.chance(500_000) { &mut left } else { &mut right };
            side.push(NodeId(self.config.servers + client));
        }
        left.compact_sort();
        right.compact_sort();
        vec![left, right]
    }
}
