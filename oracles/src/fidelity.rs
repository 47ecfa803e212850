//! Fidelity: the state of a server, the model built from its records, and its disk agree.
//!
//! The other oracles rely on the model (`replica.rs`). So it is compared with server and disk at elections, crashes,
//! restarts and at the end.
//!
//! ```text
//!   model ◄──digests──► server (Became, LogSummary, Recovered)       costs nothing
//!   model ◄──decoded──► disk (visible after a restart, durable after a crash and at the end)
//! ```
//!
//! Invariants: disks are read after the whole step, and only the entries of the model are compared. The disk may have
//! more: a write without a record yet, or entries that will be removed.

use raft_async::disk::image::{Corrupt, Image};
use raft_async::trace::{Became, LogSummary, Recovered};
use sim_io::fs::Side;

use crate::cluster::{Cluster, Restart, Source};
use crate::disk_state::DiskState;
use crate::property::{Property, Report};
use crate::replica::{HardState, Replica};

/// When disks are decoded. A sweep of one server costs as much as its recovery.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Sweeps {
    /// The new leader's disk, at every election.
    pub elections: bool,
    /// The disk of a crashed server, at every crash.
    pub crashes: bool,
    /// The disk of a restarted server.
    pub restarts: bool,
    /// All disks, at the end.
    pub end: bool,
}

impl Sweeps {
    /// Never, for campaigns with bit rot.
    pub const NONE: Self = Self { elections: false, crashes: false, restarts: false, end: false };
    /// Always.
    pub const ALL: Self = Self { elections: true, crashes: true, restarts: true, end: true };
}

/// Disks to compare at the end of the step.
#[derive(Debug)]
pub(crate) struct Fidelity {
    sweeps: Sweeps,
    due: Vec<(usize, Side)>,
    /// By place: the record of the latest sync or recovery. A sweep cites it, since the record that has begun the sweep, or has ended
    /// its step, says nothing about the disk.
    latest_uses: Vec<Option<u64>>,
}

impl Fidelity {
    /// With these sweeps.
    pub fn new(sweeps: Sweeps) -> Self {
        Self { sweeps, due: Vec::new(), latest_uses: Vec::new() }
    }

    /// A server has synced its disk, or has recovered from it.
    #[inline]
    pub(crate) fn uses_disk(&mut self, at: usize, record: u64) {
        if self.latest_uses.len() <= at {
            self.latest_uses.resize(at + 1, None);
        }
        self.latest_uses[at] = Some(record);
    }

    /// A server was elected.
    pub fn elected(&mut self, cluster: &Cluster, at: usize, became: &Became, report: &mut Report<'_>) {
        let server = cluster.server(at);
        let known = server.log_to(became.last_index).map(|log| cluster.tree.term(log));
        if !server.log_unknown && known != Some(became.last_term) {
            report.violation(Property::Fidelity, "a leader's last entry is not what it appended", || {
                let (node, index, term) = (server.node(), became.last_index, became.last_term);
                let last = server.last_index();
                format!("{node} is elected with entry {index} of term {term}, which is not one of the {last} that it reported")
            });
        }
        if self.sweeps.elections {
            self.due.push((at, Side::Visible));
        }
    }

    /// A server reported the log in its memory.
    pub fn summary(cluster: &Cluster, at: usize, reported: &LogSummary, report: &mut Report<'_>) {
        let server = cluster.server(at);
        let known = server.log_to(reported.last_index).map(|log| cluster.tree.digest(log));
        if !server.log_unknown && known != Some(reported.log_digest) {
            report.violation(Property::Fidelity, "the log in memory is not what was appended", || {
                let (node, last) = (server.node(), server.last_index());
                format!(
                    "{node} has {} entries in memory, which differ from the {last} that it reported",
                    reported.last_index
                )
            });
        }
    }

    /// A server went down.
    pub fn went_down(&mut self, at: usize) {
        if self.sweeps.crashes {
            self.due.push((at, Side::Durable));
        }
    }

