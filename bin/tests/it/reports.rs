//! Reports, stories and pages are true and in words, and a broken rule names its code.
#![cfg(feature = "mutants")]
#![allow(clippy::disallowed_methods, reason = "pages, sources and commands are real")]

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Mutex;
use std::{fs, iter, thread};

use serde_json::Value;

use crate::common::{bin, command, folder, stderr, stdout};

const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The longest sentence that a report leaves whole, with its property and time before it.
const LONGEST_LINE: usize = 420;

/// The folders of the programs under test, and of the Raft's clients.
const PROGRAMS: [&str; 4] = ["raft-async/src/", "bin/raft/src/", "bin/paxos/src/", "bin/hotstuff/src/"];

/// Only the code of these defects drops a future in the middle of I/O.
const DROPPING: [&str; 3] = ["cancelled_save", "half_read_frame", "log_write_timeout"];

/// All that a user reads of the first failure of a defect.
struct Texts {
    mutant: String,
    report: String,
    story: String,
    /// The failure, and the text of each record in a line.
    page: String,
}

impl Texts {
    /// `None` if no seed up to 200 fails.
    fn of(test: &str, protocol: &str, mutant: &str) -> Option<Self> {
        let folder = folder(&format!("{test}-{protocol}-{mutant}"));
        let run = |line: &str| {
            let line = format!("{line} --protocol {protocol} --mutant {mutant}");
            let output = command(&Vec::from_iter(line.split(' '))).current_dir(&folder).output().unwrap();
            assert!(matches!(output.status.code(), Some(0 | 1 | 3)), "{line}: {}", stderr(&output));
            stdout(&output)
        };

        let report = run("campaign --fail-fast --seeds 200 --jobs 1 --quiet");
        let (_, failure) = report.split_once("FAIL  seed ")?;
        let seed = failure.split([':', ' ']).next()?;
        let story = run(&format!("replay {seed} --trace --html run.html"));
        let page = text_of_page(&fs::read_to_string(folder.join("run.html")).unwrap());
        fs::remove_dir_all(&folder).unwrap();
        Some(Self { mutant: mutant.to_owned(), report, story, page })
    }

    /// The statements that are false or raw.
    fn flaws(&self) -> Vec<String> {
        let mut flaws = Vec::new();
        for (name, text) in [("report", &self.report), ("story", &self.story), ("page", &self.page)] {
            let of_lines = text.lines().filter_map(|line| Some(format!("{}: {line:.200}", flaw_of(line)?)));
            let flat = flat(text);
            let mut found = Vec::from_iter(of_lines.take(3).chain(wrong_places(&flat)));
            if flat.contains("dropped a future") && !DROPPING.contains(&self.mutant.as_str()) {
                found.push("a dropped future that no code has dropped".to_owned());
            }
            flaws.extend(found.iter().map(|flaw| format!("{}, {name}: {flaw}", self.mutant)));
        }
        flaws
    }
}

/// With single spaces in place of breaks and indentation.
fn flat(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn text_of_page(html: &str) -> String {
    let between = |begin: &str, end: &str| html.split_once(begin).unwrap().1.split_once(end).unwrap().0;
    let failure =
        between(r#"<section id="failure">"#, "</section>").replace("</p>", "\n").replace("<br>", "\n");
    let without_tags = failure.split('<').map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text));

    let run: Value = serde_json::from_str(between(r#"id="run">"#, "</script>")).unwrap();
    let records = run["records"].as_array().unwrap().iter().map(|record| record[3].as_str().unwrap());
    records.fold(without_tags.collect(), |text: String, record| text + "\n" + record)
}

fn flaw_of(line: &str) -> Option<&'static str> {
    let words = Vec::from_iter(line.split(' '));
    let is_struct = |words: &[&str]| words[1] == "{" && words[2].ends_with(':');
    let is_address = |word: &&str| {
        word.split_once("0x")
            .is_some_and(|(_, rest)| rest.chars().take_while(char::is_ascii_hexdigit).count() > 4)
    };

    if words.windows(3).any(is_struct) {
        Some("a struct")
    } else if words.iter().any(is_address) {
        Some("an address")
    } else if line.chars().count() > LONGEST_LINE {
        Some("a long line")
    } else {
        None
    }
}

/// Checks each `FILE.rs:LINE`, and the function before it in `` `name` at FILE.rs:LINE ``.
fn wrong_places(flat: &str) -> Vec<String> {
    let words = Vec::from_iter(flat.split(' '));
    let mut wrong = Vec::new();
    for (at, word) in words.iter().enumerate() {
        let Some((file, rest)) = word.trim_start_matches('(').split_once(".rs:") else { continue };
        let line: usize = rest.split(|c: char| !c.is_ascii_digit()).next().unwrap().parse().unwrap();
        let function = match words[..at] {
            [.., "in" | "from", function, "at"] => {
                function.strip_prefix('`').and_then(|it| it.strip_suffix('`'))
            }
            _ => None,
        };

        // A failure can need an order of two faults, whose tasks the simulator has spawned.
        let is_of_fault = matches!(words[..at], [.., task, "(spawned", "at"] if task.starts_with("`fault("));
        let file = format!("{file}.rs");
        let files = if !file.contains('/') {
            // Only the innermost frame of a stack in a sentence has its folder.
            PROGRAMS
                .iter()
                .flat_map(|folder| files_named(&file, &Path::new(WORKSPACE).join(folder)))
                .collect()
        } else if is_of_fault || PROGRAMS.iter().any(|folder| file.starts_with(folder)) {
            vec![Path::new(WORKSPACE).join(file)]
        } else {
            Vec::new()
        };

        if files.is_empty() {
            wrong.push(format!("{word} is not in the program"));
        } else if !files.iter().any(|file| has_code(file, line, None)) {
            wrong.push(format!("{word} has no code"));
        } else if !files.iter().any(|file| has_code(file, line, function)) {
            wrong.push(format!("{word} is not in {}", words[at - 2]));
        }
    }
    wrong
}

fn files_named(name: &str, folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.ends_with(name) { vec![path] } else { files_named(name, &path) }).collect()
}

