//! Small histories with known verdicts.

use histories::{Level, Model, Options, check};

use crate::common::{history, outcome};

#[track_caller]
pub fn expect(model: Model, options: Options, scenes: &[(&str, &str)]) {
    for (expected, notes) in scenes {
        let events = history(notes);
        assert_eq!(
            outcome(model, &events, &options),
            *expected,
            "{notes}: {:?}",
            check(model, &events, &options)
        );
    }
}

#[test]
fn registers() {
    let scenes = [
        ("valid", "0 do write [7,1]; 1 do write [8,2]; 2 do read [7,null] [7,1]"),
        ("valid", "0 do write [7,1] [7,1]; 0 do cas [7,[1,3]]; 2 do read [7,null] [7,3.0]"),
        ("not-linearizable", "0 do write [7,1]; 0 do cas [7,[1,3]]; 2 do read [7,null] [7,1]"),
        (
            "valid",
            "0 invoke write [7,1]; 0 info write; 0 do read [7,null] [7,null]; 0 do read [7,null] [7,1]",
        ),
        ("valid", "0 do write 1; 0 do cas [1,2]; 0 do read null 2"),
        ("valid", "0 do write [1,2]; 0 do write [3,4]; 0 do read null [3,4]"),
        ("malformed", "0 do write [7,1]; 2 do read [7,null] 1"),
        ("malformed", "0 do write [7,1]; 2 do read [7,null] [8,1]"),
        ("malformed", r#"0 do write [7,1]; 2 do read [7,null] [7,"1"]"#),
        ("malformed", "0 do write 1 2"),
        ("malformed", "0 do cas 1"),
        ("malformed", "0 do add 1"),
        ("malformed", "0 ok write 1"),
        ("malformed", "0 invoke write 1; 0 invoke write 2"),
        ("malformed", "0 invoke write 1; 0 ok read 1"),
        ("undecided", "0 invoke write 1; 0 info write"),
        ("undecided", ""),
    ];
    expect(Model::CasRegister, Options::default(), &scenes);
    let lists = [
        ("valid", "0 do get null []; 0 do append 1; 0 do get null [1]"),
        ("not-linearizable", "0 do append 1; 0 do get null []"),
    ];
    expect(Model::Kv, Options::default(), &lists);
}

#[test]
fn sets() {
    let both = [
        ("valid", "0 do add 1; 1 do read null []; 0 do add 2; 1 do read null [2,1]"),
        ("lost", "0 do add 1; 0 do add 2; 1 do read null [1,2]; 1 do read null [2]"),
        ("valid", "0 do add 1; 0 invoke add 2; 0 info add; 1 do read null [1]"),
        ("valid", "0 do add 1; 0 invoke add 2; 1 do read null [1,2]"),
        ("undecided", "0 do add 1"),
        ("undecided", "0 invoke add 1; 1 invoke read; 0 ok add; 1 ok read []"),
        ("undecided", "0 invoke add 1; 0 fail add; 1 do read null []"),
        ("unexpected", "0 do add 1; 1 do read null [1,5]"),
        ("unexpected", "1 do read null [1]; 0 do add 1; 1 do read null [1]"),
        ("aborted-read", "0 invoke add 1; 0 fail add; 1 do read null [1]"),
        ("malformed", "0 do add 1; 1 do read null 1"),
        ("malformed", "0 do add 1; 1 do read null null"),
        ("malformed", r#"0 do add 1; 1 do read null ["1"]"#),
        ("valid", "0 do add [1,5]; 0 do add [2,6]; 0 do read [1,null] [1,[5]]; 0 do read [2,null] [2,[6]]"),
        ("lost", "0 do add [1,5]; 0 do add [2,6]; 0 do read [1,null] [1,[5]]; 0 do read [2,null] [2,[]]"),
        ("valid", "0 do add [1,5]; 0 do add [2,6]; 0 do read null [[1,5],[2,6]]"),
    ];
    expect(Model::Set, Options::default(), &both);
    expect(Model::SetFull, Options::default(), &both);
    let vanishes = "0 do add 1; 0 invoke add 2; 0 info add; 1 do read null [1,2]; 1 do read null [1]";
    let twice = "0 do add 1; 1 do read null [1,1]";
    let early = "0 do add 1; 1 do read null []; 0 invoke add 2; 0 info add";
    expect(
        Model::Set,
        Options::default(),
        &[("valid", vanishes), ("duplicated", twice), ("undecided", early)],
    );
    expect(Model::SetFull, Options::default(), &[("lost", vanishes), ("duplicated", twice), ("lost", early)]);
    let concurrent = "0 invoke add 1; 1 invoke read; 0 ok add; 1 ok read []; 1 do read null [1]";
    expect(
        Model::SetFull,
        Options::default().linearizable(true),
        &[("stale", both[0].1), ("valid", concurrent)],
    );
}

#[test]
fn counters() {
    let scenes = [
        ("valid", "0 do add 3; 0 invoke add 4; 0 info add; 1 do read null 3; 1 do read null 7"),
        ("read-too-low", "0 do add 3; 1 do read null 2"),
        ("read-too-high", "0 do add 3; 0 invoke add 4; 0 fail add; 1 do read null 7"),
        ("valid", "0 do add 3; 1 invoke read; 0 do add -5; 1 ok read -2"),
        ("read-too-high", "0 do add 3; 0 do add -5; 1 do read null 3"),
        ("undecided", "1 do read null 0; 0 do add 3"),
        ("malformed", "0 do add 3; 1 do read null [3]"),
        ("malformed", "0 do add 0.5"),
    ];
    expect(Model::Counter, Options::default(), &scenes);
    expect(Model::Counter, Options::default().initial(10), &[("valid", "0 do add 3; 1 do read null 13")]);
}

#[test]
fn queues() {
    let twice = "0 do enqueue 1; 1 do dequeue null 1; 1 do drain null [1]";
    let scenes = [
        (
            "valid",
            "0 do enqueue 1; 0 do enqueue 2; 1 do dequeue null 2; 1 do dequeue null null; 1 do drain null [1]",
        ),
        ("valid", twice),
        ("lost", "0 do enqueue 1; 0 do enqueue 2; 1 do drain null [2]"),
        ("lost", "0 do enqueue 1; 0 do enqueue 1; 1 do drain null [1]"),
        ("undecided", "1 invoke dequeue; 1 info dequeue; 0 do enqueue 1; 1 do drain null []"),
        ("lost", "1 invoke dequeue; 1 info dequeue; 0 do enqueue 1; 0 do enqueue 2; 1 do drain null []"),
        ("lost", "0 do enqueue 1; 1 do drain null []; 1 invoke dequeue"),
        ("undecided", "0 do enqueue 1; 1 invoke drain; 1 info drain; 1 do drain null []"),
        ("valid", "0 do enqueue 1; 1 invoke drain; 1 info drain [1]"),
        ("undecided", "1 do drain null []; 0 do enqueue 1"),
        ("unexpected", "0 do enqueue 1; 1 do dequeue null 2"),
        ("malformed", "0 do enqueue 1; 1 do dequeue null [1]"),
        ("malformed", "0 do enqueue 1; 1 do drain null 1"),
    ];
    expect(Model::TotalQueue, Options::default(), &scenes);
    expect(Model::TotalQueue, Options::default().exactly_once(true), &[("duplicated", twice), scenes[0]]);
}

#[test]
fn banks() {
    let transfer = r#"0 do transfer {"from":0,"to":1,"amount":5}"#;
    let scenes = [
        ("valid", r#"1 do read null {"0":5,"1":15}; 1 do read null [20,0]"#),
        ("wrong-total", "1 do read null [5,10]"),
        ("negative-value", "1 do read null [-5,25]"),
        ("nil-balance", "1 do read null [20,null]"),
        ("nil-balance", "1 do read null [20]"),
        ("unexpected-key", "1 do read null [10,10,0]"),
        ("undecided", transfer),
        ("malformed", "0 do transfer 5"),
        ("malformed", r#"1 do read null ["10","10"]"#),
    ];
    expect(Model::Bank, Options::default().accounts(2).total(20), &scenes);
    let differing = "1 do read null [5,10]; 1 do read null [10,10]";
    let scenes = [("valid", scenes[1].1), ("valid", scenes[2].1), ("wrong-total", differing)];
    expect(Model::Bank, Options::default().negative_balances(true), &scenes);
}

#[test]
fn explanations_and_errors_show_the_operations() {
    let events = history("0 do add 1; 3 do add 2; 1 do read null [2]");
    let verdict = check(Model::Set, &events, &Options::default()).unwrap();
    assert_eq!(
        verdict.to_string(),
        "invalid (lost): add 1 (process 0, 0.000000 s to 0.001000 s) was acknowledged, but the final read (process 1, \
         0.004000 s to 0.005000 s) lacks it. Lost 1 of 2 acknowledged elements: 1."
    );
    assert_eq!(verdict.anomaly().unwrap().events, [0, 1, 4, 5]);
    let error = check(Model::Counter, &events, &Options::default()).unwrap_err();
    assert_eq!(
        (error.event, error.message.as_str()),
        (5, "expected a whole number as the value: process 1 ok read [2]")
    );
}

#[test]
fn models_are_found_by_their_names() {
    for model in Model::ALL {
        assert_eq!(model.to_string().parse(), Ok(*model));
    }
    assert_eq!(("queue".parse(), "Set_Full".parse()), (Ok(Model::TotalQueue), Ok(Model::SetFull)));
    assert!("tree".parse::<Model>().unwrap_err().to_string().contains("cas-register"));
}

#[test]
fn transactions() {
    let skew = r#"0 invoke txn [["r","x",null],["append","y",1]]; 1 invoke txn [["r","y",null],["append","x",1]];
        0 ok txn [["r","x",[]],["append","y",1]]; 1 ok txn [["r","y",null],["append","x",1]]"#;
    let stale = r#"0 do txn [["append",1,"a"]]; 1 do txn [["r",1,null]] [["r",1,[]]]"#;
    let read = r#"1 do txn [["r",1,null]] [["r",1,[5]]]"#;
    let scenes = [
        ("G2-item", skew),
        ("G-single-realtime", stale),
        ("G1a", &format!(r#"0 invoke txn [["append",1,5]]; 0 fail txn; {read}"#)),
        ("valid", &format!(r#"0 invoke txn [["append",1,5],["r",2,null]]; 0 info txn; {read}"#)),
        ("undecided", r#"0 do txn [["append",1,5]]"#),
        ("malformed", r#"0 do txn [["append",1,5]]; 0 do txn [["append",1,5]]"#),
        ("malformed", r#"0 do txn [["w",1,5]]"#),
        ("malformed", r#"0 do txn [["r",1,null]]"#),
        ("malformed", r#"0 do txn [["r",1,null]] [["r",2,[]]]"#),
        ("malformed", r#"0 do txn [["r",1,null]] [["r",1,5]]"#),
        ("malformed", r#"0 do txn [["append",1,5]] [["append",1,6]]"#),
        ("malformed", r#"0 do txn [["append",1,5],["r",1,null]] [["append",1,5],["r",1,["5"]]]"#),
    ];
    expect(Model::ListAppend, Options::default(), &scenes);
    expect(
        Model::ListAppend,
        Options::default().level(Level::SnapshotIsolation),
        &[("valid", skew), ("valid", stale)],
    );
    let verdict = check(Model::ListAppend, &history(stale), &Options::default()).unwrap().to_string();
    assert!(
        verdict.contains(r#"T0: txn [["append",1,"a"]] (process 0, 0.000000 s"#)
            && verdict.contains(r#"the "a""#),
        "{verdict}"
    );

    let unwritten =
        r#"0 do txn [["r",1,null]] [["r",1,3]]; 0 do txn [["w",1,2]]; 0 do txn [["r",1,null]] [["r",1,2]]"#;
    expect(Model::RwRegister, Options::default(), &[("garbage-read", unwritten)]);
    expect(Model::RwRegister, Options::default().unrecorded_writes(true), &[("valid", unwritten)]);

    let read = |a, b| format!(r#"0 do read [["r",1,null],["r",2,null]] [["r",1,{a}],["r",2,{b}]];"#);
    let (fork, chain) = (read("1", "null") + &read("null", "1"), read("1", "null") + &read("1", "1"));
    expect(Model::LongFork, Options::default(), &[("long-fork", &fork), ("valid", &chain)]);
}
