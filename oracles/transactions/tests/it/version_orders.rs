//! Initial values, and the search for an order of the writes.

use test_support::seeds_or;
use transactions::Level::{self, *};
use transactions::{Initial, MicroOp, Outcome, Settings, Transaction, check, check_with_settings};

use crate::database::Random;
use crate::scenes::{Letters, check_from, history};

/// The name of the first anomaly, `valid`, or the error.
fn verdict(text: &str, level: Level, initial: Initial) -> String {
    match check_from(&history(text), level, initial) {
        Ok(report) if report.is_valid() => "valid".to_owned(),
        Ok(report) => report.anomalies[0].name(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn an_initial_value_is_the_first_version() {
    for (expected, level, text) in [
        ("lost-update", SnapshotIsolation, "x?0 x=1; x?0 x=2"),
        ("valid", ReadCommitted, "x?0 x=1; x?0 x=2"),
        ("G-single", SnapshotIsolation, "x=1 y=1; x?1 y?0"),
        ("G2-item", Serializable, "x?0 y=1; y?0 x=1"),
        ("G-single-realtime", StrictSerializable, "@0-1 x=1; @2-3 x?0"),
        ("valid", Serializable, "@0-1 x=1; @2-3 x?0"),
        ("internal", ReadCommitted, "x=1 x?0"),
        ("garbage-read", ReadUncommitted, "x?0; x?7"),
        ("garbage-read", ReadUncommitted, "x?0; x?"),
    ] {
        for initial in [Initial::Value(0), Initial::Unknown] {
            assert_eq!(verdict(text, level, initial), expected, "{text}, {initial:?}");
        }
    }
    assert_eq!(verdict("x?0 y?7 z?", Serializable, Initial::Unknown), "valid");
    assert_eq!(verdict("x?0 y?7", Serializable, Initial::Value(0)), "garbage-read");
    assert_eq!(verdict("x=0 fail; x?0", Serializable, Initial::Value(0)), "valid");
    assert!(verdict("x=0; x?0", Serializable, Initial::Value(0)).contains("its initial value"));
}

#[test]
fn transactions_that_miss_each_other_do_not_write_the_same_key() {
    for text in ["x+1 a: b+1; x+2 b: a+1", "x+1 a: b+1; x+2 b: a+1; x:", "x=1 a? b=1; x=2 b? a=1"] {
        assert_eq!(verdict(text, SnapshotIsolation, Initial::Nothing), "no-version-order", "{text}");
    }
}

#[test]
fn a_dirty_read_does_not_hide_a_cycle_of_writes() {
    let text = "x+1 y+1; x+2 y+2; x:1,2 y:2,1; x+7 x+8 x+9 fail; x:7,8,9";
    assert_eq!(verdict(text, ReadUncommitted, Initial::Nothing), "G0");
}

#[test]
fn a_search_at_its_limit_is_undecided() {
    let history = history("x=1 a=1; x=2 b=1; x?1 b?1; x?2 a?1");
    let settings = Settings { budget: 0, ..Settings::default() };
    let report = check_with_settings(&history, Serializable, &Letters, settings).unwrap();
    assert!(report.is_undecided() && !report.is_valid() && report.anomalies.is_empty(), "{report}");
    assert!(report.to_string().starts_with("undecided: "), "{report}");
}

/// For each of the two values of a key, the transactions that write and read it.
type Key = [(usize, usize); 2];

/// The history of registers, or that of lists if the first value of each key is given.
fn puzzle(transactions: usize, keys: &[Key], firsts: Option<&[usize]>) -> Vec<Transaction> {
    let mut history = vec![Transaction::new(0, Outcome::Ok, 0, 0, Vec::new()); transactions + 1];
    for (at, users) in keys.iter().enumerate() {
        let key = at as i64;
        let order = firsts.map(|firsts| [firsts[at] as i64, 1 - firsts[at] as i64]);
        for (value, &(writer, reader)) in (0..).zip(users) {
            let Some(order) = order else {
                history[writer].ops.push(MicroOp::Write { key, value });
                history[reader].ops.push(MicroOp::Read { key, value: Some(value) });
                continue;
            };
            let list = order[..if order[0] == value { 1 } else { 2 }].to_vec();
            history[writer].ops.push(MicroOp::Append { key, value });
            history[reader].ops.push(MicroOp::ReadList { key, list });
        }
        history[transactions].ops.extend(order.map(|order| MicroOp::ReadList { key, list: order.to_vec() }));
    }
    history
}

/// Tries all orders. Lists show theirs, so their check needs no search.
fn has_order(level: Level, transactions: usize, keys: &[Key], firsts: &[usize]) -> bool {
    let next = |first| has_order(level, transactions, keys, &[firsts, &[first]].concat());
    check(&puzzle(transactions, &keys[..firsts.len()], Some(firsts)), level).unwrap().is_valid()
        && (firsts.len() == keys.len() || next(0) || next(1))
}

/// Histories of databases need few guesses. These have no times, and as many keys as make the verdict a close one.
fn compare_puzzles(seeds: u64) {
    let (mut valid, mut most_cases) = (0, 0);
    for seed in 0..seeds {
        let random = &mut Random::new(seed);
        let (level, half) = ([Serializable, SnapshotIsolation][seed as usize % 2], 4 + random.below(3));
        let users = |random: &mut Random| {
            let (writer, reader) = (random.below(half), half + random.below(half));
            let [other_writer, other_reader] =
                [writer, reader].map(|txn| (txn + 1 + random.below(half - 1)) % half);
            [(writer, reader), (other_writer, half + other_reader)]
        };
        let keys: Vec<Key> = (0..half + random.below(half)).map(|_| users(random)).collect();
        let report = check(&puzzle(2 * half, &keys, None), level).unwrap();
        let is_valid = has_order(level, 2 * half, &keys, &[]);
        assert_eq!(
            (report.is_valid(), report.anomalies.is_empty()),
            (is_valid, is_valid),
            "seed {seed}: {report}"
        );
        valid += u64::from(is_valid);
        most_cases = most_cases.max(report.to_string().matches("Case ").count());
    }
    assert!((seeds / 10..seeds * 9 / 10).contains(&valid) && most_cases >= 5, "{valid}, {most_cases}");
}

#[test]
fn the_search_agrees_with_trying_all_orders() {
    compare_puzzles(300);
}

#[test]
#[ignore = "takes a minute"]
fn many_more_searches_agree_with_trying_all_orders() {
    compare_puzzles(seeds_or(50_000));
}
