//! Timeline files as a user meets them: shrunk, run again, edited, broken.

#![cfg(feature = "mutants")]
#![expect(clippy::disallowed_methods, reason = "a command line deals with real files and real time")]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::common::{bin, command, folder, stdout, text};

fn read(file: &Path) -> Value {
    serde_json::from_str(&fs::read_to_string(file).expect("it was written")).expect("it is JSON")
}

/// `replay` of `file`, with something else in it: status and output.
fn edited(file: &Path, edit: impl FnOnce(&mut Value)) -> (i32, String) {
    let mut value = read(file);
    edit(&mut value);
    let edited = file.with_extension("edited.json");
    fs::write(&edited, value.to_string()).expect("written");
    let output = bin(&["replay", text(&edited)]);
    (output.status.code().expect("it ends"), stdout(&output))
}

/// The first seed that fails with these flags: which one that is changes with the Raft.
fn failing_seed(flags: &[&str]) -> String {
    let campaign =
        bin(&[&["campaign", "--seeds", "100", "--fail-fast", "--quiet", "--jobs", "1"][..], flags].concat());
    let told = stdout(&campaign);
    let (_, after) = told.split_once("-- replay ").expect("a hundred seeds are enough");
    after.split_whitespace().next().expect("a seed").to_owned()
}

#[test]
fn a_failure_shrinks_to_a_small_file_that_fails_alike() {
    let folder = folder("shrink");
    let (file, again) = (folder.join("small.json"), folder.join("smaller.json"));
    let (file, again) = (text(&file), text(&again));
    let flags = ["--profile", "reference", "--mutant", "double_vote", "--lenient-premises"];
    let shrunk = bin(&[&["shrink", &failing_seed(&flags), "--out", file][..], &flags].concat());
    assert_eq!(shrunk.status.code(), Some(1), "{shrunk:?}");
    assert!(stdout(&shrunk).contains("election safety"), "{}", stdout(&shrunk));
    // It tells the story, on a screen and with what proves it, as `replay --trace` does.
    let told = stdout(&bin(&["replay", file, "--trace"]));
    let story: Vec<&str> = told.lines().take_while(|line| !line.starts_with(file)).collect();
    let whole = story.join("\n");
    let limited = whole.split("\n\n").filter(|part| !part.starts_with("The code behind"));
    let height = Vec::from_iter(limited).join("\n\n").lines().count();
    assert!((5..=60).contains(&height) && told.contains("ELECTION SAFETY: "), "{told}");
    let events = whole.split("\n\n").find(|part| part.contains("  record   time ms")).expect(&whole);
    assert!(stdout(&shrunk).contains(events), "{}", stdout(&shrunk));

    let timeline: serde_json::Value =
        serde_json::from_str(&fs::read_to_string(file).expect("it was written")).expect("it is JSON");
    assert_eq!(timeline["config"]["processes"], 3);
    let faults = timeline["plan"]["faults"].as_array().expect("a list").len();
    assert!(faults <= 2, "{faults} faults are left");

    let replayed = bin(&["replay", file]);
    assert_eq!(replayed.status.code(), Some(1));
    assert!(stdout(&replayed).contains("election safety"));

    // Nothing is left to be taken away, whatever the number of threads.
    let once_more = bin(&["shrink", file, "--out", again, "--jobs", "1"]);
    assert_eq!(once_more.status.code(), Some(1), "{once_more:?}");
    let read = |file: &str| fs::read_to_string(file).expect("it was written");
    assert_eq!(read(file), read(again));
}

#[test]
fn what_passes_is_not_shrunk() {
    let file = folder("shrink-pass").join("small.json");
    let file = text(&file);
    let refused = bin(&["shrink", "1", "--profile", "reference", "--out", file]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("nothing to shrink"), "{refused:?}");
    assert!(!Path::new(file).exists());
}

