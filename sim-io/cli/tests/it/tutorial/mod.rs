//! The code of the manual's tutorial `start/protocol.md`, and the output of its commands.

use sim_cli::Program;
use sim_io::{Category, FaultKind, PlanConfig, Scenario, Simulation};
use tempfile::tempdir;

use crate::inputs;

#[expect(dead_code, reason = "`command_line` stands in for `main`")]
mod stale {
    include!("register.rs");

    async fn read() -> io::Result<u8> {
        let value = ask_majority(0).await?;
        Ok(value)
    }

    #[test]
    #[ignore = "the other tests start it"]
    fn command_line() {
        super::serve(simulation);
    }
}

#[expect(dead_code, reason = "`command_line` stands in for `main`")]
mod fixed {
    include!("register.rs");

    async fn read() -> io::Result<u8> {
        let value = ask_majority(0).await?;
        ask_majority(value).await?; // Now a majority has it.
        Ok(value)
    }

    #[sim_io::test(seeds = 20, check_determinism)]
    fn the_register_is_linearizable() -> Simulation {
        simulation()
    }

    #[test]
    #[ignore = "the other tests start it"]
    fn command_line() {
        super::serve(simulation);
    }

    #[test]
    fn a_kill_loses_the_register() {
        super::assert_fails_with_kills(simulation());
    }
}

#[derive(clap::Args, Clone, Debug)]
struct NoFlags {}

fn serve(simulation: fn() -> Simulation) {
    inputs::serve(&Program::new(move |_: &NoFlags| simulation()));
}

fn assert_fails_with_kills(simulation: Simulation) {
    let faults = PlanConfig::only(&[FaultKind::Partition, FaultKind::Pause, FaultKind::Kill]);
    let simulation = simulation.faults(faults);
    assert!((1..=200).any(|seed| simulation.run_seed(seed).findings.category() == Category::Linearizability));
}

/// The blocks of the page in this language. The page is outside this package, so it is read when the test runs.
fn blocks(language: &str) -> Vec<String> {
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/start/protocol.md")).unwrap();
    let fence = format!("```{language}\n");
    page.split(&fence).skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

fn in_one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
fn the_page_has_the_code_of_these_tests() {
    let sources = in_one_line(concat!(include_str!("register.rs"), include_str!("mod.rs")));
    let blocks = blocks("rust,ignore");
    assert_eq!(blocks.len(), 5);
    for item in blocks.iter().flat_map(|block| block.split("\n\n")) {
        assert!(sources.contains(&in_one_line(item)), "no test has:\n{item}");
    }
}

#[test]
fn the_commands_print_what_the_page_shows() {
    // For each command: the version of the program, further options, and the exit status.
    let steps = [
        ("stale", " --jobs 1", 1),
        ("stale", "", 1),
        ("stale", " --jobs 1", 1),
        ("fixed", " --jobs 1", 0),
        // Without `--twice`, the command starts its executable again, which here is the test harness. The test with the attribute
        // makes the whole check.
        ("fixed", " --jobs 1 --twice", 0),
    ];
    let blocks = blocks("console");
    assert_eq!(blocks.len(), steps.len());

    let folder = tempdir().unwrap();
    for (block, (version, options, status)) in blocks.iter().zip(steps) {
        let (command, shown) = block.strip_prefix("$ cargo run -- ").unwrap().split_once('\n').unwrap();
        let line = format!("{command}{options}");
        let printed = inputs::output(&format!("tutorial::{version}"), folder.path(), &line, status);
        for part in shown.lines().flat_map(|line| line.split("..")) {
            assert!(in_one_line(&printed).contains(&in_one_line(part)), "no `{part}` in:\n{printed}");
        }
    }
}
