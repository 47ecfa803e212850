//! Checks a whole history.
//!
//! ```text
//!   history ─ split by key ─► ranks ─► searches of the other keys ─ round-robin, growing slices ─► verdict
//! ```
//!
//! Each slice is four times as long as the one before, so that easy keys do not wait for hard ones, and hard ones get
//! most of the budget. The first illegal key ends the check, except in [`check_keys`].
//!
//! Invariants: the order in which keys are visited depends on the history only; the budget counts nodes of all keys
//! together.
//! Not here: the near-linear path (`ranks/`), which costs no nodes; the search (`search.rs`).

use sim_ordered::{CompactSort, OrderedMap};

use crate::case::{CaseOp, prepare};
use crate::evidence::{Budget, find_evidence};
use crate::explain::{Wording, explain};
use crate::history::{History, OpId};
use crate::ranks;
use crate::schedule::Schedule;
use crate::search::{Progress, Search, search};
use crate::spec::Spec;
use crate::verdict::{Verdict, Violation, Witness};

/// Limits and outputs of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Maximum number of nodes for all searches of a check. A node takes 50-200 ns and 100 bytes.
    pub budget_nodes: u64,
    /// Maximum number of nodes for minimizing a violation. It never changes the verdict.
    pub evidence_nodes: u64,
    /// Whether the verdict contains an order for every key of a linearizable history.
    pub witness: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options { budget_nodes: 2_000_000, evidence_nodes: 1_000_000, witness: false }
    }
}

const FIRST_SLICE: u64 = 4_096;

/// The first slice of [`check_until_violation`]. It is small, because nodes of long lists take microseconds.
const SMALLEST_SLICE: u64 = 64;

/// Checks a history. It may still be recorded, and may be checked repeatedly.
///
/// O(n log n) for n operations, plus the length of the lists seen, on keys whose observed values are unique, whatever
/// the number of clients and of unknown outcomes. Other keys are searched, which is linear in practice where few
/// operations are in flight at once; the problem is NP-complete. Memory is linear in the history and in the budget.
///
/// [`Verdict::Undecided`] means that the budget was too small for the keys that it names. It depends on history and
/// options only.
pub fn check<K, S>(spec: &S, history: &History<K, S::Input, S::Output>, options: &Options) -> Verdict<K>
where
    K: Ord + Clone,
    S: Spec,
{
    let mut budget = Budget::of(options.budget_nodes);
    let mut witnesses = Vec::new();
    let mut open = Vec::new();
    let mut slice = FIRST_SLICE;
    for ids in split(history) {
        let key = &history.operations()[ids[0].0 as usize].key;
        let mut check = KeyCheck::new(spec, history, key, ids);
        match check.resume(&mut budget, slice) {
            Progress::Legal if options.witness => witnesses.push(check.witness()),
            Progress::Legal => {}
            Progress::Illegal => return check.violation(spec, history, options),
            Progress::OutOfNodes => open.push(check),
        }
    }
    while !open.is_empty() && budget.left() > 0 {
        slice *= 4;
        let mut still_open = Vec::new();
        for mut check in open {
            match check.resume(&mut budget, slice) {
                Progress::Legal if options.witness => witnesses.push(check.witness()),
                Progress::Legal => {}
                Progress::Illegal => return check.violation(spec, history, options),
                Progress::OutOfNodes => still_open.push(check),
            }
        }
        open = still_open;
    }
    if open.is_empty() {
        witnesses.compact_sort_by(|a, b| a.key.cmp(&b.key));
        Verdict::Linearizable(witnesses)
    } else {
        Verdict::Undecided(open.into_iter().map(|check| check.key.clone()).collect())
    }
}

/// Checks every key of a history separately, and returns a verdict for each. The budget is shared as in [`check`], but
/// a violation does not end the check of the other keys.
pub fn check_keys<K, S>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    options: &Options,
) -> Vec<(K, Verdict<K>)>
where
    K: Ord + Clone,
    S: Spec,
{
    let keys = judge_keys(spec, history, options, false);
    keys.into_iter().filter_map(|(key, verdict)| Some((key, verdict?))).collect()
}

/// Checks the keys of a history until one is illegal, the cheapest first: keys without a search before the others,
/// small ones before large ones. Searches share the budget in growing slices.
///
/// The result has all keys in their order; `None` stands for those that were not decided when a violation was found.
/// Without a violation it is that of [`check_keys`].
pub fn check_until_violation<K, S>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    options: &Options,
) -> Vec<(K, Option<Verdict<K>>)>
where
    K: Ord + Clone,
    S: Spec,
{
    judge_keys(spec, history, options, true)
}

