//! The flags, JSON keys, cluster files, timelines and results of every release keep working.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use test_needs::needs;
use test_released::Executable;

use crate::project::Project;

pub const FAULTRUN: Executable = Executable {
    path: env!("CARGO_BIN_EXE_faultrun"),
    releases: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released"),
};

pub fn released(name: &str) -> PathBuf {
    Path::new(FAULTRUN.releases).join(name)
}

fn stored(name: &str) -> String {
    fs::read_to_string(released(name)).expect(name)
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).expect("JSON")
}

#[test]
fn all_flags_are_accepted_with_their_defaults() {
    FAULTRUN.assert_flags();
}

#[test]
fn all_json_keys_exist_with_their_types() {
    let project = Project::new(&stored("cluster.yaml")).with("history.edn", &stored("history.edn"));
    FAULTRUN.assert_keys(&project.path("."));
}

/// It is not run, because its course depends on the machine's Python.
#[needs(python3)]
#[test]
fn a_timeline_of_the_example_keeps_its_bytes() {
    let timeline = FAULTRUN.stdout(&released("48ba09c/store"), "replay timeline.json --plan");
    assert_eq!(timeline, stored("48ba09c/store/timeline.json"));
}

/// It has operator commands, an upgrade, a rolling deploy, rare moments and probes.
#[test]
fn a_cluster_with_every_key_runs_its_timeline() {
    let folder = released("48ba09c/every-key");
    assert_eq!(
        FAULTRUN.stdout(&folder, "replay timeline.json --plan"),
        stored("48ba09c/every-key/timeline.json")
    );
    let run = FAULTRUN.json(&folder, "replay timeline.json --json -");
    assert_eq!(run["property"], "set", "the client stores nothing: {run}");
}

#[test]
fn a_shrunk_failure_still_fails() {
    let run = FAULTRUN.json(&released(""), "replay 48ba09c/shrunk.json --json -");
    let expected = &parse(&stored("48ba09c/shrunk.json"))["expected"];
    assert_eq!([&run["verdict"], &run["property"]], [&expected["verdict"], &expected["property"]]);
}

#[test]
fn results_of_campaigns_and_sweeps_merge() {
    let folder = released("48ba09c");
    let merged = FAULTRUN.json(&folder, "merge store/campaign.json");
    for key in ["failures", "inputs", "coverage", "run_digests"] {
        assert_eq!(merged[key], parse(&stored("48ba09c/store/campaign.json"))[key], "{key}");
    }
    for (name, key) in [("shard", "/runs"), ("sweep", "/total/tried")] {
        let number = |result: Value| result.pointer(key).and_then(Value::as_u64).expect(key);
        let parts = [1, 2].map(|part| number(parse(&stored(&format!("48ba09c/{name}-{part}.json")))));
        let whole = FAULTRUN.json(&folder, &format!("merge {name}-1.json {name}-2.json"));
        assert_eq!(number(whole), parts[0] + parts[1], "{name}");
    }
}
