//! Result files, errors of writing, and input that contradicts itself.

#![expect(clippy::disallowed_methods, reason = "a command line deals with real files")]

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::common::{bin, command, folder, stderr, stdout, text};

const HISTORY: &str = "{\"process\": 1, \"type\": \"invoke\", \"f\": \"get\"}\n";

/// The beginning of a page of 97254d4, abridged.
const FIRST_RELEASED_PAGE: &str =
    "<!doctype html>\n<html lang=\"en\">\n<head>\n<style>\n.op.culprit rect { fill: #f4a6a0; }\n";

#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_behind_standard_output_is_an_error() {
    let folder = folder("full");
    let (history, part) = (folder.join("history.jsonl"), folder.join("part.json"));
    fs::write(&history, HISTORY).expect("written");
    assert_eq!(bin(&["campaign", "--seeds", "1", "--quiet", "--json", text(&part)]).status.code(), Some(0));
    for args in [
        &["--help"][..],
        &["--version"],
        &["campaign", "--seeds", "1"],
        &["campaign", "--seeds", "1", "--quiet", "--json", "-"],
        &["campaign", "--seeds", "1", "--quiet", "--mutant", "canary"],
        &["replay", "1"],
        &["replay", "1", "--plan"],
        &["replay", "1", "--trace", "--format", "json"],
        &["check-determinism", "--seeds", "1", "--profile", "reference", "--duration-ms", "300"],
        &["mutants", "--only", "kv_no_dedup", "--budget", "1", "--repeat", "1"],
        &["merge", text(&part)],
        &["check-history", text(&history)],
    ] {
        let full = File::options().write(true).open("/dev/full").expect("Linux has it");
        let output = command(args).stdout(full).output().expect("it starts");
        let error = stderr(&output);
        let status = if args.contains(&"canary") { 1 } else { 2 };
        assert_eq!(output.status.code(), Some(status), "{args:?}: {error}");
        let told = error.lines().filter(|line| line.starts_with("error: cannot write ")).count();
        assert_eq!(told, 1, "{args:?}: {error}");
    }
}

/// Runs a command that cannot write files of more than a few KiB, as on a full disk.
fn on_a_full_disk(args: &[&str]) -> Output {
    // Without the trap, the signal SIGXFSZ would end the process.
    let limited = ["-c", "trap '' XFSZ; ulimit -f 4; exec \"$0\" \"$@\"", env!("CARGO_BIN_EXE_raft-sim")];
    Command::new("sh").args(limited).args(args).stdin(Stdio::null()).output().expect("it starts")
}

const SHRINK_SHORT_RUN: [&str; 8] =
    ["shrink", "1", "--mutant", "canary", "--profile", "reference", "--duration-ms", "300"];

#[test]
fn a_full_disk_leaves_the_old_file_and_nothing_else() {
    const TRACE: &str = r#"{"displayTimeUnit": "ns", "traceEvents": [
        {"ph": "M", "name": "process_name", "pid": 1, "tid": 0, "args": {"name": "n1"}}]}"#;
    let folder = folder("full-files");
    let (history, old) = (folder.join("history.jsonl"), folder.join("old.json"));
    fs::write(&history, HISTORY).expect("written");
    let new = folder.join("new.json");
    for file in [&old, &new] {
        for (args, earlier) in [
            (
                &["campaign", "--seeds", "1", "--quiet", "--json", text(file)][..],
                r#"{"behaviour_digest": ""}"#,
            ),
            (&["replay", "1", "--perfetto", text(file)], TRACE),
            (&["check-history", text(&history), "--html", text(file)], FIRST_RELEASED_PAGE),
            (
                &[&SHRINK_SHORT_RUN[..], &["--out", text(file)]].concat(),
                r#"{"seed": 1, "config": {}, "plan": {"faults": []}}"#,
            ),
        ] {
            fs::write(&old, earlier).expect("written");
            let output = on_a_full_disk(args);
            let error = stderr(&output);
            let status = if args.contains(&"canary") { 1 } else { 2 };
            assert_eq!(output.status.code(), Some(status), "{args:?}: {error}");
            assert!(
                error.contains("error: cannot write ") && error.contains("File too large"),
                "{args:?}: {error}"
            );
            assert_eq!(fs::read_to_string(&old).expect("readable"), earlier, "{args:?}");
            assert_eq!(names(&folder), ["history.jsonl", "old.json"], "{args:?}");
        }
    }
}