/// Whether the line is not empty, and follows the declaration of `function`.
fn has_code(file: &Path, line: usize, function: Option<&str>) -> bool {
    let source = fs::read_to_string(file).unwrap_or_default();
    let above = Vec::from_iter(source.lines().take(line));
    let declares = |name: &str| above.iter().any(|text| text.contains(&format!("fn {name}")));
    above.len() == line
        && above.last().is_some_and(|text| !text.trim().is_empty())
        && function.is_none_or(declares)
}

/// The texts of a defect that fails within 200 seeds. They have no flaw.
#[track_caller]
fn checked(protocol: &str, mutant: &str) -> Texts {
    // Two tests may use one defect at the same time, so each has its own folder.
    let test = std::thread::current().name().expect("a test's thread has its name").replace("::", "-");
    let texts = Texts::of(&test, protocol, mutant).expect("a seed fails");
    assert_eq!(texts.flaws(), [""; 0]);
    texts
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(flat(text).contains(part), "no `{part}` in:\n{text:.8000}");
    }
}

#[test]
fn each_kind_of_flaw_is_noticed() {
    assert_eq!(flaw_of("n1 ReadConfirmed { index: 8 }"), Some("a struct"));
    assert_eq!(flaw_of("a waker (0x7ffd12345678)"), Some("an address"));
    assert_eq!(flaw_of(&"a task; ".repeat(60)), Some("a long line"));
    for place in [
        "at sim-runtime/src/lib.rs:1",
        "at raft-async/src/lib.rs:99999",
        "at raft-async/src/missing.rs:1",
        "at missing.rs:1",
        "from `missing` at leader.rs:1",
        "in `missing` at raft-async/src/lib.rs:1",
    ] {
        assert_eq!(wrong_places(place).len(), 1, "{place}");
    }
}

#[test]
fn a_broken_rule_names_its_functions_in_the_story_and_the_page() {
    let Texts { story, page, .. } = checked("raft", "ack_before_fsync");
    for text in [story, page] {
        assert_has(
            &text,
            &["The code behind the failure", "raft-async/src/server/follower.rs:", "`receive_append` at"],
        );
    }
    assert_has(
        &checked("raft", "read_index_no_noop").story,
        &["confirms a read", "`confirm_rounds` at leader.rs:"],
    );
}

/// Outside the workspace, a backtrace has absolute paths.
#[test]
fn the_first_screen_of_shrink_names_the_code_once_and_by_relative_paths() {
    let outside = std::env::temp_dir().join(format!("first-screen-{}", std::process::id()));
    fs::create_dir_all(&outside).unwrap();
    let arguments = ["shrink", "1", "--mutant", "ack_before_fsync", "--time", "1ms"];
    let printed = stdout(&command(&arguments).current_dir(&outside).output().unwrap());
    fs::remove_dir_all(&outside).unwrap();

    let screen = Vec::from_iter(printed.lines().take(24)).join("\n");
    assert_has(&screen, &["at raft-async/src/server/follower.rs:", "`receive_append` at follower.rs:"]);
    assert!(!printed.contains("/raft-async/"), "{printed}");

    let evidence = printed.lines().nth(1).unwrap().rsplit(": ").next().unwrap().trim();
    let first_frame = printed.lines().find(|line| line.trim_start().starts_with("in `")).unwrap();
    assert_eq!(flat(&printed).matches(evidence).count(), 1, "{printed}");
    assert_eq!(printed.lines().filter(|line| line.trim() == first_frame.trim()).count(), 1, "{printed}");
}

