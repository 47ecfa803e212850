//! The log in memory: a sequence of entries, each with a term and a command.
//!
//! ```text
//!   compacted: in the snapshot │ base │ base + 1 │ base + 2 │ …
//! ```
//!
//! The roles use this copy. The files may lag behind (`log.rs` tracks how far). A snapshot replaces the front of the log
//! (§7). Of the replaced entries, the log remembers only the last one, its *base*.
//!
//! Invariants: positions are dense from the base on; each entry is stored with the digest of the log up to it, compacted
//! entries included, so that two logs can be compared by one number; the term of a compacted entry is unknown, never 0.
//! Not here: durability, files, commitment.

use crate::membership::Configuration;
use crate::types::{Command, Index, Term, extend_digest};

/// The last entry of a log, ordered as in §5.4.1: "If the logs have last entries with different terms, then the
/// log with the later term is more up-to-date. If the logs end with the same term, then whichever log is
/// longer is more up-to-date."
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub struct LastEntry {
    /// Term of the last entry; 0 for an empty log. Compared first.
    pub term: Term,
    /// Index of the last entry; 0 for an empty log.
    pub index: Index,
}

/// One entry of the log. Its index is its position.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The term in which a leader created it.
    pub term: Term,
    /// Its command for the state machine.
    pub command: Command,
}

/// The last entry that a snapshot covers. The log continues after it.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub struct Base {
    /// "the index and term of the last included entry" (§7); 0 without a snapshot.
    pub last: LastEntry,
    /// The digest of the log up to it.
    pub log_digest: u64,
    /// The latest configuration up to it. For an empty log, that of a new cluster.
    pub configuration: Configuration,
}

/// A log in memory.
#[derive(Clone, Default, Debug)]
pub struct Entries {
    base: Base,
    entries: Vec<Entry>,
    digests: Vec<Digests>,
    /// The configurations after the base, with their indices.
    configurations: Vec<(Index, Configuration)>,
}

/// Digests of an entry, for the trace.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
struct Digests {
    command: u64,
    /// Digest of the log up to this entry.
    log: u64,
}

/// Spare capacity of a recovered log.
pub(crate) const SPARE_ENTRIES: usize = 256;

impl Entries {
    /// The log that continues after `base` with `entries`.
    pub fn after(base: Base, entries: impl IntoIterator<Item = Entry>) -> Self {
        let (mut log, entries) = (Self { base, ..Self::default() }, entries.into_iter());
        log.reserve(entries.size_hint().0 + SPARE_ENTRIES);
        log.extend(entries);
        log
    }

    /// The last compacted entry.
    pub fn base(&self) -> Base {
        self.base
    }

    /// The entry at `index` as the base of a shorter log; `None` if it is not in the log.
    pub fn base_at(&self, index: Index) -> Option<Base> {
        let configuration = self.configuration_at(index).1;
        Some(Base { last: self.ending_at(index)?, log_digest: self.digest_at(index)?, configuration })
    }

    /// The configuration in force, and its index: "a server always uses the latest configuration in its log, regardless of
    /// whether the entry is committed" (§6). That of the base has the base's index.
    pub fn configuration(&self) -> (Index, Configuration) {
        self.configuration_at(Index(u64::MAX))
    }

    /// The latest configuration up to `index`.
    pub(crate) fn configuration_at(&self, index: Index) -> (Index, Configuration) {
        let within = self.configurations.iter().rev().find(|(at, _)| *at <= index);
        within.copied().unwrap_or((self.base.last.index, self.base.configuration))
    }

    /// The position of the last entry, with its term.
    pub fn last(&self) -> LastEntry {
        LastEntry {
            term: self.entries.last().map_or(self.base.last.term, |entry| entry.term),
            index: self.base.last.index.plus(self.entries.len() as u64),
        }
    }

    /// The number of entries after the base up to `index`.
    fn count_to(&self, index: Index) -> usize {
        (index.0.saturating_sub(self.base.last.index.0) as usize).min(self.entries.len())
    }

    /// Where the entry at `index` is stored, if it follows the base.
    fn position(&self, index: Index) -> Option<usize> {
        Some(index.0.checked_sub(self.base.last.index.0)?.checked_sub(1)? as usize)
    }

