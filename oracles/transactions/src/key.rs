//! The reads and writes of one key, and the checks that lists and registers share.

use crate::graph::{Builder, Reason};
use crate::history::{History, Initial, InvalidHistory, Key, OpId, Value};
use crate::level::Isolation;
use crate::report::{Kind, Report};

/// All writes, and the reads of committed transactions, sorted by key, transaction and step.
pub(crate) struct Accesses(Vec<(Key, OpId)>);

impl Accesses {
    pub fn new(history: History) -> Self {
        let mut all = Vec::with_capacity(history.transactions.iter().map(|txn| txn.ops.len()).sum());
        for (txn, transaction) in (0..).zip(history.transactions) {
            let known = (0..).zip(&transaction.ops).filter(|(_, op)| op.is_write() || transaction.is_ok());
            all.extend(known.map(|(op, step)| (step.key(), OpId { txn, op })));
        }
        all.sort_unstable();
        Self(all)
    }

    pub fn by_key(&self) -> impl Iterator<Item = &[(Key, OpId)]> {
        self.0.chunk_by(|a, b| a.0 == b.0)
    }

    pub fn of(&self, key: Key) -> &[(Key, OpId)] {
        &self.0[self.0.partition_point(|a| a.0 < key)..self.0.partition_point(|a| a.0 <= key)]
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Write {
    pub id: OpId,
    pub value: Value,
    pub failed: bool,
    /// Whether the transaction has written the key before. That write is the one before this in [`KeyHistory::writes`].
    pub has_previous: bool,
    /// Whether the transaction writes the key again.
    pub has_next: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Read<'a> {
    pub id: OpId,
    /// Empty for the initial state.
    pub values: &'a [Value],
    /// Whether the transaction has not yet written the key. Only such a read depends on other transactions alone.
    pub is_external: bool,
}

/// The history of one key. Reads and writes are sorted by transaction and step.
pub(crate) struct KeyHistory<'a> {
    pub history: History<'a>,
    pub is_list: bool,
    pub reads: Vec<Read<'a>>,
    pub writes: Vec<Write>,
    /// Positions in `writes`, sorted by value.
    by_value: Vec<(Value, usize)>,
    /// The read that shows the initial state, where that is [`Initial::Unknown`].
    initial_read: Option<OpId>,
}

impl<'a> KeyHistory<'a> {
    pub fn new(history: History<'a>, accesses: &[(Key, OpId)]) -> Result<Self, InvalidHistory> {
        let (mut reads, mut writes) = (Vec::new(), Vec::<Write>::new());
        let (mut on_list, mut on_register) = (None, None);
        for &(_, id) in accesses {
            let op = history.op(id);
            if !op.values().is_empty() {
                if op.is_on_list() { &mut on_list } else { &mut on_register }.get_or_insert(id);
            }
            let previous = writes.last_mut().filter(|write| write.id.txn == id.txn);
            if op.is_write() {
                let has_previous = previous.map(|previous| previous.has_next = true).is_some();
                let failed = history.txn(id.txn).has_failed();
                writes.push(Write { id, value: op.values()[0], failed, has_previous, has_next: false });
            } else {
                reads.push(Read { id, values: op.values(), is_external: previous.is_none() });
            }
        }
        if let (Some(a), Some(b)) = (on_list, on_register) {
            let (first, second) = (history.clause(a), history.clause(b));
            let message = format!("{first}, and {second}: a key must be either a list or a register");
            return Err(InvalidHistory::new(&[a.txn, b.txn], message));
        }

        // A client may try a failed transaction again with the same values. The attempt that did not fail comes first.
        let mut by_value: Vec<_> = writes.iter().map(|write| write.value).zip(0..).collect();
        by_value.sort_unstable_by_key(|&(value, at): &(Value, usize)| (value, writes[at].failed, at));
        if let Some(pair) =
            by_value.windows(2).find(|pair| pair[0].0 == pair[1].0 && !writes[pair[1].1].failed)
        {
            let (a, b) = (writes[pair[0].1].id, writes[pair[1].1].id);
            let (first, second) = (history.clause(a), history.clause(b));
            let message = format!("{first}, and {second} again: the values written to a key must be unique");
            return Err(InvalidHistory::new(&[a.txn, b.txn], message));
        }
        by_value.dedup_by_key(|entry| entry.0);
        let mut key =
            Self { history, is_list: on_list.is_some(), reads, writes, by_value, initial_read: None };
        if let Some(initial) = key.initial_value()? {
            key.reads.iter_mut().filter(|read| read.values == [initial]).for_each(|read| read.values = &[]);
        }
        Ok(key)
    }

