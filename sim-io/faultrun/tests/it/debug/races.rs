//! The explanation of a race, and gdb in a run with holds.

use test_needs::needs;

use super::compile;
use super::gdb::{assert_in_order, digest, serve};
use crate::project::Project;

/// Finds a failure of `command`, and shrinks it to `shrunk.json`. Returns the explanation.
fn explained(command: &str) -> (Project, String) {
    let project =
        Project::empty().with("races.c", include_str!("races.c")).with("races.py", include_str!("races.py"));
    compile(&project, "cc -g -w -pthread -o races races.c");
    let found = project.run(&format!("test --seeds 256 --jobs 1 --fail-fast {command}")).expect(1, &[]);
    let shrink = found.reproduction().replace("replay", "shrink --out shrunk.json");
    let explanation = project.run(&shrink).expect(1, &[]).stdout;
    (project, explanation)
}

#[test]
fn a_lost_update_names_both_lines() {
    let (project, text) = explained("./races update");
    let held = ["is preempted for", "before a write", "races.c:7"];
    let meanwhile = ["reads the same memory", "races.c:6", "writes the same memory", "races.c:7", "goes on"];
    assert_in_order(&text, &[&held[..], &meanwhile].concat());
    assert!(!text.contains("timing") && !text.contains("o─>"), "{text}");
    project.run("logs shrunk.json").expect(1, &held);
    project.run("debug shrunk.json --stacks").expect(0, &["in exit_group"]);
}

#[test]
fn a_sleep_that_is_too_short_is_a_dependence_on_timing() {
    let (_, text) = explained("./races timing");
    assert_in_order(&text, &["depends on timing", "races.c:", "the end of a sleep", "races.c:21"]);
}

#[test]
fn an_order_of_threads_names_the_call_that_made_another_fail() {
    let (_, text) = explained("--faults none ./races close");
    assert_in_order(
        &text,
        &["After thread", "needs no preemption", "close(3", "races.c:10", "EBADF", "races.c:22"],
    );
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_hold_in_python_lasts_until_the_thread_has_the_gil_again() {
    let (_, text) = explained("/usr/bin/python3 -S races.py");
    assert_in_order(&text, &["is preempted for", "races.py:5", "uses the same `Counter` object", "goes on"]);
    assert!(!text.contains("timing"), "{text}");
}

#[needs(python3)]
#[test]
fn a_lock_on_a_removed_file_is_named_long_before_the_end() {
    let source = "import fcntl, os, threading, time\nfile = open('lock', 'w')\n\
                  threading.Thread(target=lambda: (os.unlink('lock'), time.sleep(2))).start()\ntime.sleep(1)\n\
                  fcntl.flock(file, fcntl.LOCK_EX)\n[os.access('.', 0) for _ in range(3000)]\nos._exit(1)";
    let cluster = "services:\n  db: {command: sleep 1000}\n\
                   x-faultrun: {client: sh -c 'cd; /usr/bin/python3 /cluster/lock.py', clients: 1, faults: none}";
    let text = Project::new(cluster).with("lock.py", source).run("replay 1 --trace").expect(1, &[]).stdout;
    assert_in_order(&text, &["unlink", "lock.py:3", "locks a removed file", "lock.py:5"]);
}

/// Explains a run without holds of a Python program, in which `remove` removes a file in another thread.
fn explained_without_holds(body: &str) -> String {
    let source = format!(
        "import contextlib, fcntl, os, threading\n\
         def remove(name): thread = threading.Thread(target=os.unlink, args=[name]); thread.start(); thread.join()\n\
         threading.Thread(target=threading.Event().wait, daemon=True).start()\n\
         file = open('cause', 'w'); open('cleanup', 'w'); remove('cause')\n\
         {body}\n\
         remove('cleanup')\n\
         with contextlib.suppress(OSError): os.unlink('cleanup')\n\
         [os.access('.', 0) for _ in range(3000)]\n\
         os._exit(1)"
    );
    let project = Project::empty().with("late.py", &source);
    let found = project.run("test --seeds 1 /usr/bin/python3 late.py");
    project.run(&format!("{} --trace", found.reproduction())).expect(1, &[]).stdout
}

#[needs(python3)]
#[test]
fn the_cleanup_after_a_failed_test_is_not_blamed() {
    let text = explained_without_holds("os.access('cause', 0) or os.write(1, b'not ok 1 reads\\n')");
    assert_in_order(&text, &["unlink(\"cause\")", "late.py:5", "not ok 1 reads"]);
    assert!(!text.contains("unlink(\"cleanup\")"), "{text}");
}

#[needs(python3)]
#[test]
fn a_lock_on_a_removed_file_is_blamed_before_later_errors() {
    let text = explained_without_holds("fcntl.flock(file, fcntl.LOCK_EX)");
    assert_in_order(&text, &["After thread", "locks a removed file", "late.py:5"]);
}

#[needs(gdb)]
#[test]
#[ignore = "slow"]
fn slow_gdb_does_not_see_the_breakpoints_of_holds() {
    let (project, _) = explained("./races update");
    let script = "watch hits\nreverse-continue\ndelete\ndisassemble count\nset $store = $pc\n\
                  stepi\nprint hits\nreverse-stepi\nprint $pc == $store\n\
                  tbreak main\nreverse-continue\nbreak *$store\nignore $bpnum 9\ncontinue\ninfo breakpoints\n";
    let (seen, said) = serve(&project, "debug shrunk.json --gdb", script);
    assert_in_order(&seen, &["Old value = 1", "races.c:7", "$1 = 1", "$2 = 1", "already hit 2 times"]);
    assert!(!seen.contains("int3"), "{seen}");
    assert_eq!(digest(&said), digest(&project.run("replay shrunk.json").stdout));
}
