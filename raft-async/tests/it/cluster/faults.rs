//! Crashes, pauses and partitions for a cluster.

use std::time::Duration;

use raft_async::disk::image;
use raft_async::moments::{APPEND_SENT, ELECTION_IN_PROGRESS, LEADER, VOTE_GRANTED};
use sim_io::fs::{DiskConfig, Disks, FSYNC_IN_FLIGHT};
use sim_io::net::Net;
use sim_runtime::rng::Stream;
use sim_runtime::time::{Instant, sleep, timeout};
use sim_runtime::verdict::Category;
use sim_runtime::{NodeId, probe};

use super::Cluster;

impl Cluster {
    pub async fn inject_faults(&self) -> u64 {
        let mut stream = self.handle.stream("storm", 0);
        let end = Instant::now() + self.case.fault_time;
        let mut crashes = 0;
        while Instant::now() < end {
            self.check_disks();
            if stream.chance(500_000) {
                crashes += u64::from(self.crash_at_moment(&mut stream).await);
                continue;
            }
            sleep(Duration::from_millis(stream.range(20, 300))).await;
            let victim = match self.handle.latest_with_role(LEADER) {
                Some(leader) if stream.chance(400_000) => leader,
                _ => NodeId(stream.range(1, self.case.servers.into()) as u16),
            };
            let fault = stream.below(1 << 40);
            crashes += 1;
            match stream.below(8) {
                0 | 1 => self.handle.kill(victim, fault),
                2 => self.handle.power_off(&[victim], fault),
                3 => {
                    let all: Vec<_> = self.nodes().filter(|_| stream.chance(700_000)).collect();
                    self.handle.power_off(&all, fault);
                }
                4 => self.handle.pause(victim),
                _ => self.cut(&mut stream, victim),
            }
            if stream.chance(500_000) {
                sleep(Duration::from_millis(stream.range(1, 200))).await;
            }
            for node in self.nodes() {
                if !self.handle.is_up(node) && stream.chance(700_000) {
                    self.handle.boot(node);
                }
                if self.handle.is_paused(node) && stream.chance(700_000) {
                    self.handle.resume(node);
                }
            }
            if stream.chance(400_000) {
                self.handle.device::<Net>().heal_all();
            }
        }
        crashes
    }

    /// A crash at a moment that is worth one, and a restart soon after.
    async fn crash_at_moment(&self, stream: &mut Stream) -> bool {
        let moment = *stream.pick(&[APPEND_SENT, VOTE_GRANTED, ELECTION_IN_PROGRESS, FSYNC_IN_FLIGHT]);
        let Ok(opened) = timeout(Duration::from_millis(300), probe::next(moment, None)).await else {
            return false;
        };
        sleep(Duration::from_micros(stream.range(0, 4_000))).await;
        let fault = stream.below(1 << 40);
        if stream.chance(300_000) {
            self.handle.kill(opened.node, fault);
        } else {
            self.handle.power_off(&[opened.node], fault);
        }
        let longest_us = *stream.pick(&[1_000, 20_000, 400_000]);
        sleep(Duration::from_micros(stream.range(100, longest_us))).await;
        self.handle.boot(opened.node);
        true
    }

    /// Checks that each server could restart from its disk.
    fn check_disks(&self) {
        let disks = self.handle.device::<Disks>();
        let dir = &self.case.config.dir;
        for node in self.nodes() {
            for files in [disks.durable_image(node).files, disks.visible_image(node).files] {
                if let Err(corrupt) = image::decode(&files, dir, self.case.planted) {
                    let evidence = format!("{node}: {corrupt}");
                    self.handle.fail(Category::Invariant, "disk image", "corrupt", evidence);
                }
            }
        }
    }

    fn cut(&self, stream: &mut Stream, victim: NodeId) {
        let net = self.handle.device::<Net>();
        for other in (0..=self.case.servers).map(NodeId).filter(|&other| other != victim) {
            if stream.chance(600_000) {
                net.cut(victim, other);
            }
            if stream.chance(600_000) {
                net.cut(other, victim);
            }
        }
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.case.servers).map(NodeId)
    }

    pub fn heal(&self) {
        self.handle.device::<Net>().heal_all();
        self.handle.device::<Disks>().configure(DiskConfig::default());
        for node in self.nodes() {
            if self.handle.is_paused(node) {
                self.handle.resume(node);
            }
            if !self.handle.is_up(node) {
                self.handle.boot(node);
            }
        }
    }
}
