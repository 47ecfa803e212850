//! The command line as a user meets it: exit statuses, one-line errors, closed pipes, reproduction.

#![expect(clippy::disallowed_methods, reason = "a command line deals with real files and real time")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use test_support::quick_or_full;

use crate::common::{bin, command, folder, stderr, stdout, text};

fn json(output: &Output) -> serde_json::Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {}", stdout(output)))
}

#[test]
fn a_campaign_ends_with_its_verdict() {
    let clean = bin(&["campaign", "--profile", "reference", "--seeds", "20"]);
    let text = stdout(&clean);
    assert_eq!(
        (clean.status.code(), text.lines().last()),
        (Some(0), Some("no failure in 20 runs")),
        "{text}"
    );
    assert!(text.contains("; digest ") && text.contains("(seeds 1 to 20)"), "{text}");
    let failed = bin(&["campaign", "--profile", "reference", "--seeds", "20", "--mutant", "canary"]);
    let text = stdout(&failed);
    let verdict = "20 of 20 runs failed: 1 kind";
    assert_eq!((failed.status.code(), text.lines().last()), (Some(1), Some(verdict)), "{text}");
    assert_eq!(text.matches("reproduce: ").count(), 1, "the first of each kind: {text}");
    assert!(
        text.contains("FAIL  seed 1 (and 19 more): vote counted but not received, then election safety\n")
            && text.contains("\n    then election safety: in term 1, "),
        "{text}"
    );
    assert!(text.lines().count() <= 30, "{text}");
}

/// `report.txt` has the whole report but for its real time. To renew it, run this test with `UPDATE_SNAPSHOTS=1`.
#[test]
fn the_report_of_a_failure_is_as_in_its_snapshot() {
    let output = bin(&["campaign", "--profile", "reference", "--seeds", "2", "--mutant", "canary"]);
    let announcement = String::from_utf8_lossy(&output.stderr);
    let announcement =
        announcement.lines().filter(|line| !line.contains(" run, ") && !line.starts_with("found in"));

    let printed = stdout(&output);
    let steady = |line: &str| match line.split_once(" runs in ").zip(line.split_once("; digest")) {
        Some(((runs, _), (_, digest))) => format!("{runs} runs in ..; digest{digest}\n"),
        None => format!("{}\n", line.rsplit_once(" -- ").map_or(line, |(_, arguments)| arguments)),
    };
    let text: String = announcement.chain(printed.lines()).map(steady).collect();

    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/report.txt");
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        fs::write(file, &text).expect("written");
    }
    assert_eq!(text, fs::read_to_string(file).expect("it is there"));
}

#[test]
fn a_campaign_is_summarised_for_a_pull_request() {
    let file = folder("summary").join("summary.md");
    for (mutant, verdict) in [
        ("canary", "3 of 3 runs failed: 1 kind"),
        ("control_late_reply", "no failure in 3 runs; 1 check had nothing to judge"),
    ] {
        bin(&["campaign", "--seeds", "3", "--mutant", mutant, "--summary", text(&file)]);
        let summary = fs::read_to_string(&file).expect("written");
        assert!(summary.starts_with(&format!("### raft: {verdict}\n")), "{summary}");
        let explains =
            summary.contains("**`raft` fails with seed 1**") && summary.contains("ELECTION SAFETY: ");
        assert_eq!(explains, mutant == "canary", "{summary}");
    }
}

