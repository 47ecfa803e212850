//! `sweep`: its files, its exit statuses, and its options.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::{FaultKind, PlanConfig, Simulation, assert_always};
use tempfile::tempdir;

use crate::inputs::{output, serve, start};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    #[arg(long)]
    in_place: bool,
    #[arg(long)]
    broken: bool,
}

/// Saves its state at 0 ms and at 20 ms.
async fn keeper(Flags { in_place, broken }: Flags) -> std::io::Result<()> {
    let is_empty = sim_io::fs::read("/state").await.is_ok_and(|state| state.is_empty());
    assert_always!(!is_empty && !broken, "the state is never empty");
    for _ in 0..2 {
        sim_io::fs::write(if in_place { "/state" } else { "/next" }, "content").await?;
        if !in_place {
            sim_io::fs::rename("/next", "/state").await?;
        }
        sim_io::time::sleep(Duration::from_millis(20)).await;
    }
    std::future::pending().await
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(|flags: &Flags| {
        let (flags, faults) = (flags.clone(), PlanConfig::only(&[FaultKind::Kill]));
        let simulation = Simulation::new("keeper").faults(faults).duration(Duration::from_millis(100));
        simulation.processes(1, move |_| keeper(flags.clone()))
    }));
}

fn result(folder: &Path) -> Value {
    serde_json::from_slice(&fs::read(folder.join("result.json")).unwrap()).unwrap()
}

#[test]
fn a_failure_is_saved_as_a_timeline_that_replays_and_shrinks() {
    let folder = tempdir().unwrap();
    let run = |line: &str, status| output("sweep", folder.path(), line, status);
    let text = run("sweep 1 --in-place --json result.json --html page.html --shrink", 1);
    for part in ["process: truncate /state", "4 of 4 tried, 2 fail", "(at the creation of /state by n1)"] {
        assert!(text.contains(part), "{part} in {text}");
    }
    let value = result(folder.path());
    assert_eq!(value["total"], json!({"possible": 4, "tried": 4, "missed": 0, "failed": 2, "undecided": 0}));
    let file = value["timelines"][0].as_str().unwrap();
    assert!(fs::read_to_string(folder.path().join("page.html")).unwrap().contains(file));
    assert!(run(&format!("replay {file}"), 1).contains("the state is never empty"));
    run(&format!("replay {}", file.replace(".json", "-shrunk.json")), 1);

    assert!(run(&format!("sweep {file}"), 1).contains("the base run does not pass"));
    assert!(run(&format!("sweep {file} --no-planned-faults"), 1).contains("4 of 4 tried, 2 fail"));
    assert_eq!(fs::read_dir(folder.path().join("swept")).unwrap().count(), 2, "equal files are saved once");
    assert!(run("replay result.json", 2).contains("the result of `sweep`"));
}

#[test]
fn options_choose_the_strikes() {
    let folder = tempdir().unwrap();
    for (options, status, expected) in [
        ("", 0, "6 of 6 tried, 0 fail"),
        ("--runs 2", 0, "2 of 6 tried"),
        ("--shard 2/2 --jobs 1", 0, "3 of 3 tried"),
        ("--strike pause,io_error --strike-from 10ms", 0, "4 of 4 tried"),
        ("--strike lose", 3, "nothing was tried"),
        ("--in-place --fail-fast", 1, "1 fails"),
        ("--broken --no-planned-faults", 1, "replay swept/pilot-1.json"),
        ("--strike flood", 2, "possible values: kill, "),
        ("--strike-for 13h", 2, "at most 12h"),
    ] {
        let text = output("sweep", folder.path(), format!("sweep 1 {options}").trim_end(), status);
        assert!(text.contains(expected), "{options}: {text}");
    }
}

#[test]
fn merged_shards_are_the_sweep_of_one_process() {
    let folder = tempdir().unwrap();
    let run = |line: &str, status| output("sweep", folder.path(), line, status);
    for (options, status, told) in [
        ("--in-place", 1, "in 2 runs; reproduce: "),
        ("--runs 5", 0, "5 of 6 tried, 0 fail"),
        ("--strike lose", 3, "0 of 0 tried"),
        ("--broken", 1, "the base run does not pass"),
    ] {
        run(&format!("sweep 1 {options} --json result.json"), status);
        let mut whole = result(folder.path());
        // Some of these shards have no strike.
        for shard in 1..=7 {
            let line = format!("sweep 1 {options} --shard {shard}/7 --json {shard}.json");
            start("sweep", folder.path(), &line).output().unwrap();
        }
        let text = run("merge 7.json 6.json 5.json 4.json 3.json 2.json 1.json --json result.json", status);
        assert!(text.contains(told), "{options}: {text}");
        let mut merged = result(folder.path());
        assert_eq!(saved_timelines(folder.path(), &mut merged), saved_timelines(folder.path(), &mut whole));
        assert_eq!(merged, whole, "{options}");
    }
}

