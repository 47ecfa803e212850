//! Failures that are marked as known, in tests and in every command.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use sim_cli::Program;
use sim_io::{Category, FaultKind, PlanConfig, Simulation};
use sim_runtime::Handle;
use tempfile::tempdir;

use crate::inputs::{output, serve};

#[derive(clap::Args, Clone, Default, Debug)]
struct Flags {
    /// Multiples of this seed lose a value.
    #[arg(long, default_value_t = 3)]
    loses: u64,
    /// That ends their runs.
    #[arg(long)]
    ends: bool,
    /// This seed then also crashes.
    #[arg(long)]
    crashes: Option<u64>,
    /// A restart loses a value.
    #[arg(long)]
    forgets: bool,
}

fn simulation(&Flags { loses, ends, crashes, forgets }: &Flags) -> Simulation {
    let simulation = Simulation::new("store").duration(Duration::from_millis(100));
    simulation.faults(PlanConfig::only(&[FaultKind::Kill])).processes(1, move |_| async move {
        let world = Handle::current();
        let has_restarted = sim_io::fs::read("/state").await.is_ok();
        if if forgets { has_restarted } else { world.seed().is_multiple_of(loses) } {
            world.fail(Category::Invariant, "set", "lost", format!("value {} is gone", world.seed()));
            if ends {
                world.end_run();
            }
        }
        if crashes == Some(world.seed()) {
            world.fail(Category::Crash, "a server exited", "store", "status 1".to_owned());
        }
        for _ in 0..3 {
            sim_io::fs::write("/state", "1").await.unwrap();
        }
        std::future::pending::<()>().await;
    })
}

/// The file `known` has the patterns, so that they are no part of a timeline.
#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    let patterns = fs::read_to_string("known").unwrap_or_default();
    serve(&Program::new(move |flags| patterns.lines().fold(simulation(flags), Simulation::known_failure)));
}

#[track_caller]
fn expect(folder: &Path, line: &str, status: i32, parts: &[&str]) -> String {
    let text = output("known", folder, line, status);
    parts.iter().for_each(|part| assert!(text.contains(part), "{line}: no `{part}` in:\n{text}"));
    text
}

fn json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

const ADVICE: &str = "to mark it as known: add `.known_failure(\"set: lost\")` to the simulation";

#[test]
fn a_known_failure_is_counted_and_shown_but_fails_no_campaign() {
    let folder = tempdir().unwrap();
    let (at, campaign) = (folder.path(), "campaign --seeds 9 --fail-fast --jobs 1 --json result.json");
    expect(at, &format!("{campaign} --corpus old"), 1, &["3 of 9 seeds run", ADVICE]);
    fs::write(at.join("known"), "set: lost\nrepaired").unwrap();
    let shown = [
        "KNOWN  seed 3 (and 2 more): set: value 3 is gone",
        "the known failure `set: lost` occurred in 3 runs",
        "the known failure `repaired` did not occur",
        "no new failure in 9 runs; 3 runs with a known failure",
    ];
    for _ in 0..2 {
        expect(at, &format!("{campaign} --shrink --corpus new --summary summary.md"), 0, &shown);
    }
    assert_eq!(fs::read_dir(at.join("new")).unwrap().count(), 0);
    assert_eq!(json(&at.join("result.json"))["failures"][0]["known"], "set: lost");
    expect(at, "campaign --seeds 2 --corpus old", 0, &["0 failed, 1 with a known failure, 0 fixed"]);

    expect(at, "campaign --seeds 9 --shard 1/2 --json 1.json", 0, &[]);
    expect(at, "campaign --seeds 9 --shard 2/2 --json 2.json", 0, &[]);
    expect(at, "merge 1.json 2.json --json all.json", 0, &shown);
    expect(at, "replay 3", 1, &["marked as known by `set: lost`"]);
    expect(at, "shrink 3 --jobs 1", 1, &["value 3 is gone"]);
    expect(at, "replay shrunk-3.json --nearby 9", 1, &["in the same way"]);
    expect(at, "replay 1 --nearby 9", 0, &["0 of 9 fail", "with a known failure"]);
}