#[test]
fn all_counters_are_printed_on_request() {
    let output = bin(&["campaign", "--profile", "reference", "--seeds", "20", "--coverage"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{text}");
    for part in ["pass", "operations ok", "leader changes", "torn writes", "seeds per second", "digest"] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn what_cannot_be_used_is_refused_with_status_2() {
    for args in [
        &["campaign", "--seeds", "0"][..],
        &["campaign", "--seeds", "5..3"],
        &["campaign", "--seeds", "many"],
        &["campaign", "--seeds", "999999999999999999999999"],
        &["campaign", "--no-such-flag"],
        &["campaign", "--mutant", "no_such_defect"],
        &["campaign", "--profile", "no_such_profile"],
        &["campaign", "--jobs", "0"],
        &["campaign", "--seeds", "1", "--json", "/no/such/folder/file.json"],
        &["campaign", "--shard", "3/2"],
        &["campaign", "--time", "soon"],
        &["campaign", "--seeds", "1", "--corpus", "Cargo.toml/corpus"],
        &["campaign", "--seeds", "1", "--corpus", "/proc/corpus"],
        &["explore", "--runs", "1", "--out", "Cargo.toml/found"],
        &["campaign", "--seeds", "1", "--json", "src"],
        &["campaign", "--mutant", "no_such\n\u{1b}[31mdefect"],
        &["merge", "/no/such/file.json"],
        &["replay", "/no/such/timeline.json"],
        &["check-history"],
        &["check-history", "/no/such/file.edn"],
        &["check-history", "Cargo.toml", "--format", "jsonl"],
        &["check-history", "Cargo.toml", "--model", "tree"],
        &["replay"],
        &["replay", "-1"],
        &["explore", "--first-root", "18446744073709551615"],
        &["explore", "--roots", "18446744073709551615"],
        &["explore", "--steps", "0"],
        &["check-determinism", "--seeds", "0"],
        &["check-determinism", "--json", "/no/such/folder/file.json"],
        &["replay", "1", "--json", "/no/such/folder/file.json"],
        &["no_such_command"],
        &[],
    ] {
        let output = bin(args);
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{args:?}: {error}");
        let (first, help) = error.trim_end().split_once("\nhelp: ").unwrap_or((error.trim_end(), ""));
        assert!(!first.contains(char::is_control), "{args:?}: {error}");
        assert!(!help.contains(|c: char| c.is_control() && c != '\n'), "{args:?}: {error}");
        assert!(error.starts_with("error: "), "{args:?}: {error}");
        assert!(output.stdout.is_empty(), "{args:?}");
        let is_of_controls = args.iter().any(|arg| arg.contains("control"));
        assert_eq!(error.contains("controls are harmless changes"), is_of_controls, "{args:?}: {error}");
    }
}

#[test]
fn raft_is_deterministic_whatever_is_changed_around_it() {
    let seeds = quick_or_full(1, 3);
    for profile in ["swarm", "reference"] {
        let output = bin(&[
            "check-determinism",
            "--seeds",
            &seeds.to_string(),
            "--profile",
            profile,
            "--quiet",
            "--json",
            "/dev/stdout",
        ]);
        assert_eq!(output.status.code(), Some(0), "{}", stdout(&output));
        let value = json(&output);
        assert_eq!((&value["seeds"], &value["divergences"]), (&seeds.into(), &serde_json::json!([])));
        assert_eq!(value["perturbations"].as_array().map(Vec::len), Some(13), "{value}");
    }
}

#[test]
fn a_failure_exits_1_and_its_line_reproduces_it() {
    let output = bin(&["campaign", "--seeds", "2", "--mutant", "canary", "--quiet"]);
    assert_eq!(output.status.code(), Some(1));
    let text = stdout(&output);
    let line =
        text.lines().find_map(|line| line.trim().strip_prefix("reproduce: ")).expect("a line to reproduce");
    // Without the package, cargo would compile everything again.
    assert!(line.contains(" -p bin --bin raft-sim -- "), "{line}");
    let args: Vec<&str> = line.split("-- ").nth(1).expect("arguments").split(' ').collect();
    let again = bin(&args);
    assert_eq!(again.status.code(), Some(1), "{line}");
    assert!(stdout(&again).contains("election safety"), "{}", stdout(&again));
}

#[test]
fn replay_gives_the_digest_that_another_process_gives() {
    let digest = |seed| json(&bin(&["replay", seed, "--json", "/dev/stderr"]).swapped())["digest"].clone();
    assert_eq!(digest("7"), digest("7"));
    assert_ne!(digest("7"), digest("8"));
}

#[test]
fn campaign_digests_agree_between_processes_threads_and_orders() {
    let digest = |extra: &[&str]| {
        let base =
            ["campaign", "--seeds", quick_or_full("1..6", "1..21"), "--quiet", "--json", "/dev/stdout"];
        let args: Vec<&str> = base.iter().chain(extra).copied().collect();
        json(&bin(&args))["digest"].clone()
    };
    let first = digest(&["--jobs", "1"]);
    assert_eq!(first, digest(&["--jobs", "2"]));
    assert_eq!(first, digest(&["--reverse"]));
}

#[test]
fn the_plan_of_a_seed_is_printed_as_json_and_not_run() {
    let output = bin(&["replay", "3", "--plan"]);
    assert_eq!(output.status.code(), Some(0));
    let timeline = json(&output);
    assert_eq!(timeline["seed"], 3);
    assert!(timeline["plan"]["faults"].as_array().is_some_and(|faults| !faults.is_empty()));
}

#[test]
fn a_reader_that_goes_away_does_no_harm() {
    let mut child = command(&["replay", "1", "--trace"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    drop(child.stdout.take());
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(0));
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn replay_gives_the_digest_that_the_campaign_recorded() {
    let campaign = json(&bin(&["campaign", "--seeds", "1..9", "--quiet", "--json", "/dev/stdout"]));
    let replay = json(&bin(&["replay", "5", "--json", "/dev/stderr"]).swapped());
    assert_eq!(campaign["run_digests"]["5"], replay["digest"]);
}

#[test]
fn merged_shards_are_what_one_run_gives() {
    let folder = folder("shards");
    let whole = folder.join("whole.json");
    // The defect fills the list of failures, too.
    let runs = quick_or_full("6", "40");
    let base = ["campaign", "--seeds", runs, "--mutant", "kv_no_dedup", "--quiet", "--json"];
    let run = |file: &Path, shard: &[&str]| {
        let args: Vec<&str> = base.iter().copied().chain([text(file)]).chain(shard.iter().copied()).collect();
        bin(&args).status.code()
    };
    assert_eq!(run(&whole, &[]), Some(1));
    let shards: Vec<PathBuf> = ["3/3", "1/3", "2/3"]
        .iter()
        .enumerate()
        .map(|(at, shard)| {
            let file = folder.join(format!("{at}.json"));
            assert!(matches!(run(&file, &["--shard", shard]), Some(0 | 1)));
            file
        })
        .collect();
    let args: Vec<&str> = ["merge"].into_iter().chain(shards.iter().map(|file| text(file))).collect();
    let merged = bin(&args);
    assert_eq!(merged.status.code(), Some(1), "a failure in any shard is one of the whole");
    let failed = json(&merged)["failures"].as_array().expect("a list").len();
    let verdict = stderr(&merged);
    assert!(verdict.starts_with(&format!("{failed} of {runs} runs failed: ")), "{verdict}");
    let timeless = |mut value: serde_json::Value| {
        let fields = value.as_object_mut().expect("an object");
        assert!(fields.remove("wall_ms").is_some() && fields.remove("seeds_per_second").is_some());
        value
    };
    let whole = serde_json::from_slice(&fs::read(whole).expect("written")).expect("JSON");
    assert_eq!(timeless(json(&merged)), timeless(whole));

    let incomplete = bin(&["merge", text(&shards[0]), text(&shards[1])]);
    assert_eq!(incomplete.status.code(), Some(2));
    let error = String::from_utf8_lossy(&incomplete.stderr);
    assert!(error.contains("missing result of shard 2/3"), "{error}");
    let twice = bin(&["merge", text(&shards[0]), text(&shards[0])]);
    assert_eq!(twice.status.code(), Some(2));
}

#[test]
fn a_campaign_ends_when_its_time_is_over() {
    let output = bin(&["campaign", "--seeds", "1000000", "--time", "700ms"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{text}");
    assert!(text.contains("time limit reached: ") && text.contains("of 1,000,000 seeds run"), "{text}");
}

#[test]
fn the_first_failure_is_the_last_where_that_is_wanted() {
    let args = ["campaign", "--seeds", "1000000", "--mutant", "canary", "--fail-fast", "--jobs", "1"];
    let output = bin(&args);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(text.contains("stopped after a failure: 1 of 1,000,000 seeds"), "{text}");
}

#[test]
fn a_corpus_keeps_what_failed_and_runs_it_first() {
    let folder = folder("corpus").join("that is").join("not there");
    let campaign = ["campaign", "--seeds", "3", "--corpus", text(&folder)];
    let found = bin(&[&campaign[..], &["--mutant", "canary"]].concat());
    assert_eq!(found.status.code(), Some(1), "{}", stdout(&found));
    let files: Vec<PathBuf> =
        fs::read_dir(&folder).expect("it is there").map(|entry| entry.expect("readable").path()).collect();
    assert_eq!(files.len(), 1, "one of a kind: {files:?}");

    let again = bin(&["replay", text(&files[0])]);
    assert_eq!(again.status.code(), Some(1), "{}", stdout(&again));
    assert_eq!(bin(&["replay", text(&files[0]), "--nodes", "3"]).status.code(), Some(2));

    // The seeds are sound without the defect; what is remembered is not.
    let remembered = bin(&campaign);
    assert_eq!(remembered.status.code(), Some(1));
    assert!(stdout(&remembered).contains("corpus: 1 timeline, 1 failed"), "{}", stdout(&remembered));

    // Once the defect is gone from the file, it passes, and that is told.
    let fixed = fs::read_to_string(&files[0])
        .expect("readable")
        .replace("\"planted\": \"canary\"", "\"planted\": null");
    fs::write(&files[0], fixed).expect("written");
    let passing = bin(&campaign);
    assert_eq!(passing.status.code(), Some(0), "{}", stdout(&passing));
    assert!(stdout(&passing).contains("0 failed, 1 fixed"), "{}", stdout(&passing));
}

#[test]
fn a_corpus_file_that_cannot_be_read_is_reported_and_the_campaign_goes_on() {
    let folder = folder("unreadable");
    fs::write(folder.join("empty.json"), "").expect("written");
    fs::create_dir(folder.join("folder.json")).expect("created");
    let (part, campaign) = (folder.join("part"), ["campaign", "--seeds", "3", "--corpus", text(&folder)]);
    let output = bin(&[&campaign[..], &["--quiet", "--json", text(&part)]].concat());
    let (error, told) = (stderr(&output), stdout(&output));
    assert_eq!(output.status.code(), Some(3), "{error}{told}");
    assert_eq!(error.lines().count(), 2, "{error}");
    assert!(
        error.contains("warning: invalid timeline ") && error.contains("empty.json: not a timeline"),
        "{error}"
    );
    assert!(error.contains("warning: cannot read ") && error.contains("folder.json: "), "{error}");
    assert_eq!(told, "not a pass: 2 corpus files skipped: not a valid timeline\n");
    let result: serde_json::Value =
        serde_json::from_slice(&fs::read(&part).expect("it was written")).expect("it is JSON");
    assert_eq!(
        (&result["runs"], result["corpus"]["unreadable"].as_array().map(Vec::len)),
        (&3.into(), Some(2))
    );

    let merged = bin(&["merge", text(&part)]);
    assert_eq!((merged.status.code(), stderr(&merged)), (Some(3), told));

    // A failure outranks the files.
    let failed = bin(&[&campaign[..], &["--quiet", "--mutant", "canary"]].concat());
    assert_eq!(failed.status.code(), Some(1), "{}", stdout(&failed));
}

#[test]
fn what_a_swarm_seed_drew_is_printed() {
    let plan = |seed| json(&bin(&["replay", seed, "--plan"]))["config"].clone();
    let timeouts =
        |seed| plan(seed)["parameters"]["raft"]["election_timeout_min_ms"].as_u64().expect("drawn");
    assert_ne!(timeouts("1"), timeouts("2"));
    assert_ne!(plan("1")["network"], plan("2")["network"]);
}

/// So that JSON on standard error can be read like that on standard output.
trait Swapped {
    fn swapped(self) -> Self;
}

impl Swapped for Output {
    fn swapped(self) -> Self {
        Self { stdout: self.stderr, stderr: self.stdout, ..self }
    }
}

/// A history of one key as JSON lines: (process, type, f, value).
fn history_file(name: &str, events: &[(u32, &str, &str, &str)]) -> PathBuf {
    let path = std::env::temp_dir().join(format!("check-history-{}-{name}.jsonl", std::process::id()));
    let line = |(at, (process, kind, f, value)): (usize, &(u32, &str, &str, &str))| {
        let time = (at + 1) * 1_000_000;
        format!(
            r#"{{"process": {process}, "type": "{kind}", "f": "{f}", "key": "k", "value": {value}, "time": {time}}}"#
        )
    };
    let lines: Vec<String> = events.iter().enumerate().map(line).collect();
    fs::write(&path, lines.join("\n")).expect("a history can be written");
    path
}

#[test]
fn histories_are_judged_with_their_reasons() {
    let lost = [
        (0, "invoke", "put", "7"),
        (0, "info", "put", "7"),
        (1, "invoke", "get", "null"),
        (1, "ok", "get", "7"),
    ];
    let good = history_file("good", &lost);
    let mut stale = lost.to_vec();
    stale.extend([(1, "invoke", "get", "null"), (1, "ok", "get", "null")]);
    let bad = history_file("bad", &stale);
    let (good_arg, bad_arg) = (good.to_str().expect("UTF-8"), bad.to_str().expect("UTF-8"));

    let output = bin(&["check-history", good_arg]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{text}");
    let condition = "key k: linearizable only if unknown put#0(7) took effect between 1 ms and 4 ms";
    assert!(text.contains(condition), "{text}");

    let page = bad.with_extension("html");
    let html = ["check-history", good_arg, bad_arg, "--html", page.to_str().expect("UTF-8")];
    let output = bin(&html);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(text.contains("key k: ") && text.contains("get#2, begun at 5 ms"), "{text}");
    assert!(fs::read_to_string(&page).expect("a page").contains("not linearizable"));

    let output = bin(&["check-history", bad_arg, "--json", "/dev/stderr"]).swapped();
    let json = json(&output);
    assert_eq!(json["files"][0]["verdict"], "not linearizable");
    assert_eq!(json["files"][0]["operations"], 3);
    for path in [&good, &bad, &page] {
        let _ = fs::remove_file(path);
    }
}

/// Knossos's registers hold 0 at first, Jepsen's later ones nothing: where the file does not tell, both are tried.
#[test]
fn what_was_there_at_first_can_be_said() {
    let path = std::env::temp_dir().join(format!("check-history-{}-first.edn", std::process::id()));
    let arg = path.to_str().expect("UTF-8");
    let zero = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 0}";
    fs::write(&path, zero).expect("a history can be written");
    let output = bin(&["check-history", arg]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert!(stdout(&output).contains("assuming the initial value 0"), "{output:?}");
    for (initial, status) in [("0", 0), ("nothing", 1), ("-5", 1)] {
        assert_eq!(
            bin(&["check-history", arg, "--initial", initial]).status.code(),
            Some(status),
            "{initial}"
        );
    }
    let nothing = "{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value nil}";
    fs::write(&path, format!("{nothing}\n{zero}")).expect("a history can be written");
    assert_eq!(bin(&["check-history", arg]).status.code(), Some(1), "nobody wrote the 0");
    let _ = fs::remove_file(&path);
}

#[test]
fn a_file_that_is_no_text_is_refused_with_its_line() {
    let path = std::env::temp_dir().join(format!("check-history-{}-bytes.jsonl", std::process::id()));
    fs::write(&path, b"\n\n{\"process\": \xFF}").expect("a file can be written");
    let output = bin(&["check-history", path.to_str().expect("UTF-8")]);
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{error}");
    assert!(error.contains(".jsonl:3: expected UTF-8"), "{error}");
    let _ = fs::remove_file(&path);
}

/// The first key would use up any budget: forty writes and swaps at once, and a read that none explains.
#[test]
fn a_cheap_violation_ends_the_check_of_a_history_unless_all_keys_are_wanted() {
    let hard = fs::read_to_string(hard_history("hard-and-cheap")).expect("written");
    let cheap = [("invoke", "null"), ("ok", "7")].map(|(kind, value)| {
        format!(r#"{{"process": 0, "type": "{kind}", "f": "get", "key": "z", "value": {value}}}"#)
    });
    let path = std::env::temp_dir().join(format!("check-history-{}-cheap.jsonl", std::process::id()));
    fs::write(&path, format!("{hard}\n{}", cheap.join("\n"))).expect("written");
    let budget = u64::MAX.to_string();
    let output = bin(&["check-history", text(&path), "--budget", &budget, "--json", "-"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert!(stderr(&output).contains("1 key not checked after the violation"), "{}", stderr(&output));
    let verdicts = |output| json(output)["files"][0]["keys"].clone();
    let of = |key: &str, verdict: &str| serde_json::json!({ "key": key, "verdict": verdict });
    assert_eq!(verdicts(&output), serde_json::json!([of("k", "not checked"), of("z", "not linearizable")]));

    let all = bin(&["check-history", text(&path), "--budget", "1000", "--all-keys", "--json", "-"]);
    assert_eq!(all.status.code(), Some(1), "{}", stderr(&all));
    assert_eq!(verdicts(&all), serde_json::json!([of("k", "undecided"), of("z", "not linearizable")]));
    let _ = fs::remove_file(&path);
}

/// Forty puts of few values at once, swaps between them, and a value that no order leaves.
fn hard_history(name: &str) -> PathBuf {
    let values: Vec<(String, String)> =
        (0..40).map(|v| (format!("{}", v % 20), format!("[{}, {}]", v % 20, (v * 7 + 1) % 20))).collect();
    let mut events = Vec::new();
    for kind in ["invoke", "ok"] {
        for (at, (put, cas)) in values.iter().enumerate() {
            let process = at as u32;
            events.push((process, kind, "put", put.as_str()));
            events.push((process + 100, kind, "cas", cas.as_str()));
        }
    }
    events.extend([(0, "invoke", "get", "null"), (0, "ok", "get", "99")]);
    history_file(name, &events)
}

#[test]
fn a_budget_that_is_used_up_exits_3_and_names_the_key() {
    let path = hard_history("hard");
    let output = bin(&["check-history", path.to_str().expect("UTF-8"), "--budget", "1000"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{text}");
    assert!(text.contains("key k: undecided"), "{text}");
    let _ = fs::remove_file(&path);
}

#[test]
fn a_defect_that_no_range_catches_is_no_pass() {
    let missed = bin(&["mutants", "--only", "figure8", "--budget", "1", "--repeat", "1"]);
    assert_eq!(missed.status.code(), Some(3), "{}", stdout(&missed));
    let help = stdout(&bin(&["mutants", "--help"]));
    let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(help.contains("3 if a defect was not caught"), "{help}");
}
