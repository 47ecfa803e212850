//! `faultrun test`: its verdicts, its timelines and its guide.

mod builds;
mod cargo;
mod causes;
mod classes;
mod fixes;
mod full_disk;
mod holds;
mod known;
mod runners;
mod rust_lines;
mod secrets;
mod strangers;
mod surroundings;
mod time_limit;
mod tokio;
mod travel;

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use test_needs::needs;

use crate::manual::{assert_prints, blocks, edit};
use crate::project::{Ended, Project};

const GUIDE: &str = include_str!("../../../../docs/start/flaky_test.md");

/// Runs a line of a user's shell. Its few variables make the runs the same on most machines.
fn shell(project: &Project, line: &str) -> Ended {
    let own = Path::new(env!("CARGO_BIN_EXE_faultrun")).parent().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(project.path("")).env_clear();
    command.env("PATH", format!("{}:{}", own.display(), std::env::var("PATH").unwrap()));
    let is_needed = |name: &str| ["HOME", "GOCACHE"].contains(&name) || name.starts_with("RUSTUP_");
    command.envs(std::env::vars().filter(|(name, _)| is_needed(name))).output().unwrap().into()
}

/// The first timeline in a report.
fn timeline(ended: &Ended) -> &str {
    ended.reproduction().trim_start_matches("replay ")
}

/// Replays a timeline after the shell code `before`, and expects its recorded digest.
#[track_caller]
fn assert_repeats(project: &Project, before: &str, file: &str) -> Ended {
    let saved: Value = serde_json::from_str(&project.read(file)).unwrap();
    let digest = format!("of its events {}, ", saved["expected"]["behaviour"].as_str().unwrap());
    shell(project, &format!("{before} faultrun replay {file}")).expect(1, &[&digest])
}

/// With a Compose file that no command may read.
fn races() -> Project {
    let project = Project::empty().with("races.c", include_str!("races.c")).with("compose.yaml", "[");
    shell(&project, "cc -g -pthread races.c -o races").expect(0, &[]);
    project
}

#[test]
#[ignore = "slow"]
fn slow_a_race_needs_holds_and_its_timeline_serves_all_commands() {
    let project = races();
    let run = |line: &str| shell(&project, &format!("faultrun {line}"));
    run("test --seeds 20 --faults none ./races count")
        .expect(0, &["with 0 preemptions", "no failure in 20 runs"]);
    run("test --seeds 17..18 ./races count").expect(0, &["with 0 preemptions"]);
    let found =
        run("test --seeds 40 --json all.json ./races count").expect(1, &["of 40 runs failed", "lost"]);
    let (file, all) = (timeline(&found), serde_json::from_str::<Value>(&project.read("all.json")).unwrap());
    assert_eq!(all["tests"].as_array().unwrap().len(), 1, "numbers make no new kind");
    assert_eq!(all["tests"][0]["timeline"], file);
    assert_repeats(&project, "", file);
    run(&format!("shrink {file}")).expect(1, &["of threads to "]);
    run(&format!("replay {file} --nearby 20")).expect(1, &["in the same way"]);
    run(&format!("logs {file}")).expect(1, &["lost"]);
    run(&format!("debug {file} -- ls")).expect(0, &["races.c"]);
    run(&format!("replay {file} --faults none")).expect(2, &["only `--set`"]);
    run("test --fail-fast ./races count").expect(1, &["stopped after"]);
    run("check-determinism --seeds 2 --twice --command './races count'").expect(0, &[]);
}

#[test]
fn a_command_that_does_not_end_fails_with_its_stacks() {
    let project = races();
    let run = |line: &str| shell(&project, &format!("faultrun test --seeds 1 {line}"));
    run("./races deadlock").expect(1, &["in a deadlock", "take_lock at", "main at"]);
    run("sleep 700").expect(1, &["no line for 11 minutes", "stack of each thread"]);
    run("sh -c 'while sleep 600; do echo on; done'").expect(1, &["after 2 hours"]);
    run("sh -c 'sleep 9999 & sleep 600'").expect(0, &[]);
}

