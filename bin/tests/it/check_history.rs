//! `check-history` with histories as people have them.

#![expect(clippy::disallowed_methods, reason = "a command line deals with real files")]

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Output;

use crate::common::{bin, command, folder, stderr, stdout, text};

fn case(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories").join(name)
}

/// EDN from `F ARGUMENT -> RESULT`, separated by `;`: operations of one process that all succeed.
fn edn(operations: &str) -> String {
    let events = |operation: &str| {
        let (f, values) = operation.trim().split_once(' ').expect("a function");
        let (argument, result) = values.split_once(" -> ").unwrap_or((values, values));
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {argument}}}\n{{:process 0 :type :ok :f :{f} :value {result}}}\n"
        )
    };
    operations.split(';').map(events).collect()
}

#[track_caller]
fn expect(output: &Output, status: i32, part: &str) {
    let printed = stdout(output) + &stderr(output);
    assert!(output.status.code() == Some(status) && printed.contains(part), "{}: {printed}", output.status);
}

#[test]
fn saved_histories_get_the_verdicts_in_their_names() {
    let files: Vec<PathBuf> =
        fs::read_dir(case("")).expect("a folder").map(|entry| entry.expect("a file").path()).collect();
    assert_eq!(files.len(), 10);
    for path in files {
        let status = i32::from(text(&path).contains(".bad."));
        expect(&bin(&["check-history", text(&path)]), status, ", model ");
        let piped = command(&["check-history", "-"]).stdin(File::open(&path).expect("readable")).output();
        expect(&piped.expect("it starts"), status, "standard input: ");
    }
}