#[test]
fn a_file_is_compared_with_what_it_says() {
    let file = folder("compare").join("small.json");
    let flags = ["--profile", "reference", "--mutant", "double_vote", "--lenient-premises"];
    let shrunk = bin(&[&["shrink", &failing_seed(&flags), "--out", text(&file)][..], &flags].concat());
    assert_eq!(shrunk.status.code(), Some(1), "{shrunk:?}");
    let value = read(&file);
    assert_eq!(
        (&value["format"], &value["config"]["parameters"]["raft"]["planted"]),
        (&json!(2), &json!("double_vote"))
    );
    assert_eq!(value["expected"]["property"], "election safety");

    let (status, same) = edited(&file, |_| {});
    assert!(status == 1 && !same.contains("note"), "{same}");
    let (status, draws) = edited(&file, |v| v["expected"]["draws"] = json!("0"));
    assert!(status == 1 && draws.contains("note: same behaviour, but other random draws"), "{draws}");
    let (status, other) = edited(&file, |v| v["expected"]["fingerprint"] = json!("0"));
    assert!(status == 1 && other.contains("another failure of the same property"), "{other}");
    let (status, other) = edited(&file, |v| v["expected"]["property"] = json!("durability"));
    assert!(
        status == 1 && other.contains("another failure: the file records invariant: durability"),
        "{other}"
    );

    let (_, other) = edited(&file, |v| v["expected"]["property"] = json!("dura\nbility\u{1b}[31m"));
    assert!(
        other.contains(r"another failure: the file records invariant: dura\nbility\u{1b}[31m"),
        "{other}"
    );

    let mend = |v: &mut Value| v["config"]["parameters"]["raft"]["planted"] = Value::Null;
    let (status, fixed) = edited(&file, mend);
    assert_eq!(status, 3, "{fixed}");
    let gone = "the failure no longer occurs: the file records invariant: election safety, but this run has ";
    assert!(fixed.contains(gone), "{fixed}");
    assert!(fixed.contains("the first difference is between "), "{fixed}");
    let (status, elsewhere) = edited(&file, |v| {
        mend(v);
        v["program"] = json!("0.0.1+0");
    });
    assert!(
        status == 3 && elsewhere.contains("another build of the program has written (0.0.1+0;"),
        "{elsewhere}"
    );
}

#[test]
fn a_timeline_from_another_platform_is_said_to_be_one() {
    let folder = folder("target");
    let file = folder.join("plan.json");
    fs::write(&file, stdout(&bin(&["replay", "1", "--plan"]))).expect("written");
    let (_, here) = edited(&file, |_| {});
    assert!(!here.contains("recorded on"), "{here}");
    let (_, elsewhere) = edited(&file, |v| v["target"] = json!("aarch64-linux-gnu, hash groups of 8"));
    assert!(
        elsewhere.contains("note: recorded on aarch64-linux-gnu, hash groups of 8; this is ")
            && elsewhere.contains("the order of a HashMap can differ"),
        "{elsewhere}"
    );
    let (status, older) = edited(&file, |v| drop(v.as_object_mut().expect("an object").remove("target")));
    assert!(status == 0 && !older.contains("recorded on"), "{older}");
}

