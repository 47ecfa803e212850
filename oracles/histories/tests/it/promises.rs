//! Small histories for what the models promise beyond Jepsen's checks, and for what they say about their limits.

use histories::read::{Format, events};
use histories::{Model, NoteKind, Options, Verdict, check, report, write};

use crate::common::{Random, history};
use crate::scenes::expect;

fn linearizable() -> Options {
    Options::default().linearizable(true)
}

/// A history with `FROM>TO:AMOUNT` for each transfer.
fn bank(notes: &str) -> String {
    let word = |word: &str| match word.trim_end_matches(';').split(['>', ':']).collect::<Vec<_>>()[..] {
        [from, to, amount] => format!(r#"transfer {{"from":{from},"to":{to},"amount":{amount}}};"#),
        _ => word.to_owned(),
    };
    notes.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_last_final_read_of_each_server_is_judged() {
    let scenes = [
        ("valid", "0@a do add 1; 1@b! do read null []; 0@a! do read null [1]; 1@b! do read null [1]"),
        ("lost", "0@a do add 1; 1@b! do read null []; 0@a! do read null [1]"),
        ("lost", "0@a do add 1; 1@b do read null []; 0@a do read null [1]"),
        ("lost", "0@a do add 1; 1@b! do read null [1]; 2@b! do read null []; 0@a! do read null [1]"),
        ("duplicated", "0@a do add 1; 1@b do read null [1,1]; 1@b! do read null [1]"),
        ("unexpected", "0@a do add 1; 1@b! do read null [2]; 1@b! do read null [1]"),
        ("undecided", "0@a do add 1; 1@b! invoke read; 1 fail read; 0@a! do read null [1]"),
        ("undecided", "0@a do add 1; 0@a do read null [1]; 0@a! invoke read; 0 info read"),
        ("valid", "0@a do add 1; 2@a invoke add 2; 1@b! do read null [1]; 2 info add; 2@a! do read null [1]"),
    ];
    expect(Model::Set, Options::default(), &scenes);
    expect(Model::SetFull, Options::default(), &scenes);
    let verdict = check(Model::Set, &history(scenes[1].1), &Options::default()).unwrap().to_string();
    assert!(verdict.contains("the final read (process 1 at b, "), "{verdict}");
}

#[test]
fn servers_and_final_reads_survive_an_export() {
    let recorded = history("0@a do add 1; 1@b! do read null []; 2 do read null [1]");
    for text in [write::edn(&recorded), write::json(&recorded)] {
        let read = events(&text, Format::guess(&text)).unwrap();
        let marks = |event: &histories::Event| (event.node.clone(), event.is_final);
        assert!(read.iter().map(marks).eq(recorded.iter().map(marks)), "{text}");
    }
    assert!(write::edn(&recorded).contains(r#":node "b", :final? true"#));
}

#[test]
fn a_linearizable_set_has_one_order() {
    let scenes = [
        "0 invoke add 1; 1 invoke add 2; 2 invoke read; 3 invoke read; 2 ok read [1]; 3 ok read [2]; 0 ok add; 1 ok add;
         0 do read null [1,2]",
        "1 invoke read; 0 do add 1; 0 do add 2; 1 ok read [2]; 1 do read null [1,2]",
    ];
    expect(Model::SetFull, Options::default(), &scenes.map(|notes| ("valid", notes)));
    expect(Model::SetFull, linearizable(), &scenes.map(|notes| ("not-linearizable", notes)));
}

#[test]
fn a_linearizable_counter_has_one_order() {
    let scenes = [
        "0 invoke add 4; 0 info add; 1 do read null 4; 1 do read null 0; 1 do read null 4",
        "0 invoke add 2; 1 invoke add 5; 2 do read null 3",
        "0 invoke add 2; 1 invoke add 5; 2 do read null 2; 2 do read null 5",
        "1 invoke read; 0 do add 2; 0 do add 5; 1 ok read 5",
        // Each difference is a sum, and so is each value, but only with the same add twice.
        "0 invoke add 1; 1 invoke add 2; 2 invoke add 2; 3 do read null 1; 3 do read null 2",
    ];
    expect(Model::Counter, Options::default(), &scenes.map(|notes| ("valid", notes)));
    expect(Model::Counter, linearizable(), &scenes.map(|notes| ("not-linearizable", notes)));
    expect(Model::Counter, linearizable().budget(5), &[("undecided", scenes[4])]);
    let unanswered = "0@a do add 1; 1@b! invoke read; 1 fail read; 0@a! do read null 1";
    let stale = "0@a do add 1; 1@b! do read null 0; 1@b! do read null 1";
    expect(Model::Counter, linearizable(), &[("undecided", unanswered), ("read-too-low", stale)]);
    let explanation = |notes| check(Model::Counter, &history(notes), &linearizable()).unwrap().to_string();
    assert!(explanation(scenes[0]).contains("returned 4, but the later read (process 1, 0.004000 s"));
    assert!(explanation(scenes[2]).contains("returned 5, which no order"));
}

#[test]
fn a_counter_that_may_lag_is_exact_at_the_end() {
    let after = |reads| format!("0@a do add 3; 0@a invoke add 5; 0 info add; {reads}; 0@a! do read null 3");
    for (expected, reads) in [
        ("valid", "1@b! do read null 0; 1@b! do read null 8"),
        ("lost", "1@b! do read null 0"),
        ("lost", "1@b! do read null 5"),
        ("lost", "1@b! do read null 3; 1@b! do read null 0"),
        ("unexpected", "1@b! do read null 6; 1@b! do read null 3"),
        ("unexpected", "1@b! do read null 11"),
    ] {
        expect(Model::Counter, Options::default(), &[(expected, &after(reads))]);
    }
}

#[test]
fn balances_follow_from_the_transfers() {
    for (expected, notes) in [
        ("valid", "0 do 0>1:5; 1 do read null [10,10,10]; 1 do read null [5,15,10]"),
        ("lost", "0 do 0>1:5; 1 do read null [5,15,10]; 1 do read null [10,10,10]"),
        ("lost", "0@a do 0>1:5; 1@b! do read null [10,10,10]; 0@a! do read null [5,15,10]"),
        ("valid", "0 do 0>1:5; 0 invoke 1>2:3; 1 do read null [5,12,13]"),
        ("lost", "0 do 0>1:5; 0 invoke 1>2:3; 1 do read null [10,7,13]"),
        ("unexpected", "0 do 0>1:5; 1 do read null [0,20,10]"),
        ("unexpected", "0 do 0>1:5; 0 invoke 1>2:3; 0 fail transfer; 1 do read null [5,12,13]"),
        ("unexpected", "1 do read null [5,15,10]; 0 do 0>1:5; 1 do read null [5,15,10]"),
        ("undecided", "1 do read null [10,10,10]; 0 do 0>1:5"),
        ("undecided", "0 invoke 0>1:5; 0 fail transfer; 1 do read null [10,10,10]"),
        ("malformed", "0 do 0>1:0.5"),
    ] {
        expect(Model::Bank, Options::default().initial(10), &[(expected, &bank(notes))]);
    }
    let ignored = |mark| bank(&format!("1 do read null [9,0]; 0 do 0>1:5; 1{mark} do read null [9,0]"));
    expect(Model::Bank, Options::default(), &[("valid", &ignored("")), ("lost", &ignored("!"))]);
    let verdict = check(Model::Bank, &history(&ignored("!")), &Options::default()).unwrap().to_string();
    assert!(verdict.contains("returned [9,0], but the acknowledged transfers (1) give [4,5]."), "{verdict}");
    let unknown = bank("0 do 0>1:5; 0 invoke 1>2:3; 1 do read null [5,12,13]");
    expect(Model::Bank, Options::default().initial(10).budget(1), &[("undecided", &unknown)]);
}

#[test]
fn a_read_that_is_too_hard_is_noted_and_not_blamed() {
    let mut random = Random(1);
    let amounts: Vec<usize> = (0..60).map(|_| 1 + random.below(1 << 50)).collect();
    let transfers: String = amounts.iter().map(|amount| format!("0 do 0>1:{amount}; ")).collect();
    let read = |sum: usize| format!("0 do read null [-{sum},{sum}]; ");
    let notes = transfers + &read(amounts.iter().step_by(2).sum()) + &read(amounts.iter().sum());
    let options = Options::default().initial(0).negative_balances(true).budget(1_000);
    let report = report(Model::Bank, &history(&bank(&notes)), &options).unwrap();
    assert_eq!((report.verdict, report.notes[0].kind), (Verdict::Valid, NoteKind::OutOfBudget));
}

#[test]
fn a_history_that_shows_nothing_is_undecided() {
    let timeout = "0 do enqueue 1; 0 do enqueue 2; 1 invoke dequeue; 1 info dequeue";
    let scenes = [
        ("undecided", &*format!("{timeout}; 1 do drain null [2]")),
        ("undecided", &format!("{timeout}; 2 invoke dequeue; 1 do dequeue null null; 1 do drain null []")),
        ("valid", &format!("{timeout}; 1 do dequeue null 2; 1 do drain null []")),
    ];
    expect(Model::TotalQueue, Options::default(), &scenes);
    expect(Model::FifoQueue, Options::default(), &[("undecided", timeout)]);
    let scenes = [
        ("undecided", "0 do write 1; 1 invoke read; 1 info read"),
        ("undecided", "0 invoke write 1; 0 fail write; 1 do read null null"),
        ("valid", "0 invoke write 1; 0 info write; 1 do read null 1"),
        ("valid", "0 do write 1; 0 do cas [1,2]"),
        ("not-linearizable", "0 invoke write 1; 0 fail write; 1 do read null 1"),
    ];
    expect(Model::CasRegister, Options::default(), &scenes);
}

#[test]
fn a_valid_history_has_notes_on_what_it_leaves_open() {
    use {Model::*, NoteKind::*};
    let late = "0 do add 1; 0 do add 2; 1@b! do read null []; 1@b! do read null [1]; 1@b! do read null [1,2]";
    let undelivered =
        "0 do enqueue 1; 0 do enqueue 2; 1 invoke dequeue; 0 do dequeue null 2; 0 do drain null []";
    let keys = "0 do add [1,5]; 0 do add [2,5]; 0 do read [1,null] [1,[5]]; 0 do read [2,null] [2,[5]];
        0 do add [1,6]; 0 do add [2,6]";
    for (model, notes, kind, count, part) in [
        (
            Set,
            late,
            Late,
            2,
            "(at least 2) until read (process 1 at b, 0.008000 s to 0.009000 s), 0.004000 s after",
        ),
        (Set, "0@a do add 1; 1@b! do read null [1]", UnreadServer, 1, "a has no final read"),
        (Set, "0 do add 1; 0 invoke add 2; 1 do read null [1,2]; 1 do read null [1]", Disagreement, 1, ": 2"),
        (
            SetFull,
            keys,
            UnreadWrite,
            2,
            "key 1: no read began after these elements were added: 6 (and 1 more",
        ),
        (Counter, "0 do add 1; 0 do read null 1; 0 do add 1", UnreadWrite, 1, "after 1 of"),
        (
            Counter,
            "0 do add 1; 0 invoke add 2; 1@a! do read null 1; 2@b! do read null 3",
            Disagreement,
            1,
            "differ",
        ),
        (Bank, &bank("0 do 0>1:5; 1 do read null [9,0]"), UnreadWrite, 1, "initial balances"),
        (
            Bank,
            &bank("1 do read null [9,0]; 0 do 0>1:5; 0 invoke 1>0:5; 1! do read null [9,0]"),
            UnreadWrite,
            1,
            "would also pass",
        ),
        (
            Counter,
            "0 do add 3; 0 do add 4; 0 do add 1; 0 invoke add 9; 1! do read null 1; 1! do read null 8",
            Late,
            2,
            "late",
        ),
        (TotalQueue, undelivered, Undelivered, 1, "1 of 2 acknowledged values never came out"),
        (TotalQueue, "0 do enqueue 1; 0 do drain null [1,1]", Redelivered, 1, "2 times"),
        (FifoQueue, "0 do enqueue 1; 0 do enqueue 2; 0 do dequeue null 1", UnreadWrite, 1, "enqueue 2"),
        (Register, "0 do write [1,5]; 0 do write [2,6]; 0 do read [1,null] [1,5]", UnreadWrite, 1, "write 6"),
        (
            Model::RwRegister,
            r#"0 do txn [["w",1,5]] [["w",1,5]]; 0 do txn [["r",1,null],["w",1,6]] [["r",1,5],["w",1,6]]"#,
            UnreadWrite,
            1,
            "1 of the committed transactions",
        ),
    ] {
        let report = report(model, &history(notes), &Options::default()).unwrap();
        let is_expected = matches!(&report.notes[..], [note] if (note.kind, note.count) == (kind, count) && note.text.contains(part));
        assert!(is_expected && report.verdict == Verdict::Valid, "{notes}: {report:?}");
    }
    let complete = history("0@a do add 1; 0@a! do read null [1]; 1@b! do read null [1]");
    assert_eq!(report(Set, &complete, &Options::default()).unwrap().notes, []);
}

#[test]
fn transactions_and_banks_that_show_no_write_are_undecided() {
    for (model, write, nothing, value) in
        [(Model::RwRegister, "w", "null", "5"), (Model::ListAppend, "append", "[]", "[5]")]
    {
        let notes = |end, result| {
            format!(
                r#"0 invoke txn [["{write}",1,5]]; 0 {end} txn; 1 do txn [["r",1,null]] [["r",1,{result}]]"#
            )
        };
        let (failed, unknown, read) = (notes("fail", nothing), notes("info", nothing), notes("info", value));
        expect(
            model,
            Options::default(),
            &[("undecided", &failed), ("undecided", &unknown), ("valid", &read)],
        );
    }
    expect(Model::Bank, Options::default(), &[("undecided", &bank("0 do 0>1:5; 1 do read null []"))]);
}
