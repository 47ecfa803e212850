//! The models and their names.

use std::fmt;
use std::str::FromStr;

/// The object that clients call, and what it promises. Names are Jepsen's.
///
/// Values are written as JSON, and `->` gives the value of the `ok`. If every invocation has a pair `[key, value]`, each
/// key is an object of its own: `write [1, 5]`, `read [1, null]` -> `[1, 5]`, `cas [1, [5, 6]]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Model {
    /// `register`: `write 5`, `read` -> `5` or `null`. Linearizable.
    Register,
    /// `cas-register`: a register with `cas [old, new]`. Linearizable.
    CasRegister,
    /// `kv`: `get`, `put`, `append`, `cas` and `delete`. Linearizable.
    Kv,
    /// `list`: as `kv`, with lists that may be concatenated strings, as Porcupine's are. Linearizable.
    List,
    /// `mutex`: `acquire` and `release`. Linearizable.
    Mutex,
    /// `linearizable-set`: `add 7`, `remove 7`, `contains 7` -> `true`. Linearizable.
    LinearizableSet,
    /// `fifo-queue`: `enqueue 7`, `dequeue` -> `7` or `null`. Linearizable.
    FifoQueue,
    /// `set`: `add 7`, `read` -> `[7]`. The last [final read](crate::Event::is_final) of each
    /// [server](crate::Event::node) has every acknowledged element; if none is marked, the reads that began after all adds ended are
    /// final. Earlier reads may be stale. No read has an element more often than it was added.
    Set,
    /// `set-full`: as `set`, but each element is judged by the last read that began after it was known to exist.
    SetFull,
    /// `counter`: `add 3`, `read` -> `10`. Each read lies between the least and the greatest possible sum. Reads that are
    /// marked as final may lag, but the last one of each server has all acknowledged adds.
    Counter,
    /// `total-queue` or `queue`: `enqueue 7`, `dequeue` -> `7` or `null`, `drain` -> `[7, 8]`. Every acknowledged value
    /// comes out, in any order, and nothing else does.
    TotalQueue,
    /// `bank`: `transfer {"from": 0, "to": 1, "amount": 5}`, `read` -> `{"0": 10, "1": 10}` or `[10, 10]`. The total is
    /// constant. With [`Options::initial`](crate::Options::initial), the last final read of each server has all acknowledged
    /// transfers.
    Bank,
    /// `list-append`: `txn [["append", key, 5], ["r", key, null]]` -> the same steps, each read with its list. A value is
    /// appended to a key only once. The transactions have the isolation of [`Options::level`](crate::Options::level).
    ListAppend,
    /// `rw-register`: the same with `["w", key, 5]`, and reads of one value.
    RwRegister,
    /// `long-fork`: as `rw-register`, with one write for each key. No two reads see two writes in opposite orders.
    LongFork,
    /// `jobs`: `submit 7`, `read` -> `[7, 7]`, the job of each run so far. As in `set`, the final reads have every acknowledged job.
    /// A job may run more than once, unless [`Options::exactly_once`](crate::Options::exactly_once) is set.
    Jobs,
    /// `lock`: `acquire` and `release`. A process holds the lock from the `ok` of an `acquire` until it invokes `release` as its next
    /// operation, and no other `acquire` succeeds meanwhile. Unlike a `mutex`, the lock may become free when its holder has ended.
    Lock,
    /// `fenced-lock`: `acquire` -> `17`, and `release`. No two processes get the same token, and no token is less than one that was
    /// returned before its `acquire` began. Holders may overlap, as they do when a lease expires.
    FencedLock,
    /// `unique-ids`: `generate` -> any value but `null`. No value is returned twice.
    UniqueIds,
}