#[test]
fn a_known_failure_hides_neither_another_nor_that_little_was_tested() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    fs::write(at.join("known"), "is gone").unwrap();
    let failed = ["seed 6: crash: a server exited", "1 of 6 runs failed: 1 kind; 1 run with a known failure"];
    expect(at, "campaign --seeds 9 --fail-fast --jobs 1 --crashes 6", 1, &failed);
    expect(at, "replay 6 --crashes 6", 1, &["seed 6: crash", "value 6 is gone"]);
    expect(at, "shrink 6 --crashes 6 --jobs 1", 1, &["seed 6: crash"]);
    expect(at, "campaign --seeds 4 --loses 1", 0, &["4 runs with a known failure"]);
    expect(at, "campaign --seeds 4 --loses 2 --ends", 0, &["2 of them cut short"]);
    expect(
        at,
        "campaign --seeds 4 --loses 1 --ends",
        3,
        &["cut 4 of 4 runs short, so too little was tested"],
    );
}

#[test]
fn sweeps_and_searches_go_on_after_a_known_failure() {
    let folder = tempdir().unwrap();
    let (at, sweep) = (folder.path(), "sweep 1 --forgets --no-planned-faults --fail-fast");
    let explore = "explore --runs 8 --roots 8 --runs-per-root 1 --fail-fast";
    expect(at, sweep, 1, &[ADVICE]);
    expect(at, explore, 1, &[ADVICE, "stopped at the first finding"]);
    fs::write(at.join("known"), "set: lost\nrepaired").unwrap();
    let shown = ["known: invariant: set", "`repaired` did not occur"];
    expect(at, &format!("{sweep} --json whole.json"), 0, &shown);
    expect(at, &format!("{sweep} --shard 1/2 --json 1.json"), 0, &[]);
    expect(at, &format!("{sweep} --shard 2/2 --json 2.json"), 0, &[]);
    expect(at, "merge 1.json 2.json --json all.json", 0, &shown);
    let total = json(&at.join("all.json"))["total"].take();
    assert!(total == json(&at.join("whole.json"))["total"] && total["known"].as_u64() > Some(1), "{total}");
    expect(at, &format!("{sweep} --ends"), 3, &["too little was tested"]);
    expect(at, "sweep 3", 3, &["nothing was tried"]);
    assert!(expect(at, explore, 0, &shown).contains("8 runs"));
    expect(at, &format!("{explore} --loses 1"), 3, &["too little was tested"]);
}

#[test]
fn a_quiet_campaign_with_a_time_limit_says_how_many_seeds_ran() {
    expect(tempdir().unwrap().path(), "campaign --seeds 2 --quiet --time 1h", 0, &["no failure in 2 runs"]);
}

fn losing(loses: u64) -> Flags {
    Flags { loses, ..Flags::default() }
}

#[sim_io::test(seeds = 12)]
#[ignore = "the next test starts it"]
fn passes() -> Simulation {
    simulation(&losing(1)).known_failure("set: lost")
}

#[test]
fn a_test_warns_of_its_known_failures_and_one_seed_fails_with_them() {
    let run = |seed: Option<&str>| {
        let mut test = Command::new(std::env::current_exe().unwrap());
        test.args(["known::passes", "--exact", "--ignored"]).env_remove("SIM_SEEDS");
        test.envs(seed.map(|seed| ("SIM_SEED", seed))).output().unwrap()
    };
    let all = run(None);
    let warning = "the known failure `set: lost` occurred in 12 runs, as in: SIM_SEED=1 ";
    assert!(all.status.success() && String::from_utf8_lossy(&all.stderr).contains(warning), "{all:?}");
    assert!(!run(Some("1")).status.success());
}

#[sim_io::test(seeds = 12)]
#[should_panic(expected = "seed 6: crash")]
fn a_test_fails_with_another_failure() -> Simulation {
    simulation(&Flags { crashes: Some(6), ..losing(3) }).known_failure("set: lost")
}

#[sim_io::test(seeds = 4)]
#[should_panic(expected = "too little was tested")]
fn a_test_fails_if_most_runs_end_early() -> Simulation {
    simulation(&Flags { ends: true, ..losing(1) }).known_failure("set: lost")
}

#[test]
#[should_panic(expected = "an empty text matches every failure")]
fn a_pattern_must_not_be_empty() {
    drop(simulation(&losing(1)).known_failure(""));
}

#[test]
fn many_runs_without_an_enabled_fault_are_no_pass() {
    for (seeds, status) in [(2, 0), (100, 3)] {
        let line = format!("campaign --seeds {seeds} --forgets --quiet");
        expect(tempdir().unwrap().path(), &line, status, &["faults were enabled, but none took effect"]);
    }
}
