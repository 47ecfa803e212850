//! Compares the checker with a search through all executions, and with databases whose level is known.

use std::collections::BTreeSet;

use test_support::{quick_or_full, seeds_or};
use transactions::{Initial, Level, MicroOp, Order, Outcome, Transaction, Value, check};

use crate::database::{Engine, Random, Workload, run};
use crate::scenes::check_from;

const ENGINES: [Engine; 4] = [Engine::Serial, Engine::Snapshot, Engine::StaleSnapshot, Engine::Committed];

/// The contents of a register that no transaction writes.
const UNWRITTEN: [Option<Value>; 3] = [None, Some(-1), Some(-2)];

fn written(txn: &Transaction, steps: usize, of: i64) -> impl Iterator<Item = Value> {
    txn.ops[..steps].iter().filter_map(move |op| match *op {
        MicroOp::Append { key, value } | MicroOp::Write { key, value } if key == of => Some(value),
        _ => None,
    })
}

fn writes(txn: &Transaction, key: i64) -> bool {
    written(txn, txn.ops.len(), key).next().is_some()
}

/// Whether a step has the right result on the state after the transactions `before`.
fn is_right(txn: &Transaction, step: usize, before: &[&Transaction]) -> bool {
    let key = txn.ops[step].key();
    let values =
        before.iter().flat_map(|txn| written(txn, txn.ops.len(), key)).chain(written(txn, step, key));
    match &txn.ops[step] {
        _ if txn.outcome != Outcome::Ok => true,
        MicroOp::ReadList { list, .. } => values.eq(list.iter().copied()),
        MicroOp::Read { value, .. } => values.last() == *value,
        _ => true,
    }
}

fn must_precede(level: Level, a: &Transaction, b: &Transaction) -> bool {
    let in_time = a.outcome == Outcome::Ok && a.completed < b.invoked;
    in_time && (level.order() == Order::Realtime || level.order() == Order::Process && a.process == b.process)
}

/// Whether `txn` may commit after `before`, by the operational definition of the level.
fn may_commit(level: Level, txn: &Transaction, before: &[&Transaction]) -> bool {
    let mut steps = 0..txn.ops.len();
    if level == Level::ReadCommitted {
        return steps.all(|step| match written(txn, step, txn.ops[step].key()).next() {
            Some(_) => is_right(txn, step, before),
            None => (0..=before.len()).any(|seen| is_right(txn, step, &before[..seen])),
        });
    }
    let oldest = if level.name().contains("snapshot") { 0 } else { before.len() };
    (oldest..=before.len()).any(|seen| {
        let conflicts = |other| txn.ops.iter().any(|op| writes(txn, op.key()) && writes(other, op.key()));
        steps.clone().all(|step| is_right(txn, step, &before[..seen]))
            && !before[seen..].iter().any(|other| conflicts(other) || must_precede(level, other, txn))
    })
}

/// Tries every order of commits, with every subset of the transactions whose outcome is unknown.
fn has_execution<'a>(level: Level, done: &mut Vec<&'a Transaction>, rest: &[&'a Transaction]) -> bool {
    rest.iter().all(|txn| txn.outcome != Outcome::Ok)
        || (0..rest.len()).any(|at| {
            let txn = rest[at];
            if txn.outcome == Outcome::Fail
                || rest.iter().any(|other| must_precede(level, other, txn))
                || !may_commit(level, txn, done)
            {
                return false;
            }
            done.push(txn);
            let found = has_execution(level, done, &[&rest[..at], &rest[at + 1..]].concat());
            done.pop();
            found
        })
}

/// Changes one outcome or one read.
fn damage(history: &mut [Transaction], random: &mut Random) {
    let at = random.below(history.len());
    let step = random.below(history[at].ops.len());
    let key = history[at].ops[step].key();
    let values: Vec<Value> = history.iter().flat_map(|txn| written(txn, txn.ops.len(), key)).collect();
    let other = values.get(random.below(values.len() + 1)).copied();
    match &mut history[at].ops[step] {
        MicroOp::Read { value, .. } => *value = other.or(UNWRITTEN[random.below(3)]),
        MicroOp::ReadList { list, .. } => match random.below(4) {
            0 => list.truncate(random.below(list.len() + 1)),
            1 => list.push(other.unwrap_or(-1)),
            2 if !list.is_empty() => drop(list.remove(random.below(list.len()))),
            _ => list.reverse(),
        },
        _ => history[at].outcome = [Outcome::Fail, Outcome::Info][random.below(2)],
    }
}

