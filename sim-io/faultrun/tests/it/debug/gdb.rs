//! The real gdb, on core files and as a client of `--gdb`.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use test_needs::needs;
use test_support::quick_or_full;

use super::{compile, crashing};
use crate::project::Project;

/// Runs the command that `debug` has printed, with a script. Returns its output.
fn gdb(project: &Project, command: &str, script: &str) -> String {
    std::fs::write(project.path("script"), script).unwrap();
    let line = format!("{command} -nx -batch -iex 'set debuginfod enabled off' -x script 2>&1");
    let output = Command::new("sh").args(["-c", &line]).current_dir(project.path("")).output().unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns the outputs of gdb and of `debug`.
fn session(project: &Project, options: &str, script: &str) -> (String, String) {
    serve(project, &format!("debug 1 --gdb {options}"), script)
}

pub(super) fn serve(project: &Project, line: &str, script: &str) -> (String, String) {
    let mut debug = project.command(line);
    let mut debug = debug.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let (mut errors, mut text) = (BufReader::new(debug.stderr.take().unwrap()), String::new());
    while !text.contains("waiting for: ") {
        assert!(errors.read_line(&mut text).unwrap() > 0, "{text}");
    }
    let seen = gdb(project, text.split_once("waiting for: ").unwrap().1.trim(), script);
    errors.read_to_string(&mut text).unwrap();
    let output = debug.wait_with_output().unwrap();
    assert!(output.status.success(), "{seen}\n{text}");
    (seen, text + &String::from_utf8_lossy(&output.stdout))
}

#[track_caller]
pub(super) fn assert_in_order(text: &str, parts: &[&str]) {
    parts.iter().fold(text, |rest, part| {
        rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in its place in:\n{text}")).1
    });
}

pub(super) fn digest(output: &str) -> &str {
    output.lines().find(|line| line.starts_with("  digest ")).expect(output)
}

#[needs(gdb)]
#[test]
fn gdb_goes_back_from_the_crash_of_a_c_server_to_the_write_that_caused_it() {
    let script = "continue\nbt\ninfo threads\ninfo sharedlibrary\nwatch session.counter\nreverse-continue\nbt\nprint i\nprint len\n\
                  monitor time\ncontinue\ndelete\ncontinue\ncontinue\n";
    let (seen, _) = session(&crashing("loop", 3), "--at 1ms --host db", script);
    let crash = ["received signal SIGSEGV", "count () at server.c:30", "in serve", "in accept", "libc.so.6"];
    let write = [
        "Old value = (long *) 0x4141414141414141",
        "New value = (long *) 0x41414141414141",
        "#0 ",
        "store",
        "server.c:26",
    ];
    let rest = [
        "$1 = 23",
        "$2 = 24",
        "ms, after record #",
        "New value = (long *) 0x4141414141414141",
        "SIGSEGV",
        "No more reverse-execution history",
    ];
    assert_in_order(&seen, &[&crash[..], &write, &rest].concat());
}

#[needs(gdb)]
#[test]
fn gdb_goes_back_from_the_crash_of_a_rust_server_to_the_write_that_caused_it() {
    let project = crashing("loop", 3).with("server.rs", include_str!("server.rs.txt"));
    compile(&project, "rustc -g --edition 2021 -o server server.rs");
    let script = "bt\nwatch -l server::SESSION.counter\nreverse-continue\nbt\n";
    let (seen, said) = session(&project, "", script);
    assert!(said.contains("dies of SIGSEGV"), "{said}");
    assert_in_order(
        &seen,
        &["server::count", "server.rs:21", "Old value", "::REQUESTS", "server::store", "server.rs:17"],
    );
}

#[needs(gdb)]
#[test]
fn a_watchpoint_sees_the_writes_of_libraries_and_of_system_calls() {
    for (way, writer) in [("memcpy", "server.c:22"), ("read", "server.c:37")] {
        let (seen, _) =
            session(&crashing(way, 3), "", "watch session.counter\nreverse-continue\nbt\ncontinue\n");
        let (good, bad) = ("<requests>", "0x4141414141414141");
        assert_in_order(
            &seen,
            &["Old value", bad, "New value", good, writer, "Old value", good, "New value", bad],
        );
    }
}

#[needs(gdb)]
#[test]
fn a_run_with_many_hits_of_a_breakpoint_keeps_its_digest() {
    let hits = quick_or_full(100, 1_000);
    let (project, ignored) = (crashing("loop", hits), hits - 1);
    let script = &format!(
        "break count\nignore 1 {ignored}\ncontinue\nprint requests\ninfo breakpoints\nnext\nfinish\nnext\nnext\nprint requests = 0\n"
    );
    let (seen, said) = session(&project, "--at 1ms --host db", script);
    assert_in_order(
        &seen,
        &[
            &format!("$1 = {ignored}"),
            &format!("already hit {hits} times"),
            "serve (connection=",
            "Cannot access memory",
        ],
    );
    assert!(said.contains("gdb cannot change memory"), "{said}");
    assert_eq!(digest(&said), digest(&project.run("replay 1").stdout));
}

#[needs(gdb)]
#[test]
fn breakpoints_and_steps_work_in_both_directions() {
    let project = crashing("loop", 3);
    let script = "break store\nreverse-continue\nprint len\nreverse-continue\nprint len\nreverse-continue\nprint requests\n\
                  set $here = $pc\nstepi\nreverse-stepi\nprint $pc == $here\nreverse-finish\nbt 1\ndelete\nreverse-continue\n\
                  break main\ncontinue\nprint argv[1]\n";
    let (seen, said) = session(&project, "", script);
    let parts = [
        "$1 = 3",
        "$2 = 24",
        "$3 = 2",
        "$4 = 1",
        "#0 ",
        "serve",
        "server.c:38",
        "No more reverse-execution history",
        "\"loop\"",
    ];
    assert_in_order(&seen, &parts);
    assert_eq!(digest(&said), digest(&project.run("replay 1").stdout));
}

#[needs(gdb)]
#[test]
fn gdb_reads_the_core_file_of_a_crash() {
    let project = crashing("loop", 3);
    // The second replaces the first.
    project.run("debug 1 --core core --at 1ms").expect(0, &["written: core"]);
    let said = project.run("debug 1 --core core").expect(0, &["written: core"]).stderr;
    let script = "bt\nprint requests\nprint $_siginfo.si_signo\n";
    let seen = gdb(&project, said.split_once("open it: ").unwrap().1.trim(), script);
    assert_in_order(&seen, &["SIGSEGV", "count () at server.c:30", "in serve", "$1 = 3", "$2 = 11"]);
}

#[needs(gdb)]
#[test]
fn a_watchpoint_for_reads_alone_is_refused_with_advice() {
    let (seen, said) = session(&crashing("loop", 3), "", "rwatch requests\nreverse-continue\n");
    assert!(seen.contains("Could not insert") && said.contains("use `awatch`"), "{seen}\n{said}");
}

#[needs(gdb, go)]
#[test]
fn gdb_goes_back_to_the_panic_of_a_go_program_and_a_step_enters_a_signal_handler() {
    const PROGRAM: &str = "package main\nvar count *int\nfunc main() {\n*count++\n}\n";
    let project = Project::new(
        "services:\n  db: {command: /cluster/server}\nx-faultrun: {client: sleep 1, faults: none}",
    );
    let project = project.with("main.go", PROGRAM);
    compile(&project, "go build -o server main.go");
    let script =
        "break runtime.gopanic\nreverse-continue\nbt\ndelete\nbreak main.go:4\nreverse-continue\nnext\n";
    let (seen, _) = session(&project, "", script);
    assert_in_order(&seen, &["#0  runtime.gopanic", "main.main", "main.go:4", "runtime.sigtramp"]);
}

fn with_threads(compiler: &str) -> Project {
    let cluster = "services:\n  db: {command: /cluster/threads}\nx-faultrun: {client: sleep 5, clients: 1, faults: none}";
    let project = Project::new(cluster).with("threads.c", include_str!("threads.c"));
    compile(&project, &format!("{compiler} -g -w -pthread -o threads threads.c"));
    project
}

#[needs(gdb)]
#[test]
fn gdb_shows_errno_the_signal_and_the_mappings() {
    let script = "print (int) errno\nprint $_siginfo.si_signo\nprint $_siginfo._sifields._sigfault.si_addr\n\
                  info proc mappings\nset sysroot target:\nthread 2\nbt\nprint $_siginfo.si_signo\n";
    let (seen, _) = session(&with_threads("cc"), "", script);
    assert_in_order(
        &seen,
        &["$1 = 9", "$2 = 11", "0x2324", "/threads", "libc.so.6", "[stack]", "in main", "$4 = 5"],
    );
}

#[needs(gdb, musl)]
#[test]
fn gdb_shows_the_variables_of_each_thread() {
    for compiler in ["cc", "musl-gcc"] {
        let project = with_threads(compiler);
        compile(&project, &format!("{compiler} -g -shared -fPIC -DLIBRARY -o lib.so threads.c"));
        let (seen, _) = session(&project, "", "print own\nprint of_library\nthread 2\nprint own\n");
        assert_in_order(&seen, &["$1 = 22", "$2 = 33", "$3 = 11"]);
    }
    assert_in_order(&session(&with_threads("cc -static"), "", "print own\n").0, &["$1 = 22"]);
}

#[test]
fn a_core_file_is_written_after_the_last_running_thread_has_exited() {
    with_threads("cc").run("debug 1 --host db --at 500ms --core core").expect(0, &["written: core"]);
}
