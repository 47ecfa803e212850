//! Settings of the checkers.

use linearizability::read::FailedCas;
use transactions::Level;

/// Settings of the checkers. Each names the models that read it.
///
/// ```
/// let options = histories::Options::default().accounts(8).total(100);
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    pub(crate) pairs: Option<bool>,
    pub(crate) initial: Option<i64>,
    pub(crate) failed_cas: FailedCas,
    pub(crate) budget_nodes: u64,
    pub(crate) linearizable: bool,
    pub(crate) exactly_once: bool,
    pub(crate) accounts: Option<u64>,
    pub(crate) total: Option<i64>,
    pub(crate) negative_balances: bool,
    pub(crate) level: Level,
    pub(crate) unrecorded_writes: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            pairs: None,
            initial: None,
            failed_cas: FailedCas::DidNotHappen,
            budget_nodes: linearizability::Options::default().budget_nodes,
            linearizable: false,
            exactly_once: false,
            accounts: None,
            total: None,
            negative_balances: false,
            level: Level::StrictSerializable,
            unrecorded_writes: false,
        }
    }
}

impl Options {
    /// Whether values are `[key, value]` pairs. By default they are if the invocations of reads have pairs, too.
    #[must_use]
    pub fn pairs(self, are_pairs: bool) -> Self {
        Self { pairs: Some(are_pairs), ..self }
    }

    /// Registers and `counter`: the initial value. By default a register is empty and a counter is 0.
    ///
    /// `bank`: the initial balance of each account. With it, the balances must follow from the transfers.
    #[must_use]
    pub fn initial(self, value: i64) -> Self {
        Self { initial: Some(value), ..self }
    }

    /// `cas-register` and `kv`: the meaning of a failed `cas`. By default it did not happen.
    #[must_use]
    pub fn failed_cas(self, failed_cas: FailedCas) -> Self {
        Self { failed_cas, ..self }
    }

    /// Linearizable models, `counter` and `bank`: the number of search steps after which a history is undecided.
    /// `list-append` and `rw-register` have so many for each 10,000 transactions.
    #[must_use]
    pub fn budget(self, nodes: u64) -> Self {
        Self { budget_nodes: nodes, ..self }
    }

    /// `set-full` and `counter`: whether all operations must have one order that respects real time. By default they need not.
    #[must_use]
    pub fn linearizable(self, linearizable: bool) -> Self {
        Self { linearizable, ..self }
    }

    /// `total-queue` and `jobs`: whether a second delivery of a value, or a second run of a job, is an anomaly. By default it is not.
    #[must_use]
    pub fn exactly_once(self, exactly_once: bool) -> Self {
        Self { exactly_once, ..self }
    }

    /// `bank`: the accounts are 0 to `count - 1`, and each read has them all. By default reads may have any accounts.
    #[must_use]
    pub fn accounts(self, count: u64) -> Self {
        Self { accounts: Some(count), ..self }
    }

    /// `bank`: the sum of all balances. By default it is the sum that most reads have.
    #[must_use]
    pub fn total(self, total: i64) -> Self {
        Self { total: Some(total), ..self }
    }

    /// `bank`: whether a balance may be negative. By default it may not.
    #[must_use]
    pub fn negative_balances(self, are_allowed: bool) -> Self {
        Self { negative_balances: are_allowed, ..self }
    }

    /// `list-append` and `rw-register`: the isolation level. By default it is `strict-serializable`, as in Elle.
    #[must_use]
    pub fn level(self, level: Level) -> Self {
        Self { level, ..self }
    }

    /// `rw-register`: whether the history lacks the writes of the initial values. Then a value that no transaction wrote
    /// is the first version of its key, and a key has only one. By default it is a `garbage-read`, unless it is
    /// [`initial`](Self::initial).
    #[must_use]
    pub fn unrecorded_writes(self, are_possible: bool) -> Self {
        Self { unrecorded_writes: are_possible, ..self }
    }
}
