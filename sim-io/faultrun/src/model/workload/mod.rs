//! The workloads: the operations that clients are asked for, and the model that judges them.
//!
//! | module | contents |
//! |---|---|
//! | `operation` | a request to a client, and the answers that fit it |
//! | `ledger` | the writes of a run, and which of them a final read lacks |
//!
//! Invariant: an operation depends on its seed, client and number, not on other operations, so shrinking can leave any out. Only the
//! old value of most `cas` operations is the one that was acknowledged last.
//! Not here: talking to the client (`load::workload`), the checkers (`sim_io::checks::histories`).

mod operation;
mod ledger;

use std::time::Duration;

use serde_json::Value;
use sim_io::checks::histories::{Level, Model, Options};
use sim_runtime::rng::Stream;

pub(crate) use ledger::Ledger;
pub(crate) use operation::Operation;

const REGISTERS: u64 = 3;
/// No register gets this value, so a `cas` that expects it must fail.
const UNWRITTEN: i64 = 1;
const ACCOUNTS: u64 = 5;
const FIRST_BALANCE: i64 = 20;
/// Transactions use so many keys at a time, and move on by one key after so many operations of each client, by seed. The first append
/// to a key creates it, which most databases treat differently from an update.
const ACTIVE_LISTS: u64 = 3;
const OPERATIONS_PER_LIST: [u64; 3] = [8, 2, 1];
/// A client may take a round trip for each, within the timeout of one operation.
const LISTS_PER_FINAL_READ: usize = 12;
/// The default of `longest_hold`: longer than many outages, and shorter than usual leases.
const LONGEST_HOLD: Duration = Duration::from_secs(1);
/// A hold is `longest_hold`, halved fewer than `HALVINGS` times. Long holds span outages, but leave time for few others, so a seed
/// may first halve all holds.
const HALVINGS: u64 = 10;
const HALVINGS_OF_SEED: [u64; 2] = [0, 4];

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Register,
    Set,
    Counter,
    Queue,
    Bank,
    ListAppend,
    Jobs,
    Lock,
    UniqueIds,
}

impl Kind {
    pub(crate) const NAMES: [(&str, Self); 9] = [
        ("register", Self::Register),
        ("set", Self::Set),
        ("counter", Self::Counter),
        ("queue", Self::Queue),
        ("bank", Self::Bank),
        ("list-append", Self::ListAppend),
        ("jobs", Self::Jobs),
        ("lock", Self::Lock),
        ("unique-ids", Self::UniqueIds),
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
    Jobs { is_exactly_once: bool },
    Lock { is_fenced: bool, longest_hold: Duration },
    UniqueIds,
}

/// The place of an operation in a run.
#[derive(Copy, Clone)]
pub(crate) struct Slot {
    pub(crate) seed: u64,
    pub(crate) number: u64,
    /// No other operation has it.
    pub(crate) unique: i64,
}

impl Workload {
    /// The error has the consistencies of the kind.
    pub(crate) fn new(kind: Kind, consistency: Option<&str>) -> Result<Self, Vec<&'static str>> {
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
            Kind::Jobs => vec![
                ("at-least-once", Self::Jobs { is_exactly_once: false }),
                ("exactly-once", Self::Jobs { is_exactly_once: true }),
            ],
            Kind::Lock => vec![
                ("mutual-exclusion", Self::Lock { is_fenced: false, longest_hold: LONGEST_HOLD }),
                ("fencing", Self::Lock { is_fenced: true, longest_hold: LONGEST_HOLD }),
            ],
            Kind::UniqueIds => vec![("unique", Self::UniqueIds)],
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
        let name = consistency.unwrap_or(choices[0].0);
        let found = choices.iter().find(|(known, _)| *known == name).map(|(_, workload)| *workload);
        found.ok_or_else(|| choices.iter().map(|(known, _)| *known).collect())
    }

    /// What its model requires, in the words of a report.
    pub(crate) fn promise(self) -> String {
        let text = match self {
            Self::Register => "the registers are linearizable",
            Self::Set { is_linearizable: true } => "the set is linearizable",
            Self::Set { is_linearizable: false } => "acknowledged values stay in the set",
            Self::Counter { is_linearizable: true } => "the counter is linearizable",
            Self::Counter { is_linearizable: false } => "acknowledged additions count once",
            Self::Queue { is_exactly_once: true } => "each value is delivered exactly once",
            Self::Queue { is_exactly_once: false } => "each value is delivered at least once",
            Self::Bank => "transfers keep the total of the accounts",
            Self::ListAppend(level) => return format!("transactions keep the level `{}`", level.name()),
            Self::Jobs { is_exactly_once: true } => "each accepted job runs exactly once",
            Self::Jobs { is_exactly_once: false } => "each accepted job runs at least once",
            Self::Lock { is_fenced: true, .. } => "fencing tokens increase",
            Self::Lock { is_fenced: false, .. } => "one client at a time holds the lock",
            Self::UniqueIds => "no id is generated twice",
        };
        text.to_owned()
    }

