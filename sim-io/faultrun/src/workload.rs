//! The workloads: the operations that clients are asked for, the answers that fit them, and the model that judges them.
//!
//! Invariant: an operation depends on its seed, client and number, not on other operations, so shrinking can leave any out. Only the
//! old value of a `cas` is the one that was acknowledged last.
//! Not here: talking to the client (`run::session`), the checkers (`sim_io::checks::histories`).

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Value, json};
use sim_io::checks::histories::{Level, Model, Options};
use sim_runtime::rng::Stream;

use crate::file::suggestion;

const REGISTERS: u64 = 3;
const ACCOUNTS: u64 = 5;
const FIRST_BALANCE: i64 = 20;
/// Transactions use so many keys at a time, and move on by one key after so many operations of each client, by seed. The first append
/// to a key creates it, which most databases treat differently from an update.
const ACTIVE_LISTS: u64 = 3;
const OPERATIONS_PER_LIST: [u64; 3] = [8, 2, 1];
/// A client may take a round trip for each, within the timeout of one operation.
const LISTS_PER_FINAL_READ: usize = 12;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Register,
    Set,
    Counter,
    Queue,
    Bank,
    ListAppend,
}

impl Kind {
    pub(crate) const NAMES: [(&str, Self); 6] = [
        ("register", Self::Register),
        ("set", Self::Set),
        ("counter", Self::Counter),
        ("queue", Self::Queue),
        ("bank", Self::Bank),
        ("list-append", Self::ListAppend),
    ];
}

/// A kind with the consistency that the system promises.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Workload {
    Register,
    Set { is_linearizable: bool },
    Counter { is_linearizable: bool },
    Queue { is_exactly_once: bool },
    Bank,
    ListAppend(Level),
}

/// One request to a client.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Operation {
    Read,
    ReadKey {
        key: u64,
    },
    Write {
        key: u64,
        value: i64,
    },
    Cas {
        key: u64,
        old: i64,
        new: i64,
    },
    Add(i64),
    Enqueue(i64),
    Dequeue,
    Drain,
    Transfer {
        from: u64,
        to: u64,
        amount: u64,
    },
    /// A key with a value is an append, one without is a read.
    Transaction(Vec<(u64, Option<i64>)>),
}

/// The place of an operation in a run.
#[derive(Copy, Clone)]
pub(crate) struct Slot {
    pub(crate) seed: u64,
    pub(crate) number: u64,
    /// No other operation has it.
    pub(crate) unique: i64,
}

/// What the clients of a run have learned.
#[derive(Default)]
pub(crate) struct Ledger {
    /// Acknowledged elements that no `dequeue` or `drain` has returned.
    elements: BTreeSet<i64>,
    delivered: BTreeSet<i64>,
    sum: i64,
    registers: BTreeMap<u64, i64>,
    /// Acknowledged appends, by key.
    lists: BTreeMap<u64, BTreeSet<i64>>,
    /// The key of the write or append that was acknowledged last.
    last_key: u64,
}

impl Workload {
    /// The error is a suggestion.
    pub(crate) fn new(kind: Kind, consistency: Option<&str>) -> Result<Self, String> {
        let choices = match kind {
            Kind::Register => vec![("linearizable", Self::Register)],
            Kind::Set => vec![
                ("eventual", Self::Set { is_linearizable: false }),
                ("linearizable", Self::Set { is_linearizable: true }),
            ],
            Kind::Counter => {
                vec![
                    ("linearizable", Self::Counter { is_linearizable: true }),
                    ("eventual", Self::Counter { is_linearizable: false }),
                ]
            }
            Kind::Queue => {
                vec![
                    ("at-least-once", Self::Queue { is_exactly_once: false }),
                    ("exactly-once", Self::Queue { is_exactly_once: true }),
                ]
            }
            Kind::Bank => vec![("snapshot-isolation", Self::Bank), ("serializable", Self::Bank)],
            Kind::ListAppend => {
                let others = Level::ALL.iter().filter(|level| **level != Level::Serializable);
                [&Level::Serializable]
                    .into_iter()
                    .chain(others)
                    .map(|level| (level.name(), Self::ListAppend(*level)))
                    .collect()
            }
        };
        let name = consistency.unwrap_or(choices[0].0).to_lowercase().replace([' ', '_'], "-");
        let found = choices.iter().find(|(known, _)| *known == name).map(|(_, workload)| *workload);
        found.ok_or_else(|| suggestion(&name, choices.iter().map(|(known, _)| *known)))
    }

