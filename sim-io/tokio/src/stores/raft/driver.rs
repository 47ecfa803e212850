//! Makes the calls that a Raft would make of its log store, and notes each change for the model.
//!
//! Invariants: entries of one index and term are equal, but for their size; no committed or purged entry is truncated; the entries that
//! follow a truncation have a higher term than those that it has removed. An operation that cannot keep these does nothing.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_calls::Call;
use sim_calls::parts::{SIZES_BYTES, value};

use super::{Entry, LogId, RaftLog, Vote};
use crate::stores::contents::Contents;
use crate::stores::declaration::{HAS_TYPE, Opened, Operation};
use crate::stores::program::Note;
use crate::stores::{Result, Survives};

/// An entry without its data, which follows from this.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(in crate::stores) struct Logged {
    pub(super) id: LogId,
    size_bytes: usize,
}

impl Logged {
    fn entry(self) -> Entry {
        Entry::new(self.id, data_of(self.id, self.size_bytes))
    }
}

pub(super) fn data_of(id: LogId, size_bytes: usize) -> Vec<u8> {
    value(&format!("entry{}t{}", id.index, id.term), size_bytes).into_bytes()
}

/// What a read has found.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(in crate::stores) struct Seen {
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    /// Those after `purged`.
    pub(super) entries: Vec<Logged>,
    pub(super) last: Option<LogId>,
    pub(super) committed: Option<u64>,
    /// The first entry with other data than it was given.
    pub(super) damaged: Option<LogId>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::stores) enum Change {
    Vote(Vote),
    /// With whether it is durable when it is done.
    Append(Vec<Logged>, bool),
    /// With the last entry that stays.
    Truncate(LogId, Option<LogId>),
    Purge(LogId),
    Commit(LogId),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::stores) enum Event {
    Begins(Change),
    /// The latest change is done.
    Done,
}

/// What the Raft knows of its log.
#[derive(Default)]
pub(in crate::stores) struct Driver {
    /// `None` before the first read.
    log: Option<Seen>,
    /// The last entry that this incarnation has seen to be durable.
    flushed: Option<u64>,
    /// The entries that were truncated since the last append.
    truncated: usize,
    /// Whether nothing was appended since a recovery. That may have cut entries too, which a new leader then replaces.
    has_recovered: bool,
}

#[derive(Copy, Clone)]
enum Kind {
    Append,
    BeginAppend,
    Truncate,
    /// A truncation with an append, as in a follower whose log conflicts with that of its leader.
    Replace,
    Purge,
    InstallSnapshot,
    Vote,
    Commit,
}

/// Each with its weight. Most bugs are in what follows a truncation or a purge.
const OPERATIONS: [(&str, Kind, usize); 8] = [
    ("append", Kind::Append, 3),
    ("truncate", Kind::Truncate, 2),
    ("replace", Kind::Replace, 5),
    ("purge", Kind::Purge, 3),
    ("vote", Kind::Vote, 2),
    ("begin_append", Kind::BeginAppend, 1),
    ("install_snapshot", Kind::InstallSnapshot, 2),
    ("commit", Kind::Commit, 1),
];

pub(super) fn operations<S: RaftLog<L> + 'static, L: 'static>() -> Vec<Operation> {
    let operation = |(name, kind, weight)| Operation {
        name,
        place: None,
        // The model knows the promises. This only asks for power losses.
        survives: Survives::PowerLoss,
        is_atomic: true,
        weight,
        start: Box::new(move |opened, call| Box::pin(make::<S, L>(opened, kind, call))),
    };
    OPERATIONS.map(operation).into()
}

pub(super) async fn read<S: RaftLog<L> + 'static, L>(opened: &mut Opened) -> Result<Contents> {
    let mut state = opened.store.downcast_mut::<S>().expect(HAS_TYPE).read().await?;
    let purged = state.purged.map(|id| id.index);
    let kept = state.entries.iter().position(|entry| Some(entry.id.index) > purged);
    state.entries.drain(..kept.unwrap_or(state.entries.len()));

    let is_intact =
        |Entry { id, data }: &Entry| SIZES_BYTES.contains(&data.len()) && *data == data_of(*id, data.len());
    let seen = Seen {
        vote: state.vote,
        purged: state.purged,
        entries: state
            .entries
            .iter()
            .map(|entry| Logged { id: entry.id, size_bytes: entry.data.len() })
            .collect(),
        last: state.last,
        committed: state.committed,
        damaged: state.entries.iter().find(|entry| !is_intact(entry)).map(|entry| entry.id),
    };
    if opened.driver.log.is_none() {
        opened.driver =
            Driver { log: Some(seen.clone()), has_recovered: seen.vote.is_some(), ..Driver::default() };
    }
    Ok(Contents::Log(seen))
}

