//! Control characters of nodes and names reach neither a terminal nor a summary.

use std::process::{Command, Stdio};

use sim_runtime::words::is_unprintable;
use test_needs::needs;

use crate::project::Project;

const PRINT: &str = r"printf 'a\033[31mb\033]0;title\007c\rd\177e\302\233f\342\200\256g\n'";

fn project() -> Project {
    let cluster =
        "services:\n  s: {command: sh /cluster/server.sh}\nx-faultrun: {client: sleep 5, faults: none}\n";
    Project::new(cluster).with(
        "server.sh",
        &format!("name=$({PRINT}); sleep 2; touch \"/$name\"; echo \"error: $name\" >&2; exit 1"),
    )
}

#[track_caller]
fn assert_clean(what: &str, text: &str) {
    assert!(text.contains("title") && !text.replace('\n', "").contains(is_unprintable), "{what}: {text:?}");
}

#[test]
fn no_report_has_a_control_character() {
    let project = project();
    for line in [
        "campaign --seeds 1",
        "replay 1 --trace --all",
        "replay 1 --trace --format json",
        "replay 1 --json -",
        "logs 1 --strace",
        "logs 1 --format json",
        "shrink 1 --time 1ms --out '\u{1b}[2J.json'",
        "campaign --seeds 1 --summary -",
        "sweep 1 --runs 1",
    ] {
        let ended = project.run(line);
        assert_clean(line, &(ended.stdout + &ended.stderr));
    }
}

fn on_terminal(project: &Project, line: &str) -> String {
    let command = format!("{} {line}", env!("CARGO_BIN_EXE_faultrun"));
    let mut script = Command::new("script");
    script.args(["--quiet", "--command", &command, "/dev/null"]).env_remove("NO_COLOR");
    script.env("XDG_CACHE_HOME", project.cache());
    let output = script.current_dir(project.path(".")).stdin(Stdio::null()).output().unwrap();
    String::from_utf8(output.stdout).unwrap().replace("\r\n", "\n")
}

#[test]
#[needs(script)]
fn a_terminal_gets_our_colours_and_none_of_a_node() {
    let text = on_terminal(&project(), "replay 1 --trace");
    assert!(text.contains("\x1b[31m") && !text.contains("\x1b[31mb"), "{text:?}");
    assert_clean(
        "story",
        &["0", "1", "2", "31"].iter().fold(text, |text, code| text.replace(&format!("\x1b[{code}m"), "")),
    );
}

#[test]
#[needs(script)]
fn exec_escapes_for_a_terminal_only() {
    let project = Project::empty().with("print.sh", PRINT);
    assert_clean("exec", &on_terminal(&project, "exec sh print.sh"));
    assert_eq!(
        project.run("exec sh print.sh").stdout,
        "a\x1b[31mb\x1b]0;title\x07c\rd\x7fe\u{9b}f\u{202e}g\n"
    );
}
