//! Each anomaly at each level, its explanation, and histories that cannot be judged.

use transactions::Level::{self, *};
use transactions::{
    Initial, InvalidHistory, MicroOp, Names, Outcome, Report, Settings, Transaction, check, check_with_names,
    check_with_settings,
};

/// Parses transactions separated by `;`. `x+1` appends, `x:1,2` reads a list, `x=1` writes and `x?1` reads a register.
/// They are concurrent and committed unless they have `@invoked-completed`, `#process`, `fail` or `info`.
pub fn history(text: &str) -> Vec<Transaction> {
    let transaction = |(process, text): (u64, &str)| {
        let mut txn = Transaction::new(process, Outcome::Ok, 0, 100, Vec::new());
        for word in text.split_whitespace() {
            let (key, rest) = (i64::from(word.as_bytes()[0]), &word[2..]);
            match word.as_bytes() {
                b"fail" => txn.outcome = Outcome::Fail,
                b"info" => txn.outcome = Outcome::Info,
                [b'#', ..] => txn.process = word[1..].parse().unwrap(),
                [b'@', ..] => {
                    let (invoked, completed) = word[1..].split_once('-').unwrap();
                    (txn.invoked, txn.completed) = (invoked.parse().unwrap(), completed.parse().unwrap());
                }
                [_, b'+', ..] => txn.ops.push(MicroOp::Append { key, value: rest.parse().unwrap() }),
                [_, b'=', ..] => txn.ops.push(MicroOp::Write { key, value: rest.parse().unwrap() }),
                [_, b'?', ..] => txn.ops.push(MicroOp::Read { key, value: rest.parse().ok() }),
                _ => {
                    let list = rest.split_terminator(',').map(|value| value.parse().unwrap()).collect();
                    txn.ops.push(MicroOp::ReadList { key, list });
                }
            }
        }
        txn
    };
    (100..).zip(text.split(';')).map(transaction).collect()
}

pub struct Letters;

impl Names for Letters {
    fn key(&self, key: i64) -> String {
        char::from(key as u8).to_string()
    }
}

pub fn check_from(history: &[Transaction], level: Level, initial: Initial) -> Result<Report, InvalidHistory> {
    check_with_settings(history, level, &Letters, Settings { initial, ..Settings::default() })
}

fn explain(text: &str, level: Level) -> String {
    match check_with_names(&history(text), level, &Letters) {
        Ok(report) => report.to_string(),
        Err(error) => format!("error: {error}"),
    }
}

/// The levels that forbid all that this one does.
fn at_least(level: Level) -> Vec<Level> {
    let next: &[Level] = match level {
        ReadUncommitted => &[ReadCommitted],
        ReadCommitted => &[SnapshotIsolation],
        SnapshotIsolation => &[RepeatableRead, StrongSessionSnapshotIsolation],
        StrongSessionSnapshotIsolation => &[StrongSnapshotIsolation, StrongSessionSerializable],
        RepeatableRead => &[Serializable],
        Serializable => &[StrongSessionSerializable],
        StrongSnapshotIsolation | StrongSessionSerializable => &[StrictSerializable],
        _ => &[],
    };
    next.iter().flat_map(|&next| at_least(next)).chain([level]).collect()
}

