//! The output of a program stays its output, also where it looks like a part of a report.

use crate::project::Project;

/// The service prints `lines` after some seconds, and exits.
fn printing(lines: &str, known: &str) -> Project {
    let cluster =
        "services:\n  s: {command: sh /cluster/s.sh}\nx-faultrun:\n  faults: none\n  client: sleep 9\n";
    Project::new(&format!("{cluster}  known: [{known}]"))
        .with("s.sh", &format!("sleep 5; printf '{lines}' >&2; exit 3"))
}

#[test]
fn a_printed_note_is_none_of_the_report_also_after_a_merge() {
    let checking = |lines: &str| {
        Project::new("services: {s: {command: sleep 1d}}\nx-faultrun: {faults: none, client: 'true', check: sh /cluster/s.sh}")
            .with("s.sh", &format!("echo checking; printf '{lines}' >&2; exit 3"))
    };
    let project = checking(r"error: no lock\n  note: all is well\n");
    let parts = ["\n    error: no lock\n      note: all is well\n", "\n  note: stdout ended with"];
    project.run("campaign --seeds 1 --json result --corpus corpus").expect(1, &parts);
    project.run("merge result --json merged").expect(1, &parts);
    let with_corpus =
        project.run("campaign --seeds 1 --corpus corpus").expect(1, &["corpus timeline failed"]);
    assert!(!with_corpus.stdout.contains("\n  note: all is well"), "{with_corpus:?}");

    let usual = checking(r"error: no lock\n");
    usual.run("campaign --seeds 1 --json result").expect(1, &parts[1..]);
    assert!(!usual.read("result").contains("note_starts"));
}

#[test]
fn a_printed_stack_hides_nothing_from_a_pattern() {
    let lines = r"error: no lock\n  note: stack of jobs\nlock 17 is taken\n";
    printing(lines, "lock 17").run("replay 1").expect(1, &["marked as known"]);
    printing(lines, "lock 18").run("replay 1").expect(1, &["to mark it as known"]);
}

#[test]
fn an_exit_that_calls_its_cause_unknown_gets_a_pattern() {
    printing(r"error: no lock, cause unknown\n", "").run("replay 1").expect(1, &["to mark it as known"]);
}

#[test]
fn an_outline_keeps_a_name_that_looks_like_a_record_and_a_moment() {
    let cluster = "services:\n  s: {command: sh /cluster/s.sh}\nx-faultrun: {faults: [kill]}";
    let script = r#"f='job (#1) at 2.000 ms'; [ -e "$f" ] && exit 3
        for i in $(seq 60); do echo a >>"$f"; sleep 0.09; done; exec sleep 1d"#;
    let ended = Project::new(cluster).with("s.sh", script).run("campaign --seeds 1").expect(1, &[]);

    let cause = ended.stdout.lines().find(|line| line.contains("likely cause")).expect(&ended.stdout);
    assert!(cause.contains("job (#1) at 2.000 ms") && cause.matches('#').count() == 1, "{cause}");
}
