//! The files of a server under the crash test of `sim-tokio`, with the calls that the log writer makes.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

use futures::FutureExt;
use sim_io::net::addr_of;
use sim_runtime::{Handle, NodeId};
use sim_tokio::stores::raft::{self, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use super::hard_state::HardState;
use super::snapshot::Snapshot;
use super::storage::{self, Recovered};
use crate::config::Config;
use crate::entries::{Base, Entries, Entry, LastEntry};
use crate::planted::Planted;
use crate::types::{ClusterTime, Command, Index, ServerId, Term};

/// Our entries are small and hold no data. So one entry of the test is so many of ours, which span sectors and fill segments.
const GROUP: u64 = 8;

/// The data of the test's entries, by the checksum that ours hold in its place.
static DATA: Mutex<BTreeMap<u64, Vec<u8>>> = Mutex::new(BTreeMap::new());

/// Most appends fill the small segments. In the large ones, a write has many sectors, and intact frames can follow a torn one.
const SEGMENTS_BYTES: [u64; 2] = [700, 4_000];

struct Files {
    config: Config,
    files: Recovered,
}

impl Files {
    async fn open(folder: &Path, planted: Planted, segment_bytes: u64) -> Result<Self> {
        let servers = [(ServerId(1), addr_of(NodeId(1), 7000))].into();
        let config =
            Config { dir: folder.join("raft"), segment_bytes, planted, ..Config::new(ServerId(1), servers) };
        let files = storage::recover(&config, &Handle::current()).await?;
        Ok(Self { config, files })
    }

    /// Removes the entries after `keep`.
    async fn cut(&mut self, keep: Index) -> Result {
        if keep < self.files.segments.last() {
            self.files.entries.truncate(keep.next());
            self.files.segments.cut(keep).await?;
        }
        Ok(())
    }
}

fn entry(term: u64, checksum: u64) -> Entry {
    Entry {
        term: Term(term),
        command: Command::EndSessions { now: ClusterTime::default(), idle_ms: checksum },
    }
}

fn data_of(found: &Entry) -> Option<Vec<u8>> {
    match found.command {
        Command::EndSessions { idle_ms, .. } if *found == entry(found.term.0, idle_ms) => {
            DATA.lock().unwrap().get(&idle_ms).cloned()
        }
        _ => None,
    }
}

impl RaftLog for Files {
    async fn read(&mut self) -> Result<LogState> {
        let Recovered { hard_state, entries, .. } = &self.files;
        let HardState { term, voted_for } = hard_state.get();
        let vote = (term.0 > 0).then(|| Vote::new(term.0, voted_for.map_or(0, |server| server.0.into())));
        let base = entries.base().last;
        let purged = (base.index.0 > 0).then(|| LogId::new(base.index.0 / GROUP, base.term.0));

        // A group that a crash has cut does not count, so the model does not see its entries.
        let all = entries.batch(base.index.next(), usize::MAX);
        if !all.is_sorted_by_key(|entry| entry.term) {
            return Err("an entry follows one of a later term".into());
        }
        let (groups, cut) = all.as_chunks::<{ GROUP as usize }>();
        if !cut.iter().all(|entry| data_of(entry).is_some()) {
            return Err("an entry is damaged".into());
        }
        let found = groups.iter().zip(base.index.0 / GROUP + 1..).map(|(group, index)| {
            let data = data_of(&group[0]).filter(|_| group.iter().all(|entry| *entry == group[0]));
            raft::Entry::new(LogId::new(index, group[0].term.0), data.unwrap_or_default())
        });
        Ok(LogState::new(vote, purged, found.collect()))
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        let voted_for = Some(ServerId(vote.server.try_into()?));
        Ok(self.files.hard_state.save(HardState { term: Term(vote.term), voted_for }).await?)
    }

    async fn append(&mut self, new: Vec<raft::Entry>) -> Result {
        self.cut(Index((new[0].id.index - 1) * GROUP)).await?;
        let Recovered { segments, entries, .. } = &mut self.files;
        for raft::Entry { id, data, .. } in new {
            let checksum = crc32fast::hash(&data).into();
            DATA.lock().unwrap().insert(checksum, data);
            (0..GROUP).for_each(|_| _ = entries.append(entry(id.term, checksum)));
        }

        while segments.last() < entries.last().index {
            segments.encode_batch(entries);
            segments.write().await?;
        }
        Ok(())
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        self.cut(Index((from.index - 1) * GROUP)).await
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        let Recovered { segments, entries, .. } = &mut self.files;
        let last = LastEntry { term: Term(upto.term), index: Index(upto.index * GROUP) };
        let base = entries.base_at(last.index).unwrap_or(Base { last, ..entries.base() });
        storage::write_snapshot(&self.config, &Handle::current(), &Snapshot::new(base, &[])).await?;

        if segments.last() < last.index {
            *entries = Entries::after(base, []);
            return Ok(segments.restart_after(last.index).await?);
        }
        entries.compact(last.index);
        segments.compact(last.index);
        let remover = segments.remover();
        futures::select_biased! {
            () = remover.finished().fuse() => Ok(()),
            Err(halt) = remover.run().fuse() => Err(halt.into()),
        }
    }
}

/// The Raft is written for any POSIX file system.
fn store(planted: Planted, segment_bytes: u64) -> Store<Files> {
    Store::raft_log(async move |folder| Files::open(folder, planted, segment_bytes).await).posix()
}

#[sim_tokio::test]
fn the_storage_survives_the_crashes_of_two_seeds() {
    store(Planted::NONE, SEGMENTS_BYTES[0]).seeds(2).run();
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_the_storage_survives_crashes() {
    let [small, large] = SEGMENTS_BYTES;
    store(Planted::NONE, small).run();
    store(Planted::NONE, large).run();
    store(Planted::NONE, small).failing_disk().run();
    Store::raft_log(async move |folder| Files::open(folder, Planted::NONE, small).await).run();
}

#[cfg(feature = "mutants")]
#[sim_tokio::test]
#[ignore = "slow"]
fn slow_the_planted_defects_of_storage_fail() {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use crate::mutant::Mutant::{self, *};

    let fails = |mutant: Mutant, segment_bytes| {
        let store = store(Planted::one(mutant), segment_bytes);
        let store = if mutant == FsyncErrorIgnored { store.failing_disk() } else { store };
        let report = catch_unwind(AssertUnwindSafe(|| store.run())).err();
        report.is_some_and(|report| {
            report.downcast_ref::<String>().is_some_and(|text| text.starts_with("seed "))
        })
    };
    let mutants = [
        UnpersistedVote,
        SingleSlot,
        WalNoTailTrim,
        WalNoCrc,
        WalNoChain,
        TruncateFrontToBack,
        SegmentNoDirsync,
        SnapshotRenameUnsynced,
        FsyncErrorIgnored,
    ];
    let passes = |mutant: &Mutant| !SEGMENTS_BYTES.into_iter().any(|bytes| fails(*mutant, bytes));
    assert_eq!(Vec::from_iter(mutants.into_iter().filter(passes)), []);
}
