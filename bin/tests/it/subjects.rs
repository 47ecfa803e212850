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
fn engines_are_left_to_faultrun() {
    let folder = folder("engines");
    let mut timeline = result(&folder, "replay 1 --plan");
    timeline["simulation"] = json!("engine");
    timeline["arguments"] = json!(["--protocol", "engine", "--driver", "sqlite"]);
    fs::write(folder.join("engine.json"), timeline.to_string()).expect("written");

    for line in [
        "engine --driver sqlite",
        "campaign --protocol engine --driver sqlite",
        "shrink 1 --protocol=engine",
        "replay engine.json",
    ] {
        let ended =
            command(&Vec::from_iter(line.split(' '))).current_dir(&folder).output().expect("it starts");
        let error = stderr(&ended);
        assert_eq!((ended.status.code(), error.lines().count()), (Some(2), 1), "{line}: {error}");
        assert!(error.contains("`faultrun"), "{line}: {error}");
    }
}