    /// The entry at a position.
    pub fn get(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.position(index)?)
    }

    /// Whether the entry at `index` was compacted, so that its term is no longer known. Only committed entries are
    /// compacted, so the log of every later leader holds the same entry there.
    pub fn is_compacted(&self, index: Index) -> bool {
        index < self.base.last.index
    }

    /// The term of the entry at a position; the position before the log has term 0.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        match index {
            Index::ZERO => Some(Term(0)),
            index if index == self.base.last.index => Some(self.base.last.term),
            index => self.get(index).map(|entry| entry.term),
        }
    }

    /// The last entry of the prefix up to `index`.
    pub fn ending_at(&self, index: Index) -> Option<LastEntry> {
        self.term_at(index).map(|term| LastEntry { term, index })
    }

    /// The entries from `from` on, `limit` at most.
    pub fn batch(&self, from: Index, limit: usize) -> &[Entry] {
        let start = self.count_to(from.prev());
        let end = start.saturating_add(limit).min(self.entries.len());
        &self.entries[start..end]
    }

    /// Appends an entry and returns its position.
    pub fn append(&mut self, entry: Entry) -> Index {
        let command = entry.command.digest();
        let log = extend_digest(self.digest(), entry.term, command);
        self.digests.push(Digests { command, log });
        self.entries.push(entry);
        let index = self.last().index;
        if let Command::Configure(configuration) = entry.command {
            self.configurations.push((index, configuration));
        }
        index
    }

    /// Appends entries, in half the instructions of [`Entries::append`] for each. Every restart appends its whole log.
    pub(crate) fn extend(&mut self, entries: impl IntoIterator<Item = Entry>) {
        let mut log = self.digest();
        let mut index = self.last().index;
        let known = self.entries.len();
        self.entries.extend(entries);

        self.digests.extend(self.entries[known..].iter().map(|entry| {
            index = index.next();
            if let Command::Configure(configuration) = entry.command {
                self.configurations.push((index, configuration));
            }

            let command = entry.command.digest();
            log = extend_digest(log, entry.term, command);
            Digests { command, log }
        }));
    }

    /// Reserves capacity for `count` more entries.
    fn reserve(&mut self, count: usize) {
        self.entries.reserve(count);
        self.digests.reserve(count);
    }

    /// Removes everything from `from` on, apart from compacted entries.
    pub fn truncate(&mut self, from: Index) {
        let kept = self.count_to(from.prev());
        self.entries.truncate(kept);
        self.digests.truncate(kept);
        let last = self.last().index;
        self.configurations.retain(|(index, _)| *index <= last);
    }

    /// Removes all entries up to `index`, which a snapshot covers. They must be in the log.
    pub fn compact(&mut self, index: Index) {
        let Some(base) = self.base_at(index).filter(|base| base.last.index > self.base.last.index) else {
            return;
        };
        let covered = self.count_to(index);
        self.entries.drain(..covered);
        self.digests.drain(..covered);
        self.configurations.retain(|(at, _)| *at > index);
        self.base = base;
    }

    /// For planted defects: puts a configuration in force that is not the latest one of the log.
    pub(crate) fn keep_configuration(&mut self, configuration: Configuration) {
        self.configurations.push((self.last().index, configuration));
    }

    /// A digest over (term, command digest) of all entries, in order.
    pub fn digest(&self) -> u64 {
        self.digests.last().map_or(self.base.log_digest, |digests| digests.log)
    }

    /// The digest of the command at a position.
    pub(crate) fn command_digest(&self, index: Index) -> Option<u64> {
        self.digests.get(self.position(index)?).map(|digests| digests.command)
    }

    /// The digest of the prefix that ends at `index`; `None` when the log is shorter or the entry is compacted.
    pub fn digest_at(&self, index: Index) -> Option<u64> {
        match index {
            Index::ZERO => Some(0),
            index if index == self.base.last.index => Some(self.base.log_digest),
            index => self.digests.get(self.position(index)?).map(|digests| digests.log),
        }
    }

    /// The first position whose entry has the same term as the one at `index`, compacted entries left out. (Terms never
    /// fall along a log.)
    pub(crate) fn first_of_term_at(&self, index: Index) -> Index {
        let Some(term) = self.term_at(index) else { return index };
        let before = &self.entries[..self.count_to(index)];
        self.base.last.index.plus(before.partition_point(|entry| entry.term < term) as u64).next()
    }

    /// The last position with an entry of `term` or an earlier one. The base, if all entries after it are later.
    pub(crate) fn last_up_to_term(&self, term: Term) -> Index {
        self.base.last.index.plus(self.entries.partition_point(|entry| entry.term <= term) as u64)
    }
}

impl FromIterator<Entry> for Entries {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        Self::from(Vec::from_iter(entries))
    }
}

