//! What the real machine does to a run is reported as such.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::project::{Ended, Project};

#[test]
fn an_invalid_variable_is_an_error_of_the_command() {
    for (name, value) in [("SIM_HUNG_AFTER", "5s"), ("SIM_HUNG_AFTER", "0"), ("SIM_STRACE", "yes")] {
        let project = Project::new("services:\n  s: {command: sleep 1d}\nx-faultrun: {client: 'true'}\n");
        for line in ["campaign", "replay 1", "exec true"] {
            let ended = Ended::from(project.command(line).env(name, value).output().unwrap());
            let ended = ended.expect(2, &[&format!("error: invalid {name} `{value}`: expected ")]);
            assert_eq!(ended.stderr.lines().count(), 1, "{}", ended.stderr);
        }
    }
}

/// The ids of the children of a process.
fn children(parent: u32) -> Vec<String> {
    let statuses = fs::read_dir("/proc")
        .unwrap()
        .flat_map(|entry| fs::read_to_string(entry.unwrap().path().join("status")));
    let id = |status: String| Some(status.lines().find_map(|line| line.strip_prefix("Pid:\t"))?.to_owned());
    statuses.filter(|status| status.contains(&format!("\nPPid:\t{parent}\n"))).filter_map(id).collect()
}

#[test]
fn a_kill_from_outside_is_called_that() {
    let cluster = "services:\n  s: {command: sh -c 'umask 123; while true; do true; done'}\nx-faultrun: {client: sleep 1}\n";
    let project = Project::new(cluster);
    let mut command = project.command("replay 1");
    let mut child =
        command.env("SIM_STRACE", "n1").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let calls = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    // The server has begun its loop, in the pilot run or in the run itself.
    for _ in calls.filter(|call| call.contains("umask(0123)")) {
        let kill = format!("kill -KILL {}", children(child.id()).join(" "));
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }
    let ended = Ended::from(child.wait_with_output().unwrap());
    let ended = ended.expect(3, &["undecided", "killed from outside", "out of memory"]);
    assert!(!ended.stdout.contains("cpuid"), "{}", ended.stdout);
}
