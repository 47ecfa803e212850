//! Exports, nearby timelines and limits of shrinking, for a service that acknowledges what it has not synced.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::checks::Invocation;
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::simulation::Node;
use sim_io::{Scenario, Simulation};
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::time::sleep;
use sim_runtime::verdict::Findings;
use tempfile::tempdir;

use crate::inputs::{output, serve, start};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// Runs that were shortened take this many real milliseconds.
    #[arg(long, default_value_t = 0)]
    slow: u64,
}

/// Writes `old` durably, and `new` over it after a second. Without the fix, that is acknowledged but not synced.
async fn server(me: Node, is_fixed: bool) -> std::io::Result<()> {
    tracing::info!(line = "hello\tworld", "stdout");
    if me.incarnation > 1 {
        let is_acknowledged = me.shared::<std::cell::Cell<bool>>().get();
        assert!(!is_acknowledged || sim_io::fs::read("/value").await? == b"new", "the value is lost");
        return Ok(());
    }
    let file = sim_io::fs::File::create("/value").await?;
    file.write_all_at(b"old", 0).await?;
    file.sync_all().await?;
    sim_io::fs::sync_dir("/").await?;
    sleep(Duration::from_secs(1)).await;
    let write = Invocation::begin(0, "write", "new");
    file.write_all_at(b"new", 0).await?;
    if is_fixed {
        file.sync_all().await?;
    }
    me.shared::<std::cell::Cell<bool>>().set(true);
    write.ok("new");
    std::future::pending().await
}

fn simulation(&Flags { slow }: &Flags) -> Simulation {
    let is_fixed = Path::new("fixed").exists();
    let faults = PlanConfig { first_ms: 2_000, ..PlanConfig::only(&[FaultKind::PowerOff]) };
    let simulation = Simulation::new("service").processes(1, move |me| server(me, is_fixed)).faults(faults);
    simulation.node_names(|_, node| format!("../store-{}", node.0)).observe(move |run, _| {
        if slow > 0 && run.config().faults.heal_at_ms < 6_000 {
            fs::write("slow run", "").unwrap();
            thread::sleep(Duration::from_millis(slow));
        }
    })
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(simulation).with_inputs(|_| vec!["fixed".into()]));
}

/// A seed that loses the value.
const SEED: u64 = 3;

fn json_in(folder: &Path, file: &str) -> Value {
    serde_json::from_slice(&fs::read(folder.join(file)).unwrap()).unwrap()
}

#[test]
fn an_export_has_the_disk_of_the_moment_and_the_log_and_history_of_the_run() {
    let temporary = tempdir().unwrap();
    let folder = temporary.path();
    let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();
    for (name, options, value, says) in [
        ("early", "--export-at 0.9s", "old", "disks at 900.000 ms: what a process would read"),
        ("written", "--export-at 1999.999ms", "new", "store-1: up"),
        ("durable", "--export-at 1.5s --export-durable", "old", "only what is durable"),
        ("down", "--export-at 2s", "old", "store-1: down after a power loss"),
        ("end", "--export-at 1h", "old", "(the end of the run)"),
    ] {
        let text = output("replaying", folder, &format!("replay {SEED} --export {name} {options}"), 1);
        assert_eq!(read(&format!("{name}/_.._store-1/disk/value")), value, "{name}");
        assert!(text.contains(says) && read(&format!("{name}/README.txt")).contains(says), "{text}");
    }
    let log = read("early/_.._store-1/log.txt");
    let parts = [
        " ms  stdout  hello\tworld",
        "900.000 ms  ------  the disk",
        "2000.000 ms  ------  power lost",
        "restarted",
    ];
    assert!(parts.map(|part| log.find(part).expect(&log)).is_sorted(), "{log}");
    assert!(read("end/history.edn").contains(":type :invoke"));
    assert_eq!(json_in(folder, "end/history.json")[1]["type"], "ok");

    let text = output("replaying", folder, &format!("replay {SEED} --export early"), 2);
    assert!(text.contains("cannot export to early: the folder is not empty"), "{text}");
    assert_eq!(fs::read_dir(folder).unwrap().count(), 5);
}

