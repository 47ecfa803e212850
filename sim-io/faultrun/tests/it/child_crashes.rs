//! Child processes that crash are shown in a run that passes.

use crate::project::Project;

fn with_workers(signals: &str, faults: &str) -> Project {
    let cluster = format!(
        "services:\n  db: {{command: sh /cluster/db.sh}}\nx-faultrun: {{client: sleep 5, faults: {faults}}}"
    );
    let script =
        format!("for signal in {signals}; do sleep 9 & sleep 0.1; kill -$signal $!; done; sleep 1000 & wait");
    Project::new(&cluster).with("db.sh", &script)
}

#[test]
fn each_crash_is_counted_with_its_host_program_and_signal() {
    let project = with_workers("SEGV SEGV ABRT BUS ILL FPE TRAP SYS", "none");
    let note = |signal| format!("note: the child process `sleep` on db-1 died of SIG{signal}");
    let notes = [
        "SEGV 2 times",
        "ABRT 1 time",
        "BUS 1 time",
        "ILL 1 time",
        "FPE 1 time",
        "TRAP 1 time",
        "SYS 1 time",
    ]
    .map(note);
    for command in ["campaign --seeds 1 --verbose", "replay 1"] {
        project.run(command).expect(0, &notes.each_ref().map(String::as_str));
    }
    let result =
        project.run("campaign --seeds 2 --json -").expect(0, &["prints 4 more notes and the stacks"]);
    let result: serde_json::Value = serde_json::from_str(&result.stdout).unwrap();
    assert_eq!(result["coverage"][note("SEGV")], 4);
}

#[test]
fn other_signals_and_our_own_kills_are_no_crashes() {
    let ended = with_workers("TERM KILL", "[kill]").run("campaign --seeds 2").expect(0, &["faults: kill"]);
    assert!(!ended.stdout.contains("child process"), "{}", ended.stdout);
}

#[test]
fn a_crash_shows_its_stack_with_or_without_a_failure() {
    const SOURCE: &str = "void append(long address) {\n*(int *)address = 1;\n}\nint main() { append(24); }";
    const STACK: [&str; 2] = ["at SIGSEGV (address 0x18)", "server.c:2\n"];
    let project = with_workers("", "none").with("server.c", SOURCE);
    let mut compile = std::process::Command::new("cc");
    assert!(
        compile
            .args(["-g", "server.c", "-o", "server"])
            .current_dir(project.path(""))
            .status()
            .unwrap()
            .success()
    );
    project.run("exec -- ./server").expect(139, &STACK);

    let project = project.with("db.sh", "/cluster/server; exec sleep 1000");
    project.run("replay 1").expect(0, &STACK).expect(0, &["note: stack of `server` on db-1, at"]);
    project
        .run("campaign --seeds 2 --jobs 1 --verbose")
        .expect(0, &STACK)
        .expect(0, &["0x18) (2 times)\n  #0 append at "]);

    let project = project.with("db.sh", "sleep 3; exec /cluster/server");
    for command in ["replay 1", "campaign --seeds 1"] {
        project.run(command).expect(1, &STACK).expect(1, &["a server exited"]);
    }
}