impl Model {
    /// All models.
    pub const ALL: &'static [Model] = &[
        Model::Register,
        Model::CasRegister,
        Model::Kv,
        Model::List,
        Model::Mutex,
        Model::LinearizableSet,
        Model::FifoQueue,
        Model::Set,
        Model::SetFull,
        Model::Counter,
        Model::TotalQueue,
        Model::Bank,
        Model::ListAppend,
        Model::RwRegister,
        Model::LongFork,
        Model::Jobs,
        Model::Lock,
        Model::FencedLock,
        Model::UniqueIds,
    ];

    /// The name in reports and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Model::Register => "register",
            Model::CasRegister => "cas-register",
            Model::Kv => "kv",
            Model::List => "list",
            Model::Mutex => "mutex",
            Model::LinearizableSet => "linearizable-set",
            Model::FifoQueue => "fifo-queue",
            Model::Set => "set",
            Model::SetFull => "set-full",
            Model::Counter => "counter",
            Model::TotalQueue => "total-queue",
            Model::Bank => "bank",
            Model::ListAppend => "list-append",
            Model::RwRegister => "rw-register",
            Model::LongFork => "long-fork",
            Model::Jobs => "jobs",
            Model::Lock => "lock",
            Model::FencedLock => "fenced-lock",
            Model::UniqueIds => "unique-ids",
        }
    }

    /// The names of its operations.
    pub fn functions(self) -> &'static [&'static str] {
        match self {
            Model::Register => &["read", "write"],
            Model::CasRegister => &["read", "write", "cas"],
            Model::Kv => &["get", "put", "append", "cas", "delete", "read", "write"],
            Model::List => &["get", "put", "append", "delete", "read", "write"],
            Model::Mutex | Model::Lock | Model::FencedLock => &["acquire", "release"],
            Model::Jobs => &["submit", "read"],
            Model::UniqueIds => &["generate"],
            Model::LinearizableSet => &["add", "remove", "contains"],
            Model::FifoQueue => &["enqueue", "dequeue"],
            Model::Set | Model::SetFull | Model::Counter => &["add", "read"],
            Model::TotalQueue => &["enqueue", "dequeue", "drain"],
            Model::Bank => &["transfer", "read"],
            Model::ListAppend | Model::RwRegister | Model::LongFork => &["txn"],
        }
    }

    /// Whether its operations are transactions. As in Elle, they may have any name.
    pub(crate) fn has_transactions(self) -> bool {
        self.functions() == ["txn"]
    }

    /// Whether it has an isolation level.
    pub fn has_level(self) -> bool {
        matches!(self, Model::ListAppend | Model::RwRegister)
    }

    /// Whether its promise is linearizability.
    pub fn is_linearizability(self) -> bool {
        self.sequential().is_some()
    }

    /// The sequential object that a linearizable history agrees with.
    pub(crate) fn sequential(self) -> Option<linearizability::read::Model> {
        use linearizability::read::Model as Object;
        match self {
            Model::Register => Some(Object::Register),
            Model::CasRegister => Some(Object::CasRegister),
            Model::Kv => Some(Object::Kv),
            Model::List => Some(Object::List),
            Model::Mutex => Some(Object::Mutex),
            Model::LinearizableSet => Some(Object::Set),
            Model::FifoQueue => Some(Object::Queue),
            _ => None,
        }
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// A name that no model has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown model `{}`: expected one of {}", .0.escape_debug(), names())]
pub struct UnknownModel(String);

fn names() -> String {
    Model::ALL.iter().map(|model| model.name()).collect::<Vec<_>>().join(", ")
}

/// Letter case does not matter, and `_` may stand for `-`.
impl FromStr for Model {
    type Err = UnknownModel;

    fn from_str(text: &str) -> Result<Self, UnknownModel> {
        let name = text.to_ascii_lowercase().replace('_', "-");
        let name = if name == "queue" { "total-queue" } else { &name };
        Model::ALL
            .iter()
            .copied()
            .find(|model| model.name() == name)
            .ok_or_else(|| UnknownModel(text.to_owned()))
    }
}
