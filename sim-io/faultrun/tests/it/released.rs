//! The flags, JSON keys, cluster files, timelines and results of every release keep working.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use test_needs::needs;
use test_released::Executable;

use crate::project::Project;
use crate::services_with_images::add_image;

pub const FAULTRUN: Executable = Executable {
    path: env!("CARGO_BIN_EXE_faultrun"),
    releases: concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released"),
};

const RELEASES: [&str; 6] = ["48ba09c", "bafe595", "29202fd", "89ce7dbb", "c91491e9", "5853f0c3"];

const CORPUS_FILE: &str = "corpus/2cfc7ab9a4f8eb1b-2.json";
const RACE_FILE: &str = "corpus/0ad0e24d17564847-3.json";
const ROWS_FILE: &str = "corpus/106a4f0fa572dc8a-3.json";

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
    let project = Project::new(&stored("cluster.yaml"))
        // An observation needs a write before the first kill.
        .edited("sleep 2.5", "sleep 2.1995")
        .with("history.edn", &stored("history.edn"))
        .with("services.yaml", &stored("services.yaml"));
    FAULTRUN.assert_keys(&project.path("."));
}

/// Opens a timeline in its folder, and returns that folder.
#[track_caller]
fn assert_keeps_its_bytes(name: &str) -> PathBuf {
    let (folder, file) = name.rsplit_once('/').expect(name);
    assert_eq!(FAULTRUN.stdout(&released(folder), &format!("replay {file} --plan")), stored(name), "{name}");
    released(folder)
}

/// They are not run, because their course depends on the machine's Python.
#[needs(python3)]
#[test]
fn timelines_of_python_servers_keep_their_bytes() {
    for name in [
        "48ba09c/store/timeline.json",
        "bafe595/store/timeline.json",
        "bafe595/first-start.json",
        "89ce7dbb/http/later-pairs.json",
    ] {
        assert_keeps_its_bytes(name);
    }
}

/// They have operator commands, an upgrade, a rolling deploy, rare moments, probes, and the faults of applications.
#[test]
fn clusters_with_every_key_run_their_timelines() {
    for (release, property) in [("48ba09c", "set"), ("bafe595", "fenced-lock")] {
        let folder = assert_keeps_its_bytes(&format!("{release}/every-key/timeline.json"));
        let run = FAULTRUN.json(&folder, "replay timeline.json --json -");
        assert_eq!(run["property"], property, "the client stores nothing: {run}");
    }
    assert_keeps_its_bytes("bafe595/every-key/long-outage.json");
}

/// They have an upgrade to a new version, runs of `tests`, and HTTP requests.
#[needs(python3)]
#[test]
fn clusters_with_tests_and_requests_pass_their_timelines() {
    for (release, name) in
        [("29202fd", "timeline.json"), ("29202fd", "http.json"), ("89ce7dbb", "timeline.json")]
    {
        let folder = assert_keeps_its_bytes(&format!("{release}/every-key/{name}"));
        let run = FAULTRUN.json(&folder, &format!("replay {name} --json -"));
        assert_eq!(run["verdict"], "pass", "{release}: {name}: {run}");
    }
}

/// Only a cluster with a server has the key `checked`, so `keys.txt` lacks it.
#[needs(python3)]
#[test]
fn a_campaign_with_every_key_of_requests_says_what_it_has_checked() {
    let result = FAULTRUN.json(&released("29202fd/every-key"), "campaign -f http.yaml --seeds 1 --json -");
    assert_eq!(result["verdicts"]["pass"], 1, "{result}");
    assert!(result["checked"][0].is_string(), "{result}");
}

#[test]
fn clusters_with_every_key_of_images_run() {
    for release in ["bafe595", "29202fd"] {
        let project = Project::new(&stored(&format!("{release}/every-key/images.yaml")));
        add_image(&project, "shop-web", &json!({}));
        add_image(&project, "shop-new", &json!({}));
        project.run("replay 1 --faults kill").expect(0, &[]);
    }
}

