//! What the real machine does to a run is reported as such.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::project::{Ended, Project};

#[test]
fn an_invalid_variable_is_an_error_of_the_command() {
    for (name, value) in [
        ("SIM_HUNG_AFTER", "5s"),
        ("SIM_HUNG_AFTER", "0"),
        ("SIM_STRACE", "yes"),
        ("SIM_MEMORY_LIMIT", "8"),
        ("SIM_MEMORY_LIMIT", "99999999999g"),
    ] {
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

fn allocating(way: &str) -> Project {
    let cluster = format!(
        "services:\n  s: {{command: /cluster/allocate {way}, mem_limit: 8m, read_only: true, tty: true}}"
    );
    let project = Project::new(&cluster).with("allocate.c", include_str!("allocate.c"));
    crate::debug::compile(&project, "cc -w -pthread -o allocate allocate.c");
    project
}

#[test]
fn a_node_meets_the_memory_limit_however_it_allocates() {
    let project = allocating("mmap");
    let run =
        |line: &str| Ended::from(project.command(line).env("SIM_MEMORY_LIMIT", "64m").output().unwrap());
    let words = ["more than 64 MiB of real memory", "`allocate`", "SIM_MEMORY_LIMIT=1g"];
    for way in ["mmap", "shared", "brk", "reserved", "children", "populate"] {
        run(&format!("exec ./allocate {way}")).expect(125, &words);
    }
    run("exec ./allocate modest").expect(0, &[]);
    run("replay 1").expect(3, &words).expect(3, &["undecided", "mem_limit", "read_only", "tty"]);
    run("campaign").expect(2, &words);
}

#[test]
fn a_crash_at_the_memory_limit_of_the_shell_names_it() {
    let project = Project::new("")
        .with("a.c", "#include <stdlib.h>\nint main() { for (;;) *(char *)malloc(1 << 26) = 1; }");
    crate::debug::compile(&project, "cc a.c");
    let run = |program: &str| {
        let mut shell = Command::new("sh");
        shell.args([
            "-c",
            "ulimit -v 4194304 && exec \"$0\" exec $1",
            env!("CARGO_BIN_EXE_faultrun"),
            program,
        ]);
        Ended::from(shell.current_dir(project.path("")).output().unwrap())
    };
    run("./a.out").expect(139, &["4096 MiB", "`ulimit -v`"]);
    assert_eq!(run("false").expect(1, &[]).stderr, "");
}