/// The summary within the first 40 lines of `shrink`, as one line. The search that follows it takes seconds, and is not awaited.
fn first_screen(mutant: &str, seed: &str, options: &[&str]) -> String {
    let mut shrink = command(&[&["shrink", seed, "--mutant", mutant, "--time", "1ms"], options].concat());
    let mut child = shrink.current_dir(folder(mutant)).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let screen = Vec::from_iter(lines.take(40).take_while(|line| !line.contains("reproduce:")));

    child.kill().unwrap();
    child.wait().unwrap();
    flat(&screen.join("\n"))
}

#[test]
fn the_first_screen_of_a_slowdown_names_the_holder_of_a_lock() {
    let screen = first_screen("connect_under_lock", "100", &[]);
    assert_has(
        &screen,
        &["operations a second in a calm period", "waits for a Mutex, in `write_after_lock`"],
    );
    assert_has(&screen, &["released, by task `connection to` of n1, in `connect_under_lock` at raft-async/"]);
    assert_has(&screen, &["The slowed work goes on here after its pauses", "The code that runs more often"]);
}

#[test]
fn a_stall_names_the_code_of_the_stuck_server_alone() {
    let Texts { story, page, .. } = checked("raft", "log_write_timeout");
    for text in [story, page] {
        assert_has(&text, &["Cause: n2 lacks entry", "task `log writer` of n2 had dropped a future"]);
        assert_has(&text, &["The code that repeats without progress", "The code that no longer runs"]);
        assert!(!text.contains("replicator.rs") && !text.contains("leader.rs"), "{text:.4000}");
    }
}

#[test]
fn a_wrong_entry_names_the_code_that_has_sent_it() {
    let screen =
        Vec::from_iter(checked("raft", "entry_cache_stale_suffix").story.lines().take(25)).join("\n");
    assert_has(&screen, &["That follows from a message of", "`send_entries`"]);
}

/// The first line after the one that contains `text`.
#[track_caller]
fn line_after<'a>(story: &'a str, text: &str) -> &'a str {
    let line = story.lines().skip_while(|line| !line.contains(text)).nth(1);
    line.unwrap_or_else(|| panic!("no `{text}` in:\n{story:.8000}")).trim()
}

fn lenient_story(seed: &str, mutant: &str) -> String {
    let mut replay = command(&["replay", seed, "--trace", "--lenient-premises", "--mutant", mutant]);
    stdout(&replay.current_dir(folder(&format!("lenient-{mutant}"))).output().unwrap())
}

#[test]
fn the_message_behind_a_step_was_sent_to_its_server() {
    let story = lenient_story("2", "heartbeat_commit_overreach");
    let server = line_after(&story, "The code behind the failure:").split(' ').next().unwrap();
    assert_has(line_after(&story, "That follows from a message of"), &[&format!(" to {server},")]);
}

#[test]
fn the_code_begins_with_the_record_that_the_cause_cites() {
    let story = lenient_story("15", "ack_before_fsync");
    let (_, cause) = story.split_once("Cause: ").unwrap();
    let server = cause.split(' ').next().unwrap();
    let record = cause.split(['(', ')']).nth(1).unwrap();
    assert_has(line_after(&story, "The code behind the failure:"), &[&format!("({record})")]);
    assert_has(&story, &[&format!("Before that, {server} has run:")]);
}

#[test]
fn a_disk_that_does_not_open_begins_with_the_lost_write_and_offers_no_waiver() {
    let story = lenient_story("2", "single_slot");
    assert_has(&flat(&story), &["Cause: An error names a file", "synced the write to /raft/hard-state"]);
    assert_has(line_after(&story, "The code behind the failure:"), &["/raft/hard-state"]);
    assert_has(&story, &["at raft-async/src/disk/storage.rs:"]);
    assert!(!story.contains("--waive"), "{story}");
}

#[test]
fn the_first_screen_names_its_property_once() {
    let screen = first_screen("local_read", "1", &["--lenient-premises"]).to_lowercase();
    assert_eq!(screen.matches("linearizability").count(), 1, "{screen}");
}

#[test]
fn a_damaged_disk_cites_its_latest_use_in_words() {
    let Texts { report, story, .. } = checked("raft", "wal_no_tail_trim");
    assert_has(&report, &["damaged frame", "a later segment follows"]);
    assert!(!report.contains("AppendEntries") && !story.contains("replicator.rs"), "{report}\n{story}");
}