async fn make<S: RaftLog<L> + 'static, L>(opened: &mut Opened, kind: Kind, call: Call) -> Result {
    let changes = opened.driver.changes(kind, &call, S::FIRST_INDEX);
    let truncates = matches!(changes.last(), Some(Change::Truncate(..)));
    let needs_append = matches!(kind, Kind::Replace) || truncates && S::TRUNCATES_BY_APPEND;
    apply::<S, L>(opened, changes).await?;
    if needs_append {
        apply::<S, L>(opened, opened.driver.changes(Kind::Append, &call, S::FIRST_INDEX)).await?;
    }
    Ok(())
}

async fn apply<S: RaftLog<L> + 'static, L>(opened: &mut Opened, changes: Vec<Change>) -> Result {
    let store = opened.store.downcast_mut::<S>().expect(HAS_TYPE);
    for change in changes {
        (opened.notes)(Note::Raft(Event::Begins(change.clone())));
        let entries = |logged: &[Logged]| logged.iter().copied().map(Logged::entry).collect();
        match &change {
            Change::Vote(vote) => store.save_vote(*vote).await?,
            Change::Append(logged, true) => store.append(entries(logged)).await?,
            Change::Append(logged, false) => {
                store.begin_append(entries(logged)).await?;
                let_sync_begin().await;
            }
            Change::Truncate(from, last_kept) => store.truncate(*from, *last_kept).await?,
            Change::Purge(upto) => store.purge(*upto).await?,
            Change::Commit(upto) => store.commit(*upto).await?,
        }
        (opened.notes)(Note::Raft(Event::Done));
        opened.driver.apply(change);
    }
    Ok(())
}

/// Lets the store's tasks and threads run for less time than a sync takes, so that the next call comes during their sync.
async fn let_sync_begin() {
    tokio::task::yield_now().await;
    // tokio's timers wait for a whole millisecond.
    #[expect(clippy::disallowed_methods, reason = "a node has virtual time")]
    std::thread::sleep(Duration::from_micros(1));
}

/// An argument of a call.
#[derive(Copy, Clone)]
struct Entries(usize);

impl fmt::Debug for Entries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.0, if self.0 == 1 { "entry" } else { "entries" })
    }
}

/// An argument of the first append after a recovery.
#[derive(Copy, Clone)]
struct NewTerm(bool);

impl fmt::Debug for NewTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0 { "new term" } else { "same term" })
    }
}