#[test]
fn each_anomaly_is_reported_at_exactly_the_levels_that_forbid_it() {
    let (session, strong) = (StrongSessionSnapshotIsolation, StrongSnapshotIsolation);
    let scenes: &[(&str, Level, &[usize], &str)] = &[
        ("garbage-read", ReadUncommitted, &[1], "x+1; x:1,9"),
        ("garbage-read", ReadUncommitted, &[1], "x=1; x?9"),
        ("duplicate-elements", ReadUncommitted, &[0, 1], "x+1; x:1,1"),
        ("future-read", ReadUncommitted, &[0], "x:1 x+1"),
        ("future-read", ReadUncommitted, &[0], "x?1 x=1"),
        ("G0", ReadUncommitted, &[0, 1], "x+1 y+1; x+2 y+2; x:1,2 y:2,1"),
        ("G0", ReadUncommitted, &[0, 1], "x+1 x+3; x+2; x:1,2,3"),
        ("G1a", ReadCommitted, &[0, 2], "x+1 fail; x+2; x:1,2"),
        ("G1a", ReadCommitted, &[0, 1], "x=1 fail; x?1"),
        ("G1b", ReadCommitted, &[0, 1], "x+1 x+2; x:1"),
        ("G1b", ReadCommitted, &[0, 1], "x=1 x=2 info; x?1"),
        ("G1c", ReadCommitted, &[0, 1], "x+1 y:1; y+1 x:1"),
        ("G1c", ReadCommitted, &[0, 1], "x=1 y?1; y=1 x?1"),
        ("incompatible-order", ReadCommitted, &[3, 2], "x+1; x+2; x:1,2; x:2"),
        ("incompatible-order", ReadCommitted, &[0, 1], "x+1 x+2; x:2"),
        ("internal", ReadCommitted, &[0], "x+1 x:"),
        ("internal", ReadCommitted, &[0], "x=1 x?2; x=2"),
        ("internal", SnapshotIsolation, &[0], "x: x:1; x+1"),
        ("internal", SnapshotIsolation, &[0], "x: x+2 x:1,2; x+1"),
        ("internal", SnapshotIsolation, &[0], "x?1 x?2; x=1; x=2"),
        ("lost-update", SnapshotIsolation, &[0, 1], "x: x+1; x: x+2"),
        ("lost-update", SnapshotIsolation, &[1, 2], "x=1; x?1 x=2; x?1 x=3"),
        ("G-single", SnapshotIsolation, &[0, 1], "x+1 y+1; x: y:1"),
        ("G-single", SnapshotIsolation, &[0, 1], "x+1 y+1 info; x: y:1"),
        ("G-single", SnapshotIsolation, &[1, 2], "x=1; x?1 x=2 y=1; x?1 y?1"),
        ("G-nonadjacent", SnapshotIsolation, &[0, 2, 1, 3], "x+1; y+1; x:1 y:; x: y:1"),
        ("G-nonadjacent", SnapshotIsolation, &[0, 2, 1, 3], "x=1; y=1; x?1 y?; x? y?1"),
        ("G2-item", RepeatableRead, &[0, 1], "x: y+1; y: x+1"),
        ("G2-item", RepeatableRead, &[0, 1], "x? y=1; y? x=1"),
        // The read-only anomaly of Fekete, O'Neil and O'Neil.
        ("G2-item", RepeatableRead, &[0, 1, 2], "x: y: x+1; y+1; x: y:1"),
        // Each order of the writes to x makes one read stale.
        ("no-version-order", SnapshotIsolation, &[0, 1, 2, 3], "x=1 a=1; x=2 b=1; x?1 b?1; x?2 a?1"),
        ("G0-process", session, &[0, 1], "#1 @0-1 x+1; #1 @2-3 x+2; x:2,1"),
        ("G1c-process", session, &[0, 1], "#1 @0-1 x:1; #1 @2-3 x+1 info"),
        ("G-single-process", session, &[0, 2], "#1 @0-1 x+1; #1 @1-1 y+1; #1 @1-2 x:"),
        (
            "no-version-order",
            session,
            &[0, 1, 2, 3],
            "#1 @0-1 x=1 y=2; #2 @0-1 x=2 y=1; #1 @2-3 x?2; #2 @2-3 y?2",
        ),
        ("G-single-process", session, &[1, 2], "#1 @0-1 x=1; #1 @2-3 x=2; #1 @4-5 x?1"),
        ("G-nonadjacent-process", session, &[0, 1, 2, 3], "#1 @0-3 x+1; #1 @3-5 y:; #2 @0-3 y+1; #2 @3-5 x:"),
        ("G2-item-process", StrongSessionSerializable, &[0, 1, 2], "#1 @0-1 x+1; #1 @2-3 y:; y+1 x:"),
        ("G0-realtime", strong, &[0, 1], "@0-1 x+1; @2-3 x+2; x:2,1"),
        ("G1c-realtime", strong, &[0, 1], "@0-1 x?1; @2-3 x=1"),
        ("G-single-realtime", strong, &[0, 1], "@0-1 x+1; @2-3 x:"),
        ("G-single-realtime", strong, &[1, 2], "@0-1 x=1; @2-3 x=2; @4-5 x?1"),
        ("no-version-order", strong, &[0, 1, 2, 3], "@0-1 x=1 y=2; @0-1 x=2 y=1; @2-3 x?2; @2-3 y?2"),
        ("G-nonadjacent-realtime", strong, &[0, 1, 2, 3], "@0-1 x+1; @2-3 y:; y+1; y:1 x:"),
        ("G2-item-realtime", StrictSerializable, &[0, 1, 2], "@0-1 x+1; @2-3 y:; y+1 x:"),
    ];
    for &(name, weakest, transactions, text) in scenes {
        for &level in Level::ALL {
            let report = check(&history(text), level).unwrap();
            if !at_least(weakest).contains(&level) {
                assert!(report.is_valid(), "{text}: {report}");
                continue;
            }
            let is_realtime = at_least(strong).contains(&level);
            let name = if is_realtime { name.replace("-process", "-realtime") } else { name.to_owned() };
            let anomaly = report.anomalies.iter().find(|anomaly| anomaly.name() == name);
            assert_eq!(
                anomaly.map(|a| &a.transactions[..]),
                Some(transactions),
                "{name} in {text}: {report}"
            );
        }
    }
}

