//! Storage engines on the command line. The files in `engines/` are those of `raft-sim`, which had engines up to release 3337ca0a.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::project::{Ended, Project};

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/engines");
const CORPUS_FILE: &str = "corpus/3e24ac589bf88533-1.json";

fn with_stored(names: &[&str]) -> Project {
    let project = Project::empty();
    fs::create_dir(project.path("corpus")).unwrap();
    for name in names {
        fs::copy(Path::new(STORED).join(name), project.path(name)).unwrap();
    }
    project
}

fn json_of(ended: Ended) -> Value {
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

#[test]
fn the_command_for_engines_stops_at_the_first_failure_and_shrinks_it() {
    let project = Project::empty();
    let campaign = json_of(project.run("engine --driver /bin/false --jobs 1 --shrink-time 1m --json -"));
    assert_eq!((&campaign["runs"], &campaign["stopped"]), (&json!(1), &json!("failure")));
    assert_eq!(campaign["flags"], "--driver /bin/false");

    let shrunk = fs::read_dir(project.path("shrunk")).unwrap().next().expect("a file").unwrap();
    let again = json_of(project.run(&format!("replay shrunk/{} --json -", shrunk.file_name().display())));
    assert_eq!(again["verdict"], campaign["failures"][0]["verdict"]);
}

/// `--driver` is required on the command line, and in the file.
#[test]
fn a_file_has_the_flags_that_its_program_requires() {
    let project = Project::empty();
    project.run("shrink 1 --driver /bin/false --out small.json").expect(1, &[]);
    project.run("replay small.json").expect(1, &["returned exit status 1"]);

    let campaign = project.run("campaign --driver /bin/false --seeds 1 --corpus .");
    assert!(!campaign.stdout.contains("invalid"), "{}", campaign.stdout);
}

#[test]
fn timelines_of_raft_sim_keep_every_value_but_the_protocol() {
    for name in ["sqlite-shrunk.json", "shrunk.json", CORPUS_FILE] {
        let project = with_stored(&[name]);
        let mut stored: Value = serde_json::from_str(&project.read(name)).unwrap();
        stored["arguments"].as_array_mut().unwrap().drain(..2);
        assert_eq!(json_of(project.run(&format!("replay {name} --plan"))), stored, "{name}");
    }
}

#[test]
fn timelines_of_raft_sim_replay_and_shrink() {
    let project = with_stored(&["shrunk.json", CORPUS_FILE]);
    let run = json_of(project.run("replay shrunk.json --json -"));
    assert_eq!((&run["recorded_failure_occurs"], &run["changed_flags"]), (&json!(true), &json!(false)));

    project.run(&format!("shrink {CORPUS_FILE} --time 1ms --out again.json")).expect(1, &["exit status 1"]);
    project
        .run("campaign --driver /bin/false --seeds 1 --corpus corpus")
        .expect(1, &["1 timeline, 1 failed"]);
}

#[test]
fn results_of_raft_sim_merge_and_name_the_commands_of_faultrun() {
    let project = with_stored(&["shard-1.json", "shard-2.json", "sweep.json", CORPUS_FILE]);
    let merged = project.run("merge shard-1.json shard-2.json corpus --corpus joined --json all.json");
    let merged = merged.expect(1, &["reproduce: faultrun replay 1 --driver /bin/false"]);
    project.run(merged.reproduction()).expect(1, &["exit status 1"]);
    assert!(project.path(&CORPUS_FILE.replace("corpus", "joined")).is_file());

    let sweep = json_of(project.run("merge sweep.json --json -"));
    assert_eq!(sweep["setup"]["flags"], json!(["--driver", "/bin/false"]));
}
