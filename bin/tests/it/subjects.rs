//! Which protocol a command line is about.

#![cfg(all(feature = "mutants", feature = "guard"))]
#![expect(clippy::disallowed_methods, reason = "timeline files are real")]

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::common::{command, folder, stderr};

fn result(folder: &Path, line: &str) -> Value {
    let output =
        command(&line.split(' ').collect::<Vec<_>>()).current_dir(folder).output().expect("it starts");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {}", stderr(&output)))
}

#[test]
fn the_protocol_is_that_of_the_flag_or_of_the_file_to_run() {
    let folder = folder("subjects");
    let paxos = result(&folder, "replay --mutant half_is_enough --plan 1 --protocol=paxos");
    assert_eq!(paxos["arguments"], json!(["--protocol", "paxos", "--mutant", "half_is_enough"]));
    fs::write(folder.join("paxos.json"), paxos.to_string()).expect("written");
    assert_eq!(result(&folder, "replay --plan paxos.json"), paxos);
    assert_eq!(result(&folder, "replay 1 --plan")["simulation"], "raft");
    // A file that is only written to has no say: the defect of the Raft is accepted, and the output is refused.
    let line = ["campaign", "--mutant", "canary", "--summary", "paxos.json"];
    let refusal = command(&line).current_dir(&folder).output().expect("it starts");
    assert!(stderr(&refusal).contains("cannot write paxos.json"), "{refusal:?}");
}

#[test]
fn the_command_for_engines_stops_at_the_first_failure_and_shrinks_it() {
    let folder = folder("engine command");
    let campaign = result(&folder, "engine --driver /bin/false --jobs 1 --shrink-time 1m --json -");
    assert_eq!((&campaign["runs"], &campaign["stopped"]), (&json!(1), &json!("failure")));
    assert_eq!(campaign["flags"], "--protocol engine --driver /bin/false");
    let shrunk =
        fs::read_dir(folder.join("shrunk")).expect("a folder").next().expect("a file").expect("readable");
    let again = result(&folder, &format!("replay shrunk/{} --json -", shrunk.file_name().display()));
    assert_eq!(again["verdict"], campaign["failures"][0]["verdict"]);
}