    /// The value of a register before its first write.
    fn initial_value(&mut self) -> Result<Option<Value>, InvalidHistory> {
        match self.history.initial {
            _ if self.is_list => Ok(None),
            Initial::Nothing => Ok(None),
            Initial::Value(value) => match self.write_of(value).map(|at| self.writes[at]) {
                Some(write) if !write.failed => {
                    let wrote = self.history.clause(write.id);
                    let message = format!("{wrote}, its initial value: the values of a key must be unique");
                    Err(InvalidHistory::new(&[write.id.txn], message))
                }
                _ => Ok(Some(value)),
            },
            Initial::Unknown => {
                let is_unwritten = |read: &&Read| read.values.iter().all(|&v| self.write_of(v).is_none());
                let read =
                    self.reads.iter().filter(is_unwritten).min_by_key(|read| read.values.len()).copied();
                self.initial_read = read.map(|read| read.id);
                Ok(read.and_then(|read| read.values.first().copied()))
            }
        }
    }

    /// Reports a read that found a register empty although it has an initial value.
    pub fn check_presence(&self, report: &mut Report) {
        let history = self.history;
        if let Initial::Value(initial) = history.initial
            && let Some(read) = self.reads.iter().find(|read| history.op(read.id).values().is_empty())
        {
            report.add(Kind::GarbageRead, || {
                let (clause, initial) = (history.clause(read.id), history.names.value(initial));
                (vec![read.id.txn], format!("{clause}, but its initial value is {initial}."))
            });
        }
    }

    /// The position in `writes` of the write of a value.
    pub fn write_of(&self, value: Value) -> Option<usize> {
        self.by_value.binary_search_by_key(&value, |entry| entry.0).ok().map(|at| self.by_value[at].1)
    }

    /// The positions in `writes` of the writes of a transaction.
    pub fn writes_by(&self, txn: u32) -> std::ops::Range<usize> {
        let start = self.writes.partition_point(|write| write.id.txn < txn);
        start..self.writes.partition_point(|write| write.id.txn <= txn)
    }

    /// As [`Self::write_of`] for a value that was read. Reports a value that nobody wrote, or only a failed transaction.
    pub fn source(&self, read: &Read, value: Value, report: &mut Report) -> Option<usize> {
        let history = self.history;
        let Some(at) = self.write_of(value) else {
            report.add(Kind::GarbageRead, || {
                let (clause, value) = (history.clause(read.id), history.names.value(value));
                let text = format!("{clause}, but no transaction wrote {value} to that key.");
                let Some(other) = self.initial_read else { return (vec![read.id.txn], text) };
                let saw = history.clause(other);
                let text = format!(
                    "{text}\n{saw}, which no transaction wrote either. Only one can be the initial state."
                );
                (vec![read.id.txn, other.txn], text)
            });
            return None;
        };
        let write = self.writes[at];
        if write.failed {
            report.add(Kind::G1a, || {
                let (wrote, saw) = (history.clause(write.id), history.clause(read.id));
                (vec![write.id.txn, read.id.txn], format!("{wrote} and failed, but {saw}."))
            });
        }
        Some(at)
    }

