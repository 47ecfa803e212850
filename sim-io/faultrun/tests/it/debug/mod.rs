//! The command `debug`.

#[cfg(target_arch = "x86_64")]
mod gdb;
#[cfg(target_arch = "x86_64")]
mod races;
mod shell;
mod stacks;

use std::process::Command;

use crate::project::Project;

/// The server of `server.c` with its client, which makes `requests` requests before the long one.
fn crashing(way: &str, requests: u32) -> Project {
    let cluster = format!(
        "services:\n  db: {{command: /cluster/server {way}}}\nx-faultrun: {{client: ./c client {requests}, clients: 1, faults: none}}"
    );
    let project = Project::new(&cluster).with("server.c", include_str!("server.c"));
    compile(&project, "cc -g -w -pthread -o c server.c");
    std::fs::copy(project.path("c"), project.path("server")).unwrap();
    project
}

pub(crate) fn compile(project: &Project, line: &str) {
    let words: Vec<_> = line.split(' ').collect();
    let output = Command::new(words[0]).args(&words[1..]).current_dir(project.path("")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn stacks_are_those_of_the_crash_or_of_all_hosts() {
    let project = crashing("loop", 3);
    let crash =
        project.run("debug 1 --stacks").expect(0, &["dies of SIGSEGV", "count", "server.c:30", "accept"]);
    assert!(!crash.stdout.contains("client-1"), "{}", crash.stdout);
    project.run("debug 1 --stacks --host client-1").expect(0, &["client-1, process", "server.c:53"]);
    project.run("debug 1 --stacks --at 1ms").expect(0, &["db-1, process", "client-1 has no process"]);
}

#[test]
fn the_crash_of_a_child_is_the_moment_if_it_causes_the_failure() {
    let project = crashing("loop", 3).edited("/cluster/server loop", "sh -c '/cluster/server loop; exit 3'");
    project.run("debug 1 --stacks").expect(0, &["dies of SIGSEGV", "server.c:30"]);
    project.run("debug 1 --stacks --process sh").expect(0, &["sh -c", "wait4"]);
    project.run("debug 1 --stacks --process x").expect(2, &["db-1 has no process `x`", "(sh), ", "(server)"]);
}

#[test]
fn mistakes_are_explained() {
    let project =
        Project::new("services:\n  db: {command: sleep 1000}\nx-faultrun: {client: 'true', faults: none}");
    for (options, error) in [
        ("", "the run has no failure"),
        ("--host x", "the hosts of this run are db-1, client-1"),
        ("--at 52", "expected a time such as 4006ms"),
        ("--at 99m", "the run ends earlier, at "),
        ("--at '#99999'", "the run ends earlier, at "),
        ("--at end --stacks --gdb", "cannot be used with"),
        ("--at end --gdb 4000", "help: the value of `--gdb` needs `=`, as in `--gdb=4000`"),
        ("--at end --process sleep", "`--process` needs"),
        ("--at end --core cluster.yaml", "it exists, and is not a core file"),
        ("--at end --core no/core", "cannot write no/core"),
        ("--at 1ms --host client-1", "client-1 has not started a program yet"),
    ] {
        project.run(&format!("debug 1 {options}")).expect(2, &[error]);
    }
}