#[test]
fn a_model_is_named_and_never_guessed_into_a_violation() {
    let file = folder("models").join("HISTORY.EDN");
    let reordered = "enqueue 1; enqueue 2; dequeue nil -> 2; dequeue nil -> 1";
    let keyed = "write [1 5]; write [2 6]; read nil -> [1 5]";
    let stale = "txn [[:append 1 5]]; txn [[:r 1 nil]] -> [[:r 1 []]]";
    let unwritten = "txn [[:w 1 5]]; txn [[:r 1 nil]] -> [[:r 1 3]]; txn [[:r 1 nil]] -> [[:r 1 5]]";
    let read = |value: i64| format!("txn [[:r 1 nil]] -> [[:r 1 {value}]]");
    let reread = format!("txn [[:w 1 5]]; txn [[:w 1 6]]; {}; {}", read(5), read(6));
    let overdrawn = "transfer {:from 0 :to 1 :amount 2}; read nil -> {0 -1, 1 3}";
    let late = "add 1; read nil -> #{}; read nil -> #{1}";
    for (operations, flags, status, part) in [
        ("add 1; add 1; read nil -> 2", "", 0, "valid (3 operations, model counter"),
        ("add 1; read nil -> 6", "--initial 5", 0, "model counter"),
        ("add 1; read nil -> 1", "--linearizable", 0, "model counter"),
        ("add 1; add 2", "", 3, "no final read"),
        ("add 1; add 1", "", 0, "nothing was compared"),
        ("read nil -> 0; add 1", "", 3, "no successful read began after"),
        ("write 1; write 2", "", 0, "a lost write would not show"),
        ("add 1; read nil -> [1 1]", "", 1, "duplicated"),
        ("enqueue 1; drain nil -> [1 1]", "", 0, "values delivered more than once: 1"),
        ("add 1; contains 1 -> false", "--model set", 1, "model linearizable-set"),
        (late, "", 0, "model set,"),
        (late, "--linearizable", 1, "stale: add 1 (process 0, line 1 to line 2)"),
        (reordered, "", 2, "not linearizable as fifo-queue, but valid as total-queue; use --model"),
        (reordered, "--model queue", 1, "model fifo-queue"),
        (reordered, "--model Total-Queue", 0, "model total-queue"),
        ("enqueue 1; drain nil -> []", "--model queue", 1, "lost: enqueue 1"),
        ("enqueue 1; drain nil -> [1 1]", "--exactly-once", 1, "duplicated"),
        (keyed, "", 2, "use --pairs yes or --pairs no"),
        (keyed, "--pairs yes", 0, "2 keys"),
        (keyed, "--pairs no", 1, "1 key"),
        (r#"append "a"; append "b"; get nil -> "ab""#, "", 2, "cannot tell the model"),
        ("jump 1", "", 2, "cannot tell the model"),
        (
            "write 1; read nil -> [1]",
            "",
            2,
            ":4: expected a number or null as the value: process 0 ok read [1]",
        ),
        (stale, "", 1, "G-single-realtime"),
        (stale, "--consistency-model serializable", 0, "model list-append at serializable"),
        (stale, "--html -", 2, "`--html` draws only"),
        (unwritten, "", 1, "G-single-realtime"),
        (unwritten, "--initial nothing", 1, "garbage-read"),
        (unwritten, "--consistency-model serializable", 0, "is the initial one of its key"),
        (&format!("txn [[:w 1 5]]; {}", read(3)), "", 1, "G-single-realtime"),
        (&read(3), "", 0, "is the initial one of its key"),
        (&read(3), "--initial 3", 0, "model rw-register"),
        (&read(3), "--initial 0", 1, "garbage-read"),
        (&format!("{}; {}", read(3), read(4)), "", 1, "Only one can be the initial state"),
        (&reread, "--level serializable", 0, "model rw-register"),
        (&reread, "--level serializable --budget 0", 3, "used up its budget"),
        ("write 1; read nil -> nil", "--initial 0", 0, "are not judged"),
        (overdrawn, "", 1, "negative-value"),
        (overdrawn, "--allow-negative-balances --accounts 2", 0, "model bank"),
        (overdrawn, "--total-amount 3", 1, "wrong-total"),
        (overdrawn, "--level serializable", 2, "`--consistency-model` does not apply to the model bank"),
    ] {
        fs::write(&file, edn(operations)).expect("written");
        let args: Vec<&str> =
            ["check-history", text(&file)].into_iter().chain(flags.split_whitespace()).collect();
        expect(&bin(&args), status, part);
    }
}

#[test]
fn the_result_names_the_model_and_the_anomalies() {
    let output = bin(&["check-history", text(&case("set-read.bad.edn")), "--json", "-"]);
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let file = &result["files"][0];
    assert_eq!([&file["verdict"], &file["model"], &file["anomalies"][0]], ["invalid", "set", "lost"]);
}

#[test]
fn encodings_do_not_change_the_verdict() {
    let file = folder("encodings").join("history");
    let history = edn(r#"write "é"; write "è"; read nil -> "é""#);
    let utf_16 =
        |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    for bytes in [
        format!("\u{feff}; a comment\n{history}").replace('\n', "\r").into_bytes(),
        utf_16(&format!("\u{feff}{history}"), u16::to_le_bytes),
        utf_16(&format!("\u{feff}{history}"), u16::to_be_bytes),
        history.chars().map(|c| c as u8).collect(),
    ] {
        fs::write(&file, bytes).expect("written");
        expect(&bin(&["check-history", text(&file)]), 1, "saw \"é\"");
    }
    for bytes in [utf_16(&history, u16::to_le_bytes), utf_16(&history, u16::to_be_bytes)] {
        fs::write(&file, bytes).expect("written");
        expect(&bin(&["check-history", text(&file)]), 2, "UTF-16 with a byte order mark");
    }
}

#[test]
fn large_and_damaged_input_is_refused() {
    let file = folder("large").join("history");
    File::create(&file).and_then(|sparse| sparse.set_len(1 << 32)).expect("written");
    expect(&bin(&["check-history", text(&file)]), 2, "larger than 256 MiB; use --max-size");
    let piped = command(&["check-history", "-", "--max-size", "1"])
        .stdin(File::open(&file).expect("readable"))
        .output();
    expect(&piped.expect("it starts"), 2, "standard input: it is larger than 1 MiB");

    let packed = fs::read(case("packed.ok.jsonl.gz")).expect("readable");
    fs::write(&file, packed.repeat(4_000)).expect("written");
    expect(&bin(&["check-history", text(&file), "--max-size", "1"]), 2, "1 MiB after decompression");
    fs::write(&file, &packed[..packed.len() - 20]).expect("written");
    expect(&bin(&["check-history", text(&file)]), 2, "damaged gzip data");
    fs::write(&file, b"PK\x03\x04").expect("written");
    expect(&bin(&["check-history", text(&file)]), 2, "found zip");
    expect(&bin(&["check-history", "-", "-"]), 2, "only once");
}

/// `LIN_DATA` names a folder with `elle-cli/VERDICTS.tsv`: a header, then file, model and exit status.
#[test]
#[ignore = "needs published histories in LIN_DATA"]
fn histories_of_elle_cli_get_their_published_verdicts_unless_impossible() {
    let folder = PathBuf::from(std::env::var_os("LIN_DATA").expect("LIN_DATA is set")).join("elle-cli");
    let verdicts = fs::read_to_string(folder.join("VERDICTS.tsv")).expect("readable");
    assert!(verdicts.lines().count() > 1);
    for row in verdicts.lines().skip(1) {
        let [file, model, status] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
        // One process writes 2, reads 3, and reads 2. Elle ignores the 3, because nobody wrote it.
        let status = if file == "rw-register.json" { 1 } else { status.parse().expect("an exit status") };
        let path = folder.join(file);
        expect(&bin(&["check-history", text(&path), "--model", model]), status, model);
        expect(&bin(&["check-history", text(&path)]), status, ", model ");
    }
}
