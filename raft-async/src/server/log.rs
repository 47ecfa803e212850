//! The log of a running server: in memory at once, on disk in groups.
//!
//! ```text
//!   role ──append, cut──► Log (memory) ──unwritten entries──► log writer ──write, sync──► files
//!                            ▲                                      │
//!                            └────────── durable up to ─────────────┘
//! ```
//!
//! Group commit: entries that are appended during a sync form the next batch, with one write and one sync. A truncation
//! takes effect in memory at once, and in the files before later entries are written. Segments that a snapshot covers (§7)
//! are removed beside the writes.
//!
//! Invariants: `durable` never covers an entry that was removed or replaced after its write; after a failed sync, the
//! writer and the server stop.
//! Not here: file formats (`wal.rs`), files (`storage.rs`).

use crate::config::Config;
use crate::disk::segments::Segments;
use crate::entries::{Base, Entries, Entry, LastEntry};
use crate::halt::Halt;
use crate::membership::Configuration;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::rules::{self, Reconciliation};
use crate::server::node::Node;
use crate::server::planted;
use crate::trace::{self, ConfigurationAdopted, EntryAppended, LogCompacted, LogTruncated};
use crate::types::{Command, Index, Term};
use crate::wire;
use sim_runtime::Handle;
use sim_runtime::sync::Notify;
use std::cell::{Cell, Ref, RefCell};
use std::convert::Infallible;

/// The log, as the roles use it.
pub(crate) struct Log {
    world: Handle,
    planted: Planted,
    entries: RefCell<Entries>,
    /// The configuration in force, as the trace has it.
    reported: Cell<Configuration>,
    durable: Cell<Index>,
    /// The shortest length of the log since the last batch of the writer.
    shortest: Cell<Index>,
    /// Notifies the writer of new entries and truncations.
    work: Notify,
    /// Notifies a leader that more of the log is durable.
    pub(crate) synced: Notify,
    /// [`Mutant::EntryCacheStaleSuffix`]: source of the entries for followers, instead of the log.
    cache: RefCell<Entries>,
}

impl Log {
    /// A log whose entries are all durable.
    pub(crate) fn new(world: Handle, config: &Config, mut entries: Entries) -> Self {
        let planted = config.planted;
        let (_, recovered) = entries.configuration();
        if planted.has(Mutant::JointLostOnRestore) && recovered.is_joint() {
            entries.keep_configuration(Configuration::of(recovered.next));
        }
        let last = entries.last().index;
        let cache =
            if planted.has(Mutant::EntryCacheStaleSuffix) { entries.clone() } else { Entries::default() };
        let log = Self {
            world,
            planted,
            cache: RefCell::new(cache),
            entries: RefCell::new(entries),
            reported: Cell::new(Configuration::of(config.founders)),
            durable: Cell::new(last),
            shortest: Cell::new(last),
            work: Notify::new(),
            synced: Notify::new(),
        };
        log.report_configuration();
        log
    }

    fn report_configuration(&self) {
        let (_, in_force) = self.entries().configuration();
        if self.reported.replace(in_force) != in_force {
            self.world.emit(ConfigurationAdopted { digest: Command::Configure(in_force).digest() });
        }
    }