#[test]
fn a_full_disk_does_not_spoil_a_corpus() {
    let folder = folder("full-corpus");
    let campaign = ["campaign", "--seeds", "2", "--quiet", "--corpus", text(&folder)];
    let output = on_a_full_disk(&[&campaign[..], &["--mutant", "canary"]].concat());
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert_eq!(names(&folder), [""; 0]);
    assert_eq!(bin(&campaign).status.code(), Some(0));
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("it is there").map(|entry| entry.expect("readable"));
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort_unstable();
    names
}

#[test]
fn a_dash_is_standard_output_and_no_file() {
    let folder = folder("dash");
    let history = folder.join("history.jsonl");
    fs::write(&history, HISTORY).expect("written");
    for args in [
        &["campaign", "--seeds", "2", "--json", "-"][..],
        &["replay", "1", "--json", "-"],
        &["replay", "1", "--perfetto", "-"],
        &["check-history", "history.jsonl", "--json", "-"],
    ] {
        let output = command(args).current_dir(&folder).output().expect("it starts");
        assert_eq!(output.status.code(), Some(0), "{args:?}: {}", stderr(&output));
        let value: serde_json::Value = serde_json::from_slice(&output.stdout).expect("nothing but JSON");
        assert!(value.is_object(), "{args:?}");
        assert!(!stderr(&output).is_empty(), "{args:?}: the sentences are on standard error");
    }
    let page = command(&["check-history", "history.jsonl", "--html", "-"]).current_dir(&folder).output();
    assert!(stdout(&page.expect("it starts")).trim_start().starts_with("<!"));
    assert_eq!(names(&folder), ["history.jsonl"]);
}

#[test]
fn what_standard_output_holds_already_stays() {
    let file = folder("append").join("log");
    fs::write(&file, "before\n").expect("written");
    let log = File::options().append(true).open(&file).expect("it is there");
    assert!(
        command(&["replay", "1", "--json", "-"])
            .stdout(log)
            .stderr(Stdio::null())
            .status()
            .expect("it starts")
            .success()
    );
    assert!(fs::read_to_string(&file).expect("readable").starts_with("before\n{"));
}

#[test]
fn a_dash_is_refused_where_it_makes_no_sense() {
    for args in [
        &["replay", "1", "--json", "-", "--perfetto", "-"][..],
        &["shrink", "1", "--mutant", "canary", "--out", "-"],
    ] {
        let output = bin(args);
        let error = stderr(&output);
        assert_eq!((output.status.code(), error.lines().count()), (Some(2), 1), "{args:?}: {error}");
        assert!(error.contains("standard output"), "{args:?}: {error}");
    }
}

#[test]
fn a_page_that_is_drawn_over_a_longer_one_ends_where_it_ends() {
    let folder = folder("page");
    let (history, page) = (folder.join("history.jsonl"), folder.join("page.html"));
    fs::write(&history, HISTORY).expect("written");
    fs::write(&page, FIRST_RELEASED_PAGE.to_owned() + &"x".repeat(1_000_000)).expect("written");
    assert!(bin(&["check-history", text(&history), "--html", text(&page)]).status.success());
    assert!(fs::read_to_string(&page).expect("readable").trim_end().ends_with("</html>"));
}

#[test]
fn help_says_in_its_first_line_what_there_is_to_do() {
    let help = stdout(&bin(&["--help"]));
    let first = help.lines().next().unwrap_or_default();
    for word in ["finds", "replays", "shrinks"] {
        assert!(first.contains(word), "{word} in {first}");
    }
}

