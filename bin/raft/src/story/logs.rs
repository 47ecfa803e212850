//! Describes logs: entries that are appended, removed, committed, applied and executed.

use oracles::internal::Prefix;
use oracles::internal::records::{Applied, Executed};
use raft_async::trace as raft;
use raft_async::types::RoleKind;
use sim_io::story::{Description, Weight};
use sim_runtime::trace::Record;
use sim_runtime::words::listed;

use super::describer::Describer;
use super::history::records;
use super::words;

impl Describer {
    /// The entries that the current record removed from a log, as the logs that end with them.
    pub(super) fn removed(&self, node: u64) -> Vec<Prefix> {
        let (tree, now) = (&self.cluster.tree, self.replica(node).log());
        let logs = std::iter::successors(Some(self.before.2), |log| Some(tree.parent(*log)));
        let mut removed: Vec<Prefix> = logs.take_while(|log| !tree.begins_with(now, *log)).collect();
        removed.reverse();
        removed
    }

    pub(super) fn appended(&mut self, at: u64, record: &Record, entry: &raft::EntryAppended) -> Description {
        let raft::EntryAppended { index, term, digest } = *entry;
        let node = u64::from(record.node.0);
        let text =
            format!("appends entry {} ({}) to its log", words::entry(index, term), self.command(digest));
        let replica = self.replica(node);
        let is_leader = replica.role == RoleKind::Leader;
        let first =
            replica.log_to(index).map(|log| self.cluster.tree.record(log)).filter(|first| *first < at);
        let call = self.commands.get(&digest).map(|(_, call)| *call);
        let history = self.history(node);
        history.append(index, at);
        let request = call.and_then(|call| history.life.requests.get(&call)).map(|request| request.receipt);
        let told = Description::new(Weight::Cause, text);
        match (is_leader, request) {
            (true, None) => told.after(history.life.leader),
            (true, request) => told.after(records(request)),
            (false, _) => told.after(records(history.life.append)).after(first),
        }
    }

    pub(super) fn truncated(&mut self, record: &Record, truncated: &raft::LogTruncated) -> Description {
        const SHOWN: usize = 4;
        let node = u64::from(record.node.0);
        let removed = self.removed(node);
        let entry = |log: &Prefix| {
            format!("{} ({})", self.last_entry(*log), self.command(self.cluster.tree.command(*log)))
        };
        let entries = listed(removed.iter().map(entry), SHOWN);
        let text = format!("truncates its log at index {}, and removes {entries}", truncated.from);
        let history = self.history(node);
        history.truncate(truncated.from);
        Description::new(Weight::Cause, text).after(records(history.life.append))
    }

    pub(super) fn committed(
        &mut self,
        at: u64,
        record: &Record,
        moved: &raft::CommitAdvanced,
    ) -> Description {
        let raft::CommitAdvanced { index, term, entry_term } = *moved;
        let node = u64::from(record.node.0);
        let others = self.nodes.iter().filter(|(other, _)| **other != node);
        let leaders_commit = others.filter_map(|(_, history)| history.commit_of(index)).min();
        let is_leader = self.replica(node).role == RoleKind::Leader;
        let configuration = self.beliefs.configuration(node);
        let history = self.history(node);
        history.life.commits.push((index, at));
        let entry = match entry_term {
            0 => format!("{index} (not in its log)"),
            _ => words::entry(index, entry_term),
        };
        let text = format!("commits up to entry {entry} in term {term}");
        let told = if is_leader {
            let replies = history.acknowledgements(index);
            let servers = [node].into_iter().chain(replies.iter().map(|(follower, _)| *follower));
            let text = format!("{text} (stored on {})", words::nodes(servers, ", "));
            Description::new(Weight::Cause, text)
                .after(records(replies.into_iter().map(|(_, receipt)| receipt)).chain(configuration))
        } else {
            Description::new(Weight::Cause, text).after(records(history.life.append).chain(leaders_commit))
        };
        told.counted("commits")
    }

    pub(super) fn applied(&mut self, record: &Record, applied: &Applied) -> Description {
        let Applied { index, term, digest, .. } = *applied;
        let text = format!("applies entry {} ({})", words::entry(index, term), self.command(digest));
        let history = self.history(record.node.0.into());
        Description::new(Weight::Cause, text)
            .after(history.commit_of(index))
            .after(history.stored(index).appended)
    }

    pub(super) fn executed(&mut self, at: u64, record: &Record, executed: &Executed) -> Description {
        let Executed { session, sequence, index } = *executed;
        let call = (session, sequence);
        let text = format!("executes {} for entry {index}", self.operation(call));
        let history = self.history(record.node.0.into());
        let earlier = history.life.executed.insert(call, (index, at));

        let again =
            earlier.map(|(index, _)| format!("; executed before for entry {index}")).unwrap_or_default();
        let causes = [history.stored(index).appended, history.commit_of(index), earlier.map(|(_, at)| at)];
        Description::new(Weight::Cause, text + &again).after(causes.into_iter().flatten())
    }
}
