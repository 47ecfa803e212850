//! Transactions on registers: initial values, the order of writes, long forks, and clients with names.

use histories::read::{Format, events};
use histories::{Event, Level, Model, Options};

use crate::common::{history, outcome};

/// Transactions that run one after the other, separated by `;`: the process, then steps such as `rx0`, `rx_` and `wx1`. One that
/// begins with `!` fails.
fn transactions(text: &str) -> Vec<Event> {
    let transaction = |text: &str| {
        let (process, steps) = text.trim().split_once(' ').unwrap();
        let list = |is_result: bool| {
            let step = |step: &str| {
                let is_known = step.starts_with('w') || is_result && !step.ends_with('_');
                format!(
                    r#"["{}","{}",{}]"#,
                    &step[..1],
                    &step[1..2],
                    if is_known { &step[2..] } else { "null" }
                )
            };
            format!("[{}]", steps.split(' ').map(step).collect::<Vec<_>>().join(","))
        };
        match process.strip_prefix('!') {
            Some(process) => format!("{process} invoke txn {}; {process} fail txn;", list(false)),
            None => format!("{process} do txn {} {};", list(false), list(true)),
        }
    };
    history(&text.split(';').map(transaction).collect::<String>())
}

#[test]
fn rows_that_start_at_zero_are_judged() {
    for (expected, text) in [
        ("lost-update", "0 rx0 wx1; 1 rx0 wx2; 0 rx2"),
        ("G-single", "0 wx1 wy1; 1 rx1 ry0"),
        ("garbage-read", "0 rx0; 0 rx7"),
        ("valid", "0 rx0 wx1; 1 rx1 ry0 wx2; 0 rx2"),
    ] {
        let options = Options::default().level(Level::SnapshotIsolation);
        for options in [options.clone().initial(0), options.unrecorded_writes(true)] {
            assert_eq!(outcome(Model::RwRegister, &transactions(text), &options), expected, "{text}");
        }
    }
}

#[test]
fn the_order_of_writes_is_searched_within_the_budget() {
    let crossed = transactions("0 wx1 wy2; 1 wx2 wy1; 0 rx2; 1 ry2");
    let at = |level| Options::default().level(level);
    for (expected, options) in [
        ("valid", at(Level::Serializable)),
        ("no-version-order", at(Level::StrongSessionSerializable)),
        ("undecided", at(Level::StrongSessionSerializable).budget(0)),
    ] {
        assert_eq!(outcome(Model::RwRegister, &crossed, &options), expected);
    }
}

#[test]
fn a_long_fork_is_about_committed_writes_of_others() {
    for (expected, text) in [
        ("long-fork", "0 wx1; 1 wy1; 2 rx1 ry_; 3 rx_ ry1"),
        ("aborted-read", "!0 wx1; 2 rx1 ry_; 3 rx1 ry_"),
        ("valid", "!0 wx1; 0 wx1; 2 rx1 ry_; 3 rx1 ry_"),
        // Write skew, which snapshot isolation allows.
        ("valid", "0 wx1 rx1 ry_; 1 wy1 ry1 rx_; 2 rx1 ry1; 2 rx1 ry1"),
        ("undecided", "0 rx1 ry_; 1 ra_ rb1"),
    ] {
        assert_eq!(outcome(Model::LongFork, &transactions(text), &Options::default()), expected, "{text}");
    }
}

#[test]
fn a_client_that_is_named_by_a_keyword_is_not_skipped() {
    let log = "0 :invoke :write 1\n0 :ok :write 1\n:nemesis :invoke :start nil\n:clock :info :bump 5\n\
        :reader :invoke :read nil\n:reader :info :read nil\n:reader :invoke :read nil\n:reader :ok :read 2";
    let each = |form: fn([&str; 4]) -> String| {
        log.lines()
            .map(|line| form(line.split(' ').collect::<Vec<_>>().try_into().unwrap()))
            .collect::<String>()
    };
    let edn = each(|[process, kind, f, value]| {
        format!("{{:process {process} :type {kind} :f {f} :value {value}}}")
    });
    let json = each(|[process, kind, f, value]| {
        format!(
            r#"{{"process":"{process}","type":"{kind}","f":"{f}","value":{}}}"#,
            value.replace("nil", "null")
        )
    });
    for text in [log, &edn, &json] {
        let events = events(text, Format::guess(text)).unwrap();
        assert_eq!(outcome(Model::Register, &events, &Options::default()), "not-linearizable", "{text}");
    }
}