#[test]
fn faults_of_datagrams_do_not_apply_to_connections() {
    let output = bin(&["campaign", "--seeds", "10", "--transport", "tcp", "--coverage"]);
    let table = stdout(&output);
    assert!(!table.contains("not covered: datagrams"), "{table}");
    assert!(table.contains("not applicable: datagrams lost in a burst (no datagrams"), "{table}");
}

#[test]
fn a_file_that_says_pass_of_a_run_that_fails_is_contradicted() {
    let folder = folder("edited");
    let args = ["campaign", "--seeds", "2", "--mutant", "canary", "--quiet", "--corpus", text(&folder)];
    assert_eq!(bin(&args).status.code(), Some(1));
    let entry = fs::read_dir(&folder).expect("it is there").next().expect("a failure was kept");
    let file = entry.expect("readable").path();
    let mut saved: serde_json::Value =
        serde_json::from_str(&fs::read_to_string(&file).expect("readable")).expect("JSON");
    saved["expected"]["verdict"] = "pass".into();
    fs::write(&file, saved.to_string()).expect("written");
    let output = bin(&["replay", text(&file)]);
    assert_eq!(output.status.code(), Some(1));
    let told = stdout(&output);
    assert!(
        told.contains("the file records the verdict pass, but this run has invariant: election safety"),
        "{told}"
    );
}

#[test]
fn histories_that_contradict_themselves_are_refused_and_empty_ones_are_called_so() {
    let folder = folder("histories");
    let check = |name: &str, history: &str| {
        let file = folder.join(name);
        fs::write(&file, history).expect("written");
        bin(&["check-history", text(&file)])
    };
    let call = "{\"process\": 1, \"type\": \"invoke\", \"f\": \"put\", \"value\": 1, \"time\": 9}\n";
    for (end, why) in [
        ("\"value\": 1, \"time\": 3}", ":2: expected lines in the order of their time"),
        ("\"value\": 2, \"time\": 10}", ":2: expected value 1 of `put`, as in line 1, or none, found 2"),
    ] {
        let end = format!("{{\"process\": 1, \"type\": \"ok\", \"f\": \"put\", {end}");
        let output = check("refused.jsonl", &format!("{call}{end}\n"));
        let error = stderr(&output);
        assert_eq!((output.status.code(), error.lines().count()), (Some(2), 1), "{error}");
        assert!(error.contains(why), "{error}");
    }
    let coloured = "{\"process\": 0, \"type\": \"invoke\", \"f\": \"read\", \"key\": \"\\u001b[31mk\", \"value\": null}\n\
                    {\"process\": 0, \"type\": \"ok\", \"f\": \"read\", \"key\": \"\\u001b[31mk\", \"value\": \"5\"}\n";
    let told = stdout(&check("coloured.jsonl", coloured));
    assert!(told.contains("key \\u{1b}[31mk: ") && !told.contains('\u{1b}'), "{told}");
    let empty = check("empty.jsonl", "");
    assert_eq!(empty.status.code(), Some(3), "nothing was checked");
    assert!(stdout(&empty).contains("the history has 0 operations"), "{}", stdout(&empty));
}

#[test]
fn one_of_anything_is_told_as_one() {
    let folder = folder("one");
    let small = folder.join("small.json");
    let args = ["shrink", "1", "--mutant", "canary", "--jobs", "1", "--clients", "1", "--out", text(&small)];
    let campaign = ["campaign", "--seeds", "1", "--jobs", "1", "--corpus", text(&folder)];
    for (args, part) in [
        (&args[..], " servers, 1 client, "),
        (&campaign, "corpus: 1 timeline, 1 failed"),
        (&campaign, "1 run in "),
        (&["check-determinism", "--seeds", "1", "--profile", "reference"], "1 seed, "),
        (&["explore", "--runs", "1", "--jobs", "1"], "1 root, 1 run, "),
        (
            &["mutants", "--only", "canary", "--budget", "1", "--repeat", "1"],
            ": 1 range of at most 1 seed each",
        ),
    ] {
        let told = stdout(&bin(args));
        assert!(told.contains(part), "{part} in {told}");
    }
}
