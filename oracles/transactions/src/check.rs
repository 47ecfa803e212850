//! The entry point: analyzes each key, adds the order that the level respects, searches the graph for cycles, and
//! then for an order of the writes that adds none.

use crate::chains::Chains;
use crate::graph::Builder;
use crate::history::{History, Initial, InvalidHistory, Names, Transaction};
use crate::key::{Accesses, KeyHistory};
use crate::level::{Isolation, Level};
use crate::report::{Kind, Report};
use crate::search::{self, Finding};
use crate::{cycles, explain, lists, order, registers};

/// Transactions and steps of a history. The graph has a few nodes for each, and numbers them with 31 bits.
const MAX_SIZE: usize = 1 << 28;

/// The search may take its budget of steps once for so many transactions.
const TRANSACTIONS_PER_BUDGET: usize = 10_000;

/// What [`check`] takes for granted.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Applies only to histories of registers.
    pub initial: Initial,
    /// The steps of the search for each 10,000 transactions.
    pub budget: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self { initial: Initial::Nothing, budget: 20_000_000 }
    }
}

/// Returns the anomalies in `history` that `level` forbids. The transactions can be in any order.
///
/// # Errors
///
/// - A value is written to a key twice, not counting failed transactions.
/// - A key is used both as a list and as a register.
/// - The level has an [`Order`](crate::Order), and a transaction completes before it begins or overlaps the next of its
///   process.
/// - The history has more than 2²⁸ transactions and steps.
pub fn check(history: &[Transaction], level: Level) -> Result<Report, InvalidHistory> {
    struct Numbers;
    impl Names for Numbers {}
    check_with_names(history, level, &Numbers)
}

/// As [`check`], with other names for keys, values, processes and transactions in all messages.
pub fn check_with_names(
    history: &[Transaction],
    level: Level,
    names: &dyn Names,
) -> Result<Report, InvalidHistory> {
    check_with_settings(history, level, names, Settings::default())
}

/// As [`check_with_names`], with other settings.
pub fn check_with_settings(
    history: &[Transaction],
    level: Level,
    names: &dyn Names,
    settings: Settings,
) -> Result<Report, InvalidHistory> {
    let size: usize = history.iter().map(|txn| 1 + txn.ops.len()).sum();
    if size > MAX_SIZE {
        let message =
            format!("the history has {size} transactions and steps: at most {MAX_SIZE} are supported");
        return Err(InvalidHistory::new(&[], message));
    }
    let committed = history.iter().filter(|txn| txn.is_ok()).count();
    let mut report = Report { level, committed, anomalies: Vec::new(), is_undecided: false };
    let mut graph = Builder::new(history.len() as u32);
    let mut chains = Chains::default();
    let budget = settings.budget.saturating_mul(history.len().div_ceil(TRANSACTIONS_PER_BUDGET) as u64);
    let history = History { transactions: history, names, initial: settings.initial };

    let accesses = Accesses::new(history);
    for accesses in accesses.by_key() {
        let key = KeyHistory::new(history, accesses)?;
        key.check_internal(&mut report);
        key.check_lost_update(&mut report);
        if key.is_list {
            lists::analyze(&key, &mut graph, &mut chains, &mut report);
        } else {
            registers::analyze(&key, &mut graph, &mut chains, &mut report);
        }
    }
    order::add_edges(history, level.order(), &mut graph)?;

    let (graph, isolation) = (graph.finish(), level.isolation());
    for (kind, cycle) in cycles::find(history, &graph, level) {
        let transactions = cycle.iter().map(|edge| edge.from.txn).collect();
        report.add(kind, || (transactions, explain::cycle(history, &accesses, isolation, &cycle)));
    }
    if report.anomalies.is_empty() {
        match search::run(history, &graph, chains, isolation == Isolation::Snapshot, budget) {
            Finding::Execution => {}
            Finding::OutOfSteps => report.is_undecided = true,
            Finding::Cycles(cycles) => report.add(Kind::NoVersionOrder, || {
                let mut transactions: Vec<u32> = cycles.iter().flatten().map(|edge| edge.from.txn).collect();
                transactions.sort_unstable();
                (transactions, explain::cases(history, &accesses, isolation, &cycles))
            }),
        }
    }
    report.anomalies.sort_by_key(|anomaly| anomaly.kind);
    Ok(report)
}