#[test]
fn the_records_that_are_compared_have_their_code_too() {
    let line =
        "replay 1 --profile reference --mutant vote_no_log_check --lenient-premises --trace --format json";
    let printed = stdout(&bin(&Vec::from_iter(line.split(' '))));
    let objects = Vec::from_iter(printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
    let stacks = objects.last().unwrap()["code"].as_array().expect(&printed);

    let node_of =
        |stack: &Value| objects.iter().find(|it| it["record"] == stack["records"][0]).map(|it| &it["node"]);
    assert!(stacks.iter().filter_map(node_of).any(|node| Some(node) != node_of(&stacks[0])), "{stacks:?}");
    assert!(stacks.iter().all(|stack| stack["frames"][0]["line"].is_u64()), "{stacks:?}");
}

#[test]
fn a_wrong_answer_names_the_server_and_not_the_client() {
    let story = checked("raft", "local_read").story;
    assert_has(&story, &["LINEARIZABILITY", "at raft-async/src/server/"]);
    assert!(!story.contains("clients.rs"), "{story}");
}

/// The invariants of Paxos read `tracing` events, and name no records.
#[test]
fn other_protocols_get_their_code() {
    assert_has(&checked("paxos", "half_is_enough").story, &["at bin/paxos/src/"]);
    assert_has(&checked("hotstuff", "double_vote").story, &["at bin/hotstuff/src/replica.rs:"]);
}

/// These runs have kills that aim at a sync, and so strike within a poll.
#[test]
fn a_kill_is_no_dropped_future() {
    checked("raft", "figure8");
    checked("raft", "kv_no_dedup");
}

/// A server of this run halts for a failed sync, while another is under way.
#[test]
fn a_halt_is_no_dropped_future() {
    checked("raft", "wal_no_tail_trim");
}

#[test]
#[ignore = "slow"]
fn slow_a_run_that_is_also_stuck_lists_no_tasks() {
    assert_has(
        &checked("raft", "entry_cache_stale_suffix").report,
        &["also: stuck: time limit: not finished"],
    );
}

#[test]
#[ignore = "slow"]
fn slow_a_stuck_run_names_no_task_of_the_simulator() {
    assert_has(&checked("hotstuff", "stale_leader").report, &["stuck: time limit", "main of n2"]);
    checked("raft", "remove_leader_early_exit");
}

#[test]
fn the_harm_after_a_broken_rule_is_no_long_line() {
    assert_has(&checked("raft", "lease_survives_transfer").report, &["then linearizability"]);
}

#[test]
fn the_short_help_lists_no_defects() {
    for command in ["campaign", "replay", "shrink", "check-determinism", "mutants"] {
        let help = stdout(&bin(&[command, "-h"]));
        assert!(!help.contains("ack_before_fsync"), "{help}");
        assert_has(&help, &["[`--help` lists "]);
        assert_has(&stdout(&bin(&[command, "--help"])), &["ack_before_fsync"]);
    }
}

/// Checks each defect of the protocol that fails within 200 seeds.
fn check_all(protocol: &str) {
    const WORKERS: usize = 4;

    let line = ["raft-sim", "campaign", "--protocol", protocol, "--mutant", "?"].map(Into::into);
    let refusal = raft_sim::cli::app().check(&line).expect_err("no defect has that name");
    let names = refusal.get(clap::error::ContextKind::ValidValue).expect("it lists them").to_string();
    let defects =
        Vec::from_iter(names.split(", ").filter(|name| *name != "none" && !name.starts_with("control_")));

    let flaws_of = |mutant: &&str| {
        let flaws = Texts::of("all", protocol, mutant)?.flaws();
        println!("{mutant}: {flaws:?}");
        Some(flaws)
    };
    // A defect that does not fail takes twenty times as long as most others.
    let waiting = Mutex::new(defects.iter());
    let work = || Vec::from_iter(iter::from_fn(|| waiting.lock().unwrap().next()).filter_map(flaws_of));
    let of_failing = thread::scope(|scope| {
        let workers = [(); WORKERS].map(|()| scope.spawn(work));
        workers.map(|worker| worker.join().unwrap()).concat()
    });

    println!("{protocol}: {} of {} defects fail within 200 seeds", of_failing.len(), defects.len());
    assert!(3 * of_failing.len() > defects.len(), "too few defects were checked");
    let flaws = of_failing.concat();
    assert!(flaws.is_empty(), "{}", flaws.join("\n"));
}

#[test]
#[ignore = "takes minutes"]
fn no_defect_has_a_false_or_raw_statement_in_raft() {
    check_all("raft");
}

#[test]
#[ignore = "takes minutes"]
fn no_defect_has_a_false_or_raw_statement_in_paxos() {
    check_all("paxos");
}

#[test]
#[ignore = "takes minutes"]
fn no_defect_has_a_false_or_raw_statement_in_hotstuff() {
    check_all("hotstuff");
}