#[test]
fn a_flag_with_its_default_value_is_refused_if_the_file_has_another() {
    let file = folder("defaults").join("plan.json");
    fs::write(&file, stdout(&bin(&["replay", "1", "--plan", "--mutant", "canary"]))).expect("written");

    let refused = bin(&["replay", text(&file), "--mutant", "none"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("`--mutant none` cannot be combined"));

    assert_eq!(bin(&["replay", text(&file), "--profile", "swarm"]).status.code(), Some(1));
}

#[test]
fn a_file_that_cannot_be_run_is_refused_in_one_line_with_status_2() {
    let folder = folder("refused");
    let file = folder.join("plan.json");
    let whole = stdout(&bin(&["replay", "1", "--plan"]));
    fs::write(&file, &whole).expect("written");
    assert_eq!(bin(&["replay", text(&file)]).status.code(), Some(0), "what is printed can be run");
    let with = |edit: fn(&mut Value)| {
        let mut value: Value = serde_json::from_str(&whole).expect("JSON");
        edit(&mut value);
        value.to_string()
    };
    for (name, content) in [
        ("newer", with(|v| v["format"] = json!(9))),
        ("unversioned", with(|v| drop(v.as_object_mut().expect("an object").remove("format")))),
        ("truncated", whole[..whole.len() / 2].to_owned()),
        ("empty", String::new()),
        ("binary", "\u{0}\u{1}".to_owned()),
        ("unknown", with(|v| v["plan"]["colour"] = json!("blue"))),
        ("negative", with(|v| v["seed"] = json!(-1))),
        ("many-lines", with(|v| v["mutant"] = json!("one\ntwo\u{1b}[31m\u{2028}three"))),
        ("no-servers", with(|v| v["config"]["processes"] = json!(0))),
        ("far", with(|v| v["plan"]["faults"][0]["when"] = json!({"at": {"at_ns": u64::MAX}}))),
        ("long", with(|v| v["plan"]["faults"][0]["lasts_us"] = json!(u64::MAX))),
        ("slow", with(|v| v["config"]["network"]["latency_max_us"] = json!(u64::MAX))),
        ("twice", with(|v| v["plan"]["faults"][1] = v["plan"]["faults"][0].clone())),
        (
            "backwards",
            with(|v| {
                v["overrides"] =
                    json!([{"field": "net loss", "key": null, "from_ns": 9, "to_ns": 3, "set": "calm"}])
            }),
        ),
        (
            "nowhere",
            with(|v| {
                v["overrides"] =
                    json!([{"field": "colour", "key": null, "from_ns": 0, "to_ns": 3, "set": "calm"}])
            }),
        ),
    ] {
        let path = folder.join(format!("{name}.json"));
        fs::write(&path, content).expect("written");
        let output = bin(&["replay", text(&path)]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{name}: {error}{}", stdout(&output));
        let breaks = |c: char| c.is_control() || c == '\u{2028}';
        assert!(error.starts_with("error: ") && !error.trim_end().contains(breaks), "{name}: {error}");
        assert!(error.contains(name) && output.stdout.is_empty(), "{name}: {error}");
    }
}

#[test]
fn a_campaign_groups_its_failures_and_shrinks_one_of_each_kind() {
    let folder = folder("kinds");
    let campaign =
        ["campaign", "--seeds", "3", "--mutant", "canary", "--quiet", "--shrink", "--corpus", text(&folder)];
    let output = bin(&campaign);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(
        text.contains("FAIL  seed 1 (and 2 more): vote counted but not received, then election safety\n")
            && text.ends_with("\n3 of 3 runs failed: 1 kind\n"),
        "{text}"
    );
    let lines: Vec<&str> = text.lines().filter(|line| line.contains("-shrunk.json")).collect();
    assert_eq!(lines.len(), 1, "one of a kind: {text}");
    let args: Vec<&str> = lines[0].split("-- ").nth(1).expect("arguments").split(' ').collect();
    let again = bin(&args);
    assert_eq!(again.status.code(), Some(1), "{args:?}");
    assert!(stdout(&again).contains("election safety"), "{}", stdout(&again));
}

#[test]
fn who_interrupts_it_keeps_the_best_so_far() {
    let file = folder("interrupted").join("best.json");
    // A race of three leaders takes a while.
    let seed = failing_seed(&["--mutant", "figure8"]);
    let child = command(&["shrink", &seed, "--mutant", "figure8", "--jobs", "1", "--out", text(&file)])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("it starts");
    crate::common::let_work(&child, 500);
    let interrupt = Command::new("kill").args(["-INT", &child.id().to_string()]).status();
    assert!(interrupt.expect("kill exists").success());
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    assert!(stdout(&output).contains("(interrupted)"), "{}", stdout(&output));
    assert_eq!(bin(&["replay", text(&file)]).status.code(), Some(1));
}