    pub(crate) fn model(self) -> (Model, Options) {
        let options = Options::default();
        match self {
            Self::Register => (Model::CasRegister, options.pairs(true)),
            Self::Set { is_linearizable: false } => (Model::Set, options),
            Self::Set { is_linearizable: true } => (Model::SetFull, options.linearizable(true)),
            Self::Counter { is_linearizable } => (Model::Counter, options.linearizable(is_linearizable)),
            Self::Queue { is_exactly_once } => (Model::TotalQueue, options.exactly_once(is_exactly_once)),
            Self::Bank => (
                Model::Bank,
                options.accounts(ACCOUNTS).initial(FIRST_BALANCE).total(ACCOUNTS as i64 * FIRST_BALANCE),
            ),
            Self::ListAppend(level) => (Model::ListAppend, options.level(level)),
            Self::Jobs { is_exactly_once } => (Model::Jobs, options.exactly_once(is_exactly_once)),
            Self::Lock { is_fenced: false, .. } => (Model::Lock, options),
            Self::Lock { is_fenced: true, .. } => (Model::FencedLock, options),
            Self::UniqueIds => (Model::UniqueIds, options),
        }
    }

    pub(crate) fn draw(self, slot: Slot, stream: &mut Stream, ledger: &Ledger) -> Operation {
        let percent = stream.below(100);
        match self {
            Self::Register if percent < 45 => Operation::ReadKey { key: stream.below(REGISTERS) },
            Self::Register if percent < 60 => {
                let key = stream.below(REGISTERS);
                match ledger.registers.get(&key) {
                    Some(_) if percent < 48 => Operation::Cas { key, old: UNWRITTEN, new: slot.unique },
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
            Self::Lock { longest_hold, .. } => {
                let of_seed = *Stream::derive(slot.seed, "holds").pick(&HALVINGS_OF_SEED);
                let most_ns = longest_hold.as_nanos() as u64 >> (of_seed + stream.below(HALVINGS));
                Operation::Acquire { hold: Duration::from_nanos(stream.range(most_ns / 2, most_ns)) }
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
            Self::Jobs { .. } => Operation::Submit(slot.unique),
            Self::Lock { .. } => Operation::Acquire { hold: Duration::ZERO },
            Self::UniqueIds => Operation::Generate,
        }
    }

    /// `None` where only the final reads are judged.
    pub(crate) fn read_of_last_write(self, ledger: &Ledger) -> Option<Operation> {
        match self {
            Self::Register => Some(Operation::ReadKey { key: ledger.last_key }),
            Self::ListAppend(_) => Some(Operation::Transaction(vec![(ledger.last_key, None)])),
            Self::Set { is_linearizable } | Self::Counter { is_linearizable } => {
                is_linearizable.then_some(Operation::Read)
            }
            Self::Bank => Some(Operation::Read),
            Self::Queue { .. } | Self::Jobs { .. } | Self::Lock { .. } | Self::UniqueIds => None,
        }
    }

    /// Reads that together cover the first `operations` of each client.
    pub(crate) fn final_reads(self, seed: u64, operations: u64) -> Vec<Operation> {
        match self {
            Self::Register => (0..REGISTERS).map(|key| Operation::ReadKey { key }).collect(),
            Self::Set { .. } | Self::Counter { .. } | Self::Bank | Self::Jobs { .. } => vec![Operation::Read],
            Self::Lock { .. } | Self::UniqueIds => Vec::new(),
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

    /// The requests that must succeed in a row before the cluster is ready.
    pub(crate) fn first_requests(self, seed: u64) -> Vec<Operation> {
        match self {
            Self::Lock { .. } => vec![Operation::Acquire { hold: Duration::ZERO }, Operation::Release],
            Self::UniqueIds => vec![Operation::Generate],
            _ => vec![self.final_reads(seed, 0).remove(0)],
        }
    }

    /// How many writes are wanted after the faults. One job that is missing can have been dropped, and one id can be new by chance.
    pub(crate) fn writes_after_faults(self) -> u64 {
        if matches!(self, Self::Jobs { .. } | Self::Lock { .. } | Self::UniqueIds) { 5 } else { 1 }
    }

    /// Whether the checker tells a system that has stopped from one that has lost some writes, if the writes after the faults are marked.
    pub(crate) fn can_stop(self) -> bool {
        matches!(self, Self::Jobs { .. } | Self::Set { is_linearizable: false })
    }

    /// Whether the result of a read shows all that `setup` creates. A replica can have a snapshot from before.
    pub(crate) fn is_set_up(self, result: &Value) -> Result<(), String> {
        match result.as_array() {
            Some(balances) if self == Self::Bank && (balances.len() as u64) < ACCOUNTS => {
                Err(format!("{result} lacks accounts; `setup` must create {ACCOUNTS}"))
            }
            _ => Ok(()),
        }
    }

    /// Whether a final read that lacks acknowledged writes is repeated. Where the level allows no lag, that tells a stale read from a loss.
    pub(crate) fn awaits_writes(self) -> bool {
        !matches!(self, Self::Register | Self::Counter { is_linearizable: true })
    }
}

fn operations_per_list(seed: u64) -> u64 {
    *Stream::derive(seed, "operations per list").pick(&OPERATIONS_PER_LIST)
}