#[test]
fn a_run_that_ends_in_the_panic_of_an_invariant_has_disks() {
    struct Panics;
    impl Invariant for Panics {
        fn name(&self) -> &'static str {
            "panics"
        }

        fn observe(&mut self, _: &View<'_>, _: &mut Findings) {
            panic!("an assertion of the user");
        }
    }
    let simulation = simulation(&Flags { slow: 0 }).invariant(|| Panics);
    let snapshot = simulation.snapshot(&simulation.timeline(SEED), None, sim_io::fs::Side::Visible);
    assert_eq!(snapshot.disks.len(), 1);
}

#[test]
fn a_log_has_the_data_that_a_power_loss_has_destroyed() {
    let temporary = tempdir().unwrap();
    let text = output("replaying", temporary.path(), &format!("logs {SEED} --kind disk"), 1);
    assert!(text.contains("  disk    ") && text.contains("/value"), "{text}");
}

#[test]
fn nearby_timelines_fail_until_the_defect_is_fixed() {
    let temporary = tempdir().unwrap();
    let folder = temporary.path();
    let run = |line: &str, status| output("replaying", folder, line, status);
    run(&format!("shrink {SEED} --out small.json"), 1);
    let results = [1, 3].map(|jobs| {
        run(&format!("replay small.json --nearby 30 --jobs {jobs} --json result.json"), 1);
        json_in(folder, "result.json")["nearby"].clone()
    });
    assert_eq!(results[0], results[1]);
    assert!((3..30).contains(&results[0]["failed_alike"].as_u64().unwrap()), "{results:?}");
    assert!(!run("replay nearby-small.json", 1).contains("note"));
    assert_ne!(json_in(folder, "nearby-small.json")["seed"], json_in(folder, "small.json")["seed"]);

    fs::write(folder.join("fixed"), "").unwrap();
    let text = run("replay small.json", 3);
    assert!(text.contains("fixed has changed") && text.contains("replay small.json --nearby"), "{text}");
    let text = run("replay small.json --nearby 30", 0);
    assert!(text.contains("0 of 30 fail"), "{text}");
}

#[test]
fn the_time_limit_ends_shrinking_with_a_file_that_fails() {
    let temporary = tempdir().unwrap();
    let line = format!("shrink {SEED} --slow 50 --time 1ms --jobs 1 --out small.json --json result.json");
    let text = output("replaying", temporary.path(), &line, 1);
    assert!(text.contains("(time limit reached)") && text.contains("continue: "), "{text}");
    assert_eq!(json_in(temporary.path(), "result.json")["complete"], json!(false));
    output("replaying", temporary.path(), "replay small.json", 1);
}

#[test]
fn a_signal_saves_the_best_timeline_without_waiting_for_a_run() {
    let temporary = tempdir().unwrap();
    let folder = temporary.path();
    let line = format!("campaign --seeds {SEED}..{} --slow 3600000 --shrink", SEED + 1);
    let mut child = start("replaying", folder, &line).stdout(Stdio::piped()).spawn().unwrap();
    while !folder.join("slow run").exists() {
        assert_eq!(child.try_wait().unwrap(), None);
        thread::sleep(Duration::from_millis(20));
    }
    assert!(Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap().success());
    let lines: Vec<_> = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap).collect();
    assert_eq!(child.wait().unwrap().code(), Some(1), "{lines:?}");
    assert!(lines.iter().any(|line| line.contains("(interrupted)")), "{lines:?}");
    let file = fs::read_dir(folder.join("shrunk")).unwrap().next().unwrap().unwrap();
    let text = output("replaying", folder, &format!("replay shrunk/{}", file.file_name().display()), 1);
    assert!(!text.contains("note"), "{text}");
}