/// Whether the registers can begin with values that `initial` allows, so that the history has an execution.
fn is_legal(level: Level, history: &[Transaction], initial: Initial, keys: i64) -> bool {
    let Some(key) = (keys > 0).then(|| keys - 1) else {
        return has_execution(level, &mut Vec::new(), &history.iter().collect::<Vec<_>>());
    };
    let firsts = match initial {
        Initial::Nothing => vec![None],
        Initial::Value(value) => vec![Some(value)],
        Initial::Unknown => UNWRITTEN.to_vec(),
    };
    firsts.into_iter().any(|first| {
        let mut history = history.to_vec();
        exchange_with_nothing(&mut history, key, first);
        is_legal(level, &history, initial, key)
    })
}

/// Reads of `other` become reads of nothing, and the reverse.
fn exchange_with_nothing(history: &mut [Transaction], of: i64, other: Option<Value>) {
    for op in history.iter_mut().flat_map(|txn| &mut txn.ops) {
        match op {
            MicroOp::Read { key, value } if *key == of && *value == other => *value = None,
            MicroOp::Read { key, value: value @ None } if *key == of => *value = other,
            _ => {}
        }
    }
}

fn compare(seeds: u64) {
    let mut names = BTreeSet::new();
    for seed in 0..seeds {
        let random = &mut Random::new(seed);
        let workload = Workload {
            engine: ENGINES[random.below(4)],
            lists: seed % 2 == 0,
            transactions: 2 + random.below(6),
            processes: 1 + random.below(4),
            keys: 1 + random.below(3),
            writes_per_key: 100,
            faults_percent: 10,
        };
        let (mut history, keys) = (run(workload, random), workload.keys as i64);
        let initials = [Initial::Nothing, Initial::Value(-1), Initial::Unknown];
        let initial = if workload.lists { Initial::Nothing } else { initials[random.below(3)] };
        for key in 0..keys {
            match initial {
                Initial::Nothing => {}
                Initial::Value(value) => exchange_with_nothing(&mut history, key, Some(value)),
                Initial::Unknown => exchange_with_nothing(&mut history, key, UNWRITTEN[random.below(3)]),
            }
        }
        (0..random.below(3)).for_each(|_| damage(&mut history, random));

        let check = |level| check_from(&history, level, initial).unwrap();
        let mut is_committed = false;
        for &level in Level::ALL.iter().skip(1) {
            let (report, is_valid) = (check(level), is_legal(level, &history, initial, keys));
            let verdict = (report.is_valid(), report.anomalies.is_empty());
            assert_eq!(verdict, (is_valid, is_valid), "seed {seed}, {initial:?}: {report}\n{history:#?}");
            for anomaly in &report.anomalies {
                let distinct: BTreeSet<_> = anomaly.transactions.iter().collect();
                assert_eq!(distinct.len(), anomaly.transactions.len(), "seed {seed}: {report}");
                names.insert(anomaly.name());
            }
            is_committed |= is_valid;
        }
        assert!(!is_committed || check(Level::ReadUncommitted).is_valid(), "seed {seed}");
    }
    assert!(names.len() >= 17 && names.contains("no-version-order"), "too few kinds occurred: {names:?}");
}

#[test]
fn verdicts_agree_with_brute_force() {
    compare(quick_or_full(1_000, 3_000));
}

#[test]
#[ignore = "takes minutes"]
fn many_more_verdicts_agree_with_brute_force() {
    compare(seeds_or(500_000));
}