    /// Checks an external read whose newest value is that of `writes[at]`, and adds its dependency on that write.
    /// Returns whether it saw a state that another transaction may have committed.
    pub fn read_from(&self, read: &Read, at: usize, graph: &mut Builder, report: &mut Report) -> bool {
        let (history, write) = (self.history, self.writes[at]);
        if write.failed {
            return false;
        }
        if write.id.txn == read.id.txn {
            report.add(Kind::FutureRead, || {
                let (saw, wrote) = (history.clause(read.id), history.action(write.id));
                (vec![read.id.txn], format!("{saw} before it {wrote}."))
            });
            return false;
        }
        if write.has_next {
            report.add(Kind::G1b, || {
                let (saw, wrote) = (history.clause(read.id), history.clause(write.id));
                let next = history.written(self.writes[at + 1].id);
                (vec![write.id.txn, read.id.txn], format!("{wrote} and then {next}, but {saw}."))
            });
        }
        graph.add(write.id, read.id, Reason::ReadFrom);
        !write.has_next
    }

    /// Reports a read that disagrees with earlier steps of its transaction.
    pub fn check_internal(&self, report: &mut Report) {
        let history = self.history;
        let must_repeat = report.level.isolation() >= Isolation::Snapshot;
        for reads in self.reads.chunk_by(|a, b| a.id.txn == b.id.txn) {
            let own = &self.writes[self.writes_by(reads[0].id.txn)];
            let written_before = |read: &Read| own.partition_point(|write| write.id < read.id);
            for (at, read) in reads.iter().enumerate() {
                let count = written_before(read);
                let visible = &own[if self.is_list { 0 } else { count.saturating_sub(1) }..count];
                let mut newest_first = read.values.iter().rev();
                let missed = visible.iter().rev().find(|write| newest_first.next() != Some(&write.value));
                let changed = at.checked_sub(1).map(|at| &reads[at]).filter(|earlier| {
                    let since = count - written_before(earlier);
                    let repeats = read.values.len() == earlier.values.len() + since
                        && read.values.starts_with(earlier.values);
                    must_repeat && (self.is_list || count == 0) && !repeats
                });
                if let Some(earlier) = missed.map(|write| write.id).or(changed.map(|read| read.id)) {
                    report.add(Kind::Internal, || {
                        let (first, then) = (history.clause(earlier), history.action(read.id));
                        let rule = match missed {
                            Some(_) if self.is_list => "The list must end with its own appends.",
                            Some(_) => "It must see its own write.",
                            None => "Its own writes do not explain the difference.",
                        };
                        (vec![read.id.txn], format!("{first}, and then {then}. {rule}"))
                    });
                }
            }
        }
    }

    /// Reports two transactions that read the same state and then wrote.
    pub fn check_lost_update(&self, report: &mut Report) {
        let mut updates: Vec<(&Read, OpId)> = (self.reads.iter().filter(|read| read.is_external))
            .filter_map(|read| Some((read, self.writes[self.writes_by(read.id.txn)].first()?.id)))
            .collect();
        updates.sort_by_key(|(read, _)| (read.values.len(), read.values.last()));
        let is_lost = |a: &Read, b: &Read| a.id.txn != b.id.txn && a.values == b.values;
        if let Some(pair) = updates.windows(2).find(|pair| is_lost(pair[0].0, pair[1].0)) {
            report.add(Kind::LostUpdate, || {
                let [first, second] = [pair[0], pair[1]].map(|(read, write)| {
                    format!("{} and then {}.", self.history.clause(read.id), self.history.action(write))
                });
                let text = format!("{first}\n{second}\nBoth committed, and neither saw the other's write.");
                (vec![pair[0].1.txn, pair[1].1.txn], text)
            });
        }
    }

    /// The first of the longest reads. Where uncommitted data may be read, only committed elements count.
    pub fn longest_read(&self, isolation: Isolation) -> Option<&Read<'a>> {
        let is_committed = |&&value: &&Value| {
            self.write_of(value).is_some_and(|at| self.history.txn(self.writes[at].id.txn).is_ok())
        };
        self.reads.iter().rev().max_by_key(|read| match isolation {
            Isolation::Uncommitted => read.values.iter().filter(is_committed).count(),
            _ => read.values.len(),
        })
    }
}