    pub(crate) fn model(self) -> (Model, Options) {
        let options = Options::default();
        match self {
            Self::Register => (Model::CasRegister, options.pairs(true)),
            Self::Set { is_linearizable: false } => (Model::Set, options),
            Self::Set { is_linearizable: true } => (Model::SetFull, options.linearizable(true)),
            Self::Counter { .. } => (Model::Counter, options),
            Self::Queue { is_exactly_once } => (Model::TotalQueue, options.exactly_once(is_exactly_once)),
            Self::Bank => (Model::Bank, options.accounts(ACCOUNTS).total(ACCOUNTS as i64 * FIRST_BALANCE)),
            Self::ListAppend(level) => (Model::ListAppend, options.level(level)),
        }
    }

    pub(crate) fn draw(self, slot: Slot, stream: &mut Stream, ledger: &Ledger) -> Operation {
        let percent = stream.below(100);
        match self {
            Self::Register if percent < 45 => Operation::ReadKey { key: stream.below(REGISTERS) },
            Self::Register if percent < 60 => {
                let key = stream.below(REGISTERS);
                match ledger.registers.get(&key) {
                    Some(old) => Operation::Cas { key, old: *old, new: slot.unique },
                    None => Operation::Write { key, value: slot.unique },
                }
            }
            Self::Set { is_linearizable: true } | Self::Counter { is_linearizable: true } | Self::Bank
                if percent < 40 =>
            {
                Operation::Read
            }
            Self::Queue { .. } if percent < 40 => Operation::Dequeue,
            Self::ListAppend(_) => {
                let step = |step| {
                    let key = slot.number / operations_per_list(slot.seed) + stream.below(ACTIVE_LISTS);
                    (key, (stream.below(2) == 0).then_some(slot.unique * 10 + step))
                };
                Operation::Transaction((0..=(percent % 4) as i64).map(step).collect())
            }
            _ => self.write(slot, stream),
        }
    }

    pub(crate) fn write(self, slot: Slot, stream: &mut Stream) -> Operation {
        match self {
            Self::Register => Operation::Write { key: stream.below(REGISTERS), value: slot.unique },
            Self::Set { .. } => Operation::Add(slot.unique),
            Self::Counter { .. } => Operation::Add(stream.range(1, 5) as i64),
            Self::Queue { .. } => Operation::Enqueue(slot.unique),
            Self::Bank => {
                let from = stream.below(ACCOUNTS);
                Operation::Transfer {
                    from,
                    to: (from + stream.range(1, ACCOUNTS - 1)) % ACCOUNTS,
                    amount: stream.range(1, 5),
                }
            }
            Self::ListAppend(_) => Operation::Transaction(vec![(0, Some(slot.unique * 10))]),
        }
    }

    /// `None` where only the final reads are judged.
    pub(crate) fn read_of_last_write(self, ledger: &Ledger) -> Option<Operation> {
        match self {
            Self::Register => Some(Operation::ReadKey { key: ledger.last_key }),
            Self::ListAppend(_) => Some(Operation::Transaction(vec![(ledger.last_key, None)])),
            _ => (!self.may_lag()).then_some(Operation::Read),
        }
    }

