//! Transactions as their clients saw them, and the names by which messages refer to them.

/// The key of a list or a register.
pub type Key = i64;
/// An element of a list, or the content of a register. A value is written to a key at most once.
pub type Value = i64;

/// One step of a transaction. Reads count only in a transaction whose outcome is [`Outcome::Ok`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum MicroOp {
    /// Appends `value` to the list at `key`.
    Append { key: Key, value: Value },
    /// Reads the whole `list` at `key`. Lists are empty at first.
    ReadList { key: Key, list: Vec<Value> },
    /// Sets the register at `key` to `value`.
    Write { key: Key, value: Value },
    /// Reads the register at `key`. `None` is its initial state. On the key of a list it stands for the empty list.
    Read { key: Key, value: Option<Value> },
}

impl MicroOp {
    /// Returns the key that is read or written.
    pub fn key(&self) -> Key {
        let (Self::Append { key, .. }
        | Self::ReadList { key, .. }
        | Self::Write { key, .. }
        | Self::Read { key, .. }) = self;
        *key
    }

    pub(crate) fn is_write(&self) -> bool {
        matches!(self, Self::Append { .. } | Self::Write { .. })
    }

    /// The value written, or the values read.
    pub(crate) fn values(&self) -> &[Value] {
        match self {
            Self::Append { value, .. } | Self::Write { value, .. } => std::slice::from_ref(value),
            Self::ReadList { list, .. } => list,
            Self::Read { value, .. } => value.as_slice(),
        }
    }

    pub(crate) fn is_on_list(&self) -> bool {
        matches!(self, Self::Append { .. } | Self::ReadList { .. })
    }
}

/// The state of the registers before the first transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initial {
    /// They are empty.
    Nothing,
    /// All have this value.
    Value(Value),
    /// Each is empty, or has a value that no transaction writes to it.
    Unknown,
}

/// How a transaction ended, in Jepsen's terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It committed.
    Ok,
    /// It certainly did not commit.
    Fail,
    /// It may have committed, at any time after it was invoked.
    Info,
}

/// A transaction as its client saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Transaction {
    /// The client. It runs one transaction at a time: in the order of `invoked`, then in that of the history.
    pub process: u64,
    /// How it ended.
    pub outcome: Outcome,
    /// When it began, in any unit. A position in a log will do.
    pub invoked: u64,
    /// When it ended. It precedes transactions with a greater `invoked`. Ignored unless the outcome is [`Outcome::Ok`].
    pub completed: u64,
    /// Its steps, in order.
    pub ops: Vec<MicroOp>,
}

impl Transaction {
    /// Returns a transaction with these fields.
    pub fn new(process: u64, outcome: Outcome, invoked: u64, completed: u64, ops: Vec<MicroOp>) -> Self {
        Self { process, outcome, invoked, completed, ops }
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.outcome == Outcome::Fail
    }
}

/// How messages write the parts of a history. A reader that replaces strings by integers gives the strings back here.
pub trait Names {
    /// Names a key. The default is its number.
    fn key(&self, key: Key) -> String {
        key.to_string()
    }

    /// Names a value. The default is its number.
    fn value(&self, value: Value) -> String {
        value.to_string()
    }

    /// Names a process. The default is its number.
    fn process(&self, process: u64) -> String {
        process.to_string()
    }

    /// Names the transaction at this index of the history. The default is `T` and the index.
    fn transaction(&self, index: usize) -> String {
        format!("T{index}")
    }
}

/// A history that cannot be judged. This is a fault of the test, not of the database.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct InvalidHistory {
    /// The indices of the transactions concerned.
    pub transactions: Vec<usize>,
    message: String,
}

impl InvalidHistory {
    pub(crate) fn new(transactions: &[u32], message: String) -> Self {
        Self { transactions: indices(transactions), message }
    }
}

/// Converts to public indices, and drops a transaction that is named twice in a row.
pub(crate) fn indices(transactions: &[u32]) -> Vec<usize> {
    let mut indices: Vec<usize> = transactions.iter().map(|&index| index as usize).collect();
    indices.dedup();
    indices
}

/// A step of a transaction, by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OpId {
    pub txn: u32,
    pub op: u32,
}

/// A history with its names and its initial state.
#[derive(Clone, Copy)]
pub(crate) struct History<'a> {
    pub transactions: &'a [Transaction],
    pub names: &'a dyn Names,
    pub initial: Initial,
}

impl<'a> History<'a> {
    pub fn txn(self, txn: u32) -> &'a Transaction {
        &self.transactions[txn as usize]
    }

    pub fn op(self, id: OpId) -> &'a MicroOp {
        &self.txn(id.txn).ops[id.op as usize]
    }

    pub fn ids(self) -> std::ops::Range<u32> {
        0..self.transactions.len() as u32
    }

    pub fn name(self, txn: u32) -> String {
        self.names.transaction(txn as usize)
    }

    /// A step as a clause: "T1 appended 5 to key 2", "T3 read [4, 5] from key 2".
    pub fn clause(self, id: OpId) -> String {
        format!("{} {}", self.name(id.txn), self.action(id))
    }

    /// A step without its transaction: "appended 5 to key 2".
    pub fn action(self, id: OpId) -> String {
        let key = self.names.key(self.op(id).key());
        match self.op(id) {
            MicroOp::Append { value, .. } => format!("appended {} to key {key}", self.names.value(*value)),
            MicroOp::Write { value, .. } => format!("wrote {} to key {key}", self.names.value(*value)),
            MicroOp::ReadList { list, .. } => format!("read {} from key {key}", self.list(list)),
            MicroOp::Read { value: None, .. } => format!("read nothing from key {key}"),
            MicroOp::Read { value: Some(value), .. } => {
                format!("read {} from key {key}", self.names.value(*value))
            }
        }
    }

    /// The value of a write.
    pub fn written(self, id: OpId) -> String {
        self.names.value(self.op(id).values()[0])
    }

    /// Of a long list, only the end is shown.
    fn list(self, list: &[Value]) -> String {
        let hidden = if list.len() > 10 { list.len() - 8 } else { 0 };
        let shown: Vec<String> = list[hidden..].iter().map(|&value| self.names.value(value)).collect();
        match hidden {
            0 => format!("[{}]", shown.join(", ")),
            _ => format!("[({hidden} more), {}]", shown.join(", ")),
        }
    }
}
