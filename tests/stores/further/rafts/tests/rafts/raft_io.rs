use raft_io::{HardState, LogEntry, RaftLog as _, Snapshot, WalLog};
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

struct Log(WalLog);

impl RaftLog for Log {
    async fn read(&mut self) -> Result<LogState> {
        let HardState { term, voted_for } = self.0.hard_state();
        let purged = self.0.snapshot().map(|it| LogId::new(it.index, it.term));
        let found = self.0.entries(self.0.snapshot_index() + 1, self.0.last_index());
        let entries = found.into_iter().map(|it| Entry::new(LogId::new(it.index, it.term), it.command));

        let mut state =
            LogState::new(voted_for.map(|server| Vote::new(term, server)), purged, entries.collect());
        state.last = Some(LogId::new(self.0.last_index(), self.0.last_term())).filter(|id| id.index > 0);
        Ok(state)
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        self.0.set_hard_state(HardState { term: vote.term, voted_for: Some(vote.server) })?;
        Ok(self.0.sync()?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        self.begin_append(entries).await?;
        Ok(self.0.sync()?)
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        let entries = entries.into_iter().map(|it| LogEntry::new(it.id.term, it.id.index, it.data));
        Ok(self.0.append(&Vec::from_iter(entries))?)
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        Ok(self.0.truncate(from.index)?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        self.0.apply_snapshot(&Snapshot::new(upto.index, upto.term, b"state".into()))?;
        Ok(self.0.sync()?)
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| Ok(Log(WalLog::open(folder.join("log"))?)))
}

#[sim_tokio::test]
fn passes() {
    store().seeds(4).run();
}