    /// Reads that together cover the first `operations` of each client.
    pub(crate) fn final_reads(self, seed: u64, operations: u64) -> Vec<Operation> {
        match self {
            Self::Register => (0..REGISTERS).map(|key| Operation::ReadKey { key }).collect(),
            Self::Set { .. } | Self::Counter { .. } | Self::Bank => vec![Operation::Read],
            Self::Queue { .. } => vec![Operation::Drain],
            Self::ListAppend(_) => {
                let keys = 0..operations / operations_per_list(seed) + ACTIVE_LISTS;
                let reads: Vec<_> = keys.map(|key| (key, None)).collect();
                reads
                    .chunks(LISTS_PER_FINAL_READ)
                    .map(|reads| Operation::Transaction(reads.to_vec()))
                    .collect()
            }
        }
    }

    /// Whether a final read may lack acknowledged writes for a while.
    pub(crate) fn may_lag(self) -> bool {
        match self {
            Self::Set { is_linearizable } | Self::Counter { is_linearizable } => !is_linearizable,
            Self::Queue { .. } => true,
            Self::ListAppend(_) => self.keeps_appends(),
            Self::Register | Self::Bank => false,
        }
    }

    /// A level without real time explains a lost append by a read of an old state, so durability needs a check of its own. The two
    /// weakest levels allow lost updates.
    fn keeps_appends(self) -> bool {
        matches!(self, Self::ListAppend(level) if ![Level::ReadUncommitted, Level::ReadCommitted].contains(&level))
    }

    /// The acknowledged appends that the result of a final read lacks, where that is a violation.
    pub(crate) fn lost_appends(self, result: &Value, ledger: &Ledger) -> Vec<i64> {
        if !self.keeps_appends() {
            return Vec::new();
        }
        let mut lost = Vec::new();
        for step in result.as_array().into_iter().flatten() {
            if let Some(appended) = step[1].as_u64().and_then(|key| ledger.lists.get(&key)) {
                lost.extend(appended.difference(&BTreeSet::deserialize(&step[2]).unwrap_or_default()));
            }
        }
        lost
    }

    /// Whether the result of a final read has all acknowledged writes.
    pub(crate) fn has_caught_up(self, result: &Value, ledger: &Ledger) -> bool {
        match self {
            Self::Set { .. } => ledger.elements.is_subset(&BTreeSet::deserialize(result).unwrap_or_default()),
            Self::Counter { .. } => result.as_i64() >= Some(ledger.sum),
            Self::ListAppend(_) => self.lost_appends(result, ledger).is_empty(),
            _ => ledger.elements.is_empty(),
        }
    }

    /// The value of an `ok` in the history, from the value of the client's answer. The error describes a valid value.
    pub(crate) fn result(self, operation: &Operation, answer: Option<Value>) -> Result<Value, &'static str> {
        fn checked<T: for<'a> Deserialize<'a>>(
            answer: Option<Value>,
            expected: &'static str,
        ) -> Result<Value, &'static str> {
            answer.filter(|value| T::deserialize(value).is_ok()).ok_or(expected)
        }
        match (operation, self) {
            (Operation::ReadKey { key }, _) => {
                Ok(json!([key, checked::<Option<i64>>(answer, "an integer or null")?]))
            }
            (Operation::Dequeue, _) => {
                checked::<Option<i64>>(answer, "an integer, or null for an empty queue")
            }
            (Operation::Read, Self::Counter { .. }) => checked::<i64>(answer, "an integer"),
            (Operation::Read, Self::Bank) => checked::<Vec<i64>>(answer, "the list of all balances"),
            (Operation::Read | Operation::Drain, _) => checked::<Vec<i64>>(answer, "a list of integers"),
            (Operation::Transaction(steps), _) => {
                const EXPECTED: &str = "the steps of the request, with a list of integers in each read";
                let answered = Vec::<(String, u64, Value)>::deserialize(answer.as_ref().ok_or(EXPECTED)?)
                    .or(Err(EXPECTED))?;
                let fits = |((key, appended), (f, answered_key, value)): (
                    &(u64, Option<i64>),
                    &(String, u64, Value),
                )| {
                    key == answered_key
                        && match appended {
                            Some(appended) => f == "append" && value == appended,
                            None => f == "r" && Option::<Vec<i64>>::deserialize(value).is_ok(),
                        }
                };
                answer
                    .filter(|_| steps.len() == answered.len() && steps.iter().zip(&answered).all(fits))
                    .ok_or(EXPECTED)
            }
            _ => Ok(operation.in_history()),
        }
    }
}

