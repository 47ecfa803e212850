//! The crash test of a Raft's log store: [`Store::raft_log`].
//!
//! A store for openraft implements [`RaftLog`] through the feature `openraft-0-10` or `openraft-0-9`. For another library, implement it
//! yourself.

// | module | contents |
// |---|---|
// | `driver` | makes the calls that a Raft would make |
// | `model` | what Raft needs of a store after a crash |
// | `openraft_0_10`, `openraft_0_9`, `members` | `RaftLog` for the stores of openraft |

mod driver;
mod model;
#[cfg(any(feature = "openraft-0-9", feature = "openraft-0-10"))]
mod members;
#[cfg(feature = "openraft-0-10")]
mod openraft_0_10;
#[cfg(feature = "openraft-0-9")]
mod openraft_0_9;

use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};

pub(super) use self::driver::{Driver, Event, Seen};
pub(super) use self::model::judge;
use super::{Result, Store};

/// The place of an entry in the log.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogId {
    /// It begins with [`RaftLog::FIRST_INDEX`].
    pub index: u64,
    /// That of the leader which has made the entry.
    pub term: u64,
}

impl LogId {
    /// Makes one.
    pub const fn new(index: u64, term: u64) -> Self {
        Self { index, term }
    }
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of term {}", self.index, self.term)
    }
}

/// The current term, and the server that has got the vote in it.
#[derive(Copy, Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Vote {
    /// From 1.
    pub term: u64,
    /// From 1.
    pub server: u64,
}

impl Vote {
    /// Makes one.
    pub const fn new(term: u64, server: u64) -> Self {
        Self { term, server }
    }
}

/// An entry of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// Its index and term.
    pub id: LogId,
    /// 20 to 5,000 ASCII letters.
    pub data: Vec<u8>,
}

impl Entry {
    /// Makes one.
    pub const fn new(id: LogId, data: Vec<u8>) -> Self {
        Self { id, data }
    }
}

/// All that a log store holds.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct LogState {
    /// `None` before the first vote.
    pub vote: Option<Vote>,
    /// The last entry that was purged.
    pub purged: Option<LogId>,
    /// In their order. Those up to `purged` are ignored.
    pub entries: Vec<Entry>,
    /// The last entry as the store reports it, or else `purged`. Set it if the store keeps it apart from the entries.
    pub last: Option<LogId>,
    /// The index of [`RaftLog::commit`], if the store keeps it.
    pub committed: Option<u64>,
}

impl LogState {
    /// Takes `last` from the entries, and has no committed index.
    pub fn new(vote: Option<Vote>, purged: Option<LogId>, entries: Vec<Entry>) -> Self {
        let last = entries.last().map(|entry| entry.id).max(purged);
        Self { vote, purged, entries, last, committed: None }
    }
}

/// The log store of a Raft, with what Raft needs of it after any crash.
///
/// Leave `Library` out. It only tells your implementation from ours for the stores of openraft.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the log store of a Raft",
    note = "for openraft, enable the feature `openraft-0-10` or `openraft-0-9` of `sim-tokio`, whose node ids need `From<u64>`. \
            Otherwise implement `RaftLog`"
)]
#[allow(async_fn_in_trait, reason = "its futures stay on one thread")]
pub trait RaftLog<Library = ()> {
    /// The index of the first entry of a new log.
    const FIRST_INDEX: u64 = 1;

    /// Whether the store truncates only by an append over its old entries, as one for raft-rs does. Each [`truncate`](Self::truncate) is
    /// then followed by an [`append`](Self::append) at once, and need do nothing.
    const TRUNCATES_BY_APPEND: bool = false;

    /// Reads all that the store holds.
    async fn read(&mut self) -> Result<LogState>;

    /// Stores a vote. It must survive a power loss once this returns.
    async fn save_vote(&mut self, vote: Vote) -> Result;

    /// Adds entries at the end. Once this returns, the whole log must survive a power loss as it is. Until then, a crash may leave any
    /// prefix of them.
    async fn append(&mut self, entries: Vec<Entry>) -> Result;

    /// Adds entries without waiting for the disk, as a leader may. The next [`append`](Self::append) makes them durable.
    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        self.append(entries).await
    }

    /// Removes the entry `from` and all later ones. `last_kept` is the entry before it, which may be purged.
    ///
    /// Until the next [`append`](Self::append) has returned, a crash may bring back a prefix of them, but none beside a newer entry.
    async fn truncate(&mut self, from: LogId, last_kept: Option<LogId>) -> Result;

    /// Removes all entries up to `upto`, which a snapshot covers. After a snapshot from a leader, `upto` is beyond the last entry, and the
    /// log goes on after it. A crash may undo a purge wholly or in part, but must leave no hole.
    async fn purge(&mut self, upto: LogId) -> Result;

    /// Notes that the entries up to `upto` are committed. A crash may lose that.
    async fn commit(&mut self, upto: LogId) -> Result {
        let _ = upto;
        Ok(())
    }
}

impl<S: 'static> Store<S> {
    /// Declares the log store of a Raft. Seeds call it as a Raft would, and a model of [what Raft needs](RaftLog) judges it.
    ///
    /// `open` creates the store in an empty folder, and recovers it from that folder after a crash. Further [operations](Self::op), such
    /// as a compaction, must not change its contents.
    ///
    /// ```no_run
    /// # use sim_tokio::stores::{Store, raft::RaftLog};
    /// # fn test<MyLog: RaftLog + 'static>(open: fn(&std::path::Path) -> std::io::Result<MyLog>) {
    /// Store::raft_log(async move |folder| Ok(open(folder)?)).run();
    /// # }
    /// ```
    #[track_caller]
    pub fn raft_log<Library: 'static>(open: impl AsyncFn(&Path) -> Result<S> + Send + Sync + 'static) -> Self
    where
        S: RaftLog<Library>,
    {
        let mut store =
            Self::with_read(open, Box::new(|opened| Box::pin(driver::read::<S, Library>(opened))));
        store.declaration.first_index = Some(S::FIRST_INDEX);
        store.declaration.operations = driver::operations::<S, Library>();
        store
    }
}