fn judge_keys<K, S>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    options: &Options,
    stops_at_violation: bool,
) -> Vec<(K, Option<Verdict<K>>)>
where
    K: Ord + Clone,
    S: Spec,
{
    let key = |ids: &[OpId]| &history.operations()[ids[0].0 as usize].key;
    let mut waiting = split(history);
    let mut verdicts: OrderedMap<_, _> = waiting.iter().map(|ids| (key(ids), None)).collect();
    // Stable: of keys with equally many operations, the first comes first.
    waiting.compact_sort_by_key(Vec::len);
    let mut budget = Budget::of(options.budget_nodes);
    // The first slice is empty: it decides the keys that need no search.
    let mut slice = 0;
    let mut open: Vec<KeyCheck<'_, K>> = Vec::new();
    let mut checks: Box<dyn Iterator<Item = KeyCheck<'_, K>>> =
        Box::new(waiting.into_iter().map(|ids| KeyCheck::new(spec, history, key(&ids), ids)));
    loop {
        for mut check in checks {
            let verdict = match check.resume(&mut budget, slice) {
                Progress::Legal if options.witness => Verdict::Linearizable(vec![check.witness()]),
                Progress::Legal => Verdict::Linearizable(Vec::new()),
                Progress::Illegal => check.violation(spec, history, options),
                Progress::OutOfNodes => {
                    open.push(check);
                    continue;
                }
            };
            let ends = stops_at_violation && verdict.violation().is_some();
            verdicts.insert(check.key, Some(verdict));
            if ends {
                return named(verdicts);
            }
        }
        if open.is_empty() || budget.left() == 0 {
            break;
        }
        slice = (slice * 4).max(SMALLEST_SLICE);
        checks = Box::new(std::mem::take(&mut open).into_iter());
    }
    verdicts.extend(open.iter().map(|check| (check.key, Some(Verdict::Undecided(vec![check.key.clone()])))));
    named(verdicts)
}

fn named<K: Clone, V>(by_key: OrderedMap<&K, V>) -> Vec<(K, V)> {
    by_key.into_iter().map(|(key, value)| (key.clone(), value)).collect()
}

/// A legal order of the operations at `key` before event `end`. Operations that had not returned count as unknown. `None` if
/// there is no order or the budget is too small.
pub(crate) fn order_before<K, S>(
    spec: &S,
    history: &History<K, S::Input, S::Output>,
    key: &K,
    end: u32,
    options: &Options,
) -> Option<Vec<OpId>>
where
    K: Ord,
    S: Spec,
{
    let last = end.checked_sub(1)?;
    let operations = history.operations().iter().enumerate().filter(|(_, op)| op.key == *key);
    let mut ops: Vec<_> = operations
        .filter_map(|(at, op)| CaseOp::of(OpId(at as u32), op))
        .filter_map(|op| op.until(last))
        .collect();
    let mut search = decide(spec, &mut ops);
    let is_legal = search.run(options.budget_nodes) == Progress::Legal;
    is_legal.then(|| search.order().iter().map(|op| ops[*op as usize].id).collect())
}

/// The operations of each key, keys in order, operations in the order of their invocations. O(n log n).
fn split<K: Ord, I, O>(history: &History<K, I, O>) -> Vec<Vec<OpId>> {
    let operations = history.operations();
    let key = |id: &OpId| &operations[id.0 as usize].key;
    let mut ids: Vec<OpId> = (0..operations.len() as u32).map(OpId).collect();
    // Stable: ids of a key stay in order.
    ids.compact_sort_by(|a, b| key(a).cmp(key(b)));
    ids.chunk_by(|a, b| key(a) == key(b)).map(<[OpId]>::to_vec).collect()
}

/// The check of one key.
struct KeyCheck<'h, K> {
    key: &'h K,
    /// All operations of the key.
    ids: Vec<OpId>,
    /// The operations of the search, by position.
    kept: Vec<OpId>,
    search: Box<dyn Search + 'h>,
}

impl<'h, K: Ord + Clone> KeyCheck<'h, K> {
    fn new<S: Spec>(
        spec: &'h S,
        history: &'h History<K, S::Input, S::Output>,
        key: &'h K,
        ids: Vec<OpId>,
    ) -> Self {
        let mut ops = case_of(history, &ids);
        let search = decide(spec, &mut ops);
        KeyCheck { key, ids, kept: ops.iter().map(|op| op.id).collect(), search }
    }

    fn resume(&mut self, budget: &mut Budget, slice: u64) -> Progress {
        let before = self.search.nodes();
        let progress = self.search.run(slice.min(budget.left()));
        budget.spend(self.search.nodes() - before);
        progress
    }

    fn witness(&self) -> Witness<K> {
        let order = self.search.order().iter().map(|op| self.kept[*op as usize]).collect();
        Witness { key: self.key.clone(), order }
    }

    fn violation<S: Spec>(
        &self,
        spec: &S,
        history: &History<K, S::Input, S::Output>,
        options: &Options,
    ) -> Verdict<K> {
        let mut budget = Budget::of(options.evidence_nodes);
        let ops = case_of(history, &self.ids);
        let evidence = find_evidence(spec, &ops, &*self.search, &self.kept, &mut budget);
        let mut violation = Violation {
            key: self.key.clone(),
            last: evidence.last,
            last_event: evidence.last_event,
            operations: evidence.operations,
            culprits: evidence.culprits,
            reason: evidence.reason,
            explanation: String::new(),
        };
        violation.explanation = explain(spec, history, &violation, Wording::default());
        Verdict::Violation(Box::new(violation))
    }
}

fn case_of<'h, K, I, O>(history: &'h History<K, I, O>, ids: &[OpId]) -> Vec<CaseOp<'h, I, O>> {
    let operations = history.operations();
    ids.iter().filter_map(|id| CaseOp::of(*id, &operations[id.0 as usize])).collect()
}

/// Chooses the algorithm for a case, and removes operations that cannot matter: ranks if possible, else a search.
pub(crate) fn decide<'s, 'h: 's, S: Spec>(
    spec: &'s S,
    ops: &mut Vec<CaseOp<'h, S::Input, S::Output>>,
) -> Box<dyn Search + 's> {
    if let Some(ranked) = ranks::judge(spec, ops) {
        return Box::new(ranked);
    }
    prepare(spec, ops);
    let schedule = Schedule::new(ops);
    let machine = spec.compile(ops.iter().map(|op| op.call).collect());
    search(schedule, machine)
}