    /// The log. The borrow must end before anything waits.
    pub(crate) fn entries(&self) -> Ref<'_, Entries> {
        self.entries.borrow()
    }

    /// The last entry.
    pub(crate) fn last(&self) -> LastEntry {
        self.entries.borrow().last()
    }

    /// [`Mutant::EntryCacheStaleSuffix`]: a cache of the log's tail that was extended with the log and not cut with it.
    pub(crate) fn cached(&self, from: Index, count: usize) -> Vec<Entry> {
        self.cache.borrow().batch(from, count).to_vec()
    }

    /// The index of the last entry that would survive a power loss.
    pub(crate) fn durable(&self) -> Index {
        self.durable.get()
    }

    /// Appends an entry, which the writer will write.
    pub(crate) fn append(&self, entry: Entry) -> Index {
        if let Command::Configure(configuration) = &entry.command {
            trace::name_configuration(&self.world, configuration);
        }
        let mut entries = self.entries.borrow_mut();
        let index = entries.append(entry);
        let digest = entries.command_digest(index).unwrap_or_default();
        drop(entries);
        if self.planted.has(Mutant::EntryCacheStaleSuffix) && self.cache.borrow().last().index < index {
            self.cache.borrow_mut().append(entry);
        }
        self.world.emit(EntryAppended { index: index.0, term: entry.term.0, digest });
        if matches!(entry.command, Command::Configure(_)) {
            self.report_configuration();
        }
        self.work.notify_one();
        index
    }

    /// Makes the log hold a leader's entries behind `prev` (Figure 2, AppendEntries RPC, steps 3 and 4).
    pub(crate) fn reconcile(&self, prev: Index, arriving: wire::Entries<'_>, term: Term) {
        let Reconciliation { cut_from, known } =
            rules::reconcile(&self.entries(), prev, arriving, self.planted);
        let mut kept_tail = Vec::new();
        if let Some(from) = cut_from {
            if self.planted.has(Mutant::KeepsConflictingTail) {
                let behind = prev.plus(arriving.len() as u64).next();
                kept_tail = self.entries().batch(behind, usize::MAX).to_vec();
            }
            self.cut(from, term);
            if self.planted.has(Mutant::ControlRedundantTruncate) {
                self.cut(from, term);
            }
        }
        for entry in arriving.skip(known).chain(kept_tail) {
            self.append(entry);
        }
    }

    /// For planted defects: removes all entries after `last`.
    pub(crate) fn shorten(&self, last: Index, term: Term) {
        if self.last().index > last {
            self.cut(last.next(), term);
        }
    }

    fn cut(&self, from: Index, term: Term) {
        let (_, before) = self.entries().configuration();
        self.entries.borrow_mut().truncate(from);
        if self.planted.has(Mutant::ConfigNotRolledBack) {
            self.entries.borrow_mut().keep_configuration(before);
        }
        self.durable.set(self.durable.get().min(from.prev()));
        self.shortest.set(self.shortest.get().min(from.prev()));
        self.world.emit(LogTruncated { from: from.0, term: term.0 });
        self.report_configuration();
        self.world.count("log truncated", 1);
        self.work.notify_one();
    }

    /// Removes the entries up to `index`. A durable snapshot covers them.
    pub(crate) fn compact(&self, index: Index) {
        if index > self.entries().base().last.index {
            self.entries.borrow_mut().compact(index);
            if self.planted.has(Mutant::SnapshotLogGap) {
                let kept = self.entries().batch(index.next().next(), usize::MAX).to_vec();
                let base = self.entries().base();
                self.entries.replace(Entries::after(base, kept));
            }
            self.continue_after(index);
        }
    }

    /// Continues after a leader's snapshot, which is durable: "if existing log entry has same index and term as snapshot's
    /// last included entry, retain log entries following it"; otherwise "discard the entire log" (Figure 13).
    pub(crate) fn install(&self, base: Base) {
        let Base { last, .. } = base;
        let continues = self.entries().term_at(last.index) == Some(last.term);
        if continues && !self.planted.has(Mutant::SnapshotTruncatesSuffix) {
            return self.compact(last.index);
        }
        let mut kept = Vec::new();
        if self.planted.has(Mutant::SnapshotKeepsConflict) {
            kept = self.entries().batch(last.index.next(), usize::MAX).to_vec();
        }
        let discarded = self.entries.replace(Entries::after(base, kept));
        if self.planted.has(Mutant::SnapshotKeepsStaleConfig) {
            self.entries.borrow_mut().keep_configuration(discarded.configuration().1);
        }
        self.durable.set(Index::ZERO);
        self.shortest.set(self.shortest.get().min(discarded.base().last.index));
        if self.planted.has(Mutant::EntryCacheStaleSuffix) {
            self.cache.replace(self.entries().clone());
        }
        self.continue_after(last.index);
    }

    fn continue_after(&self, covered: Index) {
        self.durable.set(self.durable.get().max(covered));
        self.world.emit(LogCompacted { index: covered.0 });
        self.report_configuration();
        self.work.notify_one();
    }

    /// Compares the files with the log, and prepares the writer's next step.
    ///
    /// The log can change whenever the writer waits. So all decisions are made here, where nothing can wait, and each holds
    /// for one step.
    fn next_step(&self, files: &mut Segments) -> WriterStep {
        let keep = self.shortest.replace(Index(u64::MAX));
        if keep < files.last() {
            return WriterStep::Cut { keep };
        }
        let entries = self.entries();
        let base = entries.base().last.index;
        if files.last() < base {
            return WriterStep::Restart { base };
        }
        files.compact(base);
        if entries.last().index <= files.last() {
            return WriterStep::Wait;
        }
        files.encode_batch(&entries);
        WriterStep::Write
    }

    /// The writer has synced all entries up to `last`, apart from those that were removed meanwhile. Returns whether
    /// more is durable than before.
    fn synced_up_to(&self, last: Index) -> bool {
        let durable = last.min(self.shortest.get());
        let has_advanced = durable > self.durable.get();
        if has_advanced {
            self.durable.set(durable);
        }
        has_advanced
    }
}

/// One step of the log writer.
enum WriterStep {
    /// Removes the entries after `keep`, which have left the log.
    Cut { keep: Index },
    /// Removes all files, because they end before the log begins.
    Restart { base: Index },
    /// Writes the encoded batch.
    Write,
    /// Waits for a change of the log.
    Wait,
}

/// The log writer: copies changes of the log in memory to the files, for ever.
pub(crate) async fn write(node: &Node, mut files: Segments) -> Result<Infallible, Halt> {
    let log = &node.log;
    loop {
        match log.next_step(&mut files) {
            WriterStep::Cut { keep } => files.cut(keep).await?,
            WriterStep::Restart { base } => files.restart_after(base).await?,
            WriterStep::Write => {
                if !node.planted().has(Mutant::LogWriteTimeout) {
                    files.write().await?;
                } else if !Box::pin(planted::write_with_timeout(node, &mut files)).await? {
                    continue;
                }
                if log.synced_up_to(files.last()) {
                    node.log_synced();
                }
            }
            WriterStep::Wait => log.work.notified().await,
        }
    }
}
