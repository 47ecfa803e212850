//! Network, disks and faults of one seed, drawn around the usual ones and in proportion to the timeout.
//!
//! Invariant: values that are 0 or empty are not changed.

use std::collections::BTreeMap;

use super::draws::Draws;
use crate::fs::DiskConfig;
use crate::net::{NetConfig, TcpConfig};
use crate::plan::{Aim, CustomKind, FaultKind, PlanConfig, Table};

/// `usual`, so many times.
pub(super) fn per_million(draws: &Draws, name: &str, usual: u32, times: &[u32]) -> u32 {
    (usual * draws.pick(name, times)).min(500_000)
}

/// Draws around usual values, for one seed.
pub(super) struct Surroundings<'a> {
    pub(super) draws: &'a Draws,
    /// The timeout of this seed, and the usual one.
    pub(super) timeout_ms: (u64, u64),
}

impl Surroundings<'_> {
    fn in_proportion(&self, usual: u64) -> u64 {
        usual.saturating_mul(self.timeout_ms.0) / self.timeout_ms.1
    }

    /// In proportion to the timeout, and then in one of these percents.
    fn scaled(&self, name: &str, usual: u64, percents: &[u64]) -> u64 {
        self.draws.percent_of(self.in_proportion(usual), name, percents).max(1)
    }

    /// From a quarter to four times as long, in proportion; in one seed of five next to nothing. What takes long in
    /// proportion to the timeout is what faults come in between.
    fn around(&self, name: &str, usual_us: u64) -> u64 {
        let usual_us = self.in_proportion(usual_us);
        if self.draws.chance(&format!("{name}: little"), 200_000) {
            (usual_us / 16).max(1)
        } else {
            self.draws.doubling(name, usual_us / 4, usual_us * 4)
        }
    }

    pub(super) fn network(&self, usual: &NetConfig) -> NetConfig {
        let per_million = |name, usual, times: &[u32]| per_million(self.draws, name, usual, times);
        let latency_min_us = self.around("latency", usual.latency_min_us);
        let usual_max_us = latency_min_us * usual.latency_max_us / usual.latency_min_us.max(1);
        let latency_max_us = self.draws.percent_of(usual_max_us, "latency spread", &[33, 100, 100, 166]);
        NetConfig {
            latency_min_us,
            latency_max_us: latency_max_us.max(latency_min_us),
            tail_per_million: per_million("latency tail", usual.tail_per_million, &[0, 1, 1, 5]),
            tail_factor: self.draws.percent_of(usual.tail_factor, "tail factor", &[50, 100, 200]).max(1),
            loss_per_million: per_million("loss", usual.loss_per_million, &[0, 1, 1, 4, 16]),
            duplicate_per_million: per_million(
                "duplication",
                usual.duplicate_per_million,
                &[0, 1, 1, 10, 60],
            ),
            reorder_per_million: per_million("reordering", usual.reorder_per_million, &[0, 1, 1, 5, 20]),
            reorder_extra_max_us: self.scaled(
                "reordering delay",
                usual.reorder_extra_max_us,
                &[20, 100, 100, 500],
            ),
            slow_per_million: per_million("slow links", usual.slow_per_million, &[0, 0, 1, 10]),
            tcp: self.tcp(&usual.tcp),
            ..*usual
        }
    }

    fn tcp(&self, usual: &TcpConfig) -> TcpConfig {
        let per_million = |name, usual, times: &[u32]| per_million(self.draws, name, usual, times);
        let bytes =
            |name, usual: usize| self.draws.percent_of(usual as u64, name, &[3, 25, 100]).max(64) as usize;
        let rto_min_ms = self.scaled("retransmission timeout", usual.rto_min_ms, &[50, 100, 100, 250]).max(3);
        let usual_max_ms = rto_min_ms * usual.rto_max_ms / usual.rto_min_ms.max(1);
        TcpConfig {
            rto_min_ms,
            rto_max_ms: self
                .draws
                .percent_of(usual_max_ms, "longest retransmission timeout", &[25, 100, 400])
                .max(rto_min_ms),
            syn_retry_ms: rto_min_ms * usual.syn_retry_ms / usual.rto_min_ms.max(1),
            send_buffer_bytes: bytes("send buffer", usual.send_buffer_bytes),
            receive_buffer_bytes: bytes("receive buffer", usual.receive_buffer_bytes),
            partial_read_per_million: per_million(
                "partial reads",
                usual.partial_read_per_million,
                &[0, 1, 10],
            ),
            partial_write_per_million: per_million(
                "partial writes",
                usual.partial_write_per_million,
                &[0, 1, 10],
            ),
            ..*usual
        }
    }

    pub(super) fn disk(&self, usual: &DiskConfig) -> DiskConfig {
        let per_million = |name, usual, times: &[u32]| per_million(self.draws, name, usual, times);
        let fsync_min_us = self.around("fsync", usual.fsync_min_us);
        let usual_max_us = fsync_min_us * usual.fsync_max_us / usual.fsync_min_us.max(1);
        DiskConfig {
            fsync_min_us,
            fsync_max_us: self
                .draws
                .percent_of(usual_max_us, "fsync spread", &[50, 100, 100, 166])
                .max(fsync_min_us),
            stall_per_million: per_million("disk stalls", usual.stall_per_million, &[0, 0, 0, 1, 10]),
            slow_per_million: per_million("slow disks", usual.slow_per_million, &[0, 0, 0, 1]),
            ..usual.clone()
        }
    }

    /// Also draws the weights of the custom faults in `table`.
    pub(super) fn faults(&self, usual: &PlanConfig, network: &NetConfig, table: &mut Table) -> PlanConfig {
        if usual.kinds.is_empty() && table.enabled_custom().next().is_none() {
            return usual.clone();
        }
        let is_pursuit = self.draws.pursuit().is_some();
        let (paces, lengths): (&[u64], &[u64]) = if is_pursuit {
            (&[60, 100, 150], &[70, 100, 170])
        } else {
            (&[25, 50, 100, 100, 175, 350], &[25, 100, 100])
        };
        let pace = self.draws.pick("pace", paces);
        let every_min_ms = (self.in_proportion(usual.every_min_ms) * pace / 100).max(1);
        let every_max_ms = (self.in_proportion(usual.every_max_ms) * pace / 100).max(every_min_ms);
        let lasts_min_us = self.in_proportion(usual.lasts_min_us).max(1);
        let mut faults = PlanConfig {
            first_ms: self.in_proportion(usual.first_ms),
            every_min_ms,
            every_max_ms,
            lasts_min_us,
            lasts_max_us: self.scaled("longest fault", usual.lasts_max_us, lengths).max(lasts_min_us),
            kinds: self.built_in_kinds(usual),
            // Behind a point, what it sent is on its way.
            behind_point_us: self
                .draws
                .percent_of(network.latency_max_us, "behind points", &[50, 100, 200])
                .max(200),
            ..usual.clone()
        };
        self.weigh_custom(usual, table);
        if !is_pursuit {
            let is_wanted = |aim: &Aim| self.draws.chance(&format!("aim {aim:?}"), 500_000);
            faults.aims.retain(is_wanted);
            let usual = usual.aimed_per_million;
            faults.aimed_per_million = self.draws.pick("aimed", &[0, usual, usual, 800_000]);
            if self.draws.chance("no roles", 250_000) {
                faults.roles.clear();
            }
        }
        faults
    }

    fn built_in_kinds(&self, usual: &PlanConfig) -> BTreeMap<FaultKind, u32> {
        let (mut kinds, mut weights) = (usual.kinds.clone(), self.weights(&named(usual)).into_iter());
        kinds.retain(|kind, weight| {
            if kind.is_harsh() {
                return true;
            }
            *weight = weights.next().expect("each kind has a weight");
            *weight > 0
        });
        kinds
    }

    /// Custom kinds are chosen among all kinds. Built-in kinds are chosen among themselves, so a custom fault changes none
    /// of them.
    fn weigh_custom(&self, usual: &PlanConfig, table: &mut Table) {
        let is_weighed = |kind: &CustomKind| kind.weight > 0 && kind.per_million_runs.is_none();
        if !table.custom.iter().any(is_weighed) {
            return;
        }
        let mut kinds = named(usual);
        let built_in = kinds.len();
        kinds.extend(
            table.custom.iter().filter(|kind| is_weighed(kind)).map(|kind| (kind.name.as_str(), kind.weight)),
        );
        let weights = self.weights(&kinds).into_iter().skip(built_in);
        for (kind, weight) in table.custom.iter_mut().filter(|kind| is_weighed(kind)).zip(weights) {
            kind.weight = weight;
        }
    }

    /// Other weights for one kind, some, or all, and 0 for the rest. A pursuit has all, because its faults have to follow each other.
    fn weights(&self, usual: &[(&str, u32)]) -> Vec<u32> {
        let lot = |name: &&str| self.draws.stream(&format!("fault kind {name}")).range(0, u64::MAX - 1);
        let only = usual.iter().map(|(name, _)| *name).max_by_key(lot);
        let is_pursuit = self.draws.pursuit().is_some();
        let breadth = self.draws.stream("breadth of faults").below(8);
        let is_on = |name: &&str| match breadth {
            _ if is_pursuit => true,
            0 => Some(*name) == only,
            1..4 => true,
            _ => Some(*name) == only || lot(name) % 2 == 0,
        };
        let factor = |name: &str| self.draws.pick(&format!("weight of {name}"), &[1, 2, 4, 8, 16]);
        usual
            .iter()
            .map(|(name, weight)| if is_on(name) { (weight * factor(name) / 4).max(1) } else { 0 })
            .collect()
    }
}

/// The names and weights of the built-in kinds, but for those of harsh links, which have their own share of the seeds.
fn named(faults: &PlanConfig) -> Vec<(&'static str, u32)> {
    faults
        .kinds
        .iter()
        .filter(|(kind, _)| !kind.is_harsh())
        .map(|(kind, weight)| (kind.name(), *weight))
        .collect()
}
