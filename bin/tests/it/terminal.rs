//! Output on terminals of several widths: no line is longer, no word is broken, no column is lost.

#![cfg(target_os = "linux")]

use std::process::{Command, Stdio};

use test_needs::needs;

use crate::common::NEVER_SLOW;

/// What a terminal with so many columns shows.
fn on_terminal(columns: usize, args: &str) -> String {
    let program = env!("CARGO_BIN_EXE_raft-sim");
    let command = format!("stty cols {columns} rows 40; {program} {args}");
    let script = Command::new("script")
        .args(["--quiet", "--command", &command, "/dev/null"])
        .env("NO_COLOR", "1")
        .envs([NEVER_SLOW])
        .stdin(Stdio::null())
        .output();
    let text =
        String::from_utf8_lossy(&script.expect("it is part of util-linux").stdout).replace("\r\n", "\n");
    // A progress bar is overwritten by the text after it.
    let lines: Vec<_> =
        text.lines().map(|line| without_escapes(line.rsplit('\r').next().unwrap_or(line))).collect();
    lines.join("\n")
}

/// Without sequences such as ESC [ 2 K.
fn without_escapes(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        text + part.trim_start_matches(|c: char| !c.is_alphabetic()).get(1..).unwrap_or("")
    })
}

/// The words from `start` on, without line breaks of commands, and without the line about time.
fn words<'a>(text: &'a str, start: &str) -> Vec<&'a str> {
    let text = &text[text.find(start).unwrap_or_else(|| panic!("{start} is missing: {text}"))..];
    let (before, after) = text.split_once(" runs in ").unwrap_or((text, ""));
    // With `--coverage`, the rate of seeds precedes that line.
    let before =
        before.split_once(" per second").map_or(before, |(before, _)| before.rsplit_once('\n').unwrap().0);
    let after = after.split_once("digest").map_or(after, |(_, after)| after);
    before.split_whitespace().chain(after.split_whitespace()).filter(|word| *word != "\\").collect()
}

#[needs(script)]
#[test]
#[ignore = "slow"]
fn slow_lines_fit_the_terminal_and_words_stay_whole() {
    for (args, start) in [
        ("--help", "Tests Raft"),
        ("mutants --help", "Measure"),
        ("campaign --seeds 2", ""),
        ("campaign --seeds 2 --mutant canary", ""),
        ("campaign --seeds 2 --coverage", "verdicts"),
        // Between the events, a wider terminal has room for more.
        ("replay 2 --mutant kv_no_dedup --trace", "seed 2: invariant"),
    ] {
        let [narrow, wide] = [80, 120].map(|columns| {
            let text = on_terminal(columns, args);
            let longest = text.lines().max_by_key(|line| line.chars().count()).unwrap_or_default();
            assert!(longest.chars().count() <= columns, "{args}: {longest}");
            text
        });
        assert_eq!(words(&narrow, start), words(&wide, start), "{args}");
    }
}

#[needs(script)]
#[test]
#[ignore = "slow"]
fn slow_a_story_has_a_column_for_each_node() {
    for columns in [80, 120] {
        let story = on_terminal(columns, "replay 6 --profile reference --mutant double_vote --trace");
        let head = story.lines().find(|line| line.starts_with("  record   time ms ")).expect("a head");
        assert!(
            ["n1", "n2", "n3", "n4", "n5"].iter().filter(|node| head.contains(**node)).count() >= 3,
            "{head}"
        );
    }
}
