//! Describes crashes, syncs and restarts of servers: lost data, and the recovered state.

use oracles::internal::{HardState, Prefix};
use raft_async::trace as raft;
use sim_io::story::{Description, Origin, Tape, Weight};
use sim_runtime::trace::{Down, NodeDown, Record};
use sim_world::records as io;

use super::describer::{Describer, Lost};
use super::history::Life;
use super::words;

impl Describer {
    /// The records of a disk follow that of the power loss.
    pub(super) fn read_power_losses(&mut self, tape: &Tape) {
        for record in &tape.records {
            let key = (record.node, record.time_ns);
            if record.get::<io::CrashedFile>().is_some() {
                self.unsynced.entry(key).or_default().has_data = true;
            } else if record.get::<io::CrashedNames>().is_some() {
                self.unsynced.entry(key).or_default().has_names = true;
            }
        }
    }

    /// Adds the meaning of a device record for a server.
    pub(super) fn device(&mut self, at: u64, record: &Record, told: &mut Description) {
        let node = u64::from(record.node.0);
        let last_index = self.replica(node).last_index();
        let of_disk = self.unsynced.get(&(record.node, record.time_ns)).copied().unwrap_or_default();
        let history = self.history(node);
        if let Some(NodeDown { how, .. }) = record.get() {
            if how == Down::PowerOff {
                let durable = history.durable();
                let log = (durable < last_index).then(|| format!("its log after {durable}"));
                let hard = history.hard_unsynced;
                let hard = hard.map(|hard| format!("term {} with {}", hard.term, words::vote(hard.vote)));
                let unsynced: Vec<String> = log.into_iter().chain(hard).collect();
                let unsynced =
                    if unsynced.is_empty() { of_disk.words().to_owned() } else { unsynced.join(" and ") };
                told.text = format!("loses power; not synced: {unsynced}");
            }
            history.life = Life::default();
            history.down = Some(at);
        } else if record.get::<io::CrashedFile>().is_some() {
            history.crashed.push(at);
        } else if let Some(io::FsyncStarted { file, .. }) = record.get() {
            history.sync_begins(file);
            told.weight = Weight::Detail;
            told.causes.extend(history.hard_written.filter(|_| history.hard_file == Some(file)));
        } else if let Some(io::FsyncDone { file }) = record.get() {
            told.origin = Origin::Program;
            if let Some(hard) = history.sync_ends(file, at) {
                told.text = format!("synced {}", words::hard_state(hard));
            } else if history.log_files.contains(&file) {
                told.text = format!("synced its log up to {}", history.durable());
            }
        }
    }

    pub(super) fn hard_state_written(
        &mut self,
        at: u64,
        record: &Record,
        written: &raft::HardStateWritten,
    ) -> Description {
        let raft::HardStateWritten { term, vote, file, offset, .. } = *written;
        let hard = HardState { term, vote };
        let history = self.history(record.node.0.into());
        (history.hard_file, history.hard_written, history.hard_unsynced) = (Some(file), Some(at), Some(hard));
        let text = format!("writes {} at byte {offset} of its state file", words::hard_state(hard));
        Description::new(Weight::Cause, text)
    }

    pub(super) fn recovered(&mut self, at: u64, record: &Record, recovered: &raft::Recovered) -> Description {
        let raft::Recovered { term, vote, last_index, last_term, .. } = *recovered;
        let (node, found) = (u64::from(record.node.0), HardState { term, vote });
        let removed = self.removed(node);
        let (_, mut hard, log) = self.before;
        let history = self.nodes.entry(node).or_default();
        // A vote that was sent counts, even if it was never written.
        if let Some(vote) = history.granted.get(&hard.term).and_then(|votes| votes.last()) {
            hard.vote = vote.candidate;
        }
        let acknowledged =
            |log: &Prefix| Some((*log, history.acknowledgement(self.cluster.tree.index(*log))?));
        if let Some((log, acknowledged)) = removed.iter().find_map(acknowledged) {
            let entry = words::entry_in_full(self.cluster.tree.index(log), self.cluster.tree.term(log));
            self.lost.push(Lost { node, entry, acknowledged, at });
        }
        let mut before = Vec::new();
        before.extend((hard != found).then(|| words::hard_state(hard)));
        before.extend((!removed.is_empty()).then(|| format!("log up to {}", self.last_entry(log))));
        let history = self.history(node);
        let causes = history.down.into_iter().chain(history.hard_written);
        let causes: Vec<u64> = causes.chain(history.crashed.iter().copied()).collect();
        history.recover(last_index, at);
        let log = words::entry(last_index, last_term);
        let text = format!("recovers {}, log up to {log}", words::hard_state(found));
        match (history.down.is_none(), before.is_empty()) {
            (true, _) => Description::new(Weight::Detail, text),
            (false, true) => Description::new(Weight::Turn, text),
            (false, false) => {
                Description::new(Weight::Turn, format!("{text} (before: {})", before.join(", ")))
            }
        }
        .after(causes)
    }
}
