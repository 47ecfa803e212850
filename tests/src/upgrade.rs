//! Runs a program of release 97254d4 after the edits of `sim-io/docs/upgrading.md`, which `build.rs` applies.

#![expect(deprecated, reason = "deprecated items are tested")]

use std::collections::BTreeSet;
use std::env;
use std::process::Command;

use serde_json::json;
use sim_io::simulation::{parameter, processes, read_timeline};
use sim_io::{Category, Scenario, Simulation};
use sim_runtime::Handle;

#[allow(warnings, clippy::all, reason = "the program is kept as it was written")]
pub(crate) mod program {
    include!(concat!(env!("OUT_DIR"), "/program.rs"));
}

/// The parts of the program read arguments and variables, so each runs in a process: this test, with `PROGRAM_PART` set.
#[test]
#[expect(clippy::disallowed_methods, reason = "the variable is read outside a run")]
fn the_program_runs() {
    if let Ok(part) = env::var("PROGRAM_PART") {
        let [correct, mistaken] = program::tests();
        return match part.as_str() {
            "hunt" => program::hunt::start(),
            "vacuous" => program::vacuous::start(),
            "correct" => correct(),
            _ => mistaken(),
        };
    }
    for (part, variable, succeeds, expected) in [
        ("hunt", ("KIND", "leases"), true, "{Pass: 3}"),
        ("hunt", ("TELL", "1"), true, "\nPass\n"),
        ("vacuous", ("SIM_SEEDS", "1"), true, "that timeline: mistaken Stuck, correct Pass"),
        ("correct", ("SIM_SEEDS", "3"), true, "running 1 test"),
        ("mistaken", ("SIM_SHRINK", "0"), false, "SIM_SEED="),
    ] {
        let output = Command::new(env::current_exe().expect("it is running"))
            // The harness takes the three arguments of `hunt` for names of tests.
            .args(["none", "3", "1", "upgrade::the_program_runs", "--exact", "--nocapture"])
            .env_clear()
            // Otherwise a test of the program would start another process, and look for itself by name.
            .env("SIM_ALONE", concat!(env!("OUT_DIR"), "/failure"))
            .envs([("PROGRAM_PART", part), variable])
            .output()
            .expect("it starts");
        let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() == succeeds && said.contains(expected), "{part}: {said}");
    }
}

#[test]
fn named_parameters_vary_only_in_a_swarm() {
    let simulation = || {
        Simulation::new("parameters").amount("size", &[4, 9]).processes(1, |me| async move {
            assert_eq!(processes(), me.processes());
            Handle::current().count("size", parameter("size"));
        })
    };
    let sizes = |simulation: Simulation| -> BTreeSet<u64> {
        (1..=20).map(|seed| simulation.run_seed(seed).coverage.get("size")).collect()
    };
    assert_eq!(sizes(simulation()), [4].into());
    assert_eq!(sizes(simulation().swarm(&[1])), [4, 9].into());
}

/// The file is the first line that `TELL=1 hunt` printed with that release.
#[test]
fn a_timeline_that_the_program_has_serialised_is_read() {
    let text = include_str!("../upgrade/timeline.json");
    let timeline = read_timeline(text).expect("valid");
    let old: serde_json::Value =
        serde_json::from_str(&text.replace(r#""field""#, r#""shuffled""#)).expect("JSON");
    let new = json!(timeline);
    assert_eq!((&new["seed"], &new["plan"]), (&old["seed"], &old["plan"]));
    for (key, value) in old["config"].as_object().expect("an object") {
        assert!(key == "parameters" || new["config"][key] == *value, "{key}");
    }
    assert_eq!(read_timeline(&new.to_string()).ok().as_ref(), Some(&timeline));
    let report = crate::simulation::lock_service(crate::Mistake::None).replay(&timeline);
    assert_eq!(report.findings.category(), Category::Pass);

    let named = text.replace(r#""parameters":{}"#, r#""parameters":{"size":9}"#);
    assert!(read_timeline::<()>(&named).is_err(), "a parameter must not be dropped");
    assert_eq!(read_timeline::<serde_json::Value>(&named).expect("valid").config.parameters["size"], 9);
}
