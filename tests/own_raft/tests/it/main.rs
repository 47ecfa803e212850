//! The tutorial "Test your own Raft" is true, and each bug of its sample is found and explained.

mod raft;
mod variants;

use std::process::Command;

use oracles::sim_io::Scenario;
use own_raft::simulation::{Bug, simulation};
use test_support::quick_or_full;

const TUTORIAL: &str = include_str!("../../../../sim-io/docs/start/raft.md");
const SERVER: &str = include_str!("../../src/raft.rs");

fn blocks(language: &str) -> Vec<&'static str> {
    let blocks = TUTORIAL
        .split(&format!("```{language}\n"))
        .skip(1)
        .map(|rest| rest.split_once("\n```").unwrap().0)
        .collect::<Vec<_>>();
    assert!(!blocks.is_empty(), "the tutorial has no {language}");
    blocks
}

/// Runs commands that are separated by semicolons. Returns the output of the last, in one line.
fn run(commands: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let output = |line: &str| {
        Command::new(env!("CARGO_BIN_EXE_own-raft"))
            .args(line.split(' '))
            .current_dir(&folder)
            .output()
            .unwrap()
            .stdout
    };
    String::from_utf8(commands.split("; ").map(output).collect::<Vec<_>>().pop().unwrap())
        .unwrap()
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn the_tutorial_shows_the_code_of_the_sample() {
    let sources = [
        SERVER,
        include_str!("../../src/client.rs"),
        include_str!("../../src/simulation.rs"),
        include_str!("raft.rs"),
    ]
    .concat();
    blocks("rust,ignore").iter().for_each(|code| assert!(sources.contains(code), "{code}"));
    let dependencies = |manifest: &'static str| {
        let table = manifest.split("[dependencies]\n").last().unwrap();
        let lines = table.lines().take_while(|line| !line.is_empty()).filter(|line| !line.starts_with('#'));
        Vec::from_iter(lines.map(|line| line.split(['.', ' ']).next()))
    };
    let shown: Vec<_> = blocks("toml").into_iter().flat_map(dependencies).collect();
    assert_eq!(shown, dependencies(include_str!("../../Cargo.toml")));
    let select = SERVER.lines().position(|line| line.trim() == "futures::select! {").unwrap() + 1;
    assert!(TUTORIAL.contains(&format!("src/raft.rs:{select}\n")));
}

/// Runs the commands of the tutorial that begin with `check-determinism`, or all others.
fn assert_commands_print_what_is_shown(of_determinism: bool) {
    let examples = blocks("console").into_iter().flat_map(|block| block.split("$ cargo run -- ").skip(1));
    let chosen =
        Vec::from_iter(examples.filter(|example| example.starts_with("check-determinism") == of_determinism));
    assert!(!chosen.is_empty());

    for example in chosen {
        // A search for a bug ends at its first failure, but a campaign that passes runs all its seeds.
        let seeds = quick_or_full(20, 200);
        let example = example.replace("200\nno failure in 200 ", &format!("{seeds}\nno failure in {seeds} "));

        let (command, shown) = example.split_once('\n').unwrap();
        // A second worker may finish another failing seed before the campaign stops, which the output counts.
        let output = run(&command.replace("--fail-fast", "--fail-fast --jobs 1"));
        for line in shown.lines().map(|line| line.replace("  ", " ")) {
            assert!(output.contains(&line), "{command} lacks {line:?}: {output}");
        }
    }
}

mod commands {
    use super::assert_commands_print_what_is_shown;

    #[test]
    #[ignore = "slow"]
    fn slow_the_commands_of_the_tutorial_print_what_it_shows() {
        assert_commands_print_what_is_shown(false);
    }

    #[test]
    #[ignore = "slow"]
    fn slow_the_check_of_determinism_prints_what_the_tutorial_shows() {
        assert_commands_print_what_is_shown(true);
    }
}

#[test]
fn each_bug_is_found_within_200_seeds_and_its_deciding_message_is_shown() {
    for (bug, property, shown) in [
        (Bug::ForgetsVote, "monotonicity", "recovers term="),
        (Bug::LongerLogWins, "vote for a log that is not up to date", r#"{"Vote":"#),
        (Bug::Figure8, "claimed before chosen", r#"{"Appended":"#),
        (Bug::NoDedup, "exactly once", "executes client="),
        (Bug::LocalRead, "linearizability", r#"{"Reply":"#),
    ] {
        let raft = simulation(bug);
        let seed =
            (1..=200).find(|seed| raft.run_seed(*seed).findings.category().is_failure()).expect(property);
        let (report, story) = raft.tell(&raft.timeline(seed));
        assert_eq!(report.findings.first().unwrap().property, property);
        assert!(
            story.to_string().contains(shown) && story.to_string().contains("Servers at the failure"),
            "{story}"
        );
    }
}

#[test]
fn a_storm_is_named_also_after_a_merge() {
    // Seed 165 has a storm.
    let seeds = quick_or_full("156..176", "200");
    let shard = |nth| format!("campaign --seeds {seeds} --bug storm --shard {nth}/2 --json {nth}.json");
    let output = run(&format!("{}; {}; merge 1.json 2.json --json all.json", shard(1), shard(2)));
    assert!(
        output.contains("warning: a storm in seed ") && output.contains(r#"% like `{"Append":"#),
        "{output}"
    );
}

#[test]
fn the_correct_raft_has_no_failure_no_storm_and_no_gap_that_needs_tcp() {
    let output = run(&format!("campaign --seeds {} --coverage", quick_or_full(50, 10_000)));
    assert!(
        output.contains("no failure in ") && !output.contains("storm") && !output.contains("not checked"),
        "{output}"
    );
    for gap in output.split("not covered: ").skip(1) {
        assert!(
            ["connections", "segments", "custom fault: moment: caller"]
                .iter()
                .all(|of_tcp| !gap.starts_with(of_tcp)),
            "{gap}"
        );
    }
}