impl From<Vec<Entry>> for Entries {
    fn from(entries: Vec<Entry>) -> Self {
        let mut digests = Vec::with_capacity(entries.capacity());
        let mut log = 0;
        digests.extend(entries.iter().map(|entry| {
            let command = entry.command.digest();
            log = extend_digest(log, entry.term, command);
            Digests { command, log }
        }));
        let configurations =
            (1..).map(Index).zip(&entries).filter_map(|(index, entry)| match entry.command {
                Command::Configure(configuration) => Some((index, configuration)),
                _ => None,
            });
        Self { base: Base::default(), configurations: configurations.collect(), entries, digests }
    }
}

#[cfg(test)]
pub(crate) mod fixtures {
    use super::*;
    use crate::types::{Op, Sequence, SessionId};

    /// A log whose entries have these terms, as the paper's figures draw logs.
    pub(crate) fn log(terms: &[u64]) -> Entries {
        terms.iter().map(|&term| Entry { term: Term(term), command: Command::Noop }).collect()
    }

    pub(crate) fn command(session: u64, sequence: u64, ack_below: u64, op: Op) -> Command {
        let (sequence, ack_below) = (Sequence(sequence), Sequence(ack_below));
        Command::Client { session: SessionId(session), sequence, ack_below, op }
    }
}

#[cfg(test)]
mod tests {
    use super::fixtures::log;
    use super::*;

    #[test]
    fn the_later_term_wins_and_only_then_the_longer_log() {
        let short_and_late = LastEntry { term: Term(3), index: Index(1) };
        let long_and_early = LastEntry { term: Term(2), index: Index(9) };
        let longer = LastEntry { term: Term(3), index: Index(2) };
        assert!(short_and_late > long_and_early);
        assert!(longer > short_and_late);
    }

    #[test]
    fn positions_are_dense_from_one() {
        let mut l = log(&[1, 1, 4]);
        assert_eq!(l.last(), LastEntry { term: Term(4), index: Index(3) });
        assert_eq!(l.term_at(Index(0)), Some(Term(0)));
        assert_eq!(l.term_at(Index(3)), Some(Term(4)));
        assert_eq!(l.term_at(Index(4)), None);
        assert_eq!(l.batch(Index(2), 9).len(), 2);
        assert_eq!(l.batch(Index(2), 1).len(), 1);
        assert_eq!(l.batch(Index(9), 1).len(), 0);
        l.truncate(Index(2));
        assert_eq!(l.last(), LastEntry { term: Term(1), index: Index(1) });
        l.truncate(Index(9));
        assert_eq!(l.last().index, Index(1));
    }

    /// "Each server discards all log entries up through" the last included one (§7).
    #[test]
    fn a_compacted_log_keeps_positions_terms_and_digests() {
        let whole = log(&[1, 1, 2, 3, 3]);
        let mut l = whole.clone();
        l.compact(Index(3));
        assert_eq!(l.last(), whole.last());
        assert_eq!((l.digest(), l.digest_at(Index(3))), (whole.digest(), whole.digest_at(Index(3))));
        assert_eq!((l.term_at(Index(3)), l.term_at(Index(4))), (Some(Term(2)), Some(Term(3))));
        assert_eq!((l.term_at(Index(2)), l.is_compacted(Index(2))), (None, true), "unknown, not 0");
        assert_eq!((l.get(Index(3)), l.batch(Index(1), 9).len()), (None, 2));
        assert_eq!((l.first_of_term_at(Index(5)), l.last_up_to_term(Term(2))), (Index(4), Index(3)));
        l.compact(Index(2));
        l.truncate(Index(1));
        assert_eq!(l.last(), LastEntry { term: Term(2), index: Index(3) }, "a snapshot is never taken back");
        l.append(*whole.get(Index(4)).expect("it has five"));
        assert_eq!(Some(l.digest()), whole.digest_at(Index(4)));
    }

    #[test]
    fn the_digest_depends_only_on_the_entries() {
        let mut l = log(&[1, 2]);
        let two = l.digest();
        l.append(*log(&[3]).get(Index(1)).expect("it has one"));
        assert_eq!(l.digest_at(Index(2)), Some(two));
        assert_ne!(l.digest(), two);
        l.truncate(Index(3));
        assert_eq!(l.digest(), two);
        assert_ne!(log(&[2, 1]).digest(), two);
    }

    #[test]
    fn the_first_and_last_entry_of_a_term_are_found() {
        let l = log(&[1, 1, 1, 4, 4, 5]);
        assert_eq!(l.first_of_term_at(Index(5)), Index(4));
        assert_eq!(l.first_of_term_at(Index(3)), Index(1));
        assert_eq!(l.last_up_to_term(Term(4)), Index(5));
        assert_eq!(l.last_up_to_term(Term(3)), Index(3));
        assert_eq!(l.last_up_to_term(Term(9)), l.last().index);
        assert_eq!(l.last_up_to_term(Term(0)), Index::ZERO);
    }
}
