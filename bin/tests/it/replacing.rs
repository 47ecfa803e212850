//! The files that an output replaces, and those that it must not.

#![expect(clippy::disallowed_methods, reason = "a command line deals with real files")]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Output;

use crate::common::{command, folder, stderr, stdout};

const HISTORY: &str = "{\"process\": 1, \"type\": \"invoke\", \"f\": \"get\"}\n";
const SMALL: &str = "--profile reference --nodes 3 --clients 1 --duration-ms 300";

fn run(folder: &Path, line: &str) -> Output {
    let line = line.replace("SMALL", SMALL);
    let mut command = command(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(folder).env("GITHUB_STEP_SUMMARY", folder.join("step")).output().expect("it starts")
}

#[track_caller]
fn assert_works(folder: &Path, line: &str) {
    let output = run(folder, line);
    assert!(matches!(output.status.code(), Some(0 | 1 | 3)), "{line}: {}", stderr(&output));
}

/// All files below a folder, with their contents.
fn contents(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("readable").path());
    let of = |path: PathBuf| match fs::read(&path) {
        Ok(bytes) => vec![(path, bytes)],
        Err(_) => contents(&path),
    };
    let mut files: Vec<_> = paths.flat_map(of).collect();
    files.sort_unstable();
    files
}

#[track_caller]
fn assert_refused(folder: &Path, line: &str, why: &str) {
    let (before, output) = (contents(folder), run(folder, line));
    let error = stderr(&output);
    assert_eq!((output.status.code(), stdout(&output).as_str()), (Some(2), ""), "{line}: {error}");
    assert!(
        error.starts_with("error: ") && error.contains(why) && error.contains("\nhelp: "),
        "{line}: {error}"
    );
    assert!(contents(folder) == before, "{line}");
}

