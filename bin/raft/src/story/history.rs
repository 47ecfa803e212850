//! History of a node: the records that changed its state, to name them as causes of later records.
//!
//! The state itself (role, term, log, commit index) is in the model, `Cluster`. In this file, `at` and all other
//! numbers without a unit or name of their own are ordinals of records.

use sim_ordered::{OrderedMap, OrderedSet};

use oracles::internal::HardState;

use super::words::Call;

/// The records that stored an entry of a log.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct Stored {
    /// The entry was appended to the log in memory.
    pub appended: Option<u64>,
    /// A sync made it durable.
    pub synced: Option<u64>,
}

/// A vote that was sent.
#[derive(Copy, Clone, Debug)]
pub(super) struct Granted {
    pub candidate: u64,
    pub sent: u64,
    pub incarnation: u32,
    /// Term and index of the last entry of the voter's log.
    pub last: (u64, u64),
}

/// A message that arrived.
#[derive(Copy, Clone, Debug)]
pub(super) struct Receipt {
    pub received: u64,
    pub sent: Option<u64>,
}

/// The records of receipts.
pub(super) fn records(receipts: impl IntoIterator<Item = Receipt>) -> impl Iterator<Item = u64> {
    receipts.into_iter().flat_map(|receipt| [Some(receipt.received), receipt.sent]).flatten()
}

/// A client's request that arrived.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub receipt: Receipt,
    pub is_read: bool,
    pub is_answered: bool,
    /// Those that have arrived since.
    pub replies: Replies,
}

/// A reply to AppendEntries that arrived.
#[derive(Copy, Clone, Debug)]
pub(super) struct Reply {
    pub receipt: Receipt,
    /// The sending of the newest AppendEntries of this leader that the follower had received when it replied.
    pub asked: Option<u64>,
}

/// By server: of its replies to AppendEntries, the one that was asked for last.
#[derive(Clone, Debug, Default)]
pub(super) struct Replies(pub OrderedMap<u64, Reply>);

impl Replies {
    pub fn add(&mut self, from: u64, reply: Reply) {
        let known = self.0.entry(from).or_insert(reply);
        if reply.asked > known.asked {
            *known = reply;
        }
    }
}

/// The history of a node.
#[derive(Debug, Default)]
pub(super) struct History {
    /// By index, from 1.
    entries: Vec<Stored>,
    /// The files to which entries were written.
    pub log_files: OrderedSet<u64>,
    /// The file of term and vote.
    pub hard_file: Option<u64>,
    pub hard_written: Option<u64>,
    /// Term and vote, if they were written and not synced.
    pub hard_unsynced: Option<HardState>,
    /// By term.
    pub granted: OrderedMap<u64, Vec<Granted>>,
    pub down: Option<u64>,
    /// Damage to its files by power losses since it last recovered.
    pub crashed: Vec<u64>,
    pub recovered: Option<u64>,
    /// The latest snapshot was stored, or found at a restart.
    pub snapshot: Option<u64>,
    /// Acknowledged indices, in replies to AppendEntries.
    pub append_replies: Vec<(u64, u64)>,
    /// Acknowledged commands.
    pub acknowledged: OrderedMap<Call, u64>,
    pub life: Life,
}

/// The part of the history that ends with an incarnation.
#[derive(Debug, Default)]
pub(super) struct Life {
    /// By file: entries that were written since the last sync began.
    unsynced: OrderedMap<u64, Vec<u64>>,
    /// By file: the entries of each sync in progress.
    syncing: OrderedMap<u64, Vec<Vec<u64>>>,
    pub candidate: Option<u64>,
    pub leader: Option<u64>,
    /// Counted votes: voter and record.
    pub votes: Vec<(u64, u64)>,
    /// The latest AppendEntries.
    pub append: Option<Receipt>,
    /// By leader: the sending of the newest AppendEntries that has arrived.
    pub newest_appends: OrderedMap<u64, u64>,
    /// The latest part of a snapshot.
    pub chunk: Option<Receipt>,
    /// By candidate and term: the latest vote request.
    pub vote_requests: OrderedMap<(u64, u64), Receipt>,
    /// By voter: the latest vote, with its term.
    pub vote_replies: OrderedMap<u64, (u64, Receipt)>,
    /// By follower, while it leads: acknowledged indices.
    pub matched: OrderedMap<u64, Vec<(u64, Receipt)>>,
    /// Those of the term that it leads. They renew its lease.
    pub replies: Replies,
    /// Commit indices with their records.
    pub commits: Vec<(u64, u64)>,
    /// The latest read.
    pub read_served: Option<u64>,
    pub requests: OrderedMap<Call, Request>,
    /// By operation: the entry for which it was executed, and the record of that.
    pub executed: OrderedMap<Call, (u64, u64)>,
}