/// With another Python or compiler than the recorded one, a run can take another course. It is then no pass either.
#[track_caller]
fn assert_replays(project: &Project, file: &str) {
    assert_eq!(project.run(&format!("replay {file} --plan")).stdout, project.read(file));

    let ended = project.run(&format!("replay {file} --json -"));
    let run: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);

    let is_reproduced = ended.status == 1 && run["recorded_failure_occurs"] == true;
    let is_explained = ended.status == 3 && run["changed_inputs"] != json!([]);
    assert!(is_reproduced || is_explained, "{}", ended.stderr);
}

fn with_corpus(folder: &str, names: &[&str]) -> Project {
    let project = Project::empty();
    fs::create_dir(project.path("corpus")).unwrap();
    for name in names {
        fs::copy(released(folder).join(name), project.path(name)).unwrap();
    }
    project
}

#[needs(python3)]
#[test]
fn a_timeline_of_a_corpus_replays() {
    let project = with_corpus("29202fd/store", &["cluster.yaml", "client.py", "server.py", CORPUS_FILE]);
    assert_replays(&project, CORPUS_FILE);
}

#[needs(python3)]
#[test]
fn a_timeline_of_two_requests_at_once_replays() {
    let project = with_corpus("89ce7dbb/http", &["compose.yaml", "app.py", RACE_FILE]);
    assert_replays(&project, RACE_FILE);
}

#[needs(python3)]
#[test]
fn a_timeline_of_a_duplicated_row_replays() {
    let project = with_corpus("c91491e9/forms", &["compose.yaml", "app.py", "store.py", "web.py", ROWS_FILE]);
    assert_replays(&project, ROWS_FILE);
}

/// That of 89ce7dbb has a date, and names the source line of its hold. That of c91491e9 has `--max-delay`.
#[test]
fn timelines_of_test_commands_replay() {
    for release in ["29202fd", "89ce7dbb", "c91491e9"] {
        let project = Project::empty()
            .with("counter.c", &stored(&format!("{release}/test/counter.c")))
            .with("timeline.json", &stored(&format!("{release}/test/timeline.json")));

        let mut compiler = Command::new("cc");
        compiler.args(["-g", "-O1", "-pthread", "counter.c", "-o", "counter"]).current_dir(project.path("."));
        assert!(compiler.status().unwrap().success());

        assert_replays(&project, "timeline.json");
    }
}

#[test]
fn shrunk_failures_still_fail() {
    for name in RELEASES.map(|release| format!("{release}/shrunk.json")) {
        let run = FAULTRUN.json(&released(""), &format!("replay {name} --json -"));
        let expected = &parse(&stored(&name))["expected"];
        assert_eq!(
            [&run["verdict"], &run["property"]],
            [&expected["verdict"], &expected["property"]],
            "{name}"
        );
    }
}

#[test]
fn results_of_campaigns_keep_their_contents() {
    for name in [
        "48ba09c/store/campaign.json",
        "bafe595/store/campaign.json",
        "bafe595/known.json",
        "29202fd/store/campaign.json",
        "89ce7dbb/http/campaign.json",
        "c91491e9/forms/campaign.json",
    ] {
        let merged = FAULTRUN.json(&released(""), &format!("merge {name}"));
        for key in ["failures", "inputs", "coverage", "run_digests", "not_checked", "traffic", "checks"] {
            assert_eq!(merged[key], parse(&stored(name))[key], "{name}: {key}");
        }
    }
}

#[test]
fn shards_of_campaigns_and_sweeps_merge() {
    for release in RELEASES {
        for (name, key) in [("shard", "/runs"), ("sweep", "/total/tried")] {
            let number = |result: Value| result.pointer(key).and_then(Value::as_u64).expect(key);
            let parts = [1, 2].map(|part| number(parse(&stored(&format!("{release}/{name}-{part}.json")))));
            let whole = FAULTRUN.json(&released(release), &format!("merge {name}-1.json {name}-2.json"));
            assert_eq!(number(whole), parts[0] + parts[1], "{release}: {name}");
        }
    }
}