fn operations_per_list(seed: u64) -> u64 {
    *Stream::derive(seed, "operations per list").pick(&OPERATIONS_PER_LIST)
}

impl Operation {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Read | Self::ReadKey { .. } => "read",
            Self::Write { .. } => "write",
            Self::Cas { .. } => "cas",
            Self::Add(_) => "add",
            Self::Enqueue(_) => "enqueue",
            Self::Dequeue => "dequeue",
            Self::Drain => "drain",
            Self::Transfer { .. } => "transfer",
            Self::Transaction(_) => "txn",
        }
    }

    pub(crate) fn is_write(&self) -> bool {
        match self {
            Self::Read | Self::ReadKey { .. } | Self::Dequeue | Self::Drain => false,
            Self::Transaction(steps) => steps.iter().any(|(_, appended)| appended.is_some()),
            _ => true,
        }
    }

    fn key(&self) -> Option<u64> {
        if let Self::ReadKey { key } | Self::Write { key, .. } | Self::Cas { key, .. } = self {
            Some(*key)
        } else {
            None
        }
    }

    fn argument(&self) -> Value {
        match self {
            Self::Read | Self::ReadKey { .. } | Self::Dequeue | Self::Drain => Value::Null,
            Self::Write { value, .. } | Self::Add(value) | Self::Enqueue(value) => json!(value),
            Self::Cas { old, new, .. } => json!([old, new]),
            Self::Transfer { from, to, amount } => json!({"from": from, "to": to, "amount": amount}),
            Self::Transaction(steps) => steps
                .iter()
                .map(|(key, value)| json!([if value.is_some() { "append" } else { "r" }, key, value]))
                .collect(),
        }
    }

    /// Its value as Jepsen records it, where a key makes a pair.
    pub(crate) fn in_history(&self) -> Value {
        self.key().map_or_else(|| self.argument(), |key| json!([key, self.argument()]))
    }

    /// The line for the client.
    pub(crate) fn request(&self) -> String {
        let mut request = json!({"f": self.name()});
        if let Some(key) = self.key() {
            request["key"] = key.into();
        }
        if !self.argument().is_null() {
            request["value"] = self.argument();
        }
        request.to_string()
    }
}

impl Ledger {
    /// `operation` was acknowledged with `result`.
    pub(crate) fn add(&mut self, operation: &Operation, result: &Value) {
        match *operation {
            Operation::Add(value) | Operation::Enqueue(value) if !self.delivered.contains(&value) => {
                self.elements.insert(value);
                self.sum += value;
            }
            Operation::Dequeue | Operation::Drain => {
                for value in result.as_array().into_iter().flatten().chain([result]).filter_map(Value::as_i64)
                {
                    self.elements.remove(&value);
                    self.delivered.insert(value);
                }
            }
            Operation::Transaction(ref steps) => {
                steps.iter().for_each(|(key, appended)| self.lists.entry(*key).or_default().extend(appended));
                let append = steps.iter().rfind(|(_, appended)| appended.is_some());
                self.last_key = append.map_or(self.last_key, |(key, _)| *key);
            }
            Operation::Write { key, value } | Operation::Cas { key, new: value, .. } => {
                self.registers.insert(key, value);
                self.last_key = key;
            }
            _ => {}
        }
    }
}