/// Takes the paths of timeline files out of a result, and reads the files.
fn saved_timelines(folder: &Path, result: &mut Value) -> Vec<String> {
    result["findings"]
        .as_array_mut()
        .unwrap()
        .iter_mut()
        .for_each(|finding| finding["reproduce"] = Value::Null);
    let paths: Vec<String> = serde_json::from_value(result["timelines"].take()).unwrap();
    paths.iter().map(|path| fs::read_to_string(folder.join(path)).unwrap()).collect()
}

#[test]
fn merge_names_missing_shards_and_refuses_those_of_other_sweeps() {
    let folder = tempdir().unwrap();
    let run = |line: &str, status| output("sweep", folder.path(), line, status);
    let mut pod = start("sweep", folder.path(), "sweep 1 --shard auto --json pod.json");
    assert!(pod.env("JOB_COMPLETION_INDEX", "0").env("SIM_SHARDS", "2").output().unwrap().status.success());
    assert!(run("merge pod.json", 2).contains("these completion indexes have runs left: 1"));
    assert!(run("merge pod.json --missing", 3).ends_with("\n1\n"));
    for (line, expected) in [
        ("sweep 2 --shard 2/2", "it has seed 2"),
        ("sweep 1 --shard 2/3", "one of 3 shards"),
        ("sweep 1 --shard 1/2", "given twice"),
        ("sweep 1 --shard 2/2 --in-place", "flags `--in-place`"),
        ("sweep 1 --shard 2/2 --strike pause", "differ in `--strike`"),
        ("sweep 1 --shard 2/2 --strike-for 5ms", "differ in `--strike`"),
        ("sweep 1 --shard 2/2 --runs 2", "differ in `--strike`"),
        ("campaign --seeds 2 --shard 2/2", "it is the result of `campaign`"),
    ] {
        start("sweep", folder.path(), &format!("{line} --json result.json")).output().unwrap();
        let text = run("merge pod.json result.json", 2);
        assert!(text.contains(expected), "{line}: {text}");
    }

    run("sweep 1 --shard 2/2 --json result.json", 0);
    assert!(run("merge pod.json result.json --idle-allowed 5", 2).contains("are for campaigns"));
    let mut other_build = result(folder.path());
    other_build["setup"]["program"] = json!("0");
    fs::write(folder.path().join("other.json"), other_build.to_string()).unwrap();
    assert!(run("merge pod.json other.json", 2).contains("another executable"));
    run("merge pod.json other.json --allow-different-builds", 0);
}

#[test]
fn a_stopped_shard_is_no_pass_until_it_has_run_again() {
    let folder = tempdir().unwrap();
    let run = |line: &str, status| output("sweep", folder.path(), line, status);
    run("sweep 1 --shard 1/2 --json 1.json", 0);
    run("sweep 1 --shard 2/2 --json 2.json", 0);
    // The first two runs of the sweep include one of this shard.
    run("sweep 1 --shard 2/2 --runs 2 --json result.json", 0);
    let mut stopped = result(folder.path());
    (stopped["interrupted"], stopped["setup"]["runs"]) = (json!(true), Value::Null);
    fs::write(folder.path().join("stopped.json"), stopped.to_string()).unwrap();
    let text = run("merge 1.json stopped.json", 3);
    for part in ["shard 2/2 was stopped after 1 of 3 injections", "4 of 6 tried, 0 fail; interrupted"] {
        assert!(text.contains(part), "{part} in {text}");
    }
    run("merge 1.json stopped.json 2.json", 0);
}

#[test]
fn a_result_with_any_number_changed_is_merged_or_refused() {
    let folder = tempdir().unwrap();
    for shard in 1..=2 {
        let line = format!("sweep 1 --in-place --shard {shard}/2 --json {shard}.json");
        start("sweep", folder.path(), &line).output().unwrap();
    }
    let text = fs::read_to_string(folder.path().join("1.json")).unwrap();
    let numbers =
        text.match_indices(": ").map(|(at, _)| at + 2).filter(|at| text.as_bytes()[*at].is_ascii_digit());
    let mut refused = 0;
    for (count, at) in numbers.enumerate() {
        let rest = text[at..].trim_start_matches(|c: char| c.is_ascii_digit());
        let number = ["18446744073709551615", "7", "-1"][count % 3];
        fs::write(folder.path().join("changed.json"), [&text[..at], number, rest].concat()).unwrap();
        let status = start("sweep", folder.path(), "merge changed.json 2.json").output().unwrap().status;
        assert!(matches!(status.code(), Some(1 | 2)), "{number} at {at}: {status}");
        refused += usize::from(status.code() == Some(2));
    }
    assert!(refused >= 20, "{refused}");
}