impl History {
    /// The records that stored the entry at `index`.
    pub fn stored(&self, index: u64) -> Stored {
        let position = (index as usize).wrapping_sub(1);
        self.entries.get(position).copied().unwrap_or_default()
    }

    pub fn append(&mut self, index: u64, at: u64) {
        self.entries.resize(index as usize - 1, Stored::default());
        self.entries.push(Stored { appended: Some(at), synced: None });
    }

    pub fn truncate(&mut self, from: u64) {
        self.entries.truncate(from.max(1) as usize - 1);
    }

    /// A restarted server found a log of this length on its disk.
    pub fn recover(&mut self, last_index: u64, at: u64) {
        self.recovered = Some(at);
        self.crashed.clear();
        self.entries.resize(last_index as usize, Stored::default());
        for entry in &mut self.entries {
            entry.synced.get_or_insert(at);
        }
    }

    /// The log begins with a leader's snapshot up to `index`, and ends with `last_index`.
    pub fn install(&mut self, index: u64, last_index: u64, at: u64) {
        self.entries.resize(last_index as usize, Stored::default());
        for entry in &mut self.entries[..index as usize] {
            *entry = Stored { appended: entry.appended.or(Some(at)), synced: entry.synced.or(Some(at)) };
        }
    }

    pub fn entry_written(&mut self, index: u64, file: u64) {
        self.log_files.insert(file);
        self.life.unsynced.entry(file).or_default().push(index);
    }

    /// A sync covers everything that was written before it began.
    pub fn sync_begins(&mut self, file: u64) {
        let covered = self.life.unsynced.remove(&file).unwrap_or_default();
        self.life.syncing.entry(file).or_default().push(covered);
    }

    /// Returns term and vote, if the sync made them durable.
    pub fn sync_ends(&mut self, file: u64, at: u64) -> Option<HardState> {
        let syncs = self.life.syncing.get_mut(&file).filter(|syncs| !syncs.is_empty());
        for index in syncs.map(|syncs| syncs.remove(0)).unwrap_or_default() {
            if let Some(entry) = self.entries.get_mut(index as usize - 1) {
                entry.synced.get_or_insert(at);
            }
        }
        if self.hard_file == Some(file) { self.hard_unsynced.take() } else { None }
    }

    /// The index of the last durable entry.
    pub fn durable(&self) -> u64 {
        self.entries.iter().take_while(|entry| entry.synced.is_some()).count() as u64
    }

    /// The reply that acknowledged the entry at `index`.
    pub fn acknowledgement(&self, index: u64) -> Option<u64> {
        let appended = self.stored(index).appended?;
        let covers = |(matched, at): &&(u64, u64)| *matched >= index && *at > appended;
        self.append_replies.iter().find(covers).map(|(_, at)| *at)
    }

    /// The commit that covered the entry at `index`.
    pub fn commit_of(&self, index: u64) -> Option<u64> {
        self.life.commits.iter().find(|(to, _)| *to >= index).map(|(_, at)| *at)
    }

    /// By follower: the first reply that acknowledged the entry at `index`.
    pub fn acknowledgements(&self, index: u64) -> Vec<(u64, Receipt)> {
        let first = |(follower, replies): (&u64, &Vec<(u64, Receipt)>)| {
            let (_, receipt) = replies.iter().find(|(matched, _)| *matched >= index)?;
            Some((*follower, *receipt))
        };
        self.life.matched.iter().filter_map(first).collect()
    }

    /// The read that is served now: the one that has been pending for the longest time.
    pub fn serve_read(&mut self) -> Option<Request> {
        let pending =
            self.life.requests.values_mut().filter(|request| request.is_read && !request.is_answered);
        let oldest = pending.min_by_key(|request| request.receipt.received)?;
        oldest.is_answered = true;
        Some(oldest.clone())
    }
}