#[test]
fn a_database_passes_its_own_level_and_fails_stronger_ones() {
    use Level::*;
    let snapshot = [ReadUncommitted, ReadCommitted, SnapshotIsolation];
    let strong = [&snapshot[..], &[StrongSessionSnapshotIsolation, StrongSnapshotIsolation]].concat();
    for (engine, passes) in ENGINES.into_iter().zip([Level::ALL, &strong, &snapshot, &snapshot[..2]]) {
        for (lists, writes_per_key) in [(true, 8), (true, 200), (false, 8), (false, 200)] {
            let (transactions, processes, keys, faults_percent) = (1_000, 6, 5, 5);
            let workload =
                Workload { engine, lists, transactions, processes, keys, writes_per_key, faults_percent };
            let history = run(workload, &mut Random::new(1));
            for &level in Level::ALL {
                let report = check(&history, level).unwrap();
                assert!(!report.is_undecided(), "{workload:?}: {report}");
                assert_eq!(report.is_valid(), passes.contains(&level), "{workload:?}: {report}");
            }
        }
    }
}

/// The length of the shortest G-single, from the distances between all pairs. The last transaction reads all keys.
fn shortest_g_single(history: &[Transaction]) -> Option<usize> {
    let count = history.len();
    let writer = |value: Value| value as usize / 4;
    let lists = |txn: usize| {
        history[txn].ops.iter().filter_map(|op| match op {
            MicroOp::ReadList { key, list } => Some((*key as usize, list)),
            _ => None,
        })
    };
    let orders: Vec<_> = lists(count - 1).map(|(_, list)| list).collect();
    let (mut distance, mut seen, mut missed) = (vec![vec![count; count]; count], Vec::new(), Vec::new());
    for pair in orders.iter().flat_map(|order| order.windows(2)) {
        distance[writer(pair[0])][writer(pair[1])] = 1;
    }
    for txn in 0..count {
        for (key, list) in lists(txn).filter(|(_, list)| list.last().is_none_or(|&last| writer(last) != txn))
        {
            seen.extend(list.last().map(|&last| (writer(last), txn)));
            missed.extend(orders[key].get(list.len()).map(|&next| (txn, writer(next))));
        }
    }
    seen.into_iter().for_each(|(from, to)| distance[from][to] = 1);
    for via in 0..count {
        for (from, to) in (0..count * count).map(|pair| (pair / count, pair % count)) {
            distance[from][to] = distance[from][to].min(distance[from][via] + distance[via][to]);
        }
    }
    let lengths = missed.iter().filter(|(from, to)| from != to).map(|&(from, to)| distance[to][from] + 1);
    lengths.filter(|&length| length <= count).min()
}

#[test]
fn the_reported_cycle_is_the_shortest() {
    let mut lengths = BTreeSet::new();
    for seed in 0..200 {
        let (engine, keys, writes_per_key) = (Engine::Committed, 10, 100);
        let workload = Workload {
            engine,
            lists: true,
            transactions: 20,
            processes: 8,
            keys,
            writes_per_key,
            faults_percent: 0,
        };
        let mut history = run(workload, &mut Random::new(seed));
        // Appends that nobody read come last, in any order.
        let final_read = |key: i64| {
            let reads = history.iter().flat_map(|txn| &txn.ops).filter_map(|op| match op {
                MicroOp::ReadList { key: read, list } if *read == key => Some(list.clone()),
                _ => None,
            });
            let mut list = reads.max_by_key(Vec::len).unwrap_or_default();
            let all = history.iter().flat_map(|txn| written(txn, txn.ops.len(), key));
            list.extend(all.filter(|value| !list.contains(value)).collect::<Vec<_>>());
            MicroOp::ReadList { key, list }
        };
        history.push(Transaction::new(0, Outcome::Ok, 0, 0, (0..keys as i64).map(final_read).collect()));
        if !check(&history, Level::ReadCommitted).unwrap().is_valid() {
            continue;
        }
        let report = check(&history, Level::Serializable).unwrap();
        let cycle = report.anomalies.iter().find(|anomaly| anomaly.name() == "G-single");
        let length = cycle.map(|cycle| cycle.transactions.len());
        assert_eq!(length, shortest_g_single(&history), "seed {seed}: {report}");
        lengths.insert(length);
    }
    assert!(lengths.len() >= 4, "{lengths:?}");
}