fn released(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

/// Every option that names a file, at the end of its command.
const WRITERS: [&str; 16] = [
    "campaign --seeds 1 SMALL --summary",
    "campaign --seeds 1 SMALL --json",
    "replay 1 SMALL --json",
    "replay 1 SMALL --html",
    "replay 1 SMALL --perfetto",
    "shrink 1 --mutant canary SMALL --time 1ms --out",
    "shrink 1 --mutant canary SMALL --time 1ms --json",
    "shrink 1 --mutant canary SMALL --time 1ms --html",
    "sweep 1 --runs 1 SMALL --json",
    "sweep 1 --runs 1 SMALL --html",
    "explore --runs 1 SMALL --json",
    "check-determinism --seeds 1 SMALL --json",
    "bench --seeds 1 --rounds 1 SMALL --json",
    "mutants --only canary --budget 1 --repeat 1 --json",
    "check-history history --json",
    "check-history history --html",
];

#[test]
fn an_output_replaces_an_empty_file_and_its_like_but_no_other_file() {
    let folder = folder("replacing kinds");
    fs::write(folder.join("history"), HISTORY).expect("written");
    fs::copy(released("48ba09c/shard-1.json"), folder.join("result.json")).expect("copied");
    fs::copy(released("48ba09c/raft-plan.json"), folder.join("timeline.json")).expect("copied");
    let foreign = [
        HISTORY,
        "services: {}\n",
        r#"{"files": ["a"]}"#,
        "### Notes: a\n",
        "<!doctype html>\n<html lang=\"en\">\n",
    ];
    for (writer, text) in WRITERS.iter().zip(foreign.iter().cycle()) {
        fs::write(folder.join("file.json"), text).expect("written");
        assert_refused(&folder, &format!("{writer} file.json"), "file.json: it exists, and is not ");
        let other = if writer.ends_with("--out") { "result.json" } else { "timeline.json" };
        assert_refused(&folder, &format!("{writer} {other}"), ", not ");

        fs::write(folder.join("file.json"), "").expect("written");
        assert_works(&folder, &format!("{writer} file.json"));
        assert!(fs::metadata(folder.join("file.json")).expect("it exists").len() > 0, "{writer}");
        // A cheaper command with the same option shows that the file is recognized.
        let option = writer.rsplit(' ').next().expect("it has one");
        let cheapest = WRITERS.iter().rfind(|other| other.ends_with(option)).expect("itself");
        assert_works(&folder, &format!("{cheapest} file.json"));
    }
}

#[test]
fn results_and_timelines_of_all_releases_are_replaced() {
    let folder = folder("replacing released");
    fs::write(folder.join("history"), HISTORY).expect("written");
    for name in
        ["97254d4/shard-1.json", "0502f30/shard-1.json", "48ba09c/shard-1.json", "48ba09c/sweep-1.json"]
    {
        fs::copy(released(name), folder.join("old.json")).expect("copied");
        assert_works(&folder, "check-history history --json old.json");
    }
    for name in ["97254d4/raft-shrunk.json", "0502f30/raft-shrunk.json"] {
        fs::copy(released(name), folder.join("old.json")).expect("copied");
        assert_works(&folder, "shrink 1 --mutant canary SMALL --time 1ms --out old.json");
    }
}

#[test]
fn no_output_replaces_an_input_under_any_name() {
    let folder = folder("replacing inputs");
    for name in ["shard-1.json", "shard-2.json", "raft-shrunk.json"] {
        fs::copy(released("48ba09c").join(name), folder.join(name)).expect("copied");
    }
    fs::write(folder.join("empty.json"), "").expect("written");
    fs::create_dir(folder.join("folder")).expect("created");
    for (line, input) in [
        ("merge shard-1.json shard-2.json --json", "shard-2.json"),
        ("shrink raft-shrunk.json --out", "raft-shrunk.json"),
        ("check-history empty.json --html", "empty.json"),
    ] {
        symlink(input, folder.join(format!("soft-{input}"))).expect("linked");
        fs::hard_link(folder.join(input), folder.join(format!("hard-{input}"))).expect("linked");
        for prefix in ["", "./", "folder/../", "soft-", "hard-"] {
            assert_refused(&folder, &format!("{line} {prefix}{input}"), "it is an input of this command");
        }
    }
}

#[test]
fn two_outputs_do_not_share_a_file() {
    let folder = folder("replacing twice");
    fs::create_dir(folder.join("empty")).expect("created");
    symlink("empty", folder.join("link")).expect("linked");
    for line in [
        "campaign --json a --summary ./a",
        "campaign --json a --corpus a",
        "replay 1 --html empty/a --perfetto link/a",
        "replay 1 --export empty --json link/history.json",
        "shrink 1 --mutant canary --json shrunk-1.json",
    ] {
        assert_refused(&folder, line, "another output of this command");
    }
    assert_works(&folder, "replay 1 SMALL --json /dev/null --html /dev/null");
}

#[test]
fn an_export_sees_through_a_missing_folder() {
    let folder = folder("replacing export");
    fs::create_dir(folder.join("full")).expect("created");
    fs::write(folder.join("full/README.txt"), "mine").expect("written");
    assert_refused(&folder, "replay 1 --export new/../full", "the folder is not empty");
}

#[test]
fn the_summary_of_a_workflow_keeps_what_others_have_written() {
    let folder = folder("replacing step");
    fs::write(folder.join("step"), "# Build\n").expect("written");
    (0..2).for_each(|_| assert_works(&folder, "campaign --seeds 1 SMALL --summary step"));
    let summary = fs::read_to_string(folder.join("step")).expect("readable");
    assert!(summary.starts_with("# Build\n") && summary.matches("### raft: ").count() == 2, "{summary}");
}

#[test]
fn shrinking_neither_replaces_nor_repeats_a_timeline_of_the_corpus() {
    let folder = folder("replacing corpus");
    let line =
        "campaign --seeds 1 --mutant canary SMALL --corpus . --shrink --shrink-seeds 1 --summary summary";
    assert_works(&folder, line);
    let before = contents(&folder);
    assert_works(&folder, line);
    assert_eq!(contents(&folder).len(), before.len());

    let [(shrunk, _), (_, other), _summary] = &before[..] else { panic!("{} files", before.len()) };
    assert!(shrunk.to_string_lossy().ends_with("-shrunk.json"));
    fs::write(shrunk, other).expect("written");
    assert_works(&folder, line);
    assert_eq!((&fs::read(shrunk).expect("readable"), contents(&folder).len()), (other, before.len() + 1));
}