impl Driver {
    fn changes(&self, kind: Kind, call: &Call, first_index: u64) -> Vec<Change> {
        let log = self.log.as_ref().expect("an incarnation begins with a read");
        let last = log.entries.last().map(|entry| entry.id).or(log.purged);
        let next_index = last.map_or(first_index, |id| id.index + 1);
        let count = |most: usize| (most > 0).then(|| call.choose((1..=most).map(Entries)).0);
        // One truncated entry leaves nothing behind the next one, so the other counts are three times as likely.
        let several = |most: usize| {
            let counts = (1..=most).chain(2..=most).chain(2..=most);
            (most > 0).then(|| call.choose(counts.map(Entries)).0)
        };

        let voted = log.vote.map_or(0, |vote| vote.term);
        let last_term = last.map_or(0, |id| id.term);
        let vote = |term| Change::Vote(Vote::new(term, 1 + term % 3));
        // A change of the log needs a leader, whose term a server saves first.
        let in_term = |least: u64, change: &dyn Fn(u64) -> Change| {
            let term = voted.max(least);
            Vec::from_iter((term > voted).then(|| vote(term)).into_iter().chain([change(term)]))
        };

        let changes = match kind {
            Kind::Vote => Some(vec![vote(voted.max(last_term) + 1)]),
            Kind::Append | Kind::BeginAppend => {
                // A truncated entry can only come back behind fewer new ones. An empty log gets enough for that.
                let counts = match self.truncated {
                    0 if !self.has_recovered && log.entries.is_empty() => [1, 2, 3, 3, 3],
                    0 if !self.has_recovered => [1, 2, 2, 3, 3],
                    2 => [1, 1, 1, 1, 2],
                    _ => [1, 1, 1, 2, 3],
                };
                let Entries(count) = call.choose(counts.map(Entries));
                let size_bytes = call.text().len();
                let has_choice = self.has_recovered && self.truncated == 0;
                let is_new_term = has_choice && call.choose([false, true].map(NewTerm)).0;
                let least_term = if is_new_term { voted.max(last_term) + 1 } else { last_term.max(1) };
                Some(in_term(least_term, &|term| {
                    let ids = (next_index..).take(count).map(|index| LogId::new(index, term));
                    Change::Append(
                        ids.map(|id| Logged { id, size_bytes }).collect(),
                        matches!(kind, Kind::Append),
                    )
                }))
            }
            Kind::Truncate | Kind::Replace => {
                // openraft never truncates its entry 0.
                let fixed = log.committed.unwrap_or(0);
                several(log.entries.iter().filter(|entry| entry.id.index > fixed).count()).map(|count| {
                    let (kept, removed) = log.entries.split_at(log.entries.len() - count);
                    let last_kept = kept.last().map(|entry| entry.id).or(log.purged);
                    in_term(last_term + 1, &|_| Change::Truncate(removed[0].id, last_kept))
                })
            }
            Kind::Purge => {
                count(log.entries.len()).map(|count| vec![Change::Purge(log.entries[count - 1].id)])
            }
            Kind::InstallSnapshot => {
                Some(in_term(last_term.max(1), &|term| Change::Purge(LogId::new(next_index + 2, term))))
            }
            Kind::Commit => {
                let is_open = |id: &LogId| Some(id.index) > log.committed && Some(id.index) <= self.flushed;
                let open = Vec::from_iter(log.entries.iter().map(|entry| entry.id).filter(is_open));
                count(open.len()).map(|count| vec![Change::Commit(open[count - 1])])
            }
        };
        changes.unwrap_or_default()
    }

    fn apply(&mut self, change: Change) {
        let log = self.log.as_mut().expect("an incarnation begins with a read");
        match change {
            Change::Vote(vote) => log.vote = Some(vote),
            Change::Append(entries, is_durable) => {
                log.entries.extend(entries);
                self.truncated = 0;
                self.has_recovered = false;
                if is_durable {
                    self.flushed = log.entries.last().map(|entry| entry.id.index);
                }
            }
            Change::Truncate(from, last_kept) => {
                self.truncated += log.entries.extract_if(.., |entry| entry.id.index >= from.index).count();
                self.flushed = self.flushed.min(last_kept.map(|id| id.index));
            }
            Change::Purge(upto) => {
                log.entries.retain(|entry| entry.id.index > upto.index);
                log.purged = Some(upto);
            }
            Change::Commit(upto) => log.committed = Some(upto.index),
        }
    }
}

/// As in "entries 1 to 3 of term 1, entry 4 of term 2".
pub(super) fn in_words(entries: &[Logged]) -> String {
    let series =
        entries.chunk_by(|one, next| next.id == LogId::new(one.id.index.wrapping_add(1), one.id.term));
    let texts = Vec::from_iter(series.map(|series| match series {
        [first, .., last] => format!("entries {} to {}", first.id.index, last.id),
        _ => format!("entry {}", series[0].id),
    }));
    if texts.is_empty() { "no entry".to_owned() } else { texts.join(", ") }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Vote(vote) => write!(f, "votes in term {}", vote.term),
            Self::Append(entries, _) => write!(f, "appends {}", in_words(entries)),
            Self::Truncate(from, _) => write!(f, "truncates from entry {}", from.index),
            Self::Purge(upto) => write!(f, "purges up to entry {}", upto.index),
            Self::Commit(upto) => write!(f, "commits up to entry {}", upto.index),
        }
    }
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.vote {
            Some(vote) => write!(f, "a vote in term {}", vote.term)?,
            None => f.write_str("no vote")?,
        }
        if let Some(purged) = self.purged {
            write!(f, ", a purge up to entry {purged},")?;
        }
        write!(f, " and {}", in_words(&self.entries))
    }
}