    /// A server restarted; the model is up to date.
    pub fn recovered(
        &mut self,
        cluster: &Cluster,
        at: usize,
        reported: &Recovered,
        restart: Restart,
        report: &mut Report<'_>,
    ) {
        self.uses_disk(at, report.record());

        let server = cluster.server(at);
        if restart.source == Source::Unknown {
            report.violation(Property::Fidelity, "a recovered log was never written", || {
                let (node, count) = (server.node(), reported.last_index);
                format!(
                    "{node} recovered {count} entries that it did not write and that its disk does not hold"
                )
            });
        }
        if let Some(durable) = restart.lost_durable {
            report.violation(Property::Fidelity, "durable entries are missing after a restart", || {
                let (node, held) = (server.node(), cluster.tree.index(durable));
                let kept =
                    (1..=held).take_while(|i| cluster.tree.first(durable, *i) == server.log_to(*i)).count();
                format!(
                    "the disk of {node} held {held} entries; it recovered {}, of which {kept} are the same",
                    reported.last_index
                )
            });
        }
        if self.sweeps.restarts {
            self.due.push((at, Side::Visible));
        }
    }

    /// The step is over: disks can be read.
    #[inline]
    pub fn step_ends(&mut self, cluster: &Cluster, disks: &impl DiskState, report: &mut Report<'_>) {
        if !self.due.is_empty() {
            self.sweep_due(cluster, disks, report);
        }
    }

    #[cold]
    fn sweep_due(&mut self, cluster: &Cluster, disks: &impl DiskState, report: &mut Report<'_>) {
        for (at, side) in self.due.drain(..) {
            report.set_record(self.latest_uses.get(at).copied().flatten());
            sweep(at, cluster, side, disks, report);
        }
    }

    /// The run is over.
    pub fn run_ends(&mut self, cluster: &Cluster, disks: &impl DiskState, report: &mut Report<'_>) {
        if self.sweeps.end {
            for at in 0..cluster.servers().len() {
                report.set_record(self.latest_uses.get(at).copied().flatten());
                sweep(at, cluster, Side::Durable, disks, report);
            }
        }
    }
}

/// Compares the model of a server with its decoded disk.
fn sweep(at: usize, cluster: &Cluster, side: Side, disks: &impl DiskState, report: &mut Report<'_>) {
    let server = cluster.server(at);
    let node = server.node();
    let image = match side {
        Side::Visible => disks.visible_image(node),
        Side::Durable => disks.durable_image(node),
    };
    let image = match image {
        None => return,
        Some(Ok(image)) => image,
        Some(Err(corrupt)) => return refuse(server, side, corrupt, report),
    };
    let held = HardState {
        term: image.hard_state.term.0,
        vote: image.hard_state.voted_for.map_or(0, |vote| u64::from(vote.0)),
    };
    if !server.may_hold(held) {
        report.violation(Property::Fidelity, "term and vote on a disk are not what was written", || {
            format!("the disk of {node} holds {held}; expected {}", server.durable_hard)
        });
    }
    if !server.log_unknown {
        entries(at, cluster, side, &image, report);
    }
}

fn entries(at: usize, cluster: &Cluster, side: Side, image: &Image, report: &mut Report<'_>) {
    let server = cluster.server(at);
    let log = match side {
        Side::Visible => server.written_log(),
        Side::Durable => cluster.durable_log(at),
    };
    // The name of a snapshot may outlive a power loss before it was synced.
    let pending = server.pending_snapshot.filter(|_| side == Side::Durable);
    if !cluster.is_held(image, log) && !pending.is_some_and(|(log, _)| cluster.is_held(image, log)) {
        let count = cluster.tree.index(log);
        report.violation(Property::Fidelity, "the log on a disk is not what was written", || {
            let held = image.entries.last().index;
            let kind = if side == Side::Visible { "written" } else { "durable" };
            format!(
                "{count} entries of {} are {kind}; its disk holds {held} entries, which are different",
                server.node()
            )
        });
    }
}

fn refuse(server: &Replica, side: Side, corrupt: Corrupt, report: &mut Report<'_>) {
    let shape = match side {
        Side::Visible => "a server runs from a disk that is corrupt",
        Side::Durable => "a power loss would leave a disk that is corrupt",
    };
    report.violation(Property::Fidelity, shape, || format!("the disk of {}: {corrupt}", server.node()));
}