#[test]
fn valid_histories_pass_at_every_level() {
    for text in [
        "",
        // An unknown outcome may be a failure, a commit, or a commit long after the client gave up.
        "@0-1 x+1 info; @2-3 x:",
        "@0-1 x+1 info; @2-3 x:1",
        "#1 @0-1 x+1 info; #1 @2-3 x+2; #1 @4-5 x:2; #1 @6-7 x:2,1",
        "#1 @0-1 x=1 info; #1 @2-3 x=2; #1 @4-5 x?2; #1 @6-7 x?1",
        // Only committed reads count.
        "x:7 fail; x:8 info",
        "x+1 fail; x+1; x:1",
        "@0-1 x+1; @1-2 x:",
        "x? x+1 x:1",
        // A reader among many appends that nobody read does not miss its own.
        "x+1; x+2; x+3; x+4; x+5; x+6; x: x+7; x+8; x+9; x+10; x+11; x+12; x+13",
        "x=1; x=2; x=3; x=4; x=5; x=6; x? x=7; x=8; x=9; x=10; x=11; x=12; x=13",
    ] {
        for &level in Level::ALL {
            assert_eq!(explain(text, level), format!("no anomaly that {level} forbids"), "{text}");
        }
    }
}

#[test]
fn a_read_misses_each_of_many_appends_that_nobody_read() {
    for count in 1..20 {
        for late in 0..count {
            let appends = (0..count).map(|at| format!("x+{at} {};", if at == late { "y+1" } else { "" }));
            let report =
                check(&history(&(appends.collect::<String>() + "x: y:1")), SnapshotIsolation).unwrap();
            assert_eq!(report.anomalies[0].transactions, [late, count]);
        }
    }
}

#[test]
fn a_long_cycle_needs_no_deep_stack() {
    let count = 20_000;
    let link = |key: i64| {
        let ops =
            vec![MicroOp::Write { key, value: 1 }, MicroOp::Read { key: (key + 1) % count, value: Some(1) }];
        Transaction::new(0, Outcome::Ok, 0, 0, ops)
    };
    let report = check(&(0..count).map(link).collect::<Vec<_>>(), ReadCommitted).unwrap();
    assert_eq!(
        (report.anomalies[0].name().as_str(), report.anomalies[0].transactions.len()),
        ("G1c", 20_000)
    );
}

#[test]
fn explanations_and_errors_are_those_in_the_file() {
    let scenes = [
        ("x+1 y+1; x+2 y+2; x:1,2 y:2", ReadCommitted),
        ("x+1 y+1; x: y:1; a: b+1; b: a+1", Serializable),
        ("x=1; x?1 x=2 y=1; x?1 y?1", SnapshotIsolation),
        ("@0-1 x=1; @2-3 x=2; @4-5 x?1", StrictSerializable),
        ("#1 @0-1 x=1; #1 @2-3 x=2; #1 @4-5 x?1", StrongSessionSerializable),
        ("x+1 fail; x:1; y+1 y+2; y:1; z+1; z:1,1; a:9; b:1 b+1", ReadCommitted),
        ("x+1; x+2; x:1,2; x:2; y+1 y:", ReadCommitted),
        ("x? x=1; x? x=2; y?1 y?2; y=1; y=2", SnapshotIsolation),
        ("x:1,2,3,4,5,6,7,8,9,10,11", ReadUncommitted),
        ("#1 @0-1 x=1 y=2; #2 @0-1 x=2 y=1; #1 @2-3 x?2; #2 @2-3 y?2", StrongSessionSerializable),
        ("x+1 a: b+1; x+2 b: a+1", SnapshotIsolation),
        ("x+1; x+1 info", Serializable),
        ("x+1; x=2", Serializable),
        ("@2-1 x+1", StrictSerializable),
        ("#1 @0-2 x+1; #1 @1-3 x+2", StrongSessionSerializable),
    ];
    let text = scenes.map(|(text, level)| format!("> {text}\n{}\n", explain(text, level))).join("\n");
    assert!(text == include_str!("explanations.txt"), "explanations.txt should be:\n{text}");
}

#[test]
fn levels_parse_as_they_are_displayed_and_as_sql_spells_them() {
    for &level in Level::ALL {
        assert_eq!(level.to_string().parse(), Ok(level));
    }
    assert_eq!("READ COMMITTED".parse(), Ok(ReadCommitted));
    assert_eq!("strong-serializable".parse(), Ok(StrictSerializable));
    let error = "linear".parse::<Level>().unwrap_err().to_string();
    assert!(
        error.starts_with("unknown isolation level `linear`: expected one of read-uncommitted, "),
        "{error}"
    );
}
