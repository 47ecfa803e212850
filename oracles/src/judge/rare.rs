//! Events that are rare in a run: restarts, elections, snapshots, and those that do not come from servers.

use raft_async::trace::{Became, HardStateWritten, VoteReplySent, VoteRequestSent};
use raft_async::types::RoleKind;
use sim_runtime::trace::{NodeDown, Record};
use sim_world::records::NameChanged;

use super::Checkers;
use crate::checks::Topic;
use crate::cluster::Source;
use crate::disk_state::DiskState;
use crate::election_safety::Evidence;
use crate::event::{Event, decode};
use crate::fidelity::Fidelity;
use crate::monotonicity::Monotonicity;
use crate::property::{Property, Report};
use crate::records::{Healed, Restored, Saved, Unknown};
use crate::replica::HardState;
use crate::{leader_append_only, log_matching, premises};

impl Checkers {
    #[inline(never)]
    pub(super) fn rare_event(
        &mut self,
        at: usize,
        event: Event,
        record: &Record,
        disks: &impl DiskState,
        report: &mut Report<'_>,
    ) {
        let node = record.node;
        match event {
            Event::NodeUp => {
                self.cluster.server_mut(at).booted(record.incarnation);
                self.states.clear(at);
                self.liveness.booted(at);
            }
            Event::NodeDown => {
                let NodeDown { how, .. } = decode(record);
                self.went_down(at, how);
                self.liveness.leadership_changed(&self.cluster, record.time_ns);
            }
            Event::FileResized => {
                self.change_files(at, report, |cluster| cluster.server_mut(at).file_resized(&decode(record)));
            }
            Event::NameChanged => {
                let changed: NameChanged = decode(record);
                if changed.file == 0 {
                    self.change_files(at, report, |cluster| cluster.server_mut(at).file_removed(disks));
                }
            }
            Event::Became => {
                let became: Became = decode(record);
                match (&mut self.guards, became.role) {
                    (Some(guards), RoleKind::Candidate) => {
                        guards.campaigns(&self.cluster, at, became.term, report.record())
                    }
                    (Some(guards), RoleKind::Leader) => {
                        guards.elected(&self.cluster, at, became.term, report)
                    }
                    _ => {}
                }
                self.cluster.server_mut(at).became(&became);
                self.liveness.leadership_changed(&self.cluster, record.time_ns);
                if became.role == RoleKind::Leader {
                    self.judged.add(Topic::Leaders, 1);
                    self.liveness.elected_in(report.record(), record.time_ns);
                    let owner = record.owner();
                    self.election_safety.leads(owner, became.term, Evidence::Elected, report);
                    self.fidelity.elected(&self.cluster, at, &became, report);
                    self.leader_completeness.elected(&self.cluster, at, &became, report);
                }
            }
            Event::HardStateWritten => {
                let written @ HardStateWritten { term, vote, .. } = decode(record);
                if let Some(guards) = self.guards.as_mut().filter(|_| !self.cluster.server(at).recovering()) {
                    self.judged.add(Topic::Votes, (vote != 0).into());
                    guards.votes(&self.cluster, at, HardState { term, vote }, report);
                }
                self.cluster.server_mut(at).hard_state_written(&written);
                self.liveness.leadership_changed(&self.cluster, record.time_ns);
            }
            Event::LogTruncated => {
                let cut = decode(record);
                leader_append_only::truncates(&self.cluster, at, &cut, report);
                self.guards.iter().for_each(|guards| guards.truncates(&self.cluster, at, cut.from, report));
                self.cluster.server_mut(at).truncated(&cut);
            }
            Event::Recovered => {
                let found = decode(record);
                self.monotonicity.recovers(at, node, &found, report);
                let restart = self.cluster.recovered(at, &found, disks);
                self.liveness.leadership_changed(&self.cluster, record.time_ns);
                if restart.source == Source::Disk {
                    log_matching::recovers(&self.cluster, at, report);
                }
                self.fidelity.recovered(&self.cluster, at, &found, restart, report);
            }
            Event::VoteRequestSent => {
                let asked: VoteRequestSent = decode(record);
                let own = HardState { term: asked.term, vote: u64::from(node.0) };
                self.monotonicity.sends(at, own, report.record());
                premises::asks(self.cluster.server(at), &asked, report);
                premises::sends(self.cluster.server(at), asked.term, report);
            }
            Event::VoteReplySent => {
                let answer: VoteReplySent = decode(record);
                let vote = if answer.granted != 0 { answer.to } else { 0 };
                self.monotonicity.sends(at, HardState { term: answer.term, vote }, report.record());
                premises::answers_vote(self.cluster.server(at), &answer, report);
                premises::sends(self.cluster.server(at), answer.term, report);
            }
            Event::VoteCounted => premises::counts_vote(&self.cluster, at, &decode(record), report),
            Event::ReadServed => {
                self.judged.add(Topic::Reads, 1);
                premises::serves_read(self.cluster.server(at), &decode(record), report);
            }
            Event::SnapshotStored | Event::SnapshotInstalled | Event::LogCompacted => {
                self.snapshot_event(at, event, record, report);
            }
            Event::Saved => {
                let (applied, Saved { digest }) = (self.cluster.server(at).applied, decode(record));
                self.state_machine_safety.saves(node, applied, digest, report);
            }
            Event::Restored => self.restored(at, &decode(record), report),
            Event::ConfigurationNamed => self.cluster.tree.name_configuration(&decode(record)),
            Event::LogSummary => Fidelity::summary(&self.cluster, at, &decode(record), report),
            _ => {}
        }
    }

    /// Events that do not come from servers.
    #[inline(never)]
    pub(super) fn other_event(&mut self, event: Event, record: &Record, report: &mut Report<'_>) {
        match event {
            Event::Invoked => self.invoked(record, &decode(record), report.record()),
            Event::Acknowledged => self.acknowledged(record, &decode(record), report),
            Event::Unknown => {
                let Unknown { session, sequence } = decode(record);
                self.liveness.gave_up(record.node, record.time_ns, session, sequence, report);
            }
            Event::Healed => {
                let Healed { grace_ns } = decode(record);
                self.liveness.healed(record.time_ns, grace_ns);
            }
            Event::Quiesced => self.liveness.quiesced(record.time_ns),
            Event::Settled => self.settled(record, report),
            _ => {}
        }
    }

    fn snapshot_event(&mut self, at: usize, event: Event, record: &Record, report: &mut Report<'_>) {
        let is_known = match event {
            Event::SnapshotStored => self.cluster.snapshot_stored(at, &decode(record)).is_some(),
            Event::SnapshotInstalled => {
                let changed = self.cluster.snapshot_installed(at, &decode(record));
                let is_known = changed.is_some();
                for log in changed.unwrap_or_default() {
                    log_matching::holds(&self.cluster, at, log, report);
                }
                is_known
            }
            _ => {
                premises::compacts(&self.cluster, at, &decode(record), report);
                true
            }
        };
        if !is_known {
            report.violation(Property::Fidelity, "a snapshot stands for a log that no server had", || {
                format!("{} has a snapshot whose entries are not those of any log", record.node)
            });
        }
    }

    /// A server replaced its state by one from a snapshot.
    fn restored(&mut self, at: usize, restored: &Restored, report: &mut Report<'_>) {
        Monotonicity::restores(&self.cluster, at, restored, report);
        let server = self.cluster.server_mut(at);
        server.applied = restored.index;
        self.state_machine_safety.restores(server.node(), restored, report);
        self.states.restore(at, restored.index, |index| self.state_machine_safety.first_applied(index));
    }
}