#[test]
fn commands_that_test_no_race_are_reported_as_that() {
    let project = Project::empty().with("script", "#!/missing\n");
    let run = |line: &str| shell(&project, &format!("faultrun test {line}"));
    run("--seeds 2 true").expect(0, &["never had a second thread"]);
    run("missing").expect(2, &["cannot start: `missing` is not on the PATH"]);
    run("./script").expect(2, &["is not an executable file"]);
    shell(&project, "chmod +x script; faultrun test ./script").expect(2, &["cannot start: No such file"]);
    run("sh -c missing").expect(2, &["cannot start", "not found"]);
    run("--reads missing true").expect(2, &["cannot read missing"]);
    assert!(!project.path(".faultrun").exists());
    let hint = "add `--reads /etc/profile`";
    run("--jobs 1 cat /etc/profile").expect(1, &["fails in every run; stopped after", hint]);
    run("--seeds 1 --reads /etc/profile cat /etc/profile").expect(0, &[]);
    run("--seeds 20 false").expect(1, &["20 of 20 runs"]);
    assert!(!run(r#"--seeds 1 sh -c 'printf "not ok 1 \033]0;x\a\n"; false'"#).stdout.contains('\x1b'));
}

/// The programs have only the marks of rustc, tokio and `sim-tokio`, because a build with those crates takes a minute.
#[test]
fn a_program_with_an_unknown_tokio_causes_one_warning() {
    let source = r#"
        __asm__(".ident \"rustc version 1.95.0\"");
        const char MESSAGE[] = "Cannot start a runtime from within a runtime. This happens because ..";
        void FUNCTION(void) {}
        int main(void) { return 0; }"#;
    let project = Project::empty().with("unit.c", source);
    let build = "cc -s unit.c -o plain && cc unit.c -o unknown && cc -DFUNCTION=_ZN9sim_tokio3runE unit.c -o attribute && cp plain cargo-nextest";
    shell(&project, build).expect(0, &[]);

    let stderr =
        |line: &str| shell(&project, &format!("faultrun test --seeds 2 {line}")).expect(0, &[]).stderr;
    let warned = stderr("env ./plain");
    assert_eq!(
        warned.matches("warning: not covered: all orders of tokio's tasks: `plain`").count(),
        1,
        "{warned}"
    );
    assert!(warned.contains("is stripped"), "{warned}");
    assert!(stderr("./unknown").contains("`unknown` contains a tokio whose layout faultrun does not know"));
    assert!(stderr("./attribute").contains("`attribute` contains a tokio whose layout"));

    let silent = stderr("./cargo-nextest") + &stderr("--keep-task-order ./plain");
    assert!(!silent.contains("tokio"), "{silent}");
}

#[needs(go)]
#[test]
#[ignore = "slow"]
fn slow_the_guide_leads_from_the_command_to_a_checked_fix() {
    let (mut project, mut ran) = (Project::empty(), Vec::new());
    for (language, block) in blocks(GUIDE) {
        match language {
            "go" => project = project.with("pool_test.go", block),
            "diff" => project = edit(project, block),
            _ => {
                let (line, shown) = block.strip_prefix("$ ").unwrap().split_once('\n').unwrap();
                let line = match line.split_once(".faultrun/") {
                    Some((command, rest)) => {
                        format!("{command}{}{}", timeline(&ran[0]), rest.split_once(".json").unwrap().1)
                    }
                    None => line.to_owned(),
                };
                ran.push(shell(&project, &line));
                assert_prints(ran.last().unwrap(), &shown.replace(" preemptions ", " preemption.."));
            }
        }
    }
    assert_eq!(Vec::from_iter(ran.iter().map(|ended| ended.status)), [1, 1, 0]);
}
